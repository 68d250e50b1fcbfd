//! A table as DataFusion sees it.

use std::sync::Arc;

use access::paths::Path;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::{
    catalog::{Session, TableProvider},
    common::{Result, Statistics, stats::Precision},
    logical_expr::{Expr as LogicalExpr, TableProviderFilterPushDown as Support, TableType, Volatility},
    physical_plan::ExecutionPlan,
};
use fragment::to_datafusion;
use optimizer::{
    expr::is_immutable,
    ir::{Column, Scan},
    optimize::estimate::table_rows,
};
use parking_lot::Mutex;
use plan::Expr;
use sql_error::SqlResult;

use super::expr::Unwrapper;
use crate::{
    context::Statement,
    explain::Note,
    lower::{Lower, Lowered},
};

/// One reference of a statement to a table, at the statement's snapshot.
#[derive(Debug)]
pub(super) struct ShardTableProvider {
    statement: Arc<Statement>,
    scan: Scan,
    /// The columns that the statement reads anywhere.
    columns: Vec<Column>,
    schema: SchemaRef,
    /// A path whose order the plan relies on, and how many rows are wanted first.
    ordered: Option<(Path, usize)>,
    fetches_keys: bool,
    is_lookup: bool,
    /// Under EXPLAIN, what the scan has chosen.
    note: Option<Mutex<Note>>,
}

impl ShardTableProvider {
    pub(super) fn alias(&self) -> &str {
        &self.scan.alias
    }

    pub(super) fn new(
        lower: Lower<'_>,
        (scan, columns): (&Scan, &[Column]),
        schema: SchemaRef,
        ordered: Option<(Path, usize)>,
    ) -> Self {
        let (statement, note) = (Arc::clone(lower.statement), lower.explain.then(Mutex::default));
        Self {
            statement,
            scan: scan.clone(),
            columns: columns.to_vec(),
            schema,
            ordered,
            fetches_keys: lower.fetches_keys,
            is_lookup: lower.is_lookup,
            note,
        }
    }

    /// What EXPLAIN shows of the last scan.
    pub(super) fn take_note(&self) -> Note {
        self.note.as_ref().map(|note| std::mem::take(&mut *note.lock())).unwrap_or_default()
    }

    fn read(&self, projection: Option<&[usize]>, filters: &[LogicalExpr], limit: Option<usize>) -> SqlResult<Lowered> {
        let lower = Lower::new(&self.statement, self.note.is_some()).fetching_keys(self.fetches_keys);
        let lower = Lower { is_lookup: self.is_lookup, ..lower };
        let mut conditions = Unwrapper::new(self.schema.fields(), self.columns.clone()).values(filters)?;
        let mut rows = match &self.ordered {
            Some((path, first)) => lower.index_scan(&self.columns, &self.scan, path.clone(), *first)?,
            None => lower.scan(&self.columns, &self.scan, &conditions)?,
        };
        conditions.retain(is_immutable);
        rows = lower.filter(rows, &self.columns, conditions)?;
        if let Some(kept) = projection {
            let column = |at: &usize| Expr::Column { index: *at, sql_type: self.columns[*at].sql_type };
            let exprs: Vec<Expr> = kept.iter().map(column).collect();
            let columns: Vec<Column> = kept.iter().map(|at| self.columns[*at].clone()).collect();
            rows = lower.project(rows, &self.columns, &exprs, &columns)?;
        }
        match limit {
            Some(needed) => lower.limit_at_shards(rows, needed),
            None => Ok(rows),
        }
    }
}

#[async_trait]
impl TableProvider for ShardTableProvider {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    /// Shards test immutable conditions. A stable one needs the session, but may still bound an index or prune partitions.
    fn supports_filters_pushdown(&self, filters: &[&LogicalExpr]) -> Result<Vec<Support>> {
        let support = |filter: &&LogicalExpr| match filter {
            LogicalExpr::ScalarFunction(call) => match call.func.signature().volatility {
                Volatility::Immutable => Support::Exact,
                Volatility::Stable => Support::Inexact,
                Volatility::Volatile => Support::Unsupported,
            },
            _ => Support::Unsupported,
        };
        Ok(filters.iter().map(support).collect())
    }

    fn statistics(&self) -> Option<Statistics> {
        let rows: f64 = self.scan.tables().into_iter().map(|table| table_rows(table)).sum();
        Some(Statistics::new_unknown(&self.schema).with_num_rows(Precision::Inexact(rows as usize)))
    }

    /// Prunes partitions, chooses the access path and finds the shards that hold its spans. It never waits: the range map is cached.
    async fn scan(
        &self,
        _: &dyn Session,
        projection: Option<&[usize]>,
        filters: &[LogicalExpr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let Lowered { plan, note } = self.read(projection, filters, limit).map_err(to_datafusion)?;
        if let Some(kept) = &self.note {
            *kept.lock() = note;
        }
        Ok(plan)
    }
}
