//! From conditions on a prefix of an index's columns to spans of keys.

use std::ops::Bound;

use sql_error::{SqlError, SqlResult};
use types::{
    Datum, SqlType,
    ordered::{self, Fit, VALUE},
};

use super::{KeySpan, in_slot, index_prefixes, prefix_end, slot, slots_of, span_of};
use crate::{IndexColumn, IndexDescriptor, TableDescriptor};

/// Ascending and disjoint spans of the rows or entries whose first index columns equal `equal` (a NULL stands for IS NULL) and
/// whose next column lies within the bounds (those with NULL there are outside as soon as one side is bounded). None if
/// nothing can match; one for each slot of rows spread by hash unless every hash column has a value.
pub fn prefix_bounds(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    equal: &[Datum],
    lower: Bound<&Datum>,
    upper: Bound<&Datum>,
) -> SqlResult<Vec<KeySpan>> {
    let columns = typed_columns(table, index)?;
    if equal.len() > columns.len() {
        return Err(SqlError::internal("more conditions than index columns"));
    }
    if equal.iter().zip(&columns).any(|(value, (_, sql_type))| ordered::fit(*sql_type, value) != Fit::Within) {
        return Ok(Vec::new());
    }
    let prefixes = match known_slot(table, index, equal)? {
        Some(prefix) => vec![prefix],
        None => index_prefixes(table, index.id),
    };
    let mut spans = Vec::with_capacity(prefixes.len());
    for mut prefix in prefixes {
        for (value, (column, sql_type)) in equal.iter().zip(&columns) {
            super::write_column(column, *sql_type, value, &mut prefix)?;
        }
        let span = match columns.get(equal.len()) {
            Some((column, sql_type)) => range_span(&prefix, column, *sql_type, lower, upper)?,
            None => Some(span_of(prefix)),
        };
        spans.extend(span.filter(|(start, end)| end.is_empty() || start < end));
    }
    Ok(spans)
}

fn typed_columns<'a>(
    table: &TableDescriptor,
    index: &'a IndexDescriptor,
) -> SqlResult<Vec<(&'a IndexColumn, SqlType)>> {
    let typed = |column: &'a IndexColumn| {
        let sql_type = column.sql_type(table).ok_or_else(|| SqlError::internal("key column is missing"))?;
        Ok((column, sql_type))
    };
    index.columns.iter().map(typed).collect()
}

/// What keys begin with in the one slot that rows can be in, if every hash column is among those with a known value.
fn known_slot(table: &TableDescriptor, index: &IndexDescriptor, equal: &[Datum]) -> SqlResult<Option<Vec<u8>>> {
    let Some((group, columns)) = slots_of(table, index).filter(|(_, columns)| !columns.is_empty()) else {
        return Ok(None);
    };
    let mut bytes = Vec::with_capacity(32);
    for id in columns {
        let at = index.columns.iter().position(|column| column.column == *id);
        let (Some(value), Some(column)) = (at.and_then(|at| equal.get(at)), table.column(*id)) else { return Ok(None) };
        super::write_hashed(table, column, value, &mut bytes)?;
    }
    Ok(Some(in_slot(table.storage_id, index.id, group, slot(&bytes, group))))
}

/// One end of a range in key order, with what an integer outside the column's type means there.
enum Edge {
    /// Not bounded by a value.
    Open,
    /// The bound's key, and whether keys that start with it are inside.
    At(Vec<u8>, bool),
    /// No value satisfies it.
    Never,
}

fn range_span(
    prefix: &[u8],
    column: &IndexColumn,
    sql_type: SqlType,
    lower: Bound<&Datum>,
    upper: Bound<&Datum>,
) -> SqlResult<Option<KeySpan>> {
    if matches!((lower, upper), (Bound::Unbounded, Bound::Unbounded)) {
        return Ok(Some((prefix.to_vec(), prefix_end(prefix))));
    }
    let mut low = edge(prefix, column, sql_type, lower, Fit::Above)?;
    let mut high = edge(prefix, column, sql_type, upper, Fit::Below)?;
    if column.descending {
        std::mem::swap(&mut low, &mut high);
    }
    let mut values = prefix.to_vec();
    values.push(VALUE);
    let start = match low {
        Edge::Open => values.clone(),
        Edge::At(key, inside) => {
            if inside {
                key
            } else {
                prefix_end(&key)
            }
        }
        Edge::Never => return Ok(None),
    };
    let end = match high {
        Edge::Open => prefix_end(&values),
        Edge::At(key, inside) => {
            if inside {
                prefix_end(&key)
            } else {
                key
            }
        }
        Edge::Never => return Ok(None),
    };
    Ok(Some((start, end)))
}

/// `never` is the side on which a bound outside the type's range excludes every value.
fn edge(prefix: &[u8], column: &IndexColumn, sql_type: SqlType, bound: Bound<&Datum>, never: Fit) -> SqlResult<Edge> {
    let (value, inside) = match bound {
        Bound::Unbounded => return Ok(Edge::Open),
        Bound::Included(value) => (value, true),
        Bound::Excluded(value) => (value, false),
    };
    if value.is_null() {
        return Ok(Edge::Never);
    }
    match ordered::fit(sql_type, value) {
        Fit::Within => {}
        outside if outside == never => return Ok(Edge::Never),
        _ => return Ok(Edge::Open),
    }
    let mut key = prefix.to_vec();
    super::write_column(column, sql_type, value, &mut key)?;
    Ok(Edge::At(key, inside))
}
