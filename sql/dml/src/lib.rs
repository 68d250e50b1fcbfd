//! INSERT, UPDATE and DELETE.
//!
//! A statement finds its rows ([`candidates`]), locks them ([`target`]), looks at their newest versions, and writes through the table's
//! writer. Foreign keys are checked as rows are written or, as PostgreSQL does, when the statement ends.

mod actions;
mod candidates;
mod cascade;
mod cascade_queue;
mod children;
mod conflict;
mod deferral;
mod deferred_insert;
mod delete;
mod insert;
mod joined;
mod key_set;
mod locked;
mod merge;
mod moving;
mod parent;
mod policies;
mod prefetch;
mod references;
pub mod source_queries;
mod system;
mod target;
mod targets;
mod tree;
mod triggers;
mod update;
mod wanted;

use std::{collections::HashMap, sync::Arc};

use access::{
    CancelHandle, bind, eval,
    rows::{ForeignKey, OwnStorage, TableWriter, WriteEnv, admits, expand_locked, index_plans, outside_partition},
};
pub use actions::{Cascade, Followed, Remaining};
use bytes::Bytes;
pub use cascade::needs_role_switch;
pub use cascade_queue::CascadeQueue;
use catalog::{Catalog, ConstraintDescriptor, ConstraintKind, TableDescriptor, row::RowDecoder};
pub use conflict::{Proposed, would_move};
pub use deferral::{Deferral, DeferralMark, Interrupted};
pub use deferred_insert::DeferredInsert;
pub use delete::DeletePlan;
use functions::EvalContext;
pub use insert::{InsertPlan, Inserter};
pub use joined::{JoinedChange, JoinedRow, JoinedTarget, Omitted, RowRequest, Unfinished};
pub use key_set::KeySet;
pub use locked::LockedSelect;
pub use merge::{MergePlan, MergeRow, merged_twice, target_columns};
pub use parent::ParentChange;
use plan::{Expr, Guard, Returning, ViewCheck, walk::needs_session};
pub(crate) use policies::insert_checks;
pub use policies::{Checked, MergeChecks, RowPolicies, asked_of, precedes_policies, violation};
pub use prefetch::Prefetcher;
use query::{Frozen, QueryEngine};
use sql_error::{SqlError, SqlResult, SqlState};
pub use system::Stored;
pub use target::{LockRequest, TargetPlan};
pub use targets::{Targets, overtaken};
pub use tree::{Place, Tree};
pub use triggers::{Proposal, Replaced};
use types::{Datum, Oid};
pub use update::UpdatePlan;

/// Rows that are locked and written together: few enough for one request, enough to make requests rare.
pub const BATCH_ROWS: usize = 512;

/// A statement under way.
pub struct Dml<'a> {
    pub txn: &'a mut kv::Txn,
    pub client: &'a kv::Client,
    pub(crate) queries: &'a Arc<QueryEngine>,
    pub catalog: &'a Catalog,
    pub eval: &'a EvalContext,
    pub params: &'a [Datum],
    pub lock_timeout_ms: u32,
    pub cancel: &'a CancelHandle,
    /// Checks put off to the end of the statement.
    deferred: Vec<references::Deferred>,
    /// Checks put off to the end of the transaction.
    deferral: &'a mut Deferral,
    /// Tables that the transaction has made.
    own_storage: &'a mut OwnStorage,
    /// What foreign keys do to rows of other tables is left to the session, which fires their triggers.
    pub cascades: Option<Vec<Cascade>>,
    nesting: cascade::Nesting,
    /// What was written before the statement, where several parts of it change rows.
    pub before: Option<Arc<Frozen>>,
    /// Tables that cascades reached.
    tables: HashMap<Oid, Arc<TablePlan>>,
}

/// What has become of a row that RETURNING reads.
#[derive(Clone, Copy)]
pub enum Change<'r> {
    Inserted,
    /// With its former values, as the statement's table has them. They are needed only if RETURNING has `versions`.
    Updated(&'r [Datum]),
    Deleted,
}

/// What a statement answers.
#[derive(Debug, Default)]
pub struct Written {
    /// Rows inserted, updated or deleted.
    pub count: u64,
    /// Rows of RETURNING.
    pub returned: Vec<Vec<Datum>>,
    /// New rows that policies with subqueries are yet to be asked about.
    pub unchecked: Vec<(Checked, Vec<Datum>)>,
}

