//! Transaction control and the session's transaction.

use access::clock::micros_now;
use futures::future::BoxFuture;
use plan::{IsolationLevel, Statement, TransactionMode};
use results::CommandTag;
use sql_error::{Notice, SqlError, SqlResult, SqlState};

use crate::session::{
    Block, DeferredInserts, Mode, Session, SessionState, Transaction, commit::listening::Speech,
    prepare::planning::in_failed_block,
};

impl Session {
    /// Runs a statement of transaction control; `None` for any other.
    pub(crate) async fn control(&mut self, statement: &Statement) -> SqlResult<Option<CommandTag>> {
        Ok(Some(match statement {
            Statement::Begin(mode, tag) => self.begin(*mode, tag)?,
            Statement::Commit { chain } => return Box::pin(self.commit(*chain)).await.map(Some),
            Statement::Rollback { chain } => return Box::pin(self.rollback(*chain)).await.map(Some),
            Statement::Savepoint(name) => self.state.savepoint(name)?,
            Statement::RollbackTo(name) => Box::pin(self.rollback_to(name)).await?,
            Statement::Release(name) => self.state.release(name)?,
            Statement::PrepareTransaction(gid) => return self.prepare_transaction(gid).await.map(Some),
            Statement::EndPrepared { gid, commit } => {
                return Box::pin(self.state.end_prepared(gid, *commit)).await.map(Some);
            }
            Statement::SetTransaction { mode, session } => self.set_transaction(*mode, *session)?,
            Statement::SetConstraints { names, deferred } => {
                return self.set_constraints(names.as_deref(), *deferred).await.map(Some);
            }
            _ => return Ok(None),
        }))
    }

    fn begin(&mut self, mode: TransactionMode, tag: &'static str) -> SqlResult<CommandTag> {
        match self.state.block {
            Block::None | Block::Implicit => {
                self.state.block = Block::Explicit;
                if self.state.txn.is_none() {
                    self.state.start_transaction();
                }
            }
            Block::Explicit => {
                let message = "there is already a transaction in progress";
                self.notices.push(Notice::warning(SqlState::ActiveSqlTransaction, message));
            }
            Block::Failed => return Err(in_failed_block()),
        }
        if let Some(txn) = &mut self.state.txn {
            txn.set_mode(mode)?;
        }
        Ok(CommandTag::Named(tag))
    }

    async fn commit(&mut self, chain: bool) -> SqlResult<CommandTag> {
        match self.state.block {
            Block::Failed => {
                let mode = self.characteristics();
                self.state.block = Block::None;
                self.roll_back().await?;
                self.state.chain(chain, mode);
                Ok(CommandTag::Named("ROLLBACK"))
            }
            Block::Explicit => {
                let mode = self.state.txn.as_ref().map(|txn| txn.mode);
                self.state.block = Block::None;
                self.commit_transaction().await?;
                self.state.chain(chain, mode);
                Ok(CommandTag::Named("COMMIT"))
            }
            Block::None | Block::Implicit => {
                self.no_transaction(chain, "COMMIT AND CHAIN")?;
                if self.state.block == Block::Implicit {
                    self.commit_transaction().await?;
                }
                Ok(CommandTag::Named("COMMIT"))
            }
        }
    }

    async fn rollback(&mut self, chain: bool) -> SqlResult<CommandTag> {
        if matches!(self.state.block, Block::None | Block::Implicit) {
            self.no_transaction(chain, "ROLLBACK AND CHAIN")?;
            if self.state.block == Block::Implicit {
                self.roll_back().await?;
            }
            return Ok(CommandTag::Named("ROLLBACK"));
        }
        let mode = self.characteristics();
        self.state.block = Block::None;
        self.roll_back().await?;
        self.state.chain(chain, mode);
        Ok(CommandTag::Named("ROLLBACK"))
    }

    fn no_transaction(&mut self, chain: bool, what: &str) -> SqlResult<()> {
        if chain {
            let message = format!("{what} can only be used in transaction blocks");
            return Err(SqlError::new(SqlState::NoActiveSqlTransaction, message));
        }
        let message = "there is no transaction in progress";
        self.notices.push(Notice::warning(SqlState::NoActiveSqlTransaction, message));
        Ok(())
    }

    /// Those of the block's transaction, also if it has failed.
    fn characteristics(&self) -> Option<Mode> {
        self.state.txn.as_ref().map(|txn| txn.mode).or(self.given_up)
    }

    async fn rollback_to(&mut self, name: &str) -> SqlResult<CommandTag> {
        self.state.block_transaction("ROLLBACK TO SAVEPOINT")?;
        self.undo_to(name).await?;
        self.state.block = Block::Explicit;
        Ok(CommandTag::Named("ROLLBACK"))
    }

