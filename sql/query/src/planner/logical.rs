//! From the `optimizer`'s tree to a `LogicalPlan`. Each node's columns are those of its relation, in the same order.

use std::{collections::BTreeSet, sync::Arc};

use access::paths::Path;
use datafusion::{
    common::{DFSchema, JoinConstraint, JoinType, NullEquality, TableReference},
    datasource::provider_as_source,
    logical_expr::{
        self as df, EmptyRelation, Expr as LogicalExpr, Filter, Limit, LogicalPlan, Projection, Sort, SortExpr,
        TableScanBuilder, Union, lit,
    },
};
use optimizer::{
    expr::{calls_routine, columns_of, is_correlated, is_fence, is_volatile},
    ir::{Column, Join, Node, Rel, Scan},
    optimize::{equality::divide, estimate::Estimator},
};
use plan::{AggregateCall, Expr, SetOperator, SortKey};
use sql_error::{SqlError, SqlResult};

use super::{
    colocation::is_colocated,
    columns::Columns,
    estimate::Facts,
    expr::Wrapper,
    extension::{Extension, Kind},
    index_order::Wanted,
    lookup::lookup_join,
    provider::ShardTableProvider,
};
use crate::{context::failed, interpreter::RowPlan, lower::Lower};

/// No query gets this far, and the sums of such counts that DataFusion makes cannot overflow.
const ROW_COUNT_MAX: usize = 1 << 48;

/// Builds the logical plan of one tree.
pub(super) struct Logical<'a> {
    pub(super) lower: Lower<'a>,
    pub(super) estimator: Estimator<'a>,
    columns: Columns,
}

impl<'a> Logical<'a> {
    /// The reader may stop after about `first_rows` rows.
    pub(super) fn build(
        lower: Lower<'a>,
        rel: &'a Rel,
        first_rows: Option<usize>,
    ) -> SqlResult<(LogicalPlan, Columns)> {
        let mut logical = Self { lower, estimator: Estimator::default(), columns: Columns::default() };
        let plan = match first_rows {
            Some(rows) => logical.first_rows(rel, Wanted { rows, through_joins: true })?,
            None => logical.rel(rel)?,
        };
        Ok((plan, logical.columns))
    }

    /// The recursion keeps this frame for each level of the tree, so every case with locals has a function of its own.
    pub(super) fn rel(&mut self, rel: &'a Rel) -> SqlResult<LogicalPlan> {
        types::interrupt::check_now()?;
        match &rel.node {
            Node::Unit => self.no_input(&[], true),
            Node::Empty => self.no_input(&rel.columns, false),
            Node::Scan(scan) => self.scan(rel, scan, None),
            Node::Filter { input, conditions } => self.filtered(rel, input, conditions),
            Node::Project { input, exprs } if exprs.iter().any(calls_routine) => self.with_routines(rel, input, exprs),
            Node::Project { input, exprs } => self.rel(input).and_then(|plan| self.project(plan, input, exprs, rel)),
            Node::Join { kind, left, right, on } => self.join(rel, *kind, (left, right), on),
            Node::Aggregate(node) if node.sets.len() == 1 && node.sets[0].len() == node.groups.len() => {
                self.aggregate(rel, &node.input, &node.groups, &node.calls)
            }
            Node::Distinct { input, on } if on.is_empty() && (input.arity() == 0 || !is_ordered(input)) => {
                self.distinct(rel, input)
            }
            Node::Sort { input, keys } => self.sort(input, keys),
            Node::Limit { input, limit, offset, ties } => {
                self.limit(rel, input, (limit.as_ref(), offset.as_ref()), ties.as_deref())
            }
            Node::SetOperation { operator: SetOperator::Union, all: true, .. } => self.union(rel),
            _ => self.other(rel),
        }
    }

    /// The row interpreter cannot call routines, but it may find the few rows for which they are called.
    fn with_routines(&mut self, rel: &'a Rel, input: &'a Rel, exprs: &[Expr]) -> SqlResult<LogicalPlan> {
        let mut plan = self.rel(input)?;
        // A plan that is short-lived may be made for each row, and its reader may want only the first rows.
        if !self.lower.fetches_keys
            && let mut rows = input.clone()
            && !is_correlated(&mut rows)
            && let Some(rows) = RowPlan::of_subquery(rows)
        {
            plan = self.extension(input, Kind::Interpreted(Arc::new(rows)), vec![plan])?;
        }
        self.project(plan, input, exprs, rel)
    }

