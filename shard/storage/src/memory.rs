//! An engine in memory. Its trees are persistent, so a snapshot or a cursor copies nothing, and a later write only its path.

use std::{ops::Bound, path::Path, sync::Arc};

use imbl::OrdMap;
use parking_lot::RwLock;

use crate::{Batch, Cf, Cursor, Engine, Entry, Error, Operation, Result, Snapshot, Span};

type Bytes = Arc<[u8]>;
type Tree = OrdMap<Bytes, Bytes>;

/// One tree for each column family, in the order of `Cf::ALL`.
type Trees = [Tree; 3];

/// An engine that forgets everything when dropped.
#[derive(Default)]
pub struct MemoryEngine {
    trees: RwLock<Trees>,
}

impl MemoryEngine {
    /// Every entry of a column family, for comparing engines.
    pub fn contents(&self, cf: Cf) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.trees.read()[cf as usize].iter().map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
    }
}

fn bounds<'s>(start: &'s [u8], end: &'s [u8]) -> (Bound<&'s [u8]>, Bound<&'s [u8]>) {
    let end = if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) };
    match end {
        Bound::Excluded(end) if end <= start => (Bound::Included(end), Bound::Excluded(end)),
        end => (Bound::Included(start), end),
    }
}

impl Engine for MemoryEngine {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.trees.read()[cf as usize].get(key).map(|value| value.to_vec()))
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        let mut trees = self.trees.write();
        for operation in batch.operations() {
            match operation {
                Operation::Put(cf, key, value) => {
                    trees[cf as usize].insert(key.into(), value.into());
                }
                Operation::Delete(cf, key) => {
                    trees[cf as usize].remove(key);
                }
                Operation::DeleteRange(cf, start, end) => {
                    let tree = &mut trees[cf as usize];
                    let doomed: Vec<_> =
                        tree.range::<_, [u8]>(bounds(start, end)).map(|(key, _)| key.clone()).collect();
                    for key in doomed {
                        tree.remove(&key);
                    }
                }
            }
        }
        Ok(())
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        Ok(Box::new(MemoryCursor::new(&self.trees.read(), cf, span)))
    }

    fn first_version(&self, version_key: &[u8]) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        Ok(first_version(&self.trees.read(), version_key))
    }

    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        let trees = self.trees.read();
        Ok(version_keys.iter().map(|version_key| first_version(&trees, version_key)).collect())
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        Box::new(MemorySnapshot { trees: self.trees.read().clone() })
    }

    fn flush(&self) -> Result<()> {
        Ok(())
    }

    fn checkpoint(&self, _directory: &Path) -> Result<()> {
        Err(Error::Unsupported("checkpoints in memory"))
    }

    fn approximate_size(&self, cf: Cf, span: &Span) -> u64 {
        let trees = self.trees.read();
        trees[cf as usize]
            .range::<_, [u8]>(bounds(&span.start, &span.end))
            .map(|(key, value)| (key.len() + value.len()) as u64)
            .sum()
    }

    fn statistics(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

fn first_version(trees: &Trees, version_key: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let key = &version_key[..version_key.len() - Cf::VERSION_SUFFIX];
    let mut range = trees[Cf::Data as usize].range::<_, [u8]>((Bound::Included(version_key), Bound::Unbounded));
    let found = range
        .next()
        .filter(|(found, _)| found.len() == version_key.len() && &found[..found.len() - Cf::VERSION_SUFFIX] == key);
    found.map(|(key, value)| (key.to_vec(), value.to_vec()))
}

struct MemorySnapshot {
    trees: Trees,
}

impl Snapshot for MemorySnapshot {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.trees[cf as usize].get(key).map(|value| value.to_vec()))
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        Ok(Box::new(MemoryCursor::new(&self.trees, cf, span)))
    }
}

struct MemoryCursor {
    tree: Tree,
    span: Span,
    entry: Option<(Bytes, Bytes)>,
}

impl MemoryCursor {
    fn new(trees: &Trees, cf: Cf, span: &Span) -> Self {
        Self { tree: trees[cf as usize].clone(), span: span.clone(), entry: None }
    }

    fn forward(&mut self, from: Bound<&[u8]>) -> bool {
        self.entry = self.within(self.tree.range::<_, [u8]>((from, Bound::Unbounded)).next());
        self.entry.is_some()
    }

    fn backward(&mut self, from: Bound<&[u8]>) -> bool {
        self.entry = self.within(self.tree.range::<_, [u8]>((Bound::Unbounded, from)).next_back());
        self.entry.is_some()
    }

    fn within(&self, found: Option<(&Bytes, &Bytes)>) -> Option<(Bytes, Bytes)> {
        found.filter(|(key, _)| self.span.contains(key)).map(|(key, value)| (Arc::clone(key), Arc::clone(value)))
    }

    fn here(&self) -> &(Bytes, Bytes) {
        self.entry.as_ref().expect("the last move found an entry")
    }
}

impl Cursor for MemoryCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        if key < &self.span.start[..] { self.first() } else { Ok(self.forward(Bound::Included(key))) }
    }

    fn seek_back(&mut self, key: &[u8]) -> Result<bool> {
        if self.span.ends_before(key) { self.last() } else { Ok(self.backward(Bound::Included(key))) }
    }

    fn first(&mut self) -> Result<bool> {
        Ok(self.forward(Bound::Included(&self.span.start.clone())))
    }

    fn last(&mut self) -> Result<bool> {
        Ok(self.backward(self.span.clone().end_bound()))
    }

    fn next(&mut self) -> Result<bool> {
        Ok(self.entry.take().is_some_and(|(key, _)| self.forward(Bound::Excluded(&key))))
    }

    fn prev(&mut self) -> Result<bool> {
        Ok(self.entry.take().is_some_and(|(key, _)| self.backward(Bound::Excluded(&key))))
    }

    fn key(&self) -> &[u8] {
        &self.here().0
    }

    fn value(&self) -> &[u8] {
        &self.here().1
    }
}
