//! Finding the children of many parents with shared requests, instead of a scan for each.
//!
//! The parents are locked, so nobody else adds a child. One that this transaction adds later is checked for its parent then.

use std::{collections::VecDeque, ops::Bound};

use access::{
    relation_counts::Counted,
    rows::{ForeignKey, PartDecoder, expand, wire_span, yield_point},
};
use ahash::AHashMap;
use bytes::Bytes;
use catalog::{IndexId, key};
use functions::{EvalContext, RelationUse};
use futures::future::try_join_all;
use kv::{KeyValue, ScanOptions, SnapshotReader};
use proto::{ObjectMode, kv::Span};
use sql_error::SqlResult;
use types::Datum;

use crate::Dml;

/// Spans that are scanned together.
const SPANS_MAX: usize = 16 << 10;
/// Children that one search keeps for all of its parents. Each has an even share.
const CHILDREN_MAX: usize = 16 << 10;

/// The keys of a parent's children; `None` if it has more than its share.
pub(crate) type Children = Option<Vec<Bytes>>;

/// Where children with some values are: in an index that begins with the referencing columns, or anywhere.
pub(crate) struct ChildSpans {
    pub(crate) index: IndexId,
    pub(crate) spans: Vec<key::KeySpan>,
    /// How many of the columns narrow them.
    pub(crate) narrowed: usize,
}

impl ChildSpans {
    pub(crate) fn of(foreign: &ForeignKey, values: &[Datum]) -> SqlResult<Self> {
        let child = &foreign.child;
        let mut best = None::<Self>;
        for index in child.indexes.iter().filter(|index| index.is_whole()) {
            let leading = index.columns.iter().map_while(|column| {
                let position = child.position(column.column)?;
                let place = foreign.columns.iter().position(|known| *known == position)?;
                (column.equality() == foreign.equality(place)).then(|| values[place].clone())
            });
            let equal: Vec<Datum> = leading.collect();
            if equal.len() < best.as_ref().map_or(1, |best| best.narrowed) {
                continue;
            }
            let spans = key::prefix_bounds(child, index, &equal, Bound::Unbounded, Bound::Unbounded)?;
            // Rows that are spread by more columns than these have to be looked for in every slot.
            if best.as_ref().is_none_or(|best| equal.len() > best.narrowed || spans.len() < best.spans.len()) {
                best = Some(Self { index: index.id, spans, narrowed: equal.len() });
            }
        }
        let index = key::PRIMARY_INDEX;
        Ok(best.unwrap_or_else(|| Self { index, spans: key::index_spans(child, index), narrowed: 0 }))
    }

    pub(crate) fn counted(&self, foreign: &ForeignKey) -> Counted {
        if self.narrowed == 0 { Counted::table(&foreign.child) } else { Counted::index(&foreign.child, self.index) }
    }
}

/// The search for the children of some parents by one foreign key.
pub(crate) struct ChildSearch<'s> {
    foreign: &'s ForeignKey,
    /// For each parent, the values of its children's referencing columns.
    parents: &'s [Vec<Datum>],
    found: Vec<Children>,
    /// What is left to scan, each span with its parent. Without an index the spans are those of the table, for all parents.
    left: VecDeque<(Option<usize>, Span)>,
}

impl<'s> ChildSearch<'s> {
    pub(crate) fn new(foreign: &'s ForeignKey, parents: &'s [Vec<Datum>]) -> Self {
        Self { foreign, parents, found: vec![Some(Vec::new()); parents.len()], left: VecDeque::new() }
    }

    /// Runs some searches side by side, on what is committed now and the transaction's own writes. Answers the children of each parent
    /// of each.
    pub(crate) async fn run_all(
        mut searches: Vec<ChildSearch<'s>>,
        dml: &mut Dml<'_>,
    ) -> SqlResult<Vec<Vec<Children>>> {
        if searches.iter().any(|search| !search.parents.is_empty()) {
            for search in searches.iter().filter(|search| !search.parents.is_empty()) {
                dml.lock_related(&search.foreign.child, ObjectMode::RowShare).await?;
            }
            if dml.txn.tracks_reads() {
                dml.txn.snapshot().await?;
            }
            let mut spans = Vec::new();
            for search in
                searches.iter().filter(|search| dml.txn.client().regions().are_several() && !search.parents.is_empty())
            {
                spans.extend(
                    key::table_spans(search.foreign.child.storage_id, &search.foreign.child.sharding)
                        .into_iter()
                        .map(wire_span),
                );
            }
            let (reader, _pin) = dml.txn.newest_reader_of(spans).await?;
            let running: Vec<_> = searches.iter_mut().map(|search| search.run(&reader, dml.eval)).collect();
            try_join_all(running).await?;
            searches.iter().try_for_each(|search| search.note_reads(dml.txn))?;
        }
        Ok(searches.into_iter().map(|search| search.found).collect())
    }

    /// SERIALIZABLE fails on a child that is newer than its snapshot. That there is none, the parent's lock keeps true.
    fn note_reads(&self, txn: &mut kv::Txn) -> SqlResult<()> {
        for (values, found) in self.parents.iter().zip(&self.found) {
            if txn.tracks_reads() && (self.parents.len() == 1 || found.as_ref().is_some_and(|found| !found.is_empty()))
            {
                ChildSpans::of(self.foreign, values)?.spans.into_iter().for_each(|span| txn.note_read(wire_span(span)));
            }
        }
        Ok(())
    }

