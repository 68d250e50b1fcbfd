//! COPY from and to files of the node that a session is connected to.
//!
//! The rows take the same ways as those of clients. Only superusers and members of `pg_read_server_files` and
//! `pg_write_server_files` may name files.

use std::{io, path::Path};

use catalog::{
    Catalog,
    rights::{PredefinedRole, Rights},
};
use results::CommandTag;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncWriteExt},
};
use types::Oid;

use crate::session::{CopyIn, CopyOut, Session};

/// How much of a file is read at once.
const CHUNK_BYTES: usize = 1 << 18;
const READERS: (Oid, &str) = (PredefinedRole::READ_SERVER_FILES, "pg_read_server_files");
const WRITERS: (Oid, &str) = (PredefinedRole::WRITE_SERVER_FILES, "pg_write_server_files");

/// 42501 for a user who may not name files.
pub(crate) fn may_use_file(catalog: &Catalog, user: &str, to: bool) -> SqlResult<()> {
    let (role, name) = if to { WRITERS } else { READERS };
    if Rights::of(catalog, user).has_role(role) {
        return Ok(());
    }
    let what = if to { "to" } else { "from" };
    let message = format!("must be superuser or have privileges of the {name} role to COPY {what} a file");
    Err(SqlError::new(SqlState::InsufficientPrivilege, message)
        .with_hint("Anyone can COPY to stdout or from stdin. psql's \\copy command also works for anyone."))
}

impl Session {
    /// Takes a file's rows.
    #[boxed::future]
    pub(crate) async fn copy_from_file(&mut self, mut copy: Box<CopyIn>, path: &str) -> SqlResult<CommandTag> {
        let mut file = File::open(path).await.map_err(|error| open_failure(path, "reading", &error))?;
        if file.metadata().await.is_ok_and(|found| found.is_dir()) {
            return Err(SqlError::new(SqlState::WrongObjectType, format!("\"{path}\" is a directory")));
        }
        let mut data = vec![0; CHUNK_BYTES];
        loop {
            match file.read(&mut data).await.map_err(|error| failure(path, "could not read from COPY file", &error))? {
                0 => return copy.end(self).await,
                length => copy.take(self, &data[..length], false).await?,
            }
        }
    }
}

/// Writes a file, which is made anew.
pub(crate) async fn copy_to_file(mut copy: Box<CopyOut>, path: &str) -> SqlResult<CommandTag> {
    if !Path::new(path).is_absolute() {
        return Err(SqlError::new(SqlState::InvalidName, "relative path not allowed for COPY to file"));
    }
    let failed = |error: io::Error| failure(path, "could not write to COPY file", &error);
    let mut file = File::create(path).await.map_err(|error| open_failure(path, "writing", &error))?;
    while let Some(data) = copy.next().await? {
        file.write_all(&data).await.map_err(failed)?;
    }
    file.flush().await.map_err(failed)?;
    Ok(copy.tag())
}

fn open_failure(path: &str, purpose: &str, error: &io::Error) -> SqlError {
    failure(path, &format!("could not open file \"{path}\" for {purpose}"), error).with_hint(
        "COPY names files of the node that the session is connected to. You may want a client-side facility such as \
         psql's \\copy.",
    )
}

fn failure(path: &str, what: &str, error: &io::Error) -> SqlError {
    let (state, reason) = match error.kind() {
        io::ErrorKind::NotFound => (SqlState::UndefinedFile, "No such file or directory".to_owned()),
        io::ErrorKind::PermissionDenied => (SqlState::InsufficientPrivilege, "Permission denied".to_owned()),
        io::ErrorKind::IsADirectory => {
            return SqlError::new(SqlState::WrongObjectType, format!("\"{path}\" is a directory"));
        }
        _ => (SqlState::IoError, error.to_string()),
    };
    SqlError::new(state, format!("{what}: {reason}"))
}
