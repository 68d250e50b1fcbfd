//! `sharddb cluster …`.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    time::Duration,
};

use clap::Subcommand;
use meta::placement::{Survival, factor, parse_locality};
use serde::Serialize;
use tokio_postgres::{Client, error::SqlState};

use super::{
    connection::{CommandError, Target},
    nodes::{NodeRow, nodes},
    table::write_json,
};

/// Looks at whether the nodes have adopted a finalized version, and the pause between them. Each does with its next heartbeat.
const ADOPTION_LOOKS: u32 = 150;
const ADOPTION_PAUSE: Duration = Duration::from_millis(200);

/// What to do with the cluster.
#[derive(Clone, Debug, Subcommand)]
pub enum ClusterCommand {
    /// Tells whether everything is where it is to be
    Status {
        #[command(flatten)]
        target: Target,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Raises the cluster version that --hold-cluster-version holds; no node can go back to the older binary afterwards
    Finalize {
        #[command(flatten)]
        target: Target,
    },
}

/// The cluster in numbers.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct ClusterStatus {
    pub(crate) nodes: usize,
    pub(crate) live_nodes: usize,
    /// Those whose wall clocks are not used.
    pub(crate) nodes_with_wrong_clocks: Vec<i64>,
    /// Those that have started, and whose replicas are still behind.
    pub(crate) nodes_catching_up: Vec<i64>,
    pub(crate) meta_leader: Option<i64>,
    pub(crate) meta_members: Vec<i64>,
    /// `None` if older binaries keep it from being told.
    pub(crate) cluster_version: Option<i64>,
    /// The nodes that keep it from rising to one that their binaries know.
    pub(crate) version_held_by: Vec<i64>,
    /// The cluster's own; tables may have another.
    pub(crate) replication_factor: u32,
    pub(crate) shards: usize,
    pub(crate) shards_without_leader: usize,
    /// Shards with fewer replicas than they are to have.
    pub(crate) under_replicated_shards: usize,
    /// Shards of which a majority of the replicas is on nodes that do not live.
    pub(crate) unavailable_shards: usize,
    pub(crate) running_jobs: i64,
    /// Of nodes that live; `None` if the role may not know, or the node has no volumes yet.
    pub(crate) offline_volumes: Option<i64>,
    /// Those that go on working with damaged files; `None` likewise.
    pub(crate) damaged_volumes: Option<i64>,
    /// Those that are being emptied or rebuilt while their nodes stay; `None` likewise.
    pub(crate) leaving_volumes: Option<i64>,
    /// The widest further loss after which the meta group and every shard still have a majority.
    pub(crate) survives: &'static str,
    /// How many shards survive each kind of loss, and no wider one.
    pub(crate) shards_by_survival: BTreeMap<&'static str, usize>,
}

impl ClusterCommand {
    /// Does it.
    #[boxed::future]
    pub async fn run(&self) -> Result<(), CommandError> {
        let (target, json) = match self {
            Self::Status { target, json } => (target, json),
            Self::Finalize { target } => return finalize(&target.connect().await?).await,
        };
        let status = ClusterStatus::read(&target.connect().await?).await?;
        let mut out = io::stdout().lock();
        if *json {
            write_json(&mut out, &status)?
        } else {
            status.write(&mut out)?
        }
        Ok(())
    }
}

/// Finalizes an upgrade, and waits until the live nodes use the new version.
async fn finalize(client: &Client) -> Result<(), CommandError> {
    client.batch_execute("ALTER SYSTEM FINALIZE UPGRADE").await?;
    for _ in 0..ADOPTION_LOOKS {
        let live: Vec<NodeRow> = nodes(client).await?.into_iter().filter(|node| node.live).collect();
        if let Some(version) = live.iter().map(|node| node.binary_version).min().flatten()
            && live.iter().all(|node| node.cluster_version >= Some(version))
        {
            return Ok(writeln!(io::stdout(), "the cluster version is {version}")?);
        }
        tokio::time::sleep(ADOPTION_PAUSE).await;
    }
    Err(CommandError::Given("the upgrade is finalized, but not every node uses the new version yet".to_owned()))
}

