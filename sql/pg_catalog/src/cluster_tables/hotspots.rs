//! `sharddb.hotspots`: busy or large shards that splitting does not help, and what does.

use catalog::{Catalog, Sharding, TableDescriptor};
use proto::meta::{Hotspot, RangeDescriptor};
use types::{Datum, quote::quote_identifier};

use super::{Rows, number, places::Places, table_name};

/// Shards for each node that the advice asks for, so that they can be spread evenly.
const SHARDS_PER_NODE: usize = 4;

/// The most that a table can ask for.
const SHARDS_MAX: usize = 1024;

pub(super) fn hotspots(ranges: &[RangeDescriptor], nodes: usize, places: &Places<'_>, catalog: &Catalog) -> Rows {
    let reshard = |table: &TableDescriptor| {
        let schema = quote_identifier(catalog.schema_name(table.schema).unwrap_or_default());
        let (Sharding::Hash { shards, .. } | Sharding::Range { shards }) = table.sharding;
        let shards = (SHARDS_PER_NODE * nodes.max(usize::from(shards))).min(SHARDS_MAX);
        format!("ALTER TABLE {schema}.{} SET (shard_by = 'hash', shards = {shards})", quote_identifier(&table.name))
    };
    let row = |range: &RangeDescriptor| {
        let load = range.load?;
        let table = places
            .of_storage(load.table)
            .or_else(|| places.first(&range.start, &range.end).filter(|_| load.table == 0));
        // Hashing spreads rows, not the entries of a secondary index.
        let is_of_rows = |table: &&TableDescriptor| {
            load.index == proto::ROWS_INDEX || (load.index == 0 && matches!(table.sharding, Sharding::Hash { .. }))
        };
        let mending = |otherwise: &str| table.filter(is_of_rows).map_or_else(|| otherwise.to_owned(), reshard);
        let is_spanned = load.hotspot() == Hotspot::Divisible && load.spread_percent >= 50;
        let (cause, advice) = match if is_spanned { Hotspot::Straddled } else { load.hotspot() } {
            Hotspot::Ascending => {
                ("ascending keys", mending("Put a column first in the key whose values do not ascend."))
            }
            Hotspot::Indivisible => {
                ("no key to split at", mending("Nothing: rows that belong together are not split."))
            }
            Hotspot::OneKey => ("one key", "Spread the work on that row over several rows.".to_owned()),
            Hotspot::Straddled => {
                ("transactions span it", "Colocate the tables that transactions change together.".to_owned())
            }
            Hotspot::OneClient if nodes > 1 => {
                ("one node sends all requests", "Connect clients to every node.".to_owned())
            }
            Hotspot::OneClient | Hotspot::Divisible | Hotspot::None => return None,
        };
        let (reads, writes) =
            load.rates.map_or((Datum::Null, Datum::Null), |rates| (number(rates.reads), number(rates.writes)));
        Some(vec![number(range.shard), table_name(table), Datum::text(cause), reads, writes, Datum::text(advice)])
    };
    ranges.iter().filter_map(row).collect()
}
