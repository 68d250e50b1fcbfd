//! Metrics about the cluster as a whole, which only the node that leads the meta group reports.
//!
//! They are read when a scrape asks, so a cluster that nobody monitors does no work for them.

use std::{collections::BTreeSet, time::Duration};

use catalog_store::{
    jobs::{Job, JobState},
    replication::Slot,
};
use proto::meta::RangeDescriptor;
use session::Engine;
use sql_error::SqlResult;
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

/// How long values serve further scrapes. The port needs no login, so its clients must not decide how often the cluster is asked.
const AGE_MAX: Duration = Duration::from_secs(2);
/// How long a scrape waits for a value. It reports the last one otherwise: the other metrics matter most when shards do not answer.
const READ_TIME_MAX: Duration = Duration::from_secs(1);

/// The values as they were last read.
#[derive(Default)]
pub(crate) struct ClusterGauges(Mutex<(Option<Instant>, ClusterValues)>);

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ClusterValues {
    pub(super) shards: ShardCounts,
    pub(super) failing_schedules: u64,
    pub(super) lost_slots: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ShardCounts {
    pub(super) under_replicated: u64,
    pub(super) unavailable: u64,
}

impl ClusterGauges {
    pub(crate) async fn read(&self, engine: &Engine) -> ClusterValues {
        let mut known = self.0.lock().await;
        let (at, values) = &mut *known;
        if at.is_none_or(|at| at.elapsed() >= AGE_MAX) {
            tokio::join!(
                update(&mut values.shards, shard_counts(engine)),
                update(&mut values.failing_schedules, failing_schedules(engine)),
                update(&mut values.lost_slots, lost_slots(engine)),
            );
            *at = Some(Instant::now());
        }
        *values
    }
}

async fn update<T>(value: &mut T, read: impl Future<Output = SqlResult<T>>) {
    match timeout(READ_TIME_MAX, read).await {
        Ok(Ok(new)) => *value = new,
        Ok(Err(error)) => tracing::debug!(%error, "could not read a metric of the cluster"),
        Err(_) => tracing::debug!("could not read a metric of the cluster in time"),
    }
}

async fn shard_counts(engine: &Engine) -> SqlResult<ShardCounts> {
    let cluster = engine.client().meta().cluster();
    let nodes = cluster.nodes().await?;
    let working = nodes.nodes.iter().filter(|report| report.live && report.failure.is_empty());
    let working = working.filter_map(|report| Some(report.node.as_ref()?.id)).collect();
    Ok(count(&cluster.range_reports().await?, &working))
}

fn count(ranges: &[RangeDescriptor], working: &BTreeSet<u64>) -> ShardCounts {
    let is_short = |range: &&RangeDescriptor| {
        range.state == "syncing" || range.replicas.iter().any(|volume| !working.contains(volume))
    };
    ShardCounts {
        under_replicated: ranges.iter().filter(is_short).count() as u64,
        unavailable: ranges.iter().filter(|range| range.state == "offline").count() as u64,
    }
}

async fn failing_schedules(engine: &Engine) -> SqlResult<u64> {
    let mut jobs = Job::all(engine.client()).await?;
    jobs.retain(Job::is_schedule);
    // A schedule that has ended for good counts until another one is made, or makes a backup.
    let is_replaced = |job: &Job| {
        jobs.iter().any(|other| other.id != job.id && other.task.is_some() && other.since_ms >= job.since_ms)
    };
    let is_failing = |job: &&Job| match job.state {
        JobState::Failed => !is_replaced(job),
        state => state.needs_runner() && job.error.is_some(),
    };
    Ok(jobs.iter().filter(is_failing).count() as u64)
}

async fn lost_slots(engine: &Engine) -> SqlResult<u64> {
    let slots = catalog_store::records::all::<Slot>(engine.client()).await?;
    let protections = engine.client().protections().await?;
    let mut lost = 0;
    for slot in &slots {
        if slot.kept_by(&protections, false).is_none() {
            // Few slots get this far, so all nodes are seldom asked for their sessions.
            let is_active = engine.has_session(slot.holder).await;
            lost += u64::from(slot.kept_by(&protections, is_active).is_none());
        }
    }
    Ok(lost)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_under_replicated_if_a_replica_is_missing_or_does_not_work() {
        let range = |(state, replicas): (&str, &[u64])| RangeDescriptor {
            state: state.to_owned(),
            replicas: replicas.to_vec(),
            ..RangeDescriptor::default()
        };
        let ranges = [("active", &[1, 2][..]), ("syncing", &[1]), ("active", &[1, 2, 3]), ("offline", &[1, 3, 4])];
        assert_eq!(count(&ranges.map(range), &[1, 2].into()), ShardCounts { under_replicated: 3, unavailable: 1 });
    }
}
