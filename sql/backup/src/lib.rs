//! Backups: writing them to an object store, and reading the cluster's state at some time back from them.
//!
//! A *chain* is a full backup and the incremental ones that follow it. An incremental backup has every version since the one
//! before, so a chain can be restored to any time that it covers. `docs/internals/backup.md` has the format.
//!
//! # Invariants
//! * A manifest is written last and never replaced. Files that no manifest names count for nothing.
//! * Nothing that is read is used before its checksum, and with a passphrase its signature, has been checked.
//! * No error has the credentials of a URL or the passphrase in it.
//!
//! Does not: make a catalog and tables of what it reads (`ddl::restore` does), or run jobs.

mod archive;
mod cloud;
mod create;
mod data_file;
mod encryption;
mod location;
mod maintenance;
mod manifest;
mod repository;
mod tasks;
mod units;
mod writer;

pub use archive::Archive;
pub use create::{Request, create, timestamp};
pub use location::shown_url;
pub use maintenance::Verified;
pub use manifest::Manifest;
pub use repository::Repository;
use sql_error::{SqlError, SqlState};
pub use tasks::{ExportTask, FileReference, JobAttempt};
pub use writer::Progress;

/// XX001 about a file of a backup.
fn damaged(file: &str, why: &str) -> SqlError {
    SqlError::new(SqlState::DataCorrupted, format!("backup file \"{file}\" is damaged: {why}"))
}

/// Runs work that takes the processor or the disk for milliseconds.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, SqlError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| SqlError::internal(error.to_string()))
}
