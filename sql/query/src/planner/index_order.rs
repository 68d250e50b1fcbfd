//! Sorts that an index makes needless, where only the first rows are read.

use std::sync::Arc;

use access::{eval, paths::Path};
use datafusion::logical_expr::LogicalPlan;
use optimizer::{
    expr::{columns_of, is_volatile, remap, substitute},
    ir::{Join, Node, Rel, Scan},
};
use plan::{Expr, SortKey};
use sql_error::SqlResult;

use super::{extension::Kind, logical::Logical, lookup::lookup_spec};
use crate::{
    operators::LookupSpec,
    scan::{ENTRIES, paths_of},
};

/// An ordered side is joined by lookups only if the join keeps at least this share of its rows.
const JOINED_SHARE_MIN: f64 = 0.1;

/// How much of a relation is likely to be read.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    pub(super) rows: usize,
    /// Whether an order is followed through joins. Under a plain LIMIT it is not: the row interpreter has tried that and given up.
    pub(super) through_joins: bool,
}

impl<'a> Logical<'a> {
    /// A relation of which only the first rows may be read.
    pub(super) fn first_rows(&mut self, rel: &'a Rel, wanted: Wanted) -> SqlResult<LogicalPlan> {
        let rel = rel.fenced().unwrap_or(rel);
        match &rel.node {
            Node::Project { input, exprs } => {
                let plan = self.first_rows(input, wanted)?;
                self.project(plan, input, exprs, rel)
            }
            Node::Sort { input, keys } => self.in_index_order(input, keys, wanted)?.map_or_else(|| self.rel(rel), Ok),
            _ => self.rel(rel),
        }
    }

    /// A relation in an order, if an index gives the wanted rows cheaper than a sort.
    fn in_index_order(&mut self, rel: &'a Rel, keys: &[SortKey], wanted: Wanted) -> SqlResult<Option<LogicalPlan>> {
        match &rel.node {
            Node::Project { input, exprs } => {
                let mut keys = keys.to_vec();
                keys.iter_mut().for_each(|key| substitute(&mut key.expr, exprs));
                let plan = self.in_index_order(input, &keys, wanted)?;
                plan.map(|plan| self.project(plan, input, exprs, rel)).transpose()
            }
            Node::Filter { input, conditions } => {
                let plan = match &input.node {
                    Node::Scan(scan) => self.ordered_scan((input, scan), conditions, keys, (wanted, rel))?,
                    _ => self.in_index_order(input, keys, wanted)?,
                };
                plan.map(|plan| self.filter(plan, conditions, rel)).transpose()
            }
            Node::Scan(scan) => self.ordered_scan((rel, scan), &[], keys, (wanted, rel)),
            Node::Join { kind, left, right, on } if wanted.through_joins => {
                self.ordered_join(rel, (*kind, left, right, on), keys, wanted)
            }
            _ => Ok(None),
        }
    }

    /// `matching` are the rows that satisfy the conditions, which the caller applies.
    fn ordered_scan(
        &mut self,
        (rel, scan): (&Rel, &Scan),
        conditions: &[Expr],
        keys: &[SortKey],
        (wanted, matching): (Wanted, &'a Rel),
    ) -> SqlResult<Option<LogicalPlan>> {
        if scan.members.is_some() {
            return Ok(None);
        }
        let rows = (wanted.rows, self.estimator.rows(matching));
        let path = ordered_path(scan, conditions, keys, rows, &self.lower.context())?;
        path.map(|path| self.scan(rel, scan, Some((path, wanted.rows)))).transpose()
    }

    /// Reads the side that the keys belong to in their order, and looks the other one up for a batch of its rows at a time.
    fn ordered_join(
        &mut self,
        rel: &'a Rel,
        (kind, left, right, on): (Join, &'a Rel, &'a Rel, &[Expr]),
        keys: &[SortKey],
        wanted: Wanted,
    ) -> SqlResult<Option<LogicalPlan>> {
        let width = left.arity();
        let all_in = |is_left| keys.iter().all(|key| columns_of(&key.expr).iter().all(|at| (*at < width) == is_left));
        let kept_left = match kind {
            Join::Inner | Join::Left | Join::Semi | Join::Anti if all_in(true) => true,
            Join::Inner if all_in(false) => false,
            _ => return Ok(None),
        };
        let kept = if kept_left { left } else { right };
        let share = (self.estimator.rows(rel) / self.estimator.rows(kept).max(1.0)).min(1.0);
        if share < JOINED_SHARE_MIN || keys.iter().any(|key| is_volatile(&key.expr)) {
            return Ok(None);
        }
        let Some(spec) = lookup_spec(kind, (left, right), on, kept_left, &self.lower.context()) else {
            return Ok(None);
        };
        let mut own_keys = keys.to_vec();
        if !kept_left {
            own_keys.iter_mut().for_each(|key| remap(&mut key.expr, &|at| at - width));
        }
        let wanted = Wanted { rows: (wanted.rows as f64 / share) as usize, ..wanted };
        let Some(plan) = self.in_index_order(kept, &own_keys, wanted)? else { return Ok(None) };
        let spec = LookupSpec { order: Some(keys.to_vec()), ..spec };
        self.extension(rel, Kind::Lookup(Arc::new(spec)), vec![plan]).map(Some)
    }
}

/// The path in an order, if it gives the `wanted` first of the `matching` rows cheaper than the cheapest path gives them all.
fn ordered_path(
    scan: &Scan,
    conditions: &[Expr],
    keys: &[SortKey],
    (wanted, matching): (usize, f64),
    context: &eval::Context<'_>,
) -> SqlResult<Option<Path>> {
    let paths = paths_of(scan, conditions, keys);
    if paths.sorted_keys() < keys.len() {
        return Ok(None);
    }
    // What cannot be computed ahead is left to the rows.
    let (Ok((_, unordered)), Ok(Some((path, ordered)))) =
        (paths.cheapest(context), paths.ordered_with_cost(wanted, matching, context))
    else {
        return Ok(None);
    };
    // An index that answers every condition reads no more rows in order than in any order, whatever the estimates say. Without
    // statistics they say nothing, and one that answers some condition was probably made for the query.
    let is_exact = (0..conditions.len()).all(|at| path.answered.has(at));
    let is_analyzed = scan.table.statistics.as_ref().is_some_and(|known| !known.columns.is_empty());
    let is_narrowed = path.narrowed > 0 || scan.table.index(path.index).is_some_and(|index| index.predicate.is_some());
    let is_sure = (is_exact || (is_narrowed && !is_analyzed)) && path.spans.len() == 1 && wanted <= ENTRIES;
    Ok((ordered < unordered || is_sure).then_some(path))
}
