//! Which index has a table's rows in a wanted order.

use access::paths::{Key, column_of, keys};
use catalog::{IndexColumn, IndexDescriptor, key};
use plan::{Expr, SortKey, TableScan};

/// Whether the entries of an index that agree in its first `fixed` keys have their rows in an order, and if so, whether from the
/// last entry to the first; `None` if they do not.
pub(super) fn direction(scan: &TableScan, index: &IndexDescriptor, fixed: usize, order: &[SortKey]) -> Option<bool> {
    let table = &scan.table;
    let own: Vec<Key<'_>> = keys(scan, index).collect::<Option<_>>()?;
    let is_open = |wanted: &&SortKey| !own[..fixed].iter().any(|key| key.is(&key_of(&wanted.expr)));
    let mut wanted = order.iter().filter(is_open).peekable();
    let is_primary = index.id == key::PRIMARY_INDEX;
    // Equal entries of an index that is not unique lie in the order of the rows.
    let tail: &[IndexColumn] = if index.unique || is_primary { &[] } else { &table.primary().columns };
    let tail = tail.iter().map(|column| (column, table.position(column.column).map(Key::Column)));
    let mut reverse = None;
    for (column, own) in index.columns.iter().zip(own.iter().copied().map(Some)).skip(fixed).chain(tail) {
        let Some(next) = wanted.peek() else { break };
        if !own?.is(&key_of(&next.expr)) {
            return None;
        }
        let back = next.descending != column.descending;
        let nullable = table.column(column.column).is_none_or(|column| !column.not_null);
        let nulls_agree = (next.nulls_first != column.nulls_first) == back;
        if (nullable && !nulls_agree) || reverse.is_some_and(|reverse| reverse != back) {
            return None;
        }
        reverse = Some(back);
        wanted.next();
    }
    // No two rows agree in the whole primary key, whatever comes behind it.
    let distinct = is_primary && !table.has_hidden_row_id();
    (distinct || wanted.peek().is_none()).then(|| reverse.unwrap_or(false))
}

fn key_of(expr: &Expr) -> Key<'_> {
    column_of(expr).map_or(Key::Expression(expr), Key::Column)
}
