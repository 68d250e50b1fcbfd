//! Followers build the columns that their leader's scans read, so that a change of leader finds them.
//!
//! The leader announces its segments' spans and columns through the log. It waits until scans have stopped adding columns, so that
//! followers read the rows once for all of them. An announcement is only a hint: losing one costs time and nothing else.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use fragment::ScanColumn;
use parking_lot::Mutex;
use prost::Message;
use proto::kv::{BuildColumns, ScannedSpan};
use storage::Span;
use tokio::time::Instant;

use super::Segment;

/// Time without a new segment after which they are announced.
const SETTLED: Duration = Duration::from_secs(5);
/// While scans go on they are announced this often in any case, for followers that are new or have dropped segments.
pub(super) const REPEAT_INTERVAL: Duration = Duration::from_secs(300);
/// Spans beyond this size of an announcement are left out.
const ANNOUNCEMENT_BYTES_MAX: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Warming(Mutex<State>);

#[derive(Default)]
struct State {
    /// The first scan and the last build that were not announced.
    scanned: Option<Instant>,
    built: Option<Instant>,
    /// What is left of the last announcement.
    wanted: VecDeque<ScannedSpan>,
}

impl Warming {
    pub(super) fn note_scan(&self) {
        self.0.lock().scanned.get_or_insert_with(Instant::now);
    }

    pub(super) fn note_build(&self) {
        self.0.lock().built = Some(Instant::now());
    }

    /// Whether an announcement is due, which then counts as made.
    pub(super) fn take_turn(&self) -> bool {
        let mut state = self.0.lock();
        let has_settled = state.built.is_some_and(|at| at.elapsed() >= SETTLED);
        let is_due = state.scanned.is_some_and(|at| has_settled || at.elapsed() >= REPEAT_INTERVAL);
        if is_due {
            (state.scanned, state.built) = (None, None);
        }
        is_due
    }

    pub(super) fn want(&self, announcement: BuildColumns) {
        self.0.lock().wanted = announcement.spans.into();
    }

    pub(super) fn cancel(&self, span: &Span) {
        self.0.lock().wanted.retain(|wanted| wanted.end <= span.start || span.ends_before(&wanted.start));
    }

    pub(super) fn next_wanted(&self) -> Option<ScannedSpan> {
        self.0.lock().wanted.front().cloned()
    }

    /// Notes that a wanted span is built up to a key, or given up.
    pub(super) fn advance(&self, span: &ScannedSpan, reached: Option<Vec<u8>>) {
        let wanted = &mut self.0.lock().wanted;
        if let Some(first) = wanted.pop_front_if(|first| first == span)
            && let Some(start) = reached.filter(|reached| first.start < *reached && first.end > *reached)
        {
            wanted.push_front(ScannedSpan { start: start.into(), ..first });
        }
    }
}

/// Joins adjacent segments that have the same columns.
pub(super) fn announcement(segments: Vec<(Span, Arc<Segment>)>) -> BuildColumns {
    let (mut spans, mut bytes) = (Vec::<ScannedSpan>::new(), 0);
    for (span, segment) in segments {
        let mut columns: Vec<_> = segment.columns().map(ScanColumn::to_bytes).collect();
        columns.sort();
        if let Some(last) = spans.last_mut().filter(|last| last.end == span.start && last.columns == columns) {
            last.end = span.end.into();
            continue;
        }
        let next = ScannedSpan { start: span.start.into(), end: span.end.into(), columns };
        bytes += next.encoded_len();
        if bytes > ANNOUNCEMENT_BYTES_MAX {
            break;
        }
        spans.push(next);
    }
    BuildColumns { spans }
}
