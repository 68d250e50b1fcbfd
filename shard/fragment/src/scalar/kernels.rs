//! Column-wise implementations of hot functions. Each computes exactly what the function's row form does.

use std::sync::Arc;

use arrow::{
    array::{Array, ArrayRef, ArrowPrimitiveType, AsArray, BooleanArray, PrimitiveArray, Scalar},
    compute::{
        self,
        kernels::{cmp, comparison, concat_elements::concat_elements_dyn},
    },
    datatypes::{DataType, Float32Type, Float64Type, Int16Type, Int32Type, Int64Type},
    error::ArrowError,
};
use datafusion::{
    common::{Result, ScalarValue},
    logical_expr::ColumnarValue,
};
use sql_error::{SqlError, SqlState};
use types::{Oid, SqlType};

use super::{
    Operation,
    like::like,
    numeric_kernels::{integer_to_numeric, numeric, times},
};

/// Computes a result column, or declines (for example when all arguments are constants).
pub(super) type Kernel = fn(&[ColumnarValue]) -> Option<Result<ColumnarValue>>;

/// The kernel of an operation, if it has one.
pub(super) fn find(operation: &Operation, args: &[SqlType], result: SqlType) -> Option<Kernel> {
    match (operation, args) {
        (Operation::Call(function), _) => {
            let name = function.name;
            integer(name)
                .or_else(|| float(name))
                .or_else(|| text(name))
                .or_else(|| numeric(name))
                .or_else(|| times(name))
                .or_else(|| of_one(name, args))
        }
        (Operation::FlooredQuotient, _) => Some(super::decimal_kernels::floored_quotient),
        (Operation::Cast(_), [from]) if result.modifier == -1 => match (from.oid, result.oid) {
            (Oid::INT2 | Oid::INT4 | Oid::INT8, Oid::NUMERIC) => Some(integer_to_numeric),
            (Oid::INT2 | Oid::INT4 | Oid::INT8, Oid::FLOAT8) => {
                Some(|args| Some(args[0].cast_to(&DataType::Float64, None)))
            }
            (Oid::INT2 | Oid::INT4, Oid::INT8) => Some(|args| Some(args[0].cast_to(&DataType::Int64, None))),
            (Oid::INT2, Oid::INT4) => Some(|args| Some(args[0].cast_to(&DataType::Int32, None))),
            (Oid::TEXT | Oid::VARCHAR | Oid::NAME, Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR) => {
                Some(|args| Some(Ok(args[0].clone())))
            }
            (Oid::NUMERIC, Oid::FLOAT8) => Some(super::decimal_kernels::to_float),
            (Oid::FLOAT8, Oid::NUMERIC) => Some(super::decimal_kernels::from_whole_floats),
            (Oid::BPCHAR, Oid::TEXT) => Some(|args| Some(crate::keys::key_column(Oid::BPCHAR, &args[0]))),
            _ => None,
        },
        _ => None,
    }
}

/// Two columns, or a column and a constant, of one primitive type.
enum Operands<'a, T: ArrowPrimitiveType> {
    Both(&'a PrimitiveArray<T>, &'a PrimitiveArray<T>),
    Left(&'a PrimitiveArray<T>, T::Native),
    Right(T::Native, &'a PrimitiveArray<T>),
    /// A constant is NULL: so is every result.
    Null(usize),
}

fn constant<T: ArrowPrimitiveType>(value: &ScalarValue) -> Option<Option<T::Native>> {
    let array = value.to_array().ok()?;
    let array = array.as_primitive_opt::<T>()?;
    Some((!array.is_null(0)).then(|| array.value(0)))
}

fn operands<T: ArrowPrimitiveType>(args: &[ColumnarValue]) -> Option<Operands<'_, T>> {
    match args {
        [ColumnarValue::Array(a), ColumnarValue::Array(b)] => {
            Some(Operands::Both(a.as_primitive_opt()?, b.as_primitive_opt()?))
        }
        [ColumnarValue::Array(a), ColumnarValue::Scalar(b)] => Some(match constant::<T>(b)? {
            Some(b) => Operands::Left(a.as_primitive_opt()?, b),
            None => Operands::Null(a.len()),
        }),
        [ColumnarValue::Scalar(a), ColumnarValue::Array(b)] => Some(match constant::<T>(a)? {
            Some(a) => Operands::Right(a, b.as_primitive_opt()?),
            None => Operands::Null(b.len()),
        }),
        _ => None,
    }
}

