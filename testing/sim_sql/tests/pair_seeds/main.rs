//! The enumeration: each pair of operations on each commit path, with each fault at each boundary between statements.
//!
//! A seed stands for a pair and a path. What may come of it is learnt from plays without a fault, which `testing/pairs/run`
//! compares with PostgreSQL's.

#[path = "../sql_seeds/engines.rs"]
mod engines;
mod faults;
mod judge;
mod operations;
mod play;

use std::{
    process::ExitCode,
    sync::{Arc, atomic::AtomicBool},
};

use bytes::Bytes;
use faults::FAULTS;
use operations::{Operations, Pair};
use play::Stage;
use sim::{Cluster, Workloads, harness};
use tokio::{runtime::Builder, task::JoinHandle};

/// The usual run takes every seed that is a multiple of this, which has no factor in common with the numbers of operations and paths.
const STRIDE: u64 = 101;
/// Further seeds, which have found a fault.
const REGRESSIONS: [u64; 3] = [87, 1543, 1966];

struct Enumeration;

impl Workloads for Enumeration {
    const DAMAGES: bool = false;
    const IS_SCRIPTED: bool = true;
    const STACK_BYTES: usize = plan::limits::THREAD_STACK_BYTES;

    async fn prepare(_cluster: &Arc<Cluster>, _stop: Arc<AtomicBool>) -> Self {
        Self
    }

    fn cuts(&self) -> Vec<Bytes> {
        Vec::new()
    }

    fn start(&self) -> Vec<JoinHandle<()>> {
        Vec::new()
    }

    async fn check(&self, cluster: &Arc<Cluster>) -> (usize, usize) {
        let operations = Operations::read();
        let pair = operations.pair(cluster.seed());
        cluster.note(format_args!("{pair}"));
        enumerate(&Stage::new(cluster, operations).await, &pair).await
    }
}

/// Answers in how many plays with a fault nobody had to retry, and how many there were.
async fn enumerate(stage: &Stage, pair: &Pair) -> (usize, usize) {
    let reference = Box::pin(judge::Reference::learn(stage, pair)).await;
    let (mut undisturbed, mut all) = (0, 0);
    for boundary in (0..pair.first.len()).filter(|_| reference.conflicts()) {
        for fault in FAULTS {
            let played = Box::pin(stage.play(pair, (&pair.first, &pair.second), boundary, Some(fault))).await;
            if let Err(reason) = reference.judge(&played, boundary, fault.is_planned()) {
                stage.cluster.violation(format!("{pair}, {fault:?} before step {boundary}: {reason}: {played:?}"));
            }
            (undisturbed, all) = (undisturbed + usize::from(played.is_undisturbed()), all + 1);
        }
    }
    (undisturbed, all)
}

fn main() -> ExitCode {
    let sample = (0..Operations::read().seeds()).filter(|seed| seed.is_multiple_of(STRIDE)).collect();
    let seeds = harness::Seeds { sample, regressions: &REGRESSIONS, twice: &[] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<Enumeration>(&seeds, runtime)
}
