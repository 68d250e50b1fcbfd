//! What commands do to the state. Pure: the same state and command give the same state everywhere.

use std::sync::Arc;

use proto::meta::{
    Bootstrap, Command, Event, LeaseHolder, Node, NodeState, POLICY_SETTINGS, PutReplication, RangeDescriptor,
    SetNodeState, Setting, command,
};

use crate::{
    damage,
    leases::holder,
    placement::{
        Policy,
        factor::{REPLICATION_FACTOR, cluster_factor, parse},
    },
    ranges::RangeTable,
    shared_volumes,
    state::{Counter, State},
    upgrade,
};

/// Longest name of a setting.
const SETTING_NAME_BYTES_MAX: usize = 256;
/// Longest value of a setting. The state is in memory everywhere.
const SETTING_VALUE_BYTES_MAX: usize = 64 << 10;

/// Events that are kept.
const EVENTS_MAX: usize = 2000;

/// Carries out the command at `index` of the log and answers its number; a refused one says why and changes nothing.
pub(crate) fn change(state: &mut State, index: u64, command: Command) -> Result<u64, String> {
    let Some(body) = command.body else { return Err("an unknown command".to_owned()) };
    match body {
        command::Body::ExtendWindow(window) => raise(state, Counter::Window, window),
        command::Body::ReleaseWindow(window) => {
            state[Counter::Window] = state[Counter::Window].min(window);
            Ok(0)
        }
        command::Body::RaiseSafePoint(ts) => raise(state, Counter::SafePoint, ts),
        command::Body::BumpCatalog(_) => take(state, Counter::CatalogVersion, 1).map(|before| before + 1),
        command::Body::AllocateShards(count) => take(state, Counter::NextShard, count),
        command::Body::AllocateObjectIds(count) => take(state, Counter::NextObjectId, count),
        command::Body::PutRanges(put) => {
            state.ranges.put(put.ranges, index)?;
            state[Counter::RangesVersion] = state.ranges.version();
            Ok(0)
        }
        command::Body::PutReplication(put) => put_replication(state, index, &put),
        command::Body::PinBorders(pin) => {
            state.ranges.pin(&pin, index);
            state[Counter::RangesVersion] = state.ranges.version();
            Ok(0)
        }
        command::Body::AbandonShard(abandon) => crate::placement::abandon(state, index, abandon),
        command::Body::PutEvents(put) => Ok(put_events(state, put.events)),
        command::Body::PutSetting(setting) => put_setting(state, index, setting),
        command::Body::PutNode(node) => put_node(state, index, node),
        command::Body::Join(node) => join(state, index, node),
        command::Body::SetNodeState(set) => set_node_state(state, index, set),
        command::Body::EndLease(holder) => Ok(end_lease(state, holder)),
        command::Body::PutSharedVolume(volume) => shared_volumes::put(state, index, volume),
        command::Body::ReplaceVolume(replace) => damage::replace(state, index, &replace),
        command::Body::Bootstrap(bootstrap) => begin(state, index, bootstrap),
    }
}

fn raise(state: &mut State, counter: Counter, to: u64) -> Result<u64, String> {
    state[counter] = state[counter].max(to);
    Ok(0)
}

fn take(state: &mut State, counter: Counter, count: u64) -> Result<u64, String> {
    let first = state[counter];
    state[counter] = first.checked_add(count).ok_or("there are not that many identifiers left")?;
    Ok(first)
}

fn begin(state: &mut State, index: u64, bootstrap: Bootstrap) -> Result<u64, String> {
    if !state.cluster_id.is_empty() {
        return Err("the cluster exists already".to_owned());
    }
    state.cluster_id = bootstrap.cluster_id.into();
    if let Some(node) = bootstrap.node {
        insert_node(state, index, node);
    }
    state[Counter::NextShard] = bootstrap.ranges.iter().map(|range| range.shard).max().unwrap_or(0) + 1;
    state[Counter::RangesVersion] = index;
    let brought = bootstrap.ranges.into_iter().map(|range| RangeDescriptor { version: index, ..range });
    state.ranges = RangeTable::restore(brought, index);
    Ok(0)
}

fn put_setting(state: &mut State, index: u64, setting: Setting) -> Result<u64, String> {
    let value_bytes = setting.value.as_ref().map_or(0, String::len);
    if setting.name.len() > SETTING_NAME_BYTES_MAX || value_bytes > SETTING_VALUE_BYTES_MAX {
        return Err("a cluster setting is too long".to_owned());
    }
    if let (REPLICATION_FACTOR, Some(value)) = (&setting.name[..], &setting.value) {
        enough(parse(value)?, state.members())?;
    }
    if setting.name == upgrade::CLUSTER_VERSION && upgrade::parse(setting.value.as_deref()) < state.cluster_version() {
        return Err("the cluster version cannot be lowered".to_owned());
    }
    if state.settings.get(&setting.name) == setting.value.as_ref() {
        return Ok(0);
    }
    if let Some(value) = setting
        .value
        .as_ref()
        .filter(|_| setting.name == REPLICATION_FACTOR || POLICY_SETTINGS.contains(&&*setting.name))
    {
        let mut changed = state.clone();
        Arc::make_mut(&mut changed.settings).insert(setting.name.clone(), value.clone());
        Policy::of(&changed).check_all()?;
    }
    let settings = Arc::make_mut(&mut state.settings);
    match setting.value {
        Some(value) => settings.insert(setting.name, value),
        None => settings.remove(&setting.name),
    };
    state[Counter::SettingsVersion] = index;
    Ok(0)
}

