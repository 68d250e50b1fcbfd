//! Entries for the rows that a table had before its writers knew of an index.
//!
//! A row gets them under its lock and from its newest version, as from any writer: so it does not matter who comes first.
//!
//! # Invariant
//! Nothing is waited for while anything is locked. Writers wait for one batch at most, and never meet a deadlock here.

use std::{sync::Arc, time::Duration};

use access::{
    bind, eval,
    progress::{Command, Progress},
    rows::{Entry, IndexPlan, PartDecoder, TableScanner, duplicated, expand_locked, expand_seen},
    statistics::RowCount,
};
use bytes::Bytes;
use catalog::{TableDescriptor, key};
use catalog_store::Snapshot;
use functions::{EvalContext, RunAs};
use kv::{Pacer, TaskAttempt, Tasks};
use prost::Message;
use proto::{
    Timestamp,
    kv::{LockMode, Span, TaskKind, WaitPolicy},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{Build, dropped};
use crate::{
    Env,
    backfill::{DISTRIBUTED_ROWS_MIN, are_portable},
};

/// Rows of one transaction: some milliseconds of work.
const BATCH_ROWS: usize = 1024;
/// Pause before a unique key is asked for again that somebody has locked.
const PAUSE: Duration = Duration::from_millis(10);
/// How often the same rows are tried whose locks were lost with a leader.
const ATTEMPTS_MAX: usize = 8;

/// An index as one version of the catalog has it.
struct Filler<'a> {
    build: Build,
    env: &'a dyn Env,
    eval: &'a EvalContext,
    snapshot: Arc<Snapshot>,
    table: Arc<TableDescriptor>,
    plan: IndexPlan,
    decoder: PartDecoder,
    /// Somebody has given the table or the index another storage since the build began, and filled that.
    rewritten: bool,
    pacer: Pacer,
}

impl Build {
    /// Gives every row its entries. Returns the table as it was read, with its row count, unless it was rewritten meanwhile.
    ///
    /// # Errors
    /// 23505 for rows that a unique index cannot have; 40001 if it is dropped meanwhile.
    #[boxed::future]
    pub async fn fill(self, env: &dyn Env, eval: &EvalContext) -> SqlResult<Option<(Arc<TableDescriptor>, RowCount)>> {
        let snapshot = env.store().catalog().get(self.database).await?;
        let (table, _) = self.find(&snapshot.catalog).ok_or_else(dropped)?;
        let owner = RunAs::Maintenance(table.owner).enter(&snapshot.catalog, eval)?;
        super::retraining::train_unfilled(env, self, &owner.eval).await?;
        let mut filler = Filler::new(self, env, &owner.eval).await?;
        let (client, mut count) = (env.store().client(), RowCount::default());
        let progress = env.progress().begin(eval, Command::CreateIndexConcurrently, table, self.index);
        let mut distributes =
            kv::can_distribute(client) && are_portable(&filler.table, std::slice::from_ref(&filler.plan));
        // One snapshot: later rows have their entries, and a build that pauses might never catch up with them.
        let mut reader = client.begin(kv::TxnOptions::default());
        let mut scanner = TableScanner::new(&mut reader, &filler.table, &[]).await?;
        while filler.enter_next(&mut scanner, &reader, &mut count).await? {
            progress.show(count);
            if count.rows >= DISTRIBUTED_ROWS_MIN && !filler.rewritten && std::mem::take(&mut distributes) {
                let rest = scanner.take_rest();
                match filler.distribute(&rest, scanner.timestamp(), count, &progress).await {
                    // Only the session knows which values the error may show, so it finds the duplicate again.
                    Err(error) if error.state() == SqlState::UniqueViolation => scanner.resume(rest),
                    all => count = all?,
                }
                filler.pacer = Pacer::default();
            }
        }
        drop((scanner, reader));
        if filler.plan.index.unique {
            filler.check_counts().await?;
        }
        Ok((!filler.rewritten).then_some((filler.table, count)))
    }
}

/// The input of a task, whose output is its [`RowCount`].
#[derive(Message)]
struct Input {
    #[prost(uint32, tag = 1)]
    database: u32,
    #[prost(uint32, tag = 2)]
    table: u32,
    #[prost(uint32, tag = 3)]
    index: u32,
    /// Where the entries were when the build began.
    #[prost(uint32, tag = 4)]
    storage_id: u32,
    #[prost(uint32, tag = 5)]
    index_id: u32,
    #[prost(uint64, tag = 6)]
    read_ts: u64,
}

