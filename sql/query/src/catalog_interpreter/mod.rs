//! Queries over the system catalog alone, carried out row by row.
//!
//! What clients ask of the catalog are joins and subqueries over a handful of rows, which are made for the query. To plan and
//! start operators for them costs many times what this does. It takes the optimized tree, so what rows are made follows from the
//! same conditions as for operators; joins go by how many rows there really are.
//!
//! # Invariants
//! * Nothing volatile is called, so a query may give up: it begins again with operators. One that fails does, too, and has its
//!   error from there.
//!
//! Does not: read tables, window functions, WITH queries that are kept, right and full joins, grouping sets.

mod filter;
mod functions;
mod join;
mod subqueries;

use std::sync::Arc;

use access::eval;
use datafusion::{execution::SendableRecordBatchStream, physical_plan::stream::RecordBatchStreamAdapter};
use futures::stream;
use kv::BoxFuture;
use optimizer::{
    expr::{has_effects, rewrite_rel},
    ir::{Aggregate, Join, Node, Rel},
    virtual_tables::VirtualScan,
};
use plan::{Expr, SetOperator, SortKey, walk::any};
use proto::{SqlError, SqlResult};
use types::Datum;

use crate::{
    context::Statement,
    interpreter::{first_of_each, group, sorted},
    lower::{row_count, schema_of},
    operators::batch_of,
};

/// Rows that are made, joined and computed at most, all steps together: some ten milliseconds of work.
const ROWS_MAX: usize = 20_000;
/// Rows between two looks at the other work of the thread, and at whether the client still waits.
const PATIENCE: usize = 500;

type Row = Vec<Datum>;

/// The rows of an optimized relation, if it is one for this way.
pub(crate) async fn run(statement: &Arc<Statement>, rel: &mut Rel) -> Option<SendableRecordBatchStream> {
    if !reads_catalog(rel) || !suits(rel) || has_foreign_exprs(rel) {
        return None;
    }
    let mut run = Run { statement, left: ROWS_MAX, patience: PATIENCE };
    let rows = run.rows(rel).await.inspect_err(|error| tracing::debug!(%error, "operators take over")).ok()?;
    let schema = schema_of(&rel.columns);
    let types: Vec<_> = rel.columns.iter().map(|column| column.sql_type.oid).collect();
    let size = statement.task.session_config().batch_size();
    let batches: Vec<_> =
        rows.chunks(size).map(|rows| batch_of(&schema, &types, rows)).collect::<SqlResult<_>>().ok()?;
    Some(Box::pin(RecordBatchStreamAdapter::new(schema, stream::iter(batches.into_iter().map(Ok)))))
}

fn reads_catalog(rel: &Rel) -> bool {
    matches!(rel.node, Node::Virtual(_)) || rel.inputs().into_iter().any(reads_catalog)
}

/// Whether all parts of a relation are of kinds that are known here.
fn suits(rel: &Rel) -> bool {
    let is_known = match &rel.node {
        Node::Scan(_) | Node::Shared(_) | Node::With { .. } | Node::Recursive { .. } | Node::Window { .. } => false,
        Node::Join { kind, .. } => !matches!(kind, Join::Right | Join::Full),
        Node::Aggregate(aggregate) => is_plain(aggregate),
        Node::Limit { ties, .. } => ties.is_none(),
        Node::SetOperation { operator, all, .. } => *operator == SetOperator::Union && *all,
        Node::Apply { calls, .. } => calls.iter().all(|call| suits(&call.rel)),
        _ => true,
    };
    is_known && rel.inputs().into_iter().all(suits)
}

fn is_plain(aggregate: &Aggregate) -> bool {
    aggregate.sets.len() == 1 && aggregate.sets[0].len() == aggregate.groups.len() && aggregate.groupings.is_empty()
}

/// Whether something is computed that only the session can compute, that may not be computed twice, or whose value for single
/// rows is another one than operators give.
fn has_foreign_exprs(rel: &mut Rel) -> bool {
    let mut found = false;
    rewrite_rel(rel, 0, &mut |expr, _| {
        found |= has_effects(expr)
            || any(expr, &mut |node| match node {
                Expr::Routine(_) | Expr::Subquery { .. } | Expr::Parameter { .. } | Expr::Default => true,
                Expr::IsNull { input, .. } => matches!(**input, Expr::Row(_)),
                _ => false,
            });
    });
    found
}

/// A query on its way.
struct Run<'s> {
    statement: &'s Arc<Statement>,
    /// Rows that may still come.
    left: usize,
    /// Rows before the next look around.
    patience: usize,
}

