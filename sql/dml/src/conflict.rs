//! INSERT … ON CONFLICT.

use access::rows::{ConflictSearch, NewRow, expand_locked};
use bytes::Bytes;
use catalog::{ColumnId, IndexId, row::pointers};
use plan::{ConflictAction, Expr};
use proto::kv::LockMode;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{
    Checked, Dml, InsertPlan, KeySet, Stored, TablePlan, Written, precedes_policies,
    tree::Place,
    wanted::{assigned_columns, column_ids, returned_columns},
};

/// Keys of rows that this statement has inserted or updated: it may not touch them twice.
#[derive(Debug, Default)]
pub struct Proposed {
    pub(crate) keys: KeySet,
}

impl InsertPlan {
    /// The columns that DO UPDATE reads of the row in the way.
    fn read_on_conflict(&self, plan: &TablePlan) -> Vec<ColumnId> {
        let (None, Some((_, ConflictAction::Update { assignments, condition, .. }))) = (&self.tree, &self.on_conflict)
        else {
            return plan.decoder.columns().to_vec();
        };
        let mut columns = plan.read_by_assignments(assignments);
        columns.extend(condition.iter().flat_map(plan::visit::columns_of));
        columns.extend(returned_columns(self.returning.as_ref()));
        let [_, existing, resolved] = &self.policies;
        let width = plan.table().columns.len();
        columns.extend([existing.columns(width), resolved.columns(width)].concat());
        // The columns of the proposed row stand behind the table's, and are left out.
        column_ids(plan.table(), columns)
    }
}

impl Dml<'_> {
    /// Inserts a row, or does what ON CONFLICT says about the row that is there.
    #[boxed::future]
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
        let updates = matches!(action, ConflictAction::Update { .. });
        let (new, conflict) = self.insert_unless_in_conflict(plan, row, arbiters, updates).await?;
        let Some((key, value)) = conflict else {
            if updates {
                seen.keys.insert(&new.key, self.queries)?;
            }
            written.count += 1;
            let stored = Stored { key: &new.key, row: &new.row, found: None };
            written.returned.extend(insert.answer(place, stored, self)?);
            return Ok(());
        };
        let ConflictAction::Update { assignments, condition, .. } = action else { return Ok(()) };
        if !self.can_resolve(&key, seen, action)? {
            return Ok(());
        }
        let old = self.row_in_the_way(insert, plan, &key, value).await?;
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
            self.fill_unread(plan, &key, &mut row).await?;
        }
        self.resolves(plan, &key, &row, seen)?;
        self.update_rows(plan, vec![(key.clone(), old.clone(), row.clone())]).await?;
        written.count += 1;
        written.returned.extend(insert.answer(place, Stored { key: &key, row: &row, found: Some(&old) }, self)?);
        Ok(())
    }

    /// Inserts a row unless another one is in the way in some indexes, or in any. Answers it with that row's key and stored
    /// version, which stays locked only for one who `updates` it.
    pub(crate) async fn insert_unless_in_conflict(
        &mut self,
        plan: &TablePlan,
        row: Vec<Datum>,
        arbiters: Option<&[IndexId]>,
        updates: bool,
    ) -> SqlResult<(NewRow, Option<kv::KeyValue>)> {
        self.take_kept_snapshot().await?;
        let new = plan.writer.prepare(vec![row], &self.write_env()).await?.swap_remove(0);
        plan.check_place(&new.row, &self.context())?;
        let search = ConflictSearch { arbiters, locks: updates };
        let Some(conflict) = plan.writer.find_conflict(&new, search, &mut self.write_env()).await? else {
            self.insert_free(plan, &new, arbiters).await?;
            return Ok((new, None));
        };
        // Also for DO NOTHING: a query would find neither that row nor the proposed one.
        self.check_serializable(conflict.newer_than_snapshot, false)?;
        if !updates {
            self.txn.note_key_read(&conflict.row_key);
        }
        Ok((new, Some((conflict.row_key, conflict.value))))
    }

    /// If this is the transaction's first statement, a row in the way is judged by the snapshot that it takes here.
    pub async fn take_kept_snapshot(&mut self) -> SqlResult<()> {
        if self.txn.isolation() != kv::Isolation::ReadCommitted {
            self.txn.snapshot().await?;
        }
        Ok(())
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
        let locked = self.write_env().lock(std::slice::from_ref(key), LockMode::Update).await?.swap_remove(0);
        self.check_serializable(locked.newer_than_snapshot, false)?;
        let Some(value) = locked.value else { return Ok(None) };
        self.decode_locked(&plan.decoder, key, value).await.map(Some)
    }

    /// A locked row without the values that are stored out of line and that DO UPDATE does not read.
    async fn row_in_the_way(
        &mut self,
        insert: &InsertPlan,
        plan: &TablePlan,
        key: &Bytes,
        mut value: Bytes,
    ) -> SqlResult<Vec<Datum>> {
        let has_pointers = pointers(&value).next().is_some();
        if has_pointers {
            value = expand_locked(self.txn, key, value, &insert.read_on_conflict(plan)).await?;
        }
        plan.decoder.decode_unread(&value)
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
    async fn insert_free(&mut self, plan: &TablePlan, new: &NewRow, arbiters: Option<&[IndexId]>) -> SqlResult<()> {
        if plan.writer.is_claimed(new, arbiters) {
            plan.writer.put_new(new, &[], &mut self.write_env())?;
            plan.writer.check_shown(&new.row, &self.context())?;
        } else {
            plan.writer.insert(std::slice::from_ref(new), &mut self.write_env()).await?;
        }
        plan.writer.note_inserted(std::slice::from_ref(new), &mut self.write_env())?;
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
