//! Runs serialized plan fragments over the shard's rows.
//!
//! A fragment is decoded, its spans are made readable at the snapshot as for a scan, and then it runs on a
//! thread for blocking work, which it gives back while it waits for its reader: reading, filtering and aggregating happen
//! without handing rows between tasks. Batches leave through a bounded channel, so a slow reader holds the scan back;
//! a reader that goes away ends it, also within a function. The rows are read from one view of the storage: who leads the shard meanwhile
//! does not matter.
//!
//! Does not: retry (the executor does); change anything.

mod above;
mod background_build;
mod exchange;
mod leaf;
mod memory;
mod out_of_line;
mod pooled;
mod run;
mod segments;
mod spans;

use std::sync::Arc;

use datafusion::{
    common::tree_node::{TreeNode, TreeNodeRecursion},
    error::DataFusionError,
    execution::TaskContext,
    physical_plan::ExecutionPlan,
};
use fragment::{
    FragmentError, FragmentPart, FragmentStream, FragmentTransport, KeyFilters, QueryMemory, ScanLeaf, ScanSpec,
    decode_fragment, from_datafusion, fuse,
};
use futures::{StreamExt, TryStreamExt, stream};
use governor::{CancellationGuard, Meter};
use proto::{ShardId, Timestamp, TxnId, kv};
use sql_error::{SqlError, SqlResult};
use storage::Span;
use tokio::{runtime::Handle, sync::mpsc, time::Instant};

pub(crate) use self::{background_build::build_segments, memory::FragmentMemory};
use self::{leaf::ShardSource, run::Run, spans::SpanReader};
use crate::{
    columnar::SEGMENT_ROWS,
    intent_resolution::Standing,
    mvcc::ReadView,
    node::Node,
    replica::{Failure, Replica},
};

/// Batches that wait for a slow reader. One is filled while one is sent.
const BATCHES_AHEAD: usize = 2;

type PartResult = Result<FragmentPart, FragmentError>;

impl Node {
    /// Sets the memory that the node's fragments share from now on.
    pub fn set_fragment_memory(&self, memory: QueryMemory) {
        *self.inner.environment.fragment_memory.lock() = Some(Arc::new(FragmentMemory::new(memory)));
    }

    /// Sets the memory of the node's columnar caches.
    pub fn set_columnar_memory(&self, bytes: usize) {
        self.inner.environment.columnar_memory.set_limit(bytes);
    }

    /// Has fragments run on the blocking threads of a runtime.
    pub fn set_fragment_threads(&self, runtime: Handle) {
        self.inner.environment.fragment_threads.get_or_init(|| runtime);
    }

    /// Sets how fragments reach those whose rows they join.
    pub fn set_exchange(&self, transport: &Arc<dyn FragmentTransport>) {
        self.inner.environment.exchange.get_or_init(|| Arc::downgrade(transport));
    }

    /// See [`FragmentTransport::blocks`].
    pub fn blocks(&self, shard: ShardId, spans: &[kv::Span]) -> Vec<(bytes::Bytes, u64)> {
        self.replica(shard.0).map(|replica| replica.shared.histogram.blocks(spans)).unwrap_or_default()
    }

    fn fragment_task(&self, batch_rows: usize) -> SqlResult<Arc<TaskContext>> {
        let mut known = self.inner.environment.fragment_memory.lock();
        let memory = match &*known {
            Some(memory) => Arc::clone(memory),
            None => Arc::clone(known.insert(Arc::new(FragmentMemory::by_default()?))),
        };
        drop(known);
        Ok(memory.task(batch_rows))
    }

    /// Runs a fragment. Errors are told in the stream.
    pub fn fragment(&self, request: kv::Fragment) -> FragmentStream {
        stream::once(start(self.clone(), request)).try_flatten().boxed()
    }
}

