//! The change feed of one slot: a task reads the shards' history, and the session passes its messages on.

mod changes;
mod published;
mod reader;
mod sender;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use catalog::Catalog;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::{sync::mpsc, time::Instant};
use tokio_util::task::AbortOnDropHandle;
use types::{FormatSettings, Oid};

use self::{reader::Reader, sender::Chunk};
use crate::{
    slots::ActiveSlot,
    stream::{Sent, Status},
};

/// Chunks that wait for the client.
const CHUNKS_MAX: usize = 4;
/// How often the slot's position is stored, and how often the history behind it is let go of.
const STORE_INTERVAL: Duration = Duration::from_secs(1);
const RELEASE_INTERVAL: Duration = Duration::from_secs(10);

type OnCatalog = dyn Fn(&Arc<Catalog>) + Send + Sync;

pub struct FeedRequest {
    pub database: Oid,
    pub publications: Vec<String>,
    /// The client has every commit below it.
    pub from: u64,
    pub format: FormatSettings,
    /// Told which catalog `format` is to take the labels of enums and the names of objects from.
    pub on_catalog: Box<OnCatalog>,
}

pub struct Feed {
    slot: ActiveSlot,
    chunks: mpsc::Receiver<SqlResult<Chunk>>,
    reader: AbortOnDropHandle<()>,
    /// Every commit below it has been handed out.
    sent: u64,
    /// What the client has confirmed.
    flushed: u64,
    stored_at: Instant,
    released_at: Instant,
}

impl Feed {
    #[boxed::future]
    pub async fn start(client: &kv::Client, slot: ActiveSlot, request: FeedRequest) -> SqlResult<Self> {
        let sent = request.from.max(slot.confirmed());
        if sent > client.timestamp().await?.next().0 {
            slot.release().await?;
            let message = format!("requested starting point {} is ahead of this server", crate::show_lsn(sent));
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        let (out, chunks) = mpsc::channel(CHUNKS_MAX);
        let client = client.clone();
        let reader = AbortOnDropHandle::new(tokio::spawn(async move {
            let read = async { Reader::new(client, request, Timestamp(sent).prev(), out.clone()).await?.run().await };
            // Nobody is left to be told if the feed has ended.
            let _ended = out.send(Err(read.await.unwrap_err())).await;
        }));
        Ok(Self {
            flushed: slot.confirmed(),
            slot,
            chunks,
            reader,
            sent,
            stored_at: Instant::now(),
            released_at: Instant::now(),
        })
    }

    /// The next contents of CopyData messages. Nothing is lost if the future is dropped.
    pub async fn next(&mut self) -> SqlResult<Vec<Bytes>> {
        let chunk = self.chunks.recv().await.ok_or_else(|| SqlError::internal("the change feed has ended"))??;
        self.sent = self.sent.max(chunk.reached);
        Ok(chunk.messages)
    }

    pub fn keepalive(&self, wants_reply: bool) -> Bytes {
        Sent::Keepalive { lsn: self.sent, wants_reply }.encode()
    }

    /// Takes a CopyData message of the client. Answers whether it asks for a keepalive.
    pub fn hear(&mut self, data: &[u8]) -> SqlResult<bool> {
        let Some(Status { flushed, wants_reply }) = Status::decode(data)? else { return Ok(false) };
        self.flushed = self.flushed.max(flushed.min(self.sent));
        Ok(wants_reply)
    }

    /// Stores what the client has confirmed, if that is due.
    #[boxed::future]
    pub async fn keep_slot(&mut self) -> SqlResult<()> {
        if self.stored_at.elapsed() < STORE_INTERVAL {
            return Ok(());
        }
        self.stored_at = Instant::now();
        let mut kept = self.slot.confirm(self.flushed).await;
        if kept.is_ok() && self.released_at.elapsed() >= RELEASE_INTERVAL {
            self.released_at = Instant::now();
            kept = self.slot.release_history().await;
        }
        kept.or_else(|error| if error.state().is_transient() { Ok(()) } else { Err(error) })
    }

    #[boxed::future]
    pub async fn finish(mut self) -> SqlResult<()> {
        self.reader.abort();
        // It must not set the session's catalog any more.
        let _aborted = self.reader.await;
        self.slot.confirm(self.flushed).await?;
        self.slot.release().await
    }
}
