//! Serving commits and prepares.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use proto::{
    LOCKED_ELSEWHERE, Timestamp, TxnId,
    kv::{self, command, response, txn_status},
};

use crate::{
    checks::{Checked, Repairs, conflict},
    latches::Latch,
    locks::Lent,
    mvcc,
    read_markers::Writer,
    replica::{Failure, Replica, is_open, read_failure},
    serving::{At, refusal},
    uncancellable::Uncancellable,
};

impl Replica {
    /// Resolves intents of a transaction whose outcome is known. Keys that belong to another shard by now are left to
    /// it: each shard counts its own intents.
    pub(crate) async fn resolve_keys(
        &self,
        txn: TxnId,
        status: &kv::TxnStatus,
        mut keys: Vec<Bytes>,
    ) -> Result<(), Failure> {
        let at = self.here()?;
        let range = self.range();
        let span = range.span.clone().unwrap_or_default();
        keys.retain(|key| *key >= span.start && (span.end.is_empty() || *key < span.end));
        if keys.is_empty() {
            return Err(Failure::StaleEpoch(Box::new(range)));
        }
        let resolve = kv::ResolveCommand {
            txn: txn.0,
            commit: status.state() == txn_status::State::Committed,
            commit_ts: status.commit_ts,
            keys,
            ..kv::ResolveCommand::default()
        };
        self.propose(at, command::Body::Resolve(resolve)).await.map(drop)
    }

    /// 53100 unless the replicas' disks have room for so many bytes. What ends a transaction is never refused.
    pub(crate) fn admit(&self, bytes: usize, essential: bool) -> Result<(), Failure> {
        self.group.admit(bytes, essential).map_err(|error| refusal(self, &error))
    }

    /// Changes of the catalog alone are essential: DROP and TRUNCATE are such.
    fn admit_writes(&self, writes: &[kv::Write]) -> Result<(), Failure> {
        self.check_writable(writes.iter().map(|write| &write.key))?;
        let bytes = writes.iter().map(|write| write.key.len() + write.value.as_ref().map_or(0, Bytes::len)).sum();
        self.admit(bytes, writes.iter().all(|write| proto::is_bookkeeping(&write.key)))
    }

    pub(crate) async fn commit(
        self: &Arc<Self>,
        header: &kv::Header,
        commit: kv::Commit,
    ) -> Result<kv::CommitResult, Failure> {
        let at = self.check(header, commit.writes.iter().map(|write| &write.key))?;
        let txn = TxnId(header.txn);
        self.await_tables(at, txn, &commit.writes).await?;
        let _writing = self.read_leases.exclude(self, at).await?;
        if commit.retried
            && let Some(earlier) = self.earlier_attempt(txn, &commit.writes).await?
        {
            return Ok(earlier);
        }
        self.admit_writes(&commit.writes)?;
        self.environment.oracle.note(Timestamp(commit.handed_out_ts));
        let floor = self.fresh().max(Timestamp(commit.min_commit_ts)).max(Timestamp(commit.handed_out_ts));
        let writer = Writer { txn, writes: &commit.writes, markers: None, has_markers: false };
        let (commit_ts, mut latched) = writer.latch(self, at, floor).await?;
        let checked = commit.writes.iter().map(Checked::from).chain(commit.locked.iter().map(Checked::from));
        self.check_locks(txn, checked, &mut latched.repairs).await?;
        self.check_spans(txn, &commit.read_spans, Timestamp(commit.snapshot_ts)).await?;
        pause::task("commit: after the checks").await;
        let command = kv::CommitCommand {
            txn: txn.0,
            commit_ts: commit_ts.0,
            writes: without_locks(commit.writes),
            fences: commit.fences,
        };
        let proposed = latched.propose(at, command::Body::Commit(command));
        let (proposed, reached) = tokio::join!(proposed, self.environment.reach(commit_ts));
        match proposed? {
            response::Body::Commit(result) => reached.map(|()| result),
            _ => Err(Failure::Internal("a commit with an outcome of the wrong kind".to_owned())),
        }
    }

    /// What an earlier attempt of a one-phase commit came to, once it is no longer under way.
    async fn earlier_attempt(&self, txn: TxnId, writes: &[kv::Write]) -> Result<Option<kv::CommitResult>, Failure> {
        let Some(first) = writes.first() else { return Ok(None) };
        loop {
            let changed = self.shared.latches.changed();
            if !self.has_begun() || !self.shared.latches.holds(txn, &first.key) {
                break;
            }
            changed.await;
        }
        let found = mvcc::signed_by(self.engine(), &first.key, txn).map_err(|error| read_failure(&error))?;
        Ok(found.map(|ts| kv::CommitResult { commit_ts: ts.0 }))
    }

