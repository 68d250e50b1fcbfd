//! Encrypts the credentials in a job's task: URLs, passphrases and connection strings.
//!
//! The key comes from a secret that every node has outside its storage engine. So rows, log entries and replicas in transit do not
//! give credentials away. The ciphertext is AES-256-GCM of a JSON array, bound to the job's id, behind a random nonce.

use std::sync::OnceLock;

use base64::{Engine, prelude::BASE64_STANDARD};
use proto::ClusterVersion;
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hkdf,
    rand::{SecureRandom, SystemRandom},
};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::jobs::{BackupTask, Destination, Job, RestoreTask, Task};

/// Lists the cluster's secret, and then those that it has had before.
pub type Secrets = dyn Fn() -> Vec<String> + Send + Sync;

/// Without secrets, as in a simulation, it leaves jobs as they are.
#[derive(Default)]
pub struct Credentials(OnceLock<Box<Secrets>>);

fn key_of(secret: &str) -> SqlResult<LessSafeKey> {
    let master = hkdf::Salt::new(hkdf::HKDF_SHA256, b"sharddb").extract(secret.as_bytes());
    let key = master.expand(&[b"job credentials"], &AES_256_GCM).map_err(|_| failed())?;
    Ok(LessSafeKey::new(UnboundKey::from(key)))
}

fn failed() -> SqlError {
    SqlError::internal("the credentials of a job cannot be encrypted")
}

fn texts_of(task: Option<&mut Task>) -> Vec<&mut String> {
    match task {
        Some(
            Task::Backup(BackupTask { destination, .. }) | Task::Restore(RestoreTask { source: Some(destination), .. }),
        ) => {
            let Destination { url, passphrase } = destination;
            [Some(url), passphrase.as_mut()].into_iter().flatten().collect()
        }
        Some(Task::Subscription(subscription)) => vec![&mut subscription.connection],
        Some(Task::Restore(_)) | None => Vec::new(),
    }
}

impl Credentials {
    /// Only the first call counts.
    pub fn use_secrets(&self, secrets: Box<Secrets>) {
        self.0.get_or_init(|| secrets);
    }

    fn secrets(&self) -> Vec<String> {
        self.0.get().map_or_else(Vec::new, |secrets| secrets())
    }

    /// A job whose task has its credentials, as it is to be stored.
    pub fn seal(&self, mut job: Job, version: ClusterVersion) -> SqlResult<Job> {
        job.sealed = None;
        let secret = self.secrets().into_iter().next().filter(|_| version >= ClusterVersion::SEALED_CREDENTIALS);
        let Some(secret) = secret else { return Ok(job) };
        let texts: Vec<String> = texts_of(job.task.as_mut()).into_iter().map(std::mem::take).collect();
        let (mut bytes, mut nonce) = (serde_json::to_vec(&texts).map_err(|_| failed())?, [0; NONCE_LEN]);
        SystemRandom::new().fill(&mut nonce).map_err(|_| failed())?;
        let (once, id) = (Nonce::assume_unique_for_key(nonce), Aad::from(job.id.to_be_bytes()));
        key_of(&secret)?.seal_in_place_append_tag(once, id, &mut bytes).map_err(|_| failed())?;
        job.sealed = Some(BASE64_STANDARD.encode([&nonce[..], &bytes].concat()));
        Ok(job)
    }

    /// A stored job with the credentials in its task. 55000 if this node has never had the secret.
    pub fn open(&self, mut job: Job) -> SqlResult<Job> {
        let Some(sealed) = job.sealed.take() else { return Ok(job) };
        let sealed = BASE64_STANDARD.decode(sealed).unwrap_or_default();
        let open = |secret: &String| -> Option<Vec<String>> {
            let (nonce, mut bytes) = sealed.split_first_chunk().map(|(nonce, bytes)| (*nonce, bytes.to_vec()))?;
            let (once, id) = (Nonce::assume_unique_for_key(nonce), Aad::from(job.id.to_be_bytes()));
            serde_json::from_slice(key_of(secret).ok()?.open_in_place(once, id, &mut bytes).ok()?).ok()
        };
        let Some(texts) = self.secrets().iter().find_map(open) else {
            let message = format!(
                "the credentials of job {} are encrypted with a join token that this node has never had",
                job.id
            );
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
                .with_hint("Start the job anew, or give a subscription its connection again."));
        };
        texts_of(job.task.as_mut()).into_iter().zip(texts).for_each(|(place, text)| *place = text);
        Ok(job)
    }
}
