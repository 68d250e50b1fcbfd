//! Makes the physical operators of a plan, each over inputs that are made already.
//!
//! What a shard can compute goes into the fragment of its scan at once: filters, projections, limits, top-k, partial aggregates
//! and colocated joins. Order matters to few consumers: rows are in order only above a sort, and then in one partition.

mod aggregate;
mod expr;
mod join;
mod nested;
mod opaque;
mod order;
mod partitions;
mod row;
mod source;
mod unions;
mod window;

use std::{collections::HashMap, sync::Arc};

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::{
    physical_expr::PhysicalExprRef,
    physical_plan::{
        ExecutionPlan, ExecutionPlanProperties, Partitioning, coalesce_partitions::CoalescePartitionsExec,
        repartition::RepartitionExec,
    },
};
use fragment::{is_encodable, plain_schema};
use optimizer::ir::Column;
use sql_error::SqlResult;
use types::Oid;

pub(crate) use self::{
    aggregate::aggregate_spec,
    expr::Exprs,
    join::JoinSizes,
    order::{TOP_ROWS_MAX, row_count},
    row::find_set_function,
    source::FRAGMENT_SPANS_MAX,
};
use crate::{context::Statement, explain::Note, operators::Shared, scan::ShardScanExec};

/// About what a row takes in the columnar cache, and how many are scanned there in the time of one fetch by key.
const CACHED_ROW_BYTES: f64 = 64.0;
const CACHED_ROWS_PER_FETCH: f64 = 1500.0;
/// Fewer rows are always fetched: that is quick, and the cache may be cold.
const FETCHED_ROWS_MIN: f64 = 2000.0;

/// Estimated rows from which sorts, windows and set operations take theirs in any order. Fewer keep that of PostgreSQL.
const UNORDERED_ROWS_MIN: f64 = 70_000.0;

/// Rows of WITH queries by number.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scope(Arc<HashMap<usize, Arc<Shared>>>);

impl Scope {
    /// With one more.
    pub(crate) fn with(&self, id: usize, shared: Arc<Shared>) -> Self {
        let mut entries = (*self.0).clone();
        entries.insert(id, shared);
        Self(Arc::new(entries))
    }

    fn get(&self, id: usize) -> SqlResult<&Arc<Shared>> {
        self.0.get(&id).ok_or_else(|| sql_error::SqlError::internal("rows of a WITH query are missing"))
    }
}

/// Physical operators, and what EXPLAIN shows of them.
#[derive(Clone, Debug)]
pub(crate) struct Lowered {
    pub plan: Arc<dyn ExecutionPlan>,
    pub note: Note,
}

/// Makes the operators of one statement.
#[derive(Clone, Copy)]
pub(crate) struct Lower<'a> {
    pub statement: &'a Arc<Statement>,
    /// Whether notes for EXPLAIN are wanted.
    pub explain: bool,
    /// The plan is short-lived, so a few rows are fetched by their keys: a fragment for each shard would cost more than they do.
    pub fetches_keys: bool,
    /// It is that of a lookup join, with the keys among its conditions.
    pub is_lookup: bool,
}

impl<'a> Lower<'a> {
    pub(crate) fn new(statement: &'a Arc<Statement>, explain: bool) -> Self {
        Self { statement, explain, fetches_keys: false, is_lookup: false }
    }

    pub(crate) fn fetching_keys(self, fetches_keys: bool) -> Self {
        Self { fetches_keys, ..self }
    }

