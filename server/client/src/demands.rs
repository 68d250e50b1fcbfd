//! What a connection string asks of the server, the socket and the login, beside where they are.

use std::{io, time::Duration};

use rustix::net::sockopt;
use tokio::net::TcpStream;

use crate::{
    ClientError, Connection,
    conninfo::{Options, choice},
};

/// libpq's names of the ways to log in.
const METHODS: [&str; 7] = ["none", "password", "md5", "scram-sha-256", "gss", "sspi", "oauth"];

#[derive(Clone, Debug, Default)]
pub struct Demands {
    /// `options`: command-line options for the server's process.
    pub(crate) options: Option<String>,
    pub(crate) session: SessionKind,
    pub(crate) channel_binding: Binding,
    /// The ways to log in that `require_auth` rules out.
    pub(crate) refused_methods: Vec<&'static str>,
    keepalive: Keepalive,
}

/// `target_session_attrs`
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SessionKind {
    #[default]
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

/// `channel_binding`
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Binding {
    Disable,
    #[default]
    Prefer,
    Require,
}

/// What is not given stays as the system has it.
#[derive(Clone, Debug, Default)]
struct Keepalive {
    is_off: bool,
    idle: Option<Duration>,
    interval: Option<Duration>,
    count: Option<u32>,
    user_timeout_ms: Option<u32>,
}

impl Demands {
    pub(crate) fn take(options: &mut Options) -> Result<Self, ClientError> {
        use SessionKind::{Any, PreferStandby, Primary, ReadOnly, ReadWrite, Standby};
        let kinds = [
            ("any", Any),
            ("read-write", ReadWrite),
            ("read-only", ReadOnly),
            ("primary", Primary),
            ("standby", Standby),
            ("prefer-standby", PreferStandby),
        ];
        let bindings = [("disable", Binding::Disable), ("prefer", Binding::Prefer), ("require", Binding::Require)];
        let is_off = options.take_number("keepalives")? == Some(0);
        let mut positive = |keyword| {
            let number = options.take_number(keyword)?;
            Ok::<_, ClientError>(number.and_then(|number| u32::try_from(number).ok()).filter(|number| *number > 0))
        };
        let seconds = |count: u32| Duration::from_secs(count.into());
        let keepalive = Keepalive {
            is_off,
            idle: positive("keepalives_idle")?.map(seconds),
            interval: positive("keepalives_interval")?.map(seconds),
            // The second is tokio-postgres' name for it.
            count: positive("keepalives_count")?.or(positive("keepalives_retries")?),
            user_timeout_ms: positive("tcp_user_timeout")?,
        };
        Ok(Self {
            options: options.take("options"),
            session: options.take_choice("target_session_attrs", &kinds)?.unwrap_or_default(),
            channel_binding: options.take_choice("channel_binding", &bindings)?.unwrap_or_default(),
            refused_methods: options.take_with("require_auth", refused_methods)?.unwrap_or_default(),
            keepalive,
        })
    }

    pub(crate) fn apply_to(&self, stream: &TcpStream) -> io::Result<()> {
        let Keepalive { is_off, idle, interval, count, user_timeout_ms } = self.keepalive;
        sockopt::set_socket_keepalive(stream, !is_off)?;
        idle.map_or(Ok(()), |idle| sockopt::set_tcp_keepidle(stream, idle))?;
        interval.map_or(Ok(()), |interval| sockopt::set_tcp_keepintvl(stream, interval))?;
        count.map_or(Ok(()), |count| sockopt::set_tcp_keepcnt(stream, count))?;
        Ok(user_timeout_ms.map_or(Ok(()), |timeout| sockopt::set_tcp_user_timeout(stream, timeout))?)
    }
}

/// A list of those that are allowed, or of those that are not, each after an exclamation mark.
fn refused_methods(list: &str) -> Option<Vec<&'static str>> {
    let is_negated = list.starts_with('!');
    let method =
        |word: &str| choice(if is_negated { word.strip_prefix('!')? } else { word }, &METHODS.map(|name| (name, name)));
    let named = list.split(',').map(method).collect::<Option<Vec<_>>>()?;
    Some(METHODS.into_iter().filter(|method| named.contains(method) == is_negated).collect())
}

impl SessionKind {
    /// Why a session is not of this kind, if it is not.
    pub(crate) async fn objection(self, connection: &mut Connection) -> Result<Option<&'static str>, ClientError> {
        const READ_ONLY: &str = "SELECT pg_catalog.current_setting('transaction_read_only') = 'on'";
        const STANDBY: &str = "SELECT pg_catalog.pg_is_in_recovery()";
        let (question, wanted, objection) = match self {
            Self::Any => return Ok(None),
            Self::ReadWrite => (READ_ONLY, "f", "session is read-only"),
            Self::ReadOnly => (READ_ONLY, "t", "session is not read-only"),
            Self::Primary => (STANDBY, "f", "server is in hot standby mode"),
            Self::Standby | Self::PreferStandby => (STANDBY, "t", "server is not in hot standby mode"),
        };
        Ok((connection.value(question).await? != wanted).then_some(objection))
    }
}
