//! New keys in one piece of memory, in the form in which they are loaded. Millions of them cost no allocation each.

use bytes::Bytes;
use proto::{NewEntries, NewEntry};

use crate::{
    NewKey,
    order::{common, number_at},
};

/// Entries in the order in which they were added.
#[derive(Debug, Default)]
pub struct PackedKeys {
    entries: Vec<u8>,
    count: usize,
}

impl PackedKeys {
    /// With room for so many bytes, and an eighth more for the entries that cross that mark.
    pub fn with_capacity(bytes: usize) -> Self {
        Self { entries: Vec::with_capacity(bytes + bytes / 8), count: 0 }
    }

    /// Adds one.
    #[inline]
    pub fn push(&mut self, entry: NewEntry<'_>) {
        entry.write(&mut self.entries);
        self.count += 1;
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Their size.
    pub fn bytes(&self) -> usize {
        self.entries.len()
    }

    /// Each by itself.
    pub fn unpacked(&self) -> impl Iterator<Item = NewKey> {
        let copy = Bytes::copy_from_slice;
        self.iter().map(move |entry| NewKey { key: copy(entry.key), value: copy(entry.value), guarded: !entry.alone })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = NewEntry<'_>> {
        NewEntries::new(&self.entries).flatten()
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        self.entries.into()
    }

    /// Orders them by key, and keeps one entry of each.
    pub(crate) fn sort_and_deduplicate(&mut self) {
        if self.iter().is_sorted_by(|one, next| one.key < next.key) {
            return;
        }
        self.sort();
        let (mut kept, mut last) = (Self::with_capacity(self.bytes()), None);
        self.iter().filter(|entry| last.replace(entry.key) != Some(entry.key)).for_each(|entry| kept.push(entry));
        *self = kept;
    }

    /// Orders them by key, as [`sort_by_key`](crate::order::sort_by_key) does. Meanwhile they are in memory twice.
    pub(crate) fn sort(&mut self) {
        let Some(first) = self.iter().next().filter(|_| !self.iter().is_sorted_by_key(|entry| entry.key)) else {
            return;
        };
        let alike = self.iter().fold(first.key.len(), |alike, entry| common(&first.key[..alike], entry.key));
        let (mut reader, mut places) = (NewEntries::new(&self.entries), Vec::with_capacity(self.count));
        while let (left, Some(Some(entry))) = (reader.left(), reader.next()) {
            places.push((number_at(entry.key, alike), (self.bytes() - left) as u32, (left - reader.left()) as u32));
        }
        // Entries of an index that begin alike mostly end in their rows' keys, in whose order they have come.
        places.sort_unstable_by_key(|(number, start, _)| u128::from(*number) << 32 | u128::from(*start));
        let bytes = |(_, start, length): &(u64, u32, u32)| &self.entries[*start as usize..][..*length as usize];
        let mut sorted = Vec::with_capacity(self.bytes());
        for same in places.chunk_by_mut(|a, b| a.0 == b.0) {
            let start = sorted.len();
            // Copying first lets the cache misses overlap.
            same.iter().for_each(|place| sorted.extend_from_slice(bytes(place)));
            if same.len() > 1 && !NewEntries::new(&sorted[start..]).flatten().is_sorted_by_key(|entry| entry.key) {
                same.sort_by_cached_key(|place| NewEntries::new(bytes(place)).flatten().next().map(|entry| entry.key));
                sorted.truncate(start);
                same.iter().for_each(|place| sorted.extend_from_slice(bytes(place)));
            }
        }
        self.entries = sorted;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_sorted_whatever_part_of_their_keys_differs() {
        let mut keys: Vec<String> =
            (0..500).map(|at| format!("t{}{}{}", at % 3, "-".repeat(at % 11), at * 7 % 500)).collect();
        let mut packed = PackedKeys::default();
        keys.iter().for_each(|key| packed.push(NewEntry { key: key.as_bytes(), value: key.as_bytes(), alone: false }));
        packed.sort();
        keys.sort();
        assert_eq!(packed.unpacked().map(|new| new.value).collect::<Vec<_>>(), keys);
    }
}
