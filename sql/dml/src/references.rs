//! Foreign keys: parents of new rows, and what becomes of children when a parent goes or changes.

use std::{ops::Bound, sync::Arc};

use access::{
    relation_counts::Counted,
    rows::{
        ForeignKey, PartDecoder, WaitingEntry, expand_beside, expand_locked, lock_same_row, wire_span, yield_point,
    },
};
use bytes::Bytes;
use catalog::{Deferrable, ReferentialAction, TableDescriptor, key, row::RowDecoder};
use functions::RelationUse;
use proto::{
    LockedObject, ObjectMode,
    kv::{LockMode, WaitPolicy},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, compare, text::check_domain};

use crate::{Dml, TablePlan, cascade::ChildChange, target::TargetRow};

/// How often rows are looked for again because others have given them new keys. Each round follows a commit of theirs.
const ROUNDS_MAX: usize = 1000;

/// A check that waits for the end of the statement.
#[derive(Clone, Debug)]
pub(crate) enum Deferred {
    /// A child's row needs its parent; for keys from a table to itself.
    Parent(ForeignKey, Vec<Datum>),
    /// A parent's row that is gone may have no children left (NO ACTION).
    NoChildren(ForeignKey, Vec<Datum>),
    /// A row has to be alone with its values, which are computed as the role that has written it.
    Alone(WaitingEntry, Oid),
}

impl Deferred {
    /// The constraint, and when it is checked.
    pub(crate) fn constraint(&self) -> (Oid, Deferrable) {
        match self {
            Self::Parent(foreign, _) | Self::NoChildren(foreign, _) => (foreign.oid, foreign.deferrable),
            Self::Alone(entry, _) => entry.constraint,
        }
    }

    /// The table whose row it is about.
    pub(crate) fn table(&self) -> Oid {
        match self {
            Self::Parent(foreign, _) => foreign.child.oid,
            Self::NoChildren(foreign, _) => foreign.parent.oid,
            Self::Alone(entry, _) => entry.table,
        }
    }

    /// The role that has queued it, if it evaluates anybody's code.
    pub(crate) fn queuer(&self) -> Option<Oid> {
        if let Self::Alone(_, role) = self { Some(*role) } else { None }
    }
}

/// What a foreign key does to the children of a row that has gone or changed, when the session carries it out.
#[derive(Clone, Debug)]
pub struct Cascade {
    foreign: ForeignKey,
    old: Vec<Datum>,
    /// `None` when the row has gone.
    new: Option<Vec<Datum>>,
}

impl Cascade {
    /// The role that it runs as.
    pub fn owner(&self, catalog: &catalog::Catalog) -> Oid {
        crate::cascade::owner_of(&self.foreign, catalog)
    }
}

/// The rows that a cascade reaches, locked.
pub struct Followed {
    pub child: Arc<TableDescriptor>,
    /// Key, present values, and new ones; `None` for rows that go, too.
    pub rows: Vec<(Bytes, Vec<Datum>, Option<Vec<Datum>>)>,
    /// Positions of the columns that change.
    pub columns: Vec<usize>,
}

