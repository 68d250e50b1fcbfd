//! What a query does with the rows of its FROM, one step after the other.

use plan::{AggregateCall, Expr, Relation, SortKey};

/// A step. Its expressions are over the rows of the step before.
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// Keeps rows for which the condition is true.
    Filter(Expr),
    /// Computes columns.
    Project(Vec<Expr>),
    /// Groups and aggregates.
    Group(Vec<Expr>, Vec<AggregateCall>),
    /// ORDER BY.
    Sort(Vec<SortKey>),
    /// LIMIT and OFFSET.
    Limit(Option<Expr>, Option<Expr>),
}

impl Step {
    /// The steps above the FROM of a query, the first one first, and that FROM with its WHERE; `None` if there is anything else.
    pub(super) fn all_of(mut relation: &Relation) -> Option<(Vec<Self>, &Relation)> {
        let mut steps = Vec::new();
        loop {
            let step;
            (step, relation) = match relation {
                Relation::Project { input, exprs, .. } => (Self::Project(exprs.clone()), &**input),
                Relation::Sort { input, keys } => (Self::Sort(keys.clone()), &**input),
                Relation::Limit { input, limit, offset, with_ties: None } => {
                    (Self::Limit(limit.clone(), offset.clone()), &**input)
                }
                Relation::Aggregate { input, group_by, grouping_sets, aggregates, groupings, .. } => {
                    let is_simple = |call: &AggregateCall| !call.distinct && call.order_by.is_empty();
                    if grouping_sets.len() != 1 || !groupings.is_empty() || !aggregates.iter().all(is_simple) {
                        return None;
                    }
                    (Self::Group(group_by.clone(), aggregates.clone()), &**input)
                }
                // HAVING
                Relation::Filter { input, condition } if matches!(**input, Relation::Aggregate { .. }) => {
                    (Self::Filter(condition.clone()), &**input)
                }
                Relation::Filter { .. } | Relation::Scan(_) | Relation::Join { .. } => break,
                _ => return None,
            };
            steps.push(step);
        }
        steps.reverse();
        // Only what computes columns says which ones are read.
        matches!(steps.first(), Some(Self::Project(_) | Self::Group(..))).then_some((steps, relation))
    }

    /// Its expressions.
    pub(super) fn exprs(&self) -> Vec<&Expr> {
        match self {
            Self::Filter(condition) => vec![condition],
            Self::Project(exprs) => exprs.iter().collect(),
            Self::Group(keys, calls) => {
                keys.iter().chain(calls.iter().flat_map(|call| call.args.iter().chain(&call.filter))).collect()
            }
            Self::Sort(keys) => keys.iter().map(|key| &key.expr).collect(),
            Self::Limit(limit, offset) => limit.iter().chain(offset).collect(),
        }
    }

    /// The same, to change.
    pub(super) fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        match self {
            Self::Filter(condition) => vec![condition],
            Self::Project(exprs) => exprs.iter_mut().collect(),
            Self::Group(keys, calls) => {
                let of_calls = calls.iter_mut().flat_map(|call| call.args.iter_mut().chain(&mut call.filter));
                keys.iter_mut().chain(of_calls).collect()
            }
            Self::Sort(keys) => keys.iter_mut().map(|key| &mut key.expr).collect(),
            Self::Limit(limit, offset) => limit.iter_mut().chain(offset).collect(),
        }
    }
}
