//! A connection's socket with its two buffers.
//!
//! # Invariants
//! * Output leaves only through [`Socket::poll_flush`]; whoever writes messages marks them as due when the client waits
//!   for them (Sync, Flush, end of a simple query), and they are sent before the connection waits for anything.
//! * The input buffer grows with what has arrived, never with what a length field announces.

use std::{
    future::poll_fn,
    io,
    os::fd::{AsFd, OwnedFd},
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf, BytesMut};
use tokio::{
    io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf},
    net::{TcpStream, UnixStream},
};
use tokio_rustls::server::TlsStream;
use tokio_util::io::poll_read_buf;

use crate::{auth::ChannelBinding, metrics::Metrics, tls::Replay};

/// Bytes of each buffer at rest. Point statements and their answers fit; thousands of idle connections stay small.
const BUFFER_BYTES: usize = 8 << 10;
/// Least room offered to a read, and the most that a long message makes the buffer grow at once.
const READ_BYTES: std::ops::RangeInclusive<usize> = 2 << 10..=256 << 10;
/// A buffer that has grown above this is given back once it is empty.
const KEEP_BYTES: usize = 256 << 10;
/// Output above this is sent before more is made: the bound on what streaming an answer holds in memory.
pub(crate) const OUTPUT_BYTES: usize = 64 << 10;
/// Input read ahead while a statement runs. Further bytes stay in the kernel.
pub(crate) const AHEAD_BYTES: usize = 64 << 10;

/// A connection: TCP with or without TLS, on the Unix-domain socket, or within the process.
pub(crate) enum Stream {
    Plain(TcpStream),
    /// With the hash of the certificate that this client was shown, to which it binds its password's proof.
    Tls(Box<TlsStream<Replay>>, Option<ChannelBinding>),
    Local(UnixStream),
    Memory(DuplexStream),
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Self::Tls(stream, _) => Pin::new(stream.as_mut()).poll_read(cx, buf),
            Self::Local(stream) => Pin::new(stream).poll_read(cx, buf),
            Self::Memory(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

/// A stream with an input and an output buffer.
pub(crate) struct Socket {
    stream: Stream,
    /// What has arrived and was not taken yet.
    pub(crate) input: BytesMut,
    /// What was not sent yet.
    pub(crate) output: BytesMut,
    /// The client waits for the output.
    due: bool,
    /// Where the output begins that is not to be sent yet.
    withheld: Option<usize>,
    metrics: &'static Metrics,
}

impl Socket {
    pub(crate) fn new(stream: Stream, metrics: &'static Metrics) -> Self {
        let (input, output) = (BytesMut::with_capacity(BUFFER_BYTES), BytesMut::with_capacity(BUFFER_BYTES));
        Self { stream, input, output, due: false, withheld: None, metrics }
    }

    /// Gives the stream up, for the TLS handshake.
    pub(crate) fn into_stream(self) -> Stream {
        self.stream
    }

    /// Whether this is TLS.
    pub(crate) fn is_tls(&self) -> bool {
        matches!(self.stream, Stream::Tls(..))
    }

    /// The certificate that the client has shown, which the handshake has verified.
    pub(crate) fn client_certificate(&self) -> Option<&[u8]> {
        let Stream::Tls(stream, _) = &self.stream else { return None };
        Some(stream.get_ref().1.peer_certificates()?.first()?)
    }

    /// What a client over TLS binds its password's proof to.
    pub(crate) fn channel_binding(&self) -> Option<ChannelBinding> {
        let Stream::Tls(_, binding) = &self.stream else { return None };
        binding.clone()
    }

    /// Whether TLS could begin: this is TCP, and not encrypted yet.
    pub(crate) fn is_plain_tcp(&self) -> bool {
        matches!(self.stream, Stream::Plain(_))
    }

    /// Where the client has found the server; `None` without TCP.
    pub(crate) fn local_address(&self) -> Option<std::net::SocketAddr> {
        match &self.stream {
            Stream::Plain(stream) => stream.local_addr().ok(),
            Stream::Tls(stream, _) => stream.get_ref().0.tcp().local_addr().ok(),
            Stream::Local(_) | Stream::Memory(_) => None,
        }
    }

    /// The client waits for what is in the output buffer.
    #[inline]
    pub(crate) fn mark_due(&mut self) {
        self.due = true;
    }

    /// Keeps back what is written from now on. Answers how much is kept back already.
    pub(crate) fn withhold(&mut self) -> usize {
        self.output.len() - *self.withheld.get_or_insert(self.output.len())
    }

    /// Lets at most so many bytes of it go, and drops the rest.
    pub(crate) fn release(&mut self, bytes: usize) {
        if let Some(start) = self.withheld.take() {
            self.output.truncate(start.saturating_add(bytes));
        }
    }

    /// Makes room for a message of so many bytes in all; for a long one, as it comes in.
    fn make_room(&mut self, needs: usize) {
        if self.input.is_empty() && self.input.capacity() > KEEP_BYTES && needs < KEEP_BYTES {
            self.input = BytesMut::with_capacity(BUFFER_BYTES);
        }
        let missing = needs.saturating_sub(self.input.len());
        self.input.reserve(missing.clamp(*READ_BYTES.start(), *READ_BYTES.end()));
    }

    /// Reads once. At the end of the stream the answer is `UnexpectedEof`.
    #[inline]
    pub(crate) fn poll_fill(&mut self, cx: &mut Context<'_>, needs: usize) -> Poll<io::Result<()>> {
        self.make_room(needs);
        match ready!(poll_read_buf(Pin::new(&mut self.stream), cx, &mut self.input))? {
            0 => Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into())),
            count => {
                self.metrics.bytes_received.add(count as u64);
                Poll::Ready(Ok(()))
            }
        }
    }

