//! Who is connected, and how others reach them: cancel requests, termination, shutdown.

use std::{
    collections::HashMap,
    os::fd::OwnedFd,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
    },
    task::Context,
};

use access::CancelHandle;
use catalog::temporary::{SESSION_BITS, WORKER_IDS, process_ids_of};
use futures::task::AtomicWaker;
use parking_lot::Mutex;
use rustix::{
    event::{PollFd, PollFlags, poll},
    time::Timespec,
};
use session::{NoticeStream, Session, Signal};
use settings::TcpSettings;

use crate::{liveness::Liveness, metrics::metrics};

/// What a connection was told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Order {
    /// Nothing.
    GoOn = 0,
    /// End between two transactions.
    Drain = 1,
    /// End now; the running statement is cancelled.
    Terminate = 2,
}

/// The handle by which others reach one connection.
#[derive(Debug)]
pub(crate) struct Control {
    /// Process id told to the client.
    pub(crate) pid: i32,
    /// Proves that a cancel request comes from the client.
    pub(crate) secret: i64,
    order: AtomicU8,
    waker: AtomicWaker,
    cancel: OnceLock<CancelHandle>,
    notices: OnceLock<NoticeStream>,
    /// `None` for a connection that is not TCP.
    liveness: Mutex<Option<Liveness>>,
    /// Pieces of work begun and ended: odd while one runs. Written by the connection's task only.
    work: AtomicU64,
    /// The work waits, and its task will be woken if the client goes. So the monitor need not look.
    is_watching: AtomicBool,
    /// The socket, for the monitor to look at.
    socket: Option<OwnedFd>,
    /// Whether it serves another listener of this process.
    is_relayed: bool,
}

impl Control {
    /// What the connection was told, for its task to look at whenever it waits: the task is woken when that changes.
    #[inline]
    pub(crate) fn poll_order(&self, cx: &Context<'_>) -> Order {
        self.waker.register(cx.waker());
        self.order()
    }

    /// What the connection was told.
    #[inline]
    pub(crate) fn order(&self) -> Order {
        match self.order.load(Ordering::Acquire) {
            0 => Order::GoOn,
            1 => Order::Drain,
            _ => Order::Terminate,
        }
    }

    /// The session has begun.
    pub(crate) fn set_session(&self, session: &Session) {
        // Set once, when the connection's session is made.
        let _ = self.cancel.set(session.cancel_handle());
        let _ = self.notices.set(session.notice_stream());
    }

    /// The session's notices.
    #[inline]
    pub(crate) fn notices(&self) -> Option<&NoticeStream> {
        self.notices.get()
    }

    /// Has a TCP connection follow the session's parameters.
    pub(crate) fn set_tcp(&self, settings: TcpSettings) {
        let Some(socket) = &self.socket else { return };
        *self.liveness.lock() = Some(Liveness::set(socket, settings));
    }

    pub(crate) fn cancel(&self) {
        if let Some(handle) = self.cancel.get() {
            handle.cancel();
        }
    }

    /// Tells the connection. To be terminated means that what runs is cancelled.
    fn give(&self, order: Order) {
        self.order.fetch_max(order as u8, Ordering::AcqRel);
        self.waker.wake();
        if order == Order::Terminate {
            self.cancel();
        }
    }

    /// The session begins a piece of work.
    #[inline]
    pub(crate) fn mark_busy(&self) {
        self.work.store(self.work.load(Ordering::Relaxed) | 1, Ordering::Relaxed);
    }

    /// The piece of work is done.
    #[inline]
    pub(crate) fn mark_idle(&self) {
        self.work.store((self.work.load(Ordering::Relaxed) | 1).wrapping_add(1), Ordering::Relaxed);
    }

    /// Whether the connection's task waits for its socket beside its work.
    #[inline]
    pub(crate) fn set_watching(&self, is_watching: bool) {
        self.is_watching.store(is_watching, Ordering::Relaxed);
    }

    /// The number of the piece of work that runs, if one does.
    fn work(&self) -> Option<u64> {
        Some(self.work.load(Ordering::Relaxed)).filter(|work| work % 2 == 1)
    }

    /// Whether the client has closed its side or is gone.
    fn is_hung_up(&self) -> bool {
        let Some(socket) = &self.socket else { return false };
        let mut looked = [PollFd::new(socket, PollFlags::RDHUP)];
        let now = Timespec { tv_sec: 0, tv_nsec: 0 };
        matches!(poll(&mut looked, Some(&now)), Ok(1..))
    }
}

/// All connections of a server.
#[derive(Debug)]
pub(crate) struct Registry {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    connections: HashMap<i32, Arc<Control>>,
    /// Sessions of this node have ids above this one.
    base_pid: i32,
    last_pid: i32,
    /// What everybody was told, newcomers included.
    order: Option<Order>,
    /// Whether all but the relayed connections were told to drain.
    drains_direct: bool,
}

