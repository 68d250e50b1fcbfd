//! Keeps each index's [`Verification`], and rebuilds the indexes that turn out to differ from their rows.
//!
//! # Invariants
//! * An index is `Verified` only if its entries were built, or compared with its rows, at a cluster version that has
//!   [`ClusterVersion::INDEX_CHECKS`]. Below that version nothing is recorded.
//! * An outcome applies to the entries that were read: it is dropped if the index has got other storage since.

use std::sync::Arc;

use catalog::{Descriptor, IndexDescriptor, IndexId, TableDescriptor, Verification};
use functions::EvalContext;
use plan::{Ddl, QualifiedName, ReindexTarget};
use proto::{ClusterVersion, kv::WaitPolicy};
use sql_error::SqlResult;
use types::Oid;

use crate::{Changes, Env, SystemChange, online_index::Patience};

/// How long other transactions are waited for. The verifier comes back later.
const WAIT_MS: u32 = 5000;

fn is_recorded(client: &kv::Client) -> bool {
    client.cluster_version() >= ClusterVersion::INDEX_CHECKS
}

/// Gives the indexes of a table that a statement stores their verification: entries in new storage were just built, and
/// others keep what `before` says of them.
pub(crate) fn carry_over(client: &kv::Client, before: Option<&TableDescriptor>, table: &mut Arc<TableDescriptor>) {
    let before = before.filter(|before| before.storage_id == table.storage_id);
    let built = if is_recorded(client) { Verification::Verified } else { Verification::Unverified };
    for at in 1..table.indexes.len() {
        let kept = before.and_then(|before| before.index(table.indexes[at].id));
        let verification = kept.map_or(built, |kept| kept.verification);
        if table.indexes[at].verification != verification {
            Arc::make_mut(table).indexes[at].verification = verification;
        }
    }
}

/// Keeps queries from the unverified indexes of a restored table. No workload relies on their speed yet.
pub(crate) fn distrust_restored(client: &kv::Client, table: &mut TableDescriptor) {
    if is_recorded(client) {
        let unverified: Vec<IndexId> = table.unverified_indexes().map(|index| index.id).collect();
        for index in table.indexes.iter_mut().filter(|index| unverified.contains(&index.id)) {
            index.verification = Verification::Suspect;
        }
    }
}

/// What became of an index of a table, which is given as it was when it was read.
pub type Outcome = (Arc<TableDescriptor>, IndexId, Verification);

/// Stores outcomes in one transaction. Nothing changes for writers, so the tables keep their versions.
#[boxed::future]
pub async fn record(env: &dyn Env, database: Oid, outcomes: &[Outcome]) -> SqlResult<()> {
    if outcomes.is_empty() || !is_recorded(env.store().client()) {
        return Ok(());
    }
    let mut change = SystemChange::new(env, database);
    let mut changes = change.begin().await?;
    changes.draft.actor.lock_timeout_ms = WAIT_MS;
    let tables: Vec<Oid> = outcomes.iter().map(|(table, ..)| table.oid).collect();
    changes.lock_for_maintenance(&tables, WaitPolicy::Block).await?;
    for (read, id, verification) in outcomes {
        let Some((table, _)) = unchanged(&changes, read, *id) else { continue };
        let mut table = TableDescriptor::clone(table);
        table.indexes.iter_mut().filter(|index| index.id == *id).for_each(|index| index.verification = *verification);
        changes.put_as_given(Descriptor::Table(Arc::new(table)))?;
    }
    changes.check_prepared()?;
    changes.finish().await?;
    change.commit().await
}

/// REINDEX INDEX, with the expressions of the index evaluated in `owner`'s context. Answers false if somebody else has rebuilt or
/// dropped it since the table was read.
#[boxed::future]
pub async fn rebuild(
    env: &dyn Env,
    database: Oid,
    (read, id): (&TableDescriptor, IndexId),
    owner: &EvalContext,
) -> SqlResult<bool> {
    let mut patience = Patience::new(WAIT_MS);
    loop {
        match try_rebuild(SystemChange::new(env, database), (read, id), owner, patience.timeout_ms()).await {
            Err(error) => patience.after(error).await?,
            done => return done,
        }
    }
}

async fn try_rebuild(
    mut change: SystemChange<'_>,
    (read, id): (&TableDescriptor, IndexId),
    owner: &EvalContext,
    timeout_ms: u32,
) -> SqlResult<bool> {
    let mut changes = change.begin().await?;
    (changes.draft.eval, changes.draft.actor.lock_timeout_ms) = (owner.clone(), timeout_ms);
    // With this lock the index keeps its name, and the table its owner.
    changes.lock_for_maintenance(&[read.oid], WaitPolicy::Block).await?;
    let Some((table, index)) = unchanged(&changes, read, id) else { return Ok(false) };
    if table.owner != read.owner {
        return Err(catalog_store::changed_concurrently());
    }
    let schema = changes.draft.catalog.schema_name(table.schema).unwrap_or_default().to_owned();
    let name = QualifiedName { schema, name: index.name.clone() };
    let ddl = Ddl::Reindex { target: ReindexTarget::Index, name, concurrently: false };
    changes.lock_named(&ddl).await?;
    Box::pin(changes.run(&ddl)).await?;
    changes.check_prepared()?;
    changes.finish().await?;
    change.commit().await.map(|()| true)
}

/// The table and the index as they are now, if the index still has the entries that were read.
fn unchanged<'c>(
    changes: &'c Changes<'_>,
    read: &TableDescriptor,
    id: IndexId,
) -> Option<(&'c TableDescriptor, &'c IndexDescriptor)> {
    let table = changes.draft.catalog.table(read.oid).filter(|table| table.storage_id == read.storage_id)?;
    Some((table, table.index(id)?))
}
