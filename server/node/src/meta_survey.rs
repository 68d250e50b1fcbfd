//! Reading the members of the meta group, as the leader does before a damaged volume is given up.
//!
//! A member answers a request for a checksum once it has caught up and has read all of its stored state. The state changes all the
//! time and keeps no history, so members are not compared: every checksum is 0.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use meta::{GROUP, Reading, Survey, placement::META};
use proto::{
    NodeId,
    kv::{self as wire, failure, request, response},
};
use raft::RaftHost;
use sql_error::SqlState;
use storage::Engine;
use tokio::time::{Instant, sleep};

use crate::hub::failed;

/// How long a member may lag behind the position that it is asked for, as for a shard.
const LAG_MAX: Duration = Duration::from_secs(3);
const LAG_CHECK: Duration = Duration::from_millis(20);

/// This volume's member of the meta group, if it has one.
#[derive(Clone)]
pub(crate) struct StoredMember {
    pub(crate) raft: Arc<RaftHost>,
    pub(crate) engine: Arc<dyn Engine>,
}

impl StoredMember {
    /// Reads the stored state, once the log is applied up to a position.
    pub(crate) async fn read(&self, min_index: u64) -> wire::Response {
        let deadline = Instant::now() + LAG_MAX;
        while self.raft.group(GROUP).is_none_or(|group| group.applied() < min_index) {
            if Instant::now() >= deadline {
                return failed(failure::Kind::Unreachable("it has not caught up".to_owned()));
            }
            sleep(LAG_CHECK).await;
        }
        let engine = Arc::clone(&self.engine);
        match self.raft.blocking().run(move || meta::read_stored(engine.as_ref())).await {
            Some(Ok(())) => {
                let body = Some(response::Body::Checksum(wire::ChecksumPart::default()));
                wire::Response { body, ..wire::Response::default() }
            }
            Some(Err(error)) => {
                let (sqlstate, message) = (SqlState::DataCorrupted.code().to_owned(), error.to_string());
                failed(failure::Kind::Refused(wire::Refused { sqlstate, message }))
            }
            None => failed(failure::Kind::Internal("reading the meta group's state panicked".to_owned())),
        }
    }

    /// Reads every voter. This member leads.
    pub(crate) async fn survey(&self, transport: &dyn kv::Transport) -> Result<Survey, String> {
        let group = self.raft.group(GROUP).filter(|group| group.has_lease());
        let group = group.ok_or_else(|| "this node does not lead the meta group".to_owned())?;
        let (members, min_index, leader) = (group.members(), group.applied(), self.raft.node());
        let read = |voter: u64| async move {
            let header = Some(wire::Header { shard: META, ..wire::Header::default() });
            let body = Some(request::Body::Checksum(wire::Checksum { min_index, ..wire::Checksum::default() }));
            let answer = match voter == leader {
                true => self.read(min_index).await,
                false => transport.call(NodeId(voter), wire::Request { header, body }).await,
            };
            (voter, reading(answer))
        };
        let voters = join_all(members.voters.iter().copied().map(read)).await.into_iter().collect();
        Ok(Survey { leader, voters, is_joint: members.joint, ..Survey::default() })
    }
}

fn reading(answer: wire::Response) -> Reading {
    match answer.body {
        Some(response::Body::Checksum(part)) => Reading::Whole(part.checksum),
        Some(response::Body::Failure(wire::Failure { kind: Some(failure::Kind::Refused(refused)) }))
            if refused.sqlstate == SqlState::DataCorrupted.code() =>
        {
            Reading::Unreadable(refused.message)
        }
        other => Reading::Missing(format!("it answered {other:?}")),
    }
}
