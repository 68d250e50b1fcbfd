//! Garbage collection: dropping versions that no snapshot can see any more.

use bytes::Bytes;
use proto::{ROWS_INDEX, Timestamp, index_id};
use storage::{Batch, Cf, Engine, Operation, Result, Span};

use super::{
    gaps::GapFinder,
    key::{decode_version, split_version},
    read::damaged,
};

/// Versions dropped in one batch: small, so that writers are not held up.
const BATCH_VERSIONS: usize = 4096;

/// What collecting came to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Collected {
    /// Versions that were dropped.
    pub(crate) dropped: u64,
    /// What is left, in parts that cover the span.
    pub(crate) tallies: Vec<Tally>,
}

/// The versions from a key up to the next tally's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) start: Bytes,
    pub(crate) bytes: u64,
    /// Rows of tables whose newest version is no deletion.
    pub(crate) rows: u64,
    pub(crate) newest: Timestamp,
    pub(crate) versions: u64,
    /// Those of which a later safe point will make garbage.
    pub(crate) dead: u64,
    /// No safe point below this does.
    pub(crate) dead_from: Timestamp,
}

impl Tally {
    fn add_dead(&mut self, from: Timestamp) {
        self.dead_from = if self.dead == 0 { from } else { self.dead_from.min(from) };
        self.dead += 1;
    }
}

/// Drops versions in batches, and in key order, which spares the engine a search for each.
struct Dropper<'e> {
    engine: &'e dyn Engine,
    batch: Batch,
    /// The position of the present key's deletion. It must not go before the versions that it hides, or they would be seen again.
    deletion: Option<usize>,
}

impl Dropper<'_> {
    fn add(&mut self, version: &[u8], hides_older: bool) -> Result<()> {
        // Far beyond the bound only within a key that has very many versions.
        if self.batch.len() >= 2 * BATCH_VERSIONS {
            let (all, mut others) = (std::mem::take(&mut self.batch), Batch::default());
            for (at, operation) in all.operations().enumerate() {
                let Operation::Delete(cf, key) = operation else { unreachable!("versions are only dropped") };
                if Some(at) == self.deletion { self.batch.delete(cf, key) } else { others.delete(cf, key) }
            }
            self.deletion = self.deletion.map(|_| 0);
            self.engine.write(&others)?;
        }
        if hides_older {
            self.deletion = Some(self.batch.len());
        }
        self.batch.delete(Cf::Data, version);
        Ok(())
    }

    /// Ends a key, and writes the batch if it has so many versions.
    fn end_key(&mut self, versions: usize) -> Result<()> {
        self.deletion = None;
        if self.batch.len() >= versions { self.engine.write(&std::mem::take(&mut self.batch)) } else { Ok(()) }
    }
}

