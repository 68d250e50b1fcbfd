//! Keys of rows and index entries in the one ordered key space.
//!
//! * A row, an entry of an index: storage id (u32) · index id (u32) · columns. Index 1 holds the rows, index 0 [`forwarding`] keys.
//! * An entry of an inverted index: storage id (u32) · index id (u32) · number of the key (u8) · term · columns of the row's key.
//! * An entry of a vector index: storage id (u32) · index id (u32) · its ordinary columns · list (u16) · code · columns of the row's key.
//! * A row of a table spread by hash: colocation group (u32) · slot (u16) · storage id (u32) · index id (u32) · columns.
//!   So is an entry of an index that [lies with the rows](slots_of).
//! * A value that is stored out of line: its row's key with the highest index id in place of 1 · id of the value (u64).
//!
//! Numbers are big endian. The group's highest bit is set, that of storage ids is not. A column is a marker byte and its ordered
//! bytes (see `ordered`). A table without a primary key has the hidden row id as its only key column, without a marker.
//!
//! Text in a linguistic collation is written as the bytea that is its sort key.
//!
//! The slot is a hash of some first columns of the key. So rows with equal such columns lie side by side, also those of several
//! tables of a group: shards are cut between slots and hold all of them.
//!
//! # Invariants
//! * Byte order of keys of one index is the index's order, per slot.
//! * A key is never a prefix of another key of the same index.
//! * The layout, the markers and the hash are part of the disk format.
//!
//! A row's value holds all its columns and an index entry's value the primary key, so only index-only reads decode keys.

mod area;
mod border;
mod bounds;
mod covering;
pub mod forwarding;
mod hash;
mod terms;

pub use area::{area, behind, compare_places};
pub use border::{border_values, without_values};
pub use bounds::prefix_bounds;
pub use covering::Covering;
use sql_error::{SqlError, SqlResult, SqlState};
pub use terms::{VectorLists, term_key, term_span, terms_prefix, terms_span};
use types::{Datum, SqlType, collation::Collator, ordered};

use crate::{
    ColocationGroup, ColumnDescriptor, ColumnId, Deferrable, IndexColumn, IndexDescriptor, IndexId, Sharding,
    TableDescriptor,
};

/// A half-open range of keys.
pub type KeySpan = (Vec<u8>, Vec<u8>);

/// The index that holds the rows.
pub const PRIMARY_INDEX: IndexId = IndexId(proto::ROWS_INDEX);

/// The index that holds the values which are stored out of line.
const VALUES_INDEX: IndexId = IndexId(u32::MAX);

/// What follows the columns in entries of a unique key that is deferrable.
const IN_PLACE: u8 = 0;
const WAITING: u8 = 1;

/// Bytes between a table's id and the columns.
const INDEX_ID: usize = 4;
/// Room for a usual key.
const KEY_BYTES: usize = 40;

/// Every key of a table with this storage id, ascending: its own span, and for rows spread by hash one in each slot.
pub fn table_spans(storage_id: u32, sharding: &Sharding) -> Vec<KeySpan> {
    let own = storage_id.to_be_bytes().to_vec();
    std::iter::once(own).chain(slot_prefixes(storage_id, sharding)).map(span_of).collect()
}

/// The span of a table beside its rows in slots: never empty, and never more than one.
pub fn own_span(storage_id: u32) -> KeySpan {
    span_of(storage_id.to_be_bytes().to_vec())
}

/// Every key of one index, ascending.
pub fn index_spans(table: &TableDescriptor, index: IndexId) -> Vec<KeySpan> {
    index_prefixes(table, index).into_iter().map(span_of).collect()
}

/// Wherever an index of a table with this storage id may have entries, ascending.
pub fn entry_spans(storage_id: u32, sharding: &Sharding, index: IndexId) -> Vec<KeySpan> {
    let places = std::iter::once(storage_id.to_be_bytes().to_vec()).chain(slot_prefixes(storage_id, sharding));
    places.map(|place| span_of([&place[..], &index.0.to_be_bytes()].concat())).collect()
}

