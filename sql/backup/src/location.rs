//! The place that a URL names: a directory, or a prefix in S3, Google Cloud Storage or Azure Blob Storage.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::PathBuf,
    str::FromStr,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use object_store::{
    ObjectStore, ObjectStoreExt, PutMode, RetryConfig, aws::AmazonS3Builder, azure::MicrosoftAzureBuilder,
    gcp::GoogleCloudStorageBuilder, local::LocalFileSystem, path::Path, prefix::PrefixStore,
};
use sql_error::{SqlError, SqlResult, SqlState};
use url::Url;

/// A request that fails is sent again so often, for at most so long. A job tries again by itself after that.
const RETRIES_MAX: usize = 5;
const RETRY_TIME: Duration = Duration::from_secs(60);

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
        if url.scheme() != "file" {
            let store = cloud(&url, options).map_err(|why| invalid(scrubbed(&why, &secrets)))?;
            return Ok(Self { store, directory: None, shown: shown(&url), secrets });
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
        Ok(Self { store, directory: Some(path), shown: shown(&url), secrets })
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

    pub(crate) async fn get(&self, name: &str) -> SqlResult<Bytes> {
        let read = async { self.store.get(&Path::from(name)).await?.bytes().await };
        read.await.map_err(|error| self.failed("read", name, &error))
    }

    /// Writes a file durably. With [`PutMode::Create`] it fails with 40001 if there is one.
    pub(crate) async fn put(&self, name: &str, bytes: Bytes, mode: PutMode) -> SqlResult<()> {
        let written = match &self.directory {
            None => self.store.put_opts(&Path::from(name), bytes.into(), mode.into()).await.map(drop),
            Some(directory) => {
                let path = directory.join(name);
                crate::blocking(move || write_new(&path, &bytes)).await?.map_err(|error| match error.kind() {
                    io::ErrorKind::AlreadyExists => {
                        object_store::Error::AlreadyExists { path: name.to_owned(), source: error.into() }
                    }
                    _ => object_store::Error::Generic { store: "directory", source: error.into() },
                })
            }
        };
        written.map_err(|error| self.failed("write", name, &error))
    }

    /// Names of the files and folders in a folder.
    pub(crate) async fn list(&self, folder: &str) -> SqlResult<Vec<String>> {
        let listed = self.store.list_with_delimiter(Some(&Path::from(folder))).await;
        let listed = listed.map_err(|error| self.failed("list", folder, &error))?;
        let paths = listed.objects.iter().map(|file| &file.location).chain(&listed.common_prefixes);
        Ok(paths.filter_map(Path::filename).map(str::to_owned).collect())
    }

    pub(crate) async fn delete(&self, name: &str) -> SqlResult<()> {
        match self.store.delete(&Path::from(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("delete", name, &error)),
        }
    }

    pub(crate) async fn delete_folder(&self, folder: &str) -> SqlResult<()> {
        let files = self.store.list(Some(&Path::from(folder))).map_ok(|file| file.location).boxed();
        let deleted = self.store.delete_stream(files).try_for_each(|_| async { Ok(()) }).await;
        deleted.map_err(|error| self.failed("delete", folder, &error))
    }
}

fn scrubbed(text: &str, secrets: &[String]) -> String {
    let encoded = |secret: &String| url::form_urlencoded::byte_serialize(secret.as_bytes()).collect::<String>();
    secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret, "***").replace(&encoded(secret), "***"))
}

/// What the URL does not say comes from the server's environment.
fn cloud(url: &Url, mut options: Vec<(String, String)>) -> Result<Arc<dyn ObjectStore>, String> {
    fn configured<B, K: FromStr>(
        builder: B,
        options: Vec<(String, String)>,
        with: fn(B, K, String) -> B,
    ) -> Result<B, String> {
        options.into_iter().try_fold(builder, |builder, (name, value)| {
            // A name without a value may be the rest of a secret with an ampersand in it.
            let unknown =
                |_| if value.is_empty() { "an option has no value".into() } else { format!("unknown option {name}") };
            Ok(with(builder, name.parse().map_err(unknown)?, value))
        })
    }
    if options.iter().any(|(name, value)| name.contains("endpoint") && value.starts_with("http://")) {
        options.insert(0, ("allow_http".to_owned(), "true".to_owned()));
    }
    let bucket = url.host_str().ok_or("it names no bucket")?;
    let prefix = Path::from_url_path(url.path()).map_err(|error| error.to_string())?;
    let retry = RetryConfig { max_retries: RETRIES_MAX, retry_timeout: RETRY_TIME, ..RetryConfig::default() };
    fn within(store: impl ObjectStore, prefix: Path) -> Arc<dyn ObjectStore> {
        Arc::new(PrefixStore::new(store, prefix))
    }
    let built = match url.scheme() {
        "s3" => {
            let builder = AmazonS3Builder::from_env().with_bucket_name(bucket).with_retry(retry);
            configured(builder, options, AmazonS3Builder::with_config)?.build().map(|store| within(store, prefix))
        }
        "gs" => {
            let builder = GoogleCloudStorageBuilder::from_env().with_bucket_name(bucket).with_retry(retry);
            let builder = configured(builder, options, GoogleCloudStorageBuilder::with_config)?;
            builder.build().map(|store| within(store, prefix))
        }
        _ => {
            let builder = MicrosoftAzureBuilder::from_env().with_container_name(bucket).with_retry(retry);
            configured(builder, options, MicrosoftAzureBuilder::with_config)?.build().map(|store| within(store, prefix))
        }
    };
    built.map_err(|error| error.to_string())
}

/// Makes a directory, and those above it, for this user alone and durably.
fn make_directories(path: &std::path::Path) -> io::Result<()> {
    let missing: Vec<_> = path.ancestors().take_while(|above| !above.exists()).collect();
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    missing.iter().filter_map(|made| made.parent()).try_for_each(|above| File::open(above)?.sync_all())
}

/// `LocalFileSystem` syncs nothing, and would let other users read the file.
fn write_new(path: &std::path::Path, bytes: &[u8]) -> io::Result<()> {
    let folder = path.parent().ok_or(io::ErrorKind::InvalidInput)?;
    make_directories(folder)?;
    let temporary = path.with_extension(format!("{:016x}", rand::random::<u64>()));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
    let linked = file.write_all(bytes).and_then(|()| file.sync_all()).and_then(|()| fs::hard_link(&temporary, path));
    linked.and(fs::remove_file(&temporary))?;
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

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
