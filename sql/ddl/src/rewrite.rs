//! Changes that give a table a new storage id: TRUNCATE, a new primary key, a new column type.
//!
//! Rows are written under a storage id that nobody else knows before this transaction commits, so they need no locks.
//! The old rows stay for older snapshots until the cleaner removes them.
//!
//! As in PostgreSQL, new values of columns are computed as the statement's user, and index entries as the table's owner. So each
//! batch of rows is passed twice.

use access::{
    bind, eval,
    progress::Command,
    relation_counts::change_key,
    rows::{Filling, IndexPlan, PartDecoder, StoredRow, TableScanner, duplicated, new_row_id, yield_point},
    statistics::RowCount,
};
use bytes::Bytes;
use catalog::{ColumnId, TableDescriptor, key, row};
use functions::RelationUse;
use plan::Expr;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use super::Draft;
use crate::{
    Changes,
    backfill::{Backfill, Work, are_portable, portable_conversions},
    types::values::ValueChange,
    unique_keys::{Seen, Share},
};

/// What becomes of a row in a rewrite.
pub(crate) enum Change {
    /// Its columns stay; only its key changes.
    None,
    /// Columns get new values, computed over the old row.
    Columns(Vec<(usize, Expr)>),
    /// Values of these columns follow a change of their type.
    Values(Vec<usize>, ValueChange),
}

impl Change {
    fn apply(&self, table: &TableDescriptor, context: &eval::Context<'_>, row: &mut [Datum]) -> SqlResult<()> {
        match self {
            Self::None => {}
            Self::Columns(exprs) => {
                let values = exprs.iter().map(|(_, expr)| context.value(expr, row));
                let values = values.collect::<SqlResult<Vec<Datum>>>()?;
                exprs.iter().zip(values).for_each(|((at, _), value)| row[*at] = value);
            }
            Self::Values(columns, change) => {
                for at in columns {
                    row[*at] = change.apply(table.columns[*at].sql_type.oid, &row[*at]);
                }
            }
        }
        Ok(())
    }
}

/// Copies rows to a new storage, for a statement or one of its tasks.
pub(crate) struct Rewrite<'a> {
    pub(crate) old: &'a TableDescriptor,
    pub(crate) new: &'a TableDescriptor,
    pub(crate) change: &'a Change,
    /// The `xmin` of rows whose values change.
    pub(crate) writer: u32,
}

impl Rewrite<'_> {
    pub(crate) fn live_columns(&self) -> Vec<ColumnId> {
        self.old.columns.iter().map(|column| column.id).collect()
    }

    /// Decodes as much of an old row as the new one and its entries need.
    pub(crate) fn decoder(&self, plans: &[IndexPlan]) -> SqlResult<PartDecoder> {
        let primary = primary_plan(self.new)?;
        match self.change {
            Change::None => {
                PartDecoder::new(self.old, plans.iter().chain([&primary]).flat_map(|it| it.columns(self.new)))
            }
            Change::Columns(_) | Change::Values(..) => PartDecoder::new(self.old, 0..self.old.columns.len()),
        }
    }

    /// Changes a decoded row and adds it, without its index entries. Answers its new key.
    pub(crate) async fn copy(
        &self,
        client: &kv::Client,
        context: &eval::Context<'_>,
        (old_key, value, row): (&Bytes, Bytes, &mut [Datum]),
        filling: &mut Filling<'_>,
    ) -> SqlResult<Bytes> {
        self.change.apply(self.new, context, row)?;
        let key = rewritten_key(client, self.old, self.new, row, old_key).await?;
        let value = match self.change {
            // What is still out of line belongs to dropped columns, and stays behind.
            Change::None if row::pointers(&value).count() > 0 => row::without_pointers(&value)?.into(),
            Change::None => value,
            Change::Columns(_) | Change::Values(..) => row::encode_row(self.new, row, self.writer)?.into(),
        };
        let mut out_of_line = Vec::new();
        filling.add_row(&key, &StoredRow::first_version(client, &key, value)?.add_values(&mut out_of_line));
        out_of_line.into_iter().for_each(|new| filling.add(&new.key, &new.value));
        Ok(key)
    }
}

