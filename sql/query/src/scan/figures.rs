//! What the fragments of a scan have cost, one by one, for EXPLAIN (ANALYZE, VERBOSE).

use std::{fmt, sync::Arc};

use fragment::FragmentEnd;
use parking_lot::Mutex;
use proto::{NodeId, ShardId};
use serde_json::{Value, json};

/// What all fragments of a scan have cost. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Figures(Arc<Mutex<Vec<Sent>>>);

/// One fragment.
#[derive(Clone, Copy, Debug)]
struct Sent {
    shard: ShardId,
    node: NodeId,
    rows: u64,
    bytes: u64,
    end: End,
}

#[derive(Clone, Copy, Debug)]
enum End {
    /// Nobody wanted the rest.
    Open,
    /// The shard was lost.
    Lost,
    Done(FragmentEnd),
}

/// One fragment among them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry(usize);

impl Figures {
    pub(super) fn sent(&self, shard: ShardId, node: NodeId) -> Entry {
        let mut all = self.0.lock();
        all.push(Sent { shard, node, rows: 0, bytes: 0, end: End::Open });
        Entry(all.len() - 1)
    }

    pub(super) fn add(&self, entry: Entry, rows: u64, bytes: u64) {
        let sent = &mut self.0.lock()[entry.0];
        sent.rows += rows;
        sent.bytes += bytes;
    }

    pub(super) fn lost(&self, entry: Entry) {
        self.0.lock()[entry.0].end = End::Lost;
    }

    pub(super) fn done(&self, entry: Entry, end: FragmentEnd) {
        let sent = &mut self.0.lock()[entry.0];
        sent.bytes += end.bytes;
        sent.end = End::Done(end);
    }

    /// A line for each fragment that a shard began to answer, by shard.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.answered().iter().map(Sent::to_string).collect()
    }

    /// The same as objects.
    pub(crate) fn json(&self) -> Vec<Value> {
        let object = |Sent { shard, node, rows, bytes, end }| {
            let mut object = json!({"Shard": shard.0, "Node": node.0, "Rows": rows, "Bytes": bytes});
            if let End::Done(end) = end {
                object["Rows Scanned"] = json!(end.rows_scanned);
                object["Rows from Columnar Cache"] = json!(end.rows_cached);
                object["Time"] = json!(end.time.as_micros() as f64 / 1e3);
            }
            object
        };
        self.answered().into_iter().map(object).collect()
    }

    fn answered(&self) -> Vec<Sent> {
        let mut all = self.0.lock().clone();
        all.retain(|sent| sent.rows > 0 || !matches!(sent.end, End::Lost));
        all.sort_by_key(|sent| sent.shard);
        all
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { shard, node, rows, bytes, end } = self;
        match shard.0 {
            0 => write!(f, "Node {}: ", node.0)?,
            shard => write!(f, "Shard {shard} on Node {}: ", node.0)?,
        }
        match end {
            End::Done(end) => {
                let time = end.time.as_secs_f64() * 1000.0;
                write!(f, "scanned={} rows={rows} bytes={bytes} time={time:.3}", end.rows_scanned)?;
                if end.rows_cached > 0 { write!(f, " columnar={}", end.rows_cached) } else { Ok(()) }
            }
            End::Open => write!(f, "rows={rows} bytes={bytes} (not read to the end)"),
            End::Lost => write!(f, "rows={rows} bytes={bytes} (lost)"),
        }
    }
}
