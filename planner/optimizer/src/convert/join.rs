//! Joins, LATERAL among them.

use std::ops::Range;

use plan::{Expr, JoinKind, Relation, push_conjuncts, walk::any};
use sql_error::{SqlError, SqlResult};

use super::{
    Converter, Rows,
    expression::{Calls, has_subquery},
    relation::remove_level,
};
use crate::{
    expr::{collect_columns, is_volatile, outer_columns, remap, rewrite, rewrite_outer},
    ir::{Call, Join, Node, Rel},
};

impl Converter<'_> {
    pub(crate) fn join(
        &mut self,
        left: &Relation,
        right: &Relation,
        kind: JoinKind,
        on: Option<&Expr>,
    ) -> SqlResult<Rows> {
        let left = self.relation(left)?;
        if is_lateral(right) {
            return self.lateral(left, right, kind, on);
        }
        let right = self.relation(right)?;
        self.join_rows(left, right, kind, on)
    }

    fn join_rows(&mut self, left: Rows, right: Rows, kind: JoinKind, on: Option<&Expr>) -> SqlResult<Rows> {
        let mut conditions = Vec::new();
        if let Some(on) = on {
            push_conjuncts(on.clone(), &mut conditions);
        }
        let kind = match kind {
            JoinKind::Inner => Join::Inner,
            JoinKind::Left => Join::Left,
            JoinKind::Right => Join::Right,
            JoinKind::Full => Join::Full,
        };
        let arrangement = Arrangement::of(&left, &right);
        if conditions.iter().any(has_subquery) {
            return self.join_with_subqueries(kind, left, right, &conditions, &arrangement);
        }
        let mut none = Calls::behind(0);
        let mut on = self.exprs(&conditions, &mut none)?;
        on.iter_mut().for_each(|expr| arrangement.move_columns(expr));
        Ok(arrangement.finish(Rel::join(kind, left.rel, right.rel, on)))
    }

    /// Subqueries in the condition of a join: above an inner join, or below on the one side that they look at. If one looks at both
    /// sides of an outer join, the nullable side is filtered for each row of the other.
    fn join_with_subqueries(
        &mut self,
        kind: Join,
        left: Rows,
        right: Rows,
        conditions: &[Expr],
        arrangement: &Arrangement,
    ) -> SqlResult<Rows> {
        let width = left.rel.arity() + right.rel.arity();
        let (mut on, mut calls) = self.conditions_with_calls(conditions, arrangement)?;
        if kind == Join::Inner {
            let joined = Rel::join(kind, left.rel, right.rel, Vec::new());
            let kept: Vec<usize> = (0..width).collect();
            return Ok(arrangement.finish(joined.apply(calls).filter(on).select(&kept)));
        }
        let sides = Sides { left: left.rel.arity(), width };
        if calls.iter_mut().any(|call| sides.side_of(call).is_none()) {
            let (kept, mut nullable, kept_columns) = match kind {
                Join::Left => (left.rel, right.rel, 0..sides.left),
                Join::Right => (right.rel, left.rel, sides.left..width),
                _ => return Err(SqlError::unsupported("a subquery over both sides in the condition of a FULL JOIN")),
            };
            rewrite_outer(&mut nullable, &mut |node, _| deepen(node));
            let joined = lateral_with_calls(kept, nullable, (on, calls), kept_columns, true);
            let first = if kind == Join::Left { 0 } else { width - sides.left };
            return Ok(arrangement.finish(joined.select(&(first..width).chain(0..first).collect::<Vec<_>>())));
        }
        let (on_left, on_right) = sides.divide(calls);
        let (left_calls, right_calls) = (on_left.len(), on_right.len());
        // Columns are now: left, its calls, right, its calls.
        let places: Vec<usize> = (0..sides.left)
            .chain((sides.left..width).map(|at| at + left_calls))
            .chain(sides.call_places(&on_left, &on_right))
            .collect();
        on.iter_mut().for_each(|expr| remap(expr, &|at| places[at]));
        let calls = |calls: Vec<(usize, Call)>| calls.into_iter().map(|(_, call)| call).collect();
        let joined = Rel::join(kind, left.rel.apply(calls(on_left)), right.rel.apply(calls(on_right)), on);
        let right_start = sides.left + left_calls;
        let kept: Vec<usize> = (0..sides.left).chain(right_start..right_start + width - sides.left).collect();
        debug_assert_eq!(joined.arity(), width + left_calls + right_calls, "every call has a column");
        Ok(arrangement.finish(joined.select(&kept)))
    }

    /// The conditions of a join, over both sides and behind them a column for each of their subqueries.
    fn conditions_with_calls(
        &mut self,
        conditions: &[Expr],
        arrangement: &Arrangement,
    ) -> SqlResult<(Vec<Expr>, Vec<Call>)> {
        let mut calls = Calls::behind(arrangement.width);
        let mut on = self.exprs(conditions, &mut calls)?;
        let mut calls = calls.calls;
        on.iter_mut().for_each(|expr| arrangement.move_columns(expr));
        for call in &mut calls {
            call.exprs_mut().into_iter().for_each(|expr| arrangement.move_columns(expr));
            rewrite_outer(&mut call.rel, &mut |node, depth| {
                if let Expr::Outer { index, .. } = node
                    && depth == 1
                {
                    *index = arrangement.place(*index);
                }
            });
        }
        Ok((on, calls))
    }

    /// A join whose right side may look at the left row.
    fn lateral(&mut self, left: Rows, right: &Relation, kind: JoinKind, on: Option<&Expr>) -> SqlResult<Rows> {
        if let Relation::Function { args, .. } = right
            && kind == JoinKind::Inner
            && on.is_none()
            && !args.iter().any(has_subquery)
            && !is_joined(&left.rel, args)
        {
            return self.lateral_function(left, right);
        }
        let mut right = match right {
            Relation::Derived { query, .. } => self.query(query)?,
            Relation::Function { .. } => Rows::plain(self.function_over(right, Rel::unit())?),
            _ => return Err(SqlError::internal("no lateral relation")),
        };
        if outer_columns(&mut right.rel).is_empty() {
            remove_level(&mut right.rel);
            return self.join_rows(left, right, kind, on);
        }
        let outer = match kind {
            JoinKind::Inner => false,
            JoinKind::Left => true,
            JoinKind::Right | JoinKind::Full => {
                return Err(SqlError::internal("the nullable side of a join is lateral"));
            }
        };
        let arrangement = Arrangement::of(&left, &right);
        let mut conditions = Vec::new();
        if let Some(on) = on {
            push_conjuncts(on.clone(), &mut conditions);
        }
        let (on, calls) = self.conditions_with_calls(&conditions, &arrangement)?;
        Ok(arrangement.finish(match calls.is_empty() {
            true => lateral_rel(left.rel, right.rel, outer, on),
            false => lateral_with_calls(left.rel, right.rel, (on, calls), 0..arrangement.left, outer),
        }))
    }

    /// A function of the left row: no need to run anything for each row.
    fn lateral_function(&mut self, left: Rows, right: &Relation) -> SqlResult<Rows> {
        let keys = left.keys.clone();
        let visible = left.visible();
        let arity = left.rel.arity();
        let mut rel = self.function_over(right, left.rel)?;
        pull_down(&mut rel);
        let order: Vec<usize> = (0..visible).chain(arity..rel.arity()).chain(visible..arity).collect();
        Ok(Rows { rel: rel.select(&order), keys })
    }
}

