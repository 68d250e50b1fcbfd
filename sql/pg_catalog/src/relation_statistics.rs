//! How relations are used: `pg_stat_user_tables`, `pg_stat_user_indexes` and their like.
//!
//! Live rows are the stored row count, corrected by the changes since. Pages and vacuums are PostgreSQL's own, and nothing
//! is counted for single transactions: these columns are zero.

use std::collections::HashMap;

use access::relation_counts::{RowChanges, change_key};
use catalog::{Descriptor, TableDescriptor};
use plan::system_catalog::virtual_tables;
use proto::kv::RelationReport;
use types::{Datum, Oid};

use crate::{
    Rows, Source,
    classes::{tables, visible_indexes},
    name,
    objects::schema_name,
    oid,
};

/// The views that show counts.
pub const OF_RELATIONS: [&str; 4] =
    ["pg_stat_user_tables", "pg_stat_all_tables", "pg_stat_user_indexes", "pg_stat_all_indexes"];

/// Which schemas a view of statistics covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    All,
    User,
    System,
}

/// What the nodes have counted, by relation.
struct Reports<'s>(HashMap<u32, Vec<&'s RelationReport>>);

impl<'s> Reports<'s> {
    fn new(source: &'s Source<'_>) -> Self {
        let mut reports: HashMap<u32, Vec<&RelationReport>> = HashMap::new();
        source.relations.iter().for_each(|report| reports.entry(report.relation).or_default().push(report));
        Self(reports)
    }

    /// One count of some relations on all nodes; NULL without any relation.
    fn sum(&self, relations: &[Oid], count: fn(&RelationReport) -> u64) -> Datum {
        let reports = relations.iter().filter_map(|relation| self.0.get(&relation.0)).flatten();
        if relations.is_empty() { Datum::Null } else { number(reports.map(|report| count(report)).sum()) }
    }
}

fn number(count: u64) -> Datum {
    Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX))
}

pub(crate) fn of_tables(source: &Source<'_>, scope: Scope, rows: &mut Rows) {
    if scope != Scope::System {
        let reports = Reports::new(source);
        let changes = RowChanges::by_key(&source.relations);
        for table in tables(source) {
            add_table(source, table, &reports, rows);
            set_freshness(table, changes.get(&change_key(table)).copied().unwrap_or_default(), rows);
        }
    }
    if scope != Scope::User {
        for table in virtual_tables(source.eval.format.version).filter(|table| table.schema == "pg_catalog") {
            rows.add([("relid", oid(table.oid)), ("schemaname", name(table.schema)), ("relname", name(table.name))]);
        }
    }
}

fn add_table(source: &Source<'_>, table: &TableDescriptor, reports: &Reports<'_>, rows: &mut Rows) {
    let indexes: Vec<Oid> = visible_indexes(table).map(|index| index.oid).collect();
    rows.add([
        ("relid", oid(table.oid)),
        ("schemaname", schema_name(source, table.schema)),
        ("relname", name(&table.name)),
        ("seq_scan", reports.sum(&[table.oid], |report| report.scans)),
        ("seq_tup_read", reports.sum(&[table.oid], |report| report.rows_read)),
        ("idx_scan", reports.sum(&indexes, |report| report.scans)),
        ("idx_tup_fetch", reports.sum(&indexes, |report| report.rows_read)),
        ("n_tup_ins", reports.sum(&[table.oid], |report| report.inserted)),
        ("n_tup_upd", reports.sum(&[table.oid], |report| report.updated)),
        ("n_tup_del", reports.sum(&[table.oid], |report| report.deleted)),
        ("n_dead_tup", reports.sum(&[change_key(table)], |report| report.dead)),
    ]);
}

/// The columns that tell how current a table's statistics are.
fn set_freshness(table: &TableDescriptor, changes: RowChanges, rows: &mut Rows) {
    rows.set([("n_live_tup", number(changes.expected_rows(table))), ("n_mod_since_analyze", number(changes.total()))]);
    let (manual, automatic) =
        table.statistics.as_ref().map(|known| (known.manual_runs, known.automatic_runs)).unwrap_or_default();
    rows.set([
        ("last_analyze", manual.last.map_or(Datum::Null, Datum::TimestampTz)),
        ("last_autoanalyze", automatic.last.map_or(Datum::Null, Datum::TimestampTz)),
        ("analyze_count", number(manual.count)),
        ("autoanalyze_count", number(automatic.count)),
    ]);
}

pub(crate) fn of_indexes(source: &Source<'_>, rows: &mut Rows) {
    let reports = Reports::new(source);
    for table in tables(source).filter(|table| !table.family.is_partitioned()) {
        for index in visible_indexes(table) {
            let read = reports.sum(&[index.oid], |report| report.rows_read);
            rows.add([
                ("relid", oid(table.oid)),
                ("indexrelid", oid(index.oid)),
                ("schemaname", schema_name(source, table.schema)),
                ("relname", name(&table.name)),
                ("indexrelname", name(&index.name)),
                ("idx_scan", reports.sum(&[index.oid], |report| report.scans)),
                ("idx_tup_read", read.clone()),
                ("idx_tup_fetch", read),
            ]);
        }
    }
}

pub(crate) fn of_sequences(source: &Source<'_>, rows: &mut Rows) {
    for object in source.catalog.objects() {
        let Descriptor::Sequence(sequence) = object else { continue };
        rows.add([
            ("relid", oid(sequence.oid)),
            ("schemaname", schema_name(source, sequence.schema)),
            ("relname", name(&sequence.name)),
        ]);
    }
}
