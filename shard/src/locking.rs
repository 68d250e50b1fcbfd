//! Serving requests for locks.

use bytes::Bytes;
use proto::{
    LOCKED_ELSEWHERE, ObjectModes, TableMode, Timestamp, TxnId,
    kv::{self, LockMode, TableStep, WaitPolicy, txn_status},
};
use storage::{Cf, Span};
use tokio::time::{Instant, timeout};

use crate::{
    locks::{BehindIntent, Lent, Mode, Refusal, Wait},
    mvcc,
    node::PENDING_RECHECK,
    read::{committed_version, own_version},
    replica::{Failure, Replica, read_failure},
};

impl Replica {
    fn lock_failure(&self, refusal: Refusal, key: &Bytes) -> Failure {
        let row = |reason: &str| kv::Conflict { key: key.clone(), reason: reason.to_owned() };
        match refusal {
            Refusal::Deadlock(cycle) => {
                Failure::Deadlock(kv::Deadlock { cycle: cycle.into_iter().map(|txn| txn.0).collect() })
            }
            Refusal::Timeout => Failure::LockTimeout(row("timeout")),
            Refusal::Busy => Failure::LockNotAvailable(row("locked")),
            Refusal::Lost => self.not_leader(),
        }
    }

    /// Locks rows in order, and answers their newest versions.
    pub(crate) async fn lock(&self, header: &kv::Header, lock: kv::Lock) -> Result<kv::LockResult, Failure> {
        let at = self.check(header, lock.keys.iter())?;
        let mode = LockMode::try_from(lock.mode).map_err(|_| Failure::Internal("an unknown lock mode".to_owned()))?;
        let txn = TxnId(header.txn);
        let policy =
            WaitPolicy::try_from(lock.wait).map_err(|_| Failure::Internal("an unknown wait policy".to_owned()))?;
        let wait = Wait::new(policy, lock.timeout_ms);
        if lock.only_look && policy == WaitPolicy::Skip {
            let rows = vec![kv::LockedRow::default(); self.shared.locks.count_locked(txn, &lock.keys, mode)];
            return Ok(kv::LockResult { rows, ..Default::default() });
        }
        if lock.only_look {
            let row =
                |key: &Bytes| kv::LockedRow { locked: self.shared.locks.holds(txn, key, mode), ..Default::default() };
            return Ok(kv::LockResult { rows: lock.keys.iter().map(row).collect(), ..Default::default() });
        }
        if mode.strength().writes() {
            self.check_writable(lock.keys.iter())?;
        }
        self.shared.latches.raise_timestamp_cache(Timestamp(lock.read_ts));
        let tenure = self.shared.locks.enter_tenure(txn, mode, |seizures| at.tenure(self.shared.shard, seizures));
        let mut rows = Vec::with_capacity(lock.keys.len());
        let mut left = &lock.keys[..];
        let mut still = None;
        let mut grants_left = if lock.grants_max == 0 { usize::MAX } else { lock.grants_max as usize };
        while grants_left > 0 {
            let wanted = &left[..left.len().min(grants_left)];
            let free = self.shared.locks.grant_rows(txn, wanted, mode, |key| !self.shared.intents.may_have(key));
            rows.extend(self.newest_of_free(&left[..free]).await?);
            grants_left -= free;
            let Some((key, others)) = left[free..].split_first().filter(|_| grants_left > 0) else { break };
            if lock.until_missing && rows.iter().any(is_missing) {
                break;
            }
            if policy == WaitPolicy::Block {
                self.traffic.note_lock_wait();
            }
            still = still.or_else(|| self.shared.locks.stand_beside(TxnId(lock.beside), txn));
            match self.lock_key(txn, key, mode, wait).await {
                Ok(newest) => {
                    let may_be_replaced = self.shared.locks.had_key_writer(key);
                    rows.push(kv::LockedRow { locked: true, newest: Some(newest), may_be_replaced });
                    grants_left -= 1;
                }
                Err(Failure::LockNotAvailable(_)) if policy == WaitPolicy::Skip => rows.push(kv::LockedRow::default()),
                Err(failure) => return Err(failure),
            }
            left = others;
        }
        // A split while waiting: the lock stands, but the row may belong to another shard now.
        self.check_still(at)?;
        Ok(kv::LockResult { rows, tenure, unbroken_tenures: self.shared.locks.unbroken_tenures(txn, tenure) })
    }

