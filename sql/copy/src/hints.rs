//! Names the likely cause of a refused record, and the option that mends it.
//!
//! Runs only after an error, and changes nothing but its hint.

use sql_error::SqlError;
use types::{Encoding, Oid};

use crate::{Column, CopyFormat, CopyOptions, Text, records::Scanner};

pub(crate) const BLANK_LINE: &str = "The line is blank. Remove it, or use the option SKIP_BLANK_LINES.";
pub(crate) const STRAY_QUOTE: &str = "Enclose a field that holds a quote in quotes and double the quote, or name a \
                                      character that does not occur in the data with the option QUOTE.";
/// What spreadsheets and databases separate fields by: the byte, its name, and its literal in SQL.
const DELIMITERS: [(u8, &str, &str); 4] =
    [(b';', "semicolons", "';'"), (b'\t', "tabs", "E'\\t'"), (b',', "commas", "','"), (b'|', "vertical bars", "'|'")];
/// Records among which the header is looked for. Titles and notes above a table take a few lines.
const HEADING_RECORDS_MAX: usize = 20;
/// Longer records are not analyzed: nobody has typed them, and each attempt copies them.
const ANALYZED_BYTES_MAX: usize = 1 << 20;

/// Adds the hint, if there is one. What concerns the whole line goes before what was said of one value.
pub(crate) fn with_cause(error: SqlError, hint: Option<String>) -> SqlError {
    match hint {
        Some(hint) => error.with_hint(hint),
        None => error,
    }
}

/// Whether a record holds nothing but white space and delimiters, as the empty rows of a spreadsheet do.
pub(crate) fn is_blank(record: &[u8], delimiter: u8) -> bool {
    record.iter().all(|byte| *byte == delimiter || matches!(byte, b' ' | b'\t'))
}

pub(crate) fn open_quote(line: u64) -> String {
    format!("A quote in line {line} is not closed. {STRAY_QUOTE}")
}

/// For bytes that are no text in an encoding, in data that begins with `magic`.
pub(crate) fn of_encoding(error: &SqlError, magic: &[u8], encoding: Encoding) -> String {
    match magic {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [1..=255, 0, 1..=255, 0] | [0, 1..=255, 0, 1..=255] => {
            "The data is in the encoding UTF-16 or UTF-32, which the option ENCODING does not offer. Save it as UTF-8, or \
             convert it with iconv."
                .to_owned()
        }
        [0x1f, 0x8b, ..] => "The data is compressed with gzip. Decompress it first.".to_owned(),
        b"PK\x03\x04" | b"\xd0\xcf\x11\xe0" => "The data is a workbook or an archive. Save the sheet as CSV.".to_owned(),
        b"PGCO" => "The data is in the binary format. Use the option FORMAT binary.".to_owned(),
        _ if error.has_cause::<types::wire::ZeroByte>() => {
            "Text cannot hold zero bytes. Remove them from the data.".to_owned()
        }
        _ => {
            let other = if encoding.is_text() { "WIN1252" } else { "UTF8" };
            format!(
                "The data is not in the encoding {}. Name its encoding with the option ENCODING, such as ENCODING '{other}'.",
                encoding.name()
            )
        }
    }
}

/// For a value that its column has refused.
pub(crate) fn of_number(column: &Column, text: &str) -> Option<String> {
    let is_integer = matches!(column.sql_type.oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    let text = text.trim().trim_start_matches(['+', '-']);
    let is_separator = |c: char| matches!(c, ',' | '.' | '\'' | ' ' | '\u{a0}' | '\u{202f}');
    let groups: Vec<&str> = text.split(is_separator).take(ANALYZED_BYTES_MAX).collect();
    if !(is_integer || column.has_fractions()) || groups.len() < 2 || !groups[1..].iter().all(|group| is_digits(group))
    {
        return None;
    }
    let is_grouped = is_digits(groups[0]) && groups[0].len() <= 3 && groups[1].len() == 3;
    let has_comma = groups.len() == 2 && text.contains(',') && (groups[0].is_empty() || is_digits(groups[0]));
    let hint = match (has_comma && !is_integer, is_grouped) {
        (true, false) => "The number has a decimal comma. Use the option DECIMAL_SEPARATOR ','.",
        (true, true) => {
            "If this is a decimal comma, use the option DECIMAL_SEPARATOR ','. If it separates thousands, save the numbers \
             without separators."
        }
        (false, true) if groups.len() > 2 || is_integer || !text.contains('.') => {
            "The number seems to have thousands separators. Save the numbers without them."
        }
        (false, _) => return None,
    };
    Some(hint.to_owned())
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// A record that could not be made a row.
pub(crate) struct Refused<'a> {
    pub(crate) options: &'a CopyOptions,
    pub(crate) columns: &'a [Column],
    pub(crate) text: &'a str,
    pub(crate) fields: &'a [Text<'a>],
    /// Its position among the records, from 1.
    pub(crate) number: u64,
    pub(crate) is_before_rows: bool,
    pub(crate) has_stray_quote: bool,
    /// What has arrived of the data after it.
    pub(crate) following: (&'a Scanner, &'a [u8]),
}

