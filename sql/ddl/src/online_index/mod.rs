//! CREATE INDEX CONCURRENTLY: an index that is built while others write its table.
//!
//! 1. One transaction enters the index as [building](catalog::IndexState::Building). It locks the table for that moment: whoever
//!    writes from then on keeps the entries of its rows.
//! 2. Rows from before get theirs, some at a time and under their own locks ([`fill`]).
//! 3. Another transaction says that the index is ready.
//!
//! # Invariant
//! From 1 to 3 there is a note on the index, and its builder has locked the index's *claim*. An index with a note whose claim
//! can be had is dropped: so a failure, a cancel request or a crash leaves nothing behind.

mod fill;
mod retraining;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use catalog::{Catalog, Descriptor, IndexDescriptor, IndexState, TableDescriptor};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

pub use self::{fill::run_task, retraining::retrain};
pub use crate::codebooks::TRAINED_ROWS_MIN;
use crate::{Changes, Env, SystemChange};

/// A claim is left to whoever has it.
const CLAIM: kv::RowLock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };

/// How long the table of an index that is to go is waited for. Then that is left to the next round of cleaning up.
const UNDO_WAIT_MS: u32 = 30_000;

/// An index that is being built.
#[derive(Clone, Copy, Debug)]
pub struct Build {
    pub database: Oid,
    pub table: Oid,
    pub index: Oid,
}

impl Build {
    fn note_key(self) -> Bytes {
        catalog_store::building_key(self.database, self.table, self.index)
    }

    /// Locks the claim for as long as the answer lives; `None` if somebody else has it.
    #[boxed::future]
    pub async fn claim(self, env: &dyn Env) -> SqlResult<Option<kv::Txn>> {
        let mut txn = env.store().client().begin(kv::TxnOptions::default());
        let locked = txn.lock(&[catalog_store::builder_key(self.index)], CLAIM).await?;
        Ok(locked.iter().all(|row| row.locked).then_some(txn))
    }

    /// The index and its table; `None` once either was dropped.
    fn find(self, catalog: &Catalog) -> Option<(&Arc<TableDescriptor>, &IndexDescriptor)> {
        let table = catalog.table(self.table)?;
        Some((table, table.indexes.iter().find(|index| index.oid == self.index)?))
    }

    /// Writes the note, in the transaction that enters the index.
    pub(crate) fn announce(self, changes: &mut Changes<'_>) {
        // Nobody else knows the index.
        changes.txn.kv.put_guarded(self.note_key(), Bytes::new());
    }

    /// Lets readers use the index.
    #[boxed::future]
    pub async fn complete(self, changes: &mut Changes<'_>) -> SqlResult<()> {
        changes.lock_for_maintenance(&[self.table], WaitPolicy::Block).await?;
        let mut table = TableDescriptor::clone(self.find(&changes.draft.catalog).ok_or_else(dropped)?.0);
        for index in table.indexes.iter_mut().filter(|index| index.oid == self.index) {
            index.state = IndexState::Ready;
        }
        changes.txn.kv.delete_guarded(self.note_key());
        // Nothing changes for writers, so the table keeps its version.
        changes.put(Descriptor::Table(Arc::new(table)))
    }

    /// Drops the index, unless it has become ready, and the note. The caller has the claim.
    #[boxed::future]
    pub async fn undo(self, env: &dyn Env) -> SqlResult<()> {
        let mut patience = Patience::new(UNDO_WAIT_MS);
        loop {
            match self.try_undo(env, patience.timeout_ms()).await {
                Err(error) if error.state() == SqlState::InvalidCatalogName => return self.forget(env).await,
                Err(error) => patience.after(error).await?,
                done => return done,
            }
        }
    }

    /// Removes the note on an index that has gone with its database.
    async fn forget(self, env: &dyn Env) -> SqlResult<()> {
        let mut txn = env.store().client().begin(kv::TxnOptions::default());
        txn.lock(&[self.note_key()], kv::RowLock { wait: WaitPolicy::Block, ..CLAIM }).await?;
        txn.delete(self.note_key());
        txn.commit().await?;
        Ok(())
    }

    async fn try_undo(self, env: &dyn Env, timeout_ms: u32) -> SqlResult<()> {
        let mut change = SystemChange::new(env, self.database);
        let mut changes = change.begin().await?;
        changes.draft.actor.lock_timeout_ms = timeout_ms;
        changes.lock_for_maintenance(&[self.table], WaitPolicy::Block).await?;
        let building = self.find(&changes.draft.catalog).filter(|(_, index)| index.state == IndexState::Building);
        if let Some(index) = building.map(|(_, index)| index.id) {
            changes.drop_index(self.table, index).await?;
        }
        changes.txn.kv.delete_guarded(self.note_key());
        changes.finish().await?;
        change.commit().await
    }
}

/// Locking a table exclusively without holding up its writers for long: they wait behind whoever waits for an open transaction. So the wait
/// is given up and begun again, a little longer each time.
#[derive(Debug)]
pub struct Patience {
    tries: u32,
    /// When all of it ends.
    until: Option<Instant>,
}

impl Patience {
    /// The first wait, within which the transactions of a busy application end, and the longest.
    const FIRST_MS: u32 = 100;
    const LONGEST_MS: u32 = 2000;

    /// For so many milliseconds in all; with 0, as `lock_timeout` has it, for as long as the transaction in the way lasts.
    pub fn new(limit_ms: u32) -> Self {
        Self { tries: 1, until: (limit_ms > 0).then(|| Instant::now() + Duration::from_millis(limit_ms.into())) }
    }

    /// How long the next try waits.
    pub fn timeout_ms(&self) -> u32 {
        Self::FIRST_MS.saturating_mul(self.tries).min(Self::LONGEST_MS)
    }

    /// Lets the writers have their turn after a try that has waited in vain. Any other failure is final.
    #[boxed::future]
    pub async fn after(&mut self, error: SqlError) -> SqlResult<()> {
        if error.state() != SqlState::LockNotAvailable || self.until.is_some_and(|until| Instant::now() >= until) {
            return Err(error);
        }
        tokio::time::sleep(Duration::from_millis(self.timeout_ms().into())).await;
        self.tries = self.tries.saturating_add(1);
        Ok(())
    }
}

/// The claim is a lock, so it can be lost with a leader, and then the index passes for abandoned. To try again helps.
fn dropped() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "the index was dropped while it was built")
        .with_detail("Another session has dropped it, or the build was interrupted by the failure of a node.")
}

/// Drops the indexes whose builders are gone.
#[boxed::future]
pub async fn drop_abandoned(env: &dyn Env) -> SqlResult<()> {
    let (start, end) = catalog_store::building_span();
    let notes = env.store().client().begin(kv::TxnOptions::default()).scan_all(start, end).await?;
    for (database, table, index) in notes.iter().filter_map(|(key, _)| catalog_store::parse_building_key(key)) {
        let build = Build { database, table, index };
        if let Some(_claim) = build.claim(env).await? {
            tracing::info!(%index, "dropping an index that nobody builds any more");
            build.undo(env).await?;
        }
    }
    Ok(())
}
