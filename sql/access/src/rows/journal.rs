//! Recording the changes of a published table in the transaction's journal, for the change feed.
//!
//! As in PostgreSQL's log, an old row is recorded only as far as it is the replica identity, and for an update only if that has
//! changed or is the whole row.

use std::{borrow::Cow, sync::Arc};

use bytes::Bytes;
use catalog::{Catalog, TableDescriptor, publication::Publishing, row};
use catalog_store::journal::{Entry, Row, Step};
use functions::EvalContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{RowChange, WriteEnv, entries::is_unchanged, expand::lost_lock, read_expanded};

/// The journal of a session's transaction.
pub fn journal_of<'t>(txn: &'t mut kv::Txn, database: Oid, eval: &EvalContext) -> kv::Journal<'t> {
    kv::Journal::of(txn, database.0, eval.transaction_time.cast_unsigned())
}

/// Records the changes of one table. Made once for a plan.
#[derive(Clone, Debug)]
pub struct Recorder {
    table: Arc<TableDescriptor>,
    database: Oid,
    /// Positions of the columns of its replica identity; `None` for all.
    identity: Option<Vec<usize>>,
    /// Why a publication could not send an update, and a deletion.
    refusals: [Option<&'static str>; 2],
}

impl Recorder {
    /// `None` for a table that is not journaled.
    pub fn of(table: &Arc<TableDescriptor>, catalog: &Catalog) -> Option<Self> {
        table.journaled.then(|| {
            let publishings = catalog.publications().iter().filter_map(|one| one.publishing(table, catalog));
            let publishings: Vec<Publishing<'_>> = publishings.collect();
            let refusal = |applies: fn(&Publishing<'_>) -> bool| {
                publishings.iter().filter(|one| applies(one)).find_map(|one| one.identity_problem(table))
            };
            let positions = |index: &catalog::IndexDescriptor| {
                index.columns.iter().filter_map(|key| table.position(key.column)).collect()
            };
            Self {
                table: Arc::clone(table),
                database: catalog.database_oid(),
                identity: table.identity_index().map(positions),
                refusals: [refusal(|one| one.actions.update), refusal(|one| one.actions.delete)],
            }
        })
    }

    /// A new row at a key.
    pub fn insert(&self, txn: &mut kv::Txn, eval: &EvalContext, key: &[u8], row: &[Datum]) -> SqlResult<()> {
        self.append(txn, eval, key, Step::Insert, row)
    }

    /// A change of a locked row, before it is written.
    #[boxed::future]
    pub(super) async fn update(&self, change: &RowChange<'_>, env: &mut WriteEnv<'_>) -> SqlResult<()> {
        self.check("update", self.refusals[0])?;
        let (mut old, mut new) = (Cow::from(change.old), Cow::from(change.new));
        self.fill_unread(change.key, [&mut old, &mut new], env).await?;
        let changes_identity = |key: &Vec<usize>| key.iter().any(|at| !is_unchanged(&old[*at], &new[*at]));
        if self.identity.as_ref().is_none_or(changes_identity) {
            self.append(env.txn, env.context.session, change.key, Step::Former, &self.identity_of(&old))?;
        }
        self.append(env.txn, env.context.session, change.key, Step::Update, &new)
    }

    /// A locked row, before it is removed.
    #[boxed::future]
    pub(super) async fn delete(&self, key: &Bytes, old: &[Datum], env: &mut WriteEnv<'_>) -> SqlResult<()> {
        self.check("delete from", self.refusals[1])?;
        let mut old = self.identity_of(old);
        self.fill_unread(key, [&mut old], env).await?;
        self.append(env.txn, env.context.session, key, Step::Delete, &old)
    }

    fn check(&self, verb: &str, refusal: Option<&'static str>) -> SqlResult<()> {
        let Some(detail) = refusal else { return Ok(()) };
        let message = format!("cannot {verb} table \"{}\"", self.table.name);
        Err(SqlError::new(SqlState::InvalidColumnReference, message).with_detail(detail))
    }

    fn identity_of<'r>(&self, row: &'r [Datum]) -> Cow<'r, [Datum]> {
        let Some(identity) = &self.identity else { return row.into() };
        let mut kept = vec![Datum::Null; row.len()];
        identity.iter().for_each(|at| kept[*at] = row[*at].clone());
        kept.into()
    }

    /// Fetches the large values that the statement has left out of line: a consumer gets every value.
    async fn fill_unread<const N: usize>(
        &self,
        key: &Bytes,
        rows: [&mut Cow<'_, [Datum]>; N],
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<()> {
        if !rows.iter().any(|row| row.iter().any(row::is_unread)) {
            return Ok(());
        }
        let decoder = row::RowDecoder::all(&self.table)?;
        let stored = Box::pin(read_expanded(env.txn, key, decoder.columns())).await?.ok_or_else(lost_lock)?;
        let stored = decoder.decode(&stored)?;
        for row in rows {
            let unread = row.to_mut().iter_mut().zip(&stored).filter(|(value, _)| row::is_unread(value));
            unread.for_each(|(value, stored)| *value = stored.clone());
        }
        Ok(())
    }

    fn append(
        &self,
        txn: &mut kv::Txn,
        eval: &EvalContext,
        key: &[u8],
        step: fn(Row) -> Step,
        row: &[Datum],
    ) -> SqlResult<()> {
        let row = Row { table: self.table.oid.0, value: row::encode_stored_row(&self.table, row, 0)?.into() };
        journal_of(txn, self.database, eval).append(Some(key), Entry::stored(eval.writer()?, step(row)));
        Ok(())
    }
}
