//! Correlated subqueries that would run for many rows, as window functions.
//!
//! * Where equalities leave each outer row few matches, the outer rows are numbered and joined. A window over each number picks the
//!   first matches, or aggregates them.
//! * An as-of lookup sorts the rows of both sides together, and each outer row takes the inner row before it.
//!
//! Both may read the whole inner side. So they are chosen by statistics, after conditions have been pushed down.

use plan::{Expr, FrameBound, FrameExclusion, FrameUnit, SortKey, WindowCall, WindowFrame, WindowFunction, same::same};
use types::{Datum, Oid, SqlType};

use super::{
    Folding,
    decorrelate::{has_volatile, over_outer, without_looks},
    equality::divide,
    estimate::{Estimator, rows},
    fold::fold,
    pull::{Pulled, pull},
    single::only_if,
};
use crate::{
    expr::{columns_of, remap, substitute},
    ir::{CallKind, Column, Join, Node, Rel, constant},
};

/// Fewer runs are cheap enough.
const RUNS_MIN: f64 = 200.0;
/// One run of a subquery costs about as much as joining and sorting so many rows.
const ROWS_OF_RUN: f64 = 100.0;

/// The part of a table that a pessimistic estimate lets pass a condition of which nothing is known.
const UNKNOWN_PASSING: f64 = 0.1;

const BOOL: SqlType = SqlType::new(Oid::BOOL);
const INT8: SqlType = SqlType::new(Oid::INT8);

/// `is_limited` says that only the first rows of the relation may be read.
pub(super) fn rewrite(folding: &Folding<'_>, rel: &mut Rel, is_limited: bool) {
    let is_limited = match rel.node {
        Node::Limit { .. } => true,
        Node::Aggregate(_) => false,
        _ => is_limited,
    };
    let is_correlated = matches!(rel.node, Node::Lateral { .. } | Node::Recursive { .. });
    for input in rel.inputs_mut().into_iter().take(if is_correlated { 1 } else { usize::MAX }) {
        rewrite(folding, input, is_limited);
    }
    let (Node::Apply { input, .. } | Node::Lateral { left: input, .. }) = &rel.node else { return };
    if is_limited || !is_known(input) || runs(input) < RUNS_MIN {
        return;
    }
    let replaced = match &rel.node {
        Node::Lateral { right, outer, on, .. } if !outer || on.iter().all(|each| same(each, &truth())) => {
            Subquery::of(folding, (**right).clone(), input.arity())
                .and_then(|query| Some(query.beside(input, *outer)?.filter(on.clone())))
        }
        Node::Apply { calls, .. } => calls.iter().try_fold((**input).clone(), |outer, call| {
            let query = match call.kind {
                _ if call.guard.is_some() => None,
                CallKind::Scalar => Subquery::of(folding, call.rel.clone(), outer.arity()),
                CallKind::Exists => Subquery::existence(folding, call.rel.clone(), outer.arity()),
                _ => None,
            };
            query.filter(|query| query.limit == 1 && query.values.len() == 1)?.beside(&outer, true)
        }),
        _ => None,
    };
    if let Some(replaced) = replaced {
        let exprs = replaced.all_columns();
        *rel = replaced.project(exprs, std::mem::take(&mut rel.columns));
    }
}

/// How often a subquery runs for the rows of a relation. Where a table is read whole anyway, it costs little to overestimate that.
fn runs(rel: &Rel) -> f64 {
    let pessimistic = match &rel.node {
        _ if let Some(input) = rel.fenced() => runs(input),
        Node::Project { input, .. } => runs(input),
        Node::Aggregate(aggregate) if !aggregate.groups.is_empty() => {
            Some(runs(&aggregate.input)).filter(|pessimistic| *pessimistic > rows(&aggregate.input)).unwrap_or(0.0)
        }
        Node::Filter { input, conditions } if let Node::Scan(scan) = &input.node => {
            let is_analyzed =
                scan.tables().iter().flat_map(|table| &table.statistics).any(|known| !known.columns.is_empty());
            let is_indexed = |at: usize| {
                scan.table
                    .indexes
                    .iter()
                    .filter_map(|index| index.columns.first())
                    .any(|key| key.expression.is_some() || key.column == scan.table.columns[at].id)
            };
            if is_analyzed || conditions.iter().flat_map(columns_of).filter_map(|at| scan.column(at)).any(is_indexed) {
                0.0
            } else {
                rows(input) * UNKNOWN_PASSING
            }
        }
        _ => 0.0,
    };
    rows(rel).max(pessimistic)
}

