//! Resolving the intents of a decided transaction, and forgetting its record.

use bytes::Bytes;
use futures::future::join_all;
use proto::{
    Timestamp, TxnId,
    kv::{self, request, txn_status},
};

use crate::{Client, RangeMap, Route, client::Routed};

/// Splits that resolving follows.
const SPLITS_MAX: usize = 256;

/// How soon what follows the outcome of a transaction has to be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// Its locks last until it is resolved.
    Locked,
    /// Its locks are released, so resolutions may wait for other log entries.
    Released,
    /// The decision [may wait](crate::decision_deferral) too, and so may the messages of the resolutions.
    Deferred,
}

pub(crate) struct Resolver<'r> {
    pub(crate) client: &'r Client,
    pub(crate) id: TxnId,
    /// When it was committed, if it was.
    pub(crate) outcome: Option<Timestamp>,
    pub(crate) primary: &'r Bytes,
    pub(crate) urgency: Urgency,
}

impl Client {
    /// Does what is left to do for a decided transaction: resolves its intents and forgets its record.
    #[boxed::future]
    pub async fn finish_txn(&self, txn: TxnId, primary: &Bytes, status: kv::TxnStatus) {
        let committed = status.state() == txn_status::State::Committed;
        let outcome = committed.then_some(Timestamp(status.commit_ts));
        resolve_spans(self, txn, outcome, status.intent_spans, primary).await;
    }
}

/// [Resolves](Resolver::resolve) at once.
pub(crate) async fn resolve_spans(
    client: &Client,
    id: TxnId,
    outcome: Option<Timestamp>,
    spans: Vec<kv::Span>,
    primary: &Bytes,
) {
    Resolver { client, id, outcome, primary, urgency: Urgency::Locked }.resolve(&spans).await;
}

impl Resolver<'_> {
    /// Resolves the intents in `spans`, those in the primary's shard last. A shard that cannot be reached keeps its intents until a
    /// request hits them, and the record stays for those.
    pub(crate) async fn resolve(&self, spans: &[kv::Span]) {
        // Resolving a load fills its shard, which is split meanwhile. The sweep would take far longer for the rest.
        for _ in 0..SPLITS_MAX {
            let before = self.client.ranges().clone();
            if self.resolve_once(spans).await || self.client.refresh_ranges().await.is_err() {
                return;
            }
            let now = self.client.ranges();
            if spans.iter().all(|span| now.routes(span).len() <= before.routes(span).len()) {
                return;
            }
        }
    }

    /// Answers whether every shard has resolved its part.
    async fn resolve_once(&self, spans: &[kv::Span]) -> bool {
        let (last, others): (Vec<_>, Vec<_>) =
            parts(&self.client.ranges(), spans).into_iter().partition(|part| part.route.contains(self.primary));
        let others = others.into_iter().map(|part| self.resolve_at(part, false));
        let mut complete = join_all(others).await.into_iter().all(|complete| complete);
        for part in last {
            complete &= self.resolve_at(part, complete).await;
        }
        complete
    }

    async fn resolve_at(&self, Part { route, keys, spans }: Part, forget_record: bool) -> bool {
        let resolve = kv::Resolve {
            commit: self.outcome.is_some(),
            commit_ts: self.outcome.unwrap_or_default().0,
            keys,
            spans,
            forget_record,
            primary: if forget_record { self.primary.clone() } else { Bytes::new() },
            may_wait: self.urgency != Urgency::Locked,
            is_deferred: self.urgency == Urgency::Deferred,
        };
        match self.client.send(&route, self.id, request::Body::Resolve(resolve)).await {
            Ok(Routed::Done(_)) => true,
            Ok(Routed::Stale(stale)) => {
                tracing::debug!(txn = %self.id, reason = stale.reason, "intents are left for whoever meets them");
                false
            }
            Err(error) => {
                tracing::debug!(txn = %self.id, %error, "intents are left for whoever meets them");
                false
            }
        }
    }
}

/// What one shard has to resolve.
struct Part {
    route: Route,
    keys: Vec<Bytes>,
    spans: Vec<kv::Span>,
}

/// Cuts a transaction's spans at the borders of shards.
///
/// Each of them begins with a key, and no key is a prefix of another, so one that covers just that prefix holds one key. That is not
/// so for its pieces: a border may be any prefix, and a shard may hold all of it, such as a whole table.
fn parts(map: &RangeMap, spans: &[kv::Span]) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    for span in spans {
        let is_one_key = span.end == proto::after_prefix(&span.start);
        for (route, piece) in map.routes(span) {
            let is_key = is_one_key && piece.start == span.start;
            let at = parts.iter().position(|part| part.route.shard == route.shard).unwrap_or_else(|| {
                parts.push(Part { route, keys: Vec::new(), spans: Vec::new() });
                parts.len() - 1
            });
            if is_key { parts[at].keys.push(piece.start) } else { parts[at].spans.push(piece) }
        }
    }
    parts
}
