//! Carrying out what placement decides: shards through the transactional client, the meta group itself.

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
    time::Duration,
};

use kv::{BoxFuture, SplitBy};
use meta::{
    GROUP, Survey,
    placement::{META, Mover, Progress},
};
use proto::{
    NodeId, ShardId,
    kv::{self as wire, failure, request, response},
};
use raft::{Group, RaftHost};
use storage::Engine;
use tokio::time::Instant;

use crate::meta_survey::StoredMember;

/// Time between looks at how far a new member of the meta group is.
const CATCH_UP_CHECK: Duration = Duration::from_millis(20);
/// Longest time that bringing up a member of the meta group takes: its state is small.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// Moves replicas. The client comes once it exists.
pub(crate) struct ClusterMover {
    raft: Arc<RaftHost>,
    transport: Arc<dyn kv::Transport>,
    meta: meta::RemoteMeta,
    client: OnceLock<kv::Client>,
    pub(crate) stored: StoredMember,
}

/// Hands over the lead of the meta group. That goes on if the caller is dropped, as placement is once its member serves no more.
pub(crate) async fn transfer_meta_lead(meta: &meta::RemoteMeta, group: Group, to: u64) -> Result<(), String> {
    let member = meta.local().ok_or("this node has no member of the meta group")?;
    let transfer = tokio::spawn(async move { member.resign(group.transfer_leader(to)).await });
    transfer.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

impl ClusterMover {
    pub(crate) fn new(
        raft: Arc<RaftHost>,
        engine: Arc<dyn Engine>,
        transport: Arc<dyn kv::Transport>,
        meta: meta::RemoteMeta,
    ) -> Self {
        let stored = StoredMember { raft: Arc::clone(&raft), engine };
        Self { raft, transport, meta, client: OnceLock::new(), stored }
    }

    pub(crate) fn set_client(&self, client: kv::Client) {
        // Set once, when the node starts.
        let _ = self.client.set(client);
    }

    fn client(&self) -> Result<&kv::Client, String> {
        self.client.get().ok_or_else(|| "the node is starting".to_owned())
    }

    fn meta_group(&self) -> Result<Group, String> {
        self.raft.group(GROUP).ok_or_else(|| "this node has no member of the meta group".to_owned())
    }

    async fn change_shard(
        &self,
        shard: u64,
        planned_on: &BTreeSet<u64>,
        add: Vec<u64>,
        remove: Vec<u64>,
        progress: &Progress,
    ) -> Result<(), String> {
        let client = self.client()?;
        let shard = ShardId(shard);
        let leader = client.shard_at_leader(shard).await.map_err(|error| error.to_string())?;
        let voters = goal(leader.range.unwrap_or_default().replicas.into_iter().collect(), planned_on, &add, &remove);
        if voters.is_err() {
            // So that the next plan is made on what is true.
            client.settle_replicas(shard).await.map_err(|error| error.to_string())?;
        }
        place(client, shard, &voters?, progress).await.map_err(|error| error.to_string())?;
        if leader.learners.iter().any(|node| remove.contains(node)) {
            client.remove_learners(shard, &remove).await.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    async fn merge_shards(
        &self,
        left: ShardId,
        right: ShardId,
        voters: &BTreeSet<u64>,
        progress: &Progress,
    ) -> Result<(), String> {
        let client = self.client()?;
        let merge = async {
            for shard in [left, right] {
                if !client.shard_at_leader(shard).await?.range.unwrap_or_default().replicas.iter().eq(voters) {
                    place(client, shard, voters, progress).await?;
                }
            }
            client.merge_shards(left, right).await
        };
        merge.await.map_err(|error| error.to_string())
    }

    /// The meta group's members lie beside its leader's own log: this node leads it.
    async fn change_meta(&self, planned_on: &BTreeSet<u64>, add: Vec<u64>, remove: Vec<u64>) -> Result<(), String> {
        let group = self.meta_group()?;
        let voters = goal(group.members().voters, planned_on, &add, &remove)?;
        for node in &add {
            self.ask(*node, request::Body::CreateReplica(wire::CreateReplica { range: None })).await?;
            let members = group.members();
            if !members.voters.contains(node) && !members.learners.contains(node) {
                group.add_learner(*node).await.map_err(|error| error.to_string())?;
            }
        }
        catch_up(&group, &add).await?;
        group.change_voters(voters).await.map_err(|error| error.to_string())?;
        for node in remove {
            if group.members().learners.contains(&node) {
                group.remove_learner(node).await.map_err(|error| error.to_string())?;
            }
            if let Err(reason) = self.ask(node, request::Body::DeleteReplica(wire::DeleteReplica {})).await {
                tracing::info!(node, reason, "a former member of the meta group keeps what it has for now");
            }
        }
        Ok(())
    }

    async fn ask(&self, node: u64, body: request::Body) -> Result<(), String> {
        let header = wire::Header { shard: META, ..wire::Header::default() };
        let request = wire::Request { header: Some(header), body: Some(body) };
        match self.transport.call(NodeId(node), request).await.body {
            Some(response::Body::Done(_)) => Ok(()),
            Some(response::Body::Failure(wire::Failure { kind: Some(failure::Kind::Internal(reason)) })) => Err(reason),
            other => Err(format!("node {node} answered {other:?}")),
        }
    }
}

/// The voters after a change. One that was planned on others is refused: the learner that it removes may vote by now.
fn goal(
    voters: BTreeSet<u64>,
    planned_on: &BTreeSet<u64>,
    add: &[u64],
    remove: &[u64],
) -> Result<BTreeSet<u64>, String> {
    if voters != *planned_on {
        return Err("its replicas have changed meanwhile".to_owned());
    }
    Ok(voters.into_iter().chain(add.iter().copied()).filter(|node| !remove.contains(node)).collect())
}

async fn place(client: &kv::Client, shard: ShardId, voters: &BTreeSet<u64>, progress: &Progress) -> kv::Result<()> {
    client.place_replicas(shard, voters, &|bytes, total_bytes| progress.note(bytes, total_bytes)).await
}

async fn catch_up(group: &Group, learners: &[u64]) -> Result<(), String> {
    let deadline = Instant::now() + CATCH_UP_MAX;
    loop {
        let (progress, committed) = (group.progress(), group.committed());
        let has_all =
            |node: &u64| progress.iter().any(|progress| progress.node == *node && progress.matched >= committed);
        if learners.iter().all(has_all) {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err("a new member of the meta group does not catch up".to_owned());
        }
        tokio::time::sleep(CATCH_UP_CHECK).await;
    }
}

impl Mover for ClusterMover {
    fn change_replicas(
        &self,
        shard: u64,
        planned_on: BTreeSet<u64>,
        add: Vec<u64>,
        remove: Vec<u64>,
        progress: Arc<Progress>,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            if shard == META {
                self.change_meta(&planned_on, add, remove).await
            } else {
                self.change_shard(shard, &planned_on, add, remove, &progress).await
            }
        })
    }

    fn survey(&self, shard: u64) -> BoxFuture<'_, Result<Survey, String>> {
        Box::pin(async move {
            if shard == META {
                return self.stored.survey(&*self.transport).await;
            }
            Survey::of_shard(self.client()?, ShardId(shard)).await
        })
    }

    fn add_read_replica(&self, shard: u64, node: u64, progress: Arc<Progress>) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let progress = |bytes, total_bytes| progress.note(bytes, total_bytes);
            self.client()?.add_read_replica(ShardId(shard), node, &progress).await.map_err(|error| error.to_string())
        })
    }

    fn transfer_leader(&self, shard: u64, _from: u64, to: u64) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            if shard == META {
                return transfer_meta_lead(&self.meta, self.meta_group()?, to).await;
            }
            self.client()?.place_leader(ShardId(shard), NodeId(to)).await.map_err(|error| error.to_string())
        })
    }

    fn split(&self, shard: u64, by: SplitBy) -> BoxFuture<'_, Result<Vec<u64>, String>> {
        Box::pin(async move {
            let parts = self.client()?.split_shard(ShardId(shard), by).await.map_err(|error| error.to_string())?;
            Ok(parts.into_iter().map(|part| part.0).collect())
        })
    }

    fn merge(
        &self,
        left: u64,
        right: u64,
        voters: BTreeSet<u64>,
        progress: Arc<Progress>,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move { self.merge_shards(ShardId(left), ShardId(right), &voters, &progress).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_learner_that_has_become_a_voter_is_not_removed() {
        let planned_on = BTreeSet::from([1, 2, 5]);
        assert_eq!(goal(planned_on.clone(), &planned_on, &[], &[3]), Ok(planned_on.clone()));
        assert_eq!(goal(planned_on.clone(), &planned_on, &[3], &[1]), Ok([2, 3, 5].into()));
        assert!(goal([2, 3, 5].into(), &planned_on, &[], &[3]).is_err());
    }
}
