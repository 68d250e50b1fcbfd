//! Runs `.test` files in the format of SQLite's sqllogictest.
//!
//! It differs from `.slt` where it matters for results: one value a line, the type string converts values and does not
//! check them, and queries with the same label must agree. Expected results may be values or their hash, whatever
//! `hash-threshold` says; the threshold decides how a wrong result is shown.

mod parse;
mod values;

use std::{collections::HashMap, path::Path};

use self::parse::{Query, Sort};
pub(crate) use self::parse::{Record, parse};
use crate::{
    database::{Connection, Table},
    tally::{Tally, Verdict},
};

/// Runs every record, whatever became of those before it.
pub(crate) async fn run(path: &Path, records: &[Record], connection: &Connection) -> Tally {
    let mut tally = Tally::default();
    let mut checker = Checker::default();
    for record in records {
        let report = |line: usize, sql: &str, what: &str| format!("{}:{line}: {what}\n[SQL] {sql}", path.display());
        match record {
            Record::Skipped => tally.add(Verdict::Skipped),
            Record::HashThreshold(threshold) => checker.hash_threshold = *threshold,
            Record::Statement { line, sql, must_fail } => tally.add(match connection.table(sql).await {
                Ok(_) if *must_fail => Verdict::Wrong(report(*line, sql, "statement succeeded, but should fail")),
                Ok(_) => Verdict::Same,
                Err(failure) if *must_fail && failure.is_from_server() => Verdict::Same,
                Err(failure) => Verdict::Failed(report(*line, sql, &format!("statement failed: {failure}"))),
            }),
            Record::Query(query) => tally.add(match connection.table(&query.sql).await {
                Ok(table) => match checker.check(query, &table) {
                    Ok(()) => Verdict::Same,
                    Err(difference) => Verdict::Wrong(report(query.line, &query.sql, &difference)),
                },
                Err(failure) => Verdict::Failed(report(query.line, &query.sql, &format!("query failed: {failure}"))),
            }),
        }
    }
    tally
}

/// What the queries of one file share.
#[derive(Default)]
struct Checker {
    /// Results with more values are shown as their hash; 0 for no limit.
    hash_threshold: usize,
    /// The line and hash of the first correct result under each label.
    labels: HashMap<String, (usize, String)>,
}

impl Checker {
    /// Fails with a description of the difference.
    fn check(&mut self, query: &Query, table: &Table) -> Result<(), String> {
        if table.columns != query.types.len() {
            return Err(format!("expected {} columns, got {}", query.types.len(), table.columns));
        }
        let values = sorted_values(query, table);
        let hash = values::hash(&values);
        let is_hashed = matches!(query.expected.as_slice(), [line] if values::is_hash(line));
        let is_same = if is_hashed { query.expected[0] == hash } else { query.expected == values };
        if !is_same {
            let is_long = self.hash_threshold > 0 && values.len() > self.hash_threshold;
            let actual = if is_long { hash } else { values.join("\n") };
            return Err(format!("wrong result\n[expected]\n{}\n[actual]\n{actual}", query.expected.join("\n")));
        }
        if let Some(label) = &query.label {
            let (line, first) = self.labels.entry(label.clone()).or_insert_with(|| (query.line, hash.clone()));
            if *first != hash {
                return Err(format!("the result differs from that of line {line}, which is also labelled {label}"));
            }
        }
        Ok(())
    }
}

/// The formatted values, row after row. Sorting compares them as text, so 10 comes before 9.
fn sorted_values(query: &Query, table: &Table) -> Vec<String> {
    let mut rows: Vec<Vec<String>> = table
        .rows
        .iter()
        .map(|row| query.types.iter().zip(row).map(|(column, value)| column.format(value.as_deref())).collect())
        .collect();
    if query.sort == Sort::Rows {
        rows.sort();
    }
    let mut values: Vec<String> = rows.into_iter().flatten().collect();
    if query.sort == Sort::Values {
        values.sort();
    }
    values
}
