//! `sharddb recover`: makes a cluster of the stopped volumes that are left after a lost majority. The crate `recovery` plans and
//! rewrites; this opens the directories, asks, and makes the whole safe against crashes.
//!
//! The file RECOVERY holds the reports that the operator has agreed to. It is in every named directory before any is changed, and leaves
//! each one last. A server refuses a directory that has it, and the command goes on from it.

use std::{
    fs::{self, File},
    io::{self, BufRead, IsTerminal, Read, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;
use encryption::KeyFile;
use engines::EngineOptions;
use futures::future::join_all;
use meta::Clock;
use raft::{
    Env, RaftHost,
    log::{Execution, LogError, LogOptions, RealFiles, SharedLog},
};
use recovery::{Identity, Plan, Report, Reports};
use rpc::{Security, Timing};

use crate::{
    DataDirectory, DirectoryError, IdentityError, SetupError, StartError,
    clock::SystemClock,
    directory::write_secret,
    extent::ExtentFile,
    identity::{KnownNode, NodeIdentity},
    setup::{Setup, master_keys},
    volume::PARTS,
};

const PENDING_FILE: &str = "RECOVERY";

/// Room for the range map and the replicas of a million shards. What is longer is some other file.
const REPORT_BYTES_MAX: u64 = 512 << 20;

#[derive(Args, Clone, Debug)]
pub struct Recover {
    /// Data directory of a stopped survivor; repeat it for every one on this machine
    #[arg(long, value_name = "DIR", required = true)]
    data: Vec<PathBuf>,
    /// Only write what these directories hold to a new file, for --report on every machine
    #[arg(long, value_name = "FILE", conflicts_with_all = ["report", "yes"])]
    write_report: Option<PathBuf>,
    /// Plan from such a file; repeat it for every machine, this one included
    #[arg(long, value_name = "FILE")]
    report: Vec<PathBuf>,
    /// The key file of encrypted volumes
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// The node's certificates, with which to make sure that no lost node runs
    #[arg(long, value_name = "DIR")]
    certs_dir: Option<PathBuf>,
    /// Accept the losses without being asked
    #[arg(long)]
    yes: bool,
}

/// Why a cluster was not recovered.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Setup(#[from] SetupError),
    #[error(transparent)]
    Security(#[from] rpc::SecurityError),
    #[error(transparent)]
    Plan(#[from] recovery::PlanError),
    #[error("\"{}\": {reason}", path.display())]
    Unusable { path: PathBuf, reason: String },
    #[error("node {node} is running at {address}: stop it, and name its data directory too")]
    Running { node: u64, address: String },
    #[error("nothing was changed: there is no terminal to ask at, and --yes was not given")]
    NobodyToAsk,
    #[error("nothing was changed")]
    Declined,
    #[error("could not use the terminal: {0}")]
    Terminal(#[from] io::Error),
}

fn unusable(path: &Path, reason: impl ToString) -> RecoverError {
    RecoverError::Unusable { path: path.to_owned(), reason: reason.to_string() }
}

/// Whether a recovery of a directory has begun and not ended.
pub(crate) fn is_pending(directory: &Path) -> bool {
    directory.join(PENDING_FILE).exists()
}

impl Recover {
    #[boxed::future]
    pub async fn run(&self) -> Result<(), RecoverError> {
        let masters = master_keys(self.key_file.as_deref())?;
        let survivors = self.data.iter().map(|path| Survivor::lock(path, masters.as_ref()));
        let survivors = survivors.collect::<Result<Vec<_>, _>>()?;
        let agreed = agreed_reports(&survivors)?;
        if let Some(file) = &self.write_report {
            return match agreed {
                Some(_) => Err(unusable(file, "a recovery is under way: finish it, without --write-report")),
                None => write_report(file, &inspect(&survivors).await?),
            };
        }
        let is_agreed = agreed.is_some();
        let reports = match agreed {
            Some(reports) => reports,
            None if self.report.is_empty() => inspect(&survivors).await?,
            None => read_reports(&self.report)?,
        };
        let plan = Plan::new(&reports)?;
        survivors.iter().try_for_each(|survivor| survivor.check_against(&plan))?;
        let left: Vec<&Survivor> = survivors.iter().filter(|survivor| !survivor.is_recovered(&plan)).collect();
        if left.is_empty() || !plan.is_needed() {
            return say("Nothing to recover: these volumes have a majority of every group that they are in.");
        }
        if is_agreed {
            say("Finishing the recovery that was interrupted.")?;
        } else {
            self.refuse_running(&plan).await?;
            say(&plan.to_string())?;
            self.ask()?;
        }
        for path in left.iter().map(|survivor| survivor.path()) {
            write_secret(path, PENDING_FILE, &reports.to_text()).map_err(|error| unusable(path, error))?;
        }
        for survivor in left {
            survivor.recover(&plan).await?;
        }
        match plan.survivors().count().saturating_sub(survivors.len()) {
            0 => say("Recovered. Start the survivors, add new nodes, and then check the data."),
            others => say(&format!("Recovered. Start no node until the other volumes ({others}) are recovered, too.")),
        }
    }

    /// A volume that was left out by mistake would be given up with all that only it has.
    async fn refuse_running(&self, plan: &Plan) -> Result<(), RecoverError> {
        let security = self.certs_dir.as_deref().map_or_else(|| Ok(Security::trusted_network()), Security::load)?;
        let timing = Timing::default();
        let asked = plan.lost_volumes().map(|lost| rpc::identify(&lost.rpc_addr, &security, &timing));
        for (lost, answer) in plan.lost_volumes().zip(join_all(asked).await) {
            if let Ok(there) = answer
                && plan.survivors().any(|survivor| survivor.cluster_id == there.cluster_id)
            {
                return Err(RecoverError::Running { node: there.node, address: lost.rpc_addr.clone() });
            }
        }
        Ok(())
    }

    fn ask(&self) -> Result<(), RecoverError> {
        if self.yes {
            return Ok(());
        }
        if !io::stdin().is_terminal() {
            return Err(RecoverError::NobodyToAsk);
        }
        write!(io::stderr(), "This cannot be undone. Type \"yes\" to recover: ")?;
        let mut answer = String::new();
        io::stdin().lock().read_line(&mut answer)?;
        if answer.trim() == "yes" { Ok(()) } else { Err(RecoverError::Declined) }
    }
}

fn say(text: &str) -> Result<(), RecoverError> {
    Ok(writeln!(io::stdout(), "{text}")?)
}

async fn inspect(survivors: &[Survivor]) -> Result<Reports, RecoverError> {
    let mut all = Vec::new();
    for survivor in survivors {
        all.push(survivor.inspect().await?);
    }
    Ok(Reports { all })
}

/// The reports of a recovery that was interrupted.
fn agreed_reports(survivors: &[Survivor]) -> Result<Option<Reports>, RecoverError> {
    let mut agreed = None;
    for path in survivors.iter().map(Survivor::path).filter(|path| is_pending(path)) {
        let reports = read_reports(&[path.join(PENDING_FILE)])?;
        if *agreed.get_or_insert_with(|| reports.clone()) != reports {
            return Err(unusable(path, "it is part of another recovery than the directories before it"));
        }
    }
    Ok(agreed)
}

fn read_reports(files: &[PathBuf]) -> Result<Reports, RecoverError> {
    let mut all = Vec::new();
    for path in files {
        let text = File::open(path).and_then(|file| io::read_to_string(file.take(REPORT_BYTES_MAX)));
        let reports = Reports::from_text(&text.map_err(|error| unusable(path, error))?);
        all.extend(reports.ok_or_else(|| unusable(path, "this is no whole report of this version of sharddb"))?.all);
    }
    Ok(Reports { all })
}

/// For the server's user alone: a report has the cluster's settings, and keys of rows.
fn write_report(path: &Path, reports: &Reports) -> Result<(), RecoverError> {
    let file = File::options().write(true).create_new(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(reports.to_text().as_bytes())).map_err(|error| unusable(path, error))
}

/// A locked data directory.
struct Survivor {
    directory: DataDirectory,
    identity: NodeIdentity,
    setup: Setup,
}

impl Survivor {
    fn lock(path: &Path, masters: Option<&KeyFile>) -> Result<Self, RecoverError> {
        let stranger = || unusable(path, "this is not the data directory of a member of a cluster");
        // Opening would make what is missing.
        if !NodeIdentity::exists(path) || !PARTS[..2].iter().all(|part| path.join(part).is_dir()) {
            return Err(stranger());
        }
        let directory = DataDirectory::open(path)?;
        if path.join("SUCCESSOR").exists() {
            let reason = "this volume is damaged: leave it out, or delete its file SUCCESSOR to use it as it is";
            return Err(unusable(path, reason));
        }
        let identity = NodeIdentity::read(path)?.filter(|identity| identity.node != 0).ok_or_else(stranger)?;
        Ok(Self { directory, identity, setup: Setup::read(path, None, masters)?.ok_or_else(stranger)? })
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    fn identity(&self) -> Identity {
        let NodeIdentity { cluster_id, node, volume_of, gateway, store, incarnation, rpc_addr, .. } =
            self.identity.clone();
        Identity { cluster_id, volume: node, volume_of, gateway, store, incarnation, rpc_addr }
    }

    fn is_recovered(&self, plan: &Plan) -> bool {
        self.identity.cluster_id == plan.cluster_id() && !is_pending(self.path())
    }

    fn check_against(&self, plan: &Plan) -> Result<(), RecoverError> {
        let own = self.identity();
        match plan.survivors().find(|reported| reported.store == own.store) {
            None => Err(unusable(self.path(), "it is in none of the reports")),
            Some(reported) if *reported == own || own.cluster_id == plan.cluster_id() => Ok(()),
            Some(_) => Err(unusable(self.path(), "it was started or recovered after its report was written")),
        }
    }

    /// Opens engine and log, unless the volume has lost files: it would pass for a voter that has forgotten nothing.
    fn open(&self) -> Result<recovery::Volume, StartError> {
        let [data, log, snapshots] = PARTS.map(|part| self.path().join(part));
        let extent = ExtentFile::of_stopped(&self.directory, self.identity.node)?;
        let (encryption, space) = (self.setup.encryption.clone(), Some(Arc::clone(self.directory.space())));
        let engine = self.setup.engine.open(&data, &EngineOptions { encryption, space, ..EngineOptions::default() })?;
        let failed = |source| StartError::Io { action: "open the Raft log".to_owned(), source };
        let files = Arc::new(RealFiles::open(&log).map_err(failed)?);
        let log = match extent {
            Some(extent) => {
                extent.check_engine(&*engine)?;
                SharedLog::open_recorded(files, LogOptions::default(), Execution::Thread, Arc::new(extent))?
            }
            None => SharedLog::open(files, LogOptions::default())?,
        };
        let log = Arc::new(log.with_encryption(engine.encryption()));
        let raft = Arc::new(RaftHost::connected(self.identity.node, log, Env { snapshots, ..Env::alone() }));
        Ok(recovery::Volume { engine, raft })
    }

    /// Opens the volume for some work, and closes it in order.
    async fn with_volume<T>(
        &self,
        work: impl AsyncFnOnce(&recovery::Volume) -> Result<T, recovery::VolumeError>,
    ) -> Result<T, RecoverError> {
        let path = self.path();
        let volume = self.open().map_err(|error| match error {
            StartError::Log(LogError::Lost(what)) => {
                unusable(path, format!("{what}. Leave this volume out, or delete its file EXTENT to use it as it is"))
            }
            error => unusable(path, error),
        })?;
        let outcome = work(&volume).await;
        volume.raft.shutdown().await;
        outcome.map_err(|error| unusable(path, error))
    }

    async fn inspect(&self) -> Result<Report, RecoverError> {
        let (identity, now_ms) = (self.identity(), SystemClock::new().now_ms());
        self.with_volume(async |volume| volume.inspect(identity, now_ms, rand::random()).await).await
    }

    async fn recover(&self, plan: &Plan) -> Result<(), RecoverError> {
        self.with_volume(async |volume| volume.recover(plan).await).await?;
        let others = plan.survivors().filter(|other| other.volume != self.identity.node);
        let identity = NodeIdentity {
            cluster_id: plan.cluster_id().to_owned(),
            meta_members: vec![plan.meta_member()],
            nodes: others.map(|other| KnownNode { id: other.volume, rpc_addr: other.rpc_addr.clone() }).collect(),
            ..self.identity.clone()
        };
        identity.save(self.path())?;
        let ended = fs::remove_file(self.path().join(PENDING_FILE)).and_then(|()| File::open(self.path())?.sync_all());
        ended.map_err(|error| unusable(self.path(), error))
    }
}
