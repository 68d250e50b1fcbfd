//! The tenures through which a transaction has kept all its locks.
//!
//! A lock from an earlier tenure is normally vouched for by the row's version and the table's fence being unchanged. That fails for the
//! modes that announce no write: others may index the table under them, and update the row under KEY SHARE. Every split and merge
//! begins a new tenure. So for holders of such locks the table remembers the tenures in which they asked, and forgets them as soon as
//! it takes any lock from them.
//!
//! # Invariants
//! * Taking locks away ends the tenure under the same mutex, so a tenure that was forgotten is never noted again.

use proto::{TableMode, TxnId, kv::LockMode};

use super::LockTable;

/// Tenures remembered for one transaction. Locks from further ones are checked by version.
const TENURES_MAX: usize = 64;

impl LockTable {
    /// The tenure of a request that is about to lock rows, which `name` makes of the count of [seizures](Self::seizures).
    pub(crate) fn enter_tenure(&self, txn: TxnId, mode: LockMode, name: impl FnOnce(u64) -> u64) -> u64 {
        let mut state = self.state.lock();
        let tenure = name(self.seizures());
        if mode.table_mode() == TableMode::Locking || state.tenures.contains_key(&txn) {
            // Listed as an owner, so that the entry goes even if no lock is granted and the coordinator dies.
            state.held.entry(txn).or_default();
            let known = state.tenures.entry(txn).or_default();
            if known.len() < TENURES_MAX && !known.contains(&tenure) {
                known.push(tenure);
            }
        }
        tenure
    }

    /// Those other than the present one. A lock that was granted in one of them and is held now has been held ever since.
    pub(crate) fn unbroken_tenures(&self, txn: TxnId, present: u64) -> Vec<u64> {
        let state = self.state.lock();
        state.tenures.get(&txn).into_iter().flatten().copied().filter(|tenure| *tenure != present).collect()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use storage::Span;

    use super::*;

    #[test]
    fn a_lost_lock_breaks_its_holders_tenures_for_good() {
        let losses: [fn(&LockTable); 2] = [
            |table| table.forget_rows(&Span::new("tab1", "tab2")),
            |table| assert_eq!(table.release_where(|txn| txn == TxnId(1)), 1),
        ];
        for lose in losses {
            let table = LockTable::default();
            let lock = |txn, key: &'static str| {
                let tenure = table.enter_tenure(TxnId(txn), LockMode::KeyShare, |seizures| seizures);
                assert_eq!(table.grant_rows(TxnId(txn), &[Bytes::from(key)], LockMode::KeyShare, |_| true), 1);
                tenure
            };
            let (first, other) = (lock(1, "tab1row1"), lock(2, "tab2row1"));
            lose(&table);
            let present = lock(1, "tab1row1");
            assert_ne!(present, first);
            assert!(table.unbroken_tenures(TxnId(1), present).is_empty());
            assert_eq!(table.unbroken_tenures(TxnId(2), present), [other]);
        }
    }
}
