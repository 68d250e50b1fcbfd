//! Intents or transaction records that a run of commands has changed and the engine does not have yet.
//!
//! Later commands of the run read them here. What the run both creates and removes never reaches the engine, which on a follower is
//! much of what a short transaction writes.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, btree_map::Entry},
};

use prost::Message;
use storage::{Batch, Cf};

pub(super) struct WriteSet<K, V>(BTreeMap<K, Change<V>>);

struct Change<V> {
    /// Whether the engine may have the key.
    is_stored: bool,
    value: Option<V>,
}

/// The keys that a batch gives to the engine, and those that it takes away.
pub(super) struct Difference<K> {
    pub(super) added: Vec<K>,
    pub(super) removed: Vec<K>,
}

impl<K, V> Default for WriteSet<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Borrow<[u8]>, V: Message> WriteSet<K, V> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A key's value or that it is removed; `None` if the engine knows.
    pub(super) fn get(&self, key: &[u8]) -> Option<Option<&V>> {
        self.0.get(key).map(|change| change.value.as_ref())
    }

    /// Sets a key that the caller has read, and found `present` or not.
    pub(super) fn put(&mut self, key: K, is_present: bool, value: V) {
        self.0.entry(key).or_insert(Change { is_stored: is_present, value: None }).value = Some(value);
    }

    pub(super) fn remove(&mut self, key: K) {
        match self.0.entry(key) {
            Entry::Occupied(change) if !change.get().is_stored => drop(change.remove()),
            change => change.or_insert(Change { is_stored: true, value: None }).value = None,
        }
    }

    /// Moves everything to a batch.
    pub(super) fn drain_into(&mut self, batch: &mut Batch, cf: Cf) -> Difference<K> {
        // A batch that grows as it is filled copies large values again and again.
        let size =
            |(key, change): (&K, &Change<V>)| key.borrow().len() + change.value.as_ref().map_or(0, V::encoded_len);
        batch.reserve(self.0.len(), self.0.iter().map(size).sum());
        let (mut added, mut removed) = (Vec::new(), Vec::new());
        for (key, Change { is_stored, value }) in std::mem::take(&mut self.0) {
            let bytes: &[u8] = key.borrow();
            if let Some(value) = value {
                batch.put(cf, bytes, value.encode_to_vec());
                added.extend((!is_stored).then_some(key));
            } else {
                batch.delete(cf, bytes);
                removed.push(key);
            }
        }
        Difference { added, removed }
    }
}

#[cfg(test)]
mod tests {
    use storage::Operation;

    use super::*;

    #[test]
    fn only_the_net_effect_reaches_the_engine() {
        let (mut set, mut batch) = (WriteSet::<Vec<u8>, u32>::default(), Batch::default());
        set.put(b"brief".to_vec(), false, 1);
        set.put(b"brief".to_vec(), true, 2);
        set.remove(b"brief".to_vec());
        set.put(b"gone".to_vec(), true, 3);
        set.remove(b"gone".to_vec());
        set.put(b"new".to_vec(), false, 4);
        set.remove(b"replaced".to_vec());
        set.put(b"replaced".to_vec(), false, 5);
        assert_eq!([set.get(b"brief"), set.get(b"gone"), set.get(b"new")], [None, Some(None), Some(Some(&4))]);

        let Difference { added, removed } = set.drain_into(&mut batch, Cf::Intents);
        assert_eq!((added, removed), (vec![b"new".to_vec()], vec![b"gone".to_vec()]));
        let [four, five] = [4u32, 5].map(|value| value.encode_to_vec());
        let expected = [
            Operation::Delete(Cf::Intents, b"gone"),
            Operation::Put(Cf::Intents, b"new", &four),
            Operation::Put(Cf::Intents, b"replaced", &five),
        ];
        assert_eq!(batch.operations().collect::<Vec<_>>(), expected);
    }
}
