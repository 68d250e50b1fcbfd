//! A job runs only for as long as its owner could start it.

use std::time::Duration;

use catalog::rights::{PredefinedRole, Rights};
use catalog_store::{
    POSTGRES_DATABASE,
    jobs::{Job, Task},
};
use session::Engine;
use sql_error::{SqlError, SqlResult, SqlState};

/// Time between two looks at the owner's rights, which this node has in memory.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// The error for a job whose owner has lost the rights that it needs; `None` while it has them.
pub(crate) async fn refusal(engine: &Engine, job: &Job) -> SqlResult<Option<SqlError>> {
    let (Some(task), Some(owner)) = (&job.task, job.owner()) else { return Ok(None) };
    // Every database's catalog has the roles, and this one cannot be dropped.
    let snapshot = engine.store().catalog().get(POSTGRES_DATABASE).await?;
    let rights = Rights::of_role(&snapshot.catalog, owner);
    let (is_allowed, lack) = match task {
        Task::Backup(_) => {
            (rights.has_role(PredefinedRole::WRITE_SERVER_FILES), "does not have privileges of pg_write_server_files")
        }
        Task::Restore(_) | Task::Subscription(_) => (rights.is_superuser(), "is not a superuser"),
    };
    let message = match rights.descriptor() {
        _ if is_allowed => return Ok(None),
        Some(role) => format!("the owner of the {}, \"{}\", {lack}", job.what, role.name),
        None => format!("the owner of the {} was dropped", job.what),
    };
    Ok(Some(SqlError::new(SqlState::InsufficientPrivilege, message)))
}

/// Waits until there is a refusal.
pub(crate) async fn revoked(engine: &Engine, job: &Job) -> SqlError {
    loop {
        tokio::time::sleep(LOOK_INTERVAL).await;
        // While the catalog cannot be read the job fails by itself.
        if let Ok(Some(refusal)) = refusal(engine, job).await {
            return refusal;
        }
    }
}
