//! What readers make of the intents that they meet.
//!
//! # Invariants
//! * Intents are looked at before versions are: one that is resolved between the two is found among the versions.
//! * What was found out about a transaction by one of its intents counts for the others only if it says something about the
//!   transaction: that an intent is gone does not.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use prost::Message;
use proto::{
    Timestamp, TxnId,
    kv::{self, txn_status},
};
use storage::Cf;
use tokio::time::{Instant, timeout};

use crate::{
    node::PENDING_RECHECK,
    read::inner_span,
    replica::{Failure, Replica, read_failure},
};

/// Intents that one look at a span takes up.
const INTENTS_MAX: usize = 4096;
/// Intents that one look at a span passes over.
const INTENTS_SEEN_MAX: usize = 1 << 16;

/// A key and its intent.
type FoundIntent = (Bytes, kv::Intent);

/// Values that stand above the versions of their keys, in key order; `None` for deleted ones.
pub(crate) type Overlay = Vec<(Bytes, Timestamp, Option<Bytes>)>;

/// What a reader must see of intents besides the versions.
pub(crate) enum Standing {
    /// These values.
    Values(Overlay),
    /// More than memory should hold: whatever stands of these transactions, prepared at or before the timestamps.
    Transactions(HashMap<u64, Timestamp>),
}

/// What a foreign intent means for a reader.
#[derive(Clone, Copy)]
pub(crate) enum Met {
    /// Nothing, as every other one of its transaction: not committed, or above the snapshot.
    Ignore,
    /// Nothing: resolved meanwhile and found among the versions, or left by a late copy of a prepare.
    Stale,
    /// Its value is the newest the snapshot sees.
    Visible(Timestamp),
}

/// The transactions that a reader at one timestamp has met.
pub(crate) struct Acquaintances {
    ts: Timestamp,
    met: HashMap<u64, Met>,
}

impl Acquaintances {
    pub(crate) fn new(ts: Timestamp) -> Self {
        Self { ts, met: HashMap::new() }
    }

    /// False for an intent that is known to mean nothing.
    pub(crate) fn matters(&self, intent: &kv::Intent) -> bool {
        intent.prepare_ts <= self.ts.0 && !matches!(self.met.get(&intent.txn), Some(Met::Ignore))
    }

    /// Whether an intent may matter and nothing is known of its transaction.
    fn is_new(&self, intent: &kv::Intent) -> bool {
        intent.prepare_ts <= self.ts.0 && !self.met.contains_key(&intent.txn)
    }

    /// Transactions whose intents are to be seen, and when they were committed.
    fn visible(self) -> impl Iterator<Item = (u64, Timestamp)> {
        self.met.into_iter().filter_map(|(txn, met)| match met {
            Met::Visible(commit_ts) => Some((txn, commit_ts)),
            Met::Ignore | Met::Stale => None,
        })
    }

    /// What an intent means, and when it was committed if it is visible.
    pub(crate) async fn meet(&mut self, replica: &Replica, key: &[u8], intent: &kv::Intent) -> Result<Met, Failure> {
        match self.met.get(&intent.txn) {
            Some(Met::Visible(commit_ts)) if commit_ts.0 < intent.prepare_ts => return Ok(Met::Stale),
            Some(met) => return Ok(*met),
            None => {}
        }
        let met = replica.meet(key, intent, self.ts).await?;
        if !matches!(met, Met::Stale) {
            self.met.insert(intent.txn, met);
        }
        Ok(met)
    }
}

impl Replica {
    /// The intent that stands on a key.
    pub(crate) fn intent(&self, key: &[u8]) -> Result<Option<kv::Intent>, Failure> {
        if !self.shared.intents.may_have(key) {
            return Ok(None);
        }
        let stored = self.engine().get(Cf::Intents, key).map_err(|error| read_failure(&error))?;
        stored.map(|bytes| decode_intent(&bytes)).transpose()
    }

