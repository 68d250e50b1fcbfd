//! The children of parents that have gone or changed: what one search has found for a window of events, and the rows themselves.
//!
//! The parents are locked, so only this transaction can add a child. What a search has found stays true until the write log counts a
//! write of the child table. A child that has gone since is noticed when it is locked.

use std::sync::Arc;

use access::{
    partitions::root_of,
    rows::{ForeignKey, yield_point},
};
use bytes::Bytes;
use catalog::{ReferentialAction, row::RowDecoder};
use functions::EvalContext;
use proto::{ObjectMode, kv::LockMode};
use query::SpillQueue;
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::{
    Event, Kind,
    child_search::{ChildSearch, Children},
    fire::{child_row, parent_row},
    references::{ROUNDS_MAX, keys_keep_changing},
};
use crate::{ChangePlan, Dml, locking::StoredRow, write_log::WriteLog};

/// The children of a window's parents.
pub(super) struct KnownChildren {
    searches: Vec<Search>,
    /// For each event, its search and what that has found.
    found: Vec<Option<(usize, Vec<Bytes>)>>,
}

/// The search by one foreign key.
struct Search {
    key: Arc<ForeignKey>,
    root: Oid,
    /// The write log's for the child table when its results were last known to be true.
    stamp: u32,
}

impl KnownChildren {
    /// Searches for the events from a position on, or for none.
    #[boxed::future]
    pub(super) async fn search(dml: &mut Dml<'_>, events: &[Event], from: Option<usize>) -> SqlResult<Self> {
        let mut known = Self { searches: Vec::new(), found: vec![None; events.len()] };
        // For each search, the positions of its events and the values of their children.
        let mut sought: Vec<(Vec<usize>, Vec<Vec<Datum>>)> = Vec::new();
        for (at, event) in events.iter().enumerate().skip(from.unwrap_or(events.len())) {
            let Kind::Parent { key, .. } = &*event.kind else { continue };
            let is_same = |search: &Search| (search.key.oid, search.key.parent.oid) == (key.oid, key.parent.oid);
            let number = known.searches.iter().position(is_same).unwrap_or_else(|| {
                let root = root_of(&key.child, dml.catalog).oid;
                known.searches.push(Search { key: Arc::clone(key), root, stamp: dml.state.log.stamp(root) });
                sought.push(Default::default());
                sought.len() - 1
            });
            match key.sought_values(&parent_row(key, &event.values), dml.eval) {
                None => known.found[at] = Some((number, Vec::new())),
                Some(values) if !may_gain_children(&events[..at], (key, event), &values, dml.eval)? => {
                    sought[number].0.push(at);
                    sought[number].1.push(values);
                }
                Some(_) => {}
            }
        }
        let searches =
            known.searches.iter().zip(&sought).map(|(search, (_, values))| ChildSearch::new(&search.key, values));
        let found = ChildSearch::run_all(searches.collect(), dml).await?;
        for (number, ((positions, _), found)) in sought.iter().zip(found).enumerate() {
            positions
                .iter()
                .zip(found)
                .for_each(|(at, children)| known.found[*at] = children.map(|children| (number, children)));
        }
        Ok(known)
    }

    /// The keys of the children of an event's parent; `None` if they are many, or may be others by now.
    pub(super) fn of(&self, event: usize, log: &WriteLog) -> Option<&[Bytes]> {
        let (number, children) = self.found[event].as_ref()?;
        let search = &self.searches[*number];
        (search.stamp == log.stamp(search.root)).then_some(children)
    }

    /// The searches that are true now, and to which an action that is about to run adds no child.
    pub(super) fn unaffected_by(&self, plan: &ChangePlan, is_delete: bool, log: &WriteLog) -> Vec<usize> {
        let (Some(own), action) = (&plan.action_of, &plan.actions[0]) else { return Vec::new() };
        let is_assigned = |name: &str| action.assigned.iter().any(|at| plan.table().columns[*at].name == name);
        let adds_none = |key: &ForeignKey| {
            let mut columns = key.columns.iter().map(|at| &key.child.columns[*at]);
            match own.action(is_delete) {
                _ if plan.traits.effects.runs || plan.traits.writes_first => false,
                ReferentialAction::Cascade if is_delete => true,
                // See `may_gain_children`.
                ReferentialAction::Cascade if key.defined_as() == own.defined_as() => true,
                how => {
                    !action.may_move
                        && !columns.any(|column| {
                            column.generated.is_some()
                                || (how != ReferentialAction::SetNull && is_assigned(&column.name))
                        })
                }
            }
        };
        let searches = self.searches.iter().enumerate();
        searches
            .filter(|(_, search)| search.stamp == log.stamp(search.root) && adds_none(&search.key))
            .map(|(at, _)| at)
            .collect()
    }

    /// That action has run.
    pub(super) fn confirm(&mut self, searches: &[usize], log: &WriteLog) {
        searches.iter().for_each(|at| self.searches[*at].stamp = log.stamp(self.searches[*at].root));
    }
}