/// Wherever entries of [journals](proto::JOURNAL_INDEX) may lie beside a table's rows, ascending.
pub fn journal_spans(table: &TableDescriptor) -> Vec<KeySpan> {
    entry_spans(table.storage_id, &table.sharding, IndexId(proto::JOURNAL_INDEX))
}

/// The keys that make up a table's contents, by index: its rows, the values that are stored out of line, and the entries of
/// complete indexes.
pub fn stored_spans(table: &TableDescriptor) -> Vec<(IndexId, Vec<KeySpan>)> {
    if table.family.is_partitioned() {
        return Vec::new();
    }
    let complete = table.indexes.iter().filter(|index| index.state != crate::IndexState::Building);
    let values = (VALUES_INDEX, entry_spans(table.storage_id, &table.sharding, VALUES_INDEX));
    complete.map(|index| (index.id, index_spans(table, index.id))).chain([values]).collect()
}

/// The index that a table's key belongs to.
pub fn index_of(key: &[u8]) -> Option<IndexId> {
    key.get(proto::table_part(key).len()..)?.first_chunk().map(|id| IndexId(u32::from_be_bytes(*id)))
}

/// Whether the values of an index are the keys of rows.
pub fn points_to_rows(index: IndexId) -> bool {
    index != PRIMARY_INDEX && index != VALUES_INDEX
}

/// The same key in a table that has another storage id and colocation group, but is laid out alike.
pub fn moved_to(table: &TableDescriptor, key: &[u8]) -> Vec<u8> {
    let (place, rest) = key.split_at(proto::table_part(key).len());
    let storage = table.storage_id.to_be_bytes();
    match (&table.sharding, place.get(4..6).filter(|_| place.len() > storage.len())) {
        (Sharding::Hash { group, .. }, Some(slot)) => {
            [&proto::group_prefix(group.id)[..], slot, &storage, rest].concat()
        }
        _ => [&storage[..], rest].concat(),
    }
}

/// The group and the hashed columns, if an index lies in slots: the rows of a table spread by hash, and the entries of a
/// colocated index that begins with those columns. The answer changes only with the table's storage.
pub fn slots_of<'t>(table: &'t TableDescriptor, index: &IndexDescriptor) -> Option<(ColocationGroup, &'t [ColumnId])> {
    let Sharding::Hash { group, columns, .. } = &table.sharding else { return None };
    let begins_with_key = || {
        let first = index.columns.get(..columns.len()).unwrap_or_default();
        let is_first = |id: &ColumnId| {
            first.iter().any(|key| {
                key.column == *id && key.expression.is_none() && key.equality() == hashed_collator(table, *id)
            })
        };
        !columns.is_empty() && columns.iter().all(is_first)
    };
    let is_beside = index.colocated && !index.has_derived_keys() && !index.excludes() && begins_with_key();
    (index.id == PRIMARY_INDEX || is_beside).then_some((*group, columns))
}

/// The smallest key above every key that starts with `prefix`; empty (the end of the key space) if there is none.
pub fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last != u8::MAX {
            end.push(last + 1);
            return end;
        }
    }
    end
}

/// Key of a row. `hidden_row_id` is needed exactly for tables without a primary key.
pub fn primary_key(table: &TableDescriptor, row: &[Datum], hidden_row_id: Option<i64>) -> SqlResult<Vec<u8>> {
    let index = table.primary();
    let mut key = Vec::with_capacity(KEY_BYTES);
    write_prefix(table, index, row, hidden_row_id, &mut key)?;
    if index.columns.is_empty() {
        key.extend_from_slice(&row_id_bytes(hidden_row_id)?);
    } else {
        write_columns(table, &index.columns, (row, &[]), &mut key)?;
    }
    Ok(key)
}

