//! Newest versions are never behind what was written, whoever reads and writes at the same time.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    thread,
};

use sharddb_engines::RocksEngine;
use storage::{Batch, Cf, Engine, Entry, Source};

const KEYS: [&[u8]; 2] = [b"one", b"two"];
const WRITES: u64 = 20_000;

fn version_key(key: &[u8], ts: u64) -> Vec<u8> {
    [key, &(!ts).to_be_bytes()].concat()
}

/// When the newest version of a key was written, 0 for none.
fn newest(engine: &RocksEngine, key: &[u8]) -> u64 {
    let found = engine.first_version(&version_key(key, u64::MAX)).expect("a read succeeds");
    found.map_or(0, |(found, value)| {
        assert_eq!(found, version_key(key, u64::from_be_bytes(value.as_slice().try_into().expect("eight bytes"))));
        u64::from_be_bytes(value.try_into().expect("eight bytes"))
    })
}

#[test]
fn readers_see_what_was_written_before_they_began() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(folder.path(), &crate::small()).expect("opens");
    let written = AtomicU64::new(0);
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while written.load(Ordering::SeqCst) < WRITES {
                    for key in KEYS {
                        let before = written.load(Ordering::SeqCst);
                        let seen = newest(&engine, key);
                        assert!(seen >= before, "{seen} was seen after {before} was written");
                    }
                }
            });
        }
        for ts in 1..=WRITES {
            let mut batch = Batch::default();
            KEYS.iter().for_each(|key| batch.put(Cf::Data, version_key(key, ts), ts.to_be_bytes()));
            engine.write(&batch).expect("a write succeeds");
            written.store(ts, Ordering::SeqCst);
        }
    });
}

#[test]
fn older_moments_deletions_and_failed_lookups_are_answered_as_by_the_tree() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(folder.path(), &crate::small()).expect("opens");
    let write = |change: &dyn Fn(&mut Batch)| {
        let mut batch = Batch::default();
        change(&mut batch);
        engine.write(&batch).expect("a write succeeds");
    };
    assert_eq!(newest(&engine, KEYS[0]), 0);
    write(&|batch| [3_u64, 5].iter().for_each(|ts| batch.put(Cf::Data, version_key(KEYS[0], *ts), ts.to_be_bytes())));
    assert_eq!((newest(&engine, KEYS[0]), newest(&engine, KEYS[0])), (5, 5));
    let at = |ts| engine.first_version(&version_key(KEYS[0], ts)).expect("a read succeeds").map(|(key, _)| key);
    assert_eq!((at(7), at(4), at(2)), (Some(version_key(KEYS[0], 5)), Some(version_key(KEYS[0], 3)), None));
    write(&|batch| batch.put(Cf::Data, version_key(KEYS[0], 4), 4_u64.to_be_bytes()));
    assert_eq!(newest(&engine, KEYS[0]), 5, "an older version takes no newer one's place");
    write(&|batch| batch.delete(Cf::Data, version_key(KEYS[0], 5)));
    assert_eq!(newest(&engine, KEYS[0]), 4);
}

#[test]
fn point_reads_follow_range_deletions_and_flushes() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(folder.path(), &crate::small()).expect("opens");
    for ts in 1..=9_u64 {
        engine
            .write(&Batch::of_entries(Cf::Data, [(version_key(KEYS[0], ts), ts.to_be_bytes().into())]))
            .expect("writes");
        if ts % 3 == 0 {
            engine.flush().expect("flushes");
        }
        assert_eq!(newest(&engine, KEYS[0]), ts);
        let mut batch = Batch::default();
        batch.delete_range(Cf::Data, storage::Span::new("a", "z"));
        engine.write(&batch).expect("writes");
        assert_eq!(newest(&engine, KEYS[0]), 0);
    }
}

/// A version of each of some numbered keys.
struct Numbered {
    numbers: std::ops::Range<u32>,
    ts: u64,
    entry: Entry,
}

impl Source for Numbered {
    fn next(&mut self) -> storage::Result<Option<(&[u8], &[u8])>> {
        let Some(number) = self.numbers.next() else { return Ok(None) };
        self.entry = (version_key(&number.to_be_bytes(), self.ts), self.ts.to_be_bytes().into());
        Ok(Some((&self.entry.0, &self.entry.1)))
    }

    fn bytes(&self) -> u64 {
        20 * self.numbers.len() as u64
    }
}

#[test]
fn loads_replace_what_was_asked_for_what_was_read_ahead_and_what_was_missing() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(folder.path(), &crate::small()).expect("opens");
    let numbered = |numbers, ts| Numbered { numbers, ts, entry: Entry::default() };
    let newest = |number: u32| newest(&engine, &number.to_be_bytes());
    engine.load(Cf::Data, &mut numbered(0..100, 1)).expect("a load succeeds");
    assert_eq!([0, 5000].map(newest), [1, 0]);
    let prepared = engine.prepare_load(Cf::Data, &mut numbered(0..10_000, 2)).expect("a table is written");
    assert_eq!([50, 6000].map(newest), [1, 0]);
    engine.load_prepared(prepared.expect("so many entries make a table")).expect("a load succeeds");
    assert_eq!([0, 1, 50, 51, 5000, 6000, 10_000].map(newest), [2, 2, 2, 2, 2, 2, 0]);
}
