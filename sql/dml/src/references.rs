//! Checks of foreign keys: that new rows have their parents, and that parents which have gone had no children.

use access::rows::{
    ForeignKey, PartDecoder, WaitingEntry, expand_beside, expand_locked, lock_same_row, wire_span, yield_point,
};
use bytes::Bytes;
use catalog::{Deferrable, TableDescriptor, key, row::RowDecoder};
use functions::RelationUse;
use kv::{Lookahead, Prefetch};
use proto::{
    LockedObject, ObjectMode,
    kv::{LockMode, WaitPolicy},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, compare};

use crate::{
    BATCH_ROWS, Dml, Prefetcher, TablePlan,
    children::{ChildSearch, ChildSpans},
    prefetch::keeps_parent,
    target::TargetRow,
};

/// How often rows are looked for again because others have given them new keys. Each round follows a commit of theirs.
pub(crate) const ROUNDS_MAX: usize = 1000;

type ChildVisitor<'v> = dyn FnMut(Bytes, &[Datum]) -> SqlResult<bool> + Send + 'v;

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

/// What becomes of a check whose row has no parent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Orphan {
    Fails,
    /// At the end of the transaction the row may be gone or refer to something else.
    FailsIfPresent,
}

impl Dml<'_> {
    /// Whether the parents of rows are checked at the end of the statement or later. Another row or part of it may still bring them.
    pub(crate) fn puts_off(&self, foreign: &ForeignKey) -> bool {
        foreign.parent.oid == foreign.child.oid || self.before.is_some() || self.waits(foreign)
    }

    /// Checks that new rows have their parents, and keeps these from going. With `olds`, rows whose referencing columns
    /// did not change are left alone.
    pub(crate) async fn check_parents(
        &mut self,
        plan: &TablePlan,
        rows: &[&[Datum]],
        olds: Option<&[&[Datum]]>,
    ) -> SqlResult<()> {
        let mut checks = Vec::new();
        for foreign in &plan.outgoing {
            for (at, row) in rows.iter().enumerate() {
                yield_point().await?;
                match keeps_parent(foreign, row, olds.and_then(|olds| olds.get(at).copied())) {
                    true => {}
                    false if self.puts_off(foreign) => self.defer(Deferred::Parent(foreign.clone(), row.to_vec())),
                    false => checks.push((foreign, *row)),
                }
            }
        }
        let mut ahead = Lookahead::begin(self.txn);
        for (at, (foreign, row)) in checks.iter().enumerate() {
            yield_point().await?;
            if let Some(window) = ahead.due(self.txn, at, checks.len()).filter(|window| window.len() > 1) {
                let mut prefetcher = Prefetcher::default();
                checks[window].iter().for_each(|(foreign, row)| prefetcher.add_parent(self, foreign, row));
                prefetcher.lock(self).await?;
            }
            self.check_parent(foreign, row).await?;
        }
        ahead.end(self.txn).await;
        Ok(())
    }

    /// Prefetches the parents for the checks from a position on, if it is time to.
    async fn prefetch_parents(&mut self, ahead: &mut Lookahead, checks: &[Deferred], at: usize) -> SqlResult<()> {
        let Some(window) = ahead.due(self.txn, at, checks.len()) else { return Ok(()) };
        let mut prefetcher = Prefetcher::default();
        for check in &checks[window] {
            if let Deferred::Parent(foreign, row) = check {
                prefetcher.add_parent(self, foreign, row);
            }
        }
        prefetcher.lock(self).await
    }

    /// Those of a statement's checks that do not hold yet. What holds does so to the end, as the parents are locked.
    #[boxed::future]
    pub(crate) async fn unmet(&mut self, mut checks: Vec<Deferred>) -> SqlResult<Vec<Deferred>> {
        let (mut ahead, mut are_met) = (Lookahead::begin(self.txn), Vec::with_capacity(checks.len()));
        for (at, check) in checks.iter().enumerate() {
            yield_point().await?;
            self.prefetch_parents(&mut ahead, &checks, at).await?;
            are_met.push(match check {
                Deferred::Parent(foreign, row) => match self.check_parent(foreign, row).await {
                    Err(error) if error.state() == SqlState::ForeignKeyViolation => false,
                    checked => checked.map(|()| true)?,
                },
                Deferred::NoChildren(..) | Deferred::Alone(..) => false,
            });
        }
        ahead.end(self.txn).await;
        let mut are_met = are_met.into_iter();
        checks.retain(|_| are_met.next() == Some(false));
        Ok(checks)
    }

    /// Makes checks in their order.
    #[boxed::future]
    pub(crate) async fn make_checks(&mut self, checks: &[Deferred], orphan: Orphan) -> SqlResult<()> {
        let mut ahead = Lookahead::begin(self.txn);
        let mut childless = Vec::new();
        for (at, check) in checks.iter().enumerate() {
            yield_point().await?;
            self.prefetch_parents(&mut ahead, checks, at).await?;
            if at % BATCH_ROWS == 0 {
                childless = self.childless(&checks[at..checks.len().min(at + BATCH_ROWS)]).await?;
            }
            match check {
                Deferred::Parent(foreign, row) if orphan == Orphan::Fails => self.check_parent(foreign, row).await?,
                Deferred::Parent(foreign, row) => self.check_parent_of_present(foreign, row).await?,
                Deferred::NoChildren(..) if childless[at % BATCH_ROWS] => {}
                Deferred::NoChildren(foreign, old) => self.check_no_children(foreign, old).await?,
                Deferred::Alone(entry, _) => self.check_alone(entry).await?,
            }
        }
        ahead.end(self.txn).await;
        Ok(())
    }

    /// For each check, whether it is about a parent that is known to have no children.
    async fn childless(&mut self, checks: &[Deferred]) -> SqlResult<Vec<bool>> {
        /// A key with the positions of its checks and their values.
        type Grouped<'k> = (&'k ForeignKey, Vec<usize>, Vec<Vec<Datum>>);
        let mut keys: Vec<Grouped<'_>> = Vec::new();
        for (at, check) in checks.iter().enumerate() {
            let Deferred::NoChildren(foreign, old) = check else { continue };
            let Some(values) = foreign.child_values(old, self.eval) else { continue };
            let is_same = |known: &ForeignKey| (known.oid, known.child.oid) == (foreign.oid, foreign.child.oid);
            match keys.iter_mut().find(|(known, ..)| is_same(known)) {
                Some((_, positions, parents)) => {
                    positions.push(at);
                    parents.push(values);
                }
                None => keys.push((foreign, vec![at], vec![values])),
            }
        }
        let mut childless = vec![false; checks.len()];
        if keys.iter().map(|(_, positions, _)| positions.len()).sum::<usize>() > 1 {
            let searches = keys.iter().map(|(foreign, _, parents)| ChildSearch::new(foreign, parents)).collect();
            let found = ChildSearch::run_all(searches, self).await?.into_iter().flatten();
            for (at, children) in keys.iter().flat_map(|(_, positions, _)| positions).zip(found) {
                childless[*at] = children.is_some_and(|children| children.is_empty());
            }
        }
        Ok(childless)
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
    async fn check_parent_of_present(&mut self, foreign: &ForeignKey, row: &[Datum]) -> SqlResult<()> {
        let Err(missing) = self.check_parent(foreign, row).await else { return Ok(()) };
        let values: Vec<Datum> = foreign.columns.iter().map(|column| row[*column].clone()).collect();
        if self.children(foreign, &values).await?.is_empty() { Ok(()) } else { Err(missing) }
    }

    /// Takes the lock that a query on the table at the other end of a foreign key would take.
    pub(crate) async fn lock_related(&mut self, table: &TableDescriptor, mode: ObjectMode) -> SqlResult<()> {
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

    /// Whether the row at a key is there and locked, so that it stays.
    pub(crate) fn has_locked_parent(&self, key: &Bytes) -> bool {
        self.txn.holds_row(key, LockMode::KeyShare) && self.txn.locked_format(key).is_some_and(|format| format != 0)
    }

    /// Locks the parent's row FOR KEY SHARE; answers whether it is there.
    async fn lock_parent(&mut self, foreign: &ForeignKey, entry: Bytes, row: &[Datum]) -> SqlResult<bool> {
        self.lock_related(&foreign.parent, ObjectMode::RowShare).await?;
        if foreign.is_primary() && self.has_locked_parent(&entry) {
            return Ok(true);
        }
        let mut row_key = None;
        for _ in 0..ROUNDS_MAX {
            let locked = match Prefetch::of(self.txn).share_key(&entry)? {
                Some(locked) => locked,
                None => self.share_key(&entry).await?,
            };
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
            Prefetch::of(self.txn).forget(&entry);
            if row_key.replace(value.clone()) == Some(value) {
                return Ok(false);
            }
        }
        Err(keys_keep_changing())
    }

    /// Locks the row at a key FOR KEY SHARE; answers whether it is the parent of a row.
    async fn lock_parent_row(&mut self, foreign: &ForeignKey, key: &Bytes, row: &[Datum]) -> SqlResult<bool> {
        let locked = match Prefetch::of(self.txn).share_key(key)? {
            Some(locked) => locked,
            None => self.write_env().lock(std::slice::from_ref(key), LockMode::KeyShare).await?.swap_remove(0),
        };
        let Some(value) = locked.value else { return Ok(false) };
        let mut decoder = PartDecoder::new(&foreign.parent, foreign.referenced.iter().copied())?;
        let value = expand_locked(self.txn, key, value, decoder.columns()).await?;
        let Some(values) = foreign.child_values(decoder.decode(&value)?, self.eval) else { return Ok(false) };
        foreign.refers(row, &values)
    }

    /// Runs the checks put off to the end of the statement.
    pub(crate) async fn run_deferred(&mut self) -> SqlResult<()> {
        self.defer_entries();
        self.deferral.take_part(&mut self.deferred);
        if self.deferred.is_empty() {
            return Ok(());
        }
        let mut checks = std::mem::take(&mut self.deferred);
        checks.reverse();
        self.make_checks(&checks, Orphan::Fails).await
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

    /// The first [`BATCH_ROWS`] children with these values.
    async fn children(&mut self, foreign: &ForeignKey, values: &[Datum]) -> SqlResult<Vec<TargetRow>> {
        let mut rows = Vec::new();
        let mut take = |key: Bytes, row: &[Datum]| {
            rows.push((key, row.to_vec()));
            Ok(rows.len() < BATCH_ROWS)
        };
        self.visit_children(foreign, values, &mut take).await?;
        Ok(rows)
    }

    /// Visits the children with these values as of now, whatever this transaction's snapshot, until the visitor answers false. Only
    /// their referencing columns are read.
    pub(crate) async fn visit_children(
        &mut self,
        foreign: &ForeignKey,
        values: &[Datum],
        visit: &mut ChildVisitor<'_>,
    ) -> SqlResult<()> {
        let child = &foreign.child;
        self.lock_related(child, ObjectMode::RowShare).await?;
        let place = ChildSpans::of(foreign, values)?;
        let (counted, ChildSpans { index, spans, .. }) = (place.counted(foreign), place);
        counted.add(self.eval, RelationUse::Scans, 1);
        let mut decoder = PartDecoder::new(child, foreign.columns.iter().copied())?;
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
                if foreign.refers(row, values)? && !visit(Bytes::copy_from_slice(&key), row)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

pub(crate) fn keys_keep_changing() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not check a foreign key because of concurrent updates")
}

pub(crate) fn same(a: &Datum, b: &Datum) -> bool {
    a.is_null() == b.is_null() && (a.is_null() || compare::equal(a, b))
}
