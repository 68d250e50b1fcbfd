//! `pg_stat_statements`: what statements have cost, those of every node together.
//!
//! Times are those of execution. What PostgreSQL counts of blocks, its log and its compiler is zero.

use std::collections::HashMap;

use catalog::rights::PredefinedRole;
use proto::kv::StatementReport;
use types::{Datum, Numeric, Oid};

use crate::{
    Rows, Source, oid,
    statement_counts::{Cost, Key},
};

fn count(value: u64) -> Datum {
    Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX))
}

fn cost_of(report: &StatementReport) -> Cost {
    let StatementReport { calls, rows, least, most, mean, squares, round_trips, .. } = *report;
    Cost { calls, rows, least, most, mean, squares, round_trips }
}

/// `pg_stat_statements`
pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    let mut found: HashMap<Key, (&str, Cost)> = HashMap::new();
    for report in source.statements.iter().flat_map(|node| &node.reports) {
        let key = Key { role: Oid(report.role), database: Oid(report.database), statement: report.id };
        let (_, cost) = found.entry(key).or_insert((&report.text, Cost::default()));
        *cost = cost.with(cost_of(report));
    }
    let rights = source.rights();
    for (key, (text, cost)) in found.into_iter().filter(|(_, (_, cost))| cost.calls > 0) {
        add_cost(rows, key, cost);
        if rights.has_role(key.role) || rights.has_role(PredefinedRole::READ_ALL_STATS) {
            rows.set([("queryid", Datum::Int8(key.statement)), ("query", Datum::text(text))]);
        } else {
            rows.set([("query", Datum::text("<insufficient privilege>"))]);
        }
    }
}

fn add_cost(rows: &mut Rows, key: Key, cost: Cost) {
    let calls = cost.calls as f64;
    rows.add([
        ("userid", oid(key.role)),
        ("dbid", oid(key.database)),
        ("toplevel", Datum::Bool(true)),
        ("calls", count(cost.calls)),
        ("total_exec_time", Datum::Float8(cost.mean * calls)),
        ("min_exec_time", Datum::Float8(cost.least)),
        ("max_exec_time", Datum::Float8(cost.most)),
        ("mean_exec_time", Datum::Float8(cost.mean)),
        ("stddev_exec_time", Datum::Float8((cost.squares / calls).sqrt())),
        ("rows", count(cost.rows)),
        ("wal_bytes", Datum::Numeric(Numeric::from(0_i64))),
        ("round_trips", count(cost.round_trips)),
    ]);
}

/// `pg_stat_statements_info`
pub(crate) fn about(source: &Source<'_>, rows: &mut Rows) {
    let forgotten = source.statements.iter().map(|node| node.forgotten).sum();
    let began = source.statements.iter().map(|node| node.began).max().unwrap_or_default();
    rows.add([("dealloc", count(forgotten)), ("stats_reset", Datum::TimestampTz(began))]);
}
