//! A query as a row plan: whether it can be one, and the attempt to run it.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use access::{eval, paths::computes_in_place};
use catalog::{TableDescriptor, Volatility};
use functions::EvalContext;
use futures::FutureExt;
use optimizer::{
    convert::{Extents, convert_generic},
    expr::{is_fence, rewrite_rel},
    ir::{Column, Node, Rel, Scan},
    virtual_tables::VirtualTables,
};
use plan::{Expr, Query, walk::any};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{
    budget::{Attempt, Budget, Spent, Stop},
    compile::{Compiler, Goal},
    explain,
    frames::{Frame, Row, Rows},
    operator::Operator,
    profile::Profile,
    run::Run,
    suspended::Suspended,
    volatile_tail::VolatileTail,
};
use crate::{
    Frozen,
    explain::{Explained, Figure, Note},
};

/// Runs of a plan that go the vectorized way at once after one has met too many rows.
const PAUSE: u32 = 15;

/// Relations in a query. Larger ones are left to the vectorized path, so that they are not optimized twice.
const RELATIONS_MAX: usize = 400;

/// A query that may read few rows.
#[derive(Debug)]
pub struct RowPlan {
    root: Operator,
    tail: VolatileTail,
    /// Parameters of the statement, behind which come those of the plan's loops.
    parameters: usize,
    reads_catalog: bool,
    /// Of the system catalog, if the query reads nothing else and has subqueries. The vectorized path would plan those for each row.
    catalog_rows: usize,
    pub(crate) tables: Vec<Arc<TableDescriptor>>,
    pub(crate) columns: Vec<Column>,
    /// References of the tables whose row keys are the last columns.
    pub(crate) keys: Vec<usize>,
    /// Runs that go the vectorized way before the next attempt.
    pause: AtomicU32,
}

/// The row plan of a query that runs again and again, or that it has none.
pub type KeptRowPlan = OnceLock<Option<Arc<RowPlan>>>;

/// What a row plan reads beside the shards.
#[derive(Clone, Copy)]
pub struct Sources<'s> {
    /// Needed if the plan [reads the catalog](RowPlan::reads_catalog).
    pub virtuals: Option<&'s dyn VirtualTables>,
    /// The transaction's own writes as the statement is to see them, if not as they are.
    pub frozen: Option<&'s Frozen>,
}

/// What a plan is made for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Demand {
    All,
    First,
    Given,
    /// The same where there is no other way to run it, so that it calls functions of the catalog where they stand.
    InPlace,
    VectorSearch,
    Subquery,
}

impl RowPlan {
    /// The query with the row keys of some of its tables as further columns, if indexes can lead to all rows that it reads.
    pub fn of(query: &Query, keys: &[usize], extent: Extents<'_>) -> Option<Self> {
        Self::new(query, keys, extent, Demand::All)
    }

    /// The same for a reader that asks for the [first rows](Self::first_rows) only, and may go on with the vectorized path
    /// at any later time. So the plan neither reads the catalog nor calls routines.
    pub(crate) fn of_first_rows(query: &Query, keys: &[usize], extent: Extents<'_>) -> Option<Self> {
        Self::new(query, keys, extent, Demand::First).filter(|plan| plan.tail.is_empty() && !plan.reads_catalog)
    }

    /// The same for a query over a few given rows, which need not read any table.
    pub fn of_given_rows(query: &Query, extent: Extents<'_>) -> Option<Self> {
        Self::new(query, &[], extent, Demand::Given)
    }

    /// The same for a query that is to [run in place](Self::run_in_place).
    pub fn of_in_place(query: &Query, extent: Extents<'_>) -> Option<Self> {
        Self::new(query, &[], extent, Demand::InPlace).filter(Self::reads_nothing)
    }

    fn new(query: &Query, keys: &[usize], extent: Extents<'_>, demand: Demand) -> Option<Self> {
        if !query.locks.is_empty() {
            return None;
        }
        // What cannot be converted fails on the vectorized path, when it runs.
        let (rel, keys) = convert_generic(query, keys, extent).ok()?;
        Self::of_rel(rel, keys, demand)
    }

