//! Serving loads: entries that only the transaction that brings them knows how to find before it commits.
//!
//! They need neither locks nor intents. Whoever closes a timestamp of the whole shard must know of them all the same, so the
//! first key of a load is latched while it is under way.
//!
//! # Why a late copy does no harm
//! The state machine tells a copy by the version that an earlier one has left. That may be gone once it is garbage, some time
//! after the transaction has ended; a request as old as that is refused.

use std::sync::Arc;

use bytes::Bytes;
use proto::{
    NewEntries, Timestamp, TxnId,
    kv::{self, command, response},
};
use storage::{Cf, Cursor, Span};

use crate::{
    mvcc,
    replica::{Failure, Replica, read_failure},
    write::Latched,
};

/// Age of a request from which it is refused. Versions are kept for 25 s at least.
const AGE_MAX_MS: u64 = 20_000;
/// How often the search for something in the way is sent to another place. Where there is much, filters find it faster.
const SEEKS_MAX: usize = 32;

impl Replica {
    pub(crate) async fn load(self: &Arc<Self>, header: &kv::Header, load: kv::Load) -> Result<response::Body, Failure> {
        let ends = proto::ends_of_entries(&load.entries);
        let (first, last) = ends.ok_or_else(|| Failure::Internal("loaded entries are not in order".to_owned()))?;
        let at = self.check(header, [&first, &last].into_iter())?;
        let begun = Timestamp(load.begun_ts);
        if begun.millis() + AGE_MAX_MS < self.fresh().millis() {
            return Err(Failure::Internal("a load has been under way for too long".to_owned()));
        }
        self.check_writable([&first, &last].into_iter())?;
        self.await_split(at).await?;
        let _writing = self.read_leases.exclude(self, at).await?;
        self.admit(load.entries.len(), false)?;
        self.environment.oracle.note(begun);
        self.check_free(&load.entries, (&first, &last), begun)?;
        let (txn, span) = (TxnId(header.txn), Span::new(&first[..], proto::after_prefix(&last)));
        let first = [kv::Write { key: first, ..kv::Write::default() }];
        let (commit_ts, latched) = Latched::acquire(self, txn, &first, self.fresh().max(begun));
        let (shared, entries) = (Arc::clone(&self.shared), load.entries.clone());
        let _table =
            self.environment.raft.blocking().run(move || shared.prepare_load((txn, commit_ts), &span, &entries)).await;
        let command = kv::LoadCommand { txn: txn.0, commit_ts: commit_ts.0, begun_ts: begun.0, entries: load.entries };
        let proposed = latched.propose(at, command::Body::Load(command));
        let (proposed, reached) = tokio::join!(proposed, self.environment.reach(commit_ts));
        match proposed? {
            skipped @ response::Body::Done(_) if load.reports_skip => reached.map(|()| skipped),
            response::Body::Commit(_) | response::Body::Done(_) => {
                reached.map(|()| response::Body::Commit(kv::CommitResult { commit_ts: commit_ts.0 }))
            }
            _ => Err(Failure::Internal("a load with an outcome of the wrong kind".to_owned())),
        }
    }

    /// Looks whether something has a key already that must be free. What was written since `begun` was written by another copy
    /// of the request.
    fn check_free(&self, entries: &Bytes, (first, last): (&Bytes, &Bytes), begun: Timestamp) -> Result<(), Failure> {
        let alone = NewEntries::new(entries).flatten().filter(|entry| entry.alone);
        let mut keys = alone.map(|entry| entries.slice_ref(entry.key)).peekable();
        if keys.peek().is_none() {
            return Ok(());
        }
        let found = |error: storage::Error| read_failure(&error);
        let span = Span::new(&first[..], &proto::after_prefix(last)[..]);
        let mut gap = Gap::open(self.engine().cursor(Cf::Data, &span).map_err(found)?).map_err(found)?;
        while gap.seeks < SEEKS_MAX
            && let Some(key) = keys.peek()
            && gap.reaches_beyond(key).map_err(found)?
        {
            keys.next();
        }
        let rest: Vec<Bytes> = keys.collect();
        if rest.is_empty() {
            return Ok(());
        }
        let versions = mvcc::newest_of(self.engine(), &rest).map_err(found)?;
        let is_taken = |version: &Option<mvcc::Versioned>| {
            version.as_ref().is_some_and(|version| version.value.is_some() && version.commit_ts <= begun)
        };
        match versions.iter().position(is_taken) {
            None => Ok(()),
            Some(at) => Err(Failure::LockNotAvailable(kv::Conflict {
                key: rest[at].clone(),
                reason: "the key has a value".to_owned(),
            })),
        }
    }
}

/// The room before the next thing that is there. Rows that come in the order of their keys are all in one.
struct Gap {
    cursor: Box<dyn Cursor>,
    more: bool,
    seeks: usize,
}

impl Gap {
    fn open(mut cursor: Box<dyn Cursor>) -> storage::Result<Self> {
        let more = cursor.first()?;
        Ok(Self { cursor, more, seeks: 0 })
    }

    /// Whether nothing is there under a key. Keys are asked for in ascending order.
    fn reaches_beyond(&mut self, key: &[u8]) -> storage::Result<bool> {
        if self.more && self.cursor.key() < key {
            self.more = self.cursor.seek(key)?;
            self.seeks += 1;
        }
        // Versions of a key begin with it.
        Ok(!self.more || !self.cursor.key().starts_with(key))
    }
}
