//! An ordered map whose copies share what they have in common.
//!
//! A catalog of thousands of objects is copied for every statement that changes it, and again when the others learn of
//! the change. Entries lie in chunks; a copy shares all of them, and a change copies one chunk and the list of chunks.
//!
//! # Invariants
//! No chunk is empty; keys grow within a chunk and from chunk to chunk.

use std::{
    borrow::Borrow,
    ops::{Bound, RangeBounds},
    sync::Arc,
};

/// Entries of a chunk before it is halved: a change copies as many at most, and the list of chunks stays short.
const CHUNK_MAX: usize = 64;

type Chunk<K, V> = Arc<Vec<(K, V)>>;

/// An ordered map that is copied in no time.
#[derive(Clone, Debug)]
pub struct SharedMap<K, V> {
    chunks: Arc<Vec<Chunk<K, V>>>,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Arc::default() }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// The chunk in which a key is or belongs, and its place there.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> (usize, Result<usize, usize>)
    where
        K: Borrow<Q>,
    {
        let after = self.chunks.partition_point(|chunk| key.cmp(chunk[0].0.borrow()).is_ge());
        let at = after.saturating_sub(1);
        let search = |chunk: &Chunk<K, V>| chunk.binary_search_by(|(known, _)| key.cmp(known.borrow()).reverse());
        let place = self.chunks.get(at).map_or(Err(0), search);
        (at, place)
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (at, place) = self.find(key);
        // An empty map has no chunk to look into.
        let place = place.ok()?;
        Some(&self.chunks[at][place].1)
    }

    /// Adds or replaces an entry.
    pub fn insert(&mut self, key: K, value: V) {
        let (at, place) = self.find(&key);
        let chunks = Arc::make_mut(&mut self.chunks);
        if chunks.is_empty() {
            chunks.push(Arc::default());
        }
        let chunk = Arc::make_mut(&mut chunks[at]);
        match place {
            Ok(place) => chunk[place].1 = value,
            Err(place) => chunk.insert(place, (key, value)),
        }
        if chunk.len() > CHUNK_MAX {
            let upper = chunk.split_off(CHUNK_MAX / 2);
            chunks.insert(at + 1, Arc::new(upper));
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let (at, place) = self.find(key);
        let place = place.ok()?;
        let chunks = Arc::make_mut(&mut self.chunks);
        let chunk = Arc::make_mut(&mut chunks[at]);
        let (_, value) = chunk.remove(place);
        if chunk.is_empty() {
            chunks.remove(at);
        }
        Some(value)
    }

    /// Removes an entry if it has this value.
    pub(crate) fn remove_if(&mut self, key: &K, value: V)
    where
        V: PartialEq,
    {
        if self.get(key) == Some(&value) {
            self.remove(key);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// How many entries there are.
    pub(crate) fn len(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.len()).sum()
    }

    /// All entries in order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.iter().flat_map(|chunk| chunk.iter()).map(|(key, value)| (key, value))
    }

    /// The entries of the chunks that another map does not share, in order. They include all in which the two differ.
    pub(crate) fn unshared<'m>(&'m self, other: &'m Self) -> impl Iterator<Item = (&'m K, &'m V)> {
        let is_shared = |chunk: &Chunk<K, V>| {
            other.chunks.get(other.find(&chunk[0].0).0).is_some_and(|others| Arc::ptr_eq(chunk, others))
        };
        let own = self.chunks.iter().filter(move |chunk| !is_shared(chunk));
        own.flat_map(|chunk| chunk.iter()).map(|(key, value)| (key, value))
    }

    /// The greatest key below another one.
    pub(crate) fn last_before(&self, key: &K) -> Option<&K> {
        let (at, place) = self.find(key);
        let inside = place.unwrap_or_else(|place| place).checked_sub(1).and_then(|place| self.chunks[at].get(place));
        let before = || at.checked_sub(1).and_then(|at| self.chunks[at].last());
        inside.or_else(before).map(|(key, _)| key)
    }

    /// All values in order of their keys.
    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// The entries of a span of keys, in order.
    pub(crate) fn range(&self, span: impl RangeBounds<K>) -> impl Iterator<Item = (&K, &V)> {
        let first = match span.start_bound() {
            Bound::Included(key) | Bound::Excluded(key) => self.find(key).0,
            Bound::Unbounded => 0,
        };
        let from_here = self.chunks.iter().skip(first).flat_map(|chunk| chunk.iter());
        let inside = from_here.map(|(key, value)| (key, value)).skip_while({
            let start = span.start_bound().cloned();
            move |(key, _)| !(start.clone(), Bound::Unbounded).contains(*key)
        });
        let end = span.end_bound().cloned();
        inside.take_while(move |(key, _)| (Bound::Unbounded, end.clone()).contains(*key))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Numbers in no order, each once.
    fn numbers(count: u32) -> impl Iterator<Item = u32> {
        (0..count).map(move |n| n * 7919 % count)
    }

    #[test]
    fn it_is_a_map_in_order() {
        let (mut shared, mut plain) = (SharedMap::default(), BTreeMap::new());
        for n in numbers(1000) {
            shared.insert(n, n + 1);
            plain.insert(n, n + 1);
        }
        for n in numbers(1000).filter(|n| n % 3 == 0 || *n < 200) {
            assert_eq!(shared.remove(&n), plain.remove(&n));
            assert_eq!(shared.remove(&n), None);
        }
        assert!(shared.iter().eq(plain.iter()));
        assert!(shared.range(250..=700).eq(plain.range(250..=700)));
        assert!(shared.range(..300).eq(plain.range(..300)));
        for n in [0, 1, 250, 699, 2000] {
            assert_eq!(shared.last_before(&n), plain.range(..n).next_back().map(|(key, _)| key));
        }
        assert_eq!((shared.len(), shared.get(&400), shared.get(&3)), (plain.len(), Some(&401), None));
        for n in numbers(1000) {
            shared.remove(&n);
        }
        assert!(shared.is_empty() && shared.get(&1).is_none() && shared.last_before(&1).is_none());
    }

    #[test]
    fn copies_do_not_see_later_changes() {
        let mut one = SharedMap::default();
        numbers(500).for_each(|n| one.insert(n, "old"));
        let other = one.clone();
        one.insert(70, "new");
        one.remove(&71);
        assert_eq!((other.get(&70), other.get(&71)), (Some(&"old"), Some(&"old")));
        assert_eq!((one.get(&70), one.get(&71)), (Some(&"new"), None));
    }
}