    /// Sends what is due, without waiting for more than the socket takes now.
    #[inline]
    pub(crate) fn poll_flush_due(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.due { self.poll_flush(cx) } else { Poll::Ready(Ok(())) }
    }

    /// Sends everything that is not withheld.
    pub(crate) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let output @ [_, ..] = &self.output[..self.withheld.unwrap_or(self.output.len())] {
            let sent = match &mut self.stream {
                Stream::Plain(stream) => Pin::new(stream).poll_write(cx, output),
                Stream::Tls(stream, _) => Pin::new(stream.as_mut()).poll_write(cx, output),
                Stream::Local(stream) => Pin::new(stream).poll_write(cx, output),
                Stream::Memory(stream) => Pin::new(stream).poll_write(cx, output),
            };
            let sent = ready!(sent)?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.metrics.bytes_sent.add(sent as u64);
            self.output.advance(sent);
            self.withheld = self.withheld.map(|start| start - sent);
        }
        if let Stream::Tls(stream, _) = &mut self.stream {
            ready!(Pin::new(stream.as_mut()).poll_flush(cx))?;
        }
        self.due &= !self.output.is_empty();
        if self.output.is_empty() && self.output.capacity() > KEEP_BYTES {
            self.output = BytesMut::with_capacity(BUFFER_BYTES);
        }
        Poll::Ready(Ok(()))
    }

    /// Sends everything and waits for it.
    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        poll_fn(|cx| self.poll_flush(cx)).await
    }

    /// Sends everything, then reads once.
    pub(crate) async fn fill(&mut self, needs: usize) -> io::Result<()> {
        self.flush().await?;
        poll_fn(|cx| self.poll_fill(cx, needs)).await
    }

    /// Another handle of the socket, to look at; `None` in memory, and when the process has no more of them.
    pub(crate) fn look(&self) -> Option<OwnedFd> {
        let socket = match &self.stream {
            Stream::Plain(stream) => stream.as_fd(),
            Stream::Tls(stream, _) => stream.get_ref().0.tcp().as_fd(),
            Stream::Local(stream) => stream.as_fd(),
            Stream::Memory(_) => return None,
        };
        socket.try_clone_to_owned().ok()
    }

    /// Ends the stream so that the client can still read what was sent. One that may have sent more than was read is
    /// listened to for a while: closing with unread input would reset the connection.
    pub(crate) async fn close(mut self, listen: bool) {
        let ended = poll_fn(|cx| match &mut self.stream {
            Stream::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Tls(stream, _) => Pin::new(stream.as_mut()).poll_shutdown(cx),
            Stream::Local(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Memory(stream) => Pin::new(stream).poll_shutdown(cx),
        });
        if ended.await.is_err() || !listen {
            return;
        }
        for _ in 0..LINGER_READS {
            self.input.clear();
            if poll_fn(|cx| self.poll_fill(cx, *READ_BYTES.end())).await.is_err() {
                return;
            }
        }
    }
}

/// Reads after the end that wait for the client to close; the caller bounds the time.
const LINGER_READS: usize = 64;