    /// What a reader at `ts` makes of another transaction's intent; it reads the versions afterwards. It waits a moment for
    /// a commit that seems under way, then passes by, whatever the transaction does later. A reader of the latest state
    /// comes before every transaction that is not decided.
    ///
    /// One that is staged may be committed without its record saying so. Its coordinator is about to write that; who has
    /// waited long enough looks at all its intents (`kv::Client::query_txn`).
    ///
    /// A transaction's record goes once all its intents are resolved, so an answer other than "committed" counts only
    /// while the intent still stands.
    pub(crate) async fn meet(&self, key: &[u8], intent: &kv::Intent, ts: Timestamp) -> Result<Met, Failure> {
        if intent.prepare_ts > ts.0 {
            return Ok(Met::Stale);
        }
        let met = Instant::now();
        loop {
            let changed = self.shared.latches.changed();
            let status = match self.environment.commits.commit_ts(TxnId(intent.txn)) {
                Some(commit_ts) => committed(commit_ts),
                None => self.environment.query(intent, met, Some(ts)).await?,
            };
            match status.state() {
                // A late copy of a prepare has left it after the transaction's own was resolved.
                txn_status::State::Committed if status.commit_ts < intent.prepare_ts => return Ok(Met::Stale),
                txn_status::State::Committed if status.commit_ts <= ts.0 => {
                    return Ok(Met::Visible(Timestamp(status.commit_ts)));
                }
                txn_status::State::Committed | txn_status::State::Aborted => return Ok(Met::Ignore),
                txn_status::State::Pending if !status.staged && (ts == Timestamp::MAX || status.floor_ts >= ts.0) => {
                    return Ok(Met::Ignore);
                }
                txn_status::State::Pending => {
                    if !self.still_stands(key, intent)? {
                        return Ok(Met::Stale);
                    }
                    // Woken or not, the primary knows best.
                    let _woken = timeout(PENDING_RECHECK, changed).await;
                }
            }
        }
    }

    /// Status of an intent's transaction, which is not left at "staged". `None` if the intent was resolved meanwhile: its record
    /// may have gone too, and a transaction without a record looks pending.
    pub(crate) async fn status_of_standing(
        &self,
        key: &[u8],
        intent: &kv::Intent,
    ) -> Result<Option<kv::TxnStatus>, Failure> {
        let status = self.environment.query_to_end(intent).await?;
        let counts = status.state() != txn_status::State::Pending || self.still_stands(key, intent)?;
        Ok(counts.then_some(status))
    }

    pub(crate) fn still_stands(&self, key: &[u8], intent: &kv::Intent) -> Result<bool, Failure> {
        Ok(self.intent(key)?.is_some_and(|present| present.txn == intent.txn))
    }

    /// Makes sure that everything a reader at `ts` must see of a span is applied.
    pub(crate) async fn await_writers(&self, span: &kv::Span, ts: Timestamp) -> Result<(), Failure> {
        self.shared.latches.raise_timestamp_cache(ts);
        self.wait_for_span(span, ts).await
    }

    /// One look at the intents of a span: what a reader must see of them, its own among them, and what is left of the span.
    pub(crate) async fn look(
        &self,
        span: &kv::Span,
        txn: TxnId,
        met: &mut Acquaintances,
    ) -> Result<(Overlay, Option<kv::Span>), Failure> {
        let (intents, rest) = self.intents_in(span, |intent| intent.txn == txn.0 || met.matters(intent))?;
        let mut overlay = Vec::with_capacity(intents.len());
        for (key, intent) in intents {
            if intent.txn == txn.0 {
                overlay.push((key, Timestamp::ZERO, intent.value));
            } else if let Met::Visible(commit_ts) = met.meet(self, &key, &intent).await? {
                overlay.push((key, commit_ts, intent.value));
            }
        }
        Ok((overlay, rest))
    }

    /// Makes a span readable at `ts`: answers what a reader must see of intents there, its own among them.
    pub(crate) async fn prepare_span(&self, span: &kv::Span, ts: Timestamp, txn: TxnId) -> Result<Standing, Failure> {
        self.await_writers(span, ts).await?;
        let (mut met, mut values) = (Acquaintances::new(ts), Overlay::new());
        let mut rest = (!self.shared.intents.is_empty()).then(|| span.clone());
        while let Some(part) = rest {
            let (found, next) = self.look(&part, txn, &mut met).await?;
            values.extend(found);
            if values.len() > INTENTS_MAX {
                return self.meet_all(next, txn, met).await.map(Standing::Transactions);
            }
            rest = next;
        }
        Ok(Standing::Values(values))
    }

    /// Meets every transaction with an intent in what is left of a span. Answers those whose intents are to be seen.
    async fn meet_all(
        &self,
        mut rest: Option<kv::Span>,
        txn: TxnId,
        mut met: Acquaintances,
    ) -> Result<HashMap<u64, Timestamp>, Failure> {
        while let Some(part) = rest {
            let (intents, next) = self.intents_in(&part, |intent| intent.txn != txn.0 && met.is_new(intent))?;
            for (key, intent) in intents {
                met.meet(self, &key, &intent).await?;
            }
            rest = next;
        }
        let own = (txn != TxnId::default()).then_some((txn.0, Timestamp::MAX));
        Ok(met.visible().chain(own).collect())
    }

