//! Locks on their way to the next leader. They keep their tenures, so a handover aborts nobody.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;
use proto::{
    TableMode, TxnId, is_in_table,
    kv::{self, LockMode},
};
use storage::Span;

use super::{
    Mode,
    holders::Holder,
    state::{Answer, Tenure},
    table::LockTable,
};

/// The locks of a span, encoded for a successor.
pub(crate) struct Exported {
    pub(crate) payload: Bytes,
    /// Otherwise the transactions with the most locks are left out.
    pub(crate) is_whole: bool,
}

impl LockTable {
    /// Everything that is locked in a span, and its tables, as far as it fits into so many bytes.
    pub(crate) fn export(&self, span: &Span, bytes_max: usize) -> Exported {
        let mut by_txn: BTreeMap<TxnId, kv::HeldLocks> = BTreeMap::new();
        for (key, entry) in self.state.lock().keys.iter().filter(|(key, _)| concerns(span, key)) {
            for held in entry.holders.iter() {
                let (txn, mode, tenure) = (held.txn.0, held.mode.code(), held.tenure.0);
                by_txn.entry(held.txn).or_default().locks.push(kv::HeldLock { key: key.clone(), txn, mode, tenure });
            }
        }
        let mut of_txns: Vec<kv::HeldLocks> = by_txn.into_values().collect();
        of_txns.sort_by_key(|held| held.locks.len());
        // Messages that follow each other are read as one.
        let mut payload = Vec::new();
        for mut held in of_txns {
            if payload.len() + held.encoded_len() > bytes_max {
                return Exported { payload: payload.into(), is_whole: false };
            }
            held.locks.sort_unstable_by(|a, b| a.key.cmp(&b.key));
            payload.extend(held.encode_to_vec());
        }
        Exported { payload: payload.into(), is_whole: true }
    }

    /// Takes over what the last leader has left. What somebody else holds here by now is left out.
    pub(crate) fn inherit(&self, transferred: &Bytes) {
        let Ok(transferred) = kv::HeldLocks::decode(&transferred[..]) else { return };
        let (rows, tables): (Vec<_>, Vec<_>) = transferred.locks.into_iter().partition(|lock| is_in_table(&lock.key));
        for lock in tables.into_iter().chain(rows) {
            if let Some(mode) = Mode::from_code(lock.mode) {
                // A binary below cluster version 4 names no tenure.
                self.inherit_one(TxnId(lock.txn), &lock.key, mode, (lock.tenure != 0).then_some(Tenure(lock.tenure)));
            }
        }
    }

    /// Takes a lock that stood already, unless somebody else has it by now.
    fn inherit_one(&self, txn: TxnId, key: &Bytes, mode: Mode, tenure: Option<Tenure>) {
        let mut state = self.state.lock();
        if let Mode::Row(mode) = mode
            && !state.enter_table(txn, key, mode)
        {
            return;
        }
        if matches!(state.request(txn, key, mode, false), Answer::Granted)
            && let Some((tenure, entry)) = tenure.zip(state.keys.get_mut(key))
        {
            entry.holders.update(txn, |held| Holder { tenure, ..held });
        }
    }
}

impl LockTable {
    /// Sees to it that a transaction has a share of a row's table. Answers the code of its lock on the row, or that of the share
    /// where it has none: its intent keeps others out there. `None` if somebody locks the table exclusively.
    pub(crate) fn secure(&self, txn: TxnId, key: &Bytes) -> Option<u32> {
        let held = self.mode_of(txn, key).unwrap_or(TableMode::Writing.into());
        let mode = if let Mode::Row(mode) = held { mode } else { LockMode::Update };
        self.state.lock().enter_table(txn, key, mode).then(|| held.code())
    }

    /// Takes a lock that was [secured](Self::secure) under another leader.
    pub(crate) fn take_secured(&self, txn: TxnId, key: &Bytes, code: u32) {
        match Mode::from_code(code) {
            Some(mode @ Mode::Table(_)) => self.inherit_one(txn, &proto::table_prefix(key), mode, None),
            Some(mode) => self.inherit_one(txn, key, mode, None),
            None => {}
        }
    }
}

