//! Where a transaction may hold locks, and that it still runs.
//!
//! A lock may be granted to a request whose answer was lost, or after the transaction has ended. So whoever keeps locks
//! asks their coordinators now and then which transactions have ended (`Client::ended`). And a shard's locks go with its
//! lead: a new leader asks at once, and is told either that the transaction has ended or, when it does, to release them.
//!
//! # Invariants
//! * A transaction is among those that run from before its first lock is asked for until its locks were released, as far
//!   as the nodes could be reached.

use std::collections::HashMap;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::{
    HeldMode, NodeId, Timestamp, TxnId,
    kv::{self, request},
};

use crate::Client;

/// Parts of the set, so that sessions do not wait for each other.
const PARTS: usize = 16;

type Part = HashMap<TxnId, Known, ahash::RandomState>;

#[derive(Default)]
struct Known {
    /// Those that have told of locks of the transaction.
    holders: Vec<NodeId>,
    /// That of the node's lease under which it has written intents.
    lease_epoch: Option<u64>,
}

/// The transactions of this process that may hold locks.
#[derive(Default)]
pub(crate) struct Running {
    parts: [Mutex<Part>; PARTS],
}

impl Running {
    fn part(&self, txn: TxnId) -> &Mutex<Part> {
        &self.parts[txn.0 as usize % PARTS]
    }

    /// That of a large transaction; `None` once it has ended.
    pub(crate) fn lease_epoch(&self, txn: TxnId) -> Option<u64> {
        self.part(txn).lock().get(&txn)?.lease_epoch
    }

    /// Whether another transaction runs.
    pub(crate) fn has_sibling(&self, txn: TxnId) -> bool {
        self.parts.iter().any(|part| part.lock().keys().any(|other| *other != txn))
    }
}

/// Nodes whose lock tables may hold something of a transaction. Dropped without being released, it leaves the locks for
/// those who ask.
#[derive(Default)]
pub(crate) struct LockSites {
    nodes: Vec<NodeId>,
    run: Option<Run>,
    /// Grows with every request for locks, so that a shard can tell a release that one has overtaken.
    sequence: u64,
}

/// A transaction among those that run.
struct Run {
    client: Client,
    txn: TxnId,
}

impl Run {
    /// Whoever asks is told from now on that the transaction has ended. Answers who has told of locks before.
    fn end(&self) -> Vec<NodeId> {
        self.client.inner.running.part(self.txn).lock().remove(&self.txn).unwrap_or_default().holders
    }

    async fn release(&self, nodes: &[NodeId], release: &kv::ReleaseLocks) {
        self.client.send_releases(self.txn, nodes.iter().map(|node| (*node, release.clone())).collect()).await;
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        self.end();
    }
}

impl LockSites {
    /// Notes that the transaction is about to ask for a lock at a node.
    pub(crate) fn note(&mut self, client: &Client, txn: TxnId, node: NodeId) {
        self.begin(client, txn);
        self.sequence += 1;
        if !self.nodes.contains(&node) {
            self.nodes.push(node);
        }
    }

    /// Notes that it is about to write its first intents, which others leave alone while it runs under this lease.
    pub(crate) fn note_large(&mut self, client: &Client, txn: TxnId, lease_epoch: u64) {
        self.begin(client, txn);
        client.inner.running.part(txn).lock().entry(txn).or_default().lease_epoch = Some(lease_epoch);
    }

    fn begin(&mut self, client: &Client, txn: TxnId) {
        let run = self.run.get_or_insert_with(|| {
            client.inner.running.part(txn).lock().entry(txn).or_default();
            Run { client: client.clone(), txn }
        });
        assert!(run.txn == txn, "the sites are those of one transaction");
    }

    /// The number of the request that was [noted](Self::note) last.
    pub(super) fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The request that leaves no more than `kept` of the locks on some keys.
    pub(super) fn release_of(&self, keys: Vec<Bytes>, kept: Option<HeldMode>) -> kv::ReleaseLocks {
        assert!(!keys.is_empty(), "a request without keys would release all");
        let (keep_share, keep_mode, sequence) = (kept.is_some(), kept.map(HeldMode::code), self.sequence);
        kv::ReleaseLocks { keys, keep_share, keep_mode, sequence, ..kv::ReleaseLocks::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Releases everything, but at a node that has done so by itself.
    pub(crate) async fn release_but(self, done: Option<NodeId>) {
        self.end(done, &kv::ReleaseLocks::default()).await;
    }

    /// Releases everything, and tells the nodes that the transaction is committed.
    pub(crate) async fn release_committed(self, commit_ts: Timestamp, is_decision_deferred: bool) {
        let release = kv::ReleaseLocks { commit_ts: commit_ts.0, is_decision_deferred, ..kv::ReleaseLocks::default() };
        self.end(None, &release).await;
    }

    async fn end(mut self, done: Option<NodeId>, release: &kv::ReleaseLocks) {
        let Some(run) = &self.run else { return };
        self.nodes.retain(|node| Some(*node) != done);
        run.release(&self.nodes, release).await;
        let mut others = run.end();
        others.retain(|node| Some(*node) != done && !self.nodes.contains(node));
        run.release(&others, release).await;
    }

    /// Every node that may have locks of the transaction, as far as is known.
    pub(crate) fn known(&self) -> Vec<NodeId> {
        let told =
            |run: &Run| run.client.inner.running.part(run.txn).lock().get(&run.txn).map(|known| known.holders.clone());
        let mut nodes = self.run.as_ref().and_then(told).unwrap_or_default();
        nodes.extend(&self.nodes);
        nodes
    }

    pub(crate) async fn release(self) {
        self.release_but(None).await;
    }

    /// Releases some keys. Where they went with their shard's lead, they stay until the transaction ends.
    pub(crate) async fn release_keys(&self, keys: &[Bytes]) {
        if let Some(run) = self.run.as_ref().filter(|_| !keys.is_empty()) {
            run.release(&self.nodes, &self.release_of(keys.to_vec(), None)).await;
        }
    }
}

impl Client {
    /// Of this process's transactions that have locks at a node, those that hold none on purpose any more. The others will
    /// release theirs there.
    pub fn ended(&self, holder: NodeId, txns: impl IntoIterator<Item = TxnId>) -> Vec<TxnId> {
        let ended = |txn: &TxnId| match self.inner.running.part(*txn).lock().get_mut(txn) {
            Some(Known { holders, .. }) => {
                if !holders.contains(&holder) {
                    holders.push(holder);
                }
                false
            }
            None => !self.inner.fast_path.has(*txn),
        };
        txns.into_iter().filter(ended).collect()
    }

    /// Asks the process on a node which of its transactions have ended that have locks at `holder`; `None` without an answer.
    #[boxed::future]
    pub async fn find_ended(&self, node: NodeId, holder: NodeId, txns: &[TxnId]) -> Option<Vec<TxnId>> {
        let find = kv::FindEnded { txns: txns.iter().map(|txn| txn.0).collect(), holder: holder.0 };
        match self.exchange(node, kv::Header::default(), request::Body::FindEnded(find)).await {
            Some(kv::response::Body::Ended(ended)) => Some(ended.txns.into_iter().map(TxnId).collect()),
            _ => None,
        }
    }
}
