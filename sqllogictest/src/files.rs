//! Finds test files and tells their format.

use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
};

use crate::Error;

/// The folder of the corpus, with a folder for each feature.
pub(crate) const CORPUS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/corpus");

/// The format of a file, by its extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Slt,
    Sqlite,
}

impl Format {
    pub(crate) fn of(path: &Path) -> Option<Self> {
        match path.extension()?.to_str()? {
            "slt" => Some(Self::Slt),
            "test" => Some(Self::Sqlite),
            _ => None,
        }
    }
}

/// The file itself, or the test files at any depth of the folder, sorted. Finding none is an error, so that a mistyped
/// path cannot pass.
pub(crate) fn find(path: &Path) -> Result<Vec<PathBuf>, Error> {
    if !fs::metadata(path).map_err(|error| Error::input(path, error))?.is_dir() {
        Format::of(path).ok_or_else(|| Error::input(path, "neither a .slt nor a .test file"))?;
        return Ok(vec![path.to_owned()]);
    }
    let (mut files, mut folders, mut visited) = (Vec::new(), vec![path.to_owned()], HashSet::new());
    while let Some(folder) = folders.pop() {
        let unreadable = |error: std::io::Error| Error::input(&folder, error);
        // Symbolic links may form a cycle.
        if !visited.insert(folder.canonicalize().map_err(unreadable)?) {
            continue;
        }
        for entry in fs::read_dir(&folder).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?.path();
            if entry.is_dir() {
                folders.push(entry);
            } else if Format::of(&entry).is_some() {
                files.push(entry);
            }
        }
    }
    if files.is_empty() {
        return Err(Error::input(path, "no .slt or .test files in this folder"));
    }
    files.sort();
    Ok(files)
}

/// The text of a file.
pub(crate) fn read(path: &Path) -> Result<String, Error> {
    fs::read_to_string(path).map_err(|error| Error::input(path, error))
}

/// `feature/file`, the name of a file of the corpus.
pub(crate) fn title(path: &Path) -> String {
    let feature = path.parent().and_then(Path::file_name).unwrap_or_default();
    format!("{}/{}", feature.to_string_lossy(), path.file_stem().unwrap_or_default().to_string_lossy())
}