    /// Makes versions alone tell what is committed in a span at or below `ts`.
    pub(crate) async fn settle(&self, span: &kv::Span, ts: Timestamp) -> Result<(), Failure> {
        self.await_writers(span, ts).await?;
        let mut met = Acquaintances::new(ts);
        let mut rest = (!self.shared.intents.is_empty()).then(|| span.clone());
        while let Some(part) = rest {
            let (intents, next) = self.intents_in(&part, |intent| met.matters(intent))?;
            let mut visible: BTreeMap<u64, (kv::Intent, Timestamp, Vec<Bytes>)> = BTreeMap::new();
            for (key, intent) in intents {
                if let Met::Visible(commit_ts) = met.meet(self, &key, &intent).await? {
                    visible.entry(intent.txn).or_insert_with(|| (intent, commit_ts, Vec::new())).2.push(key);
                }
            }
            for (txn, (intent, commit_ts, keys)) in visible {
                self.environment.await_decision(&intent).await?;
                self.resolve_keys(TxnId(txn), &committed(commit_ts), keys).await?;
            }
            rest = next;
        }
        Ok(())
    }

    /// The intents in a span that matter, as many as one look takes up, and the span that is left to look at.
    pub(crate) fn intents_in(
        &self,
        span: &kv::Span,
        matters: impl Fn(&kv::Intent) -> bool,
    ) -> Result<(Vec<FoundIntent>, Option<kv::Span>), Failure> {
        let large = &self.environment.large;
        if let Some(keys) = self.shared.intents.first_in(span, INTENTS_MAX + 1) {
            if keys.iter().any(|key| large.contains(proto::table_id(key))) {
                return storage::blocking(|| self.intents_of(keys, span, matters));
            }
            return self.intents_of(keys, span, matters);
        }
        match self.shared.intents.clear_until(&span.start) {
            Some(end) if end.is_empty() || (!span.end.is_empty() && end >= span.end) => Ok((Vec::new(), None)),
            Some(start) => Ok((Vec::new(), Some(kv::Span { start, end: span.end.clone() }))),
            None if large.any() => storage::blocking(|| self.stored_intents(span, matters)),
            None => self.stored_intents(span, matters),
        }
    }

    fn intents_of(
        &self,
        mut keys: Vec<Bytes>,
        span: &kv::Span,
        matters: impl Fn(&kv::Intent) -> bool,
    ) -> Result<(Vec<FoundIntent>, Option<kv::Span>), Failure> {
        let next = if keys.len() > INTENTS_MAX { keys.pop() } else { None };
        let mut found = Vec::new();
        for key in keys {
            if let Some(intent) = self.intent(&key)?.filter(&matters) {
                found.push((key, intent));
            }
        }
        Ok((found, next.map(|start| kv::Span { start, end: span.end.clone() })))
    }

    fn stored_intents(
        &self,
        span: &kv::Span,
        matters: impl Fn(&kv::Intent) -> bool,
    ) -> Result<(Vec<FoundIntent>, Option<kv::Span>), Failure> {
        let failed = |error: storage::Error| read_failure(&error);
        let writes = self.shared.intents.writes();
        let mut cursor = self.engine().cursor(Cf::Intents, &inner_span(span)).map_err(failed)?;
        let (mut found, mut seen) = (Vec::new(), 0);
        let mut more = cursor.first().map_err(failed)?;
        let first = if more { Bytes::copy_from_slice(cursor.key()) } else { span.end.clone() };
        self.shared.intents.note_clear(kv::Span { start: span.start.clone(), end: first }, writes);
        while more {
            if found.len() >= INTENTS_MAX || seen >= INTENTS_SEEN_MAX {
                let start = Bytes::copy_from_slice(cursor.key());
                return Ok((found, Some(kv::Span { start, end: span.end.clone() })));
            }
            seen += 1;
            let intent = decode_intent(cursor.value())?;
            if matters(&intent) {
                found.push((Bytes::copy_from_slice(cursor.key()), intent));
            }
            more = cursor.next().map_err(failed)?;
        }
        Ok((found, None))
    }
}

pub(crate) fn committed(commit_ts: Timestamp) -> kv::TxnStatus {
    kv::TxnStatus { state: txn_status::State::Committed.into(), commit_ts: commit_ts.0, ..kv::TxnStatus::default() }
}

fn decode_intent(bytes: &[u8]) -> Result<kv::Intent, Failure> {
    kv::Intent::decode(bytes).map_err(|error| {
        let message = format!("an intent is damaged: {error}");
        Failure::Refused(kv::Refused { sqlstate: "XX001".to_owned(), message })
    })
}