impl Dml<'_> {
    /// Leaves the children of a row to the session, if it wants them, or to the outermost cascade.
    fn postpone(&mut self, foreign: &ForeignKey, old: &[Datum], new: Option<&[Datum]>) -> bool {
        let Some(cascades) = self.cascades.as_mut().or(self.nesting.queue()) else { return false };
        cascades.push(Cascade { foreign: foreign.clone(), old: old.to_vec(), new: new.map(<[Datum]>::to_vec) });
        true
    }

    /// Finds and locks the rows that a cascade reaches.
    #[boxed::future]
    pub async fn follow(&mut self, cascade: &Cascade) -> SqlResult<Followed> {
        let Cascade { foreign, old, new } = cascade;
        let (child, columns) = (Arc::clone(&foreign.child), foreign.columns.clone());
        let Some(values) = foreign.child_values(old, self.eval) else {
            return Ok(Followed { child, rows: Vec::new(), columns });
        };
        let action = if new.is_some() { foreign.on_update } else { foreign.on_delete };
        if action == ReferentialAction::Cascade && new.is_none() {
            let rows = self.locked_children(foreign, &values, LockMode::Update).await?;
            return Ok(Followed {
                child,
                rows: rows.into_iter().map(|(key, row)| (key, row, None)).collect(),
                columns,
            });
        }
        let replaced = new.as_ref().and_then(|new| foreign.child_values(new, self.eval));
        let plan = self.table_plan(&foreign.child)?;
        let whole = self.defaulting(foreign)?;
        let value = |dml: &Self, child: &TablePlan, column: usize| match action {
            ReferentialAction::SetDefault => dml.key_default(&whole, child, column),
            ReferentialAction::Cascade => {
                let place = columns.iter().position(|known| *known == column);
                let value = replaced.as_ref().zip(place).and_then(|(values, place)| values.get(place));
                Ok(value.cloned().unwrap_or(Datum::Null))
            }
            _ => Ok(Datum::Null),
        };
        let set = if new.is_none() { &foreign.set_columns } else { &foreign.columns };
        let rows = self.changed_children(foreign, (set, &values), &plan, &value).await?;
        let rows = rows.into_iter().map(|(key, old, new)| (key, old, Some(new))).collect();
        Ok(Followed { child, rows, columns: set.clone() })
    }

    /// Checks that new rows have their parents, and keeps these from going. With `olds`, rows whose referencing columns
    /// did not change are left alone.
    pub(crate) async fn check_parents(
        &mut self,
        plan: &TablePlan,
        rows: &[&[Datum]],
        olds: Option<&[&[Datum]]>,
    ) -> SqlResult<()> {
        for foreign in &plan.outgoing {
            for (at, row) in rows.iter().enumerate() {
                yield_point().await?;
                let same = |old: &&[Datum]| foreign.columns.iter().all(|column| same(&old[*column], &row[*column]));
                if olds.and_then(|olds| olds.get(at)).is_some_and(same) {
                    continue;
                }
                // Another part of the statement may still bring the parent.
                if foreign.parent.oid == foreign.child.oid || self.before.is_some() || self.waits(foreign) {
                    self.defer(Deferred::Parent(foreign.clone(), row.to_vec()));
                } else {
                    self.check_parent(foreign, row).await?;
                }
            }
        }
        Ok(())
    }

    /// Those of a statement's checks that do not hold yet. What holds does so to the end, as the parents are locked.
    #[boxed::future]
    pub(crate) async fn unmet(&mut self, checks: Vec<Deferred>) -> SqlResult<Vec<Deferred>> {
        let mut unmet = Vec::new();
        for check in checks {
            yield_point().await?;
            let met = match &check {
                Deferred::Parent(foreign, row) => self.check_parent(foreign, row).await,
                Deferred::NoChildren(..) | Deferred::Alone(..) => {
                    unmet.push(check);
                    continue;
                }
            };
            match met {
                Err(error) if error.state() == SqlState::ForeignKeyViolation => unmet.push(check),
                other => other?,
            }
        }
        Ok(unmet)
    }

    async fn check_parent(&mut self, foreign: &ForeignKey, row: &[Datum]) -> SqlResult<()> {
        if let Some(at) = foreign.at_parent_of(row, self.catalog, self.eval)? {
            let Some(entry) = at.parent_entry(row, self.eval)? else { return Ok(()) };
            if self.lock_parent(at, entry, row).await? {
                return Ok(());
            }
        }
        Err(foreign.missing_parent(row, self.catalog, self.eval))
    }

    /// Checks at the end of the transaction: the child's row may be gone or refer to something else by now.
    pub(crate) async fn check_parent_of_present(&mut self, foreign: &ForeignKey, row: &[Datum]) -> SqlResult<()> {
        let Err(missing) = self.check_parent(foreign, row).await else { return Ok(()) };
        let values: Vec<Datum> = foreign.columns.iter().map(|column| row[*column].clone()).collect();
        if self.children(foreign, &values).await?.is_empty() { Ok(()) } else { Err(missing) }
    }

    /// Takes the lock that a query on the table at the other end of a foreign key would take.
    async fn lock_related(&mut self, table: &TableDescriptor, mode: ObjectMode) -> SqlResult<()> {
        let relation = (LockedObject::relation(self.catalog.database_oid().0, table.oid.0), Some(table.storage_id));
        Ok(self.txn.lock_weakly(relation, mode.into(), self.lock_timeout_ms).await?)
    }

    /// Locks a key FOR KEY SHARE. Only a committed row is worth a wait, and only that row counts after it.
    async fn share_key(&mut self, key: &Bytes) -> SqlResult<kv::LockedRow> {
        let at_once =
            kv::RowLock { mode: LockMode::KeyShare, wait: WaitPolicy::Skip, timeout_ms: self.lock_timeout_ms };
        let found = self.txn.lock(std::slice::from_ref(key), at_once).await?.swap_remove(0);
        if !found.locked
            && let Some((_, seen_at)) = self.txn.latest_version(key).await?
        {
            return lock_same_row(self.txn, key, seen_at, kv::RowLock { wait: WaitPolicy::Block, ..at_once }).await;
        }
        Ok(found)
    }

    /// Locks the parent's row FOR KEY SHARE; answers whether it is there.
    async fn lock_parent(&mut self, foreign: &ForeignKey, entry: Bytes, row: &[Datum]) -> SqlResult<bool> {
        self.lock_related(&foreign.parent, ObjectMode::RowShare).await?;
        let mut row_key = None;
        for _ in 0..ROUNDS_MAX {
            let locked = self.share_key(&entry).await?;
            let Some(value) = locked.value else {
                if locked.locked && !locked.was_held {
                    self.txn.unlock(&entry).await?;
                }
                return Ok(false);
            };
            if foreign.is_primary() || self.lock_parent_row(foreign, &value, row).await? {
                return Ok(true);
            }
            // While this transaction waited the parent may have got another primary key, which the entry has by now.
            if row_key.replace(value.clone()) == Some(value) {
                return Ok(false);
            }
        }
        Err(keys_keep_changing())
    }

    /// Locks the row at a key FOR KEY SHARE; answers whether it is the parent of a row.
    async fn lock_parent_row(&mut self, foreign: &ForeignKey, key: &Bytes, row: &[Datum]) -> SqlResult<bool> {
        let locked = self.write_env().lock(std::slice::from_ref(key), LockMode::KeyShare).await?.swap_remove(0);
        let Some(value) = locked.value else { return Ok(false) };
        let mut decoder = PartDecoder::new(&foreign.parent, foreign.referenced.iter().copied())?;
        let value = expand_locked(self.txn, key, value, decoder.columns()).await?;
        let Some(values) = foreign.child_values(decoder.decode(&value)?, self.eval) else { return Ok(false) };
        foreign.refers(row, &values)
    }

    /// A row of the table was deleted.
    pub(crate) async fn follow_delete(&mut self, incoming: &[ForeignKey], old: &[Datum]) -> SqlResult<()> {
        for foreign in incoming {
            yield_point().await?;
            let Some(values) = foreign.child_values(old, self.eval) else { continue };
            match foreign.on_delete {
                ReferentialAction::NoAction => self.defer(Deferred::NoChildren(foreign.clone(), old.to_vec())),
                ReferentialAction::Restrict => self.check_no_children(foreign, old).await?,
                _ if self.postpone(foreign, old, None) => {}
                ReferentialAction::Cascade => {
                    let children = self.locked_children(foreign, &values, LockMode::Update).await?;
                    let child = self.table_plan(&foreign.child)?;
                    self.change_children(child, ChildChange::Delete(children)).await?;
                }
                ReferentialAction::SetNull | ReferentialAction::SetDefault => {
                    let null = foreign.on_delete == ReferentialAction::SetNull;
                    let whole = self.defaulting(foreign)?;
                    self.set_children(foreign, &foreign.set_columns, &values, &|dml, child, column| match null {
                        true => Ok(Datum::Null),
                        false => dml.key_default(&whole, child, column),
                    })
                    .await?;
                }
            }
        }
        Ok(())
    }

    /// A row of the table was changed.
    pub(crate) async fn follow_update(
        &mut self,
        incoming: &[ForeignKey],
        old: &[Datum],
        new: &[Datum],
    ) -> SqlResult<()> {
        for foreign in incoming {
            yield_point().await?;
            // Children follow a key that is only written otherwise.
            let unchanged =
                |old: &Datum, new: &Datum| same(old, new) && (old.is_null() || compare::identical(old, new));
            if foreign.referenced.iter().all(|column| unchanged(&old[*column], &new[*column])) {
                continue;
            }
            let Some(values) = foreign.child_values(old, self.eval) else { continue };
            match foreign.on_update {
                ReferentialAction::NoAction => self.defer(Deferred::NoChildren(foreign.clone(), old.to_vec())),
                ReferentialAction::Restrict => self.check_no_children(foreign, old).await?,
                _ if self.postpone(foreign, old, Some(new)) => {}
                ReferentialAction::Cascade => {
                    let replaced = foreign.child_values(new, self.eval);
                    let columns = foreign.columns.clone();
                    self.set_children(foreign, &foreign.columns, &values, &move |_, _, column| {
                        let place = columns.iter().position(|known| *known == column);
                        let value = replaced.as_ref().zip(place).and_then(|(values, place)| values.get(place));
                        Ok(value.cloned().unwrap_or(Datum::Null))
                    })
                    .await?;
                }
                ReferentialAction::SetNull | ReferentialAction::SetDefault => {
                    let null = foreign.on_update == ReferentialAction::SetNull;
                    let whole = self.defaulting(foreign)?;
                    self.set_children(foreign, &foreign.columns, &values, &|dml, child, column| match null {
                        true => Ok(Datum::Null),
                        false => dml.key_default(&whole, child, column),
                    })
                    .await?;
                }
            }
        }
        Ok(())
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

    /// Runs the checks put off to the end of the statement.
    pub(crate) async fn run_deferred(&mut self) -> SqlResult<()> {
        self.defer_entries();
        self.deferral.take_part(&mut self.deferred);
        while let Some(check) = self.deferred.pop() {
            yield_point().await?;
            match check {
                Deferred::Parent(foreign, row) => Box::pin(self.check_parent(&foreign, &row)).await?,
                Deferred::NoChildren(foreign, old) => Box::pin(self.check_no_children(&foreign, &old)).await?,
                Deferred::Alone(entry, _) => Box::pin(self.check_alone(&entry)).await?,
            }
        }
        Ok(())
    }

    /// 23503 if a row still refers to a parent that is gone, unless another row has taken its place.
    pub(crate) async fn check_no_children(&mut self, foreign: &ForeignKey, old: &[Datum]) -> SqlResult<()> {
        let Some(values) = foreign.child_values(old, self.eval) else { return Ok(()) };
        for _ in 0..ROUNDS_MAX {
            let children = self.children(foreign, &values).await?;
            let Some((_, child)) = children.last() else { return Ok(()) };
            if let Some(at) = foreign.at_parent_of(child, self.catalog, self.eval)?
                && let Some(entry) = at.parent_entry(child, self.eval)?
                && self.lock_parent(at, entry, child).await?
            {
                return Ok(());
            }
            // Other transactions may be deleting them. Those that are gone may only have got another primary key.
            let decoder = RowDecoder::all(&foreign.child)?;
            for (key, _) in &children {
                let locked = self.write_env().lock(std::slice::from_ref(key), LockMode::KeyShare).await?.swap_remove(0);
                if let Some(value) = locked.value
                    && foreign.refers(&self.decode_locked(&decoder, key, value).await?, &values)?
                {
                    return Err(foreign.still_referenced(old, self.catalog, self.eval));
                }
            }
        }
        Err(keys_keep_changing())
    }

    /// Gives children's referencing columns other values. What they then refer to is looked for when the statement
    /// ends, even if it is what they referred to before.
    async fn set_children(
        &mut self,
        foreign: &ForeignKey,
        columns: &[usize],
        values: &[Datum],
        value: &(dyn Fn(&Self, &TablePlan, usize) -> SqlResult<Datum> + Sync),
    ) -> SqlResult<()> {
        let child = self.table_plan(&foreign.child)?;
        let changes = self.changed_children(foreign, (columns, values), &child, value).await?;
        self.change_children(child, ChildChange::Update(changes)).await
    }

    /// Children with other values in their referencing columns.
    async fn changed_children(
        &mut self,
        foreign: &ForeignKey,
        (columns, values): (&[usize], &[Datum]),
        child: &TablePlan,
        value: &(dyn Fn(&Self, &TablePlan, usize) -> SqlResult<Datum> + Sync),
    ) -> SqlResult<Vec<(Bytes, Vec<Datum>, Vec<Datum>)>> {
        let children = self.locked_children(foreign, values, LockMode::Update).await?;
        let mut changes = Vec::with_capacity(children.len());
        for (key, old) in children {
            yield_point().await?;
            let mut new = old.clone();
            for column in columns {
                new[*column] = value(self, child, *column)?;
                check_domain(child.table().columns[*column].sql_type, &new[*column], &self.eval.format)?;
            }
            child.generate(&mut new, &self.context())?;
            if foreign.columns.iter().all(|column| same(&old[*column], &new[*column])) {
                self.defer(Deferred::Parent(foreign.clone(), new.clone()));
            }
            changes.push((key, old, new));
        }
        Ok(changes)
    }

    /// Children with these values, locked, in their newest version.
    async fn locked_children(
        &mut self,
        foreign: &ForeignKey,
        values: &[Datum],
        mode: LockMode,
    ) -> SqlResult<Vec<TargetRow>> {
        let decoder = RowDecoder::all(&foreign.child)?;
        self.lock_related(&foreign.child, ObjectMode::RowExclusive).await?;
        for _ in 0..ROUNDS_MAX {
            let found = self.children(foreign, values).await?;
            let keys: Vec<Bytes> = found.into_iter().map(|(key, _)| key).collect();
            let locked = self.write_env().lock(&keys, mode).await?;
            let mut rows = Vec::with_capacity(keys.len());
            for (key, locked) in keys.iter().zip(locked) {
                yield_point().await?;
                let Some(value) = locked.value else { continue };
                let row = self.decode_locked(&decoder, key, value).await?;
                if foreign.refers(&row, values)? {
                    rows.push((key.clone(), row));
                }
            }
            // A child that is missing may only have got another primary key, which takes no lock on its parent.
            if rows.len() == keys.len() {
                return Ok(rows);
            }
        }
        Err(keys_keep_changing())
    }

    /// Children with these values as of now, whatever this transaction's snapshot. Only their referencing columns are read.
    async fn children(&mut self, foreign: &ForeignKey, values: &[Datum]) -> SqlResult<Vec<TargetRow>> {
        let child = &foreign.child;
        self.lock_related(child, ObjectMode::RowShare).await?;
        let (index, spans) = child_spans(foreign, values)?;
        let is_whole = spans == key::index_spans(child, index);
        let counted = if is_whole { Counted::table(child) } else { Counted::index(child, index) };
        counted.add(self.eval, RelationUse::Scans, 1);
        let (mut decoder, mut rows) = (PartDecoder::new(child, foreign.columns.iter().copied())?, Vec::new());
        let mut scanner = self.txn.scan_newest(spans.into_iter().map(wire_span)).await?;
        while let Some(batch) = self.txn.next_batch(&mut scanner).await? {
            yield_point().await?;
            let stored = match index == key::PRIMARY_INDEX {
                true => batch,
                false => {
                    let keys: Vec<Bytes> = batch.into_iter().map(|(_, key)| key).collect();
                    let values = self.txn.get_beside(&scanner, &keys).await?;
                    keys.into_iter().zip(values).filter_map(|(key, value)| Some((key, value?))).collect()
                }
            };
            counted.add(self.eval, RelationUse::RowsRead, stored.len());
            for (key, value) in stored {
                yield_point().await?;
                let value = expand_beside((&*self.txn, &scanner), &key, value, decoder.columns()).await?;
                let row = decoder.decode(&value)?;
                if foreign.refers(row, values)? {
                    rows.push((key, row.to_vec()));
                }
            }
        }
        Ok(rows)
    }
}

