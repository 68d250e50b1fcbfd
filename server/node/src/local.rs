//! The client's view of shards and meta in the same process: direct calls.

use std::{future::Future, pin::Pin, time::Duration};

use bytes::Bytes;
use kv::BoxFuture;
use meta::{MetaTransport, RemoteMeta};
use proto::{ClusterVersion, NodeId, ShardId, Timestamp, TxnId, kv as wire, meta as wire_meta};
use shard::Node;

/// Calls the shards of this process, whatever node is asked for: there is only one.
pub struct LocalTransport(pub Node);

impl kv::Transport for LocalTransport {
    fn call<'a>(&'a self, _node: NodeId, request: wire::Request) -> BoxFuture<'a, wire::Response> {
        Box::pin(self.0.execute(request))
    }
}

/// Lets shards commit with timestamps of the meta group, wherever it is led.
pub(crate) struct MetaOracle(pub(crate) RemoteMeta);

impl shard::Oracle for MetaOracle {
    fn fresh(&self) -> Timestamp {
        self.0.fresh()
    }

    fn timestamp(&self) -> Pin<Box<dyn Future<Output = Result<Timestamp, String>> + Send + '_>> {
        Box::pin(async { kv::MetaClient::timestamp(&self.0).await.map_err(|error| error.to_string()) })
    }

    fn has_reached(&self, ts: Timestamp) -> bool {
        self.0.has_reached(ts) || self.0.fresh() >= ts
    }

    fn cluster_version(&self) -> ClusterVersion {
        self.0.cluster_version()
    }

    fn note(&self, ts: Timestamp) {
        self.0.note_timestamp(ts);
    }

    fn reach(&self, ts: Timestamp) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + '_>> {
        Box::pin(async move { self.0.reached(ts).await.map_err(|error| error.to_string()) })
    }
}

/// The way to other nodes for one that stands alone.
pub struct NobodyElse;

impl MetaTransport for NobodyElse {
    fn call(
        &self,
        node: u64,
        _call: wire_meta::Call,
        _patience: Duration,
    ) -> BoxFuture<'_, Result<wire_meta::Answer, String>> {
        Box::pin(async move { Err(format!("node {node} is unknown: this one stands alone")) })
    }

    fn peers(&self) -> Vec<u64> {
        Vec::new()
    }
}

/// Lets the shards of a node ask other shards through the client.
pub(crate) struct ShardsByClient(pub(crate) kv::Client, pub(crate) NodeId);

impl shard::OtherShards for ShardsByClient {
    fn revoke_read_lease(
        &self,
        shard: ShardId,
        holder: NodeId,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + '_>> {
        Box::pin(async move {
            if holder == self.1 {
                self.0.read_leases().give_up(shard);
                return Ok(());
            }
            kv::ReadLeases::revoke(&self.0, shard, holder).await.map_err(|error| error.to_string())
        })
    }

    fn may_be_member(&self, shard: ShardId) -> Pin<Box<dyn Future<Output = Result<bool, String>> + Send + '_>> {
        Box::pin(async move {
            let leader = self.0.shard_at_leader(shard).await.map_err(|error| error.to_string())?;
            Ok(crate::replica_gc::may_be_member(&leader, self.1))
        })
    }

    fn has_ended(&self, txn: TxnId) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        Box::pin(self.0.has_ended(txn))
    }

    fn query(
        &self,
        query: wire::QueryTxn,
    ) -> Pin<Box<dyn Future<Output = Result<wire::TxnStatus, String>> + Send + '_>> {
        Box::pin(async move { self.0.query_txn(query).await.map_err(|error| error.to_string()) })
    }

    fn finish(
        &self,
        txn: TxnId,
        primary: Bytes,
        status: wire::TxnStatus,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async move { self.0.finish_txn(txn, &primary, status).await })
    }
}
