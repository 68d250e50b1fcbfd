//! INSERT, and the rows of COPY FROM.

use std::sync::Arc;

use access::{eval::Over, rows::yield_point};
use bytes::Bytes;
use catalog::TriggerEvent;
use dml::{
    BATCH_ROWS, Checked, InsertPlan, Prefetcher, Proposal, Proposed, RowPolicies, Written,
    source_queries::source_query, would_move,
};
use kv::Lookahead;
use plan::{ConflictAction, ConflictTarget, Expr, Insert, InsertSource};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use crate::{At, Executor, Occasion, Triggered, TriggeredTable, partitions::Behind, planning::Way};

/// What the rows of a batch may take.
const BATCH_BYTES: usize = 1 << 20;

/// An INSERT under way.
pub struct Inserting {
    table: Arc<TriggeredTable>,
    /// The partitions that the rows go to.
    behind: Option<Arc<Behind>>,
    plan: Arc<InsertPlan>,
    /// Rows with their tables.
    rows: Vec<Placed>,
    bytes: usize,
    /// Rows for which fewer are not worth a batch: one, where triggers come between rows.
    batch_rows: usize,
    seen: Proposed,
    pub written: Written,
}

/// A row with the table that it goes to.
type Placed = (Arc<TriggeredTable>, Vec<Datum>);

impl Inserting {
    pub(crate) fn new(triggered: &Triggered, plan: &Arc<InsertPlan>) -> Self {
        let batch_rows = if triggered.table.is_seen_between(TriggerEvent::Insert) { 1 } else { BATCH_ROWS };
        let (table, plan) = (Arc::clone(&triggered.table), Arc::clone(plan));
        let behind = triggered.behind.clone().filter(|_| plan.tree.is_some());
        let (rows, seen, written) = Default::default();
        Self { table, behind, plan, rows, bytes: 0, batch_rows, seen, written }
    }

    /// Whether rows wait for their batch to be written.
    pub fn has_unwritten(&self) -> bool {
        !self.rows.is_empty()
    }

    pub(crate) fn table(&self) -> &Arc<TriggeredTable> {
        &self.table
    }

    pub(crate) fn plan(&self) -> &Arc<InsertPlan> {
        &self.plan
    }
}

/// Positions that DO UPDATE sets.
fn conflict_columns(plan: &InsertPlan) -> Option<Vec<usize>> {
    match &plan.on_conflict {
        Some((_, ConflictAction::Update { assignments, .. })) => {
            Some(assignments.iter().map(|(column, _)| *column).collect())
        }
        _ => None,
    }
}

const INSERT: Occasion<'static> = Occasion { event: TriggerEvent::Insert, columns: &[] };