    /// A node that becomes an extension.
    fn other(&mut self, rel: &'a Rel) -> SqlResult<LogicalPlan> {
        let inputs = match &rel.node {
            // The second input is planned for each row or round.
            Node::Lateral { left: first, .. } | Node::Recursive { first, .. } => vec![&**first],
            _ => rel.inputs(),
        };
        let inputs = inputs.into_iter().map(|input| self.rel(input)).collect::<SqlResult<_>>()?;
        let kind = self.kind_of(rel)?;
        self.extension(rel, kind, inputs)
    }

    fn kind_of(&self, rel: &Rel) -> SqlResult<Kind> {
        Ok(match &rel.node {
            Node::Values(rows) => Kind::Values(self.lower.values(&rel.columns, rows)?),
            Node::Virtual(scan) => Kind::Catalog((**scan).clone(), Vec::new()),
            Node::Shared(id, _) => Kind::Shared(*id),
            Node::With { shared, .. } => Kind::With(shared.iter().map(|(id, _)| *id).collect()),
            Node::Recursive { id, step, distinct, .. } => {
                Kind::Recursive { id: *id, step: Arc::new((**step).clone()), distinct: *distinct }
            }
            Node::Lateral { right, outer, on, .. } => {
                Kind::Lateral { right: (**right).clone(), outer: *outer, on: on.clone() }
            }
            Node::Apply { calls, .. } => Kind::Apply(calls.clone()),
            Node::ProjectSet { functions, ordinality, .. } => {
                Kind::ProjectSet { functions: functions.clone(), ordinality: *ordinality, unread: Vec::new() }
            }
            Node::Window { calls, .. } => Kind::Window(calls.clone()),
            Node::Distinct { input, on } => Kind::Unique(if on.is_empty() { input.all_columns() } else { on.clone() }),
            Node::SetOperation { operator, all, .. } if *operator != SetOperator::Union => {
                Kind::SetOperation { except: *operator == SetOperator::Except, all: *all }
            }
            _ => return Err(SqlError::internal("grouping sets or a UNION were not rewritten")),
        })
    }

    pub(super) fn extension(&mut self, rel: &'a Rel, kind: Kind, inputs: Vec<LogicalPlan>) -> SqlResult<LogicalPlan> {
        let (schema, rows) = (self.columns.schema(&rel.columns)?, self.estimator.rows(rel));
        Ok(Extension { kind: Arc::new(kind), inputs, schema, rows }.into_plan())
    }

    fn no_input(&mut self, columns: &[Column], produce_one_row: bool) -> SqlResult<LogicalPlan> {
        Ok(LogicalPlan::EmptyRelation(EmptyRelation { produce_one_row, schema: self.columns.schema(columns)? }))
    }

    pub(super) fn scan(&mut self, rel: &Rel, scan: &Scan, ordered: Option<(Path, usize)>) -> SqlResult<LogicalPlan> {
        let schema = Arc::clone(self.columns.schema(&rel.columns)?.inner());
        let provider = ShardTableProvider::new(self.lower, (scan, &rel.columns), schema, ordered);
        let name = TableReference::bare(scan.table.name.as_str());
        let scan = TableScanBuilder::new(name, provider_as_source(Arc::new(provider))).build();
        Ok(LogicalPlan::TableScan(scan.map_err(failed)?))
    }

    fn filtered(&mut self, rel: &'a Rel, input: &'a Rel, conditions: &[Expr]) -> SqlResult<LogicalPlan> {
        let plan = match &input.node {
            Node::Virtual(scan) => {
                self.extension(input, Kind::Catalog((**scan).clone(), conditions.to_vec()), Vec::new())
            }
            _ => self.rel(input),
        };
        self.filter(plan?, conditions, rel)
    }

    /// The filter `rel` over the plan of its input.
    pub(super) fn filter(&mut self, plan: LogicalPlan, conditions: &[Expr], rel: &'a Rel) -> SqlResult<LogicalPlan> {
        let conditions = conditions.iter().filter(|condition| !is_fence(condition));
        let facts = Facts::of_rows(self.estimator.rows(rel));
        // DataFusion moves only a filter past another, so a fence needs a node only below one.
        let plan = match &rel.node {
            Node::Filter { input, .. } if rel.fenced().is_none() && input.fenced().is_some() => {
                self.extension(input, Kind::Barrier, vec![plan])?
            }
            _ => plan,
        };
        match wrapper(&plan, rel).conditions(conditions, facts) {
            Some(predicate) => Ok(LogicalPlan::Filter(Filter::try_new(predicate, Arc::new(plan)).map_err(failed)?)),
            None => Ok(plan),
        }
    }

