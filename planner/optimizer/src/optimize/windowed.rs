//! Correlated subqueries that would run for many rows, as window functions.
//!
//! * Where equalities leave each outer row few matches, the outer rows are numbered and joined. A window over each number picks the
//!   first matches, or they are grouped by it.
//! * An as-of lookup sorts the rows of both sides together, and each outer row takes the inner row before it.
//!
//! Both may read the whole inner side. So they are chosen by statistics, after conditions have been pushed down.

use functions::FIRST;
use plan::{
    AggregateCall, Expr, FrameBound, FrameExclusion, FrameUnit, SortKey, WindowCall, WindowFrame, WindowFunction,
    same::same,
};
use types::{Datum, Oid, SqlType};

use super::{
    Folding,
    decorrelate::{has_volatile, over_outer, without_looks},
    equality::divide,
    estimate::{Estimator, rows},
    fold::fold,
    pull::{Pulled, pull_with_fallible},
};
use crate::{
    expr::{columns_of, conjunction, only_if, relabelled_column, remap, substitute},
    fallible::{may_fail, rel_may_fail},
    ir::{Aggregate, Column, Join, Node, Rel, aggregate_exprs_mut, constant},
};

/// Fewer runs are cheap enough.
const RUNS_MIN: f64 = 200.0;
/// One run of a subquery costs about as much as joining and sorting so many rows.
const ROWS_OF_RUN: f64 = 100.0;
/// The same for one that takes a step in an index, which it does in a batch with others.
const ROWS_OF_LOOKUP: f64 = 10.0;
/// Without an index it tests all rows besides, so many in the time that one is joined and sorted.
const TESTED_FOR_JOINED: f64 = 20.0;

/// The part of a table that a pessimistic estimate lets pass a condition of which nothing is known.
const UNKNOWN_PASSING: f64 = 0.1;

const BOOL: SqlType = SqlType::new(Oid::BOOL);
const INT8: SqlType = SqlType::new(Oid::INT8);

