//! Transactions that are prepared and wait for their end, whoever lives meanwhile: PREPARE TRANSACTION.
//!
//! # Order
//! 1. Every write becomes an intent, what was read is validated, and the locks are stored with their shards.
//! 2. The caller writes down how to find the transaction again.
//! 3. The record says that it never expires: only now is the transaction prepared. Whatever fails before, the transaction is
//!    aborted, and what was written down names one that has [ended](Standing::Ended).
//!
//! A commit later is one decision at the record, as that of any large transaction. What a SERIALIZABLE one has read is
//! validated when it is prepared: who changes that afterwards comes after it, though he may commit before.

use bytes::Bytes;
use proto::{
    Timestamp, TxnId,
    kv::{self, PreparedTxn, request, response, txn_status},
};

use crate::{
    Client, Error, Result, Txn,
    client::unexpected,
    in_flight::InFlight,
    locks::proof::Claims,
    one_phase::unknown_outcome,
    resolver::resolve_spans,
    two_phase::{TwoPhase, record_abort},
};

/// The expiry of a record that waits for whoever ends its transaction.
const NEVER_MS: u64 = u64::MAX;
/// Timestamps tried for a commit that readers keep passing by.
const DECIDE_ATTEMPTS_MAX: u32 = 64;

/// How such a transaction stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It is about to be prepared, or to fail.
    Beginning,
    /// It waits for its end.
    Prepared,
    /// It is committed or rolled back, or was never prepared.
    Ended,
}

/// A transaction that can be prepared as soon as it is written down how to find it.
pub struct Preparation {
    task: TwoPhase,
    prepared: PreparedTxn,
}

impl Txn {
    /// Makes sure that the transaction can commit whatever happens, but for its coordinator's death. `place` is a key that
    /// nobody else uses, for a transaction that has written nothing.
    #[boxed::future]
    pub async fn prepare(mut self, place: Bytes) -> Result<Preparation> {
        self.finished = true;
        if let Err(error) = self.write_everything(place).await {
            self.undo().await;
            return Err(error);
        }
        let samples: Vec<Bytes> = self.flushed.iter().flat_map(|flushed| flushed.samples.values().cloned()).collect();
        let changes = self.take_changes();
        let task = self.hand_over(changes)?;
        let written = samples.into_iter().map(|key| kv::LockedKey { key, ..kv::LockedKey::default() });
        let mut locks: Vec<kv::LockedKey> = task.locked.iter().cloned().chain(written).collect();
        locks.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        let spans = task.intent_spans().into_iter().chain(Claims { locks: &locks, ..task.claims() }.spans()).collect();
        let prepared = PreparedTxn { txn: task.id.0, primary: task.primary.clone(), spans };
        let preparation = Preparation { task, prepared };
        match preparation.secure(locks).await {
            Ok(()) => Ok(preparation),
            Err(error) => {
                preparation.give_up().await;
                Err(error)
            }
        }
    }

    async fn write_everything(&mut self, place: Bytes) -> Result<()> {
        InFlight::settle_whole(self).await?;
        self.buffer.release_all();
        crate::journal::reserve_if_long(self).await?;
        if !self.has_writes() {
            self.delete_guarded(place);
        }
        self.flush_buffer().await?;
        self.detach_objects().await
    }
}

impl Preparation {
    /// How to find the transaction again.
    pub fn prepared(&self) -> &PreparedTxn {
        &self.prepared
    }

    /// Validates what was read, and has locks outlive their leaders.
    async fn secure(&self, locks: Vec<kv::LockedKey>) -> Result<()> {
        let task = &self.task;
        task.validate(task.client.timestamp().await?).await?;
        Claims { locks: &locks, ..task.claims() }.store(&task.primary, &task.guards).await
    }

    /// Has the transaction wait for its end.
    #[boxed::future]
    pub async fn finish(self) -> Result<()> {
        let client = &self.task.client;
        let beat = kv::Heartbeat { primary: self.task.primary.clone(), expires_ms: NEVER_MS };
        let told = client.send_to_key(&self.task.primary, self.task.id, request::Body::Heartbeat(beat)).await;
        let standing = match told {
            Ok(_) => client.standing(&self.prepared).await,
            Err(error) => Err(error),
        };
        let failure = match standing {
            // From now on whoever asks hears that it does not run any more; what is stored keeps its locks.
            Ok(Standing::Prepared) => return Ok(()),
            Ok(Standing::Beginning | Standing::Ended) => Error::Expired,
            Err(error) => error,
        };
        if self.give_up().await { Err(failure) } else { Err(Error::CommitUnknown { reason: failure.to_string() }) }
    }

