//! Numbers of transactions: what `txid_current()` answers and rows keep as their `xmin`.
//!
//! Every transaction that writes needs one, so each node makes its own out of the time, and nobody waits for the cluster. In the
//! lowest bits stands the node, in as many as tell all members apart (`kv::Client::node_modulus`), so that two nodes do not make
//! the same. The lower half of a number, which is all that fits an
//! xid, returns after an hour; that it is the same for two changes of one row is as unlikely as for random numbers.

use std::{
    collections::VecDeque,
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
            let before = self.last.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(after(last)));
            let number = after(before.unwrap_or_else(|last| last));
            // The first ones mean something else.
            if number as u32 > FROZEN {
                return number;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
