//! Replication commands, and the stream of changes that START_REPLICATION begins.

use std::time::Duration;

use pgwire::messages::copy::{CopyBothResponse, CopyData, CopyDone};
use replication::{Feed, command::Command};
use session::{CommandTag, Replicated};
use sql_error::{SqlError, SqlState};
use tokio::time::{Instant, sleep};

use super::{Connection, End, Stop, wait::watch};
use crate::{
    socket::OUTPUT_BYTES,
    wire::{self, Taken},
};

/// The longest wait without a look at the clock.
const TICK: Duration = Duration::from_secs(1);
/// Stands in for `wal_sender_timeout = 0`.
const NO_TIMEOUT: Duration = Duration::from_secs(1 << 30);

fn timed_out() -> End {
    End::Fatal(SqlError::new(SqlState::ConnectionFailure, "terminating walsender process due to replication timeout"))
}

impl Connection {
    pub(super) async fn replicate(&mut self, text: &str, command: Command) -> Result<(), Stop> {
        let replicated =
            watch(&mut self.socket, &self.control, Box::pin(self.session.replicate(text, command)).as_mut()).await??;
        let tags = match replicated {
            Replicated::Done(outcome) => self.answer(outcome).await?.into_iter().collect(),
            Replicated::Stream(mut feed) => {
                let streamed = self.stream(&mut feed).await;
                let ended = self.session.end_feed(feed).await;
                streamed.and(ended.map_err(Stop::from))?;
                wire::put(&mut self.socket.output, &CopyDone::new());
                // libpq's clients expect both.
                vec![CommandTag::Copy(0), CommandTag::Named("START_REPLICATION")]
            }
        };
        tags.into_iter().for_each(|tag| self.complete(tag));
        Ok(())
    }

    /// Sends changes until the client says CopyDone.
    async fn stream(&mut self, feed: &mut Feed) -> Result<(), Stop> {
        wire::put(&mut self.socket.output, &CopyBothResponse::new(0, 0, Vec::new()));
        let patience = self.session.feed_timeout().unwrap_or(NO_TIMEOUT);
        let (mut heard, mut has_asked) = (Instant::now(), false);
        loop {
            let needs = match wire::take_frame(&mut self.socket.input).map_err(End::from)? {
                Taken::Needs(bytes) => bytes,
                Taken::Whole(frame) => {
                    (heard, has_asked) = (Instant::now(), false);
                    match frame.tag {
                        b'd' if feed.hear(&frame.body)? && self.socket.output.len() < 2 * OUTPUT_BYTES => {
                            wire::put(&mut self.socket.output, &CopyData::new(feed.keepalive(false)))
                        }
                        b'd' => {}
                        b'c' => return Ok(()),
                        b'X' => return Err(End::Gone.into()),
                        tag => return Err(End::from(wire::FrameError::UnknownType(tag)).into()),
                    }
                    continue;
                }
            };
            feed.keep_slot().await?;
            if heard.elapsed() > patience / 2 && !std::mem::replace(&mut has_asked, true) {
                wire::put(&mut self.socket.output, &CopyData::new(feed.keepalive(true)));
            }
            // Waiting also sends. A client that reads nothing gets no more changes, but is still heard.
            let has_room = self.socket.output.len() < OUTPUT_BYTES;
            tokio::select! {
                biased;
                read = self.wait_in_stream(needs, !has_room) => read?,
                () = std::future::ready(()), if heard.elapsed() > patience => return Err(timed_out().into()),
                messages = feed.next(), if has_room => {
                    messages?.into_iter().for_each(|message| wire::put(&mut self.socket.output, &CopyData::new(message)));
                }
                () = sleep(TICK) => {}
            }
        }
    }
}
