//! Shards that dropped tables have left, for new tables.
//!
//! Those shards are merged away only after a minute or two. Whoever makes and drops tables with shards of their own faster, as
//! test suites do, would pile up thousands. So a new table takes a colocation group that has the shards it asks for, still
//! pinned, and no table.
//!
//! Keys in a group name their table's storage, so rows of the table before are nobody else's, and go when they would anyway.
//! A transaction locks the group that it takes.

use std::collections::BTreeSet;

use catalog::{Catalog, ColocationGroup, Descriptor, Sharding, key};
use catalog_store::LockClass;
use kv::Route;
use proto::{ObjectMode, kv::WaitPolicy};
use sql_error::{SqlResult, SqlState};
use types::Oid;

use crate::Changes;

/// Groups that are tried while other transactions are taking them.
const TRIED_MAX: usize = 16;

impl Changes<'_> {
    /// A group without tables that has so many slots in so many shards.
    pub(crate) async fn spare_group(&mut self, slots: u16, shards: u16) -> SqlResult<Option<ColocationGroup>> {
        let client = self.store.client();
        let fitting = || -> Vec<_> {
            let (map, first) = (client.ranges(), proto::group_prefix(0));
            let ranges: Vec<&Route> = map.within(&first, &[]).collect();
            ranges.windows(shards.into()).filter_map(|ranges| group_of(ranges, slots)).collect()
        };
        // An old map may lack a group. The split for a new one reads the map again, so the next table finds it.
        if self.unused(fitting()).await?.is_empty() {
            return Ok(None);
        }
        client.refresh_ranges().await?;
        for group in self.unused(fitting()).await?.into_iter().take(TRIED_MAX) {
            if !try_lock(self, group).await? {
                continue;
            }
            // Whoever had the lock may have committed a table in it.
            if let Some(group) = self.unused(vec![group]).await?.pop() {
                return Ok(Some(group));
            }
        }
        Ok(None)
    }

    async fn unused(&self, mut groups: Vec<ColocationGroup>) -> SqlResult<Vec<ColocationGroup>> {
        if groups.is_empty() {
            return Ok(groups);
        }
        // A table that this transaction has dropped may come back.
        let committed = self.store.catalog().all().await?;
        let catalogs = committed.iter().map(|snapshot| &*snapshot.catalog).chain([&self.draft.catalog]);
        let used: BTreeSet<u32> = catalogs.flat_map(groups_in).collect();
        groups.retain(|group| !used.contains(&group.id) && !is_prepared(self, *group));
        Ok(groups)
    }
}

/// Locks a group unless another transaction is in the way.
pub(crate) async fn try_lock(changes: &mut Changes<'_>, group: ColocationGroup) -> SqlResult<bool> {
    let lock = (LockClass::Group.of(Oid::INVALID, group.id.into()), ObjectMode::AccessExclusive.into());
    match changes.lock(vec![lock], WaitPolicy::Nowait).await {
        Err(error) if error.state() == SqlState::LockNotAvailable => Ok(false),
        locked => locked.map(|_| true),
    }
}

/// Whether a prepared transaction, which holds no lock on it any more, may have made a table in a group.
pub(crate) fn is_prepared(changes: &Changes<'_>, group: ColocationGroup) -> bool {
    changes.prepared.iter().any(|(_, change)| change.needs(Oid(group.id)))
}

/// The group that consists of exactly these shards, if they are as those of a new one would be.
fn group_of(ranges: &[&Route], slots: u16) -> Option<ColocationGroup> {
    let group = ColocationGroup { id: proto::group_at(&ranges.first()?.start)?, slots, colocation: 0 };
    let (_, end) = key::group_span(group);
    if ranges.last()?.end != end || ranges.iter().any(|range| range.is_placed || range.automatic) {
        return None;
    }
    let borders = key::group_borders(group, u16::try_from(ranges.len()).ok()?);
    ranges.iter().zip(borders).all(|(range, border)| range.start == border).then_some(group)
}

fn groups_in(catalog: &Catalog) -> impl Iterator<Item = u32> {
    catalog.objects().filter_map(|object| match object {
        Descriptor::Table(table) if let Sharding::Hash { group, .. } = &table.sharding => Some(group.id),
        _ => None,
    })
}
