//! Running prepared statements.
//!
//! A future is as large as the largest one that it awaits, and is copied each time it is made. So the steps that every statement
//! passes through box what only some statements do.
//!
//! An `async fn` is compiled again, with all that it awaits, in each crate that awaits it. So the ways into the executor answer a
//! `BoxFuture` and are never inlined.

use std::{pin::pin, sync::Arc, time::Instant};

use access::{clock::micros_now, eval, eval::Over, point_get::KeyedSelect, rows::has_left_partition};
use catalog::Catalog;
use dml::{
    At, Host,
    locking::{Then, locked_rows},
};
use executable::{Plan, Work};
use functions::EvalContext;
use futures::future::BoxFuture;
use pg_catalog::statement_counts::Start;
use plan::{Ddl, Query, Statement};
use query::{
    RunContext,
    interpreter::{RowPlan, Sources},
};
use results::{CommandTag, RowStream};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{
    session::{
        Block, DeferredInserts, Outcome, Prepared, Session, SessionState,
        execute::{
            as_of::WentBack,
            audit::AuditedStatement,
            statement_retry::{is_stale, violates_reference},
        },
        prepare::{planning::in_failed_block, prepared::Columns},
        utility::concurrently::concurrent_ddl,
    },
    virtuals::Virtuals,
};

use super::admission;

/// How often a statement begins anew, because a table changed under it or it lost its locks.
pub(super) const REPLANS_MAX: usize = 5;

impl Session {
    /// Runs a statement. Outside of a transaction block and of an implicit block it commits before it answers, except
    /// that rows may still be on their way. On an error the block has failed or the transaction is gone.
    pub fn execute(
        &mut self,
        prepared: &Arc<Prepared>,
        params: Vec<Datum>,
    ) -> impl Future<Output = SqlResult<Outcome>> {
        self.execute_with(prepared, params, Columns::Described)
    }

    /// The same for a client that may not know the statement's columns yet.
    pub async fn execute_with(
        &mut self,
        prepared: &Arc<Prepared>,
        params: Vec<Datum>,
        columns: Columns,
    ) -> SqlResult<Outcome> {
        let timeout = self.state.host.settings.lock().effective().transaction_timeout;
        let of_transaction = self.transaction_timer.update(timeout, self.state.is_in_transaction());
        if self.transaction_timer.has_expired() {
            return Err(crate::session::commit::timeout::TransactionTimer::error());
        }
        let cancel = self.cancel.clone();
        cancel.begin();
        cancel.note_text(&prepared.text);
        self.publish_notices();
        let now = micros_now();
        self.state.clock = crate::session::statement_clock::StatementClock::at(now);
        self.activity.begin(&prepared.text, now, self.state.transaction_began());
        let (began, deadline) = (Start::now(), self.statement_deadline().into_iter().chain(of_transaction).min());
        let audited = AuditedStatement::begin(&self.state, &prepared.shared.plan.load(), false);
        let result = cancel.guard(deadline, pin!(self.run_prepared(prepared, params, columns))).await;
        self.state.restore_environment();
        self.leads_pipeline = false;
        self.inserts.withdraw_offer();
        AuditedStatement::end(audited, &result);
        match result.map(|outcome| self.state.counted(outcome, prepared, began)) {
            Ok(Outcome::Rows { fields, rows }) => {
                self.note_end();
                Ok(Outcome::Rows { fields, rows: rows.cancelled_by(&cancel, deadline) })
            }
            Ok(Outcome::CopyOut(copy)) => {
                self.note_end();
                Ok(Outcome::CopyOut(Box::new(copy.cancelled_by(&cancel, deadline))))
            }
            Ok(outcome) => {
                cancel.end();
                self.note_end();
                Ok(outcome)
            }
            Err(error) => {
                cancel.end();
                self.fail().await;
                self.note_end();
                Err(error)
            }
        }
    }

