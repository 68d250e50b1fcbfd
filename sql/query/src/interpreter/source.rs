//! One table and the index that leads to its rows.

use std::sync::Arc;

use access::paths::{Access, SargablePredicates, Way};
use catalog::{TableDescriptor, key, row::RowDecoder};
use plan::{Expr, SortKey, TableScan};
use proto::SqlResult;

use super::order::direction;

/// What an order is worth to a query that needs only the first rows: as much as a bound, as it leads to few rows, too.
const ORDER_SCORE: usize = 5;

/// A table and the way to those of its rows that are wanted.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) table: Arc<TableDescriptor>,
    pub(super) access: Access,
    pub(super) ordered: Ordered,
    /// What of the condition the access does not answer, over the decoded columns.
    pub(super) residual: Option<Expr>,
    pub(super) decoder: RowDecoder,
}

/// How the rows of a span lie.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ordered {
    /// Any order will do, and this is that of the table.
    AsTable,
    /// In the wanted order.
    Forward,
    /// In the wanted order, from the last to the first.
    Backward,
    /// They have to be sorted.
    No,
}

/// In which order rows are wanted.
#[derive(Clone, Debug)]
pub(super) struct Wish {
    /// Keys over the table's row; `None` if there are others.
    pub(super) order: Option<Vec<SortKey>>,
    /// Only the first rows are needed.
    pub(super) first: bool,
}

impl Wish {
    /// All rows, in any order.
    pub(super) fn nothing() -> Self {
        Self { order: None, first: false }
    }
}

impl Source {
    /// The best way to few rows of a table, of which these columns are read; `None` if no index leads to them. Also answers how
    /// good the way is.
    pub(super) fn find(
        scan: &TableScan,
        condition: Option<&Expr>,
        columns: &[usize],
        wish: &Wish,
    ) -> SqlResult<Option<(usize, Self)>> {
        let facts = SargablePredicates::of(scan, condition);
        let Some((way, ordered)) = best(scan, &facts, wish) else { return Ok(None) };
        let mut residual = facts.rest(&way);
        let place = |column: usize| columns.iter().position(|known| *known == column).unwrap_or_default();
        residual.iter_mut().for_each(|expr| binder::remap_columns(expr, &place));
        let table = Arc::clone(&scan.table);
        let decoder = RowDecoder::new(&table, columns.iter().copied())?;
        Ok(Some((way.score, Self { table, access: way.access, ordered, residual, decoder })))
    }
}

/// The best way, and whether it has the rows in order.
fn best(scan: &TableScan, facts: &SargablePredicates<'_>, wish: &Wish) -> Option<(Way, Ordered)> {
    let mut best: Option<(Way, Ordered)> = None;
    for index in &scan.table.indexes {
        let narrowed = facts.way(scan, index);
        let whole = if wish.first && narrowed.is_none() { facts.whole(scan, index) } else { None };
        let Some(mut way) = narrowed.or(whole) else { continue };
        let ordered = match wish.order.as_deref() {
            Some([]) if index.id == key::PRIMARY_INDEX => Ordered::AsTable,
            Some([]) | None => Ordered::No,
            Some(order) => match direction(scan, index, way.access.fixed(), order) {
                Some(false) => Ordered::Forward,
                Some(true) => Ordered::Backward,
                None => Ordered::No,
            },
        };
        if ordered != Ordered::No && wish.first {
            way.score += ORDER_SCORE;
        }
        // All of an index leads to few rows only in its order.
        if way.score > 0 && best.as_ref().is_none_or(|(known, _)| way.score > known.score) {
            best = Some((way, ordered));
        }
    }
    best
}
