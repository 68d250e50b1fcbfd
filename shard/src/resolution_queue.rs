//! Resolutions of intents that wait for another entry of the log to carry them.
//!
//! Once a transaction's locks are released nobody waits for its resolution, so under load that needs no round of consensus of its own.
//! A resolution can be applied twice, so whoever does not hear that it was applied proposes it again.

use std::time::Duration;

use parking_lot::Mutex;
use proto::kv::{self, command};
use tokio::{sync::oneshot, time::timeout};

use crate::{
    replica::{Failure, Replica},
    serving::At,
};

/// How long a resolution waits. Meanwhile scans merge its intents into what they read.
const WAIT: Duration = Duration::from_millis(150);
/// Resolutions that wait at once, and so in one entry. A further one is proposed at once, and carries them.
const QUEUED_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct ResolutionQueue(Mutex<Vec<Queued>>);

pub(crate) struct Queued {
    at: At,
    pub(crate) command: kv::ResolveCommand,
    pub(crate) applied: oneshot::Sender<()>,
}

impl ResolutionQueue {
    fn push(&self, at: At, command: &kv::ResolveCommand) -> Option<oneshot::Receiver<()>> {
        let mut queue = self.0.lock();
        (queue.len() < QUEUED_MAX).then(|| {
            let (applied, receiver) = oneshot::channel();
            queue.push(Queued { at, command: command.clone(), applied });
            receiver
        })
    }

    /// Empties the queue for a proposal. Those of another epoch or term are dropped: their keys were checked against another range.
    pub(crate) fn take(&self, at: At) -> Vec<Queued> {
        let mut taken = std::mem::take(&mut *self.0.lock());
        taken.retain(|queued| queued.at == at);
        taken
    }

    /// Takes one out again. Answers false if a proposal has it.
    fn withdraw(&self, txn: u64) -> bool {
        let mut queue = self.0.lock();
        let place = queue.iter().position(|queued| queued.command.txn == txn);
        place.map(|place| queue.remove(place)).is_some()
    }
}

/// Has a resolution applied, with another entry if one comes soon.
pub(crate) async fn resolve_soon(replica: &Replica, at: At, resolve: kv::ResolveCommand) -> Result<(), Failure> {
    if let Some(mut applied) = replica.resolutions.push(at, &resolve) {
        let is_applied = match timeout(WAIT, &mut applied).await {
            Ok(outcome) => outcome.is_ok(),
            Err(_) => !replica.resolutions.withdraw(resolve.txn) && applied.await.is_ok(),
        };
        if is_applied {
            return Ok(());
        }
    }
    replica.propose(at, command::Body::Resolve(resolve)).await.map(drop)
}