/// Key of a value that a row stores out of line. It lies in the row's slot, and goes with the table's storage.
pub fn value_key(row_key: &[u8], id: u64) -> Vec<u8> {
    [proto::table_part(row_key), &VALUES_INDEX.0.to_be_bytes(), own_part(row_key), &id.to_be_bytes()].concat()
}

/// The values that are stored out of line in the table and the slot of a key.
pub fn values_span(key: &[u8]) -> KeySpan {
    span_of([proto::table_part(key), &VALUES_INDEX.0.to_be_bytes()].concat())
}

/// Key of a row's entry in a secondary index; the entry's value is the primary key.
///
/// An entry of a unique index whose columns hold no NULL (or that counts NULLs as equal) consists of the columns
/// alone, so a second row with the same values meets the same key. If its key is deferrable a zero follows, and while a row
/// [waits](waiting_key) a one. Other entries end in the primary key's columns.
/// `computed` holds the values of the index's expressions, in order.
pub fn index_key(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    row: &[Datum],
    computed: &[Datum],
    primary_key: &[u8],
) -> SqlResult<Vec<u8>> {
    let mut key = Vec::with_capacity(KEY_BYTES);
    write_index_key(table, index, (row, computed), primary_key, &mut key)?;
    Ok(key)
}

/// Appends the same to a buffer. Answers whether the entry [is unique](is_unique_entry).
pub fn write_index_key(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    (row, computed): (&[Datum], &[Datum]),
    primary_key: &[u8],
    key: &mut Vec<u8>,
) -> SqlResult<bool> {
    write_prefix(table, index, row, None, key)?;
    write_columns(table, &index.columns, (row, computed), key)?;
    let is_unique = is_unique_entry(table, index, row, computed);
    if !is_unique {
        append_row(key, primary_key);
    } else if index.deferrable != Deferrable::No {
        key.push(IN_PLACE);
    }
    Ok(is_unique)
}

/// What the entries of an index begin with for a row: the values of all its keys.
pub fn entry_prefix(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    row: &[Datum],
    computed: &[Datum],
) -> SqlResult<Vec<u8>> {
    let mut key = Vec::with_capacity(KEY_BYTES);
    write_prefix(table, index, row, None, &mut key)?;
    write_columns(table, &index.columns, (row, computed), &mut key)?;
    Ok(key)
}

/// Appends one key's value to what entries begin with.
pub fn append_value(column: &IndexColumn, sql_type: SqlType, value: &Datum, key: &mut Vec<u8>) -> SqlResult<()> {
    write_column(column, sql_type, value, key)
}

/// Where the entry of a unique key waits for its place while another row's is there: beside it, so that whoever looks for the
/// values finds both.
pub fn waiting_key(entry: &[u8], primary_key: &[u8]) -> Vec<u8> {
    let mut key = entry.strip_suffix(&[IN_PLACE]).unwrap_or(entry).to_vec();
    key.push(WAITING);
    append_row(&mut key, primary_key);
    key
}

fn append_row(key: &mut Vec<u8>, primary_key: &[u8]) {
    key.extend_from_slice(own_part(primary_key));
}

/// What tells a key from the others of its index: its columns, or a row's hidden id.
pub(crate) fn own_part(primary_key: &[u8]) -> &[u8] {
    let columns = proto::table_part(primary_key).len() + INDEX_ID;
    primary_key.get(columns..).unwrap_or_default()
}

/// Whether this row's entry in the index excludes every other row with the same values.
pub fn is_unique_entry(table: &TableDescriptor, index: &IndexDescriptor, row: &[Datum], computed: &[Datum]) -> bool {
    let is_null = |column: &IndexColumn| match column.expression {
        Some(_) => false,
        None => table.position(column.column).is_none_or(|at| row[at].is_null()),
    };
    let any_null = || computed.iter().any(Datum::is_null) || index.columns.iter().any(is_null);
    index.unique && (index.nulls_not_distinct || !any_null())
}

