//! Who may connect.
//!
//! On the Unix-domain socket the owner of the data directory comes in as any role, and nobody else. What follows is about TCP.
//!
//! Where there are host-based access rules ([`RuleFile`]) these decide, except under [`AuthMode::Trust`]. Otherwise, by default, as long as
//! no role has a password, clients on this machine are trusted and others are turned away; once one has, everybody proves to know
//! the password.
//!
//! Passwords are proved by SCRAM-SHA-256, over TLS bound to the connection. A user without a password, or unknown, goes through
//! the same exchange with a made-up verifier, so that the answer does not tell which users exist.

mod certificate;
mod rules;
mod scram;

use std::net::SocketAddr;

use catalog::RoleDescriptor;
use pgwire::{
    api::auth::sasl::{SCRAM_SHA_256_METHOD, SCRAM_SHA_256_PLUS_METHOD},
    messages::startup::Authentication,
};
use session::Engine;
use sql_error::{SqlError, SqlResult, SqlState};

pub use self::rules::{RuleFile, RulesError};
pub(crate) use self::{
    certificate::{expiry, is_version_1},
    rules::CountingRules,
    scram::ChannelBinding,
};
use self::{
    rules::{Applicant, Method},
    scram::{Exchange, Verifier},
};
use crate::{
    server::Shared,
    socket::Socket,
    startup::Refusal,
    wire::{self, StartupParameters, Taken},
};

/// How clients prove who they are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AuthMode {
    /// Trusts clients on this machine while no role has a password; passwords are asked for otherwise.
    #[default]
    Auto,
    /// Always asks for a password, even where a rule would not.
    Password,
    /// Trusts everybody, wherever they come from and whatever the rules say.
    Trust,
}

/// With and without channel binding.
const MECHANISMS: [&str; 2] = [SCRAM_SHA_256_PLUS_METHOD, SCRAM_SHA_256_METHOD];

/// Where a client is.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Peer {
    /// At an address.
    Tcp(SocketAddr),
    /// At the web console, which relays its session.
    Relayed(Relayed),
    /// On the Unix-domain socket, as the owner of the data directory.
    Owner,
    /// There, as another user.
    OtherUser,
}

impl Peer {
    pub(crate) fn address(self) -> Option<SocketAddr> {
        match self {
            Self::Tcp(client) | Self::Relayed(Relayed { client, .. }) => Some(client),
            Self::Owner | Self::OtherUser => None,
        }
    }
}

/// The connection over which a client has reached the relay. Access rules judge this one.
#[derive(Clone, Copy, Debug)]
pub struct Relayed {
    pub client: SocketAddr,
    pub server: SocketAddr,
    pub encrypted: bool,
    /// A password is asked for even where a direct client would be trusted.
    pub needs_password: bool,
}

/// Lets the client prove who it is and makes sure that the role may log in. Answers the method of a proof by password.
pub(crate) async fn authenticate(
    socket: &mut Socket,
    shared: &Shared,
    peer: Peer,
    parameters: &StartupParameters,
) -> Result<Option<&'static str>, Refusal> {
    let user = parameters.user.as_str();
    let role = shared.engine.role(user).await?;
    let method = match peer {
        Peer::Tcp(client) => {
            let certified = socket.client_certificate().map(certificate::common_name);
            let (server, encrypted) = (socket.local_address(), socket.is_tls());
            let ends = Ends { client, server, encrypted, certified, needs_password: false };
            prove(socket, shared, ends, parameters, role.as_deref()).await?
        }
        Peer::Relayed(Relayed { client, server, encrypted, needs_password }) => {
            let ends = Ends { client, server: Some(server), encrypted, certified: None, needs_password };
            prove(socket, shared, ends, parameters, role.as_deref()).await?
        }
        Peer::Owner => {
            shared.engine.cluster_rules().await;
            None
        }
        Peer::OtherUser => {
            let error = refused(format!("Peer authentication failed for user \"{user}\""));
            return Err(error.with_detail("The socket is for the owner of the data directory.").into());
        }
    };
    match role {
        // NOLOGIN on the last superuser must not lock the owner out.
        Some(role) if role.login || (role.superuser && matches!(peer, Peer::Owner)) => Ok(method),
        Some(_) => Err(refused(format!("role \"{user}\" is not permitted to log in")).into()),
        None => Err(refused(format!("role \"{user}\" does not exist")).into()),
    }
}

/// Asks of a client over TCP what the rules say.
async fn prove(
    socket: &mut Socket,
    shared: &Shared,
    ends: Ends,
    parameters: &StartupParameters,
    role: Option<&RoleDescriptor>,
) -> Result<Option<&'static str>, Refusal> {
    let (engine, user) = (&shared.engine, parameters.user.as_str());
    let asks = match judge(&ends, shared, parameters, role).await? {
        Some(method) => method != Method::Trust || shared.auth == AuthMode::Password,
        None => asks_for_password(engine, shared.auth, ends.client).await?,
    };
    if asks || ends.needs_password {
        let good = role.filter(|role| !engine.has_expired(role));
        let verifier = good.and_then(|role| role.password.as_deref()).and_then(Verifier::parse);
        if role.is_some() && good.is_none() {
            tracing::info!(user, "the role's password has expired");
        } else if role.is_some() && verifier.is_none() {
            tracing::info!(user, "the role has no password and cannot log in while others have one");
        }
        // Made for everybody, so that the time it takes tells nothing.
        let mock = Verifier::mock(user, engine.mock_secret().await);
        let binding = socket.channel_binding();
        exchange(socket, Exchange::new(verifier.unwrap_or(mock), binding), user).await?;
        return Ok(Some("scram-sha-256"));
    }
    Ok(None)
}

