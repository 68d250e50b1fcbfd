//! Statements with WITH queries that modify data or lock rows, and subqueries in RETURNING and ON CONFLICT.
//!
//! All parts of such a statement see the data as it was before any of them changed it: reads go to a [`Frozen`] view of
//! the transaction's own writes. The WITH statements run first, in order; what they return stands in the plan as VALUES.
//! Those whose rows nobody reads come after the statement itself. A row that one part has changed is left alone by the parts
//! after it.

mod checks;
mod dequeue;
mod found;

use std::sync::Arc;

use access::eval;
use catalog::{SystemColumn, TriggerEvent};
use dml::{InsertPlan, Written};
use executable::{Plan, asks_subquery, looked_up};
use functions::EvalContext;
use plan::{
    ConflictAction, Cte, Expr, Field, InsertSource, Query, Relation, Returning, Statement, TableScan, ViewCheck,
    WithChanges, fields_of,
};
use query::Frozen;
use results::{CommandTag, RowStream};
use sql_error::{SqlError, SqlResult};
use triggers::{At, Triggered};
use types::Datum;

pub(crate) use self::found::with_placeholders;
use crate::session::{
    Outcome, Session,
    execute::{
        dispatch::rows_outcome,
        locking::{Then, rows_taken_of, without_keys},
        rewritten::none_changed,
        writable_cte::{
            dequeue::Dequeue,
            found::{Found, ctes_of, fill, values},
        },
    },
};

/// A statement whose WITH has run, and the changes that wait for its end, the last of them first to run.
type Ready = (Statement, Vec<Statement>);