    /// A LIMIT within a vectorized query, if a vector index can serve it.
    pub(crate) fn of_vector_search(rel: &Rel) -> Option<Self> {
        let mut survey = Survey::default();
        survey.visit(rel)?;
        let is_indexed = survey.scans.iter().flat_map(|scan| &scan.table.indexes).any(|index| index.codebook.is_some());
        let is_closed = !survey.reads_catalog && !survey.reads_shared;
        (is_indexed && is_closed)
            .then(|| Self::of_rel(rel.clone(), Vec::new(), Demand::VectorSearch))?
            .filter(|plan| plan.tail.is_empty())
    }

    /// A subquery of a vectorized query, whose outer columns are parameters, if indexes can lead to all rows that it reads.
    pub(crate) fn of_subquery(rel: Rel) -> Option<Self> {
        let mut survey = Survey::default();
        survey.visit(&rel)?;
        let is_closed = !survey.reads_catalog && !survey.reads_shared;
        is_closed.then(|| Self::of_rel(rel, Vec::new(), Demand::Subquery))?.filter(|plan| plan.tail.is_empty())
    }

    fn of_rel(mut rel: Rel, keys: Vec<usize>, demand: Demand) -> Option<Self> {
        let (columns, parameters) = (rel.columns.clone(), parameter_count(&mut rel));
        let (tail, mut rel) = VolatileTail::split(rel)?;
        let mut survey = Survey::default();
        survey.visit(&rel)?;
        let (reads_catalog, reads_tables) = (survey.reads_catalog, !survey.scans.is_empty());
        if (!reads_tables && !reads_catalog && !matches!(demand, Demand::Given | Demand::InPlace))
            || survey.is_foreign(&mut rel, demand)
        {
            return None;
        }
        let tables = survey.scans.iter().flat_map(Scan::tables).cloned().collect();
        let goal = Goal { is_limited: demand == Demand::First, ..Goal::default() };
        let mut compiler = Compiler::new(reads_tables);
        let root = compiler.query(rel, parameters, &goal)?.operator;
        // A reader of the first rows reads on later, which an approximate order does not allow.
        if matches!((demand, compiler.is_approximate), (Demand::First, true) | (Demand::VectorSearch, false)) {
            return None;
        }
        let catalog_rows = if survey.has_subqueries && !reads_tables { survey.catalog_rows } else { 0 };
        Some(Self {
            root,
            tail,
            parameters,
            reads_catalog,
            catalog_rows,
            tables,
            columns,
            keys,
            pause: AtomicU32::new(0),
        })
    }

    pub fn reads_catalog(&self) -> bool {
        self.reads_catalog
    }

    /// Whether it can [run in place](Self::run_in_place).
    pub fn reads_nothing(&self) -> bool {
        self.tables.is_empty() && !self.reads_catalog
    }

    /// The first row of a plan that reads nothing, for a caller that cannot wait.
    ///
    /// # Errors
    /// 54000 past the budget, and what an expression answers.
    pub fn run_in_place(&self, context: &eval::Context<'_>, wanted: Option<usize>) -> SqlResult<Vec<Vec<Datum>>> {
        let params = context.params.get(..self.parameters).ok_or_else(|| SqlError::internal("too few parameters"))?;
        let (spent, frames) = (Spent::default(), [Frame::new(params.to_vec())]);
        let run = Run {
            reader: None,
            session: context.session,
            virtuals: None,
            budget: Budget::in_place(&spent),
            profile: None,
            suspended: &Suspended::default(),
        };
        let wanted = wanted.filter(|_| self.tail.is_empty());
        // Without tables it waits only to let other tasks run.
        match tokio::task::coop::unconstrained(run.rows(&self.root, &frames, wanted)).now_or_never() {
            Some(Ok(mut found)) => self.tail.run(found.swap_remove(0).rows, context),
            Some(Err(Stop::Read(error) | Stop::Evaluation(error))) => Err(error),
            Some(Err(Stop::TooMany)) => {
                let message = "a function in an index, a generated column or a domain processes too many rows";
                Err(SqlError::new(SqlState::ProgramLimitExceeded, message))
            }
            None => Err(SqlError::internal("a query that reads nothing has waited")),
        }
    }

