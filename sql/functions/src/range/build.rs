//! Ranges from bounds, multiranges from ranges.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Numeric, Oid,
    extended::{Multirange, Range, Span, lower_cut, upper_cut},
};

use crate::{
    EvalContext, Function,
    table::function,
    value::{mismatch, one, two},
};

/// `int4range(1, 5)`, `int4range(1, 5, '[]')`: NULL is no bound.
fn range<const OID: u32>(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    range_of(Oid(OID), args)
}

fn range_of(range: Oid, args: &[Datum]) -> SqlResult<Datum> {
    let (lower, upper, flags) = match args {
        [lower, upper] => (lower, upper, "[)"),
        [lower, upper, Datum::Text(flags)] => (lower, upper, &**flags),
        [_, _, Datum::Null] => {
            let message = "range constructor flags argument must not be null";
            return Err(SqlError::new(SqlState::DataException, message));
        }
        _ => return Err(mismatch(args)),
    };
    let (low, high) = match flags {
        "[)" => (true, false),
        "[]" => (true, true),
        "(]" => (false, true),
        "()" => (false, false),
        _ => {
            return Err(SqlError::new(SqlState::SyntaxError, "invalid range bound flags")
                .with_hint("Valid values are \"[]\", \"[)\", \"(]\", and \"()\"."));
        }
    };
    let given = |bound: &Datum| Some(bound.clone()).filter(|bound| !bound.is_null());
    let span = Span::new(range, lower_cut(given(lower), low), upper_cut(given(upper), high))?;
    Ok(Datum::Extended(Range::new(range, span).into()))
}

/// The name is one that no call can have. The first argument is the OID of the range type, or of the multirange type.
static CONSTRUCTOR: Function =
    function("range.made", &[Oid::OID, Oid::ANYELEMENT], Oid::ANYRANGE, |_, args| match args {
        [Datum::Oid(made), ranges @ ..] if Oid(*made).range_of_multirange().is_some() => {
            multirange_of(Oid(*made), ranges)
        }
        [Datum::Oid(made), bounds @ ..] => range_of(Oid(*made), bounds),
        _ => Err(mismatch(args)),
    })
    .lenient();

/// The function behind the constructors of user-defined range types.
pub fn range_constructor() -> &'static Function {
    &CONSTRUCTOR
}

macro_rules! constructors {
    ($($name:literal $oid:ident $subtype:ident;)*) => { &[$(
        function($name, &[Oid::$subtype; 2], Oid::$oid, range::<{ Oid::$oid.0 }>).lenient(),
        function($name, &[Oid::$subtype, Oid::$subtype, Oid::TEXT], Oid::$oid, range::<{ Oid::$oid.0 }>).lenient(),
    )*] };
}

/// Ranges.
pub(crate) static CONSTRUCTORS: &[Function] = constructors! {
    "int4range" INT4RANGE INT4;
    "int8range" INT8RANGE INT8;
    "numrange" NUMRANGE NUMERIC;
    "tsrange" TSRANGE TIMESTAMP;
    "tstzrange" TSTZRANGE TIMESTAMPTZ;
    "daterange" DATERANGE DATE;
};

/// A multirange of any number of ranges.
fn multirange<const OID: u32>(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    multirange_of(Oid(OID), args)
}

fn multirange_of(multirange: Oid, args: &[Datum]) -> SqlResult<Datum> {
    let mut spans = Vec::new();
    for arg in args {
        match arg {
            Datum::Extended(types::Extended::Range(range)) => spans.extend(range.span().cloned()),
            Datum::Null => {
                let message = "multirange values cannot contain null members";
                return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
            }
            _ => return Err(mismatch(args)),
        }
    }
    Ok(Datum::Extended(Multirange::new(multirange, spans).into()))
}

macro_rules! multiranges {
    ($($name:literal $oid:ident $range:ident;)*) => { &[$(
        function($name, &[], Oid::$oid, multirange::<{ Oid::$oid.0 }>),
        function($name, &[Oid::$range], Oid::$oid, multirange::<{ Oid::$oid.0 }>),
        function($name, &[], Oid::$oid, multirange::<{ Oid::$oid.0 }>).variadic(Oid::$range).lenient(),
    )*
        function("multirange", &[Oid::ANYRANGE], Oid::ANYMULTIRANGE, |_, args| {
            one(args, |range: &Range| {
                let oid = types::extended::type_of(range).multirange_type().unwrap_or_default();
                Multirange::new(oid, range.span().cloned().into_iter().collect())
            })
        }),
    ] };
}

/// Multiranges.
pub(crate) static MULTIRANGES: &[Function] = multiranges! {
    "int4multirange" INT4MULTIRANGE INT4RANGE;
    "int8multirange" INT8MULTIRANGE INT8RANGE;
    "nummultirange" NUMMULTIRANGE NUMRANGE;
    "tsmultirange" TSMULTIRANGE TSRANGE;
    "tstzmultirange" TSTZMULTIRANGE TSTZRANGE;
    "datemultirange" DATEMULTIRANGE DATERANGE;
};

/// Seconds between two moments, as range types measure how far apart bounds are.
fn seconds(a: i64, b: i64) -> f64 {
    (a as f64 - b as f64) / 1e6
}

const F: Oid = Oid::FLOAT8;

/// Distances of bounds, which the catalog names as functions of the range types.
pub(crate) static DISTANCES: &[Function] = &[
    function("int4range_subdiff", &[Oid::INT4; 2], F, |_, args| {
        two(args, |a: i32, b: i32| f64::from(a) - f64::from(b))
    }),
    function("int8range_subdiff", &[Oid::INT8; 2], F, |_, args| two(args, |a: i64, b: i64| a as f64 - b as f64)),
    function("numrange_subdiff", &[Oid::NUMERIC; 2], F, |_, args| {
        two(args, |a: &Numeric, b: &Numeric| a.sub(b).map(|apart| apart.to_f64()))
    }),
    function("daterange_subdiff", &[Oid::DATE; 2], F, |_, args| match args {
        [Datum::Date(a), Datum::Date(b)] => Ok(Datum::Float8(f64::from(*a) - f64::from(*b))),
        _ => Err(mismatch(args)),
    }),
    function("tsrange_subdiff", &[Oid::TIMESTAMP; 2], F, |_, args| match args {
        [Datum::Timestamp(a), Datum::Timestamp(b)] => Ok(Datum::Float8(seconds(*a, *b))),
        _ => Err(mismatch(args)),
    }),
    function("tstzrange_subdiff", &[Oid::TIMESTAMPTZ; 2], F, |_, args| match args {
        [Datum::TimestampTz(a), Datum::TimestampTz(b)] => Ok(Datum::Float8(seconds(*a, *b))),
        _ => Err(mismatch(args)),
    }),
];
