//! Notices on their way to the client, which gets them while their statement still runs.
//!
//! The session and the functions of its queries put notices in; the connection takes them out through a [`NoticeStream`] whenever
//! the statement waits. A routine that has raised one yields, so that this happens at once, and waits while the client does not
//! read: that bounds the queue for whatever can wait.

use std::{
    future::poll_fn,
    sync::{Arc, Weak},
    task::{Context, Poll, Waker},
};

use parking_lot::Mutex;
use sql_error::{Notice, Severity, SqlState};
use types::Encoding;

use crate::session::{Session, SessionHost};

/// Warnings of built-in functions that are kept for a client that does not read. Those cannot wait, so further ones are counted.
const WARNINGS_MAX: usize = 10_000;

/// Notices that are complete and were not sent yet.
#[derive(Default)]
pub(crate) struct NoticeQueue(Mutex<State>);

#[derive(Default)]
struct State {
    notices: Vec<Notice>,
    dropped: u64,
    /// The connection's output is full.
    stalled: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl NoticeQueue {
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.lock();
        let outcome = change(&mut state);
        let reader = if state.notices.is_empty() || state.stalled { None } else { state.reader.take() };
        let writer = if state.stalled { None } else { state.writer.take() };
        drop(state);
        reader.into_iter().chain(writer).for_each(Waker::wake);
        outcome
    }

    fn take(&self) -> Vec<Notice> {
        let (mut notices, dropped) = self.change(|state| {
            state.stalled = false;
            (std::mem::take(&mut state.notices), std::mem::take(&mut state.dropped))
        });
        if dropped > 0 {
            notices.push(Notice::warning(SqlState::Warning, format!("{dropped} more warnings were not sent")));
        }
        notices
    }

    /// Lets the connection send what is there.
    pub(crate) async fn deliver(&self) {
        tokio::task::yield_now().await;
        let has_room = |cx: &mut Context<'_>| {
            let mut state = self.0.lock();
            state.writer = state.stalled.then(|| cx.waker().clone());
            if state.stalled { Poll::Pending } else { Poll::Ready(()) }
        };
        poll_fn(has_room).await;
    }
}

impl SessionHost {
    /// Whether `client_min_messages` lets a notice through.
    fn is_wanted(&self, notice: &Notice) -> bool {
        let least = self.settings.lock().effective().min_notice;
        notice.severity == Severity::Info || least.is_some_and(|least| notice.severity >= least)
    }

    /// Queues a notice of a function, which may run on any thread.
    pub(crate) fn tell(&self, notice: Notice) {
        if self.is_wanted(&notice) {
            self.notices.change(|state| match state.notices.len() < WARNINGS_MAX {
                true => state.notices.push(notice),
                false => state.dropped += 1,
            });
        }
    }
}

impl Session {
    /// Queues the session's new notices, with the routines that run as their context; answers whether there were any.
    #[inline]
    pub(crate) fn publish_notices(&mut self) -> bool {
        !self.notices.is_empty() && self.publish_new()
    }

    fn publish_new(&mut self) -> bool {
        let mut new = std::mem::take(&mut self.notices);
        new.retain(|notice| self.state.host.is_wanted(notice));
        let complete = |Notice { severity, message }| {
            let message = self.routines.callers.locate(message);
            let message = match &self.state.format.names {
                Some(names) => names.spell_error(message),
                None => message,
            };
            Notice { severity, message }
        };
        let mut new: Vec<Notice> = new.into_iter().map(complete).collect();
        let any = !new.is_empty();
        self.state.host.notices.change(|state| state.notices.append(&mut new));
        any
    }

    /// Notices that `client_min_messages` lets through and that nobody has taken yet.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        self.publish_notices();
        self.state.host.notices.take()
    }

    /// Gives the notices of statements while these run.
    pub fn notice_stream(&self) -> NoticeStream {
        NoticeStream(Arc::downgrade(&self.state.host))
    }
}

/// The connection's end of a session's notices.
#[derive(Debug)]
pub struct NoticeStream(Weak<SessionHost>);

impl NoticeStream {
    /// The notices that wait, with the client's encoding. Without any the task is woken when one comes.
    pub fn poll(&self, cx: &Context<'_>) -> Option<(Vec<Notice>, Encoding)> {
        let host = self.0.upgrade()?;
        let is_empty = host.notices.change(|state| {
            state.stalled = false;
            let is_known = state.reader.as_ref().is_some_and(|known| known.will_wake(cx.waker()));
            if state.notices.is_empty() && !is_known {
                state.reader = Some(cx.waker().clone());
            }
            state.notices.is_empty()
        });
        if is_empty {
            return None;
        }
        let encoding = host.settings.lock().effective().format.encoding;
        Some((host.notices.take(), encoding))
    }

    /// Has routines wait behind their next notice, because the client does not read; or go on. Taking notices lets them go on, too.
    pub fn set_stalled(&self, stalled: bool) {
        if let Some(host) = self.0.upgrade() {
            host.notices.change(|state| state.stalled = stalled);
        }
    }
}
