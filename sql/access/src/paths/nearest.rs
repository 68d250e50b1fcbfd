//! Approximate nearest-neighbour search: which vector index gives an order, and the rows that it ranks first.
//!
//! Its candidates are in the order of estimates. The caller fetches the rows, filters them, and sorts them by their exact distances.

use std::sync::Arc;

use bytes::Bytes;
use catalog::{IndexDescriptor, IndexMethod, StoredCodebook, TableDescriptor, key};
use functions::EvalContext;
use kv::{ScanOptions, SnapshotReader};
use plan::{Expr, SortKey, constants::is_constant};
use proto::kv::{ProbedList, Rank};
use sql_error::{SqlError, SqlResult};
use types::Datum;
use vectors::{Estimate, Metric, Probe, Scorer, Shortlist};

use super::{
    choice::is_implied,
    keys::{Indexed, Key},
};
use crate::{
    eval,
    rows::{wire_span, yield_point},
};

/// A search for ten rows with default settings scores this multiple of the square root of all entries. Sentence embeddings
/// need that for a recall of 0.95.
const SCORED_PER_ROOT: f64 = 52.0;
/// It scores at least so many, which costs less than the rest of its statement.
const SCORED_MIN: f64 = 5000.0;
const USUAL_ROWS: f64 = 10.0;
const USUAL_EF_SEARCH: f64 = 40.0;
/// The same recall of eight times the rows takes about twice the entries.
const DEPTH_EXPONENT: f64 = 1.0 / 3.0;
/// Lists that hold this many times fewer entries than expected are widened by this factor.
const WIDENING: usize = 4;
/// The default of `hnsw.max_scan_tuples`. Only a lower value asks to trade rows for time.
const USUAL_SCAN_TUPLES: usize = 20_000;
/// Lists that the coordinator scans at once.
const SCANNED_LISTS_MAX: usize = 64;

/// The vector indexes of a table that may give its rows in the order of their distance from a value.
#[derive(Clone, Debug)]
pub struct Nearest {
    table: Arc<TableDescriptor>,
    /// Their positions and predicates, the partial ones first.
    indexes: Vec<(usize, Option<Expr>)>,
    query: Expr,
    conditions: Vec<Expr>,
}

impl Nearest {
    pub(super) fn of(indexed: Indexed<'_>, conjuncts: &[&Expr], order: &[SortKey]) -> Option<Self> {
        let SortKey { expr: Expr::Call { function, args, .. }, descending: false, nulls_first: false } =
            order.first()?
        else {
            return None;
        };
        let metric = match function.operator? {
            "<->" => Metric::L2,
            "<=>" => Metric::Cosine,
            "<#>" => Metric::InnerProduct,
            _ => return None,
        };
        let [left, right] = &args[..] else { return None };
        let (value, query) = [(left, right), (right, left)].into_iter().find(|(_, query)| is_constant(query))?;
        let usable = |(at, index): (usize, &IndexDescriptor)| {
            let fits = index.vector_metric() == Some(metric) && index.codebook.is_some() && index.is_readable();
            let predicate = if index.predicate.is_some() { Some(indexed.predicate(index)?) } else { None };
            (fits && indexed.keys(index)?.first()?.is(Key::of(value))).then(|| (at, predicate.cloned()))
        };
        let mut indexes: Vec<_> = indexed.table.indexes.iter().enumerate().filter_map(usable).collect();
        indexes.sort_by_key(|(_, predicate)| predicate.is_none());
        (!indexes.is_empty()).then(|| Self {
            table: Arc::clone(indexed.table),
            indexes,
            query: query.clone(),
            conditions: conjuncts.iter().copied().cloned().collect(),
        })
    }

    /// The index to search, and the positions of the conditions that its rows may fail. `None` if none has all rows that these
    /// values ask for, or the session wants exact answers.
    pub fn index(&self, context: &eval::Context<'_>) -> Option<(&IndexDescriptor, Vec<usize>)> {
        if setting::<String>(context.session, "enable_indexscan").is_some_and(|value| value == "off") {
            return None;
        }
        let has_all = |predicate: &Expr| is_implied(predicate, &self.conditions, context);
        let (at, predicate) = self.indexes.iter().find(|(_, predicate)| predicate.as_ref().is_none_or(has_all))?;
        let mut open: Vec<usize> = (0..self.conditions.len()).collect();
        if let Some(predicate) = predicate {
            let (given, conditions) = (plan::conjuncts(predicate), context.folded(&self.conditions));
            open.retain(|at| !plan::implied::implied_by_all(&given, &conditions[*at]));
        }
        Some((&self.table.indexes[*at], open))
    }

    /// A search in that index.
    pub fn search<'s>(
        &'s self,
        index: &'s IndexDescriptor,
        context: &eval::Context<'_>,
    ) -> SqlResult<VectorSearch<'s>> {
        let codebook =
            index.codebook.as_deref().ok_or_else(|| SqlError::internal("a searched index has no codebook"))?;
        let (query, effort) = (context.value(&self.query, &[])?, Effort::of(index.method, context.session));
        Ok(VectorSearch { table: &self.table, index, codebook, query, effort })
    }
}

fn setting<T: std::str::FromStr>(session: &EvalContext, name: &str) -> Option<T> {
    session.host.as_ref()?.setting(name)?.parse().ok()
}

/// What pgvector's settings ask of a search.
struct Effort {
    /// The multiple of the usual entries that are scored.
    factor: f64,
    lists_min: usize,
    /// A search that has reached either answers with the rows that it has.
    lists_max: usize,
    tuples_max: Option<usize>,
}

