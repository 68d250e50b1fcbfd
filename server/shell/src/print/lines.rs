//! Formats in which a row is a line, whatever its neighbours are: unaligned values, CSV, JSON.

use std::io::{self, Write};

use super::{Column, Foot, Format, Look, Records, Row, foot_lines};

/// An answer whose rows leave as they come.
pub(crate) struct Lined {
    look: Look,
    title: Option<String>,
    columns: Vec<Column>,
    has_heading: bool,
    count: u64,
}

impl Lined {
    pub(super) fn new(look: Look, title: Option<String>, columns: Vec<Column>) -> Self {
        Self { look, title, columns, has_heading: false, count: 0 }
    }

    pub(super) fn row(&mut self, row: &Row, out: &mut dyn Write) -> io::Result<()> {
        self.begin(out)?;
        self.count += 1;
        let text = match self.look.format {
            Format::Json => self.object(row),
            _ if self.look.records == Records::On => self.record(row),
            _ => self.line(row.iter().map(|value| value.as_deref().unwrap_or(&self.look.null))),
        };
        out.write_all(text.as_bytes())
    }

    pub(super) fn end(mut self, foot: &Foot, out: &mut dyn Write) -> io::Result<()> {
        self.begin(out)?;
        match self.look.format {
            Format::Json => writeln!(out, "{}", if self.count > 0 { "]" } else { "[]" }),
            Format::Csv => Ok(()),
            _ if self.look.records == Records::On && matches!(foot, Foot::Count) => Ok(()),
            _ => foot_lines(&self.look, foot, self.count).iter().try_for_each(|line| writeln!(out, "{line}")),
        }
    }

    /// Title and heading, before the first row.
    fn begin(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.count > 0 || self.look.format == Format::Json || self.look.rows_only {
            return Ok(());
        }
        if let Some(title) = self.title.take().filter(|_| self.look.format == Format::Unaligned) {
            writeln!(out, "{title}")?;
        }
        if self.look.records != Records::On && !std::mem::replace(&mut self.has_heading, true) {
            let heading = self.line(self.columns.iter().map(|column| column.name.as_str()));
            out.write_all(heading.as_bytes())?;
        }
        Ok(())
    }

    fn line<'a>(&self, values: impl Iterator<Item = &'a str>) -> String {
        match self.look.format {
            Format::Csv => values.map(field).collect::<Vec<_>>().join(",") + "\n",
            _ => values.collect::<Vec<_>>().join(&self.look.separator) + "\n",
        }
    }

    /// Names and values, with an empty line between records.
    fn record(&self, row: &Row) -> String {
        let is_first = self.count == 1 || self.look.format == Format::Csv;
        let lines = self.columns.iter().zip(row).map(|(column, value)| {
            self.line([column.name.as_str(), value.as_deref().unwrap_or(&self.look.null)].into_iter())
        });
        (if is_first { String::new() } else { "\n".to_owned() }) + &lines.collect::<String>()
    }

    /// Columns of one name stay apart: the server's order is kept, and nothing is left out.
    fn object(&self, row: &Row) -> String {
        let begin = if self.count == 1 { "[" } else { ",\n " };
        let pairs = self.columns.iter().zip(row).map(|(column, value)| {
            let value = value.as_ref().map_or_else(|| "null".to_owned(), |value| json(column, value));
            format!("{}: {value}", string(&column.name))
        });
        format!("{begin}{{{}}}", pairs.collect::<Vec<_>>().join(", "))
    }
}

/// A value of CSV, in quotes only when it needs them. A lone `\.` would end the data where COPY reads it.
fn field(value: &str) -> String {
    match value.contains([',', '"', '\n', '\r']) || value == "\\." {
        true => format!("\"{}\"", value.replace('"', "\"\"")),
        false => value.to_owned(),
    }
}

/// Numbers, booleans and JSON keep their kind; everything else is text.
fn json(column: &Column, value: &str) -> String {
    const MONEY: u32 = 790;
    match column.type_oid {
        16 => (value == "t").to_string(),
        114 | 3802 => value.to_owned(),
        // NaN, infinities and amounts of money are no JSON numbers.
        oid if column.is_number() && oid != MONEY && value.ends_with(|c: char| c.is_ascii_digit()) => value.to_owned(),
        _ => string(value),
    }
}

fn string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
