//! The rows that a routine has answered, as rows of the query that called it.

use types::{Datum, Oid};

use super::{SetRows, set};
use crate::SetFunction;

/// Name of the function that spreads a list of rows, which the binder calls around a routine that answers one. No
/// statement can name it.
pub const ROUTINE_ROWS: &str = "rows of a routine";

/// A list of rows.
pub const ROW_LIST: Oid = Oid(2287);

fn spread(value: &Datum) -> SetRows {
    let Datum::Array(list) = value else { return Box::new(std::iter::empty()) };
    let list = list.clone();
    Box::new((0..list.values.len()).map(move |at| {
        Ok(match &list.values[at] {
            Datum::Record(fields) => fields.iter().map(|(_, value)| value.clone()).collect(),
            other => vec![other.clone()],
        })
    }))
}

pub(crate) static ROUTINE: &[SetFunction] =
    &[set(ROUTINE_ROWS, &[ROW_LIST], Oid::RECORD, |_| Vec::new(), |_, args| Ok(spread(&args[0])))];
