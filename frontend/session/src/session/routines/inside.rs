//! Statements of routines.

use std::sync::Arc;

use access::{eval, point_get::KeyedSelect};
use catalog::Volatility;
use executable::{Plan, Work};
use functions::host::Routines;
use plan::{Ddl, Query, Statement};
use results::{CommandTag, Executed};
use routines::Inner;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::session::{
    DeferredInserts, Outcome, Session, SessionState,
    execute::{audit::AuditedStatement, dispatch::rows_outcome},
};

impl Session {
    /// Catalog and settings as the next statement of a routine sees them.
    pub(crate) async fn inner(&mut self) -> SqlResult<Arc<Inner>> {
        if let Some(inner) = self.present_inner() {
            return Ok(inner);
        }
        let snapshot = Box::pin(self.state.snapshot()).await?;
        let (eval, fingerprint) = self.state.environment(&snapshot);
        let generation = self.state.host.settings.lock().generation();
        let inner = Arc::new(Inner::new(snapshot, eval, fingerprint, generation));
        self.routines.inner = Some(Arc::clone(&inner));
        Ok(inner)
    }

    /// The same, if nothing has changed since the last one.
    pub(super) fn present_inner(&self) -> Option<Arc<Inner>> {
        let inner = self.routines.inner.as_ref()?;
        if inner.generation != self.state.host.settings.lock().generation() {
            return None;
        }
        let same = match self.state.txn.as_ref().and_then(|txn| txn.own_catalog()) {
            Some(_) if self.state.has_own_catalog() => self.state.is_own_catalog(&inner.snapshot),
            Some(own) => Arc::ptr_eq(own, &inner.snapshot) && !self.state.engine.catalog().has_old_privileges(own),
            None => self.state.is_current(&inner.snapshot),
        };
        same.then(|| Arc::clone(inner))
    }

    /// Runs a statement inside of the one that is running.
    pub(crate) async fn run_inside(&mut self, plan: &Arc<Plan>, params: &[Datum]) -> SqlResult<Executed> {
        let audited = AuditedStatement::begin(&self.state, plan, true);
        let outcome = self.run_nested(plan, params).await.and_then(Outcome::inside_routine);
        AuditedStatement::end(audited, &outcome);
        outcome
    }

