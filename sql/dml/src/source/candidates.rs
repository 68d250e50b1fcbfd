//! The walk over the rows of one table that satisfy a condition at the statement's snapshot.
//!
//! It reads rows and tests them itself, which suits few rows, and many that qualify. Once it has read many in vain, it has the shards
//! [filter the rest](KeySearch), and reads only the rows whose keys they send. It tests those again, so the filter changes no result.

use std::collections::BTreeSet;

use access::{
    paths::Postings,
    relation_counts::Counted,
    rows::{PartDecoder, spans_from, take_batch, try_expand_seen, yield_point},
};
use bytes::Bytes;
use catalog::ColumnId;
use functions::RelationUse;
use kv::KeyValue;
use plan::Expr;
use proto::kv::Span;
use query::{KeySearch, RowCondition, SpillQueue};
use sql_error::SqlResult;

use crate::{
    Dml,
    locking::{Candidate, TargetPlan},
};

/// Rows that are read and locked together: few enough for one request, enough to make requests rare.
pub(super) const BATCH_ROWS: usize = 512;

/// Rows after which the walk looks at how many have qualified. Reading them costs a few times what starting the filter does.
const WINDOW_ROWS: usize = 4 * BATCH_ROWS;
/// The shards filter once fewer than one in so many rows qualify. A row that is read by its key costs that many of a scan.
const SPARSE_RATIO: usize = 8;

/// A walk over candidates, batch by batch.
pub(crate) struct Candidates<'p> {
    plan: &'p TargetPlan,
    wanted: &'p [ColumnId],
    /// The parts of the condition that the path does not answer.
    residual: Vec<&'p Expr>,
    /// The same, ready to be tested.
    tests: Vec<RowCondition<'p>>,
    source: Source,
    /// The keys are those of rows, not of index entries.
    reads_rows: bool,
    /// For whom the rows are counted.
    counted: Counted,
    /// Rows that were read and not yet tested.
    pending: Vec<KeyValue>,
    /// Until the shards were asked, if they can be.
    pushdown: Option<Pushdown>,
}

enum Source {
    Keys(std::vec::IntoIter<Bytes>),
    Scan(kv::Scanner),
    /// The keys that the shards have sent.
    Filtered(SpillQueue<Bytes>),
}

#[derive(Default)]
struct Pushdown {
    /// All of the walk's.
    spans: Vec<Span>,
    last_key: Bytes,
    /// Rows of the present window.
    tested: usize,
    qualified: usize,
}

impl<'p> Candidates<'p> {
    pub(crate) async fn begin(dml: &mut Dml<'_>, plan: &'p TargetPlan, wanted: &'p [ColumnId]) -> SqlResult<Self> {
        let mut path = plan.path(&dml.context())?;
        path.count_scan(&plan.table, dml.eval);
        let (counted, residual) = (path.counted(&plan.table), plan.unanswered(path.answered));
        let keys = match path.search.take() {
            Some(search) => read_postings(dml, search.postings).await?,
            None => None,
        };
        let (reads_rows, mut pushdown) = (keys.is_some() || path.reads_rows(), None);
        let source = match keys {
            Some(keys) => Source::Keys(keys.into_iter()),
            None if path.names_keys => {
                Source::Keys(Vec::from_iter(path.spans.into_iter().map(|span| span.start)).into_iter())
            }
            None => {
                if reads_rows && !residual.is_empty() && path.spans.is_sorted_by(|one, next| one.end <= next.start) {
                    pushdown = Some(Pushdown { spans: path.spans.clone(), ..Pushdown::default() });
                }
                let options = kv::ScanOptions { reverse: false, batch_rows: BATCH_ROWS as u32 };
                Source::Scan(dml.txn.scan_spans(path.spans, options).await?)
            }
        };
        let tests = residual.iter().map(|part| RowCondition::new(part, &dml.context())).collect();
        Ok(Self { plan, wanted, residual, tests, source, reads_rows, counted, pending: Vec::new(), pushdown })
    }

    /// Has the rest of the walk [read ahead](kv::Txn::read_ahead), for a statement that writes only behind it.
    pub(crate) fn read_ahead(&mut self, txn: &kv::Txn) {
        if let Source::Scan(scanner) = &mut self.source {
            txn.read_ahead(scanner);
        }
    }

