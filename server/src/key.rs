//! `sharddb key`: makes the master keys for encryption at rest.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    os::unix::fs::{MetadataExt, fchown},
    path::{Path, PathBuf},
};

use clap::Subcommand;
use encryption::{KeyError, KeyFile};

use crate::SetupError;

/// Room for a thousand keys. What is longer is some other file.
const KEY_FILE_BYTES_MAX: u64 = 64 << 10;

#[derive(Clone, Debug, Subcommand)]
pub enum KeyCommand {
    /// Puts a new key first in a key file, which is made if there is none
    Add {
        /// The file that --key-file names
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
}

impl KeyCommand {
    pub fn run(&self) -> Result<(), SetupError> {
        let Self::Add { file } = self;
        add(file).map_err(|source| SetupError::Key { path: file.clone(), source })
    }
}

pub(crate) fn read_key_file(path: &Path) -> Result<String, KeyError> {
    let unreadable = |error: io::Error| io::Error::new(error.kind(), format!("could not read the key file: {error}"));
    let text =
        File::open(path).and_then(|file| io::read_to_string(file.take(KEY_FILE_BYTES_MAX))).map_err(unreadable)?;
    if text.len() as u64 == KEY_FILE_BYTES_MAX {
        return Err(unreadable(io::ErrorKind::FileTooLarge.into()).into());
    }
    Ok(text)
}

/// Replaces the file atomically, since a volume is lost with its key.
fn add(file: &Path) -> Result<(), KeyError> {
    let file = fs::canonicalize(file).or_else(|_| std::path::absolute(file))?;
    let directory = file.parent().unwrap_or(&file);
    // One at a time: of two at once, one would drop the other's key.
    let locked = File::open(directory)?;
    locked.lock()?;
    let mut draft = tempfile::NamedTempFile::new_in(directory)?;
    draft.write_all(KeyFile::new_line().as_bytes())?;
    if file.try_exists()? {
        let (before, status) = (read_key_file(&file)?, file.metadata()?);
        if let Err(error @ KeyError::Malformed(_)) = KeyFile::parse(&before) {
            return Err(error);
        }
        if !status.is_file() {
            return Err(io::Error::other("it is not a regular file").into());
        }
        fchown(draft.as_file(), Some(status.uid()), Some(status.gid()))?;
        draft.as_file().set_permissions(status.permissions())?;
        draft.write_all(before.as_bytes())?;
    }
    draft.as_file().sync_all()?;
    draft.persist(&file).map_err(io::Error::from)?;
    Ok(locked.sync_all()?)
}