    /// When a statement that begins now runs out of time (statement_timeout).
    pub fn statement_deadline(&self) -> Option<Instant> {
        let timeout = self.state.host.settings.lock().effective().statement_timeout;
        timeout.map(|timeout| Instant::now() + timeout)
    }

    /// Says to others that the statement has ended, and how the transaction stands.
    pub(crate) fn note_end(&self) {
        let open = self.state.transaction_began().filter(|_| self.state.block != Block::None);
        let failed = self.state.block == Block::Failed;
        // DDL has written too, though it has locked no row.
        if let Some(txn) = self.state.txn.as_ref().filter(|txn| txn.changes.is_some()) {
            self.state.host.assign_number(txn.started);
        }
        self.activity.end(micros_now(), open, failed);
    }

    async fn run_prepared(
        &mut self,
        prepared: &Arc<Prepared>,
        params: Vec<Datum>,
        columns: Columns,
    ) -> SqlResult<Outcome> {
        admission::check_memory(&self.state, prepared)?;
        if self.state.limits.meter.begin_statement() {
            Box::pin(admission::wait(&self.state, prepared)).await;
        }
        let params =
            if params.is_empty() && !prepared.literals.is_empty() { prepared.literals.clone() } else { params };
        let mut attempts = 0;
        loop {
            let went_back = self.go_back(prepared).await?;
            let mut plan = self.current_plan(prepared, columns).await?;
            if params.len() < plan.parameters.len() {
                return Err(no_parameter(params.len() + 1));
            }
            if let (Block::None, Work::Keyed(keyed), None) = (self.state.block, &plan.work, &self.state.txn)
                && keyed.point.reads_rows()
                && !plan.of_transaction
                && self.state.needs_no_locks(&plan)
            {
                return self.state.run_keyed_alone(&plan, keyed, &params).await;
            }
            if self.lock_relations(&plan).await? {
                plan = Box::pin(self.current_plan(prepared, columns)).await?;
            }
            if self.inserts.precedes(&plan) {
                DeferredInserts::of(self).write().await?;
            }
            // A COMMIT that fails leaves no block behind, and must not run again as if there had been none.
            let (alone, effects) = (self.owns_transaction(), self.routines.lasting_effects);
            let mark = self.state.mark_statement(&plan, alone).filter(|_| attempts < REPLANS_MAX);
            let mut outcome = self.run_plan(&plan, &params).await;
            if outcome.as_ref().is_err_and(violates_reference)
                && let Err(stale) = Box::pin(self.state.check_tables(&plan)).await
            {
                outcome = Err(stale);
            }
            if let (Err(error), Some(mark)) = (&outcome, mark)
                && is_stale(error)
                && effects == self.routines.lasting_effects
                && Box::pin(self.undo_statement(mark)).await
            {
                attempts += 1;
                continue;
            }
            self.state.drop_mark();
            let outcome = match (outcome, went_back) {
                (Ok(outcome), WentBack::ForItself) => self.come_back().await.map(|()| outcome),
                (Ok(outcome), WentBack::ForBlock) => self.state.set_past(prepared).await.map(|()| outcome),
                (outcome, _) => outcome,
            };
            match outcome {
                // What a procedure has committed must not be done twice.
                Err(error)
                    if alone
                        && effects == self.routines.lasting_effects
                        && attempts < REPLANS_MAX
                        && self.state.can_begin_anew(&error, &plan.statement) =>
                {
                    attempts += 1;
                    Box::pin(self.roll_back()).await?;
                }
                other => return other,
            }
        }
    }