    /// The query's rows at the statement's snapshot. `None` if it has given up; nothing has happened then.
    pub async fn run(
        &self,
        txn: &mut kv::Txn,
        sources: Sources<'_>,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        let found = self.attempt(txn, sources, context, None).await?;
        found.map(|found| self.tail.run(found.rows, context)).transpose()
    }

    /// At least the `wanted` first rows, and whether they are all. `None` if it has given up.
    pub(crate) async fn first_rows(
        &self,
        reader: &kv::SnapshotReader,
        context: &eval::Context<'_>,
        wanted: usize,
    ) -> SqlResult<Option<(Vec<Vec<Datum>>, bool)>> {
        let found = self.read((reader, None), context, Some(wanted), None).await?;
        Ok(found.map(|found| (found.rows, found.ended)))
    }

    /// All rows of a plan without a volatile tail; `None` if it has given up.
    pub(crate) async fn all_rows(
        &self,
        reader: &kv::SnapshotReader,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        Ok(self.read((reader, None), context, None, None).await?.map(|found| found.rows))
    }

    /// At least the `wanted` first rows for each of some sets of parameters, within one budget; `None` if it has given up.
    pub(crate) async fn rows_of_each(
        &self,
        reader: &kv::SnapshotReader,
        session: &EvalContext,
        params: impl Iterator<Item = Vec<Datum>>,
        wanted: Option<usize>,
    ) -> SqlResult<Option<Vec<Vec<Row>>>> {
        let (spent, frames) = (Spent::default(), Vec::from_iter(params.map(Frame::new)));
        let run = Run {
            reader: Some(reader),
            session,
            virtuals: None,
            budget: Budget::new(&spent, 0),
            profile: None,
            suspended: &Suspended::default(),
        };
        let found = self.outcome(run.rows(&self.root, &frames, wanted).await)?;
        Ok(found.map(|found| found.into_iter().map(|found| found.rows).collect()))
    }

    /// Runs the query for EXPLAIN ANALYZE, after `planning` was spent on its plan. `None` if it has given up.
    pub async fn analyze(
        &self,
        txn: &mut kv::Txn,
        sources: Sources<'_>,
        context: &eval::Context<'_>,
        planning: Duration,
    ) -> SqlResult<Option<Explained>> {
        let (profile, began) = (Profile::default(), Instant::now());
        let Some(found) = self.attempt(txn, sources, context, Some(&profile)).await? else { return Ok(None) };
        self.tail.run(found.rows, context)?;
        let figures = Figure::of_run(*profile.sent.lock(), planning, began.elapsed());
        Ok(self.profiled_note(context, &profile).map(|note| Explained { note, figures }))
    }

    async fn attempt(
        &self,
        txn: &mut kv::Txn,
        sources: Sources<'_>,
        context: &eval::Context<'_>,
        profile: Option<&Profile>,
    ) -> SqlResult<Option<Rows>> {
        let is_paused = self.pause.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok();
        if is_paused {
            return Ok(None);
        }
        let own = sources.frozen.map_or_else(|| txn.own_writes(), |frozen| frozen.writes.clone());
        let reader = txn.reader(own).await?;
        let found = self.read((&reader, sources.virtuals), context, None, profile).await?;
        if found.is_some() {
            txn.note_reads(reader);
        }
        Ok(found)
    }

    async fn read(
        &self,
        (reader, virtuals): (&kv::SnapshotReader, Option<&dyn VirtualTables>),
        context: &eval::Context<'_>,
        wanted: Option<usize>,
        profile: Option<&Profile>,
    ) -> SqlResult<Option<Rows>> {
        let Some(params) = context.params.get(..self.parameters) else { return Ok(None) };
        let spent = Spent::default();
        let budget = Budget::new(&spent, self.catalog_rows);
        let run = Run {
            reader: Some(reader),
            session: context.session,
            virtuals,
            budget,
            profile,
            suspended: &Suspended::default(),
        };
        let frames = [Frame::new(params.to_vec())];
        Ok(self.outcome(run.rows(&self.root, &frames, wanted).await)?.and_then(|mut found| found.pop()))
    }

