//! ALTER SYSTEM, and the parameters that belong to the cluster and not to a session.

use std::hash::{BuildHasher, RandomState};

use catalog::rights::Rights;
use catalog_store::jobs;
use plan::{AlterSystem, NodeAction};
use proto::{
    ClusterVersion, ShardId,
    meta::{Node, NodeReport, NodeState, Nodes, Order, SetNodeState, Setting, order::Kind},
};
use settings::{normalize, parameter, parameters, unrecognized};
use sql_error::{Notice, SqlError, SqlResult, SqlState};

use crate::{
    login_settings::CLUSTER_RULES,
    session::{Block, SessionState},
};

/// The value of `replication_factor` that lets it follow the number of nodes.
const FOLLOWING: &str = "auto";

impl SessionState {
    /// Changes a setting of the cluster, a node or a shard. Nothing of it can be rolled back.
    #[boxed::future]
    pub(crate) async fn alter_system(
        &mut self,
        change: &AlterSystem,
        notices: &mut Vec<Notice>,
    ) -> SqlResult<&'static str> {
        if self.block != Block::None {
            let message = "ALTER SYSTEM cannot run inside a transaction block";
            return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
        }
        let catalog = self.take_snapshot().await?;
        let allowed = Rights::of(&catalog, &self.host.current_user(&catalog)).is_superuser();
        let cluster = self.engine.client().meta().cluster();
        match change {
            AlterSystem::Set { name, value } => {
                permit(allowed, || format!("permission denied to set parameter \"{name}\""))?;
                let setting = setting(name, value.as_deref())?;
                if value.is_some() && proto::meta::POLICY_SETTINGS.contains(&&*setting.name) {
                    self.engine
                        .client()
                        .require_version(ClusterVersion::REGIONS, &format!("the setting {}", setting.name))?;
                }
                if let (CLUSTER_RULES, Some(rules), Some(file)) = (&*setting.name, value, self.engine.access_file()) {
                    let warning = |message| Notice::warning(SqlState::Warning, message);
                    notices.extend(file.check(rules)?.into_iter().map(warning));
                }
                cluster.put_setting(setting).await?;
            }
            AlterSystem::ResetAll => {
                permit(allowed, || "permission denied to perform ALTER SYSTEM RESET ALL".to_owned())?;
                for parameter in parameters().iter().filter(|parameter| is_stored_by_cluster(parameter)) {
                    cluster.put_setting(Setting { name: parameter.name.to_owned(), value: None }).await?;
                }
            }
            AlterSystem::Node { node, is_volume, action } => {
                permit(allowed, || format!("permission denied to change the state of {} {node}", noun(*is_volume)))?;
                let state = match action {
                    NodeAction::Drain => NodeState::Draining,
                    NodeAction::Decommission => NodeState::Decommissioning,
                    NodeAction::Activate => NodeState::Active,
                };
                let set = SetNodeState { node: *node, state: state.into(), is_volume: *is_volume };
                check_change(set, &cluster.nodes().await?.nodes)?;
                cluster.set_node_state(set).await?;
            }
            AlterSystem::Place(order) if order.kind() == Kind::Cancel && order.id >= jobs::FIRST_ID => {
                permit(allowed, || format!("permission denied to cancel job {}", order.id))?;
                jobs::Job::cancel(self.engine.client(), order.id).await?;
            }
            AlterSystem::ReleaseProtection(name) => {
                permit(allowed, || "permission denied to release a protected timestamp".to_owned())?;
                release_protection(self.engine.client(), name).await?;
            }
            AlterSystem::Place(order) => {
                permit(allowed, || "permission denied to place shards".to_owned())?;
                self.engine.client().require_version(ClusterVersion::SELF_SHARDING, "placing shards")?;
                // Each `RandomState` has other keys, so the token is a random number.
                let job = cluster.order(Order { token: RandomState::new().hash_one(order.id), ..*order }).await?;
                if matches!(order.kind(), Kind::Split | Kind::Merge | Kind::Move) {
                    notices.push(Notice::plain(format!("job {job} has begun; sharddb.jobs shows how it ends")));
                }
            }
            AlterSystem::FinalizeUpgrade => {
                permit(allowed, || "permission denied to finalize an upgrade".to_owned())?;
                check_meta_leader(&cluster.nodes().await?)?;
                cluster.finalize_upgrade().await?;
            }
            AlterSystem::AbandonShard(shard) => {
                permit(allowed, || format!("permission denied to abandon shard {shard}"))?;
                self.engine.client().abandon_shard(ShardId(*shard)).await?;
            }
            AlterSystem::ShardMode { shard, read_only } => {
                permit(allowed, || format!("permission denied to change the mode of shard {shard}"))?;
                let client = self.engine.client();
                client.refresh_ranges().await?;
                if !client.ranges().all().any(|route| route.shard.0 == *shard) {
                    return Err(SqlError::new(SqlState::UndefinedObject, format!("shard {shard} does not exist")));
                }
                client.set_read_only(ShardId(*shard), *read_only).await?;
            }
        }
        Ok("ALTER SYSTEM")
    }

    /// The cluster settings that are set, if SHOW needs them.
    #[boxed::future]
    pub(crate) async fn settings_to_show(&self, name: &str) -> SqlResult<Vec<Setting>> {
        if name == "all" || parameter(name).is_some_and(|parameter| parameter.cluster) {
            return Ok(self.engine.client().meta().cluster().settings().await?);
        }
        Ok(Vec::new())
    }
}

