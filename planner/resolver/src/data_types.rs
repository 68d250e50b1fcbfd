//! Type names to types.

use parser::fold;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, ArrayElemTypeDef, CharacterLength, DataType, ExactNumberInfo, TimezoneInfo};
use types::{IntervalFields, Oid, SqlType, all_types};

/// Finds a user-defined type by schema, if one is given, and name.
pub(crate) type UserTypes<'l> = &'l dyn Fn(Option<&str>, &str) -> Option<SqlType>;

/// Longest varchar and char that PostgreSQL allows.
const MAX_CHARACTERS: u64 = 10_485_760;
/// Longest bit(n) and varbit(n).
const MAX_BITS: i32 = 83_886_080;
/// Most digits of a numeric.
const MAX_PRECISION: u64 = 1000;

/// The type a name stands for.
///
/// # Errors
/// 42704 for an unknown type, 0A000 for one of PostgreSQL's that is not built yet, 22023 for a bad length.
pub fn sql_type(data_type: &DataType, user_types: UserTypes<'_>) -> SqlResult<SqlType> {
    use DataType as T;
    let plain = |oid| Ok(SqlType::new(oid));
    match data_type {
        T::Bool | T::Boolean => plain(Oid::BOOL),
        T::SmallInt(None) | T::Int2(None) => plain(Oid::INT2),
        T::Int(None) | T::Integer(None) | T::Int4(None) => plain(Oid::INT4),
        T::BigInt(None) | T::Int8(None) => plain(Oid::INT8),
        T::Real | T::Float4 => plain(Oid::FLOAT4),
        T::Float8 | T::DoublePrecision | T::Double(ExactNumberInfo::None) => plain(Oid::FLOAT8),
        T::Float(info) => float(info).map(SqlType::new),
        T::Numeric(info) | T::Decimal(info) | T::Dec(info) => numeric(info),
        T::Text => plain(Oid::TEXT),
        T::Varchar(length) | T::CharacterVarying(length) | T::CharVarying(length) => {
            characters(Oid::VARCHAR, length.as_ref(), "varchar")
        }
        T::Char(length) | T::Character(length) => {
            let one = CharacterLength::IntegerLength { length: 1, unit: None };
            characters(Oid::BPCHAR, Some(length.as_ref().unwrap_or(&one)), "char")
        }
        T::Bytea => plain(Oid::BYTEA),
        T::Date => plain(Oid::DATE),
        T::Time(precision, zone) => {
            Ok(with_precision(if has_zone(zone) { Oid::TIMETZ } else { Oid::TIME }, *precision))
        }
        T::Timestamp(precision, zone) => {
            Ok(with_precision(if has_zone(zone) { Oid::TIMESTAMPTZ } else { Oid::TIMESTAMP }, *precision))
        }
        T::Interval { fields, precision } => Ok(interval(fields.as_ref(), *precision)),
        T::Uuid => plain(Oid::UUID),
        T::JSON => plain(Oid::JSON),
        T::JSONB => plain(Oid::JSONB),
        T::Regclass => plain(Oid::REGCLASS),
        T::Trigger => plain(Oid::TRIGGER),
        T::Array(element) => array(element, user_types),
        T::Custom(name, modifiers) => {
            custom(name, &modifiers.iter().map(modifier_text).collect::<Vec<_>>(), user_types)
        }
        T::Bit(length) => bits(Oid::BIT, length.or(Some(1)), "bit"),
        T::BitVarying(length) | T::VarBit(length) => bits(Oid::VARBIT, *length, "varbit"),
        T::TsVector => plain(Oid::TSVECTOR),
        T::TsQuery => plain(Oid::TSQUERY),
        T::GeometricType(kind) => plain(geometric(kind)),
        // Types of other dialects are names like any.
        other => {
            let name = other.to_string().to_lowercase();
            user_types(None, &name).ok_or_else(|| unknown(&name))
        }
    }
}

fn unknown(name: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("type \"{name}\" does not exist"))
}

fn has_zone(zone: &TimezoneInfo) -> bool {
    matches!(zone, TimezoneInfo::WithTimeZone | TimezoneInfo::Tz)
}

