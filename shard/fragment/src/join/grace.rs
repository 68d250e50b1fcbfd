//! Grace hash join: both sides are partitioned on disk by the hash of their keys, and each pair of partitions is joined by itself.
//!
//! Rows that can match are in partitions of the same number, so this holds for every kind of join. A partition that is still too
//! large is partitioned again with another hash. Rows of one key cannot be parted: if they alone do not fit, the join fails.

use std::sync::Arc;

use ahash::RandomState;
use arrow::{
    array::{Array, UInt32Array},
    compute::{concat_batches, take_record_batch},
    datatypes::SchemaRef,
    record_batch::RecordBatch,
};
use datafusion::{
    common::{NullEquality, Result, hash_utils::create_hashes_with_hasher, resources_err},
    execution::{SendableRecordBatchStream, SpillFile, TaskContext, memory_pool::MemoryConsumer},
    physical_expr::PhysicalExprRef,
    physical_plan::{
        ExecutionPlan, SpillManager,
        joins::HashJoinExec,
        metrics::{ExecutionPlanMetricsSet, SpillMetrics},
        stream::RecordBatchStreamAdapter,
    },
};
use futures::{Stream, StreamExt, TryStreamExt, stream};

use super::{KeyFilter, Plan, Slot, over};
use crate::{memory::batch_bytes, source::source};

/// Partitions of one pass; each has a file open while it is written.
const FAN_OUT: usize = 16;

/// Passes over the same rows: enough for a build side 65,000 times the memory.
const PASSES_MAX: u64 = 4;

/// Bytes that a row takes in the hash table.
const ENTRY_BYTES: usize = 40;

/// Bytes of a build side in memory: it becomes one batch, whose columns have offsets of 32 bits.
const BUILD_BYTES_MAX: usize = 1 << 30;

/// Bytes up to which the small batches of a partition are put together again when they are read.
const BATCH_BYTES: usize = 1 << 20;

/// The file of each partition that has rows.
type Parts = Vec<Option<Arc<dyn SpillFile>>>;

/// A build side that was read.
#[derive(Clone)]
pub(super) enum Built {
    /// It fits: the join of it with the probe side.
    InMemory(Plan),
    Spilled(Parts),
}

/// What partitioning has seen of the rows of one side.
#[derive(Default)]
struct Seen {
    rows: usize,
    first_hash: Option<u64>,
    /// They do not all have one key.
    is_varied: bool,
}

/// One pass of a join.
#[derive(Clone)]
pub(super) struct Grace {
    join: Arc<HashJoinExec>,
    task: Arc<TaskContext>,
    /// How often its rows were partitioned already.
    pass: u64,
}

impl Grace {
    pub(super) fn new(join: Arc<HashJoinExec>, task: Arc<TaskContext>) -> Self {
        Self { join, task, pass: 0 }
    }

    /// Reads the build side, into memory as long as it fits.
    pub(super) async fn build(
        &self,
        mut rows: SendableRecordBatchStream,
        probe: Plan,
        filters: &[(PhysicalExprRef, Slot)],
    ) -> Result<Built> {
        let schema = self.join.left().schema();
        let memory = MemoryConsumer::new("Hash Join").with_can_spill(true).register(self.task.memory_pool());
        let (mut batches, mut count) = (Vec::new(), 0);
        while let Some(batch) = rows.next().await.transpose()? {
            let bytes = batch_bytes(&batch) + batch.num_rows() * ENTRY_BYTES;
            count += batch.num_rows();
            batches.push(batch);
            // One row cannot be partitioned.
            if count > 1 && (memory.size() + bytes > BUILD_BYTES_MAX || memory.try_grow(bytes).is_err()) {
                drop(memory);
                return self.spill(stream::iter(batches).map(Ok).chain(rows), &schema).await.map(Built::Spilled);
            }
        }
        // DataFusion's join reserves the memory anew.
        let all = concat_batches(&schema, &batches)?;
        for (key, slot) in filters {
            if let Some(filter) = KeyFilter::of(&key.evaluate(&all)?.into_array(count)?) {
                slot.get_or_init(|| filter);
            }
        }
        let build = source(schema, stream::iter([Ok(all)]))?;
        Ok(Built::InMemory(Arc::new(over(&self.join, build, probe)?)))
    }

    async fn spill(&self, rows: impl Stream<Item = Result<RecordBatch>> + Unpin, schema: &SchemaRef) -> Result<Parts> {
        let keys: Vec<_> = self.join.on().iter().map(|(build, _)| Arc::clone(build)).collect();
        let mut seen = Seen::default();
        let parts = self.partition(rows, schema, &keys, &mut seen).await?;
        if !seen.is_varied || self.pass == PASSES_MAX {
            return resources_err!("Hash Join has more rows with one key than fit into the statement's memory");
        }
        Ok(parts)
    }

