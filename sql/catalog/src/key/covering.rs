//! Index-only reads: some columns of a row from its index entry, which holds the index's keys and the primary key.
//!
//! Entries and rows are written by the same transactions, so an entry that a snapshot shows needs no look at its row.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, ordered};

use super::own_part;
use crate::{IndexColumn, IndexDescriptor, TableDescriptor, row::encode_stored_row};

/// How the entries of an index stand in for rows.
#[derive(Clone, Debug)]
pub struct Covering {
    table: Arc<TableDescriptor>,
    /// The first keys of the index and of the primary key that have to be read.
    of_entry: Vec<Key>,
    of_row: Vec<Key>,
    /// Columns that have the same value in every row of a partial index.
    fixed: Vec<(usize, Datum)>,
}

#[derive(Clone, Copy, Debug)]
struct Key {
    position: usize,
    descending: bool,
}

impl Covering {
    /// `None` if the entries lack one of the columns at these positions.
    pub fn new(
        table: &Arc<TableDescriptor>,
        index: &IndexDescriptor,
        wanted: &[usize],
        fixed: &[(usize, Datum)],
    ) -> Option<Self> {
        let (of_entry, of_row) = (readable(table, index, wanted), readable(table, table.primary(), wanted));
        let is_covered = |at: &usize| {
            of_entry.iter().chain(&of_row).any(|key| key.position == *at) || fixed.iter().any(|(own, _)| own == at)
        };
        let covers = !index.has_derived_keys() && wanted.iter().all(is_covered);
        covers.then(|| Self { table: Arc::clone(table), of_entry, of_row, fixed: fixed.to_vec() })
    }

    /// The stored form of a row that has the wanted columns. Others may be NULL there.
    pub fn row(&self, entry_key: &[u8], row_key: &[u8]) -> SqlResult<Vec<u8>> {
        let mut row = vec![Datum::Null; self.table.columns.len()];
        self.fixed.iter().for_each(|(at, value)| row[*at].clone_from(value));
        self.read(&self.of_entry, entry_key, &mut row)
            .and_then(|()| self.read(&self.of_row, row_key, &mut row))
            .ok_or_else(|| SqlError::new(SqlState::DataCorrupted, "an index entry has no valid key"))?;
        encode_stored_row(&self.table, &row, 0)
    }

    fn read(&self, keys: &[Key], key: &[u8], row: &mut [Datum]) -> Option<()> {
        let mut bytes = own_part(key).iter().copied();
        for &Key { position, descending } in keys {
            if bytes.next()? == ordered::VALUE {
                let mut plain = bytes.by_ref().map(|byte| if descending { !byte } else { byte });
                row[position] = ordered::read_value(self.table.columns[position].sql_type.oid, &mut plain)?;
            }
        }
        Some(())
    }
}

/// The keys of an index up to the last wanted one. Nothing can be read behind a key whose length is not known.
fn readable(table: &TableDescriptor, index: &IndexDescriptor, wanted: &[usize]) -> Vec<Key> {
    let key = |column: &IndexColumn| {
        let position =
            table.position(column.column).filter(|_| column.expression.is_none() && column.sort_keys.is_none())?;
        ordered::is_readable(table.columns[position].sql_type.oid)
            .then_some(Key { position, descending: column.descending })
    };
    let mut keys: Vec<Key> = index.columns.iter().map_while(key).collect();
    keys.truncate(keys.iter().rposition(|key| wanted.contains(&key.position)).map_or(0, |last| last + 1));
    keys
}