impl Run<'_> {
    fn rows<'a>(&'a mut self, rel: &'a Rel) -> BoxFuture<'a, SqlResult<Vec<Row>>> {
        Box::pin(async move {
            let rows = self.node(rel).await?;
            self.count(rows.len()).await?;
            Ok(rows)
        })
    }

    async fn node(&mut self, rel: &Rel) -> SqlResult<Vec<Row>> {
        match &rel.node {
            Node::Unit => Ok(vec![Vec::new()]),
            Node::Empty => Ok(Vec::new()),
            Node::Values(rows) => rows.iter().map(|row| self.values(row, &[])).collect(),
            Node::Virtual(scan) => self.made(scan, &[]).await,
            Node::Filter { input, conditions } => {
                let rows = match &input.node {
                    Node::Virtual(scan) => self.made(scan, conditions).await?,
                    _ => self.rows(input).await?,
                };
                self.filter(rows, conditions)
            }
            Node::Project { input, exprs } => {
                let rows = self.rows(input).await?;
                rows.iter().map(|row| self.values(exprs, row)).collect()
            }
            Node::Join { kind, left, right, on } => self.join(*kind, left, right, on).await,
            Node::Lateral { left, right, outer, on } => self.lateral(left, right, *outer, on).await,
            Node::Apply { input, calls } => self.apply(input, calls).await,
            Node::ProjectSet { input, functions, ordinality } => {
                let rows = self.rows(input).await?;
                self.project_set(rows, functions, &rel.columns[input.arity()..], *ordinality)
            }
            Node::Aggregate(aggregate) => self.aggregate(aggregate).await,
            Node::Distinct { input, on } => {
                let all = input.all_columns();
                let rows = self.rows(input).await?;
                first_of_each(rows, if on.is_empty() { &all } else { on }, &self.context())
            }
            Node::Sort { input, keys } => {
                let rows = self.rows(input).await?;
                sorted(rows, keys, &self.context())
            }
            Node::Limit { input, limit, offset, .. } => self.limit(input, limit.as_ref(), offset.as_ref()).await,
            Node::SetOperation { left, right, .. } => {
                let mut rows = self.rows(left).await?;
                rows.extend(self.rows(right).await?);
                Ok(rows)
            }
            Node::Scan(_) | Node::Shared(_) | Node::With { .. } | Node::Recursive { .. } | Node::Window { .. } => {
                Err(given_up())
            }
        }
    }

    /// Takes rows from what may come.
    async fn count(&mut self, rows: usize) -> SqlResult<()> {
        self.left = self.left.checked_sub(rows).ok_or_else(given_up)?;
        match self.patience.checked_sub(rows) {
            Some(patience) => self.patience = patience,
            None => {
                self.patience = PATIENCE;
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    fn context(&self) -> eval::Context<'_> {
        eval::Context { session: &self.statement.eval, params: &[] }
    }

    fn values(&self, exprs: &[Expr], row: &[Datum]) -> SqlResult<Row> {
        exprs.iter().map(|expr| self.context().value(expr, row)).collect()
    }

    /// Rows of a table that may satisfy some conditions.
    async fn made(&self, scan: &VirtualScan, conditions: &[Expr]) -> SqlResult<Vec<Row>> {
        if scan.cost(conditions) > self.left as f64 {
            return Err(given_up());
        }
        self.statement.virtuals.rows(&scan.schema, &scan.name, &scan.wanted(conditions)).await
    }

    async fn limit(&mut self, input: &Rel, limit: Option<&Expr>, offset: Option<&Expr>) -> SqlResult<Vec<Row>> {
        // Nothing is computed for rows that are left out.
        let (input, exprs) = match &input.node {
            Node::Project { input, exprs } => (&**input, Some(exprs)),
            _ => (input, None),
        };
        let mut rows = self.rows(input).await?;
        let count = |expr: Option<&Expr>, is_offset| match expr {
            Some(expr) => row_count(&self.context().value(expr, &[])?, is_offset),
            None => Ok(None),
        };
        let (limit, offset) = (count(limit, false)?, count(offset, true)?);
        rows.drain(..offset.unwrap_or(0).min(rows.len()));
        rows.truncate(limit.unwrap_or(usize::MAX));
        match exprs {
            Some(exprs) => rows.iter().map(|row| self.values(exprs, row)).collect(),
            None => Ok(rows),
        }
    }

    async fn aggregate(&mut self, aggregate: &Aggregate) -> SqlResult<Vec<Row>> {
        let rows = self.rows(&aggregate.input).await?;
        let rows = rows.iter().map(Vec::as_slice);
        let grouped = group(rows, &aggregate.groups, &aggregate.calls, &self.context())?;
        // As operators have them: groups of calls that sort their rows come sorted.
        let sorts = aggregate.calls.iter().any(|call| call.distinct || !call.order_by.is_empty());
        if !sorts { Ok(grouped) } else { sorted(grouped, &by_group(aggregate), &self.context()) }
    }
}

/// The order of an aggregate's groups by themselves.
fn by_group(aggregate: &Aggregate) -> Vec<SortKey> {
    let types = aggregate.groups.iter().map(Expr::sql_type).enumerate().filter(|(_, of)| of.oid.has_order());
    let key =
        |(index, sql_type)| SortKey { expr: Expr::Column { index, sql_type }, descending: false, nulls_first: false };
    types.map(key).collect()
}

/// Makes the query begin again with operators.
fn given_up() -> SqlError {
    SqlError::internal("a query over the system catalog is none for single rows")
}
