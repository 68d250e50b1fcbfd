//! SELECT of one row by primary key or unique index: no operators, one read.

use std::sync::{Arc, OnceLock};

use catalog::{TableDescriptor, row::RowDecoder};
use plan::{Expr, Members, Query, Relation, TableScan};
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::{
    eval, partitions,
    paths::{Indexed, Point},
    rows::{expand_seen, read_expanded, unread_bytes},
};

/// A SELECT of at most one row.
#[derive(Clone, Debug)]
pub struct KeyedSelect {
    pub table: Arc<TableDescriptor>,
    pub point: Point,
    /// What of the condition the key does not answer, over the decoded columns.
    residual: Option<Expr>,
    /// The select list over the decoded columns.
    exprs: Vec<Expr>,
    decoder: RowDecoder,
    /// Of a partitioned table: the partitions, one of which has the row.
    partitions: Option<Box<Partitions>>,
}

/// The same query for each partition of a table, made when it is first asked for.
#[derive(Clone, Debug)]
struct Partitions {
    members: Arc<Members>,
    condition: Expr,
    exprs: Vec<Expr>,
    queries: Vec<OnceLock<Arc<KeyedSelect>>>,
}

/// Table, condition and select list of a query that only computes something of some rows of one table.
pub fn row_query(query: &Query) -> Option<(&TableScan, Expr, &[Expr])> {
    let Relation::Project { input, exprs, .. } = &query.body else { return None };
    let (scan, condition) = filtered(input)?;
    let condition = condition?;
    let is_plain = query.ctes.is_empty() && ![&condition].into_iter().chain(exprs).any(plan::visit::has_subquery);
    is_plain.then_some((scan, condition, exprs))
}

/// A table and the condition on its rows, if a relation is no more.
fn filtered(mut relation: &Relation) -> Option<(&TableScan, Option<Expr>)> {
    let mut filters = Vec::new();
    while let Relation::Filter { input, condition } = relation {
        filters.push(condition);
        relation = input;
    }
    let Relation::Scan(scan) = relation else { return None };
    if !scan.system.is_empty() {
        return None;
    }
    // The innermost filter is that of the table's policies, if there are any.
    let parts = filters.iter().rev().flat_map(|condition| match plan::in_order(condition) {
        Expr::And(parts) => parts,
        other => vec![other],
    });
    let mut parts: Vec<Expr> = parts.collect();
    let condition = match parts.len() {
        0 => None,
        1 => parts.pop(),
        _ => Some(Expr::And(parts)),
    };
    Some((scan, condition))
}

impl KeyedSelect {
    /// The query as a keyed one, if it is.
    pub fn of(query: &Query) -> SqlResult<Option<Self>> {
        let Some((scan, condition, exprs)) = row_query(query).filter(|_| query.locks.is_empty()) else {
            return Ok(None);
        };
        let query = match &scan.members {
            Some(members) if !members.are_partitions() => None,
            members => Self::new(scan, &condition, exprs)?.map(|query| match members {
                Some(members) => {
                    Self { partitions: Some(Box::new(Partitions::new(members, &condition, exprs))), ..query }
                }
                None => query,
            }),
        };
        Ok(query)
    }

    /// Columns of the one row of a table that a condition asks for; `None` if there may be more.
    fn new(scan: &TableScan, condition: &Expr, exprs: &[Expr]) -> SqlResult<Option<Self>> {
        let Some((point, residual)) = Point::of(Indexed::of(scan), condition).filter(|_| scan.table.is_populated())
        else {
            return Ok(None);
        };
        let mut columns: Vec<usize> = exprs.iter().chain(&residual).flat_map(plan::visit::columns_of).collect();
        columns.sort_unstable();
        columns.dedup();
        let place = |column: usize| columns.binary_search(&column).unwrap_or_default();
        let (mut exprs, mut residual) = (exprs.to_vec(), residual);
        exprs.iter_mut().chain(&mut residual).for_each(|expr| plan::visit::remap_columns(expr, &place));
        let table = Arc::clone(&scan.table);
        let decoder = RowDecoder::new(&table, columns.iter().copied())?;
        Ok(Some(Self { table, point, residual, exprs, decoder, partitions: None }))
    }

