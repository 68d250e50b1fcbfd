//! From an optimized `LogicalPlan` to physical operators.
//!
//! DataFusion's default planner leaves partitioning and ordering to rules that drop a subquery's order and the order of ties, and
//! makes joins that cannot spill. So this one walks the plan, and `lower` makes each operator.

use std::sync::Arc;

use datafusion::{
    datasource::source_as_provider,
    logical_expr::{
        Aggregate, Expr as LogicalExpr, FetchType, Join, JoinType, Limit, LogicalPlan, SkipType, Sort, SortExpr,
        TableScan, Union,
    },
};
use futures::FutureExt;
use optimizer::ir::{self, Column, Rel};
use plan::SortKey;
use sql_error::{SqlError, SqlResult};
use types::Oid;

use super::{
    columns::Columns,
    estimate::{Facts, rows},
    expr::Unwrapper,
    extension::{Extension, Kind},
    output_names::OutputNames,
    provider::ShardTableProvider,
};
use crate::{
    context::failed,
    explain::Note,
    lower::{JoinSizes, Lower, Lowered, Scope, single},
    operators::Shared,
};

pub(super) struct Physical<'a> {
    pub(super) lower: Lower<'a>,
    pub(super) columns: &'a Columns,
    pub(super) outputs: OutputNames,
}

