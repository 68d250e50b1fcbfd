//! Writers that put and delete a few keys, and a reader that follows them by exports, as the change feed and backups do.
//!
//! The reader exports one interval of time after the other. Together they must hold every write that committed, once and at its
//! commit timestamp, and nothing else. What an export says of the time before its interval must agree with the earlier ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use chaos::history::{Operation, Outcome};
use futures::TryStreamExt;
use kv::{Client, ExportOf, Txn};
use parking_lot::Mutex;
use proto::{
    Timestamp,
    kv::{Revision, Span},
};
use rand::{RngExt, seq::index::sample};
use tokio::task::JoinHandle;

use super::{Failure, Run, Worker, begin, finish, insist, key, lock_rows, outcome, write};

const TABLE: u32 = 104;
const KEYS: u8 = 8;
/// Most keys of a transaction.
const WRITES_MAX: usize = 3;
const WRITERS: usize = 2;
/// Longest pause of a client.
const PAUSE_MAX_MS: u64 = 800;
/// The name of the reader's protected timestamp.
const PROTECTION: &str = "feed";
/// After one export in so many, the reader lets go of the history before it.
const PROTECT_IN: u32 = 8;

/// A key and its value; `None` for a deletion.
type Write = (Bytes, Option<Bytes>);

/// What a transaction writes. Its first write is a put, and its puts have a value that no other transaction has.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    writes: Vec<Write>,
    /// As the client was told.
    commit_ts: Option<u64>,
}

/// What the reader has read.
#[derive(Default)]
struct Versions {
    /// The end of the last interval.
    since: Timestamp,
    /// By key and commit timestamp.
    seen: BTreeMap<(Bytes, u64), Option<Bytes>>,
}

impl Versions {
    /// The newest version of each key that has a value.
    fn rows(&self) -> Vec<Revision> {
        let revision = |((key, commit_ts), value): (&(Bytes, u64), &Option<Bytes>)| {
            (key.clone(), Revision { key: key.clone(), value: value.clone(), commit_ts: *commit_ts })
        };
        let newest: BTreeMap<Bytes, Revision> = self.seen.iter().map(revision).collect();
        newest.into_values().filter(|revision| revision.value.is_some()).collect()
    }

    /// Takes an export that begins at `since`, and answers what is wrong with it.
    fn add(&mut self, of: ExportOf, revisions: Vec<Revision>) -> Vec<String> {
        let (new, mut old): (Vec<_>, Vec<_>) = revisions.into_iter().partition(|found| found.commit_ts > self.since.0);
        old.sort_by(|one, other| one.key.cmp(&other.key));
        let changed: BTreeSet<&Bytes> = new.iter().map(|found| &found.key).collect();
        let (mut wanted, mut wrong) = (self.rows(), Vec::new());
        self.since = match of {
            ExportOf::Snapshot(at) => at,
            ExportOf::History(_, until) => {
                wanted.clear();
                until
            }
            ExportOf::HistoryWithPrevious(_, until) => {
                wanted.retain(|row| changed.contains(&row.key));
                until
            }
        };
        if old != wanted {
            wrong.push(format!("{of:?} has {old:?} where earlier exports had {wanted:?}"));
        }
        for Revision { key, value, commit_ts } in new {
            if self.seen.insert((key.clone(), commit_ts), value).is_some() || commit_ts > self.since.0 {
                wrong.push(format!("{of:?} has {key:?} at {commit_ts} twice, or too early"));
            }
        }
        wrong
    }

    /// In what everything that was read differs from what the writers were told.
    fn check(&self, history: &[Operation<Change>]) -> Vec<String> {
        let (mut left, mut wrong) = (self.seen.clone(), Vec::new());
        for Operation { outcome, action: Change { writes, commit_ts }, .. } in history {
            let shown = || left.iter().find(|(_, value)| **value == writes[0].1).map(|((_, commit_ts), _)| *commit_ts);
            let commit_ts = if *outcome == Outcome::Unknown { shown() } else { *commit_ts };
            let Some(commit_ts) = commit_ts else { continue };
            for (key, value) in writes {
                if left.remove(&(key.clone(), commit_ts)).as_ref() != Some(value) {
                    wrong.push(format!("no export has {key:?} = {value:?}, committed at {commit_ts}"));
                }
            }
        }
        wrong.extend(left.iter().map(|version| format!("an export has {version:?}, which nobody committed")));
        wrong
    }
}

