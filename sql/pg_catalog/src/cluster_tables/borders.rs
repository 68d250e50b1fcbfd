//! Borders between shards as a role is shown them. One inside a table is the key of a row, so it shows values only to those who
//! may read the table's rows.

use std::sync::Arc;

use access::rows::Readable;
use catalog::{TableDescriptor, key};
use types::{Datum, quote::quote_identifier, text::write_text};

use super::places::Places;
use crate::Source;

/// Shows borders.
pub(super) struct Borders<'a> {
    pub(super) places: &'a Places<'a>,
    pub(super) source: &'a Source<'a>,
}

impl Borders<'_> {
    fn may_read(&self, table: Option<&TableDescriptor>) -> bool {
        match table {
            Some(table) => matches!(Readable::of(table, self.source.eval), Readable::Rows),
            None => self.source.rights().is_superuser(),
        }
    }

    /// A range's first key.
    pub(super) fn start(&self, border: &[u8]) -> Datum {
        let bare = key::without_values(border);
        let is_shown = bare.len() == border.len() || self.may_read(self.places.first(border, &[]));
        Datum::Bytes(Arc::from(if is_shown { border } else { bare }))
    }

    /// The key behind a range; NULL is the end of the key space.
    pub(super) fn end(&self, border: &[u8]) -> Datum {
        if border.is_empty() { Datum::Null } else { self.start(border) }
    }

    /// A border in words, as `accounts (42)`; NULL outside the tables of this database.
    pub(super) fn describe(&self, border: &[u8]) -> Datum {
        let Some(table) = self.places.first(border, &[]) else { return Datum::Null };
        let mut text = quote_identifier(&table.name).into_owned();
        if let (Some(0x80..), Some(slot)) = (border.first(), border.get(4..).and_then(<[u8]>::first_chunk)) {
            text += &format!(" slot {}", u16::from_be_bytes(*slot));
        }
        if let Some((index, values)) = key::border_values(table, border) {
            if index.id != key::PRIMARY_INDEX {
                text += &format!(" index {}", quote_identifier(&index.name));
            }
            if !values.is_empty() && self.may_read(Some(table)) {
                let shown: Vec<String> = values.iter().map(|(value, sql_type)| self.show(value, *sql_type)).collect();
                text += &format!(" ({})", shown.join(", "));
            } else if key::without_values(border).len() < border.len() {
                text += " (…)";
            }
        }
        Datum::text(text)
    }

    fn show(&self, value: &Datum, sql_type: types::SqlType) -> String {
        let mut text = String::new();
        match value {
            Datum::Null => text.push_str("NULL"),
            _ => write_text(value, sql_type, &self.source.eval.format, &mut text),
        }
        text
    }
}