    async fn run_nested(&mut self, plan: &Arc<Plan>, params: &[Datum]) -> SqlResult<Outcome> {
        let statement = &plan.statement;
        refuse_transaction(statement)?;
        if self.inserts.precedes(plan) {
            DeferredInserts::of(self).write().await?;
        }
        if self.routines.volatility.is_some_and(|volatility| volatility != Volatility::Volatile)
            && let Some(what) = changes(statement)
        {
            let message = format!("{what} is not allowed in a non-volatile function");
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        if let Some(action) = changes_session(statement) {
            self.state.host.restriction().check_may_leave(action)?;
        }
        if let Some(outcome) = self.run_setting(statement).await? {
            return Ok(outcome);
        }
        if let Some(tag) = self.set_mode_inside(statement).await? {
            return Ok(Outcome::Command(tag));
        }
        self.lock_unchanged_relations(plan).await?;
        let sees_now = self.routines.volatility.is_none_or(|volatility| volatility == Volatility::Volatile);
        let txn = self.state.transaction();
        txn.queried = true;
        // A built-in function or a constraint may have led here, and then this is not in its caller's footprint.
        txn.kv.end_scope();
        // It may take long, and the statement around it has not come to the rows that are locked ahead.
        kv::Prefetch::of(&mut txn.kv).end().await;
        if sees_now {
            txn.kv.start_statement();
            if let Work::Keyed(keyed) = &plan.work
                && keyed.point.reads_rows()
                && txn.kv.sees_newest()
            {
                return Box::pin(self.state.read_row(plan, keyed, params)).await;
            }
            return Box::pin(self.run_in_scope(plan, params)).await;
        }
        Box::pin(self.run_work(plan, params)).await
    }

    /// The same for a reader that takes no more than `taken` rows, which is all that a query then locks.
    #[boxed::future]
    pub(super) async fn run_inside_for(
        &mut self,
        plan: &Arc<Plan>,
        params: &[Datum],
        taken: Option<usize>,
    ) -> SqlResult<Executed> {
        let is_locking = matches!(&plan.statement, Statement::Query(query) if !query.locks.is_empty());
        self.routines.rows_taken = taken.filter(|_| is_locking && matches!(plan.work, Work::Statement));
        let outcome = self.run_inside(plan, params).await;
        self.routines.rows_taken = None;
        outcome
    }

    /// Runs SET TRANSACTION or SET CONSTRAINTS; `None` for any other statement.
    async fn set_mode_inside(&mut self, statement: &Statement) -> SqlResult<Option<CommandTag>> {
        match statement {
            Statement::SetTransaction { mode, session: true } => self.set_transaction(*mode, true).map(Some),
            Statement::SetTransaction { mode, .. } => {
                let txn = self.state.transaction();
                txn.set_mode(*mode)?;
                let mode = txn.mode;
                *self.state.host.mode.lock() = Some(mode);
                Ok(Some(CommandTag::Named("SET")))
            }
            Statement::SetConstraints { names, deferred } => {
                Box::pin(self.set_constraint_modes(names.as_deref(), *deferred)).await.map(Some)
            }
            _ => Ok(None),
        }
    }
}

impl SessionState {
    /// A query for one row, as functions have them in their loops: without a snapshot, and in a future that is small.
    async fn read_row(&mut self, plan: &Plan, keyed: &KeyedSelect, params: &[Datum]) -> SqlResult<Outcome> {
        plan.check_allowed()?;
        let (eval, _) = self.environment(&plan.snapshot);
        if self.has_temporary() {
            self.note_temporary(plan, &eval);
        }
        let context = eval::Context { session: &eval, params };
        let row = keyed.run_newest(&mut self.transaction().kv, &context).await?;
        Ok(rows_outcome(plan, row.into_iter().collect()))
    }
}

fn refuse_transaction(statement: &Statement) -> SqlResult<()> {
    let is_control = matches!(
        statement,
        Statement::Begin(..)
            | Statement::Commit { .. }
            | Statement::Rollback { .. }
            | Statement::PrepareTransaction(_)
            | Statement::EndPrepared { .. }
            | Statement::Savepoint(_)
            | Statement::RollbackTo(_)
            | Statement::Release(_)
    );
    if !is_control {
        return Ok(());
    }
    Err(SqlError::new(SqlState::FeatureNotSupported, "unsupported transaction command in PL/pgSQL"))
}

/// What a statement does to the state that the session's later statements rely on.
fn changes_session(statement: &Statement) -> Option<&'static str> {
    Some(match statement {
        Statement::Prepare { .. } => "execute PREPARE",
        Statement::Deallocate(_) => "execute DEALLOCATE",
        Statement::CloseCursor(_) => "execute CLOSE",
        Statement::Discard(_) => "execute DISCARD",
        Statement::Listen(_) => "execute LISTEN",
        Statement::Unlisten(_) => "execute UNLISTEN",
        _ => return None,
    })
}

/// What a statement changes, as its command is called.
fn changes(statement: &Statement) -> Option<&'static str> {
    let locks = |query: &Query| !query.locks.is_empty();
    Some(match statement {
        Statement::Insert(_) => "INSERT",
        Statement::Update(_) => "UPDATE",
        Statement::Delete(_) => "DELETE",
        Statement::Merge(_) => "MERGE",
        Statement::WithChanges(with) => return with.changes.iter().find_map(|(_, change)| changes(change)),
        Statement::Query(query) if locks(query) => "SELECT FOR UPDATE",
        Statement::DeclareCursor(declare) if locks(&declare.query) => "SELECT FOR UPDATE",
        Statement::Ddl(ddl) => ddl_name(ddl),
        Statement::Call(_) => "CALL",
        Statement::Do { .. } => "DO",
        _ => return None,
    })
}

fn ddl_name(ddl: &Ddl) -> &'static str {
    ddl::tag(ddl)
}
