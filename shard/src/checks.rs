//! What a transaction's writes rest on must still hold when it commits: its locks, and for SERIALIZABLE what it has read.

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

/// A key whose lock is checked.
pub(crate) struct Checked<'a> {
    key: &'a Bytes,
    /// Commit timestamp of the version that the transaction saw when it was granted the lock.
    version: u64,
    /// The tenure in which it was granted.
    tenure: u64,
    mode: LockMode,
}

impl Checked<'_> {
    /// The weakest lock that protects it.
    fn least(&self) -> LockMode {
        if self.mode.writes() { LockMode::NoKeyUpdate } else { LockMode::KeyShare }
    }
}

impl<'a> From<&'a kv::Write> for Checked<'a> {
    fn from(write: &'a kv::Write) -> Self {
        Self { key: &write.key, version: write.locked_version, tenure: write.tenure, mode: LockMode::Update }
    }
}

impl<'a> From<&'a kv::LockedKey> for Checked<'a> {
    fn from(locked: &'a kv::LockedKey) -> Self {
        Self { key: &locked.key, version: locked.locked_version, tenure: locked.tenure, mode: LockMode::Share }
    }
}

/// What checking the locks of a request has left for its command.
#[derive(Default)]
pub(crate) struct Repairs {
    /// Keys locked only now; the coordinator does not know that there is something to release.
    pub(crate) relocked: Vec<Bytes>,
    /// Of committed intents on written keys.
    pub(crate) resolutions: Vec<kv::ResolveCommand>,
}

impl Repairs {
    fn resolve(&mut self, txn: u64, commit_ts: Timestamp, key: &Bytes) {
        match self.resolutions.iter_mut().find(|resolve| resolve.txn == txn) {
            Some(resolve) => resolve.keys.push(key.clone()),
            None => {
                let (commit_ts, keys) = (commit_ts.0, vec![key.clone()]);
                self.resolutions.push(kv::ResolveCommand { txn, commit: true, commit_ts, keys, ..Default::default() });
            }
        }
    }
}

impl Replica {
    /// Every write must still be protected by its lock, and whatever else was locked still be as it was. A lock that may
    /// have been lost, even if it has been taken again since, is made up for by the version that the transaction saw when it
    /// was granted first. Nobody else may hold it by now, or get it before the writes can be read: it is taken again.
    pub(crate) async fn check_locks<'k>(
        &self,
        at: At,
        header: &kv::Header,
        keys: impl Iterator<Item = Checked<'k>>,
        repairs: &mut Repairs,
    ) -> Result<(), Failure> {
        let txn = TxnId(header.txn);
        let tenure = at.tenure(self.shared.shard, self.shared.locks.seizures());
        // The table of the last key, which nobody keeps others from.
        let mut open = None;
        for checked in keys {
            let is_unbroken = || self.shared.locks.unbroken_tenures(txn, tenure).contains(&checked.tenure);
            let is_locked = checked.tenure != 0
                && self.shared.locks.holds(txn, checked.key, checked.least())
                && (checked.tenure == tenure || is_unbroken());
            // Another writer's intent may stand beside a shared lock. Where this transaction writes, it must be gone.
            if is_locked && !checked.mode.writes() {
                continue;
            }
            // Making up for a lost lock reads the key's versions, so there the intent must be resolved at once.
            let may_carry = checked.mode.writes() && (is_locked || checked.version == LOCKED_ELSEWHERE);
            let is_own = match self.intent(checked.key)? {
                Some(intent) if intent.txn != txn.0 => {
                    self.clear(checked.key, &intent, may_carry.then_some(&mut *repairs)).await?;
                    false
                }
                own => own.is_some(),
            };
            if is_own || is_locked {
                continue;
            }
            // Entries of a new index: the builder has frozen the table, and others may have frozen it too.
            let has_frozen = || self.shared.locks.holds(txn, table_part(checked.key), TableMode::Frozen);
            let table = Some((table_part(checked.key), checked.mode));
            if checked.version == LOCKED_ELSEWHERE && (open == table || has_frozen()) {
                continue;
            }
            // An exclusive table lock waits for every writer whose lock is known: this one's is not.
            if open != table && self.shared.locks.is_table_locked_against(txn, checked.key, checked.least()) {
                return Err(conflict(checked.key, "write"));
            }
            open = table;
            // Its row's shard checks the row's lock, and others may have locked this key to look whether it is free.
            if checked.version != LOCKED_ELSEWHERE {
                let id = proto::table_id(checked.key);
                self.check_guards(header.guards.iter().filter(|guard| guard.only_locks && Some(guard.table) == id))?;
                self.make_up_for_lock(txn, &checked, &mut repairs.relocked).await?;
            }
        }
        Ok(())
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
        self.environment.await_decision(intent).await?;
        match repairs.filter(|_| self.environment.oracle.cluster_version() >= ClusterVersion::STAGED_LOCKS) {
            Some(repairs) => repairs.resolve(intent.txn, commit_ts, key),
            None => self.resolve_keys(owner, &committed(commit_ts), vec![key.clone()]).await?,
        }
        Ok(())
    }

    #[boxed::future]
    async fn make_up_for_lock(&self, txn: TxnId, lost: &Checked<'_>, relocked: &mut Vec<Bytes>) -> Result<(), Failure> {
        let key = lost.key;
        // Of another attempt that is under way, or of this tenure: not this commit's to release.
        let was_held = self.shared.locks.holds(txn, key, LockMode::KeyShare);
        let at_once = Wait::new(WaitPolicy::Nowait, 0);
        // One that has survived a split, merge or handover is not made stronger: others may share the row.
        let has_survived = self.shared.locks.holds(txn, key, lost.least());
        if !has_survived && self.shared.locks.lock(txn, key, lost.mode.into(), at_once).await.is_err() {
            return Err(conflict(key, "write"));
        }
        if !was_held {
            relocked.push(key.clone());
        }
        if self.intent(key)?.is_some() {
            return Err(conflict(key, "intent"));
        }
        let newest = mvcc::newest(self.engine(), key).map_err(|error| read_failure(&error))?;
        // Without any version left, the one that was seen was deleted, and all of it collected since.
        let is_same = newest.map_or(lost.version == 0, |newest| newest.commit_ts.0 <= lost.version);
        if is_same { Ok(()) } else { Err(conflict(key, "write")) }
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
        // Those that are taken again go with the transaction's others.
        self.check_locks(at, header, validate.locked.iter().map(Checked::from), &mut Repairs::default()).await?;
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
