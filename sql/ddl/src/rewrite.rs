//! Changes that give a table a new storage id: TRUNCATE, a new primary key, a new column type.
//!
//! Rows are written under a storage id that nobody else knows before this transaction commits, so they need no locks.
//! The old rows stay for older snapshots until the cleaner removes them.
//!
//! As in PostgreSQL, new values of columns are computed as the statement's user, and index entries as the table's owner. So each
//! batch of rows is passed twice.

use access::{
    bind, eval,
    relation_counts::change_key,
    rows::{Filling, IndexPlan, PartDecoder, StoredRow, TableScanner, duplicated, new_row_id, yield_point},
    statistics::RowCount,
};
use bytes::Bytes;
use catalog::{ColumnId, TableDescriptor, key, row};
use functions::RelationUse;
use plan::Expr;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use super::Draft;
use crate::{
    Changes,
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
        let mut filling = Filling::new(catalog_store::dropped(table)?, self.env.query_bytes(), None);
        let plans = self.draft.rewrite_plans(table)?;
        let primary = IndexPlan::new(table.primary(), &|_| Err(SqlError::internal("a primary key is no expression")))?;
        let read: Vec<usize> = match change {
            Change::None => plans.iter().chain([&primary]).flat_map(|plan| plan.columns(table)).collect(),
            Change::Columns(_) | Change::Values(..) => (0..old.columns.len()).collect(),
        };
        let mut decoder = PartDecoder::new(old, read)?;
        let writer = self.draft.eval.writer()?;
        let mut seen: Vec<Seen> = std::iter::repeat_with(Seen::default).take(plans.len() + 1).collect();
        let mut count = RowCount::default();
        let live: Vec<ColumnId> = old.columns.iter().map(|column| column.id).collect();
        let mut scanner = TableScanner::new(self.txn.kv, old, &live).await?.reading_ahead();
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            count.add_batch(&batch);
            let (mut new, mut indexed) = (Vec::with_capacity(batch.len() * (1 + plans.len())), Vec::new());
            for (old_key, value) in batch {
                yield_point().await?;
                let row = self.draft.changed_row(table, change, &mut decoder, &value)?;
                let row_key = self.rewritten_key(old, table, row, &old_key).await?;
                if !table.has_hidden_row_id() && !seen[0].insert(&row_key) {
                    return Err(duplicated(&self.draft.catalog, (table, &primary), Some(row), &self.draft.eval));
                }
                if !plans.is_empty() {
                    indexed.push((row.to_vec(), row_key.clone()));
                }
                let value = match change {
                    // What is still out of line belongs to dropped columns, and stays behind.
                    Change::None if row::pointers(&value).count() > 0 => row::without_pointers(&value)?.into(),
                    Change::None => value,
                    Change::Columns(_) | Change::Values(..) => row::encode_row(table, row, writer)?.into(),
                };
                let value = StoredRow::new(self.store.client(), &row_key, value, &[])?.add_values(&mut new);
                new.push(kv::NewKey { key: row_key, value, guarded: true });
            }
            self.draft.add_entries(table, (&plans, &mut seen[1..]), &indexed, &mut new).await?;
            new.into_iter().for_each(|new| filling.add(&new.key, &new.value));
            filling.relieve(self.txn.own_storage, self.txn.kv).await?;
        }
        filling.finish(self.txn.own_storage, self.txn.kv).await?;
        for (plan, seen) in std::iter::once(&primary).chain(&plans).zip(&seen) {
            let shares = self.doubtful(table, plan.index.id, seen).await?;
            if !shares.is_empty() {
                return Err(self.repeated((old, &*table), change, (plan, &mut decoder), shares).await?);
            }
        }
        Ok((count, scanner))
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
                    let row = self.draft.changed_row(table, change, decoder, &value)?;
                    let row_key = self.rewritten_key(old, table, row, &old_key).await?;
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

    pub(crate) async fn rewritten_key(
        &self,
        old: &TableDescriptor,
        table: &TableDescriptor,
        row: &[Datum],
        old_key: &Bytes,
    ) -> SqlResult<Bytes> {
        let row_id = match (table.has_hidden_row_id(), old.has_hidden_row_id()) {
            (true, true) => Some(row_id_of(old_key)?),
            (true, false) => Some(new_row_id(self.store.client()).await?),
            (false, _) => None,
        };
        Ok(key::primary_key(table, row, row_id)?.into())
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
    /// A row as it is to be from now on.
    fn changed_row<'d>(
        &self,
        table: &TableDescriptor,
        change: &Change,
        decoder: &'d mut PartDecoder,
        value: &[u8],
    ) -> SqlResult<&'d mut [Datum]> {
        let row = decoder.decode(value)?;
        match change {
            Change::None => {}
            Change::Columns(exprs) => {
                let context = self.eval_context();
                let values = exprs.iter().map(|(_, expr)| context.value(expr, row));
                let values = values.collect::<SqlResult<Vec<Datum>>>()?;
                exprs.iter().zip(values).for_each(|((at, _), value)| row[*at] = value);
            }
            Change::Values(columns, change) => {
                for at in columns {
                    row[*at] = change.apply(table.columns[*at].sql_type.oid, &row[*at]);
                }
            }
        }
        Ok(row)
    }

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
        new: &mut Vec<kv::NewKey>,
    ) -> SqlResult<()> {
        let owner = self.as_owner(table)?;
        let (context, mut entries) = (eval::Context { session: &owner.eval, params: &[] }, Vec::new());
        for (row, row_key) in rows {
            yield_point().await?;
            for (plan, seen) in plans.iter().zip(&mut *seen) {
                plan.add_entries(table, (row, row_key), &context, &mut entries)?;
                for entry in entries.drain(..) {
                    if !seen.admits(&entry.key, entry.unique) {
                        return Err(duplicated(&self.catalog, (table, plan), Some(row), &owner.eval));
                    }
                    new.push(kv::NewKey { key: entry.key, value: row_key.clone(), guarded: true });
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
