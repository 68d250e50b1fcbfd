//! Notifications that wait for a session's client.

use std::{
    collections::VecDeque,
    task::{Context, Poll},
};

use futures::task::AtomicWaker;
use parking_lot::Mutex;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::Notification;

/// What may wait for one client.
const BYTES_MAX: usize = 64 << 20;

/// A session's notifications, from the node's reader to the connection's task.
#[derive(Debug, Default)]
pub struct Inbox {
    waiting: Mutex<Waiting>,
    waker: AtomicWaker,
}

#[derive(Debug, Default)]
struct Waiting {
    notifications: VecDeque<Notification>,
    bytes: usize,
    /// Something had to be left out.
    lost: bool,
}

impl Inbox {
    pub fn put(&self, notification: Notification) {
        let mut waiting = self.waiting.lock();
        waiting.bytes += notification.bytes();
        if waiting.bytes > BYTES_MAX {
            waiting.lost = true;
        }
        if waiting.lost {
            *waiting = Waiting { lost: true, ..Waiting::default() };
        } else {
            waiting.notifications.push_back(notification);
        }
        drop(waiting);
        self.waker.wake();
    }

    /// Something was missed: the session must not go on as if nothing was.
    pub(crate) fn lose(&self) {
        *self.waiting.lock() = Waiting { lost: true, ..Waiting::default() };
        self.waker.wake();
    }

    /// Ready as soon as there is something to take.
    pub fn poll_ready(&self, context: &mut Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        let waiting = self.waiting.lock();
        if waiting.lost || !waiting.notifications.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Everything that waits. An error ends the connection.
    pub fn take(&self) -> SqlResult<VecDeque<Notification>> {
        let waiting = std::mem::take(&mut *self.waiting.lock());
        if waiting.lost {
            let message = "terminating connection because notifications were lost";
            let error = SqlError::new(SqlState::ProgramLimitExceeded, message);
            return Err(error.with_detail("They came faster than the client or its node took them."));
        }
        Ok(waiting.notifications)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_takes_nothing_learns_that_it_has_missed_something() {
        let inbox = Inbox::default();
        let long = Notification { channel: "a".into(), payload: "x".repeat(7999).into(), pid: 1 };
        inbox.put(long.clone());
        assert_eq!(inbox.take().expect("one waits").len(), 1);
        for _ in 0..=BYTES_MAX / 7999 {
            inbox.put(long.clone());
        }
        assert!(inbox.take().is_err());
        assert!(inbox.take().expect("said once").is_empty());
    }
}
