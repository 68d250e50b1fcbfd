//! Tables behind a parent whose changes triggers attend.
//!
//! Triggers for statements are those of the table that a statement names, and so are transition tables, in its layout.
//! Triggers for rows are those of the table that holds the row. A row that an UPDATE takes to another partition is deleted
//! there and inserted here, for triggers, too.

use std::sync::{Arc, OnceLock};

use access::{
    partitions,
    rows::{outside_partition, yield_point},
};
use catalog::{Catalog, TableDescriptor, TriggerEvent};
use dml::{JoinedRow, Place, Replaced, Tree};
use functions::EvalContext;
use plan::Members;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{At, Executor, Occasion, Triggered, TriggeredTable, change::Found};

const INSERT: Occasion<'static> = Occasion { event: TriggerEvent::Insert, columns: &[] };
const DELETE: Occasion<'static> = Occasion { event: TriggerEvent::Delete, columns: &[] };

/// The tables behind the one that a statement names.
#[derive(Debug)]
pub(crate) struct Behind {
    pub(crate) tree: Arc<Tree>,
    named: Arc<TriggeredTable>,
    /// Bound when the first row of a table may be concerned.
    tables: Vec<OnceLock<Arc<TriggeredTable>>>,
}

/// Changed rows of one table.
pub(crate) struct Share {
    pub(crate) table: Arc<TriggeredTable>,
    /// Positions that the statement sets, generated columns among them.
    pub(crate) columns: Vec<usize>,
    pub(crate) found: Vec<Found>,
}

impl Behind {
    pub(crate) fn new(tree: &Arc<Tree>, named: &Arc<TriggeredTable>) -> Arc<Self> {
        let tables = (0..tree.table_count()).map(|_| OnceLock::new()).collect();
        Arc::new(Self { tree: Arc::clone(tree), named: Arc::clone(named), tables })
    }

    pub(crate) fn of_members(members: Option<&Arc<Members>>, named: &Arc<TriggeredTable>) -> Option<Arc<Self>> {
        members.map(|members| Self::new(&Tree::new(members), named))
    }

    pub(crate) fn table(&self, at: usize, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Arc<TriggeredTable>> {
        if let Some(known) = self.tables[at].get() {
            return Ok(Arc::clone(known));
        }
        let place = Place::behind(&self.tree, at, catalog, eval)?;
        let table = TriggeredTable::behind(place, &self.named, catalog, eval)?;
        Ok(Arc::clone(self.tables[at].get_or_init(|| Arc::new(table))))
    }
}

impl Share {
    /// Rows in the layout of their table, with their new values.
    pub(crate) fn whole(table: &Arc<TriggeredTable>, columns: &[usize], rows: Vec<Replaced>) -> Self {
        let found = rows.into_iter().map(|row| Found { row, joined: Vec::new(), to: None }).collect();
        Self { table: Arc::clone(table), columns: table.with_generated(columns), found }
    }
}

impl Executor<'_> {
    /// Rows that a query has found by the tables that hold them, in the order in which they came. Behind the named table's
    /// columns come those of others, and at the end the values for some columns.
    pub(crate) async fn shares(
        &mut self,
        triggered: &Triggered,
        rows: Vec<JoinedRow>,
        columns: &[usize],
        at: At<'_>,
    ) -> SqlResult<Vec<Share>> {
        let width = triggered.table.relation.columns.len();
        let (mut olds, mut others) = (Vec::with_capacity(rows.len()), Vec::with_capacity(rows.len()));
        for JoinedRow { key, mut values } in rows {
            let assigned = values.split_off(values.len() - columns.len());
            others.push((values.split_off(width), assigned));
            olds.push((key, values));
        }
        let stored = match &triggered.behind {
            Some(behind) => self.dml_at(at).stored_rows(&behind.tree, olds).await?,
            None => olds.into_iter().map(|row| (0, row)).collect(),
        };
        let mut shares: Vec<(usize, Share)> = Vec::new();
        for ((holder, (key, old)), (joined, assigned)) in stored.into_iter().zip(others) {
            yield_point().await?;
            if shares.last().is_none_or(|(last, _)| *last != holder) {
                let table = match &triggered.behind {
                    Some(behind) => behind.table(holder, at.catalog(), at.eval)?,
                    None => Arc::clone(&triggered.table),
                };
                let own: Vec<usize> = columns.iter().map(|column| table.place.own_column(*column)).collect();
                shares.push((holder, Share::whole(&table, &own, Vec::new())));
            }
            let Some((_, share)) = shares.last_mut() else { continue };
            let mut new = old.clone();
            for (column, value) in columns.iter().zip(assigned) {
                new[share.table.place.own_column(*column)] = value;
            }
            share.found.push(Found { row: (key, old, new), joined, to: None });
        }
        Ok(shares.into_iter().map(|(_, share)| share).collect())
    }

