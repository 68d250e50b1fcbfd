//! How many shards a role that is no superuser may have made.
//!
//! A shard is a Raft group, with memory and timers on several nodes, and it outlives its table and a rollback. So
//! `max_shards_per_role` bounds two numbers: the shards of the tables that one role owns, in all databases, and the shards that no
//! table uses, which making and dropping tables of ever other sizes would leave behind. The catalog's lock serializes the checks.

use std::collections::BTreeSet;

use bytes::Bytes;
use catalog::{Catalog, Descriptor, Sharding, TableDescriptor, key, rights::Rights, temporary::TEMP_SCHEMA_PREFIX};
use proto::{SqlError, SqlResult, SqlState};
use settings::{cluster_value, parameter};

use crate::Changes;

/// The setting of the cluster.
const QUOTA: &str = "max_shards_per_role";
/// Shards of one temporary table. Everybody who may connect makes such tables, and one session has no use for more.
const TEMPORARY_SHARDS_MAX: usize = 64;

impl Changes<'_> {
    /// 53400 if splitting at these keys, for a table, takes an ordinary role past its quota.
    pub(crate) async fn check_shard_quota(&self, table: &TableDescriptor, splits: &[Bytes]) -> SqlResult<()> {
        if self.draft.actor.superuser {
            return Ok(());
        }
        let is_temporary =
            self.draft.catalog.schema_name(table.schema).is_some_and(|name| name.starts_with(TEMP_SCHEMA_PREFIX));
        if is_temporary && first_keys(table).len() > TEMPORARY_SHARDS_MAX {
            let message = format!("a temporary table can have at most {TEMPORARY_SHARDS_MAX} shards");
            return Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message));
        }
        let meta = self.store.client().meta();
        let ranges = meta.ranges().await?;
        let mut unused: BTreeSet<&[u8]> = ranges.iter().map(|range| &range.start[..]).collect();
        let adds_shards = splits.iter().any(|split| !unused.contains(&split[..]));
        let others = self.store.catalog().others(self.draft.actor.database).await?;
        let catalogs = others.iter().map(|snapshot| &*snapshot.catalog).chain([&self.draft.catalog]);
        let mut owned: BTreeSet<Vec<u8>> = first_keys(table).into_iter().collect();
        let mut groups = BTreeSet::new();
        for other in catalogs.flat_map(tables_of) {
            let is_own = other.owner == table.owner;
            // Colocated tables, such as partitions, have the same shards.
            if let (Sharding::Hash { group, .. }, 0) = (&other.sharding, other.replication_factor)
                && !groups.insert((group.id, is_own))
            {
                continue;
            }
            for border in borders(other) {
                unused.remove(&border[..]);
            }
            owned.extend(first_keys(other).into_iter().filter(|_| is_own));
        }
        let settings = meta.cluster().settings().await?;
        let quota = parameter(QUOTA).and_then(|quota| cluster_value(quota, &settings).parse::<usize>().ok());
        let quota = quota.ok_or_else(|| SqlError::internal(format!("{QUOTA} is no number")))?;
        let detail = if owned.len() > quota && !Rights::of_role(&self.draft.catalog, table.owner).is_superuser() {
            format!("The tables of its owner would have {} shards, and {QUOTA} is {quota}.", owned.len())
        } else if adds_shards && unused.len() > quota {
            format!("The cluster has {} shards that no table uses, and {QUOTA} is {quota}.", unused.len())
        } else {
            return Ok(());
        };
        let message = format!("too many shards for table \"{}\"", table.name);
        let hint =
            format!("Ask for fewer shards, use colocate_with, or have a superuser raise {QUOTA} with ALTER SYSTEM.");
        Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message).with_detail(detail).with_hint(hint))
    }
}

fn tables_of(catalog: &Catalog) -> impl Iterator<Item = &TableDescriptor> {
    catalog.objects().filter_map(|object| match object {
        Descriptor::Table(table) => Some(&**table),
        _ => None,
    })
}

/// Where shards begin because of a table: its own, and those right behind them.
fn borders(table: &TableDescriptor) -> Vec<Vec<u8>> {
    let mut borders = key::split_points(table);
    if table.replication_factor != 0 {
        let (start, end) = key::own_span(table.storage_id);
        borders.extend([start, end]);
    }
    borders
}

/// The first keys of the shards that a table has asked for.
fn first_keys(table: &TableDescriptor) -> Vec<Vec<u8>> {
    let mut keys = key::split_points(table);
    keys.pop();
    if keys.is_empty() && table.replication_factor != 0 {
        keys.push(key::own_span(table.storage_id).0);
    }
    keys
}
