//! BACKUP, RESTORE, and SHOW, VERIFY and PRUNE BACKUPS.

use backup::{Manifest, Repository};
use catalog::rights::PredefinedRole;
use catalog_store::jobs::{
    BackupTask, Destination, Job, JobState, RestoreTarget, RestoreTask, RestoredTable, Schedule, Task,
};
use plan::{BackupAction, Restored, RoleName, StatementOptions};
use proto::Timestamp;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{
    Session,
    session::utility::operations::{Caller, options::Options, require_superuser},
};

type Rows = Vec<Vec<Datum>>;

/// Bytes a second that a backup reads unless it is told otherwise, and the fewest that it may be told.
const RATE: u64 = 256 << 20;
const RATE_MIN: f64 = 1024.0;
/// How often a continuous backup archives the changes, and how often a schedule begins a new chain.
const CONTINUOUS_MS: u64 = 5_000;
const FULL_EVERY_MS: u64 = 86_400_000;

const READERS: (Oid, &str) = (PredefinedRole::READ_SERVER_FILES, "pg_read_server_files");
const WRITERS: (Oid, &str) = (PredefinedRole::WRITE_SERVER_FILES, "pg_write_server_files");

fn require_role(caller: &Caller, (role, name): (Oid, &str), what: &str) -> SqlResult<()> {
    let message = || format!("must be superuser or have privileges of the {name} role to {what}");
    if caller.rights().has_role(role) { Ok(()) } else { Err(SqlError::new(SqlState::InsufficientPrivilege, message())) }
}

fn destination(url: &str, options: &mut Options) -> SqlResult<Destination> {
    Ok(Destination { url: url.to_owned(), passphrase: options.text("passphrase")? })
}

fn schedule(options: &mut Options) -> SqlResult<Option<Schedule>> {
    let continuous = options.flag("continuous")?.unwrap_or(false).then_some(CONTINUOUS_MS);
    let (full_every_ms, retention_ms) = (options.duration("full_every")?, options.duration("retention")?);
    match options.duration("every")?.or(continuous) {
        Some(every_ms) => {
            Ok(Some(Schedule { every_ms, full_every_ms: full_every_ms.unwrap_or(FULL_EVERY_MS), retention_ms }))
        }
        None if full_every_ms.or(retention_ms).is_none() => Ok(None),
        None => {
            Err(SqlError::new(SqlState::InvalidParameterValue, "full_every and retention need every or continuous"))
        }
    }
}

fn number(value: u64) -> Datum {
    Datum::Int8(value.cast_signed())
}

/// NULL for 0.
fn time(timestamp: u64) -> Datum {
    if timestamp == 0 { Datum::Null } else { Datum::TimestampTz(Timestamp(timestamp).millis().cast_signed() * 1000) }
}

fn kind(is_full: bool) -> Datum {
    Datum::text(if is_full { "full" } else { "incremental" })
}

fn job_row(job: &Job) -> Vec<Datum> {
    vec![number(job.id), Datum::text(job.state.name()), time(job.as_of), number(job.bytes)]
}

fn backup_row(backup: &Manifest) -> Vec<Datum> {
    let database = backup.database.as_ref().map_or(Datum::Null, |(_, name)| Datum::text(name.as_str()));
    let sizes = [number(backup.file_count()), number(backup.bytes()), Datum::Bool(backup.is_encrypted())];
    [number(backup.number), kind(backup.is_full()), database, time(backup.since), time(backup.until)]
        .into_iter()
        .chain(sizes)
        .collect()
}

impl Session {
    pub(super) async fn back_up(
        &mut self,
        caller: &Caller,
        database: Option<&str>,
        url: &str,
        options: &StatementOptions,
    ) -> SqlResult<Rows> {
        require_role(caller, WRITERS, "make a backup")?;
        let (mut options, engine) = (Options::new(options), &self.state.engine);
        let rate =
            |text: &str| settings::parse_number(text, "B").filter(|rate| *rate >= RATE_MIN).map(|rate| rate as u64);
        let mut task = BackupTask {
            destination: destination(url, &mut options)?,
            database: None,
            full: options.flag("full")?.unwrap_or(false),
            standalone: options.flag("standalone")?.unwrap_or(false),
            rate: options.parsed("rate", "bytes a second, from '1kB'", rate)?.unwrap_or(RATE),
            schedule: schedule(&mut options)?,
        };
        let is_detached = options.flag("detached")?.unwrap_or(false) || task.schedule.is_some();
        options.finish()?;
        if let Some(name) = database {
            let missing = || SqlError::new(SqlState::InvalidCatalogName, format!("database \"{name}\" does not exist"));
            task.database = Some(engine.catalog().database(name).await?.ok_or_else(missing)?.oid);
        }
        if task.schedule.is_some() {
            // Its job would only try again and again.
            Repository::open(&task.destination, true).await?.newest().await?;
        }
        let what = database.map_or_else(|| "the cluster".to_owned(), |name| format!("database \"{name}\""));
        let description = format!("{what} to {}", backup::shown_url(url)?);
        let job = self.run_job(caller, description, Task::Backup(task), is_detached).await?;
        let kind = if is_detached { Datum::Null } else { kind(job.is_full) };
        Ok(vec![[job_row(&job), vec![kind]].concat()])
    }

