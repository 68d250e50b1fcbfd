//! A leaf whose rows come from fragments at other shards: a side of a broadcast or shuffle join.
//!
//! Does not: retry. If one of them breaks off, this fragment fails with 08006, and its coordinator computes it instead.

use std::sync::Arc;

use arrow::array::{RecordBatch, RecordBatchOptions};
use datafusion::{
    common::Result, execution::SendableRecordBatchStream, physical_plan::stream::RecordBatchStreamAdapter,
};
use fragment::{
    FragmentError, FragmentPart, FragmentStream, FragmentTransport, RemoteFragment, ScanLeaf, to_datafusion,
};
use futures::{StreamExt, stream};
use proto::{NodeId, kv};
use sql_error::{SqlError, SqlResult, SqlState};

/// Fragments that one leaf reads at the same time. Each has some batches under way.
const FRAGMENTS_MAX: usize = 4;

pub(super) fn open(
    transport: Option<Arc<dyn FragmentTransport>>,
    leaf: &ScanLeaf,
) -> Result<SendableRecordBatchStream> {
    let transport = transport.ok_or_else(|| to_datafusion(lost("the node is starting or stopping")))?;
    let (schema, filters) = (Arc::clone(leaf.batch_schema()), leaf.key_filters().encode());
    let fragments = stream::iter(leaf.spec().remote.clone()).map(move |RemoteFragment { node, request }| {
        let parts = transport.fragment(NodeId(node), kv::Fragment { key_filters: filters.clone(), ..request });
        stream::try_unfold(parts, next).boxed()
    });
    let batches = fragments.flatten_unordered(FRAGMENTS_MAX).map(move |batch| {
        let (_, columns, rows) = batch.map_err(to_datafusion)?.into_parts();
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        Ok(RecordBatch::try_new_with_options(Arc::clone(&schema), columns, &options)?)
    });
    Ok(Box::pin(RecordBatchStreamAdapter::new(Arc::clone(leaf.batch_schema()), batches)))
}

async fn next(mut parts: FragmentStream) -> SqlResult<Option<(RecordBatch, FragmentStream)>> {
    match parts.next().await {
        Some(Ok(FragmentPart::Rows(rows))) => Ok(Some((rows.batch, parts))),
        Some(Ok(FragmentPart::End(_))) => Ok(None),
        Some(Err(FragmentError::Failed(error))) => Err(error),
        Some(Err(FragmentError::Refused(_))) => Err(lost("its shard has moved or is not reached")),
        None => Err(lost("its answer was cut off")),
    }
}

fn lost(reason: &str) -> SqlError {
    SqlError::new(SqlState::ConnectionFailure, format!("could not read a side of a join: {reason}"))
}