impl Refused<'_> {
    pub(crate) fn cause(&self) -> Option<String> {
        if self.text.len() > ANALYZED_BYTES_MAX {
            return None;
        }
        self.other_delimiter()
            .or_else(|| self.heading())
            .or_else(|| is_blank(self.text.as_bytes(), self.options.delimiter).then(|| BLANK_LINE.to_owned()))
            .or_else(|| self.has_stray_quote.then(|| format!("A quote has merged several lines. {STRAY_QUOTE}")))
            .or_else(|| self.extra_fields())
    }

    /// Another delimiter gives the right number of fields, or the only split there is.
    fn other_delimiter(&self) -> Option<String> {
        let count = |delimiter: u8| {
            let options = CopyOptions { delimiter, ..CopyOptions::new(CopyFormat::Csv) };
            options.fields(self.text, 0).map_or(0, |fields| fields.len())
        };
        let wanted = self.columns.len();
        let fits = |delimiter: u8| match self.fields.len() {
            1 => count(delimiter) >= wanted,
            // Decimal commas can give the right number of fields by chance, but then the first one holds the others.
            found if found == wanted => count(delimiter) == wanted && self.field(0).as_bytes().contains(&delimiter),
            _ => count(delimiter) == wanted,
        };
        let others = DELIMITERS.iter().filter(|(delimiter, ..)| *delimiter != self.options.delimiter);
        let (_, name, literal) = others.filter(|_| wanted > 1).find(|(delimiter, ..)| fits(*delimiter))?;
        let options = if self.options.format == CopyFormat::Csv { "option" } else { "options FORMAT csv," };
        Some(format!("The fields seem to be separated by {name}. Use the {options} DELIMITER {literal}."))
    }

    /// The record is a header, or stands above one.
    fn heading(&self) -> Option<String> {
        if !self.is_before_rows {
            return None;
        }
        let records = self.first_records();
        let named = records.iter().position(|fields| self.names_columns(fields)).map(|at| at + 1);
        let is_matched = self.number <= self.options.header_lines;
        let is_title = || {
            let filled = records[0].iter().filter(|field| !field.trim().is_empty()).count();
            self.columns.len() > 1 && filled == 1 && !records[0].iter().any(|field| is_number(field))
        };
        // A line with a number in it may be a wrong row, and advice to skip it would lose it.
        let above_rows = || {
            let at = records.iter().position(|fields| fields.iter().any(|field| is_number(field)))?;
            (records[at].len() == self.columns.len() && records[..at].iter().flatten().any(has_letters)).then_some(at)
        };
        let count = named.or_else(above_rows).or_else(|| is_title().then_some(1))?;
        Some(match self.number - 1 + count as u64 {
            1 if is_matched => return None,
            1 if is_title() => "If the line is a title, skip it with the option HEADER, or with HEADER 2 if a header \
                                follows it."
                .to_owned(),
            1 => "If the line is a header, skip it with the option HEADER.".to_owned(),
            lines => format!(
                "If the first {lines} lines are a title and a header, skip them with the option HEADER {lines}."
            ),
        })
    }

    /// The fields of this record and of those after it.
    fn first_records(&self) -> Vec<Vec<String>> {
        let owned = |fields: &[Text<'_>]| -> Vec<String> {
            fields.iter().map(|field| field.as_deref().unwrap_or_default().to_owned()).collect()
        };
        let (mut scanner, data) = (self.following.0.clone(), self.following.1);
        let mut data = &data[..data.len().min(ANALYZED_BYTES_MAX)];
        let mut records = vec![owned(self.fields)];
        while records.len() < HEADING_RECORDS_MAX
            && let Some(record) = scanner.next(data, true)
        {
            let text = String::from_utf8_lossy(&data[..record.length]);
            records.push(owned(&self.options.fields(&text, 0).unwrap_or_default()));
            data = &data[record.used..];
        }
        records
    }

    /// Whether most fields are the names of their columns, however these are spelled.
    fn names_columns(&self, fields: &[String]) -> bool {
        let plain = |name: &str| name.replace(|c: char| !c.is_alphanumeric(), "").to_lowercase();
        let named = fields.iter().zip(self.columns).filter(|(field, column)| plain(field) == plain(&column.name));
        named.count() * 2 > self.columns.len()
    }

    fn extra_fields(&self) -> Option<String> {
        let wanted = self.columns.len();
        if self.fields.len() <= wanted {
            return None;
        }
        if (wanted..self.fields.len()).all(|at| self.field(at).is_empty()) {
            return Some("The line ends in more delimiters than there are columns. Remove them.".to_owned());
        }
        let is_split = |(at, column): (usize, &Column)| {
            column.has_fractions() && is_digits(self.field(at).trim_start_matches('-')) && is_digits(self.field(at + 1))
        };
        (self.options.delimiter == b',' && self.columns.iter().enumerate().any(is_split)).then(|| {
            "A decimal comma seems to split a number into two fields. Save the file with such numbers in quotes or with \
             another delimiter, and use the option DECIMAL_SEPARATOR ','."
                .to_owned()
        })
    }

    fn field(&self, at: usize) -> &str {
        self.fields.get(at).and_then(Option::as_deref).unwrap_or_default()
    }
}

/// A number or a date, which headers do not hold.
fn is_number(field: &str) -> bool {
    field.contains(|c: char| c.is_ascii_digit()) && !has_letters(field)
}

fn has_letters(field: impl AsRef<str>) -> bool {
    field.as_ref().contains(char::is_alphabetic)
}
