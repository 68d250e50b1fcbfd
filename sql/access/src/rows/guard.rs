//! Whether a row may be in a partition.

use plan::{Expr, Guard};
use sql_error::SqlResult;
use types::Datum;

use crate::eval;

/// Values of a partition key for a row.
pub(crate) fn key_values(keys: &[Expr], row: &[Datum], context: &eval::Context<'_>) -> SqlResult<Vec<Datum>> {
    keys.iter().map(|key| context.value(key, row)).collect()
}

/// Whether a row satisfies what a partitioned table demands.
pub fn admits(guard: &Guard, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<bool> {
    Ok(guard.bounds.find(&key_values(&guard.keys, row, context)?)? == Some(0))
}
