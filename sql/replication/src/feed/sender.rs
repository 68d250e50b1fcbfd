//! Turning changes into transactions of pgoutput's messages. A transaction without any is not sent.

use std::collections::HashMap;

use bytes::Bytes;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult};
use tokio::sync::mpsc;
use types::{FormatSettings, Oid};

use super::{changes::Change, published::PublishedTable};
use crate::{
    pgoutput::{Message, OldRow},
    stream::Sent,
};

/// Bytes from which a chunk is handed on.
const CHUNK_BYTES: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Chunk {
    pub(super) messages: Vec<Bytes>,
    /// With it, every commit below this has been sent; 0 if it says nothing new.
    pub(super) reached: u64,
}

pub(super) struct Sender {
    client: kv::Client,
    format: FormatSettings,
    out: mpsc::Sender<SqlResult<Chunk>>,
    chunk: Chunk,
    bytes: usize,
    /// The transaction whose Begin has been written.
    open: Option<Timestamp>,
    /// How each table was described last.
    described: HashMap<Oid, Vec<Message>>,
}

impl Sender {
    pub(super) fn new(client: kv::Client, format: FormatSettings, out: mpsc::Sender<SqlResult<Chunk>>) -> Self {
        Self { client, format, out, chunk: Chunk::default(), bytes: 0, open: None, described: HashMap::new() }
    }

    fn put(&mut self, lsn: u64, message: &Message) {
        let data = Sent::Data { lsn, message: message.encode() }.encode();
        self.bytes += data.len();
        self.chunk.messages.push(data);
    }

    /// Begins the transaction and describes the table, unless that has been done.
    fn prepare(&mut self, at: Timestamp, table: &PublishedTable) {
        if self.open != Some(at) {
            self.commit();
            self.open = Some(at);
            self.put(at.0, &Message::Begin(at.0));
        }
        if self.described.get(&table.table.oid) != Some(&table.description) {
            table.description.iter().for_each(|message| self.put(0, message));
            self.described.insert(table.table.oid, table.description.clone());
        }
    }

    fn commit(&mut self) {
        if let Some(at) = self.open.take() {
            self.chunk.reached = at.next().0;
            self.put(at.next().0, &Message::Commit { lsn: at.0, end: at.next().0 });
        }
    }

    pub(super) async fn change(&mut self, table: &PublishedTable, change: &Change) -> SqlResult<()> {
        let (relation, actions, is_whole) = (table.table.oid.0, table.actions, table.sends_whole_rows());
        let (before, after) = ((&self.client, change.at.prev()), (&self.client, change.at));
        let old_row = |old| table.values(before, (&change.key, old), !is_whole, &self.format);
        let new_row = |new| table.values(after, (&change.key, new), false, &self.format);
        let message = match (&change.old, &change.new) {
            (None, Some(new)) if actions.insert => Message::Insert { relation, new: new_row(new).await? },
            (Some(old), Some(new)) if actions.update => {
                let old = if table.identity_may_change() {
                    Some(OldRow { is_whole, values: old_row(old).await? })
                } else {
                    None
                };
                Message::Update { relation, old, new: new_row(new).await? }
            }
            (Some(old), None) if actions.delete => {
                Message::Delete { relation, old: OldRow { is_whole, values: old_row(old).await? } }
            }
            _ => return Ok(()),
        };
        self.prepare(change.at, table);
        self.put(change.at.0, &message);
        if self.bytes >= CHUNK_BYTES { self.hand_on().await } else { Ok(()) }
    }

    pub(super) fn truncate(&mut self, at: Timestamp, tables: &[&PublishedTable]) {
        if !tables.is_empty() {
            tables.iter().for_each(|table| self.prepare(at, table));
            let relations = tables.iter().map(|table| table.table.oid.0).collect();
            self.put(at.0, &Message::Truncate { relations, restarts_identity: false });
        }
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
