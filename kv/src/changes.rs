//! Finding the keys that were written between two snapshots.

use bytes::Bytes;
use proto::{
    Timestamp, TxnId,
    kv::{self, request, response},
};

use crate::{
    Attempts, Client, Result,
    client::{Routed, unexpected},
    scan::rest_of,
};

impl Client {
    /// The first keys of a span that were written or deleted after `since` and up to `until`, and what is left of the span. The
    /// caller keeps `since` pinned.
    #[boxed::future]
    pub async fn changes(
        &self,
        span: &kv::Span,
        since: Timestamp,
        until: Timestamp,
    ) -> Result<(Vec<Bytes>, Option<kv::Span>)> {
        let mut attempts = Attempts::default();
        loop {
            self.check_snapshot(since.0)?;
            let route = self.ranges().route(&span.start).clone();
            let Some(part) = route.clip(span) else { return Ok((Vec::new(), None)) };
            let find = kv::FindChanges { span: Some(part.clone()), since_ts: since.0, read_ts: until.0 };
            match self.send(&route, TxnId::default(), request::Body::FindChanges(find)).await? {
                Routed::Done(response::Body::Changes(found)) => {
                    return Ok((found.keys, rest_of(span, &part, found.rest, false)));
                }
                Routed::Done(_) => return Err(unexpected("FindChanges")),
                Routed::Stale(stale) => self.reroute(&mut attempts, stale).await?,
            }
        }
    }
}