fn put_replication(state: &mut State, index: u64, put: &PutReplication) -> Result<u64, String> {
    if put.replication_factor != 0 {
        enough(parse(&put.replication_factor.to_string())?, state.members())?;
    }
    if put.rule.is_some() || put.replication_factor != 0 {
        let PutReplication { start, end, replication_factor, rule } = put.clone();
        Policy::of(state).check_range(&RangeDescriptor {
            start,
            end,
            replication_factor,
            rule,
            ..Default::default()
        })?;
    }
    state.ranges.put_replication(put, index);
    state[Counter::RangesVersion] = state.ranges.version();
    Ok(0)
}

fn put_events(state: &mut State, new: Vec<Event>) -> u64 {
    let events = Arc::make_mut(&mut state.events);
    let mut id = events.last_key_value().map_or(0, |(id, _)| *id);
    for event in new {
        id += 1;
        events.insert(id, Arc::new(Event { id, ..event }));
    }
    while events.len() > EVENTS_MAX {
        events.pop_first();
    }
    id
}

fn enough(factor: u32, members: usize) -> Result<(), String> {
    let enough = members >= factor as usize;
    let reason = || format!("a replication factor of {factor} needs {factor} nodes, and the cluster has {members}");
    enough.then_some(()).ok_or_else(reason)
}

pub(crate) fn insert_node(state: &mut State, index: u64, node: Node) {
    state[Counter::NextNode] = state[Counter::NextNode].max(node.id + 1);
    Arc::make_mut(&mut state.nodes).insert(node.id, node);
    state[Counter::NodesVersion] = index;
}

/// Takes over a node's addresses. Its state is changed by commands of its own.
fn put_node(state: &mut State, index: u64, mut node: Node) -> Result<u64, String> {
    if let Some(known) = state.nodes.get(&node.id) {
        if node.store.is_empty() {
            node.store.clone_from(&known.store);
        }
        if !known.store.is_empty() && known.store != node.store {
            return Err(format!("node {} is another one, with another data directory", node.id));
        }
        (node.state, node.ended_leases) = (known.state, known.ended_leases);
        if *known == node {
            return Ok(0);
        }
    }
    insert_node(state, index, node);
    Ok(0)
}

/// Leaves the version of the nodes as it is: they learn their epochs with their leases.
fn end_lease(state: &mut State, ended: LeaseHolder) -> u64 {
    if let Some(node) = Arc::make_mut(&mut state.nodes).get_mut(&ended.node).filter(|node| holder(node) == ended) {
        node.ended_leases += 1;
    }
    0
}

fn join(state: &mut State, index: u64, mut node: Node) -> Result<u64, String> {
    if state.cluster_id.is_empty() {
        return Err("the cluster is not set up yet".to_owned());
    }
    if node.store.is_empty() {
        return Err("a node without a data directory cannot join".to_owned());
    }
    if let Some(known) = state.node_of_store(&node.store) {
        if known.state() == NodeState::Gone {
            return Err(format!("node {} was decommissioned; start with an empty data directory", known.id));
        }
        node.id = known.id;
        return put_node(state, index, node.clone()).map(|_| node.id);
    }
    let of_node = if node.volume_of == 0 { Some(NodeState::Active) } else { state.node_state(node.volume_of) };
    let of_node = of_node.filter(|state| *state != NodeState::Gone);
    node.set_state(of_node.ok_or_else(|| format!("node {} is not a member, and gets no volume", node.volume_of))?);
    node.id = state[Counter::NextNode];
    let id = node.id;
    insert_node(state, index, node);
    Ok(id)
}

/// Changes the state of a volume, or of a node: of those of its volumes that were not changed on their own.
fn set_node_state(state: &mut State, index: u64, set: SetNodeState) -> Result<u64, String> {
    let (id, what) = (set.node, if set.is_volume { "volume" } else { "node" });
    let present = if set.is_volume { state.nodes.get(&id).map(Node::state) } else { state.node_state(id) };
    let present = present.ok_or_else(|| format!("there is no {what} {id}"))?;
    let wanted = NodeState::try_from(set.state).map_err(|_| "an unknown node state")?;
    if present == wanted {
        return Ok(0);
    }
    if present == NodeState::Gone {
        return Err(format!("{what} {id} was decommissioned"));
    }
    let is_meant = |volume: &&Node| match set.is_volume {
        true => volume.id == id,
        false => volume.owner() == id && (volume.state() == present || volume.state() < wanted),
    };
    let mut changed = state.clone();
    for volume in state.nodes.values().filter(is_meant) {
        let hosts =
            |range: &RangeDescriptor| range.replicas.contains(&volume.id) || range.learners.contains(&volume.id);
        if wanted == NodeState::Gone && state.ranges.iter().any(|range| hosts(range)) {
            return Err(format!("{what} {id} still has replicas"));
        }
        insert_node(&mut changed, index, Node { state: wanted.into(), ..volume.clone() });
    }
    if changed.members() < state.members() {
        let factors = state.ranges.iter().map(|range| range.replication_factor);
        let setting = state.settings.get(REPLICATION_FACTOR).map(String::as_str);
        let factor = factors.max().unwrap_or(0).max(cluster_factor(setting, state.members()));
        enough(factor, changed.members())
            .map_err(|_| format!("without {what} {id} there are too few nodes for a replication factor of {factor}"))?;
    }
    *state = changed;
    Ok(0)
}

#[cfg(test)]
mod tests;
