//! The place that a URL names: a directory, or a prefix in S3, Google Cloud Storage or Azure Blob Storage.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use object_store::{ObjectStore, ObjectStoreExt, PutMode, local::LocalFileSystem, path::Path};
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::time::Instant;
use url::Url;

use crate::cloud::{self, Connector};

/// How long a request is repeated while the store has an outage, and while nobody has ever answered at its address.
const OUTAGE_MAX: Duration = Duration::from_secs(15 * 60);
const UNREACHED_MAX: Duration = Duration::from_secs(3);
/// The pause before it doubles from the first to the second.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// Parts of the names of a URL's options whose values are kept out of errors.
const SECRET_OPTIONS: [&str; 6] = ["key", "secret", "token", "password", "sas", "sig"];

/// A URL as it may be shown: without its options.
pub fn shown_url(url: &str) -> SqlResult<String> {
    parse(url).map(|url| shown(&url))
}

fn shown(url: &Url) -> String {
    match url.to_file_path() {
        Ok(path) if url.scheme() == "file" => path.display().to_string(),
        _ => url[..url::Position::AfterPath].to_owned(),
    }
}

fn invalid(why: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, format!("invalid backup URL: {why}"))
}

fn parse(text: &str) -> SqlResult<Url> {
    // Secret keys have plus signs, which a query would take for spaces.
    let url =
        if text.starts_with('/') { Url::from_file_path(text).ok() } else { text.replace('+', "%2B").parse().ok() };
    let url = url.filter(|url| matches!(url.scheme(), "file" | "s3" | "gs" | "az"));
    let url =
        url.ok_or_else(|| invalid("it must be an absolute path, or begin with file://, s3://, gs:// or az://"))?;
    if !url.username().is_empty() || url.password().is_some() || url.fragment().is_some() {
        return Err(invalid("credentials and other options go after a question mark, with # written as %23"));
    }
    Ok(url)
}

pub(crate) struct Location {
    store: Arc<dyn ObjectStore>,
    directory: Option<PathBuf>,
    pub(crate) shown: String,
    secrets: Vec<String>,
    connector: Connector,
}

impl Location {
    /// `create` makes a directory that is missing.
    pub(crate) fn open(url: &str, create: bool) -> SqlResult<Self> {
        let url = parse(url)?;
        let options: Vec<_> =
            url.query_pairs().map(|(name, value)| (name.to_lowercase(), value.into_owned())).collect();
        let is_secret = |name: &str| SECRET_OPTIONS.iter().any(|part| name.contains(part));
        let secrets = options.iter().filter(|(name, value)| is_secret(name) && !value.is_empty());
        let secrets: Vec<String> = secrets.map(|(_, value)| value.clone()).collect();
        let connector = Connector::default();
        if url.scheme() != "file" {
            let store = cloud::open(&url, options, &connector).map_err(|why| invalid(scrubbed(&why, &secrets)))?;
            return Ok(Self { store, directory: None, shown: shown(&url), secrets, connector });
        }
        let path = url.to_file_path().ok().filter(|_| options.is_empty());
        let path = path.ok_or_else(|| invalid("a directory has neither a host nor options"))?;
        let unusable = |state, why: &dyn std::fmt::Display| {
            SqlError::new(state, format!("could not open backup directory \"{}\": {why}", path.display()))
        };
        if create {
            make_directories(&path).map_err(|error| unusable(SqlState::IoError, &error))?;
        }
        fs::read_dir(&path).map_err(|error| unusable(SqlState::UndefinedFile, &error))?;
        let store = LocalFileSystem::new_with_prefix(&path).map_err(|error| unusable(SqlState::IoError, &error))?;
        let store = Arc::new(store.with_automatic_cleanup(true));
        Ok(Self { store, directory: Some(path), shown: shown(&url), secrets, connector })
    }

    fn failed(&self, verb: &str, name: &str, error: &object_store::Error) -> SqlError {
        let (state, why) = match error {
            object_store::Error::NotFound { .. } if verb == "read" => {
                (SqlState::UndefinedFile, "it is missing".to_owned())
            }
            object_store::Error::AlreadyExists { .. } => {
                (SqlState::SerializationFailure, "another backup has written it meanwhile".to_owned())
            }
            _ => (SqlState::IoError, scrubbed(&error.to_string(), &self.secrets)),
        };
        SqlError::new(state, format!("could not {verb} \"{name}\" in \"{}\": {why}", self.shown))
    }

