//! A query whose stream waits whenever it wants a routine called.

use datafusion::execution::SendableRecordBatchStream;
use query::RoutineRequest;
use tokio::sync::mpsc;

use crate::RowStream;

/// A running query that may call routines.
pub struct Served {
    /// Its rows.
    pub batches: SendableRecordBatchStream,
    /// Calls that it waits for.
    pub requests: mpsc::Receiver<RoutineRequest>,
    /// Whether it calls any.
    pub calls_routines: bool,
    /// References of the tables whose row keys come last.
    pub keys: Vec<usize>,
    /// Keeps writes in the buffer, where the query's view can be told from them.
    pub savepoint: Option<kv::Savepoint>,
    /// Keeps the versions that the rows are read from.
    pub pin: Option<kv::SnapshotPin>,
    /// Its place among the running queries.
    pub place: Option<query::Place>,
}

impl Served {
    /// The query for whoever takes its rows only after other statements. Its savepoint stays open until the transaction ends, as
    /// those of the client may come to lie above it.
    pub fn for_later(mut self) -> Self {
        self.savepoint = None;
        self
    }

    /// The rows of a query that calls no routine, for whoever takes them.
    pub fn into_stream(self) -> RowStream {
        RowStream::arrow(self.batches, self.pin, self.place)
    }
}
