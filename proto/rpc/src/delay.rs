//! Artificial distance between nodes of one machine, for demonstrations and tests.

use std::{io, net::IpAddr, time::Duration};

use bytes::{Bytes, BytesMut};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split},
    sync::mpsc,
    time::{Instant, sleep_until},
};

use crate::socket::Socket;

const CHUNK_BYTES: usize = 16 << 10;
/// Chunks that are under way in one direction.
const CHUNKS_MAX: usize = 1024;

/// Delays the connections that a node makes to any IP address but its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkDelay {
    pub own: IpAddr,
    pub round_trip: Duration,
}

impl LinkDelay {
    /// The relay ends when either side closes.
    pub(crate) fn relay(self, socket: Socket) -> DuplexStream {
        let (ours, relayed) = duplex(CHUNK_BYTES);
        let ((from_us, to_us), (from_peer, to_peer), delay) = (split(relayed), split(socket), self.round_trip / 2);
        tokio::spawn(async move {
            tokio::select! {
                ended = forward(from_us, to_peer, delay) => ended,
                ended = forward(from_peer, to_us, delay) => ended,
            }
        });
        ours
    }
}

async fn forward(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, delay: Duration) -> io::Result<()> {
    let (sender, mut under_way) = mpsc::channel::<(Instant, Bytes)>(CHUNKS_MAX);
    let read = async move {
        loop {
            let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
            if from.read_buf(&mut chunk).await? == 0
                || sender.send((Instant::now() + delay, chunk.freeze())).await.is_err()
            {
                return io::Result::Ok(());
            }
        }
    };
    let write = async move {
        while let Some((due, chunk)) = under_way.recv().await {
            sleep_until(due).await;
            to.write_all(&chunk).await?;
            to.flush().await?;
        }
        Ok(())
    };
    tokio::try_join!(read, write).map(drop)
}
