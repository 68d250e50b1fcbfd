//! Set-returning functions of a select list: over which rows they run.
//!
//! Those that GROUP BY or a window sorts by run before it, all others after both. A function among the arguments of another
//! one runs below that one; all that are ready run side by side.

use std::collections::BTreeMap;

use plan::{Expr, Field, Relation, WindowCall, same, visit};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::bind::{
    late::is_volatile,
    scope::{CallKind, Clause, Scope},
};

/// A set-returning function of a select list: its name, arguments and column.
pub(super) type SetCall = (String, Vec<Expr>, Field);

/// Functions that have not run yet, by the number in the column that stands for each.
pub(super) type Sets = BTreeMap<usize, SetCall>;

/// The column of a call, at a place where there may be one. Equal calls run side by side and answer the same, so one of them
/// runs; a volatile one in the select list runs for itself.
pub(super) fn collect(call: SetCall, scope: &Scope<'_>) -> SqlResult<Expr> {
    let clause = scope.clause.get();
    let refused = match clause {
        Clause::SelectList | Clause::OrderBy | Clause::GroupBy | Clause::DistinctOn | Clause::WindowDefinition => None,
        Clause::AggregateArgument => {
            Some("aggregate function calls cannot contain set-returning function calls".to_owned())
        }
        clause => Some(format!("set-returning functions are not allowed in {}", clause.name())),
    };
    if let Some(message) = refused {
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    let sql_type = call.2.sql_type;
    let mut calls = scope.calls.borrow_mut();
    let is_same = |known: &SetCall| {
        known.0 == call.0 && known.1.len() == call.1.len() && known.1.iter().zip(&call.1).all(|(a, b)| same::same(a, b))
    };
    let twice = clause == Clause::SelectList && call.1.iter().any(is_volatile);
    let known = if twice { None } else { calls.sets.iter().position(is_same) };
    let number = known.unwrap_or_else(|| {
        calls.sets.push(call);
        calls.sets.len() - 1
    });
    Ok(CallKind::Set.column(number, sql_type))
}

/// Whether an expression has the result of a set-returning function in it.
pub(super) fn calls_set(expr: &Expr) -> bool {
    numbers(expr).next().is_some()
}

fn numbers(expr: &Expr) -> impl Iterator<Item = usize> {
    visit::columns_of(expr).into_iter().filter_map(|index| match CallKind::of(index) {
        Some((CallKind::Set, number)) => Some(number),
        _ => None,
    })
}

/// Takes out the functions that expressions read, with those among their arguments.
pub(super) fn take_read<'e>(sets: &mut Sets, exprs: impl Iterator<Item = &'e Expr>) -> Sets {
    let mut taken = Sets::new();
    let mut wanted: Vec<usize> = exprs.flat_map(numbers).collect();
    while let Some(number) = wanted.pop() {
        if let Some(call) = sets.remove(&number) {
            wanted.extend(call.1.iter().flat_map(numbers));
            taken.insert(number, call);
        }
    }
    taken
}

/// Functions on top of a relation.
pub(super) struct Spread {
    pub(super) relation: Relation,
    /// How many columns the relation has.
    pub(super) width: usize,
    places: BTreeMap<usize, usize>,
}

impl Spread {
    /// Runs functions over the rows of a relation with `width` columns.
    pub(super) fn new(relation: Relation, width: usize, mut sets: Sets) -> Self {
        let mut spread = Self { relation, width, places: BTreeMap::new() };
        while !sets.is_empty() {
            let is_ready = |call: &SetCall| !call.1.iter().flat_map(numbers).any(|number| sets.contains_key(&number));
            let ready: Vec<usize> = sets.iter().filter(|(_, call)| is_ready(call)).map(|(number, _)| *number).collect();
            let mut functions: Vec<SetCall> = ready.iter().filter_map(|number| sets.remove(number)).collect();
            functions.iter_mut().flat_map(|(_, args, _)| args).for_each(|arg| spread.place(arg));
            spread.places.extend(ready.into_iter().zip(spread.width..));
            spread.width += functions.len();
            spread.relation = Relation::ProjectSet { input: Box::new(spread.relation), functions };
        }
        spread
    }

    /// Has an expression read the functions' columns.
    pub(super) fn place(&self, expr: &mut Expr) {
        visit::remap_columns(expr, &|index| match CallKind::of(index) {
            Some((CallKind::Set, number)) => self.places.get(&number).copied().unwrap_or(index),
            _ => index,
        });
    }

    /// The same for all that a select computes later.
    pub(super) fn place_all(&self, exprs: &mut [Expr], windows: &mut [WindowCall], sets: &mut Sets) {
        let args = sets.values_mut().flat_map(|(_, args, _)| args);
        exprs.iter_mut().chain(args).for_each(|expr| self.place(expr));
        let mut place = |expr: &mut Expr, _: usize| self.place(expr);
        windows.iter_mut().for_each(|window| visit::window_exprs_mut(window, 0, &mut place));
    }
}
