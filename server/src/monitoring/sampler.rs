//! Records this node's load at the end of each interval, for `sharddb.load_history`, and its active sessions each second.

use std::{sync::Arc, time::Duration};

use meta::Clock;
use proto::{
    kv::{LoadSample, NodeUsage, SpanLoad},
    meta::RangeDescriptor,
};
use session::{Engine, LoadHistory, SessionHistory};
use telemetry::metrics::StatementKind;
use tokio::time::{sleep, timeout};

use crate::{Volume, clock::SystemClock, system, volumes::Volumes};

const SECONDS: u64 = LoadHistory::INTERVAL_SECONDS;
/// Time for the list of shards. Readers expect a sample within a second of its end.
const SHARDS_TIME: Duration = Duration::from_millis(500);

/// Runs until it is dropped.
pub(crate) async fn run(engine: Engine, volumes: Arc<Volumes>) {
    tokio::join!(sample_sessions(engine.clone()), sample_load(engine, volumes));
}

async fn sample_sessions(engine: Engine) {
    let clock = SystemClock::new();
    loop {
        let now_ms = clock.now_ms();
        // In the middle of the second, away from clients that act on the full one and from the end of an interval.
        let due_ms = (now_ms + 501).next_multiple_of(1000) - 500;
        sleep(Duration::from_millis(due_ms - now_ms + 1)).await;
        SessionHistory::sample(&engine, due_ms.div_ceil(1000)).await;
    }
}

async fn sample_load(engine: Engine, volumes: Arc<Volumes>) {
    let (clock, mut before) = (SystemClock::new(), totals(&engine));
    let mut cpu_before = system::cpu_ms();
    loop {
        let now_ms = clock.now_ms();
        let end = (now_ms / 1000 + 1).next_multiple_of(SECONDS);
        sleep(Duration::from_millis(end * 1000 - now_ms)).await;
        let (now, cpu_now) = (totals(&engine), system::cpu_ms());
        let mut sample = LoadSample {
            end,
            seconds: SECONDS,
            statements: now.statements.iter().zip(&before.statements).map(|(now, before)| now - before).collect(),
            commits: now.commits - before.commits,
            errors: now.errors - before.errors,
            connections: frontend::metrics().connections(),
            nodes: vec![usage(&volumes, cpu_now - cpu_before)],
            ..LoadSample::default()
        };
        (before, cpu_before) = (now, cpu_now);
        if volumes.iter().any(Volume::leads_meta)
            && let Ok(Ok(ranges)) = timeout(SHARDS_TIME, engine.client().meta().cluster().range_reports()).await
        {
            sample.bytes = ranges.iter().map(|range| Some(range.load?.bytes)).sum();
            sample.spans = ranges.into_iter().filter_map(load_of).collect();
        }
        engine.load_history().record(&sample);
    }
}

/// The counts since the start of the process.
fn totals(engine: &Engine) -> LoadSample {
    let mut statements = Vec::new();
    StatementKind::histograms().iter().for_each(|kind| telemetry::add_counts(&mut statements, &kind.counts()));
    LoadSample { statements, commits: engine.commits(), errors: frontend::metrics().errors(), ..LoadSample::default() }
}

fn usage(volumes: &Volumes, cpu_ms: u64) -> NodeUsage {
    let all = volumes.with_shared();
    let statistics = all.iter().flat_map(|volume| volume.disk().engine.statistics());
    NodeUsage {
        node: volumes.first().id(),
        cpu_ms,
        memory_bytes: system::resident_bytes().unwrap_or(0),
        disk_room_bytes: super::exposition::disk_room(volumes),
        backlog_bytes: statistics.filter(|(name, _)| *name == "pending_compaction_bytes").map(|(_, bytes)| bytes).sum(),
    }
}

fn load_of(range: RangeDescriptor) -> Option<SpanLoad> {
    let rates = range.load?.rates?;
    let requests = (rates.reads + rates.writes) * SECONDS;
    (requests > 0).then_some(SpanLoad { start: range.start, end: range.end, requests })
}
