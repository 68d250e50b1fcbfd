//! From the optimized tree to DataFusion's physical operators.
//!
//! What a shard can compute goes into the fragment of its scan while the tree is lowered: filters, projections, limits,
//! top-k and partial aggregates. Order matters to few consumers: rows are in order only below a `Sort`, and then in one
//! partition.

mod aggregate;
mod colocation;
mod expr;
mod index_order;
mod join;
mod lookup;
mod opaque;
mod order;
mod partitions;
mod row;
mod source;
mod window;

use std::{collections::HashMap, sync::Arc};

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::{
    execution::SendableRecordBatchStream,
    physical_plan::{
        ExecutionPlan, ExecutionPlanProperties, coalesce_partitions::CoalescePartitionsExec, execute_stream,
    },
};
use fragment::{is_encodable, plain_schema};
use optimizer::{
    ir::{Column, Node, Rel},
    optimize,
};
use proto::SqlResult;
use types::Oid;

pub(crate) use self::{expr::Exprs, lookup::indexed, order::row_count, row::find_set_function};
use crate::{
    context::{Statement, failed},
    explain::Note,
    operators::Shared,
    scan::ShardScanExec,
};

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
        self.0.get(&id).ok_or_else(|| proto::SqlError::internal("rows of a WITH query are missing"))
    }
}

/// A lowered relation.
pub(crate) struct Lowered {
    pub plan: Arc<dyn ExecutionPlan>,
    pub note: Note,
}

/// Lowers the relations of one statement.
pub(crate) struct Lower<'a> {
    statement: &'a Arc<Statement>,
    /// Whether notes for EXPLAIN are wanted.
    explain: bool,
}

/// Optimizes, lowers and starts a relation.
pub(crate) fn start(statement: &Arc<Statement>, scope: &Scope, rel: Rel) -> SqlResult<SendableRecordBatchStream> {
    let rel = optimize::optimize(&statement.folding(), rel)?;
    start_optimized(statement, scope, &rel)
}

/// Lowers and starts an optimized relation.
pub(crate) fn start_optimized(
    statement: &Arc<Statement>,
    scope: &Scope,
    rel: &Rel,
) -> SqlResult<SendableRecordBatchStream> {
    let plan = plan(statement, scope, rel)?;
    execute_stream(plan, Arc::clone(&statement.task)).map_err(failed)
}

/// Lowers an optimized relation to a plan of one partition.
pub(crate) fn plan(statement: &Arc<Statement>, scope: &Scope, rel: &Rel) -> SqlResult<Arc<dyn ExecutionPlan>> {
    let lower = Lower { statement, explain: false };
    Ok(single(lower.rel(rel, scope)?.plan))
}

/// The same for a whole query, whose reader may stop after about `first_rows` rows.
pub(crate) fn plan_of_query(
    statement: &Arc<Statement>,
    rel: &Rel,
    first_rows: Option<usize>,
) -> SqlResult<Arc<dyn ExecutionPlan>> {
    Ok(single(Lower { statement, explain: false }.query(rel, first_rows)?.plan))
}

/// The same, with notes for EXPLAIN.
pub(crate) fn plan_with_notes(statement: &Arc<Statement>, rel: &Rel, first_rows: Option<usize>) -> SqlResult<Lowered> {
    let Lowered { plan, note } = Lower { statement, explain: true }.query(rel, first_rows)?;
    Ok(Lowered { plan: single(plan), note })
}

impl Lower<'_> {
    fn query(&self, rel: &Rel, first_rows: Option<usize>) -> SqlResult<Lowered> {
        let lazy = first_rows.map(|wanted| self.lazily(rel, wanted)).transpose()?.flatten();
        lazy.map_or_else(|| self.rel(rel, &Scope::default()), Ok)
    }

    /// What constant expressions are computed with.
    fn context(&self) -> access::eval::Context<'_> {
        access::eval::Context { session: &self.statement.eval, params: &[] }
    }

    fn rel(&self, rel: &Rel, scope: &Scope) -> SqlResult<Lowered> {
        types::interrupt::check_now()?;
        let mut lowered = self.node(rel, scope)?;
        if self.explain {
            let width = rel.columns.iter().map(|column| width(column.sql_type.oid)).sum();
            lowered.note = lowered.note.expecting(optimize::estimate::rows(rel), width);
        }
        debug_assert!(same_types(&lowered.plan.schema(), &schema_of(&rel.columns)), "{rel:?} {:?}", lowered.plan);
        Ok(lowered)
    }

    fn node(&self, rel: &Rel, scope: &Scope) -> SqlResult<Lowered> {
        match &rel.node {
            Node::Unit => self.unit(),
            Node::Empty => self.empty(rel),
            Node::Scan(scan) => self.scan(rel, scan, &[]),
            Node::Values(rows) => self.values(rel, rows),
            Node::Shared(id) => self.shared(rel, *id, scope),
            Node::With { shared, body } => self.with(shared, body, scope),
            Node::Recursive { id, first, step, distinct } => self.recursive(rel, *id, first, step, *distinct, scope),
            Node::Virtual(scan) => Ok(self.virtual_table(rel, scan, &[])),
            Node::Join { kind, left, right, on } => match self.lookup_join(rel, *kind, left, right, on, scope)? {
                Some(lowered) => Ok(lowered),
                None => self.join(*kind, left, right, on, scope),
            },
            Node::Lateral { left, right, outer, on } => self.lateral(rel, left, right, *outer, on, scope),
            Node::Apply { input, calls } => self.apply(rel, input, calls, scope),
            Node::Filter { input, conditions } => self.filter(input, conditions, scope),
            Node::Project { input, exprs } => self.project(rel, input, exprs, scope),
            Node::ProjectSet { input, functions, ordinality } => {
                self.project_set(rel, input, functions, *ordinality, scope)
            }
            Node::Aggregate(aggregate) => self.aggregate(rel, aggregate, scope),
            Node::Window { input, calls } => self.window(rel, input, calls, scope),
            Node::Distinct { input, on } => self.distinct(input, on, scope),
            Node::Sort { input, keys } => self.sort(input, keys, None, scope),
            Node::Limit { input, limit, offset, ties } => {
                self.limit(input, limit.as_ref(), offset.as_ref(), ties.as_deref(), scope)
            }
            Node::SetOperation { operator, all, left, right } => {
                self.set_operation(rel, *operator, *all, left, right, scope)
            }
        }
    }

    /// A relation in one partition.
    fn single_rel(&self, rel: &Rel, scope: &Scope) -> SqlResult<Lowered> {
        let Lowered { plan, note } = self.rel(rel, scope)?;
        Ok(Lowered { plan: single(plan), note })
    }

    /// Expressions over a plan's rows.
    fn exprs<'s>(&'s self, schema: &'s Schema) -> Exprs<'s> {
        Exprs::new(&self.statement.eval, schema)
    }

    /// A note, if notes are wanted.
    fn note(&self, make: impl FnOnce() -> Note) -> Note {
        if self.explain { make() } else { Note::default() }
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

/// Bytes that a value takes, for EXPLAIN; text is taken for a word or two, as PostgreSQL does without statistics.
fn width(oid: Oid) -> usize {
    let length = oid.type_info().map_or(-1, |info| info.length);
    usize::try_from(length).unwrap_or(32)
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

fn same_types(a: &Schema, b: &Schema) -> bool {
    a.fields().len() == b.fields().len()
        && a.fields().iter().zip(b.fields()).all(|(a, b)| a.data_type() == b.data_type())
}
