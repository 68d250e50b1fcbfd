//! Tells an HTTP/2 client to begin no more calls on a connection.
//!
//! hyper's graceful shutdown is not used. It names the last stream as soon as a ping is answered, and gRPC's clients let that answer
//! overtake a call that they have already begun. h2 takes the WINDOW_UPDATE of such a call for a protocol error, which ends all
//! running calls. So this GOAWAY names no last stream (RFC 9113, section 6.8), and the client closes the connection after its calls.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Length 8, type GOAWAY, no flags, stream 0; then the highest stream there can be, and NO_ERROR.
const FRAME: [u8; 17] = [0, 0, 8, 7, 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0];

#[derive(Clone, Default)]
pub(crate) struct GoAway(Arc<AtomicBool>);

impl GoAway {
    /// The frame leaves when the connection is next polled.
    pub(crate) fn request(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn attach<S>(&self, stream: S) -> Stream<S> {
        Stream { stream, go_away: self.clone(), written: 0 }
    }
}

/// Adds the frame at a flush, since h2 flushes only after whole frames.
pub(crate) struct Stream<S> {
    stream: S,
    go_away: GoAway,
    /// Bytes of the frame.
    written: usize,
}

impl<S: AsyncWrite + Unpin> Stream<S> {
    fn poll_write_frame(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.written < FRAME.len() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &FRAME[self.written..]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.written += count,
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Nothing may come between the frame's bytes.
    fn poll_finish_frame(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.written == 0 { Poll::Ready(Ok(())) } else { self.poll_write_frame(context) }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Stream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_finish_frame(context))?;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_finish_frame(context))?;
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.go_away.0.load(Ordering::Relaxed) {
            ready!(self.poll_write_frame(context))?;
        }
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
