//! Streams that give way in time.
//!
//! Whoever waits for a query can cancel it only between two polls, and a query that computes may have rows for long without ever
//! waiting. What the runtime does about that counts batches, however long each of them takes.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use datafusion::execution::{RecordBatchStream, SendableRecordBatchStream};
use futures::{Stream, StreamExt};
use tokio::time::Instant;

/// How long a stream gives rows without a pause: a small part of what a cancelled query may take to end.
const SLICE: Duration = Duration::from_millis(10);

/// A stream that pauses when it has given rows for a while.
struct Cooperative {
    rows: SendableRecordBatchStream,
    /// Since when it has not paused.
    since: Option<Instant>,
}

/// Fails if the query should end, for a loop over batches that may never have to wait.
pub fn check_interrupt() -> sql_error::SqlResult<()> {
    types::interrupt::check_now()
}

/// Has a stream give way now and then.
pub fn patient(rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    Box::pin(Cooperative { rows, since: None })
}

impl Stream for Cooperative {
    type Item = <SendableRecordBatchStream as Stream>::Item;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let since = *self.since.get_or_insert_with(Instant::now);
        if since.elapsed() > SLICE {
            self.since = None;
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let polled = self.rows.poll_next_unpin(context);
        if polled.is_pending() {
            self.since = None;
        }
        polled
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.rows.size_hint()
    }
}

impl RecordBatchStream for Cooperative {
    fn schema(&self) -> arrow::datatypes::SchemaRef {
        self.rows.schema()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::{datatypes::Schema, record_batch::RecordBatch};
    use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
    use futures::{FutureExt, stream};

    use super::*;

    #[tokio::test]
    async fn an_endless_stream_can_be_left() {
        let schema = Arc::new(Schema::empty());
        let empty = RecordBatch::new_empty(Arc::clone(&schema));
        let endless = stream::iter(std::iter::repeat_with(move || Ok(empty.clone())));
        let mut rows = patient(Box::pin(RecordBatchStreamAdapter::new(schema, endless)));
        let all = async { while rows.next().await.is_some() {} };
        assert!(all.now_or_never().is_none(), "it never ends, but pauses");
    }
}