/// Whether a subquery is known to run for many of a relation's rows.
pub(super) fn runs_often(outer: &Rel) -> bool {
    is_known(outer) && runs(outer) >= RUNS_MIN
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

/// Whether statistics tell its size.
fn is_known(rel: &Rel) -> bool {
    match &rel.node {
        Node::Scan(scan) => scan.tables().iter().all(|table| table.statistics.is_some()),
        Node::Shared(_, None) | Node::Virtual(_) | Node::Recursive { .. } | Node::Lateral { .. } => false,
        _ => rel.inputs().into_iter().all(is_known),
    }
}

/// What the values of a subquery read.
enum Source {
    Rows,
    Aggregates(Vec<AggregateCall>),
    /// One column that says whether there is a row.
    Existence,
}

pub(super) struct Subquery {
    /// The columns of the outer row.
    width: usize,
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
    pub(super) fn of(folding: &Folding<'_>, mut rel: Rel, width: usize) -> Option<Self> {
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
                Node::Aggregate(all) if all.groups.is_empty() && all.sets.len() == 1 => {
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

    pub(super) fn existence(folding: &Folding<'_>, mut rel: Rel, width: usize) -> Option<Self> {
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
        let Pulled { mut rel, mut conditions } = pull_with_fallible(rel, width)?;
        if conditions.is_empty() || !is_known(&rel) || rel_may_fail(&mut rel) {
            return None;
        }
        // Keys are computed for all rows, and other conditions for those whose keys are equal.
        conditions.sort_by_key(may_fail);
        for condition in conditions.iter_mut().skip(1).filter(|condition| may_fail(condition)) {
            let input = Box::new(std::mem::replace(condition, Expr::Default));
            *condition = Expr::IsBool { input, expected: Some(true), negated: false };
        }
        let exprs = [rel.all_columns(), vec![truth()]].concat();
        // Its error is for the run that gets as far, which optimizes it again. There may be no such run.
        let inner = projected(super::optimize(folding, rel).ok()?, exprs);
        Some(Self { width, inner, conditions, order: Vec::new(), limit: 1, source, values })
    }

    pub(super) fn has_one_row(&self) -> bool {
        self.limit == 1
    }

    /// Whether one of the two forms is cheaper than a run for each row of `outer`, which are the first columns of the outer row.
    pub(super) fn pays(&self, outer: &Rel) -> bool {
        let (runs, inner) = (runs(outer), rows(&self.inner));
        let equalities = divide(&self.conditions, self.width).0;
        let is_indexed = equalities.iter().any(|each| leads_index(&self.inner, &each.right));
        let of_run = ROWS_OF_RUN + if is_indexed { 0.0 } else { inner / TESTED_FOR_JOINED };
        let is_joined = self.matches(outer).is_some_and(|matches| matches <= runs * of_run);
        let is_as_of = self.as_of_bound().is_some();
        let is_lookup = is_as_of && equalities.is_empty() && leads_index(&self.inner, &self.order[0].expr);
        let of_runs = if is_lookup { self.different_runs(outer) * ROWS_OF_LOOKUP } else { runs * ROWS_OF_RUN };
        inner <= of_runs && (is_joined || is_as_of)
    }

    /// Outer rows with equal values share a run.
    fn different_runs(&self, outer: &Rel) -> f64 {
        let read = self.conditions.iter().flat_map(columns_of).filter(|at| *at < outer.arity());
        Estimator::default().groups(&Vec::from_iter(read.map(|at| outer.column(at))), outer)
    }

    /// The pairs of rows that its equalities leave, if it has any.
    fn matches(&self, outer: &Rel) -> Option<f64> {
        let equalities = divide(&self.conditions, self.width).0;
        let (of_outer, of_inner): (Vec<Expr>, Vec<Expr>) =
            equalities.into_iter().map(|each| (each.left, each.right)).unzip();
        let pairs = || Estimator::default().equal_pairs([(outer, &of_outer), (&self.inner, &of_inner)]);
        (!of_inner.is_empty()).then(|| runs(outer) * rows(&self.inner) * pairs())
    }

    /// The rows, which begin with those of `outer`, with the subquery's values behind them.
    pub(super) fn beside(&self, rows: Rel, outer: &Rel, keeps_unmatched: bool) -> Rel {
        assert_eq!(rows.arity(), self.width, "its conditions are over these rows");
        if let Source::Aggregates(calls) = &self.source {
            return self.grouped(rows, calls);
        }
        // An as-of lookup sorts all rows of both sides, but no more however many match.
        let sorts_less = self.matches(outer).is_some_and(|matches| matches < super::estimate::rows(&self.inner));
        let as_of = self.as_of_bound().filter(|_| !sorts_less).map(|bound| self.as_of(&rows, bound));
        let (mut rel, first) = as_of.unwrap_or_else(|| self.first_matches(rows));
        let found = is_there(rel.column(first + self.inner.arity() - 1));
        if !keeps_unmatched {
            rel = rel.filter(vec![found.clone()]);
        }
        let values = self.values.iter().map(|value| match self.source {
            Source::Existence => found.clone(),
            _ => self.placed(value, &rel, first),
        });
        let exprs = rel.all_columns().into_iter().take(self.width).chain(values).collect();
        projected(rel, exprs)
    }

    /// An expression over rows whose inner columns begin at `first`. The row that stands for no match must make nothing fail.
    fn placed(&self, expr: &Expr, both: &Rel, first: usize) -> Expr {
        let placed = over_outer(expr.clone(), &|at| both.column(first + at));
        match expr {
            Expr::Column { .. } => placed,
            _ => only_if(is_there(both.column(first + self.inner.arity() - 1)), placed),
        }
    }

    /// Each outer row with its number, and each of its matches or else NULLs.
    fn joined(&self, outer: Rel) -> Rel {
        let mut on = self.conditions.clone();
        on.iter_mut().for_each(|condition| remap(condition, &|at| at + usize::from(at >= self.width)));
        Rel::join(Join::Left, numbered(outer), self.inner.clone(), on)
    }

    /// Answers rows that begin with the outer columns, and the position of the inner ones.
    fn first_matches(&self, outer: Rel) -> (Rel, usize) {
        let (both, first) = (self.joined(outer), self.width + 1);
        let order =
            self.order.iter().map(|key| SortKey { expr: self.placed(&key.expr, &both, first), ..*key }).collect();
        let number = row_number(vec![both.column(self.width)], order);
        let rel = windows(both, vec![number]);
        let function = functions::resolve_operator("<=", Some(INT8), INT8).expect("integers have an order").function;
        let args = vec![rel.column(rel.arity() - 1), constant(Datum::Int8(self.limit), INT8)];
        (rel.filter(vec![Expr::Call { function, args, sql_type: BOOL }]), first)
    }

    /// The outer rows with the values of aggregates over their matches.
    fn grouped(&self, outer: Rel, aggregates: &[AggregateCall]) -> Rel {
        let (both, width) = (self.joined(outer), self.width);
        let carried = both.all_columns().into_iter().take(width).map(|column| AggregateCall {
            function: &FIRST,
            sql_type: column.sql_type(),
            args: vec![column],
            distinct: false,
            filter: None,
            order_by: Vec::new(),
        });
        let over_matches = aggregates.iter().cloned().map(|mut call| {
            aggregate_exprs_mut(&mut call).into_iter().for_each(|expr| *expr = self.placed(expr, &both, width + 1));
            let found = is_there(both.column(both.arity() - 1));
            AggregateCall { filter: Some(conjunction([found].into_iter().chain(call.filter.take()).collect())), ..call }
        });
        let (groups, calls) = (vec![both.column(width)], carried.chain(over_matches).collect());
        let values = aggregates.iter().map(|call| Column::new(call.function.name, call.sql_type));
        let columns =
            [&both.columns[width..=width], &both.columns[..width]].concat().into_iter().chain(values).collect();
        let node = Aggregate { input: both, groups, sets: vec![vec![0]], calls, groupings: Vec::new() };
        let rel = Rel::new(Node::Aggregate(Box::new(node)), columns);
        let rel = rel.clone().select(&Vec::from_iter(1..rel.arity()));
        let values = self.values.iter().map(|value| over_outer(value.clone(), &|at| rel.column(width + at)));
        let exprs = rel.all_columns().into_iter().take(width).chain(values).collect();
        projected(rel, exprs)
    }

    /// For `WHERE key <= outer ORDER BY key DESC LIMIT 1` and its mirror images, with any equalities: the outer value, and whether
    /// an equal key is ruled out.
    fn as_of_bound(&self) -> Option<(Expr, bool)> {
        let (equalities, rest) = divide(&self.conditions, self.width);
        let ([key], [bound], 1) = (&self.order[..], &rest[..], self.limit) else { return None };
        let are_alike = equalities.iter().all(|each| {
            let (left, right) = (each.left.sql_type().oid, each.right.sql_type().oid);
            !each.nulls && !left.is_row() && left == right
        });
        nearest(key, bound, self.width).filter(|_| are_alike).map(|(moment, is_strict)| (moment.clone(), is_strict))
    }

    /// As [`Self::first_matches`] for those.
    fn as_of(&self, outer: &Rel, (moment, is_strict): (Expr, bool)) -> (Rel, usize) {
        let (width, both) = (outer.arity(), outer.arity() + self.inner.arity());
        let (equalities, key) = (divide(&self.conditions, width).0, &self.order[0]);
        let (of_outer, of_inner): (Vec<Expr>, Vec<Expr>) = [(moment, key.expr.clone())]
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
        let count = WindowFunction::Aggregate(
            functions::resolve_aggregate("count", &[BOOL]).expect("every type is counted").function,
        );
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
        (windows(counted, carried).filter(vec![Expr::IsNull { input: Box::new(is_inner), negated: false }]), first)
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

/// Whether an index of the table below begins with an expression's column.
fn leads_index(rel: &Rel, expr: &Expr) -> bool {
    let Some(index) = relabelled_column(expr) else { return false };
    match &rel.node {
        Node::Scan(scan) => scan.column(index).is_some_and(|at| {
            let mut firsts = scan.table.indexes.iter().filter_map(|index| index.columns.first());
            firsts.any(|key| key.column == scan.table.columns[at].id)
        }),
        Node::Filter { input, .. } => leads_index(input, expr),
        Node::Project { input, exprs } => leads_index(input, &exprs[index]),
        Node::Join { left, .. } if index < left.arity() => leads_index(left, expr),
        Node::Join { left, right, .. } => leads_index(right, &right.column(index - left.arity())),
        _ => false,
    }
}

/// The rows with their numbers as a last column.
pub(super) fn numbered(rel: Rel) -> Rel {
    windows(rel, vec![row_number(Vec::new(), Vec::new())])
}

pub(super) fn truth() -> Expr {
    constant(Datum::Bool(true), BOOL)
}

fn is_there(value: Expr) -> Expr {
    Expr::IsNull { input: Box::new(value), negated: true }
}

pub(super) fn projected(rel: Rel, exprs: Vec<Expr>) -> Rel {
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
