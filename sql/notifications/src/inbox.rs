//! Notifications that wait for a session's client.
//!
//! They wait in memory while the node has room. Otherwise the inbox *falls behind*: it notes the first entry of the queue that it
//! lacks, and is refilled from there as its client takes what it has.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll},
};

use futures::task::AtomicWaker;
use parking_lot::Mutex;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::Notification;

/// What may wait in memory for all clients of a node.
const NODE_BYTES_MAX: usize = 64 << 20;
/// What may wait for one client even beyond that, so that a listener which keeps up does not fall behind because of others.
const OWN_BYTES: usize = 64 << 10;
/// What a connection takes at once.
const TAKEN_BYTES_MAX: usize = 256 << 10;
/// What an inbox pays for its reference to a notification.
const REFERENCE_BYTES: usize = size_of::<Arc<Held>>();

/// The memory that the inboxes of a node take.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budget(Arc<AtomicUsize>);

impl Budget {
    /// Counts a notification of this entry for as long as any inbox has it.
    pub(crate) fn hold(&self, number: u64, notification: Notification) -> Arc<Held> {
        let held = Held { number, notification, budget: self.clone() };
        self.0.fetch_add(held.bytes(), Ordering::Relaxed);
        Arc::new(held)
    }

    fn is_spent(&self) -> bool {
        self.0.load(Ordering::Relaxed) > NODE_BYTES_MAX
    }
}

/// A notification in memory, which the inboxes of its listeners share.
#[derive(Debug)]
pub(crate) struct Held {
    /// That of its entry.
    number: u64,
    notification: Notification,
    budget: Budget,
}

impl Held {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.notification.channel.len() + self.notification.payload.len()
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.budget.0.fetch_sub(self.bytes(), Ordering::Relaxed);
    }
}

/// One inbox's reference to a notification.
#[derive(Debug)]
struct Reference(Arc<Held>);

impl Reference {
    fn new(held: &Arc<Held>) -> Self {
        held.budget.0.fetch_add(REFERENCE_BYTES, Ordering::Relaxed);
        Self(Arc::clone(held))
    }
}

impl Drop for Reference {
    fn drop(&mut self) {
        self.0.budget.0.fetch_sub(REFERENCE_BYTES, Ordering::Relaxed);
    }
}

/// A session's notifications, from the node's reader to the connection's task.
#[derive(Debug, Default)]
pub struct Inbox {
    waiting: Mutex<Waiting>,
    waker: AtomicWaker,
}

#[derive(Debug, Default)]
struct Waiting {
    notifications: VecDeque<Reference>,
    bytes: usize,
    /// The entry of the last notification that was put. An entry is in memory as a whole or not at all.
    newest: u64,
    /// The first entry that it lacks, while it is behind.
    behind: Option<u64>,
    /// Something had to be left out.
    lost: bool,
}

impl Waiting {
    fn push(&mut self, held: &Arc<Held>) {
        assert!(held.number >= self.newest, "notifications come in the order of their entries");
        (self.newest, self.bytes) = (held.number, self.bytes + held.bytes());
        self.notifications.push_back(Reference::new(held));
    }
}

impl Inbox {
    /// Adds a notification unless the inbox is behind. Answers whether it has fallen behind just now.
    pub(crate) fn put(&self, held: &Arc<Held>) -> bool {
        let mut waiting = self.waiting.lock();
        if waiting.lost || waiting.behind.is_some() {
            return false;
        }
        if held.number != waiting.newest && waiting.bytes > OWN_BYTES && held.budget.is_spent() {
            waiting.behind = Some(held.number);
            return true;
        }
        waiting.push(held);
        drop(waiting);
        self.waker.wake();
        false
    }

    /// The first entry that it lacks, while it is behind.
    pub(crate) fn behind(&self) -> Option<u64> {
        self.waiting.lock().behind
    }

    /// The same once its client has taken all that is in memory.
    pub(crate) fn refill_from(&self) -> Option<u64> {
        let waiting = self.waiting.lock();
        waiting.behind.filter(|_| waiting.notifications.is_empty())
    }

