//! A transaction's buffered writes, with savepoints.
//!
//! # Invariants
//! * `bytes` is the sum of key and value lengths of all entries.
//! * `undo` holds, for each write since the oldest open savepoint or the statement's mark, what the key was before; rolling
//!   back replays it in reverse. Without either it is empty.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, btree_map::Entry},
    ops::Bound,
    sync::Arc,
};

use bytes::Bytes;

use crate::order::number_at;

/// A buffered write: the new value, or `None` for a deletion.
pub(crate) type Value = Option<Bytes>;

/// A buffered write, and whether the lock on another key protects it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Buffered {
    pub(crate) value: Value,
    pub(crate) guarded: bool,
}

/// A key with a copy of its first bytes, so that an insertion seldom follows a pointer. It sorts as its bytes do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    /// Padded with zeros.
    head: (u64, u64, u64),
    bytes: Bytes,
}

impl From<Bytes> for Key {
    fn from(bytes: Bytes) -> Self {
        let word = |at: usize| number_at(&bytes, (at * size_of::<u64>()).min(bytes.len()));
        Self { head: (word(0), word(1), word(2)), bytes }
    }
}

impl Borrow<[u8]> for Key {
    fn borrow(&self) -> &[u8] {
        &self.bytes
    }
}

/// A mark to roll back to. Marks are ordered; rolling back to one forgets later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Savepoint {
    /// Open savepoints including this one.
    depth: usize,
    /// Length of the undo list when it was opened.
    undo: usize,
}

/// A transaction's buffered writes as they were at one moment. Taking them costs nothing; the transaction copies its buffer if it
/// writes while they are held.
#[derive(Clone, Debug, Default)]
pub struct OwnWrites(Arc<BTreeMap<Key, Buffered>>);

impl OwnWrites {
    /// The write of a key: its value, or `None` for a deletion.
    pub fn get(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        self.0.get(key).map(|buffered| &buffered.value)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Writes with keys in `[start, end)` in key order; an empty end is the end of the key space.
    pub fn range(&self, start: &[u8], end: &[u8]) -> impl DoubleEndedIterator<Item = (&Bytes, &Option<Bytes>)> {
        let end = if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) };
        let empty = matches!(end, Bound::Excluded(end) if end <= start);
        let bounds =
            if empty { (Bound::Included(start), Bound::Excluded(start)) } else { (Bound::Included(start), end) };
        self.0.range::<[u8], _>(bounds).map(|(key, buffered)| (&key.bytes, &buffered.value))
    }

    fn changed(&mut self) -> &mut BTreeMap<Key, Buffered> {
        Arc::make_mut(&mut self.0)
    }
}

/// Writes not yet sent to a shard, newest for each key.
#[derive(Debug, Default)]
pub(crate) struct WriteBuffer {
    entries: OwnWrites,
    undo: Vec<(Bytes, Option<Buffered>)>,
    savepoints: usize,
    /// Where the running statement began. Unlike a savepoint it keeps no write from leaving the buffer, and is forgotten then.
    statement: Option<Savepoint>,
    bytes: usize,
}