fn lateral_rel(left: Rel, right: Rel, outer: bool, on: Vec<Expr>) -> Rel {
    let columns = left.columns.iter().chain(&right.columns).cloned().collect();
    Rel::new(Node::Lateral { left: Box::new(left), right: Box::new(right), outer, on }, columns)
}

/// A lateral join whose conditions and their subqueries run inside of its right side. They read the left side's columns at
/// `left_columns`, and the others in their order.
fn lateral_with_calls(
    left: Rel,
    right: Rel,
    (mut on, mut calls): (Vec<Expr>, Vec<Call>),
    left_columns: Range<usize>,
    outer: bool,
) -> Rel {
    let inside = |index: usize| if index < left_columns.start { index } else { index - left_columns.len() };
    for call in &mut calls {
        rewrite_outer(&mut call.rel, &mut |node, depth| match node {
            Expr::Outer { index, .. } if depth == 1 && !left_columns.contains(index) => *index = inside(*index),
            Expr::Outer { index, depth: levels, .. } => {
                *index -= if depth == 1 { left_columns.start } else { 0 };
                *levels += 1;
            }
            _ => {}
        });
    }
    for expr in on.iter_mut().chain(calls.iter_mut().flat_map(Call::exprs_mut)) {
        rewrite(expr, &mut |node| match node {
            Expr::Column { index, sql_type } if left_columns.contains(index) => {
                *node = Expr::Outer { depth: 1, index: *index - left_columns.start, sql_type: *sql_type };
            }
            Expr::Column { index, .. } => *index = inside(*index),
            other => deepen(other),
        });
    }
    let own: Vec<usize> = (0..right.arity()).collect();
    lateral_rel(left, right.apply(calls).filter(on).select(&own), outer, Vec::new())
}

/// One more level lies between an outer column and its row.
fn deepen(node: &mut Expr) {
    if let Expr::Outer { depth, .. } = node {
        *depth += 1;
    }
}

