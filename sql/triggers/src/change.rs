//! UPDATE and DELETE, and what foreign keys do to the rows of other tables.

use std::sync::Arc;

use access::rows::yield_point;
use catalog::{SystemColumns, TriggerEvent};
use dml::{
    BATCH_ROWS, Cascade, Change, Checked, Followed, JoinedChange, JoinedRow, Remaining, Replaced, RowPolicies,
    RowRequest, Stored, Targets, Written, overtaken,
    source_queries::{delete_query, rows_of_update, update_change, update_query},
};
use functions::RunAs;
use futures::future::BoxFuture;
use plan::{Delete, Returning, Update};
use sql_error::SqlResult;
use types::Datum;

use crate::{
    At, Executor, Host, Occasion, RowConsumer, Triggered, TriggeredTable,
    partitions::{Behind, Share},
    planning::Way,
    row_by_row::{RowByRow, needs_row_by_row},
};

/// A row that changes or goes.
pub(crate) struct Found {
    pub(crate) row: Replaced,
    /// Columns of FROM or USING, for RETURNING. What tables do not show stands before them, as far as the statement reads it.
    pub(crate) joined: Vec<Datum>,
    /// Where the row goes, if its partition does not take it any more. Its new values are laid out as there.
    pub(crate) to: Option<Arc<TriggeredTable>>,
}

/// What a statement wants of the rows that it changes.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'w> {
    pub(crate) event: TriggerEvent,
    pub(crate) returning: Option<&'w Returning>,
    pub(crate) policies: &'w RowPolicies,
    /// What RETURNING reads that tables do not show.
    pub(crate) system: SystemColumns,
    /// The tables behind the one that the statement names.
    pub(crate) behind: Option<&'w Arc<Behind>>,
}

/// An UPDATE or DELETE under way.
pub(crate) struct Changing<'c> {
    pub(crate) triggered: &'c Triggered,
    /// Positions that it assigns to.
    columns: &'c [usize],
    wanted: Wanted<'c>,
    pub(crate) at: At<'c>,
    written: Written,
}

impl Changing<'_> {
    async fn take_targets(&mut self, executor: &mut Executor<'_>, mut targets: Targets<'_>) -> SqlResult<()> {
        while !targets.is_done() {
            let rows = targets.next(&mut executor.dml_at(self.at)).await?;
            let share = Share::whole(&self.triggered.table, self.columns, rows);
            executor.change_found(share, self.wanted, self.at, &mut self.written).await?;
        }
        Ok(())
    }
}

impl RowConsumer<JoinedRow> for Changing<'_> {
    fn take<'s>(&'s mut self, host: &'s mut dyn Host, rows: Vec<JoinedRow>) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let mut executor = Executor { host };
            for share in executor.shares(self.triggered, rows, self.columns, self.at).await? {
                executor.change_found(share, self.wanted, self.at, &mut self.written).await?;
            }
            Ok(())
        })
    }
}

