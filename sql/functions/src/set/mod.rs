//! Set-returning functions: rows made one after the other, as far as they are asked for.

mod json;
mod lists;
mod partitions;
mod routine;
mod series;

use catalog::Volatility;
pub(crate) use json::{JSON, OBJECTS, PATHS};
pub(crate) use lists::LISTS;
pub(crate) use partitions::PARTITIONS;
pub(crate) use routine::ROUTINE;
pub use routine::{ROUTINE_ROWS, ROW_LIST};
pub(crate) use series::SERIES;
use types::{Datum, Oid, SqlType};

use crate::{SetFn, SetFunction, SetRows};

/// A strict, immutable function with one column that is named as it is.
pub(crate) const fn set(
    name: &'static str,
    args: &'static [Oid],
    result: Oid,
    columns: fn(&[SqlType]) -> Vec<(String, SqlType)>,
    eval: SetFn,
) -> SetFunction {
    SetFunction { name, args, variadic: None, result, columns, strict: true, volatility: Volatility::Immutable, eval }
}

impl SetFunction {
    /// Also called with NULLs.
    const fn lenient(mut self) -> Self {
        self.strict = false;
        self
    }

    /// Takes any number of further arguments of this type.
    const fn variadic(mut self, of: Oid) -> Self {
        self.variadic = Some(of);
        self
    }

    /// Depends on the session.
    pub(crate) const fn stable(mut self) -> Self {
        self.volatility = Volatility::Stable;
        self
    }

    /// Depends on anything.
    pub(crate) const fn volatile(mut self) -> Self {
        self.volatility = Volatility::Volatile;
        self
    }
}

/// A single column.
pub(crate) fn column(name: &str, oid: Oid) -> Vec<(String, SqlType)> {
    vec![(name.to_owned(), SqlType::new(oid))]
}

/// Rows of one column from values that are all there.
pub(crate) fn rows(values: impl IntoIterator<Item = Datum, IntoIter: Send + 'static>) -> SetRows {
    Box::new(values.into_iter().map(|value| Ok(vec![value])))
}