/// Everything that writing a table needs, made once for a plan.
#[derive(Clone, Debug)]
pub struct TablePlan {
    pub writer: TableWriter,
    pub(crate) decoder: RowDecoder,
    /// Foreign keys of this table.
    pub outgoing: Vec<ForeignKey>,
    /// Foreign keys that refer to it.
    pub incoming: Vec<ForeignKey>,
    /// Generated columns: position and value over the row.
    pub generated: Vec<(usize, Expr)>,
    /// Default of each column.
    pub defaults: Vec<Expr>,
    /// What the tables above a partition demand.
    guards: Vec<Guard>,
    /// CHECK constraints that call routines, which the writer cannot check.
    pub asked: Vec<(ConstraintDescriptor, Expr)>,
    /// It matters who evaluates what is computed over each row.
    depends_on_role: bool,
}

impl TablePlan {
    pub fn new(table: &Arc<TableDescriptor>, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let indexes = index_plans(table, |text| bind::row_expression(catalog, eval, table, text))?;
        let mut checks = Vec::new();
        for constraint in table.constraints.iter().filter(|constraint| !constraint.not_enforced) {
            if let ConstraintKind::Check { expression, .. } = &constraint.kind {
                checks.push((constraint.clone(), bind::row_expression(catalog, eval, table, expression)?));
            }
        }
        let (mut generated, mut defaults) = (Vec::new(), Vec::with_capacity(table.columns.len()));
        for (at, column) in table.columns.iter().enumerate() {
            defaults.push(bind::column_default(catalog, eval, column)?);
            if let Some(text) = &column.generated {
                generated.push((at, bind::generated_expression(catalog, eval, table, text, column.sql_type)?));
            }
        }
        let schema: Arc<str> = Arc::from(catalog.schema_name(table.schema).unwrap_or_default());
        let guards = binder::guards_of(table, &resolver::BindContext { catalog, eval })?;
        let mut computed = indexes
            .iter()
            .flat_map(|index| index.expressions.iter().chain(&index.predicate))
            .chain(checks.iter().map(|(_, condition)| condition))
            .chain(generated.iter().map(|(_, value)| value))
            .chain(guards.iter().flat_map(|guard| &guard.keys));
        let depends_on_role =
            computed.any(cascade::depends_on_role) || indexes.iter().any(|index| index.exclusion.is_some());
        let (asked, checks) = checks.into_iter().partition(|(_, condition)| needs_session(condition));
        let (mut outgoing, mut incoming) = match eval.is_replica() {
            true => Default::default(),
            false => (ForeignKey::outgoing(table, catalog)?, ForeignKey::incoming(table, catalog)?),
        };
        for keys in [&mut outgoing, &mut incoming] {
            keys.retain(|key| !table.disabled_foreign_keys.contains(&key.oid));
        }
        Ok(Self {
            asked,
            writer: TableWriter::new(table.clone(), schema, indexes, checks).recording(catalog),
            decoder: RowDecoder::all(table)?,
            outgoing,
            incoming,
            generated,
            defaults,
            guards,
            depends_on_role,
        })
    }

    /// The same for rows of which is known that they belong into the table.
    fn within(table: &Arc<TableDescriptor>, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Ok(Self { guards: Vec::new(), ..Self::new(table, catalog, eval)? })
    }

    /// The plan for rows that are written through views.
    pub fn through_views(mut self, checks: &[ViewCheck]) -> Self {
        self.writer.check_views(checks);
        self
    }