impl WriteBuffer {
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.0.is_empty()
    }

    /// Bytes of keys and values.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn has_savepoints(&self) -> bool {
        self.savepoints > 0
    }

    /// The buffered write of a key.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Value> {
        self.entries.get(key)
    }

    pub(crate) fn writes(&self) -> &OwnWrites {
        &self.entries
    }

    pub(crate) fn put(&mut self, key: Bytes, value: Value) {
        self.enter(key, Buffered { value, guarded: false });
    }

    /// The same for a key that the lock on another key protects. It stays so, whoever writes it again.
    pub(crate) fn put_guarded(&mut self, key: Bytes, value: Value) {
        self.enter(key, Buffered { value, guarded: true });
    }

    fn enter(&mut self, key: Bytes, mut new: Buffered) {
        let length = key.len();
        let undoing = (self.savepoints > 0 || self.statement.is_some()).then(|| key.clone());
        debug_assert!(undoing.is_some() || self.undo.is_empty(), "undo is kept only for a savepoint or a statement");
        self.bytes += size(length, &new);
        let before = match self.entries.changed().entry(key.into()) {
            Entry::Vacant(free) => {
                free.insert(new);
                None
            }
            Entry::Occupied(mut held) => {
                new.guarded |= held.get().guarded;
                Some(held.insert(new))
            }
        };
        if let Some(before) = &before {
            self.bytes -= size(length, before);
        }
        if let Some(key) = undoing {
            self.undo.push((key, before));
        }
    }

    /// Writes with keys in `[start, end)` in key order; an empty end is the end of the key space.
    pub(crate) fn range(&self, start: &[u8], end: &[u8]) -> impl DoubleEndedIterator<Item = (&Bytes, &Value)> {
        self.entries.range(start, end)
    }

    /// The first and the last key.
    pub(crate) fn ends(&self) -> Option<(&Bytes, &Bytes)> {
        let entries = &self.entries.0;
        entries
            .first_key_value()
            .zip(entries.last_key_value())
            .map(|((first, _), (last, _))| (&first.bytes, &last.bytes))
    }

    #[cfg(test)]
    fn iter(&self) -> impl Iterator<Item = (&Bytes, &Value)> {
        self.entries.0.iter().map(|(key, buffered)| (&key.bytes, &buffered.value))
    }

    /// Opens a savepoint.
    pub(crate) fn savepoint(&mut self) -> Savepoint {
        self.savepoints += 1;
        Savepoint { depth: self.savepoints, undo: self.undo.len() }
    }

    /// Undoes every write since the savepoint, which stays open; later savepoints are closed.
    pub(crate) fn rollback_to(&mut self, savepoint: Savepoint) {
        assert!(savepoint.undo <= self.undo.len(), "a savepoint lies in the past");
        assert!(savepoint.depth <= self.savepoints, "the savepoint is open");
        self.savepoints = savepoint.depth;
        while self.undo.len() > savepoint.undo {
            let Some((key, before)) = self.undo.pop() else { break };
            let now = match before {
                Some(before) => {
                    self.bytes += size(key.len(), &before);
                    self.entries.changed().insert(key.clone().into(), before)
                }
                None => self.entries.changed().remove(&key[..]),
            };
            if let Some(now) = now {
                self.bytes -= size(key.len(), &now);
            }
        }
    }

    /// Closes the savepoint and later ones and keeps their writes.
    pub(crate) fn release(&mut self, savepoint: Savepoint) {
        assert!((1..=self.savepoints).contains(&savepoint.depth), "a released savepoint is open");
        self.savepoints = savepoint.depth - 1;
        self.drop_needless_undo();
    }

    /// A statement begins that may have to be undone.
    pub(crate) fn mark_statement(&mut self) {
        self.keep_statement();
        self.statement = Some(Savepoint { depth: self.savepoints, undo: self.undo.len() });
    }

    /// The present position in the running statement, which is marked now if it was not.
    pub(crate) fn mark_within_statement(&mut self) -> Savepoint {
        let here = Savepoint { depth: self.savepoints, undo: self.undo.len() };
        self.statement.get_or_insert(here);
        here
    }

    /// Undoes the writes since; answers false if that cannot be done any more.
    pub(crate) fn undo_within_statement(&mut self, mark: Savepoint) -> bool {
        let is_good = self.statement.is_some() && mark.depth <= self.savepoints && mark.undo <= self.undo.len();
        if is_good {
            self.rollback_to(mark);
        }
        is_good
    }

    /// Its writes stay.
    pub(crate) fn keep_statement(&mut self) {
        self.statement = None;
        self.drop_needless_undo();
    }

    /// Undoes them and closes the savepoints that it has opened; answers false if that cannot be done any more.
    pub(crate) fn undo_statement(&mut self) -> bool {
        let is_good = |mark: &Savepoint| mark.depth <= self.savepoints && mark.undo <= self.undo.len();
        let Some(mark) = self.statement.filter(is_good) else { return false };
        self.rollback_to(mark);
        self.keep_statement();
        true
    }

    fn drop_needless_undo(&mut self) {
        if self.savepoints == 0 && self.statement.is_none() {
            self.undo.clear();
        }
    }

    /// Closes every savepoint and keeps all writes.
    pub(crate) fn release_all(&mut self) {
        self.savepoints = 0;
        self.keep_statement();
    }

    /// Takes every write out, in key order. Only without open savepoints, whose undo would be lost.
    pub(crate) fn take(&mut self) -> impl ExactSizeIterator<Item = (Bytes, Buffered)> + use<> {
        assert!(self.savepoints == 0, "writes with an open savepoint stay in the buffer");
        self.take_all()
    }

    /// Takes every write out and closes all savepoints, for the commit.
    pub(crate) fn take_all(&mut self) -> impl ExactSizeIterator<Item = (Bytes, Buffered)> + use<> {
        self.release_all();
        let sizes = self.entries.0.iter().map(|(key, buffered)| size(key.bytes.len(), buffered));
        debug_assert_eq!(self.bytes, sizes.sum::<usize>(), "the buffer counts the bytes of its entries");
        self.bytes = 0;
        std::mem::take(self.entries.changed()).into_iter().map(|(key, buffered)| (key.bytes, buffered))
    }
}

