//! Differential test: generated queries must give PostgreSQL's rows on plain tables, from the columnar cache, on eight shards, and on three nodes.
//!
//! A seed decides a query and, together with its neighbours, the rows of the tables. The quick run compares with digests of
//! PostgreSQL's answers in `answers.txt`, which `SHARDDB_RECORD=postgresql://…` writes anew. A longer one asks PostgreSQL itself:
//! `SHARDDB_POSTGRESQL=postgresql://… SHARDDB_QUERY_SEEDS=0..200000`. The tables of [`tables::TABLES`] are replaced there.

mod dice;
mod expression;
mod query;
mod tables;

use std::{env::var, ops::Range};

use futures::future::join_all;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

use crate::{
    cluster::{Cluster, client},
    process::Process,
};

const QUICK_SEEDS: Range<u64> = 0..300;

/// Seeds that share the rows of their tables.
const SEEDS_OF_TABLES: u64 = 500;

/// Differences that are shown; the run ends with the last.
const DIFFERENCES_MAX: usize = 20;

const ANSWERS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/generated/answers.txt");

/// A query's rows as lines, in its order or else sorted; or its error.
type Answer = Result<Vec<String>, String>;

async fn answer(client: &Client, (query, is_ordered): &(String, bool)) -> Answer {
    let said = |error: tokio_postgres::Error| match error.as_db_error() {
        Some(error) => format!("{} {}", error.code().code(), error.message()),
        None => error.to_string(),
    };
    let mut rows = Vec::new();
    for message in client.simple_query(query).await.map_err(said)? {
        let SimpleQueryMessage::Row(row) = message else { continue };
        // Which of 1.5 and 1.50 stands for both in a group is open.
        let value = |at| match row.get(at) {
            Some(number) if number.contains('.') => number.trim_end_matches('0').trim_end_matches('.'),
            other => other.unwrap_or("NULL"),
        };
        rows.push((0..row.len()).map(value).collect::<Vec<_>>().join("|"));
    }
    if !is_ordered {
        rows.sort();
    }
    Ok(rows)
}

/// The number of rows, and FNV-1a of the query with them.
fn digest(query: &str, answer: &Answer) -> String {
    let Ok(rows) = answer else { return "error".to_owned() };
    let bytes = query.bytes().chain(rows.iter().flat_map(|row| row.bytes().chain(*b"\n")));
    let hash = bytes.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    format!("{} {hash:08x}", rows.len())
}

async fn connect(url: &str) -> Client {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

async fn make_tables(client: &Client, seed: u64, sharded: bool) {
    for statement in tables::statements(seed / SEEDS_OF_TABLES, sharded) {
        client.batch_execute(&statement).await.expect("the tables are made");
    }
}

fn seeds() -> Range<u64> {
    let Ok(seeds) = var("SHARDDB_QUERY_SEEDS") else { return QUICK_SEEDS };
    let (from, to) = seeds.split_once("..").expect("seeds as FROM..TO");
    from.parse().expect("a number")..to.parse().expect("a number")
}

#[tokio::test]
#[expect(clippy::print_stdout, reason = "a long run tells how far it is")]
async fn queries_give_the_rows_of_postgresql() {
    let (one, cluster) = (Process::start(), Cluster::start(3));
    client(&one).await.batch_execute("CREATE DATABASE sharded").await.expect("a database");
    client(&one).await.batch_execute("CREATE DATABASE columnar").await.expect("a database");
    let columnar = format!("postgresql://postgres@{}/columnar?options=-c%20sharddb.columnar%3Don", one.sql);
    let targets = [
        ("columnar cache", connect(&columnar).await, false),
        ("plain tables", client(&one).await, false),
        ("eight shards", connect(&format!("postgresql://postgres@{}/sharded", one.sql)).await, true),
        ("three nodes", client(&cluster.nodes[1]).await, true),
    ];
    let postgresql = match var("SHARDDB_RECORD").or_else(|_| var("SHARDDB_POSTGRESQL")) {
        Ok(url) => Some(connect(&url).await),
        Err(_) => None,
    };
    let recorded = std::fs::read_to_string(ANSWERS).unwrap_or_default();
    let recorded: Vec<&str> = recorded.lines().collect();
    let (seeds, mut digests, mut differences, mut unsupported) = (seeds(), Vec::new(), Vec::new(), 0);
    for seed in seeds.clone() {
        if seed == seeds.start || seed % SEEDS_OF_TABLES == 0 {
            println!("seed {seed}: {} differences", differences.len());
            let clients = targets.iter().map(|(_, client, sharded)| (client, *sharded));
            let clients = clients.chain(postgresql.iter().map(|client| (client, false)));
            join_all(clients.map(|(client, sharded)| make_tables(client, seed, sharded))).await;
        }
        let query = query::generate(seed);
        let clients = targets.iter().map(|(_, client, _)| client).chain(&postgresql);
        let answers = join_all(clients.map(|client| answer(client, &query))).await;
        let right = answers.get(targets.len());
        let expected = right.map_or_else(|| recorded[seed as usize].to_owned(), |right| digest(&query.0, right));
        // What is refused by name on every target is no wrong row.
        let is_refused = |answer: &Answer| answer.as_ref().is_err_and(|error| error.starts_with("0A000"));
        let is_unsupported = answers[..targets.len()].iter().all(is_refused);
        if let (true, Err(refusal)) = (is_unsupported, &answers[0]) {
            println!("seed {seed}: {refusal}");
            unsupported += 1;
        }
        let is_compared = expected != "error" && !is_unsupported;
        let differs = |(_, answer): &(_, &Answer)| is_compared && digest(&query.0, answer) != expected;
        if let Some(((name, ..), wrong)) = targets.iter().zip(&answers).find(differs) {
            let (wrong, right) = (format!("{wrong:?}"), right.map_or(expected.clone(), |right| format!("{right:?}")));
            differences
                .push(format!("seed {seed}, {name}: {}\n  ShardDB: {wrong:.400}\n  PostgreSQL: {right:.400}", query.0));
        }
        digests.push(expected);
        if differences.len() == DIFFERENCES_MAX {
            break;
        }
    }
    if var("SHARDDB_RECORD").is_ok() {
        std::fs::write(ANSWERS, digests.join("\n") + "\n").expect("the answers are written");
    }
    let count = |start: &str| digests.iter().filter(|digest| digest.starts_with(start)).count();
    let (refused, empty) = (count("error"), count("0 "));
    println!(
        "{} queries, {refused} refused by PostgreSQL, {unsupported} unsupported, {empty} without rows",
        digests.len()
    );
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert!(
        (refused + unsupported) * 50 <= digests.len() && empty * 2 <= digests.len(),
        "too few of the queries show anything"
    );
}
