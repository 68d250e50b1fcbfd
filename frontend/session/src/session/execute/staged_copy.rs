//! A large COPY into an empty table, as a transaction of its own, which [stages](ddl::staging) its rows.

use std::sync::Arc;

use catalog::TableDescriptor;
use ddl::staging::{is_empty, may_stage};
use dml::{At, Loader};
use executable::Plan;
use functions::EvalContext;
use plan::Insert;
use sql_error::{SqlResult, SqlState};

use crate::session::{Block, Session};

/// Where the rows are meant to go, and where they go.
pub(crate) struct Staged {
    target: Arc<TableDescriptor>,
    table: Arc<TableDescriptor>,
}

/// False in place of an error that only says that somebody else was there.
fn unless_contended(outcome: SqlResult<bool>) -> SqlResult<bool> {
    outcome.or_else(|error| {
        if error.state() == SqlState::LockNotAvailable || ddl::is_outdated(&error) { Ok(false) } else { Err(error) }
    })
}

impl Session {
    /// Whether a COPY that begins now is staged if it is large and its table empty. In a block, the exclusive lock of its last
    /// step would last.
    pub(crate) fn may_stage(&mut self, plan: &Plan, loader: &Loader) -> bool {
        self.state.block == Block::None
            && !self.routines.is_inside()
            && self.state.transaction().kv.may_load()
            && loader.may_redirect()
            && may_stage(self.state.engine.client(), &plan.snapshot.catalog, loader.table())
    }

    /// Has a loader write to new storage, if nobody else uses its table: COPYs side by side would all stage in vain.
    pub(crate) async fn stage(&mut self, loader: &mut Loader, eval: &EvalContext) -> SqlResult<Option<Staged>> {
        let target = Arc::clone(loader.table());
        loader.redirect(None);
        let (old, txn) = (&target, &mut self.state.transaction().kv);
        if !is_empty(txn, old).await? {
            return Ok(None);
        }
        let before = txn.savepoint();
        let is_unused = unless_contended(self.changes(eval).await?.lock_for_staging(old).await)?;
        self.undo_attempt(before).await;
        if !is_unused {
            return Ok(None);
        }
        let storage_id = self.state.engine.store().new_object_id().await?;
        self.state.transaction().own_storage.add(storage_id);
        let table = Arc::new(TableDescriptor { storage_id, ..TableDescriptor::clone(old) });
        loader.redirect(Some(Arc::clone(&table)));
        Ok(Some(Staged { target, table }))
    }

    /// Makes the staged rows the table's.
    #[boxed::future]
    pub(crate) async fn end_staging(&mut self, staged: Staged, insert: &Insert, at: At<'_>) -> SqlResult<()> {
        let before = self.state.transaction().kv.savepoint();
        let adopted = self.changes(at.eval).await?.adopt_staged(&staged.target, staged.table.storage_id).await;
        if unless_contended(adopted)? {
            self.state.transaction().kv.release(before);
            return Ok(());
        }
        self.undo_attempt(before).await;
        Loader::insert_redirected(self, insert, &staged.table, at).await
    }

    async fn undo_attempt(&mut self, before: kv::Savepoint) {
        let txn = &mut self.state.transaction().kv;
        txn.rollback_to(before);
        txn.release_locks_since(before, |_| false).await;
        txn.release(before);
    }
}
