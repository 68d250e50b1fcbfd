//! UPDATE and DELETE, and what foreign keys do to the rows of other tables.

use std::sync::Arc;

use access::rows::yield_point;
use catalog::{SystemColumns, TriggerEvent};
use dml::{
    BATCH_ROWS, Cascade, Change, Checked, Followed, JoinedChange, Replaced, RowPolicies, Stored, Written,
    source_queries::{delete_query, update_change, update_query},
};
use functions::RunAs;
use plan::{Delete, Returning, Update};
use sql_error::SqlResult;
use types::Datum;

use crate::{
    At, Executor, Occasion, Triggered, TriggeredTable,
    before::overtaken,
    partitions::{Behind, Share},
    planning::Way,
    row_by_row::needs_row_by_row,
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
        if update.cursor.is_none() && needs_row_by_row(update) {
            let written = self.update_row_by_row((triggered, update), &columns, wanted, at).await?;
            self.end_change(table, occasion);
            return Ok(written);
        }
        let shares = match &triggered.way {
            _ if let Some(cursor) = &update.cursor => {
                let which = (&update.target, update.condition.as_ref(), update.assignments.as_slice());
                let rows = self.host.cursor_row(cursor, which, at).await?;
                self.shares(triggered, rows, &columns, at).await?
            }
            Way::Update(Some(plan)) if !self.host.has_other_parts() => {
                let rows = self.dml_at(at).updated_rows(plan).await?;
                vec![Share::whole(table, &columns, rows)]
            }
            _ => {
                let (query, change) = (update_query(update, &table.plan), update_change(update));
                let mode = change.lock();
                let rows = self.host.lock_rows((&query, update.target.reference), mode, at.params).await?;
                self.shares(triggered, rows, &columns, at).await?
            }
        };
        let mut written = Written::default();
        for share in shares {
            self.change_found(share, wanted, at, &mut written).await?;
        }
        self.end_change(table, occasion);
        Ok(written)
    }

    pub(crate) async fn delete(&mut self, triggered: &Triggered, delete: &Delete, at: At<'_>) -> SqlResult<Written> {
        let table = &triggered.table;
        let occasion = Occasion { event: TriggerEvent::Delete, columns: &[] };
        self.begin_change(table, occasion, at).await?;
        let shares = match &triggered.way {
            _ if let Some(cursor) = &delete.cursor => {
                let rows = self.host.cursor_row(cursor, (&delete.target, delete.condition.as_ref(), &[]), at).await?;
                self.shares(triggered, rows, &[], at).await?
            }
            Way::Delete(Some(plan)) if !self.host.has_other_parts() => {
                let rows = self.dml_at(at).targets(&plan.target, proto::kv::LockMode::Update).await?;
                let rows = rows.into_iter().map(|(key, old)| (key, old, Vec::new()));
                vec![Share::whole(table, &[], rows.collect())]
            }
            _ => {
                let change = JoinedChange::Delete { returning: delete.returning.as_ref() };
                let mode = change.lock();
                let rows =
                    self.host.lock_rows((&delete_query(delete), delete.target.reference), mode, at.params).await?;
                self.shares(triggered, rows, &[], at).await?
            }
        };
        let wanted = Wanted {
            event: TriggerEvent::Delete,
            returning: delete.returning.as_ref(),
            policies: &RowPolicies::default(),
            system: delete.target.system,
            behind: triggered.behind.as_ref(),
        };
        let mut written = Written::default();
        for share in shares {
            self.change_found(share, wanted, at, &mut written).await?;
        }
        self.end_change(table, occasion);
        Ok(written)
    }

    /// What a foreign key does to the children of a changed row.
    pub(crate) async fn cascade(&mut self, cascade: &Cascade, at: At<'_>) -> SqlResult<()> {
        let owner = RunAs::ReferentialAction(cascade.owner(at.catalog())).enter(at.catalog(), at.eval)?;
        let at = At { eval: &owner.eval, ..at };
        let mut dml = self.dml_at(at);
        let Followed { child, rows, columns } = dml.follow(cascade).await?;
        let cascades = dml.end_part().await?;
        self.note_cascades(cascades);
        let (table, behind) = self.surroundings(&child, at)?;
        let event =
            if rows.iter().any(|(_, _, new)| new.is_some()) { TriggerEvent::Update } else { TriggerEvent::Delete };
        // Triggers of the statement are those of the whole table.
        let named = Arc::clone(table.named());
        let of_whole = table.place.named_columns(&columns);
        let occasion = Occasion { event, columns: &of_whole };
        self.begin_change(&named, occasion, at).await?;
        let rows = rows.into_iter().map(|(key, old, new)| (key, old, new.unwrap_or_default()));
        let share = Share::whole(&table, &columns, rows.collect());
        let policies = RowPolicies::default();
        let system = SystemColumns::default();
        let wanted = Wanted { event, returning: None, policies: &policies, system, behind: behind.as_ref() };
        self.change_found(share, wanted, at, &mut Written::default()).await?;
        self.end_change(&named, occasion);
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
                if size == 1 && !self.dml_at(at).is_as_found(&table.plan, &key, &old).await? {
                    return Err(overtaken(occasion.event));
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
        self.note_cascades(cascades);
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
