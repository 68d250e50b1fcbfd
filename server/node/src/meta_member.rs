//! Having a member of the meta group on this node, or ceasing to.

use std::{fmt::Display, sync::Arc};

use meta::{Clock, GROUP, Meta, RemoteMeta};
use proto::kv::{self, failure, response};
use raft::RaftHost;
use storage::Engine;
use tokio::sync::Mutex;

use crate::{meta_survey::StoredMember, mover::ClusterMover};

/// Times that the leader is asked about a member. The entries that removed it may still be on their way at the first.
const CHECKS_MAX: usize = 3;

/// Makes and ends this node's member of the meta group. Cheap to clone.
#[derive(Clone)]
pub(crate) struct MetaMember {
    raft: Arc<RaftHost>,
    engine: Arc<dyn Engine>,
    clock: Arc<dyn Clock>,
    meta: RemoteMeta,
    mover: Arc<ClusterMover>,
    changing: Arc<Mutex<()>>,
}

impl MetaMember {
    pub(crate) fn new(
        raft: Arc<RaftHost>,
        engine: Arc<dyn Engine>,
        clock: Arc<dyn Clock>,
        meta: RemoteMeta,
        mover: Arc<ClusterMover>,
    ) -> Self {
        if let Some(local) = meta.local() {
            local.keep_placement(Arc::clone(&mover) as Arc<dyn meta::placement::Mover>);
        }
        Self { raft, engine, clock, meta, mover, changing: Arc::default() }
    }

    pub(crate) fn stored(&self) -> &StoredMember {
        &self.mover.stored
    }

    /// Makes an empty member for the leader to bring up. Nothing happens if there is one.
    pub(crate) async fn begin(&self) -> kv::Response {
        let _one_at_a_time = self.changing.lock().await;
        if self.raft.group(GROUP).is_some() {
            return done();
        }
        match Meta::join(&self.raft, Arc::clone(&self.engine), Arc::clone(&self.clock)).await {
            Ok(member) => {
                member.keep_placement(Arc::clone(&self.mover) as Arc<dyn meta::placement::Mover>);
                self.meta.set_local(Some(member));
                done()
            }
            Err(error) => failed(&error),
        }
    }

    /// Ends the membership and forgets its log and state. Nothing happens if there is none. Whoever asks is not believed: a later
    /// leader may have taken this member back, and a voter that forgets its log can lose what the group has committed.
    pub(crate) async fn end(&self) -> kv::Response {
        let _one_at_a_time = self.changing.lock().await;
        if self.raft.group(GROUP).is_none() {
            return done();
        }
        match self.is_out().await {
            Ok(true) => {}
            Ok(false) => return failed(&"the meta group may still count on the member that is to be removed"),
            Err(reason) => return failed(&reason),
        }
        self.meta.set_local(None);
        match Meta::leave(&self.raft, self.engine.as_ref()).await {
            Ok(()) => done(),
            Err(error) => failed(&error),
        }
    }

    /// Whether the leader does not name this node as a voter, and the log has stood still since before it was asked.
    async fn is_out(&self) -> Result<bool, String> {
        let log_end = async || self.raft.log_end(GROUP).await.map_err(|error| error.to_string());
        for _ in 0..CHECKS_MAX {
            let before = log_end().await?;
            let voters = self.meta.nodes().await.map_err(|error| error.to_string())?.meta_members;
            if voters.contains(&self.raft.node()) {
                return Ok(false);
            }
            if log_end().await? == before {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn done() -> kv::Response {
    kv::Response { body: Some(response::Body::Done(kv::Done {})), ..kv::Response::default() }
}

fn failed(error: &dyn Display) -> kv::Response {
    let kind = Some(failure::Kind::Internal(error.to_string()));
    kv::Response { body: Some(response::Body::Failure(kv::Failure { kind })), ..kv::Response::default() }
}
