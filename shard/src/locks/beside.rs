//! Transactions that stand still because another one of their session waits.
//!
//! A session has advisory locks by a transaction of their own. While one of the two waits, the other can end no more than if
//! it waited itself: who waits for its locks waits for that lock, too.

use proto::TxnId;
use tokio::time::Instant;

use super::{state::State, table::LockTable};

/// What a transaction stands still for.
pub(super) struct Standstill {
    pub(super) waiter: TxnId,
    pub(super) ticket: u64,
    pub(super) since: Instant,
}

/// A transaction stands still for as long as this lives.
pub(crate) struct Beside<'a> {
    table: &'a LockTable,
    txn: TxnId,
    ticket: u64,
}

impl LockTable {
    /// Notes that `txn` stands still while `waiter` waits.
    pub(crate) fn stand_beside(&self, txn: TxnId, waiter: TxnId) -> Option<Beside<'_>> {
        if txn == TxnId::default() {
            return None;
        }
        let mut state = self.state.lock();
        state.next_ticket += 1;
        let ticket = state.next_ticket;
        state.beside.insert(txn, Standstill { waiter, ticket, since: Instant::now() });
        Some(Beside { table: self, txn, ticket })
    }
}

impl State {
    /// The transaction that stands still while this one waits.
    pub(super) fn companion(&self, waiter: TxnId) -> Option<TxnId> {
        self.beside.iter().find(|(_, still)| still.waiter == waiter).map(|(txn, _)| *txn)
    }

    /// A wait and who waits; for a standstill those that it is for.
    pub(super) fn wait_of(&self, id: u64, txn: TxnId) -> (u64, TxnId) {
        let Some(still) = self.beside.get(&txn).filter(|still| still.ticket == id) else { return (id, txn) };
        let queued = self.waiting.get(&still.waiter).map(|place| place.ticket);
        let behind = self.behind_intents.get(&still.waiter).map(|wait| wait.ticket);
        (behind.or(queued).unwrap_or(id), still.waiter)
    }
}

impl Drop for Beside<'_> {
    fn drop(&mut self) {
        let mut state = self.table.state.lock();
        if state.beside.get(&self.txn).is_some_and(|still| still.ticket == self.ticket) {
            state.beside.remove(&self.txn);
        }
    }
}

#[cfg(test)]
mod tests {
    use proto::kv::LockMode;
    use std::{sync::Arc, time::Duration};

    use bytes::Bytes;
    use proto::kv::WaitPolicy;

    use super::*;
    use crate::locks::{Refusal, Wait};

    const BLOCK: Wait = Wait { policy: WaitPolicy::Block, timeout: None };

    /// Two sessions, each with two transactions: 1 and 2, 3 and 4. The first has a and wants b, the second the other way
    /// round, each with its other transaction.
    async fn second_wait(table: Arc<LockTable>) -> Result<(), Refusal> {
        let key = |name: &'static str| Bytes::from_static(name.as_bytes());
        table.lock(TxnId(1), &key("a"), LockMode::Update.into(), BLOCK).await.expect("free");
        table.lock(TxnId(3), &key("b"), LockMode::Update.into(), BLOCK).await.expect("free");
        let first = {
            let table = Arc::clone(&table);
            tokio::spawn(async move {
                let _still = table.stand_beside(TxnId(1), TxnId(2));
                table.lock(TxnId(2), &key("b"), LockMode::Update.into(), BLOCK).await
            })
        };
        for _ in 0..10 {
            tokio::task::yield_now().await;
        }
        let _still = table.stand_beside(TxnId(3), TxnId(4));
        let second = table.lock(TxnId(4), &key("a"), LockMode::Update.into(), BLOCK).await;
        table.release_all(TxnId(3));
        first.await.expect("no panic").expect("granted once the victim is gone");
        second
    }

    #[tokio::test]
    async fn sessions_deadlock_through_their_other_transactions() {
        let table = Arc::new(LockTable::default());
        let Err(Refusal::Deadlock(cycle)) = second_wait(Arc::clone(&table)).await else { panic!("a deadlock") };
        assert_eq!(cycle, [4, 1, 2, 3, 4].map(TxnId));
        assert!(table.waits(Duration::ZERO).is_empty());
    }
}
