//! Converts the fields of a record to the values of their columns.

use std::borrow::Cow;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    CastContext, Datum, FormatSettings, Oid, SqlType,
    datetime::Now,
    decode_value,
    interrupt::catching,
    text::{check_domain, parse_datum},
    wire::decode_binary,
};

use crate::{
    CopyOptions, Text,
    context::{in_column, in_record},
    hints, malformed,
};

/// A column of the data.
#[derive(Clone, Debug)]
pub struct Column {
    /// Its name in the table.
    pub name: String,
    /// Its type.
    pub sql_type: SqlType,
}

impl Column {
    /// Whether its values have a decimal separator.
    pub(crate) fn has_fractions(&self) -> bool {
        matches!(self.sql_type.oid, Oid::NUMERIC | Oid::FLOAT4 | Oid::FLOAT8 | Oid::MONEY)
    }
}

/// What the values of one record are read with.
pub(crate) struct Converter<'a> {
    pub(crate) columns: &'a [Column],
    pub(crate) options: &'a CopyOptions,
    pub(crate) format: &'a FormatSettings,
    pub(crate) now: Now,
    pub(crate) line: u64,
}

impl Converter<'_> {
    /// As in PostgreSQL, a missing field is noticed only after the values before it.
    pub(crate) fn text_row(&self, fields: &[Text<'_>], record: &str) -> SqlResult<Vec<Datum>> {
        let refused = |message: String| in_record(malformed(message), self.line, record);
        if self.columns.is_empty() && record.is_empty() {
            return Ok(Vec::new());
        }
        if fields.len() > self.columns.len() {
            return Err(refused("extra data after last expected column".to_owned()));
        }
        let mut row = Vec::with_capacity(self.columns.len());
        for (at, column) in self.columns.iter().enumerate() {
            let field =
                fields.get(at).ok_or_else(|| refused(format!("missing data for column \"{}\"", column.name)))?;
            let value = field.as_deref().map_or_else(|| self.null(column), |text| self.text(column, text));
            row.push(value.map_err(|error| in_column(error, self.line, &column.name, field.as_deref()))?);
        }
        Ok(row)
    }

    pub(crate) fn binary_row(&self, fields: &[Option<&[u8]>]) -> SqlResult<Vec<Datum>> {
        let value = |(column, field): (&Column, &Option<&[u8]>)| {
            let value = field.map_or_else(|| self.null(column), |bytes| self.binary(column, bytes));
            value.map_err(|error| in_column(error, self.line, &column.name, None))
        };
        self.columns.iter().zip(fields).map(value).collect()
    }

    fn null(&self, column: &Column) -> SqlResult<Datum> {
        check_domain(column.sql_type, &Datum::Null, self.format).map(|()| Datum::Null)
    }

    fn text(&self, column: &Column, text: &str) -> SqlResult<Datum> {
        let has_comma = self.options.decimal_comma && column.has_fractions();
        let plain = if has_comma { Cow::Owned(with_decimal_point(text)?) } else { Cow::Borrowed(text) };
        catching(|| parse_datum(column.sql_type, &plain, self.format, self.now, CastContext::Assignment))
            .map_err(|error| hints::with_cause(error, hints::of_number(column, &plain)))
    }

    fn binary(&self, column: &Column, bytes: &[u8]) -> SqlResult<Datum> {
        catching(|| decode_binary(&decode_value(bytes, column.sql_type, self.format)?, column.sql_type, self.format))
    }
}

/// A point is refused: `1.234` may be a thousand times what it seems to be.
fn with_decimal_point(text: &str) -> SqlResult<String> {
    if text.contains('.') || text.matches(',').nth(1).is_some() {
        let message = format!("invalid input syntax for a number with a decimal comma: \"{text}\"");
        return Err(SqlError::new(SqlState::InvalidTextRepresentation, message)
            .with_hint("With DECIMAL_SEPARATOR ',' a number can have neither a point nor thousands separators."));
    }
    Ok(text.replace(',', "."))
}
