//! Filter pushdown for UPDATE and DELETE: the shards test the rows of some spans, and send only the keys of those that qualify.

use std::{collections::BTreeSet, sync::Arc};

use access::{eval, relation_counts::Counted};
use arrow::array::AsArray;
use bytes::Bytes;
use catalog::TableDescriptor;
use futures::TryStreamExt;
use optimizer::{
    expr::{columns_of, is_immutable, remap, rewrite},
    ir::{Column, Scan},
    optimize::fold_expr,
};
use plan::{Expr, SortKey};
use proto::kv::Span;
use sql_error::SqlResult;
use types::{Oid, SqlType};

use crate::{
    QueryEngine, SpillQueue, compute_pool,
    context::{Statement, View, failed},
    lower::{FRAGMENT_SPANS_MAX, Lower},
    scan::ShardScanExec,
};

/// The rows of a table that a statement has yet to test.
pub struct KeySearch<'s> {
    pub table: &'s Arc<TableDescriptor>,
    /// Ascending spans of its rows. The caller notes them as read.
    pub spans: Vec<Span>,
    /// Over the table's row, in the order of their evaluation.
    pub conditions: &'s [&'s Expr],
    pub counted: Counted,
}

impl KeySearch<'_> {
    /// The ascending keys of the rows that satisfy the first conditions, as far as shards can test these; `None` if they can test none,
    /// or fail. The scan has ended by then, so it does not see what the statement writes next.
    #[boxed::future]
    pub async fn run(
        &self,
        queries: &Arc<QueryEngine>,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<SpillQueue<Bytes>>> {
        match self.keys(queries, txn, context).await {
            // A vectorized condition may fail on a row that an earlier one rules out. An error that counts comes again in the caller's scan.
            Err(error) if error.state() != sql_error::SqlState::QueryCanceled => {
                tracing::debug!(sqlstate = ?error.state(), "a statement goes on without the filter at the shards");
                Ok(None)
            }
            found => found,
        }
    }

    async fn keys(
        &self,
        queries: &Arc<QueryEngine>,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<SpillQueue<Bytes>>> {
        let view = View::take(txn, std::slice::from_ref(self.table), None).await?;
        let statement = Statement::of_tables(queries, Arc::new(context.session.clone()), view);
        // A volatile condition must see every row that comes to it, so those behind it stay too.
        let folded = self.conditions.iter().map(|condition| folded(condition, &statement, context));
        let mut conditions: Vec<Expr> = folded.take_while(is_immutable).collect();
        if conditions.is_empty() || !(1..=FRAGMENT_SPANS_MAX).contains(&self.spans.len()) {
            return Ok(None);
        }
        let positions = Vec::from_iter(conditions.iter().flat_map(columns_of).collect::<BTreeSet<_>>());
        conditions.iter_mut().for_each(|expr| remap(expr, &|at| positions.partition_point(|read| *read < at)));

        let (sql_type, table) = (SqlType::new(Oid::BYTEA), Arc::clone(self.table));
        let key = [Column { name: "key".into(), sql_type }];
        let read = positions.iter().map(|at| &table.columns[*at]);
        let read = read.map(|column| Column { name: column.name.as_str().into(), sql_type: column.sql_type });
        let columns: Vec<Column> = read.chain(key.clone()).collect();
        let scan = Scan { table, alias: "".into(), positions, with_key: true, shapes: Arc::new([]), members: None };

        let lower = Lower::new(&statement, false);
        let rows =
            lower.filter(lower.scan_of_spans(&columns, &scan, &self.spans, self.counted)?, &columns, conditions)?;
        let keys = lower.project(rows, &columns, &[Expr::Column { index: columns.len() - 1, sql_type }], &key)?;
        if !keys.plan.is::<ShardScanExec>() {
            return Ok(None);
        }
        // Statements that lock in the same order do not deadlock.
        let order = SortKey { expr: Expr::Column { index: 0, sql_type }, descending: false, nulls_first: false };
        let sorted = lower.sort(lower.in_parallel(keys), &[order], None, &key)?.plan;
        let (mut batches, mut found) = (compute_pool::start(sorted, &statement.task())?, SpillQueue::default());
        while let Some(batch) = batches.try_next().await.map_err(failed)? {
            found.extend(batch.column(0).as_binary::<i32>().iter().flatten().map(Bytes::copy_from_slice), queries)?;
        }
        Ok(Some(found))
    }
}

/// With constants for its parameters and for what is stable.
fn folded(condition: &Expr, statement: &Statement, context: &eval::Context<'_>) -> Expr {
    let mut condition = condition.clone();
    rewrite(&mut condition, &mut |node| {
        if let Expr::Parameter { index, sql_type } = *node
            && let Some(value) = context.params.get(index)
        {
            *node = Expr::Constant { value: value.clone(), sql_type };
        }
    });
    fold_expr(&statement.folding(), &mut condition);
    condition
}