impl Physical<'_> {
    pub(super) fn plan(&self, plan: &LogicalPlan, scope: &Scope) -> SqlResult<Lowered> {
        types::interrupt::check_now()?;
        let lowered = match plan {
            LogicalPlan::EmptyRelation(empty) if empty.produce_one_row => self.lower.unit(),
            LogicalPlan::EmptyRelation(_) => self.columns.of(plan).map(|columns| self.lower.empty(&columns)),
            LogicalPlan::TableScan(scan) => self.scan(scan),
            LogicalPlan::Filter(filter) => self.filter(&filter.input, &filter.predicate, scope),
            LogicalPlan::Projection(projection) => self.project(plan, &projection.input, &projection.expr, scope),
            LogicalPlan::Join(join) => self.join(plan, join, scope),
            LogicalPlan::Aggregate(aggregate) => self.aggregate(plan, aggregate, scope),
            LogicalPlan::Sort(sort) => self.sort(sort, scope),
            LogicalPlan::Limit(limit) => self.limit(limit, scope),
            LogicalPlan::Union(union) => self.union(plan, union, scope),
            _ => self.extension(plan, scope),
        };
        self.annotated(lowered?, plan)
    }

    fn annotated(&self, mut lowered: Lowered, plan: &LogicalPlan) -> SqlResult<Lowered> {
        if self.lower.explain {
            let width = self.columns.of(plan)?.iter().map(|column| width(column.sql_type.oid)).sum();
            lowered.note = lowered.note.expecting(rows(plan), width);
            lowered.note.output = self.outputs.of(plan, &lowered.note, self.columns)?;
        }
        let (made, planned) = (lowered.plan.schema(), plan.schema());
        let types = made.fields().iter().map(|field| field.data_type());
        debug_assert!(types.eq(planned.fields().iter().map(|field| field.data_type())), "{made} for {planned}");
        Ok(lowered)
    }

    /// For expressions over a node's output.
    fn over<'p>(&self, plan: &'p LogicalPlan) -> SqlResult<Unwrapper<'p>> {
        Ok(Unwrapper::new(plan.schema().fields(), self.columns.of(plan)?))
    }

    fn scan(&self, scan: &TableScan) -> SqlResult<Lowered> {
        let provider = source_as_provider(&scan.source).map_err(failed)?;
        let session = &self.lower.statement.queries.rules.session;
        let plan = provider.scan(session, scan.projection.as_deref(), &scan.filters, scan.fetch).now_or_never();
        let plan = plan.ok_or_else(|| SqlError::internal("planning a scan has waited"))?.map_err(failed)?;
        let note = provider.downcast_ref::<ShardTableProvider>().map(ShardTableProvider::take_note);
        Ok(Lowered { plan, note: note.unwrap_or_default() })
    }

    fn filter(&self, input: &LogicalPlan, predicate: &LogicalExpr, scope: &Scope) -> SqlResult<Lowered> {
        let (lowered, row) = (self.plan(input, scope)?, self.over(input)?);
        self.lower.filter(lowered, &row.columns, row.conditions(Some(predicate))?)
    }

    fn project(
        &self,
        plan: &LogicalPlan,
        input: &LogicalPlan,
        exprs: &[LogicalExpr],
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let (lowered, row) = (self.plan(input, scope)?, self.over(input)?);
        self.lower.project(lowered, &row.columns, &row.values(exprs)?, &self.columns.of(plan)?)
    }

    fn join(&self, plan: &LogicalPlan, join: &Join, scope: &Scope) -> SqlResult<Lowered> {
        let kind = match join.join_type {
            JoinType::Inner => ir::Join::Inner,
            JoinType::Left => ir::Join::Left,
            JoinType::Right => ir::Join::Right,
            JoinType::Full => ir::Join::Full,
            JoinType::LeftSemi => ir::Join::Semi,
            JoinType::LeftAnti => ir::Join::Anti,
            _ => return Err(foreign(plan)),
        };
        let sides = (self.plan(&join.left, scope)?, self.plan(&join.right, scope)?);
        let fields = join.left.schema().fields().iter().chain(join.right.schema().fields());
        let row = Unwrapper::new(fields, [self.columns.of(&join.left)?, self.columns.of(&join.right)?].concat());
        let colocated = Facts::of(join.filter.as_ref()).is_some_and(|facts| facts.colocated);
        let sizes = JoinSizes { left: rows(&join.left), right: rows(&join.right), joined: rows(plan), colocated };
        self.lower.join(kind, sides, &row.columns, &row.conditions(join.filter.as_ref())?, sizes)
    }

    fn aggregate(&self, plan: &LogicalPlan, aggregate: &Aggregate, scope: &Scope) -> SqlResult<Lowered> {
        let row = self.over(&aggregate.input)?;
        let groups = row.values(&aggregate.group_expr)?;
        let calls = aggregate.aggr_expr.iter().map(|call| row.aggregate(call)).collect::<SqlResult<Vec<_>>>()?;
        let lowered = self.plan(&aggregate.input, scope)?;
        self.lower.aggregate(lowered, &row.columns, (&groups, &calls), &self.columns.of(plan)?, rows(plan))
    }

    fn sort(&self, sort: &Sort, scope: &Scope) -> SqlResult<Lowered> {
        let (lowered, row) = (self.plan(&sort.input, scope)?, self.over(&sort.input)?);
        let key = |key: &SortExpr| {
            Ok(SortKey { expr: row.value(&key.expr)?, descending: !key.asc, nulls_first: key.nulls_first })
        };
        let keys = sort.expr.iter().map(key).collect::<SqlResult<Vec<_>>>()?;
        let is_top = sort.fetch.is_some_and(|fetch| fetch <= crate::lower::TOP_ROWS_MAX);
        let lowered = if is_top { lowered } else { self.lower.gathered(lowered, rows(&sort.input)) };
        self.lower.sort(lowered, &keys, sort.fetch, &row.columns)
    }

    fn limit(&self, limit: &Limit, scope: &Scope) -> SqlResult<Lowered> {
        let (SkipType::Literal(skip), FetchType::Literal(fetch)) =
            (limit.get_skip_type().map_err(failed)?, limit.get_fetch_type().map_err(failed)?)
        else {
            return Err(SqlError::internal("a LIMIT was not evaluated"));
        };
        let mut lowered = self.plan(&limit.input, scope)?;
        // The rule has left a copy of it below the projection.
        if skip == 0 && Extension::of(&limit.input).is_some_and(|input| matches!(*input.kind, Kind::Compute(_))) {
            return Ok(lowered);
        }
        // A provider has been given the limit.
        if let Some(fetch) = fetch.filter(|_| !matches!(*limit.input, LogicalPlan::TableScan(_))) {
            lowered = self.lower.limit_at_shards(lowered, skip + fetch)?;
        }
        Ok(self.lower.limit(lowered, skip, fetch))
    }

    fn union(&self, plan: &LogicalPlan, union: &Union, scope: &Scope) -> SqlResult<Lowered> {
        let arms = union.inputs.iter().map(|arm| self.plan(arm, scope)).collect::<SqlResult<_>>()?;
        Ok(self.lower.union(arms, &self.columns.of(plan)?))
    }

    fn extension(&self, plan: &LogicalPlan, scope: &Scope) -> SqlResult<Lowered> {
        let Extension { kind, inputs, .. } = Extension::of(plan).ok_or_else(|| foreign(plan))?;
        let (lower, columns) = (self.lower, self.columns.of(plan)?);
        match (&**kind, inputs.as_slice()) {
            (Kind::Values(rows), []) => Ok(rows.clone()),
            (Kind::Catalog(scan, conditions), []) => Ok(lower.virtual_table(&columns, scan, conditions)),
            (Kind::Shared(id), []) => lower.shared(&columns, *id, scope),
            (Kind::With(ids), [queries @ .., body]) => self.with(ids, queries, body, scope),
            (Kind::SetOperation { except, all }, [left, right]) => {
                let sides = [
                    (self.plan(left, scope)?, self.columns.of(left)?),
                    (self.plan(right, scope)?, self.columns.of(right)?),
                ];
                lower.set_operation(sides, (*except, *all), &columns, rows(left).max(rows(right)))
            }
            (Kind::Window(calls), [input]) => {
                lower.window(self.plan(input, scope)?, &self.columns.of(input)?, calls, &columns, rows(input))
            }
            (kind, [input]) => self.unary(kind, self.plan(input, scope)?, (&self.columns.of(input)?, &columns), scope),
            _ => Err(foreign(plan)),
        }
    }

    /// An extension with one input, which has the columns `over`.
    fn unary(
        &self,
        kind: &Kind,
        input: Lowered,
        (over, columns): (&[Column], &[Column]),
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let lower = self.lower;
        let subplan = |rel: &Rel, scope: &Scope| super::note_of_subplan(lower.statement, scope, rel.clone());
        let mut lowered = match kind {
            Kind::Barrier => return Ok(input),
            Kind::Compute(exprs) => return lower.project(input, over, exprs, columns),
            Kind::ProjectSet { functions, ordinality, unread } => {
                return lower.project_set(input, over, (functions, *ordinality), unread, columns);
            }

            Kind::Interpreted(rows) => return Ok(lower.interpreted(input, rows)),
            Kind::Unique(keys) => return lower.unique(input, over, keys),
            Kind::LimitTies { skip, fetch, keys } => return lower.limit_ties(input, *skip, *fetch, keys),
            Kind::Recursive { id, step, distinct } => lower.recursive(input, (*id, step, *distinct), columns, scope)?,
            Kind::Lookup(spec) => lower.lookup(input, spec, columns, scope)?,
            Kind::Lateral { right, outer, on } => lower.lateral(input, over, (right, *outer, on), columns, scope)?,
            Kind::Apply(calls) => lower.apply(input, over, calls, columns, scope)?,
            _ => return Err(SqlError::internal("an extension has the wrong number of inputs")),
        };
        // The last four plan a relation while they run. EXPLAIN shows it as planned without the values that it gets then.
        let later: Vec<Note> = match kind {
            _ if !lower.explain => Vec::new(),
            Kind::Recursive { id, step, .. } => {
                vec![subplan(step, &scope.with(*id, Arc::new(Shared::ready(Vec::new()))))?]
            }
            Kind::Lookup(spec) => {
                vec![super::plan_with_notes(lower.statement, scope, &spec.other, None)?.note.labelled("Looked Up")]
            }
            Kind::Lateral { right, .. } => vec![subplan(right, scope)?.labelled("SubPlan")],
            Kind::Apply(calls) => {
                calls.iter().map(|call| Ok(subplan(&call.rel, scope)?.labelled("SubPlan"))).collect::<SqlResult<_>>()?
            }
            _ => Vec::new(),
        };
        lowered.note.children.extend(later);
        Ok(lowered)
    }

    fn with(&self, ids: &[usize], queries: &[LogicalPlan], body: &LogicalPlan, scope: &Scope) -> SqlResult<Lowered> {
        let mut scope = scope.clone();
        let mut notes = Vec::new();
        for (id, query) in ids.iter().zip(queries) {
            let Lowered { plan, note } = self.plan(query, &scope)?;
            scope = scope.with(*id, Arc::new(Shared::planned(single(plan), self.lower.statement)));
            notes.push(note.labelled("CTE"));
        }
        let mut lowered = self.plan(body, &scope)?;
        lowered.note.children.extend(notes);
        Ok(lowered)
    }
}

/// Bytes that a value takes, for EXPLAIN; text is taken for a word or two, as PostgreSQL does without statistics.
fn width(oid: Oid) -> usize {
    let length = oid.type_info().map_or(-1, |info| info.length);
    usize::try_from(length).unwrap_or(32)
}

fn foreign(plan: &LogicalPlan) -> SqlError {
    SqlError::internal(format!("a rule has made a node that cannot be lowered: {}", plan.display()))
}
