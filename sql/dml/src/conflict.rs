//! INSERT … ON CONFLICT.

use access::rows::{NewRow, expand_locked};
use ahash::AHashSet;
use bytes::Bytes;
use catalog::{ColumnId, IndexDescriptor, IndexId, key::PRIMARY_INDEX, row::pointers};
use plan::{ConflictAction, Expr};
use proto::{SqlError, SqlResult, SqlState, kv::LockMode};
use types::Datum;

use crate::{
    Checked, Dml, InsertPlan, Stored, TablePlan, Written, precedes_policies,
    tree::Place,
    wanted::{assigned_columns, column_ids, returned_columns},
};

/// How often a row that keeps vanishing is inserted anew. Each round waits for the transaction in the way.
pub(crate) const ROUNDS_MAX: usize = 100;

/// Keys of rows that this statement has inserted or updated: it may not touch them twice.
#[derive(Debug, Default)]
pub struct Proposed {
    pub keys: AHashSet<Bytes>,
}

impl InsertPlan {
    /// The columns that DO UPDATE reads of a row which is in the way in an index.
    fn read_on_conflict(&self, plan: &TablePlan, index: IndexId) -> Vec<ColumnId> {
        let (None, Some((_, ConflictAction::Update { assignments, condition, .. }))) = (&self.tree, &self.on_conflict)
        else {
            return plan.decoder.columns().to_vec();
        };
        let mut columns = plan.read_by_assignments(assignments);
        columns.extend(condition.iter().flat_map(binder::columns_of));
        columns.extend(returned_columns(self.returning.as_ref()));
        let [_, existing, resolved] = &self.policies;
        let width = plan.table().columns.len();
        columns.extend([existing.columns(width), resolved.columns(width)].concat());
        if index != PRIMARY_INDEX {
            // Its entries tell whether it is still in the way.
            columns.extend(plan.writer.indexed_columns(&|_| true));
        }
        // The columns of the proposed row stand behind the table's, and are left out.
        column_ids(plan.table(), columns)
    }
}

