//! The corpus as tests for `cargo test` and nextest: one for each file and placement.
//!
//! Every file runs in a database of its own: with its tables on one shard and read through the columnar cache, on eight shards, and
//! with its transactions [alternating](crate::alternation) between three nodes. The answers must be the same.
//! They were recorded from PostgreSQL 15. `skipif` and `onlyif` with `sharddb` or `postgresql` mark records
//! where the two differ. Failures are expected by SQLSTATE: `statement error 23505`.
//!
//! `compare POSTGRESQL SHARDDB FOLDER` as arguments writes how compatible the two are (`compare`).
//!
//! `SHARDDB_RECORD="postgresql://…"` runs the files against that PostgreSQL server and rewrites the answers; arguments
//! that filter tests filter files.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use libtest_mimic::{Arguments, Failed, Trial};
use tokio_postgres::Config;

use crate::{
    Error, Server, compare,
    database::{Database, Engine, runtime},
    files::{self, title},
    pool::Pool,
    slt,
};

/// Names, shards of each table, and nodes.
const PLACEMENTS: [(&str, u16, usize); 3] = [("1_shard", 1, 1), ("8_shards", 8, 1), ("3_nodes", 1, 3)];

/// The `main` of a test target without the standard harness. `binary` is the `sharddb` under test.
pub fn test_corpus(binary: &'static Path) {
    let files = files::find(Path::new(files::CORPUS)).expect("the corpus can be listed");
    if compare::asked(&std::env::args().skip(1).collect::<Vec<String>>(), &files) {
        return;
    }
    let arguments = Arguments::from_args();
    if let Ok(oracle) = std::env::var("SHARDDB_RECORD") {
        let wanted = |path: &&PathBuf| arguments.filter.as_ref().is_none_or(|filter| title(path).contains(filter));
        files.iter().filter(wanted).for_each(|path| record(path, &oracle));
        return;
    }
    let (mut pools, marked) = (BTreeMap::new(), files.clone());
    let mut trials = vec![Trial::test("differences_have_reasons", move || have_reasons(&marked))];
    for (placement, shards, nodes) in PLACEMENTS {
        let servers = pools.entry(nodes).or_insert_with(|| Arc::new(Pool::new(binary, nodes)));
        for path in &files {
            let (path, servers) = (path.clone(), Arc::clone(servers));
            let title = format!("{placement}/{}", title(&path));
            trials.push(Trial::test(title, move || servers.run(|server| check(&path, server, shards))));
        }
    }
    let conclusion = libtest_mimic::run(&arguments, trials);
    drop(pools);
    conclusion.exit();
}

/// Whether every record for one server only says why.
fn have_reasons(files: &[PathBuf]) -> Result<(), Failed> {
    let without = files.iter().flat_map(|path| {
        let lines = compare::without_reason(path).into_iter();
        lines.map(move |line| format!("{}:{line}", path.display()))
    });
    let without: Vec<String> = without.collect();
    if without.is_empty() { Ok(()) } else { Err(format!("no `# Differs: …` before\n{}", without.join("\n")).into()) }
}

fn check(path: &Path, server: &Server, shards: u16) -> Result<(), Failed> {
    let records = slt::load(path)?;
    let mut config: Config = server.address().parse().expect("a connection string");
    // Its tables are too small to be cached by default.
    if shards == 1 {
        config.options("-c sharddb.columnar=on");
    }
    let tally = runtime().block_on(async {
        let database = Database::create(&config, Engine::ShardDb { shards: Some(shards) }).await?;
        let database = database.at_nodes(server.ports()).await?;
        let tally = slt::run(records, &database).await;
        // If it stays, as with a prepared transaction in it, the pool sees that and ends the server.
        let _stays = database.remove().await;
        Ok::<_, Error>(tally)
    })?;
    if tally.counts.passed() {
        Ok(())
    } else {
        Err(format!("{}\n{}\n", tally.counts, tally.reports.join("\n\n")).into())
    }
}

fn record(path: &Path, oracle: &str) {
    let config: Config = oracle.parse().expect("a connection string");
    runtime().block_on(async {
        let database = Database::create(&config, Engine::Oracle).await.expect("a database can be made");
        let recorded = slt::record(path, &database).await;
        database.remove().await.expect("the database can be dropped");
        recorded.unwrap_or_else(|error| panic!("{error}"));
    });
}
