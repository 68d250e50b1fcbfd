//! From a relation to the operators of a row plan. `None` throughout means that there is no such plan.

use optimizer::{
    expr::{columns_of, is_fence, substitute},
    ir::{Aggregate, Call, CallKind, Column, Node, Rel},
    optimize::{self, Folding},
};
use plan::{AggregateCall, Expr, SetOperator, SortKey};

use super::{
    catalog_read::CatalogRead,
    filter::{Filter, parameters_of},
    functions::SetFunctions,
    operator::{Limit, Operator, Step},
    table_read::TableRead,
};
use crate::initial_plans::take_initial_plans;

/// Relations that are compiled for one query, all alternatives together: a few milliseconds.
const FUEL: usize = 2000;

/// Rows that are assumed where nothing is known: of kept rows, of a function, below a LIMIT.
const SOME_ROWS: f64 = 10.0;

/// What the reader of a relation needs.
#[derive(Clone, Debug, Default)]
pub(super) struct Goal {
    /// The rows must be sorted by at least the first of these keys, if there are any.
    pub(super) order: Vec<SortKey>,
    /// Only the first rows are read, so it will do to begin with a whole table or index.
    pub(super) is_limited: bool,
}

impl Goal {
    /// The same for an input, by the leading keys that `over_input` can express; `None` if it cannot express the first.
    pub(super) fn below(&self, over_input: impl Fn(&Expr) -> Option<Expr>) -> Option<Self> {
        let key = |key: &SortKey| Some(SortKey { expr: over_input(&key.expr)?, ..key.clone() });
        let order: Vec<SortKey> = self.order.iter().map_while(key).collect();
        (self.order.is_empty() || !order.is_empty()).then_some(Self { order, is_limited: self.is_limited })
    }

    /// The same for the input that gives the first columns.
    pub(super) fn of_first(&self, width: usize) -> Option<Self> {
        self.below(|expr| columns_of(expr).iter().all(|at| *at < width).then(|| expr.clone()))
    }

    /// The same for the input of a projection.
    pub(super) fn through(&self, exprs: &[Expr]) -> Option<Self> {
        self.of_first(exprs.len())?.below(|expr| {
            let mut expr = expr.clone();
            substitute(&mut expr, exprs);
            Some(expr)
        })
    }
}

/// An operator with what is known of its rows.
pub(super) struct Planned {
    pub(super) operator: Operator,
    /// Estimated, for one frame.
    pub(super) rows: f64,
    /// Keys of the goal's order by which they are sorted.
    pub(super) sorted: usize,
    /// The index that gives this order narrows the rows as much as any other.
    pub(super) is_narrowest: bool,
}

impl Planned {
    fn unordered(operator: Operator, rows: f64) -> Self {
        Self { operator, rows, sorted: 0, is_narrowest: false }
    }

    pub(super) fn then(self, step: Step) -> Self {
        Self { operator: self.operator.then(step), ..self }
    }
}

pub(super) struct Compiler {
    fuel: usize,
    /// Estimates for tables may be wrong, so alternatives are kept. Those for the system catalog are not.
    reads_tables: bool,
    /// Some plan, kept or not, searches a vector index.
    pub(super) is_approximate: bool,
}

impl Compiler {
    pub(super) fn new(reads_tables: bool) -> Self {
        Self { fuel: FUEL, reads_tables, is_approximate: false }
    }

    /// Whether more than the likeliest plan is kept.
    pub(super) fn has_alternatives(&self) -> bool {
        self.reads_tables
    }

    /// A relation that is not optimized yet and has no outer columns. Its frames have `params` parameters.
    pub(super) fn query(&mut self, mut rel: Rel, params: usize, goal: &Goal) -> Option<Planned> {
        let mut initial = Vec::new();
        take_initial_plans(&mut rel, &mut initial, &|at, sql_type| Expr::Parameter { index: params + at, sql_type });
        let rel = optimize::optimize(&Folding::Generic, rel).ok()?;
        let mut planned = self.rel(rel, params + initial.len(), goal)?;
        for (at, call) in initial.into_iter().enumerate().rev() {
            let value = self.rel(Rel::unit().apply(vec![call]), params + at, &Goal::default())?;
            planned.operator = Operator::Initial { value: Box::new(value.operator), body: Box::new(planned.operator) };
        }
        Some(planned)
    }