/// Drops versions in `span` that no snapshot at or above `safe` sees: all but the newest at or below `safe`, and that one
/// too when it is a deletion or an entry of a journal.
///
/// Needs no order with concurrent commits: those add versions above `safe` only.
///
/// Tallies what is left in parts of about `tally_bytes`.
///
/// Tells `gaps` of every key. A dropped version leaves a tombstone in the engine, which slows scans that cannot count it.
pub(crate) fn collect(
    engine: &dyn Engine,
    span: &Span,
    safe: Timestamp,
    tally_bytes: u64,
    mut gaps: Option<GapFinder>,
) -> Result<Collected> {
    let mut cursor = engine.cursor(Cf::Data, span)?;
    let mut dropper = Dropper { engine, batch: Batch::default(), deletion: None };
    let mut collected = Collected::default();
    let mut tally = Tally { start: span.start.clone().into(), ..Tally::default() };
    let mut key: Vec<u8> = Vec::new();
    // Whether the version that a snapshot at `safe` sees of this key has been passed.
    let mut passed = false;
    let mut newer_ts = Timestamp::ZERO;
    let mut more = cursor.first()?;
    while more {
        let (here, ts) = split_version(cursor.key()).ok_or_else(damaged)?;
        let tombstone = decode_version(cursor.value()).ok_or_else(damaged)?.is_none();
        let expires = tombstone || proto::is_journal(here);
        let is_newest = here != key;
        if is_newest {
            if tally.bytes >= tally_bytes {
                let next = Tally { start: Bytes::copy_from_slice(here), ..Tally::default() };
                collected.tallies.push(std::mem::replace(&mut tally, next));
            }
            tally.rows += u64::from(!tombstone && index_id(here) == Some(ROWS_INDEX));
            gaps.as_mut().map_or(Ok(()), |gaps| gaps.note_key(here, !tombstone))?;
            here.clone_into(&mut key);
            passed = false;
            dropper.end_key(BATCH_VERSIONS)?;
        }
        let visible = ts <= safe && !passed;
        if ts <= safe && (passed || expires) {
            dropper.add(cursor.key(), visible)?;
            collected.dropped += 1;
        } else {
            tally.bytes += (cursor.key().len() + cursor.value().len()) as u64;
            tally.newest = tally.newest.max(ts);
            tally.versions += 1;
            if expires || !is_newest {
                tally.add_dead(if expires { ts } else { newer_ts });
            }
        }
        passed |= visible;
        newer_ts = ts;
        more = cursor.next()?;
    }
    dropper.end_key(1)?;
    gaps.as_mut().map_or(Ok(()), GapFinder::note_end)?;
    collected.tallies.push(tally);
    Ok(collected)
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Arc};

    use proptest::prelude::*;
    use storage::{Fault, FaultyEngine, MemoryEngine};

    use super::*;
    use crate::mvcc::{
        Direction, VersionCursor,
        key::{encode_put, encode_tombstone, version_key},
        read_at,
    };

    type History = BTreeMap<(u8, u64), Option<u8>>;

    fn engine(history: &History) -> Arc<MemoryEngine> {
        let engine = Arc::new(MemoryEngine::default());
        let mut batch = Batch::default();
        for ((key, ts), value) in history {
            let stored = value.map_or_else(encode_tombstone, |value| encode_put(&[value]));
            batch.put(Cf::Data, version_key(&[*key], Timestamp(*ts)), stored);
        }
        engine.write(&batch).expect("memory takes every write");
        engine
    }

    fn model(history: &History, ts: u64) -> Vec<(u8, u8)> {
        let mut state = BTreeMap::new();
        for ((key, at), value) in history {
            if *at <= ts {
                state.insert(*key, *value);
            }
        }
        state.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    fn scan(engine: &dyn Engine, ts: u64, direction: Direction) -> Vec<(u8, u8)> {
        let mut cursor = VersionCursor::open(engine, &Span::default(), Timestamp(ts), direction).expect("opens");
        let mut rows = Vec::new();
        while cursor.advance().expect("moves") {
            rows.push((cursor.key()[0], cursor.value()[0]));
        }
        rows
    }

    fn histories() -> impl Strategy<Value = History> {
        prop::collection::btree_map((0_u8..6, 1_u64..40), prop::option::of(any::<u8>()), 0..60)
    }

    #[test]
    fn a_deleted_row_does_not_come_back_when_collecting_ends_between_two_batches() {
        for alone in 0..2_u32 {
            let memory = Arc::new(MemoryEngine::default());
            let mut versions = Batch::default();
            for key in 0..BATCH_VERSIONS as u32 {
                versions.put(Cf::Data, version_key(&key.to_be_bytes(), Timestamp(5)), encode_tombstone());
                if key >= alone {
                    versions.put(Cf::Data, version_key(&key.to_be_bytes(), Timestamp(3)), encode_put(b"v"));
                }
            }
            memory.write(&versions).expect("memory takes every write");
            let engine = FaultyEngine::new(Arc::clone(&memory));
            engine.fail_writes([Fault::None, Fault::Io]);
            collect(&engine, &Span::default(), Timestamp(9), 20, None).expect_err("the second batch fails");
            assert_eq!(scan(memory.as_ref(), 9, Direction::Forward), []);
        }
    }

    #[test]
    fn a_deletion_that_hides_several_batches_of_versions_goes_last() {
        let last = 5 * BATCH_VERSIONS as u64;
        let history = (1..=last).map(|ts| ((1, ts), (ts < last).then_some(7))).chain([((0, 1), None)]).collect();
        let memory = engine(&history);
        let faulty = FaultyEngine::new(Arc::clone(&memory));
        faulty.fail_writes([Fault::None, Fault::None, Fault::Io]);
        collect(&faulty, &Span::default(), Timestamp(last), 20, None).expect_err("the third batch fails");
        assert_eq!(scan(memory.as_ref(), last, Direction::Forward), []);
        collect(memory.as_ref(), &Span::default(), Timestamp(last), 20, None).expect("collects");
        assert_eq!(memory.approximate_size(Cf::Data, &Span::default()), 0);
    }

    #[test]
    fn an_entry_of_a_journal_goes_once_the_safe_point_has_reached_it() {
        let (engine, mut versions) = (MemoryEngine::default(), Batch::default());
        for (index, ts) in [(ROWS_INDEX, 5), (proto::JOURNAL_INDEX, 5), (proto::JOURNAL_INDEX, 6)] {
            let key = [70_000, index, ts].map(u32::to_be_bytes).concat();
            versions.put(Cf::Data, version_key(&key, Timestamp(ts.into())), encode_put(b"v"));
        }
        engine.write(&versions).expect("memory takes every write");
        let found = collect(&engine, &Span::default(), Timestamp(5), 1 << 20, None).expect("collects");
        assert_eq!((found.dropped, found.tallies[0].versions, found.tallies[0].dead), (1, 2, 1));
    }

    proptest! {
        #[test]
        fn reads_and_scans_agree_with_a_model(history in histories(), ts in 0_u64..45) {
            let engine = engine(&history);
            let expected = model(&history, ts);
            prop_assert_eq!(scan(engine.as_ref(), ts, Direction::Forward), expected.clone());
            let mut backward = scan(engine.as_ref(), ts, Direction::Reverse);
            backward.reverse();
            prop_assert_eq!(backward, expected.clone());
            for key in 0..6 {
                let found = read_at(engine.as_ref(), &[key], Timestamp(ts)).expect("reads");
                let value = found.and_then(|version| version.value).map(|value| value[0]);
                prop_assert_eq!(value, expected.iter().find(|(k, _)| *k == key).map(|(_, v)| *v));
            }
        }

        #[test]
        fn collecting_garbage_changes_no_snapshot_at_or_above_the_safe_point(history in histories(), safe in 0_u64..45) {
            let engine = engine(&history);
            let before: Vec<_> = (safe..46).map(|ts| scan(engine.as_ref(), ts, Direction::Forward)).collect();
            let collected = collect(engine.as_ref(), &Span::default(), Timestamp(safe), 20, None).expect("collects");
            let after: Vec<_> = (safe..46).map(|ts| scan(engine.as_ref(), ts, Direction::Forward)).collect();
            prop_assert_eq!(before, after);
            let again = collect(engine.as_ref(), &Span::default(), Timestamp(safe), 20, None).expect("collects");
            // A tally may have begun at a key of which nothing was kept.
            let kept = |found: &Collected| found.tallies.iter().filter(|tally| tally.bytes > 0).map(|tally| (tally.bytes, tally.rows)).collect::<Vec<_>>();
            prop_assert_eq!((again.dropped, kept(&again)), (0, kept(&collected)));
            let bytes: u64 = again.tallies.iter().map(|tally| tally.bytes).sum();
            prop_assert_eq!(bytes, engine.approximate_size(Cf::Data, &Span::default()));
            if let Some(from) = again.tallies.iter().filter(|tally| tally.dead > 0).map(|tally| tally.dead_from).min() {
                let dropped = |safe| collect(engine.as_ref(), &Span::default(), safe, 20, None).expect("collects").dropped;
                prop_assert!(dropped(from.prev()) == 0 && dropped(from) > 0);
            }
            let late = collect(engine.as_ref(), &Span::default(), Timestamp::MAX, 20, None).expect("collects");
            prop_assert!(again.tallies.iter().any(|tally| tally.dead > 0) || late.dropped == 0);
        }
    }
}
