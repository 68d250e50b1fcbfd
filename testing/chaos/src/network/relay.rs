//! A link that passes through this process: two TAP devices and a thread that carries frames from each to the other.
//!
//! One device is a node's interface, the other a port of the bridge. What happens to frames on the way is up to a [`Queue`]
//! for each direction.

use std::{
    fs::File,
    io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write},
    os::fd::{AsFd, BorrowedFd},
    sync::Arc,
    thread::{Builder, JoinHandle},
    time::Duration,
};

use parking_lot::Mutex;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
};
use tokio::time::Instant;

use super::{
    impairment::{Impairment, Queue},
    tap,
};

/// Frames taken from one device before the other has its turn.
const BATCH: usize = 64;
/// Bytes of the largest frame that a device with its usual settings has, and some more.
const FRAME_MAX: usize = 2048;

/// A link; it ends when this is dropped.
#[derive(Debug)]
pub(super) struct Relay {
    impairment: Arc<Mutex<Impairment>>,
    /// The thread ends when the other end of the pipe finds this closed.
    stop: Option<PipeWriter>,
    thread: Option<JoinHandle<()>>,
}

impl Relay {
    /// Makes the devices and joins them.
    pub(super) fn start(inner: &str, outer: &str) -> io::Result<Self> {
        let ends = [tap::create(inner)?, tap::create(outer)?];
        let impairment = Arc::default();
        let (stopped, stop) = io::pipe()?;
        let current = Arc::clone(&impairment);
        let work = move || {
            // Only a device that is gone ends this early: then there is nothing left to carry.
            let _ = carry(&ends, &current, &stopped);
        };
        let thread = Builder::new().name(format!("relay {outer}")).spawn(work)?;
        Ok(Self { impairment, stop: Some(stop), thread: Some(thread) })
    }

    /// What happens to frames from now on, in both directions.
    pub(super) fn impair(&self, impairment: Impairment) {
        *self.impairment.lock() = impairment;
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            // It ends without a result.
            let _ = thread.join();
        }
    }
}

/// One direction.
struct Lane<'a> {
    from: &'a File,
    to: &'a File,
    queue: Queue,
}

impl Lane<'_> {
    /// Takes what was sent.
    fn take(&mut self, now: Duration, buffer: &mut [u8]) -> io::Result<()> {
        for _ in 0..BATCH {
            match self.from.read(buffer) {
                Ok(length) => self.queue.push(&buffer[..length], now),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Hands over what has arrived. What the device does not take is lost, as on any link.
    fn give(&mut self, now: Duration) {
        while let Some(frame) = self.queue.pop(now) {
            let _ = self.to.write(&frame);
        }
    }
}

fn carry(ends: &[File; 2], current: &Mutex<Impairment>, stopped: &PipeReader) -> io::Result<()> {
    let begun = Instant::now();
    let mut buffer = vec![0; FRAME_MAX];
    let [inner, outer] = ends;
    let lane = |from, to| Lane { from, to, queue: Queue::new() };
    let mut lanes = [lane(inner, outer), lane(outer, inner)];
    let mut now = Duration::ZERO;
    loop {
        let next = lanes.iter().filter_map(|lane| lane.queue.next()).min();
        if wait([inner.as_fd(), outer.as_fd(), stopped.as_fd()], next.map(|next| next.saturating_sub(now)))? {
            return Ok(());
        }
        now = begun.elapsed();
        let impairment = *current.lock();
        for (direction, lane) in (0..).zip(&mut lanes) {
            lane.queue.impair(Impairment { seed: impairment.seed.wrapping_add(direction), ..impairment });
            lane.take(now, &mut buffer)?;
            lane.give(now);
        }
    }
}

/// Waits until there is something to take or some time is over; answers whether the last of the three has ended.
fn wait(ends: [BorrowedFd<'_>; 3], longest: Option<Duration>) -> io::Result<bool> {
    let longest = longest.map(Timespec::try_from).transpose().map_err(io::Error::other)?;
    let mut polled = ends.map(|end| PollFd::from_borrowed_fd(end, PollFlags::IN));
    match poll(&mut polled, longest.as_ref()) {
        Ok(_) => Ok(!polled[2].revents().is_empty()),
        Err(Errno::INTR) => Ok(false),
        Err(error) => Err(error.into()),
    }
}
