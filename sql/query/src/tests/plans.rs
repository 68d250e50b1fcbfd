//! What plans look like: `scripts/plans.sql` holds queries, `scripts/plans.out` their plans as EXPLAIN shows them, and
//! `scripts/logical.out` their logical plans.
//! `scripts/analyzed.sql` and `.out` are the same for what EXPLAIN (ANALYZE, VERBOSE) shows, without times; `at_shards` where
//! tables are joined at their shards.
//! `UPDATE_PLANS=1` writes the plans found.

use super::fixture::Fixture;
use crate::Showing;

async fn fixture() -> Fixture {
    let mut fixture = Fixture::new().await;
    for sql in [
        "CREATE TABLE t (k int PRIMARY KEY, x int, y int, s text) WITH (shards = 8, shard_by = 'hash')",
        "CREATE TABLE d (id int PRIMARY KEY, name text NOT NULL)",
        "CREATE TABLE u (t int, n int, v int, PRIMARY KEY (t, n)) WITH (colocate_with = t)",
        "CREATE TABLE big (a int, b int, PRIMARY KEY (a, b))",
        "INSERT INTO t SELECT g, g % 10, g % 7, 'row ' || g::text FROM generate_series(1, 2000) g",
        "INSERT INTO u SELECT g % 2000, g / 2000, g % 3 FROM generate_series(0, 5999) g",
        "INSERT INTO d SELECT g, 'name ' || g::text FROM generate_series(0, 9) g",
        "INSERT INTO big SELECT g / 10, g % 10 FROM generate_series(0, 999) g",
    ] {
        fixture.execute(sql).await.expect(sql);
    }
    fixture.analyzed("t", 2000);
    fixture.analyzed("u", 6000);
    fixture.analyzed("d", 10);
    fixture.analyzed("big", 1000);
    fixture
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn plans_are_as_expected() {
    let fixture = fixture().await;
    let mut found = Vec::new();
    for sql in include_str!("scripts/plans.sql").split("\n;\n").map(str::trim) {
        let plan = fixture.explain(sql, Showing::default()).await.unwrap_or_else(|error| format!("{error:?}"));
        found.push(format!("{sql}\n{plan}\n"));
        // Much of what EXPLAIN ANALYZE counts differs from run to run; it must not fail.
        fixture.explain(sql, Showing { analyze: true, ..Showing::default() }).await.expect(sql);
    }
    check("plans.out", &found.join("\n"), include_str!("scripts/plans.out"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logical_plans_are_as_expected() {
    let fixture = fixture().await;
    let mut found = Vec::new();
    for sql in include_str!("scripts/plans.sql").split("\n;\n").map(str::trim) {
        found.push(format!("{sql}\n{}\n", fixture.logical_plan(sql).await.expect(sql)));
    }
    check("logical.out", &found.join("\n"), include_str!("scripts/logical.out"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fragments_cost_what_is_expected() {
    let found = analyzed(&fixture().await, include_str!("scripts/analyzed.sql")).await;
    check("analyzed.out", &found, include_str!("scripts/analyzed.out"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_join_what_is_colocated() {
    let mut fixture = fixture().await;
    fixture.join_at_shards();
    let found = analyzed(&fixture, include_str!("scripts/at_shards.sql")).await;
    check("at_shards.out", &found, include_str!("scripts/at_shards.out"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_column_that_an_outer_join_at_shards_fixes_is_null_in_other_rows() {
    let mut fixture = fixture().await;
    fixture.join_at_shards();
    // Row 2000 of t alone has no partner.
    let join = "FROM t LEFT JOIN u ON u.t = t.k AND u.n = 1";
    let first =
        fixture.execute(&format!("SELECT u.n IS NULL FROM (SELECT u.n {join} ORDER BY u.n DESC LIMIT 2) u")).await;
    assert_eq!(first.expect("rows"), ["t", "f"]);
    let groups = fixture.execute(&format!("SELECT count(*) {join} GROUP BY u.n ORDER BY 1")).await;
    assert_eq!(groups.expect("rows"), ["1", "1999"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wide_recursion_reads_a_small_table_once() {
    let mut fixture = fixture().await;
    let sql = "WITH RECURSIVE r (n) AS (SELECT k FROM t WHERE k <= 200 UNION ALL SELECT k FROM t JOIN r ON k - 200 = n)
        SELECT count(*), sum(n) FROM r";
    let plan = analyzed(&fixture, sql).await;
    assert!(plan.contains("Rows from Shards: 2200\n"), "{plan}");
    let answer = fixture.execute(&format!("SELECT count || ' ' || sum FROM ({sql}) s")).await.expect("rows");
    assert_eq!(answer, ["2000 2001000"]);
}

async fn analyzed(fixture: &Fixture, script: &str) -> String {
    let mut found = Vec::new();
    for sql in script.split("\n;\n").map(str::trim) {
        let plan =
            fixture.explain(sql, Showing { analyze: true, verbose: true, ..Showing::default() }).await.expect(sql);
        found.push(format!("{sql}\n{}", without_times(&plan)));
    }
    found.join("\n")
}

/// The lines with times replaced.
fn without_times(plan: &str) -> String {
    let line = |line: &str| {
        if let Some((name, _)) = line.split_once(" Time: ") {
            return format!("{name} Time: T ms\n");
        }
        let words = line.split(' ').map(|word| match word.split_once("time=") {
            Some((before, _)) => format!("{before}time=T"),
            None => word.to_owned(),
        });
        words.collect::<Vec<_>>().join(" ") + "\n"
    };
    plan.lines().map(line).collect()
}

fn check(file: &str, found: &str, expected: &str) {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/scripts");
    if std::env::var_os("UPDATE_PLANS").is_some() {
        std::fs::write(format!("{directory}/{file}"), found).expect("the file is written");
    } else {
        assert_eq!(found, expected);
    }
}