    /// Partitions the probe side and joins each of its partitions with that of the build side.
    pub(super) fn probe(self, built: Parts, rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
        let schema = self.join.schema();
        let pairs = stream::once(async move {
            let keys: Vec<_> = self.join.on().iter().map(|(_, probe)| Arc::clone(probe)).collect();
            let probed = self.partition(rows, &self.join.right().schema(), &keys, &mut Seen::default()).await?;
            let next = Self { pass: self.pass + 1, ..self };
            let pairs = stream::iter(built.into_iter().zip(probed));
            Result::<_>::Ok(pairs.then(move |(build, probe)| next.clone().join_pair(build, probe)).try_flatten())
        });
        Box::pin(RecordBatchStreamAdapter::new(schema, pairs.try_flatten()))
    }

    async fn join_pair(
        self,
        build: Option<Arc<dyn SpillFile>>,
        probe: Option<Arc<dyn SpillFile>>,
    ) -> Result<SendableRecordBatchStream> {
        let build = self.read(build, self.join.left().schema())?;
        let probe = source(self.join.right().schema(), self.read(probe, self.join.right().schema())?)?;
        match self.build(build, Arc::clone(&probe), &[]).await? {
            Built::InMemory(join) => join.execute(0, self.task),
            Built::Spilled(parts) => {
                let rows = probe.execute(0, Arc::clone(&self.task))?;
                Ok(self.probe(parts, rows))
            }
        }
    }

    async fn partition(
        &self,
        mut rows: impl Stream<Item = Result<RecordBatch>> + Unpin,
        schema: &SchemaRef,
        keys: &[PhysicalExprRef],
        seen: &mut Seen,
    ) -> Result<Parts> {
        let disk = self.disk(Arc::clone(schema));
        let mut files = (0..FAN_OUT).map(|_| disk.create_in_progress_file("Hash Join")).collect::<Result<Vec<_>>>()?;
        while let Some(batch) = rows.next().await.transpose()? {
            for (file, rows) in files.iter_mut().zip(self.rows_of_parts(&batch, keys, seen)?) {
                if !rows.is_empty() {
                    file.append_batch(&take_record_batch(&batch, &UInt32Array::from(rows))?)?;
                }
            }
            // Neither the batches at hand nor writing them waits for anything, and only a waiting query can be cancelled.
            tokio::task::yield_now().await;
        }
        files.iter_mut().map(|file| file.finish()).collect()
    }

    /// For each partition, which rows of a batch belong to it.
    fn rows_of_parts(&self, batch: &RecordBatch, keys: &[PhysicalExprRef], seen: &mut Seen) -> Result<Vec<Vec<u32>>> {
        let value = |key: &PhysicalExprRef| key.evaluate(batch)?.into_array(batch.num_rows());
        let keys = keys.iter().map(value).collect::<Result<Vec<_>>>()?;
        let mut hashes = vec![0; batch.num_rows()];
        let hasher = RandomState::with_seeds(self.pass, 1, 2, 3);
        create_hashes_with_hasher(&keys, &hasher, &mut hashes)?;
        let is_strict = self.join.null_equality() == NullEquality::NullEqualsNothing;
        let mut parts = vec![Vec::new(); FAN_OUT];
        for (row, hash) in hashes.into_iter().enumerate() {
            // Rows that match nothing may go anywhere, and may be many.
            let matches_nothing = is_strict && keys.iter().any(|key| key.is_null(row));
            let hash = if matches_nothing { hasher.hash_one(seen.rows) } else { hash };
            seen.rows += 1;
            seen.is_varied |= *seen.first_hash.get_or_insert(hash) != hash;
            parts[(hash >> 32) as usize % FAN_OUT].push(row as u32);
        }
        Ok(parts)
    }

    fn read(&self, file: Option<Arc<dyn SpillFile>>, schema: SchemaRef) -> Result<SendableRecordBatchStream> {
        let rows = file.map(|file| self.disk(Arc::clone(&schema)).read_spill_as_stream(file, None)).transpose()?;
        let (rows_max, own) = (self.task.session_config().batch_size(), Arc::clone(&schema));
        let batches = stream::try_unfold(stream::iter(rows).flatten().fuse(), move |mut rows| {
            let schema = Arc::clone(&own);
            async move {
                let (mut batches, mut count, mut bytes) = (Vec::new(), 0, 0);
                while count < rows_max
                    && bytes < BATCH_BYTES
                    && let Some(batch) = rows.next().await.transpose()?
                {
                    (count, bytes) = (count + batch.num_rows(), bytes + batch_bytes(&batch));
                    batches.push(batch);
                }
                Ok(if batches.is_empty() { None } else { Some((concat_batches(&schema, &batches)?, rows)) })
            }
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
    }

    fn disk(&self, schema: SchemaRef) -> SpillManager {
        SpillManager::new(self.task.runtime_env(), SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0), schema)
    }
}
