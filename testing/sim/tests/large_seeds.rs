//! Simulations of twelve nodes, and from seed 1000 on of a hundred.

use std::process::ExitCode;

use sharddb_sim::{ManyNodesWorkloads, harness};
use tokio::runtime::Builder;

fn main() -> ExitCode {
    let seeds = harness::Seeds { sample: vec![1], regressions: &[], twice: &[] };
    let runtime = || Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime starts");
    harness::main::<ManyNodesWorkloads>(&seeds, runtime)
}
