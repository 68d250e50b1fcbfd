//! Finds out which node of which cluster this process is: the one of the file NODE, a new one of a cluster to join, or the first
//! of a new cluster.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use node::FIRST_NODE;
use proto::{ClusterVersion, NodeId, meta::Node as NodeRecord, rpc::Joined};
use rpc::{JoinToken, Nodes, Security, Timing};
use tokio::net::TcpListener;

use super::{
    Peers,
    doubles::{Remembered, recall, refuse_doubles},
    founding,
    join::join,
    token,
};
use crate::{
    Config, DataDirectory, InstanceError, Role, StartError, Volume,
    claimed::Claimed,
    directory::record_version,
    extent,
    identity::{KnownNode, NodeIdentity},
};

/// Where a server listens.
pub(crate) struct Addresses {
    pub(crate) sql: SocketAddr,
    pub(crate) rpc: SocketAddr,
    pub(crate) http: SocketAddr,
}

/// A node's place among others.
pub(crate) struct Membership {
    pub(crate) identity: NodeIdentity,
    pub(crate) nodes: Nodes,
    pub(crate) record: NodeRecord,
    pub(crate) directory: PathBuf,
    /// Where others may know where the nodes are.
    pub(crate) join: Vec<String>,
    pub(crate) version: ClusterVersion,
    pub(crate) token: JoinToken,
    pub(crate) remembered: Remembered,
}

impl Membership {
    /// Founds or joins a cluster, unless the directory belongs to one already.
    pub(crate) async fn establish(
        claimed: &Claimed,
        config: &Config,
        addresses: &Addresses,
        listener: &TcpListener,
    ) -> Result<Self, InstanceError> {
        let (directory, mut identity) = (&claimed.directory, claimed.identity.clone());
        founding::refuse_second_cluster(directory.path()).map_err(StartError::from)?;
        settle_role(&mut identity, config)?;
        let (security, timing) = (security(config)?, link_timing(config));
        let record = NodeRecord {
            sql_addr: addresses.sql.to_string(),
            http_addr: addresses.http.to_string(),
            ..record(claimed, &identity, config, addresses)
        };
        let mut given = config.join_token_file.as_deref().map(token::read).transpose()?;
        let mut version = directory.version();
        if identity.node != 0 {
            let checked = refuse_doubles(&identity, &record.rpc_addr, &config.join, &security, &timing).await;
            checked.map_err(StartError::from)?;
            return Self::store(directory, identity, record, given, version, config)?.ask_others(config).await;
        }
        if config.join.is_empty() {
            (identity.node, identity.cluster_id, identity.meta_members) = (FIRST_NODE, random_id(), vec![FIRST_NODE]);
            version = ClusterVersion::NEWEST;
            if founding::may_be_called(config) {
                let nodes = address_book(&identity, security, timing);
                // A node that asks to join meanwhile would give up on one that does not hold its token.
                given.iter().for_each(|token| nodes.set_join_token(token.clone()));
                founding::listen_first(listener, nodes).await?;
            }
        } else {
            // All nodes may be given the same list.
            let others: Vec<String> = config.join.iter().filter(|other| **other != record.rpc_addr).cloned().collect();
            let joined = join(
                if others.is_empty() { &config.join } else { &others },
                &record,
                given.as_ref(),
                &security,
                &timing,
            )
            .await;
            let joined = joined.map_err(StartError::from)?;
            given = JoinToken::parse(&joined.join_token).or(given);
            version = ClusterVersion::from_wire(joined.cluster_version);
            enter(&mut identity, joined);
        }
        extent::begin(directory.path(), identity.node)?;
        Self::store(directory, identity, record, given, version, config)
    }

    /// Finds out whether the directory is an older copy. Opening the volume refuses it then.
    async fn ask_others(mut self, config: &Config) -> Result<Self, InstanceError> {
        let Some(last) = recall(&self.identity, &self.nodes).await else { return Ok(self) };
        let has_started_since = last.incarnation >= self.identity.incarnation;
        self.remembered = Remembered { has_started_since, log_length: last.log_length };
        if has_started_since {
            let (security, timing) = (security(config)?, link_timing(config));
            let later = NodeIdentity { rpc_addr: last.rpc_addr, ..self.identity.clone() };
            let checked = refuse_doubles(&later, &self.identity.rpc_addr, &[], &security, &timing).await;
            checked.map_err(StartError::from)?;
            // The others hear its report of the loss only from an incarnation that they have not seen.
            self.identity.incarnation = last.incarnation.saturating_add(1);
            self.nodes = address_book(&self.identity, security, timing);
            self.nodes.raise_version(self.version);
            self.nodes.set_join_token(self.token.clone());
        }
        Ok(self)
    }