/// Whether a key lies in a span, or is a table's that has keys there.
pub(super) fn concerns(span: &Span, key: &Bytes) -> bool {
    if is_in_table(key) {
        return span.contains(key);
    }
    let ends_behind = span.end.is_empty() || key[..] < span.end[..];
    ends_behind && key[..] >= span.start[..span.start.len().min(key.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &'static str) -> Bytes {
        Bytes::from_static(name.as_bytes())
    }

    #[test]
    fn new_shards_need_the_locks_of_rows_and_those_that_keep_writers_from_a_table() {
        for (name, mode, is_needed) in [
            ("tab1", TableMode::Exclusive.into(), false),
            ("tab2", TableMode::Writing.into(), false),
            ("tab2", TableMode::Frozen.into(), true),
            ("tab3", TableMode::Exclusive.into(), true),
            ("tab2row1", LockMode::Update.into(), false),
            ("tab2row5", LockMode::KeyShare.into(), true),
        ] {
            let locks = LockTable::default();
            assert!(matches!(locks.request(TxnId(1), &key(name), mode, false), Answer::Granted));
            assert_eq!(locks.has_locks_in(&Span::new("tab2row5", "")), is_needed, "{name}");
        }
    }

    #[test]
    fn a_successor_keeps_out_whoever_the_leader_kept_out() {
        let leader = LockTable::default();
        let held = [
            ("tab1", TxnId(1), TableMode::Writing.into()),
            ("tab1row1", TxnId(1), LockMode::Update.into()),
            ("tab1row1x", TxnId(2), LockMode::KeyShare.into()),
            ("tab1row9", TxnId(1), LockMode::Update.into()),
            ("tab2", TxnId(3), TableMode::Exclusive.into()),
        ];
        for (name, txn, mode) in held {
            assert!(matches!(leader.request(txn, &key(name), mode, false), Answer::Granted));
        }
        let successor = LockTable::default();
        successor.inherit(&leader.export(&Span::new("tab1row1", "tab1row9"), usize::MAX).payload);
        assert_eq!(successor.tenure_of(TxnId(1), b"tab1row1"), leader.tenure_of(TxnId(1), b"tab1row1"));
        assert!(successor.holds(TxnId(1), b"tab1row1", LockMode::Update));
        assert!(successor.holds(TxnId(2), b"tab1row1x", LockMode::KeyShare));
        assert!(successor.holds(TxnId(2), b"tab1", TableMode::Locking), "a row's lock comes with one on its table");
        assert!(!successor.holds(TxnId(1), b"tab1row9", LockMode::Update), "another shard's");
        assert!(!successor.holds(TxnId(3), b"tab2", TableMode::Exclusive), "another table's");
        let all = LockTable::default();
        assert!(matches!(all.request(TxnId(9), &key("tab1row9"), LockMode::Update.into(), false), Answer::Granted));
        all.inherit(&leader.export(&Span::default(), usize::MAX).payload);
        assert!(all.holds(TxnId(3), b"tab2", TableMode::Exclusive));
        assert!(!all.holds(TxnId(1), b"tab1row9", LockMode::Update), "somebody was quicker");
        all.inherit(&Bytes::from_static(b"\xff garbage"));

        let (part, cramped) = (leader.export(&Span::default(), 100), LockTable::default());
        cramped.inherit(&part.payload);
        assert!(!part.is_whole && cramped.owners() == [TxnId(2), TxnId(3)], "whole transactions, the smallest first");
    }

    #[test]
    fn a_secured_lock_is_as_strong_under_the_next_leader() {
        let leader = LockTable::default();
        for (name, mode) in [("tab1", TableMode::Writing.into()), ("tab1row1", LockMode::KeyShare.into())] {
            assert!(matches!(leader.request(TxnId(1), &key(name), mode, false), Answer::Granted));
        }
        let secured = ["tab1row1", "tab2row1"].map(|name| (key(name), leader.secure(TxnId(1), &key(name))));
        let next = LockTable::default();
        secured.iter().for_each(|(key, code)| next.take_secured(TxnId(1), key, code.expect("nobody is in the way")));
        let takes = |name, mode| matches!(next.request(TxnId(2), &key(name), mode, false), Answer::Granted);
        assert!(takes("tab1row1", LockMode::NoKeyUpdate.into()) && !takes("tab1row1", LockMode::Update.into()));
        assert!(takes("tab2row1", LockMode::Update.into()), "only written: its intent keeps others out");
        assert!(!takes("tab1", TableMode::Exclusive.into()) && !takes("tab2", TableMode::Exclusive.into()));
        assert!(matches!(leader.request(TxnId(3), &key("tab3"), TableMode::Exclusive.into(), false), Answer::Granted));
        assert_eq!(leader.secure(TxnId(1), &key("tab3row1")), None);
    }
}
