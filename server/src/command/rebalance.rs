//! `sharddb rebalance`.

use std::{
    collections::BTreeMap,
    io::{self, Write},
};

use clap::Args;
use tokio_postgres::Client;

use super::{
    connection::{CommandError, Target},
    jobs::{Bar, Job, PAUSE, jobs, planned},
    table::{bytes, write_json, write_table},
};

/// Failed jobs after which the command stops waiting. The cluster goes on trying.
const FAILURES_MAX: usize = 10;

/// Jobs of one kind on one shard after which the command waits for no further one: they follow a load that keeps changing.
const REPEATS_MAX: usize = 5;

/// The cluster balances itself all the time, but for shards that an operator has placed a moment ago. This includes those.
#[derive(Args, Clone, Debug)]
pub struct Rebalance {
    #[command(flatten)]
    target: Target,
    /// Only list what would be done
    #[arg(long)]
    dry_run: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Rebalance {
    /// Does it.
    #[boxed::future]
    pub async fn run(&self) -> Result<(), CommandError> {
        let client = self.target.connect().await?;
        let jobs = if self.dry_run { planned(&client).await? } else { rebalance(&client).await? };
        let mut out = io::stdout().lock();
        if self.json {
            write_json(&mut out, &jobs)?;
        } else if jobs.is_empty() {
            writeln!(out, "the cluster is balanced")?;
        } else {
            let row = |job: &Job| vec![job.title(), job.state.clone(), bytes(job.total_bytes), job.reason.clone()];
            write_table(&mut out, &["STEP", "STATE", "SIZE", "REASON"], &jobs.iter().map(row).collect::<Vec<_>>())?;
        }
        Ok(())
    }
}

/// Waits until nothing runs and nothing is planned; answers the jobs that have ended meanwhile.
async fn rebalance(client: &Client) -> Result<Vec<Job>, CommandError> {
    let is_running = |job: &Job| job.state == "running";
    let mut seen: Vec<Option<i64>> =
        jobs(client).await?.iter().filter(|job| !is_running(job)).map(|job| job.job_id).collect();
    let (mut ended, mut bar) = (Vec::new(), Bar::default());
    let mut repeats: BTreeMap<(Option<i64>, String), usize> = BTreeMap::new();
    let kind = |job: &Job| (job.shard_id, job.what.clone());
    loop {
        // Each time, since a shard that has moved has a new cooldown.
        client.batch_execute("ALTER SYSTEM REBALANCE").await?;
        let plan = planned(client).await?;
        let (running, over): (Vec<Job>, Vec<Job>) = jobs(client).await?.into_iter().partition(is_running);
        let before = std::mem::replace(&mut seen, over.iter().map(|job| job.job_id).collect());
        for job in over.into_iter().filter(|job| !before.contains(&job.job_id)) {
            *repeats.entry(kind(&job)).or_default() += usize::from(job.error.is_none());
            ended.push(job);
        }
        let failures: Vec<&String> = ended.iter().filter_map(|job| job.error.as_ref()).collect();
        if let Some(last) = failures.last().filter(|_| failures.len() >= FAILURES_MAX) {
            return Err(CommandError::Given(format!("{} jobs have failed, the last because: {last}", failures.len())));
        }
        let is_awaited = |job: &&Job| repeats.get(&kind(job)).is_none_or(|times| *times < REPEATS_MAX);
        let left = plan.iter().chain(&running).filter(is_awaited).count();
        if left == 0 {
            if !plan.is_empty() || !running.is_empty() {
                drop(bar);
                writeln!(io::stderr(), "the load keeps changing, and the cluster goes on following it")?;
            }
            return Ok(ended);
        }
        bar.show((ended.len() as i64, (ended.len() + left) as i64), &format!("{left} steps to go"))?;
        tokio::time::sleep(PAUSE).await;
    }
}
