//! The meta group's state in memory.
//!
//! A clone is cheap and shares the maps; a command copies the map it changes. So readers keep what they have read, and
//! comparing two states tells what a command changed (`records`).

use std::{
    collections::BTreeMap,
    ops::{Index, IndexMut},
    sync::Arc,
};

use proto::meta::{Event, Node, NodeState, Setting, Snapshot};

use crate::{placement::factor::counts, ranges::RangeTable};

/// Object ids below this belong to built-in objects.
pub(crate) const FIRST_OBJECT_ID: u64 = 16_384;

/// Numbers of the meta group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counter {
    /// No timestamp at or above it was handed out.
    Window,
    NextShard,
    NextObjectId,
    NextNode,
    CatalogVersion,
    SafePoint,
    RangesVersion,
    NodesVersion,
    SettingsVersion,
}

impl Counter {
    pub(crate) const ALL: [Self; 9] = [
        Self::Window,
        Self::NextShard,
        Self::NextObjectId,
        Self::NextNode,
        Self::CatalogVersion,
        Self::SafePoint,
        Self::RangesVersion,
        Self::NodesVersion,
        Self::SettingsVersion,
    ];

    /// Its name in the store; part of the format.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Window => "window",
            Self::NextShard => "next_shard",
            Self::NextObjectId => "next_object_id",
            Self::NextNode => "next_node",
            Self::CatalogVersion => "catalog_version",
            Self::SafePoint => "safe_point",
            Self::RangesVersion => "ranges_version",
            Self::NodesVersion => "nodes_version",
            Self::SettingsVersion => "settings_version",
        }
    }
}

/// The state.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct State {
    pub(crate) cluster_id: Arc<str>,
    counters: [u64; Counter::ALL.len()],
    pub(crate) nodes: Arc<BTreeMap<u64, Node>>,
    pub(crate) settings: Arc<BTreeMap<String, String>>,
    pub(crate) ranges: RangeTable,
    /// The latest changes of placement, by id.
    pub(crate) events: Arc<BTreeMap<u64, Arc<Event>>>,
}

impl Default for State {
    fn default() -> Self {
        let mut state = Self {
            cluster_id: Arc::from(""),
            counters: [0; Counter::ALL.len()],
            nodes: Arc::default(),
            settings: Arc::default(),
            ranges: RangeTable::default(),
            events: Arc::default(),
        };
        state[Counter::NextObjectId] = FIRST_OBJECT_ID;
        state[Counter::NextNode] = 1;
        state
    }
}

impl Index<Counter> for State {
    type Output = u64;

    fn index(&self, counter: Counter) -> &u64 {
        &self.counters[counter as usize]
    }
}

impl IndexMut<Counter> for State {
    fn index_mut(&mut self, counter: Counter) -> &mut u64 {
        &mut self.counters[counter as usize]
    }
}

impl State {
    /// Nodes that replicas may be spread over, now or once they are back.
    pub(crate) fn members(&self) -> usize {
        self.member_localities().len()
    }

    /// Whether a shard has nowhere else to go.
    pub(crate) fn has_one_volume(&self) -> bool {
        self.nodes.values().filter(|volume| volume.state() != NodeState::Gone && !volume.gateway).nth(1).is_none()
    }

    /// The locality of each of these nodes. A node counts once, however many volumes it has.
    pub(crate) fn member_localities(&self) -> BTreeMap<u64, &str> {
        let volumes =
            self.nodes.values().filter(|volume| counts(volume.state()) && !volume.gateway && volume.shared.is_none());
        volumes.map(|volume| (volume.owner(), volume.locality.as_str())).collect()
    }

    /// The shared volumes that are not gone.
    pub(crate) fn shared_volumes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(|volume| volume.shared.is_some() && volume.state() != NodeState::Gone)
    }

    /// The volumes of a node.
    pub(crate) fn volumes_of(&self, node: u64) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(move |volume| volume.owner() == node)
    }

    /// A node's state is that of its most active volume. `None` if there is no such node.
    pub(crate) fn node_state(&self, node: u64) -> Option<NodeState> {
        self.volumes_of(node).map(Node::state).min()
    }

    /// Whether no counter that gives something out is behind that of an earlier state of the cluster. The window may be released.
    pub(crate) fn follows(&self, earlier: &Self) -> bool {
        use Counter::{CatalogVersion, NextNode, NextObjectId, NextShard, SafePoint};
        let counters = [NextShard, NextObjectId, NextNode, CatalogVersion, SafePoint];
        earlier.cluster_id.is_empty() || counters.into_iter().all(|counter| self[counter] >= earlier[counter])
    }

    /// Versions of the nodes and of the settings.
    pub(crate) fn versions(&self) -> (u64, u64) {
        (self[Counter::NodesVersion], self[Counter::SettingsVersion])
    }

    /// The events, the oldest first.
    pub(crate) fn events(&self) -> Vec<Event> {
        self.events.values().map(|event| Event::clone(event)).collect()
    }

    /// The node that keeps its data in a store.
    pub(crate) fn node_of_store(&self, store: &str) -> Option<&Node> {
        self.nodes.values().find(|node| node.store == store)
    }
}

impl From<&State> for Snapshot {
    fn from(state: &State) -> Self {
        let setting = |(name, value): (&String, &String)| Setting { name: name.clone(), value: Some(value.clone()) };
        Self {
            cluster_id: state.cluster_id.to_string(),
            nodes: state.nodes.values().cloned().collect(),
            ranges: state.ranges.to_vec(),
            settings: state.settings.iter().map(setting).collect(),
            events: state.events(),
            window: state[Counter::Window],
            next_shard: state[Counter::NextShard],
            catalog_version: state[Counter::CatalogVersion],
            safe_point: state[Counter::SafePoint],
            next_object_id: state[Counter::NextObjectId],
            next_node: state[Counter::NextNode],
            ranges_version: state[Counter::RangesVersion],
            nodes_version: state[Counter::NodesVersion],
            settings_version: state[Counter::SettingsVersion],
        }
    }
}

impl From<Snapshot> for State {
    fn from(snapshot: Snapshot) -> Self {
        // A map of before there were versions has one all the same: 0 stands for no map.
        let ranges_version = snapshot.ranges_version.max(u64::from(!snapshot.ranges.is_empty()));
        let last_node = snapshot.nodes.iter().map(|node| node.id).max().unwrap_or(0);
        let settings = snapshot.settings.into_iter();
        let mut state = Self {
            cluster_id: snapshot.cluster_id.into(),
            nodes: Arc::new(snapshot.nodes.into_iter().map(|node| (node.id, node)).collect()),
            settings: Arc::new(settings.filter_map(|setting| Some((setting.name, setting.value?))).collect()),
            ranges: RangeTable::restore(snapshot.ranges, ranges_version),
            events: Arc::new(snapshot.events.into_iter().map(|event| (event.id, Arc::new(event))).collect()),
            ..Self::default()
        };
        state[Counter::Window] = snapshot.window;
        state[Counter::NextShard] = snapshot.next_shard;
        state[Counter::CatalogVersion] = snapshot.catalog_version;
        state[Counter::SafePoint] = snapshot.safe_point;
        state[Counter::NextObjectId] = snapshot.next_object_id.max(FIRST_OBJECT_ID);
        state[Counter::NextNode] = snapshot.next_node.max(last_node + 1);
        state[Counter::RangesVersion] = ranges_version;
        state[Counter::NodesVersion] = snapshot.nodes_version;
        state[Counter::SettingsVersion] = snapshot.settings_version;
        state
    }
}
