//! Filters, projections and limits that call volatile functions, above a relation whose own LIMIT bounds its rows.
//!
//! The interpreter may compute a relation several times or give up, which a volatile call must not notice. So these steps run once
//! their whole input is there, for one row after the other, and stop at their limit.

use access::eval;
use catalog::Volatility;
use optimizer::{
    expr::is_fence,
    ir::{Column, Node, Rel},
};
use plan::{Expr, walk::any};
use sql_error::SqlResult;
use types::Datum;

use crate::{
    explain::{Note, deparse_all},
    lower::row_count,
};

#[derive(Debug)]
enum Stage {
    Filter(Vec<Expr>, Vec<Column>),
    Project(Vec<Expr>),
    Limit { limit: Option<Expr>, offset: Option<Expr> },
}

/// The stages in the order in which a row passes them. Most queries have none.
#[derive(Debug, Default)]
pub(super) struct VolatileTail(Vec<Stage>);

/// What a limit still skips and lets through.
struct Window {
    skips: usize,
    takes: usize,
}

impl VolatileTail {
    /// Takes the tail off a relation. `None` if it has one that cannot run here.
    pub(super) fn split(rel: Rel) -> Option<(Self, Rel)> {
        let Some(depth) = volatile_depth(&rel) else { return Some((Self::default(), rel)) };
        let mut stages = Vec::new();
        let input = peel(rel, depth, &mut stages)?;
        stages.reverse();
        let tail = Self(stages);
        let is_foreign = |expr: &Expr| {
            any(expr, &mut |node| match node {
                Expr::Call { function, .. } => is_fence(node) || std::ptr::eq(*function, functions::row_is_sampled()),
                Expr::IsNull { input, .. } => matches!(**input, Expr::Row(_)),
                Expr::Routine(_) | Expr::Subquery { .. } | Expr::Default => true,
                _ => false,
            })
        };
        let runs_here = is_limited(&input, &[]) && !tail.exprs().any(is_foreign);
        runs_here.then_some((tail, input))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn exprs(&self) -> impl Iterator<Item = &Expr> {
        self.0.iter().flat_map(|stage| match stage {
            Stage::Filter(exprs, _) | Stage::Project(exprs) => exprs.iter().collect::<Vec<_>>(),
            Stage::Limit { limit, offset } => limit.iter().chain(offset).collect(),
        })
    }

    pub(super) fn run(&self, input: Vec<Vec<Datum>>, context: &eval::Context<'_>) -> SqlResult<Vec<Vec<Datum>>> {
        if self.is_empty() {
            return Ok(input);
        }
        let mut windows = self.0.iter().map(|stage| stage.window(context)).collect::<SqlResult<Vec<_>>>()?;
        let mut rows = Vec::new();
        for row in input {
            if windows.iter().any(|window| window.takes == 0) {
                break;
            }
            types::interrupt::check()?;
            rows.extend(self.pass(row, &mut windows, context)?);
        }
        Ok(rows)
    }

    fn pass(
        &self,
        mut row: Vec<Datum>,
        windows: &mut [Window],
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        for (stage, window) in self.0.iter().zip(windows) {
            match stage {
                Stage::Filter(conditions, _) => {
                    for condition in conditions {
                        if !context.condition(condition, &row)? {
                            return Ok(None);
                        }
                    }
                }
                Stage::Project(exprs) => {
                    row = exprs.iter().map(|expr| context.value(expr, &row)).collect::<SqlResult<_>>()?;
                }
                Stage::Limit { .. } if window.skips > 0 => {
                    window.skips -= 1;
                    return Ok(None);
                }
                Stage::Limit { .. } => window.takes -= 1,
            }
        }
        Ok(Some(row))
    }

    /// For EXPLAIN, above the note of its input.
    pub(super) fn note(&self, input: Note) -> Note {
        self.0.iter().fold(input, |input, stage| match stage {
            Stage::Filter(conditions, columns) => {
                let filter = format!("Filter: {}", deparse_all(conditions, columns));
                Note::titled("Subquery Scan").detail(filter).with_child(input)
            }
            Stage::Project(_) => input,
            Stage::Limit { .. } => Note::titled("Limit").with_child(input),
        })
    }
}

impl Stage {
    fn window(&self, context: &eval::Context<'_>) -> SqlResult<Window> {
        let Self::Limit { limit, offset } = self else { return Ok(Window { skips: 0, takes: usize::MAX }) };
        let count = |expr: &Option<Expr>, is_offset| match expr {
            Some(expr) => row_count(&context.value(expr, &[])?, is_offset),
            None => Ok(None),
        };
        Ok(Window { skips: count(offset, true)?.unwrap_or(0), takes: count(limit, false)?.unwrap_or(usize::MAX) })
    }
}

fn is_volatile(expr: &Expr) -> bool {
    any(expr, &mut |node| {
        matches!(node, Expr::Call { function, .. } if function.volatility == Volatility::Volatile) && !is_fence(node)
    })
}

/// How many nodes from the top make up the tail; `None` if there is none.
fn volatile_depth(rel: &Rel) -> Option<usize> {
    let (input, exprs) = match &rel.node {
        Node::Filter { input, conditions: exprs } | Node::Project { input, exprs } => (input, &exprs[..]),
        Node::Limit { input, ties: None, .. } | Node::With { body: input, .. } => (input, &[][..]),
        _ => return None,
    };
    volatile_depth(input).map(|below| below + 1).or_else(|| exprs.iter().any(is_volatile).then_some(1))
}

/// The relation below so many nodes, which go to `stages`. WITH queries stay with it, since no stage reads them.
fn peel(rel: Rel, depth: usize, stages: &mut Vec<Stage>) -> Option<Rel> {
    let Some(below) = depth.checked_sub(1) else { return Some(rel) };
    let (stage, input) = match rel.node {
        Node::With { shared, body } => {
            let body = peel(*body, below, stages)?;
            let columns = body.columns.clone();
            return Some(Rel::new(Node::With { shared, body: Box::new(body) }, columns));
        }
        Node::Filter { input, mut conditions } => {
            // A function with effects is called only for rows that the other conditions keep.
            conditions.sort_by_key(is_volatile);
            (Stage::Filter(conditions, rel.columns), input)
        }
        Node::Project { input, exprs } => (Stage::Project(exprs), input),
        Node::Limit { input, limit, offset, .. } => (Stage::Limit { limit, offset }, input),
        _ => return None,
    };
    stages.push(stage);
    peel(*input, below, stages)
}

/// Whether a relation ends with a LIMIT. Without one, the vectorized path may read far less before the tail stops.
fn is_limited(rel: &Rel, shared: &[(usize, Rel)]) -> bool {
    match &rel.node {
        Node::Limit { limit, .. } => limit.is_some(),
        Node::Project { input, .. } => is_limited(input, shared),
        Node::With { shared, body } => is_limited(body, shared),
        Node::Shared(id, _) => shared.iter().any(|(known, rel)| known == id && is_limited(rel, &[])),
        _ => false,
    }
}
