//! Simulations with SQL sessions as clients: transactions, foreign keys, partitions and schema changes under faults.

mod bank;
mod connection;
mod engines;
mod families;
mod migrations;
mod workloads;

use std::process::ExitCode;

use sim::harness;
use tokio::runtime::Builder;

fn main() -> ExitCode {
    let sample = (1001..1003).chain(1..5).collect();
    let seeds = harness::Seeds { sample, regressions: &[537, 999], twice: &[(1, 3)] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<workloads::SqlWorkloads>(&seeds, runtime)
}