    /// `None` for an attempt that leaves the rows to the vectorized path.
    fn outcome(&self, attempt: Attempt<Vec<Rows>>) -> SqlResult<Option<Vec<Rows>>> {
        match attempt {
            Ok(found) => return Ok(Some(found)),
            Err(Stop::Read(error)) => return Err(error),
            Err(Stop::TooMany) => self.pause.store(PAUSE, Ordering::Relaxed),
            Err(Stop::Evaluation(error)) if error.state() == SqlState::InternalError => {
                tracing::warn!(%error, "a row plan has failed; the vectorized path takes over");
            }
            Err(Stop::Evaluation(error)) => tracing::debug!(%error, "the vectorized path takes over"),
        }
        Ok(None)
    }

    /// For EXPLAIN; `None` if no index serves these values.
    pub fn note(&self, context: &eval::Context<'_>) -> Option<Note> {
        self.profiled_note(context, &Profile::default())
    }

    fn profiled_note(&self, context: &eval::Context<'_>, profile: &Profile) -> Option<Note> {
        // The parameters of loops have no values yet, nor have any of a generic plan.
        let params = context.params.get(..self.parameters).unwrap_or_default();
        let context = eval::Context { session: context.session, params };
        explain::note(&self.root, &context, profile).map(|note| self.tail.note(note))
    }
}

fn parameter_count(rel: &mut Rel) -> usize {
    let mut count = 0;
    rewrite_rel(rel, 0, &mut |expr, _| {
        any(expr, &mut |node| {
            if let Expr::Parameter { index, .. } = node {
                count = count.max(index + 1);
            }
            false
        });
    });
    count
}

/// What a query reads.
#[derive(Default)]
struct Survey {
    relations: usize,
    scans: Vec<Scan>,
    reads_catalog: bool,
    catalog_rows: usize,
    has_subqueries: bool,
    reads_shared: bool,
}

impl Survey {
    /// `None` if the relation is too large, or has what only the vectorized path can do.
    fn visit(&mut self, rel: &Rel) -> Option<()> {
        self.relations += 1;
        self.has_subqueries |= matches!(rel.node, Node::Apply { .. } | Node::Lateral { .. });
        match &rel.node {
            _ if self.relations > RELATIONS_MAX => return None,
            Node::Window { .. } => return None,
            Node::Scan(scan) => self.scans.push(Scan::clone(scan)),
            Node::Shared(..) => self.reads_shared = true,
            Node::Virtual(scan) => {
                self.reads_catalog = true;
                self.catalog_rows += scan.extent.rows as usize;
            }
            Node::Apply { calls, .. } => calls.iter().try_for_each(|call| self.visit(&call.rel))?,
            _ => {}
        }
        rel.inputs().into_iter().try_for_each(|input| self.visit(input))
    }

    /// Whether something is computed that cannot be computed here, or not twice.
    fn is_foreign(&self, rel: &mut Rel, demand: Demand) -> bool {
        let mut is_foreign = false;
        rewrite_rel(rel, 0, &mut |expr, _| {
            is_foreign |= any(expr, &mut |node| match node {
                Expr::Routine(_) if matches!(demand, Demand::First | Demand::VectorSearch | Demand::Subquery) => true,
                Expr::Routine(call) if demand == Demand::InPlace => call.in_place().is_none(),
                Expr::Routine(call) => !self.scans.iter().any(|scan| computes_in_place(call, &scan.shapes)),
                // TABLESAMPLE has drawn its seed for one execution.
                Expr::Call { function, .. } if std::ptr::eq(*function, functions::row_is_sampled()) => true,
                Expr::Call { function, .. } => function.volatility == Volatility::Volatile && !is_fence(node),
                Expr::IsNull { input, .. } => matches!(**input, Expr::Row(_)),
                Expr::Subquery { .. } | Expr::Default => true,
                _ => false,
            });
        });
        is_foreign
    }
}