/// Carries out a task of [`TaskKind::OnlineBackfill`]. It writes as any transaction does, so a revoked attempt does no harm.
#[boxed::future]
pub async fn run_task(env: &dyn Env, task: &TaskAttempt) -> SqlResult<Vec<u8>> {
    let (input, eval): (Input, _) = (task.input()?, EvalContext::without_session());
    let build = Build { database: Oid(input.database), table: Oid(input.table), index: Oid(input.index) };
    let mut filler = Filler::new(build, env, &eval).await?;
    filler.rewritten = filler.storage() != (input.storage_id, catalog::IndexId(input.index_id));
    let mut scanner = TableScanner::of_task(task, Timestamp(input.read_ts), &[]);
    let (reader, mut count) = (task.client().begin(kv::TxnOptions::default()), RowCount::default());
    while filler.enter_next(&mut scanner, &reader, &mut count).await? {}
    Ok(count.encode_to_vec())
}

impl<'a> Filler<'a> {
    async fn new(build: Build, env: &'a dyn Env, eval: &'a EvalContext) -> SqlResult<Self> {
        let snapshot = env.store().catalog().get(build.database).await?;
        let (table, index) = build.find(&snapshot.catalog).ok_or_else(dropped)?;
        let plan = IndexPlan::new(index, &|text| bind::row_expression(&snapshot.catalog, eval, table, text))?;
        let (decoder, table) = (PartDecoder::new(table, plan.columns(table))?, Arc::clone(table));
        Ok(Self { build, env, eval, snapshot, table, plan, decoder, rewritten: false, pacer: Pacer::default() })
    }

    /// Where the entries are.
    fn storage(&self) -> (u32, catalog::IndexId) {
        (self.table.storage_id, self.plan.index.id)
    }

    /// Has tasks enter the rows in some spans, and adds those to a count.
    async fn distribute(
        &mut self,
        spans: &[Span],
        Timestamp(read_ts): Timestamp,
        mut count: RowCount,
        progress: &Progress<'_>,
    ) -> SqlResult<RowCount> {
        let (Build { database, table, index }, (storage_id, index_id)) = (self.build, self.storage());
        let input =
            Input { database: database.0, table: table.0, index: index.0, storage_id, index_id: index_id.0, read_ts };
        let client = self.env.store().client();
        let mut tasks =
            Tasks::for_each_shard(client, TaskKind::OnlineBackfill, input.encode_to_vec().into(), spans).await?;
        while let Some(((), more)) = tasks.next::<RowCount>().await? {
            count += more;
            progress.show(count);
        }
        client.check_snapshot(read_ts)?;
        // A task ends early if it finds the table rewritten.
        self.follow_catalog().await.map(|_| count)
    }

    /// Enters the next rows of a scan. Answers false once nothing is left to do.
    async fn enter_next(
        &mut self,
        scanner: &mut TableScanner,
        reader: &kv::Txn,
        count: &mut RowCount,
    ) -> SqlResult<bool> {
        let Some(batch) = scanner.next(reader).await?.filter(|_| !self.rewritten) else { return Ok(false) };
        count.add_batch(&batch);
        for rows in batch.chunks(BATCH_ROWS) {
            self.enter_all(rows.iter().map(|(key, _)| key.clone()).collect()).await?;
            self.pacer.pace(self.env.store().client()).await;
        }
        Ok(true)
    }

    /// Enters rows: those that are free at once, the others one by one.
    async fn enter_all(&mut self, keys: Vec<Bytes>) -> SqlResult<()> {
        for busy in self.enter(&keys, WaitPolicy::Skip).await? {
            while !self.enter(std::slice::from_ref(&busy), WaitPolicy::Block).await?.is_empty() {
                tokio::time::sleep(PAUSE).await;
            }
        }
        Ok(())
    }

    /// Enters rows in one transaction, and answers those that others are at.
    async fn enter(&mut self, keys: &[Bytes], wait: WaitPolicy) -> SqlResult<Vec<Bytes>> {
        let mut attempts = 1;
        loop {
            match self.try_enter(keys, wait).await {
                Err(error) if is_lost(&error) && attempts < ATTEMPTS_MAX => attempts += 1,
                answer => return answer,
            }
        }
    }

