//! Keys from a passphrase: AES-256-GCM for data files, HMAC-SHA-256 for manifests.

use std::num::NonZeroU32;

use base64::{Engine, prelude::BASE64_STANDARD};
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac, pbkdf2,
};
use sql_error::{SqlError, SqlResult};

/// OWASP's figure for PBKDF2 with SHA-256. Part of the format.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(600_000).expect("not zero");

pub(crate) struct Key {
    pub(crate) salt: String,
    files: LessSafeKey,
    manifests: hmac::Key,
}

impl Key {
    pub(crate) fn new_salt() -> String {
        BASE64_STANDARD.encode(rand::random::<[u8; 16]>())
    }

    /// Takes a tenth of a second or more.
    pub(crate) fn derive(passphrase: &str, salt: String) -> SqlResult<Self> {
        let mut master = [0; 32];
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ITERATIONS, salt.as_bytes(), passphrase.as_bytes(), &mut master);
        let derived = |purpose: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &master), purpose);
        let files = UnboundKey::new(&AES_256_GCM, derived(b"files").as_ref()).map_err(|_| failed())?;
        let manifests = hmac::Key::new(hmac::HMAC_SHA256, derived(b"manifests").as_ref());
        Ok(Self { salt, files: LessSafeKey::new(files), manifests })
    }

    pub(crate) fn sign(&self, manifest: &str) -> String {
        BASE64_STANDARD.encode(hmac::sign(&self.manifests, manifest.as_bytes()))
    }

    pub(crate) fn has_signed(&self, manifest: &str, signature: &str) -> bool {
        BASE64_STANDARD
            .decode(signature)
            .is_ok_and(|tag| hmac::verify(&self.manifests, manifest.as_bytes(), &tag).is_ok())
    }

    /// The ciphertext, its tag, and a random nonce. The name is authenticated too, so no file can stand in for another.
    pub(crate) fn encrypt(&self, name: &str, mut bytes: Vec<u8>) -> SqlResult<Vec<u8>> {
        let nonce: [u8; NONCE_LEN] = rand::random();
        let sealed =
            self.files.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(name), &mut bytes);
        sealed.map_err(|_| failed())?;
        bytes.extend(nonce);
        Ok(bytes)
    }

    pub(crate) fn decrypt(&self, name: &str, stored: &[u8]) -> Option<Vec<u8>> {
        let (sealed, nonce) = stored.split_last_chunk::<NONCE_LEN>()?;
        let mut bytes = sealed.to_vec();
        let length =
            self.files.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(name), &mut bytes).ok()?.len();
        bytes.truncate(length);
        Some(bytes)
    }
}

fn failed() -> SqlError {
    SqlError::internal("encryption has failed")
}