    /// Undoes what was done since a savepoint, which stays open.
    pub(crate) async fn undo_to(&mut self, name: &str) -> SqlResult<()> {
        let (mark, number, host) = self.state.transaction().rollback_to(name)?;
        self.inserts.discard();
        self.state.number_savepoints();
        self.state.host.forget_number();
        self.state.host.rollback_to(&host).await;
        self.state.host.settings.lock().rollback_to(mark);
        self.cursors_rolled_back(Some(number));
        self.activity.unlock_since(number);
        Box::pin(self.state.transaction().release_locks()).await;
        Ok(())
    }

    pub(crate) fn set_transaction(&mut self, mode: TransactionMode, session: bool) -> SqlResult<CommandTag> {
        if session {
            let on = |value: bool| if value { "on" } else { "off" };
            if let Some(level) = mode.isolation {
                self.state.host.set_parameter("default_transaction_isolation", Some(level_name(level)), false)?;
            }
            if let Some(read_only) = mode.read_only {
                self.state.host.set_parameter("default_transaction_read_only", Some(on(read_only)), false)?;
            }
            if let Some(deferrable) = mode.deferrable {
                self.state.host.set_parameter("default_transaction_deferrable", Some(on(deferrable)), false)?;
            }
            return Ok(CommandTag::Named("SET"));
        }
        match (&mut self.state.txn, self.state.block) {
            (Some(txn), Block::Explicit) => txn.set_mode(mode)?,
            _ => {
                let message = "SET TRANSACTION can only be used in transaction blocks";
                self.notices.push(Notice::warning(SqlState::NoActiveSqlTransaction, message));
            }
        }
        Ok(CommandTag::Named("SET"))
    }

    /// Does what a transaction has left for its end.
    pub(crate) async fn make_ready(&mut self) -> SqlResult<()> {
        if !self.inserts.is_empty() {
            DeferredInserts::of(self).write().await?;
        }
        self.fire_deferred(true).await?;
        if !self.cursors.is_empty() {
            self.keep_held_cursors().await?;
        }
        if self.temporary.is_touched() {
            self.end_temporary().await?;
        }
        if let Some(txn) = &mut self.state.txn {
            txn.validate_storage();
            for (sequence, own) in self.state.host.own_sequences.lock().drain() {
                txn.kv.put(catalog_store::sequence_key(sequence), own.position.encode());
                self.state.engine.sequences().keep_back(sequence);
            }
        }
        Ok(())
    }

    /// Commits what there is. On an error everything was rolled back.
    #[inline(never)]
    pub(crate) fn commit_transaction(&mut self) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            if let Err(error) = self.make_ready().await {
                Box::pin(self.roll_back()).await?;
                return Err(error);
            }
            let Some(mut txn) = self.state.txn.take() else {
                self.state.host.settings.lock().commit();
                return Ok(());
            };
            let speech = match self.state.before_commit(&mut txn).await {
                Ok(speech) => speech,
                Err(error) => {
                    self.state.txn = Some(txn);
                    Box::pin(self.roll_back()).await?;
                    return Err(error);
                }
            };
            self.state.forget_past(&txn);
            let (held, changes) = (self.cancel.hold(), txn.changes.clone());
            let result = txn.commit(&self.state.engine).await;
            self.state.private.end_transaction(self.state.engine.store(), changes.as_ref().filter(|_| result.is_ok()));
            self.state.host.end_number(result.is_ok());
            self.state.host.end_changes(result.is_ok()).await;
            self.state.host.advisory.end_transaction(0).await;
            match (speech, &result) {
                (None, _) => {}
                (Some(speech), Ok(_)) => self.state.end_speech(speech).await,
                (Some(speech), Err(_)) => self.state.forget_speech(speech),
            }
            drop(held);
            match &result {
                Ok(committed) => {
                    self.state.host.settings.lock().commit();
                    self.cursors_committed();
                    // What it reads later has what it has written.
                    self.stale_since = self.stale_since.max(committed.unwrap_or_default());
                }
                Err(_) => {
                    self.state.host.settings.lock().rollback();
                    self.cursors_rolled_back(None);
                    self.state.engine.count_rollback();
                }
            }
            result.map(drop)
        })
    }

    /// Undoes everything.
    pub(crate) async fn roll_back(&mut self) -> SqlResult<()> {
        self.cursors_rolled_back(None);
        self.inserts.discard();
        self.state.host.rolled_back().await;
        self.copy_commits = false;
        if let Some(txn) = self.state.txn.take() {
            Box::pin(self.undo(txn)).await;
            self.state.engine.count_rollback();
        }
        self.state.host.settings.lock().rollback();
        Ok(())
    }

    /// Who has cancelled a statement does not wait until all that it has written is removed.
    async fn undo(&mut self, txn: Transaction) {
        self.state.forget_past(&txn);
        if self.cancel.has_struck() {
            txn.rollback_soon().await
        } else {
            txn.rollback().await
        }
        self.state.private.end_transaction(self.state.engine.store(), None);
    }

    /// A statement failed.
    #[inline(never)]
    pub(crate) fn fail(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.forget_statement();
            DeferredInserts::of(self).write_before_failure().await;
            self.close_pinned_cursors();
            match self.state.block {
                Block::None | Block::Implicit => {
                    // An implicit block stays open for the frontend to end; what comes until then starts anew.
                    let _ = self.roll_back().await;
                    self.give_up_building().await;
                }
                Block::Explicit => {
                    self.state.block = Block::Failed;
                    self.give_up().await;
                }
                Block::Failed => {}
            }
        })
    }

    /// Drops what a statement has left that did not come to its end.
    pub(crate) fn forget_statement(&mut self) {
        (self.frozen, self.shown_catalog) = (None, None);
        self.routines.reset();
        self.inserts.forget_routines();
    }

    /// A failed block keeps its transaction only while there is a savepoint to go back to. Nothing since the newest one can
    /// commit any more, so others need not wait for it.
    async fn give_up(&mut self) {
        if let Some(name) = self.state.txn.as_ref().and_then(Transaction::newest_savepoint) {
            if let Err(error) = Box::pin(self.undo_to(&name)).await {
                tracing::error!(%error, "the newest savepoint is missing");
            }
        } else if let Some(txn) = self.state.txn.take() {
            self.given_up = Some(txn.mode);
            Box::pin(self.undo(txn)).await;
            self.state.host.rolled_back().await;
            self.state.engine.count_rollback();
        }
    }
}

