//! Referential actions: what becomes of the children of parents that have gone or changed.
//!
//! A key acts on the children of a whole batch of parents at once, and then the next key does. Where that order could be told from
//! PostgreSQL's, by triggers or by RESTRICT, the keys take turns for each parent.

use std::sync::Arc;

use access::rows::{ForeignKey, yield_point};
use bytes::Bytes;
use catalog::{Deferrable, ReferentialAction, TableDescriptor, row::RowDecoder};
use proto::{ObjectMode, kv::LockMode};
use query::SpillQueue;
use sql_error::SqlResult;
use types::{Datum, Oid, compare, text::check_domain};

use crate::{
    BATCH_ROWS, Dml, TablePlan,
    children::{ChildSearch, Children},
    references::{Deferred, ROUNDS_MAX, keys_keep_changing, same},
    target::TargetRow,
};

/// A row of a parent table, and what has become of it unless it is gone.
pub(crate) type ParentRow<'r> = (&'r [Datum], Option<&'r [Datum]>);

/// What a foreign key does to the children of some rows that have all gone, or all changed.
#[derive(Clone, Debug)]
pub struct Cascade {
    pub(crate) foreign: ForeignKey,
    pub(crate) is_delete: bool,
    pub(crate) parents: Vec<Parent>,
}

#[derive(Clone, Debug)]
pub(crate) struct Parent {
    /// Those of its children's referencing columns.
    pub(crate) values: Vec<Datum>,
    /// The same for its new version, if anything can refer to that.
    pub(crate) new_values: Option<Vec<Datum>>,
    /// As they were when it was written.
    pub(crate) children: Children,
}

impl Cascade {
    /// The role that it runs as.
    pub fn owner(&self, catalog: &catalog::Catalog) -> Oid {
        crate::cascade::owner_of(&self.foreign, catalog)
    }

    pub fn child(&self) -> &Arc<TableDescriptor> {
        &self.foreign.child
    }

    /// Whether the children go too, or are changed.
    pub fn deletes(&self) -> bool {
        self.is_delete && self.foreign.on_delete == ReferentialAction::Cascade
    }

    /// Positions of the columns that change, if the children stay.
    pub fn columns(&self) -> &[usize] {
        if self.is_delete { &self.foreign.set_columns } else { &self.foreign.columns }
    }

    /// One for each parent, for a table whose triggers may change the children of the next.
    pub fn for_each_parent(self) -> impl Iterator<Item = Self> {
        let Self { foreign, is_delete, parents } = self;
        parents.into_iter().map(move |parent| Self { foreign: foreign.clone(), is_delete, parents: vec![parent] })
    }
}

/// The rows that a cascade reaches, locked.
pub struct Followed {
    pub child: Arc<TableDescriptor>,
    /// Key, present values, and new ones; `None` for rows that go, too.
    pub rows: Vec<(Bytes, Vec<Datum>, Option<Vec<Datum>>)>,
}

/// The children that a cascade has yet to reach: those of parents with too many to be changed at once.
#[derive(Default)]
pub struct Remaining {
    has_begun: bool,
    /// Positions of such parents. The last is the present one.
    parents: Vec<usize>,
    /// Its children.
    keys: SpillQueue<Bytes>,
    /// One of them was missing, and may have another key by now.
    has_missed: bool,
    scans: usize,
}

impl Remaining {
    pub fn is_empty(&self) -> bool {
        self.has_begun && self.parents.is_empty()
    }

    /// The next children, locked, in their newest version, by the position of their parent.
    async fn next(&mut self, dml: &mut Dml<'_>, cascade: &Cascade) -> SqlResult<Vec<(usize, Vec<TargetRow>)>> {
        let Cascade { foreign, parents, .. } = cascade;
        let mut found = Vec::new();
        if !std::mem::replace(&mut self.has_begun, true) {
            found = dml.locked_children(foreign, parents, &mut self.parents).await?;
        }
        let Some(at) = self.parents.last().copied().filter(|_| found.is_empty()) else { return Ok(found) };
        let (values, queries) = (&parents[at].values[..], dml.queries);
        if self.keys.is_empty() {
            self.scans += 1;
            if self.scans > ROUNDS_MAX {
                return Err(keys_keep_changing());
            }
            dml.visit_children(foreign, values, &mut |key, _| self.keys.push(key, queries).map(|()| true)).await?;
        }
        let keys = self.keys.pop_batch()?.unwrap_or_default();
        let locked = dml.write_env().lock(&keys, LockMode::Update).await?;
        let rows = dml.still_referring((foreign, values), &RowDecoder::all(&foreign.child)?, &keys, locked).await?;
        self.has_missed |= rows.len() < keys.len();
        if self.keys.is_empty() && !std::mem::take(&mut self.has_missed) {
            self.parents.pop();
            self.scans = 0;
        }
        Ok(vec![(at, rows)])
    }
}

/// What one key has to do about one row.
struct Step {
    row: usize,
    key: usize,
    parent: Parent,
}