/// Between whom a connection is.
struct Ends {
    client: SocketAddr,
    server: Option<SocketAddr>,
    encrypted: bool,
    /// Whom the client's certificate names.
    certified: Option<String>,
    needs_password: bool,
}

/// What the access rules ask of a client, if there are any and they count.
async fn judge(
    ends: &Ends,
    shared: &Shared,
    StartupParameters { user, database, .. }: &StartupParameters,
    role: Option<&RoleDescriptor>,
) -> SqlResult<Option<Method>> {
    // Also where no rules count, because the default version is read with them.
    let of_cluster = shared.engine.cluster_rules().await;
    let Some(rules) = shared.rules.as_ref().filter(|_| shared.auth != AuthMode::Trust) else { return Ok(None) };

    if !rules.is_used() && of_cluster.is_none() {
        return Ok(None);
    }
    let roles = match role {
        Some(role) => shared.engine.role_names(role).await?,
        None => vec![user.clone()],
    };
    let address = ends.client.ip().to_canonical();
    let server = ends.server.map(|server| server.ip().to_canonical());
    let (encrypted, certified) = (ends.encrypted, ends.certified.as_deref());
    let applicant = Applicant { address, server, encrypted, certified, user, database, roles: &roles };
    rules.judge(&applicant, of_cluster.as_deref()).await.map(Some)
}

fn refused(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidAuthorizationSpecification, message)
}

async fn asks_for_password(engine: &Engine, mode: AuthMode, peer: SocketAddr) -> SqlResult<bool> {
    match mode {
        AuthMode::Trust => Ok(false),
        AuthMode::Password => Ok(true),
        AuthMode::Auto if engine.has_passwords().await? => Ok(true),
        AuthMode::Auto if peer.ip().to_canonical().is_loopback() => Ok(false),
        AuthMode::Auto => Err(refused("connections from other machines need a password".to_owned())
            .with_hint("Connect from the server's machine and give a role a password: ALTER ROLE … PASSWORD '…'.")),
    }
}

/// The messages of SCRAM-SHA-256.
async fn exchange(socket: &mut Socket, mut exchange: Exchange, user: &str) -> Result<(), Refusal> {
    let offered = if exchange.can_bind() { &MECHANISMS[..] } else { &MECHANISMS[1..] };
    let mechanisms = offered.iter().copied().map(String::from).collect();
    wire::put(&mut socket.output, &Authentication::SASL(mechanisms));

    let first = wire::sasl_initial_response(answer(socket).await?).map_err(SqlError::from)?;
    let mechanism = first.auth_method.as_str();
    if !offered.contains(&mechanism) {
        let message = "client selected an invalid SASL authentication mechanism";
        return Err(SqlError::new(SqlState::ProtocolViolation, message).into());
    }
    let binds = mechanism == SCRAM_SHA_256_PLUS_METHOD;
    let message = first.data.as_deref().unwrap_or_default();
    let server_first = exchange.client_first(message, binds).map_err(|failure| told(failure, user))?;
    wire::put(&mut socket.output, &Authentication::SASLContinue(server_first.into()));

    let last = wire::sasl_response(answer(socket).await?).map_err(SqlError::from)?;
    let server_final = exchange.client_final(&last.data).map_err(|failure| told(failure, user))?;
    wire::put(&mut socket.output, &Authentication::SASLFinal(server_final.into()));
    Ok(())
}

/// What a client hears whose authentication has failed.
fn told(failure: scram::Failure, user: &str) -> SqlError {
    match failure {
        scram::Failure::Malformed => SqlError::new(SqlState::ProtocolViolation, "malformed SCRAM message"),
        scram::Failure::WrongProof => {
            let message = format!("password authentication failed for user \"{user}\"");
            SqlError::new(SqlState::InvalidPassword, message)
        }
        scram::Failure::Downgraded => refused("SCRAM channel binding negotiation error".to_owned()).with_detail(
            "The client supports SCRAM channel binding but thinks the server does not. However, this server does support \
             channel binding.",
        ),
        scram::Failure::OtherChannel => refused("SCRAM channel binding check failed".to_owned()),
    }
}

/// Waits for an authentication message; another one is refused.
async fn answer(socket: &mut Socket) -> Result<bytes::BytesMut, Refusal> {
    loop {
        let needs = match wire::take_frame(&mut socket.input).map_err(SqlError::from)? {
            Taken::Whole(frame) if frame.tag == b'p' => return Ok(frame.body),
            Taken::Whole(frame) => {
                let message = format!("expected SASL response, got message type {}", frame.tag);
                return Err(SqlError::new(SqlState::ProtocolViolation, message).into());
            }
            // Nothing but an authentication message is expected, so a longer one is not even read.
            Taken::Needs(bytes) if bytes > wire::AUTHENTICATION_BYTES_MAX + 1 => {
                return Err(SqlError::from(wire::FrameError::Length).into());
            }
            Taken::Needs(bytes) => bytes,
        };
        socket.fill(needs).await?;
    }
}
