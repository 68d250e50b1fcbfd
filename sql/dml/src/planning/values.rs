//! Values that the pipeline computes in the place of an INSERT's query.
//!
//! A query computes a batch of rows before the first of them enters the pipeline. That shows in the order in which a sequence is drawn
//! from, and in which of two rows fails first if the query has sorted them.

use catalog::Catalog;
use optimizer::expr::is_leaky;
use plan::{Expr, Insert, InsertSource, Relation, Rewritten, visit, walk::needs_session};

use super::{Action, Assignments, Effects, has_subquery, traits::uses_sequence};

/// Has an action compute such values. The query answers what they are computed from instead.
pub(super) fn take_inserted_values(action: &mut Action, insert: &mut Insert, catalog: &Catalog) {
    let is_of_rule = insert.ctes.first().is_some_and(|first| first.name == Rewritten::ROWS);
    let InsertSource::Query(query) = &mut insert.source else { return };
    let Relation::Project { input, exprs, fields } = &mut query.body else { return };
    let (is_sorted, available) = (is_sorted(input), plan::fields_of(input));
    // Rules make a query of what was written as VALUES.
    let was_values = is_of_rule || is_values(input);
    let sees_writes = |value: &Expr| !has_subquery(value) && Effects::of_expr(value, catalog).sees_writes;
    let is_taken =
        |value: &Expr| (was_values && sees_writes(value)) || draws_alone(value) || (is_sorted && may_fail_alone(value));
    let (taken, given) = action.given.iter().partition::<Vec<(usize, usize)>, _>(|(_, at)| is_taken(&exprs[*at]));
    if taken.is_empty() {
        return;
    }
    let mut values = Vec::with_capacity(taken.len());
    for (column, at) in taken {
        let null = Expr::null(exprs[at].sql_type());
        let mut value = std::mem::replace(&mut exprs[at], null);
        let (read, end) = (visit::columns_of(&value), exprs.len());
        exprs.extend(read.iter().map(|at| Expr::Column { index: *at, sql_type: available[*at].sql_type }));
        fields.extend(read.iter().map(|at| available[*at].clone()));
        visit::remap_columns(&mut value, &|at| end + read.partition_point(|known| *known < at));
        values.push((column, value));
    }
    query.fields.clone_from(fields);
    (action.given, action.is_given_whole) = (given, false);
    // PostgreSQL merges a select list with the defaults, in the order of the columns, only if nothing in it is volatile.
    let Assignments { columns, values: defaults } = std::mem::take(&mut action.computed);
    let is_merged = was_values || !values.iter().any(|(_, value)| uses_sequence(value));
    let all = values.into_iter().chain(columns.into_iter().zip(defaults.list));
    action.computed = if is_merged { Assignments::by_column(all) } else { Assignments::new(all) };
}

/// Whether a value draws from a sequence, and needs neither a subquery nor a routine.
pub(super) fn draws_alone(value: &Expr) -> bool {
    uses_sequence(value) && !needs_session(value)
}

/// The same for one that may fail.
pub(super) fn may_fail_alone(value: &Expr) -> bool {
    is_leaky(value) && !needs_session(value)
}

/// The several rows of VALUES, with a value for each of the table's columns, and the condition that rules have put on them.
pub(super) fn filtered_values(insert: &Insert) -> Option<(&[Vec<Expr>], Expr)> {
    let InsertSource::Query(query) = &insert.source else { return None };
    let Relation::Project { input, exprs, .. } = &query.body else { return None };
    let is_column = |(expr, at): (&Expr, &usize)| matches!(expr, Expr::Column { index, .. } if index == at);
    let (mut rows, mut conditions) = (&**input, Vec::new());
    while let Relation::Filter { input, condition } = rows {
        conditions.insert(0, condition.clone());
        rows = input;
    }
    let is_filtered = !conditions.is_empty() && exprs.iter().zip(&insert.columns).all(is_column);
    let condition = Some(Expr::And(conditions)).filter(|all| is_filtered && !has_subquery(all))?;
    let is_generated = |at: &usize| insert.generated.iter().any(|(column, _)| column == at);
    if let Relation::Project { input, .. } = rows
        && !visit::columns_of(&condition).iter().any(is_generated)
    {
        rows = input;
    }
    let Relation::Values { rows, fields } = rows else { return None };
    let is_of_rule = fields.iter().all(|field| field.origin.0 == insert.table.oid.0);
    // A WITH query is computed once only for the subqueries of one query.
    let reads_with = !insert.ctes.is_empty() && rows.iter().flatten().any(has_subquery);
    (is_of_rule && rows.len() > 1 && !reads_with).then_some((rows, condition))
}

fn is_values(rows: &Relation) -> bool {
    match rows {
        Relation::Project { input, .. } | Relation::Filter { input, .. } => is_values(input),
        rows => matches!(rows, Relation::Values { .. }),
    }
}

fn is_sorted(rows: &Relation) -> bool {
    match rows {
        Relation::Sort { .. } => true,
        Relation::Derived { query, .. } => is_sorted(&query.body),
        Relation::Project { input, .. } | Relation::Filter { input, .. } | Relation::Limit { input, .. } => {
            is_sorted(input)
        }
        _ => false,
    }
}
