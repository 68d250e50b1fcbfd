//! Approximate nearest-neighbour search: which vector index gives an order, and the rows that it ranks first.
//!
//! Its candidates are in the order of estimates. The caller fetches the rows, filters them, and sorts them by their exact distances.

use std::{cmp::Reverse, sync::Arc};

use ahash::AHashSet;
use bytes::Bytes;
use catalog::{
    IndexDescriptor, IndexMethod, StoredCodebook, TableDescriptor,
    key::VectorLists,
    vector_keys::{self, Distance},
};
use functions::EvalContext;
use kv::{ScanOptions, SnapshotReader};
use plan::{Expr, SortKey, constants::is_constant};
use proto::kv::{ProbedList, Rank};
use sql_error::{SqlError, SqlResult};
use types::Datum;
use vectors::{Estimate, Probe, Query, Shortlist};

use super::{
    choice::is_implied,
    keys::{Indexed, Key},
    predicates::{Predicate, Test},
    ranges::Range,
};
use crate::{
    eval,
    rows::{wire_span, yield_point},
};

/// A search for ten rows with default settings scores this multiple of the square root of all entries. It gives the sentence
/// embeddings of `bench/vectors/run --steps effort --datasets prose` a recall of 0.95, with some margin.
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
/// The entries of one value of the ordinary keys are scanned if there are at most so many: most of their lists would be empty.
const SCANNED_ENTRIES_MAX: u32 = 2048;
/// Where codes estimate only a similar distance, this multiple of the wanted rows is sorted by the exact one.
const OVERSAMPLING: usize = 20;

/// The vector indexes of a table that may give its rows in the order of their distance from a value.
#[derive(Clone, Debug)]
pub struct Nearest {
    table: Arc<TableDescriptor>,
    /// The narrowest first.
    indexes: Vec<UsableIndex>,
    query: Expr,
    conditions: Vec<Expr>,
}

#[derive(Clone, Debug)]
struct UsableIndex {
    position: usize,
    predicate: Option<Expr>,
    /// One value for each of its ordinary keys, and the positions of the conditions that give them.
    range: Range,
    answered: Vec<usize>,
}

