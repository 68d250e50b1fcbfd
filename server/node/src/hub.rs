//! What this node does with the calls of others.

use std::sync::{Arc, OnceLock};

use ::kv::{Client, TaskAttempt};
use fragment::{FragmentError, FragmentStream};
use futures::{StreamExt, future::BoxFuture, stream};
use meta::RemoteMeta;
use proto::{
    CatalogVersion, ClusterVersion, NodeId, ShardId, Timestamp, TxnId,
    kv::{self, failure, request, response},
    meta as wire,
    raft::{FetchSnapshot, Message, SnapshotChunk},
    rpc::{JoinAnswer, JoinRequest, Joined, join_answer},
};
use raft::{RaftHost, TransportError};
use shard::Node;
use sql_error::SqlState;
use telemetry::round_trips;

use crate::meta_member::MetaMember;

/// The layers of this node, as far as they have started. Cheap to clone.
#[derive(Clone)]
pub struct Hub {
    raft: Arc<RaftHost>,
    layers: Arc<Layers>,
}

#[derive(Default)]
struct Layers {
    node: OnceLock<Node>,
    client: OnceLock<Client>,
    meta: OnceLock<RemoteMeta>,
    member: OnceLock<MetaMember>,
}

impl Hub {
    /// A hub of a host whose layers above are yet to start.
    pub fn new(raft: Arc<RaftHost>) -> Self {
        Self { raft, layers: Arc::default() }
    }

    /// Begins to answer calls to the meta group.
    pub(crate) fn serve_meta(&self, meta: RemoteMeta) {
        // Set once, when the node starts.
        let _ = self.layers.meta.set(meta);
    }

    /// Begins to answer questions about the transactions of this process.
    pub(crate) fn serve_client(&self, client: Client) {
        let _ = self.layers.client.set(client);
    }

    /// Begins to answer requests to shards, and to have a member of the meta group if that is wanted.
    pub(crate) fn serve_node(&self, node: Node, member: MetaMember) {
        let _ = self.layers.node.set(node);
        let _ = self.layers.member.set(member);
    }

    /// The Raft groups of the node.
    pub fn raft_host(&self) -> &Arc<RaftHost> {
        &self.raft
    }

    /// Carries out a request to a shard of this node. Dropping the future gives up; what was proposed goes on.
    pub fn request(&self, request: kv::Request) -> BoxFuture<'static, kv::Response> {
        let layers = Arc::clone(&self.layers);
        Box::pin(round_trips::scope(async move {
            let (Some(node), Some(member)) = (layers.node.get(), layers.member.get()) else {
                return failed(starting());
            };
            let (shard, version, latest_ts) = request
                .header
                .as_ref()
                .map_or((0, 0, 0), |header| (header.shard, header.catalog_version, header.latest_ts));
            let news = layers.meta.get();
            if let Some(meta) = news {
                meta.note_catalog(CatalogVersion(version));
                meta.note_timestamp(Timestamp(latest_ts));
            }
            let answer = match &request.body {
                Some(request::Body::CreateReplica(_)) if shard == meta::placement::META => {
                    let member = member.clone();
                    to_end(async move { member.begin().await }).await
                }
                Some(request::Body::DeleteReplica(_)) if shard == meta::placement::META => {
                    let member = member.clone();
                    to_end(async move { member.end().await }).await
                }
                Some(request::Body::Checksum(checksum)) if shard == meta::placement::META => {
                    member.stored().read(checksum.min_index).await
                }
                Some(request::Body::Hear(_)) => {
                    let notified = request.header.as_ref().map_or(0, |header| header.notified);
                    layers.client.get().inspect(|client| client.note_notified(notified));
                    node.execute(request).await
                }
                Some(request::Body::FindEnded(find)) => {
                    layers.client.get().map_or_else(|| failed(starting()), |client| ended(client, find))
                }
                Some(request::Body::CloseFastPath(close)) => match layers.client.get() {
                    Some(client) => client.answer_close_fast_path(close).await,
                    None => failed(starting()),
                },
                Some(body @ (request::Body::ForgetSequences(_) | request::Body::CatalogChange(_))) => {
                    layers.client.get().inspect(|client| invalidate(client, body));
                    kv::Response::done()
                }
                Some(request::Body::RevokeReadLease(_)) => layers.client.get().map_or_else(
                    || failed(starting()),
                    |client| {
                        client.read_leases().give_up(ShardId(shard));
                        kv::Response::done()
                    },
                ),
                Some(request::Body::RunTask(task)) => match layers.client.get() {
                    Some(client) => TaskAttempt::serve(client, task.clone()).await,
                    None => failed(starting()),
                },
                Some(request::Body::ConfirmTask(attempt)) => match layers.client.get() {
                    Some(client) if client.tasks().is_live(*attempt) => kv::Response::done(),
                    _ => failed(failure::Kind::Aborted(kv::Done {})),
                },
                Some(request::Body::AskSessions(ask))
                    if !matches!(ask.wish, Some(kv::ask_sessions::Wish::Waits(_))) =>
                {
                    layers.client.get().map_or_else(|| failed(starting()), |client| sessions(client, ask))
                }
                _ => node.execute(request).await,
            };
            let catalog_version = news.map_or(0, |meta| meta.newest_catalog_version().0);
            let latest_ts = news.filter(|_| latest_ts != 0).map_or(0, |meta| meta.latest_seen().0);
            kv::Response { catalog_version, latest_ts, round_trips: round_trips::count(), ..answer }
        }))
    }

    /// Runs a fragment at a shard of this node.
    pub fn fragment(&self, request: kv::Fragment) -> FragmentStream {
        if let (Some(meta), Some(header)) = (self.layers.meta.get(), &request.header) {
            meta.note_catalog(CatalogVersion(header.catalog_version));
            meta.note_timestamp(Timestamp(header.latest_ts));
        }
        match self.layers.node.get() {
            Some(node) => node.fragment(request),
            None => stream::once(async { Err(FragmentError::Refused(starting())) }).boxed(),
        }
    }

    /// Takes a message of consensus. Never blocks. A failed volume is silent, so that others count on it for nothing.
    pub fn raft(&self, from: NodeId, message: Message) {
        if self.raft.failure().is_none() {
            self.raft.receive(from.0, message);
        }
    }

    /// Reads a part of a snapshot that this node offered.
    pub fn fetch_snapshot(&self, request: FetchSnapshot) -> BoxFuture<'static, Result<SnapshotChunk, TransportError>> {
        let raft = Arc::clone(&self.raft);
        Box::pin(async move { raft.serve_snapshot(request).await })
    }

    /// Answers a call to the meta group as this node's member knows it, or as a relay for timestamps.
    pub fn meta(&self, call: wire::Call) -> BoxFuture<'static, wire::Answer> {
        if let (Some(wire::call::Body::RelayTimestamps(take)), Some(meta)) = (&call.body, self.layers.meta.get()) {
            let (meta, take) = (meta.clone(), *take);
            return Box::pin(async move { meta.relay_timestamps(take).await });
        }
        let local = self.layers.meta.get().and_then(RemoteMeta::local);
        Box::pin(round_trips::scope(async move {
            match local {
                Some(meta) => {
                    let answer = meta.call(call).await;
                    wire::Answer { round_trips: round_trips::count(), ..answer }
                }
                None => {
                    let nobody = wire::NotLeader { leader: 0 };
                    wire::Answer { body: Some(wire::answer::Body::NotLeader(nobody)), round_trips: 0 }
                }
            }
        }))
    }

    /// Decides about a process that wants to become a node of this cluster.
    pub fn join(&self, request: JoinRequest) -> BoxFuture<'static, JoinAnswer> {
        let layers = Arc::clone(&self.layers);
        Box::pin(async move {
            // Whoever founds a cluster has set it up by the time that it has a client.
            let outcome = match layers.meta.get().filter(|_| layers.client.get().is_some()) {
                None => join_answer::Outcome::Later("the node that was asked is starting".to_owned()),
                Some(meta) => match admit(meta, request).await {
                    Ok(joined) => join_answer::Outcome::Joined(joined),
                    Err(error @ ::kv::Error::Unavailable { .. }) => join_answer::Outcome::Later(error.to_string()),
                    Err(error) => join_answer::Outcome::Refused(error.to_string()),
                },
            };
            JoinAnswer { outcome: Some(outcome) }
        })
    }
}