impl Executor<'_> {
    pub(crate) async fn update(&mut self, triggered: &Triggered, update: &Update, at: At<'_>) -> SqlResult<Written> {
        let table = &triggered.table;
        let columns: Vec<usize> = update.assignments.iter().map(|(column, _)| *column).collect();
        let set = table.with_generated(&columns);
        let occasion = Occasion { event: TriggerEvent::Update, columns: &set };
        self.begin_change(table, occasion, at).await?;
        let policies = RowPolicies::new(&update.row_checks);
        let wanted = Wanted {
            event: TriggerEvent::Update,
            returning: update.returning.as_ref(),
            policies: &policies,
            system: update.target.system,
            behind: triggered.behind.as_ref(),
        };
        let mut changing = Changing { triggered, columns: &columns, wanted, at, written: Written::default() };
        match &triggered.way {
            _ if let Some(cursor) = &update.cursor => {
                let which = (&update.target, update.condition.as_ref(), update.assignments.as_slice());
                let rows = self.host.cursor_row(cursor, which, at).await?;
                changing.take(self.host, rows).await?;
            }
            _ if needs_row_by_row(update) => {
                self.state().after.iter_mut().for_each(|after| after.is_interleaved = true);
                let query = rows_of_update(update);
                let request = RowRequest::of_change(&query, &update.target, &update_change(update));
                self.host.lock_rows(request, at, &mut RowByRow { update, changing: &mut changing }).await?;
            }
            Way::Update(Some(plan)) if !self.host.has_other_parts() => {
                changing.take_targets(self, Targets::of_update(plan)).await?;
            }
            _ => {
                let query = update_query(update, &table.plan);
                let request = RowRequest::of_change(&query, &update.target, &update_change(update));
                self.host.lock_rows(request, at, &mut changing).await?;
            }
        }
        self.end_change(table, occasion);
        Ok(changing.written)
    }

    pub(crate) async fn delete(&mut self, triggered: &Triggered, delete: &Delete, at: At<'_>) -> SqlResult<Written> {
        let table = &triggered.table;
        let occasion = Occasion { event: TriggerEvent::Delete, columns: &[] };
        self.begin_change(table, occasion, at).await?;
        let wanted = Wanted {
            event: TriggerEvent::Delete,
            returning: delete.returning.as_ref(),
            policies: &RowPolicies::default(),
            system: delete.target.system,
            behind: triggered.behind.as_ref(),
        };
        let mut changing = Changing { triggered, columns: &[], wanted, at, written: Written::default() };
        match &triggered.way {
            _ if let Some(cursor) = &delete.cursor => {
                let rows = self.host.cursor_row(cursor, (&delete.target, delete.condition.as_ref(), &[]), at).await?;
                changing.take(self.host, rows).await?;
            }
            Way::Delete(Some(plan)) if !self.host.has_other_parts() => {
                changing.take_targets(self, Targets::of_delete(plan)).await?;
            }
            _ => {
                let (query, change) = (delete_query(delete), JoinedChange::Delete { returning: wanted.returning });
                self.host.lock_rows(RowRequest::of_change(&query, &delete.target, &change), at, &mut changing).await?;
            }
        }
        self.end_change(table, occasion);
        Ok(changing.written)
    }

    /// What a foreign key does to the children of a changed row.
    pub(crate) async fn cascade(&mut self, cascade: &Cascade, at: At<'_>) -> SqlResult<()> {
        let owner = RunAs::ReferentialAction(cascade.owner(at.catalog())).enter(at.catalog(), at.eval)?;
        let at = At { eval: &owner.eval, ..at };
        let (table, behind) = self.surroundings(cascade.child(), at)?;
        let event = if cascade.deletes() { TriggerEvent::Delete } else { TriggerEvent::Update };
        let (policies, system) = (RowPolicies::default(), SystemColumns::default());
        let wanted = Wanted { event, returning: None, policies: &policies, system, behind: behind.as_ref() };
        // Triggers of the statement are those of the whole table. They fire before any row is read, which they might change.
        let occasion = Occasion { event, columns: &table.place.named_columns(cascade.columns()) };
        self.begin_change(table.named(), occasion, at).await?;
        let mut remaining = Remaining::default();
        while !remaining.is_empty() {
            self.state().after.iter_mut().for_each(|after| after.is_interleaved = false);
            let mut dml = self.dml_at(at);
            let Followed { rows, .. } = dml.follow(cascade, &mut remaining).await?;
            let cascades = dml.end_part().await?;
            self.note_cascades(cascades)?;
            let rows = rows.into_iter().map(|(key, old, new)| (key, old, new.unwrap_or_default()));
            let share = Share::whole(&table, cascade.columns(), rows.collect());
            self.change_found(share, wanted, at, &mut Written::default()).await?;
        }
        self.end_change(table.named(), occasion);
        Ok(())
    }

    /// Changes locked rows of one table: one by one where triggers come between them, else many at once.
    pub(crate) async fn change_found(
        &mut self,
        share: Share,
        wanted: Wanted<'_>,
        at: At<'_>,
        written: &mut Written,
    ) -> SqlResult<()> {
        let Share { table, columns, found } = share;
        let occasion = Occasion { event: wanted.event, columns: &columns };
        let size = if table.is_seen_between(occasion.event) { 1 } else { BATCH_ROWS };
        let mut found = found.into_iter().peekable();
        while found.peek().is_some() {
            self.host.check_cancelled()?;
            let mut batch = Vec::with_capacity(size.min(found.len()));
            for Found { row: (key, old, new), joined, .. } in found.by_ref().take(size) {
                yield_point().await?;
                let new = match occasion.event {
                    TriggerEvent::Delete => self.before_row(&table, occasion, (Some(&old), None), at).await?,
                    _ => self.prepared_row(&table, occasion, (&old, new), at).await?,
                };
                let Some(new) = new else { continue };
                if !wanted.policies.is_empty() {
                    let whole = table.place.named_row(&new);
                    self.check_row(wanted.policies, (Checked::New, table.named()), &whole, (&mut *written, at))?;
                }
                let may_differ = size == 1 || self.state().after.as_ref().is_some_and(|after| after.is_interleaved);
                if may_differ && !self.dml_at(at).is_as_found(&table.plan, &key, &old).await? {
                    return Err(overtaken(occasion.event == TriggerEvent::Delete));
                }
                let found = Found { row: (key, old, new), joined, to: None };
                let found = match wanted.behind {
                    Some(behind) if occasion.event == TriggerEvent::Update => {
                        self.sent_on(&table, behind, found, at).await?
                    }
                    _ => Some(found),
                };
                batch.extend(found);
            }
            self.write_found(&table, occasion, batch, wanted, at, written).await?;
        }
        Ok(())
    }

    /// The new values of a row after its triggers; `None` if it stays.
    pub(crate) async fn prepared_row(
        &mut self,
        table: &TriggeredTable,
        occasion: Occasion<'_>,
        (old, mut new): (&[Datum], Vec<Datum>),
        at: At<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        // Triggers do not see what is yet to be computed.
        table.plan.generated.iter().for_each(|(column, _)| new[*column] = Datum::Null);
        let Some(mut new) = self.before_row(table, occasion, (Some(old), Some(new)), at).await? else {
            return Ok(None);
        };
        self.complete_row(table, &mut new, at).await?;
        Ok(Some(new))
    }

    async fn write_found(
        &mut self,
        table: &Arc<TriggeredTable>,
        occasion: Occasion<'_>,
        rows: Vec<Found>,
        wanted: Wanted<'_>,
        at: At<'_>,
        written: &mut Written,
    ) -> SqlResult<()> {
        let is_delete = occasion.event == TriggerEvent::Delete;
        let mut dml = self.dml_at(at);
        written.count += rows.len() as u64;
        match is_delete {
            true => {
                let keys = rows.iter().map(|Found { row: (key, old, _), .. }| (key.clone(), old.clone()));
                dml.delete_rows(&table.plan, keys.collect()).await?;
            }
            false => {
                let number = |found: &Found| found.to.as_ref().and_then(|to| to.place.number());
                let changes = rows.iter().map(|found| (found.row.clone(), number(found)));
                dml.replace_rows(&table.place, changes.collect()).await?;
            }
        }
        if wanted.returning.is_some() {
            for Found { row: (key, old, new), joined, to } in &rows {
                let holder = to.as_ref().unwrap_or(table);
                yield_point().await?;
                let mut whole = holder.place.named_row(if is_delete { old } else { new });
                if is_delete {
                    whole.extend_from_slice(joined);
                } else {
                    whole.extend(holder.plan.system_values(wanted.system, Stored::changed(key, new), at.eval)?);
                    whole.extend_from_slice(&joined[wanted.system.len().min(joined.len())..]);
                }
                let old = table.place.named_row(old);
                dml.returned(
                    wanted.returning,
                    &whole,
                    if is_delete { Change::Deleted } else { Change::Updated(&old) },
                    written,
                )?;
            }
        }
        let cascades = dml.end_part().await?;
        self.note_cascades(cascades)?;
        for Found { row: (_, old, new), to, .. } in &rows {
            yield_point().await?;
            match to {
                Some(to) => self.after_move((table, old), (to, new), at).await?,
                None => {
                    let new = (!is_delete).then_some(new.as_slice());
                    self.after_row(table, occasion, (Some(old), new), at).await?;
                }
            }
        }
        Ok(())
    }
}
