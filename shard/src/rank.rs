//! Serving Rank: the best entries in some lists of a vector index, as a scan of them would see them.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use proto::{Timestamp, TxnId, kv};
use vectors::{Probe, Scorer, Shortlist};

use crate::{
    mvcc::Direction,
    range_cache::{Entries, RUN_ENTRIES_MAX},
    read::{Rows, inner_span},
    replica::{Failure, Replica, read_failure},
};

/// Bytes of cached codes after which other tasks get a turn: about half a millisecond.
const YIELD_BYTES: usize = 4 << 20;

impl Replica {
    pub(crate) async fn rank(&self, header: &kv::Header, request: kv::Rank) -> Result<kv::Ranked, Failure> {
        let spans: Vec<kv::Span> = request.lists.iter().map(|list| list.span.clone().unwrap_or_default()).collect();
        let is_bounded = request.wanted <= kv::Rank::WANTED_MAX && spans.iter().all(|span| span.start < span.end);
        let scorer = Scorer::from_bytes(&request.scorer).filter(|_| is_bounded).ok_or_else(malformed)?;
        let at = self.check_span(header, &crate::scan_spans::hull(&spans).ok_or_else(malformed)?)?;
        if header.sender != 0 {
            // The link gives what is not done at its first poll a task of its own.
            tokio::task::yield_now().await;
        }
        let code = request.code_offset as usize..request.code_offset as usize + scorer.code_bytes();
        let (mut shortlist, mut scored, mut unyielded) = (Shortlist::new(request.wanted as usize), 0, 0);
        for (mut rest, list) in spans.into_iter().zip(&request.lists) {
            while rest.start < rest.end {
                let (entries, end) =
                    self.first_entries(&rest, Timestamp(request.read_ts), TxnId(header.txn), code.clone()).await?;
                let estimates = scorer.score(Probe { bias: list.bias, radius: list.radius }, &entries.codes);
                (0..entries.count())
                    .zip(estimates)
                    .for_each(|(at, estimate)| shortlist.offer(estimate, || entries.row_key(at)));
                (rest.start, scored, unyielded) =
                    (end, scored + entries.count() as u64, unyielded + entries.codes.len());
                if unyielded >= YIELD_BYTES {
                    unyielded = 0;
                    tokio::task::yield_now().await;
                }
            }
        }
        self.check_still(at)?;
        let best = shortlist.finish().into_iter();
        let entries =
            best.map(|(estimate, row_key)| kv::RankedEntry { row_key, score: estimate.score, error: estimate.error });
        Ok(kv::Ranked { entries: entries.collect(), scored })
    }

    /// The first entries of a bounded span, and the key up to which they are all.
    async fn first_entries(
        &self,
        span: &kv::Span,
        ts: Timestamp,
        txn: TxnId,
        code: Range<usize>,
    ) -> Result<(Arc<Entries>, Bytes), Failure> {
        let cache = &self.shared.range_cache;
        let piece = cache.first_piece(span);
        self.await_writers(&piece, ts).await?;
        // The intents come first: one that is resolved after this look has dropped its run by then.
        let (mut part, overlay) = self.first_part(&piece, ts, txn, Direction::Forward).await?;
        let watch = match overlay.is_empty().then(|| cache.codes(&part, ts)) {
            Some(Ok(entries)) => return Ok((entries, part.end)),
            missed => missed.and_then(Result::err),
        };
        let mut rows = Rows::bounded(RUN_ENTRIES_MAX, 0);
        let read = self.shared.empty_spans.scan(inner_span(&part), ts, Direction::Forward).and_then(|cursor| {
            let mut cursor = cursor.noting_newer(0);
            Ok((rows.fill(&mut cursor, &part, Direction::Forward, overlay)?, cursor.into_newer().is_some()))
        });
        let (rest, is_newest) = read.map_err(|error| read_failure(&error))?;
        part.end = rest.map_or(part.end, |rest| rest.start);
        let entries = Arc::new(Entries::new(&rows.rows, code).ok_or_else(malformed)?);
        if let Some(watch) = watch.filter(|_| is_newest) {
            cache.keep_codes(&watch, &part, ts, &entries);
        }
        tokio::task::yield_now().await;
        Ok((entries, part.end))
    }
}

fn malformed() -> Failure {
    Failure::Internal("a Rank request does not fit the lists of a vector index".to_owned())
}
