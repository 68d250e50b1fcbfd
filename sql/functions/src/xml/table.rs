//! Rows as XML, as `query_to_xml` writes them.

use sql_error::SqlResult;
use types::{
    Datum,
    xml::{element_name, escape_attribute},
};

use super::{build::xml, value::content};
use crate::EvalContext;

/// Writes rows one after the other.
pub struct XmlTable {
    text: String,
    columns: Vec<String>,
    /// Whether NULL is an element with `xsi:nil`, and not left out.
    has_nulls: bool,
    /// The start tag of a row.
    row_start: String,
    /// What follows the last row.
    end: &'static str,
}

impl XmlTable {
    /// In a forest, no element encloses the rows. An empty `namespace` is none.
    pub fn new<'c>(columns: impl Iterator<Item = &'c str>, has_nulls: bool, is_forest: bool, namespace: &str) -> Self {
        let mut attributes = r#" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance""#.to_owned();
        if !namespace.is_empty() {
            attributes += &format!(" xmlns=\"{}\"", escape_attribute(namespace));
        }
        let (text, row_start, end) = match is_forest {
            true => (String::new(), format!("<row{attributes}>\n"), ""),
            false => (format!("<table{attributes}>\n\n"), "<row>\n".to_owned(), "</table>\n"),
        };
        Self { text, columns: columns.map(|name| element_name(name, true)).collect(), has_nulls, row_start, end }
    }

    /// Adds a row. Answers the bytes written so far.
    pub fn push(&mut self, env: &EvalContext, row: &[Datum]) -> SqlResult<usize> {
        self.text += &self.row_start;
        for (name, value) in self.columns.iter().zip(row) {
            if !value.is_null() {
                self.text += &format!("  <{name}>{}</{name}>\n", content(env, value)?);
            } else if self.has_nulls {
                self.text += &format!("  <{name} xsi:nil=\"true\"/>\n");
            }
        }
        self.text += "</row>\n\n";
        Ok(self.text.len())
    }

    pub fn finish(self) -> Datum {
        xml(self.text + self.end)
    }
}
