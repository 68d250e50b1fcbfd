//! What a range says of itself.

use types::{
    Datum, Oid,
    extended::{Cut, Side, Span},
};

use super::Spans;
use crate::{Function, table::function, value::one};

const B: Oid = Oid::BOOL;
const E: Oid = Oid::ANYELEMENT;

fn lower(spans: Spans<'_>) -> Option<&Cut> {
    spans.0.first().map(|span: &Span| &span.lower)
}

fn upper(spans: Spans<'_>) -> Option<&Cut> {
    spans.0.last().map(|span: &Span| &span.upper)
}

fn value(cut: Option<&Cut>) -> Datum {
    cut.and_then(Cut::value).cloned().unwrap_or(Datum::Null)
}

macro_rules! inspect {
    ($($oid:ident)*) => { &[$(
        function("lower", &[Oid::$oid], E, |_, args| one(args, |spans: Spans<'_>| value(lower(spans)))),
        function("upper", &[Oid::$oid], E, |_, args| one(args, |spans: Spans<'_>| value(upper(spans)))),
        function("isempty", &[Oid::$oid], B, |_, args| one(args, |spans: Spans<'_>| spans.0.is_empty())),
        function("lower_inc", &[Oid::$oid], B, |_, args| {
            one(args, |spans: Spans<'_>| matches!(lower(spans), Some(Cut::At(_, Side::Before))))
        }),
        function("upper_inc", &[Oid::$oid], B, |_, args| {
            one(args, |spans: Spans<'_>| matches!(upper(spans), Some(Cut::At(_, Side::After))))
        }),
        function("lower_inf", &[Oid::$oid], B, |_, args| {
            one(args, |spans: Spans<'_>| matches!(lower(spans), Some(Cut::Lowest)))
        }),
        function("upper_inf", &[Oid::$oid], B, |_, args| {
            one(args, |spans: Spans<'_>| matches!(upper(spans), Some(Cut::Highest)))
        }),
    )*] };
}

/// Bounds and their kind.
pub(crate) static INSPECT: &[Function] = inspect! { ANYRANGE ANYMULTIRANGE };
