//! DML whose rows come from a query: INSERT … SELECT, UPDATE … FROM, DELETE … USING, and conditions with subqueries.

use std::sync::Arc;

use ahash::AHashSet;
use bytes::Bytes;
use catalog_store::Snapshot;
use dml::{
    BATCH_ROWS, InsertPlan, Inserter, JoinedChange, JoinedRow, JoinedTarget, LockRequest, Omitted, Written,
    source_queries::{delete_query, source_query, update_change, update_query},
};
use executable::{KeptChange, KeptPlans, Plan};
use functions::EvalContext;
use plan::{Delete, Expr, Insert, InsertSource, QualifiedName, Query, Relation, Statement, Update};
use proto::kv::LockMode;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::session::{
    Session,
    execute::recheck::{Locker, LockingQuery, Reading, key_in},
};

/// Locked rows from which they are changed before the query has ended, where that is safe.
const STREAMED_ROWS: usize = 4 * BATCH_ROWS;

/// The rows of a target that a query has found and locked.
#[derive(Default)]
struct Found {
    /// Those that are not changed yet.
    rows: Vec<JoinedRow>,
    /// All, by their keys at the snapshot.
    taken: AHashSet<Box<[u8]>>,
}

impl Session {
    /// INSERT … SELECT, or VALUES with subqueries.
    pub(crate) async fn insert_from_query(
        &mut self,
        plan: &Plan,
        insert: &Insert,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let insert_plan = Arc::new(InsertPlan::new(insert, &plan.snapshot.catalog, eval)?);
        let query = source_query(insert)?;
        let mut served = self.start_query(&query, params, &[]).await?;
        let types: Vec<types::Oid> = query.fields.iter().map(|field| field.sql_type.oid).collect();
        let mut inserter = Inserter::new(insert_plan);
        while let Some(batch) = self.next_served(&mut served).await? {
            let mut dml = self.dml(plan, eval, params);
            for row in fragment::batch_rows(&types, &batch)? {
                inserter.push(row, &mut dml).await?;
            }
            if served.calls_routines {
                // The next call sees these rows.
                inserter.flush(&mut dml).await?;
            }
        }
        self.dml(plan, eval, params).finish_insert(inserter).await
    }

    /// Fills a table that CREATE TABLE AS has just made. The query sees the system catalog as it was `before`.
    pub(crate) async fn fill_created_table(
        &mut self,
        name: &QualifiedName,
        query: &Query,
        before: Option<Arc<Snapshot>>,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<u64> {
        let snapshot = self.state.snapshot().await?;
        let Some(catalog::Descriptor::Table(created)) = snapshot.catalog.relation(&name.schema, &name.name) else {
            return Err(SqlError::internal("the created table is missing"));
        };
        let insert = Insert {
            ctes: Vec::new(),
            columns: (0..created.columns.len()).collect(),
            table: created.clone(),
            source: InsertSource::Query(Box::new(query.clone())),
            defaults: Vec::new(),
            generated: Vec::new(),
            checks: Vec::new(),
            row_checks: Vec::new(),
            view_checks: Vec::new(),
            overriding_system: false,
            overriding_user: false,
            on_conflict: None,
            returning: None,
            system: catalog::SystemColumns::default(),
            members: None,
        };
        let plan = Plan::of_part(Statement::Nothing { tag: "" }, executable::Work::Statement, snapshot);
        self.shown_catalog = before;
        let written = self.insert_from_query(&plan, &insert, eval, params).await;
        self.shown_catalog = None;
        written.map(|written| written.count)
    }

    /// Fills a materialized view that REFRESH has just emptied.
    #[boxed::future]
    pub(crate) async fn fill_refreshed(&mut self, name: &QualifiedName, eval: &EvalContext) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        let view = match snapshot.catalog.relation(&name.schema, &name.name) {
            Some(catalog::Descriptor::Table(table)) => table.as_view(),
            _ => None,
        };
        let view = view.ok_or_else(|| SqlError::internal("the materialized view is missing"))?;
        let context = resolver::BindContext { catalog: &snapshot.catalog, eval };
        let query = binder::bind_view_query(&view, &context)?;
        self.fill_created_table(name, &query, None, eval, &[]).await.map(drop)
    }

    /// UPDATE with FROM or subqueries.
    pub(crate) async fn update_joined(
        &mut self,
        plan: &Plan,
        update: &Update,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let unkept = KeptChange::default();
        let kept = KeptChange::of(plan, &update.target).unwrap_or(&unkept);
        let target =
            kept.target(|| JoinedTarget::new(&update.target, &update.view_checks, &plan.snapshot.catalog, eval))?;
        let query = update_query(update, &target.table);
        let change = update_change(update);
        self.change_found((query, update.target.reference, &kept.rows), (target, &change), (plan, eval, params)).await
    }

