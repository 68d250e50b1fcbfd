//! Literals and parameters.

use plan::Expr;
use resolver::data_types;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, DateTimeField, Value},
    tokenizer::Span,
};
use types::{CastContext, Datum, IntervalFields, Numeric, Oid, SqlType};

use crate::bind::Binder;

/// Highest parameter number: the protocol counts them in 16 bits.
const MAX_PARAMETERS: usize = 65_535;

impl Binder<'_> {
    pub(super) fn value(&mut self, value: &ast::ValueWithSpan) -> SqlResult<Expr> {
        let untyped =
            |text: &str| Ok(Expr::Constant { value: Datum::text(text), sql_type: SqlType::new(Oid::UNKNOWN) });
        match &value.value {
            Value::Number(digits, _) => number(digits),
            Value::SingleQuotedString(text)
            | Value::EscapedStringLiteral(text)
            | Value::UnicodeStringLiteral(text)
            | Value::DollarQuotedString(ast::DollarQuotedString { value: text, .. }) => untyped(text),
            Value::NationalStringLiteral(text) => {
                Ok(Expr::Constant { value: Datum::text(text.as_str()), sql_type: SqlType::new(Oid::BPCHAR) })
            }
            Value::Boolean(truth) => {
                Ok(Expr::Constant { value: Datum::Bool(*truth), sql_type: SqlType::new(Oid::BOOL) })
            }
            Value::Null => Ok(Expr::null(SqlType::new(Oid::UNKNOWN))),
            Value::Placeholder(name) => self.parameter(name).map_err(|error| self.resolver.at(value.span, error)),
            Value::SingleQuotedByteStringLiteral(digits) => self.bits('b', digits, value.span),
            // `0x1F` comes as `X'1F'` does, which is a character longer.
            Value::HexStringLiteral(digits) if is_number(digits, value.span) => {
                let message = format!("trailing junk after numeric literal at or near \"0x{digits}\"");
                Err(self.resolver.at(value.span, SqlError::new(SqlState::SyntaxError, message)))
            }
            Value::HexStringLiteral(digits) => self.bits('x', digits, value.span),
            other => {
                let message = format!("syntax error at or near \"{other}\"");
                Err(self.resolver.at(value.span, SqlError::new(SqlState::SyntaxError, message)))
            }
        }
    }

    fn bits(&self, radix: char, digits: &str, span: Span) -> SqlResult<Expr> {
        let text = Datum::text(format!("{radix}{digits}"));
        self.literal(text, SqlType::new(Oid::BIT), CastContext::Explicit).map_err(|error| self.resolver.at(span, error))
    }

    fn parameter(&mut self, name: &str) -> SqlResult<Expr> {
        if let Some(variable) = self.numbered_variable(name)? {
            return Ok(variable);
        }
        let digits = name.strip_prefix('$').filter(|_| self.takes_parameters);
        let number: Option<usize> = digits.and_then(|digits| digits.parse().ok());
        let Some(index) = number.and_then(|number| number.checked_sub(1)).filter(|index| *index < MAX_PARAMETERS)
        else {
            return Err(SqlError::new(SqlState::UndefinedParameter, format!("there is no parameter {name}")));
        };
        if self.parameters.len() <= index {
            self.parameters.resize(index + 1, None);
        }
        let sql_type = self.parameters[index].unwrap_or(SqlType::new(Oid::UNKNOWN));
        Ok(Expr::Parameter { index, sql_type })
    }

    /// `DATE '2020-01-01'`
    pub(super) fn typed_string(&mut self, typed: &ast::TypedString) -> SqlResult<Expr> {
        let target = self.resolver.sql_type(&typed.data_type)?;
        let text = typed.value.value.clone().into_string().unwrap_or_default();
        self.literal(Datum::text(text), target, CastContext::Explicit)
            .map_err(|error| self.resolver.at(typed.value.span, error))
    }

    /// `INTERVAL '1' DAY`: the fields are what the value is limited to, and the last one counts what has no unit.
    pub(super) fn interval(&mut self, interval: &ast::Interval) -> SqlResult<Expr> {
        let ast::Expr::Value(value) = &*interval.value else {
            return Err(SqlError::new(SqlState::SyntaxError, "an interval literal needs a string"));
        };
        let text = value.value.clone().into_string().unwrap_or_default();
        let fields = interval_fields(interval.leading_field.as_ref(), interval.last_field.as_ref())?;
        let precision = interval.leading_precision.or(interval.fractional_seconds_precision);
        let target = data_types::interval_of(fields, precision);
        self.literal(Datum::text(text), target, CastContext::Explicit)
            .map_err(|error| self.resolver.at(value.span, error))
    }
}

fn is_number(digits: &str, span: Span) -> bool {
    span.end.column.checked_sub(span.start.column) == Some(digits.len() as u64 + 2)
}

/// The fields of `YEAR TO MONTH` and its like.
fn interval_fields(first: Option<&DateTimeField>, last: Option<&DateTimeField>) -> SqlResult<IntervalFields> {
    use DateTimeField as F;
    Ok(match (first, last) {
        (None, _) => IntervalFields::ALL,
        (Some(F::Year), None) => IntervalFields::YEAR,
        (Some(F::Year), Some(F::Month)) => IntervalFields::YEAR_TO_MONTH,
        (Some(F::Month), None) => IntervalFields::MONTH,
        (Some(F::Day), None) => IntervalFields::DAY,
        (Some(F::Day), Some(F::Hour)) => IntervalFields::DAY_TO_HOUR,
        (Some(F::Day), Some(F::Minute)) => IntervalFields::DAY_TO_MINUTE,
        (Some(F::Day), Some(F::Second)) => IntervalFields::DAY_TO_SECOND,
        (Some(F::Hour), None) => IntervalFields::HOUR,
        (Some(F::Hour), Some(F::Minute)) => IntervalFields::HOUR_TO_MINUTE,
        (Some(F::Hour), Some(F::Second)) => IntervalFields::HOUR_TO_SECOND,
        (Some(F::Minute), None) => IntervalFields::MINUTE,
        (Some(F::Minute), Some(F::Second)) => IntervalFields::MINUTE_TO_SECOND,
        (Some(F::Second), None) => IntervalFields::SECOND,
        (Some(first), last) => {
            let near = last.unwrap_or(first).to_string().to_lowercase();
            return Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{near}\"")));
        }
    })
}

/// An integer when it fits, otherwise numeric.
pub(super) fn number(digits: &str) -> SqlResult<Expr> {
    let constant = |value, oid| Ok(Expr::Constant { value, sql_type: SqlType::new(oid) });
    if let Ok(value) = digits.parse::<i32>() {
        return constant(Datum::Int4(value), Oid::INT4);
    }
    if let Ok(value) = digits.parse::<i64>() {
        return constant(Datum::Int8(value), Oid::INT8);
    }
    constant(Datum::Numeric(Numeric::parse(digits)?), Oid::NUMERIC)
}