    /// The place of a further volume. A new one joins through `first`, which must be running then.
    pub(crate) async fn of_further(
        claimed: &Claimed,
        first: &Peers,
        config: &Config,
        addresses: &Addresses,
    ) -> Result<Self, InstanceError> {
        let (directory, mut identity) = (&claimed.directory, claimed.identity.clone());
        let (is_new, token, mut version) = (identity.node == 0, first.token(), directory.version());
        if is_new {
            identity.volume_of = first.identity.lock().owner();
        }
        let record = record(claimed, &identity, config, addresses);
        if is_new {
            let (through, security) = ([record.rpc_addr.clone()], security(config)?);
            let joined = join(&through, &record, Some(&token), &security, &link_timing(config)).await;
            let joined = joined.map_err(StartError::from)?;
            version = ClusterVersion::from_wire(joined.cluster_version);
            enter(&mut identity, joined);
            extent::begin(directory.path(), identity.node)?;
        }
        let membership = Self::store(directory, identity, record, Some(token), version, config)?;
        if is_new { Ok(membership) } else { membership.ask_others(config).await }
    }

    /// The place of a shared volume whose primary this node has become. Its epoch is its incarnation, so other nodes refuse the
    /// old primary's connections.
    pub(crate) fn of_shared(
        directory: &DataDirectory,
        record: NodeRecord,
        first: &Volume,
        config: &Config,
    ) -> Result<Self, InstanceError> {
        let (peers, epoch) = (&first.disk().served.peers, record.shared.as_ref().map_or(0, |shared| shared.epoch));
        let identity = peers.identity.lock().of_other(&record, epoch);
        let version = first.client().cluster_version().max(directory.version()).max(ClusterVersion::STORAGE_OPTIONS);
        Self::store(directory, identity, record, Some(peers.token()), version, config)
    }

    fn store(
        directory: &DataDirectory,
        mut identity: NodeIdentity,
        record: NodeRecord,
        token: Option<JoinToken>,
        version: ClusterVersion,
        config: &Config,
    ) -> Result<Self, InstanceError> {
        let path = directory.path().to_owned();
        // Both before NODE names the node: a start that is cut short joins again and is told them again.
        let token = token::settle(&path, token)?;
        keep_version(&path, directory.version(), version)?;
        identity.rpc_addr.clone_from(&record.rpc_addr);
        identity.save(&path)?;
        let nodes = address_book(&identity, security(config)?, link_timing(config));
        nodes.raise_version(version);
        nodes.set_join_token(token.clone());
        let (record, join) = (NodeRecord { id: identity.node, ..record }, config.join.clone());
        Ok(Self { identity, nodes, record, directory: path, join, version, token, remembered: Remembered::default() })
    }
}

/// A member stays a gateway or a holder of shards: replication factors were checked against the number of the latter.
fn settle_role(identity: &mut NodeIdentity, config: &Config) -> Result<(), InstanceError> {
    let gateway = config.role == Role::Gateway;
    Err(InstanceError::Role(match identity.node {
        0 if gateway && config.join.is_empty() => "a gateway cannot found a cluster: name one with --join",
        1.. if gateway && !identity.gateway => "this node holds shards; start a gateway with an empty data directory",
        1.. if !gateway && identity.gateway => "this node has joined as a gateway; start it with --role gateway",
        _ => {
            identity.gateway = gateway;
            return Ok(());
        }
    }))
}

pub(crate) fn random_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

fn record(claimed: &Claimed, identity: &NodeIdentity, config: &Config, addresses: &Addresses) -> NodeRecord {
    let Claimed { directory, setup, .. } = claimed;
    let path = std::path::absolute(directory.path()).unwrap_or_else(|_| directory.path().to_owned());
    NodeRecord {
        id: identity.node,
        volume_of: identity.volume_of,
        gateway: identity.gateway,
        directory: path.display().to_string(),
        rpc_addr: config.advertise_rpc.clone().unwrap_or_else(|| addresses.rpc.to_string()),
        locality: config.locality.clone(),
        store: identity.store.clone(),
        engine: setup.engine.to_string(),
        encrypted: setup.encryption.keyring().is_some(),
        ..NodeRecord::default()
    }
}

fn enter(identity: &mut NodeIdentity, joined: Joined) {
    (identity.node, identity.cluster_id) = (joined.node, joined.cluster_id);
    identity.meta_members = joined.meta_members;
    let others = joined.members.into_iter().filter(|member| member.id != joined.node);
    identity.nodes = others.map(|member| KnownNode { id: member.id, rpc_addr: member.rpc_addr }).collect();
}

fn keep_version(directory: &Path, stored: ClusterVersion, version: ClusterVersion) -> Result<(), StartError> {
    if version == stored {
        return Ok(());
    }
    record_version(directory, version)
        .map_err(|source| StartError::Io { action: "store the cluster version".to_owned(), source })
}

fn address_book(identity: &NodeIdentity, security: Security, timing: Timing) -> Nodes {
    let own = rpc::Identity {
        cluster_id: identity.cluster_id.clone(),
        node: NodeId(identity.node),
        incarnation: identity.incarnation,
        rpc_addr: identity.rpc_addr.clone(),
    };
    let nodes = Nodes::new(own, security, timing);
    nodes.set_members(identity.nodes.iter().map(|node| (NodeId(node.id), node.rpc_addr.clone())));
    nodes
}

fn security(config: &Config) -> Result<Security, InstanceError> {
    Ok(match &config.certs_dir {
        Some(directory) => Security::load(directory)?,
        None if config.insecure_rpc => Security::trusted_network(),
        None => Security::loopback_only(),
    })
}

fn link_timing(config: &Config) -> Timing {
    Timing { delay: config.link_delay, ..Timing::default() }
}