impl Registry {
    /// Nobody yet, at a node.
    pub(crate) fn new(node: u64) -> Self {
        let base_pid = process_ids_of(node);
        Self { inner: Mutex::new(Inner { base_pid, last_pid: base_pid, ..Inner::default() }) }
    }

    /// Takes a slot for a connection. `None` when `limit` of them are taken.
    pub(crate) fn enter(
        self: &Arc<Self>,
        limit: usize,
        secret: i64,
        socket: Option<OwnedFd>,
        is_relayed: bool,
    ) -> Option<ConnectionSlot> {
        let mut inner = self.inner.lock();
        if inner.connections.len() >= limit {
            return None;
        }
        let mut pid = inner.last_pid;
        loop {
            pid =
                if pid - inner.base_pid == (1 << SESSION_BITS) - WORKER_IDS - 1 { inner.base_pid + 1 } else { pid + 1 };
            if !inner.connections.contains_key(&pid) {
                break;
            }
        }
        inner.last_pid = pid;
        let order = inner.order.unwrap_or(if inner.drains_direct && !is_relayed { Order::Drain } else { Order::GoOn });
        let control = Arc::new(Control {
            pid,
            secret,
            order: AtomicU8::new(order as u8),
            waker: AtomicWaker::new(),
            cancel: OnceLock::new(),
            notices: OnceLock::new(),
            liveness: Mutex::default(),
            work: AtomicU64::new(0),
            is_watching: AtomicBool::new(false),
            socket,
            is_relayed,
        });
        inner.connections.insert(pid, Arc::clone(&control));
        metrics().connections.add(1);
        metrics().connections_opened.add(1);
        Some(ConnectionSlot { registry: Arc::clone(self), control })
    }

    /// Cancels or ends a session: for another one (`pg_cancel_backend`, `pg_terminate_backend`), or for its client, whose secret
    /// must be right. False if there is none.
    pub(crate) fn signal(&self, pid: i32, signal: Signal) -> bool {
        let Some(control) = self.inner.lock().connections.get(&pid).cloned() else { return false };
        match signal {
            Signal::Terminate => control.give(Order::Terminate),
            Signal::Cancel => control.cancel(),
            Signal::CancelFor { secret } if secret == control.secret => {
                metrics().cancel_requests.add(1);
                control.cancel();
            }
            Signal::CancelFor { .. } => {}
        }
        true
    }

    /// Ends the connections whose client is gone, or that were told to end, and whose task is too busy to notice: a
    /// statement that computes, or a client that has sent more than is read ahead. Looks at those that do the same work as at the last look, which
    /// `seen` holds.
    pub(crate) fn end_lost(&self, seen: &mut HashMap<i32, u64>) {
        let connections: Vec<Arc<Control>> = self.inner.lock().connections.values().cloned().collect();
        let before = std::mem::take(seen);
        for control in connections {
            let Some(work) = control.work() else { continue };
            if control.order() == Order::Terminate {
                // The work may have begun after it was cancelled.
                control.cancel();
            }
            if control.is_watching.load(Ordering::Relaxed) {
                continue;
            }
            if before.get(&control.pid) == Some(&work) && control.is_hung_up() {
                control.give(Order::Terminate);
            }
            seen.insert(control.pid, work);
        }
    }

    /// Keeps the user timeout from ending clients that are there and merely do not read.
    pub(crate) fn spare_slow_readers(&self) {
        let connections: Vec<Arc<Control>> = self.inner.lock().connections.values().cloned().collect();
        for control in connections {
            if let (Some(socket), Some(liveness)) = (&control.socket, &mut *control.liveness.lock()) {
                liveness.follow(socket);
            }
        }
    }

    /// Has the clients of the server's own listeners drain, also those that come later.
    pub(crate) fn drain_direct(&self) {
        let mut inner = self.inner.lock();
        inner.drains_direct = true;
        let connections: Vec<Arc<Control>> = inner.connections.values().cloned().collect();
        drop(inner);
        connections.iter().filter(|control| !control.is_relayed).for_each(|control| control.give(Order::Drain));
    }

    /// Tells everybody, and whoever comes later.
    pub(crate) fn order_all(&self, order: Order) {
        let mut inner = self.inner.lock();
        inner.order = Some(order);
        let connections: Vec<Arc<Control>> = inner.connections.values().cloned().collect();
        drop(inner);
        connections.iter().for_each(|control| control.give(order));
    }
}

/// A connection's slot in the registry, released on drop.
#[derive(Debug)]
pub(crate) struct ConnectionSlot {
    registry: Arc<Registry>,
    pub(crate) control: Arc<Control>,
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.registry.inner.lock().connections.remove(&self.control.pid);
        metrics().connections.subtract(1);
    }
}