/// Where to cut the key space for a table, before it has rows: around what it shares with no table outside its group and, for
/// hash sharding, between the slots of its shards. Empty for a table that stays in the shard that covers it.
pub fn split_points(table: &TableDescriptor) -> Vec<Vec<u8>> {
    match &table.sharding {
        Sharding::Range { shards: 0 | 1 } => Vec::new(),
        Sharding::Range { .. } => {
            let (start, end) = own_span(table.storage_id);
            vec![start, end]
        }
        Sharding::Hash { shards, group, .. } => group_borders(*group, *shards),
    }
}

/// The borders of so many equal shards of a colocation group, ascending: one more than there are shards.
pub fn group_borders(group: ColocationGroup, shards: u16) -> Vec<Vec<u8>> {
    let (start, end) = group_span(group);
    let cut = |shard| slot_prefix(group, first_slot(group, shards, shard)).to_vec();
    std::iter::once(start).chain((1..shards).map(cut)).chain([end]).collect()
}

/// Every key of a colocation group.
pub fn group_span(group: ColocationGroup) -> KeySpan {
    span_of(proto::group_prefix(group.id).to_vec())
}

/// The first slot of one of the shards that a group begins with.
fn first_slot(group: ColocationGroup, shards: u16, shard: u16) -> u16 {
    (u32::from(shard) * u32::from(group.slots) / u32::from(shards)) as u16
}

/// The slot of a row: FNV-1a over the ordered bytes of the hash columns (the hidden row id if there are none), finished
/// with two multiply-xorshift rounds; the upper 16 bits, scaled to the number of slots.
fn slot_of_row(
    table: &TableDescriptor,
    columns: &[ColumnId],
    group: ColocationGroup,
    row: &[Datum],
    hidden_row_id: Option<i64>,
) -> SqlResult<u16> {
    let mut bytes = Vec::with_capacity(32);
    for id in columns {
        let at = table.position(*id).ok_or_else(|| SqlError::internal("hash column is missing"))?;
        let value = row.get(at).ok_or_else(|| SqlError::internal("row is too short for its key"))?;
        write_hashed(table, &table.columns[at], value, &mut bytes)?;
    }
    if columns.is_empty() {
        bytes.extend_from_slice(&row_id_bytes(hidden_row_id)?);
    }
    Ok(slot(&bytes, group))
}

/// The nondeterministic collation of a column of the primary key. Its sort keys are hashed, so that equal texts have one slot.
pub fn hashed_collator(table: &TableDescriptor, column: ColumnId) -> Option<Collator<'_>> {
    table.primary().columns.iter().find(|key| key.column == column)?.equality()
}

fn write_hashed(table: &TableDescriptor, column: &ColumnDescriptor, value: &Datum, out: &mut Vec<u8>) -> SqlResult<()> {
    match hashed_collator(table, column.id).filter(|_| !value.is_null()) {
        None => ordered::write_hashed(column.sql_type, value, out),
        Some(collator) => {
            ordered::write_hashed(column.sql_type, &Datum::Bytes(collator.sort_key(value, column.sql_type.oid)?), out)
        }
    }
}

fn slot(hashed: &[u8], group: ColocationGroup) -> u16 {
    ((u32::from(hash::upper_bits(hashed)) * u32::from(group.slots)) >> 16) as u16
}

/// What keys of an index begin with: one prefix, or one for each slot.
fn index_prefixes(table: &TableDescriptor, index: IndexId) -> Vec<Vec<u8>> {
    match table.index(index).and_then(|index| slots_of(table, index)) {
        Some((group, _)) => (0..group.slots).map(|slot| in_slot(table.storage_id, index, group, slot)).collect(),
        None => vec![own_prefix(table.storage_id, index)],
    }
}