    /// A table that a statement reached without naming it; a partition with the whole that it belongs to.
    pub(crate) fn surroundings(
        &mut self,
        table: &Arc<TableDescriptor>,
        at: At<'_>,
    ) -> SqlResult<(Arc<TriggeredTable>, Option<Arc<Behind>>)> {
        if !table.family.is_partition() {
            return Ok((self.table_with_triggers(table, at)?, None));
        }
        let root = partitions::root_of(table, at.catalog());
        let named = self.table_with_triggers(&root, at)?;
        let known = self.state().known.as_ref().and_then(|known| known.behind.get(&root.oid));
        let behind = match known {
            Some(known) => Arc::clone(known),
            None => {
                let context = resolver::BindContext { catalog: at.catalog(), eval: at.eval };
                let found = Behind::of_members(binder::members_of(&root, &context)?.as_ref(), &named);
                let behind = found.ok_or_else(|| SqlError::internal("a partition of no table"))?;
                if let Some(known) = &mut self.state().known {
                    known.behind.insert(root.oid, Arc::clone(&behind));
                }
                behind
            }
        };
        let number = behind.tree.number_of(table.oid).ok_or_else(|| SqlError::internal("a partition of no table"))?;
        Ok((behind.table(number, at.catalog(), at.eval)?, Some(behind)))
    }

    /// A changed row that its partition may not take any more: shows it to the triggers of both. `None` if it stays as it is.
    pub(crate) async fn sent_on(
        &mut self,
        table: &Arc<TriggeredTable>,
        behind: &Behind,
        mut found: Found,
        at: At<'_>,
    ) -> SqlResult<Option<Found>> {
        let whole = table.place.named_row(&found.row.2);
        let Some(number) = table.place.leaves_for(&whole, &self.dml_at(at))? else { return Ok(Some(found)) };
        if self.before_row(table, DELETE, (Some(&found.row.1), None), at).await?.is_none() {
            return Ok(None);
        }
        let to = behind.table(number, at.catalog(), at.eval)?;
        let Some(new) = self.new_in_table(&to, to.place.own_row(whole), at).await? else {
            // It goes and does not arrive.
            let row = (found.row.0.clone(), found.row.1.clone());
            let mut dml = self.dml_at(at);
            dml.delete_rows(&table.plan, vec![row]).await?;
            let cascades = dml.end_part().await?;
            self.note_cascades(cascades)?;
            self.after_row(table, DELETE, (Some(&found.row.1), None), at).await?;
            return Ok(None);
        };
        found.row.2 = new;
        found.to = Some(to);
        Ok(Some(found))
    }

    /// Shows a new row to the triggers of the table that it goes to, and completes it. `None` if one of them does not want it.
    pub(crate) async fn new_in_table(
        &mut self,
        table: &Arc<TriggeredTable>,
        row: Vec<Datum>,
        at: At<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        let Some(mut row) = self.before_row(table, INSERT, (None, Some(row)), at).await? else { return Ok(None) };
        self.complete_row(table, &mut row, at).await?;
        let is_partition = table.place.number().is_some();
        if is_partition && !table.place.keeps(&table.place.named_row(&row), &self.dml_at(at))? {
            let schema = &table.relation.schema;
            return Err(
                taken_elsewhere(table).unwrap_or_else(|| outside_partition(table.plan.table(), schema, &row, at.eval))
            );
        }
        Ok(Some(row))
    }

    /// Keeps what has happened to a row that left its partition for the triggers after it.
    pub(crate) async fn after_move(
        &mut self,
        (from, old): (&Arc<TriggeredTable>, &[Datum]),
        (to, new): (&Arc<TriggeredTable>, &[Datum]),
        at: At<'_>,
    ) -> SqlResult<()> {
        let rows = (Some(from.place.named_row(old)), Some(to.place.named_row(new)));
        self.keep_rows(from.named(), TriggerEvent::Update, rows)?;
        self.queue_after_row(from, DELETE, (Some(old), None), at).await?;
        self.queue_after_row(to, INSERT, (None, Some(new)), at).await
    }
}

/// 0A000 for a trigger of the whole table that would send a new row to another partition.
fn taken_elsewhere(table: &TriggeredTable) -> Option<SqlError> {
    let message = "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported";
    let mut triggers = table.firing(catalog::TriggerTiming::Before, true, INSERT);
    let (_, trigger) = triggers.find(|(_, trigger)| trigger.descriptor.parent.is_some())?;
    let relation = &table.relation;
    Some(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(format!(
        "Before executing trigger \"{}\", the row was to be in partition \"{}.{}\".",
        trigger.descriptor.name, relation.schema, relation.name
    )))
}
