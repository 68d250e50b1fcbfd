//! Keys of the entries of inverted indexes and vector indexes. The value of such an entry is the row's key, as in any index.

use sql_error::{SqlError, SqlResult};
use types::{
    Datum,
    ordered::{self, Fit, write_bytes},
};

use super::{KeySpan, append_row, own_prefix, span_of, write_column};
use crate::{IndexDescriptor, IndexId, TableDescriptor};

/// Bytes that end a term.
const TERM_END: usize = 2;

/// What the entries for one key of an index begin with; `key` is its position there.
pub fn terms_prefix(table: &TableDescriptor, index: IndexId, key: usize) -> Vec<u8> {
    let mut prefix = own_prefix(table.storage_id, index);
    // An index has 32 keys at most.
    prefix.push(key as u8);
    prefix
}

/// The entry that says that a row has a term.
pub fn term_key(prefix: &[u8], term: &[u8], primary_key: &[u8]) -> Vec<u8> {
    let mut key = with_term(prefix, term);
    append_row(&mut key, primary_key);
    key
}

/// The entries of one term.
pub fn term_span(prefix: &[u8], term: &[u8]) -> KeySpan {
    span_of(with_term(prefix, term))
}

/// The entries of all terms that begin so.
pub fn terms_span(prefix: &[u8], start: &[u8]) -> KeySpan {
    let mut key = with_term(prefix, start);
    key.truncate(key.len() - TERM_END);
    span_of(key)
}

/// The lists of a vector index for one value of each of its ordinary keys.
#[derive(Clone, Debug)]
pub struct VectorLists(Vec<u8>);

impl VectorLists {
    /// `None` if a value is outside its key's type, so that no row has it.
    pub fn of(table: &TableDescriptor, index: &IndexDescriptor, values: &[Datum]) -> SqlResult<Option<Self>> {
        assert_eq!(values.len() + 1, index.columns.len(), "each key before the vector has a value");
        let mut prefix = own_prefix(table.storage_id, index.id);
        for (column, value) in index.columns.iter().zip(values) {
            let sql_type = column.sql_type(table).ok_or_else(|| SqlError::internal("key column is missing"))?;
            if ordered::fit(sql_type, value) != Fit::Within {
                return Ok(None);
            }
            write_column(column, sql_type, value, &mut prefix)?;
        }
        Ok(Some(Self(prefix)))
    }

    /// The entry of a row.
    pub fn entry(self, (list, code): (u16, &[u8]), primary_key: &[u8]) -> Vec<u8> {
        let mut key = [&self.0[..], &list.to_be_bytes(), code].concat();
        append_row(&mut key, primary_key);
        key
    }

    /// Where the code begins in an entry.
    pub fn code_offset(&self) -> usize {
        self.0.len() + size_of::<u16>()
    }

    /// The list of an entry, and what begins with its code.
    pub fn read<'k>(&self, entry: &'k [u8]) -> Option<(u16, &'k [u8])> {
        let (list, rest) = entry.get(self.0.len()..)?.split_first_chunk()?;
        Some((u16::from_be_bytes(*list), rest))
    }

    pub fn span(&self) -> KeySpan {
        span_of(self.0.clone())
    }

    pub fn list_span(&self, list: u16) -> KeySpan {
        span_of([&self.0[..], &list.to_be_bytes()].concat())
    }
}

fn with_term(prefix: &[u8], term: &[u8]) -> Vec<u8> {
    let mut key = prefix.to_vec();
    write_bytes(term, &mut key);
    key
}
