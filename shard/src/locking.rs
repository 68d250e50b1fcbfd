//! Serving requests for locks.

use bytes::Bytes;
use proto::{
    LOCKED_ELSEWHERE, ObjectModes, TableMode, Timestamp, TxnId,
    kv::{self, LockMode, TableStep, WaitPolicy, txn_status},
};
use storage::{Cf, Span};
use tokio::time::{Instant, timeout};

use crate::{
    handover::Handover,
    locks::{BehindIntent, Lent, Mode, Refusal, Wait},
    mvcc,
    node::PENDING_RECHECK,
    read::{committed_version, inner_span, own_version},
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
            let row = |key: &Bytes| kv::LockedRow {
                locked: self.shared.locks.holds(txn, key, mode),
                tenure: self.shared.locks.tenure_of(txn, key).unwrap_or_default(),
                ..Default::default()
            };
            return Ok(kv::LockResult { rows: lock.keys.iter().map(row).collect(), ..Default::default() });
        }
        if mode.strength().writes() {
            self.check_writable(lock.keys.iter())?;
        }
        self.shared.latches.raise_timestamp_cache(Timestamp(lock.read_ts));
        self.shared.locks.note_request(txn, lock.sequence);
        let mut rows = Vec::with_capacity(lock.keys.len());
        let mut left = &lock.keys[..];
        let mut still = None;
        let mut grants_left = if lock.grants_max == 0 { usize::MAX } else { lock.grants_max as usize };
        while grants_left > 0 {
            let wanted = &left[..left.len().min(grants_left)];
            let tenures = self.shared.locks.grant_rows(txn, wanted, mode, |key| !self.shared.intents.may_have(key));
            let free = tenures.len();
            let found = self.newest_of_free(&left[..free]).await?;
            rows.extend(found.into_iter().zip(tenures).map(|(row, tenure)| kv::LockedRow { tenure, ..row }));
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
                Ok((newest, tenure)) => {
                    let may_be_replaced = self.shared.locks.had_key_writer(key);
                    rows.push(kv::LockedRow { locked: true, newest: Some(newest), may_be_replaced, tenure });
                    grants_left -= 1;
                }
                Err(Failure::LockNotAvailable(_)) if policy == WaitPolicy::Skip => rows.push(kv::LockedRow::default()),
                Err(failure) => return Err(failure),
            }
            left = others;
        }
        Handover::check_open(self, &lock.keys)?;
        // A split while waiting: the lock stands, but the row may belong to another shard now.
        self.check_still(at)?;
        Ok(answer(rows))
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
            kv::LockedRow { locked: true, newest: Some(newest.unwrap_or_default()), ..Default::default() }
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

    /// Locks a row; answers its newest version and the lock's tenure.
    ///
    /// Nobody waits for a running transaction's intent with the lock, since its owner may yet ask for that.
    #[boxed::future]
    async fn lock_key(
        &self,
        txn: TxnId,
        key: &Bytes,
        mode: LockMode,
        wait: Wait,
    ) -> Result<(kv::Version, u64), Failure> {
        let locks = &self.shared.locks;
        loop {
            let before = locks.mode_of(txn, key);
            locks.lock_row(txn, key, mode, wait).await.map_err(|refusal| self.lock_failure(refusal, key))?;
            // Before the version is read: a lock that is lost and granted again meanwhile must not vouch for that.
            let tenure = match locks.tenure_of(txn, key) {
                None if mode != LockMode::Probe => return Err(self.not_leader()),
                tenure => tenure.unwrap_or_default(),
            };
            let mut is_held = true;
            let give_back = || {
                if std::mem::take(&mut is_held) && mode != LockMode::Probe {
                    locks.give_back((txn, 0), std::slice::from_ref(key), before);
                }
            };
            self.wait_for_intent(txn, key, wait, give_back).await?;
            if is_held {
                let own = self.intent(key)?.filter(|intent| intent.txn == txn.0);
                let newest = if let Some(own) = own { own_version(own) } else { self.read_newest(key, txn).await? };
                return Ok((newest, tenure));
            }
        }
    }

    /// An intent of another transaction is a lock too: it outlives its leader's memory. `give_back` is called before each wait for
    /// one that is not being committed.
    async fn wait_for_intent(
        &self,
        txn: TxnId,
        key: &Bytes,
        wait: Wait,
        mut give_back: impl FnMut(),
    ) -> Result<(), Failure> {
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
            let status = self.environment.query(&intent, met, None).await?;
            if status.state() != txn_status::State::Pending {
                self.resolve_keys(owner, &status, vec![key.clone()]).await?;
                continue;
            }
            if !self.still_stands(key, &intent)? {
                continue;
            }
            if !status.staged {
                give_back();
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

    pub(crate) async fn lock_objects(
        &self,
        header: &kv::Header,
        request: kv::LockObjects,
    ) -> Result<kv::LockResult, Failure> {
        let at = self.check(header, request.locks.iter().map(|lock| &lock.key))?;
        let wait = Wait::new(request.wait(), request.timeout_ms);
        let _still = self.shared.locks.stand_beside(TxnId(request.beside), TxnId(header.txn));
        self.shared.locks.note_request(TxnId(header.txn), request.sequence);
        let mut rows = Vec::with_capacity(request.locks.len());
        for lock in &request.locks {
            let (txn, mode) = (TxnId(lock.txn), ObjectModes::from_code(lock.mode).map(Mode::Object));
            let mode = mode.ok_or_else(|| Failure::Internal("an unknown lock mode".to_owned()))?;
            if lock.txn != header.txn {
                let locked = self.shared.locks.add_transferred(txn, &lock.key, mode);
                rows.push(kv::LockedRow { locked, ..Default::default() });
                continue;
            }
            let locked = self.shared.locks.lock(txn, &lock.key, mode, wait).await;
            locked.map_err(|refusal| self.lock_failure(refusal, &lock.key))?;
            let tenure = self.shared.locks.tenure_of(txn, &lock.key).ok_or_else(|| self.not_leader())?;
            rows.push(kv::LockedRow { locked: true, tenure, ..Default::default() });
        }
        self.check_still(at).map(|()| answer(rows))
    }

    pub(crate) fn find_strong_locks(
        &self,
        header: &kv::Header,
        find: &kv::FindStrongLocks,
    ) -> Result<kv::HeldLocks, Failure> {
        let span = find.span.clone().unwrap_or_default();
        let at = self.check_span(header, &span)?;
        let locks = self.shared.locks.strong_locks(&inner_span(&span), (find.txn != 0).then_some(TxnId(find.txn)));
        self.check_still(at).map(|()| kv::HeldLocks { locks })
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
        if lock.exclusive {
            Handover::check_open(self, &[span.end])?;
        }
        self.check_still(at)
    }
}

/// Most rows have the tenure of the last one, which is named only once.
fn answer(mut rows: Vec<kv::LockedRow>) -> kv::LockResult {
    let tenure = rows.iter().rev().map(|row| row.tenure).find(|tenure| *tenure != 0).unwrap_or_default();
    rows.iter_mut().filter(|row| row.tenure == tenure).for_each(|row| row.tenure = 0);
    kv::LockResult { rows, tenure }
}

fn is_missing(row: &kv::LockedRow) -> bool {
    row.newest.as_ref().is_some_and(|newest| !newest.present)
}
