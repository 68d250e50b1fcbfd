//! `sharddb.shards`, `sharddb.ranges` and `sharddb.sharding`.

use std::{cell::LazyCell, sync::Arc};

use catalog::{Catalog, Descriptor, Sharding, TableDescriptor};
use catalog_store::Snapshot;
use proto::meta::RangeDescriptor;
use types::{Datum, quote::quote_identifier};

use super::{Rows, borders::Borders, ids, nodes::Owners, number, optional, places::Places, table_name};
use crate::Source;

/// Each shard, with the table that it begins with.
pub(super) fn shards(
    ranges: &[RangeDescriptor],
    owners: &Owners,
    databases: &[Arc<Snapshot>],
    places: &Places<'_>,
    source: &Source<'_>,
) -> Rows {
    let borders = Borders { places, source };
    let everywhere =
        LazyCell::new(|| databases.iter().map(|database| Places::new(&database.catalog)).collect::<Vec<_>>());
    let is_deleted = |range: &RangeDescriptor| {
        let has_table = |places: &Places<'_>| places.has_any(&range.start, &range.end);
        range.automatic && range.state == "active" && !has_table(places) && !everywhere.iter().any(has_table)
    };
    let row = |range: &RangeDescriptor| {
        let factor = i32::try_from(range.replication_factor).ok().filter(|factor| *factor != 0);
        let (rates, rule) = (range.load.and_then(|load| load.rates), range.rule.clone().unwrap_or_default());
        vec![
            number(range.shard),
            table_name(places.first(&range.start, &range.end)),
            borders.start(&range.start),
            borders.end(&range.end),
            number(range.epoch),
            owners.node(range.leader),
            owners.nodes(&range.replicas),
            owners.nodes(&range.learners),
            Datum::text(if is_deleted(range) { "deleted" } else { range.state.as_str() }),
            factor.map_or(Datum::Null, Datum::Int4),
            range.load.map_or(Datum::Null, |load| number(load.bytes)),
            range.load.map_or(Datum::Null, |load| number(load.rows)),
            rates.map_or(Datum::Null, |rates| number(rates.reads)),
            rates.map_or(Datum::Null, |rates| number(rates.writes)),
            borders.describe(&range.start),
            borders.describe(&range.end),
            Datum::Bool(!range.automatic),
            optional(&rule.replicas_in),
            optional(&rule.leader_in),
            ids(&range.replicas),
            range.load.map_or(Datum::Null, |load| number(load.columnar_bytes)),
            optional(&rule.read_replicas_in),
            Datum::Bool(rule.read_leases),
            optional(&rule.survival_goal),
        ]
    };
    ranges.iter().map(row).collect()
}

/// Each shard cut into the parts that belong to different tables; one row without a table where it holds none of them.
pub(super) fn ranges(ranges: &[RangeDescriptor], owners: &Owners, places: &Places<'_>, source: &Source<'_>) -> Rows {
    let borders = Borders { places, source };
    let row = |range: &RangeDescriptor, table: Option<&TableDescriptor>, from: &[u8], to: &[u8]| {
        let schema = table.and_then(|table| source.catalog.schema_name(table.schema));
        vec![
            number(range.shard),
            borders.start(from),
            borders.end(to),
            schema.map_or(Datum::Null, Datum::text),
            table_name(table),
            owners.node(range.leader),
            owners.nodes(&range.replicas),
        ]
    };
    let parts = |range: &RangeDescriptor| match &places.tables(&range.start, &range.end)[..] {
        [] => vec![row(range, None, &range.start, &range.end)],
        found => found.iter().map(|((from, to), table)| row(range, Some(table), from, to)).collect(),
    };
    ranges.iter().flat_map(parts).collect()
}

/// How the rows of each table are spread.
pub(super) fn sharding(catalog: &Catalog) -> Rows {
    let row = |object: &Descriptor| {
        let Descriptor::Table(table) = object else { return None };
        table.file()?;
        let (method, columns) = match &table.sharding {
            Sharding::Hash { columns, .. } => ("hash", &columns[..]),
            Sharding::Range { .. } => ("range", &[][..]),
        };
        let names: Vec<_> = columns.iter().filter_map(|id| Some(quote_identifier(&table.column(*id)?.name))).collect();
        Some(vec![Datum::Oid(table.oid.0), Datum::text(method), optional(&names.join(", "))])
    };
    catalog.objects().filter_map(row).collect()
}