/// Whether the cascade of an earlier event gives children these values. Within one change none does: a row gets a key only after
/// the row that had it has given it up.
fn may_gain_children(
    earlier: &[Event],
    (key, event): (&ForeignKey, &Event),
    values: &[Datum],
    eval: &EvalContext,
) -> SqlResult<bool> {
    if key.on_update != ReferentialAction::Cascade {
        return Ok(false);
    }
    for other in earlier.iter().filter(|other| other.stamp != event.stamp) {
        if let Kind::Parent { key: known, is_delete: false, .. } = &*other.kind
            && known.defined_as() == key.defined_as()
        {
            let new = known.child_values(&parent_row(known, &other.values[known.columns.len()..]), eval);
            if new.map_or(Ok(true), |new| key.refers(&child_row(key, &new), values))? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// A parent whose children an action changes.
pub(super) struct Parent {
    /// Those of its children's referencing columns.
    pub(super) values: Vec<Datum>,
    /// The new values of its referenced columns, unless it has gone.
    pub(super) new_key: Vec<Datum>,
    children: Children,
}

impl Parent {
    /// `None` if nothing in the key's table or partition can refer to it.
    pub(super) fn of(key: &ForeignKey, event: &Event, children: Option<&[Bytes]>, eval: &EvalContext) -> Option<Self> {
        let values = key.sought_values(&parent_row(key, &event.values), eval)?;
        Some(Self::new(key, event, values, children))
    }

    /// For work on behalf of all partitions. `None` if nothing in any of them can refer to it.
    pub(super) fn of_all_partitions(key: &ForeignKey, event: &Event, eval: &EvalContext) -> Option<Self> {
        let values = key.child_values(&parent_row(key, &event.values), eval)?;
        Some(Self::new(key, event, values, None))
    }

    fn new(key: &ForeignKey, event: &Event, values: Vec<Datum>, children: Option<&[Bytes]>) -> Self {
        Self { values, new_key: event.values[key.columns.len()..].to_vec(), children: children.map(<[_]>::to_vec) }
    }
}

/// Children, locked and in their newest version, by the position of their parent.
type Found = Vec<(usize, Vec<StoredRow>)>;

/// Yields the children of some parents: at once those that are known, and then the others parent by parent, in batches.
pub(super) struct ChildRows<'c> {
    key: &'c ForeignKey,
    parents: &'c [Parent],
    decoder: &'c RowDecoder,
    has_begun: bool,
    /// Positions of the parents whose children are scanned for. The last is the present one.
    scanned: Vec<usize>,
    /// Its children.
    keys: SpillQueue<Bytes>,
    /// One of them was missing, and may have another key by now.
    has_missed: bool,
    scans: usize,
}

impl<'c> ChildRows<'c> {
    pub(super) fn new(key: &'c ForeignKey, parents: &'c [Parent], decoder: &'c RowDecoder) -> Self {
        let (has_begun, scanned, keys, has_missed, scans) = Default::default();
        Self { key, parents, decoder, has_begun, scanned, keys, has_missed, scans }
    }

    /// The caller changes them before it asks for more.
    #[boxed::future]
    pub(super) async fn next(&mut self, dml: &mut Dml<'_>) -> SqlResult<Option<Found>> {
        if !std::mem::replace(&mut self.has_begun, true) {
            return self.lock_known(dml).await.map(Some);
        }
        let (Some(at), queries) = (self.scanned.last().copied(), dml.queries) else { return Ok(None) };
        if self.keys.is_empty() {
            self.scans += 1;
            if self.scans > ROUNDS_MAX {
                return Err(keys_keep_changing());
            }
            dml.visit_children(self.key, &self.parents[at].values, &mut |key, _| {
                self.keys.push(key, queries).map(|()| true)
            })
            .await?;
        }
        let keys = self.keys.pop_batch()?.unwrap_or_default();
        let locked = dml.write_env().lock(&keys, LockMode::Update).await?;
        let rows = self.still_referring(dml, at, &keys, locked).await?;
        self.has_missed |= rows.len() < keys.len();
        if self.keys.is_empty() && !std::mem::take(&mut self.has_missed) {
            self.scanned.pop();
            self.scans = 0;
        }
        Ok(Some(vec![(at, rows)]))
    }

    async fn lock_known(&mut self, dml: &mut Dml<'_>) -> SqlResult<Found> {
        let mut found = Vec::with_capacity(self.parents.len());
        dml.lock_related(&self.key.child, ObjectMode::RowExclusive).await?;
        let mut open: Vec<(usize, Children)> =
            self.parents.iter().map(|parent| parent.children.clone()).enumerate().collect();
        for _ in 0..ROUNDS_MAX {
            let known: Vec<Bytes> = open.iter().flat_map(|(_, children)| children.iter().flatten()).cloned().collect();
            let (mut locked, mut missed) =
                (dml.write_env().lock(&known, LockMode::Update).await?.into_iter(), Vec::new());
            for (at, children) in open {
                let Some(keys) = children else {
                    self.scanned.insert(0, at);
                    continue;
                };
                let rows = self.still_referring(dml, at, &keys, locked.by_ref().take(keys.len()).collect()).await?;
                if rows.len() == keys.len() { found.push((at, rows)) } else { missed.push(at) }
            }
            if missed.is_empty() {
                found.sort_by_key(|(at, _)| *at);
                return Ok(found);
            }
            let values: Vec<_> = missed.iter().map(|at| self.parents[*at].values.clone()).collect();
            let again = Box::pin(ChildSearch::run_all(vec![ChildSearch::new(self.key, &values)], dml)).await?;
            open = missed.into_iter().zip(again.into_iter().flatten()).collect();
        }
        Err(keys_keep_changing())
    }

    /// Those of some locked rows that are still children of a parent. One that is missing may only have got another primary key,
    /// which takes no lock on its parent.
    async fn still_referring(
        &self,
        dml: &mut Dml<'_>,
        parent: usize,
        keys: &[Bytes],
        locked: Vec<kv::LockedRow>,
    ) -> SqlResult<Vec<StoredRow>> {
        let mut rows = Vec::with_capacity(keys.len());
        for (key, locked) in keys.iter().zip(locked) {
            yield_point().await?;
            let Some(value) = locked.value else { continue };
            let row = StoredRow::read(dml.txn, self.decoder, key.clone(), value).await?;
            if self.key.refers(&row.values, &self.parents[parent].values)? {
                rows.push(row);
            }
        }
        Ok(rows)
    }
}