    /// Runs a plan inside the session's transaction, which it commits if it began it.
    #[inline(never)]
    fn run_plan<'s>(&'s mut self, plan: &'s Arc<Plan>, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<Outcome>> {
        Box::pin(async move {
            if matches!(plan.work, Work::Empty) {
                return Ok(Outcome::Empty);
            }
            if let Some(tag) = self.control(&plan.statement).await? {
                return Ok(Outcome::Command(tag));
            }
            if self.state.block == Block::Failed {
                return Err(in_failed_block());
            }
            if let Some(outcome) = self.run_setting(&plan.statement).await? {
                return Ok(outcome);
            }
            let alone = self.state.block == Block::None;
            if alone && matches!(&plan.statement, Statement::DeclareCursor(declare) if !declare.hold) {
                let message = "DECLARE CURSOR can only be used in transaction blocks";
                return Err(SqlError::new(SqlState::NoActiveSqlTransaction, message));
            }
            if alone && matches!(plan.statement, Statement::LockTable { .. }) {
                self.state.block_transaction("LOCK TABLE")?;
            }
            self.worker.as_ref().map_or(Ok(()), |worker| worker.check_target(&plan.snapshot.catalog))?;
            let txn = self.state.transaction();
            txn.queried = true;
            txn.kv.check_lease().await?;
            txn.kv.start_statement();
            self.routines.begin_statement();
            if let Some(ddl) = concurrent_ddl(&plan.statement).filter(|_| alone) {
                return self.run_concurrently(plan, ddl).await;
            }
            let outcome = self.run_in_scope(plan, params).await?;
            if !alone {
                return Ok(outcome);
            }
            if matches!(outcome, Outcome::CopyIn(_)) {
                self.copy_commits = true;
                return Ok(outcome);
            }
            let outcome = match outcome {
                Outcome::Rows { fields, rows } if plan.of_transaction => {
                    Outcome::Rows { fields, rows: Box::pin(rows.collected()).await? }
                }
                outcome => outcome,
            };
            self.commit_transaction().await?;
            Ok(outcome)
        })
    }

    /// Runs a statement that has a snapshot of its own, which it takes within this node's region if its rows lie there.
    pub(crate) async fn run_in_scope(&mut self, plan: &Arc<Plan>, params: &[Datum]) -> SqlResult<Outcome> {
        if self.state.engine.client().regions().are_several() && plan.denied.is_none() {
            let (eval, _) = self.state.environment(&plan.snapshot);
            if let Some(spans) = executable::Footprint::spans(plan, &eval::Context { session: &eval, params }) {
                self.state.transaction().kv.begin_scope(spans);
            }
        }
        let outcome = self.run_work(plan, params).await;
        self.state.txn.iter_mut().for_each(|txn| txn.kv.end_scope());
        outcome
    }

    pub(crate) async fn run_work(&mut self, plan: &Arc<Plan>, params: &[Datum]) -> SqlResult<Outcome> {
        plan.check_allowed()?;
        self.state.check_read_only(&plan.statement, &plan.snapshot.catalog)?;
        self.temporary.touch(&plan.statement);
        self.lock_unchanged_relations(plan).await?;
        let (eval, _) = self.state.environment(&plan.snapshot);
        if self.state.block == Block::Explicit && self.state.has_temporary() {
            self.state.note_temporary(plan, &eval);
        }
        let at = At { snapshot: &plan.snapshot, eval: &eval, params };
        match &plan.work {
            Work::Computed(exprs) => {
                let over = Over { row: &[], params, eval: &eval };
                let mut row = Vec::with_capacity(exprs.len());
                for expr in exprs {
                    row.push(Box::pin(self.value(expr, over)).await?);
                }
                Ok(rows_outcome(plan, vec![row]))
            }
            Work::Keyed(keyed) if self.hides_row(keyed, at) => self.run_statement(plan, &eval, params).await,
            Work::Keyed(keyed) => {
                let context = eval::Context { session: &eval, params };
                let is_only_read = keyed.point.reads_rows() && self.frozen.is_none() && !self.routines.is_inside();
                let row = match &mut self.state.transaction().kv {
                    txn if is_only_read && txn.sees_newest() => Box::pin(keyed.run_newest(txn, &context)).await?,
                    txn => Box::pin(keyed.run(txn, &context)).await?,
                };
                Ok(rows_outcome(plan, row.into_iter().collect()))
            }
            Work::Interpreted(row_plan) => match Box::pin(self.interpret(row_plan, &eval, params)).await? {
                Some(rows) => Ok(rows_outcome(plan, rows)),
                None => self.run_statement(plan, &eval, params).await,
            },
            Work::Locked(locked) => {
                let row = locked.run(&mut self.storage(at)).await?;
                self.state.check_tables(plan).await?;
                Ok(rows_outcome(plan, row.into_iter().collect()))
            }
            Work::Change(change) => {
                let written = match self.inserts.is_offered() {
                    true => DeferredInserts::of(self).defer((plan, change), eval, params).await?,
                    false => {
                        let written = dml::run(self, change, at).await?;
                        self.state.check_tables(plan).await?;
                        written
                    }
                };
                Ok(written.answer(change, plan.fields.as_ref()).into())
            }
            Work::With(with) => {
                let answer = with.run(self, &plan.statement, plan.fields.as_ref(), at).await?;
                self.state.check_tables(plan).await?;
                Ok(answer.into())
            }
            Work::Statement | Work::Empty => self.run_statement(plan, &eval, params).await,
        }
    }

    /// Whether a read by key could find a write that the running statement hides. Only a query can see the row as it was.
    fn hides_row(&self, keyed: &KeyedSelect, at: At<'_>) -> bool {
        let (Some(frozen), Some(txn)) = (&self.frozen, &self.state.txn) else { return false };
        let key = keyed.point.key(&keyed.table, &eval::Context { session: at.eval, params: at.params });
        !keyed.point.reads_rows() || matches!(key, Ok(Some(key)) if frozen.is_changed(&txn.kv, &key))
    }

    /// The rows of a row plan; `None` if it has given up.
    pub(crate) async fn interpret(
        &mut self,
        row_plan: &RowPlan,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        let virtuals = if row_plan.reads_catalog() { Some(self.run_context().await?.virtuals) } else { None };
        let sources = Sources { virtuals: virtuals.as_deref(), frozen: self.frozen.as_deref() };
        row_plan.run(&mut self.state.transaction().kv, sources, &eval::Context { session: eval, params }).await
    }

    #[boxed::future]
    async fn run_statement(&mut self, plan: &Arc<Plan>, eval: &EvalContext, params: &[Datum]) -> SqlResult<Outcome> {
        match &plan.statement {
            Statement::Query(query) if query.locks.is_empty() => {
                // Any other plan has been through the row interpreter, if it is one for it.
                let rows = self.query_rows(query, params, matches!(plan.work, Work::Keyed(_))).await?;
                Ok(Outcome::Rows { fields: plan.fields.clone().unwrap_or_default(), rows })
            }
            Statement::Query(query) => {
                let taken = self.routines.rows_taken.take().unwrap_or(usize::MAX);
                let context = eval::Context { session: eval, params };
                let rows = locked_rows(self, (query, Some(&plan.locking)), (taken, Then::Nothing), context).await?;
                self.state.check_tables(plan).await?;
                Ok(rows_outcome(plan, rows))
            }
            Statement::Rewritten(rewritten) => self.run_rewritten(plan, rewritten, eval, params).await,
            Statement::Ddl(ddl) => match &**ddl {
                Ddl::Truncate { tables, cascade, .. } if plan.snapshot.catalog.has_routines() => {
                    let at = At { snapshot: &plan.snapshot, eval, params };
                    self.truncate_with_triggers(ddl, (tables, *cascade), at).await.map(Outcome::Command)
                }
                ddl => {
                    let watched = self.begin_ddl_events(ddl).await?;
                    let tag = self.run_ddl(ddl, At { snapshot: &plan.snapshot, eval, params }).await;
                    self.end_ddl_events(watched, tag).await.map(Outcome::Command)
                }
            },
            Statement::CopyFrom(copy) => self.copy_in(plan, copy, eval).await,
            Statement::CopyTo(copy) => self.copy_out(plan, copy, eval, params).await,
            Statement::Explain(explain) => {
                let lines = self.explain(plan, explain, eval, params).await?;
                let rows = lines
                    .into_iter()
                    .map(|line| vec![crate::session::execute::explain::output(line, explain.format)])
                    .collect();
                Ok(Outcome::Rows {
                    fields: plan.fields.clone().unwrap_or_default(),
                    rows: RowStream::ready(rows, CommandTag::Named("EXPLAIN")),
                })
            }
            Statement::Prepare { name, parameters, statement, text } => {
                self.prepare_named(name, parameters, statement, text).await.map(Outcome::Command)
            }
            Statement::CreateAsExecute(create) => self.create_as_execute(create, eval).await,
            Statement::Execute { name, texts, .. } => self.execute_named(name, texts, eval).await,
            Statement::DeclareCursor(declare) => self.declare(declare, eval, params).await.map(Outcome::Command),
            Statement::Fetch { name, direction, discard } => self.fetch(name, *direction, *discard).await,
            Statement::LockTable { relations, only, mode, nowait, privileges } => self
                .lock_tables((relations, *only), (*mode, *nowait), (&eval.user, *privileges))
                .await
                .map(Outcome::Command),
            Statement::Vacuum { tables, analyze } => self.vacuum(tables, *analyze, eval).await.map(Outcome::Command),
            Statement::Analyze(tables) => self.analyze(tables, eval).await.map(Outcome::Command),
            Statement::Call(call) => self.run_call(plan, call, eval, params).await,
            Statement::Do { language, body } => self.run_do(language, body).await,
            Statement::Nothing { tag: "CHECKPOINT" } => self.state.checkpoint(eval).map(Outcome::Command),
            Statement::Nothing { tag } => Ok(Outcome::Command(CommandTag::Named(tag))),
            Statement::Listen(_) | Statement::Unlisten(_) | Statement::Notify { .. } => {
                self.state.say(&plan.statement).map(Outcome::Command)
            }
            _ => Err(SqlError::internal("a statement that nothing runs")),
        }
    }

    /// A plan inside the statement that is running: EXECUTE and EXPLAIN ANALYZE.
    pub(crate) async fn run_work_of(&mut self, plan: Arc<Plan>, params: Vec<Datum>) -> SqlResult<Outcome> {
        self.run_work(&plan, &params).await
    }

    /// What the vectorized path needs of this session.
    pub(crate) async fn run_context(&mut self) -> SqlResult<RunContext> {
        let snapshot = self.state.snapshot().await?;
        let (eval, _) = self.state.environment(&snapshot);
        let eval = Arc::new(eval);
        let host = Arc::downgrade(&self.state.host);
        let settings = move || host.upgrade().map_or_else(Vec::new, |host| host.settings.lock().describe());
        let virtuals = Virtuals {
            snapshot: self.shown_catalog.take().unwrap_or(snapshot),
            eval: Arc::clone(&eval),
            database: self.state.database,
            engine: self.state.engine.clone(),
            host: Arc::downgrade(&self.state.host),
            settings: Box::new(settings),
        };
        let queries = Arc::clone(self.state.engine.queries());
        let (virtuals, frozen) = (Arc::new(virtuals), self.frozen.clone());
        Ok(RunContext {
            queries,
            eval,
            virtuals,
            frozen,
            routines: None,
            takes_all: false,
            interprets: true,
            first_rows: None,
            skipped_rows: 0,
            kept_plan: None,
            one_by_one: false,
            queues: false,
            columnar: self.state.host.settings.lock().effective().columnar,
        })
    }

    /// Runs a query without row locks.
    pub(crate) async fn run_query(&mut self, query: &Query, params: &[Datum]) -> SqlResult<RowStream> {
        self.query_rows(query, params, true).await
    }

    async fn query_rows(&mut self, query: &Query, params: &[Datum], interprets: bool) -> SqlResult<RowStream> {
        let served = self.start_in_turn(query, params, interprets).await?;
        match served.calls_routines {
            true => self.serve_all(served).await,
            false => Ok(served.into_stream()),
        }
    }
}

