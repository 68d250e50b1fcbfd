//! Keeps a member that has lost its disk from founding a second cluster.
//!
//! An empty directory cannot tell a first start from a lost disk, but the old peers can: they keep calling the address. So a founder
//! listens for a moment before it writes anything, and stops if a call comes soon after all. Callers cannot prove who they are, since
//! the join token went with the disk. That is why a cluster that has run for longer is not stopped on their word.
//!
//! Does not: help if every old peer is down or cut off for that long, or if the node has another address. `--join` does.

use std::{
    os::fd::AsFd,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use fragment::FragmentStream;
use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, pending, ready, select_all},
};
use proto::{
    NodeId,
    kv::{Fragment, Request, Response},
    meta::{Answer, Call},
    raft::{FetchSnapshot, Message, SnapshotChunk},
    rpc::{Hello, JoinAnswer, JoinRequest, join_answer::Outcome},
};
use raft::{TransportError, log::LogError};
use rpc::Nodes;
use sql_error::SqlState;
use tokio::{net::TcpListener, time::timeout};

use super::DoubleError;
use crate::{Config, StartError, Volume, directory::write_whole};

/// How long a founder listens first. Nodes call an address at which nobody listens at least five times a second.
const LISTENING_TIME: Duration = Duration::from_millis(300);
/// How long after the founding a call still stops the node: one that is paused, overloaded or starting calls late.
const PROBATION: Duration = Duration::from_secs(60);
/// Of a caller's texts, so many characters are shown.
const SHOWN_CHARS_MAX: usize = 100;

/// Marks a directory whose cluster was stopped that way, so that a supervisor's restart does not bring it back.
const MARKER_FILE: &str = "SECOND_CLUSTER";

/// Whether an empty directory founds a cluster at an address that other nodes may know.
pub(crate) fn may_be_called(config: &Config) -> bool {
    config.join.is_empty() && (config.advertise_rpc.is_some() || !config.rpc_addr.ends_with(":0"))
}

fn describe(Hello { node, cluster_id, rpc_addr, to, .. }: &Hello) -> String {
    let [cluster, address] = [cluster_id, rpc_addr].map(|text| text.chars().take(SHOWN_CHARS_MAX).collect::<String>());
    format!("node {node} of cluster {cluster:?} at {address:?} calls this address as that of its node {to}")
}

/// Listens as the node that is to be founded, and refuses if a member of another cluster calls.
pub(super) async fn listen_first(listener: &TcpListener, nodes: Nodes) -> Result<(), StartError> {
    let borrowed = listener.as_fd().try_clone_to_owned().and_then(|socket| TcpListener::from_std(socket.into()));
    let borrowed = borrowed.map_err(|source| StartError::Io { action: "listen for other nodes".to_owned(), source })?;
    let server = rpc::Server::start(borrowed, nodes.clone(), Arc::new(NotFounded))?;
    let caller = timeout(LISTENING_TIME, nodes.foreign_caller()).await;
    server.stop().await;
    caller.map_or(Ok(()), |hello| Err(DoubleError::Called(describe(&hello)).into()))
}

/// Stops the volumes of a cluster that has just been founded, if a member of another one calls.
pub(crate) async fn keep_probation(volumes: Vec<Arc<Volume>>) {
    let calls = volumes.iter().map(|volume| volume.disk().served.peers.nodes.foreign_caller().boxed());
    let Ok((hello, ..)) = timeout(PROBATION, select_all(calls)).await else { return };
    let directory = &volumes[0].disk().directory;
    let reason = format!("{}. {}", describe(&hello), DoubleError::SecondCluster(marker(directory)));
    if let Err(error) = storage::blocking(|| write_whole(directory, MARKER_FILE, &format!("{reason}\n"))) {
        tracing::error!(%error, "could not mark the directory of a second cluster");
    }
    let failure = LogError::Host { reason, sqlstate: SqlState::ObjectNotInPrerequisiteState.code() };
    volumes.iter().for_each(|volume| volume.raft().shared_log().fail(failure.clone()));
}

fn marker(directory: &Path) -> PathBuf {
    directory.join(MARKER_FILE)
}

pub(super) fn refuse_second_cluster(directory: &Path) -> Result<(), DoubleError> {
    if marker(directory).exists() { Err(DoubleError::SecondCluster(marker(directory))) } else { Ok(()) }
}

/// Answers for a node that knows no other. Only wishes to join reach it, since no greeting is accepted.
struct NotFounded;

impl rpc::Service for NotFounded {
    fn request(&self, _from: NodeId, _request: Request) -> BoxFuture<'static, Response> {
        pending().boxed()
    }

    fn fragment(&self, _from: NodeId, _request: Fragment) -> FragmentStream {
        futures::stream::pending().boxed()
    }

    fn raft(&self, _from: NodeId, _message: Message) {}

    fn fetch_snapshot(
        &self,
        _from: NodeId,
        _request: FetchSnapshot,
    ) -> BoxFuture<'static, Result<SnapshotChunk, TransportError>> {
        ready(Err(TransportError::Gone)).boxed()
    }

    fn meta(&self, _from: NodeId, _call: Call) -> BoxFuture<'static, Answer> {
        pending().boxed()
    }

    fn join(&self, _request: JoinRequest, _authenticated: bool) -> BoxFuture<'static, JoinAnswer> {
        ready(JoinAnswer { outcome: Some(Outcome::Later("the node that was asked is starting".to_owned())) }).boxed()
    }
}
