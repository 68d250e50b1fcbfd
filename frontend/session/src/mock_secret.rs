//! The cluster's secret for the SCRAM salts that are told to users who do not exist.
//!
//! A salt that differed between nodes or restarts, or that anybody could compute, would tell which users exist. So the secret is
//! random, made once by the node that needs it first, and kept in a row of the system range that no SQL reads.

use std::time::Duration;

use bytes::Bytes;
use proto::kv::{LockMode, WaitPolicy};
use sql_error::SqlResult;
use tokio::sync::OnceCell;

/// How long a login waits for the row. Logins go on without a quorum or with a full disk, by a secret of the process meanwhile.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The secret, once it was read.
pub(crate) struct MockSecret {
    stored: OnceCell<Bytes>,
    interim: [u8; 32],
}

impl MockSecret {
    pub(crate) fn new() -> Self {
        Self { stored: OnceCell::new(), interim: rand::random() }
    }

    pub(crate) async fn get(&self, client: &kv::Client) -> &[u8] {
        match tokio::time::timeout(WAIT_MAX, self.stored.get_or_try_init(|| read_or_make(client))).await {
            Ok(Ok(secret)) => secret,
            failed => {
                tracing::warn!(?failed, "could not read the secret for the salts of unknown users");
                &self.interim
            }
        }
    }
}

async fn read_or_make(client: &kv::Client) -> SqlResult<Bytes> {
    let key = catalog_store::mock_secret_key();
    let mut txn = client.begin(kv::TxnOptions::default());
    let lock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: 0 };
    if let Some(secret) = txn.lock(std::slice::from_ref(&key), lock).await?.swap_remove(0).value {
        txn.rollback().await;
        return Ok(secret);
    }
    let secret = Bytes::copy_from_slice(&rand::random::<[u8; 32]>());
    txn.put(key, secret.clone());
    txn.commit().await?;
    Ok(secret)
}
