//! Rows as text, in the order in which they come. None of the formats keeps more than a bounded part of an answer.

mod aligned;
mod cell;
mod lines;

use std::io::{self, Write};

use clap::ValueEnum;
use postgres_protocol::Oid;

use self::{aligned::Aligned, lines::Lined};

/// A row's values as the server writes them; `None` is NULL.
pub(crate) type Row = Vec<Option<String>>;

/// How rows are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Columns side by side
    #[default]
    #[value(alias = "aligned")]
    Table,
    /// Values with a separator between them
    Unaligned,
    /// Comma-separated values with a heading
    Csv,
    /// An array of objects
    Json,
}

/// Whether each value has a line of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Records {
    #[default]
    Off,
    On,
    /// Where a table would be wider than the terminal.
    Auto,
}

/// What people have chosen.
#[derive(Clone, Debug)]
pub(crate) struct Look {
    pub(crate) format: Format,
    pub(crate) records: Records,
    /// What stands for NULL.
    pub(crate) null: String,
    pub(crate) rows_only: bool,
    /// Whether the number of rows is told.
    pub(crate) counts: bool,
    /// Between unaligned values.
    pub(crate) separator: String,
}

impl Default for Look {
    fn default() -> Self {
        let (format, records) = (Format::Table, Records::Off);
        Self { format, records, null: String::new(), rows_only: false, counts: true, separator: "|".to_owned() }
    }
}

/// What a column is called, and its type.
#[derive(Clone, Debug)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) type_oid: Oid,
}

impl Column {
    /// A column of text.
    pub(crate) fn text(name: &str) -> Self {
        Self { name: name.to_owned(), type_oid: 25 }
    }

    /// Right-aligned, as it is compared digit by digit: int8, int2, int4, oid, xid, cid, float4, float8, money, numeric, xid8.
    fn is_number(&self) -> bool {
        matches!(self.type_oid, 20 | 21 | 23 | 26 | 28 | 29 | 700 | 701 | 790 | 1700 | 5069)
    }
}

/// What is told below the rows.
#[derive(Clone, Debug, Default)]
pub(crate) enum Foot {
    /// How many there are.
    #[default]
    Count,
    Lines(Vec<String>),
}

/// One answer on its way to the output.
pub(crate) enum Printer {
    Aligned(Box<Aligned>),
    Lined(Lined),
}

impl Printer {
    /// Begins an answer.
    pub(crate) fn new(look: &Look, title: Option<String>, columns: Vec<Column>) -> Self {
        match look.format {
            Format::Table => Self::Aligned(Box::new(Aligned::new(look.clone(), title, columns))),
            _ => Self::Lined(Lined::new(look.clone(), title, columns)),
        }
    }

    /// Prints a row, or keeps it until more is known.
    pub(crate) fn row(&mut self, row: Row, out: &mut dyn Write) -> io::Result<()> {
        match self {
            Self::Aligned(aligned) => aligned.row(row, out),
            Self::Lined(lined) => lined.row(&row, out),
        }
    }

    /// Ends the answer.
    pub(crate) fn end(self, foot: &Foot, out: &mut dyn Write) -> io::Result<()> {
        match self {
            Self::Aligned(aligned) => aligned.end(foot, out),
            Self::Lined(lined) => lined.end(foot, out),
        }
    }
}

/// The lines below an answer, without the empty one that ends it.
fn foot_lines(look: &Look, foot: &Foot, count: u64) -> Vec<String> {
    match foot {
        _ if look.rows_only => Vec::new(),
        Foot::Count if !look.counts => Vec::new(),
        Foot::Count => vec![format!("({count} row{})", if count == 1 { "" } else { "s" })],
        Foot::Lines(lines) => lines.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print(look: &Look, rows: &[[Option<&str>; 2]]) -> String {
        let columns = vec![Column { name: "id".to_owned(), type_oid: 23 }, Column::text("name")];
        let mut out = Vec::new();
        let mut printer = Printer::new(look, None, columns);
        for row in rows {
            printer.row(row.map(|value| value.map(str::to_owned)).to_vec(), &mut out).expect("memory");
        }
        printer.end(&Foot::Count, &mut out).expect("memory");
        String::from_utf8(out).expect("text")
    }

    fn look(format: Format, records: Records) -> Look {
        Look { format, records, ..Look::default() }
    }

    const ROWS: [[Option<&str>; 2]; 3] = [[Some("1"), Some("é, \"x\"")], [Some("200"), None], [None, Some("a\nb")]];

    #[test]
    fn tables_align_numbers_right_and_continue_lines() {
        let table = look(Format::Table, Records::Off);
        let expected =
            " id  |  name  \n-----+--------\n   1 | é, \"x\"\n 200 | \n     | a     +\n     | b\n(3 rows)\n\n";
        assert_eq!(print(&table, &ROWS), expected);
        assert!(print(&table, &[]).ends_with("(0 rows)\n\n"));
        let bare = Look { rows_only: true, null: "-".to_owned(), ..table };
        assert_eq!(print(&bare, &ROWS[..2]), "   1 | é, \"x\"\n 200 | -\n\n");
    }

    #[test]
    fn records_have_a_line_for_each_value() {
        let records = look(Format::Table, Records::On);
        let expected = "-[ RECORD 1 ]\nid   | 1\nname | é, \"x\"\n\n";
        assert_eq!(print(&records, &ROWS[..1]), expected);
        assert_eq!(print(&records, &[]), "(0 rows)\n\n");
    }

    #[test]
    fn programs_get_csv_and_json() {
        assert_eq!(print(&look(Format::Csv, Records::Off), &ROWS), "id,name\n1,\"é, \"\"x\"\"\"\n200,\n,\"a\nb\"\n");
        let printed = print(&look(Format::Json, Records::Off), &ROWS);
        let json: serde_json::Value = serde_json::from_str(&printed).expect("JSON");
        assert_eq!(
            json,
            serde_json::json!([
                {"id": 1, "name": "é, \"x\""}, {"id": 200, "name": null}, {"id": null, "name": "a\nb"}
            ])
        );
        assert_eq!(print(&look(Format::Json, Records::Off), &[]), "[]\n");
    }

    #[test]
    fn unaligned_values_have_a_separator() {
        assert_eq!(print(&look(Format::Unaligned, Records::Off), &ROWS[..2]), "id|name\n1|é, \"x\"\n200|\n(2 rows)\n");
        assert_eq!(print(&look(Format::Unaligned, Records::On), &ROWS[..2]), "id|1\nname|é, \"x\"\n\nid|200\nname|\n");
    }
}
