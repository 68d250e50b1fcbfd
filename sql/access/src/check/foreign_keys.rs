//! Finds the rows whose foreign keys have no parent.
//!
//! A secondary index of the parent may be damaged itself, so it only suggests a row. A reference that it cannot confirm is looked
//! for among all of the parent's rows, before anybody is told to delete a child.

use std::{collections::BTreeMap, sync::Arc};

use ahash::AHashSet;
use bytes::Bytes;
use catalog::{Catalog, IndexId, TableDescriptor, key};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{CheckReader, Problem, TableCheck, reader::LOOKUP_KEYS};
use crate::rows::{ForeignKey, PartDecoder};

/// Bytes of unconfirmed references that share one scan of their parents.
const UNCONFIRMED_BYTES_MAX: usize = 16 << 20;

/// What one row refers to by one foreign key.
struct Reference {
    /// The foreign key's position.
    constraint: usize,
    row_key: Bytes,
    /// The key that the parent has in the referenced index.
    entry: Bytes,
}

/// The referenced index of one table, which may be a partition, with the references to it that are still open.
struct Parent {
    table: Arc<TableDescriptor>,
    index: IndexId,
    waiting: Vec<Reference>,
    unconfirmed: Vec<Reference>,
}

/// The references of a table's rows.
pub(super) struct References {
    keys: Vec<ForeignKey>,
    parents: BTreeMap<(Oid, IndexId), Parent>,
    waiting: usize,
    unconfirmed_bytes: usize,
}

impl References {
    pub(super) fn of(table: &TableDescriptor, catalog: &Catalog) -> SqlResult<Self> {
        let valid = table.constraints.iter().filter(|constraint| constraint.validated);
        let keys = valid.filter_map(|constraint| ForeignKey::of(table, constraint, catalog).transpose());
        Ok(Self { keys: keys.collect::<SqlResult<_>>()?, parents: BTreeMap::new(), waiting: 0, unconfirmed_bytes: 0 })
    }

    pub(super) async fn add(&mut self, check: &mut TableCheck<'_>, row_key: &Bytes, row: &[Datum]) -> SqlResult<()> {
        for (constraint, foreign) in self.keys.iter().enumerate() {
            let (table, entry) = match target(check, foreign, row) {
                Ok(Some(found)) => found,
                Ok(None) => continue,
                Err(error) if error.state() == SqlState::ForeignKeyViolation => {
                    report_orphan(check, foreign, row_key).await?;
                    continue;
                }
                Err(error) => return Err(error),
            };
            let index = key::index_of(&entry).ok_or_else(|| SqlError::internal("a key names no index"))?;
            let new = || Parent { table: Arc::clone(table), index, waiting: Vec::new(), unconfirmed: Vec::new() };
            let parent = self.parents.entry((table.oid, index)).or_insert_with(new);
            parent.waiting.push(Reference { constraint, row_key: Bytes::copy_from_slice(row_key), entry });
            self.waiting += 1;
        }
        if self.waiting >= LOOKUP_KEYS {
            self.look_up(check).await?;
        }
        if self.unconfirmed_bytes >= UNCONFIRMED_BYTES_MAX {
            self.scan_parents(check).await?;
        }
        Ok(())
    }

    pub(super) async fn finish(mut self, check: &mut TableCheck<'_>) -> SqlResult<()> {
        self.look_up(check).await?;
        self.scan_parents(check).await
    }

    async fn look_up(&mut self, check: &mut TableCheck<'_>) -> SqlResult<()> {
        self.waiting = 0;
        for parent in self.parents.values_mut().filter(|parent| !parent.waiting.is_empty()) {
            let waiting = std::mem::take(&mut parent.waiting);
            let confirmed = parent.confirm(check.reader, &waiting).await?;
            for open in waiting.into_iter().filter(|reference| !confirmed.contains(&reference.entry)) {
                if parent.index == key::PRIMARY_INDEX {
                    report_orphan(check, &self.keys[open.constraint], &open.row_key).await?;
                } else {
                    self.unconfirmed_bytes += size_of::<Reference>() + open.row_key.len() + open.entry.len();
                    parent.unconfirmed.push(open);
                }
            }
        }
        Ok(())
    }

