//! The cliff finder's shapes, judged by the rows that they read: each needs only a few, however large the tables are.
//!
//! Every shape of `bench/cliffs` runs on plain and on sharded tables, before and after ANALYZE, with literals and with bound
//! parameters. Those in `bench/cliffs/known.txt` may read too many rows, and must be taken off that list once they do not.
//! Times, and the comparison of results with PostgreSQL, are left to `bench/cliffs/run`.

mod database;
mod workload;

use std::{collections::BTreeSet, thread};

use database::{Database, Outcome};
use workload::{Shape, Values};

/// Rows of the largest table. The smallest table has a quarter of that, and a partition a sixth.
const ROWS: u64 = 12_000;

/// Rows that a shape may read. None needs much more than a hundred, which leaves room for one batch of a shard's scan. A
/// scan of the smallest table from its middle to one end reads more.
const ROWS_READ_MAX: u64 = ROWS / 10;

const SHARDS: u32 = 4;

const SHAPES_MIN: usize = 200;

/// Statements that no index can serve. If the count missed their rows, every shape would pass.
const SCANS: [&str; 6] = [
    "SELECT id FROM users WHERE logins < 0",
    "SELECT count(*) FROM docs WHERE length(title) = 0",
    "SELECT id FROM users ORDER BY logins LIMIT 1",
    "SELECT id FROM events_old WHERE kind = 'none'",
    "SELECT u.id FROM users u JOIN items i ON i.quantity = u.logins + 10 WHERE u.id = 1",
    "UPDATE jobs SET attempts = 0 WHERE attempts < 0",
];

/// What a shape did in one variant.
struct Reading {
    shape: String,
    variant: String,
    outcome: Outcome,
}

fn check_that_scans_are_counted(database: &mut Database) {
    for sql in SCANS {
        let statements = Shape::new(String::new(), sql).fill(&Values::new(), false);
        let outcome = database.measure(&statements, ROWS_READ_MAX);
        let is_counted = matches!(outcome, Outcome::Read(rows) if rows > ROWS_READ_MAX);
        assert!(is_counted, "a scan is not counted as one: {sql}: {outcome:?}");
    }
}

/// Runs all shapes in all variants of one layout.
fn measure(shapes: &[Shape], layout: &str, shards: u32) -> Vec<Reading> {
    let mut database = Database::load(ROWS, shards);
    let mut readings = Vec::new();
    for (statistics, analyzed) in [("not analyzed", false), ("analyzed", true)] {
        if analyzed {
            database.analyze();
        }
        check_that_scans_are_counted(&mut database);
        for (seed, form, bound) in [(1, "literals", false), (2, "parameters", true)] {
            let values = database.values(seed);
            for shape in shapes {
                let outcome = database.measure(&shape.fill(&values, bound), ROWS_READ_MAX);
                let variant = format!("{layout}, {statistics}, {form}");
                readings.push(Reading { shape: shape.name.clone(), variant, outcome });
            }
        }
    }
    readings
}

/// What is wrong with a shape, if anything.
fn finding(name: &str, readings: &[Reading], is_known: bool) -> Option<String> {
    let mut counts: Vec<String> = Vec::new();
    let mut excessive = false;
    for reading in readings.iter().filter(|reading| reading.shape == name) {
        match &reading.outcome {
            Outcome::Read(rows) => {
                counts.push(rows.to_string());
                excessive |= *rows > ROWS_READ_MAX;
            }
            Outcome::Unfinished => {
                counts.push("unfinished".to_owned());
                excessive = true;
            }
            Outcome::Failed(error) => return Some(format!("{name} fails ({}): {error}", reading.variant)),
        }
    }
    let counts = counts.join(", ");
    match (excessive, is_known) {
        (true, false) => Some(format!("{name} reads {counts}")),
        (false, true) => Some(format!("{name} reads only {counts}: take it off known.txt")),
        (true, true) | (false, false) => None,
    }
}

#[test]
fn shapes_read_few_rows() {
    let (shapes, known) = (workload::shapes(), workload::known());
    let names: BTreeSet<&String> = shapes.iter().map(|shape| &shape.name).collect();
    assert!(names.len() >= SHAPES_MIN, "only {} shapes were found", names.len());
    assert_eq!(names.len(), shapes.len(), "two shapes have the same name");
    let unknown: Vec<&String> = known.iter().filter(|name| !names.contains(name)).collect();
    assert!(unknown.is_empty(), "known.txt lists shapes that do not exist: {unknown:?}");

    let readings = thread::scope(|scope| {
        let sharded = scope.spawn(|| measure(&shapes, "sharded", SHARDS));
        let mut readings = measure(&shapes, "plain", 1);
        readings.extend(sharded.join().expect("the sharded tables are measured"));
        readings
    });
    let findings: Vec<String> =
        shapes.iter().filter_map(|shape| finding(&shape.name, &readings, known.contains(&shape.name))).collect();
    let of_one_shape = readings.iter().filter(|reading| reading.shape == shapes[0].name);
    let variants: Vec<&str> = of_one_shape.map(|reading| reading.variant.as_str()).collect();
    assert!(
        findings.is_empty(),
        "a shape may read {ROWS_READ_MAX} rows; the counts are for {variants:#?}\n{}",
        findings.join("\n")
    );
}
