//! The backups at one location. They are all encrypted with one passphrase, or none is.

use std::sync::Arc;

use bytes::Bytes;
use catalog_store::jobs::Destination;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use object_store::PutMode;
use proto::kv::Revision;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::sync::OnceCell;

use crate::{
    blocking, damaged, data_file,
    encryption::Key,
    location::Location,
    manifest::{self, MANIFESTS, Manifest},
};

/// Manifests that are read at once. An archive has thousands of small ones.
const MANIFESTS_AT_ONCE: usize = 16;

/// An editor may put it before the passphrase in a file.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// Cheap to clone.
#[derive(Clone)]
pub struct Repository(Arc<Inner>);

struct Inner {
    location: Location,
    passphrase: Option<String>,
    key: OnceCell<Arc<Key>>,
}

impl Repository {
    /// `create` makes a directory that is missing.
    #[boxed::future]
    pub async fn open(destination: &Destination, create: bool) -> SqlResult<Self> {
        let Destination { url, passphrase } = destination.clone();
        let location = blocking(move || Location::open(&url, create)).await??;
        Ok(Self(Arc::new(Inner { location, passphrase, key: OnceCell::new() })))
    }

    pub(crate) fn location(&self) -> &Location {
        &self.0.location
    }

    /// The numbers of its backups, ascending.
    pub(crate) async fn numbers(&self) -> SqlResult<Vec<u64>> {
        let mut numbers: Vec<u64> =
            self.location().list(MANIFESTS).await?.iter().filter_map(|name| name.parse().ok()).collect();
        numbers.sort_unstable();
        Ok(numbers)
    }

    /// The same, or 58P01 if there is none.
    pub(crate) async fn existing(&self) -> SqlResult<Vec<u64>> {
        let none =
            || SqlError::new(SqlState::UndefinedFile, format!("there is no backup in \"{}\"", self.location().shown));
        Some(self.numbers().await?).filter(|numbers| !numbers.is_empty()).ok_or_else(none)
    }

    /// The backup that the next one would follow. Fails unless the passphrase is right for that.
    #[boxed::future]
    pub async fn newest(&self) -> SqlResult<Option<Manifest>> {
        let Some(number) = self.numbers().await?.pop() else { return Ok(None) };
        let newest = self.manifest(number).await?;
        self.key_of(&newest).await?;
        Ok(Some(newest))
    }

    /// Every backup, the oldest first.
    #[boxed::future]
    pub async fn list(&self) -> SqlResult<Vec<Manifest>> {
        self.manifests(self.numbers().await?).try_collect().await
    }

    pub(crate) fn manifests(
        &self,
        numbers: impl IntoIterator<Item = u64, IntoIter: Send>,
    ) -> impl Stream<Item = SqlResult<Manifest>> + Send {
        stream::iter(numbers).map(|number| self.manifest(number)).buffered(MANIFESTS_AT_ONCE)
    }

    /// Without a passphrase, that of an encrypted backup is read without a look at its signature.
    pub(crate) async fn manifest(&self, number: u64) -> SqlResult<Manifest> {
        let stored = self.location().get(&manifest::name_of(number)).await?;
        let signed = manifest::decode(number, &stored)?;
        if self.has_passphrase()
            && let Some(key) = self.key_of(&signed.manifest).await?
            && !key.has_signed(signed.json, signed.signature)
        {
            let shown = &self.location().shown;
            let message =
                format!("the passphrase is wrong for backup {number} in \"{shown}\", or its manifest was altered");
            return Err(SqlError::new(SqlState::InvalidPassword, message));
        }
        Ok(signed.manifest)
    }

    pub(crate) fn has_passphrase(&self) -> bool {
        self.0.passphrase.is_some()
    }

    /// The key for a backup's files.
    pub(crate) async fn key_of(&self, manifest: &Manifest) -> SqlResult<Option<Arc<Key>>> {
        if manifest.is_encrypted() != self.has_passphrase() {
            let how = if manifest.is_encrypted() { "encrypted, and need a passphrase" } else { "not encrypted" };
            let message = format!("the backups in \"{}\" are {how}", self.location().shown);
            return Err(SqlError::new(SqlState::InvalidPassword, message));
        }
        let key = self.key(manifest.salt.as_deref()).await?;
        if key.as_ref().map(|key| &key.salt) != manifest.salt.as_ref() {
            return Err(damaged(
                &manifest::name_of(manifest.number),
                "it is encrypted with another key than the others",
            ));
        }
        Ok(key)
    }

    /// The location's key, which is derived once. Without a salt it is a new one.
    pub(crate) async fn key(&self, salt: Option<&str>) -> SqlResult<Option<Arc<Key>>> {
        let Some(passphrase) = self.0.passphrase.as_deref() else { return Ok(None) };
        let salt = salt.map_or_else(Key::new_salt, str::to_owned);
        self.0.key.get_or_try_init(|| self.derive_key(passphrase, salt)).await.map(|key| Some(Arc::clone(key)))
    }

    /// A byte order mark is no part of a passphrase. Release 0.2.0 took it for one, and its locations keep that key.
    #[boxed::future]
    async fn derive_key(&self, passphrase: &str, salt: String) -> SqlResult<Arc<Key>> {
        let derive = |passphrase: &str| {
            let (passphrase, salt) = (passphrase.to_owned(), salt.clone());
            blocking(move || Key::derive(&passphrase, salt).map(Arc::new))
        };
        let Some(unmarked) = passphrase.strip_prefix(BYTE_ORDER_MARK) else { return derive(passphrase).await? };
        let marked = derive(passphrase).await??;
        // More than one is tried, so that a damaged manifest does not make the others unreadable.
        for number in self.numbers().await?.into_iter().rev().take(MANIFESTS_AT_ONCE) {
            let stored = self.location().get(&manifest::name_of(number)).await?;
            if manifest::decode(number, &stored).is_ok_and(|signed| marked.has_signed(signed.json, signed.signature)) {
                return Ok(marked);
            }
        }
        derive(unmarked).await?
    }

    pub(crate) async fn put_manifest(&self, manifest: &Manifest) -> SqlResult<()> {
        let text = manifest.encode(self.key_of(manifest).await?.as_deref())?;
        self.location().put(&manifest::name_of(manifest.number), text.into(), PutMode::Create).await
    }

    /// A data file as it is stored, once it agrees with its manifest.
    pub(crate) async fn stored_file(&self, manifest: &Manifest, position: usize) -> SqlResult<Bytes> {
        let name = manifest.file_name(position);
        let stored = self.location().get(&name).await?;
        data_file::check(&name, &stored, &manifest.files[position]).map(|()| stored)
    }

    pub(crate) async fn read_file(&self, manifest: &Manifest, position: usize) -> SqlResult<Vec<Revision>> {
        let (key, name) = (self.key_of(manifest).await?, manifest.file_name(position));
        let stored = self.stored_file(manifest, position).await?;
        blocking(move || data_file::decode(&name, &stored, key.as_deref())).await?
    }

    /// Fails unless an incremental backup begins where the one before it has ended.
    pub(crate) fn check_follows(&self, before: Option<&Manifest>, next: &Manifest) -> SqlResult<()> {
        let joins = |before: &Manifest| before.chain == next.chain && before.until == next.since;
        if next.is_full() || before.is_some_and(joins) {
            return Ok(());
        }
        Err(self.gap(next.number - 1))
    }

    pub(crate) fn gap(&self, missing: u64) -> SqlError {
        let message = format!("the backups in \"{}\" have a gap: backup {missing} is missing", self.location().shown);
        SqlError::new(SqlState::UndefinedFile, message)
    }
}