impl Executor<'_> {
    pub(crate) async fn insert(&mut self, triggered: &Triggered, insert: &Insert, at: At<'_>) -> SqlResult<Written> {
        let mut inserting = self.begin_insert(triggered, at).await?;
        match &insert.source {
            InsertSource::Values(rows) if insert.ctes.is_empty() => {
                // None of them sees a row of this statement.
                let mut sources = Vec::with_capacity(rows.len());
                for row in rows {
                    yield_point().await?;
                    sources.push(self.given_values(&inserting, row, at).await?);
                }
                for values in sources {
                    yield_point().await?;
                    self.take_row(&mut inserting, values, at).await?;
                }
            }
            InsertSource::Defaults => self.take_row(&mut inserting, Vec::new(), at).await?,
            InsertSource::Values(_) | InsertSource::Query(_) => self.insert_source(&mut inserting, insert, at).await?,
        }
        self.end_insert(inserting, at).await
    }

    /// Fires the triggers before an INSERT.
    pub(crate) async fn begin_insert(&mut self, triggered: &Triggered, at: At<'_>) -> SqlResult<Inserting> {
        let Way::Insert(plan) = &triggered.way else { return Err(SqlError::internal("rows for no INSERT")) };
        let table = &triggered.table;
        self.begin_change(table, INSERT, at).await?;
        if let Some(columns) = conflict_columns(plan) {
            self.begin_change(table, Occasion { event: TriggerEvent::Update, columns: &columns }, at).await?;
        }
        Ok(Inserting::new(triggered, plan))
    }

    /// Writes what is left, and has the triggers after the statement wait for its end.
    pub(crate) async fn end_insert(&mut self, mut inserting: Inserting, at: At<'_>) -> SqlResult<Written> {
        self.write_rows(&mut inserting, at).await?;
        if let Some(columns) = conflict_columns(&inserting.plan) {
            self.end_change(&inserting.table, Occasion { event: TriggerEvent::Update, columns: &columns });
        }
        self.end_change(&inserting.table, INSERT);
        Ok(inserting.written)
    }

    async fn given_values(&mut self, inserting: &Inserting, row: &[Expr], at: At<'_>) -> SqlResult<Vec<Datum>> {
        let mut values = Vec::with_capacity(row.len());
        for (expr, column) in row.iter().zip(&inserting.plan.columns) {
            let expr = if matches!(expr, Expr::Default) { &inserting.table.plan.defaults[*column] } else { expr };
            values.push(self.host.evaluate(expr, at.over(&[])).await?);
        }
        Ok(values)
    }

    /// The rows of a query.
    async fn insert_source(&mut self, inserting: &mut Inserting, insert: &Insert, at: At<'_>) -> SqlResult<()> {
        let query = source_query(insert)?;
        let mut served = self.host.open(&query, at.params).await?;
        let types: Vec<Oid> = query.fields.iter().map(|field| field.sql_type.oid).collect();
        while let Some(batch) = self.host.next_batch(&mut served).await? {
            for row in fragment::batch_rows(&types, &batch)? {
                yield_point().await?;
                self.take_row(inserting, row, at).await?;
            }
            if served.calls_routines {
                // The next call sees these rows.
                self.write_rows(inserting, at).await?;
            }
        }
        Ok(())
    }

    /// Adds a row of the source: values of the columns that it gives.
    pub(crate) async fn take_row(
        &mut self,
        inserting: &mut Inserting,
        values: Vec<Datum>,
        at: At<'_>,
    ) -> SqlResult<()> {
        let (table, plan) = (Arc::clone(&inserting.table), Arc::clone(&inserting.plan));
        let mut row = vec![Datum::Null; table.relation.columns.len()];
        for (column, value) in plan.columns.iter().zip(values) {
            row[*column] = value;
        }
        for column in &plan.defaulted {
            row[*column] = self.host.evaluate(&table.plan.defaults[*column], at.over(&[])).await?;
        }
        if table.plan.table().is_view() {
            return self.insert_into_view(inserting, row, at).await;
        }
        if let Some(condition) = &plan.condition
            && !matches!(self.host.evaluate(condition, at.over(&row)).await?, Datum::Bool(true))
        {
            return Ok(());
        }
        let holder = match &inserting.behind {
            Some(behind) => {
                let number = self.dml_at(at).partition_in(&behind.tree, &row)?;
                behind.table(number, at.catalog(), at.eval)?
            }
            None => Arc::clone(&table),
        };
        let row = holder.place.own_row(row);
        let Some(row) = self.new_in_table(&holder, row, at).await? else { return Ok(()) };
        if !plan.policies[0].is_empty() {
            let whole = holder.place.named_row(&row);
            self.check_row(&plan.policies[0], (Checked::New, &table), &whole, (&mut inserting.written, at))?;
        }
        inserting.bytes += row.iter().map(Datum::heap_bytes).sum::<usize>();
        let is_seen = holder.is_seen_between(TriggerEvent::Insert);
        inserting.rows.push((holder, row));
        if is_seen || inserting.rows.len() >= inserting.batch_rows || inserting.bytes >= BATCH_BYTES {
            self.write_rows(inserting, at).await?;
        }
        Ok(())
    }

    /// Checks the policies for a row, which triggers have had their say about.
    pub(crate) fn check_row(
        &mut self,
        policies: &RowPolicies,
        (kind, table): (Checked, &TriggeredTable),
        row: &[Datum],
        (written, at): (&mut Written, At<'_>),
    ) -> SqlResult<()> {
        if policies.is_empty() {
            return Ok(());
        }
        self.dml_at(at).check_policies(policies, (kind, &table.relation.name), row, written)
    }

    /// Computes generated columns, and checks the conditions that call routines.
    pub(crate) async fn complete_row(
        &mut self,
        table: &TriggeredTable,
        row: &mut [Datum],
        at: At<'_>,
    ) -> SqlResult<()> {
        for (column, expr) in &table.plan.generated {
            row[*column] = self.host.evaluate(expr, at.over(row)).await?;
        }
        for (constraint, condition) in &table.plan.asked {
            if matches!(self.host.evaluate(condition, at.over(row)).await?, Datum::Bool(false)) {
                return Err(table.plan.writer.violation(&constraint.name, row, at.eval));
            }
        }
        Ok(())
    }

    pub(crate) async fn write_rows(&mut self, inserting: &mut Inserting, at: At<'_>) -> SqlResult<()> {
        let rows = std::mem::take(&mut inserting.rows);
        inserting.bytes = 0;
        if rows.is_empty() {
            return Ok(());
        }
        self.host.check_cancelled()?;
        let plan = Arc::clone(&inserting.plan);
        if let Some((target, action)) = &plan.on_conflict {
            return self.propose_rows(inserting, rows, (target, action), at).await;
        }
        let mut dml = self.dml_at(at);
        // They are written table by table; for whoever looks at them they come as they came.
        let mut stored: Vec<(usize, Placed)> = Vec::with_capacity(rows.len());
        for (table, numbers, rows) in by_table(rows) {
            let rows = dml.insert_rows(&table.plan, rows).await?;
            stored.extend(numbers.into_iter().zip(rows.into_iter().map(|row| (Arc::clone(&table), row))));
        }
        stored.sort_by_key(|(number, _)| *number);
        for (_, (table, row)) in &stored {
            dml.returned_by(&plan, (&table.place, row), None, &mut inserting.written)?;
        }
        let cascades = dml.end_part().await?;
        self.note_cascades(cascades)?;
        inserting.written.count += stored.len() as u64;
        for (_, (table, row)) in &stored {
            yield_point().await?;
            self.after_row(table, INSERT, (None, Some(row)), at).await?;
        }
        Ok(())
    }

    /// Rows that ON CONFLICT speaks of.
    async fn propose_rows(
        &mut self,
        inserting: &mut Inserting,
        rows: Vec<Placed>,
        on_conflict: (&ConflictTarget, &ConflictAction),
        at: At<'_>,
    ) -> SqlResult<()> {
        let (count, mut rows) = (rows.len(), rows.into_iter());
        let mut lookahead = Lookahead::begin(self.dml_at(at).txn);
        for number in 0..count {
            let mut dml = self.dml_at(at);
            if let Some(ahead) = lookahead.due(dml.txn, number, count) {
                let mut prefetcher = Prefetcher::default();
                let ahead = rows.as_slice()[..ahead.len()].iter();
                for (table, row) in ahead.take_while(|(table, _)| !table.is_seen_between(TriggerEvent::Update)) {
                    prefetcher.add_proposed(&mut dml, &inserting.plan, &table.plan, row);
                }
                prefetcher.lock(&mut dml).await?;
            }
            let Some(row) = rows.next() else { break };
            self.propose_row(inserting, row, on_conflict, at).await?;
        }
        lookahead.end(self.dml_at(at).txn).await;
        Ok(())
    }

    async fn propose_row(
        &mut self,
        inserting: &mut Inserting,
        (table, row): Placed,
        (target, action): (&ConflictTarget, &ConflictAction),
        at: At<'_>,
    ) -> SqlResult<()> {
        let plan = Arc::clone(&inserting.plan);
        let mut dml = self.dml_at(at);
        let arbiters = table.place.arbiters(target, &inserting.table.plan, &dml)?;
        let proposal = dml.propose(&table.plan, row, arbiters.as_deref(), (action, &mut inserting.seen)).await?;
        let row = match proposal {
            Proposal::Inserted(row) => row,
            Proposal::LeftOut => return Ok(()),
            Proposal::InTheWay(key, old, proposed) => {
                return self.resolve_row(inserting, &table, (key, old, proposed), action, at).await;
            }
        };
        dml.returned_by(&plan, (&table.place, &row), None, &mut inserting.written)?;
        let cascades = dml.end_part().await?;
        self.note_cascades(cascades)?;
        inserting.written.count += 1;
        self.after_row(&table, INSERT, (None, Some(&row)), at).await
    }

    /// DO UPDATE of the row in the way.
    async fn resolve_row(
        &mut self,
        inserting: &mut Inserting,
        table: &Arc<TriggeredTable>,
        (key, old, proposed): (Bytes, Vec<Datum>, Vec<Datum>),
        action: &ConflictAction,
        at: At<'_>,
    ) -> SqlResult<()> {
        let ConflictAction::Update { assignments, condition, existing, .. } = action else { return Ok(()) };
        if !self.dml_at(at).can_resolve(&key, &inserting.seen, action)? {
            return Ok(());
        }
        let (named, plan) = (Arc::clone(&inserting.table), Arc::clone(&inserting.plan));
        let place = &table.place;
        let mut new = place.named_row(&old);
        let both = [new.clone(), place.named_row(&proposed)].concat();
        let early = condition.as_ref().filter(|condition| existing.is_empty() || dml::precedes_policies(condition));
        if !self.holds_on_conflict(early, &plan, at.over(&both)).await? {
            return Ok(());
        }
        // Policies with subqueries cannot wait for the statement's end here: SET is about to read the row.
        for check in existing {
            if !self.holds_on_conflict(Some(&check.condition), &plan, at.over(&new)).await? {
                return Err(dml::violation(check, Checked::Existing, &named.relation.name));
            }
        }
        if !self.holds_on_conflict(condition.as_ref().filter(|_| early.is_none()), &plan, at.over(&both)).await? {
            return Ok(());
        }
        for (column, expr) in assignments {
            let expr = if matches!(expr, Expr::Default) { &named.plan.defaults[*column] } else { expr };
            new[*column] = self.resolved(expr, &plan, at.over(&both)).await?;
        }
        let columns: Vec<usize> =
            conflict_columns(&plan).iter().flatten().map(|column| place.own_column(*column)).collect();
        let occasion = Occasion { event: TriggerEvent::Update, columns: &columns };
        let changed = (old.as_slice(), place.own_row(new));
        let Some(new) = self.prepared_row(table, occasion, changed, at).await? else { return Ok(()) };
        let whole = place.named_row(&new);
        self.check_row(&plan.policies[2], (Checked::Resolved, &named), &whole, (&mut inserting.written, at))?;
        let mut dml = self.dml_at(at);
        if !place.keeps(&whole, &dml)? {
            return Err(would_move());
        }
        if !dml.is_as_found(&table.plan, &key, &old).await? {
            return Err(dml::overtaken(false));
        }
        dml.resolves(&table.plan, &key, &new, &mut inserting.seen)?;
        dml.update_rows(&table.plan, vec![(key, old.clone(), new.clone())]).await?;
        dml.returned_by(&plan, (place, &new), Some(&old), &mut inserting.written)?;
        let cascades = dml.end_part().await?;
        self.note_cascades(cascades)?;
        inserting.written.count += 1;
        self.after_row(table, occasion, (Some(&old), Some(&new)), at).await
    }
}

