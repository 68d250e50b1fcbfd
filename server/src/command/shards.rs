//! `sharddb shard …`.

use std::io::{self, Write};

use clap::{Args, Subcommand};
use serde::Serialize;
use tokio_postgres::{Client, Row};

use super::{
    connection::{CommandError, Target},
    jobs::{Bar, Job, PAUSE, jobs},
    table::{bytes, list, write_json, write_table},
};

/// What to do with shards.
#[derive(Clone, Debug, Subcommand)]
pub enum ShardCommand {
    /// Lists the shards in the order of their keys
    List(Report),
    /// Splits a shard into halves, which stay apart until they are merged by command
    Split(Change),
    /// Merges a shard with the one after it
    Merge(Change),
    /// Moves one of a shard's replicas to another node
    Move {
        #[command(flatten)]
        change: Change,
        /// The node that loses its replica
        #[arg(long, value_name = "NODE")]
        from: u32,
        /// The node that gets it
        #[arg(long, value_name = "NODE")]
        to: u32,
    },
    /// Reads every replica, and fails if one differs from its leader
    Verify(Report),
}

/// A command that changes nothing.
#[derive(Args, Clone, Debug)]
pub struct Report {
    #[command(flatten)]
    target: Target,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// A change of one shard.
#[derive(Args, Clone, Debug)]
pub struct Change {
    /// The shard's number, as `sharddb shard list` shows it
    #[arg(value_name = "SHARD")]
    shard: u32,
    #[command(flatten)]
    report: Report,
    /// Return at once instead of when it is done
    #[arg(long)]
    no_wait: bool,
}

impl ShardCommand {
    /// Does it.
    #[boxed::future]
    pub async fn run(&self) -> Result<(), CommandError> {
        match self {
            Self::List(report) => list_shards(report).await,
            Self::Split(change) => change.run(&format!("SPLIT SHARD {}", change.shard)).await,
            Self::Merge(change) => change.run(&format!("MERGE SHARD {}", change.shard)).await,
            Self::Move { change, from, to } => {
                change.run(&format!("MOVE SHARD {} FROM NODE {from} TO NODE {to}", change.shard)).await
            }
            Self::Verify(report) => verify(report).await,
        }
    }
}

impl Change {
    async fn run(&self, order: &str) -> Result<(), CommandError> {
        let client = self.report.target.connect().await?;
        client.batch_execute(&format!("ALTER SYSTEM {order}")).await?;
        let job = self.follow(&client).await?;
        let mut out = io::stdout().lock();
        match (self.report.json, job.state.as_str()) {
            (true, _) => write_json(&mut out, &job)?,
            (false, "running") => writeln!(out, "{}: running as job {}", job.title(), job.job_id.unwrap_or_default())?,
            (false, "done") => writeln!(out, "{}: done", job.title())?,
            (false, _) => {}
        }
        match job.state.as_str() {
            "running" | "done" => Ok(()),
            state => Err(CommandError::Given(job.error.unwrap_or_else(|| format!("the job was {state}")))),
        }
    }

