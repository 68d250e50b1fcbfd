//! What monitors ask about the server's files: `pg_control_system` and `pg_ls_tmpdir`.

use std::{fs, io, path::Path, time::UNIX_EPOCH};

use ddl::Env;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{Engine, session::utility::walsender::system_identifier};

const DEFAULT_TABLESPACE: u32 = 1663;
const GLOBAL_TABLESPACE: u32 = 1664;

/// The cluster's identifier, as replication gives it. The other columns describe a file that does not exist here.
pub(super) async fn control_system(engine: &Engine) -> SqlResult<Datum> {
    let identifier = system_identifier(engine.client()).await?.parse();
    let identifier = identifier.map_err(|_| SqlError::internal("the system identifier is no number"))?;
    let fields = [
        (Oid::INT4, Datum::Null),
        (Oid::INT4, Datum::Null),
        (Oid::INT8, Datum::Int8(identifier)),
        (Oid::TIMESTAMPTZ, Datum::Null),
    ];
    Ok(Datum::Record(fields.into_iter().collect()))
}

/// The temporary files of this node.
pub(super) fn temporary_files(engine: &Engine, args: &[Datum]) -> SqlResult<Vec<Datum>> {
    match (args, engine.spill_directory()) {
        ([] | [Datum::Oid(DEFAULT_TABLESPACE)], Some(directory)) => open_files(&directory.path)
            .map_err(|error| SqlError::new(SqlState::IoError, format!("could not list temporary files: {error}"))),
        ([] | [Datum::Oid(DEFAULT_TABLESPACE | GLOBAL_TABLESPACE)], _) => Ok(Vec::new()),
        _ => Err(SqlError::new(SqlState::UndefinedObject, "there is no tablespace with this OID")),
    }
}

/// Most temporary files have no entry in their directory, so they are found among those that the process has open.
fn open_files(directory: &Path) -> io::Result<Vec<Datum>> {
    let directory = directory.canonicalize()?;
    // A file that is closed meanwhile is left out.
    let row = |descriptor: &Path| {
        let target = fs::read_link(descriptor).ok()?;
        let name = target.strip_prefix(&directory).ok()?.to_string_lossy();
        let metadata = fs::metadata(descriptor).ok().filter(fs::Metadata::is_file)?;
        let modified = metadata.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
        let fields = [
            (Oid::TEXT, Datum::text(name.trim_end_matches(" (deleted)"))),
            (Oid::INT8, Datum::Int8(metadata.len().cast_signed())),
            (Oid::TIMESTAMPTZ, Datum::TimestampTz(modified.as_secs().cast_signed() * 1_000_000)),
        ];
        Some(Datum::Record(fields.into_iter().collect()))
    };
    fs::read_dir("/proc/self/fd")?.filter_map(|entry| entry.map(|entry| row(&entry.path())).transpose()).collect()
}