/// The writers' history and the reader's state, which outlives the nodes that it reads through.
pub(crate) struct Feed {
    run: Run<Change>,
    versions: Mutex<Versions>,
}

/// Where shards are cut.
pub(super) fn cuts() -> Vec<Bytes> {
    vec![key(TABLE, &[KEYS / 2])]
}

impl Feed {
    /// Protects the history from now on.
    pub(crate) async fn prepare(run: Run<Change>) -> Arc<Self> {
        let protect = |client: Client| async move {
            let pin = client.pin_past(client.timestamp().await?).await?;
            client.protect(PROTECTION, &pin).await.map(|()| pin.timestamp())
        };
        let since = insist(&run.cluster, "protect the history", 1, protect).await.unwrap_or_default();
        Arc::new(Self { run, versions: Mutex::new(Versions { since, ..Versions::default() }) })
    }

    /// Starts clients.
    pub(crate) fn start(self: &Arc<Self>) -> Vec<JoinHandle<()>> {
        let mut tasks: Vec<_> = (0..WRITERS).map(|client| tokio::spawn(work(Worker::new(&self.run, client)))).collect();
        tasks.push(tokio::spawn(Arc::clone(self).follow(Worker::new(&self.run, WRITERS))));
        tasks
    }

    async fn follow(self: Arc<Self>, mut worker: Worker<Change>) {
        while worker.goes_on_within(PAUSE_MAX_MS).await {
            let of: fn(Timestamp, Timestamp) -> ExportOf = match worker.random.random_range(0..5) {
                0 => |since, _| ExportOf::Snapshot(since),
                1 | 2 => ExportOf::History,
                _ => ExportOf::HistoryWithPrevious,
            };
            let (this, in_parallel) = (&self, worker.random.random());
            let protects = worker.random.random_ratio(1, PROTECT_IN);
            let read = |client: Client| async move {
                this.read(&client, of, in_parallel, protects).await.map_err(Failure::Statement)
            };
            // An export that fails is repeated from the same timestamp.
            drop(worker.operate(read).await);
        }
    }

    /// Exports what was committed since the last time.
    async fn read(
        &self,
        client: &Client,
        of: fn(Timestamp, Timestamp) -> ExportOf,
        in_parallel: bool,
        protects: bool,
    ) -> kv::Result<()> {
        let since = self.versions.lock().since;
        let pin = client.pin_past(since).await?;
        let of = of(since, client.timestamp().await?);
        let mut export = client.export(vec![Span { start: key(TABLE, &[]), end: key(TABLE + 1, &[]) }], of);
        let mut revisions = Vec::new();
        if in_parallel {
            revisions = export.in_parallel(2).try_concat().await?;
        } else {
            while let Some(page) = export.next_page().await? {
                revisions.extend(page);
            }
        }
        let wrong = self.versions.lock().add(of, revisions);
        self.report(wrong);
        if protects { client.protect(PROTECTION, &pin).await } else { Ok(()) }
    }

    fn report(&self, wrong: Vec<String>) {
        wrong.into_iter().for_each(|found| self.run.cluster.violation(format!("feed: {found}")));
    }

    /// Reads to the end at one node, checks all that was read, and lets the history go.
    pub(crate) async fn audit(&self, node: u64) {
        let read =
            |client: Client| async move { self.read(&client, ExportOf::HistoryWithPrevious, false, false).await };
        insist(&self.run.cluster, "read the feed to its end", node, read).await;
        let wrong = self.versions.lock().check(&self.run.history.take());
        self.report(wrong);
        let release = |client: Client| async move { client.release_protection(PROTECTION).await };
        insist(&self.run.cluster, "release the history", node, release).await;
    }
}

