//! `lo_import` and `lo_export`: large objects and files of the node that the session is connected to. For superusers, and whom they
//! allow it.

use std::io;

use catalog::rights::{Privileges, Rights, SystemObject, denied};
use routines::Inner;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::{
    fs::File,
    io::{AsyncReadExt, AsyncWriteExt},
};
use types::{Datum, Oid};

use crate::session::SessionState;

/// How much is copied at once.
const CHUNK_BYTES: usize = 1 << 18;

/// OIDs of `lo_export(oid, text)`, `lo_import(text)` and `lo_import(text, oid)`.
const EXPORT: Oid = Oid(765);
const IMPORT: Oid = Oid(764);
const IMPORT_AS: Oid = Oid(767);

impl SessionState {
    pub(super) async fn import_large_object(&mut self, inner: &Inner, path: &str, oid: u32) -> SqlResult<Oid> {
        check_may_call(inner, "lo_import", if oid == 0 { IMPORT } else { IMPORT_AS })?;
        let mut file = File::open(path).await.map_err(|error| failure("open", path, &error))?;
        let object = self.create_large_object(inner, oid).await?;
        let (mut data, mut at) = (vec![0; CHUNK_BYTES], 0);
        loop {
            let length = file.read(&mut data).await.map_err(|error| failure("read", path, &error))?;
            if length == 0 {
                return Ok(object);
            }
            self.large_objects(inner)?.write(object, at, &data[..length]).await?;
            at += length as i64;
        }
    }

    pub(super) async fn export_large_object(&mut self, inner: &Inner, object: Oid, path: &str) -> SqlResult<Datum> {
        check_may_call(inner, "lo_export", EXPORT)?;
        self.large_object(inner, object).await?;
        let mut file = File::create(path).await.map_err(|error| failure("create", path, &error))?;
        let failed = |error: io::Error| failure("write", path, &error);
        let mut at = 0;
        loop {
            let data = self.large_objects(inner)?.read(object, at, CHUNK_BYTES).await?;
            if data.is_empty() {
                file.flush().await.map_err(failed)?;
                return Ok(Datum::Int4(1));
            }
            file.write_all(&data).await.map_err(failed)?;
            at += data.len() as i64;
        }
    }
}

fn check_may_call(inner: &Inner, name: &str, function: Oid) -> SqlResult<()> {
    let rights = Rights::of(&inner.snapshot.catalog, &inner.eval.user);
    let held = rights.on_system(SystemObject::Function(function), name, Privileges::EXECUTE);
    if held.is_empty() { Err(denied("function", name)) } else { Ok(()) }
}

fn failure(what: &str, path: &str, error: &io::Error) -> SqlError {
    let (state, reason) = match error.kind() {
        io::ErrorKind::NotFound => (SqlState::UndefinedFile, "No such file or directory".to_owned()),
        io::ErrorKind::PermissionDenied => (SqlState::InsufficientPrivilege, "Permission denied".to_owned()),
        _ => (SqlState::IoError, error.to_string()),
    };
    SqlError::new(state, format!("could not {what} server file \"{path}\": {reason}"))
}
