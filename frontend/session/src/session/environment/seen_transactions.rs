//! Which transactions a snapshot sees, and how transactions have ended: `pg_current_snapshot()`, `pg_xact_status()`.
//!
//! Numbers of transactions are made by each node, so every node is asked which of its own run. One that ended while the running
//! statement did is counted as running: the statement's rows may be those from before.

use std::sync::Arc;

use catalog_store::prepared_transactions;
use functions::{RunningTransactions, host::Process};
use sql_error::SqlResult;

use crate::session::{SessionHost, environment::host::wait};

impl SessionHost {
    /// The number of the open transaction, if it has one.
    pub(crate) fn own_number(&self) -> Option<u64> {
        self.numbered.lock().map(|(_, number)| number)
    }

    /// What numbers the transaction that began at this time. One that only locks rows needs a number too, by which `pg_locks` names it
    /// to those who wait.
    pub(crate) fn numbering(self: &Arc<Self>, began: i64) -> Box<dyn FnOnce() + Send + Sync> {
        let host = Arc::downgrade(self);
        Box::new(move || {
            if let Some(host) = host.upgrade() {
                host.assign_number(began);
            }
        })
    }

    /// The number of the transaction that began at this time, which gets one now if it has none.
    pub(crate) fn assign_number(&self, began: i64) -> u64 {
        let mut numbered = self.numbered.lock();
        let known = numbered.filter(|(owner, _)| *owner == began);
        numbered.insert(known.unwrap_or_else(|| (began, self.engine.new_transaction_number()))).1
    }

    /// The transaction has ended.
    pub(crate) fn end_number(&self, committed: bool) {
        if let Some(number) = self.own_number() {
            self.engine.transactions().end(number, committed, access::clock::micros_now());
        }
        *self.numbered.lock() = None;
        self.drawn_numbers.lock().clear();
    }

    /// What the running statement sees, which began at this time, as its transaction did at the other.
    pub(crate) fn seen_transactions(&self, transaction: i64, statement: i64) -> SqlResult<RunningTransactions> {
        let snapshot_stays = self.mode.lock().is_some_and(|mode| mode.isolation.has_one_snapshot());
        let since = if snapshot_stays { transaction } else { statement };
        let end = self.engine.new_transaction_number();
        let (client, own) = (self.engine.client(), self.engine.running_transactions(since));
        let (others, prepared) = wait(async {
            let others = client.other_transactions(since).await;
            (others, prepared_transactions::all(client).await)
        });
        let prepared = prepared?.into_iter().map(|entry| entry.number);
        let mut running: Vec<u64> = own.into_iter().chain(others).chain(prepared).filter(|one| *one < end).collect();
        running.sort_unstable();
        running.dedup();
        Ok(RunningTransactions { running, end })
    }

    /// Whether a transaction has committed; `None` if nobody remembers.
    pub(crate) fn outcome_of(&self, number: u64) -> Option<bool> {
        let own = self.engine.transactions().outcome(number);
        own.or_else(|| wait(self.engine.client().outcome_elsewhere(number)))
    }

    /// `pg_xact_status`
    pub(crate) fn status_of(&self, number: u64) -> SqlResult<Option<&'static str>> {
        if let Some(committed) = self.outcome_of(number) {
            return Ok(Some(if committed { "committed" } else { "aborted" }));
        }
        let now = self.clock_time().unwrap_or(i64::MAX);
        let runs = self.seen_transactions(now, now)?.running.binary_search(&number).is_ok();
        Ok(runs.then_some("in progress"))
    }
}