async fn work(mut worker: Worker<Change>) {
    let mut number = 0;
    while worker.goes_on_within(PAUSE_MAX_MS).await {
        number += 1;
        let value = Bytes::from(format!("{}.{number}", worker.client));
        let count = worker.random.random_range(1..=WRITES_MAX);
        let mut writes: Vec<Write> = Vec::new();
        for row in sample(&mut worker.random, KEYS.into(), count) {
            let puts = writes.is_empty() || worker.random.random();
            writes.push((key(TABLE, &[row as u8]), puts.then(|| value.clone())));
        }
        let (start, style, wanted) = (worker.run.history.now(), worker.style(), &writes);
        let work = |client: Client| async move {
            let mut txn = begin(&client, style);
            match change(&mut txn, wanted).await {
                Ok(()) => txn.commit().await.map_err(Failure::Commit),
                Err(error) => finish(txn, Err(error)).await,
            }
        };
        let result = worker.operate(work).await;
        let outcome = outcome(&result);
        let commit_ts = result.ok().flatten().map(|commit_ts| commit_ts.0);
        worker.run.history.record(worker.client, start, outcome, Change { writes, commit_ts });
    }
}

async fn change(txn: &mut Txn, writes: &[Write]) -> kv::Result<()> {
    for (row, value) in writes {
        lock_rows(txn, std::slice::from_ref(row)).await?;
        match value {
            Some(value) => write(txn, row.clone(), value.clone()).await?,
            None => txn.delete(row.clone()),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revision(key: &'static str, value: Option<&'static str>, commit_ts: u64) -> Revision {
        Revision { key: key.into(), value: value.map(Bytes::from), commit_ts }
    }

    fn read(revisions: &[Revision]) -> Versions {
        let mut versions = Versions::default();
        assert!(versions.add(ExportOf::History(Timestamp(0), Timestamp(10)), revisions.to_vec()).is_empty());
        versions
    }

    #[test]
    fn exports_hold_all_of_a_commit_or_nothing_as_its_outcome_says() {
        let both = [revision("a", Some("1"), 5), revision("b", None, 5)];
        let findings = |revisions: &[Revision], outcome, commit_ts| {
            let writes = both.iter().map(|write| (write.key.clone(), write.value.clone())).collect();
            let change = Operation { client: 0, start: 0, end: 0, outcome, action: Change { writes, commit_ts } };
            read(revisions).check(&[change]).len()
        };
        assert_eq!([&both[..], &both[..1], &[]].map(|seen| findings(seen, Outcome::Ok, Some(5))), [0, 1, 2]);
        assert_eq!([&both[..], &both[..1], &[]].map(|seen| findings(seen, Outcome::Unknown, None)), [0, 1, 0]);
        assert_eq!([&both[..], &both[..1], &[]].map(|seen| findings(seen, Outcome::Failed, None)), [2, 1, 0]);
        assert_eq!(findings(&both, Outcome::Ok, Some(6)), 4);
    }

    #[test]
    fn an_export_agrees_with_those_before_it() {
        let (old, new) = (revision("a", Some("1"), 5), revision("a", Some("2"), 15));
        let findings = |of, revisions: &[&Revision]| {
            read(std::slice::from_ref(&old)).add(of, revisions.iter().copied().cloned().collect()).len()
        };
        let (since, until) = (Timestamp(10), Timestamp(20));
        assert_eq!(findings(ExportOf::HistoryWithPrevious(since, until), &[&new, &old]), 0);
        assert_eq!(findings(ExportOf::HistoryWithPrevious(since, until), &[&new]), 1);
        assert_eq!(findings(ExportOf::History(since, until), &[&new, &new]), 1);
        assert_eq!(findings(ExportOf::History(since, Timestamp(12)), &[&new]), 1);
        assert_eq!(findings(ExportOf::Snapshot(since), &[&old]), 0);
        assert_eq!(findings(ExportOf::Snapshot(since), &[]), 1);
    }
}