    /// An optimized relation.
    pub(super) fn rel(&mut self, rel: Rel, params: usize, goal: &Goal) -> Option<Planned> {
        self.fuel = self.fuel.checked_sub(1)?;
        let Rel { node, columns } = rel;
        match node {
            Node::Filter { .. } | Node::Scan(_) | Node::Virtual(_) => {
                self.filter(Rel::new(node, columns), params, goal)
            }
            Node::Project { input, exprs } => {
                Some(self.rel(*input, params, &goal.through(&exprs)?)?.then(Step::Project(exprs)))
            }
            Node::Join { .. } | Node::Lateral { .. } => self.join(Rel::new(node, columns), params, goal),
            Node::Apply { input, calls } => {
                let goal = goal.of_first(input.arity())?;
                let input = self.rel(*input, params, &goal)?;
                calls.into_iter().try_fold(input, |input, call| Some(input.then(self.subquery(call, params)?)))
            }
            Node::ProjectSet { input, functions, ordinality } => {
                let step = Step::SetFunctions(SetFunctions::new(functions, &columns[input.arity()..], ordinality)?);
                let goal = goal.of_first(input.arity())?;
                let input = self.rel(*input, params, &goal)?;
                Some(Planned { rows: input.rows * SOME_ROWS, ..input.then(step) })
            }
            Node::Aggregate(aggregate) => self.aggregate(*aggregate, params, goal),
            Node::Distinct { input, on } => {
                // Which row of a value is the first one must not change.
                if !on.is_empty() && !goal.order.is_empty() {
                    return None;
                }
                let keys = if on.is_empty() { input.all_columns() } else { on };
                Some(self.rel(*input, params, goal)?.then(Step::Distinct(keys)))
            }
            Node::With { shared, body } => {
                let mut planned = self.rel(*body, params, goal)?;
                for (id, rel) in shared.into_iter().rev() {
                    let rows = Box::new(self.rel(rel, params, &Goal::default())?.operator);
                    planned.operator = Operator::With { id, rows, body: Box::new(planned.operator) };
                }
                Some(planned)
            }
            Node::SetOperation { operator: SetOperator::Union, all: true, left, right } => {
                let (left, right) = (self.rel(*left, params, goal)?, self.rel(*right, params, goal)?);
                let (sorted, is_narrowest) = (left.sorted.min(right.sorted), left.is_narrowest && right.is_narrowest);
                let (inputs, order) = (vec![left.operator, right.operator], goal.order[..sorted].to_vec());
                let operator = Operator::Append { inputs, order };
                Some(Planned { operator, rows: left.rows + right.rows, sorted, is_narrowest })
            }
            _ if !goal.order.is_empty() => None,
            node => self.unordered(Rel::new(node, columns), params, goal.is_limited),
        }
    }

    /// A relation that cannot give its rows in another order than its own.
    fn unordered(&mut self, rel: Rel, params: usize, is_limited: bool) -> Option<Planned> {
        let columns = rel.all_columns();
        Some(match rel.node {
            Node::Unit => Planned::unordered(Operator::Values(vec![Vec::new()]), 1.0),
            Node::Empty => Planned::unordered(Operator::Values(Vec::new()), 0.0),
            Node::Values(rows) => {
                let count = rows.len() as f64;
                Planned::unordered(Operator::Values(rows), count)
            }
            Node::Shared(id, _) => Planned::unordered(Operator::Kept(id), SOME_ROWS),
            Node::Recursive { id, first, step, distinct } => {
                let first = Box::new(self.rel(*first, params, &Goal::default())?.operator);
                let step = Box::new(self.query(*step, params, &Goal::default())?.operator);
                let distinct = distinct.then_some(columns);
                Planned::unordered(Operator::Recursive { id, first, step, distinct }, SOME_ROWS)
            }
            Node::Sort { input, keys } => self.sort(*input, keys, params, is_limited)?,
            Node::Limit { input, limit, offset, ties } => {
                let input =
                    self.rel(*input, params, &Goal { order: Vec::new(), is_limited: is_limited || limit.is_some() })?;
                let rows = if limit.is_some() { input.rows.min(SOME_ROWS) } else { input.rows };
                let limit = Limit { input: input.operator, limit, offset, ties: ties.unwrap_or_default() };
                Planned::unordered(Operator::Limit(Box::new(limit)), rows)
            }
            Node::SetOperation { operator, all, left, right } if operator != SetOperator::Union => {
                let (left, right) =
                    (self.rel(*left, params, &Goal::default())?, self.rel(*right, params, &Goal::default())?);
                let (rows, left, right) = (left.rows, Box::new(left.operator), Box::new(right.operator));
                let except = operator == SetOperator::Except;
                Planned::unordered(Operator::SetOperation { left, right, keys: columns, except, all }, rows)
            }
            _ => return None,
        })
    }