fn binary<T: ArrowPrimitiveType>(
    args: &[ColumnarValue],
    op: impl Fn(T::Native, T::Native) -> std::result::Result<T::Native, ArrowError>,
) -> Option<Result<ColumnarValue>> {
    let widened: Vec<_> = args.iter().map(|arg| arg.cast_to(&T::DATA_TYPE, None).ok()).collect::<Option<_>>()?;
    let result: std::result::Result<PrimitiveArray<T>, ArrowError> = match operands::<T>(&widened)? {
        Operands::Both(a, b) => compute::try_binary(a, b, op),
        Operands::Left(a, b) => a.try_unary(|a| op(a, b)),
        Operands::Right(a, b) => b.try_unary(|b| op(a, b)),
        Operands::Null(rows) => Ok(PrimitiveArray::new_null(rows)),
    };
    Some(result.map(|array| ColumnarValue::Array(Arc::new(array) as ArrayRef)).map_err(Into::into))
}

#[cold]
fn fail(state: SqlState, message: &str) -> ArrowError {
    ArrowError::ExternalError(Box::new(SqlError::new(state, message)))
}

#[cold]
fn out_of_range(name: &str) -> ArrowError {
    fail(SqlState::NumericValueOutOfRange, &format!("{name} out of range"))
}

#[cold]
fn division_by_zero() -> ArrowError {
    fail(SqlState::DivisionByZero, "division by zero")
}

macro_rules! integer_kernels {
    ($name:expr, $($arrow:ty, $range:literal, $add:literal, $sub:literal, $mul:literal, $div:literal, $rem:literal;)*) => {
        match $name {
            $(
                $add => Some(|args| binary::<$arrow>(args, |a, b| a.checked_add(b).ok_or_else(|| out_of_range($range)))),
                $sub => Some(|args| binary::<$arrow>(args, |a, b| a.checked_sub(b).ok_or_else(|| out_of_range($range)))),
                $mul => Some(|args| binary::<$arrow>(args, |a, b| a.checked_mul(b).ok_or_else(|| out_of_range($range)))),
                $div => Some(|args| binary::<$arrow>(args, |a, b| {
                    if b == 0 { return Err(division_by_zero()); }
                    a.checked_div(b).ok_or_else(|| out_of_range($range))
                })),
                $rem => Some(|args| binary::<$arrow>(args, |a, b| {
                    if b == 0 { return Err(division_by_zero()); }
                    Ok(a.wrapping_rem(b))
                })),
            )*
            _ => None,
        }
    };
}

fn integer(name: &str) -> Option<Kernel> {
    // Operands of two widths, as in `int24pl`, are computed in the greater one.
    let name = match name.strip_prefix("int")?.as_bytes() {
        [a, b, ..] if b.is_ascii_digit() => &format!("int{}{}", char::from(*a.max(b)), &name[5..]),
        _ => name,
    };
    integer_kernels! { name,
        Int16Type, "smallint", "int2pl", "int2mi", "int2mul", "int2div", "int2mod";
        Int32Type, "integer", "int4pl", "int4mi", "int4mul", "int4div", "int4mod";
        Int64Type, "bigint", "int8pl", "int8mi", "int8mul", "int8div", "int8mod";
    }
}

macro_rules! float_kernels {
    ($name:expr, $($arrow:ty, $add:literal, $sub:literal, $mul:literal, $div:literal;)*) => {
        match $name {
            $(
                $add => Some(|args| binary::<$arrow>(args, |a, b| {
                    let result = a + b;
                    if result.is_infinite() && a.is_finite() && b.is_finite() { return Err(overflow()); }
                    Ok(result)
                })),
                $sub => Some(|args| binary::<$arrow>(args, |a, b| {
                    let result = a - b;
                    if result.is_infinite() && a.is_finite() && b.is_finite() { return Err(overflow()); }
                    Ok(result)
                })),
                $mul => Some(|args| binary::<$arrow>(args, |a, b| {
                    let result = a * b;
                    if result.is_infinite() && a.is_finite() && b.is_finite() { return Err(overflow()); }
                    if result == 0.0 && a != 0.0 && b != 0.0 { return Err(underflow()); }
                    Ok(result)
                })),
                $div => Some(|args| binary::<$arrow>(args, |a, b| {
                    if b == 0.0 && !a.is_nan() { return Err(division_by_zero()); }
                    let result = a / b;
                    if result.is_infinite() && a.is_finite() { return Err(overflow()); }
                    if result == 0.0 && a != 0.0 && b.is_finite() { return Err(underflow()); }
                    Ok(result)
                })),
            )*
            _ => None,
        }
    };
}

#[cold]
fn overflow() -> ArrowError {
    fail(SqlState::NumericValueOutOfRange, "value out of range: overflow")
}

#[cold]
fn underflow() -> ArrowError {
    fail(SqlState::NumericValueOutOfRange, "value out of range: underflow")
}

fn float(name: &str) -> Option<Kernel> {
    float_kernels! { name,
        Float32Type, "float4pl", "float4mi", "float4mul", "float4div";
        Float64Type, "float8pl", "float8mi", "float8mul", "float8div";
    }
}

