//! Simulations of three regions.

use std::process::ExitCode;

use sharddb_sim::{RegionalWorkloads, harness};
use tokio::runtime::Builder;

fn main() -> ExitCode {
    // With 1424, a replica that was removed and made anew is asked for its vote.
    let seeds = harness::Seeds { sample: vec![1001, 1002, 1, 2], regressions: &[160, 1424], twice: &[] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<RegionalWorkloads>(&seeds, runtime)
}
