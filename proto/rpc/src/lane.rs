//! The two connections from one node to another.
//!
//! The main one carries what must be prompt, and its pings tell within a second whether the peer lives. Large log entries,
//! requests and answers take a TCP connection of their own: flow-control windows and socket buffers are per connection, so only
//! that keeps heartbeats from queueing behind them. The bulk connection is made when first needed and ends with the main one.

use std::{io, time::Duration};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::{
    Timing,
    limits::{BULK_PING_TIMEOUT, BULK_WINDOW_BYTES, STREAM_WINDOW_BYTES},
};

/// First byte of a bulk connection. Neither HTTP/2 nor TLS begins with it. The listener needs it before either, whose settings
/// cannot be changed later.
const BULK_PREFACE: u8 = b'B';

/// Which connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    Main,
    Bulk,
}

impl Lane {
    /// Tells the listener which connection this is.
    pub(crate) async fn announce(self, tcp: &mut TcpStream) -> io::Result<()> {
        if self == Self::Bulk { tcp.write_u8(BULK_PREFACE).await } else { Ok(()) }
    }

    /// Which connection a caller has opened.
    pub(crate) async fn detect(tcp: &mut TcpStream) -> io::Result<Self> {
        let mut first = [0];
        tcp.peek(&mut first).await?;
        if first == [BULK_PREFACE] { tcp.read_u8().await.map(|_| Self::Bulk) } else { Ok(Self::Main) }
    }

    /// The flow-control window of each stream.
    pub(crate) fn window(self) -> u32 {
        match self {
            Self::Main => STREAM_WINDOW_BYTES,
            Self::Bulk => BULK_WINDOW_BYTES,
        }
    }

    /// How long the answer to a ping may take.
    pub(crate) fn ping_timeout(self, timing: &Timing) -> Duration {
        match self {
            Self::Main => timing.ping_timeout,
            Self::Bulk => timing.ping_timeout.max(BULK_PING_TIMEOUT),
        }
    }
}
