//! Noticing clients that vanish without closing their TCP connection, so that their locks are freed.
//!
//! Keepalive probes find those of an idle connection. They are not sent while data is unacknowledged, and retransmission gives up
//! only after a quarter of an hour; `TCP_USER_TIMEOUT` bounds that. But Linux also applies it to a client that is there and does not
//! read, as behind a pager. So the timeout is lifted for as long as a client answers the probes of its closed window.

use std::{
    io,
    os::fd::{AsFd, AsRawFd},
    time::Duration,
};

use rustix::net::sockopt;
use settings::TcpSettings;

/// A client that is gone holds its locks for two minutes at most, whether or not data was on its way.
pub(crate) const DEFAULTS: TcpSettings =
    TcpSettings { idle_seconds: 60, interval_seconds: 10, count: 6, user_timeout_ms: 120_000 };

/// The user timeout of one connection.
#[derive(Debug)]
pub(crate) struct Liveness {
    user_timeout_ms: u32,
    lifted: bool,
}

impl Liveness {
    /// Sets a socket's options. A value that the system refuses leaves the one before, as in PostgreSQL.
    pub(crate) fn set(socket: &impl AsFd, asked: TcpSettings) -> Self {
        let or = |asked: u32, default: u32| if asked == 0 { default } else { asked };
        let seconds = |asked, default| Duration::from_secs(or(asked, default).into());
        let user_timeout_ms = or(asked.user_timeout_ms, DEFAULTS.user_timeout_ms);
        let outcomes = [
            sockopt::set_socket_keepalive(socket, true),
            sockopt::set_tcp_keepidle(socket, seconds(asked.idle_seconds, DEFAULTS.idle_seconds)),
            sockopt::set_tcp_keepintvl(socket, seconds(asked.interval_seconds, DEFAULTS.interval_seconds)),
            sockopt::set_tcp_keepcnt(socket, or(asked.count, DEFAULTS.count)),
            sockopt::set_tcp_user_timeout(socket, user_timeout_ms),
        ];
        for error in outcomes.into_iter().filter_map(Result::err) {
            tracing::debug!(%error, "could not set a socket's options");
        }
        Self { user_timeout_ms, lifted: false }
    }

    /// Lifts the timeout for a client that does not read, and puts it back once it reads again or stops answering.
    pub(crate) fn follow(&mut self, socket: &impl AsFd) {
        let lifted = is_there_and_full(socket).unwrap_or(false);
        let timeout_ms = if lifted { 0 } else { self.user_timeout_ms };
        if lifted != self.lifted && sockopt::set_tcp_user_timeout(socket, timeout_ms).is_ok() {
            self.lifted = lifted;
        }
    }
}

/// Whether the peer's window is closed and it has answered the probes, but for one that may be on its way.
fn is_there_and_full(socket: &impl AsFd) -> io::Result<bool> {
    // SAFETY: the structure consists of integers.
    let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
    let mut length = size_of_val(&info) as libc::socklen_t;
    let (socket, target) = (socket.as_fd().as_raw_fd(), (&raw mut info).cast());
    // SAFETY: the socket is open, and the system writes at most `length` bytes to `info`.
    if unsafe { libc::getsockopt(socket, libc::IPPROTO_TCP, libc::TCP_INFO, target, &raw mut length) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(info.tcpi_unacked == 0 && info.tcpi_backoff > 0 && info.tcpi_probes <= 1)
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[test]
    fn the_user_timeout_is_lifted_while_a_client_does_not_read() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let mut client = TcpStream::connect(listener.local_addr().expect("an address")).expect("a connection");
        let (mut server, _) = listener.accept().expect("a connection");
        let mut liveness = Liveness::set(&server, TcpSettings { count: 3, ..TcpSettings::default() });
        assert_eq!(sockopt::tcp_keepcnt(&server), Ok(3));
        assert_eq!(sockopt::tcp_user_timeout(&server), Ok(DEFAULTS.user_timeout_ms));

        server.set_nonblocking(true).expect("a socket");
        let sent: usize = std::iter::from_fn(|| server.write(&[0; 1 << 16]).ok()).sum();
        let mut comes_to = |timeout_ms| {
            (0..600).any(|_| {
                std::thread::sleep(Duration::from_millis(50));
                liveness.follow(&server);
                sockopt::tcp_user_timeout(&server) == Ok(timeout_ms)
            })
        };
        assert!(comes_to(0));
        client.read_exact(&mut vec![0; sent]).expect("all that was sent");
        assert!(comes_to(DEFAULTS.user_timeout_ms));
    }
}
