//! A table in the order of a distance, through a vector index: candidates are fetched until enough of them satisfy the conditions,
//! and these are sorted exactly.
//!
//! A search for more rows may find nearer ones, so nobody may read on where an earlier one has ended. One that gives up leaves the
//! query to a scan, which is why a filter costs no rows unless the session has bounded the search.

use access::{paths::Nearest, relation_counts::Counted};
use ahash::AHashSet;
use functions::RelationUse;
use futures::future::try_join_all;
use optimizer::{
    ir::{Node, Rel},
    optimize::estimate,
};

use super::{
    budget::{Attempt, Stop},
    frames::{Frame, Rows},
    run::Run,
    sort::sorted,
    table_read::{Leaf, TableRead},
};

/// Searches of a loop that are under way at once.
const CONCURRENT_SEARCHES: usize = 32;
/// A filtered search ranks this multiple of the candidates that should suffice, so that chance seldom forces a second one.
const DEPTH_MARGIN: f64 = 3.0;
/// The share of the rows that a filter may keep whatever the estimate says, where a second search would cost round trips.
const PESSIMISTIC_SHARE: f64 = 0.01;
/// The first fetch of a filtered search takes at most this multiple of the wanted rows. It shows what the filter really keeps.
const FIRST_FETCH_FACTOR: usize = 8;
/// How much deeper each further search ranks.
const DEEPENING: usize = 4;

#[derive(Clone, Copy)]
pub(super) struct NearestRead<'r> {
    pub(super) run: Run<'r>,
    pub(super) read: &'r TableRead,
    pub(super) leaf: &'r Leaf,
    pub(super) nearest: &'r Nearest,
}

impl NearestRead<'_> {
    pub(super) async fn of_frames(self, frames: &[&Frame], wanted: Option<usize>) -> Attempt<Vec<Rows>> {
        let (wanted, mut found) = (wanted.ok_or(Stop::TooMany)?, Vec::with_capacity(frames.len()));
        for frames in frames.chunks(CONCURRENT_SEARCHES) {
            let searches: Vec<_> = frames.iter().map(|frame| self.of_frame(frame, wanted)).collect();
            found.extend(try_join_all(searches).await?);
        }
        Ok(found)
    }

    async fn of_frame(self, frame: &Frame, wanted: usize) -> Attempt<Rows> {
        let (context, reader) = (self.run.context(frame), self.run.reader()?);
        let search = self.nearest.search(&context)?.ok_or(Stop::TooMany)?;
        let is_bounded = search.is_bounded()?;
        if wanted > search.depth_max() && !is_bounded {
            return Err(Stop::TooMany);
        }
        let counted = Counted::index(&self.leaf.table, search.index.id);
        counted.add(self.run.session, RelationUse::Scans, 1);
        // Under a filter, some more rows make up for the errors of the estimates. Without one, the ranking has added those.
        let sorted_rows = wanted.saturating_mul(search.oversampling);
        let enough = sorted_rows.saturating_add(sorted_rows.div_ceil(4));
        let (mut depth, mut count) = (sorted_rows.min(search.depth_max()), usize::MAX);
        if !search.open.is_empty() {
            let (likely, least) = self.shares(frame, &search.open, reader.has_peers());
            depth = ((DEPTH_MARGIN * sorted_rows as f64 / least) as usize).min(search.depth_max());
            count = ((2.0 * sorted_rows as f64 / likely) as usize).min(sorted_rows.saturating_mul(FIRST_FETCH_FACTOR));
        }
        let (mut rows, mut fetched) = (Vec::new(), AHashSet::new());
        loop {
            let mut candidates = search.candidates(reader, depth).await.map_err(Stop::Read)?.ok_or(Stop::TooMany)?;
            counted.add(self.run.session, RelationUse::RowsRead, candidates.entries_read);
            candidates.keys.retain(|key| !fetched.contains(key));
            let mut keys = candidates.keys.into_iter();
            while rows.len() < enough && !keys.as_slice().is_empty() {
                let next: Vec<_> = keys.by_ref().take(count).collect();
                fetched.extend(next.iter().cloned());
                rows.extend(self.run.by_keys(self.read, self.leaf, frame, next).await?);
                count = next_fetch(fetched.len(), rows.len(), enough, reader.has_peers());
            }
            let is_last = candidates.are_all || (is_bounded && depth == search.depth_max() && rows.len() < wanted);
            let ended = is_last && keys.as_slice().is_empty();
            if ended || rows.len() >= wanted {
                let mut rows = sorted(rows, &self.read.goal.order, &context)?;
                rows.truncate(if ended { rows.len() } else { wanted });
                return Ok(Rows { rows, ended });
            }
            depth = Some((DEEPENING * depth).min(search.depth_max()))
                .filter(|deeper| *deeper > depth)
                .ok_or(Stop::TooMany)?;
        }
    }

    /// The share of the rows that some of the conditions probably keep, and the share to be ready for.
    fn shares(self, frame: &Frame, open: &[usize], has_peers: bool) -> (f64, f64) {
        let TableRead { scan, columns, filter, .. } = self.read;
        let conditions: Vec<_> = open.iter().map(|at| filter.conditions[*at].clone()).collect();
        let table = Rel::new(Node::Scan(Box::new(scan.clone())), columns.clone());
        let all = estimate::rows(&table).max(1.0);
        let likely = (estimate::rows(&table.filter(self.run.context(frame).folded(&conditions))) / all)
            .clamp(PESSIMISTIC_SHARE, 1.0);
        let is_analyzed = self.leaf.table.statistics.as_ref().is_some_and(|known| !known.columns.is_empty());
        (likely, if has_peers && !is_analyzed { PESSIMISTIC_SHARE } else { likely })
    }
}

/// How many rows to fetch when so many of those fetched have passed. In a cluster that is to be the last round trip.
fn next_fetch(fetched: usize, passed: usize, enough: usize, has_peers: bool) -> usize {
    if has_peers {
        usize::MAX
    } else {
        (fetched.saturating_mul(enough.saturating_sub(passed)) / (passed + 1)).max(enough)
    }
}
