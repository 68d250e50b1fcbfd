//! The loss of power: a directory as a disk would hold it.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

use rand::{RngExt, SeedableRng, rngs::StdRng};

use crate::{
    CONTENT_SUFFIX, NAMES,
    content::{Content, Kept},
    names,
    tree::Tree,
};

/// What a disk writes whole or not at all. Larger real units are multiples of it.
const SECTOR: u64 = 512;

/// What is lost of what was not synced.
#[derive(Clone, Copy, Debug)]
pub enum Loss {
    /// Everything.
    Everything,
    /// What comes after some point, chosen for the names and for each file by a seed.
    Tail(u64),
}

/// What a loss of power has undone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// Changes to content.
    pub changes: usize,
    /// Changes to names.
    pub names: usize,
}

/// Undoes in a directory what its journal says was not synced, and empties the journal. The process has ended.
pub fn restore(root: &Path, journal: &Path, aside: &Path, loss: Loss) -> io::Result<Restored> {
    let mut rng = match loss {
        Loss::Everything => None,
        Loss::Tail(seed) => Some(StdRng::seed_from_u64(seed)),
    };
    let tree = Tree::read(root, aside)?;
    let mut restored = Restored::default();
    for (inode, stream) in streams(journal)? {
        let Some(path) = tree.file(inode) else { continue };
        let content = Content::parse(&stream);
        let kept = rng.as_mut().map_or_else(Kept::default, |rng| keep(&content, rng));
        content.undo(&File::options().read(true).write(true).open(path)?, kept)?;
        restored.changes += content.open() - kept.changes + content.lost();
    }
    let changes = names::changes(&read(&journal.join(NAMES))?);
    let open = changes.iter().filter(|(.., durable)| !durable).count();
    let kept = rng.map_or(0, |mut rng| rng.random_range(0..=open));
    restored.names = open - kept;
    let wanted = names::undo(tree.names.clone(), &changes, kept);
    tree.become_like(&wanted)?;
    clear(journal)?;
    Ok(restored)
}

fn keep(content: &Content<'_>, rng: &mut StdRng) -> Kept {
    let changes = rng.random_range(0..=content.open());
    let range = content.open_range(changes);
    // Ends of sectors within the write, by number.
    let (first, last) = (range.start / SECTOR + 1, range.end.saturating_sub(1) / SECTOR);
    let kept = rng.random_range(0..=(last + 1).saturating_sub(first));
    let torn = if kept == 0 { 0 } else { (first + kept - 1) * SECTOR - range.start };
    Kept { changes, torn }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        other => other,
    }
}

/// Streams of files by inode, in order, for the sake of seeds.
fn streams(journal: &Path) -> io::Result<Vec<(u64, Vec<u8>)>> {
    let mut streams = Vec::new();
    for entry in fs::read_dir(journal)? {
        let entry = entry?;
        let name = entry.file_name();
        let inode = name.to_str().and_then(|name| name.strip_suffix(CONTENT_SUFFIX)).and_then(|name| name.parse().ok());
        if let Some(inode) = inode {
            streams.push((inode, fs::read(entry.path())?));
        }
    }
    streams.sort_unstable_by_key(|(inode, _)| *inode);
    Ok(streams)
}

fn clear(journal: &Path) -> io::Result<()> {
    for entry in fs::read_dir(journal)? {
        let entry = entry?;
        let name = entry.file_name();
        if name == NAMES || name.to_str().is_some_and(|name| name.ends_with(CONTENT_SUFFIX)) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
