//! Which WITH queries are computed once and kept, and which take the place of their reference.
//!
//! A query that is read once takes the place of the reference; one that is not read is dropped; others are kept.
//! MATERIALIZED keeps all but VALUES, NOT MATERIALIZED does not keep unless that would evaluate volatile functions twice.

use std::collections::HashMap;

use plan::Expr;

use crate::{
    expr::{is_correlated, is_volatile, rewrite_rel},
    ir::{Node, Rel},
};

/// Bits of a shared number that carry MATERIALIZED and NOT MATERIALIZED.
const KEEP: usize = 1 << 62;
const INLINE: usize = 1 << 61;

/// Relations up to which NOT MATERIALIZED is followed: queries that each read the one before twice would double the plan each time.
const INLINED_NODES_MAX: usize = 2_000;

/// Adds what the statement said about materialization to the number of a WITH query.
pub(super) fn tag(id: usize, materialized: Option<bool>) -> usize {
    match materialized {
        Some(true) => id | KEEP,
        Some(false) => id | INLINE,
        None => id,
    }
}

/// Whether the statement said MATERIALIZED.
pub(crate) fn is_materialized(id: usize) -> bool {
    id & KEEP != 0
}

/// How often and where a WITH query is read.
#[derive(Clone, Copy, Default)]
struct Uses {
    count: usize,
    /// Inside of something that runs many times.
    repeated: bool,
}

/// Inlines and drops WITH queries.
pub(super) fn simplify(mut rel: Rel) -> Rel {
    simplify_in_place(&mut rel);
    rel
}

fn simplify_in_place(rel: &mut Rel) {
    for input in rel.inputs_mut() {
        simplify_in_place(input);
    }
    if let Node::Apply { calls, .. } = &mut rel.node {
        calls.iter_mut().for_each(|call| simplify_in_place(&mut call.rel));
    }
    let Node::With { shared, body } = &mut rel.node else { return };
    let mut kept: Vec<(usize, Rel)> = Vec::new();
    // From the last to the first: an inlined query may read earlier ones.
    while let Some((id, definition)) = shared.pop() {
        // This loop is quadratic. Whoever plans on finds that the statement is cancelled.
        if types::interrupt::check_now().is_err() {
            kept.push((id, definition));
            continue;
        }
        let mut uses = HashMap::new();
        count(body, false, &mut uses);
        kept.iter_mut().for_each(|(_, later)| count(later, false, &mut uses));
        let uses = uses.get(&id).copied().unwrap_or_default();
        if uses.count == 0 {
            continue;
        }
        let mut definition = definition;
        let once = uses.count == 1 && !uses.repeated && (!is_materialized(id) || is_constant_rows(&definition));
        let asked = id & INLINE != 0
            && uses.count * nodes(body).max(nodes(&definition)) <= INLINED_NODES_MAX
            && !has_volatile(&mut definition);
        if (once || asked) && !is_correlated(&mut definition) {
            if has_volatile(&mut definition) {
                // It is computed for all of its rows, whatever its reader wants.
                definition = definition.limit_all();
            }
            inline(body, id, &definition);
            kept.iter_mut().for_each(|(_, later)| inline(later, id, &definition));
        } else {
            kept.push((id, definition));
        }
    }
    kept.reverse();
    if kept.is_empty() {
        let body = std::mem::replace(&mut **body, Rel::unit());
        *rel = body;
    } else {
        *shared = kept;
    }
}

fn nodes(rel: &Rel) -> usize {
    let calls = if let Node::Apply { calls, .. } = &rel.node { calls.as_slice() } else { &[] };
    1 + rel.inputs().into_iter().chain(calls.iter().map(|call| &call.rel)).map(nodes).sum::<usize>()
}

fn has_volatile(rel: &mut Rel) -> bool {
    let mut found = false;
    rewrite_rel(rel, 0, &mut |expr, _| found |= is_volatile(expr));
    found
}

/// Whether nothing is computed for a relation's rows, as for those that a locking read has found.
fn is_constant_rows(rel: &Rel) -> bool {
    matches!(&rel.node, Node::Values(rows) if rows.iter().flatten().all(|value| matches!(value, Expr::Constant { .. })))
}

/// Takes the relation to change only to share the walk for outer columns.
fn count(rel: &mut Rel, repeated: bool, uses: &mut HashMap<usize, Uses>) {
    match &mut rel.node {
        Node::Shared(id, _) => {
            let entry = uses.entry(*id).or_default();
            entry.count += 1;
            entry.repeated |= repeated;
        }
        Node::Apply { input, calls } => {
            count(input, repeated, uses);
            for call in calls {
                // A subquery that looks at no outer row runs once.
                let repeated = repeated || is_correlated(&mut call.rel);
                count(&mut call.rel, repeated, uses);
            }
        }
        Node::Lateral { left, right, .. } => {
            count(left, repeated, uses);
            count(right, true, uses);
        }
        Node::Recursive { first, step, .. } => {
            count(first, repeated, uses);
            count(step, true, uses);
        }
        _ => rel.inputs_mut().into_iter().for_each(|input| count(input, repeated, uses)),
    }
}

fn inline(rel: &mut Rel, id: usize, definition: &Rel) {
    if matches!(rel.node, Node::Shared(shared, _) if shared == id) {
        *rel = definition.clone();
        return;
    }
    for input in rel.inputs_mut() {
        inline(input, id, definition);
    }
    if let Node::Apply { calls, .. } = &mut rel.node {
        calls.iter_mut().for_each(|call| inline(&mut call.rel, id, definition));
    }
}
