//! The directory of a shared volume.
//!
//! ```text
//! VOLUME      the descriptor
//! CLUSTER     the id of the cluster that has attached it first
//! store/      a data directory
//! epochs/N    the way to store/ for the primary of epoch N (see `fence`)
//! ```

use std::{
    fs::{self, File},
    io::{self, Write},
    ops::RangeInclusive,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::{Ebs, Error, Local, Result, VolumeProvider, failed};

const DESCRIPTOR: &str = "VOLUME";
const CLUSTER: &str = "CLUSTER";
pub(crate) const STORE: &str = "store";
pub(crate) const EPOCHS: &str = "epochs";

const NAME_BYTES_MAX: usize = 63;
/// From a few of a primary's renewals to an hour.
const LEASE_MS: RangeInclusive<u64> = 1000..=3_600_000;

/// What the file VOLUME holds.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Descriptor {
    /// What placement rules call it.
    pub name: String,
    /// Random: tells it from another volume of the same name.
    pub id: String,
    /// The silence of a primary after which a standby is promoted.
    pub lease_ms: u64,
    /// The size beyond which writes are refused, if that is not the file system's.
    pub size_gib: Option<u32>,
    /// The EBS volume that the file system is on.
    pub ebs: Option<String>,
}

impl Descriptor {
    /// That of a new volume.
    pub fn new(name: &str, lease_ms: u64) -> Result<Self> {
        let id = format!("{:032x}", rand::random::<u128>());
        Self { name: name.to_owned(), id, lease_ms, size_gib: None, ebs: None }.checked()
    }

    fn checked(self) -> Result<Self> {
        let is_plain = self.name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&self.name.len()) {
            return Err(Error::Refused(format!(
                "a volume's name has 1 to {NAME_BYTES_MAX} letters, digits, hyphens and underscores"
            )));
        }
        if !LEASE_MS.contains(&self.lease_ms) {
            return Err(Error::Refused(format!("a lease lasts from {} to {} ms", LEASE_MS.start(), LEASE_MS.end())));
        }
        Ok(self)
    }
}

/// A shared volume as this machine has mounted it.
#[derive(Clone, Debug)]
pub struct SharedVolume {
    pub root: PathBuf,
    pub descriptor: Descriptor,
}

impl SharedVolume {
    /// Makes a shared volume of a new or empty directory.
    pub fn format(root: &Path, descriptor: &Descriptor) -> Result<Self> {
        let root = &std::path::absolute(root).map_err(failed("find", root))?;
        let names = fs::create_dir_all(root).and_then(|()| names(root)).map_err(failed("create", root))?;
        if names.iter().any(|name| name != "lost+found") {
            return Err(Error::Refused(format!("\"{}\" is not empty", root.display())));
        }
        let made = [STORE, EPOCHS].into_iter().try_for_each(|name| fs::create_dir(root.join(name)));
        made.and_then(|()| sync(&root.join(".."))).map_err(failed("write to", root))?;
        Self { root: root.to_owned(), descriptor: descriptor.clone() }.save()?;
        Self::open(root)
    }

    /// Reads the descriptor.
    pub fn open(root: &Path) -> Result<Self> {
        let foreign = |reason: &str| Error::Refused(format!("\"{}\" is not a shared volume: {reason}", root.display()));
        let text = match fs::read_to_string(root.join(DESCRIPTOR)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(foreign("mount it, or make one with `sharddb volume create`"));
            }
            read => read.map_err(failed("read", root.join(DESCRIPTOR)))?,
        };
        let descriptor = toml::from_str::<Descriptor>(&text).map_err(|error| foreign(error.message()))?.checked()?;
        Ok(Self { root: std::path::absolute(root).map_err(failed("find", root))?, descriptor })
    }

    pub(crate) fn save(&self) -> Result<()> {
        let (path, text) = (self.root.join(DESCRIPTOR), toml::to_string(&self.descriptor).map_err(io::Error::other));
        let saved = text.and_then(|text| replace(&path, text.as_bytes())).and_then(|()| sync(&self.root));
        saved.map_err(failed("write", path))
    }

    /// Who supplies it, and its id there.
    pub fn provider(&self) -> Result<(Box<dyn VolumeProvider>, String)> {
        Ok(match &self.descriptor.ebs {
            Some(id) => (Box::new(Ebs::from_env()?), id.clone()),
            None => (Box::new(Local), self.root.display().to_string()),
        })
    }

    /// Gives a new volume to a cluster, and refuses one that belongs to another.
    pub fn bind(&self, cluster_id: &str) -> Result<()> {
        let path = self.root.join(CLUSTER);
        let owner = || {
            if !path.try_exists()? {
                let draft = draft(&path, cluster_id.as_bytes())?;
                // Of two clusters at once, one link fails. The read below tells of any other failure.
                let _lost = fs::hard_link(&draft, &path);
                fs::remove_file(draft).and_then(|()| sync(&self.root))?;
            }
            fs::read_to_string(&path)
        };
        if owner().map_err(failed("use", &path))? == cluster_id {
            return Ok(());
        }
        Err(Error::Refused(format!("the shared volume \"{}\" belongs to another cluster", self.root.display())))
    }

    /// The data directory, for those who only read it.
    pub fn store(&self) -> PathBuf {
        self.root.join(STORE)
    }

    /// What is left of its size, as the descriptor has that now.
    pub fn quota(&self) -> Result<u64> {
        let Some(size_gib) = Self::open(&self.root)?.descriptor.size_gib else { return Ok(u64::MAX) };
        let mut left = u64::from(size_gib) << 30;
        for directory in ["data", "raft"].map(|part| self.store().join(part)) {
            let names = names(&directory).map_err(failed("read", &directory))?;
            let sizes = names.iter().filter_map(|name| Some(directory.join(name).metadata().ok()?.len()));
            left = left.saturating_sub(sizes.sum());
        }
        Ok(left)
    }
}

/// What a directory holds, in order; nothing if it does not exist.
pub(crate) fn names(directory: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut names =
        entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

/// A durable file beside `path`, under a name that no other process uses.
fn draft(path: &Path, content: &[u8]) -> io::Result<PathBuf> {
    let draft = path.with_added_extension(format!("{:016x}.new", rand::random::<u64>()));
    let mut file = File::create_new(&draft)?;
    file.write_all(content)?;
    file.sync_all().map(|()| draft)
}

/// Atomically puts a new file in the place of whatever has this name. The caller syncs the directory.
pub(crate) fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    fs::rename(draft(path, content)?, path)
}

pub(crate) fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}