async fn start(node: Node, request: kv::Fragment) -> Result<FragmentStream, FragmentError> {
    let (header, environment) = (request.header.unwrap_or_default(), &node.inner.environment);
    // A node's part of a shuffle join names no shard, and a standby has no replica.
    let replica = node.replica(header.shard).ok_or(FragmentError::Refused(Failure::UnknownShard(kv::Done {})));
    let replica = if header.shard == 0 || header.past_index == kv::STANDBY_INDEX { None } else { Some(replica?) };
    let (since, span) = (Instant::now(), crate::traced::span(&header, || "fragment"));
    let (sender, receiver) = mpsc::channel(BATCHES_AHEAD);
    let source = ShardSource::new(sender.clone(), environment.exchange.get().cloned());
    let meter = Meter::new(request.workload.unwrap_or_default());
    let context = meter.enter(|| node.fragment_task(request.batch_rows as usize))?;
    let has_small_batches = context.session_config().batch_size() < SEGMENT_ROWS;
    let plan = decode_fragment(&request.plan, Arc::new(source.clone()))?;
    // Batches are small where expressions make wide values, so these must not be computed for a whole segment.
    let plan = if has_small_batches { plan } else { fuse(plan).map_err(|error| failed(&error))? };
    KeyFilters::connect(&plan, request.key_filters);
    let mut leaves = leaves_of(&plan)?;
    leaves.retain(|leaf| leaf.remote.is_empty());
    replica.iter().for_each(|replica| replica.traffic.note_fragment());
    let readers = match replica {
        _ if header.past_index > 0 => {
            prepare_past(&node, &header, Timestamp(request.read_ts), &leaves, &request.overlay).await?
        }
        Some(replica) => {
            let ts = if request.read_ts == 0 { replica.fresh() } else { Timestamp(request.read_ts) };
            // Small batches end within a segment, where there is no resume key.
            let takes_segments = !(has_small_batches && run::is_resumable(&plan));
            let reading = Reading { ts, overlay: &request.overlay, takes_segments };
            match (&leaves[..], &request.further_shards[..]) {
                (_, []) => reading.prepare(&replica, &header, &leaves).await?,
                ([leaf], further) => vec![reading.prepare_several(&node, header.clone(), further, leaf).await?],
                _ => return Err(SqlError::internal("a join reads several shards").into()),
            }
        }
        None => Vec::new(),
    };
    for (leaf, reader) in leaves.into_iter().zip(readers) {
        source.fill(leaf, reader, run::is_resumable(&plan));
    }
    let run = Run { plan, context, source, sender, time: since.elapsed() };
    let guard = CancellationGuard::default();
    let running = meter.run(guard.cancellation().clone(), async move {
        run.run().await;
        drop(span);
    });
    pooled::spawn(environment.fragment_threads.get().cloned().unwrap_or_else(Handle::current), running);
    Ok(stream::unfold(Some((receiver, guard)), |reader| async move {
        let (mut receiver, guard) = reader?;
        match receiver.recv().await {
            Some(Ok(part @ FragmentPart::Rows(_))) => Some((Ok(part), Some((receiver, guard)))),
            Some(last) => Some((last, None)),
            None => Some((Err(SqlError::internal("a fragment ended too early").into()), None)),
        }
    })
    .boxed())
}

fn failed(error: &DataFusionError) -> FragmentError {
    FragmentError::Failed(from_datafusion(error))
}

/// The plan's leaves.
fn leaves_of(plan: &Arc<dyn ExecutionPlan>) -> Result<Vec<Arc<ScanSpec>>, FragmentError> {
    let mut leaves = Vec::new();
    plan.apply(|node| {
        if let Some(leaf) = node.downcast_ref::<ScanLeaf>() {
            leaves.push(Arc::clone(leaf.spec()));
        }
        Ok(TreeNodeRecursion::Continue)
    })
    .map_err(|error| failed(&error))?;
    if leaves.is_empty() {
        return Err(SqlError::internal("a fragment reads nothing").into());
    }
    Ok(leaves)
}

fn spans_of(leaf: &Arc<ScanSpec>) -> Vec<kv::Span> {
    leaf.spans.iter().map(|(start, end)| kv::Span { start: start.clone().into(), end: end.clone().into() }).collect()
}