impl Nearest {
    pub(super) fn of(
        indexed: Indexed<'_>,
        conjuncts: &[&Expr],
        predicates: &[Predicate<'_>],
        order: &[SortKey],
    ) -> Option<Self> {
        let SortKey { expr: Expr::Call { function, args, .. }, descending: false, nulls_first: false } =
            order.first()?
        else {
            return None;
        };
        let (distance, [left, right]) = (Distance::of_operator(function.operator?)?, &args[..]) else { return None };
        let (value, query) = [(left, right), (right, left)].into_iter().find(|(_, query)| is_constant(query))?;
        let is_single = |one: &&Predicate<'_>| matches!(&one.test, Test::Equal(sought) if sought.is_single());
        let equalities: Vec<_> = predicates.iter().filter(is_single).collect();
        let usable = |(position, index): (usize, &IndexDescriptor)| {
            let fits = index.vector_key()?.1 == distance && index.codebook.is_some() && index.is_readable();
            let predicate = if index.predicate.is_some() { Some(indexed.predicate(index)?.clone()) } else { None };
            let keys = indexed.keys(index).filter(|_| fits)?;
            let (_, ordinary) = keys.split_last().filter(|(last, _)| last.is(Key::of(value)))?;
            let (range, used) = Range::of(ordinary, &equalities);
            let answered = used.iter().map(|one| one.conjunct).collect();
            (range.equal.len() == ordinary.len()).then_some(UsableIndex { position, predicate, range, answered })
        };
        let mut indexes: Vec<_> = indexed.table.indexes.iter().enumerate().filter_map(usable).collect();
        indexes.sort_by_key(|index| Reverse((index.answered.len(), index.predicate.is_some())));
        (!indexes.is_empty()).then(|| Self {
            table: Arc::clone(indexed.table),
            indexes,
            query: query.clone(),
            conditions: conjuncts.iter().copied().cloned().collect(),
        })
    }

    /// `None` if none has all rows that these values ask for, or the session wants exact answers.
    fn usable(&self, context: &eval::Context<'_>) -> Option<&UsableIndex> {
        if setting::<String>(context.session, "enable_indexscan").is_some_and(|value| value == "off") {
            return None;
        }
        let has_all = |predicate: &Expr| is_implied(predicate, &self.conditions, context);
        self.indexes.iter().find(|index| index.predicate.as_ref().is_none_or(has_all))
    }

    /// The index that a search would read.
    pub fn index(&self, context: &eval::Context<'_>) -> Option<&IndexDescriptor> {
        Some(&self.table.indexes[self.usable(context)?.position])
    }

    /// A search in that index.
    pub fn search(&self, context: &eval::Context<'_>) -> SqlResult<Option<VectorSearch<'_>>> {
        let Some(UsableIndex { position, predicate, range, answered }) = self.usable(context) else { return Ok(None) };
        let (table, index) = (&*self.table, &self.table.indexes[*position]);
        let (Some(codebook), Some((key, distance))) = (index.codebook.as_deref(), index.vector_key()) else {
            return Err(SqlError::internal("a searched index has no codebook"));
        };
        let mut open: Vec<usize> = (0..self.conditions.len()).filter(|at| !answered.contains(at)).collect();
        if let Some(predicate) = predicate {
            let (given, conditions) = (plan::conjuncts(predicate), context.folded(&self.conditions));
            open.retain(|at| !plan::implied::implied_by_all(&given, &conditions[*at]));
        }
        let values = range.values((table, index), context)?;
        let lists = values.map(|values| VectorLists::of(table, index, &values.equal.concat())).transpose()?.flatten();
        let is_preserved = key.sql_type(table).is_some_and(|of| distance.is_preserved(of));
        Ok(Some(VectorSearch {
            index,
            open,
            oversampling: if is_preserved { 1 } else { OVERSAMPLING },
            codebook,
            lists,
            query: context.value(&self.query, &[])?,
            effort: Effort::of(index.method, context.session),
        }))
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
    pub index: &'s IndexDescriptor,
    /// The positions of the conditions that its rows may fail.
    pub open: Vec<usize>,
    /// How many candidates it takes for each of the nearest rows to be among them.
    pub oversampling: usize,
    codebook: &'s StoredCodebook,
    /// `None` if no row can have the values of the ordinary keys.
    lists: Option<VectorLists>,
    query: Datum,
    effort: Effort,
}

pub struct Candidates {
    /// Keys of rows, the nearest first.
    pub keys: Vec<Bytes>,
    /// The index has no others, or the session's settings allow no more.
    pub are_all: bool,
    /// The entries that were read for them.
    pub entries_read: usize,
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
        let Some(query) = vector_keys::point(&self.query).and_then(|point| codebook.query(&point)) else {
            return Ok(None);
        };
        let Some(lists) = &self.lists else {
            return Ok(Some(Candidates { keys: Vec::new(), are_all: true, entries_read: 0 }));
        };
        let mut ranking =
            Ranking { reader, lists, query, depth, shortlist: Shortlist::new(depth), scored: 0, passed_over: 0 };
        let is_part = self.index.columns.len() > 1;
        if is_part && ranking.scan_if_few().await? {
            return Ok(Some(ranking.finish(true)));
        }
        let usual = (SCORED_PER_ROOT * trained_rows.sqrt()).max(SCORED_MIN);
        let entries = (usual * self.effort.factor * (depth as f64 / USUAL_ROWS).max(1.0).powf(DEPTH_EXPONENT))
            .max(2.0 * depth as f64);
        let mut count = ((entries / trained_rows * codebook.lists() as f64).ceil() as usize)
            .clamp(self.effort.lists_min, self.effort.lists_max);
        // The lists are cut for the whole index. A part has fewer entries in each, and its neighbours lie in more of them.
        let enough = depth.max(if is_part { entries as usize / 4 * 3 } else { entries as usize / WIDENING });
        let (count_max, mut ranked) = (self.effort.lists_max.min(codebook.lists()), AHashSet::new());
        loop {
            let mut best = ranking.query.best_lists(count);
            best.retain(|list| ranked.insert(*list));
            ranking.rank(best).await?;
            if count >= count_max || ranking.scored >= enough {
                return Ok(Some(ranking.finish(count >= count_max)));
            }
            count = count.saturating_mul((entries as usize / ranking.scored.max(1)).max(WIDENING)).min(count_max);
        }
    }
}

/// The best of the entries that one search has scored so far.
struct Ranking<'r> {
    reader: &'r SnapshotReader,
    lists: &'r VectorLists,
    query: Query<'r>,
    depth: usize,
    shortlist: Shortlist<Bytes>,
    scored: usize,
    /// Entries of a scan that was given up.
    passed_over: usize,
}

impl Ranking<'_> {
    /// Scores all entries, and answers true, unless there are too many for that.
    async fn scan_if_few(&mut self) -> SqlResult<bool> {
        let (mut rest, mut entries) = (Some(wire_span(self.lists.span())), Vec::new());
        while let Some(span) = &rest {
            let batch_rows = SCANNED_ENTRIES_MAX.saturating_sub(entries.len() as u32);
            if batch_rows == 0 {
                self.passed_over = entries.len();
                return Ok(false);
            }
            let batch;
            (batch, rest) = self.reader.scan(span, ScanOptions { batch_rows, reverse: false }).await?;
            entries.extend(batch);
        }
        self.score(entries).map(|()| true)
    }

