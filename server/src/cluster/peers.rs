//! Where the other nodes are.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use parking_lot::Mutex;
use proto::{ClusterVersion, NodeId, meta::Node as NodeRecord, rpc::Place};
use rpc::{JoinToken, Nodes, PeerState};

use super::token;
use crate::{
    directory::record_version,
    identity::{KnownNode, NodeIdentity},
    system,
};

/// How long a new node waits for members that do not let it in: a few of their heartbeats, after which they must be down.
const INTRODUCTION_TIME: Duration = Duration::from_secs(3);
const INTRODUCTION_PAUSE: Duration = Duration::from_millis(50);

/// The address book, in memory and in the file NODE.
pub(crate) struct Peers {
    pub(crate) nodes: Nodes,
    directory: PathBuf,
    pub(crate) identity: Mutex<NodeIdentity>,
    /// By node; locked after the identity.
    said: Mutex<BTreeMap<u64, Said>>,
    token: Mutex<JoinToken>,
    idleness: super::idleness::Idleness,
}

/// What a node has said of its place since this process began.
struct Said {
    place: Place,
    /// The address by which it was known before; empty once the meta group knows the new one. As long as that one's record has the
    /// old address, the node's own word counts.
    before: String,
}

impl Peers {
    pub(crate) fn new(nodes: Nodes, directory: PathBuf, identity: NodeIdentity, token: JoinToken) -> Self {
        let (said, idleness) = Default::default();
        Self { nodes, directory, identity: Mutex::new(identity), said, token: Mutex::new(token), idleness }
    }

    pub(crate) fn token(&self) -> JoinToken {
        self.token.lock().clone()
    }

    /// Takes note of another volume of this process, which is at the same address wherever it was before.
    pub(crate) fn add_sibling(&self, id: u64) {
        let mut identity = self.identity.lock();
        if id != identity.node {
            let rpc_addr = identity.rpc_addr.clone();
            identity.nodes.retain(|known| known.id != id);
            identity.nodes.push(KnownNode { id, rpc_addr });
            self.take_over(&identity);
        }
    }

    /// Where this node is, and where others have said that they are.
    pub(crate) fn places(&self) -> Vec<Place> {
        let identity = self.identity.lock();
        let own = Place {
            node: identity.node,
            incarnation: identity.incarnation,
            rpc_addr: identity.rpc_addr.clone(),
            log_length: 0,
        };
        let said = self.said.lock();
        [own].into_iter().chain(said.values().map(|said| said.place.clone())).collect()
    }

    /// Takes over where other nodes of the cluster have said that they are.
    pub(crate) fn hear(&self, places: Vec<Place>) {
        let mut identity = self.identity.lock();
        let mut said = self.said.lock();
        let mut moved = false;
        for place in places {
            let Some(known) = identity.nodes.iter_mut().find(|known| known.id == place.node) else { continue };
            if said.get(&place.node).is_some_and(|said| said.place.incarnation >= place.incarnation) {
                continue;
            }
            let before = std::mem::replace(&mut known.rpc_addr, place.rpc_addr.clone());
            if before != place.rpc_addr {
                tracing::info!(node = place.node, before, now = place.rpc_addr, "a node has another address");
                moved = true;
            }
            said.insert(place.node, Said { place, before });
        }
        if moved {
            self.take_over(&identity);
        }
    }

    /// Uses the addresses of an identity, and notes them.
    fn take_over(&self, identity: &NodeIdentity) {
        self.nodes.set_members(identity.nodes.iter().map(|known| (NodeId(known.id), known.rpc_addr.clone())));
        if let Err(error) = identity.save(&self.directory) {
            tracing::warn!(%error, "could not note where the other nodes are");
        }
    }

    /// Waits until the other members know this new one, which they show by letting it in. Until then they would not tell it of
    /// their DDL, and its clients would miss tables that others have been told exist.
    pub(crate) async fn await_introduction(&self) {
        let reaching = self.nodes.known().into_iter().map(|node| async move {
            while self.nodes.reach(node).await.is_err() {
                tokio::time::sleep(INTRODUCTION_PAUSE).await;
            }
        });
        if tokio::time::timeout(INTRODUCTION_TIME, futures::future::join_all(reaching)).await.is_err() {
            tracing::info!("not every member can be reached yet");
        }
    }

