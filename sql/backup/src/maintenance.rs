//! Verifying the backups at a location, and removing old ones.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, TryStreamExt, stream};
use proto::Timestamp;
use sql_error::SqlResult;

use crate::{
    Manifest, Repository,
    manifest::{self, DATA},
};

/// Files that are checked at once.
const FILES_AT_ONCE: usize = 4;

#[derive(Clone, Copy, Debug, Default)]
pub struct Verified {
    pub backups: u64,
    pub files: u64,
    pub bytes: u64,
}

impl Repository {
    /// Reads every file, and fails at the first that is missing or damaged. Files that it has no key for are not decoded.
    #[boxed::future]
    pub async fn verify(&self) -> SqlResult<Verified> {
        let (mut verified, mut before) = (Verified::default(), None);
        let mut manifests = self.manifests(self.existing().await?).boxed();
        while let Some(manifest) = manifests.try_next().await? {
            self.check_follows(before.as_ref(), &manifest)?;
            let checks = stream::iter(0..manifest.files.len()).map(|position| self.verify_file(&manifest, position));
            checks.buffered(FILES_AT_ONCE).try_collect::<()>().await?;
            verified.backups += 1;
            verified.files += manifest.file_count();
            verified.bytes += manifest.bytes();
            before = Some(manifest);
        }
        Ok(verified)
    }

    async fn verify_file(&self, manifest: &Manifest, position: usize) -> SqlResult<()> {
        match manifest.is_encrypted() && !self.has_passphrase() {
            true => self.stored_file(manifest, position).await.map(drop),
            false => self.read_file(manifest, position).await.map(drop),
        }
    }

    /// Removes the chains that end before a time, except the newest, and the files of failed backups. Answers how many backups
    /// that were.
    #[boxed::future]
    pub async fn prune(&self, oldest_needed: Timestamp) -> SqlResult<u64> {
        let numbers = self.existing().await?;
        let mut left = &numbers[..];
        while let Some(last) = left.last() {
            let manifest = self.manifest(*last).await?;
            if left.len() < numbers.len() && manifest.until < oldest_needed.0 {
                break;
            }
            left = &left[..left.partition_point(|number| *number < manifest.chain.first)];
        }
        // The newest first: what an interruption leaves is a shorter chain.
        for number in left.iter().rev() {
            self.location().delete(&manifest::name_of(*number)).await?;
        }
        self.delete_unnamed(&numbers[left.len()..]).await?;
        Ok(left.len() as u64)
    }

    /// Removes the files in a backup's folder that its manifest does not name: those of tasks whose answers were lost.
    pub(crate) async fn delete_orphans(&self, manifest: &Manifest) -> SqlResult<()> {
        let named: BTreeSet<String> = (0..manifest.files.len()).map(|position| manifest.file_name(position)).collect();
        for file in self.location().list(&manifest.folder()).await? {
            let name = format!("{}/{file}", manifest.folder());
            if !named.contains(&name) {
                self.location().delete(&name).await?;
            }
        }
        Ok(())
    }

    /// Removes the folders of the other attempts at a backup whose manifest is written.
    pub(crate) async fn delete_other_attempts(&self, manifest: &Manifest) -> SqlResult<()> {
        let mut folders = self.folders().await?.remove(&manifest.number).unwrap_or_default();
        folders.retain(|folder| *folder != manifest.folder());
        for folder in folders {
            self.location().delete_folder(&folder).await?;
        }
        Ok(())
    }

    /// By the numbers of their backups.
    async fn folders(&self) -> SqlResult<BTreeMap<u64, Vec<String>>> {
        let mut folders = BTreeMap::<u64, Vec<String>>::new();
        for name in self.location().list(DATA).await? {
            if let Some(number) = name.split_once('-').and_then(|(number, _)| number.parse().ok()) {
                folders.entry(number).or_default().push(format!("{DATA}/{name}"));
            }
        }
        Ok(folders)
    }

    /// Removes folders that none of the kept manifests names. One with a later number may be that of a running backup.
    async fn delete_unnamed(&self, kept: &[u64]) -> SqlResult<()> {
        for (number, mut unnamed) in self.folders().await? {
            if unnamed.len() > 1 && kept.binary_search(&number).is_ok() {
                let named = self.manifest(number).await?.folder();
                unnamed.retain(|folder| *folder != named);
            } else if kept.first().is_none_or(|first| number >= *first) {
                continue;
            }
            for folder in unnamed {
                self.location().delete_folder(&folder).await?;
            }
        }
        Ok(())
    }
}