/// A volume that has a successor counts among the replicas of its shards until they are rebuilt, and has none of them.
const LEAVING: &str =
    "state = 'decommissioning' AND node_id IN (SELECT node_id FROM sharddb.nodes WHERE state <> 'decommissioning')";

/// What is needed of a row of `sharddb.shards`.
struct Shard {
    leader: Option<i64>,
    replicas: Vec<i64>,
    factor: Option<i32>,
    is_offline: bool,
}

impl ClusterStatus {
    pub(crate) async fn read(client: &Client) -> Result<Self, CommandError> {
        let nodes: Vec<NodeRow> = nodes(client).await?.into_iter().filter(|node| node.state != "gone").collect();
        let setting: String =
            client.query_one("SELECT current_setting('replication_factor')", &[]).await?.try_get(0)?;
        let members =
            nodes.iter().filter(|node| !node.gateway && matches!(node.state.as_str(), "active" | "draining")).count();
        let default = factor::cluster_factor(Some(&setting), members);
        let shards = shards(client).await?;
        let lives = |id: &i64| nodes.iter().any(|node| node.node_id == *id && node.live);
        let wanted = |shard: &&Shard| {
            let factor = shard.factor.and_then(|factor| u32::try_from(factor).ok()).unwrap_or(default);
            shard.replicas.len() < factor::voters(factor, members)
        };
        let dead = |shard: &&Shard| {
            let living = shard.replicas.iter().filter(|id| lives(id)).count();
            shard.is_offline || living * 2 <= shard.replicas.len()
        };
        let jobs =
            format!("SELECT count(*) FROM sharddb.jobs WHERE state = 'running' AND {}", super::jobs::OF_PLACEMENT);
        let jobs = client.query_one(&jobs, &[]).await?;
        let meta = |role: &str| nodes.iter().find(|node| node.meta.as_deref() == Some(role)).map(|node| node.node_id);
        let meta_members: Vec<i64> = nodes.iter().filter(|node| node.meta.is_some()).map(|node| node.node_id).collect();
        let survivals: Vec<_> =
            shards.iter().map(|shard| survival(&nodes, &shard.replicas).filter(|_| !shard.is_offline)).collect();
        let holds = |node: &&NodeRow| node.holds_version == Some(true) && node.binary_version > node.cluster_version;
        let mut shards_by_survival = BTreeMap::new();
        survivals.iter().for_each(|loss| *shards_by_survival.entry(survival_name(*loss)).or_default() += 1);
        Ok(Self {
            live_nodes: nodes.iter().filter(|node| node.live).count(),
            nodes_with_wrong_clocks: nodes.iter().filter(|node| node.is_clock_off()).map(|node| node.node_id).collect(),
            nodes_catching_up: nodes.iter().filter(|node| node.catching_up).map(|node| node.node_id).collect(),
            cluster_version: nodes.iter().filter_map(|node| node.cluster_version).max(),
            version_held_by: nodes.iter().filter(holds).map(|node| node.node_id).collect(),
            meta_leader: meta("leader"),
            survives: survival_name(survivals.into_iter().fold(survival(&nodes, &meta_members), Option::min)),
            shards_by_survival,
            meta_members,
            nodes: nodes.len(),
            replication_factor: default,
            shards_without_leader: shards.iter().filter(|shard| shard.leader.is_none()).count(),
            under_replicated_shards: shards.iter().filter(wanted).count(),
            unavailable_shards: shards.iter().filter(dead).count(),
            shards: shards.len(),
            running_jobs: jobs.try_get(0)?,
            offline_volumes: count_volumes(client, "state = 'offline'").await?,
            damaged_volumes: count_volumes(client, "state IN ('active', 'draining') AND error IS NOT NULL").await?,
            leaving_volumes: count_volumes(client, LEAVING).await?,
        })
    }

    /// Whether nothing is left to do and nobody is missing.
    pub(crate) fn is_healthy(&self) -> bool {
        self.live_nodes == self.nodes
            && self.nodes_with_wrong_clocks.is_empty()
            && self.nodes_catching_up.is_empty()
            && self.under_replicated_shards + self.shards_without_leader == 0
    }

