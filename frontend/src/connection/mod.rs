//! A client's connection after startup: reads messages, drives the session, writes answers.
//!
//! The loop is not pgwire's: its handlers flush after every message, buffer whole results, and can neither cancel a
//! row stream nor deliver notifications.
//!
//! # Invariants
//! * Everything happens in the connection's own task; others reach it through its `Control`.
//! * While a statement runs the socket is watched: a client that is gone ends the statement and frees its locks.
//! * An error in the extended protocol makes the connection skip messages until Sync.
//! * Portals end with their transaction; a Sync outside a block ends the implicit transaction.
//!
//! # Life of a prepared point select
//! Bind, Execute and Sync arrive in one read. `extended::bind` decodes the parameters, `extended::execute` sees that a
//! Sync follows and runs the statement as a transaction of its own, `answer::rows` writes DataRow straight into the
//! output, and the wait for the next message sends everything with one write.

mod answer;
mod copy;
mod cursor;
mod drain;
mod extended;
mod function_call;
mod lookahead;
mod portal;
mod replication;
mod simple;
mod wait;
mod withheld;

use std::{collections::HashMap, io, pin::pin, sync::Arc};

use bytes::BytesMut;
use drain::Drain;
use pgwire::messages::{
    PgWireFrontendMessage,
    data::RowDescription,
    response::{self, ReadyForQuery},
};
use portal::Portals;
use session::{Prepared, Session, TransactionStatus};
use settings::TcpSettings;
use sql_error::{SqlError, SqlResult, SqlState};
use wait::watch;
use withheld::Checkpoint;

use crate::{
    control::{ConnectionSlot, Control, Order},
    encoding::{decode_request, encode_messages, encode_or_mark},
    metrics::metrics,
    socket::{OUTPUT_BYTES, Socket},
    wire::{self, DecodeError, Frame, FrameError, Request, Taken},
};

/// How long ReadyForQuery waits for notifications to be read from their queue. Those that take longer are sent later.
const REFILL_TIME_MAX: std::time::Duration = std::time::Duration::from_secs(10);
/// From this length on, a message is read only while there is memory for it.
const LONG_MESSAGE_BYTES: usize = 1 << 20;

/// Why a connection ends.
#[derive(Debug)]
pub(crate) enum End {
    /// The client is gone or said good bye.
    Gone,
    /// The client is told why.
    Fatal(SqlError),
}

/// Why a statement stops early.
#[derive(Debug)]
enum Stop {
    /// It failed; the connection goes on.
    Statement(SqlError),
    /// The connection ends.
    Connection(End),
}

impl Stop {
    fn sqlstate(&self) -> &str {
        match self {
            Self::Statement(error) | Self::Connection(End::Fatal(error)) => error.code(),
            Self::Connection(End::Gone) => SqlState::ConnectionFailure.code(),
        }
    }
}

impl From<SqlError> for Stop {
    fn from(error: SqlError) -> Self {
        Self::Statement(error)
    }
}

impl From<End> for Stop {
    fn from(end: End) -> Self {
        Self::Connection(end)
    }
}

impl From<io::Error> for End {
    fn from(error: io::Error) -> Self {
        tracing::debug!(%error, "the client is gone");
        Self::Gone
    }
}

impl From<FrameError> for End {
    fn from(error: FrameError) -> Self {
        Self::Fatal(error.into())
    }
}

/// Writes notifications that wait for the client.
fn notifications(session: &Session, out: &mut BytesMut) -> Result<(), End> {
    for notification in session.take_notifications().map_err(End::Fatal)? {
        let start = out.len();
        wire::notification_response(out, notification.pid, &notification.channel, &notification.payload);
        encode_or_mark(out, start, session.format().encoding);
    }
    Ok(())
}

/// A connection with a session.
pub(crate) struct Connection {
    socket: Socket,
    session: Session,
    control: Arc<Control>,
    /// Held until the connection ends.
    _slot: ConnectionSlot,
    /// The unnamed prepared statement; the session keeps the named ones.
    unnamed: Option<Arc<Prepared>>,
    portals: Portals,
    /// After an error in the extended protocol: skip until Sync.
    skipping: bool,
    /// Statements since the last Sync, or of one query string, commit together.
    implicit: bool,
    /// One for each statement whose answer is withheld.
    checkpoints: Vec<Checkpoint>,
    /// Statements that are still to run of those whose locks were prefetched.
    prefetched_runs: usize,
    /// Bytes of a message that are to be passed over.
    passing_over: usize,
    /// Parameters as the client was told last.
    told: HashMap<String, String>,
    /// What the socket was set to last; `None` if it is not TCP.
    tcp: Option<TcpSettings>,
    /// Where values are printed that have no faster way into the output.
    scratch: String,
    /// The last RowDescription, kept for its allocations.
    description: RowDescription,
    drain: Drain,
}

