//! What the cluster does, would do and has done: `sharddb.jobs`, `sharddb.planned_jobs` and `sharddb.events`.

use proto::meta::{Event, Job};
use types::Datum;

use super::{ids, known, nodes::Owners, number, optional, time};

pub(super) fn job(job: &Job, owners: &Owners) -> Vec<Datum> {
    vec![
        number(job.id),
        Datum::text(job.what.as_str()),
        known(job.shard),
        owners.nodes(&job.from),
        owners.nodes(&job.to),
        Datum::text(job.state.as_str()),
        number(job.bytes),
        number(job.total_bytes),
        time(job.since_ms),
        optional(&job.error),
        ids(&job.other_shards),
        Datum::text(job.reason.as_str()),
    ]
}

/// A backup, a restore or a subscription. Its description and its error name databases, servers and directories.
pub(super) fn stored(stored: &catalog_store::jobs::Job, owners: &Owners, is_trusted: bool) -> Vec<Datum> {
    let shown = |text: &str| if is_trusted { text } else { "<insufficient privilege>" }.to_owned();
    let row = Job {
        id: stored.id,
        what: stored.what.clone(),
        from: vec![stored.node],
        state: stored.state.name().to_owned(),
        bytes: stored.bytes,
        total_bytes: stored.total_bytes,
        since_ms: stored.since_ms,
        error: stored.error.as_ref().map(|(_, message)| shown(message)).unwrap_or_default(),
        reason: shown(&stored.description),
        ..Job::default()
    };
    job(&row, owners)
}

/// What is done to which shards, between which nodes.
fn action(job: &Job, owners: &Owners) -> [Datum; 5] {
    [
        Datum::text(job.what.as_str()),
        known(job.shard),
        ids(&job.other_shards),
        owners.nodes(&job.from),
        owners.nodes(&job.to),
    ]
}

pub(super) fn planned(step: u64, job: &Job, owners: &Owners) -> Vec<Datum> {
    [&[number(step)][..], &action(job, owners), &[number(job.total_bytes), Datum::text(job.reason.as_str())]].concat()
}

pub(super) fn event(event: &Event, owners: &Owners) -> Option<Vec<Datum>> {
    let job = event.job.as_ref()?;
    let duration = number(event.at_ms.saturating_sub(job.since_ms));
    let outcome = [Datum::text(job.reason.as_str()), Datum::text(job.state.as_str()), duration, optional(&job.error)];
    Some([&[number(event.id), time(event.at_ms)][..], &action(job, owners), &outcome].concat())
}
