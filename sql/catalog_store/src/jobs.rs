//! Jobs that outlive a node: backups, restores and subscriptions. Any node may run one (see `sharddb-jobs`).
//!
//! # Invariant
//! Whoever starts a job raises its `attempt`, and so does whoever changes what it is to do. A runner writes to a job only while
//! `attempt` is the one that it started with.

use proto::{ClusterVersion, meta::Setting};
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Store, keys,
    records::{self, Record},
    replication::{StreamStatus, Subscription},
};

/// Ids begin here, far above those of placement's jobs, with which they share `sharddb.jobs`.
pub const FIRST_ID: u64 = 1_000_000_000;

/// Jobs that may be unfinished at once.
const UNFINISHED_MAX: usize = 64;

/// The setting of the meta group that says that there has been a job. Until then no node looks for any.
const IN_USE: &str = "jobs:in_use";

/// `what` of a backup schedule.
const SCHEDULE: &str = "backup schedule";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    pub id: u64,
    /// `sharddb.jobs.what`
    pub what: String,
    /// What it works on, without credentials.
    pub description: String,
    /// What is to be done. Removed when the job ends.
    pub task: Option<Task>,
    pub state: JobState,
    pub attempt: u64,
    /// The node that runs it, or is to start it.
    pub node: u64,
    /// When it was made, or has ended: milliseconds since the Unix epoch.
    pub since_ms: u64,
    pub bytes: u64,
    /// 0 if that is not known.
    pub total_bytes: u64,
    /// SQLSTATE and message of its last failure.
    pub error: Option<(String, String)>,
    /// What its statement tells the client at the end.
    pub notices: Vec<String>,
    /// The timestamp of the last backup that it has made, or of the state that it has restored.
    pub as_of: u64,
    /// That backup is a full one.
    pub is_full: bool,
    /// The role that has started it; `None` if that was below [`ClusterVersion::JOB_OWNERS`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creator: Option<Oid>,
    /// The [credentials](crate::credentials) of its task, which has empty texts in their place. Without this it has them itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed: Option<String>,
    /// Set while a subscription follows its publisher.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<StreamStatus>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobState {
    Running,
    /// A schedule between two backups.
    Waiting,
    /// A disabled subscription.
    Paused,
    Done,
    Failed,
    Cancelled,
}

