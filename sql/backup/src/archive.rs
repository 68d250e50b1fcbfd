//! The state at one time, read from the backups that lead to it.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};

use catalog_store::history::{BaseFile, CatalogImage, Restored, Versions};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use prost::Message;
use proto::{Timestamp, kv::Span};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, FormatSettings, Oid, SqlType};

use crate::{FileReference, JobAttempt, Manifest, Progress, Repository, manifest::Part};

/// Files that are read ahead.
const FILES_AT_ONCE: usize = 3;

pub struct Archive {
    pub repository: Repository,
    /// A full backup and those that follow it, up to the first that reaches `at`.
    chain: Vec<Manifest>,
    pub at: Timestamp,
}

impl Archive {
    /// `None` is the time of the newest backup. Fails with 22023 for a time that no chain covers.
    #[boxed::future]
    pub async fn open(repository: Repository, at: Option<Timestamp>) -> SqlResult<Self> {
        let numbers = repository.existing().await?;
        let (mut left, mut covered) = (&numbers[..], Vec::new());
        while let Some(last) = left.last() {
            let last = repository.manifest(*last).await?;
            let at = at.unwrap_or(Timestamp(last.until));
            if (last.chain.start..=last.until).contains(&at.0) {
                let chain = read_chain(&repository, &last, at).await?;
                return Ok(Self { repository, chain, at });
            }
            covered.push(format!("{} to {}", shown(last.chain.start), shown(last.until)));
            left = &left[..left.partition_point(|number| *number < last.chain.first)];
        }
        covered.reverse();
        let (at, place) = (shown(at.unwrap_or_default().0), &repository.location().shown);
        let message = format!("no backup in \"{place}\" covers {at}: they cover {}", covered.join(", "));
        Err(SqlError::new(SqlState::InvalidParameterValue, message))
    }

    /// The only database that it has, if it is not of a whole cluster.
    pub fn database(&self) -> Option<Oid> {
        self.chain.first()?.database.as_ref().map(|(oid, _)| *oid)
    }

    #[boxed::future]
    pub async fn image(&self) -> SqlResult<CatalogImage> {
        let mut image = CatalogImage::default();
        let mut files = self.read(self.files(Part::Catalog, |_| true), None);
        while let Some(Versions::Newer(revisions) | Versions::First(revisions)) = files.try_next().await? {
            revisions.into_iter().for_each(|revision| image.add(revision));
        }
        Ok(image)
    }

    /// The versions in some spans up to its time, among others. If there is a job whose tasks can read them, the files with first
    /// versions are named instead.
    pub fn versions(
        &self,
        spans: &[Span],
        job: Option<JobAttempt>,
        progress: Arc<Progress>,
    ) -> SqlResult<Restored<'_>> {
        let wanted: BTreeSet<u32> = spans.iter().filter_map(|span| proto::table_id(&span.start)).collect();
        let has_wanted = |storages: &[u32]| storages.iter().any(|storage| wanted.contains(storage));
        let (base, history) = (self.files(Part::Base, has_wanted), self.files(Part::History, has_wanted));
        let total =
            base.iter().chain(&history).map(|(backup, position)| self.chain[*backup].files[*position].raw_bytes);
        progress.total_bytes.store(total.sum(), Ordering::Relaxed);
        let Some(job) = job else { return Ok((Vec::new(), self.read([base, history].concat(), Some(progress)))) };
        let named = base.into_iter().map(|(backup, position)| {
            let (manifest, file) = (&self.chain[backup], &self.chain[backup].files[position]);
            let reference = FileReference::new(job, manifest, position)?.encode_to_vec().into();
            Ok(BaseFile { reference, storages: file.storages.clone(), bytes: file.raw_bytes })
        });
        Ok((named.collect::<SqlResult<_>>()?, self.read(history, Some(progress))))
    }

    /// Backups and positions of files, so that older versions of a key come first.
    fn files(&self, part: Part, is_wanted: impl Fn(&[u32]) -> bool) -> Vec<(usize, usize)> {
        let mut found = Vec::new();
        for (backup, manifest) in self.chain.iter().enumerate() {
            let files = manifest.files.iter().enumerate().rev();
            found.extend(
                files.filter(|(_, file)| file.part == part && is_wanted(&file.storages)).map(|(at, _)| (backup, at)),
            );
        }
        found
    }

    fn read(&self, files: Vec<(usize, usize)>, progress: Option<Arc<Progress>>) -> BoxStream<'_, SqlResult<Versions>> {
        let read = move |(backup, position): (usize, usize)| {
            let (manifest, progress) = (&self.chain[backup], progress.clone());
            async move {
                let mut revisions = self.repository.read_file(manifest, position).await?;
                revisions.retain(|revision| revision.commit_ts <= self.at.0);
                let file = &manifest.files[position];
                progress.inspect(|progress| _ = progress.bytes.fetch_add(file.raw_bytes, Ordering::Relaxed));
                Ok(if file.part == Part::Base { Versions::First(revisions) } else { Versions::Newer(revisions) })
            }
        };
        stream::iter(files).map(read).buffered(FILES_AT_ONCE).boxed()
    }
}

async fn read_chain(repository: &Repository, last: &Manifest, at: Timestamp) -> SqlResult<Vec<Manifest>> {
    let mut chain: Vec<Manifest> = Vec::new();
    let mut manifests = repository.manifests(last.chain.first..=last.number).boxed();
    while chain.last().is_none_or(|newest| newest.until < at.0) {
        let number = last.chain.first + chain.len() as u64;
        let next = match manifests.next().await {
            Some(Err(error)) if error.state() != SqlState::UndefinedFile => return Err(error),
            Some(Ok(next)) if next.chain == last.chain => next,
            _ => return Err(repository.gap(number)),
        };
        repository.check_follows(chain.last(), &next)?;
        chain.push(next);
    }
    Ok(chain)
}

fn shown(timestamp: u64) -> String {
    let (micros, mut text) = (Timestamp(timestamp).millis().cast_signed().saturating_mul(1000), String::new());
    types::text::write_text(
        &Datum::TimestampTz(micros),
        SqlType::new(Oid::TIMESTAMPTZ),
        &FormatSettings::default(),
        &mut text,
    );
    text
}
