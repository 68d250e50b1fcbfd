//! Groups that are bootstrapped from the state of another group, on every replica of that one.
//!
//! # Invariants
//! * The bootstrap is durable before the log says anything of the group. What a replica promises and acknowledges survives a
//!   crash with the state that it was built on: the other group might not bring that again, for its replica here may be
//!   replaced by a snapshot or removed first.

use std::{sync::Arc, time::Duration};

use prost::Message;
use tokio::time::{Instant, sleep};

use crate::{
    RaftHost,
    election::{pre_vote, view},
    error::{Error, stopped},
    group::Group,
    log::GroupId,
    state_machine::{StateMachine, flush},
    types::{bootstrap_id, decode_applied, encode_id},
};

/// How long the chosen first leader has the election to itself. The other replicas need a flush before they can vote.
const HEAD_START: Duration = Duration::from_secs(2);

/// Between its attempts.
const CAMPAIGN_PAUSE: Duration = Duration::from_millis(5);

impl Group {
    /// The node that wins the group's first election unless it fails or another is preferred. `None` after that term.
    pub fn first_candidate(&self) -> Option<u64> {
        self.replica().first_in_rank().filter(|_| self.term() <= 1)
    }

    /// Has one node win the first election of a group that was just bootstrapped, without waiting for its turn. The other replicas that
    /// call this hold back. If that node fails to, elections go on as usual.
    pub fn prefer_first_leader(&self, node: u64) {
        let replica = Arc::clone(self.replica());
        let task = tokio::spawn(async move {
            let deadline = Instant::now() + HEAD_START;
            while Instant::now() < deadline {
                let Some(view) = view(&replica).await.ok().filter(|view| view.vote.leader_id.term == 0) else { return };
                replica.postpone_campaign();
                if node != replica.node() {
                    sleep(HEAD_START / 8).await;
                } else if view.votes && pre_vote(&replica, view, 1).await {
                    return;
                } else {
                    sleep(CAMPAIGN_PAUSE).await;
                }
            }
        });
        self.replica().tasks.lock().push(task.abort_handle());
    }
}

/// Everything that the machines of a host had written at some moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written(u64);

impl RaftHost {
    /// What machines have written up to now.
    pub fn written(&self) -> Written {
        Written(self.flushes.as_ref().map_or(0, |flushes| flushes.started()))
    }

    /// Starts a replica of a group that was bootstrapped here from the state of another one, as every replica of that one does.
    /// The machine's position is that of [`bootstrap_position`](crate::bootstrap_position), and it was `written`. Groups that were
    /// written together share a flush.
    pub async fn spawn_group(
        &self,
        id: GroupId,
        machine: Arc<dyn StateMachine>,
        written: Written,
    ) -> Result<Group, Error> {
        let log = &self.host.log;
        let position = decode_applied(machine.position().map_err(stopped)?).map_err(stopped)?.0;
        let begun = log.purged(id).is_some() || log.vote(id).is_some();
        if let Some(position) = position.filter(|position| *position == bootstrap_id() && !begun) {
            let flushes = self.flushes.clone().unwrap_or_default();
            let flushed = flush(&self.host, &flushes, &machine, written.0).await;
            flushed.map_err(|error| self.failure().map_or_else(|| stopped(error), Error::Log))?;
            assert!(flushes.has_covered(written.0), "a bootstrap is durable before the log says anything of the group");
            let id_bytes = encode_id(&position).encode_to_vec().into();
            self.durable(|log, done| log.purge(id, position.index, id_bytes, done)).await?;
        }
        self.start_group(id, machine).await
    }
}
