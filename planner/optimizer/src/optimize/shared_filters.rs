//! A kept WITH query computes only the rows that some reader wants.
//!
//! Where every reader has a condition on a column, their disjunction goes into the query. The readers keep their own. MATERIALIZED
//! is a fence, as in PostgreSQL.

use std::collections::BTreeSet;

use plan::Expr;

use super::{Folding, decorrelate::has_volatile, pushdown, reduce};
use crate::{
    convert::is_materialized,
    expr::{calls_routine, columns_of, conjunction, has_outer},
    fallible::may_fail,
    ir::{Node, Rel},
};

/// WITH queries of one clause up to which this is done: each has all others searched for its readers.
const SHARED_MAX: usize = 64;

/// For a relation whose conditions were pushed down.
pub(super) fn rewrite(folding: &Folding<'_>, rel: &mut Rel) {
    if let Node::With { shared, body } = &mut rel.node
        && shared.len() <= SHARED_MAX
    {
        // The last first, since its new conditions may reach those that it reads.
        for at in (0..shared.len()).rev() {
            let (earlier, later) = shared.split_at_mut(at + 1);
            let ((id, query), mut readers) = (&mut earlier[at], Vec::new());
            for reader in later.iter_mut().map(|(_, rel)| rel).chain([&mut **body]) {
                find_readers(*id, reader, &mut readers);
            }
            let mut wanted = wanted(readers);
            // A column that can fail is computed only for the query's own rows.
            wanted.retain(|condition| !pushdown::leaks(condition, query));
            if !wanted.is_empty() && !is_materialized(*id) && !has_volatile(query) && !is_recursive(query) {
                *query = pushdown::push(folding, std::mem::replace(query, Rel::unit()), wanted);
            }
        }
    }
    match &mut rel.node {
        // The other input is optimized when it runs.
        Node::Lateral { left: input, .. } | Node::Recursive { first: input, .. } => rewrite(folding, input),
        _ => rel.inputs_mut().into_iter().for_each(|input| rewrite(folding, input)),
    }
}

/// Adds each reader's conditions that any row may be tested with.
fn find_readers(id: usize, rel: &mut Rel, readers: &mut Vec<Vec<Expr>>) {
    let is_harmless = |it: &&Expr| !has_outer(it) && !may_fail(it) && !calls_routine(it);
    match &rel.node {
        Node::Shared(read, _) if *read == id => readers.push(Vec::new()),
        Node::Filter { input, conditions } if matches!(input.node, Node::Shared(read, _) if read == id) => {
            readers.push(conditions.iter().filter(is_harmless).cloned().collect());
        }
        _ => rel.children_mut().into_iter().for_each(|child| find_readers(id, child, readers)),
    }
}

/// Conditions on single columns that hold for the rows of all readers.
fn wanted(readers: Vec<Vec<Expr>>) -> Vec<Expr> {
    let columns: BTreeSet<usize> = readers.first().into_iter().flatten().flat_map(columns_of).collect();
    let any_reader = Expr::Or(readers.into_iter().map(conjunction).collect());
    let of_column = |column| {
        let Expr::Or(mut arms) = reduce::implied(&any_reader, &BTreeSet::from([column]))? else { return None };
        let mut seen = BTreeSet::new();
        arms.retain(|arm| seen.insert(format!("{arm:?}")));
        Some(Expr::Or(arms))
    };
    columns.into_iter().filter_map(of_column).collect()
}

/// Its readers may end an endless recursion by a LIMIT.
fn is_recursive(rel: &Rel) -> bool {
    matches!(rel.node, Node::Recursive { .. }) || rel.inputs().into_iter().any(is_recursive)
}
