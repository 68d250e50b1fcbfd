//! What a transaction's writes rest on must still hold when it commits: its locks, and for SERIALIZABLE what it has read.

use std::time::Duration;

use bytes::Bytes;
use proto::{
    ClusterVersion, LOCKED_ELSEWHERE, TableMode, Timestamp, TxnId,
    kv::{self, LockMode, WaitPolicy, txn_status},
    table_part,
};
use storage::Span;

use crate::{
    intent_resolution::committed,
    locks::Wait,
    mvcc,
    read::inner_span,
    replica::{Failure, Replica, read_failure},
    serving::At,
};

/// The first and the last pause of a write whose table is locked; two seconds in all.
const RELEASE_PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(1024));

/// A key whose lock is checked.
pub(crate) struct Checked<'a> {
    key: &'a Bytes,
    protection: Protection,
    is_written: bool,
}

/// What keeps others from a key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Protection {
    /// Its lock, which was granted in a tenure and on a version.
    Lock { tenure: u64, version: u64 },
    /// The lock on another key, as that on a row protects its index entries.
    Elsewhere,
    /// Nothing yet. It has the transaction's intent, or must be new.
    None,
}

impl Protection {
    fn of(locked_version: u64, tenure: u64) -> Self {
        match (locked_version, tenure) {
            (LOCKED_ELSEWHERE, _) => Self::Elsewhere,
            (_, 0) => Self::None,
            (version, tenure) => Self::Lock { tenure, version },
        }
    }
}

impl<'a> From<&'a kv::Write> for Checked<'a> {
    fn from(write: &'a kv::Write) -> Self {
        Self { key: &write.key, protection: Protection::of(write.locked_version, write.tenure), is_written: true }
    }
}

impl<'a> From<&'a kv::LockedKey> for Checked<'a> {
    fn from(locked: &'a kv::LockedKey) -> Self {
        Self { key: &locked.key, protection: Protection::of(locked.locked_version, locked.tenure), is_written: false }
    }
}

/// What checking the locks of a request has left for its command.
#[derive(Default)]
pub(crate) struct Repairs {
    /// Keys locked only now; the coordinator does not know that there is something to release.
    pub(crate) locked: Vec<Bytes>,
    /// Of committed intents on written keys.
    pub(crate) resolutions: Vec<kv::ResolveCommand>,
}

impl Repairs {
    fn resolve(&mut self, txn: u64, commit_ts: Timestamp, key: &Bytes, early_ms: Option<u64>) {
        match self.resolutions.iter_mut().find(|resolve| resolve.txn == txn) {
            Some(resolve) => resolve.keys.push(key.clone()),
            None => {
                let (commit_ts, keys) = (commit_ts.0, vec![key.clone()]);
                self.resolutions.push(kv::ResolveCommand {
                    txn,
                    commit: true,
                    commit_ts,
                    keys,
                    early_ms,
                    ..Default::default()
                });
            }
        }
    }
}

impl Replica {
    /// Gives whoever has locked a table time to release it here, for writes that have no lock at this shard. Their transaction has waited
    /// for the lock on the relation, which another shard may have released first. Latches are taken afterwards: the holder may be reading.
    pub(crate) async fn await_tables(&self, at: At, txn: TxnId, writes: &[kv::Write]) -> Result<(), Failure> {
        let (locks, mut last) = (&self.shared.locks, None);
        let is_kept_out = |key: &Bytes| {
            locks.is_table_locked_against(txn, key, LockMode::NoKeyUpdate)
                && !locks.holds(txn, table_part(key), TableMode::Frozen)
        };
        let mut pause = RELEASE_PAUSES.0;
        for kv::Write { key, .. } in writes.iter().filter(|write| write.tenure == 0) {
            if last.replace(table_part(key)) == Some(table_part(key)) {
                continue;
            }
            while pause <= RELEASE_PAUSES.1 && is_kept_out(key) {
                Box::pin(tokio::time::sleep(pause)).await;
                pause *= 2;
                self.check_still(at)?;
            }
        }
        Ok(())
    }