/// Whether statistics tell its size, and its rows have no order to keep.
fn is_known(rel: &Rel) -> bool {
    match &rel.node {
        Node::Scan(scan) => scan.tables().iter().all(|table| table.statistics.is_some()),
        Node::Sort { .. } | Node::Shared(_) | Node::Virtual(_) | Node::Recursive { .. } | Node::Lateral { .. } => false,
        _ => rel.inputs().into_iter().all(is_known),
    }
}

/// What the values of a subquery read.
enum Source {
    Rows,
    Aggregates(Vec<plan::AggregateCall>),
    /// One column that says whether there is a row.
    Existence,
}

struct Subquery {
    /// Its last column is true.
    inner: Rel,
    /// Over the outer row, then the inner one.
    conditions: Vec<Expr>,
    order: Vec<SortKey>,
    limit: i64,
    source: Source,
    values: Vec<Expr>,
}

impl Subquery {
    /// Of an aggregate without groups, or of a query with LIMIT.
    fn of(folding: &Folding<'_>, mut rel: Rel, width: usize) -> Option<Self> {
        if has_volatile(&rel) {
            return None;
        }
        fold(folding, &mut rel);
        let (mut values, mut order, mut limit) = (rel.all_columns(), Vec::<SortKey>::new(), None);
        loop {
            rel = match rel.node {
                Node::Project { input, exprs } => {
                    values
                        .iter_mut()
                        .chain(order.iter_mut().map(|key| &mut key.expr))
                        .for_each(|expr| substitute(expr, &exprs));
                    *input
                }
                Node::Limit {
                    input,
                    limit: Some(Expr::Constant { value: Datum::Int8(count @ 1..), .. }),
                    offset: None,
                    ties: None,
                } if limit.is_none() => {
                    limit = Some(count);
                    *input
                }
                Node::Sort { input, keys } if limit.is_some() && order.is_empty() => {
                    order = keys;
                    *input
                }
                Node::Aggregate(all)
                    if all.groups.is_empty()
                        && all.sets.len() == 1
                        && all.calls.iter().all(|call| !call.distinct && call.order_by.is_empty()) =>
                {
                    return Self::over(folding, all.input, width, Source::Aggregates(all.calls), values);
                }
                node => {
                    return Some(Self {
                        order,
                        limit: limit?,
                        ..Self::over(folding, Rel::new(node, rel.columns), width, Source::Rows, values)?
                    });
                }
            };
        }
    }

    fn existence(folding: &Folding<'_>, mut rel: Rel, width: usize) -> Option<Self> {
        if has_volatile(&rel) {
            return None;
        }
        fold(folding, &mut rel);
        Self::over(
            folding,
            without_looks(rel),
            width,
            Source::Existence,
            vec![Expr::Column { index: 0, sql_type: BOOL }],
        )
    }

    fn over(folding: &Folding<'_>, rel: Rel, width: usize, source: Source, values: Vec<Expr>) -> Option<Self> {
        let Pulled { rel, conditions } =
            pull(rel, width).filter(|pulled| !pulled.conditions.is_empty() && is_known(&pulled.rel))?;
        let exprs = [rel.all_columns(), vec![truth()]].concat();
        // Its error is for the run that gets as far, which optimizes it again. There may be no such run.
        let inner = projected(super::optimize(folding, rel).ok()?, exprs);
        Some(Self { inner, conditions, order: Vec::new(), limit: 1, source, values })
    }

