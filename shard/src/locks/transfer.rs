//! Locks on their way to the next leader.
//!
//! They spare transactions a conflict when the lead is handed over in order. Commits rely on nothing here: what was locked in
//! another tenure is checked again.

use bytes::Bytes;
use prost::Message;
use proto::{
    TableMode, TxnId, is_in_table,
    kv::{self, LockMode},
};
use storage::Span;

use super::{Mode, table::LockTable};

/// Locks that are left to a successor. With more, it begins without any.
const LOCKS_MAX: usize = 16 << 10;

impl LockTable {
    /// Everything that is locked in a span, and its tables. Nothing if that is too much.
    pub(crate) fn export(&self, span: &Span) -> Bytes {
        let held = self.held_where(|key| concerns(span, key));
        if held.len() > LOCKS_MAX {
            return Bytes::new();
        }
        let lock = |(key, txn, mode): (Bytes, TxnId, Mode)| kv::HeldLock { key, txn: txn.0, mode: mode.code() };
        kv::TransferredLocks { locks: held.into_iter().map(lock).collect() }.encode_to_vec().into()
    }

    /// Takes over what the last leader has left. What somebody else holds here by now is left out.
    pub(crate) fn inherit(&self, transferred: &Bytes) {
        let Ok(transferred) = kv::TransferredLocks::decode(&transferred[..]) else { return };
        let (rows, tables): (Vec<_>, Vec<_>) = transferred.locks.into_iter().partition(|lock| is_in_table(&lock.key));
        for lock in tables.into_iter().chain(rows) {
            if let Some(mode) = Mode::from_code(lock.mode) {
                self.inherit_one(TxnId(lock.txn), &lock.key, mode);
            }
        }
    }

    /// Takes a lock that stood already, unless somebody else has it by now.
    fn inherit_one(&self, txn: TxnId, key: &Bytes, mode: Mode) {
        let mut state = self.state.lock();
        if let Mode::Row(mode) = mode
            && !state.enter_table(txn, key, mode)
        {
            return;
        }
        // Busy: whoever has been quicker keeps it.
        let _granted = state.request(txn, key, mode, false);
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
            Some(mode @ Mode::Table(_)) => self.inherit_one(txn, &proto::table_prefix(key), mode),
            Some(mode) => self.inherit_one(txn, key, mode),
            None => {}
        }
    }
}

/// Whether a key lies in a span, or is a table's that has keys there.
fn concerns(span: &Span, key: &Bytes) -> bool {
    if is_in_table(key) {
        return span.contains(key);
    }
    let ends_behind = span.end.is_empty() || key[..] < span.end[..];
    ends_behind && key[..] >= span.start[..span.start.len().min(key.len())]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::locks::state::Answer;

    fn key(name: &'static str) -> Bytes {
        Bytes::from_static(name.as_bytes())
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
        successor.inherit(&leader.export(&Span::new("tab1row1", "tab1row9")));
        assert!(successor.holds(TxnId(1), b"tab1row1", LockMode::Update));
        assert!(successor.holds(TxnId(2), b"tab1row1x", LockMode::KeyShare));
        assert!(successor.holds(TxnId(2), b"tab1", TableMode::Locking), "a row's lock comes with one on its table");
        assert!(!successor.holds(TxnId(1), b"tab1row9", LockMode::Update), "another shard's");
        assert!(!successor.holds(TxnId(3), b"tab2", TableMode::Exclusive), "another table's");
        let all = LockTable::default();
        assert!(matches!(all.request(TxnId(9), &key("tab1row9"), LockMode::Update.into(), false), Answer::Granted));
        all.inherit(&leader.export(&Span::default()));
        assert!(all.holds(TxnId(3), b"tab2", TableMode::Exclusive));
        assert!(!all.holds(TxnId(1), b"tab1row9", LockMode::Update), "somebody was quicker");
        all.inherit(&Bytes::from_static(b"\xff garbage"));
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