impl JobState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Waiting => "waiting",
            Self::Paused => "paused",
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }

    /// Whether some node should be running the job.
    pub fn needs_runner(self) -> bool {
        matches!(self, Self::Running | Self::Waiting)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Task {
    Backup(BackupTask),
    Restore(RestoreTask),
    Subscription(Subscription),
}

/// Where backups are, and their key.
#[derive(Clone, Serialize, Deserialize)]
pub struct Destination {
    pub url: String,
    pub passphrase: Option<String>,
}

impl std::fmt::Debug for Destination {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Destination").finish_non_exhaustive()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BackupTask {
    pub destination: Destination,
    /// `None` is the whole cluster.
    pub database: Option<Oid>,
    /// Begins a new chain even if the last one could go on.
    pub full: bool,
    /// Keeps no history for a later incremental backup.
    pub standalone: bool,
    /// Bytes a second that are read from the shards.
    pub rate: u64,
    pub schedule: Option<Schedule>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Schedule {
    pub every_ms: u64,
    pub full_every_ms: u64,
    /// `None` keeps all backups.
    pub retention_ms: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RestoreTask {
    /// `None` is the cluster's own history.
    pub source: Option<Destination>,
    /// `None` is the time of the newest backup.
    pub as_of: Option<u64>,
    pub target: RestoreTarget,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum RestoreTarget {
    Everything,
    Database {
        name: String,
        new_name: String,
        /// `None` keeps the owner that it had.
        owner: Option<Oid>,
    },
    Table(RestoredTable),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RestoredTable {
    /// The database in the backup, if the statement names it.
    pub database: Option<String>,
    /// The schemas in which the table is looked for there.
    pub path: Vec<String>,
    pub name: String,
    /// The database that gets it.
    pub into: Oid,
    /// `None` keeps the name of its schema.
    pub new_schema: Option<String>,
    pub new_name: String,
}

impl Record for Job {
    const KIND: u32 = keys::JOBS;

    fn name(&self) -> String {
        self.id.to_string()
    }
}

impl Job {
    /// Stores a new job, which the calling node is to start.
    #[boxed::future]
    pub async fn create(
        store: &Store,
        creator: Oid,
        description: String,
        task: Task,
        state: JobState,
    ) -> SqlResult<Self> {
        let client = store.client();
        if Self::all(client).await?.iter().filter(|job| job.task.is_some()).count() >= UNFINISHED_MAX {
            let message = format!("at most {UNFINISHED_MAX} backups, restores, schedules and subscriptions can exist");
            return Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message));
        }
        client.meta().cluster().put_setting(Setting { name: IN_USE.to_owned(), value: Some(String::new()) }).await?;
        let what = match &task {
            Task::Backup(BackupTask { schedule: None, .. }) => "backup",
            Task::Backup(_) => SCHEDULE,
            Task::Restore(_) => "restore",
            Task::Subscription(_) => "subscription",
        };
        let job = Self {
            id: FIRST_ID + u64::from(store.new_object_id().await?),
            what: what.to_owned(),
            description,
            task: Some(task),
            state,
            attempt: 0,
            node: client.node(),
            since_ms: client.timestamp().await?.millis(),
            bytes: 0,
            total_bytes: 0,
            error: None,
            notices: Vec::new(),
            as_of: 0,
            is_full: false,
            creator: (client.cluster_version() >= ClusterVersion::JOB_OWNERS).then_some(creator),
            sealed: None,
            stream: None,
        };
        let job = store.credentials.seal(job, client.cluster_version())?;
        records::update(client, &job.name(), |_| Ok(Some(job.clone()))).await?;
        store.job_added.notify_one();
        Ok(job)
    }

    /// Whether it is a backup schedule, or was one.
    pub fn is_schedule(&self) -> bool {
        self.what == SCHEDULE
    }

    /// Every job, the oldest first. Asks only the meta group while there has never been one.
    #[boxed::future]
    pub async fn all(client: &kv::Client) -> SqlResult<Vec<Self>> {
        let in_use = client.meta().cluster().settings().await?.iter().any(|setting| setting.name == IN_USE);
        if in_use { records::all(client).await } else { Ok(Vec::new()) }
    }

    pub async fn get(client: &kv::Client, id: u64) -> SqlResult<Option<Self>> {
        records::get(client, &id.to_string()).await
    }

    /// The role with whose rights it runs; `None` once it has ended. One that has no creator is the first superuser's.
    pub fn owner(&self) -> Option<Oid> {
        match self.task.as_ref()? {
            Task::Subscription(subscription) => Some(subscription.owner),
            Task::Backup(_) | Task::Restore(_) => Some(self.creator.unwrap_or(crate::BOOTSTRAP_ROLE)),
        }
    }

    /// Ends it for good.
    pub fn end(&mut self, state: JobState, now_ms: u64) {
        (self.state, self.task, self.sealed, self.since_ms) = (state, None, None, now_ms);
        self.attempt += 1;
    }

    /// Ends a backup, a schedule or a restore. Its runner stops when it next looks.
    #[boxed::future]
    pub async fn cancel(client: &kv::Client, id: u64) -> SqlResult<()> {
        let now_ms = client.timestamp().await?.millis();
        let cancel = |job: Option<Self>| match job {
            Some(Self { task: Some(Task::Subscription(_)), .. }) => {
                let error = SqlError::new(SqlState::WrongObjectType, format!("job {id} is a subscription"));
                Err(error.with_hint("Use ALTER SUBSCRIPTION ... DISABLE or DROP SUBSCRIPTION."))
            }
            Some(mut job) if job.task.is_some() => {
                job.end(JobState::Cancelled, now_ms);
                Ok(Some(job))
            }
            _ => Err(SqlError::new(SqlState::UndefinedObject, format!("job {id} is not running"))),
        };
        records::update(client, &id.to_string(), cancel).await.map(drop)
    }
}