    pub(crate) async fn prepare(
        self: &Arc<Self>,
        header: &kv::Header,
        prepare: kv::Prepare,
    ) -> Result<kv::PrepareResult, Failure> {
        let locked = prepare.locked.iter().map(|locked| &locked.key);
        let at =
            self.check(header, prepare.writes.iter().map(|write| &write.key).chain(locked).chain(&prepare.read_keys))?;
        self.write_locked(at, header, prepare, None).await
    }

    /// Writes intents. Locks that were lent for this need no check, and go when the intents keep others out.
    async fn write_locked(
        self: &Arc<Self>,
        at: At,
        header: &kv::Header,
        prepare: kv::Prepare,
        lent: Option<Lent>,
    ) -> Result<kv::PrepareResult, Failure> {
        let txn = TxnId(header.txn);
        self.admit_writes(&prepare.writes)?;
        self.await_tables(at, txn, &prepare.writes).await?;
        // Stored locks and read markers change nothing that a reader sees.
        let is_unseen = prepare.writes.is_empty() && prepare.fences.is_empty();
        let _writing = if is_unseen { None } else { Some(self.read_leases.exclude(self, at).await?) };
        self.environment.oracle.note(Timestamp(prepare.min_commit_ts));
        let min_commit_ts = prepare.min_commit_ts.max(prepare.observed_ts);
        let is_unwritten = |key: &&Bytes| prepare.writes.binary_search_by(|write| write.key.cmp(key)).is_err();
        let markers: Vec<Bytes> = prepare.read_keys.iter().filter(is_unwritten).cloned().collect();
        let latched_markers = (!markers.is_empty() || !prepare.locked.is_empty()).then(|| markers.as_slice().into());
        let writer =
            Writer { txn, writes: &prepare.writes, markers: latched_markers, has_markers: prepare.snapshot_ts != 0 };
        let (prepare_ts, mut latched) = writer.latch(self, at, Timestamp(min_commit_ts).max(self.fresh())).await?;
        let others = prepare.writes.iter().filter(|write| lent.is_none() || write.locked_version == LOCKED_ELSEWHERE);
        let checked = others.map(Checked::from).chain(prepare.locked.iter().map(Checked::from));
        self.check_locks(txn, checked, &mut latched.repairs).await?;
        let point = |key: &Bytes| kv::Span { start: key.clone(), end: proto::after_prefix(key) };
        let reads: Vec<kv::Span> = prepare.read_keys.iter().map(point).collect();
        self.check_spans(txn, &reads, Timestamp(prepare.snapshot_ts)).await?;
        let locks = self.staged_locks(txn, prepare.locked, markers)?;
        latched.lent = lent;
        pause::task("prepare: after the checks").await;
        let command = kv::IntentCommand {
            txn: txn.0,
            primary: prepare.primary,
            prepare_ts: prepare_ts.0,
            expires_ms: prepare.expires_ms,
            writes: without_locks(prepare.writes),
            fences: prepare.fences,
            write_record: prepare.is_primary,
            begun_ms: prepare.begun_ms,
            staged: prepare.staged,
            staged_keys: prepare.staged_keys,
            min_commit_ts,
            batch: prepare.batch,
            locks,
        };
        let proposed = latched.propose(at, command::Body::Intent(command));
        let (proposed, reached) = tokio::join!(proposed, self.environment.reach(prepare_ts));
        match proposed? {
            response::Body::Prepare(result) => reached.map(|()| result),
            _ => Err(Failure::Internal("a prepare with an outcome of the wrong kind".to_owned())),
        }
    }

    /// What a staged transaction stores on keys that it does not write, once its locks are checked.
    fn staged_locks(
        &self,
        txn: TxnId,
        locked: Vec<kv::LockedKey>,
        markers: Vec<Bytes>,
    ) -> Result<Vec<kv::StagedLock>, Failure> {
        let mut locks: BTreeMap<Bytes, kv::StagedLock> = BTreeMap::new();
        for kv::LockedKey { key, .. } in locked {
            let mode = self.shared.locks.secure(txn, &key).ok_or_else(|| conflict(&key, kv::LOCK_LOST))?;
            locks.entry(key).or_default().mode = Some(mode);
        }
        markers.into_iter().for_each(|key| locks.entry(key).or_default().is_read = true);
        Ok(locks.into_iter().map(|(key, lock)| kv::StagedLock { key, ..lock }).collect())
    }

