//! Reads rows from data that arrives in chunks, and counts its lines.
//!
//! An error names the last line of its record, as in PostgreSQL, and a wrong byte its own line.

use bytes::{Buf, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Encoding, FormatSettings, datetime::Now, wire::decode_utf8};

use crate::{
    Column, CopyFormat, CopyOptions, Text, at_line,
    binary::{self, Item},
    context::{in_record, is_at_line},
    decoder::Decoder,
    hints::{self, Refused},
    malformed,
    records::{Fault, Record, Scanner},
    rejects::Rejects,
    values::Converter,
};

/// Longest row: PostgreSQL's bound on a line buffer.
const ROW_BYTES_MAX: usize = (1 << 30) - 1;
/// The end-of-data marker.
const MARKER: &[u8] = b"\\.";
/// White space that may follow the marker in CSV data: a few blank lines.
const TRAILING_BYTES_MAX: usize = 64;

/// The state of one COPY FROM.
pub struct Reader {
    options: CopyOptions,
    columns: Vec<Column>,
    decoder: Decoder,
    scanner: Scanner,
    buffer: BytesMut,
    /// The first record of the buffer, if it was scanned and not read: it may be the marker, or could not be split off.
    undecided: Option<Record>,
    is_last: bool,
    /// The marker or the binary trailer was read.
    has_ended: bool,
    /// Records so far; the binary header counts as one.
    records: u64,
    line: u64,
    /// A row that is not blank was read.
    has_rows: bool,
    /// The first line without values that was taken for a row.
    blank_row: Option<u64>,
    skipped_lines: u64,
    rejects: Rejects,
    /// The first line with a quote that has merged lines, and how many records have one.
    stray_quotes: Option<(u64, u64)>,
    has_ignored_data: bool,
}

impl Reader {
    /// Data is in the client's encoding unless the options name another one.
    pub fn new(options: CopyOptions, columns: Vec<Column>, client: Encoding) -> Self {
        Self {
            decoder: Decoder::new(options.encoding.unwrap_or(client)),
            scanner: Scanner::new(&options),
            options,
            columns,
            buffer: BytesMut::new(),
            undecided: None,
            is_last: false,
            has_ended: false,
            records: 0,
            line: 0,
            has_rows: false,
            blank_row: None,
            skipped_lines: 0,
            rejects: Rejects::default(),
            stray_quotes: None,
            has_ignored_data: false,
        }
    }

    /// Adds data. The caller takes all rows before it adds more.
    pub fn feed(&mut self, data: &[u8]) -> SqlResult<()> {
        if self.buffer.len() > ROW_BYTES_MAX {
            let error = SqlError::new(SqlState::ProgramLimitExceeded, "a row of COPY data is too long");
            return Err(at_line(error, self.line + 1));
        }
        match self.options.format {
            CopyFormat::Binary => self.buffer.extend_from_slice(data),
            CopyFormat::Text | CopyFormat::Csv => self.decoder.feed(data, &mut self.buffer),
        }
        Ok(())
    }

    /// No more data will come.
    pub fn finish(&mut self) {
        self.decoder.finish(&mut self.buffer);
        self.is_last = true;
    }

    /// The line of the row that was read last, from 1.
    pub fn line(&self) -> u64 {
        self.line
    }

    /// The next row; `None` at the end, or when more data is needed. An error ends the reading.
    pub fn next_row(&mut self, format: &FormatSettings, now: Now) -> SqlResult<Option<Vec<Datum>>> {
        if self.options.format == CopyFormat::Binary {
            return self.next_binary(format, now);
        }
        while let Some(record) = self.next_record() {
            let row = self.read_record(&record, format, now)?;
            self.buffer.advance(record.used);
            if row.is_some() {
                return Ok(row);
            }
        }
        Ok(None)
    }

    /// Takes the next complete records, up to about so many bytes, for a reader of their own. That one answers the rows and the error
    /// that this one would have. `None` if the next record is incomplete, or may change what is known of the data as a whole.
    pub fn split_off(&mut self, bytes_max: usize) -> Option<Self> {
        if !self.is_regular() {
            return None;
        }
        let (scanner, line, records, mut used) = (self.scanner.clone(), self.line, self.records, 0);
        while used < bytes_max
            && let Some(record) = self.scanner.next(&self.buffer[used..], false)
        {
            let bytes = &self.buffer[used..used + record.length];
            let is_odd = record.fault.is_some() || record.has_marker || record.stray_quote.is_some();
            if is_odd || bytes.len() > bytes_max || bytes == MARKER || hints::is_blank(bytes, self.options.delimiter) {
                self.undecided = Some(record);
                break;
            }
            self.line += 1 + if record.is_multiline { self.scanner.line_breaks(bytes) } else { 0 };
            self.records += 1;
            used += record.used;
        }
        (used > 0).then(|| Self {
            options: self.options.clone(),
            columns: self.columns.clone(),
            decoder: self.decoder.clone(),
            buffer: self.buffer.split_to(used),
            undecided: None,
            is_last: true,
            rejects: Rejects::default(),
            scanner,
            line,
            records,
            ..*self
        })
    }