/// Outer columns of depth 1 in the arguments of a function become columns of its input; deeper ones come one level up.
fn pull_down(rel: &mut Rel) {
    let rel = match &mut rel.node {
        Node::Project { input, .. } => &mut **input,
        _ => rel,
    };
    for expr in rel.exprs_mut() {
        rewrite(expr, &mut |node| match node {
            Expr::Outer { depth: 1, index, sql_type } => *node = Expr::Column { index: *index, sql_type: *sql_type },
            Expr::Outer { depth, .. } => *depth -= 1,
            _ => {}
        });
    }
}

/// Whether a function beside tables is better joined with them than called for each of their rows: its arguments do not look at
/// these rows, and a condition may find them by the function's, as in `UPDATE t … FROM unnest($1) u WHERE t.id = u`.
fn is_joined(left: &Rel, args: &[Expr]) -> bool {
    fn has_table(rel: &Rel) -> bool {
        matches!(rel.node, Node::Scan(_)) || rel.inputs().into_iter().any(has_table)
    }
    let looks_left = |arg: &Expr| any(arg, &mut |node| matches!(node, Expr::Outer { depth: 1, .. }));
    has_table(left) && !args.iter().any(|arg| looks_left(arg) || is_volatile(arg))
}

/// Whether the right side of a join may look at the left row.
fn is_lateral(right: &Relation) -> bool {
    matches!(right, Relation::Derived { lateral: true, .. } | Relation::Function { .. })
}

/// Where columns of a bound join condition are: hidden columns lie between those of the two sides.
struct Arrangement {
    left_visible: usize,
    left: usize,
    right_visible: usize,
    width: usize,
    keys: Vec<usize>,
}

impl Arrangement {
    fn of(left: &Rows, right: &Rows) -> Self {
        Self {
            left_visible: left.visible(),
            left: left.rel.arity(),
            right_visible: right.visible(),
            width: left.rel.arity() + right.rel.arity(),
            keys: left.keys.iter().chain(&right.keys).copied().collect(),
        }
    }

    fn place(&self, index: usize) -> usize {
        if index < self.left_visible { index } else { index - self.left_visible + self.left }
    }

    fn move_columns(&self, expr: &mut Expr) {
        // Columns of calls come behind both sides and stay.
        let bound = self.left_visible + self.right_visible;
        remap(expr, &|at| if at < bound || self.left == self.left_visible { self.place(at) } else { at });
    }

    /// Moves hidden columns behind all visible ones.
    fn finish(self: &Arrangement, rel: Rel) -> Rows {
        let right = self.left + self.right_visible;
        let order: Vec<usize> = (0..self.left_visible)
            .chain(self.left..right)
            .chain(self.left_visible..self.left)
            .chain(right..self.width)
            .collect();
        Rows { rel: rel.select(&order), keys: self.keys.clone() }
    }
}

/// Divides the subqueries of an outer join's condition between its sides.
struct Sides {
    left: usize,
    width: usize,
}

type Numbered = Vec<(usize, Call)>;

impl Sides {
    /// The side that a subquery looks at, the left one if at neither; `None` for both.
    fn side_of(&self, call: &mut Call) -> Option<Join> {
        let mut columns = outer_columns(&mut call.rel);
        call.exprs_mut().into_iter().for_each(|expr| collect_columns(expr, &mut columns));
        if columns.iter().all(|at| *at < self.left) {
            return Some(Join::Left);
        }
        columns.iter().all(|at| (self.left..self.width).contains(at)).then_some(Join::Right)
    }

    fn divide(&self, calls: Vec<Call>) -> (Numbered, Numbered) {
        let (mut on_left, mut on_right) = (Vec::new(), Vec::new());
        for (number, mut call) in calls.into_iter().enumerate() {
            if self.side_of(&mut call) == Some(Join::Left) {
                on_left.push((number, call));
            } else {
                self.move_to_right(&mut call);
                on_right.push((number, call));
            }
        }
        (on_left, on_right)
    }

    fn move_to_right(&self, call: &mut Call) {
        let place = |at: usize| at - self.left;
        call.exprs_mut().into_iter().for_each(|expr| remap(expr, &place));
        rewrite_outer(&mut call.rel, &mut |node, depth| {
            if let Expr::Outer { index, .. } = node
                && depth == 1
            {
                *index = place(*index);
            }
        });
    }

    /// Where the column of each call is in the join of both applied sides.
    fn call_places(&self, on_left: &Numbered, on_right: &Numbered) -> Vec<usize> {
        let mut places = vec![0; on_left.len() + on_right.len()];
        for (at, (number, _)) in on_left.iter().enumerate() {
            places[*number] = self.left + at;
        }
        for (at, (number, _)) in on_right.iter().enumerate() {
            places[*number] = self.width + on_left.len() + at;
        }
        places
    }
}
