//! The choice among a table's candidate paths, once the values are known. Costs are in rows that a shard reads in order.
//!
//! Estimates can be missing or stale. So where several indexes narrow by different conditions, the likeliest ones are searched
//! together, which costs a small multiple of what the best one does.

use std::sync::Arc;

use catalog::{
    IndexId, TableDescriptor,
    key::{self, Covering},
};
use functions::{EvalContext, RelationUse};
use optimizer::optimize::estimate::table_rows;
use plan::Expr;
use proto::kv::Span;
use sql_error::SqlResult;

use super::{
    candidates::{Answered, Candidate, Paths},
    postings::Postings,
    ranges::{Limit, Range, Values},
    search::{INTERSECTED_MAX, Resolved},
    selectivity::Estimate,
};
use crate::{eval, relation_counts::Counted, rows::wire_span};

/// A row that is fetched by its key, or a request.
pub const FETCH_COST: f64 = 20.0;
/// A row that is read in order but filtered by the coordinator instead of its shard.
const SENT_COST: f64 = 5.0;
/// Beginning another span of rows.
const SEEK_COST: f64 = 2.0;

/// Spans that a candidate may have to be searched together with others.
const INTERSECTED_SPANS_MAX: usize = 64;

/// Spans that are merged into one order. Each takes a request before the first row is known.
const MERGED_SPANS_MAX: usize = 2048;

/// How the rows of a table are reached.
#[derive(Clone, Debug)]
pub struct Path {
    pub index: IndexId,
    /// Ascending and disjoint; empty if no row can match.
    pub spans: Vec<Span>,
    /// Each span is that of one key.
    pub names_keys: bool,
    /// Number of the index's keys that narrow the spans.
    pub narrowed: usize,
    /// The conditions that hold for every row that it leads to.
    pub answered: Answered,
    /// The columns that the predicate of a partial index fixes.
    fixed: Option<Arc<[(usize, types::Datum)]>>,
    /// How the spans are read for an order.
    pub(super) merge: Option<Merge>,
    /// A search that comes first. The spans are read only if it finds too many rows.
    pub search: Option<Search>,
}

#[derive(Clone, Debug)]
pub(super) struct Merge {
    pub(super) reverse: bool,
    /// For each span, the bytes of its keys that do not count for the order.
    pub(super) skipped: Vec<usize>,
}

/// A search for the keys of rows.
#[derive(Clone, Debug)]
pub struct Search {
    pub postings: Postings,
    /// Never empty; the likeliest one first.
    pub indexes: Vec<IndexId>,
}

impl Path {
    /// Every row.
    pub fn full(table: &TableDescriptor) -> Self {
        let (index, answered) = (key::PRIMARY_INDEX, Answered::default());
        let spans = key::index_spans(table, index).into_iter().map(wire_span).collect();
        Self { index, spans, names_keys: false, narrowed: 0, answered, fixed: None, merge: None, search: None }
    }

    /// Whether the spans are those of the rows themselves.
    pub fn reads_rows(&self) -> bool {
        self.index == key::PRIMARY_INDEX
    }

    /// Whether it reads the whole table in no particular order.
    pub fn is_full(&self) -> bool {
        self.reads_rows() && self.narrowed == 0 && self.merge.is_none() && self.search.is_none()
    }

    /// How its entries stand in for rows of which only the columns at these positions are read, if they can.
    pub fn covering(&self, table: &Arc<TableDescriptor>, wanted: &[usize]) -> Option<Covering> {
        let index = table.index(self.index).filter(|_| !self.reads_rows() && self.search.is_none())?;
        Covering::new(table, index, wanted, self.fixed.as_deref().unwrap_or_default())
    }

    /// Whether it is read from its end.
    pub fn is_backward(&self) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.reverse)
    }

    /// For whom the rows that it leads to are counted.
    pub fn counted(&self, table: &TableDescriptor) -> Counted {
        match self.search.as_ref().and_then(|search| search.indexes.first()) {
            Some(index) => Counted::index(table, *index),
            None if self.is_full() => Counted::table(table),
            None => Counted::index(table, self.index),
        }
    }

    /// Counts one scan of the table, or of each index.
    pub fn count_scan(&self, table: &TableDescriptor, session: &EvalContext) {
        let others = self.search.iter().flat_map(|search| search.indexes.iter().skip(1));
        for counted in others.map(|index| Counted::index(table, *index)).chain([self.counted(table)]) {
            counted.add(session, RelationUse::Scans, 1);
        }
    }
}

/// A candidate with its values computed.
struct Bound<'p> {
    table: &'p TableDescriptor,
    candidate: &'p Candidate,
    /// Of the ranges that can hold a row.
    values: Vec<Values>,
}

impl<'p> Bound<'p> {
    /// `None` if with these values the index lacks rows that are wanted.
    fn new(
        table: &'p TableDescriptor,
        candidate: &'p Candidate,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Self>> {
        if candidate.unproven.as_ref().is_some_and(|(predicate, given)| !is_implied(predicate, given, context)) {
            return Ok(None);
        }
        let index = &table.indexes[candidate.index];
        let values = candidate.ranges.iter().filter_map(|range| range.values((table, index), context).transpose());
        Ok(Some(Self { table, candidate, values: values.collect::<SqlResult<_>>()? }))
    }