    /// DELETE with USING or subqueries.
    pub(crate) async fn delete_joined(
        &mut self,
        plan: &Plan,
        delete: &Delete,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let unkept = KeptChange::default();
        let kept = KeptChange::of(plan, &delete.target).unwrap_or(&unkept);
        let target = kept.target(|| JoinedTarget::new(&delete.target, &[], &plan.snapshot.catalog, eval))?;
        let query = delete_query(delete);
        let change = JoinedChange::Delete { returning: delete.returning.as_ref() };
        self.change_found((query, delete.target.reference, &kept.rows), (target, &change), (plan, eval, params)).await
    }

    /// Locks and changes the rows of a query, without fetching values that are stored out of line and that it does not read.
    async fn change_found(
        &mut self,
        (mut query, reference, kept): (Query, usize, &KeptPlans),
        (target, change): (&JoinedTarget, &JoinedChange<'_>),
        (plan, eval, params): (&Plan, &EvalContext, &[Datum]),
    ) -> SqlResult<Written> {
        let omitted = target.omitted(change)?;
        if let (Some(omitted), Relation::Project { exprs, .. }) = (&omitted, &mut query.body) {
            for at in &omitted.columns {
                exprs[*at] = Expr::Constant { value: Datum::Null, sql_type: exprs[*at].sql_type() };
            }
        }
        // Beside a query that reads its intents, a transaction has to keep its writes in memory.
        let is_isolated = self.frozen.is_none() && !self.state.transaction().kv.is_large();
        let locks = (Locker::Change, vec![(vec![reference], LockRequest::waiting(change.lock()))]);
        let mut running = self.start_locking((&query, Reading::All(Some(kept))), locks, params).await?;
        let (mut found, mut written, mut streams) = (Found::default(), Written::default(), None);
        while self.lock_next(&mut running, omitted.as_ref(), &mut found).await? {
            let may_stream = || is_isolated && !running.calls_routines() && target.may_stream(&query, change);
            if found.rows.len() >= STREAMED_ROWS && *streams.get_or_insert_with(may_stream) {
                let rows = std::mem::take(&mut found.rows);
                written = self.dml(plan, eval, params).change_joined(target, rows, change, written).await?;
            }
        }
        drop(running);
        let rows = self.not_changed_yet(found.rows);
        self.dml(plan, eval, params).change_joined(target, rows, change, written).await
    }

    /// Finds rows by a query and locks them. Of several rows for one row of the target, the first that qualifies counts.
    pub(crate) async fn locked_rows(
        &mut self,
        (query, reference): (&Query, usize),
        mode: LockMode,
        params: &[Datum],
    ) -> SqlResult<Vec<JoinedRow>> {
        let locks = (Locker::Change, vec![(vec![reference], LockRequest::waiting(mode))]);
        let mut running = self.start_locking((query, Reading::All(None)), locks, params).await?;
        let mut found = Found::default();
        while self.lock_next(&mut running, None, &mut found).await? {}
        Ok(self.not_changed_yet(found.rows))
    }

    /// Adds the next rows of a query that may omit columns, which the locked versions then supply. Answers false at its end.
    async fn lock_next(
        &mut self,
        running: &mut LockingQuery<'_>,
        omitted: Option<&Omitted>,
        Found { rows, taken }: &mut Found,
    ) -> SqlResult<bool> {
        let Some(found) = self.next_found(running, BATCH_ROWS).await? else { return Ok(false) };
        let is_open = |row: Vec<Datum>| Some((key_in(row.last()?).filter(|key| !taken.contains(&key[..]))?, row));
        let (keys, found): (Vec<Bytes>, Vec<_>) = found.into_iter().filter_map(is_open).unzip();
        let (found, versions) = self.lock_versions(running, found).await?;
        for ((old_key, row), version) in keys.into_iter().zip(found).zip(versions) {
            if let Some(mut values) = row
                && let Some(key) = values.pop().as_ref().and_then(key_in)
                && taken.insert(Vec::from(old_key).into())
            {
                if let Some(omitted) = omitted {
                    // A routine that the query calls may have deleted it.
                    let Some(version) = version else { continue };
                    omitted.fill(&mut values, &version)?;
                }
                rows.push(JoinedRow { key, values });
            }
        }
        Ok(true)
    }

    /// Rows that an earlier part of the statement has changed are left alone.
    fn not_changed_yet(&mut self, mut rows: Vec<JoinedRow>) -> Vec<JoinedRow> {
        let Some(frozen) = self.frozen.clone() else { return rows };
        let txn = self.state.transaction();
        rows.retain(|row| !frozen.is_changed(&txn.kv, &row.key));
        rows
    }
}