/// Of those, appends the one for a row.
fn write_prefix(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    row: &[Datum],
    hidden_row_id: Option<i64>,
    key: &mut Vec<u8>,
) -> SqlResult<()> {
    if let Some((group, columns)) = slots_of(table, index) {
        key.extend_from_slice(&slot_prefix(group, slot_of_row(table, columns, group, row, hidden_row_id)?));
    }
    key.extend_from_slice(&table.storage_id.to_be_bytes());
    key.extend_from_slice(&index.id.0.to_be_bytes());
    Ok(())
}

fn own_prefix(storage_id: u32, index: IndexId) -> Vec<u8> {
    let mut key = Vec::with_capacity(KEY_BYTES);
    key.extend_from_slice(&storage_id.to_be_bytes());
    key.extend_from_slice(&index.0.to_be_bytes());
    key
}

fn in_slot(storage_id: u32, index: IndexId, group: ColocationGroup, slot: u16) -> Vec<u8> {
    let mut key = Vec::with_capacity(KEY_BYTES);
    key.extend_from_slice(&slot_prefix(group, slot));
    key.extend_from_slice(&storage_id.to_be_bytes());
    key.extend_from_slice(&index.0.to_be_bytes());
    key
}

fn slot_prefixes(storage_id: u32, sharding: &Sharding) -> impl Iterator<Item = Vec<u8>> {
    let group = match sharding {
        Sharding::Hash { group, .. } => *group,
        Sharding::Range { .. } => ColocationGroup::default(),
    };
    (0..group.slots).map(move |slot| [&slot_prefix(group, slot)[..], &storage_id.to_be_bytes()].concat())
}

fn slot_prefix(group: ColocationGroup, slot: u16) -> [u8; 6] {
    let ([a, b, c, d], [e, f]) = (proto::group_prefix(group.id), slot.to_be_bytes());
    [a, b, c, d, e, f]
}

fn span_of(prefix: Vec<u8>) -> KeySpan {
    let end = prefix_end(&prefix);
    (prefix, end)
}

/// Writes the values of an index's keys, which are a row's own and computed ones.
fn write_columns(
    table: &TableDescriptor,
    columns: &[IndexColumn],
    (row, computed): (&[Datum], &[Datum]),
    key: &mut Vec<u8>,
) -> SqlResult<()> {
    let mut computed = computed.iter();
    for column in columns {
        if let Some(expression) = &column.expression {
            let value =
                computed.next().ok_or_else(|| SqlError::internal("the value of an index's expression is missing"))?;
            write_column(column, expression.sql_type, value, key)?;
            continue;
        }
        let at = table.position(column.column).ok_or_else(|| SqlError::internal("key column is missing"))?;
        let value = row.get(at).ok_or_else(|| SqlError::internal("row is too short for its key"))?;
        write_column(column, table.columns[at].sql_type, value, key)?;
    }
    Ok(())
}

fn row_id_bytes(hidden_row_id: Option<i64>) -> SqlResult<[u8; 8]> {
    let id = hidden_row_id
        .ok_or_else(|| SqlError::new(SqlState::InternalError, "row of a table without a primary key has no row id"))?;
    Ok(ordered::int_bytes(id))
}

#[cfg(test)]
pub(crate) mod tests;

/// Appends a key column. For a linguistic one, the value may be the sort key already.
fn write_column(column: &IndexColumn, sql_type: SqlType, value: &Datum, out: &mut Vec<u8>) -> SqlResult<()> {
    if value.is_null() {
        out.push(if column.nulls_first { ordered::NULL_FIRST } else { ordered::NULL_LAST });
        return Ok(());
    }
    out.push(ordered::VALUE);
    let start = out.len();
    column.check_version()?;
    match column.collator() {
        None => ordered::write_value(sql_type, value, out)?,
        Some(collator) => ordered::write_bytes(&collator.sort_key(value, sql_type.oid)?, out),
    }
    if column.descending {
        out[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
    Ok(())
}

/// Name of the column in which a scan hands on a row's key.
pub const KEY_COLUMN: &str = "row_key";