    async fn run_job(&mut self, caller: &Caller, description: String, task: Task, is_detached: bool) -> SqlResult<Job> {
        let job = Job::create(self.state.engine.store(), caller.role, description, task, JobState::Running).await?;
        if is_detached { Ok(job) } else { self.wait_for(job.id).await }
    }

    /// Only for superusers: a backup has roles, and functions that run as their owners.
    pub(super) async fn restore(
        &mut self,
        caller: &Caller,
        what: &Restored,
        (url, as_of): (&str, Option<&str>),
        options: &StatementOptions,
    ) -> SqlResult<Rows> {
        require_superuser(caller, "restore a backup")?;
        let mut options = Options::new(options);
        let (source, is_detached) = (destination(url, &mut options)?, options.flag("detached")?.unwrap_or(false));
        options.finish()?;
        let as_of = match as_of {
            Some(expression) => Some(self.state.point_in_time(expression).await?.0.0),
            None => None,
        };
        let (shown, target) = match what {
            Restored::Everything => ("everything".to_owned(), RestoreTarget::Everything),
            Restored::Database { name, new_name } => {
                let (name, new_name) = (name.clone(), new_name.as_ref().unwrap_or(name).clone());
                (format!("database \"{new_name}\""), RestoreTarget::Database { name, new_name, owner: None })
            }
            Restored::Table { name, new_name } => {
                let table = self.restored_table(name, new_name.as_deref()).await?;
                (format!("table \"{}\"", table.new_name), RestoreTarget::Table(table))
            }
        };
        let description = format!("{shown} from {}", backup::shown_url(url)?);
        let job = self
            .run_job(
                caller,
                description,
                Task::Restore(RestoreTask { source: Some(source), as_of, target }),
                is_detached,
            )
            .await?;
        Ok(vec![job_row(&job)])
    }

    async fn restored_table(&mut self, name: &[String], new_name: Option<&[String]>) -> SqlResult<RestoredTable> {
        let improper = || SqlError::new(SqlState::SyntaxError, "improper qualified name (too many dotted names)");
        let (database, path, name) = match name {
            [name] => {
                let snapshot = self.state.snapshot().await?;
                (None, self.state.environment(&snapshot).0.search_path.to_vec(), name)
            }
            [schema, name] => (None, vec![schema.clone()], name),
            [database, schema, name] => (Some(database.clone()), vec![schema.clone()], name),
            _ => return Err(improper()),
        };
        let (new_schema, new_name) = match new_name {
            None => (None, name),
            Some([new_name]) => (None, new_name),
            Some([schema, new_name]) => (Some(schema.clone()), new_name),
            Some(_) => return Err(improper()),
        };
        Ok(RestoredTable {
            database,
            path,
            name: name.clone(),
            into: self.state.database,
            new_schema,
            new_name: new_name.clone(),
        })
    }

    pub(super) async fn copy_past_database(
        &mut self,
        caller: &Caller,
        (name, template): (&str, &str),
        owner: &RoleName,
        as_of: &str,
    ) -> SqlResult<()> {
        require_superuser(caller, "copy a database AS OF SYSTEM TIME")?;
        let owner = Some(self.role_named(&caller.catalog, owner)?.oid);
        let (then, _) = self.state.point_in_time(as_of).await?;
        // Until the job has pinned it.
        let _pin = self.state.engine.client().pin_past(then).await?;
        let target = RestoreTarget::Database { name: template.to_owned(), new_name: name.to_owned(), owner };
        let task = Task::Restore(RestoreTask { source: None, as_of: Some(then.0), target });
        let description = format!("database \"{name}\" from the history of \"{template}\"");
        self.run_job(caller, description, task, false).await.map(drop)
    }

    pub(super) async fn on_backups(
        &self,
        caller: &Caller,
        action: BackupAction,
        url: &str,
        options: &StatementOptions,
    ) -> SqlResult<Rows> {
        match action {
            BackupAction::Prune => require_role(caller, WRITERS, "remove backups")?,
            BackupAction::Show | BackupAction::Verify => require_role(caller, READERS, "read backups")?,
        }
        let mut options = Options::new(options);
        let destination = destination(url, &mut options)?;
        let retention = if action == BackupAction::Prune { options.duration("retention")? } else { None };
        options.finish()?;
        let repository = Repository::open(&destination, false).await?;
        Ok(match (action, retention) {
            (BackupAction::Show, _) => repository.list().await?.iter().map(backup_row).collect(),
            (BackupAction::Verify, _) => {
                let verified = repository.verify().await?;
                vec![[verified.backups, verified.files, verified.bytes].map(number).into()]
            }
            (BackupAction::Prune, Some(retention_ms)) => {
                let now_ms = self.state.engine.client().timestamp().await?.millis();
                vec![vec![number(repository.prune(Timestamp::from_millis(now_ms.saturating_sub(retention_ms))).await?)]]
            }
            (BackupAction::Prune, None) => {
                return Err(SqlError::new(SqlState::InvalidParameterValue, "PRUNE BACKUPS needs the option retention"));
            }
        })
    }
}