impl Dml<'_> {
    /// Inserts a row, or does what ON CONFLICT says about the row that is there.
    pub(crate) async fn insert_or_resolve(
        &mut self,
        insert: &InsertPlan,
        place: &Place,
        row: Vec<Datum>,
        (seen, written): (&mut Proposed, &mut Written),
    ) -> SqlResult<()> {
        let Some((target, action)) = &insert.on_conflict else { return Err(SqlError::internal("no ON CONFLICT")) };
        let plan = &*place.table;
        let arbiters = place.arbiters(target, &insert.table, self)?;
        let arbiters = arbiters.as_deref();
        self.fix_snapshot().await?;
        let new = plan.writer.prepare(vec![row], &self.write_env()).await?.swap_remove(0);
        plan.check_place(&new.row, &self.context())?;
        for _ in 0..ROUNDS_MAX {
            let Some(conflict) = plan.writer.find_conflict(&new, arbiters, &mut self.write_env()).await? else {
                self.insert_free(plan, &new, arbiters).await?;
                seen.keys.insert(new.key.clone());
                written.count += 1;
                written.returned.extend(insert.answer(
                    place,
                    Stored { key: &new.key, row: &new.row, was_there: false },
                    self,
                )?);
                return Ok(());
            };
            let ConflictAction::Update { assignments, condition, .. } = action else {
                return self.check_seen(&conflict.row_key).await;
            };
            if !self.can_resolve(&conflict.row_key, seen, action)? {
                return Ok(());
            }
            let Some(old) = self.row_in_the_way(insert, plan, (&conflict.row_key, conflict.index)).await? else {
                continue;
            };
            // It may have got other values while this transaction waited for it.
            if !plan.writer.is_in_the_way(&conflict, &old, &self.context())? {
                continue;
            }
            let table = &insert.table.table().name;
            let [_, existing, resolved] = &insert.policies;
            let named = place.named_row(&old);
            let both = [named.clone(), place.named_row(&new.row)].concat();
            let fails = |condition: &Expr| self.context().condition(condition, &both).map(|holds| !holds);
            let early = condition.as_ref().filter(|condition| existing.is_empty() || precedes_policies(condition));
            if early.map_or(Ok(false), fails)? {
                return Ok(());
            }
            self.check_policies(existing, (Checked::Existing, table), &named, written)?;
            if condition.as_ref().filter(|_| early.is_none()).map_or(Ok(false), fails)? {
                return Ok(());
            }
            let mut row = self.resolve(insert, place, (named, &both), assignments)?;
            self.check_policies(resolved, (Checked::Resolved, table), &place.named_row(&row), written)?;
            if self.fails_unread(plan, &row) {
                Box::pin(self.fill_unread(plan, &conflict.row_key, &mut row)).await?;
            }
            seen.keys.extend([plan.writer.key_after(&conflict.row_key, &row)?, conflict.row_key.clone()]);
            self.update_rows(plan, vec![(conflict.row_key.clone(), old, row.clone())]).await?;
            written.count += 1;
            let stored = Stored { key: &conflict.row_key, row: &row, was_there: true };
            written.returned.extend(insert.answer(place, stored, self)?);
            return Ok(());
        }
        Err(SqlError::new(SqlState::SerializationFailure, "could not insert a row because of concurrent changes"))
    }

    /// Takes the snapshot of a transaction that keeps one, if this is its first statement: the row in the way is judged by it.
    pub(crate) async fn fix_snapshot(&mut self) -> SqlResult<()> {
        if self.txn.isolation() != kv::Isolation::ReadCommitted {
            self.txn.snapshot().await?;
        }
        Ok(())
    }

    /// 40001 if DO NOTHING gives way to a row version that the transaction's snapshot does not show: a query would find neither
    /// that row nor the proposed one.
    async fn check_seen(&mut self, key: &Bytes) -> SqlResult<()> {
        if self.txn.isolation() == kv::Isolation::ReadCommitted {
            return Ok(());
        }
        let found = self.write_env().lock(std::slice::from_ref(key), LockMode::KeyShare).await?.swap_remove(0);
        if !found.was_held {
            self.txn.unlock(key).await?;
        }
        self.check_serializable(found.newer_than_snapshot, false)
    }

    /// Whether DO UPDATE can change a row: not a second time in one statement. A change in WITH that only its expressions read runs
    /// once they are computed, and if that has changed the row it stays so.
    ///
    /// # Errors
    /// 21000 for a row that was changed before.
    pub fn can_resolve(&self, key: &Bytes, seen: &Proposed, action: &ConflictAction) -> SqlResult<bool> {
        if seen.keys.contains(key) {
            return Err(twice());
        }
        let is_changed = self.before.as_ref().is_some_and(|before| before.is_changed(self.txn, key));
        match action {
            _ if !is_changed => Ok(true),
            ConflictAction::Update { reads_changes: true, .. } => Ok(false),
            _ => Err(twice()),
        }
    }

    /// The newest version of a row, locked.
    pub async fn locked_row(&mut self, plan: &TablePlan, key: &Bytes) -> SqlResult<Option<Vec<Datum>>> {
        let Some(value) = self.locked_version(key).await? else { return Ok(None) };
        self.decode_locked(&plan.decoder, key, value).await.map(Some)
    }

    /// The same without the values that are stored out of line and that DO UPDATE does not read.
    async fn row_in_the_way(
        &mut self,
        insert: &InsertPlan,
        plan: &TablePlan,
        (key, index): (&Bytes, IndexId),
    ) -> SqlResult<Option<Vec<Datum>>> {
        let Some(mut value) = self.locked_version(key).await? else { return Ok(None) };
        let has_pointers = pointers(&value).next().is_some();
        if has_pointers {
            let wanted = insert.read_on_conflict(plan, index);
            value = expand_locked(self.txn, key, value, &wanted).await?;
        }
        plan.decoder.decode_unread(&value).map(Some)
    }

    async fn locked_version(&mut self, key: &Bytes) -> SqlResult<Option<Bytes>> {
        let locked = self.write_env().lock(std::slice::from_ref(key), LockMode::Update).await?.swap_remove(0);
        if self.txn.isolation() != kv::Isolation::ReadCommitted && locked.newer_than_snapshot {
            self.check_serializable(true, false)?;
        }
        Ok(locked.value)
    }

    /// The row that DO UPDATE makes of the existing one; `both` is that row followed by the proposed one.
    fn resolve(
        &self,
        insert: &InsertPlan,
        place: &Place,
        (mut row, both): (Vec<Datum>, &[Datum]),
        assignments: &[(usize, Expr)],
    ) -> SqlResult<Vec<Datum>> {
        let context = self.context();
        for (column, expr) in assignments {
            row[*column] = match expr {
                Expr::Default => self.default_of(&insert.table, *column)?,
                expr => context.value(expr, both)?,
            };
        }
        if !place.keeps(&row, self)? {
            return Err(would_move());
        }
        let mut row = place.own_row(row);
        if insert.tree.is_some() {
            place.table.generate(&mut row, &context)?;
        } else {
            self.regenerate(&place.table.outdated(&assigned_columns(assignments)), &mut row)?;
        }
        Ok(row)
    }

    /// Inserts a row that is free of conflicts in the arbiters; other unique indexes still count.
    pub(crate) async fn insert_free(
        &mut self,
        plan: &TablePlan,
        new: &NewRow,
        arbiters: Option<&[IndexId]>,
    ) -> SqlResult<()> {
        if arbiters.is_some()
            && let Some(conflict) = plan.writer.find_conflict(new, None, &mut self.write_env()).await?
        {
            if plan.table().index(conflict.index).is_some_and(IndexDescriptor::excludes) {
                plan.writer.check_exclusions((&new.key, &new.row), None, &mut self.write_env()).await?;
            }
            return Err(plan.writer.duplicate(conflict.index, &new.row, &self.context()));
        }
        if plan.writer.compares_rows() {
            plan.writer.insert(std::slice::from_ref(new), &mut self.write_env()).await?;
        } else {
            plan.writer.put_new(new, &[], &mut self.write_env())?;
            plan.writer.check_shown(&new.row, &self.context())?;
        }
        plan.writer.count_inserted(1, &self.context());
        self.check_parents(plan, &[&new.row], None).await
    }
}

/// 0A000 for DO UPDATE that takes a row to another partition.
pub fn would_move() -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, "invalid ON UPDATE specification")
        .with_detail("The result tuple would appear in a different partition than the original tuple.")
}

fn twice() -> SqlError {
    let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
    SqlError::new(SqlState::CardinalityViolation, message).with_hint(
        "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
    )
}
