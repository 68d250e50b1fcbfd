//! Simulations with the clients of the transaction layer.

use std::process::ExitCode;

use sharddb_sim::{KeyValueWorkloads, harness};
use tokio::runtime::Builder;

fn main() -> ExitCode {
    let sample = (1001..1004).chain(1..11).collect();
    // With 353, two writers wait for one read marker.
    let seeds = harness::Seeds { sample, regressions: &[353], twice: &[(1, 3), (1003, 5)] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<KeyValueWorkloads>(&seeds, runtime)
}