    fn verdict(&self) -> String {
        let missing = self.nodes - self.live_nodes;
        match self {
            _ if self.unavailable_shards > 0 => {
                format!("{} shards have lost most of their replicas", self.unavailable_shards)
            }
            _ if missing > 0 => format!("{missing} of {} nodes do not answer", self.nodes),
            Self { offline_volumes: Some(offline @ 1..), .. } => format!("{offline} volumes are offline"),
            Self { damaged_volumes: Some(damaged @ 1..), .. } => format!("{damaged} volumes are damaged"),
            Self { leaving_volumes: Some(leaving @ 1..), .. } => format!("{leaving} volumes are being replaced"),
            _ if let Some(node) = self.nodes_with_wrong_clocks.first() => format!("the clock of node {node} is wrong"),
            _ if let Some(node) = self.nodes_catching_up.first() => format!("node {node} is catching up"),
            _ if self.is_healthy() => "healthy".to_owned(),
            _ => format!("{} shards are being brought to their number of replicas", self.under_replicated_shards),
        }
    }

    fn write(&self, out: &mut impl Write) -> io::Result<()> {
        let members: Vec<String> = self.meta_members.iter().map(ToString::to_string).collect();
        let leader = self.meta_leader.map_or_else(|| "nobody".to_owned(), |leader| format!("node {leader}"));
        writeln!(out, "status              {}", self.verdict())?;
        writeln!(out, "nodes               {}, {} live", self.nodes, self.live_nodes)?;
        writeln!(out, "meta group          nodes {}; led by {leader}", members.join(", "))?;
        writeln!(out, "replication factor  {}", self.replication_factor)?;
        writeln!(
            out,
            "shards              {}, {} under-replicated, {} unavailable",
            self.shards, self.under_replicated_shards, self.unavailable_shards
        )?;
        writeln!(out, "running jobs        {}", self.running_jobs)?;
        let each: Vec<String> =
            self.shards_by_survival.iter().map(|(loss, shards)| format!("{loss} {shards}")).collect();
        writeln!(out, "survives loss of    {} (shards: {})", self.survives, each.join(", "))?;
        writeln!(out, "cluster version     {}", self.version())
    }

    fn version(&self) -> String {
        let holders: Vec<String> = self.version_held_by.iter().map(ToString::to_string).collect();
        match self.cluster_version {
            None => "that of an older binary, which still runs".to_owned(),
            Some(version) if holders.is_empty() => version.to_string(),
            Some(version) => {
                format!("{version}, held by nodes {} until `sharddb cluster finalize`", holders.join(", "))
            }
        }
    }
}

fn survival(nodes: &[NodeRow], voters: &[i64]) -> Option<Survival> {
    let live = nodes.iter().filter(|node| node.live && voters.contains(&node.node_id));
    Survival::of(&live.map(|node| parse_locality(&node.locality)).collect::<Vec<_>>(), voters.len())
}

fn survival_name(loss: Option<Survival>) -> &'static str {
    loss.map_or("nothing", Survival::name)
}

async fn count_volumes(client: &Client, condition: &str) -> Result<Option<i64>, CommandError> {
    let lives = "node_id IN (SELECT node_id FROM sharddb.nodes WHERE live)";
    let query = format!("SELECT count(*) FROM sharddb.volumes WHERE {condition} AND {lives}");
    match client.query_one(&query, &[]).await {
        Ok(row) => Ok(Some(row.try_get(0)?)),
        Err(error) if matches!(error.code(), Some(&SqlState::INSUFFICIENT_PRIVILEGE | &SqlState::UNDEFINED_TABLE)) => {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

async fn shards(client: &Client) -> Result<Vec<Shard>, CommandError> {
    let rows =
        client.query("SELECT leader, replicas, replication_factor, state = 'offline' FROM sharddb.shards", &[]).await?;
    let shard = |row: &tokio_postgres::Row| {
        Ok(Shard {
            leader: row.try_get(0)?,
            replicas: row.try_get(1)?,
            factor: row.try_get(2)?,
            is_offline: row.try_get(3)?,
        })
    };
    rows.iter().map(shard).collect()
}