    /// Waits for the job that the order has started. It goes on in the cluster if this process ends.
    async fn follow(&self, client: &Client) -> Result<Job, CommandError> {
        let (mut id, mut bar) = (None, Bar::default());
        loop {
            let is_ordered =
                |job: &Job| job.shard_id == Some(self.shard.into()) && job.reason == meta::placement::ORDERED;
            let found =
                jobs(client).await?.into_iter().rfind(|job| is_ordered(job) && (id.is_none() || job.job_id == id));
            let lost =
                || CommandError::Given("the meta group has another leader, which does not know the job".to_owned());
            let job = found.ok_or_else(lost)?;
            if job.state != "running" || self.no_wait {
                return Ok(job);
            }
            if job.total_bytes > 0 {
                bar.show(
                    (job.bytes, job.total_bytes),
                    &format!("{} of {} copied", bytes(job.bytes), bytes(job.total_bytes)),
                )?;
            }
            id = job.job_id;
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// A row of `sharddb.shards`.
#[derive(Serialize)]
struct ShardRow {
    shard_id: i64,
    state: String,
    leader: Option<i64>,
    replicas: Vec<i64>,
    learners: Vec<i64>,
    bytes: Option<i64>,
    rows: Option<i64>,
    reads_per_second: Option<i64>,
    writes_per_second: Option<i64>,
    start_bound: Option<String>,
    end_bound: Option<String>,
}

async fn list_shards(report: &Report) -> Result<(), CommandError> {
    const QUERY: &str = "SELECT shard_id, state, leader, replicas, learners, bytes, rows, reads_per_second, \
        writes_per_second, start_bound, end_bound FROM sharddb.shards ORDER BY start_key";
    let shard = |row: &Row| -> Result<ShardRow, CommandError> {
        Ok(ShardRow {
            shard_id: row.try_get(0)?,
            state: row.try_get(1)?,
            leader: row.try_get(2)?,
            replicas: row.try_get(3)?,
            learners: row.try_get(4)?,
            bytes: row.try_get(5)?,
            rows: row.try_get(6)?,
            reads_per_second: row.try_get(7)?,
            writes_per_second: row.try_get(8)?,
            start_bound: row.try_get(9)?,
            end_bound: row.try_get(10)?,
        })
    };
    let shards =
        report.target.connect().await?.query(QUERY, &[]).await?.iter().map(shard).collect::<Result<Vec<_>, _>>()?;
    let mut out = io::stdout().lock();
    if report.json {
        return Ok(write_json(&mut out, &shards)?);
    }
    let number = |number: Option<i64>| list(number.as_slice());
    let row = |shard: &ShardRow| {
        vec![
            shard.shard_id.to_string(),
            shard.state.clone(),
            number(shard.leader),
            list(&shard.replicas),
            shard.bytes.map(bytes).unwrap_or_default(),
            number(shard.rows),
            number(shard.reads_per_second),
            number(shard.writes_per_second),
            // A key is a user's text, and must not control the terminal.
            shard.start_bound.as_deref().unwrap_or_default().replace(char::is_control, "\u{fffd}"),
        ]
    };
    let headings = ["SHARD", "STATE", "LEADER", "REPLICAS", "SIZE", "ROWS", "READS/S", "WRITES/S", "START"];
    Ok(write_table(&mut out, &headings, &shards.iter().map(row).collect::<Vec<_>>())?)
}

/// A row of `sharddb.replica_checksums`.
#[derive(Serialize)]
struct ReplicaRow {
    shard_id: i64,
    node_id: i64,
    checksum: Option<String>,
    agrees: Option<bool>,
    error: Option<String>,
}

async fn verify(report: &Report) -> Result<(), CommandError> {
    const QUERY: &str =
        "SELECT shard_id, node_id, checksum, agrees, error FROM sharddb.replica_checksums WHERE role <> 'learner'";
    let replica = |row: &Row| -> Result<ReplicaRow, CommandError> {
        let (shard_id, node_id) = (row.try_get(0)?, row.try_get(1)?);
        Ok(ReplicaRow { shard_id, node_id, checksum: row.try_get(2)?, agrees: row.try_get(3)?, error: row.try_get(4)? })
    };
    let replicas =
        report.target.connect().await?.query(QUERY, &[]).await?.iter().map(replica).collect::<Result<Vec<_>, _>>()?;
    let doubtful: Vec<&ReplicaRow> = replicas.iter().filter(|replica| replica.agrees != Some(true)).collect();
    let mut out = io::stdout().lock();
    if report.json {
        write_json(&mut out, &replicas)?;
    } else if doubtful.is_empty() {
        writeln!(out, "all {} replicas agree with their leaders", replicas.len())?;
    } else {
        let row = |replica: &&ReplicaRow| {
            let verdict =
                if replica.agrees.is_some() { "it differs from the leader" } else { "the leader gave no checksum" };
            vec![
                replica.shard_id.to_string(),
                replica.node_id.to_string(),
                replica.error.clone().unwrap_or(verdict.to_owned()),
            ]
        };
        write_table(&mut out, &["SHARD", "NODE", "PROBLEM"], &doubtful.iter().map(row).collect::<Vec<_>>())?;
    }
    match doubtful.len() {
        0 => Ok(()),
        count => Err(CommandError::Given(format!("{count} of {} replicas are not known to agree", replicas.len()))),
    }
}
