//! Functions and operators on money.

use sql_error::{SqlError, SqlResult};
use types::{Numeric, Oid, extended::Money};

use crate::{
    Aggregate, Function,
    aggregate::{Fold, aggregate},
    number::{division_by_zero, out_of_range},
    table::{function, operator},
    value::{one, two},
};

const M: Oid = Oid::MONEY;

fn overflow() -> SqlError {
    out_of_range("money")
}

fn add(a: &Money, b: &Money) -> SqlResult<Money> {
    a.0.checked_add(b.0).map(Money).ok_or_else(overflow)
}

fn subtract(a: &Money, b: &Money) -> SqlResult<Money> {
    a.0.checked_sub(b.0).map(Money).ok_or_else(overflow)
}

fn multiply(a: &Money, factor: i64) -> SqlResult<Money> {
    a.0.checked_mul(factor).map(Money).ok_or_else(overflow)
}

fn divide(a: &Money, divisor: i64) -> SqlResult<Money> {
    if divisor == 0 {
        return Err(division_by_zero());
    }
    a.0.checked_div(divisor).map(Money).ok_or_else(overflow)
}

/// The nearest amount, halves to even.
fn from_float(hundredths: f64) -> SqlResult<Money> {
    let rounded = hundredths.round_ties_even();
    // The bounds are exact in doubles: -2^63 fits, 2^63 does not.
    if !(-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&rounded) {
        return Err(overflow());
    }
    Ok(Money(rounded as i64))
}

fn multiply_float(a: &Money, factor: f64) -> SqlResult<Money> {
    from_float(a.0 as f64 * factor)
}

fn divide_float(a: &Money, divisor: f64) -> SqlResult<Money> {
    if divisor == 0.0 { Err(division_by_zero()) } else { from_float(a.0 as f64 / divisor) }
}

fn ratio(a: &Money, b: &Money) -> SqlResult<f64> {
    if b.0 == 0 { Err(division_by_zero()) } else { Ok(a.0 as f64 / b.0 as f64) }
}

const SMALL: [&str; 20] = [
    "zero",
    "one",
    "two",
    "three",
    "four",
    "five",
    "six",
    "seven",
    "eight",
    "nine",
    "ten",
    "eleven",
    "twelve",
    "thirteen",
    "fourteen",
    "fifteen",
    "sixteen",
    "seventeen",
    "eighteen",
    "nineteen",
];
const TENS: [&str; 10] = ["", "", "twenty", "thirty", "forty", "fifty", "sixty", "seventy", "eighty", "ninety"];

/// A number below 1000; "and" comes only before what is one word.
fn words_below_thousand(value: usize) -> String {
    let below_hundred = |value: usize| match (value / 10, value % 10) {
        (0 | 1, _) => SMALL[value].to_owned(),
        (tens, 0) => TENS[tens].to_owned(),
        (tens, ones) => format!("{} {}", TENS[tens], SMALL[ones]),
    };
    match (value / 100, value % 100) {
        (0, rest) => below_hundred(rest),
        (hundreds, 0) => format!("{} hundred", SMALL[hundreds]),
        (hundreds, rest @ ..20) => format!("{} hundred and {}", SMALL[hundreds], below_hundred(rest)),
        (hundreds, rest) => format!("{} hundred {}", SMALL[hundreds], below_hundred(rest)),
    }
}

/// The amount as on a cheque. PostgreSQL leaves a space behind each group.
fn words(amount: &Money) -> String {
    let (dollars, cents) = (amount.0.unsigned_abs() / 100, amount.0.unsigned_abs() % 100);
    let mut out = String::from(if amount.0 < 0 { "minus " } else { "" });
    let groups =
        [(5, " quadrillion "), (4, " trillion "), (3, " billion "), (2, " million "), (1, " thousand "), (0, "")];
    for (place, name) in groups {
        let group = dollars / 1000_u64.pow(place) % 1000;
        if group > 0 {
            out.push_str(&words_below_thousand(group as usize));
            out.push_str(name);
        }
    }
    if dollars == 0 {
        out.push_str("zero");
    }
    out.push_str(if dollars == 1 { " dollar and " } else { " dollars and " });
    out.push_str(&words_below_thousand(cents as usize));
    out.push_str(if cents == 1 { " cent" } else { " cents" });
    out[..1].make_ascii_uppercase();
    out
}

macro_rules! scaled {
    ($($digits:literal $oid:ident $type:ty, $multiply:ident $divide:ident;)*) => { &[$(
        operator(concat!("cash_mul_", $digits), "*", &[M, Oid::$oid], M, |_, args| {
            two(args, |a: &Money, factor: $type| $multiply(a, factor.into()))
        }),
        operator(concat!($digits, "_mul_cash"), "*", &[Oid::$oid, M], M, |_, args| {
            two(args, |factor: $type, a: &Money| $multiply(a, factor.into()))
        }),
        operator(concat!("cash_div_", $digits), "/", &[M, Oid::$oid], M, |_, args| {
            two(args, |a: &Money, divisor: $type| $divide(a, divisor.into()))
        }),
    )*] };
}

/// Multiples and parts of an amount.
pub(crate) static SCALED: &[Function] = scaled! {
    "int2" INT2 i16, multiply divide;
    "int4" INT4 i32, multiply divide;
    "int8" INT8 i64, multiply divide;
    "flt4" FLOAT4 f32, multiply_float divide_float;
    "flt8" FLOAT8 f64, multiply_float divide_float;
};

/// Sums, differences, conversions.
pub(crate) static FUNCTIONS: &[Function] = &[
    operator("cash_pl", "+", &[M; 2], M, |_, args| two(args, add)),
    operator("cash_mi", "-", &[M; 2], M, |_, args| two(args, subtract)),
    operator("cash_div_cash", "/", &[M; 2], Oid::FLOAT8, |_, args| two(args, ratio)),
    function("cash_words", &[M], Oid::TEXT, |_, args| one(args, words)),
    function("money", &[Oid::INT4], M, |_, args| one(args, |a: i32| Money::from_numeric(&i64::from(a).into())))
        .stable(),
    function("money", &[Oid::INT8], M, |_, args| one(args, |a: i64| Money::from_numeric(&a.into()))).stable(),
    function("money", &[Oid::NUMERIC], M, |_, args| one(args, |a: &Numeric| Money::from_numeric(a))).stable(),
    function("numeric", &[M], Oid::NUMERIC, |_, args| one(args, |a: &Money| a.to_numeric())).stable(),
];

/// sum
pub(crate) static AGGREGATES: &[Aggregate] = &[aggregate("sum", &[M], M, &[M], |_| Fold::boxed(|args| two(args, add)))];