    /// The outer rows with the subquery's values behind them.
    fn beside(&self, outer: &Rel, keeps_unmatched: bool) -> Option<Rel> {
        if rows(&self.inner) > runs(outer) * ROWS_OF_RUN {
            return None;
        }
        let (mut rel, first) = self.joined(outer).or_else(|| self.as_of(outer))?;
        let found = is_there(rel.column(first + self.inner.arity() - 1));
        if !keeps_unmatched && matches!(self.source, Source::Rows) {
            rel = rel.filter(vec![found.clone()]);
        }
        let values = self.values.iter().cloned().map(|value| match self.source {
            Source::Rows if matches!(value, Expr::Column { .. }) => over_outer(value, &|at| rel.column(first + at)),
            Source::Rows => only_if(found.clone(), over_outer(value, &|at| rel.column(first + at))),
            Source::Aggregates(_) => over_outer(value, &|at| rel.column(first + self.inner.arity() + at)),
            Source::Existence => found.clone(),
        });
        let exprs = outer.all_columns().into_iter().chain(values).collect();
        Some(projected(rel, exprs))
    }

    /// Answers rows that begin with the outer columns, and the position of the inner ones. The aggregates follow those.
    fn joined(&self, outer: &Rel) -> Option<(Rel, usize)> {
        let width = outer.arity();
        let (equalities, _) = divide(&self.conditions, width);
        let keys =
            equalities.iter().map(|each| Estimator::default().distinct(&each.right, &self.inner)).reduce(f64::max)?;
        if rows(&self.inner) > keys * ROWS_OF_RUN {
            return None;
        }
        let mut on = self.conditions.clone();
        on.iter_mut().for_each(|condition| remap(condition, &|at| at + usize::from(at >= width)));
        let both = Rel::join(
            Join::Left,
            windows(outer.clone(), vec![row_number(Vec::new(), Vec::new())]),
            self.inner.clone(),
            on,
        );
        let found = is_there(both.column(both.arity() - 1));
        // The row that stands for no match must make nothing fail.
        let placed = |expr: &Expr| match over_outer(expr.clone(), &|at| both.column(width + 1 + at)) {
            column @ Expr::Column { .. } => column,
            computed => only_if(found.clone(), computed),
        };
        let order = self.order.iter().map(|key| SortKey { expr: placed(&key.expr), ..*key }).collect();
        let number = row_number(vec![both.column(width)], order);
        let aggregates = if let Source::Aggregates(calls) = &self.source { &calls[..] } else { &[] };
        let mut calls = Vec::from_iter(aggregates.iter().map(|call| WindowCall {
            function: WindowFunction::Aggregate(call.function),
            args: call.args.iter().map(placed).collect(),
            filter: Some(crate::expr::conjunction(
                [found.clone()].into_iter().chain(call.filter.iter().map(placed)).collect(),
            )),
            sql_type: call.sql_type,
            ..number.clone()
        }));
        calls.push(number);
        let rel = windows(both, calls);
        let function = functions::resolve_operator("<=", Some(INT8), INT8).ok()?.function;
        let args = vec![rel.column(rel.arity() - 1), constant(Datum::Int8(self.limit), INT8)];
        Some((rel.filter(vec![Expr::Call { function, args, sql_type: BOOL }]), width + 1))
    }

