//! Whether a column of a type can hold a value.
//!
//! Rows do not say of which type their fields are, so a value of another one would be read as garbage. Whoever writes has converted
//! the values already: a misfit is a bug, which the encoder stops before it is stored.
//!
//! Does not: know NOT NULL or domains; look into the fields of a composite value, or at the modifiers of the less common types.

use types::{Datum, Numeric, Oid, SqlType, numeric::small_pow10};

/// What a type's modifier has added to its length or precision.
const MODIFIER_BASE: i32 = 4;

/// Digits that times have after the decimal point, at most.
const TIME_DIGITS: u32 = 6;

/// Why a column cannot hold a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misfit {
    OtherType,
    TooLong,
    TooManyDigits,
}

impl Misfit {
    /// To follow "the value".
    pub fn words(self) -> &'static str {
        match self {
            Self::OtherType => "is of another type",
            Self::TooLong => "is too long",
            Self::TooManyDigits => "has too many digits",
        }
    }
}

/// `None` if a column of this type can hold the value. An integer may be narrower than its column, as in rows from before that was
/// widened.
#[inline]
pub fn misfit(sql_type: SqlType, value: &Datum) -> Option<Misfit> {
    let SqlType { oid, modifier, .. } = sql_type;
    let is_of_type = match value {
        Datum::Null => true,
        Datum::Bool(_) => oid == Oid::BOOL,
        Datum::Int2(_) => matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8),
        Datum::Int4(_) => matches!(oid, Oid::INT4 | Oid::INT8),
        Datum::Int8(_) => oid == Oid::INT8,
        Datum::Float4(_) => oid == Oid::FLOAT4,
        Datum::Float8(_) => oid == Oid::FLOAT8,
        Datum::Numeric(_) => oid == Oid::NUMERIC,
        Datum::Text(_) => {
            matches!(oid, Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::NAME | Oid::UNKNOWN | Oid::ACLITEM)
        }
        Datum::Char(_) => oid == Oid::CHAR,
        Datum::Bytes(_) => oid == Oid::BYTEA,
        Datum::Date(_) => oid == Oid::DATE,
        Datum::Time(_) => oid == Oid::TIME,
        Datum::TimeTz(..) => oid == Oid::TIMETZ,
        Datum::Timestamp(_) => oid == Oid::TIMESTAMP,
        Datum::TimestampTz(_) => oid == Oid::TIMESTAMPTZ,
        Datum::Interval(_) => oid == Oid::INTERVAL,
        Datum::Uuid(_) => oid == Oid::UUID,
        Datum::Json(_) => oid == Oid::JSON,
        Datum::Jsonb(_) => oid == Oid::JSONB,
        Datum::Oid(_) => oid.is_unsigned(),
        Datum::Enum(of, _) => oid == *of,
        Datum::Record(_) => oid.is_row(),
        Datum::Extended(_) => types::Extended::is_type(oid),
        Datum::Array(array) => return misfit_of_elements(sql_type, &array.values),
    };
    if !is_of_type {
        return Some(Misfit::OtherType);
    }
    if modifier < 0 { None } else { beyond_modifier(modifier, value) }
}

fn misfit_of_elements(sql_type: SqlType, values: &[Datum]) -> Option<Misfit> {
    let element = match sql_type.oid {
        Oid::INT2VECTOR => Some(SqlType::new(Oid::INT2)),
        Oid::OIDVECTOR => Some(SqlType::new(Oid::OID)),
        _ => sql_type.element(),
    };
    element.map_or(Some(Misfit::OtherType), |element| values.iter().find_map(|value| misfit(element, value)))
}

fn beyond_modifier(modifier: i32, value: &Datum) -> Option<Misfit> {
    match value {
        Datum::Text(text) => {
            let length = usize::try_from(modifier - MODIFIER_BASE).ok()?;
            (text.len() > length && text.chars().count() > length).then_some(Misfit::TooLong)
        }
        Datum::Numeric(number) if modifier >= MODIFIER_BASE => {
            (!has_digits(number, modifier - MODIFIER_BASE)).then_some(Misfit::TooManyDigits)
        }
        Datum::Timestamp(i64::MIN | i64::MAX) | Datum::TimestampTz(i64::MIN | i64::MAX) => None,
        Datum::Time(micros) | Datum::TimeTz(micros, _) | Datum::Timestamp(micros) | Datum::TimestampTz(micros) => {
            let unit = 10_i64.pow(TIME_DIGITS.checked_sub(modifier.unsigned_abs())?);
            (micros % unit != 0).then_some(Misfit::TooManyDigits)
        }
        _ => None,
    }
}

/// Whether a number has at most the digits of `numeric(precision, scale)` on either side of the point.
fn has_digits(number: &Numeric, packed: i32) -> bool {
    // The scale is a signed number of 11 bits.
    let (precision, scale) = (packed >> 16, ((packed & 0x7ff) ^ 1024) - 1024);
    let allowed = u32::try_from(precision - scale + i32::from(number.scale())).unwrap_or(0);
    let is_in_range = match number {
        Numeric::Small { digits, .. } => {
            small_pow10(allowed).is_none_or(|limit| digits.unsigned_abs() < limit.unsigned_abs())
        }
        Numeric::Big { digits, .. } => digits.magnitude().to_string().len() <= allowed as usize,
        Numeric::NaN => true,
        Numeric::Infinity | Numeric::NegInfinity => false,
    };
    is_in_range && i32::from(number.scale()) <= scale.max(0)
}