/// Precisions above six digits are six, as in PostgreSQL.
fn with_precision(oid: Oid, precision: Option<u64>) -> SqlType {
    match precision {
        Some(precision) => SqlType::with_modifier(oid, i32::try_from(precision.min(6)).unwrap_or(6)),
        None => SqlType::new(oid),
    }
}

fn float(info: &ExactNumberInfo) -> SqlResult<Oid> {
    match info {
        ExactNumberInfo::None => Ok(Oid::FLOAT8),
        ExactNumberInfo::Precision(1..=24) => Ok(Oid::FLOAT4),
        ExactNumberInfo::Precision(25..=53) => Ok(Oid::FLOAT8),
        ExactNumberInfo::Precision(0) => {
            Err(SqlError::new(SqlState::InvalidParameterValue, "precision for type float must be at least 1 bit"))
        }
        _ => Err(SqlError::new(SqlState::InvalidParameterValue, "precision for type float must be less than 54 bits")),
    }
}

fn numeric(info: &ExactNumberInfo) -> SqlResult<SqlType> {
    let (precision, scale) = match info {
        ExactNumberInfo::None => return Ok(SqlType::new(Oid::NUMERIC)),
        ExactNumberInfo::Precision(precision) => (*precision, 0),
        ExactNumberInfo::PrecisionAndScale(precision, scale) => (*precision, *scale),
    };
    numeric_modifier(precision, scale).map(|modifier| SqlType::with_modifier(Oid::NUMERIC, modifier))
}

