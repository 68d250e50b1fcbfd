//! The tail of the queue: the oldest entry that a listener on any node has yet to get. Senders must not overwrite it.
//!
//! A tail never goes back, because a new listener begins at the newest entry. So a node may go by one that it has learned
//! earlier, and asks the others again only when that leaves it little room.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use proto::{NodeId, kv::NotificationTail};
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::time::Instant;

use crate::queue::SLOTS;

/// Entries from the tail on that may be in use. The other slots are for a LISTEN that has read its number and is not yet registered.
pub(crate) const ENTRIES_MAX: u64 = 16_000;
const _: () = assert!(ENTRIES_MAX < SLOTS);

/// How long a node that has stopped answering still counts, if it had a listener that was behind.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// What a node knows of the tail.
#[derive(Debug, Default)]
pub(crate) struct Tail(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    tail: NotificationTail,
    /// The last answers of the nodes that had a listener behind, and when they came.
    behind: BTreeMap<NodeId, (NotificationTail, Instant)>,
}

impl Tail {
    /// Entries in use once there is one with this number, at most.
    pub(crate) fn used(&self, number: u64) -> u64 {
        (number + 1).saturating_sub(self.0.lock().tail.number.max(1))
    }

    /// Takes over the answers of nodes, which were asked after the entry `committed` was. `None` is that of a node without listeners.
    pub(crate) fn learn(&self, committed: u64, answers: &[(NodeId, Option<NotificationTail>)], now: Instant) {
        let mut known = self.0.lock();
        for (node, answer) in answers {
            match answer.filter(|tail| tail.pid != 0) {
                Some(tail) => known.behind.insert(*node, (tail, now)),
                None => known.behind.remove(node),
            };
        }
        known.behind.retain(|_, (_, at)| now.duration_since(*at) < SILENCE_MAX);
        let tails = answers.iter().filter_map(|(_, tail)| *tail).chain(known.behind.values().map(|(tail, _)| *tail));
        let none = NotificationTail { number: committed + 1, pid: 0 };
        known.tail = tails.filter(|tail| tail.number <= committed).min_by_key(|tail| tail.number).unwrap_or(none);
    }

    /// Whether a listener holds the tail, and not just a node that is about to read it.
    pub(crate) fn is_held(&self) -> bool {
        self.0.lock().tail.pid != 0
    }

    /// Refuses an entry that would overwrite one that is needed.
    pub(crate) fn check_room(&self, number: u64) -> SqlResult<()> {
        if self.used(number) <= ENTRIES_MAX {
            return Ok(());
        }
        let error = SqlError::new(SqlState::ProgramLimitExceeded, "too many notifications in the NOTIFY queue");
        Err(match self.0.lock().tail.pid {
            0 => error.with_detail("A node with listeners has not read the oldest ones yet."),
            pid => error
                .with_detail(format!("The session with PID {pid} has not taken the oldest ones yet."))
                .with_hint("It must end its transaction and read from its connection, or be terminated."),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_listener_bounds_senders_until_its_node_has_been_silent_for_long() {
        let (tail, now) = (Tail::default(), Instant::now());
        let at = |node, number, pid| (NodeId(node), Some(NotificationTail { number, pid }));
        tail.learn(9000, &[at(1, 8990, 0), at(2, 100, 77), (NodeId(3), None)], now);
        tail.check_room(99 + ENTRIES_MAX).expect("the last one that fits");
        assert_eq!(tail.check_room(100 + ENTRIES_MAX).expect_err("is full").state(), SqlState::ProgramLimitExceeded);
        tail.learn(9000, &[at(1, 9001, 0)], now + SILENCE_MAX / 2);
        assert_eq!((tail.used(9000), tail.is_held()), (8901, true));
        tail.learn(9000, &[at(1, 9001, 0)], now + SILENCE_MAX);
        assert_eq!((tail.used(9000), tail.is_held()), (0, false));
    }
}
