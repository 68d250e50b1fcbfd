//! What placement does, would do and has done: `sharddb.jobs`, `sharddb.planned_jobs` and `sharddb.events`.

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
