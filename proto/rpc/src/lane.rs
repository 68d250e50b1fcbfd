//! The connections from one node to another.
//!
//! The main one carries what must be prompt, and its pings tell within a second whether the peer lives. Large log entries,
//! requests and answers take a TCP connection of their own: flow-control windows and socket buffers are per connection, so only
//! that keeps heartbeats from queueing behind them. In a large cluster, timestamps have a third one, which a thread of its own serves at
//! both ends: every snapshot waits for them, so they must not wait behind one node's statements. These *side* connections are made when
//! first needed and end with the main one.

use std::{io, sync::LazyLock, time::Duration};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    runtime::{Builder, Handle, Runtime},
};

use crate::{
    Timing,
    limits::{BULK_PING_TIMEOUT, BULK_WINDOW_BYTES, STREAM_WINDOW_BYTES},
};

/// First byte of a bulk connection. Neither HTTP/2 nor TLS begins with it. The listener needs it before either, whose settings
/// cannot be changed later.
const BULK_PREFACE: u8 = b'B';
/// The same for timestamps.
const TIMESTAMPS_PREFACE: u8 = b'T';

/// Started with the first connection for timestamps. If that fails, they share the threads of the others.
static TIMESTAMPS_THREAD: LazyLock<Option<Runtime>> = LazyLock::new(|| {
    let started = Builder::new_multi_thread().worker_threads(1).thread_name("sharddb-oracle").enable_all().build();
    started.inspect_err(|error| tracing::warn!(%error, "could not start the thread for timestamps")).ok()
});

/// Which connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lane {
    Main,
    Bulk,
    Timestamps,
}

impl Lane {
    /// Tells the listener which connection this is.
    pub(crate) async fn announce(self, tcp: &mut TcpStream) -> io::Result<()> {
        match self {
            Self::Main => Ok(()),
            Self::Bulk => tcp.write_u8(BULK_PREFACE).await,
            Self::Timestamps => tcp.write_u8(TIMESTAMPS_PREFACE).await,
        }
    }

    /// Which connection a caller has opened.
    pub(crate) async fn detect(tcp: &mut TcpStream) -> io::Result<Self> {
        let mut first = [0];
        tcp.peek(&mut first).await?;
        let lane = match first {
            [BULK_PREFACE] => Self::Bulk,
            [TIMESTAMPS_PREFACE] => Self::Timestamps,
            _ => return Ok(Self::Main),
        };
        tcp.read_u8().await.map(|_| lane)
    }

    /// Where its connections are served, if not with all others.
    pub(crate) fn runtime(self) -> Option<Handle> {
        (self == Self::Timestamps).then(|| Some(TIMESTAMPS_THREAD.as_ref()?.handle().clone()))?
    }

    /// The flow-control window of each stream.
    pub(crate) fn window(self) -> u32 {
        match self {
            Self::Main | Self::Timestamps => STREAM_WINDOW_BYTES,
            Self::Bulk => BULK_WINDOW_BYTES,
        }
    }

    /// How long the answer to a ping may take.
    pub(crate) fn ping_timeout(self, timing: &Timing) -> Duration {
        match self {
            Self::Main => timing.ping_timeout,
            Self::Bulk | Self::Timestamps => timing.ping_timeout.max(BULK_PING_TIMEOUT),
        }
    }
}
