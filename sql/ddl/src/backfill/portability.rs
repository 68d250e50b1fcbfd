//! Which expressions a worker computes as the session would. It binds their texts without a catalog and without a session.

use access::{bind, rows::IndexPlan};
use catalog::{Catalog, IndexDescriptor, TableDescriptor, Volatility};
use functions::EvalContext;
use plan::{Expr, constants::folds, same::same};
use sql_error::SqlResult;
use types::Oid;

use crate::rewrite::Change;

pub(super) fn bind_index(table: &TableDescriptor, index: &IndexDescriptor) -> SqlResult<IndexPlan> {
    let (catalog, eval) = (Catalog::default(), EvalContext::without_session());
    IndexPlan::new(index, &|text| bind::row_expression(&catalog, &eval, table, text))
}

pub(super) fn bind_conversion(old: &TableDescriptor, new: &TableDescriptor, at: usize) -> SqlResult<Expr> {
    bind::conversion(&Catalog::default(), &EvalContext::without_session(), old, at, new.columns[at].sql_type, None)
}

/// Whether a worker makes the same entries for these indexes.
pub(crate) fn are_portable(table: &TableDescriptor, plans: &[IndexPlan]) -> bool {
    let agree = |own: &IndexPlan, theirs: &IndexPlan| {
        let expressions = own.expressions.iter().zip(&theirs.expressions);
        expressions.chain(own.predicate.iter().zip(&theirs.predicate)).all(|(own, theirs)| is_portable(own, theirs))
    };
    plans.iter().all(|own| own.exclusion.is_none() && bind_index(table, &own.index).is_ok_and(|it| agree(own, &it)))
}

/// The positions of the columns that a rewrite casts to their new types; `None` if a worker would not write the same rows.
pub(crate) fn portable_conversions(old: &TableDescriptor, new: &TableDescriptor, change: &Change) -> Option<Vec<u32>> {
    let position =
        |(at, own): &(usize, Expr)| is_portable(own, &bind_conversion(old, new, *at).ok()?).then_some(*at as u32);
    match change {
        // Each attempt of a task would give the rows other ids.
        _ if new.has_hidden_row_id() && !old.has_hidden_row_id() => None,
        Change::None => Some(Vec::new()),
        Change::Columns(exprs) => exprs.iter().map(position).collect(),
        Change::Values(..) => None,
    }
}

fn is_portable(own: &Expr, theirs: &Expr) -> bool {
    same(own, theirs) && !plan::walk::any(own, &mut depends_on_session)
}

fn depends_on_session(node: &Expr) -> bool {
    let oid = node.sql_type().oid;
    match node {
        // Their functions look into the catalog, although they are immutable.
        _ if oid.is_user_defined() || [Oid::REGCONFIG, Oid::REGDICTIONARY].contains(&oid) => true,
        Expr::Routine(_) | Expr::Subquery { .. } => true,
        Expr::Call { function, .. } => function.volatility != Volatility::Immutable,
        Expr::Cast { input, .. } => !folds(input.sql_type().oid, oid),
        _ => false,
    }
}