    /// What constant expressions are computed with.
    pub(crate) fn context(&self) -> access::eval::Context<'a> {
        access::eval::Context { session: &self.statement.eval, params: &[] }
    }

    /// Expressions over a plan's rows.
    fn exprs<'s>(&'s self, schema: &'s Schema) -> Exprs<'s> {
        let mut exprs = Exprs::new(&self.statement.eval, schema);
        let version = self.statement.queries.client.cluster_version();
        exprs.hashes_arrays = version >= proto::ClusterVersion::HASHED_ARRAYS;
        exprs.floors_quotients = version >= proto::ClusterVersion::COMBINED_FRAGMENTS;
        exprs
    }

    /// A note, if notes are wanted.
    fn note(&self, make: impl FnOnce() -> Note) -> Note {
        if self.explain { make() } else { Note::default() }
    }

    /// The same rows for a reader that takes all of them in any order.
    pub(crate) fn in_parallel(&self, input: Lowered) -> Lowered {
        if unions::is_union(&input.plan) {
            return unions::with_divided_scans(input);
        }
        let Some(scan) = input.plan.downcast_ref::<ShardScanExec>() else { return input };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(scan.in_parallel());
        Lowered { note: self.note(|| input.note.metered(&plan)), plan }
    }

    /// The same rows, which are read in parallel and put into one partition if they are many.
    pub(crate) fn gathered(&self, input: Lowered, rows: f64) -> Lowered {
        if rows < UNORDERED_ROWS_MIN {
            return input;
        }
        let Lowered { plan, note } = self.in_parallel(input);
        Lowered { plan: single(plan), note }
    }

    /// The same rows in one partition for each core, those with equal keys together.
    fn divided(&self, input: Lowered, keys: Vec<PhysicalExprRef>) -> SqlResult<Lowered> {
        let Lowered { plan, note } = self.in_parallel(input);
        let by_keys = Partitioning::Hash(keys, self.cores());
        Ok(Lowered { plan: Arc::new(RepartitionExec::try_new(plan, by_keys).map_err(crate::context::failed)?), note })
    }

    fn cores(&self) -> usize {
        self.statement.task().session_config().target_partitions()
    }

    fn fits_columnar_cache(&self, rows: f64) -> bool {
        rows * CACHED_ROW_BYTES <= self.statement.queries.columnar_bytes as f64
    }

    /// Whether scanning so many rows from the columnar cache is faster than fetching some of them by their keys.
    pub(crate) fn prefers_scan(&self, fetched: f64, scanned: f64) -> bool {
        self.fits_columnar_cache(scanned)
            && self.statement.columnar != Some(false)
            && fetched >= FETCHED_ROWS_MIN.max(scanned / CACHED_ROWS_PER_FETCH)
    }

    /// Puts an operator into the fragment of a scan, if the plan is one and the shard can run the operator.
    fn push(
        &self,
        input: &Lowered,
        operator: impl Fn(Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>>,
    ) -> SqlResult<Option<Arc<dyn ExecutionPlan>>> {
        match input.plan.downcast_ref::<ShardScanExec>() {
            Some(scan) => pushed(scan, &operator),
            None => partitions::push(&input.plan, &operator),
        }
    }
}

/// What makes a plan of its input.
type Above<'o> = &'o dyn Fn(Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>>;

/// A scan whose shards run one operator more; `None` if they cannot.
fn pushed(scan: &ShardScanExec, operator: Above<'_>) -> SqlResult<Option<Arc<dyn ExecutionPlan>>> {
    let pushed = scan.with_operator(operator)?;
    Ok(is_encodable(pushed.fragment()).then(|| Arc::new(pushed) as Arc<_>))
}

/// The plan with all rows in one partition.
pub(crate) fn single(plan: Arc<dyn ExecutionPlan>) -> Arc<dyn ExecutionPlan> {
    if plan.output_partitioning().partition_count() == 1 {
        return plan;
    }
    Arc::new(CoalescePartitionsExec::new(plan))
}

fn partitions(plan: &Arc<dyn ExecutionPlan>) -> usize {
    plan.output_partitioning().partition_count()
}

/// Bare fields of columns.
pub(crate) fn schema_of(columns: &[Column]) -> SchemaRef {
    plain_schema(columns.iter().map(|column| (column.name.to_string(), column.sql_type.oid)))
}

pub(crate) fn types_of(columns: &[Column]) -> Vec<Oid> {
    columns.iter().map(|column| column.sql_type.oid).collect()
}