    /// Every lock must have been held since it was granted, unless the transaction has something on the key that outlives leaders.
    /// An unchanged row would not make up for a lost lock: whoever has only locked it meanwhile has left no trace.
    pub(crate) async fn check_locks<'k>(
        &self,
        txn: TxnId,
        keys: impl Iterator<Item = Checked<'k>>,
        repairs: &mut Repairs,
    ) -> Result<(), Failure> {
        let locks = &self.shared.locks;
        // The table of the last key, which nobody keeps others from.
        let mut open = None;
        for Checked { key, protection, is_written } in keys {
            let is_locked = match protection {
                Protection::Lock { tenure, .. } => locks.tenure_of(txn, key) == Some(tenure),
                // A coordinator below cluster version 4 knows no tenure of a lock that another transaction has left to this one.
                Protection::None => !is_written && locks.tenure_of(txn, key).is_some(),
                Protection::Elsewhere => false,
            };
            // Another writer's intent may stand beside a shared lock. Where this transaction writes, it must be gone.
            if !is_written && (is_locked || self.shared.kept.get(txn, key).is_some()) {
                continue;
            }
            let intent = self.intent(key)?;
            if intent.as_ref().is_some_and(|intent| intent.txn == txn.0) {
                continue;
            }
            match protection {
                _ if is_locked => {}
                Protection::Lock { version, .. } => {
                    self.check_inherited(txn, key, version, intent).await?;
                    continue;
                }
                _ if !is_written => return Err(conflict(key, kv::LOCK_LOST)),
                _ => {}
            }
            if let Some(intent) = intent {
                // Finding a key new reads its versions, so there the intent must be resolved at once.
                self.clear(key, &intent, (protection != Protection::None).then_some(&mut *repairs)).await?;
            }
            let table = table_part(key);
            // Entries of a new index: the builder has frozen the table, and others may have frozen it too.
            let has_frozen = || protection == Protection::Elsewhere && locks.holds(txn, table, TableMode::Frozen);
            if is_locked || (open != Some(table) && has_frozen()) {
                continue;
            }
            // An exclusive table lock waits for every writer whose lock is known: this one's is not.
            if open.replace(table) != Some(table) && locks.is_table_locked_against(txn, key, LockMode::NoKeyUpdate) {
                return Err(conflict(key, "write"));
            }
            if protection == Protection::None {
                self.lock_new_key(txn, key, &mut repairs.locked).await?;
            }
        }
        Ok(())
    }

    /// Fails for a lock with another tenure, unless the cluster may have binaries below version 4. These hand locks over without their
    /// tenures, and go by the row's version.
    #[boxed::future]
    async fn check_inherited(
        &self,
        txn: TxnId,
        key: &Bytes,
        seen: u64,
        intent: Option<kv::Intent>,
    ) -> Result<(), Failure> {
        if self.environment.oracle.cluster_version() >= ClusterVersion::NODE_LEASES
            || self.shared.locks.tenure_of(txn, key).is_none()
        {
            return Err(conflict(key, kv::LOCK_LOST));
        }
        if let Some(intent) = intent {
            self.clear(key, &intent, None).await?;
        }
        let newest = mvcc::newest(self.engine(), key).map_err(|error| read_failure(&error))?;
        let is_same = newest.map_or(seen == 0, |newest| newest.commit_ts.0 <= seen);
        if is_same { Ok(()) } else { Err(conflict(key, kv::LOCK_LOST)) }
    }

    /// Has another transaction's intent resolved, now or by the command that the repairs are for.
    #[boxed::future]
    async fn clear(&self, key: &Bytes, intent: &kv::Intent, repairs: Option<&mut Repairs>) -> Result<(), Failure> {
        let owner = TxnId(intent.txn);
        let Some(commit_ts) = self.environment.commits.commit_ts(owner) else {
            // One that is only still to be resolved keeps nobody out.
            return match self.status_of_standing(key, intent).await? {
                Some(status) if status.state() == txn_status::State::Pending => Err(conflict(key, "intent")),
                Some(status) => self.resolve_keys(owner, &status, vec![key.clone()]).await,
                None => Ok(()),
            };
        };
        let version = self.environment.oracle.cluster_version();
        let is_early = repairs.is_some()
            && version >= ClusterVersion::COMMIT_MARKERS
            && !self.environment.commits.is_decided(owner);
        if !is_early {
            self.environment.await_decision(intent).await?;
        }
        match repairs.filter(|_| version >= ClusterVersion::STAGED_LOCKS) {
            Some(repairs) => repairs.resolve(intent.txn, commit_ts, key, is_early.then(|| self.fresh().millis())),
            None => self.resolve_keys(owner, &committed(commit_ts), vec![key.clone()]).await?,
        }
        Ok(())
    }

    /// Locks a key that is written without having been locked, and makes sure that it has never had a value.
    #[boxed::future]
    async fn lock_new_key(&self, txn: TxnId, key: &Bytes, locked: &mut Vec<Bytes>) -> Result<(), Failure> {
        // By another attempt that is under way: not this commit's to release.
        let was_held = self.shared.locks.holds(txn, key, LockMode::KeyShare);
        if self.shared.locks.lock(txn, key, LockMode::Update.into(), Wait::new(WaitPolicy::Nowait, 0)).await.is_err() {
            return Err(conflict(key, "write"));
        }
        if !was_held {
            locked.push(key.clone());
        }
        if self.intent(key)?.is_some() {
            return Err(conflict(key, "intent"));
        }
        let newest = mvcc::newest(self.engine(), key).map_err(|error| read_failure(&error))?;
        newest.map_or(Ok(()), |_| Err(conflict(key, "write")))
    }

    /// Nothing read at `snapshot` may have changed since, or be changing.
    pub(crate) async fn check_spans(&self, txn: TxnId, spans: &[kv::Span], snapshot: Timestamp) -> Result<(), Failure> {
        for span in spans {
            self.check_writers(txn, span, snapshot).await?;
            self.check_versions(&inner_span(span), snapshot)?;
        }
        Ok(())
    }

    /// The same for the rows of a locked table, of which only the parts are read that may have changed.
    async fn check_table(&self, txn: TxnId, spans: &[kv::Span], granted: Timestamp) -> Result<(), Failure> {
        for span in spans {
            self.check_writers(txn, span, granted).await?;
            for part in self.shared.histogram.written_after(&inner_span(span), granted) {
                storage::blocking(|| self.check_versions(&part, granted))?;
            }
        }
        Ok(())
    }

    fn check_versions(&self, span: &Span, snapshot: Timestamp) -> Result<(), Failure> {
        let newer = mvcc::written_since(self.engine(), span, snapshot).map_err(|error| read_failure(&error))?;
        newer.map_or(Ok(()), |key| Err(conflict(&key, kv::READ_CONFLICT)))
    }

    /// Looks for writes under way. An intent that is still to be resolved is no change if its transaction was in the snapshot or is
    /// aborted.
    async fn check_writers(&self, txn: TxnId, span: &kv::Span, snapshot: Timestamp) -> Result<(), Failure> {
        if let Some(key) = self.shared.latches.foreign_in_span(txn, span) {
            return Err(conflict(&key, kv::READ_CONFLICT));
        }
        let mut rest = (!self.shared.intents.is_empty()).then(|| span.clone());
        // The last transaction that was found committed in time. A large one may have left millions of intents.
        let mut harmless = None;
        while let Some(part) = rest {
            let (intents, next) = self.intents_in(&part, |intent| intent.txn != txn.0)?;
            for (key, intent) in intents {
                if harmless == Some(intent.txn) {
                    continue;
                }
                // What it has become is among the versions, which are checked next.
                let status = match self.environment.commits.commit_ts(TxnId(intent.txn)) {
                    Some(commit_ts) => Some(committed(commit_ts)),
                    None => self.status_of_standing(&key, &intent).await?,
                };
                let Some(status) = status else { continue };
                let unchanged = match status.state() {
                    txn_status::State::Committed => status.commit_ts <= snapshot.0,
                    txn_status::State::Aborted => true,
                    txn_status::State::Pending => false,
                };
                if !unchanged {
                    return Err(conflict(&key, kv::READ_CONFLICT));
                }
                harmless = (status.state() == txn_status::State::Committed).then_some(intent.txn);
            }
            rest = next;
        }
        Ok(())
    }

    /// What is still to be checked once a transaction's intents stand in every shard: nobody can change what it rests on any
    /// more without meeting them.
    pub(crate) async fn validate(&self, header: &kv::Header, validate: &kv::Validate) -> Result<(), Failure> {
        let at = self.check(header, validate.locked.iter().map(|locked| &locked.key))?;
        for span in &validate.spans {
            self.check_span(header, span)?;
        }
        let txn = TxnId(header.txn);
        if let Some(table) =
            validate.locked_tables.iter().find(|table| !self.shared.locks.holds(txn, table, TableMode::Frozen))
        {
            return Err(conflict(table, "write"));
        }
        self.check_locks(txn, validate.locked.iter().map(Checked::from), &mut Repairs::default()).await?;
        if !validate.spans.is_empty() {
            self.shared.latches.raise_timestamp_cache(Timestamp(validate.commit_ts));
            let since = Timestamp(validate.snapshot_ts);
            if validate.locked_tables.is_empty() {
                self.check_spans(txn, &validate.spans, since).await?;
            } else {
                self.check_table(txn, &validate.spans, since).await?;
            }
        }
        self.check_still(at)
    }
}

pub(crate) fn conflict(key: &Bytes, reason: &str) -> Failure {
    Failure::Conflict(kv::Conflict { key: key.clone(), reason: reason.to_owned() })
}