    /// The query of the table that has the row; `None` if there is no such table.
    fn placed(&self, context: &eval::Context<'_>) -> SqlResult<Option<&Self>> {
        match &self.partitions {
            None => Ok(Some(self)),
            Some(partitions) => partitions.query(context),
        }
    }

    /// The row as committed now, without a transaction.
    pub async fn run_alone(&self, client: &kv::Client, context: &eval::Context<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let Some(at) = self.placed(context)? else { return Ok(None) };
        let Some(key) = at.point.key(&at.table, context)? else { return Ok(None) };
        let mut value = client.read_latest(key.clone()).await?;
        if at.lacks_values(value.as_deref()) {
            value = at.read_alone(client, &key).await?;
        }
        at.project(value, context)
    }

    /// The same for a statement of a transaction that [sees the newest version](kv::Txn::sees_newest) of a row.
    pub async fn run_newest(&self, txn: &mut kv::Txn, context: &eval::Context<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let Some(at) = self.placed(context)? else { return Ok(None) };
        let Some(key) = at.point.key(&at.table, context)? else { return Ok(None) };
        let mut value = txn.get_latest(&key).await?;
        if at.lacks_values(value.as_deref()) {
            value = Box::pin(read_expanded(txn, &key, at.decoder.columns())).await?;
        }
        at.project(value, context)
    }

    /// The row as the transaction sees it.
    pub async fn run(&self, txn: &mut kv::Txn, context: &eval::Context<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let Some(at) = self.placed(context)? else { return Ok(None) };
        let Some(mut key) = at.point.key(&at.table, context)? else { return Ok(None) };
        let mut value = txn.get(std::slice::from_ref(&key)).await?.swap_remove(0);
        if let Some(row_key) = value.take_if(|_| !at.point.reads_rows()) {
            key = row_key;
            value = txn.get(std::slice::from_ref(&key)).await?.swap_remove(0);
        }
        if let Some(stored) = value.take() {
            value = Some(expand_seen(txn, &key, stored, at.decoder.columns()).await?);
        }
        at.project(value, context)
    }

    /// Whether a row stores a value out of line that the query reads. Both must then be read as of one timestamp.
    fn lacks_values(&self, value: Option<&[u8]>) -> bool {
        value.is_some_and(|value| unread_bytes(value, self.decoder.columns()) > 0)
    }

    #[boxed::future]
    async fn read_alone(&self, client: &kv::Client, key: &bytes::Bytes) -> SqlResult<Option<bytes::Bytes>> {
        let mut txn = client.begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
        read_expanded(&mut txn, key, self.decoder.columns()).await
    }

    fn project(&self, value: Option<bytes::Bytes>, context: &eval::Context<'_>) -> SqlResult<Option<Vec<Datum>>> {
        self.point.count(&self.table, context.session, usize::from(value.is_some()));
        let Some(value) = value else { return Ok(None) };
        let row = self.decoder.decode(&value)?;
        if let Some(residual) = &self.residual
            && !context.condition(residual, &row)?
        {
            return Ok(None);
        }
        let values = self.exprs.iter().map(|expr| context.value(expr, &row));
        values.collect::<SqlResult<Vec<_>>>().map(Some)
    }
}

impl Partitions {
    fn new(members: &Arc<Members>, condition: &Expr, exprs: &[Expr]) -> Self {
        let queries = members.tables.iter().map(|_| OnceLock::new()).collect();
        Self { members: Arc::clone(members), condition: condition.clone(), exprs: exprs.to_vec(), queries }
    }

    fn query(&self, context: &eval::Context<'_>) -> SqlResult<Option<&KeyedSelect>> {
        // Every part of the partition key is in the key that was given.
        let Some(at) = partitions::surviving(&self.members, &[&self.condition], context)?.pop() else {
            return Ok(None);
        };
        if let Some(known) = self.queries[at].get() {
            return Ok(Some(known));
        }
        let member = &self.members.tables[at];
        let condition = partitions::over_member(&self.condition, member);
        let exprs: Vec<Expr> = self.exprs.iter().map(|expr| partitions::over_member(expr, member)).collect();
        let query = KeyedSelect::new(&member.scan(), &condition, &exprs)?;
        let query = query.ok_or_else(|| SqlError::internal("a partition lacks the key of its table"))?;
        Ok(Some(self.queries[at].get_or_init(|| Arc::new(query))))
    }
}
