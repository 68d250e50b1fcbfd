//! From an accepted socket to a session: encryption, startup packet, authentication.
//!
//! pgwire recognizes the encryption requests and encodes the answers. The loop around them is not its `negotiate_tls`,
//! which serves TCP only, ignores the length field of an SSLRequest, and drops a client without an ErrorResponse when
//! plaintext follows that request.

use std::{io, sync::Arc};

use pgwire::messages::{
    response::{GssEncResponse, ReadyForQuery, SslResponse, TransactionStatus},
    startup::Authentication,
};
use session::{Session, SessionStart, Signal};
use sql_error::{SqlError, SqlState};
use tokio_rustls::TlsAcceptor;

use crate::{
    auth::{self, Peer},
    control::{Control, Order},
    server::Shared,
    socket::{Socket, Stream},
    tls,
    wire::{self, Startup, StartupParameters, Taken},
};

/// First byte of a TLS handshake, which a startup packet cannot begin with.
const TLS_HANDSHAKE: u8 = 0x16;
/// Encryption requests before the startup packet: one for GSSAPI, one for TLS.
const ENCRYPTION_REQUESTS_MAX: usize = 2;
/// The newest minor version of the protocol. It has brought longer secrets for cancel requests.
const MINOR_MAX: u16 = 2;

/// The secret by which a client cancels, as long as its protocol allows.
pub(crate) fn new_secret(parameters: &StartupParameters) -> i64 {
    if parameters.minor >= MINOR_MAX { rand::random() } else { rand::random::<i32>().into() }
}

/// Why there is no session.
pub(crate) enum Refusal {
    /// The client is told.
    Sql(SqlError),
    /// The client is gone.
    Io(io::Error),
}