    /// Whether it is in the middle of text whose records have all been ordinary rows. Then [`Self::split_off`] answers `None` only
    /// for want of data.
    pub fn is_regular(&self) -> bool {
        let has_remarks = self.blank_row.is_some() || self.skipped_lines > 0 || self.stray_quotes.is_some();
        let is_ending = self.is_last || self.has_ended || self.decoder.failure().is_some();
        // Skipped rows are counted in one place.
        self.has_rows && self.undecided.is_none() && !has_remarks && !is_ending && self.options.tolerance.is_none()
    }

    /// Adds a hint to an error that a constraint has raised for a row without values.
    pub fn explain(&self, error: SqlError) -> SqlError {
        let is_blank = self.blank_row.is_some_and(|line| is_at_line(&error, line));
        hints::with_cause(error, is_blank.then(|| hints::BLANK_LINE.to_owned()))
    }

    /// Warnings (01000) and notices (00000) about lines that have not become rows of their own.
    pub fn remarks(&self) -> Vec<SqlError> {
        let mut remarks = self.rejects.notices(self.options.tolerance.unwrap_or_default());
        if let Some((line, records)) = self.stray_quotes {
            let message =
                format!("a quote in the middle of a field in line {line} has merged several lines into one row");
            let warning = SqlError::new(SqlState::Warning, message).with_detail(format!("Rows like this: {records}."));
            remarks.push(warning.with_hint(hints::STRAY_QUOTE));
        }
        if self.has_ignored_data {
            let message = format!("data after the end-of-copy marker in line {} was ignored", self.line + 1);
            remarks.push(SqlError::new(SqlState::Warning, message).with_hint("Remove the line \"\\.\" to load it."));
        }
        if self.skipped_lines > 0 {
            let lines = if self.skipped_lines == 1 { "line was" } else { "lines were" };
            let message = format!("{} blank {lines} skipped", self.skipped_lines);
            remarks.push(SqlError::new(SqlState::SuccessfulCompletion, message));
        }
        remarks
    }

    /// The next record that is not the marker. It stays in the buffer.
    fn next_record(&mut self) -> Option<Record> {
        if !self.has_ended {
            let is_last = self.is_last || self.decoder.failure().is_some();
            let record = self.undecided.take().or_else(|| self.scanner.next(&self.buffer, is_last))?;
            if self.buffer[..record.length] != *MARKER {
                return Some(record);
            }
            if self.options.format == CopyFormat::Csv {
                // In CSV the marker is a value like any other, but psql before version 18 ends its data with such a line.
                let rest = &self.buffer[record.used..];
                if record.used == record.length || rest.len() > TRAILING_BYTES_MAX || !rest.trim_ascii().is_empty() {
                    return Some(record);
                }
                if !is_last {
                    self.undecided = Some(record);
                    return None;
                }
            }
            self.buffer.advance(record.used);
            self.has_ended = true;
        }
        self.has_ignored_data |= !self.buffer.trim_ascii().is_empty();
        self.buffer.clear();
        None
    }

