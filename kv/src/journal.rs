//! A transaction's journal: entries in the order in which it has made them, stored as keys that commit and roll back with it.
//!
//! Key = a table's part of a key · [`JOURNAL_INDEX`] · when the transaction began (u64) · its id (u64) · step (u64, from 1).
//! Entries that lie with no table begin with [`JOURNAL_STORAGE`] · [`JOURNAL_INDEX`] · database (u32). The time comes first so that
//! new entries lie together, and an export of the latest history reads little else.
//!
//! Nobody deletes an entry. Garbage collection drops it once it is older than the safe point, which a slot holds back.
//!
//! The change feed gives each step a position. Those of a short journal it counts within the commit's millisecond. A long one
//! might not fit there, so it reserves timestamps before it commits, and lists them at step 0.
//!
//! Does not: know what entries say (`catalog_store::journal` does).

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use proto::{JOURNAL_INDEX, JOURNAL_STORAGE, Timestamp, kv::Span};

use crate::{Client, Error, Result, Txn, meta_client::TIMESTAMPS_MAX};

/// Steps of a journal that reserves no timestamps.
pub const SHORT_JOURNAL_STEPS: u64 = 256;

/// Bytes behind a key's place.
const SUFFIX_BYTES: usize = 24;

/// What a transaction remembers of its journal.
#[derive(Default)]
pub(crate) struct JournalState {
    database: u32,
    began: u64,
    /// Steps that were rolled back leave gaps.
    steps: u64,
    is_apart: bool,
}

/// Writes a transaction's journal.
pub struct Journal<'t>(&'t mut Txn);

impl<'t> Journal<'t> {
    /// The first call says the database, and the time in any unit.
    pub fn of(txn: &'t mut Txn, database: u32, began: u64) -> Self {
        if txn.journal.steps == 0 {
            (txn.journal.database, txn.journal.began) = (database, began);
        }
        assert!(txn.journal.database == database, "a journal is of one database");
        Self(txn)
    }

    /// Adds an entry, beside a row that the transaction writes if there is one.
    pub fn append(&mut self, row_key: Option<&[u8]>, entry: Bytes) {
        self.0.journal.steps += 1;
        put(self.0, row_key, self.0.journal.steps, entry);
    }

    /// Keeps later entries away from tables, whose storage a reader may never hear of once the transaction changes the catalog.
    pub fn keep_apart(&mut self) {
        self.0.journal.is_apart = true;
    }
}

fn put(txn: &mut Txn, row_key: Option<&[u8]>, step: u64, entry: Bytes) {
    let place = match row_key.filter(|_| !txn.journal.is_apart) {
        Some(key) => [proto::table_part(key), &JOURNAL_INDEX.to_be_bytes()].concat(),
        None => database_place(txn.journal.database),
    };
    let key = JournalKey { place: &place, began: txn.journal.began, txn: txn.id.0, step }.encode();
    txn.put_guarded(key, entry);
}

fn database_place(database: u32) -> Vec<u8> {
    [JOURNAL_STORAGE, JOURNAL_INDEX, database].map(u32::to_be_bytes).concat()
}

/// The entries of a database that lie with no table.
pub fn database_journal_span(database: u32) -> Span {
    let start = Bytes::from(database_place(database));
    Span { end: proto::after_prefix(&start), start }
}

/// The parts of an entry's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalKey<'k> {
    /// What the keys of all entries at this place begin with.
    pub place: &'k [u8],
    pub began: u64,
    pub txn: u64,
    pub step: u64,
}

impl<'k> JournalKey<'k> {
    /// The stored form.
    pub fn encode(self) -> Bytes {
        let mut key = Vec::with_capacity(self.place.len() + SUFFIX_BYTES);
        key.put_slice(self.place);
        [self.began, self.txn, self.step].into_iter().for_each(|number| key.put_u64(number));
        key.into()
    }

    /// `None` if the key is too short.
    pub fn decode(key: &'k [u8]) -> Option<Self> {
        let (place, mut rest) = key.split_at(key.len().checked_sub(SUFFIX_BYTES)?);
        Some(Self { place, began: rest.get_u64(), txn: rest.get_u64(), step: rest.get_u64() })
    }
}

/// The even timestamps that a long journal has reserved: one for step 0, and one for each further step.
#[derive(Debug)]
pub struct Reserved {
    /// The first of each run of [`Self::RUN`].
    runs: Vec<u64>,
}

impl Reserved {
    /// Part of the disk format.
    const RUN: u64 = 1 << 10;

    /// From the entry at step 0.
    pub fn decode(entry: &[u8]) -> Self {
        Self { runs: entry.as_chunks().0.iter().map(|first| u64::from_be_bytes(*first)).collect() }
    }

    /// `None` beyond the last run.
    pub fn of_step(&self, step: u64) -> Option<Timestamp> {
        self.runs.get(usize::try_from(step / Self::RUN).ok()?).map(|first| Timestamp(first + step % Self::RUN * 2))
    }
}

/// Before a commit. The timestamps lie in a later millisecond than every commit that the transaction has waited for, and below its own.
pub(crate) async fn reserve_if_long(txn: &mut Txn) -> Result<()> {
    if txn.journal.steps <= SHORT_JOURNAL_STEPS {
        return Ok(());
    }
    Box::pin(reserve(txn)).await
}

async fn reserve(txn: &mut Txn) -> Result<()> {
    txn.client.next_millisecond().await?;
    let (mut left, mut entry) = ((txn.journal.steps + 1).div_ceil(Reserved::RUN), Vec::new());
    while left > 0 {
        let runs = left.min(TIMESTAMPS_MAX / (2 * Reserved::RUN));
        let count = runs * 2 * Reserved::RUN;
        let first = txn.client.meta().timestamps(count).await?;
        (0..runs).for_each(|run| entry.put_u64(first.0.next_multiple_of(2) + run * 2 * Reserved::RUN));
        txn.begin_at(Timestamp(first.0 + count - 1));
        left -= runs;
    }
    put(txn, None, 0, entry.into());
    Ok(())
}

impl Client {
    /// The first timestamp of a millisecond that lies above every commit so far, once the oracle has reached it.
    #[boxed::future]
    pub async fn next_millisecond(&self) -> Result<Timestamp> {
        /// Timestamps advance at half the speed of the clock at least.
        const LOOKS_MAX: usize = 1000;
        let next = Timestamp::from_millis(self.timestamp().await?.millis() + 1);
        for _ in 0..LOOKS_MAX {
            if self.timestamp().await? >= next {
                return Ok(next);
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Err(Error::Unavailable { reason: "the timestamp oracle stands still".to_owned() })
    }
}
