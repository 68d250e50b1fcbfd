//! Writes that become visible and durable together.
//!
//! Keys and values of all changes lie in one piece of memory: a large commit has hundreds of thousands.

use crate::{Cf, Entry, Result, Source, Span};

/// One change of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation<'b> {
    /// Sets a key.
    Put(Cf, &'b [u8], &'b [u8]),
    /// Removes a key; nothing happens if it is absent.
    Delete(Cf, &'b [u8]),
    /// Removes every key from the first one to before the second; an empty one is the end of the key space.
    DeleteRange(Cf, &'b [u8], &'b [u8]),
}

/// Changes in order; a later one wins over an earlier one of the same key.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    bytes: Vec<u8>,
    changes: Vec<Change>,
}

/// A change by what it needs of the batch's bytes.
#[derive(Clone, Copy, Debug)]
struct Change {
    kind: Kind,
    cf: Cf,
    start: usize,
    /// Where the key ends and what else there is begins.
    middle: usize,
    end: usize,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Put,
    Delete,
    DeleteRange,
}

impl Batch {
    /// Sets every key of some entries.
    pub fn of_entries(cf: Cf, entries: impl IntoIterator<Item = Entry>) -> Self {
        let mut batch = Self::default();
        entries.into_iter().for_each(|(key, value)| batch.put(cf, key, value));
        batch
    }

    /// Sets every key of a source.
    pub fn of_source(cf: Cf, entries: &mut dyn Source) -> Result<Self> {
        let mut batch = Self::default();
        while let Some((key, value)) = entries.next()? {
            batch.put(cf, key, value);
        }
        Ok(batch)
    }

    /// Makes room for so many changes and bytes.
    pub fn reserve(&mut self, changes: usize, bytes: usize) {
        self.changes.reserve(changes);
        self.bytes.reserve(bytes);
    }

    /// Sets a key.
    pub fn put(&mut self, cf: Cf, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.put_parts(cf, [key.as_ref(), &[]], [value.as_ref(), &[]]);
    }

    /// Sets a key; it and its value are put together of two parts each.
    pub fn put_parts(&mut self, cf: Cf, key: [&[u8]; 2], value: [&[u8]; 2]) {
        self.add(Kind::Put, cf, key, value);
    }

    /// Removes a key.
    pub fn delete(&mut self, cf: Cf, key: impl AsRef<[u8]>) {
        self.add(Kind::Delete, cf, [key.as_ref(), &[]], [&[], &[]]);
    }

    /// Removes every key of a span.
    pub fn delete_range(&mut self, cf: Cf, span: Span) {
        self.add(Kind::DeleteRange, cf, [&span.start, &[]], [&span.end, &[]]);
    }

    fn add(&mut self, kind: Kind, cf: Cf, key: [&[u8]; 2], other: [&[u8]; 2]) {
        let start = self.bytes.len();
        key.into_iter().for_each(|part| self.bytes.extend_from_slice(part));
        let middle = self.bytes.len();
        other.into_iter().for_each(|part| self.bytes.extend_from_slice(part));
        self.changes.push(Change { kind, cf, start, middle, end: self.bytes.len() });
    }

    /// The changes in order.
    pub fn operations(&self) -> impl ExactSizeIterator<Item = Operation<'_>> {
        self.changes.iter().map(|Change { kind, cf, start, middle, end }| {
            let (key, other) = (&self.bytes[*start..*middle], &self.bytes[*middle..*end]);
            match kind {
                Kind::Put => Operation::Put(*cf, key, other),
                Kind::Delete => Operation::Delete(*cf, key),
                Kind::DeleteRange => Operation::DeleteRange(*cf, key, other),
            }
        })
    }

    /// How many changes there are.
    pub fn len(&self) -> usize {
        self.changes.len()
    }

    /// Whether nothing would change.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Bytes of all keys and values.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }
}