    /// Adds what it has lacked up to the entry `behind`; `None` if it has caught up.
    pub(crate) fn refill(&self, notifications: &[Arc<Held>], behind: Option<u64>) {
        let mut waiting = self.waiting.lock();
        notifications.iter().for_each(|held| waiting.push(held));
        waiting.behind = behind;
        drop(waiting);
        self.waker.wake();
    }

    /// Something was missed: the session must not go on as if nothing was.
    pub(crate) fn lose(&self) {
        *self.waiting.lock() = Waiting { lost: true, ..Waiting::default() };
        self.waker.wake();
    }

    /// Whether anything is yet to be taken of the entries up to `until`. The first call sets that to the newest one that the inbox is due.
    pub(crate) fn is_pending(&self, until: &mut Option<u64>, newest: impl FnOnce() -> u64) -> bool {
        let waiting = self.waiting.lock();
        let (next, lost) = (waiting.notifications.front().map(|first| first.0.number).or(waiting.behind), waiting.lost);
        // The hub locks its listeners before an inbox.
        drop(waiting);
        lost || next.is_some_and(|next| next <= *until.get_or_insert_with(newest))
    }

    /// Ready as soon as there is something to take.
    pub fn poll_ready(&self, context: &mut Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        let waiting = self.waiting.lock();
        if waiting.lost || !waiting.notifications.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Ready as soon as there is something to take, or the inbox is no longer behind the entry `until`.
    pub fn poll_refilled(&self, context: &mut Context<'_>, until: u64) -> Poll<()> {
        let is_ready = self.poll_ready(context).is_ready() || self.behind().is_none_or(|behind| behind > until);
        if is_ready { Poll::Ready(()) } else { Poll::Pending }
    }

    /// The oldest notifications in memory. An error ends the connection.
    pub(crate) fn take(&self) -> SqlResult<Vec<Notification>> {
        let mut waiting = self.waiting.lock();
        if std::mem::take(&mut waiting.lost) {
            let message = "terminating connection because notifications were lost";
            let error = SqlError::new(SqlState::ProgramLimitExceeded, message);
            return Err(error.with_detail("They were overwritten while this node could not be reached."));
        }
        let (mut taken, mut bytes) = (Vec::new(), 0);
        while bytes < TAKEN_BYTES_MAX
            && let Some(reference) = waiting.notifications.pop_front()
        {
            bytes += reference.0.bytes();
            taken.push(reference.0.notification.clone());
        }
        waiting.bytes -= bytes;
        if waiting.notifications.is_empty() {
            waiting.notifications = VecDeque::new();
        }
        Ok(taken)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn long(budget: &Budget, number: u64) -> Arc<Held> {
        budget.hold(number, Notification { channel: "a".into(), payload: "x".repeat(7999).into(), pid: 1 })
    }

    fn drain(inbox: &Inbox) -> usize {
        std::iter::from_fn(|| Some(inbox.take().expect("nothing is lost").len()).filter(|count| *count > 0)).sum()
    }

    #[test]
    fn an_inbox_falls_behind_between_two_entries_and_leaves_others_their_room() {
        let (budget, slow, quick) = (Budget::default(), Inbox::default(), Inbox::default());
        let behind = (1..).find(|number| (0..3).any(|_| slow.put(&long(&budget, *number)))).expect("room is bounded");
        assert_eq!((slow.behind(), slow.refill_from()), (Some(behind), None));
        assert!(!slow.put(&long(&budget, behind + 1)) && !quick.put(&long(&budget, behind + 1)));
        assert_eq!((drain(&slow) as u64, drain(&quick)), (3 * (behind - 1), 1));
        assert_eq!((slow.refill_from(), budget.0.load(Ordering::Relaxed)), (Some(behind), 0));
    }

    #[test]
    fn listeners_share_the_memory_of_a_notification() {
        let (budget, inboxes) = (Budget::default(), [(); 100].map(|()| Inbox::default()));
        for held in (1..=1000).map(|number| long(&budget, number)) {
            assert!(inboxes.iter().all(|inbox| !inbox.put(&held)));
        }
        drop(inboxes);
        assert_eq!(budget.0.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn a_client_learns_that_it_has_missed_something() {
        let inbox = Inbox::default();
        inbox.lose();
        assert!(inbox.take().is_err());
        assert!(inbox.take().expect("said once").is_empty());
    }
}