    /// 44000 for a row that views do not show through which it is written.
    pub fn check_shown(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<()> {
        self.writer.check_shown(row, context)
    }

    pub fn table(&self) -> &Arc<TableDescriptor> {
        &self.writer.table
    }

    /// 23514 for a row that does not belong into the table, which is a partition.
    pub(crate) fn check_place(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<()> {
        for guard in &self.guards {
            if !admits(guard, row, context)? {
                return Err(outside_partition(self.table(), &self.writer.schema, row, context.session));
            }
        }
        Ok(())
    }

    /// Whether defaults, generated columns or conditions call routines, which only the session can run.
    pub fn calls_routines(&self) -> bool {
        let generated = self.generated.iter().map(|(_, expr)| expr);
        !self.asked.is_empty() || self.defaults.iter().chain(generated).any(needs_session)
    }

    /// Computes generated columns of a new row.
    pub(crate) fn generate(&self, row: &mut [Datum], context: &eval::Context<'_>) -> SqlResult<()> {
        for (at, expr) in &self.generated {
            row[*at] = context.value(expr, row)?;
        }
        Ok(())
    }
}

impl<'a> Dml<'a> {
    #[allow(clippy::too_many_arguments, reason = "the parts of a session that a statement borrows")]
    pub fn new(
        txn: &'a mut kv::Txn,
        queries: &'a Arc<QueryEngine>,
        catalog: &'a Catalog,
        eval: &'a EvalContext,
        params: &'a [Datum],
        lock_timeout_ms: u32,
        cancel: &'a CancelHandle,
        deferral: &'a mut Deferral,
        own_storage: &'a mut OwnStorage,
    ) -> Self {
        let (deferred, cascades, nesting, before, tables) = Default::default();
        Self {
            txn,
            client: &queries.client,
            queries,
            catalog,
            eval,
            params,
            lock_timeout_ms,
            cancel,
            deferred,
            deferral,
            own_storage,
            cascades,
            nesting,
            before,
            tables,
        }
    }

    pub fn context(&self) -> eval::Context<'a> {
        eval::Context { session: self.eval, params: self.params }
    }

    pub(crate) fn write_env(&mut self) -> WriteEnv<'_> {
        let context = eval::Context { session: self.eval, params: self.params };
        let (lock_timeout_ms, waiting) = (self.lock_timeout_ms, &mut self.deferral.entries);
        WriteEnv { txn: self.txn, client: self.client, context, lock_timeout_ms, waiting }
    }

    /// The plan of a table that a cascade reaches.
    fn table_plan(&mut self, table: &Arc<TableDescriptor>) -> SqlResult<Arc<TablePlan>> {
        if let Some(plan) = self.tables.get(&table.oid) {
            return Ok(plan.clone());
        }
        let plan = Arc::new(TablePlan::new(table, self.catalog, self.eval)?);
        self.tables.insert(table.oid, plan.clone());
        Ok(plan)
    }

    /// The newest version of a locked row with all its values.
    async fn decode_locked(&mut self, decoder: &RowDecoder, key: &Bytes, value: Bytes) -> SqlResult<Vec<Datum>> {
        decoder.decode(&expand_locked(self.txn, key, value, decoder.columns()).await?)
    }

    /// Values of expressions over a row.
    fn values_of(&self, exprs: &[Expr], row: &[Datum]) -> SqlResult<Vec<Datum>> {
        let context = self.context();
        exprs.iter().map(|expr| context.value(expr, row)).collect()
    }

    /// Keeps the values of RETURNING over a row.
    pub fn returned(
        &self,
        returning: Option<&Returning>,
        row: &[Datum],
        change: Change<'_>,
        written: &mut Written,
    ) -> SqlResult<()> {
        if let Some(returning) = returning {
            written.returned.push(self.returned_values(returning, row, change)?);
        }
        Ok(())
    }

    fn returned_values(&self, returning: &Returning, row: &[Datum], change: Change<'_>) -> SqlResult<Vec<Datum>> {
        let Some(versions) = returning.versions else { return self.values_of(&returning.exprs, row) };
        let both = match change {
            Change::Inserted => [None, Some(row)],
            Change::Updated(old) => [Some(old), Some(row)],
            Change::Deleted => [Some(row), None],
        };
        let mut whole = row.to_vec();
        versions.append(&mut whole, both, Datum::Bool(true), Datum::Null);
        self.values_of(&returning.exprs, &whole)
    }

    /// 40001 for a row that somebody else changed after this transaction's snapshot.
    fn check_serializable(&self, newer: bool, gone: bool) -> SqlResult<()> {
        if !newer || self.txn.isolation() == kv::Isolation::ReadCommitted {
            return Ok(());
        }
        Err(concurrent_change(gone))
    }
}

/// 40001 of REPEATABLE READ and SERIALIZABLE for a row with a version that is newer than the snapshot.
pub fn concurrent_change(deleted: bool) -> SqlError {
    let what = if deleted { "delete" } else { "update" };
    SqlError::new(SqlState::SerializationFailure, format!("could not serialize access due to concurrent {what}"))
}