    /// Part of a large transaction's writes, before its commit.
    pub(crate) async fn write_intents(
        self: &Arc<Self>,
        header: &kv::Header,
        intents: kv::WriteIntents,
    ) -> Result<(), Failure> {
        let at = self.check(header, intents.writes.iter().map(|write| &write.key))?;
        let is_primary = self.check(header, std::iter::once(&intents.primary)).is_ok();
        let txn = TxnId(header.txn);
        let lent = if intents.must_be_free { Some(self.lock_free_keys(txn, &intents.writes).await?) } else { None };
        let prepare = kv::Prepare {
            writes: intents.writes,
            primary: intents.primary,
            expires_ms: intents.expires_ms,
            is_primary,
            begun_ms: intents.begun_ms,
            batch: intents.batch,
            ..kv::Prepare::default()
        };
        self.write_locked(at, header, prepare, lent).await.map(drop)
    }
}

/// Writes as the log needs them: what is known of their locks is checked by now.
fn without_locks(writes: Vec<kv::Write>) -> Vec<kv::Write> {
    writes.into_iter().map(|write| kv::Write { locked_version: 0, tenure: 0, ..write }).collect()
}

/// Latched keys. Dropped before the proposal, it releases them.
pub(crate) struct Latched<'a> {
    replica: &'a Arc<Replica>,
    latch: Latch,
    /// `None` once the proposal has taken them over.
    keys: Option<Arc<[Bytes]>>,
    repairs: Repairs,
    /// Keys locked until their intents stand.
    lent: Option<Lent>,
}

impl<'a> Latched<'a> {
    /// Latches keys that nobody else can have read; answers their timestamp.
    pub(crate) fn acquire(
        replica: &'a Arc<Replica>,
        txn: TxnId,
        writes: &[kv::Write],
        floor: Timestamp,
    ) -> (Timestamp, Self) {
        Self::with_markers(replica, txn, writes, None, floor)
    }

    /// The same for any keys, and for read markers. The caller [looks](Writer::latch) for the markers of others.
    pub(crate) fn with_markers(
        replica: &'a Arc<Replica>,
        txn: TxnId,
        writes: &[kv::Write],
        markers: Option<Arc<[Bytes]>>,
        floor: Timestamp,
    ) -> (Timestamp, Self) {
        let keys: Arc<[Bytes]> = writes.iter().map(|write| write.key.clone()).collect();
        let ts = replica.shared.latches.acquire(txn, &keys, markers, floor);
        (ts, Self { replica, latch: (txn, ts), keys: Some(keys), repairs: Repairs::default(), lent: None })
    }

    /// Proposes. The latches are released whether or not the caller waits for the outcome:
    /// by applying the command, or here if it is refused. While the outcome is open, here or after a failure of the node,
    /// they keep readers from what may be committed.
    pub(crate) async fn propose(mut self, at: At, body: command::Body) -> Result<response::Body, Failure> {
        let (replica, latch) = (Arc::clone(self.replica), self.latch);
        let (keys, lent) = (self.keys.take().unwrap_or_default(), self.lent.take());
        let Repairs { locked, resolutions } = std::mem::take(&mut self.repairs);
        let proposal = Uncancellable::new(async move {
            let outcome = replica.propose_to_end(at, body, resolutions).await;
            match &outcome {
                Err(failure) if is_open(failure) => lent.into_iter().for_each(Lent::keep),
                Err(_) => {
                    replica.shared.latches.release(latch, keys.iter());
                    replica.shared.locks.release(latch.0, &locked);
                }
                Ok(_) => {}
            }
            outcome
        });
        tokio::select! {
            biased;
            outcome = proposal => outcome,
            () = self.replica.group.deposed(at.term) => Err(Failure::Ambiguous("the leader lost touch".to_owned())),
        }
    }
}

impl Drop for Latched<'_> {
    fn drop(&mut self) {
        if let Some(keys) = &self.keys {
            self.replica.shared.latches.release(self.latch, keys.iter());
            self.replica.shared.locks.release(self.latch.0, &self.repairs.locked);
        }
    }
}
