//! Finds where the records of text and CSV data end. A record is a line, or several where a value holds line breaks.
//!
//! The first line decides, as in PostgreSQL, whether lines end in a carriage return alone. Otherwise LF and CRLF may be
//! mixed. Any other line break outside of a value is an error: taken for data, it would merge two rows.

use sql_error::SqlError;

use crate::{CopyFormat, CopyOptions, malformed};

/// What is known of the first record of some data.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Record {
    /// Its bytes without its line break.
    pub(crate) length: usize,
    /// Its bytes with its line break.
    pub(crate) used: usize,
    /// A value in it holds a line break.
    pub(crate) is_multiline: bool,
    /// Text format: `\.` stands in it.
    pub(crate) has_marker: bool,
    /// Where a quote opens in the middle of a field and encloses a line break.
    pub(crate) stray_quote: Option<usize>,
    /// What ends it, if that is not the right line break.
    pub(crate) fault: Option<Fault>,
}

/// A wrong end of a record.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    CarriageReturn,
    Newline,
    /// The data ends within the quote that opens at this position.
    OpenQuote(usize),
}

/// Looks at each byte once, however many chunks a record arrives in.
#[derive(Clone, Debug)]
pub(crate) struct Scanner {
    is_csv: bool,
    delimiter: u8,
    quote: u8,
    escape: u8,
    /// The last byte of a line break, once a line has ended.
    line_break: Option<u8>,
    position: usize,
    /// Where the quote opened that `position` is inside of.
    open_quote: Option<usize>,
    /// Whether the quoted text began in the middle of its field.
    is_stray: bool,
    record: Record,
}

impl Scanner {
    pub(crate) fn new(options: &CopyOptions) -> Self {
        let is_csv = options.format == CopyFormat::Csv;
        let (quote, escape) = if is_csv { (options.quote, options.escape) } else { (b'\\', b'\\') };
        let (line_break, position, open_quote, is_stray, record) = Default::default();
        Self { is_csv, delimiter: options.delimiter, quote, escape, line_break, position, open_quote, is_stray, record }
    }

    /// The first record of the data, if it is complete. The caller removes it before asking again, and otherwise only
    /// appends. With `is_last`, nothing will be appended.
    pub(crate) fn next(&mut self, data: &[u8], is_last: bool) -> Option<Record> {
        let (quote, escape) = (self.quote, self.escape);
        let is_special = |byte: &u8| matches!(byte, b'\n' | b'\r') || *byte == quote || *byte == escape;
        let find = |rest: &[u8]| {
            if quote == escape { memchr::memchr3(b'\n', b'\r', quote, rest) } else { rest.iter().position(is_special) }
        };
        while let Some(distance) = find(&data[self.position..]) {
            self.position += distance;
            let (byte, next) = (data[self.position], data.get(self.position + 1).copied());
            if next.is_none() && !is_last && (byte != b'\n' || self.open_quote.is_some()) {
                return None;
            }
            if matches!(byte, b'\n' | b'\r') && self.open_quote.is_none() {
                return Some(self.end_line(byte, next));
            }
            self.position += if self.is_csv { self.pass_csv(data, byte, next) } else { self.pass_backslash(next) };
        }
        self.position = data.len();
        (is_last && !data.is_empty()).then(|| self.end(0, self.open_quote.map(Fault::OpenQuote)))
    }

    /// How many line breaks some bytes of a record hold.
    pub(crate) fn line_breaks(&self, bytes: &[u8]) -> u64 {
        let line_break = self.line_break.unwrap_or(b'\n');
        bytes.iter().filter(|byte| **byte == line_break).count() as u64
    }

    /// Answers how many bytes the backslash and what it escapes are.
    fn pass_backslash(&mut self, next: Option<u8>) -> usize {
        self.record.has_marker |= next == Some(b'.');
        self.record.is_multiline |= matches!(next, Some(b'\n' | b'\r'));
        1 + usize::from(next.is_some())
    }

    /// Answers how many bytes belong together.
    fn pass_csv(&mut self, data: &[u8], byte: u8, next: Option<u8>) -> usize {
        match self.open_quote {
            None if byte == self.quote => {
                self.open_quote = Some(self.position);
                let before = data[..self.position].iter().rfind(|byte| **byte != b' ' || self.delimiter == b' ');
                self.is_stray = before.is_some_and(|before| *before != self.delimiter);
            }
            None => {}
            Some(_) if byte == self.escape && (next == Some(self.quote) || next == Some(self.escape)) => return 2,
            Some(_) if byte == self.quote => self.open_quote = None,
            Some(_) if byte == self.escape => {}
            Some(opened) => {
                self.record.is_multiline = true;
                self.record.stray_quote = self.record.stray_quote.or(self.is_stray.then_some(opened));
            }
        }
        1
    }

    fn end_line(&mut self, byte: u8, next: Option<u8>) -> Record {
        let (line_break, bytes, fault) = match (self.line_break, byte, next) {
            (Some(b'\r'), b'\n', _) => (b'\r', 1, Some(Fault::Newline)),
            (_, b'\n', _) => (b'\n', 1, None),
            (None | Some(b'\n'), _, Some(b'\n')) => (b'\n', 2, None),
            (Some(b'\n'), _, next) => (b'\n', 1, next.map(|_| Fault::CarriageReturn)),
            _ => (b'\r', 1, None),
        };
        self.line_break = Some(line_break);
        self.end(bytes, fault)
    }

    fn end(&mut self, break_bytes: usize, fault: Option<Fault>) -> Record {
        let length = std::mem::take(&mut self.position);
        self.open_quote = None;
        Record { length, used: length + break_bytes, fault, ..std::mem::take(&mut self.record) }
    }
}

impl Fault {
    /// The error in PostgreSQL's words.
    pub(crate) fn error(self, format: CopyFormat) -> SqlError {
        let (name, escaped) = match self {
            Self::CarriageReturn => ("carriage return", "\\r"),
            Self::Newline => ("newline", "\\n"),
            Self::OpenQuote(_) => return malformed("unterminated CSV quoted field"),
        };
        if format == CopyFormat::Csv {
            malformed(format!("unquoted {name} found in data"))
                .with_hint(format!("Use quoted CSV field to represent {name}."))
        } else {
            malformed(format!("literal {name} found in data"))
                .with_hint(format!("Use \"{escaped}\" to represent {name}."))
        }
    }
}
