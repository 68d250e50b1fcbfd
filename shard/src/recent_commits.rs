//! Transactions that this node has been told are committed, so that a request that hits one of their intents need not query the record.
//!
//! A coordinator says so when it acknowledges a parallel commit, before the record is decided. Such an intent may be read at once. Until
//! the record is decided, its existence is what proves the commit, so whoever resolves it before leaves a commit marker in its place.
//!
//! This is a cache. Without an entry the record is queried.

use std::collections::VecDeque;

use ahash::AHashMap;
use parking_lot::Mutex;
use proto::{Timestamp, TxnId};
use tokio::sync::Notify;

/// Intents are resolved within some round trips. This is several seconds of commits.
const COMMITS_MAX: usize = 16 << 10;

#[derive(Default)]
pub(crate) struct RecentCommits {
    known: Mutex<Known>,
    news: Notify,
}

#[derive(Default)]
struct Known {
    commits: AHashMap<TxnId, Commit>,
    oldest_first: VecDeque<TxnId>,
}

impl Known {
    fn insert(&mut self, txn: TxnId, commit: Commit) {
        if let Some(earlier) = self.commits.get_mut(&txn) {
            debug_assert_eq!(earlier.ts, commit.ts, "a transaction has one commit timestamp");
            earlier.decision = earlier.decision.max(commit.decision);
            return;
        }
        if self.oldest_first.len() == COMMITS_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.commits.remove(&oldest);
        }
        self.commits.insert(txn, commit);
        self.oldest_first.push_back(txn);
    }
}

#[derive(Clone, Copy)]
struct Commit {
    ts: Timestamp,
    decision: Decision,
}

/// How far the record of a committed transaction is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Decision {
    /// It waits for a log entry, or for somebody to query the record.
    Deferred,
    UnderWay,
    Recorded,
}

impl RecentCommits {
    /// All intents of a staged transaction exist.
    pub(crate) fn note_acknowledged(&self, txn: TxnId, ts: Timestamp, is_deferred: bool) {
        self.note(txn, Commit { ts, decision: if is_deferred { Decision::Deferred } else { Decision::UnderWay } });
    }

    /// Its record says so.
    pub(crate) fn note_decided(&self, txn: TxnId, ts: Timestamp) {
        self.note(txn, Commit { ts, decision: Decision::Recorded });
    }

    fn note(&self, txn: TxnId, commit: Commit) {
        self.known.lock().insert(txn, commit);
        self.news.notify_waiters();
    }

    pub(crate) fn commit_ts(&self, txn: TxnId) -> Option<Timestamp> {
        self.known.lock().commits.get(&txn).map(|commit| commit.ts)
    }

    fn decision(&self, txn: TxnId) -> Option<Decision> {
        self.known.lock().commits.get(&txn).map(|commit| commit.decision)
    }

    /// Whether the coordinator is about to tell that the record is decided.
    pub(crate) fn is_deciding(&self, txn: TxnId) -> bool {
        self.decision(txn) == Some(Decision::UnderWay)
    }

    pub(crate) fn is_decided(&self, txn: TxnId) -> bool {
        self.decision(txn) == Some(Decision::Recorded)
    }

    /// Returns once this node hears that the record is decided, which may be never.
    pub(crate) async fn decided(&self, txn: TxnId) {
        self.until(|| self.is_decided(txn).then_some(())).await;
    }

    /// Likewise that the transaction is committed.
    pub(crate) async fn acknowledged(&self, txn: TxnId) -> Timestamp {
        self.until(|| self.commit_ts(txn)).await
    }

    async fn until<T>(&self, find: impl Fn() -> Option<T>) -> T {
        loop {
            let news = self.news.notified();
            if let Some(found) = find() {
                return found;
            }
            news.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decision_stays_and_the_oldest_commit_makes_room() {
        let commits = RecentCommits::default();
        commits.note_decided(TxnId(0), Timestamp(5));
        commits.note_acknowledged(TxnId(0), Timestamp(5), true);
        assert!(commits.is_decided(TxnId(0)));
        (1..=COMMITS_MAX as u64).for_each(|txn| commits.note_acknowledged(TxnId(txn), Timestamp(7), false));
        assert_eq!((commits.commit_ts(TxnId(0)), commits.commit_ts(TxnId(1))), (None, Some(Timestamp(7))));
        assert!(!commits.is_decided(TxnId(1)));
    }
}