impl Executor<'_> {
    /// Whether a condition of DO UPDATE, if there is one, is true.
    async fn holds_on_conflict(
        &mut self,
        condition: Option<&Expr>,
        plan: &InsertPlan,
        over: Over<'_>,
    ) -> SqlResult<bool> {
        let Some(condition) = condition else { return Ok(true) };
        Ok(matches!(self.resolved(condition, plan, over).await?, Datum::Bool(true)))
    }

    /// An expression of DO UPDATE. Its subqueries may read what WITH has named.
    async fn resolved(&mut self, expr: &Expr, plan: &InsertPlan, over: Over<'_>) -> SqlResult<Datum> {
        match plan::visit::has_subquery(expr) {
            true => self.host.evaluate_with(expr, over, &plan.ctes).await,
            false => self.host.evaluate(expr, over).await,
        }
    }
}

/// A table's rows, with the places that they had among all.
type TablesRows = (Arc<TriggeredTable>, Vec<usize>, Vec<Vec<Datum>>);

/// Rows by their tables.
fn by_table(rows: Vec<Placed>) -> Vec<TablesRows> {
    let mut tables: Vec<TablesRows> = Vec::new();
    for (number, (table, row)) in rows.into_iter().enumerate() {
        let at = tables.iter().position(|(known, ..)| Arc::ptr_eq(known, &table)).unwrap_or_else(|| {
            tables.push((table, Vec::new(), Vec::new()));
            tables.len() - 1
        });
        tables[at].1.push(number);
        tables[at].2.push(row);
    }
    tables
}