    /// The row of the buffer's first record, unless the options skip it.
    fn read_record(&mut self, record: &Record, format: &FormatSettings, now: Now) -> SqlResult<Option<Vec<Datum>>> {
        let (bytes, first_line) = (&self.buffer[..record.length], self.line + 1);
        let line_at = |position: usize| first_line + self.scanner.line_breaks(&bytes[..position]);
        let line = if record.is_multiline { line_at(bytes.len()) } else { first_line };
        let text =
            decode_utf8(bytes).map_err(|error| at_line(self.encoding_error(error), line_at(valid_bytes(bytes))))?;
        if let Some(fault) = record.fault {
            let error = fault.error(self.options.format);
            let Fault::OpenQuote(position) = fault else { return Err(at_line(error, line)) };
            let opened = line_at(record.stray_quote.unwrap_or(position));
            return Err(in_record(error.with_hint(hints::open_quote(opened)), line, text));
        }
        if record.has_marker {
            return Err(at_line(malformed("end-of-copy marker is not alone on its line"), line));
        }
        if let Some(position) = record.stray_quote {
            self.stray_quotes.get_or_insert((line_at(position), 0)).1 += 1;
        }
        (self.line, self.records) = (line, self.records + 1);
        let is_header = self.records <= self.options.header_lines;
        if is_header && !self.options.header_matches {
            return Ok(None);
        }
        let is_blank = !is_header && hints::is_blank(bytes, self.options.delimiter);
        if is_blank {
            if self.options.skip_blank_lines {
                self.skipped_lines += 1;
                return Ok(None);
            }
            self.blank_row.get_or_insert(line);
        }
        let fields = self.options.fields(text, self.columns.len()).map_err(|error| in_record(error, line, text))?;
        let row = if is_header {
            self.check_header(&fields).map(|()| None).map_err(|error| in_record(error, line, text))
        } else {
            self.converter(format, now).text_row(&fields, text).map(Some)
        };
        self.has_rows |= row.is_ok() && !is_header && !is_blank;
        let row = match self.options.tolerance {
            Some(tolerance) => row.or_else(|error| self.rejects.add(error, line, tolerance).map(|()| None)),
            None => row,
        };
        row.map_err(|error| hints::with_cause(error, self.refused(record, text, &fields).cause()))
    }

    fn refused<'a>(&'a self, record: &Record, text: &'a str, fields: &'a [Text<'a>]) -> Refused<'a> {
        Refused {
            options: &self.options,
            columns: &self.columns,
            text,
            fields,
            number: self.records,
            is_before_rows: !self.has_rows,
            has_stray_quote: record.stray_quote.is_some(),
            following: (&self.scanner, &self.buffer[record.used..]),
        }
    }

    fn converter<'a>(&'a self, format: &'a FormatSettings, now: Now) -> Converter<'a> {
        Converter { columns: &self.columns, options: &self.options, format, now, line: self.line }
    }

    /// The decoder knows better what is wrong with bytes that it could not convert.
    fn encoding_error(&self, error: SqlError) -> SqlError {
        let error = self.decoder.failure().cloned().unwrap_or(error);
        let hint = hints::of_encoding(&error, self.decoder.magic(), self.decoder.encoding());
        error.with_hint(hint)
    }

    /// HEADER MATCH: the first line has the names of the columns in their order.
    fn check_header(&self, fields: &[Text<'_>]) -> SqlResult<()> {
        if fields.len() != self.columns.len() {
            let (got, expected) = (fields.len(), self.columns.len());
            return Err(malformed(format!("wrong number of fields in header line: got {got}, expected {expected}")));
        }
        for (number, (field, Column { name, .. })) in (1..).zip(fields.iter().zip(&self.columns)) {
            let got = match field {
                Some(field) if field == name => continue,
                Some(field) => format!("\"{field}\""),
                None => format!("null value (\"{}\")", self.options.null),
            };
            let message = format!("column name mismatch in header line field {number}: got {got}, expected \"{name}\"");
            return Err(malformed(message));
        }
        Ok(())
    }

    /// As in PostgreSQL, the trailer may be missing: some drivers send none.
    fn next_binary(&mut self, format: &FormatSettings, now: Now) -> SqlResult<Option<Vec<Datum>>> {
        if self.records == 0 {
            let Some(length) = binary::header(&self.buffer, self.is_last)? else { return Ok(None) };
            self.buffer.advance(length);
            self.records = 1;
        }
        let line = self.line + 1;
        if !self.has_ended {
            match binary::item(&self.buffer, self.columns.len()).map_err(|error| at_line(error, line))? {
                Item::Row(fields, used) => {
                    self.line = line;
                    let row = self.converter(format, now).binary_row(&fields)?;
                    self.buffer.advance(used);
                    return Ok(Some(row));
                }
                Item::Incomplete if self.is_last && !self.buffer.is_empty() => {
                    return Err(at_line(binary::truncated(), line));
                }
                Item::Incomplete => return Ok(None),
                Item::Trailer => {
                    self.buffer.advance(size_of_val(&binary::TRAILER));
                    self.has_ended = true;
                }
            }
        }
        if self.buffer.is_empty() {
            Ok(None)
        } else {
            Err(at_line(malformed("received copy data after EOF marker"), line))
        }
    }
}

/// How many bytes precede the one that `decode_utf8` refuses.
fn valid_bytes(bytes: &[u8]) -> usize {
    match str::from_utf8(bytes) {
        Ok(text) => text.find('\0').unwrap_or(text.len()),
        Err(error) => error.valid_up_to(),
    }
}
