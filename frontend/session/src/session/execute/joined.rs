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
    execute::recheck::{Locker, Reading, key_in},
};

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
        let rows = self.rows_to_change((query, update.target.reference, &kept.rows), (target, &change), params).await?;
        self.dml(plan, eval, params).change_joined(target, rows, &change).await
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
        let rows = self.rows_to_change((query, delete.target.reference, &kept.rows), (target, &change), params).await?;
        self.dml(plan, eval, params).change_joined(target, rows, &change).await
    }

    /// The locked rows of a change, without fetching values that are stored out of line and that it does not read.
    async fn rows_to_change(
        &mut self,
        (mut query, reference, kept): (Query, usize, &KeptPlans),
        (target, change): (&JoinedTarget, &JoinedChange<'_>),
        params: &[Datum],
    ) -> SqlResult<Vec<JoinedRow>> {
        let omitted = target.omitted(change)?;
        if let (Some(omitted), Relation::Project { exprs, .. }) = (&omitted, &mut query.body) {
            for at in &omitted.columns {
                exprs[*at] = Expr::Constant { value: Datum::Null, sql_type: exprs[*at].sql_type() };
            }
        }
        self.lock_and_fill((&query, reference), Some(kept), change.lock(), omitted.as_ref(), params).await
    }

    /// Finds rows by a query and locks them. Of several rows for one row of the target, the first that qualifies counts.
    pub(crate) async fn locked_rows(
        &mut self,
        query: (&Query, usize),
        mode: LockMode,
        params: &[Datum],
    ) -> SqlResult<Vec<JoinedRow>> {
        self.lock_and_fill(query, None, mode, None, params).await
    }

    /// The same for a query that may omit columns, which the locked versions then supply.
    async fn lock_and_fill(
        &mut self,
        (query, reference): (&Query, usize),
        kept: Option<&KeptPlans>,
        mode: LockMode,
        omitted: Option<&Omitted>,
        params: &[Datum],
    ) -> SqlResult<Vec<JoinedRow>> {
        let lock = (vec![reference], LockRequest::waiting(mode));
        let mut running = self.start_locking((query, Reading::All(kept)), (Locker::Change, vec![lock]), params).await?;
        // By their keys at the snapshot.
        let mut taken: AHashSet<Bytes> = AHashSet::new();
        let mut rows = Vec::new();
        while let Some(found) = self.next_found(&mut running, BATCH_ROWS).await? {
            let is_open = |row: Vec<Datum>| Some((key_in(row.last()?).filter(|key| !taken.contains(key))?, row));
            let (keys, found): (Vec<Bytes>, Vec<_>) = found.into_iter().filter_map(is_open).unzip();
            let (found, versions) = self.lock_versions(&mut running, found).await?;
            for ((old_key, row), version) in keys.into_iter().zip(found).zip(versions) {
                if let Some(mut values) = row
                    && let Some(key) = values.pop().as_ref().and_then(key_in)
                    && taken.insert(old_key)
                {
                    if let Some(omitted) = omitted {
                        // A routine that the query calls may have deleted it.
                        let Some(version) = version else { continue };
                        omitted.fill(&mut values, &version)?;
                    }
                    rows.push(JoinedRow { key, values });
                }
            }
        }
        Ok(self.not_changed_yet(rows))
    }

    /// Rows that an earlier part of the statement has changed are left alone.
    fn not_changed_yet(&mut self, mut rows: Vec<JoinedRow>) -> Vec<JoinedRow> {
        let Some(frozen) = self.frozen.clone() else { return rows };
        let txn = self.state.transaction();
        rows.retain(|row| !frozen.is_changed(&txn.kv, &row.key));
        rows
    }
}
