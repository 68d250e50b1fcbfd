//! Waiting: for the client's next message, for a statement, for the client to take output.

use std::{
    future::{Future, poll_fn},
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use sql_error::{SqlError, SqlState};

use super::{Connection, End, drain, notifications};
use crate::{
    control::{Control, Order},
    encoding::encode_or_mark,
    socket::{AHEAD_BYTES, OUTPUT_BYTES, Socket},
    wire,
};

/// How often a statement is cancelled again whose client is gone, should it have started another piece of work.
const CANCEL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) fn admin_shutdown() -> SqlError {
    SqlError::new(SqlState::AdminShutdown, "terminating connection due to administrator command")
}

fn terminated() -> End {
    End::Fatal(admin_shutdown())
}

impl Connection {
    /// Sends what is due and reads once, while nothing runs. May return without input once the connection is to drain.
    pub(super) async fn wait_for_input(&mut self, needs: usize) -> Result<(), End> {
        self.session.begin_idle();
        if self.must_drain() {
            return Box::pin(self.wait_in_drain(needs)).await;
        }
        // Waiting for the rest of a message is not idleness.
        let limit = if self.socket.input.is_empty() { self.session.idle_limit() } else { None };
        let input = self.wait(needs, true, self.is_between_transactions());
        let Some((limit, error)) = limit else { return input.await };
        match tokio::time::timeout(limit, input).await {
            Ok(input) => input,
            Err(_) => Err(End::Fatal(error)),
        }
    }

    /// The last wait of a connection between transactions. The client gets all its answers first, however slowly it reads.
    async fn wait_in_drain(&mut self, needs: usize) -> Result<(), End> {
        self.flush().await?;
        let input = tokio::time::timeout_at(self.drain.idle_deadline(), self.wait(needs, true, false)).await;
        input.unwrap_or_else(|_| Err(End::Fatal(drain::error())))
    }

    /// Sends what is due and reads once, while a statement runs that needs more from the client.
    pub(super) async fn wait_for_data(&mut self, needs: usize) -> Result<(), End> {
        self.wait(needs, false, false).await
    }

    /// The same during a replication stream, which has no end that a shutdown could wait for. With `until_sent` it also returns once
    /// all output is sent.
    pub(super) async fn wait_in_stream(&mut self, needs: usize, until_sent: bool) -> Result<(), End> {
        poll_fn(|cx| {
            if self.control.poll_order(cx) != Order::GoOn {
                return Poll::Ready(Err(terminated()));
            }
            if self.socket.poll_flush(cx)?.is_ready() && until_sent {
                return Poll::Ready(Ok(()));
            }
            self.socket.poll_fill(cx, needs).map_err(End::from)
        })
        .await
    }

    /// Meanwhile an idle client is told what it listens to.
    async fn wait(&mut self, needs: usize, idle: bool, until_drain: bool) -> Result<(), End> {
        let Self { socket, control, session, .. } = self;
        poll_fn(|cx| {
            match control.poll_order(cx) {
                Order::Terminate => return Poll::Ready(Err(terminated())),
                Order::Drain if until_drain => return Poll::Ready(Ok(())),
                Order::GoOn | Order::Drain => {}
            }
            // Who does not read what there is gets no more.
            if idle && socket.output.len() < OUTPUT_BYTES && session.poll_notified(cx).is_ready() {
                notifications(session, &mut socket.output)?;
                socket.mark_due();
                // More may wait than is taken at once.
                cx.waker().wake_by_ref();
            }
            let was_full = socket.output.len() >= OUTPUT_BYTES;
            let flushed = socket.poll_flush_due(cx)?;
            if was_full && socket.output.len() < OUTPUT_BYTES {
                cx.waker().wake_by_ref();
            }
            if flushed.is_pending() && socket.input.len() >= needs.max(AHEAD_BYTES) {
                // The client sends but does not read.
                return Poll::Pending;
            }
            socket.poll_fill(cx, needs).map_err(End::from)
        })
        .await
    }

    /// Sends everything and waits for it.
    pub(super) async fn flush(&mut self) -> Result<(), End> {
        poll_fn(|cx| {
            if self.control.poll_order(cx) == Order::Terminate {
                return Poll::Ready(Err(terminated()));
            }
            self.socket.poll_flush(cx).map_err(End::from)
        })
        .await
    }
}

/// Runs a piece of work of the session. Meanwhile it sends notices and what the client waits for, reads ahead, and looks out for
/// the client's end and for orders: then the work is cancelled, and its outcome is not returned. The work comes pinned:
/// such futures are large, and moving one costs more than a point select may.
pub(super) async fn watch<T>(
    socket: &mut Socket,
    control: &Control,
    mut work: Pin<&mut impl Future<Output = T>>,
) -> Result<T, End> {
    control.mark_busy();
    let end = poll_fn(|cx| {
        control.set_watching(false);
        if let Poll::Ready(done) = work.as_mut().poll(cx) {
            return Poll::Ready(Ok(done));
        }
        poll_end(socket, control, cx).map(Err)
    });
    let end = end.await;
    control.mark_idle();
    let end = match end {
        // Whoever ends itself gets no answer either.
        Ok(_) if control.order() == Order::Terminate => return Err(terminated()),
        Ok(done) => return Ok(done),
        Err(end) => end,
    };
    control.notices().into_iter().for_each(|notices| notices.set_stalled(false));
    // The work is not dropped halfway: it ends by itself, soon, and leaves the session in order.
    loop {
        control.cancel();
        if tokio::time::timeout(CANCEL_INTERVAL, work.as_mut()).await.is_ok() {
            return Err(end);
        }
    }
}

/// Sends what is due, and the notices of the running statement for as long as the client takes them.
fn send_notices(socket: &mut Socket, control: &Control, cx: &mut Context<'_>) -> io::Result<()> {
    loop {
        let is_sent = socket.poll_flush_due(cx)?.is_ready();
        let Some(stream) = control.notices() else { return Ok(()) };
        if !is_sent && socket.output.len() >= OUTPUT_BYTES {
            stream.set_stalled(true);
            return Ok(());
        }
        let Some((notices, encoding)) = stream.poll(cx) else { return Ok(()) };
        for notice in notices {
            let start = socket.output.len();
            wire::notice_response(&mut socket.output, notice.severity.name(), &notice.message);
            encode_or_mark(&mut socket.output, start, encoding);
        }
        socket.mark_due();
    }
}

/// Ready when the connection is to end although something runs.
fn poll_end(socket: &mut Socket, control: &Control, cx: &mut Context<'_>) -> Poll<End> {
    if control.poll_order(cx) == Order::Terminate {
        return Poll::Ready(terminated());
    }
    if let Err(error) = send_notices(socket, control, cx) {
        return Poll::Ready(error.into());
    }
    while socket.input.len() < AHEAD_BYTES {
        match socket.poll_fill(cx, 0) {
            Poll::Ready(Ok(())) => {}
            Poll::Ready(Err(error)) => return Poll::Ready(error.into()),
            Poll::Pending => {
                control.set_watching(true);
                return Poll::Pending;
            }
        }
    }
    // Too much is there already to read on until the end of the stream would show: the monitor sees it.
    Poll::Pending
}