fn numeric_modifier(precision: u64, scale: i64) -> SqlResult<i32> {
    let limit = i64::try_from(MAX_PRECISION).unwrap_or(i64::MAX);
    if !(1..=MAX_PRECISION).contains(&precision) {
        let message = format!("NUMERIC precision {precision} must be between 1 and {MAX_PRECISION}");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    if !(-limit..=limit).contains(&scale) {
        let message = format!("NUMERIC scale {scale} must be between -{limit} and {limit}");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    // PostgreSQL keeps the scale in the low eleven bits, as two's complement.
    let scale = i32::try_from(scale).unwrap_or_default() & 0x7FF;
    let precision = i32::try_from(precision).unwrap_or_default();
    Ok(((precision << 16) | scale) + 4)
}

fn characters(oid: Oid, length: Option<&CharacterLength>, name: &str) -> SqlResult<SqlType> {
    let length = match length {
        None => return Ok(SqlType::new(oid)),
        Some(CharacterLength::Max) => return Err(unknown("max")),
        Some(CharacterLength::IntegerLength { length, .. }) => *length,
    };
    if length == 0 {
        let message = format!("length for type {name} must be at least 1");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    if length > MAX_CHARACTERS {
        let message = format!("length for type {name} cannot exceed {MAX_CHARACTERS}");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    Ok(SqlType::with_modifier(oid, i32::try_from(length).unwrap_or_default() + 4))
}

fn geometric(kind: &ast::GeometricTypeKind) -> Oid {
    use ast::GeometricTypeKind as K;
    match kind {
        K::Point => Oid::POINT,
        K::Line => Oid::LINE,
        K::LineSegment => Oid::LSEG,
        K::GeometricBox => Oid::BOX,
        K::GeometricPath => Oid::PATH,
        K::Polygon => Oid::POLYGON,
        K::Circle => Oid::CIRCLE,
    }
}

/// bit without a length has one bit.
fn bits(oid: Oid, length: Option<u64>, name: &str) -> SqlResult<SqlType> {
    let Some(length) = length else { return Ok(SqlType::new(oid)) };
    if length == 0 {
        let message = format!("length for type {name} must be at least 1");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    match i32::try_from(length).ok().filter(|length| *length <= MAX_BITS) {
        Some(length) => Ok(SqlType::with_modifier(oid, length)),
        None => {
            let message = format!("length for type {name} cannot exceed {MAX_BITS}");
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
    }
}

fn interval(fields: Option<&ast::IntervalFields>, precision: Option<u64>) -> SqlType {
    use ast::IntervalFields as F;
    let fields = match fields {
        None => IntervalFields::ALL,
        Some(F::Year) => IntervalFields::YEAR,
        Some(F::Month) => IntervalFields::MONTH,
        Some(F::Day) => IntervalFields::DAY,
        Some(F::Hour) => IntervalFields::HOUR,
        Some(F::Minute) => IntervalFields::MINUTE,
        Some(F::Second) => IntervalFields::SECOND,
        Some(F::YearToMonth) => IntervalFields::YEAR_TO_MONTH,
        Some(F::DayToHour) => IntervalFields::DAY_TO_HOUR,
        Some(F::DayToMinute) => IntervalFields::DAY_TO_MINUTE,
        Some(F::DayToSecond) => IntervalFields::DAY_TO_SECOND,
        Some(F::HourToMinute) => IntervalFields::HOUR_TO_MINUTE,
        Some(F::HourToSecond) => IntervalFields::HOUR_TO_SECOND,
        Some(F::MinuteToSecond) => IntervalFields::MINUTE_TO_SECOND,
    };
    interval_of(fields, precision)
}

/// The type interval limited to some fields, with a precision of seconds.
pub fn interval_of(fields: IntervalFields, precision: Option<u64>) -> SqlType {
    let precision = precision.map(|digits| i32::try_from(digits.min(6)).unwrap_or(6));
    SqlType::with_modifier(Oid::INTERVAL, fields.modifier(precision))
}

fn array(element: &ArrayElemTypeDef, user_types: UserTypes<'_>) -> SqlResult<SqlType> {
    let element = match element {
        ArrayElemTypeDef::SquareBracket(element, _) | ArrayElemTypeDef::Qualified(element, _) => {
            sql_type(element, user_types)?
        }
        ArrayElemTypeDef::AngleBracket(element) | ArrayElemTypeDef::Parenthesis(element) => {
            sql_type(element, user_types)?
        }
        ArrayElemTypeDef::None | ArrayElemTypeDef::ParenthesisNotNull(_) => return Err(unknown("array")),
    };
    array_of(element)
}

/// The array type over a type; an array's own type, since dimensions are no part of it.
pub fn array_of(element: SqlType) -> SqlResult<SqlType> {
    if element.oid.element_type().is_some() {
        if element.domain != Oid::INVALID && element.domain.element_type().is_none() {
            return Err(SqlError::unsupported("arrays of domains over arrays"));
        }
        return Ok(element);
    }
    element.array().ok_or_else(|| {
        let message = format!("could not find array type for data type {}", type_name(element));
        SqlError::new(SqlState::UndefinedObject, message)
    })
}

fn custom(name: &ast::ObjectName, modifiers: &[&str], user_types: UserTypes<'_>) -> SqlResult<SqlType> {
    let mut parts = Vec::new();
    for part in &name.0 {
        let ident = part.as_ident().ok_or_else(|| unknown(&name.to_string()))?;
        parts.push((fold(ident), ident.quote_style.is_some()));
    }
    let (name, quoted) = match parts.as_slice() {
        [name] => name.clone(),
        [(schema, _), (name, _)] if schema != "pg_catalog" || name.contains(' ') => {
            let found = user_types(Some(schema), name).ok_or_else(|| unknown(&format!("{schema}.{name}")))?;
            return modified(found, name, modifiers);
        }
        [(_, _), name] => name.clone(),
        _ => {
            let message = format!("improper qualified name (too many dotted names): {name}");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
    };
    let numbers: Vec<u64> = modifiers.iter().filter_map(|modifier| modifier.trim().parse().ok()).collect();
    let length = numbers.first().map(|length| CharacterLength::IntegerLength { length: *length, unit: None });
    match name.as_str() {
        "char" if !quoted => return characters(Oid::BPCHAR, length.as_ref(), "char"),
        "bpchar" => return characters(Oid::BPCHAR, length.as_ref(), "char"),
        "varchar" => return characters(Oid::VARCHAR, length.as_ref(), "varchar"),
        "numeric" | "decimal" => {
            return match (numbers.first(), numbers.get(1)) {
                (None, _) => Ok(SqlType::new(Oid::NUMERIC)),
                (Some(precision), scale) => {
                    let scale = i64::try_from(scale.copied().unwrap_or_default()).unwrap_or(i64::MAX);
                    Ok(SqlType::with_modifier(Oid::NUMERIC, numeric_modifier(*precision, scale)?))
                }
            };
        }
        "bit" => return bits(Oid::BIT, numbers.first().copied(), "bit"),
        "varbit" => return bits(Oid::VARBIT, numbers.first().copied(), "varbit"),
        "integer" | "int" if !quoted => return Ok(SqlType::new(Oid::INT4)),
        "bigint" if !quoted => return Ok(SqlType::new(Oid::INT8)),
        "smallint" if !quoted => return Ok(SqlType::new(Oid::INT2)),
        "boolean" if !quoted => return Ok(SqlType::new(Oid::BOOL)),
        "real" if !quoted => return Ok(SqlType::new(Oid::FLOAT4)),
        _ => {}
    }
    match all_types().find(|info| info.name == name) {
        Some(info) if numbers.is_empty() => Ok(SqlType::built_in(info.oid)),
        Some(info) if matches!(info.oid, Oid::TIME | Oid::TIMETZ | Oid::TIMESTAMP | Oid::TIMESTAMPTZ) => {
            match numbers[..] {
                [precision] => Ok(with_precision(info.oid, Some(precision))),
                _ => Err(SqlError::new(SqlState::InvalidParameterValue, "invalid type modifier")),
            }
        }
        Some(info) => modified(SqlType::new(info.oid), &name, modifiers),
        None => modified(user_types(None, &name).ok_or_else(|| unknown(&name))?, &name, modifiers),
    }
}

fn modifier_text(modifier: &ast::TypeModifier) -> &str {
    match modifier {
        ast::TypeModifier::Identifier(ident) => &ident.value,
        ast::TypeModifier::Number(text, _) | ast::TypeModifier::String(text) => text,
    }
}

/// A type with the modifiers behind its name, if it is not one of those that have their own syntax.
fn modified(plain: SqlType, name: &str, modifiers: &[&str]) -> SqlResult<SqlType> {
    if modifiers.is_empty() {
        return Ok(plain);
    }
    if !matches!(plain.declared(), Oid::VECTOR | Oid::HALFVEC | Oid::SPARSEVEC) {
        return Err(SqlError::new(SqlState::SyntaxError, format!("type modifier is not allowed for type \"{name}\"")));
    }
    let max = match plain.declared() {
        Oid::SPARSEVEC => types::extended::SparseVector::DIMENSIONS_MAX,
        _ => types::extended::Vector::DIMENSIONS_MAX,
    };
    let message = match modifiers.iter().map(|modifier| modifier.trim().parse::<i32>()).collect::<Vec<_>>()[..] {
        [Ok(..=0)] => format!("dimensions for type {name} must be at least 1"),
        [Ok(count)] if count as usize > max => format!("dimensions for type {name} cannot exceed {max}"),
        [Ok(count)] => return Ok(SqlType::with_modifier(plain.oid, count)),
        _ => "invalid type modifier".to_owned(),
    };
    Err(SqlError::new(SqlState::InvalidParameterValue, message))
}

/// A type as error messages name it: without a modifier.
pub fn type_name(sql_type: SqlType) -> String {
    types::type_names::type_name(sql_type.declared())
}

/// Refuses what DISTINCT, GROUP BY and set operations cannot tell apart.
pub fn check_equality(sql_type: SqlType) -> SqlResult<()> {
    if sql_type.oid.has_equality() {
        return Ok(());
    }
    let message = format!("could not identify an equality operator for type {}", type_name(sql_type));
    Err(SqlError::new(SqlState::UndefinedFunction, message))
}

/// A type that no column may have.
pub fn is_pseudo(sql_type: SqlType) -> bool {
    sql_type.oid == Oid::UNKNOWN || matches!(sql_type.oid.category(), Some((types::Category::Pseudo, _)))
}

/// 42804 for a type whose values have no collation.
pub fn check_collatable(sql_type: SqlType) -> SqlResult<()> {
    if types::collation::of_type(sql_type.oid).is_some() {
        return Ok(());
    }
    let message = format!("collations are not supported by type {}", type_name(sql_type));
    Err(SqlError::new(SqlState::DatatypeMismatch, message))
}
