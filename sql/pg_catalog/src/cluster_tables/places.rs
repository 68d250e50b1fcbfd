//! Where the tables of a database are in the key space.

use std::collections::BTreeMap;

use catalog::{
    Catalog, Descriptor, TableDescriptor,
    key::{KeySpan, slots_of, table_spans},
};

/// Spans of all tables, ascending and disjoint.
pub(super) struct Places<'a>(Vec<(KeySpan, &'a TableDescriptor)>);

impl<'a> Places<'a> {
    pub(super) fn new(catalog: &'a Catalog) -> Self {
        let tables = catalog.objects().filter_map(|object| match object {
            Descriptor::Table(table) => Some(table.as_ref()),
            _ => None,
        });
        let spans = |table: &'a TableDescriptor| {
            let is_empty = table.indexes.iter().all(|index| slots_of(table, index).is_some());
            let spans = table_spans(table.storage_id, &table.sharding).into_iter().skip(usize::from(is_empty));
            spans.map(move |span| (span, table))
        };
        let mut places: Vec<_> = tables.flat_map(spans).collect();
        places.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        Self(places)
    }

    /// What lies in a range, cut to it.
    fn inside(&self, start: &[u8], end: &[u8]) -> impl Iterator<Item = (KeySpan, &'a TableDescriptor)> {
        let first = self.0.partition_point(|((_, behind), _)| !behind.is_empty() && behind[..] <= *start);
        let ahead = self.0[first..].iter().take_while(move |((from, _), _)| end.is_empty() || from[..] < *end);
        ahead.map(move |((from, to), table)| {
            let is_open = to.is_empty() || (!end.is_empty() && to[..] > *end);
            let to = if is_open { end } else { to };
            ((from.as_slice().max(start).to_vec(), to.to_vec()), *table)
        })
    }

    /// The table with a storage id.
    pub(super) fn of_storage(&self, storage_id: u32) -> Option<&'a TableDescriptor> {
        self.0.iter().map(|(_, table)| *table).find(|table| table.storage_id == storage_id)
    }

    /// Whether any table has keys in a range.
    pub(super) fn has_any(&self, start: &[u8], end: &[u8]) -> bool {
        self.inside(start, end).next().is_some()
    }

    /// The table that a range begins with.
    pub(super) fn first(&self, start: &[u8], end: &[u8]) -> Option<&'a TableDescriptor> {
        let ((from, _), table) = self.inside(start, end).next()?;
        (!start.is_empty() && from.starts_with(start)).then_some(table)
    }

    /// The tables in a range, each with its first key there and the end of its last.
    pub(super) fn tables(&self, start: &[u8], end: &[u8]) -> Vec<(KeySpan, &'a TableDescriptor)> {
        let mut found: BTreeMap<u32, (KeySpan, &TableDescriptor)> = BTreeMap::new();
        for ((from, to), table) in self.inside(start, end) {
            found.entry(table.storage_id).or_insert_with(|| ((from, Vec::new()), table)).0.1 = to;
        }
        let mut found: Vec<_> = found.into_values().collect();
        found.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        found
    }
}
