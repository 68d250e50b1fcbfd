//! Waits that end instead of a deadlock: those behind another request, and those for a table that somebody is locking exclusively.
//!
//! A table can be in many places, each with a lock of its own. An exclusive locker (see `kv::TableStep`) waits for everybody who has
//! locked rows anywhere. If one of these comes to a place that is closing and would wait there, a cycle of waits tells so: it may
//! pass.

use proto::TxnId;

use super::state::{State, Verdict};

impl State {
    /// Whether a transaction waits although no holder conflicts with it: for its turn, or because a table is closing.
    pub(super) fn may_pass(&self, txn: TxnId) -> bool {
        let Some(place) = self.waiting.get(&txn) else { return false };
        let Some(entry) = self.keys.get(&place.key) else { return false };
        let waiter = entry.queue.iter().find(|waiter| waiter.ticket == place.ticket);
        waiter.is_some_and(|waiter| !entry.holders.conflict(txn, waiter.mode))
    }

    /// Grants what a transaction [may have](Self::may_pass) without waiting.
    pub(super) fn let_pass(&mut self, txn: TxnId) -> bool {
        if !self.may_pass(txn) {
            return false;
        }
        let Some(place) = self.waiting.remove(&txn) else { return false };
        let Some(entry) = self.keys.get_mut(&place.key) else { return false };
        let Some(position) = entry.queue.iter().position(|waiter| waiter.ticket == place.ticket) else { return false };
        if entry.add(txn, entry.queue[position].mode, self.tenure) {
            self.held.entry(txn).or_default().push(place.key);
        }
        if let Some(waiter) = entry.queue.remove(position) {
            let _gone = waiter.verdict.send(Verdict::Granted);
        }
        true
    }

    /// A cycle of waits through `start` in which nobody may pass.
    pub(super) fn find_deadlock(&mut self, start: TxnId) -> Option<Vec<TxnId>> {
        loop {
            let cycle = self.find_cycle(start)?;
            if !cycle.iter().any(|txn| self.let_pass(*txn)) {
                return Some(cycle);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proto::{TableMode, kv::LockMode};
    use std::sync::Arc;

    use bytes::Bytes;
    use proto::kv::WaitPolicy;

    use super::*;
    use crate::locks::{LockTable, Wait};

    const BLOCK: Wait = Wait { policy: WaitPolicy::Block, timeout: None };

    fn key(name: &'static str) -> Bytes {
        Bytes::from_static(name.as_bytes())
    }

    #[tokio::test]
    async fn who_is_in_a_table_that_closes_gets_to_its_other_places() {
        let table = Arc::new(LockTable::default());
        table.lock_row(TxnId(1), &key("tab1row1"), LockMode::Update, BLOCK).await.expect("free");
        for place in ["tab1", "tab2"] {
            table
                .lock(TxnId(2), &key(place), TableMode::Closing.into(), BLOCK)
                .await
                .expect("writers are no hindrance");
        }
        let stranger = tokio::spawn({
            let table = table.clone();
            async move { table.lock_row(TxnId(3), &key("tab2row3"), LockMode::Update, BLOCK).await }
        });
        let exclusive = tokio::spawn({
            let table = table.clone();
            async move { table.lock(TxnId(2), &key("tab1"), TableMode::Exclusive.into(), BLOCK).await }
        });
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
        table.lock_row(TxnId(1), &key("tab2row1"), LockMode::Update, BLOCK).await.expect("it is in the table already");
        assert!(!stranger.is_finished() && !exclusive.is_finished());
        table.release_all(TxnId(1));
        exclusive.await.expect("no panic").expect("the table is empty");
        table.release_all(TxnId(2));
        stranger.await.expect("no panic").expect("the table is open again");
    }
}