fn action_of(foreign: &ForeignKey, is_delete: bool) -> ReferentialAction {
    if is_delete { foreign.on_delete } else { foreign.on_update }
}

/// Whether a change concerns the children. They follow a key that is only written otherwise.
fn concerns(foreign: &ForeignKey, (old, new): ParentRow<'_>) -> bool {
    let is_unchanged = |old: &Datum, new: &Datum| same(old, new) && (old.is_null() || compare::identical(old, new));
    new.is_none_or(|new| !foreign.referenced.iter().all(|column| is_unchanged(&old[*column], &new[*column])))
}

impl Dml<'_> {
    /// Rows of a table were all deleted, or all changed.
    #[boxed::future]
    pub(crate) async fn follow_keys(&mut self, incoming: &[ForeignKey], rows: &[ParentRow<'_>]) -> SqlResult<()> {
        for rows in rows.chunks(BATCH_ROWS) {
            let is_delete = rows[0].1.is_none();
            let mut steps = self.steps(incoming, rows).await?;
            let restricts = |step: &Step| action_of(&incoming[step.key], is_delete) == ReferentialAction::Restrict;
            if self.cascades.is_some() || steps.iter().any(restricts) {
                steps.sort_by_key(|step| step.row);
            }
            let mut steps = steps.into_iter().peekable();
            while let Some(Step { row, key, parent }) = steps.next() {
                yield_point().await?;
                let (foreign, old) = (&incoming[key], rows[row].0);
                match action_of(foreign, is_delete) {
                    ReferentialAction::NoAction => self.defer(Deferred::NoChildren(foreign.clone(), old.to_vec())),
                    // A later batch may delete the children.
                    ReferentialAction::Restrict if is_delete && foreign.child.oid == foreign.parent.oid => {
                        self.deferred.push(Deferred::NoChildren(foreign.clone(), old.to_vec()));
                    }
                    ReferentialAction::Restrict => self.check_no_children(foreign, old).await?,
                    _ => {
                        // A parent with many children stays alone, so that memory holds no more than those.
                        let (is_small, mut parents) = (parent.children.is_some(), vec![parent]);
                        let joins = |next: &Step| is_small && next.key == key && next.parent.children.is_some();
                        parents.extend(std::iter::from_fn(|| steps.next_if(joins)).map(|step| step.parent));
                        self.cascade(Cascade { foreign: foreign.clone(), is_delete, parents }).await?;
                    }
                }
            }
        }
        Ok(())
    }

    /// What the keys have to do, one after the other. Rows without children are left out.
    async fn steps(&mut self, incoming: &[ForeignKey], rows: &[ParentRow<'_>]) -> SqlResult<Vec<Step>> {
        let is_delete = rows[0].1.is_none();
        let mut concerned: Vec<(Vec<usize>, Vec<Vec<Datum>>)> = Vec::with_capacity(incoming.len());
        for foreign in incoming {
            let changed = rows.iter().enumerate().filter(|(_, row)| concerns(foreign, **row));
            concerned
                .push(changed.filter_map(|(at, (old, _))| Some((at, foreign.child_values(old, self.eval)?))).unzip());
        }
        // The checks of a deferrable key stay pending until they are made.
        let is_put_off = |foreign: &ForeignKey| {
            foreign.deferrable != Deferrable::No && action_of(foreign, is_delete) == ReferentialAction::NoAction
        };
        let mut searches = Vec::with_capacity(incoming.len());
        for (foreign, (_, values)) in incoming.iter().zip(&concerned) {
            searches.push(ChildSearch::new(foreign, if is_put_off(foreign) { &[] } else { values }));
        }
        let found = Box::pin(ChildSearch::run_all(searches, self)).await?;
        let mut steps = Vec::new();
        for (key, ((positions, values), found)) in concerned.into_iter().zip(found).enumerate() {
            let (foreign, mut found) = (&incoming[key], found.into_iter());
            let acts =
                !matches!(action_of(foreign, is_delete), ReferentialAction::NoAction | ReferentialAction::Restrict);
            for (number, (row, values)) in positions.into_iter().zip(values).enumerate() {
                let children = found.next().flatten();
                // The child table's triggers for the statement fire even if no row of it changes.
                if children.as_ref().is_none_or(|found| !found.is_empty())
                    || (number == 0 && acts && self.cascades.is_some())
                {
                    let new_values = rows[row].1.and_then(|new| foreign.child_values(new, self.eval));
                    steps.push(Step { row, key, parent: Parent { values, new_values, children } });
                }
            }
        }
        Ok(steps)
    }

    /// Leaves it to the session, if that wants it, or to the outermost cascade, or else carries it out.
    async fn cascade(&mut self, cascade: Cascade) -> SqlResult<()> {
        match self.cascades.as_mut().or(self.nesting.queue()) {
            Some(postponed) => postponed.push(cascade),
            None => self.change_children(cascade).await?,
        }
        Ok(())
    }

    /// Finds and locks the next rows that a cascade reaches. The caller changes them before it asks for those that remain.
    #[boxed::future]
    pub async fn follow(&mut self, cascade: &Cascade, remaining: &mut Remaining) -> SqlResult<Followed> {
        let Cascade { foreign, is_delete, parents } = cascade;
        let (child, action) = (Arc::clone(&foreign.child), action_of(foreign, *is_delete));
        let children = remaining.next(self, cascade).await?;
        if cascade.deletes() {
            let rows = children.into_iter().flat_map(|(_, rows)| rows).map(|(key, row)| (key, row, None)).collect();
            return Ok(Followed { child, rows });
        }
        let (plan, whole) = (self.table_plan(&child)?, self.defaulting(foreign)?);
        let mut rows = Vec::new();
        for (parent, children) in children {
            for (key, old) in children {
                yield_point().await?;
                let mut new = old.clone();
                for (place, column) in cascade.columns().iter().enumerate() {
                    new[*column] = match (action, &parents[parent].new_values) {
                        (ReferentialAction::SetDefault, _) => self.key_default(&whole, &plan, *column)?,
                        (ReferentialAction::Cascade, Some(values)) => values[place].clone(),
                        _ => Datum::Null,
                    };
                    check_domain(child.columns[*column].sql_type, &new[*column], &self.eval.format)?;
                }
                plan.generate(&mut new, &self.context())?;
                // What they refer to is looked for when the statement ends, even if it is what they referred to before.
                if foreign.columns.iter().all(|column| same(&old[*column], &new[*column])) {
                    self.defer(Deferred::Parent(foreign.clone(), new.clone()));
                }
                rows.push((key, old, Some(new)));
            }
        }
        Ok(Followed { child, rows })
    }

    /// The table whose defaults SET DEFAULT gives: the one that the key was defined for. Its partitions may have others.
    fn defaulting(&mut self, foreign: &ForeignKey) -> SqlResult<Arc<TablePlan>> {
        let whole = self.catalog.table(foreign.defined_for()).cloned();
        self.table_plan(&whole.unwrap_or_else(|| Arc::clone(&foreign.child)))
    }

    /// What SET DEFAULT gives a child's column.
    fn key_default(&self, whole: &TablePlan, child: &TablePlan, column: usize) -> SqlResult<Datum> {
        let name = &child.table().columns[column].name;
        whole.table().position_by_name(name).map_or(Ok(Datum::Null), |at| self.default_of(whole, at))
    }

    /// The children of parents, locked, in their newest version, by the position of their parent. The positions of parents that have
    /// too many go to `large`.
    async fn locked_children(
        &mut self,
        foreign: &ForeignKey,
        parents: &[Parent],
        large: &mut Vec<usize>,
    ) -> SqlResult<Vec<(usize, Vec<TargetRow>)>> {
        let (decoder, mut found) = (RowDecoder::all(&foreign.child)?, Vec::with_capacity(parents.len()));
        self.lock_related(&foreign.child, ObjectMode::RowExclusive).await?;
        let mut open: Vec<(usize, Children)> =
            parents.iter().map(|parent| parent.children.clone()).enumerate().collect();
        for _ in 0..ROUNDS_MAX {
            let known: Vec<Bytes> = open.iter().flat_map(|(_, children)| children.iter().flatten()).cloned().collect();
            let (mut locked, mut missed) =
                (self.write_env().lock(&known, LockMode::Update).await?.into_iter(), Vec::new());
            for (at, children) in open {
                let Some(keys) = children else {
                    large.push(at);
                    continue;
                };
                let locked = locked.by_ref().take(keys.len()).collect();
                let rows = self.still_referring((foreign, &parents[at].values), &decoder, &keys, locked).await?;
                if rows.len() == keys.len() { found.push((at, rows)) } else { missed.push(at) }
            }
            if missed.is_empty() {
                found.sort_by_key(|(at, _)| *at);
                return Ok(found);
            }
            let values: Vec<_> = missed.iter().map(|at| parents[*at].values.clone()).collect();
            let again = Box::pin(ChildSearch::run_all(vec![ChildSearch::new(foreign, &values)], self)).await?;
            open = missed.into_iter().zip(again.into_iter().flatten()).collect();
        }
        Err(keys_keep_changing())
    }

    /// Those of some locked rows that are still children. One that is missing may only have got another primary key, which takes no
    /// lock on its parent.
    async fn still_referring(
        &mut self,
        (foreign, values): (&ForeignKey, &[Datum]),
        decoder: &RowDecoder,
        keys: &[Bytes],
        locked: Vec<kv::LockedRow>,
    ) -> SqlResult<Vec<TargetRow>> {
        let mut rows = Vec::with_capacity(keys.len());
        for (key, locked) in keys.iter().zip(locked) {
            yield_point().await?;
            let Some(value) = locked.value else { continue };
            let row = self.decode_locked(decoder, key, value).await?;
            if foreign.refers(&row, values)? {
                rows.push((key.clone(), row));
            }
        }
        Ok(rows)
    }
}