    /// The same for `WHERE key <= outer ORDER BY key DESC LIMIT 1` and its mirror images, with any equalities.
    fn as_of(&self, outer: &Rel) -> Option<(Rel, usize)> {
        let (width, both) = (outer.arity(), outer.arity() + self.inner.arity());
        let (equalities, rest) = divide(&self.conditions, width);
        let ([key], [bound], 1) = (&self.order[..], &rest[..], self.limit) else { return None };
        let (moment, is_strict) = nearest(key, bound, width)?;
        if equalities.iter().any(|each| {
            each.nulls || each.left.sql_type().oid.is_row() || each.left.sql_type().oid != each.right.sql_type().oid
        }) {
            return None;
        }
        let (of_outer, of_inner): (Vec<Expr>, Vec<Expr>) = [(moment.clone(), key.expr.clone())]
            .into_iter()
            .chain(equalities.into_iter().map(|each| (each.left, each.right)))
            .unzip();
        let nulls = |rel: &Rel| Vec::from_iter(rel.columns.iter().map(|column| constant(Datum::Null, column.sql_type)));
        let inner = self.inner.clone().filter(of_inner.iter().cloned().map(is_there).collect());
        let inner = projected(inner, [nulls(outer), self.inner.all_columns(), of_inner].concat());
        let outer = projected(outer.clone(), [outer.all_columns(), nulls(&self.inner), of_outer].concat());
        let columns = outer.columns.clone();
        let all = Rel::union_all(vec![outer, inner], columns);

        let (is_inner, mut partition) = (all.column(both - 1), all.all_columns().split_off(both + 1));
        let by_side = |outer_first| SortKey { expr: is_inner.clone(), descending: false, nulls_first: outer_first };
        let order = vec![
            SortKey { expr: all.column(both), descending: !key.descending, nulls_first: true },
            by_side(is_strict),
        ];
        let count = WindowFunction::Aggregate(functions::resolve_aggregate("count", &[BOOL]).ok()?.function);
        let mut inner_so_far =
            WindowCall { function: count, args: vec![is_inner.clone()], ..row_number(partition.clone(), order) };
        inner_so_far.frame.unit = FrameUnit::Rows;
        let counted = windows(all, vec![inner_so_far]);
        let first = counted.arity();
        partition.push(counted.column(first - 1));
        let carried = (width..both)
            .map(|at| WindowCall {
                function: WindowFunction::Builtin("first_value"),
                args: vec![counted.column(at)],
                sql_type: counted.columns[at].sql_type,
                ..row_number(partition.clone(), vec![by_side(false)])
            })
            .collect();
        Some((
            windows(counted, carried).filter(vec![Expr::IsNull { input: Box::new(is_inner), negated: false }]),
            first,
        ))
    }
}

/// The outer value that a condition bounds a sort key by, if the first row in the order is the nearest to it; and whether an equal
/// key is ruled out.
fn nearest<'e>(key: &SortKey, bound: &'e Expr, width: usize) -> Option<(&'e Expr, bool)> {
    let Expr::Call { function, args, .. } = bound else { return None };
    let operator = function.operator.filter(|operator| matches!(*operator, "<" | "<=" | ">" | ">="))?;
    let mut inner = key.expr.clone();
    remap(&mut inner, &|at| at + width);
    let side = args.iter().position(|arg| same(arg, &inner))?;
    let moment = args.get(1 - side)?;
    let is_below = operator.starts_with('<') == (side == 0);
    let fits = is_below == key.descending
        && moment.sql_type().oid == inner.sql_type().oid
        && !inner.sql_type().oid.is_row()
        && !crate::expr::has_outer(&inner);
    (fits && columns_of(moment).iter().all(|at| *at < width)).then_some((moment, operator.len() == 1))
}

fn truth() -> Expr {
    constant(Datum::Bool(true), BOOL)
}

fn is_there(value: Expr) -> Expr {
    Expr::IsNull { input: Box::new(value), negated: true }
}

fn projected(rel: Rel, exprs: Vec<Expr>) -> Rel {
    let column = |expr: &Expr| match expr {
        Expr::Column { index, .. } => rel.columns[*index].clone(),
        _ => Column::new("?column?", expr.sql_type()),
    };
    let columns = exprs.iter().map(column).collect();
    rel.project(exprs, columns)
}

fn row_number(partition_by: Vec<Expr>, order_by: Vec<SortKey>) -> WindowCall {
    let frame = WindowFrame {
        unit: FrameUnit::Range,
        start: FrameBound::UnboundedPreceding,
        end: FrameBound::CurrentRow,
        exclusion: FrameExclusion::NoOthers,
    };
    WindowCall {
        function: WindowFunction::Builtin("row_number"),
        args: Vec::new(),
        filter: None,
        partition_by,
        order_by,
        frame,
        sql_type: INT8,
    }
}

fn windows(input: Rel, calls: Vec<WindowCall>) -> Rel {
    let columns =
        input.columns.iter().cloned().chain(calls.iter().map(|call| Column::new("window", call.sql_type))).collect();
    Rel::new(Node::Window { input: Box::new(input), calls }, columns)
}
