//! Keeps the tree of a query within what the optimizer and the operators can recurse over.
//!
//! The binder bounds each query and expression by itself. Here they are put together: WITH queries that read each other become one
//! deep plan, and merging projections puts expressions into each other.

use std::collections::HashMap;

use plan::{
    Expr,
    limits::{DEPTH_MAX, too_deep},
    walk::any,
};
use sql_error::SqlResult;

use crate::{
    ir::{Node, Rel},
    optimize::DECORRELATED_MAX,
};

/// Levels of a plan: those of the longest chain of set operations, and some for what stands in and around it.
const HEIGHT_MAX: usize = DEPTH_MAX + 1_000;

/// Nodes that an expression may have once those below it are put in the place of its columns.
const MERGED_NODES_MAX: usize = DEPTH_MAX;

/// Fails if a plan would be too deep.
pub(super) fn check_height(rel: &Rel) -> SqlResult<()> {
    if height(rel, &mut HashMap::new()) > HEIGHT_MAX { Err(too_deep()) } else { Ok(()) }
}

/// Levels of operators that a relation may become. `shared` has those of the WITH queries that were seen.
fn height(rel: &Rel, shared: &mut HashMap<usize, usize>) -> usize {
    let own = match &rel.node {
        Node::Shared(id, _) => return shared.get(id).copied().unwrap_or(1),
        Node::With { shared: queries, body } => {
            for (id, query) in queries {
                let of_query = height(query, shared);
                shared.insert(*id, of_query + 1);
            }
            return 1 + height(body, shared);
        }
        Node::Apply { calls, .. } => {
            let deepest = calls.iter().map(|call| height(&call.rel, shared)).max().unwrap_or(0);
            deepest + calls.len().min(DECORRELATED_MAX)
        }
        // Each may need a sort of its own.
        Node::Window { calls, .. } => 2 * calls.len(),
        _ => 1,
    };
    own + rel.inputs().into_iter().map(|input| height(input, shared)).max().unwrap_or(0)
}

/// Puts an optimization barrier below each projection that must not be merged with those below it: `a + a AS a` in forty nested
/// queries would become an expression of 2^40 nodes. Answers the nodes of each column after merging.
pub(super) fn bound_merging(rel: &mut Rel) -> Vec<usize> {
    let arity = rel.arity();
    let mut sizes = match &mut rel.node {
        Node::Project { input, exprs } => merged(input, exprs),
        Node::Aggregate(aggregate) => merged(&mut aggregate.input, &aggregate.groups),
        Node::SetOperation { left, right, .. } => {
            bound_merging(left).into_iter().zip(bound_merging(right)).map(|(left, right)| left.max(right)).collect()
        }
        Node::With { shared, body } => {
            shared.iter_mut().for_each(|(_, query)| drop(bound_merging(query)));
            bound_merging(body)
        }
        Node::Apply { input, calls } => {
            let of_calls = calls.iter_mut().map(|call| bound_merging(&mut call.rel).first().copied().unwrap_or(1));
            bound_merging(input).into_iter().chain(of_calls).collect()
        }
        _ => rel.inputs_mut().into_iter().flat_map(bound_merging).collect(),
    };
    sizes.resize(arity, 1);
    sizes
}

fn merged(input: &mut Rel, exprs: &[Expr]) -> Vec<usize> {
    let below = bound_merging(input);
    let sizes = |below: &[usize]| exprs.iter().map(|expr| size(expr, below)).collect::<Vec<_>>();
    let merged = sizes(&below);
    let grows = |(expr, nodes): (&Expr, &usize)| {
        *nodes > MERGED_NODES_MAX && !matches!(expr, Expr::Column { .. }) && *nodes > size(expr, &[])
    };
    if !exprs.iter().zip(&merged).any(grows) {
        return merged;
    }
    *input = std::mem::replace(input, Rel::unit()).limit_all();
    sizes(&[])
}

/// Nodes of an expression whose columns have so many.
fn size(expr: &Expr, columns: &[usize]) -> usize {
    let mut nodes = 0_usize;
    any(expr, &mut |node| {
        let own = if let Expr::Column { index, .. } = node { columns.get(*index).copied() } else { None };
        nodes = nodes.saturating_add(own.unwrap_or(1));
        false
    });
    nodes
}
