//! Rows that an outer join may have no partner for cannot be locked.
//!
//! A join keeps rows without a partner only if no condition above it drops them: `a LEFT JOIN b … WHERE b.x = 1` is an inner join.
//! So the walk takes along what is known to be true of each row, in terms of the relation that it looks at.

use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{Expr, JoinKind, Relation, RowLock, fields_of, visit};

/// 0A000 if a lock is for rows on the nullable side of an outer join.
pub fn refuse(relation: &Relation, locks: &[RowLock]) -> SqlResult<()> {
    let Some(first) = locks.first() else { return Ok(()) };
    let mut walk = Walk { locks, refused: false };
    walk.relation(relation, &[], false);
    if !walk.refused {
        return Ok(());
    }
    let message = format!("{} cannot be applied to the nullable side of an outer join", first.strength.clause());
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

struct Walk<'l> {
    locks: &'l [RowLock],
    refused: bool,
}

impl Walk<'_> {
    /// `known` holds for every row of the relation that counts; `nullable` says that some may have no partner further up.
    fn relation(&mut self, relation: &Relation, known: &[Expr], nullable: bool) {
        match relation {
            Relation::Scan(scan) => self.refused |= nullable && self.is_locked(scan.reference),
            Relation::Derived { query, .. } => self.relation(&query.body, known, nullable),
            Relation::Filter { input, condition } => {
                self.relation(input, &[known, std::slice::from_ref(condition)].concat(), nullable);
            }
            Relation::Project { input, exprs, .. } => {
                let known: Vec<Expr> = known.iter().map(|condition| below(condition, exprs)).collect();
                self.relation(input, &known, nullable);
            }
            Relation::Sort { input, .. } => self.relation(input, known, nullable),
            // What is known of the rows that are left is not known of those behind the limit.
            Relation::Limit { input, .. } => self.relation(input, &[], nullable),
            Relation::Join { left, right, kind, on } => self.join((left, right), (*kind, on.as_ref()), known, nullable),
            _ => {}
        }
    }

    fn join(
        &mut self,
        (left, right): (&Relation, &Relation),
        (kind, on): (JoinKind, Option<&Expr>),
        known: &[Expr],
        nullable: bool,
    ) {
        let width = fields_of(left).len();
        let needs = |side: &dyn Fn(usize) -> bool| known.iter().any(|condition| rejects_nulls(condition, side));
        let (needs_left, needs_right) = (needs(&|at| at < width), needs(&|at| at >= width));
        let left_nullable = matches!(kind, JoinKind::Right | JoinKind::Full) && !needs_left;
        let right_nullable = matches!(kind, JoinKind::Left | JoinKind::Full) && !needs_right;
        let joined: Vec<Expr> = known.iter().chain(on).cloned().collect();
        // The condition of the join holds for rows that have a partner: those of a side that may lack one, or of both.
        let known_of = |keeps_all: bool| if keeps_all { known } else { joined.as_slice() };
        let of_left = known_of(right_nullable).iter().map(|condition| of_side(condition, 0..width));
        let of_left: Vec<Expr> = of_left.collect();
        let of_right = known_of(left_nullable).iter().map(|condition| of_side(condition, width..usize::MAX));
        let of_right: Vec<Expr> = of_right.collect();
        self.relation(left, &of_left, nullable || left_nullable);
        self.relation(right, &of_right, nullable || right_nullable);
    }

    fn is_locked(&self, reference: usize) -> bool {
        self.locks.iter().any(|lock| lock.references.contains(&reference))
    }
}

/// A condition over computed columns as one over the row that they are computed from.
fn below(condition: &Expr, exprs: &[Expr]) -> Expr {
    let mut condition = condition.clone();
    visit::walk_mut(&mut condition, 0, &mut |node, depth| {
        if let (Expr::Column { index, .. }, 0) = (&*node, depth) {
            *node = exprs.get(*index).cloned().unwrap_or(Expr::Default);
        }
    });
    condition
}

/// A condition over a joined row as one over one of its sides. Of the other side's columns nothing is known.
fn of_side(condition: &Expr, side: std::ops::Range<usize>) -> Expr {
    let mut condition = condition.clone();
    visit::walk_mut(&mut condition, 0, &mut |node, depth| {
        if let (Expr::Column { index, sql_type }, 0) = (&*node, depth) {
            *node = match side.contains(index) {
                true => Expr::Column { index: *index - side.start, sql_type: *sql_type },
                false => Expr::Default,
            };
        }
    });
    condition
}

/// Whether a condition is false or NULL when all columns of a side are NULL.
pub fn rejects_nulls(condition: &Expr, side: &dyn Fn(usize) -> bool) -> bool {
    match condition {
        Expr::IsNull { input, negated: true } => is_null_with(input, side),
        Expr::IsBool { input, expected: Some(_), negated: false } => is_null_with(input, side),
        Expr::And(args) => args.iter().any(|arg| rejects_nulls(arg, side)),
        Expr::Or(args) => args.iter().all(|arg| rejects_nulls(arg, side)),
        other => is_null_with(other, side),
    }
}

/// Whether an expression is NULL when all columns of a side are. False when in doubt.
pub fn is_null_with(expr: &Expr, side: &dyn Fn(usize) -> bool) -> bool {
    match expr {
        Expr::Column { index, .. } => side(*index),
        Expr::Constant { value: Datum::Null, .. } => true,
        Expr::Call { function, args, .. } => function.strict && args.iter().any(|arg| is_null_with(arg, side)),
        Expr::Cast { input, .. } | Expr::Not(input) => is_null_with(input, side),
        Expr::InList { input, equal, .. } => equal.strict && is_null_with(input, side),
        Expr::Or(args) | Expr::And(args) => args.iter().all(|arg| is_null_with(arg, side)),
        _ => false,
    }
}
