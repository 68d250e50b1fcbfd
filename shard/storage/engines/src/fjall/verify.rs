//! Checking the tree's files against their checksums. The library checks blocks as it reads them, but never a whole file.

use std::{
    fs::{self, File},
    io::{self, BufReader},
    path::{Path, PathBuf},
};

use lsm_tree::{AbstractTree, Tree, checksum::ChecksummedWriter, file::CURRENT_VERSION_FILE};
use storage::{Error, Result};

use crate::{corrupt, damaged_file};

const READ_BYTES: usize = 256 << 10;

/// The tables, and the file that names the manifest and stands for it.
pub(super) fn files(tree: &Tree) -> Vec<PathBuf> {
    let current = tree.tree_config().path.join(CURRENT_VERSION_FILE);
    tree.current_version().iter_tables().map(|table| table.path.to_path_buf()).chain([current]).collect()
}

pub(super) fn file(tree: &Tree, file: &Path) -> Result<()> {
    if file.ends_with(CURRENT_VERSION_FILE) {
        let _not_replaced = tree.get_version_history_lock();
        return manifest(&tree.tree_config().path);
    }
    // The version keeps its tables from being deleted.
    let version = tree.current_version();
    let table = version.iter_tables().find(|table| *table.path == file);
    table.map_or(Ok(()), |table| check(file, table.checksum().into_u128()))
}

pub(super) fn manifest(directory: &Path) -> Result<()> {
    current(directory)?.map_or(Ok(()), |(number, checksum)| check(&directory.join(format!("v{number}")), checksum))
}

/// The number and the checksum of the manifest; `None` for a new tree.
pub(super) fn current(directory: &Path) -> Result<Option<(u64, u128)>> {
    let file = directory.join(CURRENT_VERSION_FILE);
    let bytes = match fs::read(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|source| Error::io("read the manifest", source))?,
    };
    let parts = bytes.split_first_chunk().and_then(|(number, rest)| Some((*number, *rest.first_chunk()?)));
    let (number, checksum) = parts.ok_or_else(|| damaged_file(&file))?;
    Ok(Some((u64::from_le_bytes(number), u128::from_le_bytes(checksum))))
}

fn check(file: &Path, checksum: u128) -> Result<()> {
    let mut sum = ChecksummedWriter::new(io::sink());
    match File::open(file).and_then(|file| io::copy(&mut BufReader::with_capacity(READ_BYTES, file), &mut sum)) {
        Ok(_) if sum.checksum().into_u128() == checksum => Ok(()),
        Ok(_) => Err(damaged_file(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(corrupt(format!("{} is missing", file.display()))),
        Err(source) => Err(Error::io("verify a file", source)),
    }
}
