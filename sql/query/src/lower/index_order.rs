//! Sorts that an index makes needless, where only the first rows are read.

use optimizer::{
    expr::substitute,
    ir::{Node, Rel, Scan},
    optimize::estimate,
};
use plan::{Expr, SortKey};
use proto::{SqlResult, TxnId};

use super::{Lower, Lowered};
use crate::scan::paths_of;

impl Lower<'_> {
    /// A query whose reader may stop after about `wanted` rows, if it is sorted by an index.
    pub(super) fn lazily(&self, rel: &Rel, wanted: usize) -> SqlResult<Option<Lowered>> {
        match &rel.node {
            Node::Sort { input, keys } => self.in_index_order(input, keys, wanted),
            Node::Project { input, exprs } => {
                self.lazily(input, wanted)?.map(|lowered| self.project_plan(lowered, rel, exprs)).transpose()
            }
            _ => Ok(None),
        }
    }

    /// Filtered and projected rows of one table in an order, if an index gives the first `wanted` ones cheaper than a sort.
    pub(super) fn in_index_order(&self, rel: &Rel, keys: &[SortKey], wanted: usize) -> SqlResult<Option<Lowered>> {
        match &rel.node {
            Node::Project { input, exprs } => {
                let mut keys = keys.to_vec();
                keys.iter_mut().for_each(|key| substitute(&mut key.expr, exprs));
                let lowered = self.in_index_order(input, &keys, wanted)?;
                lowered.map(|lowered| self.project_plan(lowered, rel, exprs)).transpose()
            }
            Node::Filter { input, conditions } => {
                let lowered = match &input.node {
                    Node::Scan(scan) => {
                        self.ordered_scan((input, scan), conditions, keys, (wanted, estimate::rows(rel)))?
                    }
                    _ => self.in_index_order(input, keys, wanted)?,
                };
                lowered.map(|lowered| self.filtered(lowered, input, conditions)).transpose()
            }
            Node::Scan(scan) => self.ordered_scan((rel, scan), &[], keys, (wanted, estimate::rows(rel))),
            _ => Ok(None),
        }
    }

    /// `matching` rows are expected to satisfy the conditions, which the caller applies.
    fn ordered_scan(
        &self,
        (rel, scan): (&Rel, &Scan),
        conditions: &[Expr],
        keys: &[SortKey],
        (wanted, matching): (usize, f64),
    ) -> SqlResult<Option<Lowered>> {
        // A transaction that has flushed writes may flush more meanwhile, which a scan that reads on demand would see.
        if scan.members.is_some() || self.statement.view.txn != TxnId::default() {
            return Ok(None);
        }
        let (paths, context) = (paths_of(scan, conditions, keys), self.context());
        if paths.sorted_keys() < keys.len() {
            return Ok(None);
        }
        // What cannot be computed ahead is left to the rows.
        let (Ok((_, unordered)), Ok(Some(ordered))) =
            (paths.cheapest(&context), paths.ordered_cost(wanted, matching, &context))
        else {
            return Ok(None);
        };
        let Some(path) = paths.ordered(&context)? else { return Ok(None) };
        // An index that answers every condition reads no more rows in order than in any order, whatever the estimates say. Without
        // statistics they say nothing, and one that answers some condition was probably made for the query.
        let is_exact = (0..conditions.len()).all(|at| path.answered.has(at));
        let is_analyzed = scan.table.statistics.as_ref().is_some_and(|known| !known.columns.is_empty());
        let is_narrowed =
            path.narrowed > 0 || scan.table.index(path.index).is_some_and(|index| index.predicate.is_some());
        let is_sure =
            (is_exact || (is_narrowed && !is_analyzed)) && path.spans.len() == 1 && wanted <= crate::scan::ENTRIES;
        if ordered >= unordered && !is_sure {
            return Ok(None);
        }
        self.index_scan(rel, scan, path, wanted).map(Some)
    }
}