    async fn try_enter(&mut self, keys: &[Bytes], wait: WaitPolicy) -> SqlResult<Vec<Bytes>> {
        let mut txn = self.env.store().client().begin(kv::TxnOptions::default());
        let rows = txn.lock(keys, kv::RowLock { mode: LockMode::Share, wait, timeout_ms: 0 }).await?;
        if !self.follow_catalog().await? {
            return Ok(Vec::new());
        }
        let mut busy = Vec::new();
        let mut entries = Vec::with_capacity(keys.len());
        for (key, row) in keys.iter().zip(rows) {
            match row.value {
                _ if !row.locked => busy.push(key.clone()),
                Some(value) => {
                    let expanded = expand_locked(&mut txn, key, value.clone(), self.decoder.columns()).await?;
                    let found = self.entries(key, &expanded)?;
                    entries.extend(found.into_iter().map(|entry| (entry, key.clone(), value.clone())));
                }
                None => {}
            }
        }
        busy.extend(self.write(&mut txn, entries).await?);
        txn.commit().await?;
        Ok(busy)
    }

    /// With locks held, a change of the table is either known or waits. Answers whether the entries are where they were.
    async fn follow_catalog(&mut self) -> SqlResult<bool> {
        if !self.env.store().catalog().is_current(&self.snapshot) {
            let now = Self::new(self.build, self.env, self.eval).await?;
            *self = Self { rewritten: self.rewritten || now.storage() != self.storage(), ..now };
        }
        Ok(!self.rewritten)
    }

    fn entries(&mut self, row_key: &Bytes, value: &[u8]) -> SqlResult<Vec<Entry>> {
        let (context, mut entries) = (eval::Context { session: self.eval, params: &[] }, Vec::new());
        self.plan.add_entries(&self.table, (self.decoder.decode(value)?, row_key), &context, &mut entries)?;
        Ok(entries)
    }

    /// Writes entries, given with the keys and values of their rows. Answers the rows whose unique keys others are at.
    async fn write(&mut self, txn: &mut kv::Txn, entries: Vec<(Entry, Bytes, Bytes)>) -> SqlResult<Vec<Bytes>> {
        let unique: Vec<Bytes> = entries.iter().filter(|new| new.0.unique).map(|new| new.0.key.clone()).collect();
        let lock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };
        let mut places = if unique.is_empty() { Vec::new() } else { txn.lock(&unique, lock).await? }.into_iter();
        let (mut busy, mut written) = (Vec::new(), ahash::AHashSet::with_capacity(unique.len()));
        for (entry, row_key, value) in entries {
            let Some(place) = entry.unique.then(|| places.next()).flatten() else {
                txn.put_guarded(entry.key, row_key);
                continue;
            };
            if !place.locked {
                busy.push(row_key);
            } else if place.value.is_some_and(|other| other != row_key) || !written.insert(entry.key.clone()) {
                let value = expand_locked(txn, &row_key, value, self.decoder.columns()).await?;
                let row = self.decoder.decode(&value)?.to_vec();
                return Err(self.duplicated(Some(&row)));
            } else {
                txn.put(entry.key, row_key);
            }
        }
        Ok(busy)
    }

    /// Two rows with the same key can pass unseen: a writer who moves or removes one of them before it has its entry overwrites or
    /// removes the other one's. Then there are fewer entries than rows.
    async fn check_counts(&mut self) -> SqlResult<()> {
        let mut txn = self.env.store().client().begin(kv::TxnOptions::default());
        txn.snapshot().await?;
        if !self.follow_catalog().await? {
            return Ok(());
        }
        let mut lacking = 0_i64;
        for index in [key::PRIMARY_INDEX, self.plan.index.id] {
            for (start, end) in key::index_spans(&self.table, index) {
                let mut scanner = txn.scan(start.into(), end.into(), kv::ScanOptions::default()).await?;
                while let Some(batch) = txn.next_batch(&mut scanner).await? {
                    let is_rows = index == key::PRIMARY_INDEX;
                    lacking += if is_rows { self.count(&mut txn, batch).await? } else { -(batch.len() as i64) };
                    tokio::task::yield_now().await;
                }
            }
        }
        if lacking == 0 { Ok(()) } else { Err(self.duplicated(None)) }
    }

    /// How many entries some rows need.
    async fn count(&mut self, txn: &mut kv::Txn, rows: Vec<kv::KeyValue>) -> SqlResult<i64> {
        let mut count = 0;
        for (key, value) in rows {
            let value = expand_seen(txn, &key, value, self.decoder.columns()).await?;
            count += self.entries(&key, &value)?.len() as i64;
        }
        Ok(count)
    }

    fn duplicated(&self, row: Option<&[Datum]>) -> SqlError {
        duplicated(&self.snapshot.catalog, (&self.table, &self.plan), row, self.eval)
    }
}

/// Whether a batch has failed for no reason of its own. To enter rows twice does no harm.
fn is_lost(error: &SqlError) -> bool {
    matches!(error.state(), SqlState::SerializationFailure | SqlState::StatementCompletionUnknown)
}
