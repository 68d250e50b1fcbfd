//! The change feed of one slot: a task reads the shards' journals, and the session passes its messages on.

mod batch;
mod catalogs;
mod changes;
mod entries;
mod journals;
mod net_effects;
mod plugins;
mod positions;
mod published;
mod sender;

use std::{convert::Infallible, sync::Arc, time::Duration};

use bytes::Bytes;
use catalog::Catalog;
use functions::EvalContext;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::{sync::mpsc, time::Instant};
use tokio_util::task::AbortOnDropHandle;
use types::Oid;

pub(crate) use self::positions::{before_millisecond, of_reserved};
use self::sender::{Chunk, Sender};
pub use self::{
    batch::{Limits, read_changes},
    plugins::Format,
    sender::Output,
};
use crate::{
    slots::ActiveSlot,
    stream::{Sent, Status},
};

/// Chunks that wait for the client.
const CHUNKS_MAX: usize = 4;
/// How often the slot's position is stored, and how often the history behind it is let go of.
const STORE_INTERVAL: Duration = Duration::from_secs(1);
const RELEASE_INTERVAL: Duration = Duration::from_secs(10);

/// The shortest pause between two looks at the shards, and that of a feed which has had nothing to send for a while. After a slow
/// look the pause is as long, to leave them time.
const POLL_INTERVAL: Duration = Duration::from_millis(8);
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(50);
const IDLE_AFTER: Duration = Duration::from_secs(1);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// How often the client is told how far the feed has come.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(500);

type OnCatalog = dyn Fn(&Arc<Catalog>) + Send + Sync;

pub struct FeedRequest {
    pub database: Oid,
    /// See [`Format::publications`].
    pub publications: Option<Vec<String>>,
    /// For row filters, and for how values are written.
    pub eval: EvalContext,
    /// Told which catalog `eval` is to take the labels of enums and the names of objects from.
    pub on_catalog: Box<OnCatalog>,
}

impl FeedRequest {
    fn warn(&self, warnings: Vec<String>) {
        let Some(host) = &self.eval.host else { return };
        warnings.into_iter().for_each(|message| host.warn(SqlError::new(SqlState::Warning, message)));
    }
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
    /// The client has every commit below `from`.
    #[boxed::future]
    pub async fn start(
        client: &kv::Client,
        slot: ActiveSlot,
        (request, format): (FeedRequest, Format),
        from: u64,
    ) -> SqlResult<Self> {
        let sent = from.max(slot.confirmed());
        if sent > client.timestamp().await?.next().0 {
            slot.release().await?;
            let message = format!("requested starting point {} is ahead of this server", crate::show_lsn(sent));
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        let (out, chunks) = mpsc::channel(CHUNKS_MAX);
        let (client, journal_from) = (client.clone(), slot.journal_from());
        let reader = AbortOnDropHandle::new(tokio::spawn(async move {
            let sender = Sender::new(format, request.eval.clone(), out.clone());
            let read = read(&client, &request, sender, (sent, journal_from));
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
        chunk.warnings.iter().for_each(|warning| tracing::warn!(?warning, "a change feed leaves out changes"));
        // A consumer that resumes at a description's position would miss the change that follows it.
        let data = |output: Output| Sent::Data {
            lsn: if output.is_description { 0 } else { output.lsn },
            message: output.data,
        };
        let keepalive = chunk.has_keepalive.then_some(Sent::Keepalive { lsn: chunk.reached, wants_reply: false });
        Ok(chunk.outputs.into_iter().map(data).chain(keepalive).map(|sent| sent.encode()).collect())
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

/// Sends everything from an LSN on: net effects up to where the slot's journals begin, and then those.
async fn read(
    client: &kv::Client,
    request: &FeedRequest,
    mut sender: Sender,
    (from, journal_from): (u64, Option<u64>),
) -> SqlResult<Infallible> {
    let journal_from = journal_from.unwrap_or(u64::MAX);
    if from < journal_from {
        let reader = net_effects::Reader::new(client, request, &mut sender, Timestamp(from).prev()).await?;
        Box::pin(reader.run(Timestamp(journal_from).prev())).await?;
    }
    journals::Reader::new(client, request, &mut sender, from.max(journal_from)).await?.run().await
}

/// When a reader looks at the shards, and when it tells the client how far it has come.
struct Pace {
    round_began: Instant,
    sent_at: Instant,
    told_at: Option<Instant>,
}

impl Pace {
    fn new() -> Self {
        Self { round_began: Instant::now(), sent_at: Instant::now(), told_at: None }
    }

    /// Everything up to a timestamp has been given to the sender.
    async fn end_round(&mut self, sender: &mut Sender, reached: Timestamp, has_caught_up: bool) -> SqlResult<()> {
        let keepalive = self.told_at.is_none_or(|told| told.elapsed() >= KEEPALIVE_INTERVAL);
        self.told_at = if keepalive { Some(Instant::now()) } else { self.told_at };
        sender.reach(reached, keepalive).await?;
        if std::mem::take(&mut sender.has_sent) {
            self.sent_at = Instant::now();
        }
        if has_caught_up {
            let shortest = if self.sent_at.elapsed() < IDLE_AFTER { POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
            tokio::time::sleep(self.round_began.elapsed().clamp(shortest, POLL_INTERVAL_MAX)).await;
        }
        self.round_began = Instant::now();
        Ok(())
    }
}