    async fn run(&mut self, reader: &SnapshotReader, eval: &EvalContext) -> SqlResult<()> {
        let Some(first) = self.parents.first() else { return Ok(()) };
        let place = ChildSpans::of(self.foreign, first)?;
        let (by_entry, counted) = (self.begin(&place, eval)?, place.counted(self.foreign));
        let mut decoder = PartDecoder::new(&self.foreign.child, self.foreign.columns.iter().copied())?;
        let share = CHILDREN_MAX.div_ceil(self.parents.len());
        let options =
            ScanOptions { reverse: false, batch_rows: if place.narrowed == 0 { 0 } else { share as u32 + 1 } };
        let is_exact = place.index != key::PRIMARY_INDEX && place.narrowed == self.foreign.columns.len();
        while !self.left.is_empty() && self.found.iter().any(Option::is_some) {
            let (owners, mut rows) = self.scan(reader, options).await?;
            counted.add(eval, RelationUse::RowsRead, rows.len());
            if place.index != key::PRIMARY_INDEX {
                rows = rows_of(reader, rows, is_exact).await?;
            }
            if !is_exact {
                expand(reader, &mut rows, decoder.columns()).await?;
            }
            for (mut owner, (key, value)) in owners.into_iter().zip(rows) {
                yield_point().await?;
                if !is_exact {
                    let row = decoder.decode(&value)?;
                    owner = match owner {
                        Some(at) => self.foreign.refers(row, &self.parents[at])?.then_some(at),
                        None => self.entry_of(row, eval).and_then(|entry| by_entry.get(&entry).copied()),
                    };
                }
                if let Some(found) = owner.map(|at| &mut self.found[at]) {
                    found.iter_mut().for_each(|found| found.push(key.clone()));
                    found.take_if(|found| found.len() > share);
                }
            }
            self.left.retain(|(owner, _)| owner.is_none_or(|at| self.found[at].is_some()));
        }
        let scans = if place.narrowed == 0 { 1 } else { self.found.iter().flatten().count() };
        counted.add(eval, RelationUse::Scans, scans);
        Ok(())
    }

    /// Lists the spans. If they are those of the table, answers the parents by their keys.
    fn begin(&mut self, place: &ChildSpans, eval: &EvalContext) -> SqlResult<AHashMap<Bytes, usize>> {
        let mut by_entry = AHashMap::new();
        if place.narrowed == 0 {
            self.left.extend(place.spans.iter().map(|span| (None, wire_span(span.clone()))));
        }
        let mut row = vec![Datum::Null; self.foreign.child.columns.len()];
        for (at, values) in self.parents.iter().enumerate() {
            if place.narrowed > 0 {
                self.left.extend(
                    ChildSpans::of(self.foreign, values)?.spans.into_iter().map(|span| (Some(at), wire_span(span))),
                );
                continue;
            }
            self.foreign.columns.iter().zip(values).for_each(|(column, value)| row[*column] = value.clone());
            // A key that comes a second time, or cannot be computed, is left to a scan of its own.
            if self.entry_of(&row, eval).is_none_or(|entry| *by_entry.entry(entry).or_insert(at) != at) {
                self.found[at] = None;
            }
        }
        Ok(by_entry)
    }

    /// The key of a row's parent. A row for which that is an error has none.
    fn entry_of(&self, row: &[Datum], eval: &EvalContext) -> Option<Bytes> {
        self.foreign.parent_entry(row, eval).ok().flatten()
    }

    /// One round of scans: the entries, and the parent of the span that each is from.
    async fn scan(
        &mut self,
        reader: &SnapshotReader,
        options: ScanOptions,
    ) -> SqlResult<(Vec<Option<usize>>, Vec<KeyValue>)> {
        let count = self.left.len().min(SPANS_MAX);
        let (parents, scans): (Vec<_>, Vec<_>) =
            self.left.drain(..count).map(|(at, span)| (at, (span, options))).unzip();
        let (mut owners, mut entries) = (Vec::new(), Vec::new());
        for (parent, (found, rest)) in parents.into_iter().zip(reader.scan_each(&scans).await?) {
            owners.extend(std::iter::repeat_n(parent, found.len()));
            entries.extend(found);
            self.left.extend(rest.map(|rest| (parent, rest)));
        }
        Ok((owners, entries))
    }
}

/// The rows that index entries lead to, or only their keys.
async fn rows_of(reader: &SnapshotReader, entries: Vec<KeyValue>, only_keys: bool) -> SqlResult<Vec<KeyValue>> {
    let keys: Vec<Bytes> = entries.into_iter().map(|(_, row_key)| row_key).collect();
    let values = if only_keys { vec![Some(Bytes::new()); keys.len()] } else { reader.get(&keys).await? };
    let missing = || sql_error::SqlError::new(sql_error::SqlState::DataCorrupted, "an index entry leads to no row");
    keys.into_iter().zip(values).map(|(key, value)| Ok((key, value.ok_or_else(missing)?))).collect()
}
