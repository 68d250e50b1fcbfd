//! INSERT, UPDATE and DELETE.
//!
//! A statement finds its rows ([`target`]), locks them, looks at their newest versions, and writes through the table's
//! writer. Foreign keys are checked as rows are written or, as PostgreSQL does, when the statement ends.

mod attended;
mod cascade;
mod conflict;
mod deferral;
mod delete;
mod insert;
mod joined;
mod locked;
mod merge;
mod moving;
mod parent;
mod policies;
mod references;
mod system;
mod target;
mod tree;
mod update;

use std::{collections::HashMap, sync::Arc};

use planner::plan::{Expr, Guard, Returning, ViewCheck};
use proto::{SqlError, SqlResult, SqlState};
use schema::{
    Catalog, ConstraintDescriptor, ConstraintKind, Datum, Oid, TableDescriptor, functions::EvalContext, row::RowDecoder,
};
use sharddb_kv as kv;
use sharddb_planner as planner;
use sharddb_proto as proto;
use sharddb_schema as schema;

pub(crate) use attended::{Proposal, Replaced};
pub(crate) use conflict::{Proposed, would_move};
pub(crate) use deferral::{Deferral, DeferralMark, Interrupted};
pub(crate) use delete::DeletePlan;
pub(crate) use insert::{InsertPlan, Inserter};
pub(crate) use joined::{JoinedChange, JoinedRow, JoinedTarget};
pub(crate) use locked::LockedSelect;
pub(crate) use merge::{MergePlan, MergeRow, merged_twice};
pub(crate) use parent::ParentChange;
pub(crate) use policies::{Checked, MergeChecks, RowPolicies, asked_of, insert_checks, precedes_policies, violation};
pub(crate) use references::{Cascade, Followed};
pub(crate) use system::Stored;
pub(crate) use target::{LockRequest, TargetPlan};
pub(crate) use tree::{Place, Tree};
pub(crate) use update::UpdatePlan;

use crate::{
    bind, eval,
    general::Frozen,
    rows::{ForeignKey, OwnStorage, TableWriter, WriteEnv, admits, index_plans, outside_partition},
    session::{CancelHandle, needs_session},
};

/// Rows that are locked and written together: few enough for one request, enough to make requests rare.
pub(crate) const BATCH_ROWS: usize = 512;

/// A statement under way.
pub(crate) struct Dml<'a> {
    pub(crate) txn: &'a mut kv::Txn,
    pub(crate) client: &'a kv::Client,
    pub(crate) catalog: &'a Catalog,
    pub(crate) eval: &'a EvalContext,
    pub(crate) params: &'a [Datum],
    pub(crate) lock_timeout_ms: u32,
    pub(crate) cancel: &'a CancelHandle,
    /// Checks put off to the end of the statement.
    deferred: Vec<references::Deferred>,
    /// Checks put off to the end of the transaction.
    deferral: &'a mut Deferral,
    /// Tables that the transaction has made.
    own_storage: &'a mut OwnStorage,
    /// What foreign keys do to rows of other tables is left to the session, which fires their triggers.
    pub(crate) cascades: Option<Vec<Cascade>>,
    nesting: cascade::Nesting,
    /// What was written before the statement, where several parts of it change rows.
    pub(crate) before: Option<Arc<Frozen>>,
    /// Tables that cascades reached.
    tables: HashMap<Oid, Arc<TablePlan>>,
}

/// What a statement answers.
#[derive(Debug, Default)]
pub(crate) struct Written {
    /// Rows inserted, updated or deleted.
    pub(crate) count: u64,
    /// Rows of RETURNING.
    pub(crate) returned: Vec<Vec<Datum>>,
    /// New rows that policies with subqueries are yet to be asked about.
    pub(crate) unchecked: Vec<(Checked, Vec<Datum>)>,
}

/// Everything that writing a table needs, made once for a plan.
#[derive(Clone, Debug)]
pub(crate) struct TablePlan {
    pub(crate) writer: TableWriter,
    pub(crate) decoder: RowDecoder,
    /// Foreign keys of this table.
    pub(crate) outgoing: Vec<ForeignKey>,
    /// Foreign keys that refer to it.
    pub(crate) incoming: Vec<ForeignKey>,
    /// Generated columns: position and value over the row.
    pub(crate) generated: Vec<(usize, Expr)>,
    /// Default of each column.
    pub(crate) defaults: Vec<Expr>,
    /// What the tables above a partition demand.
    guards: Vec<Guard>,
    /// CHECK constraints that call routines, which the writer cannot check.
    pub(crate) asked: Vec<(ConstraintDescriptor, Expr)>,
}

impl TablePlan {
    pub(crate) fn new(table: &Arc<TableDescriptor>, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let indexes = index_plans(table, |text| bind::row_expression(catalog, eval, table, text))?;
        let mut checks = Vec::new();
        for constraint in &table.constraints {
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
        let (asked, checks) = checks.into_iter().partition(|(_, condition)| needs_session(condition));
        Ok(Self {
            asked,
            writer: TableWriter::new(table.clone(), schema, indexes, checks),
            decoder: RowDecoder::all(table)?,
            outgoing: ForeignKey::outgoing(table, catalog)?,
            incoming: ForeignKey::incoming(table, catalog)?,
            generated,
            defaults,
            guards: planner::guards_of(table, &planner::BindContext { catalog, eval })?,
        })
    }

    /// The same for rows of which is known that they belong into the table.
    fn within(table: &Arc<TableDescriptor>, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Ok(Self { guards: Vec::new(), ..Self::new(table, catalog, eval)? })
    }

    /// The plan for rows that are written through views.
    pub(crate) fn through_views(mut self, checks: &[ViewCheck]) -> Self {
        self.writer.check_views(checks);
        self
    }

    /// 44000 for a row that views do not show through which it is written.
    pub(crate) fn check_shown(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<()> {
        self.writer.check_shown(row, context)
    }

    pub(crate) fn table(&self) -> &Arc<TableDescriptor> {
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
    pub(crate) fn calls_routines(&self) -> bool {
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
    pub(crate) fn new(
        txn: &'a mut kv::Txn,
        client: &'a kv::Client,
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
            client,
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

    pub(crate) fn context(&self) -> eval::Context<'a> {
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

    /// Values of expressions over a row.
    fn values_of(&self, exprs: &[Expr], row: &[Datum]) -> SqlResult<Vec<Datum>> {
        let context = self.context();
        exprs.iter().map(|expr| context.value(expr, row)).collect()
    }

    /// Values of RETURNING over a row.
    pub(crate) fn returned(
        &self,
        returning: Option<&Returning>,
        row: &[Datum],
        written: &mut Written,
    ) -> SqlResult<()> {
        if let Some(returning) = returning {
            written.returned.push(self.values_of(&returning.exprs, row)?);
        }
        Ok(())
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
pub(crate) fn concurrent_change(deleted: bool) -> SqlError {
    let what = if deleted { "delete" } else { "update" };
    SqlError::new(SqlState::SerializationFailure, format!("could not serialize access due to concurrent {what}"))
}