fn primary_plan(table: &TableDescriptor) -> SqlResult<IndexPlan> {
    IndexPlan::new(table.primary(), &|_| Err(SqlError::internal("a primary key is no expression")))
}

pub(crate) async fn rewritten_key(
    client: &kv::Client,
    old: &TableDescriptor,
    table: &TableDescriptor,
    row: &[Datum],
    old_key: &Bytes,
) -> SqlResult<Bytes> {
    let row_id = match (table.has_hidden_row_id(), old.has_hidden_row_id()) {
        (true, true) => Some(row_id_of(old_key)?),
        (true, false) => Some(Box::pin(new_row_id(client)).await?),
        (false, _) => None,
    };
    Ok(key::primary_key(table, row, row_id)?.into())
}

impl Changes<'_> {
    /// Gives `table` (with a new layout) a new storage id and moves the rows of `old` there. Nobody else can write
    /// the table meanwhile.
    pub(crate) async fn rewrite(
        &mut self,
        old: &TableDescriptor,
        table: &mut TableDescriptor,
        change: &Change,
    ) -> SqlResult<()> {
        let (count, _) = self.copy_rows(old, table, change).await?;
        self.replace_storage(old, table, &count)
    }

    /// Gives up the storage of `old` for that of `table`, into which so many rows were copied.
    pub(crate) fn replace_storage(
        &mut self,
        old: &TableDescriptor,
        table: &mut TableDescriptor,
        count: &RowCount,
    ) -> SqlResult<()> {
        count.store_unless_new(table, &self.draft.eval);
        if let Some(host) = &self.draft.eval.host {
            // The counted changes stay behind with the old storage, so any row may be newer than the statistics of the columns.
            host.count_changes(change_key(table), RelationUse::Updated, count.rows);
        }
        self.drop_storage(old)
    }

    /// The same, with `old` left as it is. Returns the rows that it has read, and the scanner, which keeps their snapshot.
    pub(crate) async fn copy_rows(
        &mut self,
        old: &TableDescriptor,
        table: &mut TableDescriptor,
        change: &Change,
    ) -> SqlResult<(RowCount, TableScanner)> {
        table.storage_id = self.own_storage().await?;
        self.split(table).await?;
        let (env, table) = (self.env, &*table);
        let (plans, primary) = (self.draft.rewrite_plans(table)?, primary_plan(table)?);
        let writer = self.draft.eval.writer()?;
        let rewrite = Rewrite { old, new: table, change, writer };
        let mut decoder = rewrite.decoder(&plans)?;
        let converted = portable_conversions(old, table, change).filter(|_| are_portable(table, &plans));
        let mut backfill = Backfill {
            scanner: TableScanner::new(self.txn.kv, old, &rewrite.live_columns())
                .await?
                .reading_ahead(self.txn.kv, env.histograms()),
            filling: Filling::new(env.query_bytes(), env.spill_directory()),
            seen: std::iter::repeat_with(Seen::default).take(plans.len() + 1).collect(),
            count: RowCount::default(),
            note: catalog_store::dropped(table)?,
            work: converted.map(|converted| Work::Rewrite { old, new: table, converted, writer }),
            progress: env.progress().begin(&self.draft.eval, Command::Rewrite, old, Oid::INVALID),
        };
        while let Some(batch) = backfill.next(&mut self.txn).await? {
            let (client, context, mut indexed) = (self.store.client(), self.draft.eval_context(), Vec::new());
            for (old_key, value) in batch {
                yield_point().await?;
                let row = decoder.decode(&value)?;
                let row_key = rewrite.copy(client, &context, (&old_key, value, row), &mut backfill.filling).await?;
                if !table.has_hidden_row_id() && !backfill.seen[0].insert(&row_key) {
                    return Err(duplicated(&self.draft.catalog, (table, &primary), Some(row), &self.draft.eval));
                }
                if !plans.is_empty() {
                    indexed.push((row.to_vec(), row_key));
                }
            }
            self.draft.add_entries(table, (&plans, &mut backfill.seen[1..]), &indexed, &mut backfill.filling).await?;
        }
        for (plan, seen) in std::iter::once(&primary).chain(&plans).zip(&backfill.seen) {
            let shares = self.doubtful(table, plan.index.id, seen).await?;
            if !shares.is_empty() {
                return Err(self.repeated((old, table), change, (plan, &mut decoder), shares).await?);
            }
        }
        Ok((backfill.count, backfill.scanner))
    }

    /// 23505 with the first key of an index that comes again in one of the shares.
    pub(crate) async fn repeated(
        &mut self,
        (old, table): (&TableDescriptor, &TableDescriptor),
        change: &Change,
        (plan, decoder): (&IndexPlan, &mut PartDecoder),
        shares: Vec<Share>,
    ) -> SqlResult<SqlError> {
        for mut share in shares {
            let mut scanner = TableScanner::new(self.txn.kv, old, decoder.columns()).await?;
            while let Some(batch) = scanner.next(self.txn.kv).await? {
                let mut rows = Vec::with_capacity(batch.len());
                for (old_key, value) in batch {
                    yield_point().await?;
                    let row = decoder.decode(&value)?;
                    change.apply(table, &self.draft.eval_context(), row)?;
                    let row_key = rewritten_key(self.store.client(), old, table, row, &old_key).await?;
                    rows.push((row.to_vec(), row_key));
                }
                let owner = self.draft.as_owner(table)?;
                let context = eval::Context { session: &owner.eval, params: &[] };
                for (row, row_key) in rows {
                    yield_point().await?;
                    let key = match plan.index.id == key::PRIMARY_INDEX {
                        true => Some(row_key),
                        false => {
                            let entry = plan.entry(table, &row, &row_key, &context)?;
                            entry.filter(|entry| entry.unique).map(|entry| entry.key)
                        }
                    };
                    if key.is_some_and(|key| share.repeats(&key)) {
                        return Ok(duplicated(&self.draft.catalog, (table, plan), Some(&row), &owner.eval));
                    }
                }
            }
        }
        // Values that are others each time they are computed.
        Ok(duplicated(&self.draft.catalog, (table, plan), None, &self.draft.eval))
    }

    /// Gives a table an empty storage, and no statistics, like a new table.
    #[boxed::future]
    pub async fn empty(&mut self, table: &mut TableDescriptor) -> SqlResult<()> {
        self.drop_storage(table)?;
        table.statistics = None;
        table.storage_id = self.own_storage().await?;
        self.split(table).await
    }
}

