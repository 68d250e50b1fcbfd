//! The options of COPY, after the binder has resolved them.

use sql_error::{SqlError, SqlResult, SqlState};
use types::Encoding;

use crate::{Text, csv, text};

/// Data formats of COPY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyFormat {
    /// text
    Text,
    /// csv
    Csv,
    /// binary
    Binary,
}

/// Options of COPY with PostgreSQL's defaults for the format filled in.
#[derive(Clone, Debug)]
pub struct CopyOptions {
    /// FORMAT.
    pub format: CopyFormat,
    /// DELIMITER.
    pub delimiter: u8,
    /// NULL.
    pub null: String,
    /// HEADER: how many records precede the rows.
    pub header_lines: u64,
    /// HEADER MATCH: the first line must have the names of the columns.
    pub header_matches: bool,
    /// QUOTE (csv).
    pub quote: u8,
    /// ESCAPE (csv).
    pub escape: u8,
    /// FORCE_QUOTE: positions of columns; all with `*`.
    pub force_quote: Vec<usize>,
    /// FORCE_NOT_NULL: positions of columns.
    pub force_not_null: Vec<usize>,
    /// FORCE_NULL: positions of columns.
    pub force_null: Vec<usize>,
    /// FREEZE: nobody else may see the table's rows yet, which then need no check of their own.
    pub freeze: bool,
    /// ENCODING; without it the data is in the client's.
    pub encoding: Option<Encoding>,
    /// DECIMAL_SEPARATOR ','.
    pub decimal_comma: bool,
    /// SKIP_BLANK_LINES.
    pub skip_blank_lines: bool,
    /// ON_ERROR ignore.
    pub tolerance: Option<crate::Tolerance>,
}

impl CopyOptions {
    /// The defaults of a format.
    pub fn new(format: CopyFormat) -> Self {
        let (delimiter, null) = if format == CopyFormat::Csv { (b',', "") } else { (b'\t', "\\N") };
        Self {
            format,
            delimiter,
            null: null.to_owned(),
            header_lines: 0,
            header_matches: false,
            quote: b'"',
            escape: b'"',
            force_quote: Vec::new(),
            force_not_null: Vec::new(),
            force_null: Vec::new(),
            freeze: false,
            encoding: None,
            decimal_comma: false,
            skip_blank_lines: false,
            tolerance: None,
        }
    }

    /// Refuses delimiters, quotes and NULL strings that would make the data ambiguous.
    pub fn check(&self) -> SqlResult<()> {
        let delimiter = char::from(self.delimiter);
        if matches!(delimiter, '\r' | '\n') {
            let message = "COPY delimiter cannot be newline or carriage return";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        if self.null.contains(['\r', '\n']) {
            let message = "COPY null representation cannot use newline or carriage return";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        if self.format == CopyFormat::Text && "\\.abcdefghijklmnopqrstuvwxyz0123456789".contains(delimiter) {
            let message = format!("COPY delimiter cannot be \"{delimiter}\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        if self.format == CopyFormat::Csv && self.delimiter == self.quote {
            let message = "COPY delimiter and quote must be different";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        if self.null.contains(delimiter) {
            let message = "COPY delimiter must not appear in the NULL specification";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        if self.format == CopyFormat::Csv && self.null.contains(char::from(self.quote)) {
            let message = "CSV quote character must not appear in the NULL specification";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        Ok(())
    }

    /// The fields of a record, which should be so many.
    pub(crate) fn fields<'r>(&self, record: &'r str, columns: usize) -> SqlResult<Vec<Text<'r>>> {
        match self.format {
            CopyFormat::Csv => Ok(csv::fields(record, columns, self)),
            CopyFormat::Text | CopyFormat::Binary => text::fields(record, columns, self),
        }
    }
}