async fn release_protection(client: &kv::Client, name: &str) -> SqlResult<()> {
    if client.protections().await?.iter().all(|protection| protection.name != name) {
        return Err(SqlError::new(SqlState::UndefinedObject, format!("protected timestamp \"{name}\" does not exist")));
    }
    Ok(client.release_protection(name).await?)
}

fn noun(is_volume: bool) -> &'static str {
    if is_volume { "volume" } else { "node" }
}

/// Refuses a change of an unknown node or volume, and one that would cut a running node's sessions off from the cluster.
fn check_change(set: SetNodeState, reports: &[NodeReport]) -> SqlResult<()> {
    let is_meant = |volume: &&Node| set.node == if set.is_volume { volume.id } else { volume.owner() };
    let found = reports.iter().find_map(|report| Some((report.node.as_ref().filter(is_meant)?, report.live)));
    let Some((volume, live)) = found else {
        let message = format!("{} {} does not exist", noun(set.is_volume), set.node);
        return Err(SqlError::new(SqlState::UndefinedObject, message));
    };
    if set.is_volume && set.state() == NodeState::Decommissioning && live && !volume.sql_addr.is_empty() {
        let message = format!("node {} serves its clients through volume {}", volume.owner(), volume.id);
        let error = SqlError::new(SqlState::ObjectInUse, message);
        return Err(error.with_hint("Restart the node with another of its data directories first."));
    }
    Ok(())
}

/// Refuses to finalize an upgrade through a leader of the meta group whose binary does not know that call.
fn check_meta_leader(nodes: &Nodes) -> SqlResult<()> {
    let is_older = |report: &NodeReport| report.statistics.is_some_and(|said| said.binary_version == 0);
    let mut older = nodes.nodes.iter().filter(|report| is_older(report)).flat_map(|report| &report.node);
    let Some(leader) = older.find(|node| node.id == nodes.meta_leader) else { return Ok(()) };
    let message = format!("the upgrade cannot be finalized: node {} runs an older binary", leader.owner());
    Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message))
}

fn permit(allowed: bool, message: impl FnOnce() -> String) -> SqlResult<()> {
    if allowed { Ok(()) } else { Err(SqlError::new(SqlState::InsufficientPrivilege, message())) }
}

fn is_stored_by_cluster(parameter: &settings::Parameter) -> bool {
    parameter.cluster || parameter.name == settings::PRESENTED_VERSION
}

fn setting(name: &str, value: Option<&str>) -> SqlResult<Setting> {
    let parameter = parameter(name).ok_or_else(|| unrecognized(name))?;
    if !is_stored_by_cluster(parameter) {
        return Err(SqlError::unsupported(format!("ALTER SYSTEM for parameter \"{}\"", parameter.name)));
    }
    let value = value.map(|text| normalize(parameter, text)).transpose()?;
    Ok(Setting { name: parameter.name.to_owned(), value: value.filter(|value| value != FOLLOWING) })
}
