//! The names below a directory as they are, and made to be as they should.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs, io,
    os::unix::{
        ffi::{OsStrExt, OsStringExt},
        fs::{DirEntryExt, MetadataExt},
    },
    path::{Path, PathBuf},
};

use crate::names::Names;

/// What is below a directory, and what is kept aside.
#[derive(Debug)]
pub(crate) struct Tree {
    pub(crate) root: u64,
    pub(crate) names: Names,
    /// Where directories are.
    directories: BTreeMap<u64, PathBuf>,
    /// A place of each file.
    files: BTreeMap<u64, PathBuf>,
    aside: PathBuf,
}

impl Tree {
    /// Looks at everything.
    pub(crate) fn read(root: &Path, aside: &Path) -> io::Result<Self> {
        let number = fs::metadata(root)?.ino();
        let mut tree = Self {
            root: number,
            names: Names::new(),
            directories: BTreeMap::from([(number, root.to_owned())]),
            files: BTreeMap::new(),
            aside: aside.to_owned(),
        };
        let mut ahead = vec![(number, root.to_owned())];
        for entry in fs::read_dir(aside)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                ahead.push((entry.ino(), entry.path()));
                tree.directories.insert(entry.ino(), entry.path());
            } else {
                tree.files.insert(entry.ino(), entry.path());
            }
        }
        while let Some((number, path)) = ahead.pop() {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                if entry.path() == aside {
                    continue;
                }
                tree.names.insert((number, entry.file_name().into_vec()), entry.ino());
                if entry.file_type()?.is_dir() {
                    ahead.push((entry.ino(), entry.path()));
                    tree.directories.insert(entry.ino(), entry.path());
                } else {
                    tree.files.insert(entry.ino(), entry.path());
                }
            }
        }
        Ok(tree)
    }

    /// Where a file is.
    pub(crate) fn file(&self, inode: u64) -> Option<&Path> {
        self.files.get(&inode).map(PathBuf::as_path)
    }

    /// Gives everything the names it should have; what has none is gone.
    pub(crate) fn become_like(mut self, wanted: &Names) -> io::Result<()> {
        let reachable = self.reachable(wanted);
        let wrong = |(place, inode): &(&(u64, Vec<u8>), &u64)| reachable.get(*place) != Some(*inode);
        let wrong: Vec<_> = self.names.iter().filter(wrong).map(|(place, inode)| (place.clone(), *inode)).collect();
        for ((directory, name), inode) in wrong {
            let Some(path) = self.directories.get(&directory).map(|path| path.join(OsStr::from_bytes(&name))) else {
                continue;
            };
            self.put_aside(&path, inode)?;
            self.names.remove(&(directory, name));
        }
        let mut ahead = vec![self.root];
        while let Some(directory) = ahead.pop() {
            for ((_, name), inode) in reachable.range((directory, Vec::new())..).take_while(|(at, _)| at.0 == directory)
            {
                self.place(directory, name, *inode)?;
                if self.directories.contains_key(inode) {
                    ahead.push(*inode);
                }
            }
        }
        fs::remove_dir_all(&self.aside)?;
        fs::create_dir(&self.aside)
    }

    /// Names whose directory has a name itself.
    fn reachable(&self, wanted: &Names) -> Names {
        let mut reachable = Names::new();
        let mut ahead = vec![self.root];
        while let Some(directory) = ahead.pop() {
            for (place, inode) in wanted.range((directory, Vec::new())..).take_while(|(at, _)| at.0 == directory) {
                let known = self.directories.contains_key(inode);
                if known || self.files.contains_key(inode) {
                    reachable.insert(place.clone(), *inode);
                }
                if known {
                    ahead.push(*inode);
                }
            }
        }
        reachable
    }

    fn put_aside(&mut self, path: &Path, inode: u64) -> io::Result<()> {
        let aside = self.aside.join(inode.to_string());
        if !self.directories.contains_key(&inode) {
            fs::rename(path, &aside)?;
            // Two names of one file: renaming did nothing.
            if path.symlink_metadata().is_ok() {
                fs::remove_file(path)?;
            }
            self.files.insert(inode, aside);
            return Ok(());
        }
        fs::rename(path, &aside)?;
        self.moved(path, &aside);
        Ok(())
    }

    fn place(&mut self, directory: u64, name: &[u8], inode: u64) -> io::Result<()> {
        if self.names.get(&(directory, name.to_vec())) == Some(&inode) {
            return Ok(());
        }
        let Some(path) = self.directories.get(&directory).map(|path| path.join(OsStr::from_bytes(name))) else {
            return Ok(());
        };
        if let Some(now) = self.directories.get(&inode).cloned() {
            fs::rename(&now, &path)?;
            self.moved(&now, &path);
        } else if let Some(file) = self.files.get(&inode) {
            fs::hard_link(file, &path)?;
        }
        Ok(())
    }

    /// A directory is somewhere else now, and what is below it.
    fn moved(&mut self, from: &Path, to: &Path) {
        for path in self.directories.values_mut().chain(self.files.values_mut()) {
            if let Ok(below) = path.strip_prefix(from) {
                *path = if below.as_os_str().is_empty() { to.to_owned() } else { to.join(below) };
            }
        }
    }
}
