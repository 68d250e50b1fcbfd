//! Inverted indexes (`USING gin`, and some `USING gist`): a row has an entry for each *term* of its value, such as a lexeme, an element or a key.
//!
//! [`Terms::of_value`] takes a value apart, [`Terms::wanted`] says which terms a value needs to satisfy an operator.
//!
//! # Invariants
//! * Terms only narrow the search: every value that satisfies the operator has the wanted terms, but not the other way round.
//!   So long terms are cut, and positions, weights and nesting are left out.
//! * Terms are part of the disk format.
//!
//! Does not: make keys (see `key::term_key`); read entries.

mod json_path;
mod label_paths;
mod ranges;
mod similar;
mod terms;
#[cfg(test)]
mod tests;
mod wanted;

use catalog::{IndexColumn, TableDescriptor};
use types::Oid;
pub use wanted::Wanted;

/// Bytes that are kept of a term: words and keys differ long before, and entries stay small whatever the value.
const TERM_BYTES_MAX: usize = 128;

/// What the terms of an index's key are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Terms {
    /// Of a tsvector.
    Lexemes,
    /// Of an array, without NULLs.
    Elements,
    /// Of jsonb and hstore: each key at the top, and each scalar with the keys that lead to it.
    Members,
    /// Of a text: every three characters in a row, in lower case.
    Trigrams,
    /// Of a range or multirange: the cells of a grid that cover it.
    Cells,
    /// Of an ltree: all its labels as one term.
    LabelPath,
}

impl Terms {
    /// Those of a key; `None` for one whose values are not taken apart, such as a number beside an array.
    pub fn of_key(table: &TableDescriptor, key: &IndexColumn) -> Option<Self> {
        match key.sql_type(table)?.oid {
            _ if matches!(key.operator_class.as_deref(), Some("gin_trgm_ops" | "gist_trgm_ops")) => {
                Some(Self::Trigrams)
            }
            Oid::TSVECTOR => Some(Self::Lexemes),
            Oid::JSONB | Oid::HSTORE => Some(Self::Members),
            Oid::LTREE => Some(Self::LabelPath),
            other if other.range_subtype().is_some() || other.range_of_multirange().is_some() => Some(Self::Cells),
            other => other.element_type().map(|_| Self::Elements),
        }
    }
}

/// A term as it is stored.
fn cut(mut term: Vec<u8>) -> Vec<u8> {
    term.truncate(TERM_BYTES_MAX);
    term
}
