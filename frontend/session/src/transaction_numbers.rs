//! Numbers of transactions: what `txid_current()` answers and rows keep as their `xmin`.
//!
//! Every transaction that writes needs one, so each node makes its own out of the time, and nobody waits for the cluster. In the
//! lowest bits stands the node, in as many as tell all members apart (`kv::Client::node_modulus`), so that two nodes do not make
//! the same. The lower half of a number, which is all that fits an
//! xid, returns after an hour; that it is the same for two changes of one row is as unlikely as for random numbers.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::atomic::{AtomicU64, Ordering},
};

use catalog::system_column::FROZEN;
use parking_lot::Mutex;

/// Ended transactions that are remembered: those of some seconds under full load, at two megabytes.
const ENDED_MAX: usize = 1 << 16;

/// The numbers that a process gives.
#[derive(Debug, Default)]
pub(crate) struct TransactionNumbers {
    /// The last one.
    last: AtomicU64,
    /// Transactions with a number that have ended, in the order of their ends.
    ended: Mutex<VecDeque<Ended>>,
}

/// How a transaction has ended.
#[derive(Clone, Copy, Debug)]
struct Ended {
    number: u64,
    committed: bool,
    /// Microseconds since 1970.
    at: i64,
}

impl TransactionNumbers {
    /// Remembers how a transaction has ended.
    pub(crate) fn end(&self, number: u64, committed: bool, at: i64) {
        let mut ended = self.ended.lock();
        if ended.len() == ENDED_MAX {
            ended.pop_front();
        }
        ended.push_back(Ended { number, committed, at });
    }

    /// Numbers of those that ended after a time.
    pub(crate) fn ended_after(&self, time: i64) -> Vec<u64> {
        let ended = self.ended.lock();
        ended.iter().rev().take_while(|one| one.at > time).map(|one| one.number).collect()
    }

    /// Whether a transaction has committed; `None` if it is not remembered.
    pub(crate) fn outcome(&self, number: u64) -> Option<bool> {
        self.ended.lock().iter().rev().find(|one| one.number == number).map(|one| one.committed)
    }

    /// A number that is greater than all before it, and congruent to the node's id.
    pub(crate) fn next(&self, micros: i64, node: u64, modulus: u64) -> u64 {
        loop {
            let after =
                |last: u64| (last / modulus + 1).max(micros.cast_unsigned() / modulus) * modulus + node % modulus;
            let before = self.last.try_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(after(last)));
            let number = after(before.unwrap_or_else(|last| last));
            // The first ones mean something else.
            if number as u32 > FROZEN {
                return number;
            }
        }
    }
}

/// The number that a transaction would have got when a snapshot was taken: its `backend_xmin`. The oracle may be ahead of the
/// clock, which is `now` in microseconds.
pub(crate) fn number_of_snapshot(snapshot: proto::Timestamp, now: i64) -> u64 {
    let number = (snapshot.millis() * 1000).min(now.cast_unsigned());
    number + u64::from((FROZEN + 1).saturating_sub(number as u32))
}

/// Up to this age, 18 minutes, `age()` counts microseconds. Beyond it, it counts milliseconds, which fit for twelve days.
const EXACT_AGE_MAX: u64 = 1 << 30;
/// Old numbers that a session remembers: two for each session of a large node.
const OLD_NUMBERS_MAX: usize = 1 << 14;

/// What one session needs for `age(xid)`.
///
/// By its 32 bits alone, an xid would seem to lie in the future after 36 minutes, just when a monitor should notice it. So the
/// session remembers the whole numbers of the old transactions and snapshots that it was shown.
#[derive(Debug, Default)]
pub(crate) struct Ages {
    old: BTreeMap<u32, u64>,
    /// When a statement began, and the number from which it counts while its transaction has none.
    reference: Option<(i64, u64)>,
}

impl Ages {
    /// Notes numbers that a system view shows at `now`, in microseconds. 0 stands for none.
    pub(crate) fn note_shown(&mut self, numbers: impl Iterator<Item = u64>, now: i64) {
        for number in numbers.filter(|number| *number != 0 && number + EXACT_AGE_MAX < now.cast_unsigned()) {
            if self.old.len() == OLD_NUMBERS_MAX {
                self.old.clear();
            }
            self.old.insert(number as u32, number);
        }
    }

    /// The number from which a statement counts: the same for all its rows.
    pub(crate) fn reference(&mut self, statement: i64, draw: impl FnOnce() -> u64) -> u64 {
        let known = self.reference.filter(|(of, _)| *of == statement);
        self.reference.insert(known.unwrap_or_else(|| (statement, draw()))).1
    }

    pub(crate) fn age(&self, xid: u32, reference: u64) -> i32 {
        match self.old.get(&xid).and_then(|number| reference.checked_sub(number + EXACT_AGE_MAX)) {
            Some(excess) => i32::try_from(EXACT_AGE_MAX + excess / 1000).unwrap_or(i32::MAX),
            None => (reference as u32).wrapping_sub(xid).cast_signed(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_age_of_a_shown_number_grows_for_days() {
        let now: u64 = 1_800_000_000_000_000;
        let numbers = [0, 1, 17, 19, 40, 72, 600, 10_000, 100_000].map(|minutes| now - minutes * 60_000_000);
        let mut ages = Ages::default();
        ages.note_shown(numbers.into_iter(), now.cast_signed());
        let found = numbers.map(|number| ages.age(number as u32, now));
        assert!(found.is_sorted_by(|a, b| a < b), "{found:?}");
        assert_eq!((found[0], found[1], found[8]), (0, 60_000_000, i32::MAX));
    }

    #[test]
    fn numbers_grow_and_tell_nodes_apart() {
        let numbers = TransactionNumbers::default();
        let (first, second) = (numbers.next(1_000_000, 1, 16), numbers.next(1_000_000, 1, 16));
        assert!(first < second && second < numbers.next(2_000_000, 1, 16));
        assert_ne!(first, TransactionNumbers::default().next(1_000_000, 2, 16));
    }

    #[test]
    fn nodes_1_and_17_never_share_a_number_and_numbers_grow_when_the_modulus_changes() {
        let (one, seventeen) = (TransactionNumbers::default(), TransactionNumbers::default());
        let of_one: Vec<u64> = (0..100).map(|_| one.next(1_000_000, 1, 32)).collect();
        assert!((0..100).all(|_| !of_one.contains(&seventeen.next(1_000_000, 17, 32))));
        assert!([32, 16, 128, 16].map(|modulus| seventeen.next(1_000_000, 17, modulus)).is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn ends_are_remembered() {
        let numbers = TransactionNumbers::default();
        numbers.end(16, true, 10);
        numbers.end(32, false, 20);
        assert_eq!([16, 32, 48].map(|number| numbers.outcome(number)), [Some(true), Some(false), None]);
        assert_eq!(numbers.ended_after(10), [32]);
    }

    #[test]
    fn an_xid_is_never_one_of_the_special_ones() {
        let numbers = TransactionNumbers::default();
        assert!(numbers.next(1 << 32, 0, 16) as u32 > FROZEN);
    }
}
