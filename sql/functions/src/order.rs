//! Which of two values comes first: the comparison functions of B-trees, the greater and the smaller one.

use std::cmp::Ordering;

use sql_error::SqlResult;
use types::{Datum, Oid, compare};

use crate::{Function, table::function, value::mismatch};

fn order(args: &[Datum]) -> SqlResult<Ordering> {
    match args {
        [a, b] if a.is_like(b) => Ok(compare::compare(a, b)),
        _ => Err(mismatch(args)),
    }
}

/// char(n): padding does not count.
fn padded(args: &[Datum]) -> SqlResult<Ordering> {
    match args {
        [Datum::Text(a), Datum::Text(b)] => Ok(a.trim_end_matches(' ').cmp(b.trim_end_matches(' '))),
        _ => Err(mismatch(args)),
    }
}

/// Numbers of different sizes.
fn numbers(args: &[Datum]) -> SqlResult<Ordering> {
    let wide = |value: &Datum| match value {
        Datum::Int2(value) => Some(Datum::Int8((*value).into())),
        Datum::Int4(value) => Some(Datum::Int8((*value).into())),
        Datum::Float4(value) => Some(Datum::Float8((*value).into())),
        Datum::Int8(_) | Datum::Float8(_) => Some(value.clone()),
        _ => None,
    };
    let wide: Option<Vec<Datum>> = args.iter().map(wide).collect();
    order(&wide.ok_or_else(|| mismatch(args))?)
}

/// The first argument if the order is the one that is asked for, else the second.
fn choose(args: &[Datum], order: SqlResult<Ordering>, first: Ordering) -> SqlResult<Datum> {
    Ok(args[usize::from(order? != first)].clone())
}

/// The first padded text, unless the two have this order.
fn first_unless(args: &[Datum], order: Ordering) -> SqlResult<Datum> {
    Ok(args[usize::from(padded(args)? == order)].clone())
}

macro_rules! comparisons {
    ($($name:literal $a:ident $b:ident $order:ident;)*) => { &[$(
        function($name, &[Oid::$a, Oid::$b], Oid::INT4, |_, args| Ok(Datum::Int4($order(args)? as i32))),
    )*] };
}

/// Comparison functions: -1, 0 or 1.
pub(crate) static ORDERS: &[Function] = comparisons! {
    "btint2cmp" INT2 INT2 order;
    "btint24cmp" INT2 INT4 numbers;
    "btint28cmp" INT2 INT8 numbers;
    "btint42cmp" INT4 INT2 numbers;
    "btint48cmp" INT4 INT8 numbers;
    "btint82cmp" INT8 INT2 numbers;
    "btint84cmp" INT8 INT4 numbers;
    "btfloat4cmp" FLOAT4 FLOAT4 order;
    "btfloat48cmp" FLOAT4 FLOAT8 numbers;
    "btfloat84cmp" FLOAT8 FLOAT4 numbers;
    "btfloat8cmp" FLOAT8 FLOAT8 order;
    "btboolcmp" BOOL BOOL order;
    "btcharcmp" CHAR CHAR order;
    "btnamecmp" NAME NAME order;
    "btnametextcmp" NAME TEXT order;
    "bttextnamecmp" TEXT NAME order;
    "bttext_pattern_cmp" TEXT TEXT order;
    "btoidcmp" OID OID order;
    "btarraycmp" ANYARRAY ANYARRAY order;
    "btrecordcmp" RECORD RECORD order;
    "bpcharcmp" BPCHAR BPCHAR padded;
    "byteacmp" BYTEA BYTEA order;
    "date_cmp" DATE DATE order;
    "time_cmp" TIME TIME order;
    "timetz_cmp" TIMETZ TIMETZ order;
    "timestamp_cmp" TIMESTAMP TIMESTAMP order;
    "timestamptz_cmp" TIMESTAMPTZ TIMESTAMPTZ order;
    "interval_cmp" INTERVAL INTERVAL order;
    "numeric_cmp" NUMERIC NUMERIC order;
    "uuid_cmp" UUID UUID order;
    "jsonb_cmp" JSONB JSONB order;
    "cash_cmp" MONEY MONEY order;
    "bitcmp" BIT BIT order;
    "varbitcmp" VARBIT VARBIT order;
    "network_cmp" INET INET order;
    "macaddr_cmp" MACADDR MACADDR order;
    "macaddr8_cmp" MACADDR8 MACADDR8 order;
    "range_cmp" ANYRANGE ANYRANGE order;
    "multirange_cmp" ANYMULTIRANGE ANYMULTIRANGE order;
    "pg_lsn_cmp" PG_LSN PG_LSN order;
    "xid8cmp" XID8 XID8 order;
    "bttidcmp" TID TID order;
    "tsvector_cmp" TSVECTOR TSVECTOR order;
    "tsquery_cmp" TSQUERY TSQUERY order;
};

macro_rules! choices {
    ($($larger:literal $smaller:literal $oid:ident $order:ident;)*) => { &[$(
        function($larger, &[Oid::$oid; 2], Oid::$oid, |_, args| choose(args, $order(args), Ordering::Greater)),
        function($smaller, &[Oid::$oid; 2], Oid::$oid, |_, args| choose(args, $order(args), Ordering::Less)),
    )*] };
}

/// The greater and the smaller of two padded texts; of equal ones the first.
pub(crate) static PADDED: &[Function] = &[
    function("bpchar_larger", &[Oid::BPCHAR; 2], Oid::BPCHAR, |_, args| first_unless(args, Ordering::Less)),
    function("bpchar_smaller", &[Oid::BPCHAR; 2], Oid::BPCHAR, |_, args| first_unless(args, Ordering::Greater)),
];

/// The greater and the smaller of two values.
pub(crate) static CHOICES: &[Function] = choices! {
    "int2larger" "int2smaller" INT2 order;
    "int4larger" "int4smaller" INT4 order;
    "int8larger" "int8smaller" INT8 order;
    "float4larger" "float4smaller" FLOAT4 order;
    "float8larger" "float8smaller" FLOAT8 order;
    "numeric_larger" "numeric_smaller" NUMERIC order;
    "text_larger" "text_smaller" TEXT order;
    "oidlarger" "oidsmaller" OID order;
    "date_larger" "date_smaller" DATE order;
    "time_larger" "time_smaller" TIME order;
    "timetz_larger" "timetz_smaller" TIMETZ order;
    "timestamp_larger" "timestamp_smaller" TIMESTAMP order;
    "timestamptz_larger" "timestamptz_smaller" TIMESTAMPTZ order;
    "interval_larger" "interval_smaller" INTERVAL order;
    "cashlarger" "cashsmaller" MONEY order;
    "network_larger" "network_smaller" INET order;
    "pg_lsn_larger" "pg_lsn_smaller" PG_LSN order;
    "tidlarger" "tidsmaller" TID order;
};
