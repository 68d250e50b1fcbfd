//! What is computed while a query is planned: parts of its expressions that are over constants alone.
//!
//! Where such a part fails, the statement does, though its rows might never need it: PostgreSQL computes these parts first, too.
//! What a constant decides against is spared, and so are subqueries, of which nobody may read what fails.

use catalog::Volatility;
use functions::EvalContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Category, Datum, Oid};

use crate::{Expr, Relation, Statement, visit};

/// Puts values in the place of a query's constant parts. Answers why the statement cannot run, if one of them fails.
///
/// # Errors
/// 57014 if the statement was cancelled meanwhile, and 53200: these say nothing about its next run.
pub fn fold_constants(statement: &mut Statement, context: &EvalContext) -> SqlResult<Option<SqlError>> {
    let Statement::Query(query) = statement else { return Ok(None) };
    match each_expr(&mut query.body, &mut |expr| fold(expr, context)) {
        Err(error) if matches!(error.state(), SqlState::QueryCanceled | SqlState::OutOfMemory) => Err(error),
        outcome => Ok(outcome.err()),
    }
}

/// Whether a query computes something of parameters alone: if these stand for literals, they belong to what is folded.
pub fn computes_parameters(statement: &Statement) -> bool {
    let Statement::Query(query) = statement else { return false };
    let is_value = |expr: &Expr| matches!(expr, Expr::Parameter { .. } | Expr::Constant { .. });
    let computes = |node: &Expr, _: usize| match node {
        // A sign in front of a number fails for none.
        Expr::Call { args, .. } => args.len() > 1 && args.iter().all(is_value),
        _ => false,
    };
    let mut found = false;
    let looked = each_expr(&mut query.body.clone(), &mut |expr| {
        found |= visit::any(expr, &computes);
        Ok(())
    });
    looked.is_ok() && found
}

/// A condition with values in the place of its parameters, and of what is computed from these alone.
///
/// # Errors
/// Where something of that fails.
pub fn with_values(condition: &Expr, params: &[Datum], context: &EvalContext) -> SqlResult<Expr> {
    let mut condition = condition.clone();
    visit::walk_mut(&mut condition, 0, &mut |node, _| {
        if let Expr::Parameter { index, sql_type } = node
            && let Some(value) = params.get(*index)
        {
            *node = Expr::Constant { value: value.clone(), sql_type: *sql_type };
        }
    });
    fold(&mut condition, context)?;
    Ok(condition)
}

type Each<'e> = &'e mut dyn FnMut(&mut Expr) -> SqlResult<()>;

/// Calls `each` for the expressions of a query itself, without its subqueries.
fn each_expr(relation: &mut Relation, each: Each<'_>) -> SqlResult<()> {
    match relation {
        Relation::Project { input, exprs, .. } => {
            each_expr(input, each)?;
            exprs.iter_mut().try_for_each(each)
        }
        Relation::Filter { input, condition } => {
            each_expr(input, each)?;
            each(condition)
        }
        Relation::Join { left, right, on, .. } => {
            each_expr(left, each)?;
            each_expr(right, each)?;
            on.iter_mut().try_for_each(each)
        }
        Relation::Aggregate { input, aggregates, .. } => {
            each_expr(input, each)?;
            aggregates.iter_mut().flat_map(|call| &mut call.args).try_for_each(each)
        }
        Relation::SetOperation { left, right, .. } => {
            each_expr(left, each)?;
            each_expr(right, each)
        }
        Relation::ProjectSet { input, .. }
        | Relation::Window { input, .. }
        | Relation::Distinct { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, .. } => each_expr(input, each),
        Relation::Unit
        | Relation::Scan(_)
        | Relation::Sample { .. }
        | Relation::Values { .. }
        | Relation::CteScan { .. }
        | Relation::Function { .. }
        | Relation::Virtual { .. }
        | Relation::Derived { .. } => Ok(()),
    }
}

fn fold(expr: &mut Expr, context: &EvalContext) -> SqlResult<()> {
    match expr {
        Expr::Subquery { .. } => return Ok(()),
        Expr::Case { branches, otherwise, .. } => {
            for (condition, result) in branches {
                fold(condition, context)?;
                match condition {
                    Expr::Constant { value: Datum::Bool(true), .. } => return fold(result, context),
                    Expr::Constant { .. } => {}
                    _ => fold(result, context)?,
                }
            }
            return fold(otherwise, context);
        }
        Expr::And(items) => return fold_until(items, context, |value| matches!(value, Datum::Bool(false))),
        Expr::Or(items) => return fold_until(items, context, |value| matches!(value, Datum::Bool(true))),
        Expr::Coalesce { args, .. } => return fold_until(args, context, |value| !value.is_null()),
        _ => {}
    }
    let mut folded = Ok(());
    visit::children_mut(expr, 0, &mut |child, _| {
        if folded.is_ok() {
            folded = fold(child, context);
        }
    });
    folded?;
    if !is_foldable(expr) {
        return Ok(());
    }
    match crate::eval(expr, &[], &[], context) {
        Ok(value) => {
            *expr = Expr::Constant { value, sql_type: expr.sql_type() };
            Ok(())
        }
        // What cannot be computed here is when the statement runs.
        Err(error) if matches!(error.state(), SqlState::FeatureNotSupported | SqlState::InternalError) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Folds expressions up to the constant that decides.
fn fold_until(items: &mut [Expr], context: &EvalContext, decides: fn(&Datum) -> bool) -> SqlResult<()> {
    for item in items {
        fold(item, context)?;
        if matches!(item, Expr::Constant { value, .. } if decides(value)) {
            break;
        }
    }
    Ok(())
}

/// Whether an expression has the same value for every row and at every time.
fn is_foldable(expr: &Expr) -> bool {
    let is_constant = |expr: &Expr| matches!(expr, Expr::Constant { .. });
    match expr {
        // Functions with a dot in their name are marks that mean something to the executor.
        Expr::Call { function, args, .. } => {
            function.volatility == Volatility::Immutable
                && !args.is_empty()
                && args.iter().all(is_constant)
                && !function.name.contains('.')
        }
        Expr::Cast { input, sql_type, .. } => is_constant(input) && folds(input.sql_type().oid, sql_type.oid),
        Expr::Not(input) | Expr::IsNull { input, .. } | Expr::IsBool { input, .. } => is_constant(input),
        _ => false,
    }
}

/// Whether an expression has one value within a statement, whatever the row: no column, no subquery, nothing volatile.
pub fn is_constant(expr: &Expr) -> bool {
    let varies = |node: &Expr, _: usize| match node {
        Expr::Column { .. } | Expr::Outer { .. } | Expr::Subquery { .. } | Expr::Routine(_) | Expr::Default => true,
        Expr::Call { function, .. } => function.volatility == Volatility::Volatile,
        _ => false,
    };
    !visit::any(expr, &varies)
}

/// Whether a constant may be converted now: the result depends on nothing but the value.
pub fn folds(from: Oid, to: Oid) -> bool {
    let category = |oid: Oid| oid.category().map(|(category, _)| category);
    matches!(
        (category(from), category(to)),
        (Some(Category::Numeric), Some(Category::Numeric)) | (Some(Category::String), Some(Category::String))
    )
}
