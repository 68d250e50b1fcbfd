//! How the rows of one table are reached, where no fragment reads them.

use access::paths::{Path, Point};
use catalog::{IndexId, Sharding, TableDescriptor};

use super::Note;

fn shards(table: &TableDescriptor) -> u16 {
    match table.sharding {
        Sharding::Range { shards } | Sharding::Hash { shards, .. } => shards,
    }
}

fn name(table: &TableDescriptor, index: IndexId) -> &str {
    table.index(index).map_or("", |index| &index.name)
}

/// The read of one row by its key.
pub fn point_note(table: &TableDescriptor, point: &Point) -> Note {
    index_note(table, &[point.index]).detail(format!("Shards: 1 of {}", shards(table)))
}

/// The read of a path.
pub fn path_note(table: &TableDescriptor, path: &Path) -> Note {
    let note = match &path.search {
        Some(search) => index_note(table, &search.indexes),
        None if path.is_full() => {
            return Note::titled(format!("Seq Scan on {}", table.name)).detail(format!("Shards: {}", shards(table)));
        }
        None if path.names_keys => index_note(table, &[path.index]),
        None => Note::titled(format!("Index Range Scan using {} on {}", name(table, path.index), table.name)),
    };
    let note = note.detail(format!("Shards: up to {}", shards(table)));
    if path.is_backward() { note.detail("Direction: backward") } else { note }
}

/// Lookups in some indexes.
pub fn index_note(table: &TableDescriptor, indexes: &[IndexId]) -> Note {
    let first = indexes.first().map_or("", |index| name(table, *index));
    Note::titled(format!("Index Scan using {first} on {}", table.name)).with_indexes(table, indexes)
}

impl Note {
    /// Says so if no row is fetched.
    #[must_use]
    pub(crate) fn index_only(self, is_covered: bool) -> Self {
        if is_covered { self.detail("Index Only: true") } else { self }
    }

    /// Names the indexes of a search, if there are several.
    #[must_use]
    pub(crate) fn with_indexes(self, table: &TableDescriptor, indexes: &[IndexId]) -> Self {
        let names: Vec<&str> = indexes.iter().map(|index| name(table, *index)).collect();
        if names.len() > 1 { self.detail(format!("Indexes: {}", names.join(", "))) } else { self }
    }
}
