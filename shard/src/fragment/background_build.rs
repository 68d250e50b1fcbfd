//! Builds segments without a scan, as a follower does.
//!
//! That needs neither the lease nor the timestamp cache: a segment at any timestamp is exact together with its changes, and whatever
//! commits below it later is applied later, and so is a change.

use std::sync::Arc;

use fragment::ScanColumn;
use proto::{Timestamp, kv::ScannedSpan};
use storage::Span;
use tokio::{runtime::Handle, sync::oneshot};

use super::{above::Values, out_of_line, pooled, segments::Segments, spans::failed};
use crate::{apply::Shared, replica::Replica};

/// Segments of one step: some tens of milliseconds.
const STEP_SEGMENTS: usize = 4;

/// Builds the first segments of a span on the threads of queries. Answers where to go on, unless it has given up.
pub(crate) async fn build_segments(replica: &Replica, wanted: ScannedSpan) -> Option<Vec<u8>> {
    let (shared, (sender, reached)) = (Arc::clone(&replica.shared), oneshot::channel());
    let ts = replica.fresh().max(Timestamp(shared.latches.applied()));
    let threads = replica.environment.fragment_threads.get().cloned().unwrap_or_else(Handle::current);
    pooled::spawn(threads, async move { drop(sender.send(step(&shared, &wanted, ts))) });
    reached.await.ok()?
}

fn step(shared: &Shared, wanted: &ScannedSpan, ts: Timestamp) -> Option<Vec<u8>> {
    // A replica that is being removed or replaced has nothing to build from.
    shared.generation()?;
    let columns: Vec<_> =
        wanted.columns.iter().map(|column| ScanColumn::from_bytes(column).ok()).collect::<Option<_>>()?;
    let (cache, mut span) = (&shared.columnar, Span::new(&wanted.start[..], &wanted.end[..]));
    let ticket = cache.track(&[(span.start.clone(), span.end.clone())]);
    let view = &shared.empty_spans.view(&span, ts);
    let find = |key: &[u8]| out_of_line::find(view, &Values::new(), key).map_err(failed);
    let segments = Segments { cache, ticket, view, find: &find, columns: &columns, read_ahead: &[], with_key: false };
    for _ in 0..STEP_SEGMENTS {
        if span.start < span.end {
            span.start = segments.warm(&span)?;
        }
    }
    Some(span.start)
}