    fn estimate(&self) -> Estimate<'p> {
        Estimate { table: self.table, index: &self.table.indexes[self.candidate.index] }
    }

    fn is_primary(&self) -> bool {
        self.estimate().index.id == key::PRIMARY_INDEX
    }

    /// Whether the values leave all of the table, as a pattern without a fixed beginning does.
    fn is_open(&self) -> bool {
        let has_value = |range: &Range| range.limits.iter().any(|limit| !matches!(limit, Limit::NotNull));
        self.estimate().index.predicate.is_none()
            && self.candidate.ranges.iter().all(has_value)
            && self.values.iter().any(|values| values.equal.is_empty() && !values.is_bounded())
    }

    fn combinations(&self) -> usize {
        self.values.iter().map(Values::combinations).sum()
    }

    fn span_count(&self) -> usize {
        self.combinations() * self.candidate.slots(self.table)
    }

    fn rows(&self, session: &EvalContext) -> f64 {
        if self.candidate.names_keys(self.table) {
            return self.combinations() as f64;
        }
        self.values.iter().map(|values| self.estimate().rows(values, session)).sum()
    }

    fn cost(&self, rows: f64) -> f64 {
        match self.combinations() {
            0 => 0.0,
            combinations if self.is_primary() => {
                // A scan of the whole table begins in every slot, too.
                rows + ((combinations - 1) * self.candidate.slots(self.table)) as f64 * SEEK_COST
            }
            _ => (rows + self.span_count() as f64) * FETCH_COST,
        }
    }

    fn path(&self, is_ordered: bool) -> SqlResult<Path> {
        let (Estimate { table, index }, candidate) = (self.estimate(), self.candidate);
        let order = candidate.order.filter(|_| is_ordered);
        let mut found = Vec::with_capacity(self.span_count());
        for values in &self.values {
            values.spans((table, index), order.map(|order| order.skipped), &mut found)?;
        }
        found.sort_unstable();
        // Spans that only touch stay apart: they may differ in what their order skips.
        found.dedup_by(|((start, end), _), ((_, last_end), _)| {
            let overlaps = start < last_end;
            if overlaps && end > last_end {
                std::mem::swap(end, last_end);
            }
            overlaps
        });
        let merge =
            order.map(|order| Merge { reverse: order.reverse, skipped: found.iter().map(|one| one.1).collect() });
        Ok(Path {
            index: index.id,
            spans: found.into_iter().map(|(span, _)| wire_span(span)).collect(),
            names_keys: candidate.names_keys(table),
            narrowed: candidate.ranges.iter().map(Range::keys).max().unwrap_or(0),
            answered: candidate.answered,
            fixed: candidate.fixed.clone(),
            merge,
            search: None,
        })
    }
}

/// Whether conditions imply the predicate of a partial index, with the values of their parameters.
pub(super) fn is_implied(predicate: &Expr, given: &[Expr], context: &eval::Context<'_>) -> bool {
    plan::implied::implied_by_all(&context.folded(given).iter().collect::<Vec<_>>(), predicate)
}

/// A candidate or search with its cost and estimated rows.
struct Costed<'p> {
    cost: f64,
    rows: f64,
    way: Way<'p>,
}

enum Way<'p> {
    Ranges(Bound<'p>),
    Search(Resolved),
}

impl Paths {
    /// Estimated rows of the narrowest path, whatever the values are.
    pub fn generic_rows(&self) -> f64 {
        let table = &*self.table;
        let of_ranges = self.narrowing.iter().map(|candidate| {
            let estimate = Estimate { table, index: &table.indexes[candidate.index] };
            candidate.ranges.iter().map(|range| estimate.generic_rows(range)).sum()
        });
        of_ranges.chain(self.searches.iter().map(|search| search.generic_rows(table))).fold(table_rows(table), f64::min)
    }

    /// The indexes that a path may go through, for EXPLAIN where the values are not known.
    pub fn likeliest_indexes(&self, is_ordered: bool) -> Vec<IndexId> {
        let candidates = if is_ordered { self.ordered.get(..1).unwrap_or_default() } else { &self.narrowing };
        let mut indexes: Vec<IndexId> = candidates.iter().map(|one| self.table.indexes[one.index].id).collect();
        self.searches.iter().filter(|_| !is_ordered).for_each(|search| search.add_indexes(&self.table, &mut indexes));
        indexes
    }

    /// The best path through indexes, for those who read row by row; `None` if there is none for these values.
    pub fn narrowest(&self, context: &eval::Context<'_>) -> SqlResult<Option<Path>> {
        self.narrowest_within(usize::MAX, context)
    }