impl Session {
    /// Runs the WITH statements and then the statement itself.
    #[boxed::future]
    pub(crate) async fn run_changing(
        &mut self,
        plan: &Plan,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Outcome> {
        let txn = self.state.transaction();
        let frozen = Arc::new(Frozen::take(&txn.kv));
        let before = self.frozen.replace(frozen);
        // Writes stay in the buffer, where the view of before can be told from them.
        let savepoint = self.state.transaction().kv.savepoint();
        let is_outermost = triggers::steps::begin_events(self);
        let mut result = self.run_parts(plan, eval, params).await;
        self.frozen = before;
        kv::Prefetch::of(&mut self.state.transaction().kv).end().await;
        let at = At { snapshot: &plan.snapshot, eval, params };
        if is_outermost && let Err(error) = triggers::steps::end_events(self, result.is_ok(), at).await {
            result = Err(error);
        }
        if result.is_ok() {
            self.state.transaction().kv.release(savepoint);
        }
        result
    }

    async fn run_parts(&mut self, plan: &Plan, eval: &EvalContext, params: &[Datum]) -> SqlResult<Outcome> {
        let Some(dequeue) = Dequeue::of(&plan.statement) else {
            let ready = self.run_with(plan, plan.statement.clone(), eval, params).await?;
            return self.run_main(plan, ready, eval, params).await;
        };
        let then = if dequeue.changes_locked_table() { Then::Change } else { Then::Nothing };
        let locking = (dequeue.locking, Some(&plan.change.rows));
        let rows =
            without_keys(self.locked_with_keys(locking, (usize::MAX, then), eval, params).await?.0, dequeue.locking);
        if let [row] = &rows[..]
            && let Some(for_row) = dequeue.plan_for_row(plan, params.len(), eval)?
        {
            return Box::pin(self.run_work(&for_row, &[params, row].concat())).await;
        }
        let mut main = dequeue.main.clone();
        fill(&mut main, &vec![(dequeue.at, rows)], 0)?;
        self.run_main(plan, (main, Vec::new()), eval, params).await
    }

    #[boxed::future]
    async fn run_main(
        &mut self,
        plan: &Plan,
        (main, mut later): Ready,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Outcome> {
        if let Some(event) = silenced(&plan.statement) {
            let tag = none_changed(event);
            let answer = match main {
                Statement::Query(query) => {
                    let rows = self.run_query(&query, params).await?.collected().await?;
                    Outcome::Rows { fields: query.fields.as_slice().into(), rows: rows.of_command(tag) }
                }
                change => {
                    self.change(plan, change, eval, params).await?;
                    Outcome::Command(tag)
                }
            };
            self.run_later(plan, later, eval, params).await?;
            return Ok(answer);
        }
        if matches!(main, Statement::Query(_)) {
            // Its rows are taken once everything else is done, and do not tell the difference.
            self.run_later(plan, std::mem::take(&mut later), eval, params).await?;
        }
        let tag = match &main {
            Statement::Query(query) if !query.locks.is_empty() => {
                if !only_locks(&plan.statement) {
                    return Err(SqlError::unsupported("FOR UPDATE/SHARE beside a WITH query that modifies data"));
                }
                let rows = self.run_locking_query(query, eval, params).await?;
                self.state.check_target(plan, &main).await?;
                return Ok(rows_outcome(plan, rows));
            }
            Statement::Query(query) => {
                let fields = plan.fields.clone().unwrap_or_default();
                return Ok(Outcome::Rows { fields, rows: self.run_query(query, params).await? });
            }
            Statement::Insert(_) => CommandTag::Insert,
            Statement::Update(_) => CommandTag::Update,
            Statement::Merge(_) => CommandTag::Merge,
            _ => CommandTag::Delete,
        };
        let written = self.change(plan, main, eval, params).await?;
        self.run_later(plan, later, eval, params).await?;
        let tag = tag(written.count);
        Ok(match &plan.fields {
            Some(fields) => Outcome::Rows { fields: fields.clone(), rows: RowStream::ready(written.returned, tag) },
            None => Outcome::Command(tag),
        })
    }

    /// Runs the changes in the WITH of a statement, in order, and in those of what rules have put in its place. What is left finds
    /// their rows.
    async fn run_with(
        &mut self,
        plan: &Plan,
        mut statement: Statement,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Ready> {
        let mut later = Vec::new();
        loop {
            statement = match statement {
                Statement::WithChanges(with) => {
                    let WithChanges { changes, unread, mut main } = *with;
                    let (last, first): (Vec<_>, Vec<_>) = changes.into_iter().partition(|(at, _)| unread.contains(at));
                    let (mut found, is_read_by_main_only) = (Found::new(), last.is_empty());
                    for (at, mut change) in first {
                        fill(&mut change, &found, 0)?;
                        let rows = match (&change, &main) {
                            (Statement::Query(locking), Statement::Query(reader)) if is_read_by_main_only => {
                                let taken = rows_taken_of(at, reader, &eval::Context { session: eval, params })?;
                                self.first_locked_rows((locking, None), taken, eval, params).await?
                            }
                            _ => self.run_whole_change(plan, change, eval, params).await?.returned,
                        };
                        found.push((at, rows));
                    }
                    for (_, mut change) in last {
                        fill(&mut change, &found, 0)?;
                        later.push(change);
                    }
                    fill(&mut main, &found, 0)?;
                    main
                }
                Statement::Rewritten(mut rewritten) if rewritten.parts.len() == 1 => rewritten.parts.swap_remove(0),
                statement => return Ok((statement, later)),
            };
        }
    }

    /// Runs a change with what stands in its own WITH.
    async fn run_whole_change(
        &mut self,
        plan: &Plan,
        change: Statement,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let (change, later) = Box::pin(self.run_with(plan, change, eval, params)).await?;
        let written = self.change(plan, change, eval, params).await?;
        self.run_later(plan, later, eval, params).await?;
        Ok(written)
    }

    /// Runs changes that nobody asks for rows.
    async fn run_later(
        &mut self,
        plan: &Plan,
        changes: Vec<Statement>,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<()> {
        for change in changes.into_iter().rev() {
            Box::pin(self.run_whole_change(plan, change, eval, params)).await?;
        }
        Ok(())
    }

    /// Runs one INSERT, UPDATE or DELETE whose WITH queries only read, or a query that locks rows.
    async fn change(
        &mut self,
        plan: &Plan,
        mut statement: Statement,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        if let Statement::Query(query) = &statement {
            let returned = self.run_locking_query(query, eval, params).await?;
            return Ok(Written { returned, ..Written::default() });
        }
        self.temporary.touch(&statement);
        self.settle_conflict(&mut statement, params).await?;
        let ctes = ctes_of(&mut statement)?.clone();
        let checks: Vec<ViewCheck> = match &statement {
            Statement::Insert(insert) => looked_up(&insert.view_checks).cloned().collect(),
            Statement::Update(update) => looked_up(&update.view_checks).cloned().collect(),
            _ => Vec::new(),
        };
        let asked = take_returning(&mut statement, !checks.is_empty());
        let triggered = Triggered::of(&statement, &plan.snapshot.catalog, eval)?;
        let at = At { snapshot: &plan.snapshot, eval, params };
        let mut written = match &statement {
            statement if let Some(triggered) = &triggered => {
                triggers::steps::run(self, triggered, statement, at).await?
            }
            Statement::Insert(insert) => match &insert.source {
                InsertSource::Defaults => {
                    let insert = Arc::new(InsertPlan::new(insert, &plan.snapshot.catalog, eval)?);
                    self.dml(plan, eval, params).insert_values(&insert).await?
                }
                _ => self.insert_from_query(plan, insert, eval, params).await?,
            },
            Statement::Update(update) => self.update_joined(plan, update, eval, params).await?,
            Statement::Delete(delete) => self.delete_joined(plan, delete, eval, params).await?,
            Statement::Merge(merge) => self.merge(plan, merge, eval, params).await?,
            _ => return Err(SqlError::internal("a statement that changes nothing")),
        };
        self.state.check_target(plan, &statement).await?;
        self.ask_policies(&statement, std::mem::take(&mut written.unchecked), params).await?;
        if let Some((returning, fields)) = asked {
            let rows = std::mem::take(&mut written.returned);
            for check in &checks {
                self.check_view(check, &statement, (&rows, &fields, &ctes), params).await?;
            }
            let Some(returning) = returning else { return Ok(written) };
            let rows = values(rows, &fields);
            let fields = returning.fields.clone();
            let body = Relation::Project { input: Box::new(rows), exprs: returning.exprs, fields: fields.clone() };
            let query = Query { ctes, body, fields, locks: Vec::new(), shown: None };
            written.returned = self.all_rows(&query, params).await?;
        }
        Ok(written)
    }

    /// Subqueries of ON CONFLICT that do not look at the row are answered ahead, the others row by row.
    async fn settle_conflict(&mut self, statement: &mut Statement, params: &[Datum]) -> SqlResult<()> {
        let ctes = ctes_of(statement)?.clone();
        let Statement::Insert(insert) = statement else { return Ok(()) };
        let Some((_, ConflictAction::Update { assignments, condition, .. })) = &mut insert.on_conflict else {
            return Ok(());
        };
        for expr in assignments.iter_mut().map(|(_, expr)| expr).chain(condition) {
            let mut subqueries = Vec::new();
            plan::visit::each_subquery(expr, &mut |subquery| subqueries.push(subquery.clone()));
            let mut answers = Vec::with_capacity(subqueries.len());
            for subquery in subqueries {
                if !plan::visit::columns_of(&subquery).is_empty() {
                    answers.push(None);
                    continue;
                }
                answers.push(Some(self.scalar(subquery, &ctes, params).await?));
            }
            let mut answers = answers.into_iter();
            plan::visit::each_subquery(expr, &mut |subquery| {
                if let Some(value) = answers.next().flatten() {
                    *subquery = Expr::Constant { value, sql_type: subquery.sql_type() };
                }
            });
        }
        Ok(())
    }

    /// The value of an expression that has subqueries but reads no row.
    pub(crate) async fn scalar(&mut self, expr: Expr, ctes: &[Cte], params: &[Datum]) -> SqlResult<Datum> {
        let fields = vec![Field { name: String::new(), sql_type: expr.sql_type(), origin: (0, 0) }];
        let body = Relation::Project { input: Box::new(Relation::Unit), exprs: vec![expr], fields: fields.clone() };
        let query = Query { ctes: ctes.to_vec(), body, fields, locks: Vec::new(), shown: None };
        Ok(self.all_rows(&query, params).await?.pop().and_then(|mut row| row.pop()).unwrap_or(Datum::Null))
    }

    async fn all_rows(&mut self, query: &Query, params: &[Datum]) -> SqlResult<Vec<Vec<Datum>>> {
        let mut stream = self.run_query(query, params).await?;
        let mut rows = Vec::new();
        while let Some(batch) = stream.next().await? {
            rows.extend(batch.into_datums(&query.fields)?);
        }
        Ok(rows)
    }
}

/// Whether the WITH of a statement locks rows and changes none.
fn only_locks(statement: &Statement) -> bool {
    let locks = |(_, change): &(usize, Statement)| matches!(change, Statement::Query(_));
    matches!(statement, Statement::WithChanges(with) if with.changes.iter().all(locks))
}

/// What a statement was if a rule has put one in its place that does not answer for it.
fn silenced(statement: &Statement) -> Option<TriggerEvent> {
    match statement {
        Statement::WithChanges(with) => silenced(&with.main),
        Statement::Rewritten(rewritten) if rewritten.answers.is_none() => Some(rewritten.event),
        Statement::Rewritten(rewritten) => rewritten.parts.first().and_then(silenced),
        _ => None,
    }
}

/// Takes out a RETURNING with subqueries, or any with `always`, and puts one of the plain row in its place, whose columns are
/// answered too.
fn take_returning(statement: &mut Statement, always: bool) -> Option<(Option<Returning>, Vec<Field>)> {
    let joined = |target: &TableScan, more: Option<&Relation>| {
        let more = more.map(fields_of).unwrap_or_default();
        target.fields.iter().cloned().chain(more).collect::<Vec<Field>>()
    };
    let (returning, mut fields) = match statement {
        Statement::Merge(merge) => (&mut merge.returning, merge.rows.fields.clone()),
        Statement::Insert(insert) => {
            let columns = insert.table.columns.iter();
            let field = |column: &catalog::ColumnDescriptor| Field {
                name: column.name.clone(),
                sql_type: column.sql_type,
                origin: (0, 0),
            };
            let system = |column: SystemColumn| Field {
                name: column.name().to_owned(),
                sql_type: column.sql_type(),
                origin: (0, 0),
            };
            (&mut insert.returning, columns.map(field).chain(insert.system.iter().map(system)).collect())
        }
        Statement::Update(update) => (&mut update.returning, joined(&update.target, update.from.as_ref())),
        Statement::Delete(delete) => (&mut delete.returning, joined(&delete.target, delete.using.as_ref())),
        _ => return None,
    };
    if !always && !asks_subquery(returning.as_ref()) {
        return None;
    }
    let versions = returning.as_ref().and_then(|returning| returning.versions);
    if let Some(versions) = versions {
        let (own, flag) = (
            fields.clone(),
            Field { name: String::new(), sql_type: types::SqlType::new(types::Oid::BOOL), origin: (0, 0) },
        );
        versions.append(&mut fields, [Some(&own), Some(&own)], flag.clone(), flag);
    }
    let plain = Returning { versions, ..Returning::of_columns(fields.clone()) };
    Some((returning.replace(plain), fields))
}
