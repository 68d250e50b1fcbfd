//! The LSNs of journaled transactions.
//!
//! A consumer resumes at the LSN of the last message that it has, so no two messages share one, and each has the same in every
//! reading. Commit timestamps will not do: transactions may have the same, and there is no room between them.
//!
//! An LSN has a timestamp's milliseconds. Its counter is:
//! * 0 for a position between transactions, such as a slot's beginning, a keepalive or `pg_current_wal_lsn()`;
//! * in the lower half for a timestamp that was reserved, by a long journal or a message;
//! * in the upper half for what is counted: the transactions of that millisecond in the order of timestamp and id, each with its
//!   Begin, its steps unless it has reserved them, its commit and its end.

use kv::Reserved;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult};

const HALF: u64 = 1 << (Timestamp::COUNTER_BITS - 1);
/// Begin, commit and end.
const OWN_POSITIONS: u64 = 3;

/// The last timestamp before the millisecond of an LSN.
pub(crate) fn before_millisecond(lsn: u64) -> Timestamp {
    Timestamp::from_millis(Timestamp(lsn).millis()).prev()
}

/// The LSN of an even timestamp that somebody has to themselves.
pub(crate) fn of_reserved(timestamp: Timestamp) -> u64 {
    debug_assert!(timestamp.0.is_multiple_of(2), "two timestamps make one position");
    let first = Timestamp::from_millis(timestamp.millis()).0;
    first + (timestamp.0 - first) / 2 + 1
}

/// Counts the transactions of one millisecond.
pub(super) struct Counter {
    next: u64,
    /// Positions for steps, beside those that every transaction needs.
    spare: u64,
}

/// Those of one transaction.
pub(super) struct Positions {
    begin: u64,
    pub(super) commit: u64,
    reserved: Option<Reserved>,
}

impl Counter {
    pub(super) fn new(millisecond: u64, transactions: usize) -> SqlResult<Self> {
        let spare = (HALF - 1).checked_sub(transactions as u64 * OWN_POSITIONS);
        let spare = spare.ok_or_else(|| SqlError::internal("a millisecond has more commits than LSNs"))?;
        Ok(Self { next: Timestamp::from_millis(millisecond).0 + HALF + 1, spare })
    }

    pub(super) fn take(&mut self, last_step: u64, reserved: Option<Reserved>) -> Positions {
        let wanted = if reserved.is_some() { 0 } else { last_step };
        if wanted > self.spare {
            tracing::warn!(lsn = crate::show_lsn(self.next), "changes share an LSN: their millisecond has too many");
        }
        let (begin, steps) = (self.next, wanted.min(self.spare));
        (self.next, self.spare) = (begin + steps + OWN_POSITIONS, self.spare - steps);
        Positions { begin, commit: begin + steps + 1, reserved }
    }
}

impl Positions {
    /// That of Begin for step 0.
    pub(super) fn of_step(&self, step: u64) -> SqlResult<u64> {
        let lsn = match &self.reserved {
            Some(reserved) => of_reserved(reserved.of_step(step).ok_or_else(catalog_store::journal::damaged)?),
            None => (self.begin + step).min(self.commit - 1),
        };
        debug_assert!(lsn < self.commit, "a consumer that resumes at a change gets its transaction again");
        Ok(lsn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_messages_of_a_millisecond_share_a_position() {
        let (first, next) = (Timestamp::from_millis(7).0, Timestamp::from_millis(8).0);
        let reserved = Reserved::decode(&(next - 2 * 1000).to_be_bytes());
        let (mut counter, mut all) = (Counter::new(7, 3).unwrap(), vec![first, next, of_reserved(Timestamp(first))]);
        for (steps, reserved) in [(2, None), (999, Some(reserved)), (kv::SHORT_JOURNAL_STEPS, None)] {
            let positions = counter.take(steps, reserved);
            let mut own: Vec<u64> = (0..=steps).map(|step| positions.of_step(step).unwrap()).collect();
            own.extend([positions.commit, positions.commit + 1]);
            assert!(own.is_sorted() && first < own[0] && positions.commit + 1 < next);
            all.extend(own);
        }
        assert_eq!(all.iter().collect::<std::collections::BTreeSet<_>>().len(), all.len());
    }

    #[test]
    fn commits_stay_apart_and_within_a_millisecond_that_overflows() {
        let mut counter = Counter::new(7, 1000).unwrap();
        let commits: Vec<u64> = (0..1000).map(|_| counter.take(kv::SHORT_JOURNAL_STEPS, None).commit).collect();
        assert!(commits.is_sorted_by(|one, next| one + 2 < *next));
        assert!(commits[999] + 1 < Timestamp::from_millis(8).0);
    }
}
