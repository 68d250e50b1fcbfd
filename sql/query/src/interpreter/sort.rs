//! Orders of rows at hand.

use std::cmp::Ordering;

use access::eval;
use plan::SortKey;
use sql_error::SqlResult;
use types::{Datum, compare::compare};

use super::{
    budget::Attempt,
    frames::{Frame, Row, Rows},
    run::Run,
};

/// Rows in an order. Where the keys say nothing, they stay as they are.
pub(super) fn sorted(mut rows: Vec<Row>, keys: &[SortKey], context: &eval::Context<'_>) -> SqlResult<Vec<Row>> {
    let mut values = Vec::with_capacity(rows.len() * keys.len());
    for row in &rows {
        for key in keys {
            values.push(context.value(&key.expr, row)?);
        }
    }
    let (mut order, of): (Vec<usize>, _) = ((0..rows.len()).collect(), |at: usize| &values[at * keys.len()..]);
    order.sort_by(|a, b| compare_by(keys, of(*a), of(*b)));
    Ok(order.into_iter().map(|at| std::mem::take(&mut rows[at])).collect())
}

fn key_of(row: &[Datum], keys: &[SortKey], context: &eval::Context<'_>) -> SqlResult<Vec<Datum>> {
    keys.iter().map(|key| context.value(&key.expr, row)).collect()
}

/// The order of two rows of sort keys' values.
pub(super) fn compare_by(keys: &[SortKey], a: &[Datum], b: &[Datum]) -> Ordering {
    let by = |(key, (a, b)): (&SortKey, (&Datum, &Datum))| match (a.is_null(), b.is_null()) {
        (true, true) => Ordering::Equal,
        (true, false) if key.nulls_first => Ordering::Less,
        (true, false) => Ordering::Greater,
        (false, true) if key.nulls_first => Ordering::Greater,
        (false, true) => Ordering::Less,
        (false, false) if key.descending => compare(b, a),
        (false, false) => compare(a, b),
    };
    keys.iter().zip(a.iter().zip(b)).map(by).find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

/// Whether two rows agree in some keys.
pub(super) fn are_peers(a: &[Datum], b: &[Datum], keys: &[SortKey], context: &eval::Context<'_>) -> SqlResult<bool> {
    Ok(compare_by(keys, &key_of(a, keys, context)?, &key_of(b, keys, context)?).is_eq())
}

/// Of the first rows of a sorted input, those whose peers are all there: the last row may have more.
pub(super) fn with_all_peers(input: Rows, keys: &[SortKey], context: &eval::Context<'_>) -> SqlResult<Vec<Row>> {
    let Rows { mut rows, ended } = input;
    let Some(last) = rows.last().filter(|_| !ended) else { return Ok(rows) };
    let last = key_of(last, keys, context)?;
    drop_from_end(&mut rows, keys, context, |key| compare_by(keys, key, &last).is_eq())?;
    Ok(rows)
}

fn drop_from_end(
    rows: &mut Vec<Row>,
    keys: &[SortKey],
    context: &eval::Context<'_>,
    is_dropped: impl Fn(&[Datum]) -> bool,
) -> SqlResult<()> {
    while let Some(row) = rows.last()
        && is_dropped(&key_of(row, keys, context)?)
    {
        rows.pop();
    }
    Ok(())
}

impl Run<'_> {
    /// The first rows of several inputs that are sorted by some keys, as far as no row that is still to come can lie before them.
    /// Without keys, one input comes after the other.
    pub(super) fn merged(self, mut parts: Vec<Rows>, keys: &[SortKey], frame: &Frame) -> Attempt<Rows> {
        let (context, first_open) = (self.context(frame), parts.iter().position(|part| !part.ended));
        let ended = first_open.is_none();
        if keys.is_empty() {
            parts.truncate(first_open.map_or(parts.len(), |at| at + 1));
            return Ok(Rows { rows: parts.into_iter().flat_map(|part| part.rows).collect(), ended });
        }
        let mut horizons = Vec::new();
        for part in parts.iter().filter(|part| !part.ended) {
            let Some(last) = part.rows.last() else { return Ok(Rows { rows: Vec::new(), ended }) };
            horizons.push(key_of(last, keys, &context)?);
        }
        let mut rows = sorted(parts.into_iter().flat_map(|part| part.rows).collect(), keys, &context)?;
        if let Some(horizon) = horizons.into_iter().min_by(|a, b| compare_by(keys, a, b)) {
            drop_from_end(&mut rows, keys, &context, |key| compare_by(keys, key, &horizon).is_gt())?;
        }
        Ok(Rows { rows, ended })
    }
}
