//! Simulations with automatic read leases.

use std::process::ExitCode;

use sharddb_sim::{ReadMostlyWorkloads, harness};
use tokio::runtime::Builder;

fn main() -> ExitCode {
    let seeds = harness::Seeds { sample: vec![1, 2, 3, 1001], regressions: &[], twice: &[] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<ReadMostlyWorkloads>(&seeds, runtime)
}