/// Functions of one number.
fn of_one(name: &str, args: &[SqlType]) -> Option<Kernel> {
    let [arg] = args else { return None };
    Some(match (name, arg.oid) {
        ("floor", Oid::FLOAT8) => |args| unary::<Float64Type>(args, |value| Some(value.floor())),
        ("ceil" | "ceiling", Oid::FLOAT8) => |args| unary::<Float64Type>(args, |value| Some(value.ceil())),
        ("round", Oid::FLOAT8) => |args| unary::<Float64Type>(args, |value| Some(rounded(value))),
        ("abs", Oid::FLOAT8) => |args| unary::<Float64Type>(args, |value| Some(value.abs())),
        ("int4um", _) => |args| unary::<Int32Type>(args, i32::checked_neg),
        ("int8um", _) => |args| unary::<Int64Type>(args, i64::checked_neg),
        ("floor", Oid::NUMERIC) => super::decimal_kernels::floor,
        _ => return None,
    })
}

/// `round_ties_even`, which is a call into the C library where the build may not assume SSE4.
fn rounded(value: f64) -> f64 {
    /// Floats from here on have no fraction.
    const WHOLE: f64 = (1_u64 << (f64::MANTISSA_DIGITS - 1)) as f64;
    if value.abs() < WHOLE { (value.abs() + WHOLE - WHOLE).copysign(value) } else { value }
}

/// Declines if a value has no result, so that the row form raises the error.
fn unary<T: ArrowPrimitiveType>(
    args: &[ColumnarValue],
    op: impl Fn(T::Native) -> Option<T::Native>,
) -> Option<Result<ColumnarValue>> {
    let [ColumnarValue::Array(array)] = args else { return None };
    let result = array.as_primitive_opt::<T>()?.try_unary::<_, T, ()>(|value| op(value).ok_or(())).ok()?;
    Some(Ok(ColumnarValue::Array(Arc::new(result))))
}

/// Longer results are left to the row form, which checks their size as they grow.
const CONCATENATED_BYTES_MAX: usize = 4 << 20;

fn concatenate(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let rows =
        args.iter().find_map(|arg| if let ColumnarValue::Array(array) = arg { Some(array.len()) } else { None })?;
    let column = |arg: &ColumnarValue| {
        let bytes = match arg {
            ColumnarValue::Array(array) => array.as_string_opt::<i32>()?.values().len(),
            ColumnarValue::Scalar(text) => text.try_as_str()??.len() * rows,
        };
        (bytes <= CONCATENATED_BYTES_MAX).then(|| arg.to_array(rows).ok())?
    };
    Some(Ok(concat_elements_dyn(&column(&args[0])?, &column(&args[1])?).ok()?.into()))
}

type Compare = fn(&dyn arrow::array::Datum, &dyn arrow::array::Datum) -> std::result::Result<BooleanArray, ArrowError>;

fn compare(args: &[ColumnarValue], op: Compare) -> Option<Result<ColumnarValue>> {
    let constant = |value: &ScalarValue| value.to_array().ok().map(Scalar::new);
    let result = match args {
        [ColumnarValue::Array(a), ColumnarValue::Array(b)] => op(a, b),
        [ColumnarValue::Array(a), ColumnarValue::Scalar(b)] => op(a, &constant(b)?),
        [ColumnarValue::Scalar(a), ColumnarValue::Array(b)] => op(&constant(a)?, b),
        _ => return None,
    };
    Some(result.map(|array| ColumnarValue::Array(Arc::new(array) as ArrayRef)).map_err(Into::into))
}

/// Arrow takes a backslash at the end of a pattern for itself, where it can be an error. Those are left to the row form.
fn general_like(args: &[ColumnarValue], op: Compare) -> Option<Result<ColumnarValue>> {
    let ends_in_escape = match args.get(1)? {
        ColumnarValue::Scalar(pattern) => pattern.try_as_str()?.is_some_and(|pattern| pattern.ends_with('\\')),
        ColumnarValue::Array(patterns) => {
            patterns.as_string_opt::<i32>()?.iter().flatten().any(|pattern| pattern.ends_with('\\'))
        }
    };
    if ends_in_escape { None } else { compare(args, op) }
}

fn text(name: &str) -> Option<Kernel> {
    Some(match name {
        "textcat" => concatenate,
        "texteq" => |args| compare(args, cmp::eq),
        "textne" => |args| compare(args, cmp::neq),
        "textlike" | "bpcharlike" => |args| like::<false, false>(args).or_else(|| general_like(args, comparison::like)),
        "textnlike" | "bpcharnlike" => {
            |args| like::<false, true>(args).or_else(|| general_like(args, comparison::nlike))
        }
        "texticlike" | "bpchariclike" => like::<true, false>,
        "texticnlike" | "bpcharicnlike" => like::<true, true>,
        "starts_with" => |args| compare(args, comparison::starts_with),
        _ => return None,
    })
}
