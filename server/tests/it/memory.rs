//! Queries that need more memory than they may have: they spill and give the right rows, or fail with 53200 and harm nobody.

use tokio_postgres::{Client, SimpleQueryMessage, error::SqlState};

use crate::{
    cluster::client,
    process::{Process, directory},
};

/// The keys 1 to 20,000 but for the multiples of 10, which are NULL, each with a value of a kilobyte. OFFSET keeps the
/// optimizer from computing the values only above a join.
const WIDE: &str =
    "(SELECT nullif(g, g / 10 * 10) k, g || repeat('x', 1000) v FROM generate_series(1, 20000) g OFFSET 0)";

async fn small_server() -> (Process, Client) {
    let process = Process::start_with(directory(), &["--query-mb", "24"]);
    let client = client(&process).await;
    (process, client)
}

/// The first row.
async fn row(client: &Client, query: &str) -> Result<String, SqlState> {
    let messages = client.simple_query(query).await.map_err(|error| error.code().expect("the server lives").clone())?;
    let row =
        messages.iter().find_map(|message| if let SimpleQueryMessage::Row(row) = message { Some(row) } else { None });
    let row = row.expect("a row");
    Ok((0..row.len()).map(|at| row.get(at).unwrap_or("NULL")).collect::<Vec<_>>().join(" "))
}

#[tokio::test]
async fn hash_joins_of_every_kind_spill() {
    let (_process, client) = small_server().await;
    // 9,000 keys are on both sides.
    for (kind, expected) in [
        ("JOIN", "9000 9000 9000"),
        ("LEFT JOIN", "20000 20000 9000"),
        ("RIGHT JOIN", "20000 9000 20000"),
        ("FULL JOIN", "31000 20000 20000"),
    ] {
        let query =
            format!("SELECT count(*), count(a.v), count(b.v) FROM {WIDE} a {kind} {WIDE} b ON a.k = b.k + 10000");
        assert_eq!(row(&client, &query).await.as_deref(), Ok(expected), "{kind}");
    }
    for (exists, expected) in [("EXISTS", "9000"), ("NOT EXISTS", "11000")] {
        let partner = format!("SELECT FROM {WIDE} b WHERE a.k = b.k + 10000 AND a.v <> b.v");
        let query = format!("SELECT count(a.v) FROM {WIDE} a WHERE {exists} ({partner})");
        assert_eq!(row(&client, &query).await.as_deref(), Ok(expected), "{exists}");
    }
}

#[tokio::test]
async fn sorts_and_groups_spill() {
    let (_process, client) = small_server().await;
    let sorted =
        format!("SELECT k, length(v) FROM (SELECT * FROM {WIDE} w ORDER BY k DESC NULLS LAST, v OFFSET 17999) s");
    assert_eq!(row(&client, &sorted).await.as_deref(), Ok("1 1001"));
    let grouped = format!("SELECT count(*), sum(n) FROM (SELECT count(*) n FROM {WIDE} w GROUP BY v) s");
    assert_eq!(row(&client, &grouped).await.as_deref(), Ok("20000 20000"));
    let collected = format!("SELECT sum(cardinality(a)) FROM (SELECT array_agg(v) a FROM {WIDE} w GROUP BY v) s");
    assert_eq!(row(&client, &collected).await.as_deref(), Ok("20000"));
}

#[tokio::test]
async fn set_operations_and_distinct_on_spill() {
    let (_process, client) = small_server().await;
    // Each of the values from 1 to 20,000 comes once on the left, and those up to 5,000 twice; the right has the even ones.
    let left =
        format!("(SELECT v FROM {WIDE} w UNION ALL SELECT g || repeat('x', 1000) FROM generate_series(1, 5000) g)");
    let right = "SELECT 2 * g || repeat('x', 1000) FROM generate_series(1, 30000) g";
    for (operator, expected) in
        [("EXCEPT", "10000"), ("EXCEPT ALL", "15000"), ("INTERSECT", "10000"), ("INTERSECT ALL", "10000")]
    {
        let query = format!("SELECT count(v) FROM ({left} {operator} {right}) s");
        assert_eq!(row(&client, &query).await.as_deref(), Ok(expected), "{operator}");
    }
    let keyed = "SELECT lpad((g % 20000)::text, 1000, '0') v, g FROM generate_series(1, 30000) g";
    let last = format!("SELECT DISTINCT ON (v) g % 20000 k, g FROM ({keyed}) s ORDER BY v, g DESC");
    let numbered = format!("SELECT k, g, row_number() OVER () n FROM ({last}) s");
    let query = format!("SELECT count(*), min(g), bool_and(n = k + 1) FROM ({numbered}) s");
    assert_eq!(row(&client, &query).await.as_deref(), Ok("20000 10001 t"), "the rows keep their order");
}

