//! Grouping changes into transactions for an output plugin, and what that writes into chunks.

use bytes::Bytes;
use catalog_store::journal::LogicalMessage;
use functions::EvalContext;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult};
use tokio::sync::mpsc;

use super::{
    plugins::{Format, OutputPlugin},
    published::{PublishedTable, RowChange, Truncation},
};

/// Bytes from which a chunk is handed on.
const CHUNK_BYTES: usize = 64 << 10;
/// Different warnings in a chunk. Further ones are left out.
const WARNINGS_MAX: usize = 16;

/// One message of a plugin.
pub struct Output {
    pub lsn: u64,
    /// 0 for a message that is not transactional.
    pub xid: u32,
    pub data: Bytes,
    /// The LSN of its transaction's commit.
    pub(super) commit: u64,
    /// It only describes what the next one is about.
    pub(super) is_description: bool,
}

#[derive(Default)]
pub(super) struct Chunk {
    pub(super) outputs: Vec<Output>,
    pub(super) warnings: Vec<String>,
    /// With it, every commit below this has been sent; 0 if it says nothing new.
    pub(super) reached: u64,
    /// The client is to be told so.
    pub(super) has_keepalive: bool,
}

/// The LSNs of a transaction's Begin and of its commit, and its number. It ends at the next LSN.
#[derive(Clone, Copy, Default)]
pub(super) struct Transaction {
    pub(super) begin: u64,
    pub(super) commit: u64,
    pub(super) xid: u32,
}

/// The number of a transaction whose own is not known.
pub(super) fn xid_at(lsn: u64) -> u32 {
    (lsn ^ lsn >> 32) as u32
}

/// Where a plugin writes, and what it writes about.
pub(super) struct Writer {
    pub(super) eval: EvalContext,
    pub(super) transaction: Transaction,
    pub(super) lsn: u64,
    chunk: Chunk,
    bytes: usize,
}

impl Writer {
    pub(super) fn put(&mut self, data: impl Into<Bytes>) {
        self.push(data.into(), false);
    }

    pub(super) fn put_description(&mut self, data: Bytes) {
        self.push(data, true);
    }

    fn push(&mut self, data: Bytes, is_description: bool) {
        let Transaction { commit, xid, .. } = self.transaction;
        self.bytes += size_of::<Output>() + data.len();
        self.chunk.outputs.push(Output { lsn: self.lsn, xid, data, commit, is_description });
    }

    pub(super) fn warn(&mut self, message: String) {
        if self.chunk.warnings.len() < WARNINGS_MAX && !self.chunk.warnings.contains(&message) {
            self.chunk.warnings.push(message);
        }
    }
}

pub(super) struct Sender {
    plugin: Box<dyn OutputPlugin>,
    takes_messages: bool,
    writer: Writer,
    out: mpsc::Sender<SqlResult<Chunk>>,
    /// The plugin has been told of the beginning of the writer's transaction, and not of its end.
    is_open: bool,
    /// Whether a change has been handed on since this was last reset.
    pub(super) has_sent: bool,
}

impl Sender {
    pub(super) fn new(format: Format, eval: EvalContext, out: mpsc::Sender<SqlResult<Chunk>>) -> Self {
        let writer = Writer { eval, transaction: Transaction::default(), lsn: 0, chunk: Chunk::default(), bytes: 0 };
        let Format { plugin, takes_messages, .. } = format;
        Self { plugin, takes_messages, writer, out, is_open: false, has_sent: false }
    }

    /// Goes to a change, and begins its transaction if it is the first.
    fn begin(&mut self, (of, lsn): (Transaction, u64)) {
        if !self.is_open || self.writer.transaction.commit != of.commit {
            assert!(self.writer.transaction.commit < of.commit, "transactions are sent in commit order");
            self.commit();
            (self.is_open, self.writer.transaction, self.writer.lsn) = (true, of, of.begin);
            self.plugin.begin(&mut self.writer);
        }
        self.writer.lsn = lsn;
    }

    /// Ends the open transaction, if there is one.
    fn commit(&mut self) {
        if std::mem::take(&mut self.is_open) {
            let end = self.writer.transaction.commit + 1;
            (self.writer.lsn, self.writer.chunk.reached) = (end, end);
            self.plugin.commit(&mut self.writer);
        }
    }

    /// Ends a transaction, of which nothing may have been sent.
    pub(super) fn end(&mut self, of: Transaction) {
        if self.writer.transaction.commit < of.commit && self.plugin.takes_empty_transactions() {
            self.begin((of, of.begin));
        }
        self.commit();
    }

    pub(super) fn row(&mut self, at: (Transaction, u64), table: &PublishedTable, change: RowChange) -> SqlResult<()> {
        let Some(row) = table.sent(change, &self.writer.eval)? else { return Ok(()) };
        self.begin(at);
        self.plugin.row(&mut self.writer, table, row)
    }

    pub(super) fn truncate(&mut self, at: (Transaction, u64), truncation: &Truncation) {
        if !truncation.tables.is_empty() {
            self.begin(at);
            self.plugin.truncate(&mut self.writer, truncation);
        }
    }

    /// A message that is not transactional has a journal to itself, and stands at the end of that.
    pub(super) fn message(&mut self, (of, lsn): (Transaction, u64), message: LogicalMessage) -> SqlResult<()> {
        if !self.takes_messages {
            return Ok(());
        }
        if message.is_transactional {
            self.begin((of, lsn));
        } else {
            let end = of.commit + 1;
            (self.writer.transaction, self.writer.lsn, self.writer.chunk.reached) =
                (Transaction { xid: 0, ..of }, end, end);
        }
        self.plugin.message(&mut self.writer, message)
    }

    /// Hands on what has been written, once that is much.
    pub(super) async fn flush_if_full(&mut self) -> SqlResult<()> {
        if self.writer.bytes >= CHUNK_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Everything up to a timestamp has been given. With `keepalive` the client is told so even if there was nothing.
    pub(super) async fn reach(&mut self, until: Timestamp, keepalive: bool) -> SqlResult<()> {
        self.commit();
        let chunk = &mut self.writer.chunk;
        if keepalive {
            (chunk.reached, chunk.has_keepalive) = (until.next().0, true);
        }
        if keepalive || !chunk.outputs.is_empty() { self.flush().await } else { Ok(()) }
    }

    async fn flush(&mut self) -> SqlResult<()> {
        let chunk = std::mem::take(&mut self.writer.chunk);
        (self.writer.bytes, self.has_sent) = (0, self.has_sent || !chunk.outputs.is_empty());
        self.out.send(Ok(chunk)).await.map_err(|_| SqlError::internal("the change feed has ended"))
    }
}
