//! bool_and, bool_or, every, and the bit_* aggregates.

use sql_error::SqlResult;
use types::{Datum, Oid};

use super::aggregate;
use crate::{Accumulator, Aggregate, value::mismatch};

/// Makes one value of two.
type Combine = fn(&[Datum]) -> SqlResult<Datum>;

/// Folds values pairwise; the first is kept as it is.
#[derive(Debug)]
pub(crate) struct Fold {
    value: Datum,
    combine: Combine,
}

impl Fold {
    pub(crate) fn boxed(combine: Combine) -> Box<dyn Accumulator> {
        Box::new(Self { value: Datum::Null, combine })
    }
}

impl Accumulator for Fold {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        let [value] = args else { return Err(mismatch(args)) };
        if value.is_null() {
            return Ok(());
        }
        self.value = match std::mem::replace(&mut self.value, Datum::Null) {
            Datum::Null => value.clone(),
            present => (self.combine)(&[present, value.clone()])?,
        };
        Ok(())
    }

    fn state(&self) -> SqlResult<Vec<Datum>> {
        Ok(vec![self.value.clone()])
    }

    fn merge(&mut self, state: &[Datum]) -> SqlResult<()> {
        self.update(state)
    }

    fn finish(&self) -> SqlResult<Datum> {
        Ok(self.value.clone())
    }
}

fn both(args: &[Datum]) -> SqlResult<Datum> {
    Ok(match args {
        [Datum::Bool(a), Datum::Bool(b)] => Datum::Bool(*a && *b),
        [Datum::Int2(a), Datum::Int2(b)] => Datum::Int2(a & b),
        [Datum::Int4(a), Datum::Int4(b)] => Datum::Int4(a & b),
        [Datum::Int8(a), Datum::Int8(b)] => Datum::Int8(a & b),
        _ => return Err(mismatch(args)),
    })
}

fn either(args: &[Datum]) -> SqlResult<Datum> {
    Ok(match args {
        [Datum::Bool(a), Datum::Bool(b)] => Datum::Bool(*a || *b),
        [Datum::Int2(a), Datum::Int2(b)] => Datum::Int2(a | b),
        [Datum::Int4(a), Datum::Int4(b)] => Datum::Int4(a | b),
        [Datum::Int8(a), Datum::Int8(b)] => Datum::Int8(a | b),
        _ => return Err(mismatch(args)),
    })
}

fn exactly_one(args: &[Datum]) -> SqlResult<Datum> {
    Ok(match args {
        [Datum::Int2(a), Datum::Int2(b)] => Datum::Int2(a ^ b),
        [Datum::Int4(a), Datum::Int4(b)] => Datum::Int4(a ^ b),
        [Datum::Int8(a), Datum::Int8(b)] => Datum::Int8(a ^ b),
        _ => return Err(mismatch(args)),
    })
}

macro_rules! folds {
    ($($name:literal $oid:ident $combine:ident;)*) => { &[$(
        aggregate($name, &[Oid::$oid], Oid::$oid, &[Oid::$oid], |_| Fold::boxed($combine)),
    )*] };
}

/// Logical and bitwise aggregates.
pub(crate) static LOGIC: &[Aggregate] = folds! {
    "bool_and" BOOL both;
    "every" BOOL both;
    "bool_or" BOOL either;
    "bit_and" INT2 both;
    "bit_and" INT4 both;
    "bit_and" INT8 both;
    "bit_or" INT2 either;
    "bit_or" INT4 either;
    "bit_or" INT8 either;
    "bit_xor" INT2 exactly_one;
    "bit_xor" INT4 exactly_one;
    "bit_xor" INT8 exactly_one;
};