impl Connection {
    pub(crate) fn new(socket: Socket, session: Session, slot: ConnectionSlot) -> Self {
        let control = Arc::clone(&slot.control);
        let (portals, scratch) = Default::default();
        let told = session.reported_parameters().into_iter().collect();
        let tcp = socket.local_address().map(|_| session.tcp_settings());
        tcp.into_iter().for_each(|tcp| control.set_tcp(tcp));
        Self {
            socket,
            session,
            control,
            _slot: slot,
            unnamed: None,
            portals,
            skipping: false,
            implicit: false,
            checkpoints: Vec::new(),
            prefetched_runs: 0,
            passing_over: 0,
            told,
            tcp,
            scratch,
            description: RowDescription::default(),
            drain: Drain::new(),
        }
    }

    /// What is left when the connection has ended.
    pub(crate) fn into_parts(mut self) -> (Session, Socket) {
        self.socket.release(0);
        (self.session, self.socket)
    }

    /// Serves the client until the connection ends.
    pub(crate) async fn run(&mut self) -> End {
        let meter = Arc::clone(self.session.meter());
        let steps = pin!(async {
            loop {
                if let Err(end) = self.step().await {
                    return end;
                }
            }
        });
        governor::scope(meter, steps).await
    }

    /// Handles the next message, or waits for it.
    async fn step(&mut self) -> Result<(), End> {
        if self.passing_over > 0 {
            return self.pass_over().await;
        }
        if self.must_write_deferred() {
            let written = Box::pin(self.write_deferred()).await;
            return self.end_message(written).await;
        }
        match wire::take_frame(&mut self.socket.input)? {
            Taken::Needs(bytes @ LONG_MESSAGE_BYTES..) => Box::pin(self.wait_for_long_message(bytes)).await,
            Taken::Needs(bytes) => self.wait_for_input(bytes).await,
            Taken::Whole(_) if self.must_drain() && self.drain.refuses_requests() => {
                self.flush().await?;
                Err(End::Fatal(drain::error()))
            }
            Taken::Whole(frame) => self.handle(frame).await,
        }
    }

    /// Whether the server stops, and no transaction keeps this connection open.
    #[inline]
    fn must_drain(&self) -> bool {
        self.control.order() == Order::Drain && self.is_between_transactions()
    }

    #[inline]
    fn is_between_transactions(&self) -> bool {
        self.session.status() == TransactionStatus::Idle && !self.drain.awaits_sync && !self.skipping
    }

    /// Reads on in a message of so many bytes, or fails it unread if there is no memory for its rest and for one copy of it.
    async fn wait_for_long_message(&mut self, bytes: usize) -> Result<(), End> {
        let Err(error) = governor::check_memory(2 * bytes - self.socket.input.len()) else {
            return self.wait_for_input(bytes).await;
        };
        let tag = self.socket.input[0];
        self.passing_over = bytes;
        if self.skipping || tag == b'd' { Ok(()) } else { self.refuse(tag, error).await }
    }

    /// Drops what is left of a message that was refused, or of a CopyData message whose COPY has failed.
    async fn pass_over(&mut self) -> Result<(), End> {
        if self.socket.input.is_empty() {
            return self.wait_for_input(1).await;
        }
        let count = self.passing_over.min(self.socket.input.len());
        bytes::Buf::advance(&mut self.socket.input, count);
        self.passing_over -= count;
        Ok(())
    }

    async fn handle(&mut self, mut frame: Frame) -> Result<(), End> {
        if self.skipping && !matches!(frame.tag, b'S' | b'X') {
            return Ok(());
        }
        let tag = frame.tag;
        let (message, long_text) = match decode_request(&mut frame, self.session.format().encoding) {
            Ok(Request::Message { message, long_text }) => (message, long_text),
            Ok(Request::FunctionCall(call)) => return Box::pin(self.function_call(&call)).await,
            Err(DecodeError::Encoding(error)) => return self.refuse(tag, error).await,
            Err(error) => return Err(End::Fatal(error.into())),
        };
        let done = match &message {
            PgWireFrontendMessage::Query(query) => return self.query(long_text.unwrap_or(query.query.as_str())).await,
            PgWireFrontendMessage::Sync(_) => return self.sync().await,
            PgWireFrontendMessage::Parse(parse) => self.parse(parse, long_text).await,
            PgWireFrontendMessage::Bind(bind) => self.bind(bind).await,
            PgWireFrontendMessage::Describe(describe) => self.describe(describe),
            PgWireFrontendMessage::Execute(execute) => {
                self.drain.awaits_sync = true;
                self.execute(execute).await
            }
            PgWireFrontendMessage::Close(close) => self.close(close),
            PgWireFrontendMessage::Flush(_) => {
                self.socket.mark_due();
                Ok(())
            }
            // What is left of a COPY that has failed.
            PgWireFrontendMessage::CopyData(_)
            | PgWireFrontendMessage::CopyDone(_)
            | PgWireFrontendMessage::CopyFail(_) => Ok(()),
            PgWireFrontendMessage::Terminate(_) => {
                // What came before is answered even if the client does not care.
                self.flush().await?;
                return Err(End::Gone);
            }
            // Authentication is over.
            _ => return Err(FrameError::UnknownType(tag).into()),
        };
        self.end_message(done).await
    }

