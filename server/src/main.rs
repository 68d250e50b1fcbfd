//! The `sharddb` binary.

use std::{
    io::{self, Write},
    os::unix::process::CommandExt,
    process::ExitCode,
    time::Duration,
};

use clap::{CommandFactory, Parser, Subcommand};
use plan::limits::THREAD_STACK_BYTES;
use sharddb_server::{
    BackupCommand, Bench, Cert, ClusterCommand, Config, DebugCommand, Demo, Flags, Import, Instance, InstanceError,
    KeyCommand, KvCommand, Logs, NodeCommand, Rebalance, Restore, ShardCommand, Traces, VolumeCommand,
};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

/// Time for tasks to end after the server has stopped.
const RUNTIME_TIME: Duration = Duration::from_secs(2);
/// Time that stopping may take besides the grace of open transactions; flushing the storage is most of it.
const STOP_TIME: Duration = Duration::from_secs(60);
/// Threads for blocking work beside one for each session, which may sleep or wait for its turn within a function.
const BLOCKING_THREADS: usize = 512;

/// Exit status after a second signal, as a shell reports an interrupted process.
const INTERRUPTED: i32 = 130;

/// A distributed SQL database that speaks the PostgreSQL protocol.
#[derive(Debug, Parser)]
#[command(name = "sharddb", version, about)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Starts a server
    Start(Box<Flags>),
    /// Makes certificates for the connections between nodes
    #[command(subcommand)]
    Cert(Cert),
    /// Makes keys for encryption at rest
    #[command(subcommand)]
    Key(KeyCommand),
    /// Makes, attaches, copies and enlarges shared volumes
    #[command(subcommand)]
    Volume(VolumeCommand),
    /// Shows nodes and changes what they do
    #[command(subcommand)]
    Node(NodeCommand),
    /// Shows how the cluster is
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Shows, splits, merges, moves and verifies shards
    #[command(subcommand)]
    Shard(ShardCommand),
    /// Spreads shards evenly now, and waits until they are
    Rebalance(Rebalance),
    /// Checks indexes and constraints against the rows of their tables
    Check(sharddb_server::Check),
    /// Makes, lists, verifies and removes backups
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Restores a cluster, a database or a table from backups
    Restore(Restore),
    /// Makes a cluster of the stopped nodes that are left after a majority was lost
    Recover(sharddb_server::Recover),
    /// Moves a database in from PostgreSQL while it is in use
    Import(Import),
    /// Copies the entries of a key-value shard to or from a file
    #[command(subcommand)]
    Kv(KvCommand),
    /// Runs a cluster with sample data on this machine until Ctrl-C
    Demo(Demo),
    /// Asks a database from the terminal
    Sql(Box<shell::Sql>),
    /// Runs a workload against ShardDB, PostgreSQL or another server with its protocol
    Bench(Bench),
    /// Gathers what a bug report needs
    #[command(subcommand)]
    Debug(DebugCommand),
    /// Prints a script that completes these commands in a shell
    Completions { shell: clap_complete::Shell },
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

