//! range_agg and range_intersect_agg.

use sql_error::SqlResult;
use types::{
    Datum, Oid, SqlType,
    extended::{Multirange, Span},
};

use super::{
    Spans,
    combine::{intersect, intersect_all},
};
use crate::{
    Accumulator, Aggregate,
    aggregate::{Fold, aggregate},
    value::{Arg, mismatch, two},
};

/// All spans together.
#[derive(Debug)]
struct Union {
    multirange: Oid,
    /// `None` until there was a value.
    spans: Option<Vec<Span>>,
}

impl Union {
    fn boxed(args: &[SqlType]) -> Box<dyn Accumulator> {
        let given = args.first().map_or(Oid::INVALID, |arg| arg.oid);
        Box::new(Self { multirange: given.multirange_type().unwrap_or(given), spans: None })
    }
}

impl Accumulator for Union {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        match args {
            [Datum::Null] => Ok(()),
            [value] => {
                let Spans(spans) = Spans::get(value).ok_or_else(|| mismatch(args))?;
                self.spans.get_or_insert_default().extend_from_slice(spans);
                Ok(())
            }
            _ => Err(mismatch(args)),
        }
    }

    fn state(&self) -> SqlResult<Vec<Datum>> {
        Ok(vec![self.finish()?])
    }

    fn merge(&mut self, state: &[Datum]) -> SqlResult<()> {
        self.update(state)
    }

    fn finish(&self) -> SqlResult<Datum> {
        let union = |spans: &Vec<Span>| Datum::Extended(Multirange::new(self.multirange, spans.clone()).into());
        Ok(self.spans.as_ref().map_or(Datum::Null, union))
    }
}

const R: Oid = Oid::ANYRANGE;
const M: Oid = Oid::ANYMULTIRANGE;

/// Aggregates of ranges.
pub(crate) static AGGREGATES: &[Aggregate] = &[
    aggregate("range_agg", &[R], M, &[M], Union::boxed),
    aggregate("range_agg", &[M], M, &[M], Union::boxed),
    aggregate("range_intersect_agg", &[R], R, &[R], |_| Fold::boxed(|args| two(args, intersect))),
    aggregate("range_intersect_agg", &[M], M, &[M], |_| Fold::boxed(|args| two(args, intersect_all))),
];