impl SessionState {
    pub(super) fn transaction_began(&self) -> Option<i64> {
        self.txn.as_ref().map(|txn| txn.started)
    }

    /// Whether nobody notices that a statement runs once more. Locks go with the leader that keeps them; READ COMMITTED has no
    /// serialization failures that a client would expect, other than those that routines raise themselves and that of a row which
    /// has left its partition. Two DDL statements learn what they must lock only as they run, so their deadlock is no client's fault.
    fn can_begin_anew(&self, error: &SqlError, statement: &Statement) -> bool {
        let is_expected = error.fields().context.is_some() || has_left_partition(error);
        let lost = error.state() == SqlState::SerializationFailure && !is_expected;
        let is_deadlocked_ddl = error.state() == SqlState::DeadlockDetected && matches!(statement, Statement::Ddl(_));
        is_stale(error) || is_deadlocked_ddl || (lost && !self.default_mode().isolation.has_one_snapshot())
    }

    /// The shortest way: a point read that is a transaction of its own. Isolation levels differ only for several reads.
    async fn run_keyed_alone(&mut self, plan: &Plan, keyed: &KeyedSelect, params: &[Datum]) -> SqlResult<Outcome> {
        plan.check_allowed()?;
        let (eval, _) = self.environment(&plan.snapshot);
        let context = eval::Context { session: &eval, params };
        let row = keyed.run_alone(self.engine.client(), &context).await?;
        Ok(rows_outcome(plan, row.into_iter().collect()))
    }