impl Draft {
    pub(crate) fn rewrite_plans(&self, table: &TableDescriptor) -> SqlResult<Vec<IndexPlan>> {
        let owner = self.as_owner(table)?;
        access::rows::index_plans(table, |text| bind::row_expression(&self.catalog, &owner.eval, table, text))
    }

    /// Adds the index entries of rewritten rows, which come with their keys.
    async fn add_entries(
        &self,
        table: &TableDescriptor,
        (plans, seen): (&[IndexPlan], &mut [Seen]),
        rows: &[(Vec<Datum>, Bytes)],
        filling: &mut Filling<'_>,
    ) -> SqlResult<()> {
        let owner = self.as_owner(table)?;
        let (context, mut buffer) = (eval::Context { session: &owner.eval, params: &[] }, Vec::new());
        for (row, row_key) in rows {
            yield_point().await?;
            for (plan, seen) in plans.iter().zip(&mut *seen) {
                let mut take = |key: &[u8], is_unique| {
                    filling.add(key, row_key);
                    seen.admits(key, is_unique)
                };
                if !plan.visit_entries(table, (row, row_key), &context, &mut buffer, &mut take)? {
                    return Err(duplicated(&self.catalog, (table, plan), Some(row), &owner.eval));
                }
            }
        }
        Ok(())
    }
}

/// The hidden row id at the end of a row's key.
fn row_id_of(key: &[u8]) -> SqlResult<i64> {
    let bytes = key.last_chunk::<8>().ok_or_else(|| SqlError::internal("a row's key is too short for a row id"))?;
    Ok((u64::from_be_bytes(*bytes) ^ (1 << 63)) as i64)
}
