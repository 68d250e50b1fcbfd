//! What a volume is made with and keeps for life: its engine, and whether it is encrypted.
//!
//! The file ENGINE records both; a volume from before that file has RocksDB and no encryption. The file KEYS is the wrapped keyring.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use encryption::{Encryption, KeyError, KeyFile, Keyring};
use engines::EngineKind;
use serde::Deserialize;

use crate::{
    directory::{write_secret, write_whole},
    identity::NodeIdentity,
    key::read_key_file,
};

const ENGINE_FILE: &str = "ENGINE";
const KEYS_FILE: &str = "KEYS";

pub(crate) const FJALL_IS_PLAIN: &str = "the engine fjall does not support encryption (key-file)";

/// Why a volume does not fit the settings.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("could not use \"{}\": {source}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// With the key file, or with the volume that its keys do not fit.
    #[error("\"{}\": {source}", path.display())]
    Key {
        path: PathBuf,
        #[source]
        source: KeyError,
    },
    #[error("cannot open the volume \"{}\": {reason}", path.display())]
    Mismatch { path: PathBuf, reason: String },
}

#[derive(Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
struct Recorded {
    engine: EngineKind,
    encrypted: bool,
}

impl Recorded {
    /// `None` for a new volume.
    fn read(directory: &Path) -> Result<Option<Self>, SetupError> {
        let path = directory.join(ENGINE_FILE);
        match fs::read_to_string(&path).and_then(|text| toml::from_str(&text).map_err(io::Error::other)) {
            Ok(recorded) => Ok(Some(recorded)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let encrypted = directory.join(KEYS_FILE).exists();
                Ok(NodeIdentity::exists(directory).then_some(Self { engine: EngineKind::Rocksdb, encrypted }))
            }
            Err(source) => Err(SetupError::Io { path, source }),
        }
    }

    fn check(self, directory: &Path, wanted: Option<EngineKind>, has_key: bool) -> Result<(), SetupError> {
        let Self { engine, encrypted } = self;
        let reason = match wanted {
            Some(wanted) if wanted != engine => format!("it has the engine {engine}, not {wanted}"),
            _ if !engine.is_built() => format!("this build lacks the engine {engine}"),
            _ if engine == EngineKind::Fjall && has_key => FJALL_IS_PLAIN.to_owned(),
            _ if encrypted && !has_key => "it is encrypted, so it needs --key-file".to_owned(),
            _ if has_key && !encrypted => "it is not encrypted, and --key-file encrypts only new volumes".to_owned(),
            _ => return Ok(()),
        };
        Err(SetupError::Mismatch { path: directory.to_owned(), reason })
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Setup {
    pub(crate) engine: EngineKind,
    pub(crate) encryption: Encryption,
}

impl Setup {
    /// Reads a volume's setup and checks it against the settings; `None` for a new volume. Writes nothing.
    pub(crate) fn read(
        directory: &Path,
        wanted: Option<EngineKind>,
        masters: Option<&KeyFile>,
    ) -> Result<Option<Self>, SetupError> {
        let Some(recorded) = Recorded::read(directory)? else { return Ok(None) };
        recorded.check(directory, wanted, masters.is_some())?;
        Ok(Some(Self { engine: recorded.engine, encryption: open_keyring(directory, masters)? }))
    }

    /// The same for a volume that this process has locked. A new one is set up, and a pending rotation is done.
    pub(crate) fn settle(
        directory: &Path,
        wanted: Option<EngineKind>,
        masters: Option<&KeyFile>,
    ) -> Result<Self, SetupError> {
        if let Some(setup) = Self::read(directory, wanted, masters)? {
            masters.iter().try_for_each(|masters| rotate(directory, &setup.encryption, masters))?;
            return Ok(setup);
        }
        let (engine, encrypted) = (wanted.unwrap_or_default(), masters.is_some());
        Recorded { engine, encrypted }.check(directory, wanted, encrypted)?;
        masters
            .iter()
            .try_for_each(|masters| write_secret(directory, KEYS_FILE, &Keyring::generate(masters)))
            .and_then(|()| {
                write_whole(directory, ENGINE_FILE, &format!("engine = \"{engine}\"\nencrypted = {encrypted}\n"))
            })
            .map_err(|source| SetupError::Io { path: directory.to_owned(), source })?;
        Ok(Self { engine, encryption: open_keyring(directory, masters)? })
    }
}

/// The master keys, if a key file is set.
pub(crate) fn master_keys(key_file: Option<&Path>) -> Result<Option<KeyFile>, SetupError> {
    let read = |path: &Path| {
        read_key_file(path)
            .and_then(|text| KeyFile::parse(&text))
            .map_err(|source| SetupError::Key { path: path.to_owned(), source })
    };
    key_file.map(read).transpose()
}

fn open_keyring(directory: &Path, masters: Option<&KeyFile>) -> Result<Encryption, SetupError> {
    let Some(masters) = masters else { return Ok(Encryption::default()) };
    let path = directory.join(KEYS_FILE);
    let wrapped = fs::read_to_string(&path).map_err(|source| SetupError::Io { path, source })?;
    Ok(Keyring::open(&wrapped, masters)
        .map_err(|source| SetupError::Key { path: directory.to_owned(), source })?
        .into())
}

/// Changes a volume to the first master key, unless that is in force.
pub(crate) fn rotate(directory: &Path, encryption: &Encryption, masters: &KeyFile) -> Result<(), SetupError> {
    let store = |wrapped: &str| write_secret(directory, KEYS_FILE, wrapped);
    let rotated = encryption.keyring().map_or(Ok(false), |keyring| keyring.rotate(masters, store));
    if rotated.map_err(|source| SetupError::Key { path: directory.to_owned(), source })? {
        tracing::info!(path = %directory.display(), "the volume has changed to a new key");
    }
    Ok(())
}