    /// The newest versions of keys on which no intent stood when they were locked.
    async fn newest_of_free(&self, keys: &[Bytes]) -> Result<Vec<kv::LockedRow>, Failure> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let found = mvcc::newest_of(self.engine(), keys).map_err(|error| read_failure(&error))?;
        let highest = found.iter().flatten().map(|version| version.commit_ts).max();
        self.environment.reach(highest.unwrap_or_default()).await?;
        let row = |version: Option<mvcc::Versioned>| {
            let newest = version.map(|version| committed_version(version.commit_ts, version.value));
            kv::LockedRow { locked: true, newest: Some(newest.unwrap_or_default()), may_be_replaced: false }
        };
        Ok(found.into_iter().map(row).collect())
    }

    /// Locks the keys of new rows for which nobody has asked before, but for those that another key's lock protects. They must be
    /// free: nobody else has locked or written them, and they have no value.
    pub(crate) async fn lock_free_keys(&self, txn: TxnId, writes: &[kv::Write]) -> Result<Lent, Failure> {
        let own = writes.iter().filter(|write| write.locked_version != LOCKED_ELSEWHERE);
        let keys = own.map(|write| write.key.clone()).collect();
        let lent = Lent::take(&self.shared.locks, txn, keys);
        let lent = lent.map_err(|taken| self.lock_failure(Refusal::Busy, &taken))?;
        match self.first_taken(txn, lent.keys()).await? {
            Some(taken) => Err(self.lock_failure(Refusal::Busy, taken)),
            None => Ok(lent),
        }
    }

    /// Of locked keys the first that has a value, or on which another's intent stands.
    async fn first_taken<'k>(&self, txn: TxnId, keys: &'k [Bytes]) -> Result<Option<&'k Bytes>, Failure> {
        // By this transaction, before.
        let mut deleted = Vec::new();
        for (at, key) in keys.iter().enumerate() {
            match self.intent(key)? {
                None => {}
                Some(own) if own.txn == txn.0 && own.value.is_none() => deleted.push(at),
                Some(_) => return Ok(Some(key)),
            }
        }
        // Rows that come in the order of their keys have no version among them, which one seek tells.
        if let Some((first, last)) = keys.iter().min().zip(keys.iter().max()) {
            let versions = self.engine().cursor(Cf::Data, &Span::new(&first[..], proto::after_prefix(last)));
            if !versions.and_then(|mut versions| versions.first()).map_err(|error| read_failure(&error))? {
                return Ok(None);
            }
        }
        let rows = self.newest_of_free(keys).await?;
        let is_taken = |at: &usize| !is_missing(&rows[*at]) && deleted.binary_search(at).is_err();
        Ok((0..rows.len()).find(is_taken).map(|at| &keys[at]))
    }

    #[boxed::future]
    async fn lock_key(&self, txn: TxnId, key: &Bytes, mode: LockMode, wait: Wait) -> Result<kv::Version, Failure> {
        // Its own intent keeps others out. Somebody may hold the lock and wait until the intent goes: to ask for the lock
        // would close a cycle.
        if let Some(own) = self.intent(key)?.filter(|intent| intent.txn == txn.0) {
            return Ok(own_version(own));
        }
        let locked = self.shared.locks.lock_row(txn, key, mode, wait).await;
        locked.map_err(|refusal| self.lock_failure(refusal, key))?;
        self.wait_for_intent(txn, key, wait).await?;
        self.read_newest(key, txn).await
    }

    /// An intent of another transaction is a lock too: it outlives its leader's memory.
    async fn wait_for_intent(&self, txn: TxnId, key: &Bytes, wait: Wait) -> Result<(), Failure> {
        let met = Instant::now();
        let deadline = wait.timeout.map(|limit| met + limit);
        let mut behind: Option<(TxnId, BehindIntent<'_>)> = None;
        loop {
            let changed = self.shared.latches.changed();
            let Some(intent) = self.intent(key)?.filter(|intent| intent.txn != txn.0) else { return Ok(()) };
            let owner = TxnId(intent.txn);
            // It is read like a version, and resolved with this transaction's write at the latest.
            if self.environment.commits.commit_ts(owner).is_some() {
                return Ok(());
            }
            let status = self.environment.query(&intent, met, Timestamp::ZERO).await?;
            if status.state() != txn_status::State::Pending {
                self.resolve_keys(owner, &status, vec![key.clone()]).await?;
                continue;
            }
            if !self.still_stands(key, &intent)? {
                continue;
            }
            // One that is staged may be committed, and its client know it.
            if wait.policy != WaitPolicy::Block && !status.staged {
                return Err(self.lock_failure(Refusal::Busy, key));
            }
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Err(self.lock_failure(Refusal::Timeout, key));
            }
            // That wait is short and closes no cycle, and other requests of the transaction may be waiting beside it.
            if wait.policy != WaitPolicy::Block {
                let _woken = timeout(PENDING_RECHECK, changed).await;
                continue;
            }
            let waiting = match behind.take().filter(|(before, _)| *before == owner) {
                Some((_, waiting)) => waiting,
                None => {
                    let waiting = self.shared.locks.behind(txn, owner);
                    waiting.map_err(|refusal| self.lock_failure(refusal, key))?
                }
            };
            let (_, waiting) = behind.insert((owner, waiting));
            tokio::select! {
                biased;
                refusal = waiting.doomed() => return Err(self.lock_failure(refusal, key)),
                // Woken or not, the primary knows best.
                _woken = timeout(PENDING_RECHECK, changed) => {}
            }
        }
    }

    pub(crate) async fn lock_objects(&self, header: &kv::Header, request: kv::LockObjects) -> Result<(), Failure> {
        let at = self.check(header, request.locks.iter().map(|lock| &lock.key))?;
        let wait = Wait::new(request.wait(), request.timeout_ms);
        let _still = self.shared.locks.stand_beside(TxnId(request.beside), TxnId(header.txn));
        for lock in &request.locks {
            let modes = ObjectModes::from_code(lock.mode);
            let modes = modes.ok_or_else(|| Failure::Internal("an unknown lock mode".to_owned()))?;
            match self.shared.locks.lock(TxnId(lock.txn), &lock.key, Mode::Object(modes), wait).await {
                Err(Refusal::Busy) if wait.policy == WaitPolicy::Skip => {}
                locked => locked.map_err(|refusal| self.lock_failure(refusal, &lock.key))?,
            }
        }
        self.check_still(at)
    }

    pub(crate) async fn lock_table(&self, header: &kv::Header, lock: kv::LockTable) -> Result<(), Failure> {
        let step = lock.step();
        let span = lock.span.unwrap_or_default();
        let at = self.check_span(header, &span)?;
        let policy =
            WaitPolicy::try_from(lock.wait).map_err(|_| Failure::Internal("an unknown wait policy".to_owned()))?;
        let table = proto::table_prefix(&span.start);
        let mode = Mode::Table(if lock.exclusive { step.into() } else { TableMode::Writing });
        let wait = Wait::new(policy, lock.timeout_ms);
        let _still = self.shared.locks.stand_beside(TxnId(lock.beside), TxnId(header.txn));
        let locked = self.shared.locks.lock(TxnId(header.txn), &table, mode, wait).await;
        locked.map_err(|refusal| self.lock_failure(refusal, &table))?;
        if lock.exclusive && step == TableStep::Empty {
            self.shared.locks.reopen(TxnId(header.txn), &table);
        }
        self.check_still(at)
    }
}

fn is_missing(row: &kv::LockedRow) -> bool {
    row.newest.as_ref().is_some_and(|newest| !newest.present)
}
