//! ON CONFLICT: the write of a new row looks for one in its way. DO UPDATE then takes that row through the stages of an update.

use access::{
    partitions::part_of_index,
    rows::{Conflict, ConflictSearch, expand_locked},
};
use catalog::{IndexId, row::pointers};
use kv::Lookahead;
use plan::ConflictTarget;
use settings::Shortcut;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    Batch, Pipeline, Prefetcher, Row,
    write::{note_written, record_inserted},
};
use crate::{
    locking::StoredRow,
    planning::{DoUpdate, Holder, OnConflict},
    write_log::Writer,
};

/// The position of DO UPDATE among the actions.
const UPDATE: usize = 1;

impl Pipeline<'_> {
    /// Leaves the rows in the batch that were inserted or updated.
    #[boxed::future]
    pub(super) async fn upsert(&mut self, batch: &mut Batch, conflict: &OnConflict) {
        let count = batch.len();
        let mut proposed = std::mem::take(&mut batch.rows);
        proposed.truncate(count);
        let (mut proposed, mut lookahead) = (proposed.into_iter(), Lookahead::begin(self.host.txn()));
        for at in 0..count {
            let window = lookahead.due(self.host.txn(), at, count).unwrap_or_default();
            let mut written = self.prefetch_proposed(&proposed.as_slice()[..window.len()]).await;
            if let (Ok(()), Some(row)) = (&written, proposed.next()) {
                written = self.upsert_row(row, conflict, batch).await;
            }
            if let Err(error) = written {
                return batch.fail_behind(batch.rows.len(), error);
            }
        }
        batch.failure.iter_mut().for_each(|(at, _)| *at = batch.rows.len());
    }

    /// How the write log knows this change. A statement has far fewer parts than the number can tell apart.
    pub(super) fn as_upsert(&self) -> Writer {
        Writer::Upsert(self.scope.events.change as u16)
    }

    async fn prefetch_proposed(&mut self, rows: &[Row]) -> SqlResult<()> {
        let plan = self.plan;
        let mut dml = self.storage();
        // If this is the transaction's first statement, a row in the way is judged by the snapshot that it takes here.
        if dml.txn.isolation() != kv::Isolation::ReadCommitted {
            dml.txn.snapshot().await?;
        }
        let gains = rows.len() > 1 || rows.iter().any(|row| !plan.target.table(row.holder).outgoing.is_empty());
        if !gains || !plan.shortcuts.allow(Shortcut::Prefetch) {
            return Ok(());
        }
        let mut prefetcher = Prefetcher::default();
        rows.iter().for_each(|row| prefetcher.add_row(&mut dml, plan, row));
        prefetcher.lock(&mut dml).await
    }

    async fn upsert_row(&mut self, row: Row, conflict: &OnConflict, batch: &mut Batch) -> SqlResult<()> {
        let (plan, watch, writer) = (self.plan, self.scope.watch, self.as_upsert());
        let (table, arbiters) = (plan.target.table(row.holder), self.arbiters(&conflict.target, row.holder)?);
        let search = ConflictSearch { arbiters: arbiters.as_deref(), locks: conflict.update.is_some() };
        let mut dml = self.storage();
        let Some(found) = table.writer.find_conflict(&row.new, search, &mut dml.write_env()).await? else {
            let rows = std::slice::from_ref(&row);
            // Unique indexes other than the arbiters still count.
            match table.writer.is_claimed(&row.new, search.arbiters) {
                true => table.writer.put_new(&row.new, &[], &mut dml.write_env())?,
                false => Box::pin(table.writer.insert(rows, &mut 0, &mut dml.write_env())).await?,
            }
            batch.unchecked.append(&mut dml.state.entries.take());
            record_inserted(&mut dml, plan, rows)?;
            note_written(&mut dml, plan, rows, (watch, writer), false)?;
            batch.rows.push(row);
            return Ok(());
        };
        // Also for DO NOTHING: a query would find neither that row nor the proposed one.
        dml.check_serializable(found.newer_than_snapshot, false)?;
        let Some(update) = &conflict.update else {
            dml.txn.note_key_read(&found.row_key);
            return Ok(());
        };
        match self.writer_of(&found.row_key) {
            None => {}
            // A change in WITH that only DO UPDATE reads runs once that is computed, and if it changes the row that stays so.
            Some(other) if update.reads_changes && other != writer && other != Writer::Nested => return Ok(()),
            Some(_) => return Err(affected_twice()),
        }
        let mut single = Batch::new(vec![self.row_in_the_way(&row, found).await?]);
        self.resolve(&mut single, update).await?;
        batch.rows.append(&mut single.rows);
        batch.unchecked.append(&mut single.unchecked);
        Ok(())
    }

    /// The indexes of a table that ON CONFLICT looks at; `None` for all.
    fn arbiters(&self, target: &ConflictTarget, holder: Holder) -> SqlResult<Option<Vec<IndexId>>> {
        let indexes = match target {
            ConflictTarget::Any => return Ok(None),
            ConflictTarget::Indexes(indexes) => indexes.clone(),
            ConflictTarget::Partial { condition, indexes } => {
                binder::implied_indexes(condition, indexes, self.at.params, self.at.eval)?
            }
        };
        let Some(member) = self.plan.target.member(holder) else { return Ok(Some(indexes)) };
        let part =
            |index: &IndexId| part_of_index(&member.table, self.plan.table().index(*index)?.oid, self.at.catalog());
        let parts = indexes.iter().map(part).collect::<Option<Vec<_>>>();
        parts.map(Some).ok_or_else(|| SqlError::internal("a partition lacks an index of its table"))
    }

    /// The locked row with the proposed values behind it.
    async fn row_in_the_way(
        &mut self,
        proposed: &Row,
        Conflict { row_key, mut value, .. }: Conflict,
    ) -> SqlResult<Row> {
        let (plan, holder) = (self.plan, proposed.holder);
        let has_pointers = pointers(&value).next().is_some();
        if has_pointers {
            value =
                expand_locked(self.host.txn(), &row_key, value, &plan.read_column_ids(&plan.actions[UPDATE], holder))
                    .await?;
        }
        let stored = StoredRow::decode(&plan.target.table(holder).decoder, row_key, &value)?;
        Ok(Row { action: UPDATE, extra: proposed.named_new(&plan.target).into_owned(), ..Row::stored(holder, stored) })
    }

    /// Updates the only row of a batch, or takes it out.
    async fn resolve(&mut self, single: &mut Batch, update: &DoUpdate) -> SqlResult<()> {
        let (plan, action) = (self.plan, &self.plan.actions[UPDATE]);
        if update.precedes_policies && !self.is_wanted(single, update).await? {
            return Ok(());
        }
        self.check_old_rows(single).await;
        single.take_failure()?;
        if !update.precedes_policies && !self.is_wanted(single, update).await? {
            return Ok(());
        }
        let row = &mut single.rows[0];
        self.assign_update(row, action).await?;
        if !self.complete_update(row, action).await? {
            single.rows.clear();
            return Ok(());
        }
        row.extra = Vec::new();
        let is_outside = row.holder.is_none() && !plan.target.named.admits(&row.new.row, &self.at.context())?;
        if is_outside || self.leaves_partition(row, action)? {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "invalid ON UPDATE specification")
                .with_detail("The result tuple would appear in a different partition than the original tuple."));
        }
        self.check_new_rows(single).await;
        self.write(single).await;
        single.take_failure()
    }

    /// The WHERE of DO UPDATE.
    async fn is_wanted(&mut self, single: &mut Batch, update: &DoUpdate) -> SqlResult<bool> {
        let (Some(condition), target) = (&update.condition, &self.plan.target) else { return Ok(true) };
        let holds = self.evaluator().holds(condition, &single.rows[0].input(target)).await?;
        single.rows.retain(|_| holds);
        Ok(holds)
    }
}

fn affected_twice() -> SqlError {
    let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
    SqlError::new(SqlState::CardinalityViolation, message).with_hint(
        "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
    )
}