    #[inline]
    async fn end_message(&mut self, done: Result<(), Stop>) -> Result<(), End> {
        match done {
            Ok(()) => self.bound_output().await,
            Err(Stop::Connection(end)) => Err(end),
            Err(Stop::Statement(error)) => {
                self.fail(&error).await?;
                self.skip();
                Ok(())
            }
        }
    }

    /// Passes over what follows a failure, up to Sync. Clients may wait for the error before they send that, and a Flush is
    /// passed over, too.
    fn skip(&mut self) {
        self.skipping = true;
        self.socket.mark_due();
    }

    /// Answers a message that cannot be read as a failed statement.
    async fn refuse(&mut self, tag: u8, error: SqlError) -> Result<(), End> {
        self.fail(&error).await?;
        if matches!(tag, b'Q' | b'F') {
            self.ready().await
        } else {
            self.skip();
            Ok(())
        }
    }

    /// A statement has failed: tells the session and the client.
    async fn fail(&mut self, error: &SqlError) -> Result<(), End> {
        if let Some(timeout) = self.session.transaction_timer.cause_of(error) {
            return Err(End::Fatal(timeout));
        }
        self.write_notices();
        self.prefetched_runs = 0;
        let earlier = match self.checkpoints.is_empty() {
            true => None,
            false => {
                // It may wait for locks. If the connection ends meanwhile, the next wait finds that out again.
                let _ended = watch(&mut self.socket, &self.control, pin!(self.session.abort())).await;
                self.rewind()
            }
        };
        let error = earlier.as_ref().unwrap_or(error);
        metrics().errors.add(1);
        self.session.audit_error(error);
        if error.state() == SqlState::InternalError {
            // RAISE can give any text this SQLSTATE, so it must not pass for the server's own message.
            tracing::error!(error = error.message(), "internal error");
        }
        self.session.abort().await;
        if self.session.status() == TransactionStatus::Idle {
            self.portals.clear();
        }
        let error = self.spelled(error.clone());
        let start = self.socket.output.len();
        wire::error_response(&mut self.socket.output, "ERROR", &error);
        if let Err(unsayable) = self.encode_since(start) {
            wire::error_response(&mut self.socket.output, "ERROR", &unsayable);
        }
        Ok(())
    }

    /// Has what was written since then be in the client's encoding; takes it back where that is not possible.
    fn encode_since(&mut self, start: usize) -> SqlResult<()> {
        encode_messages(&mut self.socket.output, start, self.session.format().encoding)
    }

    /// A message with the names of user-defined types in it.
    fn spelled(&self, message: SqlError) -> SqlError {
        match &self.session.format().names {
            Some(names) => names.spell_error(message),
            None => message,
        }
    }

    fn write_notices(&mut self) {
        for notice in self.session.take_notices() {
            let message = self.spelled(notice.message);
            let start = self.socket.output.len();
            wire::notice_response(&mut self.socket.output, notice.severity.name(), &message);
            encode_or_mark(&mut self.socket.output, start, self.session.format().encoding);
        }
    }

    /// Tells the client of the notifications that are pending, up to the entry `until`, as fast as it takes them.
    async fn write_notifications(&mut self, until: u64) -> Result<(), End> {
        loop {
            notifications(&self.session, &mut self.socket.output)?;
            self.bound_output().await?;
            if !self.session.has_notifications(&mut Some(until))
                || tokio::time::timeout(REFILL_TIME_MAX, self.session.await_notifications(until)).await.is_err()
            {
                return Ok(());
            }
        }
    }

    /// ReadyForQuery, preceded by the parameters that have changed.
    async fn ready(&mut self) -> Result<(), End> {
        self.write_notices();
        for (name, value) in self.session.take_parameter_changes() {
            // A change that was undone again is none.
            if self.told.get(&name) != Some(&value) {
                let start = self.socket.output.len();
                wire::parameter_status(&mut self.socket.output, &name, &value);
                encode_or_mark(&mut self.socket.output, start, self.session.format().encoding);
                self.told.insert(name, value);
            }
        }
        if let Some(set) = &mut self.tcp
            && *set != self.session.tcp_settings()
        {
            *set = self.session.tcp_settings();
            self.control.set_tcp(*set);
        }
        let mut until = None;
        if self.session.has_notifications(&mut until) {
            Box::pin(self.write_notifications(until.unwrap_or_default())).await?;
        }
        let status = match self.session.status() {
            TransactionStatus::Idle => response::TransactionStatus::Idle,
            TransactionStatus::InTransaction => response::TransactionStatus::Transaction,
            TransactionStatus::Failed => response::TransactionStatus::Error,
        };
        self.session.note_ready();
        wire::put(&mut self.socket.output, &ReadyForQuery::new(status));
        self.drain.awaits_sync = false;
        self.socket.mark_due();
        self.bound_output().await
    }

    /// Sends the output when there is more of it than should be kept.
    #[inline]
    async fn bound_output(&mut self) -> Result<(), End> {
        if self.socket.output.len() >= OUTPUT_BYTES { self.flush().await } else { Ok(()) }
    }
}
