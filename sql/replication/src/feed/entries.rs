//! Fetching the entries of journals from the shards, within a bound on memory.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use catalog_store::journal::damaged;
use futures::TryStreamExt;
use kv::{Client, ExportOf, JournalKey, Reserved};
use proto::{
    Timestamp,
    kv::{Revision, Span},
};
use sql_error::SqlResult;

/// Bytes of entries that are put into order at once.
const WINDOW_BYTES: usize = 32 << 20;
/// Shards that are read at once.
const SHARDS_AT_ONCE: usize = 8;
/// Steps of a large transaction that are asked for at first, and at most.
const STEPS_AT_FIRST: u64 = 1 << 10;
const STEPS_MAX: u64 = 1 << 16;

/// An entry as a shard has it.
pub(super) struct Stored {
    at: Timestamp,
    place: Bytes,
    began: u64,
    txn: u64,
    pub(super) step: u64,
    pub(super) value: Bytes,
}

impl Stored {
    fn of(Revision { key, value, commit_ts }: Revision) -> SqlResult<Self> {
        let JournalKey { place, began, txn, step } = JournalKey::decode(&key).ok_or_else(damaged)?;
        let value = value.ok_or_else(damaged)?;
        Ok(Self { at: Timestamp(commit_ts), place: key.slice_ref(place), began, txn, step, value })
    }

    fn bytes(&self) -> usize {
        size_of::<Self>() + size_of::<JournalKey<'_>>() + self.place.len() + self.value.len()
    }
}

/// The journal of a committed transaction.
#[derive(Default)]
pub(super) struct Committed {
    pub(super) at: Timestamp,
    txn: u64,
    began: u64,
    pub(super) last_step: u64,
    pub(super) reserved: Option<Reserved>,
    /// Its entries, if they fit into memory.
    entries: Vec<Stored>,
    /// Otherwise where they lie, the last step that was fetched, and how many to ask for next.
    places: BTreeSet<Bytes>,
    fetched: u64,
    steps_at_once: u64,
}

impl Committed {
    /// Its next entries in the order of their steps; `None` at the end.
    pub(super) async fn next_entries(&mut self, client: &Client) -> SqlResult<Option<Vec<Stored>>> {
        if self.fetched >= self.last_step {
            return Ok(None);
        }
        let mut entries = std::mem::take(&mut self.entries);
        if self.places.is_empty() {
            self.fetched = self.last_step;
        } else {
            let (first, asked) = (self.fetched + 1, self.fetched + 1 + self.steps_at_once);
            let key = |place: &Bytes, step| JournalKey { place, began: self.began, txn: self.txn, step }.encode();
            let spans = self.places.iter().map(|place| Span { start: key(place, first), end: key(place, asked) });
            let export = client.export(spans.collect(), ExportOf::History(self.at.prev(), self.at));
            let below;
            (entries, below) = earliest(export, |entry| entry.step, (first + 1, asked)).await?;
            self.steps_at_once = if below < asked { below - first } else { STEPS_MAX.min(2 * self.steps_at_once) };
            self.fetched = below - 1;
        }
        entries.sort_unstable_by_key(|entry| entry.step);
        Ok(Some(entries))
    }
}

/// Journals in commit order. Transactions with the same timestamp cannot depend on each other, so their ids decide.
#[derive(Default)]
struct Journals(BTreeMap<(Timestamp, u64), Committed>);

impl Journals {
    fn add(&mut self, entry: Stored, keeps: bool) {
        let Stored { at, began, txn, .. } = entry;
        let new = || Committed { at, began, txn, steps_at_once: STEPS_AT_FIRST, ..Committed::default() };
        let journal = self.0.entry((at, txn)).or_insert_with(new);
        journal.last_step = journal.last_step.max(entry.step);
        if entry.step == 0 {
            journal.reserved = Some(Reserved::decode(&entry.value));
        } else if keeps {
            journal.entries.push(entry);
        } else if !journal.places.contains(&entry.place) {
            // Copied, so that it does not keep a whole answer in memory.
            journal.places.insert(Bytes::copy_from_slice(&entry.place));
        }
    }
}

/// The journals of as many whole milliseconds as fit into memory, and the last timestamp of those. `since` and `until` end
/// milliseconds too. Of a first one that is too large they are fetched as they are read.
pub(super) async fn journals(
    client: &Client,
    spans: &[Span],
    (since, until): (Timestamp, Timestamp),
) -> SqlResult<(Vec<Committed>, Timestamp)> {
    let export = client.export(spans.to_vec(), ExportOf::History(since, until));
    let (entries, mut below) = earliest(export, |entry| entry.at.millis(), (0, until.millis() + 1)).await?;
    let mut journals = Journals::default();
    if entries.is_empty() && below <= until.millis() {
        let large = ExportOf::History(Timestamp::from_millis(below).prev(), Timestamp::from_millis(below + 1).prev());
        let mut pages = client.export(spans.to_vec(), large).in_parallel(SHARDS_AT_ONCE);
        while let Some(page) = pages.try_next().await? {
            page.into_iter().try_for_each(|found| Stored::of(found).map(|entry| journals.add(entry, false)))?;
        }
        below += 1;
    }
    entries.into_iter().for_each(|entry| journals.add(entry, true));
    Ok((journals.0.into_values().collect(), Timestamp::from_millis(below).prev()))
}

/// The entries whose rank lies below a bound, and that bound: the highest of two, or as much lower as memory demands.
async fn earliest(
    export: kv::Export,
    rank: fn(&Stored) -> u64,
    (lowest, mut below): (u64, u64),
) -> SqlResult<(Vec<Stored>, u64)> {
    let (mut pages, mut kept, mut bytes) = (export.in_parallel(SHARDS_AT_ONCE), Vec::new(), 0);
    while let Some(page) = pages.try_next().await? {
        for found in page {
            let entry = Stored::of(found)?;
            if rank(&entry) < below {
                bytes += entry.bytes();
                kept.push(entry);
            }
        }
        while bytes > WINDOW_BYTES && below > lowest {
            let middle = kept.len() / 2;
            below = rank(kept.select_nth_unstable_by_key(middle, rank).1).max(lowest);
            kept.retain(|entry| rank(entry) < below);
            bytes = kept.iter().map(Stored::bytes).sum();
        }
    }
    Ok((kept, below))
}