impl Effort {
    fn of(method: IndexMethod, session: &EvalContext) -> Self {
        let mut effort = Self { factor: 1.0, lists_min: 1, lists_max: usize::MAX, tuples_max: None };
        if method == IndexMethod::Hnsw {
            let ef_search = setting(session, "hnsw.ef_search").unwrap_or(USUAL_EF_SEARCH);
            effort.factor = ef_search / USUAL_EF_SEARCH;
            let lowered =
                setting::<usize>(session, "hnsw.max_scan_tuples").filter(|tuples| *tuples < USUAL_SCAN_TUPLES);
            // As in pgvector, it does not cut the first `ef_search` candidates short.
            effort.tuples_max = lowered.map(|tuples| tuples.max(ef_search as usize));
        } else {
            effort.lists_min = setting(session, "ivfflat.probes").unwrap_or(1);
            effort.lists_max = effort.lists_min.max(setting(session, "ivfflat.max_probes").unwrap_or(usize::MAX));
        }
        effort
    }
}

pub struct VectorSearch<'s> {
    table: &'s TableDescriptor,
    index: &'s IndexDescriptor,
    codebook: &'s StoredCodebook,
    query: Datum,
    effort: Effort,
}

pub struct Candidates {
    /// Keys of rows, the nearest first.
    pub keys: Vec<Bytes>,
    /// The index has no others, or the session's settings allow no more.
    pub are_all: bool,
}

impl VectorSearch<'_> {
    /// The most candidates that may be asked for.
    pub fn depth_max(&self) -> usize {
        self.effort.tuples_max.unwrap_or(usize::MAX).min(Rank::WANTED_MAX as usize)
    }

    /// Whether the session prefers fewer rows to a scan of the table.
    pub fn is_bounded(&self) -> SqlResult<bool> {
        Ok(self.effort.tuples_max.is_some() || self.effort.lists_max < self.codebook.get()?.lists())
    }

    /// At least `depth` candidates, or all that the settings allow. `None` if the query cannot be scored.
    #[boxed::future]
    pub async fn candidates(&self, reader: &SnapshotReader, depth: usize) -> SqlResult<Option<Candidates>> {
        let (codebook, trained_rows) = (self.codebook.get()?, self.codebook.rows.max(1) as f64);
        let usual = (SCORED_PER_ROOT * trained_rows.sqrt()).max(SCORED_MIN);
        let entries = (usual * self.effort.factor * (depth as f64 / USUAL_ROWS).max(1.0).powf(DEPTH_EXPONENT))
            .max(2.0 * depth as f64);
        let mut count = ((entries / trained_rows * codebook.lists() as f64).ceil() as usize)
            .clamp(self.effort.lists_min, self.effort.lists_max);
        let count_max = self.effort.lists_max.min(codebook.lists());
        while let Some((scorer, lists)) = self.query.as_vector().and_then(|query| codebook.probe(query, count)) {
            let (keys, scored) = self.rank(reader, &scorer, lists, depth).await?;
            let is_whole = count >= count_max;
            let is_enough = scored >= depth && scored * WIDENING >= entries as usize;
            if is_whole || is_enough {
                return Ok(Some(Candidates { are_all: is_whole && keys.len() == scored, keys }));
            }
            count = count.saturating_mul((entries as usize / scored.max(1)).max(WIDENING)).min(count_max);
        }
        Ok(None)
    }

    /// The best rows in some lists, and how many entries those have.
    async fn rank(
        &self,
        reader: &SnapshotReader,
        scorer: &Scorer,
        mut lists: Vec<(u16, Probe)>,
        depth: usize,
    ) -> SqlResult<(Vec<Bytes>, usize)> {
        let span = |list| wire_span(key::list_span(self.table, self.index.id, list));
        // The nearest lists give a threshold that few later entries pass.
        lists.sort_unstable_by(|(_, a), (_, b)| a.bias.total_cmp(&b.bias));
        let lists = lists
            .into_iter()
            .map(|(list, Probe { bias, radius })| ProbedList { span: Some(span(list)), bias, radius })
            .collect();
        let offset = span(0).start.len();
        let request = Rank {
            lists,
            scorer: scorer.to_bytes().into(),
            code_offset: offset as u32,
            wanted: depth as u32,
            read_ts: 0,
        };
        let ((answers, mut left), mut shortlist) = (reader.rank(request).await?, Shortlist::new(depth));
        let mut scored: usize = answers.iter().map(|answer| answer.scored as usize).sum();
        for entry in answers.into_iter().flat_map(|answer| answer.entries) {
            shortlist.offer(Estimate { score: entry.score, error: entry.error }, || entry.row_key);
        }
        while !left.is_empty() {
            yield_point().await?;
            let lists = left.split_off(left.len().saturating_sub(SCANNED_LISTS_MAX));
            let scans: Vec<_> =
                lists.iter().map(|list| (list.span.clone().unwrap_or_default(), ScanOptions::default())).collect();
            for (ProbedList { bias, radius, .. }, (entries, span)) in
                lists.into_iter().zip(reader.scan_each(&scans).await?)
            {
                scored += entries.len();
                for (key, row_key) in entries {
                    let code = key.get(offset..offset + scorer.code_bytes());
                    let code = code.ok_or_else(|| SqlError::internal("an entry of a vector index has no code"))?;
                    shortlist.offer(scorer.score(Probe { bias, radius }, code)[0], || row_key);
                }
                left.extend(span.is_some().then_some(ProbedList { span, bias, radius }));
            }
        }
        Ok((shortlist.finish().into_iter().map(|(_, row_key)| row_key).collect(), scored))
    }
}
