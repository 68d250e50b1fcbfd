//! Runs the jobs that are stored in the cluster: backups, schedules, restores and subscriptions. Also deletes expired rows, and
//! carries out the tasks of bulk work.
//!
//! Every node looks for jobs that nobody has claimed, so one goes on elsewhere when its node is lost. Each kind can start again
//! at any moment: a backup's manifest and a restore's catalog are written last, and a subscription commits its position with
//! its rows. Each job has its own task, and runs for as long as its owner has the rights for it.

#![allow(clippy::disallowed_methods, reason = "jobs tell the time; nothing here is applied by a state machine")]

mod backups;
mod expiry;
mod owner;
mod restores;
mod runner;
mod subscription;
mod task_host;

use std::{collections::HashMap, sync::Arc, time::Duration};

use catalog_store::{
    jobs::{Job, JobState, Task},
    records::{self, Record},
};
pub use expiry::expire_rows;
use proto::{Coordinator, NodeId};
use session::{Engine, FailureStreak};
use sql_error::{SqlError, SqlResult};
use tokio::task::JoinSet;

/// Time between two looks at the jobs.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// How long a new job is left to the node that has made it: its client may mean a directory of that machine.
const HEAD_START_MS: u64 = 5_000;
/// A new leader of the meta group knows no node as live before its next heartbeat. For a few of those, every node keeps its jobs.
const UNHEARD_MS_MAX: u64 = 4_000;
/// Jobs that are shown after their end.
const ENDED_MAX: usize = 100;

/// Runs this node's share of the jobs until it is dropped.
#[boxed::future]
pub async fn run(engine: Engine) {
    let host = Arc::new(task_host::Host::new(engine.clone()));
    engine.client().tasks().set_host(&(Arc::clone(&host) as Arc<dyn kv::TaskHost>));
    let (mut runners, mut running) = (JoinSet::new(), HashMap::new());
    let (mut looks, mut failures) = (FailureStreak::default(), HashMap::<u64, FailureStreak>::new());
    loop {
        let jobs = startable(&engine, &host).await;
        looks.note("could not look for jobs", &jobs);
        if let Ok(jobs) = jobs {
            failures.retain(|id, _| jobs.contains(id));
            for id in jobs {
                if !running.values().any(|known| *known == id) {
                    running.insert(runners.spawn(runner::run(engine.clone(), id)).id(), id);
                }
            }
        }
        tokio::select! {
            () = engine.store().job_added.notified() => {}
            () = tokio::time::sleep(LOOK_INTERVAL) => {}
        }
        while let Some(ended) = runners.try_join_next_with_id() {
            let (task, result) =
                ended.unwrap_or_else(|panicked| (panicked.id(), Err(SqlError::internal(panicked.to_string()))));
            if let Some(id) = running.remove(&task) {
                failures.entry(id).or_default().note(&format!("job {id} has stopped on this node"), &result);
            }
        }
    }
}

/// The jobs that this node may try to claim. Forgets those that have ended longest ago.
async fn startable(engine: &Engine, host: &task_host::Host) -> SqlResult<Vec<u64>> {
    let client = engine.client();
    let (jobs, mut ended): (Vec<_>, Vec<_>) = Job::all(client).await?.into_iter().partition(|job| job.task.is_some());
    ended.sort_by_key(|job| std::cmp::Reverse(job.since_ms));
    for job in ended.iter().skip(ENDED_MAX) {
        records::update::<Job>(client, &job.name(), |_| Ok(None)).await?;
    }
    host.keep_only(&jobs);
    if jobs.is_empty() {
        return Ok(Vec::new());
    }
    let now_ms = client.timestamp().await?.millis();
    let nodes = if jobs.iter().any(is_under_way) { client.meta().cluster().nodes().await?.nodes } else { Vec::new() };
    let there = nodes.into_iter().filter(|report| report.live || report.silent_ms < UNHEARD_MS_MAX);
    let heard = there.filter(|report| report.failure.is_empty()).filter_map(|report| report.node);
    let live: Vec<u64> = heard.map(|node| Coordinator::new(NodeId(node.id), 0).node).collect();
    let is_free = |job: &Job| match job.attempt {
        _ if job.node == client.node() => true,
        0 => now_ms > job.since_ms + HEAD_START_MS,
        // A claim is lost with the leader of its shard, which must not cost a job all that it has done.
        _ => !(is_under_way(job) && live.contains(&job.node)),
    };
    Ok(jobs.iter().filter(|job| job.state.needs_runner() && is_free(job)).map(|job| job.id).collect())
}

/// Whether a job is making a backup or a restore that another node would have to begin again.
fn is_under_way(job: &Job) -> bool {
    job.state == JobState::Running
        && job.error.is_none()
        && matches!(job.task, Some(Task::Backup(_) | Task::Restore(_)))
}
