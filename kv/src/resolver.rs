//! Resolving the intents of a decided transaction, and forgetting its record.

use bytes::Bytes;
use futures::future::join_all;
use proto::{
    Timestamp, TxnId,
    kv::{self, request, txn_status},
};

use crate::{Client, Route, client::Routed};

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
        let mut by_shard: Vec<(Route, Vec<kv::Span>)> = Vec::new();
        for (route, part) in spans.iter().flat_map(|span| self.client.ranges().routes(span)) {
            match by_shard.iter_mut().find(|(known, _)| *known == route) {
                Some((_, parts)) => parts.push(part),
                None => by_shard.push((route, vec![part])),
            }
        }
        let (last, others): (Vec<_>, Vec<_>) =
            by_shard.into_iter().partition(|(route, _)| route.contains(self.primary));
        let others = others.into_iter().map(|(route, parts)| self.resolve_at(route, parts, false));
        let mut complete = join_all(others).await.into_iter().all(|complete| complete);
        for (route, parts) in last {
            complete &= self.resolve_at(route, parts, complete).await;
        }
        complete
    }

    async fn resolve_at(&self, route: Route, parts: Vec<kv::Span>, forget_record: bool) -> bool {
        let is_point = |span: &kv::Span| span.end == proto::after_prefix(&span.start);
        let (points, spans): (Vec<_>, Vec<_>) = parts.into_iter().partition(is_point);
        let resolve = kv::Resolve {
            commit: self.outcome.is_some(),
            commit_ts: self.outcome.unwrap_or_default().0,
            keys: points.into_iter().map(|span| span.start).collect(),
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