    /// Addresses of the other nodes.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.identity.lock().nodes.iter().map(|known| known.rpc_addr.clone()).collect()
    }

    /// Why nodes are not connected, if these are so many that the cluster cannot work. Who the members of the meta group are may
    /// have been noted long ago, so it takes most of all nodes, too.
    pub(crate) fn missing(&self) -> Vec<String> {
        let identity = self.identity.lock();
        // The identity also has the nodes that are gone.
        let others = identity.nodes.iter().map(|known| known.id).filter(|id| self.nodes.knows(NodeId(*id)));
        let all: Vec<u64> = others.chain([identity.node]).collect();
        let members = self.unconnected(&identity, &identity.meta_members);
        let nodes = self.unconnected(&identity, &all);
        let works = members.len() * 2 < identity.meta_members.len() && nodes.len() * 2 <= all.len();
        if works { Vec::new() } else { nodes }
    }

    fn unconnected(&self, identity: &NodeIdentity, nodes: &[u64]) -> Vec<String> {
        let others = nodes.iter().filter(|node| **node != identity.node);
        let reason = |node: &u64| match self.nodes.state(NodeId(*node)) {
            PeerState::Up => None,
            PeerState::Down(reason) => Some(reason),
            PeerState::Idle | PeerState::Unknown => Some(format!("node {node} is not connected yet")),
        };
        others.filter_map(reason).collect()
    }
}

impl Said {
    /// The address that counts, of the one said and the one that the meta group knows.
    fn or(&mut self, known: String) -> String {
        if known == self.before {
            return self.place.rpc_addr.clone();
        }
        // From now on the meta group hears of any change first.
        self.before.clear();
        known
    }
}

impl node::Peers for Peers {
    fn known(&self) -> Vec<u64> {
        self.identity.lock().nodes.iter().map(|node| node.id).collect()
    }

    fn heard_of(&self, node: NodeId) -> Option<(u64, bool)> {
        self.nodes.heard_of(node)
    }

    fn learn(&self, mut records: Vec<NodeRecord>, meta_members: Vec<u64>) {
        let mut identity = self.identity.lock();
        let mut said = self.said.lock();
        for record in &mut records {
            if record.owner() == identity.owner() {
                record.rpc_addr.clone_from(&identity.rpc_addr);
            } else if let Some(said) = said.get_mut(&record.id) {
                record.rpc_addr = said.or(std::mem::take(&mut record.rpc_addr));
            }
        }
        drop(said);
        let members = records.iter().filter(|record| record.state() != proto::meta::NodeState::Gone);
        self.nodes.set_members(members.map(|record| (NodeId(record.id), record.rpc_addr.clone())));
        let own = identity.node;
        let others = records.into_iter().filter(|record| record.id != own);
        identity.nodes = others.map(|record| KnownNode { id: record.id, rpc_addr: record.rpc_addr }).collect();
        identity.meta_members = meta_members;
        if let Err(error) = identity.save(&self.directory) {
            tracing::warn!(%error, "could not note where the other nodes are");
        }
    }

    fn idle_percent(&self) -> u32 {
        self.idleness.percent()
    }

    fn disk(&self) -> (u64, u64) {
        system::disk(&self.directory)
    }

    fn join_token(&self) -> String {
        self.token.lock().reveal().to_owned()
    }

    fn adopt_join_token(&self, text: &str) -> std::io::Result<()> {
        let adopted = token::parse(text)?;
        token::store(&self.directory, &adopted)?;
        self.nodes.set_join_token(adopted.clone());
        *self.token.lock() = adopted;
        Ok(())
    }

    fn adopt_version(&self, version: ClusterVersion) -> std::io::Result<()> {
        record_version(&self.directory, version)?;
        self.nodes.raise_version(version);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nodes_own_word_counts_until_the_meta_group_knows_it() {
        let place = Place { node: 2, incarnation: 3, rpc_addr: "new".to_owned(), log_length: 0 };
        let mut said = Said { place, before: "old".to_owned() };
        assert_eq!(said.or("old".to_owned()), "new");
        assert_eq!(said.or("new".to_owned()), "new");
        assert_eq!(said.or("old".to_owned()), "old", "it has moved back since");
    }
}