#[tokio::test]
async fn windows_and_with_queries_spill() {
    let (_process, client) = small_server().await;
    let totals = format!("SELECT k, v, sum(k) OVER (ORDER BY k) total FROM {WIDE} w OFFSET 0");
    let query = format!("SELECT max(total), count(*) FILTER (WHERE v = k || repeat('x', 1000)) FROM ({totals}) s");
    assert_eq!(row(&client, &query).await.as_deref(), Ok("180000000 18000"));
    let query = format!("WITH w AS {WIDE} SELECT (SELECT sum(length(v)) FROM w), (SELECT left(max(v), 5) FROM w)");
    assert_eq!(row(&client, &query).await.as_deref(), Ok("20088894 9xxxx"));
}

#[tokio::test]
async fn what_cannot_spill_is_refused() {
    let (_process, client) = small_server().await;
    client.batch_execute(&format!("CREATE TABLE stored AS SELECT * FROM {WIDE} w")).await.expect("a table");
    for query in [
        format!("SELECT cardinality(array_agg(v)) FROM {WIDE} w"),
        format!("SELECT length(string_agg(v, '' ORDER BY k)) FROM {WIDE} w"),
        format!("SELECT length(json_agg(v)::text) FROM {WIDE} w"),
        format!("SELECT cardinality(ARRAY(SELECT v FROM {WIDE} w))"),
        format!("SELECT max(a.v || b.v) FROM {WIDE} a JOIN {WIDE} b ON length(a.v) / 1000 = length(b.v) / 1000"),
        // At the shard.
        "SELECT length(string_agg(v, '')) FROM stored".to_owned(),
    ] {
        assert_eq!(row(&client, &query).await, Err(SqlState::OUT_OF_MEMORY), "{query}");
    }
    let repeated = "SELECT count(DISTINCT g % 3) FROM generate_series(1, 200000) g";
    assert_eq!(row(&client, repeated).await.as_deref(), Ok("3"), "duplicates take no memory");
}

#[tokio::test]
async fn wide_values_come_in_small_batches() {
    let (_process, client) = small_server().await;
    // One usual batch of them would be 2.4 GB.
    let query = "SELECT sum(octet_length(repeat((g % 10)::text, 300000))) FROM generate_series(1, 8192) g";
    assert_eq!(row(&client, query).await.as_deref(), Ok("2457600000"));
}

#[tokio::test]
async fn a_wide_value_beside_many_rows_comes_in_small_batches() {
    let (process, client) = small_server().await;
    let tables = "CREATE TABLE wide AS SELECT k, repeat('x', 1 + k % 2 * 80000) v FROM generate_series(0, 2) k;
        CREATE TABLE many AS SELECT g FROM generate_series(1, 8000) g; ANALYZE";
    client.batch_execute(tables).await.expect("two tables");
    let peak = || process.memory_bytes("VmHWM").expect("the server lives");
    let before = peak();
    for (rows, expected) in [
        ("(SELECT v, generate_series(1, 8000) g FROM wide) s", "24000 736036000"),
        ("wide, LATERAL (SELECT g FROM many WHERE g > k OFFSET 0) s", "23997 735955993"),
        ("wide LEFT JOIN many ON g > k", "23997 735955993"),
        ("wide JOIN many ON (octet_length(v) + g) % 8000 = 0", "3 104000"),
    ] {
        let query = format!("SELECT count(*), sum(octet_length(v) + g) FROM {rows}");
        assert_eq!(row(&client, &query).await.as_deref(), Ok(expected), "{rows}");
        // One usual batch of them would be 640 MB.
        assert!(peak() - before < 320 << 20, "{rows}");
    }
}
