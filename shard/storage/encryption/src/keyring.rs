//! The data keys of a volume.
//!
//! ```text
//! wrapped = base64 of: nonce 12 bytes · data keys, oldest first · tag 16 bytes       AES-256-GCM under the master key
//! key id  = number of the data key u32 LE · salt 20 bytes
//! file    = magic 8 bytes · key id · content                                         AES-256-CTR
//! entry   = key id · counter u64 LE · content · tag 16 bytes                         AES-256-GCM
//! ```
//!
//! # Invariants
//! * A data key is durable before anything is encrypted with it, and is never dropped.

use std::{
    fmt, io,
    sync::atomic::{AtomicU64, Ordering},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use parking_lot::{RwLock, RwLockUpgradableReadGuard};
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Salt},
};

use crate::{KEY_BYTES, Key, KeyError, KeyFile, Keystream, random};

const MAGIC: [u8; 8] = *b"ShardEn1";
const KEY_ID_BYTES: usize = 24;
/// What an encrypted file has before its content.
pub const HEADER_BYTES: usize = MAGIC.len() + KEY_ID_BYTES;
/// Rotations in the life of a volume: one each hour for seven years.
const DATA_KEYS_MAX: usize = 1 << 16;

type KeyId = [u8; KEY_ID_BYTES];

/// The data keys of a volume. The newest one encrypts.
pub struct Keyring {
    keys: RwLock<Keys>,
    /// Entries sealed so far, which makes their nonces.
    sealed: AtomicU64,
}

struct Keys {
    master: Key,
    data: Vec<Key>,
    /// The key of this process's log entries.
    entries: (KeyId, LessSafeKey),
}

impl Keys {
    fn new(master: Key, data: Vec<Key>) -> Self {
        let id = new_id(&data);
        let key = derive(&data, &id).expect("the id names the newest key");
        Self { master, data, entries: (id, gcm(&key)) }
    }

    fn wrapped(&self) -> String {
        let nonce = random();
        STANDARD.encode(seal(&gcm(&self.master), nonce, &nonce, self.data.as_flattened())) + "\n"
    }
}

fn new_id(data: &[Key]) -> KeyId {
    let mut id: KeyId = random();
    id[..4].copy_from_slice(&(data.len() as u32 - 1).to_le_bytes());
    id
}

fn derive(data: &[Key], id: &KeyId) -> Option<Key> {
    let (number, salt) = id.split_first_chunk()?;
    let secret = Salt::new(HKDF_SHA256, salt).extract(data.get(u32::from_le_bytes(*number) as usize)?);
    let mut key = [0; KEY_BYTES];
    secret.expand(&[&MAGIC], HKDF_SHA256).ok()?.fill(&mut key).ok()?;
    Some(key)
}

fn gcm(key: &Key) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("the key has the cipher's length"))
}

/// `prefix`, then the encrypted content and its tag.
fn seal(key: &LessSafeKey, nonce: [u8; NONCE_LEN], prefix: &[u8], content: &[u8]) -> Vec<u8> {
    let mut sealed = [prefix, content, &[0; MAX_TAG_LEN]].concat();
    let (content, end) = sealed[prefix.len()..].split_at_mut(content.len());
    let tag = key.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), content);
    end.copy_from_slice(tag.expect("no entry is near GCM's limit of 64 GiB").as_ref());
    sealed
}

fn unseal(key: &LessSafeKey, nonce: [u8; NONCE_LEN], sealed: &[u8]) -> Option<Vec<u8>> {
    let mut content = sealed.to_vec();
    let length = key.open_in_place(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut content).ok()?.len();
    content.truncate(length);
    Some(content)
}

fn nonce_of(counter: [u8; 8]) -> [u8; NONCE_LEN] {
    std::array::from_fn(|at| counter.get(at).copied().unwrap_or(0))
}

impl Keyring {
    /// The wrapped keyring of a new volume.
    pub fn generate(masters: &KeyFile) -> String {
        Keys::new(masters.0[0], vec![random()]).wrapped()
    }

    /// Opens a wrapped keyring with whichever master key fits.
    pub fn open(wrapped: &str, masters: &KeyFile) -> Result<Self, KeyError> {
        let bytes = STANDARD.decode(wrapped.trim()).map_err(|_| KeyError::Wrong)?;
        let (nonce, sealed) = bytes.split_first_chunk().ok_or(KeyError::Wrong)?;
        let opened = masters.0.iter().find_map(|master| Some((*master, unseal(&gcm(master), *nonce, sealed)?)));
        let (master, data) = opened.ok_or(KeyError::Wrong)?;
        Ok(Self { keys: RwLock::new(Keys::new(master, data.as_chunks().0.to_vec())), sealed: AtomicU64::new(0) })
    }

    /// Changes to the first master key and to a new data key, unless that master key is in force. Answers whether it has changed.
    /// `store` replaces the wrapped keyring, atomically and durably.
    pub fn rotate(&self, masters: &KeyFile, store: impl FnOnce(&str) -> io::Result<()>) -> Result<bool, KeyError> {
        let keys = self.keys.upgradable_read();
        match masters.0.iter().position(|master| *master == keys.master) {
            Some(0) => return Ok(false),
            // A crash before `store` would leave a volume that this file does not open.
            None => return Err(KeyError::Wrong),
            Some(_) if keys.data.len() >= DATA_KEYS_MAX => return Err(KeyError::Exhausted(DATA_KEYS_MAX)),
            Some(_) => {}
        }
        let rotated = Keys::new(masters.0[0], [&keys.data[..], &[random()]].concat());
        store(&rotated.wrapped())?;
        *RwLockUpgradableReadGuard::upgrade(keys) = rotated;
        Ok(true)
    }

    /// The header of a new file.
    pub fn new_header(&self) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[..MAGIC.len()].copy_from_slice(&MAGIC);
        header[MAGIC.len()..].copy_from_slice(&new_id(&self.keys.read().data));
        header
    }

    /// The cipher of the file with this header; `None` if that is damaged.
    pub fn keystream(&self, header: &[u8]) -> Option<Keystream> {
        let id = header.strip_prefix(&MAGIC)?.try_into().ok()?;
        derive(&self.keys.read().data, id).as_ref().map(Keystream::new)
    }

    pub(crate) fn seal(&self, entry: &[u8]) -> Vec<u8> {
        let counter = self.sealed.fetch_add(1, Ordering::Relaxed).to_le_bytes();
        let (id, key) = &self.keys.read().entries;
        seal(key, nonce_of(counter), &[&id[..], &counter].concat(), entry)
    }

    pub(crate) fn unseal(&self, stored: &[u8]) -> Option<Vec<u8>> {
        let (id, rest) = stored.split_first_chunk()?;
        let (counter, sealed) = rest.split_first_chunk()?;
        let keys = self.keys.read();
        let key = if *id == keys.entries.0 { &keys.entries.1 } else { &gcm(&derive(&keys.data, id)?) };
        unseal(key, nonce_of(*counter), sealed)
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keyring").finish_non_exhaustive()
    }
}