    /// The projection `rel` over the plan of its input.
    pub(super) fn project(
        &mut self,
        plan: LogicalPlan,
        input: &Rel,
        exprs: &[Expr],
        rel: &'a Rel,
    ) -> SqlResult<LogicalPlan> {
        let plan = noting_unread(plan, exprs);
        // Merged into another expression, a row constructor would lose the type that only its column has.
        let is_retyped = |(expr, column): (&Expr, &Column)| {
            matches!(expr, Expr::Row(_)) || expr.sql_type().oid != column.sql_type.oid
        };
        if exprs.iter().any(is_volatile) || exprs.iter().zip(&rel.columns).any(is_retyped) {
            return self.extension(rel, Kind::Compute(exprs.to_vec()), vec![plan]);
        }
        let wrapper = wrapper(&plan, input);
        self.projection(plan, exprs.iter().map(|expr| wrapper.value(expr)), &rel.columns)
    }

    fn projection(
        &mut self,
        plan: LogicalPlan,
        exprs: impl Iterator<Item = LogicalExpr>,
        columns: &[Column],
    ) -> SqlResult<LogicalPlan> {
        let schema = self.columns.schema(columns)?;
        let projection = Projection::try_new_with_schema(named(exprs, &schema), Arc::new(plan), schema);
        Ok(LogicalPlan::Projection(projection.map_err(failed)?))
    }

    fn join(&mut self, rel: &'a Rel, kind: Join, sides: (&'a Rel, &'a Rel), on: &[Expr]) -> SqlResult<LogicalPlan> {
        let (left, right) = sides;
        if let Some(spec) = lookup_join(kind, sides, on, self.lower, &self.estimator) {
            let kept = self.rel(if spec.kept_left { left } else { right })?;
            return self.extension(rel, Kind::Lookup(Arc::new(spec)), vec![kept]);
        }
        let (left_plan, right_plan) = (Arc::new(self.rel(left)?), Arc::new(self.rel(right)?));
        let colocated = is_colocated(left, right, &divide(on, left.arity()).0);
        let names = [left_plan.schema().columns(), right_plan.schema().columns()].concat();
        let columns = [left.columns.as_slice(), &right.columns].concat();
        let filter = Wrapper::new(names, &columns).conditions(on, Facts { rows: self.estimator.rows(rel), colocated });
        let kind = match kind {
            Join::Inner => JoinType::Inner,
            Join::Left => JoinType::Left,
            Join::Right => JoinType::Right,
            Join::Full => JoinType::Full,
            Join::Semi => JoinType::LeftSemi,
            Join::Anti => JoinType::LeftAnti,
        };
        let nulls = NullEquality::NullEqualsNothing;
        let join = df::Join::try_new(left_plan, right_plan, Vec::new(), filter, kind, JoinConstraint::On, nulls, false);
        Ok(LogicalPlan::Join(join.map_err(failed)?))
    }

    fn aggregate(
        &mut self,
        rel: &'a Rel,
        input: &'a Rel,
        groups: &[Expr],
        calls: &[AggregateCall],
    ) -> SqlResult<LogicalPlan> {
        if groups.is_empty() && calls.is_empty() {
            // One row whatever the input is, and nothing to show of it.
            return self.no_input(&[], true);
        }
        let plan = self.rel(input)?;
        let (wrapper, facts) = (wrapper(&plan, input), Facts::of_rows(self.estimator.rows(rel)));
        let schema = self.columns.schema(&rel.columns)?;
        let keys = groups.iter().map(|group| wrapper.call(group, Some(facts)));
        let mut keys = named(keys.chain(calls.iter().map(|call| wrapper.aggregate(call))), &schema);
        let calls = keys.split_off(groups.len());
        let aggregate = df::Aggregate::try_new_with_schema(Arc::new(plan), keys, calls, schema);
        Ok(LogicalPlan::Aggregate(aggregate.map_err(failed)?))
    }

    /// DISTINCT over rows in no particular order.
    fn distinct(&mut self, rel: &'a Rel, input: &'a Rel) -> SqlResult<LogicalPlan> {
        if input.arity() == 0 {
            // All rows are the same.
            return Ok(limited(self.rel(input)?, 0, Some(1)));
        }
        self.aggregate(rel, input, &input.all_columns(), &[])
    }

    fn sort(&mut self, input: &'a Rel, keys: &[SortKey]) -> SqlResult<LogicalPlan> {
        let plan = self.rel(input)?;
        let wrapper = wrapper(&plan, input);
        let key = |key: &SortKey| SortExpr::new(wrapper.value(&key.expr), !key.descending, key.nulls_first);
        Ok(LogicalPlan::Sort(Sort { expr: keys.iter().map(key).collect(), input: Arc::new(plan), fetch: None }))
    }