    pub(crate) fn check_read_only(&self, statement: &Statement, catalog: &Catalog) -> SqlResult<()> {
        let mode = self.txn.as_ref().map(|txn| txn.mode);
        let read_only = mode.is_some_and(|mode| mode.read_only);
        *self.host.mode.lock() = mode;
        if !read_only {
            return Ok(());
        }
        let (what, table) = match statement {
            Statement::Insert(insert) => ("INSERT", Some(&insert.table)),
            Statement::Update(update) => ("UPDATE", Some(&update.target.table)),
            Statement::Delete(delete) => ("DELETE", Some(&delete.target.table)),
            Statement::Merge(merge) => ("MERGE", Some(&merge.target.table)),
            Statement::WithChanges(with) => {
                with.changes.iter().try_for_each(|(_, change)| self.check_read_only(change, catalog))?;
                return self.check_read_only(&with.main, catalog);
            }
            Statement::CopyFrom(copy) => ("COPY FROM", Some(&copy.insert.table)),
            Statement::Ddl(ddl) => (ddl::tag(ddl), None),
            Statement::Query(query) if !query.locks.is_empty() => ("SELECT FOR UPDATE", None),
            Statement::DeclareCursor(declare) if !declare.query.locks.is_empty() => ("SELECT FOR UPDATE", None),
            Statement::Explain(explain) if explain.analyze => return self.check_read_only(&explain.statement, catalog),
            _ => return Ok(()),
        };
        // What is temporary is nobody else's.
        if table.is_some_and(|table| catalog.is_temporary_schema(table.schema)) {
            return Ok(());
        }
        let message = format!("cannot execute {what} in a read-only transaction");
        Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message))
    }
}

pub(crate) fn rows_outcome(plan: &Plan, rows: Vec<Vec<Datum>>) -> Outcome {
    let tag = CommandTag::Select(rows.len() as u64);
    Outcome::Rows { fields: plan.fields.clone().unwrap_or_default(), rows: RowStream::ready(rows, tag) }
}

fn no_parameter(number: usize) -> SqlError {
    SqlError::new(SqlState::UndefinedParameter, format!("there is no parameter ${number}"))
}