    /// The next rows that satisfy the condition; `None` at the end. A batch may be empty.
    pub(crate) async fn next(&mut self, dml: &mut Dml<'_>) -> SqlResult<Option<Vec<Candidate>>> {
        yield_point().await?;
        if self.pending.is_empty() {
            if let Some(pushdown) = self.pushdown.take_if(Pushdown::is_due) {
                self.push_down(dml, &pushdown).await?;
            }
            let Some(entries) = self.next_entries(dml).await? else { return Ok(None) };
            self.pending = match self.reads_rows {
                true => entries,
                false => fetch(dml, entries.into_iter().map(|(_, row_key)| row_key).collect()).await?,
            };
        }
        let stored = take_batch(&mut self.pending, self.wanted);
        let Some((last_key, _)) = stored.last().filter(|_| !self.residual.is_empty()) else { return Ok(Some(stored)) };
        let (last_key, tested) = (last_key.clone(), stored.len());
        let mut rows = self.satisfying(dml, stored).await?;
        if let Some(pushdown) = &mut self.pushdown {
            pushdown.last_key = last_key;
            pushdown.tested += tested;
            pushdown.qualified += rows.len();
        }
        if rows.len() * SPARSE_RATIO < tested {
            // They would keep the memory of the whole batch.
            for (key, value) in &mut rows {
                (*key, *value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
            }
        }
        Ok(Some(rows))
    }

    async fn push_down(&mut self, dml: &mut Dml<'_>, pushdown: &Pushdown) -> SqlResult<()> {
        let spans = spans_from(&pushdown.spans, &proto::after_prefix(&pushdown.last_key));
        let search = KeySearch { table: &self.plan.table, spans, conditions: &self.residual, counted: self.counted };
        let context = dml.context();
        if let Some(keys) = search.run(dml.queries, dml.txn, &context).await? {
            self.source = Source::Filtered(keys);
        }
        Ok(())
    }

    /// The next rows or index entries.
    async fn next_entries(&mut self, dml: &mut Dml<'_>) -> SqlResult<Option<Vec<KeyValue>>> {
        let entries = match &mut self.source {
            Source::Keys(keys) if keys.as_slice().is_empty() => None,
            Source::Keys(keys) => Some(fetch(dml, keys.take(BATCH_ROWS).collect()).await?),
            Source::Scan(scanner) => dml.txn.next_batch(scanner).await?,
            Source::Filtered(keys) if keys.is_empty() => None,
            Source::Filtered(keys) => {
                let keys = std::iter::from_fn(|| keys.pop().transpose()).take(BATCH_ROWS).collect::<SqlResult<_>>()?;
                // The shards have counted them.
                return fetch(dml, keys).await.map(Some);
            }
        };
        Ok(entries.inspect(|entries| self.counted.add(dml.eval, RelationUse::RowsRead, entries.len())))
    }

    /// Those of some rows for which the condition holds.
    async fn satisfying(&self, dml: &mut Dml<'_>, stored: Vec<KeyValue>) -> SqlResult<Vec<Candidate>> {
        // Large values beside these columns are not decoded.
        let columns: BTreeSet<usize> = self.residual.iter().flat_map(|part| plan::visit::columns_of(part)).collect();
        let (mut decoder, mut rows) = (PartDecoder::new(&self.plan.table, columns)?, Vec::with_capacity(stored.len()));
        for (key, value) in stored {
            yield_point().await?;
            let Some(expanded) = try_expand_seen(dml.txn, &key, value.clone(), decoder.columns()).await? else {
                // A routine has changed the row since it was read. It is tested once it is locked.
                rows.push((key, Bytes::new()));
                continue;
            };
            let (row, context) = (decoder.decode(&expanded)?, dml.context());
            if self.tests.iter().try_fold(true, |all, test| SqlResult::Ok(all && test.holds(row, &context)?))? {
                rows.push((key, value));
            }
        }
        Ok(rows)
    }
}

impl Pushdown {
    /// Whether a window has ended in which few rows qualified.
    fn is_due(&mut self) -> bool {
        self.tested >= WINDOW_ROWS
            && std::mem::take(&mut self.qualified) * SPARSE_RATIO < std::mem::take(&mut self.tested)
    }
}

/// Those of some keys that have values.
async fn fetch(dml: &mut Dml<'_>, keys: Vec<Bytes>) -> SqlResult<Vec<KeyValue>> {
    let values = dml.txn.get(&keys).await?;
    Ok(keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect())
}

/// Keys of the rows that a search leaves; `None` if it leaves too many.
#[boxed::future]
async fn read_postings(dml: &mut Dml<'_>, mut postings: Postings) -> SqlResult<Option<Vec<Bytes>>> {
    let own = dml.txn.own_writes();
    let reader = dml.txn.reader(own).await?;
    loop {
        let scan = |(span, batch_rows)| (span, kv::ScanOptions { reverse: false, batch_rows });
        let scans: Vec<_> = postings.next_reads(reader.has_peers()).into_iter().map(scan).collect();
        if scans.is_empty() {
            dml.txn.note_reads(reader);
            return Ok(postings.finish());
        }
        dml.cancel.check()?;
        for (entries, rest) in reader.scan_each(&scans).await? {
            postings.take(entries, rest);
        }
    }
}