    /// Rolls the transaction back. Answers whether that is sure.
    #[boxed::future]
    pub async fn give_up(self) -> bool {
        let Self { task: TwoPhase { client, id, primary, lock_sites, .. }, prepared } = self;
        let decided = record_abort(&client, id, &primary, prepared.spans.clone()).await;
        if let Some(outcome) = decided {
            resolve_spans(&client, id, outcome, prepared.spans, &primary).await;
            lock_sites.release().await;
        }
        decided == Some(None)
    }
}

impl Client {
    /// How a transaction stands that was to be prepared.
    #[boxed::future]
    pub async fn standing(&self, prepared: &PreparedTxn) -> Result<Standing> {
        let (txn, primary) = (prepared.txn, prepared.primary.clone());
        let status = self.ask_primary(&kv::QueryTxn { txn, primary, push: true, ..kv::QueryTxn::default() }).await?;
        Ok(match status.state() {
            txn_status::State::Pending if status.expires_ms == NEVER_MS => Standing::Prepared,
            txn_status::State::Pending => Standing::Beginning,
            txn_status::State::Committed | txn_status::State::Aborted => Standing::Ended,
        })
    }

    /// COMMIT PREPARED. Nobody else may end the transaction meanwhile.
    ///
    /// With `held`, it commits only at a timestamp that was drawn while that transaction had locked that key. Otherwise it stays
    /// prepared, and this fails with [`Error::LockLost`].
    #[boxed::future]
    pub async fn commit_prepared(&self, prepared: &PreparedTxn, held: Option<(TxnId, &Bytes)>) -> Result<()> {
        let commit_ts = self.decide_prepared(prepared, held).await?;
        self.resolve_prepared(prepared, Some(commit_ts)).await;
        Ok(())
    }

    /// ROLLBACK PREPARED. Nobody else may end the transaction meanwhile.
    #[boxed::future]
    pub async fn roll_back_prepared(&self, prepared: &PreparedTxn) -> Result<()> {
        let unknown = || Error::CommitUnknown { reason: "no answer to the decision to roll back".to_owned() };
        let outcome = record_abort(self, TxnId(prepared.txn), &prepared.primary, prepared.spans.clone()).await;
        self.resolve_prepared(prepared, outcome.ok_or_else(unknown)?).await;
        Ok(())
    }

    async fn resolve_prepared(&self, prepared: &PreparedTxn, outcome: Option<Timestamp>) {
        let (id, primary, spans) = (TxnId(prepared.txn), &prepared.primary, &prepared.spans);
        let (client, primary, spans) = (self.clone(), primary.clone(), spans.clone());
        // To its end, also if whoever waits for it goes away.
        let resolving = tokio::spawn(async move { resolve_spans(&client, id, outcome, spans, &primary).await });
        if let Err(error) = resolving.await {
            tracing::warn!(txn = %id, %error, "a prepared transaction is left for whoever meets it");
        }
    }

    async fn decide_prepared(&self, prepared: &PreparedTxn, held: Option<(TxnId, &Bytes)>) -> Result<Timestamp> {
        for _ in 0..DECIDE_ATTEMPTS_MAX {
            let decide = kv::Decide {
                primary: prepared.primary.clone(),
                commit: true,
                commit_ts: self.timestamp().await?.0,
                intent_spans: prepared.spans.clone(),
                ..kv::Decide::default()
            };
            if let Some((holder, key)) = held
                && !self.holds(holder, std::slice::from_ref(key), kv::LockMode::Update).await?
            {
                return Err(Error::LockLost);
            }
            let deciding =
                self.send_to_key(&prepared.primary, TxnId(prepared.txn), request::Body::Decide(decide)).await;
            let response::Body::TxnStatus(status) = deciding.map_err(unknown_outcome)? else {
                return Err(unexpected("Decide"));
            };
            match status.state() {
                txn_status::State::Committed => return Ok(Timestamp(status.commit_ts)),
                txn_status::State::Aborted => {
                    let reason = "the prepared transaction's record is gone".to_owned();
                    return Err(Error::CommitUnknown { reason });
                }
                // Readers passed by above this timestamp.
                txn_status::State::Pending => {}
            }
        }
        Err(Error::Unavailable { reason: "readers moved the commit timestamp again and again".to_owned() })
    }
}
