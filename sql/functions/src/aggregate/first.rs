//! The value of a group's first row: what a group expression shows when rows are grouped by its key.

use proto::SqlResult;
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

/// For rows that come one by one.
#[derive(Debug, Default)]
struct FirstValue(Option<Datum>);

impl Accumulator for FirstValue {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        if self.0.is_none() {
            self.0 = args.first().cloned();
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
        Ok(self.0.clone().unwrap_or(Datum::Null))
    }
}
