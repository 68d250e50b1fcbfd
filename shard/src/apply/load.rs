//! Writing what nobody else can read yet: rows of a table, or entries of an index, that a transaction has made.
//!
//! They become versions at once, in a table of the engine's own where they are many and close together. A copy of the request that comes late
//! finds the first of them written since it set out, and changes nothing: the transaction may have changed the rows meanwhile.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    NewEntries, ROWS_INDEX, Timestamp, TxnId, index_id,
    kv::{self, response},
};
use raft::Fatal;
use storage::{Batch, Cf, PreparedLoad, Source, Span};

use super::{
    machine::{Effect, Run, Shared, done, fatal},
    observers::Change,
};
use crate::{
    histogram::BUCKET_BYTES,
    latches::Latch,
    mvcc::{self, Tally},
};

/// How many times its own size a load may overlap. A few ingested tables start a compaction of all that they overlap, so scattered
/// loads would cost the square of their number. The memtable gathers many of them first.
const OVERLAP_MAX: u64 = 2;

type Prepared = Mutex<Option<PreparedLoad>>;

/// Tables that the leader has written for loads before proposing them. Several are written at once, and other commands of the
/// shard do not wait behind them.
#[derive(Default)]
pub(crate) struct PreparedLoads(Mutex<Vec<(Latch, Weak<Prepared>)>>);

impl Shared {
    /// Writes the table of a load, which is kept for it while the answer lives. Without one, applying the load writes it.
    pub(crate) fn prepare_load(&self, latch: Latch, span: &Span, entries: &[u8]) -> Arc<Prepared> {
        if self.is_scattered(span, entries) {
            return Arc::default();
        }
        let table = self.engine.prepare_load(Cf::Data, &mut Versions::new(entries, latch.1)).unwrap_or_else(|error| {
            tracing::debug!(%error, "could not write a table ahead of its load");
            None
        });
        let (table, mut known) = (Arc::new(Mutex::new(table)), self.prepared_loads.0.lock());
        known.retain(|(_, table)| table.strong_count() > 0);
        known.push((latch, Arc::downgrade(&table)));
        table
    }

    fn is_scattered(&self, span: &Span, entries: &[u8]) -> bool {
        self.engine.approximate_size(Cf::Data, span) > OVERLAP_MAX * entries.len() as u64
    }

    fn take_prepared(&self, latch: Latch) -> Option<PreparedLoad> {
        self.prepared_loads.0.lock().iter().find(|(known, _)| *known == latch)?.1.upgrade()?.lock().take()
    }

    fn write_loaded(&self, latch @ (_, ts): Latch, entries: &[u8]) -> Result<(), Fatal> {
        let (span, tallies) = tally(entries, ts);
        let was_empty = !self.engine.cursor(Cf::Data, &span)?.first()?;
        let load = || match self.take_prepared(latch) {
            Some(prepared) => self.engine.load_prepared(prepared),
            None if self.is_scattered(&span, entries) => {
                self.engine.write(&Batch::of_source(Cf::Data, &mut Versions::new(entries, ts))?)
            }
            None => self.engine.load(Cf::Data, &mut Versions::new(entries, ts)),
        };
        self.change(Change::Within(&span), || load().map_err(fatal))?;
        pause::thread("load: after the engine");
        if was_empty {
            // Spares the scans that would count the versions, choose split keys among them and look for garbage.
            self.histogram.replace(&span, tallies);
        } else {
            self.histogram.note(NewEntries::new(entries).flatten().map(|entry| (entry.key, ts, stored_bytes(entry))));
        }
        Ok(())
    }
}

fn stored_bytes(entry: proto::NewEntry<'_>) -> usize {
    entry.key.len() + Cf::VERSION_SUFFIX + 1 + entry.value.len()
}

/// The span of one or more entries, and what a scan would find there once they are loaded.
fn tally(entries: &[u8], ts: Timestamp) -> (Span, Vec<Tally>) {
    let (mut tallies, mut last) = (Vec::<Tally>::new(), &[][..]);
    for entry in NewEntries::new(entries).flatten() {
        if tallies.last().is_none_or(|tally| tally.bytes >= BUCKET_BYTES) {
            tallies.push(Tally { start: Bytes::copy_from_slice(entry.key), newest: ts, ..Tally::default() });
        }
        let tally = tallies.last_mut().expect("one was begun");
        tally.bytes += stored_bytes(entry) as u64;
        tally.rows += u64::from(index_id(entry.key) == Some(ROWS_INDEX));
        tally.versions += 1;
        last = entry.key;
    }
    (Span::new(&tallies[0].start[..], proto::after_prefix(last)), tallies)
}

/// New entries as versions.
struct Versions<'a> {
    entries: NewEntries<'a>,
    ts: Timestamp,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl<'a> Versions<'a> {
    fn new(entries: &'a [u8], ts: Timestamp) -> Self {
        Self { entries: NewEntries::new(entries), ts, key: Vec::new(), value: Vec::new() }
    }
}

impl Source for Versions<'_> {
    fn next(&mut self) -> storage::Result<Option<(&[u8], &[u8])>> {
        let Some(entry) = self.entries.next() else { return Ok(None) };
        let entry = entry.ok_or_else(|| storage::Error::Corrupt("loaded entries are cut off".to_owned()))?;
        mvcc::fill_put((entry.key, entry.value), self.ts, (&mut self.key, &mut self.value));
        Ok(Some((&self.key, &self.value)))
    }

    fn bytes(&self) -> u64 {
        self.entries.left() as u64
    }
}

impl Run<'_> {
    pub(super) fn load(&mut self, command: &kv::LoadCommand) -> Result<response::Body, Fatal> {
        self.settle()?;
        let (txn, ts) = (TxnId(command.txn), Timestamp(command.commit_ts));
        self.shared.latches.note_applied(ts.0);
        let first = NewEntries::new(&command.entries)
            .next()
            .flatten()
            .ok_or_else(|| Fatal::damaged("a load begins with no entry"))?;
        let key = command.entries.slice_ref(first.key);
        let since_begun = [Timestamp::MAX, Timestamp(command.begun_ts)].map(|ts| mvcc::version_key(&key, ts));
        let newer = self.shared.engine.cursor(Cf::Data, &Span::new(&since_begun[0][..], &since_begun[1][..]));
        let is_first_copy = !newer.and_then(|mut newer| newer.first()).map_err(fatal)?;
        if is_first_copy {
            self.shared.write_loaded((txn, ts), &command.entries)?;
        } else {
            // Its table may have survived a crash without the deletion of the columnar segments that it outdates.
            self.shared.change(Change::Within(&tally(&command.entries, ts).0), || Ok(()))?;
        }
        // The latch of a load is that of its first key.
        self.after(Effect::Prepared((txn, ts), vec![kv::Write { key, ..kv::Write::default() }]));
        Ok(if is_first_copy { response::Body::Commit(kv::CommitResult { commit_ts: ts.0 }) } else { done() })
    }
}
