//! Turning changes into transactions of pgoutput's messages. A transaction without any is not sent.

use std::{collections::HashMap, sync::Arc};

use bytes::Bytes;
use catalog_store::journal::LogicalMessage;
use functions::EvalContext;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult};
use tokio::sync::mpsc;

use super::published::{PublishedTable, RowChange};
use crate::{pgoutput::Message, stream::Sent};

/// Bytes from which a chunk is handed on.
const CHUNK_BYTES: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Chunk {
    pub(super) messages: Vec<Bytes>,
    /// With it, every commit below this has been sent; 0 if it says nothing new.
    pub(super) reached: u64,
}

/// The LSNs of a transaction's Begin and of its commit, and its number. It ends at the next LSN.
#[derive(Clone, Copy)]
pub(super) struct Transaction {
    pub(super) begin: u64,
    pub(super) commit: u64,
    pub(super) xid: u32,
}

pub(super) struct Sender {
    eval: EvalContext,
    out: mpsc::Sender<SqlResult<Chunk>>,
    chunk: Chunk,
    bytes: usize,
    /// The commit of the transaction whose Begin has been written.
    open: Option<u64>,
    /// How each table was described last.
    described: HashMap<u32, Vec<Message>>,
    /// Whether a change has been written since this was last reset.
    pub(super) has_sent: bool,
}

impl Sender {
    pub(super) fn new(eval: EvalContext, out: mpsc::Sender<SqlResult<Chunk>>) -> Self {
        Self { eval, out, chunk: Chunk::default(), bytes: 0, open: None, described: HashMap::new(), has_sent: false }
    }

    fn put(&mut self, lsn: u64, message: &Message) {
        let data = Sent::Data { lsn, message: message.encode() }.encode();
        (self.bytes, self.has_sent) = (self.bytes + data.len(), true);
        self.chunk.messages.push(data);
    }

    fn begin(&mut self, Transaction { begin, commit, xid }: Transaction) {
        if self.open != Some(commit) {
            assert!(self.open.is_none_or(|open| open < commit), "transactions are sent in commit order");
            self.commit();
            self.open = Some(commit);
            self.put(begin, &Message::Begin { lsn: commit, xid });
        }
    }

    /// Describes a table, unless that has been done.
    fn describe(&mut self, table: &PublishedTable, identifies_row: bool) {
        let known = self.described.get(&table.relation());
        let as_full = table.description_as_full.as_ref().filter(|as_full| identifies_row || known == Some(as_full));
        let description = as_full.unwrap_or(&table.description);
        if known != Some(description) {
            description.iter().for_each(|message| self.put(0, message));
            self.described.insert(table.relation(), description.clone());
        }
    }

    /// Ends the open transaction, if there is one.
    pub(super) fn commit(&mut self) {
        if let Some(lsn) = self.open.take() {
            self.chunk.reached = lsn + 1;
            self.put(lsn + 1, &Message::Commit { lsn, end: lsn + 1 });
        }
    }

    pub(super) fn row(
        &mut self,
        (of, lsn): (Transaction, u64),
        table: &PublishedTable,
        change: RowChange,
    ) -> SqlResult<()> {
        if let Some(message) = table.message(change, &self.eval)? {
            self.begin(of);
            self.describe(table, !matches!(message, Message::Insert { .. }));
            self.put(lsn, &message);
        }
        Ok(())
    }

    pub(super) fn truncate(
        &mut self,
        (of, lsn): (Transaction, u64),
        tables: &[Arc<PublishedTable>],
        (cascades, restarts_identity): (bool, bool),
    ) {
        if !tables.is_empty() {
            self.begin(of);
            tables.iter().for_each(|table| self.describe(table, false));
            let relations = tables.iter().map(|table| table.relation()).collect();
            self.put(lsn, &Message::Truncate { relations, cascades, restarts_identity });
        }
    }

    /// A message that is not transactional has a journal to itself, and stands at the end of that.
    pub(super) fn message(&mut self, (of, mut lsn): (Transaction, u64), message: LogicalMessage) {
        if message.is_transactional {
            self.begin(of);
        } else {
            lsn = of.commit + 1;
            self.chunk.reached = lsn;
        }
        self.put(lsn, &Message::Logical(message));
    }

    /// Hands on what has been written, once that is much.
    pub(super) async fn relieve(&mut self) -> SqlResult<()> {
        if self.bytes >= CHUNK_BYTES { self.hand_on().await } else { Ok(()) }
    }

    /// Everything up to a timestamp has been given. With `keepalive` the client is told so even if there was nothing.
    pub(super) async fn reach(&mut self, until: Timestamp, keepalive: bool) -> SqlResult<()> {
        self.commit();
        if keepalive {
            self.chunk.reached = until.next().0;
            self.chunk.messages.push(Sent::Keepalive { lsn: until.next().0, wants_reply: false }.encode());
        }
        if self.chunk.messages.is_empty() { Ok(()) } else { self.hand_on().await }
    }

    async fn hand_on(&mut self) -> SqlResult<()> {
        self.bytes = 0;
        self.out
            .send(Ok(std::mem::take(&mut self.chunk)))
            .await
            .map_err(|_| SqlError::internal("the change feed has ended"))
    }
}
