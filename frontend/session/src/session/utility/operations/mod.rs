//! Statements that start or change jobs, and that look at backups.

mod backups;
mod options;
mod subscriptions;

use std::{sync::Arc, time::Duration};

use catalog::{Catalog, RoleDescriptor, rights::Rights};
use catalog_store::jobs::{Job, JobState};
use plan::{Operation, RoleName};
use proto::ClusterVersion;
use results::{CommandTag, RowStream};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{Block, Outcome, Session};

/// The pause between two looks at a job doubles up to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(100));

/// Cancels a job whose statement is cancelled.
struct Waiting(Option<(kv::Client, u64)>);

impl Drop for Waiting {
    fn drop(&mut self) {
        if let (Some((client, id)), Ok(runtime)) = (self.0.take(), tokio::runtime::Handle::try_current()) {
            // It fails if the job has just ended.
            runtime.spawn(async move { Job::cancel(&client, id).await });
        }
    }
}

/// Who runs a statement.
struct Caller {
    catalog: Arc<Catalog>,
    role: Oid,
}

impl Caller {
    fn rights(&self) -> Rights<'_> {
        Rights::of_role(&self.catalog, self.role)
    }
}

fn require_superuser(caller: &Caller, what: &str) -> SqlResult<()> {
    let refused = || SqlError::new(SqlState::InsufficientPrivilege, format!("must be superuser to {what}"));
    if caller.rights().is_superuser() { Ok(()) } else { Err(refused()) }
}

impl Session {
    #[boxed::future]
    pub(crate) async fn run_operation(&mut self, operation: &Operation) -> SqlResult<Outcome> {
        let tag = operation.tag();
        if self.state.block != Block::None || self.state.txn.is_some() {
            return Err(SqlError::new(
                SqlState::ActiveSqlTransaction,
                format!("{tag} cannot run inside a transaction block"),
            ));
        }
        self.state.engine.client().require_version(ClusterVersion::EXPORTS, tag)?;
        let catalog = self.state.take_snapshot().await?;
        let role = Rights::of(&catalog, &self.state.host.current_user(&catalog)).role();
        let caller = Caller { catalog, role };
        let rows = match operation {
            Operation::Backup { database, url, options } => {
                self.back_up(&caller, database.as_deref(), url, options).await?
            }
            Operation::Restore { what, url, as_of, options } => {
                self.restore(&caller, what, (url, as_of.as_deref()), options).await?
            }
            Operation::CopyDatabase { name, template, owner, as_of } => {
                self.copy_past_database(&caller, (name, template), owner, as_of).await.map(|()| Vec::new())?
            }
            Operation::OnBackups { action, url, options } => self.on_backups(&caller, *action, url, options).await?,
            Operation::Subscription { name, change } => {
                self.change_subscription(&caller, name, change).await.map(|()| Vec::new())?
            }
        };
        Ok(match operation.fields() {
            Some(fields) => {
                Outcome::Rows { fields: fields.into(), rows: RowStream::ready(rows, CommandTag::Named(tag)) }
            }
            None => Outcome::Command(CommandTag::Named(tag)),
        })
    }

    /// A job once it is done, or its error.
    async fn wait_for(&mut self, id: u64) -> SqlResult<Job> {
        let client = self.state.engine.client().clone();
        let (mut waiting, mut pause) = (Waiting(Some((client.clone(), id))), PAUSES.0);
        let job = loop {
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(PAUSES.1);
            match Job::get(&client, id).await {
                Ok(Some(job)) if job.task.is_some() => {}
                ended => {
                    waiting.0 = None;
                    let lost =
                        |error: SqlError| error.with_hint(format!("Job {id} goes on; sharddb.jobs shows how it ends."));
                    break ended.map_err(lost)?.ok_or_else(|| SqlError::internal(format!("job {id} is gone")))?;
                }
            }
        };
        self.notices.extend(job.notices.iter().map(|notice| Notice::plain(notice.clone())));
        match (job.state, &job.error) {
            (JobState::Done, _) => Ok(job),
            (JobState::Failed, Some((code, message))) => Err(SqlError::raised(code, message.clone())),
            _ => Err(SqlError::new(SqlState::QueryCanceled, format!("job {id} was cancelled"))),
        }
    }

    fn role_named<'c>(&self, catalog: &'c Catalog, role: &RoleName) -> SqlResult<&'c RoleDescriptor> {
        let (session, current) = self.state.host.identities.names(&self.state.host.settings.lock(), catalog);
        let name = match role {
            RoleName::Named(name) => name.as_str(),
            RoleName::Public => "public",
            RoleName::CurrentUser => &current,
            RoleName::SessionUser => &session,
        };
        let missing = || SqlError::new(SqlState::UndefinedObject, format!("role \"{name}\" does not exist"));
        catalog.role(name).map(|role| &**role).ok_or_else(missing)
    }
}