fn main() -> ExitCode {
    let outcome = match Cli::parse().command {
        Command::Start(flags) => start(*flags),
        Command::Cert(cert) => make(&cert),
        Command::Key(key) => key.run().map_err(Failure::from),
        Command::Volume(volume) => {
            tracing_subscriber::fmt()
                .with_max_level(tracing::Level::WARN)
                .without_time()
                .with_writer(io::stderr)
                .init();
            ask(async move { Ok(volume.run().await?.map_or(Ok(()), |id| writeln!(io::stdout(), "{id}"))?) })
        }
        Command::Node(node) => ask(async move { Ok(node.run().await?) }),
        Command::Cluster(cluster) => ask(async move { Ok(cluster.run().await?) }),
        Command::Shard(shard) => ask(async move { Ok(shard.run().await?) }),
        Command::Rebalance(rebalance) => ask(async move { Ok(rebalance.run().await?) }),
        Command::Backup(backup) => ask(async move { Ok(backup.run().await?) }),
        Command::Restore(restore) => ask(async move { Ok(restore.run().await?) }),
        Command::Recover(recover) => ask(async move { Ok(recover.run().await?) }),
        Command::Import(import) => ask(async move { Ok(import.run().await?) }),
        Command::Kv(kv) => ask(async move { Ok(kv.run().await?) }),
        Command::Bench(bench) => run_bench(&bench),
        Command::Debug(debug) => ask(async move { Ok(debug.run().await?) }),
        Command::Completions { shell } => print_completions(shell),
        Command::Demo(demo) => ask(async move {
            let mut signals = Signals::new()?;
            Ok(demo.run(signals.next()).await?)
        }),
        Command::Check(check) => match ask(async move { Ok(check.run().await?) }) {
            Ok(status) => return ExitCode::from(status),
            Err(error) => Err(error),
        },
        // It tells of its errors itself, and its statuses are those that scripts for psql know.
        Command::Sql(sql) => match ask(async move { Ok(sql.run().await) }) {
            Ok(status) => return ExitCode::from(status),
            Err(error) => Err(error),
        },
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Nobody is left to be told when stderr is closed.
            let _ = writeln!(io::stderr(), "sharddb: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a command on this thread.
fn ask<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let outcome = runtime.block_on(work);
    // What still reads the output of a process that has ended holds nobody up.
    runtime.shutdown_background();
    outcome
}

/// On all cores, so that the client does not limit a large server.
fn run_bench(bench: &Bench) -> Result<(), Failure> {
    Ok(tokio::runtime::Runtime::new()?.block_on(bench.run())?)
}

fn print_completions(shell: clap_complete::Shell) -> Result<(), Failure> {
    // The generator would panic at a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "sharddb", &mut script);
    Ok(io::stdout().write_all(&script)?)
}

/// Makes certificates and names the files.
fn make(cert: &Cert) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    for file in cert.make()? {
        writeln!(out, "{}", file.display())?;
    }
    Ok(())
}

/// Runs the server on worker threads, and on this thread what must work even if they are all busy: signals.
fn start(flags: Flags) -> Result<(), Failure> {
    if let Some(parent) = flags.ends_with {
        sharddb_server::end_with(parent)?;
    }
    let lifecycle = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // From here on SIGHUP does not end the process. One that comes during the start is handled after it.
    let hangups = lifecycle.block_on(async { signal(SignalKind::hangup()) })?;
    let config = Config::read(flags)?;
    let logs = Logs::start(&config.log)?;
    sharddb_server::raise_file_limit();
    sharddb_server::load_time_zones();
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(config.processors + governor::RESERVE_WORKERS);
    builder.max_blocking_threads(config.max_connections.saturating_add(BLOCKING_THREADS).min(u32::MAX as usize));
    let workers = builder.enable_all().thread_name("sharddb").thread_stack_size(THREAD_STACK_BYTES).build()?;
    governor::heap::set_limit(config.heap_bytes);
    governor::resident::set_limit(governor::resident::Limit {
        bytes: config.resident_bytes,
        release: allocator::release,
        trim_thread: allocator::trim_thread,
        set_pressure: allocator::set_memory_pressure,
    });
    let watchdog = governor::start(workers.handle().clone(), config.processors)?;
    let stop = CancellationToken::new();
    let stop_time = config.stop_grace + STOP_TIME;
    let serving = workers.spawn(serve(config, logs, hangups, stop.clone()));
    let outcome = lifecycle.block_on(supervise(serving, stop.clone(), stop_time));
    // Tokio ends a task that is still running by a panic at its next timer. All that matters has stopped, so that is no news.
    std::panic::set_hook(Box::new(|panic| tracing::debug!(%panic, "a task was cut off at the exit")));
    drop(watchdog);
    workers.shutdown_timeout(RUNTIME_TIME);
    outcome.map_err(|error| match error.downcast_ref() {
        Some(InstanceError::Replaced) if !stop.is_cancelled() => {
            format!("{error}, and the server could not start itself: {}", restart()).into()
        }
        _ => error,
    })
}

/// Starts this program again under the same process id. Returns only if that fails.
fn restart() -> io::Error {
    match std::env::current_exe() {
        Ok(program) => std::process::Command::new(program).args(std::env::args_os().skip(1)).exec(),
        Err(error) => error,
    }
}

/// Waits for the server to end: by itself, by a signal, at once by a second one.
async fn supervise(
    mut serving: JoinHandle<Result<(), Failure>>,
    stop: CancellationToken,
    stop_time: Duration,
) -> Result<(), Failure> {
    let mut signals = Signals::new()?;
    tokio::select! {
        outcome = &mut serving => return outcome?,
        () = signals.next() => stop.cancel(),
    }
    tokio::select! {
        outcome = serving => outcome?,
        () = signals.next() => {
            tracing::warn!("stopping at once");
            std::process::exit(INTERRUPTED);
        }
        () = tokio::time::sleep(stop_time) => Err("the server did not stop in time; what was acknowledged is kept".into()),
    }
}

/// Serves until it is told to stop or the storage fails.
async fn serve(config: Config, logs: Logs, mut hangups: Signal, stop: CancellationToken) -> Result<(), Failure> {
    let data = [std::slice::from_ref(&config.data), &config.further_data].concat();
    let traces = config.traces.clone();
    let instance = tokio::select! {
        started = Instance::start(config) => started?,
        // Nothing was served yet that would have to end in order. A node may wait long for the others of its cluster.
        () = stop.cancelled() => {
            tracing::info!("stopped before it was ready");
            return Ok(());
        }
    };
    let traces = traces.map(|options| Traces::start(options, instance.engine().client().node())).transpose()?;
    say_ready(&instance, &data)?;
    let outcome: Result<(), Failure> = loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => break Ok(()),
            () = instance.replaced() => break Err(InstanceError::Replaced.into()),
            Some(()) = hangups.recv() => {
                logs.reopen();
                instance.reload();
            }
            failure = instance.failed() => break Err(InstanceError::Storage(failure).into()),
        }
    };
    match &outcome {
        Ok(()) => tracing::info!("stopping"),
        Err(failure) => tracing::error!("{failure}"),
    }
    instance.stop().await;
    if let Some(traces) = traces {
        traces.stop().await;
    }
    tracing::info!("stopped");
    outcome
}

/// Tells the user, and scripts that wait for the last line.
fn say_ready(instance: &Instance, data: &[std::path::PathBuf]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "ShardDB {}", env!("CARGO_PKG_VERSION"))?;
    data.iter().try_for_each(|data| writeln!(out, "  data  {}", data.display()))?;
    writeln!(out, "  sql   postgresql://postgres@{}/postgres", instance.sql_addr())?;
    writeln!(out, "  rpc   {}", instance.rpc_addr())?;
    writeln!(out, "  http  http://{}", instance.http_addr())?;
    instance.kv_addr().iter().try_for_each(|address| writeln!(out, "  kv    {address}"))?;
    if let Some(directory) = instance.socket_directory() {
        writeln!(out, "  unix  {}", directory.display())?;
    }
    writeln!(out, "ready")?;
    out.flush()
}

/// SIGTERM and Ctrl-C.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> io::Result<Self> {
        Ok(Self { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