    async fn scan_parents(&mut self, check: &mut TableCheck<'_>) -> SqlResult<()> {
        self.unconfirmed_bytes = 0;
        for parent in self.parents.values_mut().filter(|parent| !parent.unconfirmed.is_empty()) {
            let open = std::mem::take(&mut parent.unconfirmed);
            let mut absent: AHashSet<&[u8]> = open.iter().map(|reference| &reference.entry[..]).collect();
            let mut decoder = parent.decoder()?;
            let mut rows = check.reader.scan(&parent.table, key::PRIMARY_INDEX).await?;
            while !absent.is_empty()
                && let Some((row_key, row)) = check.reader.next_row(&mut rows, &mut decoder).await?
            {
                absent.remove(&parent.entry_of(&row_key, &row)?[..]);
            }
            for reference in &open {
                if absent.contains(&reference.entry[..]) {
                    report_orphan(check, &self.keys[reference.constraint], &reference.row_key).await?;
                }
            }
        }
        Ok(())
    }
}

impl Parent {
    fn descriptor(&self) -> SqlResult<&catalog::IndexDescriptor> {
        self.table.index(self.index).ok_or_else(|| SqlError::internal("the referenced index is missing"))
    }

    fn decoder(&self) -> SqlResult<PartDecoder> {
        let columns = self.descriptor()?.columns.iter();
        PartDecoder::new(&self.table, columns.filter_map(|key| self.table.position(key.column)))
    }

    fn entry_of(&self, row_key: &[u8], row: &[Datum]) -> SqlResult<Vec<u8>> {
        key::index_key(&self.table, self.descriptor()?, row, &[], row_key)
    }

    /// The referenced keys that a row was seen to have.
    async fn confirm(&self, reader: &mut CheckReader, references: &[Reference]) -> SqlResult<AHashSet<Bytes>> {
        let mut entries: Vec<Bytes> = references.iter().map(|reference| reference.entry.clone()).collect();
        entries.sort_unstable();
        entries.dedup();
        let found = reader.get(&entries).await?;
        if self.index == key::PRIMARY_INDEX {
            return Ok(entries.into_iter().zip(found).filter_map(|(entry, row)| row.map(|_| entry)).collect());
        }
        let row_keys: Vec<Bytes> = found.into_iter().flatten().collect();
        let (mut decoder, mut confirmed) = (self.decoder()?, AHashSet::new());
        let values = reader.rows_at(&self.table, &row_keys).await?;
        for (row_key, value) in row_keys.iter().zip(values) {
            let Some(value) = value else { continue };
            let row = reader.decode(&mut decoder, row_key, value).await?;
            confirmed.insert(Bytes::from(self.entry_of(row_key, &row)?));
        }
        Ok(confirmed)
    }
}

/// The table and the key that a row refers to; `None` if it has a NULL there. 23503 if no parent can exist.
fn target<'k>(
    check: &TableCheck<'_>,
    foreign: &'k ForeignKey,
    row: &[Datum],
) -> SqlResult<Option<(&'k Arc<TableDescriptor>, Bytes)>> {
    let eval = check.context.session;
    let at = foreign.at_parent_of(row, check.catalog, eval)?;
    let at = at.ok_or_else(|| foreign.missing_parent(row, check.catalog, eval))?;
    Ok(at.parent_entry(row, eval)?.map(|entry| (&at.parent, entry)))
}

async fn report_orphan(check: &mut TableCheck<'_>, foreign: &ForeignKey, row_key: &Bytes) -> SqlResult<()> {
    if !check.findings.count(&foreign.name, Problem::OrphanRow) {
        return Ok(());
    }
    let mut decoder = PartDecoder::new(check.table, 0..check.table.columns.len())?;
    let row = check.row_again(&mut decoder, row_key).await?;
    let columns = foreign.columns.iter().map(|at| check.table.columns[*at].id);
    let key = crate::rows::describe_key(check.table, columns, &row, check.findings.caller);
    let name = check.findings.row_name((row_key, &row));
    let detail = format!("{key} of {name} is not present in table \"{}\".", foreign.parent.name);
    check.findings.list((&foreign.name, Problem::OrphanRow), detail, Some((row_key, &row)));
    Ok(())
}
