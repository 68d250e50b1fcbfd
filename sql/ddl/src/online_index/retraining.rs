//! Gives a vector index a new codebook while others write its table.
//!
//! As in REINDEX CONCURRENTLY, a second index is built beside it. Then the first takes over its entries, and so keeps its OID and
//! whatever refers to it. A failure leaves only an abandoned build.

use std::sync::Arc;

use catalog::{IndexDescriptor, IndexId, IndexState, StoredCodebook, TableDescriptor};
use functions::EvalContext;
use proto::kv::WaitPolicy;
use sql_error::SqlResult;

use super::{Build, Patience, dropped};
use crate::{Changes, Env, SystemChange, codebooks::Sample, index_numbers};

/// How long the steps of a retraining try for the table's lock. Giving up at the end wastes the build.
const BEGIN_WAIT_MS: u32 = 1000;
const END_WAIT_MS: u32 = 60_000;

/// Retrains an index if its codebook no longer fits its rows, and answers whether it has. `owner` is the context of the table's owner.
#[boxed::future]
pub async fn retrain(env: &dyn Env, index: Build, owner: &EvalContext) -> SqlResult<bool> {
    let Some((target, codebook)) = train(env, index, owner, |_| true).await? else { return Ok(false) };
    let (second, _claim) = target.change(env, &Step::AddSecond(codebook), BEGIN_WAIT_MS).await?.ok_or_else(dropped)?;
    let built = async {
        second.fill(env, owner).await?;
        target.change(env, &Step::TakeOver(second), END_WAIT_MS).await
    };
    let outcome = built.await;
    if outcome.is_err() {
        second.undo(env).await?;
    }
    outcome.map(|_| true)
}

/// Trains an index that CREATE INDEX CONCURRENTLY has entered, which could not be done under the table's lock.
#[boxed::future]
pub(super) async fn train_unfilled(env: &dyn Env, index: Build, owner: &EvalContext) -> SqlResult<()> {
    if let Some((target, codebook)) = train(env, index, owner, |present| present.rows == 0).await? {
        target.change(env, &Step::Restart(codebook), 0).await?;
    }
    Ok(())
}

async fn train(
    env: &dyn Env,
    build: Build,
    owner: &EvalContext,
    is_considered: fn(&StoredCodebook) -> bool,
) -> SqlResult<Option<(Target, Arc<StoredCodebook>)>> {
    let snapshot = env.store().catalog().get(build.database).await?;
    let found = build.find(&snapshot.catalog).filter(|(_, index)| index.codebook.as_deref().is_some_and(is_considered));
    let Some((table, index)) = found else { return Ok(None) };
    let owner = functions::RunAs::Maintenance(table.owner).enter(&snapshot.catalog, owner)?;
    let mut txn = env.store().client().begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
    let sample = Sample::read(env, &mut txn, (&snapshot.catalog, &owner.eval), (table, index)).await?;
    drop(txn);
    if !sample.outdates_codebook()? {
        return Ok(None);
    }
    Ok(Some((Target { build, storage: (table.storage_id, index.id) }, sample.train().await?)))
}

/// An index as it was sampled.
struct Target {
    build: Build,
    storage: (u32, IndexId),
}

enum Step {
    AddSecond(Arc<StoredCodebook>),
    TakeOver(Build),
    /// Gives up the entries that writers have made so far.
    Restart(Arc<StoredCodebook>),
}

/// A second index with its claim.
type Claimed = (Build, kv::Txn);

impl Target {
    /// Commits a step under the table's lock.
    async fn change(&self, env: &dyn Env, step: &Step, wait_ms: u32) -> SqlResult<Option<Claimed>> {
        let mut patience = Patience::new(wait_ms);
        loop {
            match Box::pin(self.try_change(env, step, patience.timeout_ms())).await {
                Err(error) => patience.after(error).await?,
                done => return done,
            }
        }
    }

    async fn try_change(&self, env: &dyn Env, step: &Step, timeout_ms: u32) -> SqlResult<Option<Claimed>> {
        let mut change = SystemChange::new(env, self.build.database);
        let mut changes = change.begin().await?;
        changes.draft.actor.lock_timeout_ms = timeout_ms;
        changes.lock_for_maintenance(&[self.build.table], WaitPolicy::Block).await?;
        let found = self
            .build
            .find(&changes.draft.catalog)
            .filter(|(table, index)| (table.storage_id, index.id) == self.storage);
        let mut table = TableDescriptor::clone(found.ok_or_else(dropped)?.0);
        changes.lock_table(&table).await?;
        let claimed = self.apply(&mut changes, &mut table, step).await?;
        changes.put_table(table)?;
        changes.check_prepared()?;
        changes.finish().await?;
        change.commit().await.map(|()| claimed)
    }

    async fn apply(
        &self,
        changes: &mut Changes<'_>,
        table: &mut TableDescriptor,
        step: &Step,
    ) -> SqlResult<Option<Claimed>> {
        let position = |table: &TableDescriptor, build: Build| {
            table.indexes.iter().position(|index| index.oid == build.index).ok_or_else(dropped)
        };
        let ((file, id), codebook) = match step {
            Step::AddSecond(codebook) => {
                let first = table.indexes[position(table, self.build)?].clone();
                let (oid, id) = index_numbers::allocate(changes.store, table).await?;
                let name = changes.draft.choose_relation_name(table.schema, &first.name, None, "ccnew");
                let (state, codebook) = (IndexState::Building, Some(Arc::clone(codebook)));
                table.indexes.push(IndexDescriptor {
                    oid,
                    id,
                    name,
                    state,
                    codebook,
                    parent: None,
                    rebuilt: None,
                    ..first
                });
                let second = Build { index: oid, ..self.build };
                second.announce(changes);
                return Ok(Some((second, second.claim(changes.env).await?.ok_or_else(dropped)?)));
            }
            Step::TakeOver(second) => {
                changes.txn.kv.delete_guarded(second.note_key());
                changes.remove_comments(second.index);
                let second = table.indexes.remove(position(table, *second)?);
                ((second.file(), second.id), second.codebook)
            }
            Step::Restart(codebook) => {
                (index_numbers::allocate(changes.store, table).await?, Some(Arc::clone(codebook)))
            }
        };
        changes.drop_entries(table, self.storage.1)?;
        let at = position(table, self.build)?;
        let index = &mut table.indexes[at];
        (index.id, index.rebuilt, index.codebook) = (id, Some(file), codebook);
        Ok(None)
    }
}
