//! Hash-sharded tables that lie in the same shards without being colocated.
//!
//! A commit costs a Raft entry at each shard that it writes. So tables of one database and owner that ask for equally many shards get the
//! same ones, and a transaction over several of them writes fewer shards.
//!
//! # Invariants
//! * A group with more than one set of colocated tables has no replication factor or rule of its own: a table leaves before it gets one.
//! * Joining a group and giving it a rule have conflicting [footprints](catalog_store::Footprint), so the later one sees the other.

use std::sync::Arc;

use access::rows::wire_span;
use catalog::{ColocationGroup, Sharding, TableDescriptor, key};
use plan::AlterTable;
use proto::ClusterVersion;
use sql_error::SqlResult;

use crate::{
    Changes,
    borders::tables_of,
    spare_groups::{is_prepared, try_lock},
};

/// A place for a table in the shards of others, if there are such.
pub(crate) async fn join(
    changes: &Changes<'_>,
    table: &TableDescriptor,
    shards: u16,
) -> SqlResult<Option<ColocationGroup>> {
    let (actor, client) = (&changes.draft.actor, changes.store.client());
    let parent = table.family.parents.first().and_then(|parent| changes.draft.catalog.table(*parent));
    let may_get_rule = !actor.default_placement.is_anywhere() || parent.is_some_and(|parent| parent.is_placed());
    if !actor.shares_shards
        || table.is_placed()
        || may_get_rule
        || client.cluster_version() < ClusterVersion::SHARED_GROUPS
    {
        return Ok(None);
    }
    let fitting = tables_of(&changes.draft.catalog).filter_map(|other| match other.sharding {
        Sharding::Hash { shards: its, group, .. }
            if its == shards && other.owner == table.owner && !other.is_placed() =>
        {
            (other.oid != table.oid).then_some(group)
        }
        _ => None,
    });
    // Groups that were made at the same time stay apart, but only one of them grows.
    let Some(group) = fitting.min_by_key(|group| group.id) else { return Ok(None) };
    if has_table(changes, group, TableDescriptor::is_placed).await? || !takes_rows(client, group).await? {
        return Ok(None);
    }
    Ok(Some(ColocationGroup { colocation: rand::random_range(1..=u64::MAX), ..group }))
}

/// Moves the tables that an ALTER TABLE gives a replication factor or a rule into shards of their own, while others write to them.
pub(crate) async fn leave_before(
    changes: &mut Changes<'_>,
    table: &Arc<TableDescriptor>,
    actions: &[AlterTable],
    only: bool,
) -> SqlResult<()> {
    if !actions.iter().any(places) {
        return Ok(());
    }
    let (mut family, mut layouts) = (vec![Arc::clone(table)], Vec::new());
    while let Some(old) = family.pop() {
        if old.family.is_partitioned() && !only {
            family.extend(changes.draft.partitions(&old));
        }
        let Sharding::Hash { shards, columns, group } = old.sharding.clone() else { continue };
        // The action refuses a colocated table.
        if changes.draft.colocated_with(&old).is_some() {
            return Ok(());
        }
        let is_alone =
            try_lock(changes, group).await? && !has_table(changes, group, |other| other.oid != old.oid).await?;
        if !is_alone {
            let sharding = Sharding::Hash { shards, columns, group: changes.own_group(shards).await? };
            let new = TableDescriptor { sharding, ..TableDescriptor::clone(&old) };
            layouts.push((old, new));
        }
    }
    if layouts.is_empty() { Ok(()) } else { changes.move_tables(layouts).await }
}

fn places(action: &AlterTable) -> bool {
    match action {
        AlterTable::ReplicationFactor(factor) => *factor != 0,
        AlterTable::Placement { options } => options.iter().any(|(_, value)| value.is_some()),
        _ => false,
    }
}

/// Whether such a table may lie in a group: a committed one, one of this transaction, or one of a prepared transaction.
async fn has_table(
    changes: &Changes<'_>,
    group: ColocationGroup,
    is_such: impl Fn(&TableDescriptor) -> bool,
) -> SqlResult<bool> {
    let committed = changes.store.catalog().all().await?;
    let catalogs = committed.iter().map(|snapshot| &*snapshot.catalog).chain([&changes.draft.catalog]);
    let is_inside =
        |table: &TableDescriptor| matches!(table.sharding, Sharding::Hash { group: its, .. } if its.id == group.id);
    Ok(is_prepared(changes, group) || catalogs.flat_map(tables_of).any(|table| is_inside(table) && is_such(table)))
}

/// Whether a new table would work in the shards of a group as in new ones.
async fn takes_rows(client: &kv::Client, group: ColocationGroup) -> SqlResult<bool> {
    let span = wire_span(key::group_span(group));
    let ranges = Arc::clone(&client.ranges());
    let routes = || ranges.within(&span.start, &span.end);
    if routes().any(|route| route.is_placed || route.is_read_only) {
        return Ok(false);
    }
    let is_doubtful = routes().any(|route| client.may_be_lost(route));
    Ok(!is_doubtful || !client.lost_shards().await?.iter().any(|shard| kv::is_partly_in(&span, shard)))
}