impl From<SqlError> for Refusal {
    fn from(error: SqlError) -> Self {
        Self::Sql(error)
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// The refusal of a login at a server that stops. libpq then tries the next of its hosts.
pub(crate) fn shutting_down() -> SqlError {
    SqlError::new(SqlState::CannotConnectNow, "the database system is shutting down")
}

/// Agrees on encryption and reads the startup packet. `None` when there is nobody to answer: the client is gone, or it
/// only wanted to cancel something.
pub(crate) async fn negotiate(
    mut socket: Socket,
    shared: &Shared,
) -> io::Result<Option<(Socket, Result<StartupParameters, SqlError>)>> {
    for _ in 0..=ENCRYPTION_REQUESTS_MAX {
        if starts_tls(&mut socket).await? && !socket.is_tls() {
            let Some(encrypted) = accept_tls(socket, shared, true).await? else { return Ok(None) };
            socket = encrypted;
        }
        let packet = match read_packet(&mut socket).await? {
            Ok(packet) => Startup::decode(packet).map_err(SqlError::from),
            Err(error) => Err(error),
        };
        match packet {
            Ok(Startup::Session(parameters)) => return Ok(Some((socket, Ok(parameters)))),
            Ok(Startup::Cancel { pid, secret }) => {
                // Whoever spreads connections over nodes may have sent it to another one than the session's.
                shared.engine.signal(pid, Signal::CancelFor { secret }).await;
                return Ok(None);
            }
            Ok(Startup::Tls) if shared.tls.is_some() && socket.is_plain_tcp() => {
                if !socket.input.is_empty() {
                    // Whatever was sent before the handshake did not come through TLS and may be somebody else's.
                    let message = "received unencrypted data after SSL request";
                    return Ok(Some((socket, Err(SqlError::new(SqlState::ProtocolViolation, message)))));
                }
                let Some(encrypted) = accept_tls(socket, shared, false).await? else { return Ok(None) };
                socket = encrypted;
            }
            Ok(Startup::Tls) => wire::put(&mut socket.output, &SslResponse::Refuse),
            Ok(Startup::Gss) => wire::put(&mut socket.output, &GssEncResponse::Refuse),
            Ok(Startup::Unsupported { major, minor }) => {
                let message =
                    format!("unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.{MINOR_MAX}");
                return Ok(Some((socket, Err(SqlError::new(SqlState::FeatureNotSupported, message)))));
            }
            Err(error) => return Ok(Some((socket, Err(error)))),
        }
    }
    let message = "too many encryption requests";
    Ok(Some((socket, Err(SqlError::new(SqlState::ProtocolViolation, message)))))
}

async fn starts_tls(socket: &mut Socket) -> io::Result<bool> {
    while socket.input.is_empty() {
        socket.fill(1).await?;
    }
    Ok(socket.input.first() == Some(&TLS_HANDSHAKE))
}

/// Runs the handshake; `direct` is one that the client began without asking.
async fn accept_tls(mut socket: Socket, shared: &Shared, direct: bool) -> io::Result<Option<Socket>> {
    let Some(loaded) = shared.tls.as_ref().map(tls::Tls::loaded) else { return Ok(None) };
    if !direct {
        wire::put(&mut socket.output, &SslResponse::Accept);
        socket.flush().await?;
    }
    let received = std::mem::take(&mut socket.input);
    let Stream::Plain(stream) = socket.into_stream() else { return Ok(None) };
    let stream = TlsAcceptor::from(loaded.config).accept(tls::Replay::new(received, stream)).await;
    let stream = stream.inspect_err(log_refused_certificate)?;
    if direct && stream.get_ref().1.alpn_protocol() != Some(tls::ALPN) {
        return Ok(None);
    }
    Ok(Some(Socket::new(Stream::Tls(Box::new(stream), loaded.channel_binding), crate::metrics::metrics())))
}

/// The client gets only a TLS alert, so the log has to say what is wrong with its certificate.
fn log_refused_certificate(error: &io::Error) {
    let Some(rustls::Error::InvalidCertificate(reason)) = error.get_ref().and_then(|error| error.downcast_ref()) else {
        return;
    };
    // rustls passes this reason of its verifier on without a type of its own.
    if format!("{reason:?}").contains("UnsupportedCertVersion") {
        tracing::warn!("a client's X.509 version 1 certificate was refused; {}", tls::VERSION_3_HINT);
    } else {
        tracing::info!(%reason, "a client's certificate was refused");
    }
}

async fn read_packet(socket: &mut Socket) -> io::Result<Result<bytes::BytesMut, SqlError>> {
    loop {
        match wire::startup_packet(&mut socket.input) {
            Ok(Taken::Whole(packet)) => return Ok(Ok(packet)),
            Ok(Taken::Needs(bytes)) => socket.fill(bytes).await?,
            Err(error) => return Ok(Err(error.into())),
        }
    }
}

/// Authenticates the client and begins its session; leaves the end of the handshake in the output.
pub(crate) async fn admit(
    socket: &mut Socket,
    shared: &Shared,
    control: &Control,
    peer: Peer,
    mut parameters: StartupParameters,
) -> Result<Session, Refusal> {
    if parameters.database.is_empty() {
        parameters.database.clone_from(&parameters.user);
    }
    let (user, database) = (parameters.user.clone(), parameters.database.clone());
    let admitted = Box::pin(log_in(socket, shared, control, peer, parameters)).await;
    let (event, reason) = match &admitted {
        Ok(_) => ("login", None),
        Err(Refusal::Sql(error)) => ("login_failed", Some(error.message())),
        // psql hangs up in this way to ask its user for the password.
        Err(Refusal::Io(_)) => return admitted,
    };
    let client = peer.address().map_or_else(|| "local".to_owned(), |address| address.to_string());
    tracing::info!(target: telemetry::AUDIT, event, pid = control.pid, user, database, client, reason);
    admitted
}

async fn log_in(
    socket: &mut Socket,
    shared: &Shared,
    control: &Control,
    peer: Peer,
    mut parameters: StartupParameters,
) -> Result<Session, Refusal> {
    if shared.only_owner && !matches!(peer, Peer::Owner) {
        let error = SqlError::new(SqlState::CannotConnectNow, "this node only stores shards");
        return Err(error.with_hint("Connect to a gateway.").into());
    }
    if control.order() != Order::GoOn {
        return Err(shutting_down().into());
    }
    if parameters.minor > MINOR_MAX || !parameters.protocol_options.is_empty() {
        wire::negotiate_version(&mut socket.output, parameters.minor.min(MINOR_MAX), &parameters.protocol_options);
    }
    if parameters.user.is_empty() {
        let message = "no PostgreSQL user name specified in startup packet";
        return Err(SqlError::new(SqlState::InvalidAuthorizationSpecification, message).into());
    }
    if parameters.physical_replication {
        return Err(SqlError::unsupported("physical replication").into());
    }
    let authentication = auth::authenticate(socket, shared, peer, &parameters).await?;

    let mut application_name = String::new();
    parameters.settings.retain_mut(|(name, value)| {
        let is_name = name == "application_name";
        if is_name {
            application_name = std::mem::take(value);
        }
        !is_name
    });
    let start = SessionStart {
        user: parameters.user,
        database: parameters.database,
        application_name,
        settings: parameters.settings,
        backend_pid: control.pid,
        server_settings: Arc::clone(&shared.settings),
        client: peer.address(),
        server: socket.local_address(),
        encrypted: socket.is_tls() || matches!(peer, Peer::Relayed(relayed) if relayed.encrypted),
        replication: parameters.replication,
        authentication,
    };
    let mut session = Session::new(shared.engine.clone(), start).await?;
    control.set_session(&session);
    if let Err(error) = Box::pin(session.fire_login()).await {
        Box::pin(session.close()).await;
        return Err(error.into());
    }
    finish_handshake(socket, &session, control);
    Ok(session)
}

fn finish_handshake(socket: &mut Socket, session: &Session, control: &Control) {
    let out = &mut socket.output;
    wire::put(out, &Authentication::Ok);
    for (name, value) in session.reported_parameters() {
        wire::parameter_status(out, &name, &value);
    }
    wire::backend_key(out, control.pid, control.secret);
    wire::put(out, &ReadyForQuery::new(TransactionStatus::Idle));
    socket.mark_due();
}
