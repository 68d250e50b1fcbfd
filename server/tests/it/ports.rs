//! Ports for the servers of tests.
//!
//! A port that the kernel chose goes to the next socket as soon as its server is down. That server could then not start again
//! at its address, and its peers would reach another test's node. So ports come from below the kernel's ephemeral range, in
//! blocks that a test process claims with a file lock and keeps until it ends.

use std::{
    collections::BTreeMap,
    fs::File,
    net::{Ipv4Addr, SocketAddr},
    ops::Range,
    sync::Mutex,
};

use tokio::net::TcpSocket;

/// Below the ephemeral ports of Linux and macOS, and below the fixed ones of the released data.
const PORTS: Range<u16> = 10_000..27_000;

/// Ports for each lock file: few files stay open, and many processes find room.
const BLOCK_PORTS: u16 = 250;

static CLAIMS: Mutex<Claims> = Mutex::new(Claims { next: PORTS.start, blocks: BTreeMap::new() });

struct Claims {
    next: u16,
    /// The locked file of each block, by its number.
    blocks: BTreeMap<u16, File>,
}

impl Claims {
    /// Whether the block of a port is this process's, which claims it if no other has.
    fn claim(&mut self, port: u16) -> bool {
        let block = port / BLOCK_PORTS;
        if self.blocks.contains_key(&block) {
            return true;
        }
        let path = std::env::temp_dir().join(format!("sharddb-test-ports-{block}.lock"));
        // Another user's file can be locked, but not written.
        let Ok(file) = File::open(&path).or_else(|_| File::create_new(&path)) else { return false };
        if file.try_lock().is_err() {
            return false;
        }
        self.blocks.insert(block, file);
        true
    }
}

/// A loopback address that no other test gets, whether or not a server listens there. It comes again only after thousands
/// of others.
pub(crate) fn reserve() -> String {
    let mut claims = CLAIMS.lock().expect("no test panicked while it chose a port");
    for port in (claims.next..PORTS.end).chain(PORTS.start..claims.next) {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if claims.claim(port) && is_free(address) {
            claims.next = port + 1;
            return address.to_string();
        }
    }
    panic!("no port in {PORTS:?} is free");
}

/// Binds as the server does, but does not listen: a child that another thread is starting shares the socket for a moment,
/// and a listening one would keep the server out.
pub(crate) fn is_free(address: SocketAddr) -> bool {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).and_then(|()| socket.bind(address)).is_ok()
}
