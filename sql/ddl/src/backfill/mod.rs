//! Backfills: scanning a table to fill a new index, or a new storage of the table.
//!
//! The statement reads the first rows itself, so a small table costs no further round trip. In a cluster, the rest becomes a
//! [task](kv::Tasks) for each shard, if that needs neither the session nor the transaction's own writes. Tasks cannot see each
//! other's keys, so duplicates are then found [by counting](crate::unique_keys).

mod portability;
mod task;

use access::{
    progress::Progress,
    rows::{Filling, Sink, TableScanner, wire_span},
    statistics::RowCount,
};
use bytes::Bytes;
use catalog::{TableDescriptor, key};
use kv::{KeyValue, Tasks};
use prost::Message;
use proto::kv::TaskKind;
use sql_error::SqlResult;

pub use self::task::run_task;
pub(crate) use self::{
    portability::{are_portable, portable_conversions},
    task::Work,
};
use crate::{Txn, unique_keys::Seen};

/// Rows after which the rest of a table is left to tasks. Tests come to those sooner.
pub(crate) const DISTRIBUTED_ROWS_MIN: u64 = if cfg!(debug_assertions) { 1000 } else { 10_000 };

/// The coordinator's part.
pub(crate) struct Backfill<'a> {
    pub(crate) scanner: TableScanner,
    pub(crate) filling: Filling<'a>,
    /// The keys so far of each index that is filled.
    pub(crate) seen: Vec<Seen>,
    pub(crate) count: RowCount,
    /// See [`OwnStorage::note`](access::rows::OwnStorage::note).
    pub(crate) note: (Bytes, Bytes),
    /// What tasks could do in its place, until they have.
    pub(crate) work: Option<Work<'a>>,
    pub(crate) progress: Progress<'a>,
}

impl Backfill<'_> {
    /// The next rows whose entries the caller is to add. After `None`, all entries can be read.
    #[boxed::future]
    pub(crate) async fn next(&mut self, txn: &mut Txn<'_>) -> SqlResult<Option<Vec<KeyValue>>> {
        self.filling.relieve(&mut Sink::Txn(txn.kv, txn.own_storage, &self.note)).await?;
        self.progress.show(self.count);
        if self.count.rows >= DISTRIBUTED_ROWS_MIN
            && let Some(work) = self.work.take()
            && txn.kv.may_load()
            && self.scanner.can_distribute(txn.kv)
        {
            self.distribute(txn, &work).await?;
        }
        let batch = self.scanner.next(txn.kv).await?;
        match &batch {
            Some(batch) => self.count.add_batch(batch),
            None => self.filling.finish(&mut Sink::Txn(txn.kv, txn.own_storage, &self.note)).await?,
        }
        Ok(batch)
    }

    async fn distribute(&mut self, txn: &mut Txn<'_>, work: &Work<'_>) -> SqlResult<()> {
        txn.own_storage.note(txn.kv, self.note.clone()).await?;
        let (client, snapshot) = (txn.kv.client().clone(), self.scanner.timestamp());
        let input = work.input(snapshot)?.encode_to_vec().into();
        let mut tasks = Tasks::for_each_shard(&client, TaskKind::Backfill, input, &self.scanner.take_rest()).await?;
        let mut left = Vec::new();
        while let Some(((), output)) = tasks.next::<task::Output>().await? {
            self.count += output.count;
            self.progress.show(self.count);
            self.seen.iter_mut().zip(output.entries).for_each(|(seen, entries)| seen.add_unchecked(entries));
            left.extend(output.left);
        }
        client.check_snapshot(snapshot.0)?;
        let spans = |table: &TableDescriptor, id| key::index_spans(table, id).into_iter().map(wire_span);
        let filled: Vec<_> = match work {
            Work::Index(table, id) => spans(table, *id).collect(),
            Work::Rewrite { new, .. } => new.indexes.iter().flat_map(|index| spans(new, index.id)).collect(),
        };
        tasks.hand_loads_to(txn.kv, &filled);
        left.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        self.scanner.resume(left);
        self.filling.reset_pacing();
        Ok(())
    }
}