    fn filter(&mut self, mut rel: Rel, params: usize, goal: &Goal) -> Option<Planned> {
        // The innermost conditions are those of policies, and come first. That suffices for a table, whose rows are tested one
        // condition after the other. Other input may be hashed by any of them, so there a fence ends the filter.
        let (mut conditions, of_table) = (Vec::new(), is_filtered_table(&rel));
        while let Node::Filter { input, conditions: own } = rel.node {
            let is_last = !of_table && own.iter().any(is_fence);
            conditions.splice(..0, own.into_iter().filter(|condition| !is_fence(condition)));
            rel = *input;
            if is_last {
                break;
            }
        }
        match rel.node {
            Node::Scan(scan) => TableRead::planned(*scan, rel.columns, conditions, goal).inspect(|planned| {
                self.is_approximate |=
                    matches!(&planned.operator, Operator::Table(read) if read.own.paths.nearest.is_some());
            }),
            Node::Virtual(scan) => goal.order.is_empty().then(|| {
                let read = CatalogRead::new(*scan, conditions);
                let rows = read.rows();
                Planned::unordered(Operator::Catalog(Box::new(read)), rows)
            }),
            node if conditions.is_empty() => self.rel(Rel::new(node, rel.columns), params, goal),
            node => {
                let mut rel = Rel::new(node, rel.columns);
                let (reads, filter) = (parameters_of(&mut rel), Filter::new(conditions));
                let input = self.rel(rel, params, goal)?;
                let rows = input.rows * filter.selectivity();
                Some(Planned {
                    operator: Operator::Filter { input: Box::new(input.operator), reads, filter },
                    rows,
                    ..input
                })
            }
        }
    }

    /// Sorts all rows, or reads the first ones in the order of an index, whichever turns out to be less work.
    fn sort(&mut self, input: Rel, keys: Vec<SortKey>, params: usize, is_limited: bool) -> Option<Planned> {
        let goal = Goal { order: keys, is_limited };
        let ordered = if is_limited && self.reads_tables { self.rel(input.clone(), params, &goal) } else { None };
        let all = self.rel(input, params, &Goal::default());
        let ordered_first = ordered.as_ref().is_some_and(|ordered| ordered.is_narrowest);
        let sorted = |planned: Planned| match planned.sorted {
            presorted if presorted == goal.order.len() => planned,
            presorted => planned.then(Step::Sort { keys: goal.order.clone(), presorted }),
        };
        let plans = if ordered_first { [ordered, all] } else { [all, ordered] };
        self.either(plans.into_iter().flatten().map(sorted).collect())
    }

    /// One operator for plans of the same rows, the likeliest first; none of them gives an order.
    pub(super) fn either(&self, mut plans: Vec<Planned>) -> Option<Planned> {
        let rows = plans.first()?.rows;
        plans.truncate(if self.reads_tables { plans.len() } else { 1 });
        let mut operators: Vec<Operator> = plans.into_iter().map(|planned| planned.operator).collect();
        let operator = if operators.len() == 1 { operators.pop()? } else { Operator::Either(operators) };
        Some(Planned::unordered(operator, rows))
    }

    fn aggregate(&mut self, aggregate: Aggregate, params: usize, goal: &Goal) -> Option<Planned> {
        let Aggregate { input, groups: keys, calls, .. } = aggregate;
        let is_extreme = |call: &AggregateCall| {
            matches!((call.function.name, &call.args[..]), ("min" | "max", [arg]) if arg.sql_type().oid.has_order())
                && call.filter.is_none()
        };
        // Without keys there is a row even for a part of the input, so no order may pass through, not even by a constant.
        if keys.is_empty() && !goal.order.is_empty() {
            return None;
        }
        if keys.is_empty() && is_table(&input) && calls.iter().all(is_extreme) {
            let firsts = calls.iter().map(|call| first_value(&input, call)).collect();
            return self.rel(Rel::unit().apply(firsts), params, goal);
        }
        let mut below = goal.through(&keys)?;
        below.is_limited &= !below.order.is_empty();
        let input = self.rel(input, params, &below)?;
        let rows = if keys.is_empty() { 1.0 } else { input.rows };
        let presorted = below.order[..input.sorted].to_vec();
        Some(Planned { rows, ..input.then(Step::Group { keys, calls, presorted }) })
    }
}

fn is_filtered_table(rel: &Rel) -> bool {
    match &rel.node {
        Node::Filter { input, .. } => is_filtered_table(input),
        node => matches!(node, Node::Scan(_)),
    }
}

fn is_table(rel: &Rel) -> bool {
    match &rel.node {
        Node::Filter { input, .. } | Node::Project { input, .. } => is_table(input),
        node => matches!(node, Node::Scan(_)),
    }
}

/// `min` or `max` as a subquery for the first value in an order, which an index may have.
fn first_value(input: &Rel, call: &AggregateCall) -> Call {
    let (value, descending) = (call.args[0].clone(), call.function.name == "max");
    let columns = vec![Column::new(call.function.name, value.sql_type())];
    let is_value = Expr::IsNull { input: Box::new(value.clone()), negated: true };
    let values = input.clone().filter(vec![is_value]).project(vec![value], columns);
    let keys = vec![SortKey { expr: values.column(0), descending, nulls_first: descending }];
    let rel = values.sorted(keys).first_row();
    Call { kind: CallKind::Scalar, rel, sql_type: call.sql_type, guard: None }
}