    fn limit(
        &mut self,
        rel: &'a Rel,
        input: &'a Rel,
        (limit, offset): (Option<&Expr>, Option<&Expr>),
        ties: Option<&[SortKey]>,
    ) -> SqlResult<LogicalPlan> {
        let count = |expr: Option<&Expr>, is_offset| {
            let count = expr.map(|expr| self.lower.row_count(expr, is_offset)).transpose()?.flatten();
            SqlResult::Ok(count.map(|count| count.min(ROW_COUNT_MAX)))
        };
        let (fetch, skip) = (count(limit, false)?, count(offset, true)?.unwrap_or(0));
        let kind = match (fetch, ties) {
            (Some(fetch), Some(keys)) => Kind::LimitTies { skip, fetch, keys: keys.to_vec() },
            (Some(rows), None) => {
                let plan = self.first_rows(input, Wanted { rows: rows + skip, through_joins: false })?;
                let plan = limited(plan, skip, fetch);
                let Some(search) = is_ordered(input).then(|| RowPlan::of_vector_search(rel)).flatten() else {
                    return Ok(plan);
                };
                return self.extension(rel, Kind::Interpreted(Arc::new(search)), vec![plan]);
            }
            (None, _) if skip > 0 => return Ok(limited(self.rel(input)?, skip, None)),
            (None, _) => Kind::Barrier,
        };
        let plan = self.rel(input)?;
        self.extension(rel, kind, vec![plan])
    }

    /// UNION ALL of all directly nested ones.
    fn union(&mut self, rel: &'a Rel) -> SqlResult<LogicalPlan> {
        let (mut waiting, mut inputs) = (vec![rel], Vec::new());
        while let Some(arm) = waiting.pop() {
            if let Node::SetOperation { operator: SetOperator::Union, all: true, left, right } = &arm.node {
                waiting.extend([&**right, &**left]);
                continue;
            }
            let mut plan = self.rel(arm)?;
            // DataFusion gives a union the columns of its first input.
            if inputs.is_empty() {
                let columns = plan.schema().columns().into_iter().map(LogicalExpr::Column);
                plan = self.projection(plan, columns, &rel.columns)?;
            }
            inputs.push(Arc::new(plan));
        }
        Ok(LogicalPlan::Union(Union { schema: Arc::clone(inputs[0].schema()), inputs }))
    }
}

/// Tells set-returning functions which of their input's columns these expressions, their only readers, leave out.
fn noting_unread(plan: LogicalPlan, exprs: &[Expr]) -> LogicalPlan {
    let Some(node) = Extension::of(&plan) else { return plan };
    let (Kind::ProjectSet { functions, ordinality, .. }, [input]) = (&*node.kind, node.inputs.as_slice()) else {
        return plan;
    };
    let read: BTreeSet<usize> = exprs.iter().flat_map(columns_of).collect();
    let unread = (0..input.schema().fields().len()).filter(|at| !read.contains(at)).collect();
    let kind = Kind::ProjectSet { functions: functions.clone(), ordinality: *ordinality, unread };
    Extension { kind: Arc::new(kind), ..node.clone() }.into_plan()
}

/// For expressions over a relation and its plan.
fn wrapper<'r>(plan: &LogicalPlan, rel: &'r Rel) -> Wrapper<'r> {
    Wrapper::new(plan.schema().columns(), &rel.columns)
}

fn named(exprs: impl Iterator<Item = LogicalExpr>, schema: &DFSchema) -> Vec<LogicalExpr> {
    exprs.zip(schema.fields()).map(|(expr, field)| expr.alias(field.name())).collect()
}

pub(super) fn limited(plan: LogicalPlan, skip: usize, fetch: Option<usize>) -> LogicalPlan {
    let count = |rows: usize| Box::new(lit(rows as i64));
    LogicalPlan::Limit(Limit { skip: Some(count(skip)), fetch: fetch.map(count), input: Arc::new(plan) })
}

/// Whether rows come in an order that something asked for.
fn is_ordered(rel: &Rel) -> bool {
    match &rel.node {
        Node::Sort { .. } => true,
        Node::Filter { input, .. }
        | Node::Project { input, .. }
        | Node::Limit { input, .. }
        | Node::Window { input, .. }
        | Node::ProjectSet { input, .. }
        | Node::Apply { input, .. } => is_ordered(input),
        _ => false,
    }
}
