//! The value of a group's first row: what a group expression shows when rows are grouped by its key.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::{Accumulator, Aggregate};

/// The aggregate. It is no SQL function: only plans call it, and fragments name it by its name.
pub static FIRST: Aggregate = Aggregate {
    name: "first_row",
    args: &[Oid::ANYELEMENT],
    variadic: None,
    result: Oid::ANYELEMENT,
    state: &[Oid::ANYELEMENT],
    strict: false,
    accumulator: |_: &[SqlType]| Box::new(FirstValue::default()),
};

/// The first value that is not NULL.
pub(crate) static ANY_VALUE: &[Aggregate] = &[Aggregate {
    name: "any_value",
    strict: true,
    accumulator: |_: &[SqlType]| Box::new(FirstValue { value: None, skips_nulls: true }),
    ..FIRST
}];

/// For rows that come one by one.
#[derive(Debug, Default)]
struct FirstValue {
    value: Option<Datum>,
    skips_nulls: bool,
}

impl Accumulator for FirstValue {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        if self.value.is_none() {
            self.value = args.first().filter(|value| !(self.skips_nulls && value.is_null())).cloned();
        }
        Ok(())
    }

    fn state(&self) -> SqlResult<Vec<Datum>> {
        self.finish().map(|value| vec![value])
    }

    fn merge(&mut self, state: &[Datum]) -> SqlResult<()> {
        self.update(state)
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self.value.clone().unwrap_or(Datum::Null))
    }
}
