//! Dropping and truncating tables whose shards have no replica left, and abandoning such shards once no table has keys there.
//!
//! A statement that gives up all rows of a table neither locks nor fences its lost shards. It changes only the catalog, so a rollback
//! gives up nothing. Should a lost shard come back, it may take a write that was planned before the statement:
//!
//! * After DROP that write counts as one that came first. So a node that has been silent for `dead_node_after` is not waited for.
//! * After TRUNCATE the write would vanish. So that takes the operator's word that the node is gone for good.

use std::collections::BTreeMap;

use access::rows::wire_span;
use catalog::{ColocationGroup, Sharding, TableDescriptor, key};
use proto::{ShardId, kv::Span, meta::LostShard};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Changes, Env, borders::tables_of, system_change::SystemChange};

/// The lost shards that a statement does without.
#[derive(Default)]
pub(crate) struct LostShards {
    shards: Vec<LostShard>,
    /// By storage id, what can be locked of each table whose rows the statement gives up.
    reachable: BTreeMap<u32, Vec<Span>>,
}

impl LostShards {
    /// For a statement that drops tables.
    pub(crate) async fn for_drop(client: &kv::Client) -> SqlResult<Self> {
        Ok(Self { shards: client.lost_shards().await?, reachable: BTreeMap::new() })
    }

    /// For one that truncates them.
    pub(crate) async fn for_truncate(client: &kv::Client) -> SqlResult<Self> {
        Ok(Self { shards: decommissioned(client).await?, reachable: BTreeMap::new() })
    }

    /// Notes that the statement gives up a table's rows. Answers whether some of them are lost.
    pub(crate) fn give_up(&mut self, table: &TableDescriptor) -> bool {
        let is_lost = self.shard_of(table).is_some();
        if is_lost {
            let parts = spans(table).flat_map(|span| kv::reachable_parts(&span, &self.shards)).collect();
            self.reachable.insert(table.storage_id, parts);
        }
        is_lost
    }

    /// The spans by which a table is locked.
    pub(crate) fn spans_to_lock(&self, table: &TableDescriptor) -> Vec<Span> {
        self.reachable.get(&table.storage_id).cloned().unwrap_or_else(|| spans(table).collect())
    }

    /// The first lost shard in which a table has keys.
    fn shard_of(&self, table: &TableDescriptor) -> Option<u64> {
        self.shards.iter().find(|shard| has_keys_in(table, shard)).map(|shard| shard.shard)
    }
}

fn spans(table: &TableDescriptor) -> impl Iterator<Item = Span> {
    key::table_spans(table.storage_id, &table.sharding).into_iter().map(wire_span)
}

fn has_keys_in(table: &TableDescriptor, shard: &LostShard) -> bool {
    spans(table).any(|span| kv::is_partly_in(&span, shard))
}

async fn decommissioned(client: &kv::Client) -> SqlResult<Vec<LostShard>> {
    Ok(client.lost_shards().await?.into_iter().filter(|shard| shard.decommissioned).collect())
}

/// Gives a table that is truncated, and had keys in a lost shard, an empty storage outside of all such shards.
#[boxed::future]
pub(crate) async fn empty_elsewhere(changes: &mut Changes<'_>, table: &mut TableDescriptor) -> SqlResult<()> {
    changes.drop_storage(table)?;
    (table.statistics, table.storage_id) = (None, changes.own_storage().await?);
    if changes.draft.colocated_with(table).is_none()
        && let Sharding::Hash { group, .. } = &mut table.sharding
    {
        *group = ColocationGroup { id: changes.new_storage().await?, ..*group };
    }
    if let Some(shard) = changes.lost.shard_of(table) {
        let message = format!("table \"{}\" would stay in shard {shard}, which has no replica left", table.name);
        let hint = format!("Run ALTER SYSTEM ABANDON SHARD {shard} first. That gives up all rows in the shard.");
        return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message).with_hint(hint));
    }
    changes.split(table).await
}

/// Abandons the lost shards of decommissioned nodes in which no table has keys.
#[boxed::future]
pub async fn abandon_unused(env: &dyn Env) -> SqlResult<()> {
    let (store, client) = (env.store(), env.store().client());
    let unused = async || -> SqlResult<Vec<LostShard>> {
        let mut lost = decommissioned(client).await?;
        if !lost.is_empty() {
            // A new timestamp brings the catalog's version.
            client.timestamp().await?;
            let databases = store.catalog().all().await?;
            let tables: Vec<_> = databases.iter().flat_map(|database| tables_of(&database.catalog)).collect();
            lost.retain(|shard| !tables.iter().any(|table| has_keys_in(table, shard)));
        }
        Ok(lost)
    };
    if unused().await?.is_empty() {
        return Ok(());
    }
    let mut change = SystemChange::new(env, catalog_store::POSTGRES_DATABASE);
    let _locked = match change.try_begin_alone().await {
        // An open or prepared transaction may have made tables that no catalog shows.
        Ok(changes) if changes.prepared.is_empty() => changes,
        Err(error) if error.state() != SqlState::LockNotAvailable => return Err(error),
        Ok(_) | Err(_) => return Ok(()),
    };
    for shard in unused().await? {
        client.abandon_shard(ShardId(shard.shard)).await?;
    }
    Ok(())
}