    /// The same, or `None` if the only candidate has more spans than the caller would read. Making them is most of the work then.
    pub fn narrowest_within(&self, spans_max: usize, context: &eval::Context<'_>) -> SqlResult<Option<Path>> {
        if let ([only], []) = (&self.narrowing[..], &self.searches[..]) {
            let bound = Bound::new(&self.table, only, context)?
                .filter(|bound| !bound.is_open() && bound.span_count() <= spans_max);
            return bound.map(|bound| bound.path(false)).transpose();
        }
        self.best_of(self.costed(context)?, false)
    }

    /// The cheapest path with its cost, for those who can have shards filter the rows. It may be the whole table.
    pub fn cheapest(&self, context: &eval::Context<'_>) -> SqlResult<(Path, f64)> {
        self.cheaper_than(table_rows(&self.table), context)
    }

    /// The same, if reading the whole table is taken to cost `scan_cost`.
    pub fn cheaper_than(&self, scan_cost: f64, context: &eval::Context<'_>) -> SqlResult<(Path, f64)> {
        let (mut costed, all) = (self.costed(context)?, table_rows(&self.table));
        costed.retain(|one| one.cost <= scan_cost);
        let cost = costed.first().map_or(all, |best| best.cost);
        Ok((self.best_of(costed, true)?.unwrap_or_else(|| Path::full(&self.table)), cost))
    }

    /// The path that has the rows in the wanted order, by [`Self::sorted_keys`] keys.
    pub fn ordered(&self, context: &eval::Context<'_>) -> SqlResult<Option<Path>> {
        self.bound_ordered(context)?.map(|bound| bound.path(true)).transpose()
    }

    /// That path with the cost of its first `wanted` rows, if about `matching` rows satisfy all conditions.
    pub fn ordered_with_cost(
        &self,
        wanted: usize,
        matching: f64,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<(Path, f64)>> {
        let Some(bound) = self.bound_ordered(context)? else { return Ok(None) };
        let read = bound.rows(context.session) * (wanted as f64 / matching.max(1.0)).min(1.0);
        let cost =
            read * if bound.is_primary() { SENT_COST } else { FETCH_COST } + bound.span_count() as f64 * FETCH_COST;
        Ok(Some((bound.path(true)?, cost)))
    }

    fn bound_ordered(&self, context: &eval::Context<'_>) -> SqlResult<Option<Bound<'_>>> {
        for candidate in &self.ordered {
            let bound = Bound::new(&self.table, candidate, context)?;
            if bound.as_ref().is_some_and(|bound| bound.span_count() <= MERGED_SPANS_MAX) {
                return Ok(bound);
            }
        }
        Ok(None)
    }

    /// What narrows with these values, the cheapest first.
    fn costed(&self, context: &eval::Context<'_>) -> SqlResult<Vec<Costed<'_>>> {
        let mut costed = Vec::with_capacity(self.narrowing.len() + self.searches.len());
        for candidate in &self.narrowing {
            if let Some(bound) = Bound::new(&self.table, candidate, context)?.filter(|bound| !bound.is_open()) {
                let rows = bound.rows(context.session);
                costed.push(Costed { cost: bound.cost(rows), rows, way: Way::Ranges(bound) });
            }
        }
        for search in &self.searches {
            if let Some(search) = search.resolve(&self.table, context)? {
                let rows = search.rows;
                costed.push(Costed { cost: (rows + 1.0) * FETCH_COST, rows, way: Way::Search(search) });
            }
        }
        costed.sort_by(|a, b| a.cost.total_cmp(&b.cost));
        Ok(costed)
    }

    /// The first of some ways alone, or a search of the first few. `pushes_down` says that shards filter the rows of spans.
    fn best_of(&self, costed: Vec<Costed<'_>>, pushes_down: bool) -> SqlResult<Option<Path>> {
        let can_intersect = |bound: &Bound<'_>| bound.span_count() <= INTERSECTED_SPANS_MAX;
        if let Some(Costed { way: Way::Ranges(best), .. }) = costed.first() {
            // A search would read the rows of the primary key twice.
            let is_trusted = best.is_primary() && (pushes_down || best.estimate().is_analyzed());
            let is_sure = best.values.is_empty() || best.candidate.names_keys(&self.table);
            if costed.len() == 1 || is_trusted || is_sure || !can_intersect(best) {
                return best.path(false).map(Some);
            }
        }
        let (mut intersected, mut fallback) = (Vec::new(), None);
        for Costed { rows, way, .. } in costed.into_iter().take(INTERSECTED_MAX) {
            match way {
                Way::Search(search) => intersected.push(search),
                Way::Ranges(bound) if can_intersect(&bound) => {
                    let path = bound.path(false)?;
                    intersected.push(Resolved::of(path.index, path.spans.iter().cloned(), rows));
                    fallback.get_or_insert(path);
                }
                Way::Ranges(_) => {}
            }
        }
        if intersected.is_empty() {
            return Ok(None);
        }
        let Resolved { lists, indexes, .. } = Resolved::combined(intersected, true);
        let (search, answered) = (Some(Search { postings: Postings::new(lists), indexes }), Answered::default());
        Ok(Some(Path { search, answered, ..fallback.unwrap_or_else(|| Path::full(&self.table)) }))
    }
}
