//! Columns side by side under their names, or a line for each value of a record.
//!
//! The widths are those of the first rows, which wait until enough are known. What comes behind them and is wider only pushes
//! aside what follows it.

use std::io::{self, IsTerminal, Write};

use super::{
    Column, Foot, Look, Records, Row,
    cell::{lines, widest, width},
    foot_lines,
};
use crate::output;

/// Bytes of rows that are seen before the columns get their widths: what most people ever read, and no burden.
const MEASURED_BYTES: usize = 16 << 20;
/// What a value takes beside its text.
const VALUE_BYTES: usize = 32;

/// An answer as a table or as records.
pub(crate) struct Aligned {
    look: Look,
    title: Option<String>,
    columns: Vec<Column>,
    widths: Vec<usize>,
    /// The widest value of all.
    value_width: usize,
    /// Rows that were measured and not printed yet.
    waiting: Vec<Row>,
    waiting_bytes: usize,
    has_begun: bool,
    count: u64,
}

impl Aligned {
    pub(super) fn new(look: Look, title: Option<String>, columns: Vec<Column>) -> Self {
        let widths = columns.iter().map(|column| widest(&column.name)).collect();
        let waiting = Vec::new();
        Self { look, title, columns, widths, value_width: 0, waiting, waiting_bytes: 0, has_begun: false, count: 0 }
    }

    pub(super) fn row(&mut self, row: Row, out: &mut dyn Write) -> io::Result<()> {
        self.count += 1;
        if self.has_begun {
            return self.print(&row, self.count, out);
        }
        for (known, value) in self.widths.iter_mut().zip(&row) {
            let width = widest(value.as_deref().unwrap_or(&self.look.null));
            *known = (*known).max(width);
            self.value_width = self.value_width.max(width);
            self.waiting_bytes += VALUE_BYTES + value.as_ref().map_or(0, String::len);
        }
        self.waiting.push(row);
        if self.waiting_bytes >= MEASURED_BYTES { self.begin(out) } else { Ok(()) }
    }

    pub(super) fn end(mut self, foot: &Foot, out: &mut dyn Write) -> io::Result<()> {
        self.begin(out)?;
        let has_records = self.look.records == Records::On && self.count > 0;
        let foot = if has_records && matches!(foot, Foot::Count) {
            Vec::new()
        } else {
            foot_lines(&self.look, foot, self.count)
        };
        let gap = if has_records && !foot.is_empty() { "\n" } else { "" };
        writeln!(out, "{gap}{}", foot.iter().map(|line| format!("{line}\n")).collect::<String>())
    }

    /// Prints the heading and what was measured.
    fn begin(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if std::mem::replace(&mut self.has_begun, true) {
            return Ok(());
        }
        let total = (self.widths.iter().sum::<usize>() + 3 * self.widths.len()).saturating_sub(1);
        if self.look.records == Records::Auto {
            let is_wider = io::stdout().is_terminal() && total > output::size().0;
            self.look.records = if is_wider { Records::On } else { Records::Off };
        }
        let is_table = self.look.records == Records::Off;
        if let Some(title) = self.title.take().filter(|_| !self.look.rows_only) {
            let free = if is_table { total.saturating_sub(width(&title)) / 2 } else { 0 };
            writeln!(out, "{}{title}", " ".repeat(free))?;
        }
        if is_table && !self.look.rows_only {
            self.heading(out)?;
        }
        let waiting = std::mem::take(&mut self.waiting);
        for (number, row) in (1..).zip(&waiting) {
            self.print(row, number, out)?;
        }
        Ok(())
    }

    fn heading(&self, out: &mut dyn Write) -> io::Result<()> {
        let rule: Vec<String> = self.widths.iter().map(|widest| "-".repeat(widest + 2)).collect();
        if rule.is_empty() {
            return writeln!(out, "--");
        }
        let names: Vec<_> = self.columns.iter().map(|column| lines(&column.name)).collect();
        let height = names.iter().map(Vec::len).max().unwrap_or(1);
        for line in 0..height {
            let cells = names.iter().zip(&self.widths).map(|(name, widest)| {
                let text = name.get(line).map_or("", |text| text);
                let free = widest - width(text);
                let mark = if line + 1 < name.len() { "+" } else { " " };
                format!(" {}{text}{}{mark}", " ".repeat(free / 2), " ".repeat(free - free / 2))
            });
            writeln!(out, "{}", cells.collect::<Vec<_>>().join("|"))?;
        }
        writeln!(out, "{}", rule.join("+"))
    }

    fn print(&self, row: &Row, number: u64, out: &mut dyn Write) -> io::Result<()> {
        let text = match self.look.records {
            Records::On => self.record(row, number),
            _ => self.line(row),
        };
        out.write_all(text.as_bytes())
    }

    /// A row, on as many lines as its longest value has. A `+` says that a value goes on below.
    fn line(&self, row: &Row) -> String {
        let cells: Vec<_> = row.iter().map(|value| lines(value.as_deref().unwrap_or(&self.look.null))).collect();
        let height = cells.iter().map(Vec::len).max().unwrap_or(0);
        let mut text = String::new();
        for line in 0..height {
            for (at, cell) in cells.iter().enumerate() {
                let (value, goes_on) = (cell.get(line).map_or("", |value| value), line + 1 < cell.len());
                let is_last = at + 1 == cells.len();
                let is_over = is_last && line >= cell.len();
                let free = if is_over { 0 } else { self.widths[at].saturating_sub(width(value)) };
                let is_number = self.columns[at].is_number();
                text.push(' ');
                text.extend(std::iter::repeat_n(' ', if is_number { free } else { 0 }));
                text.push_str(value);
                if !is_last || goes_on {
                    text.extend(std::iter::repeat_n(' ', if is_number { 0 } else { free }));
                    text.push(if goes_on { '+' } else { ' ' });
                }
                text.push_str(if is_last { "" } else { "|" });
            }
            text.push('\n');
        }
        text
    }

    /// A row as a record: a rule with its number, then names and values.
    fn record(&self, row: &Row, number: u64) -> String {
        let names = self.columns.iter().map(|column| widest(&column.name)).max().unwrap_or(0);
        let own = row.iter().map(|value| widest(value.as_deref().unwrap_or(&self.look.null))).max().unwrap_or(0);
        let values = self.value_width.max(own);
        let mut text = match self.look.rows_only {
            true if number == 1 => String::new(),
            true => rule(names, values, None),
            false => rule(names, values, Some(number)),
        };
        for (column, value) in self.columns.iter().zip(row) {
            let (name, value) = (lines(&column.name), lines(value.as_deref().unwrap_or(&self.look.null)));
            for line in 0..name.len().max(value.len()) {
                let (left, right) = (name.get(line).map_or("", |text| text), value.get(line).map_or("", |text| text));
                let mark = if line + 1 < name.len() { '+' } else { ' ' };
                text.push_str(&format!("{left}{}{mark}| {right}", " ".repeat(names - width(left))));
                if line + 1 < value.len() {
                    text.push_str(&format!("{}+", " ".repeat(values - width(right))));
                }
                text.push('\n');
            }
        }
        text
    }
}

/// The line above a record. Its number covers as much of the line as it needs.
fn rule(names: usize, values: usize, number: Option<u64>) -> String {
    let rule = format!("{}+{}", "-".repeat(names + 1), "-".repeat(values + 1));
    let label = number.map_or_else(String::new, |number| format!("-[ RECORD {number} ]"));
    let rest = rule.get(label.len()..).unwrap_or_default();
    format!("{label}{rest}\n")
}