fn size(key: usize, buffered: &Buffered) -> usize {
    key + buffered.value.as_ref().map_or(0, Bytes::len)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contents(buffer: &WriteBuffer) -> Vec<(&str, Option<&str>)> {
        let text = |bytes: &'_ Bytes| std::str::from_utf8(bytes).expect("text").to_owned().leak() as &str;
        buffer.iter().map(|(key, value)| (text(key), value.as_ref().map(text))).collect()
    }

    fn put(buffer: &mut WriteBuffer, key: &'static str, value: Option<&'static str>) {
        buffer.put(Bytes::from(key), value.map(Bytes::from));
    }

    #[test]
    fn a_statement_can_be_undone_until_its_writes_have_left() {
        let mut buffer = WriteBuffer::default();
        put(&mut buffer, "a", Some("1"));
        buffer.mark_statement();
        let inner = buffer.savepoint();
        put(&mut buffer, "a", None);
        buffer.release(inner);
        put(&mut buffer, "b", Some("2"));
        assert!(!buffer.has_savepoints() && buffer.undo_statement());
        assert_eq!((contents(&buffer), buffer.undo.len()), (vec![("a", Some("1"))], 0));
        buffer.mark_statement();
        put(&mut buffer, "b", Some("2"));
        assert_eq!(buffer.take().len(), 2);
        assert!(!buffer.undo_statement());
    }

    #[test]
    fn rolling_back_restores_earlier_writes_and_removes_later_ones() {
        let mut buffer = WriteBuffer::default();
        put(&mut buffer, "a", Some("1"));
        let outer = buffer.savepoint();
        put(&mut buffer, "a", Some("22"));
        put(&mut buffer, "b", None);
        let inner = buffer.savepoint();
        put(&mut buffer, "b", Some("3"));
        buffer.rollback_to(inner);
        assert_eq!(contents(&buffer), [("a", Some("22")), ("b", None)]);
        buffer.release(inner);
        buffer.rollback_to(outer);
        assert_eq!(contents(&buffer), [("a", Some("1"))]);
        assert_eq!(buffer.bytes(), 2);
    }

    #[test]
    fn releasing_keeps_writes() {
        let mut buffer = WriteBuffer::default();
        let outer = buffer.savepoint();
        let inner = buffer.savepoint();
        put(&mut buffer, "a", Some("1"));
        buffer.release(inner);
        assert_eq!(contents(&buffer), [("a", Some("1"))]);
        buffer.rollback_to(outer);
        assert_eq!(contents(&buffer), []);
        assert_eq!(buffer.bytes(), 0);
    }

    #[test]
    fn keys_sort_as_their_bytes_do() {
        let endings =
            |length| [&[][..], &[0], &[1], &[0, 255]].map(|end| Bytes::from([&vec![0; length][..], end].concat()));
        let keys: Vec<Bytes> = (0..26).flat_map(endings).collect();
        for one in &keys {
            keys.iter().for_each(|other| assert_eq!(Key::from(one.clone()).cmp(&other.clone().into()), one.cmp(other)));
        }
    }

    #[test]
    fn ranges_are_half_open() {
        let mut buffer = WriteBuffer::default();
        for key in ["a", "b", "c"] {
            put(&mut buffer, key, None);
        }
        let keys = |start: &str, end: &str| -> Vec<Bytes> {
            buffer.range(start.as_bytes(), end.as_bytes()).map(|(key, _)| key.clone()).collect()
        };
        assert_eq!(keys("a", "c"), ["a", "b"]);
        assert_eq!(keys("b", ""), ["b", "c"]);
        assert_eq!(keys("c", "a"), Vec::<Bytes>::new());
    }
}