impl SessionState {
    /// AND CHAIN: a new block with the characteristics of the last.
    fn chain(&mut self, chain: bool, mode: Option<Mode>) {
        if chain {
            self.block = Block::Explicit;
            let mode = mode.unwrap_or_else(|| self.default_mode());
            self.begin_transaction(mode);
        }
    }

    fn savepoint(&mut self, name: &str) -> SqlResult<CommandTag> {
        let mark = self.host.settings.lock().mark();
        let host = self.host.mark();
        self.block_transaction("SAVEPOINT")?.savepoint(name.to_owned(), mark, host);
        self.number_savepoints();
        Ok(CommandTag::Named("SAVEPOINT"))
    }

    fn release(&mut self, name: &str) -> SqlResult<CommandTag> {
        self.block_transaction("RELEASE SAVEPOINT")?.release(name)?;
        self.number_savepoints();
        Ok(CommandTag::Named("RELEASE"))
    }

    /// What is written from now on belongs to the innermost savepoint that is open.
    pub(crate) fn number_savepoints(&mut self) {
        let txn = self.transaction();
        let open = txn.open_savepoints();
        txn.own_storage.set_savepoints(open);
        self.host.number_savepoints(open);
    }

    /// The transaction of a block, or 25P01 outside of one.
    pub(crate) fn block_transaction(&mut self, what: &str) -> SqlResult<&mut Transaction> {
        if matches!(self.block, Block::None | Block::Implicit) {
            let message = format!("{what} can only be used in transaction blocks");
            return Err(SqlError::new(SqlState::NoActiveSqlTransaction, message));
        }
        match &mut self.txn {
            Some(txn) => Ok(txn),
            // A failed block without savepoints has given up its transaction.
            None => {
                let message = "savepoint does not exist";
                Err(SqlError::new(SqlState::InvalidSavepointSpecification, message))
            }
        }
    }

    pub(crate) fn default_mode(&self) -> Mode {
        let settings = self.host.settings.lock();
        let effective = settings.effective();
        Mode {
            isolation: effective.default_isolation,
            read_only: effective.default_read_only,
            deferrable: effective.default_deferrable,
        }
    }

    pub(crate) fn start_transaction(&mut self) -> &mut Transaction {
        self.begin_transaction(self.default_mode())
    }

    pub(crate) fn begin_transaction(&mut self, mode: Mode) -> &mut Transaction {
        let mut txn = Transaction::begin(&self.engine, mode, micros_now());
        self.host.advisory.begin(&mut txn.kv);
        txn.kv.set_session(self.process_id());
        txn.kv.on_first_row_lock(Some(self.host.numbering(txn.started)));
        self.host.number_savepoints(0);
        self.txn.insert(txn)
    }

    /// The open transaction, begun now if there is none.
    pub(crate) fn transaction(&mut self) -> &mut Transaction {
        if self.txn.is_none() {
            self.start_transaction();
        }
        self.txn.as_mut().expect("a transaction was just begun")
    }

    /// What comes last in a transaction.
    async fn before_commit(&self, txn: &mut Transaction) -> SqlResult<Option<Speech>> {
        if txn.kv.has_writes() {
            self.host.check_advisory().await?;
        }
        if self.host.said.lock().is_empty() {
            return Ok(None);
        }
        self.speak(txn).await
    }
}

/// As SHOW prints it.
pub(crate) fn level_name(level: IsolationLevel) -> &'static str {
    match level {
        IsolationLevel::ReadUncommitted => "read uncommitted",
        IsolationLevel::ReadCommitted => "read committed",
        IsolationLevel::RepeatableRead => "repeatable read",
        IsolationLevel::Serializable => "serializable",
    }
}