    /// Repeats a request through an outage. Its job keeps all that it has done, and goes on from there.
    async fn patiently<T, F>(&self, request: impl Fn() -> F) -> object_store::Result<T>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let (began, mut first_failure, mut pause) = (Instant::now(), None, PAUSES.0);
        loop {
            let error = match request().await {
                Err(error) if cloud::is_outage(&error) => error,
                outcome => return outcome,
            };
            // The first attempt at a large file may itself take longer than an outage may.
            let outage = first_failure.get_or_insert_with(Instant::now).elapsed();
            if outage > OUTAGE_MAX || (!self.connector.was_reached() && began.elapsed() > UNREACHED_MAX) {
                return Err(error);
            }
            if (PAUSES.1 / 2..PAUSES.1).contains(&pause) {
                let error = scrubbed(&error.to_string(), &self.secrets);
                tracing::warn!(location = self.shown, error, "waiting for a store of backups");
            }
            tokio::time::sleep(pause.mul_f64(rand::random_range(0.5..1.0))).await;
            pause = PAUSES.1.min(2 * pause);
        }
    }

    pub(crate) async fn get(&self, name: &str) -> SqlResult<Bytes> {
        let read = || async { self.store.get(&Path::from(name)).await?.bytes().await };
        self.patiently(read).await.map_err(|error| self.failed("read", name, &error))
    }

    pub(crate) async fn check_exists(&self, name: &str) -> SqlResult<()> {
        let found = self.patiently(|| async { self.store.head(&Path::from(name)).await }).await;
        found.map(drop).map_err(|error| self.failed("read", name, &error))
    }

    /// Writes a file durably. With [`PutMode::Create`] it fails with 40001 if there is another one.
    pub(crate) async fn put(&self, name: &str, bytes: Bytes, mode: PutMode) -> SqlResult<()> {
        let written = match &self.directory {
            None => {
                let put = || async {
                    self.store.put_opts(&Path::from(name), bytes.clone().into(), mode.clone().into()).await
                };
                match self.patiently(put).await {
                    // An earlier attempt has written it, and its answer was lost.
                    Err(object_store::Error::AlreadyExists { .. })
                        if self.get(name).await.is_ok_and(|found| found == bytes) =>
                    {
                        Ok(())
                    }
                    written => written.map(drop),
                }
            }
            Some(directory) => {
                let path = directory.join(name);
                crate::blocking(move || write_new(&path, &bytes, |from, to| fs::hard_link(from, to))).await?.map_err(
                    |error| match error.kind() {
                        io::ErrorKind::AlreadyExists => {
                            object_store::Error::AlreadyExists { path: name.to_owned(), source: error.into() }
                        }
                        _ => object_store::Error::Generic { store: "directory", source: error.into() },
                    },
                )
            }
        };
        written.map_err(|error| self.failed("write", name, &error))
    }

    /// Names of the files and folders in a folder.
    pub(crate) async fn list(&self, folder: &str) -> SqlResult<Vec<String>> {
        let listed = self.patiently(|| async { self.store.list_with_delimiter(Some(&Path::from(folder))).await }).await;
        let listed = listed.map_err(|error| self.failed("list", folder, &error))?;
        let paths = listed.objects.iter().map(|file| &file.location).chain(&listed.common_prefixes);
        Ok(paths.filter_map(Path::filename).map(str::to_owned).collect())
    }

    pub(crate) async fn delete(&self, name: &str) -> SqlResult<()> {
        match self.patiently(|| async { self.store.delete(&Path::from(name)).await }).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("delete", name, &error)),
        }
    }

    pub(crate) async fn delete_folder(&self, folder: &str) -> SqlResult<()> {
        let delete = || {
            let files = self.store.list(Some(&Path::from(folder))).map_ok(|file| file.location).boxed();
            self.store.delete_stream(files).try_for_each(|_| async { Ok(()) })
        };
        self.patiently(delete).await.map_err(|error| self.failed("delete", folder, &error))
    }
}

fn scrubbed(text: &str, secrets: &[String]) -> String {
    let encoded = |secret: &String| url::form_urlencoded::byte_serialize(secret.as_bytes()).collect::<String>();
    secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret, "***").replace(&encoded(secret), "***"))
}

/// Makes a directory, and those above it, for this user alone and durably.
fn make_directories(path: &std::path::Path) -> io::Result<()> {
    let missing: Vec<_> = path.ancestors().take_while(|above| !above.exists()).collect();
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    missing.iter().filter_map(|made| made.parent()).try_for_each(|above| File::open(above)?.sync_all())
}

type Link = fn(&std::path::Path, &std::path::Path) -> io::Result<()>;

/// `LocalFileSystem` syncs nothing, and would let other users read the file.
fn write_new(path: &std::path::Path, bytes: &[u8], link: Link) -> io::Result<()> {
    let folder = path.parent().ok_or(io::ErrorKind::InvalidInput)?;
    make_directories(folder)?;
    let temporary = path.with_extension(format!("{:016x}", rand::random::<u64>()));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
    let placed = file.write_all(bytes).and_then(|()| file.sync_all()).and_then(|()| match link(&temporary, path) {
        // Mounts of blob storage have no hard links. Two writers at the same moment may then replace each other's file.
        Err(_) if !path.try_exists()? => fs::rename(&temporary, path).map(|()| false),
        Err(_) => Err(io::ErrorKind::AlreadyExists.into()),
        Ok(()) => Ok(true),
    });
    if !matches!(placed, Ok(false)) {
        placed.and(fs::remove_file(&temporary))?;
    }
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_written_once_with_or_without_hard_links() {
        let links: [Link; 2] = [|from, to| fs::hard_link(from, to), |_, _| Err(io::ErrorKind::Unsupported.into())];
        for link in links {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("1");
            write_new(&path, b"first", link).unwrap();
            assert_eq!(write_new(&path, b"second", link).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
            assert_eq!(
                (fs::read(&path).unwrap(), fs::read_dir(folder.path()).unwrap().count()),
                (b"first".to_vec(), 1)
            );
        }
    }

    #[test]
    fn no_secret_is_shown() {
        assert_eq!(shown_url("s3://b/p?secret_access_key=hush").unwrap(), "s3://b/p");
        assert_eq!(shown_url("/var/a b").unwrap(), "/var/a b");
        for url in [
            "s3://me:hush@b/p",
            "hush",
            "ftp://b?token=hush",
            "s3://b?secret_access_key=a&hush",
            "file:///a?token=hush",
        ] {
            let error = Location::open(url, false).err().expect(url);
            assert_eq!(error.state(), SqlState::InvalidParameterValue);
            assert!(!error.message().contains("hush"), "{error}");
        }
        assert_eq!(scrubbed("a+b and a%2Bb", &["a+b".to_owned()]), "*** and ***");
    }
}
