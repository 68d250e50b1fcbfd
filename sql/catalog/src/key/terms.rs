//! Keys of the entries of inverted indexes and vector indexes. The value of such an entry is the row's key, as in any index.

use types::ordered::write_bytes;

use super::{KeySpan, append_row, own_prefix, span_of};
use crate::{IndexId, TableDescriptor};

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

/// The entry of a row in a vector index. Its code follows the start of its [list](list_span).
pub fn code_key(table: &TableDescriptor, index: IndexId, (list, code): (u16, &[u8]), primary_key: &[u8]) -> Vec<u8> {
    let mut key = list_prefix(table, index, list);
    key.extend_from_slice(code);
    append_row(&mut key, primary_key);
    key
}

/// The entries of one list of a vector index.
pub fn list_span(table: &TableDescriptor, index: IndexId, list: u16) -> KeySpan {
    span_of(list_prefix(table, index, list))
}

fn list_prefix(table: &TableDescriptor, index: IndexId, list: u16) -> Vec<u8> {
    let mut prefix = own_prefix(table.storage_id, index);
    prefix.extend_from_slice(&list.to_be_bytes());
    prefix
}

fn with_term(prefix: &[u8], term: &[u8]) -> Vec<u8> {
    let mut key = prefix.to_vec();
    write_bytes(term, &mut key);
    key
}
