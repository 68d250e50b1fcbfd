//! Locks of this process's transactions that have committed and are still being resolved.
//!
//! A commit over several shards is acknowledged before its locks are released. A request that waits does not notice that, but NOWAIT
//! and SKIP LOCKED would find rows locked by a transaction that their client knows to be over. So they wait for the release first.

use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::{sync::watch, time::timeout};

/// A release takes milliseconds, unless a shard has no leader. Past this the request goes ahead and may find the lock held.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// At most [`RESOLVING_MAX`](crate::commit::RESOLVING_MAX) entries are live.
#[derive(Default)]
pub(crate) struct Releasing(Mutex<Vec<Committed>>);

struct Committed {
    /// In order.
    keys: Vec<Bytes>,
    /// It has locked whole tables, and so may hold any key.
    has_tables: bool,
    /// Its sender is dropped once the locks are released.
    released: watch::Receiver<()>,
}

impl Releasing {
    pub(crate) fn add(&self, mut keys: Vec<Bytes>, has_tables: bool, released: watch::Receiver<()>) {
        keys.sort();
        let mut all = self.0.lock();
        all.retain(|committed| committed.released.has_changed().is_ok());
        all.push(Committed { keys, has_tables, released });
    }

    /// Waits for those that hold one of some keys, or for all.
    pub(crate) async fn wait(&self, keys: Option<&[Bytes]>) {
        let holds = |committed: &&Committed| {
            let has = |key| committed.has_tables || committed.keys.binary_search(key).is_ok();
            committed.released.has_changed().is_ok() && keys.is_none_or(|keys| keys.iter().any(has))
        };
        let mut awaited: Vec<_> = self.0.lock().iter().filter(holds).map(|found| found.released.clone()).collect();
        if !awaited.is_empty() {
            let _late = timeout(WAIT_MAX, join_all(awaited.iter_mut().map(watch::Receiver::changed))).await;
        }
    }
}
