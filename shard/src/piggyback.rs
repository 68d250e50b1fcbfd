//! Decisions and resolutions that wait for another entry of the log to carry them.
//!
//! Once a parallel commit is acknowledged and its locks are released, usually nobody waits for the rest of it. So under load that needs no
//! round of consensus of its own. Both commands can be applied twice, so whoever does not hear that one was applied proposes it again.

use std::time::Duration;

use parking_lot::Mutex;
use proto::{TxnId, kv};
use tokio::{sync::oneshot, time::timeout};

use crate::serving::At;

/// How long a command waits. Meanwhile scans merge its transaction's intents into what they read.
const WAIT: Duration = Duration::from_millis(150);
/// Commands that wait at once, and so in one entry. A further one is proposed at once, and carries them.
const QUEUED_MAX: usize = 64;

pub(crate) enum Piggyback {
    /// Commits a staged transaction.
    Decide(kv::DecideCommand),
    Resolve(kv::ResolveCommand),
}

/// Why a command that has waited was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Applied {
    /// Another entry has carried it.
    Carried,
    /// Somebody could not go on without it.
    Demanded,
}

#[derive(Default)]
pub(crate) struct PiggybackQueue(Mutex<Vec<Queued>>);

struct Queued {
    at: At,
    command: Piggyback,
    applied: oneshot::Sender<Applied>,
}

/// Whom to tell once an entry is applied. Dropped before, it leaves them to propose their commands themselves.
#[derive(Default)]
pub(crate) struct Waiters(Vec<oneshot::Sender<Applied>>);

impl Waiters {
    pub(crate) fn tell(self, applied: Applied) {
        for waiter in self.0 {
            let _gone = waiter.send(applied);
        }
    }
}

impl Piggyback {
    fn txn(&self) -> TxnId {
        match self {
            Self::Decide(decide) => TxnId(decide.txn),
            Self::Resolve(resolve) => TxnId(resolve.txn),
        }
    }
}

impl PiggybackQueue {
    /// Waits for an entry to carry a command. `None` if the caller has to propose it.
    pub(crate) async fn wait(&self, at: At, command: Piggyback) -> Option<Applied> {
        let txn = command.txn();
        let mut applied = self.push(at, command)?;
        match timeout(WAIT, &mut applied).await {
            Ok(outcome) => outcome.ok(),
            Err(_) => {
                // That drops the sender, unless a proposal has it.
                self.0.lock().retain(|queued| queued.command.txn() != txn);
                applied.await.ok()
            }
        }
    }

    fn push(&self, at: At, command: Piggyback) -> Option<oneshot::Receiver<Applied>> {
        let mut queue = self.0.lock();
        (queue.len() < QUEUED_MAX).then(|| {
            let (applied, receiver) = oneshot::channel();
            queue.push(Queued { at, command, applied });
            receiver
        })
    }

    /// Empties the queue into an entry. Commands of another epoch or term are dropped: their keys were checked against another range.
    pub(crate) fn drain_into(&self, at: At, entry: &mut kv::Command) -> Waiters {
        let (queue, mut waiters) = (std::mem::take(&mut *self.0.lock()), Waiters::default());
        for queued in queue.into_iter().filter(|queued| queued.at == at) {
            match queued.command {
                Piggyback::Decide(decide) => entry.decisions.push(decide),
                Piggyback::Resolve(resolve) => entry.resolutions.push(resolve),
            }
            waiters.0.push(queued.applied);
        }
        waiters
    }

    /// Takes a transaction's decision out, for somebody who needs it now.
    pub(crate) fn take_decision(&self, txn: TxnId) -> Option<(kv::DecideCommand, Waiters)> {
        let mut queue = self.0.lock();
        let (place, decide) = queue.iter().enumerate().find_map(|(place, queued)| match &queued.command {
            Piggyback::Decide(decide) if decide.txn == txn.0 => Some((place, decide.clone())),
            _ => None,
        })?;
        Some((decide, Waiters(vec![queue.remove(place).applied])))
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::poll;
    use proto::Epoch;

    use super::*;

    const AT: At = At { epoch: Epoch(1), term: 1 };

    fn decision(txn: u64) -> Piggyback {
        Piggyback::Decide(kv::DecideCommand { txn, ..kv::DecideCommand::default() })
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_carries_what_waits_in_its_term() {
        let queue = PiggybackQueue::default();
        let resolution = Piggyback::Resolve(kv::ResolveCommand { txn: 2, ..kv::ResolveCommand::default() });
        let mut decided = pin!(queue.wait(AT, decision(1)));
        let mut resolved = pin!(queue.wait(AT, resolution));
        let mut outdated = pin!(queue.wait(At { term: 0, ..AT }, decision(3)));
        assert!([poll!(&mut decided), poll!(&mut resolved), poll!(&mut outdated)].iter().all(|wait| wait.is_pending()));
        let mut entry = kv::Command::default();
        let waiters = queue.drain_into(AT, &mut entry);
        assert_eq!((entry.decisions.len(), entry.decisions[0].txn, entry.resolutions.len()), (1, 1, 1));
        assert_eq!(outdated.await, None);

        tokio::time::sleep(2 * WAIT).await;
        assert!(poll!(&mut decided).is_pending(), "what is proposed is waited for");
        waiters.tell(Applied::Carried);
        assert_eq!([decided.await, resolved.await], [Some(Applied::Carried); 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_that_nothing_has_carried_is_left_to_its_sender() {
        let queue = PiggybackQueue::default();
        assert_eq!(queue.wait(AT, decision(1)).await, None);
        assert!(queue.take_decision(TxnId(1)).is_none());

        let mut failed = pin!(queue.wait(AT, decision(2)));
        assert!(poll!(&mut failed).is_pending());
        drop(queue.take_decision(TxnId(2)).expect("it waits"));
        assert_eq!(failed.await, None);
    }
}
