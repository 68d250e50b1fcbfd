//! Rewrites a relation into one that is cheaper to run and has the same rows.
//!
//! In order: constants are folded; forms that lowering does not know are rewritten; subqueries become joins; conditions go
//! down to where they can be applied first and inner joins are put in order; columns that nobody reads go.
//! Subqueries that stay, LATERAL and recursive terms are optimized when they run, with their outer values as constants.

mod beside;
mod cardinality;
mod cheapest;
mod class;
mod decorrelate;
mod derive;
pub mod equality;
pub mod estimate;
mod fold;
mod graph;
pub mod inequality;
mod late;
mod late_joins;
mod magic_set;
mod normalize;
mod once;
mod order;
mod prune;
mod pull;
mod pushdown;
mod reduce;
mod rollup;
mod shared_filters;
mod single;
mod window_limit;
mod windowed;

pub(crate) use decorrelate::DECORRELATED_MAX;
pub use fold::{Folding, fold_expr};
pub use graph::{JoinParts, take_apart};
pub use normalize::new_shared;
use plan::Expr;
use sql_error::SqlResult;

use crate::ir::Rel;

/// Narrows an optimized relation by further conditions over its columns.
pub fn push(folding: &Folding<'_>, rel: Rel, conditions: Vec<Expr>) -> Rel {
    prune::prune_all(pushdown::push(folding, rel, conditions))
}

/// The relation without columns that it does not read.
pub fn without_unread(rel: Rel) -> Rel {
    prune::prune_all(rel)
}

/// Optimizes a relation whose outer columns are bound.
pub fn optimize(folding: &Folding<'_>, rel: Rel) -> SqlResult<Rel> {
    let mut rel = rel;
    fold::fold(folding, &mut rel);
    let rel = normalize::normalize(rel);
    let mut rel = decorrelate::decorrelate(folding, rel)?;
    rel = once::share_functions(decorrelate::marks(folding, rel)?);
    fold::fold(folding, &mut rel);
    let mut rel = pushdown::push(folding, rel, Vec::new());
    shared_filters::rewrite(folding, &mut rel);
    let mut rel = late::raise(rel);
    window_limit::push_limits(&mut rel);
    if !matches!(folding, Folding::Generic) {
        late_joins::rewrite(folding, &mut rel, late_joins::Reader::CLIENT);
    }
    // Pushdown cannot fail: once the statement is cancelled it leaves the rest as it is.
    types::interrupt::check_now()?;
    Ok(prune::prune_all(rel))
}