    /// Has the shards score some lists, where they can.
    async fn rank(&mut self, lists: Vec<u16>) -> SqlResult<()> {
        let probed = |list| {
            let Probe { bias, radius } = self.query.probe(list);
            ProbedList { span: Some(wire_span(self.lists.list_span(list))), bias, radius }
        };
        let mut lists: Vec<_> = lists.into_iter().map(probed).collect();
        // The nearest lists give a threshold that few later entries pass.
        lists.sort_unstable_by(|a, b| a.bias.total_cmp(&b.bias));
        let request = Rank {
            lists,
            scorer: self.query.scorer.to_bytes().into(),
            code_offset: self.lists.code_offset() as u32,
            wanted: self.depth as u32,
            read_ts: 0,
        };
        let (answers, left) = self.reader.rank(request).await?;
        self.scored += answers.iter().map(|answer| answer.scored as usize).sum::<usize>();
        for entry in answers.into_iter().flat_map(|answer| answer.entries) {
            self.shortlist.offer(Estimate { score: entry.score, error: entry.error }, || entry.row_key);
        }
        let mut left: Vec<_> = left.into_iter().filter_map(|list| list.span).collect();
        while !left.is_empty() {
            yield_point().await?;
            let spans = left.drain(left.len().saturating_sub(SCANNED_LISTS_MAX)..);
            let scans: Vec<_> = spans.map(|span| (span, ScanOptions::default())).collect();
            for (entries, rest) in self.reader.scan_each(&scans).await? {
                self.score(entries)?;
                left.extend(rest);
            }
        }
        Ok(())
    }

    /// Scores entries, each with its row's key, at the coordinator.
    fn score(&mut self, entries: Vec<(Bytes, Bytes)>) -> SqlResult<()> {
        self.scored += entries.len();
        let (scorer, mut last) = (&self.query.scorer, None);
        for (key, row_key) in entries {
            let read = self.lists.read(&key).and_then(|(list, rest)| Some((list, rest.get(..scorer.code_bytes())?)));
            let (list, code) = read.ok_or_else(|| SqlError::internal("an entry of a vector index has no code"))?;
            last.take_if(|(known, _)| *known != list);
            let (_, probe) = *last.get_or_insert_with(|| (list, self.query.probe(list)));
            self.shortlist.offer(scorer.score(probe, code)[0], || row_key);
        }
        Ok(())
    }

    /// `is_whole` says that no further list may be read.
    fn finish(self, is_whole: bool) -> Candidates {
        let keys: Vec<_> = self.shortlist.finish().into_iter().map(|(_, row_key)| row_key).collect();
        Candidates {
            are_all: is_whole && keys.len() == self.scored,
            keys,
            entries_read: self.scored + self.passed_over,
        }
    }
}
