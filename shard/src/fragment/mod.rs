//! Runs serialized plan fragments over the shard's rows.
//!
//! A fragment is decoded, its spans are made readable at the snapshot as for a scan, and then it runs on a
//! thread for blocking work, which it gives back while it waits for its reader: reading, filtering and aggregating happen
//! without handing rows between tasks. Batches leave through a bounded channel, so a slow reader holds the scan back;
//! a reader that goes away ends it. The rows are read from one view of the storage: who leads the shard meanwhile
//! does not matter.
//!
//! Does not: retry (the executor does); change anything.

mod above;
mod leaf;
mod memory;
mod out_of_line;
mod pooled;
mod run;
mod spans;

use std::sync::Arc;

use datafusion::{
    common::tree_node::{TreeNode, TreeNodeRecursion},
    error::DataFusionError,
    execution::TaskContext,
    physical_plan::ExecutionPlan,
};
use fragment::{
    FragmentError, FragmentPart, FragmentStream, QueryMemory, ScanLeaf, ScanSpec, decode_fragment, from_datafusion,
};
use futures::{StreamExt, stream};
use proto::{SqlError, SqlResult, Timestamp, TxnId, kv};
use storage::Span;
use tokio::{sync::mpsc, time::Instant};

pub(crate) use self::memory::FragmentMemory;
use self::{leaf::ShardSource, run::Run, spans::SpanReader};
use crate::{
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
        let header = request.header.clone().unwrap_or_default();
        let Some(replica) = self.replica(header.shard) else {
            let refused = FragmentError::Refused(Failure::UnknownShard(kv::Done {}));
            return stream::once(async { Err(refused) }).boxed();
        };
        replica.traffic.note_fragment();
        let context = self.fragment_task(request.batch_rows as usize);
        let start = async move {
            match start(replica, header, request, context).await {
                Ok(batches) => batches,
                Err(error) => stream::once(async { Err(error) }).boxed(),
            }
        };
        stream::once(start).flatten().boxed()
    }
}

async fn start(
    replica: Arc<Replica>,
    header: kv::Header,
    request: kv::Fragment,
    context: SqlResult<Arc<TaskContext>>,
) -> Result<FragmentStream, FragmentError> {
    let (since, span) = (Instant::now(), crate::traced::span(&header, || "fragment"));
    let (sender, receiver) = mpsc::channel(BATCHES_AHEAD);
    let source = ShardSource::new(sender.clone());
    let plan = decode_fragment(&request.plan, Arc::new(source.clone()))?;
    let ts = if request.read_ts == 0 { replica.fresh() } else { Timestamp(request.read_ts) };
    let leaves = leaves_of(&plan)?;
    let readers = prepare(&replica, &header, ts, &leaves, &request.overlay).await?;
    for (leaf, reader) in leaves.into_iter().zip(readers) {
        source.fill(leaf, reader, run::is_resumable(&plan));
    }
    let run = Run { plan, context: context?, source, sender, time: since.elapsed() };
    pooled::spawn(async move {
        run.run().await;
        drop(span);
    });
    Ok(stream::unfold(Some(receiver), |receiver| async move {
        let mut receiver = receiver?;
        match receiver.recv().await {
            Some(Ok(part @ FragmentPart::Rows(_))) => Some((Ok(part), Some(receiver))),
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

/// Gives a reader for each leaf, once nothing at or below the snapshot can still be committed in its spans.
async fn prepare(
    replica: &Arc<Replica>,
    header: &kv::Header,
    ts: Timestamp,
    leaves: &[Arc<ScanSpec>],
    overlay: &[kv::Write],
) -> Result<Vec<SpanReader>, FragmentError> {
    let spans_of = |leaf: &Arc<ScanSpec>| -> Vec<kv::Span> {
        let span =
            |(start, end): &(Vec<u8>, Vec<u8>)| kv::Span { start: start.clone().into(), end: end.clone().into() };
        leaf.spans.iter().map(span).collect()
    };
    let mut readers = Vec::with_capacity(leaves.len());
    if header.past_index > 0 {
        for spans in leaves.iter().map(spans_of) {
            let mut reader = SpanReader::new(overlay);
            let snapshot = replica.past_view(header, &spans, ts.0).await.map_err(FragmentError::Refused)?;
            reader.read_from(ReadView::plain(snapshot, ts));
            spans.iter().for_each(|span| reader.add(span, Standing::Values(Vec::new())));
            readers.push(reader);
        }
        return Ok(readers);
    }
    replica.check_kept(header, ts.0).map_err(FragmentError::Refused)?;
    let at = replica.check(header, std::iter::empty()).map_err(FragmentError::Refused)?;
    for spans in leaves.iter().map(spans_of) {
        let mut reader = SpanReader::new(overlay);
        for span in spans {
            replica.check_span(header, &span).map_err(FragmentError::Refused)?;
            let intents = replica.prepare_span(&span, ts, TxnId(header.txn)).await.map_err(FragmentError::Refused)?;
            reader.add(&span, intents);
        }
        readers.push(reader);
    }
    // Were the shard cut before this, writers elsewhere might not know of the read. A later cut hands the snapshot on.
    readers.iter_mut().for_each(|reader| reader.read_from(replica.shared.empty_spans.view(&Span::default(), ts)));
    // From here on the rows can be read here, whoever leads.
    replica.check_still(at).map_err(FragmentError::Refused)?;
    Ok(readers)
}