fn keys_keep_changing() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not check a foreign key because of concurrent updates")
}

pub(crate) fn same(a: &Datum, b: &Datum) -> bool {
    a.is_null() == b.is_null() && (a.is_null() || compare::equal(a, b))
}

/// Where children with these values are: in an index that begins with the referencing columns, or anywhere.
pub(crate) fn child_spans(foreign: &ForeignKey, values: &[Datum]) -> SqlResult<(catalog::IndexId, Vec<key::KeySpan>)> {
    let child = &foreign.child;
    let mut best = (key::PRIMARY_INDEX, key::index_spans(child, key::PRIMARY_INDEX));
    let mut narrowed = 0;
    for index in child.indexes.iter().filter(|index| index.is_whole()) {
        let leading = index.columns.iter().map_while(|column| {
            let position = child.position(column.column)?;
            let place = foreign.columns.iter().position(|known| *known == position)?;
            (column.equality() == foreign.equality(place)).then(|| values[place].clone())
        });
        let equal: Vec<Datum> = leading.collect();
        if equal.is_empty() || equal.len() < narrowed {
            continue;
        }
        let spans = key::prefix_bounds(child, index, &equal, Bound::Unbounded, Bound::Unbounded)?;
        // Rows that are spread by more columns than these have to be looked for in every slot.
        if equal.len() > narrowed || spans.len() < best.1.len() {
            (narrowed, best) = (equal.len(), (index.id, spans));
        }
    }
    Ok(best)
}
