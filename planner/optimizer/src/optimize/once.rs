//! Functions in FROM that run once, however often what stands around them does.
//!
//! A LATERAL item and a subquery run for each outer row. A function among their relations whose arguments do not depend on that row
//! gives its rows once, as in PostgreSQL; who calls `nextval` in it notices. Functions without effects stay: they give the same
//! rows again.

use super::normalize::new_shared;
use crate::{
    expr::{has_effects, is_correlated, rewrite_rel},
    ir::{Node, Rel},
};

/// The relation with such functions beside what reads them.
pub(super) fn share_functions(mut rel: Rel) -> Rel {
    for input in rel.inputs_mut() {
        let inner = std::mem::replace(input, Rel::unit());
        *input = share_functions(inner);
    }
    let mut shared = Vec::new();
    match &mut rel.node {
        Node::Lateral { right, .. } => take_functions(right, &mut shared),
        Node::Apply { calls, .. } => calls.iter_mut().for_each(|call| take_functions(&mut call.rel, &mut shared)),
        _ => {}
    }
    if shared.is_empty() {
        return rel;
    }
    let columns = rel.columns.clone();
    Rel::new(Node::With { shared, body: Box::new(rel) }, columns)
}

fn take_functions(rel: &mut Rel, shared: &mut Vec<(usize, Rel)>) {
    if !is_function(rel) || is_correlated(rel) {
        rel.inputs_mut().into_iter().for_each(|input| take_functions(input, shared));
        return;
    }
    let mut effects = false;
    rewrite_rel(rel, 0, &mut |expr, _| effects |= has_effects(expr));
    if effects {
        let id = new_shared();
        let reader = Rel::shared(id, rel.columns.clone());
        shared.push((id, std::mem::replace(rel, reader)));
    }
}

/// Whether a relation has the rows of functions and of nothing else.
fn is_function(rel: &Rel) -> bool {
    match &rel.node {
        Node::ProjectSet { input, .. } => stands_alone(input),
        Node::Project { input, .. } => is_function(input),
        _ => false,
    }
}

fn stands_alone(rel: &Rel) -> bool {
    match &rel.node {
        Node::Unit => true,
        Node::Project { input, .. } | Node::ProjectSet { input, .. } => stands_alone(input),
        _ => false,
    }
}