/// Gives a reader for each leaf at a closed timestamp.
async fn prepare_past(
    node: &Node,
    header: &kv::Header,
    ts: Timestamp,
    leaves: &[Arc<ScanSpec>],
    overlay: &[kv::Write],
) -> Result<Vec<SpanReader>, FragmentError> {
    let mut readers = Vec::with_capacity(leaves.len());
    for spans in leaves.iter().map(spans_of) {
        let mut reader = SpanReader::new(overlay);
        let snapshot = node.past_view(header, &spans, ts.0).await.map_err(FragmentError::Refused)?;
        reader.read_from(ReadView::plain(snapshot, ts));
        spans.iter().for_each(|span| reader.add(span, Standing::Values(Vec::new())));
        readers.push(reader);
    }
    Ok(readers)
}

/// How a fragment reads at leaders.
#[derive(Clone, Copy)]
struct Reading<'r> {
    ts: Timestamp,
    overlay: &'r [kv::Write],
    takes_segments: bool,
}

impl Reading<'_> {
    /// One reader for a leaf whose spans lie in the header's shard and in further ones.
    async fn prepare_several(
        self,
        node: &Node,
        mut header: kv::Header,
        further: &[kv::FurtherShard],
        leaf: &ScanSpec,
    ) -> Result<SpanReader, FragmentError> {
        let malformed = || SqlError::internal("the shards of a fragment do not fit its spans");
        let (mut readers, mut first) = (Vec::with_capacity(further.len() + 1), 0);
        let last = kv::FurtherShard { first_span: leaf.spans.len() as u32, ..kv::FurtherShard::default() };
        for next in further.iter().chain([&last]) {
            let spans = leaf.spans.get(first..next.first_span as usize).ok_or_else(malformed)?.to_vec();
            let replica =
                node.replica(header.shard).ok_or(FragmentError::Refused(Failure::UnknownShard(kv::Done {})))?;
            if first > 0 {
                replica.traffic.note_fragment();
            }
            let part = Arc::new(ScanSpec { spans, columnar: leaf.columnar, ..ScanSpec::default() });
            readers.extend(self.prepare(&replica, &header, &[part]).await?);
            (header.shard, header.epoch, first) = (next.shard, next.epoch, next.first_span as usize);
        }
        Ok(readers.into_iter().reduce(SpanReader::followed_by).ok_or_else(malformed)?)
    }

    /// Gives a reader for each leaf, once nothing at or below the snapshot can still be committed in its spans.
    async fn prepare(
        self,
        replica: &Arc<Replica>,
        header: &kv::Header,
        leaves: &[Arc<ScanSpec>],
    ) -> Result<Vec<SpanReader>, FragmentError> {
        let Self { ts, overlay, takes_segments } = self;
        let mut readers = Vec::with_capacity(leaves.len());
        replica.check_kept(header, ts.0).map_err(FragmentError::Refused)?;
        let at = replica.check(header, std::iter::empty()).map_err(FragmentError::Refused)?;
        for leaf in leaves {
            let mut reader = SpanReader::new(overlay);
            for span in spans_of(leaf) {
                replica.check_span(header, &span).map_err(FragmentError::Refused)?;
                let intents =
                    replica.prepare_span(&span, ts, TxnId(header.txn)).await.map_err(FragmentError::Refused)?;
                reader.add(&span, intents);
            }
            if leaf.columnar && takes_segments {
                reader.read_through(&replica.shared.columnar, &leaf.spans);
            }
            readers.push(reader);
        }
        // Were the shard split before this, writers elsewhere might not know of the read. A later split hands the snapshot on.
        readers.iter_mut().for_each(|reader| reader.read_from(replica.shared.empty_spans.view(&Span::default(), ts)));
        // From here on the rows can be read here, whoever leads.
        replica.check_still(at).map_err(FragmentError::Refused)?;
        Ok(readers)
    }
}
