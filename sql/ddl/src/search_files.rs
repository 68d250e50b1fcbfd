//! Files of dictionaries: they are read when a dictionary is made or altered, from the node that the session is connected to.

use std::{io, path::Path};

use sql_error::{SqlError, SqlResult, SqlState};
use types::textsearch::{SearchFile, built_in_file};

/// Most that the files of one dictionary have together. They go into the catalog, which every node keeps in memory.
const FILES_BYTES_MAX: u64 = 8 << 20;

/// Names and contents of files. Lists of stop words are there without a file, too.
pub(crate) async fn read_files(folder: Option<&Path>, files: &[SearchFile]) -> SqlResult<Vec<(String, String)>> {
    let mut read = Vec::with_capacity(files.len());
    let mut left = FILES_BYTES_MAX;
    for file in files {
        let text = match (read_file(folder, &file.name, left).await, built_in_file(&file.name)) {
            (Ok(text), _) => text,
            (Err(error), Some(text)) if error.kind() == io::ErrorKind::NotFound => text.to_owned(),
            (Err(error), _) => return Err(failure(folder, file, &error)),
        };
        left = left.saturating_sub(text.len() as u64);
        read.push((file.name.clone(), text));
    }
    Ok(read)
}

async fn read_file(folder: Option<&Path>, name: &str, limit: u64) -> io::Result<String> {
    let path = folder.ok_or(io::ErrorKind::NotFound)?.join(name);
    if tokio::fs::metadata(&path).await?.len() > limit {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    Ok(tokio::fs::read_to_string(path).await?.trim_start_matches('\u{feff}').to_owned())
}

fn failure(folder: Option<&Path>, file: &SearchFile, error: &io::Error) -> SqlError {
    let reason = match error.kind() {
        io::ErrorKind::NotFound => "No such file or directory".to_owned(),
        io::ErrorKind::PermissionDenied => "Permission denied".to_owned(),
        io::ErrorKind::FileTooLarge => {
            let message = format!("files of a dictionary have more than {FILES_BYTES_MAX} bytes");
            return SqlError::new(SqlState::ProgramLimitExceeded, message);
        }
        io::ErrorKind::InvalidData => "it is not written in UTF-8".to_owned(),
        _ => error.to_string(),
    };
    let path = folder.map_or_else(|| file.name.clone(), |folder| folder.join(&file.name).display().to_string());
    SqlError::new(SqlState::ConfigFileError, format!("could not open {} file \"{path}\": {reason}", file.kind))
}
