//! Row locks for the time of one request.
//!
//! A large transaction writes many new keys, each locked from when it is found free until its intent stands. To note them among
//! all that the transaction holds, and to find them there again, would cost more than the locks.

use std::sync::Arc;

use bytes::Bytes;
use proto::TxnId;

use super::LockTable;

/// Locked keys, free again when this is dropped.
pub(crate) struct Lent {
    table: Arc<LockTable>,
    txn: TxnId,
    keys: Vec<Bytes>,
}

impl Lent {
    /// Locks all keys, or answers the first that somebody has locked or waits for.
    pub(crate) fn take(table: &Arc<LockTable>, txn: TxnId, mut keys: Vec<Bytes>) -> Result<Self, Bytes> {
        let done = table.state.lock().lend_rows(txn, &keys);
        let taken = keys.get(done).cloned();
        keys.truncate(done);
        let lent = Self { table: Arc::clone(table), txn, keys };
        taken.map_or(Ok(lent), Err)
    }

    pub(crate) fn keys(&self) -> &[Bytes] {
        &self.keys
    }

    /// Leaves the locks to the transaction, until its end.
    pub(crate) fn keep(mut self) {
        let keys = std::mem::take(&mut self.keys);
        if !keys.is_empty() {
            self.table.state.lock().held.entry(self.txn).or_default().extend(keys);
        }
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        if !self.keys.is_empty() {
            let mut state = self.table.state.lock();
            self.keys.iter().for_each(|key| state.drop_holder(self.txn, key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::kv::LockMode;

    #[test]
    fn keys_are_lent_all_or_none_and_come_back() {
        let table = Arc::new(LockTable::default());
        let keys = |names: &[&'static str]| names.iter().map(|name| Bytes::from(*name)).collect::<Vec<_>>();
        let Ok(lent) = Lent::take(&table, TxnId(1), keys(&["tab_a", "tab_b"])) else { panic!("nobody has them") };
        assert!(table.holds(TxnId(1), b"tab_b", LockMode::Update));
        assert_eq!(Lent::take(&table, TxnId(2), keys(&["tab_c", "tab_b"])).err().as_deref(), Some(&b"tab_b"[..]));
        drop(lent);
        let Ok(lent) = Lent::take(&table, TxnId(2), keys(&["tab_b", "tab_c"])) else { panic!("both are free again") };
        lent.keep();
        assert!(table.holds(TxnId(2), b"tab_c", LockMode::Update));
        assert!(Lent::take(&table, TxnId(2), keys(&["tab_c"])).is_err(), "its own are not lent");
        table.release_all(TxnId(2));
        table.release_all(TxnId(1));
        assert_eq!(table.counts(), (0, 0));
    }
}
