//! Serving ScanSpans: the first rows of many spans, through one cursor.

use bytes::Bytes;
use proto::{Timestamp, TxnId, kv};

use crate::{
    intent_resolution::Overlay,
    mvcc::{Direction, SpanScans},
    read::{Rows, SCAN_BYTES_MAX, SCAN_ROWS_MAX, inner_span, left_of},
    replica::{Failure, Replica, read_failure},
};

impl Replica {
    /// Answers for the first span, and for further ones while the answer is within the bounds of one scan.
    pub(crate) async fn scan_spans(
        &self,
        header: &kv::Header,
        request: kv::ScanSpans,
    ) -> Result<kv::ScanSpansResult, Failure> {
        let Some(hull) = hull(&request.spans) else { return Ok(kv::ScanSpansResult::default()) };
        let at = self.check_span(header, &hull)?;
        let ts = if request.read_ts == 0 { self.fresh() } else { Timestamp(request.read_ts) };

        // The cursor must be younger than every look at the intents, or it would miss those resolved in between.
        self.shared.latches.raise_timestamp_cache(ts);
        let is_quiet = !self.shared.latches.blocks_span(&hull, ts) && self.shared.intents.is_empty();
        let prepared = match is_quiet {
            true => None,
            false => {
                Some(self.first_parts(&request.spans, ts, TxnId(header.txn), Direction::of(request.reverse)).await?)
            }
        };
        let result = self.scan_versions_of_spans(request, ts, &hull, prepared)?;
        self.check_still(at)?;
        Ok(result)
    }

    /// Answers from the versions. Where intents may lie over them, `prepared` has the first part of each span with these.
    pub(crate) fn scan_versions_of_spans(
        &self,
        request: kv::ScanSpans,
        ts: Timestamp,
        hull: &kv::Span,
        prepared: Option<Vec<(kv::Span, Overlay)>>,
    ) -> Result<kv::ScanSpansResult, Failure> {
        if request.max_rows.len() != request.spans.len() {
            return Err(Failure::Internal("a ScanSpans request needs one row limit for each span".to_owned()));
        }
        let (direction, mut prepared) = (Direction::of(request.reverse), prepared.map(Vec::into_iter));
        let mut scans = SpanScans::new(&self.shared.empty_spans, inner_span(hull), ts, direction);
        let (mut results, mut count, mut bytes) = (Vec::with_capacity(request.spans.len()), 0, 0);
        for (span, max_rows) in request.spans.iter().zip(request.max_rows) {
            let (part, overlay) = match prepared.as_mut().map(Iterator::next) {
                None if scans.has_passed(&span.start, &span.end) => {
                    results.push(kv::ScanResult::default());
                    continue;
                }
                None => (span.clone(), Overlay::new()),
                Some(Some(prepared)) => prepared,
                Some(None) => break,
            };
            let mut rows = Rows::bounded(max_rows, SCAN_BYTES_MAX - bytes);
            let rest = scans.start(inner_span(&part)).and_then(|cursor| rows.fill(cursor, &part, direction, overlay));
            let rest = left_of(span, &part, rest.map_err(|error| read_failure(&error))?, direction);
            (count, bytes) = (count + rows.rows.len(), bytes + rows.bytes);
            results.push(kv::ScanResult { rows: rows.rows, rest });
            if count >= SCAN_ROWS_MAX as usize || bytes >= SCAN_BYTES_MAX {
                break;
            }
        }
        Ok(kv::ScanSpansResult { results })
    }

    /// Waits for the writers of each span and looks at its intents, until these are as large as an answer.
    async fn first_parts(
        &self,
        spans: &[kv::Span],
        ts: Timestamp,
        txn: TxnId,
        direction: Direction,
    ) -> Result<Vec<(kv::Span, Overlay)>, Failure> {
        let (mut parts, mut bytes) = (Vec::with_capacity(spans.len()), 0);
        for span in spans {
            self.await_writers(span, ts).await?;
            let (part, overlay) = self.first_part(span, ts, txn, direction).await?;
            bytes +=
                overlay.iter().map(|(key, _, value)| key.len() + value.as_ref().map_or(0, Bytes::len)).sum::<usize>();
            parts.push((part, overlay));
            if bytes >= SCAN_BYTES_MAX {
                break;
            }
        }
        Ok(parts)
    }
}

/// The smallest span that contains all of some spans.
pub(crate) fn hull(spans: &[kv::Span]) -> Option<kv::Span> {
    let start = spans.iter().map(|span| &span.start).min()?;
    let end = spans.iter().map(|span| &span.end).max_by_key(|end| (end.is_empty(), *end))?;
    Some(kv::Span { start: start.clone(), end: end.clone() })
}
