//! A test for each seed, each in a process of its own: what a runtime chooses by chance depends on how many there were in its
//! process before.
//!
//! `--seed N` simulates one seed in this process; `--trace` prints what happens, and `RUST_LOG` shows what nodes log.
//! `SHARDDB_SIM_SEEDS=1..500` simulates other seeds than the usual ones, and `SHARDDB_SIM_EVERY=4` every fourth of the usual sample.

use std::{
    env,
    io::{self, Write},
    process::{Command, ExitCode, Output},
    thread,
};

use libtest_mimic::{Arguments, Failed, Trial};
use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::runtime::Runtime;

use crate::run::{Report, Workloads, simulate};

/// Processor seconds after which a simulation is killed. A busy loop keeps the simulated clock still, so no timer would end it.
const CPU_SECONDS_MAX: u64 = 300;

/// The seeds of the usual run.
pub struct Seeds {
    /// Seeds that stand for all.
    pub sample: Vec<u64>,
    /// Other seeds, which have found a fault.
    pub regressions: &'static [u64],
    /// Seeds that are simulated twice, and how many nodes they have.
    pub twice: &'static [(u64, u64)],
}

/// The `main` of a test program. `runtime` makes one with a single thread and a paused clock, which tokio has for tests only.
pub fn main<W: Workloads>(usual: &Seeds, runtime: fn() -> Runtime) -> ExitCode {
    let arguments: Vec<String> = env::args().collect();
    if let Some(at) = arguments.iter().position(|argument| argument == "--seed") {
        let seed = arguments.get(at + 1).and_then(|seed| seed.parse().ok()).expect("--seed is followed by a number");
        let shown = show::<W>(seed, runtime, arguments.iter().any(|argument| argument == "--trace"));
        return shown.unwrap_or(ExitCode::FAILURE);
    }
    let hold = |seed| Trial::test(format!("promises_hold_with_seed_{seed}"), move || promises_hold(seed));
    let twice =
        |(seed, nodes)| Trial::test(format!("seed_{seed}_does_the_same_again"), move || does_the_same(seed, nodes));
    let tests = usual.twice.iter().copied().map(twice).chain(seeds(usual).into_iter().map(hold)).collect();
    libtest_mimic::run(&Arguments::from_args(), tests).exit_code()
}

/// Simulates a seed in this process and prints what came of it.
fn show<W: Workloads>(seed: u64, runtime: fn() -> Runtime, trace: bool) -> io::Result<ExitCode> {
    setrlimit(Resource::Cpu, Rlimit { current: Some(CPU_SECONDS_MAX), maximum: Some(CPU_SECONDS_MAX) })?;
    let filter = tracing_subscriber::EnvFilter::from_default_env();
    tracing_subscriber::fmt().with_env_filter(filter).without_time().with_writer(io::stderr).init();
    let Report { trace: lines, violations, operations: (done, all) } = simulate::<W>(seed, runtime);
    let mut out = io::stdout().lock();
    for line in lines.iter().filter(|_| trace) {
        writeln!(out, "{line}")?;
    }
    writeln!(out, "seed {seed}: {} events, {done} of {all} operations acknowledged", lines.len())?;
    for violation in &violations {
        writeln!(out, "  {violation}")?;
    }
    Ok(if violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Simulates a seed in a process of its own.
fn simulated(seed: u64, arguments: &[&str]) -> Output {
    let program = env::current_exe().expect("a test knows its program");
    let mut command = Command::new(program);
    command.arg("--seed").arg(seed.to_string()).args(arguments).env_remove("RUST_LOG");
    command.output().expect("the simulation can be started")
}

fn seeds(usual: &Seeds) -> Vec<u64> {
    let Ok(wanted) = env::var("SHARDDB_SIM_SEEDS") else {
        let parse = |every: String| every.parse().expect("SHARDDB_SIM_EVERY is a number");
        let every = env::var("SHARDDB_SIM_EVERY").map_or(1, parse);
        return usual.sample.iter().step_by(every).chain(usual.regressions).copied().collect();
    };
    let number = |text: &str| text.parse::<u64>().expect("SHARDDB_SIM_SEEDS is a range of numbers such as 1..500");
    match wanted.split_once("..") {
        Some((first, end)) => (number(first)..number(end)).collect(),
        None => vec![number(&wanted)],
    }
}

fn promises_hold(seed: u64) -> Result<(), Failed> {
    let output = simulated(seed, &[]);
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{}{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()), output.status).into())
}

fn does_the_same(seed: u64, nodes: u64) -> Result<(), Failed> {
    let trace = || String::from_utf8_lossy(&simulated(seed, &["--trace"]).stdout).into_owned();
    let (first, second) = thread::scope(|scope| {
        let other = scope.spawn(trace);
        (trace(), other.join().expect("the simulation ends"))
    });
    let pairs = first.lines().zip(second.lines());
    let differing = pairs.enumerate().find(|(_, (one, other))| one != other);
    match differing {
        Some((at, (one, other))) => Err(format!("seed {seed}, line {at}:\n{one}\n{other}").into()),
        None if !first.contains(&format!("node {nodes} has started")) => {
            Err(format!("seed {seed} has not {nodes} nodes").into())
        }
        None if first.lines().count() < 1000 => Err(format!("too little happens:\n{first}").into()),
        None if first != second => Err("one of them ends before the other".into()),
        None => Ok(()),
    }
}
