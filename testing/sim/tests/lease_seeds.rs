//! Simulations with automatic read leases.

use std::process::ExitCode;

use sharddb_sim::{ReadMostlyWorkloads, harness};
use tokio::runtime::Builder;

fn main() -> ExitCode {
    let seeds = harness::Seeds { small: 1..4, large: 1001..1002, regressions: &[], twice: &[] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<ReadMostlyWorkloads>(&seeds, runtime)
}
