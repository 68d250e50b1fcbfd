//! A merge sort of new entries in little memory. Loads that do not overlap leave the storage engine nothing to compact.
//!
//! Runs are front-coded: an entry leaves out what its key and its value share with those before. The value of an index entry also
//! ends as its key does, in the row's primary key. So an entry of 50 bytes takes about 18.

use std::{
    collections::{BinaryHeap, VecDeque, binary_heap::PeekMut},
    io::{self, Read, Write},
};

use encryption::File;
use proto::{NewEntries, NewEntry};

use crate::{PackedKeys, order::common};

/// Bytes of entries that a spilled run reads back at once.
const BLOCK_BYTES: usize = 1 << 20;

/// Entries whose keys need not be free, which are taken out in key order.
#[derive(Default)]
pub struct SortedRuns {
    runs: BinaryHeap<Box<Run>>,
}

/// A position in a run. Each entry is three shared lengths of a byte, and the rest as a [`NewEntry`].
#[derive(Default)]
struct Run {
    key: Vec<u8>,
    value: Vec<u8>,
    coded: Vec<u8>,
    next: usize,
    /// The file with the blocks that follow, and their lengths.
    spilled: Option<(File, VecDeque<usize>)>,
}

impl Run {
    fn new(sorted: &PackedKeys) -> Self {
        let (mut coded, mut before) = (Vec::with_capacity(sorted.bytes() / 2), (&[][..], &[][..]));
        let capped = |length: usize| length.min(u8::MAX.into());
        for NewEntry { key, value, .. } in sorted.iter() {
            let (of_key, of_value) = (capped(common(before.0, key)), capped(common(before.1, value)));
            let ending =
                capped(value[of_value..].iter().rev().zip(key.iter().rev()).take_while(|(a, b)| a == b).count());
            coded.extend_from_slice(&[of_key as u8, of_value as u8, ending as u8]);
            NewEntry { key: &key[of_key..], value: &value[of_value..value.len() - ending], alone: false }
                .write(&mut coded);
            before = (key, value);
        }
        coded.shrink_to_fit();
        Self { coded, ..Self::default() }
    }

    /// Moves to the next entry, if there is one.
    fn advance(&mut self) -> io::Result<bool> {
        if self.next == self.coded.len()
            && let Some((file, lengths)) = &mut self.spilled
            && let Some(length) = lengths.pop_front()
        {
            self.coded.resize(length, 0);
            file.read_exact(&mut self.coded)?;
            self.next = 0;
        }
        let Some((&[of_key, of_value, ending], rest)) = self.coded[self.next..].split_first_chunk() else {
            return Ok(false);
        };
        let mut rest = NewEntries::new(rest);
        let own = rest.next().flatten().expect("an entry follows its lengths");
        self.key.truncate(of_key.into());
        self.key.extend_from_slice(own.key);
        self.value.truncate(of_value.into());
        self.value.extend_from_slice(own.value);
        self.value.extend_from_slice(&self.key[self.key.len() - usize::from(ending)..]);
        self.next = self.coded.len() - rest.left();
        Ok(true)
    }
}

/// Reversed, since the heap yields its greatest.
impl Ord for Run {
    #[inline]
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        // Without a call, which would cost more than comparing keys this short.
        let alike = common(&other.key, &self.key);
        other.key.get(alike).cmp(&self.key.get(alike))
    }
}

impl PartialOrd for Run {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Run {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key
    }
}

impl Eq for Run {}

impl SortedRuns {
    /// Takes entries in any order.
    pub fn add(&mut self, mut entries: PackedKeys) -> io::Result<()> {
        entries.sort();
        self.push(Run::new(&entries))
    }

    fn push(&mut self, mut run: Run) -> io::Result<()> {
        self.runs.extend(run.advance()?.then(|| Box::new(run)));
        Ok(())
    }

    /// Merges the runs that are in memory into an empty file.
    pub fn spill(&mut self, mut file: File) -> io::Result<()> {
        let (spilled, runs) = self.runs.drain().partition(|run| run.spilled.is_some());
        let (mut in_memory, mut lengths) = (Self { runs }, VecDeque::new());
        self.runs = spilled;
        while in_memory.bytes() > 0 {
            let block = Run::new(&in_memory.take(BLOCK_BYTES)?).coded;
            file.write_all(&block)?;
            lengths.push_back(block.len());
        }
        self.push(Run { spilled: Some((file, lengths)), ..Run::default() })
    }

    /// The files that it holds.
    pub fn files(&self) -> usize {
        self.runs.iter().filter(|run| run.spilled.is_some()).count()
    }

    /// The memory that it holds; 0 once it is empty.
    pub fn bytes(&self) -> usize {
        self.runs.iter().map(|run| run.coded.len()).sum()
    }

    /// Takes out the first entries, until they have so many bytes.
    pub fn take(&mut self, bytes: usize) -> io::Result<PackedKeys> {
        let mut first = PackedKeys::with_capacity(if self.files() == 0 { bytes.min(4 * self.bytes()) } else { bytes });
        while first.bytes() < bytes
            && let Some(mut run) = self.runs.peek_mut()
        {
            first.push(NewEntry { key: &run.key, value: &run.value, alone: false });
            if !run.advance()? {
                PeekMut::pop(run);
            }
        }
        Ok(first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_come_back_whole_and_in_order() {
        let entry = |n: usize| {
            let key = [vec![7; n % 300], (n * 7919 % 30_011).to_be_bytes().to_vec()].concat();
            let value = [&vec![1; n % 290][..], &key[n % (key.len() + 1)..]].concat();
            (key, value)
        };
        let (mut entries, mut runs): (Vec<_>, _) = ((0..30_011).map(entry).collect(), SortedRuns::default());
        for (at, some) in entries.chunks(2000).chain([&[][..]]).enumerate() {
            let mut packed = PackedKeys::default();
            some.iter().for_each(|(key, value)| packed.push(NewEntry { key, value, alone: false }));
            runs.add(packed).expect("a run");
            if at % 6 == 5 {
                let directory = encryption::SpillDirectory { path: std::env::temp_dir(), is_encrypted: at == 5 };
                runs.spill(directory.create().expect("a file")).expect("room");
                assert!(runs.bytes() <= runs.files() * BLOCK_BYTES);
            }
        }
        assert_eq!(runs.files(), 2);
        let mut found = Vec::new();
        while runs.bytes() > 0 {
            found.extend(
                runs.take(10_000).expect("entries").iter().map(|entry| (entry.key.to_vec(), entry.value.to_vec())),
            );
        }
        entries.sort();
        assert_eq!(found, entries);
    }
}