/// Carries out what must not stop half way, even when whoever asked for it is gone.
async fn to_end(work: impl Future<Output = kv::Response> + Send + 'static) -> kv::Response {
    tokio::spawn(work).await.unwrap_or_else(|error| failed(failure::Kind::Internal(error.to_string())))
}

pub(crate) fn failed(kind: failure::Kind) -> kv::Response {
    kv::Response { body: Some(response::Body::Failure(kv::Failure { kind: Some(kind) })), ..kv::Response::default() }
}

fn ended(client: &Client, find: &kv::FindEnded) -> kv::Response {
    let txns = client.ended(NodeId(find.holder), find.txns.iter().map(|txn| TxnId(*txn)));
    let ended = kv::Ended { txns: txns.into_iter().map(|txn| txn.0).collect() };
    kv::Response { body: Some(response::Body::Ended(ended)), ..kv::Response::default() }
}

fn sessions(client: &Client, ask: &kv::AskSessions) -> kv::Response {
    let sessions = client.answer_for_sessions(*ask);
    kv::Response { body: Some(response::Body::Sessions(sessions)), ..kv::Response::default() }
}

fn starting() -> failure::Kind {
    failure::Kind::Unreachable("the node is starting".to_owned())
}

async fn admit(meta: &RemoteMeta, request: JoinRequest) -> ::kv::Result<Joined> {
    // Asked of the leader: this node may not have heard of a raise yet.
    let (version, binary) = (meta.read_cluster_version().await?, ClusterVersion::from_wire(request.version_max));
    if binary < version {
        let message =
            format!("the cluster is at version {version}, and the binary knows only version {binary}: upgrade it");
        return Err(::kv::Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, message });
    }
    if let Some(node) = request.node.as_ref().filter(|node| version < node.version_min()) {
        let who = if node.gateway { "a gateway" } else { "an encrypted volume, or one without RocksDB," };
        let message = format!("{who} can join once every node of the cluster is upgraded");
        return Err(::kv::Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, message });
    }
    let joined = meta.join(request.node.unwrap_or_default()).await?;
    let nodes = meta.nodes().await?;
    Ok(Joined {
        cluster_id: joined.cluster_id,
        node: joined.node,
        members: nodes.nodes.into_iter().filter_map(|report| report.node).collect(),
        meta_members: nodes.meta_members,
        cluster_version: version.0,
        join_token: String::new(),
    })
}

/// Tells the caches of a node what has changed. One that has not started has none.
fn invalidate(client: &Client, body: &request::Body) {
    match body {
        request::Body::ForgetSequences(sequences) => client.sequence_listener().forget(&sequences.oids),
        request::Body::CatalogChange(change) => client.catalog_changes().note(change),
        _ => unreachable!("{body:?} concerns no cache"),
    }
}
