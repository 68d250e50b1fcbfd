//! Keeps a node going on a full disk: measures the free space, frees what it can while that is short, and lets the Raft log draw
//! on the reserve. `storage::DiskSpace` has the policy.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use engines::VolumeEngine;
use raft::{
    RaftHost,
    log::{Files, Medium},
};
use storage::DiskSpace;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

/// Time between measurements; the headroom is for what is written in it.
const MEASURE_INTERVAL: Duration = Duration::from_millis(250);

/// Time between attempts to free room while it is short.
const RELIEF_INTERVAL: Duration = Duration::from_secs(1);

/// Growth of the log from which a flush is worth it before the usual time.
const RELIEF_LOG_BYTES: u64 = 256 << 10;

/// How long after a shortage dropped tables are still freed at once. Freeing the first one ends the shortage, and those that were
/// dropped just after it would otherwise keep their room until some later compaction.
const AFTERMATH: Duration = Duration::from_secs(120);

/// When room was last short.
#[derive(Default)]
pub(crate) struct Shortage(Option<Instant>);

impl Shortage {
    /// Whether room is short now, or was a moment ago.
    pub(crate) fn is_recent(&mut self, is_short: bool) -> bool {
        if is_short {
            self.0 = Some(Instant::now());
        }
        self.0.is_some_and(|at| at.elapsed() < AFTERMATH)
    }
}

/// Measures and frees room until it is dropped.
pub(crate) async fn watch(space: Arc<DiskSpace>, engine: Arc<dyn VolumeEngine>, raft: Arc<RaftHost>) {
    tokio::join!(measure(&space, &engine), relieve(&space, &engine, &raft));
}

async fn measure(space: &Arc<DiskSpace>, engine: &Arc<dyn VolumeEngine>) {
    let mut was_full = false;
    loop {
        match (was_full, space.room() == 0) {
            (false, true) => tracing::warn!("the disk is full: writes are refused until there is room again"),
            (true, false) => tracing::info!("the disk has room again"),
            _ => {}
        }
        was_full = space.room() == 0;
        sleep(MEASURE_INTERVAL).await;
        let (space, engine) = (Arc::clone(space), Arc::clone(engine));
        // It fails only when the runtime ends.
        let _ended = spawn_blocking(move || {
            space.measure(engine.unflushed_bytes());
            engine.maintain(space.is_short());
        })
        .await;
    }
}

/// While room is short, truncates the log early and compacts away what was dropped.
async fn relieve(space: &DiskSpace, engine: &Arc<dyn VolumeEngine>, raft: &RaftHost) {
    let (mut truncated_at, mut shortage) = (None, Shortage::default());
    loop {
        sleep(RELIEF_INTERVAL).await;
        if !shortage.is_recent(space.is_short()) {
            continue;
        }
        let written = raft.log_statistics().bytes;
        if space.is_short() && truncated_at.is_none_or(|at| written - at >= RELIEF_LOG_BYTES) {
            truncated_at = Some(written);
            if let Err(error) = raft.compact().await {
                tracing::warn!(%error, "could not compact the Raft log");
            }
        }
        let engine = Arc::clone(engine);
        if let Ok(Err(error)) = spawn_blocking(move || engine.compact_deleted()).await {
            tracing::warn!(%error, "could not compact what was dropped");
        }
    }
}

/// Files of the log, or one of them, whose writes draw on the reserve when the disk is full. A sync that fails is never
/// repeated: it may have dropped what was written.
pub(crate) struct Reserved<T> {
    pub(crate) inner: T,
    pub(crate) space: Arc<DiskSpace>,
}

impl<F: Files> Files for Reserved<F> {
    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn Medium>> {
        let inner = self.space.retrying(0, || self.inner.open(name, create))?;
        Ok(Box::new(Reserved { inner, space: Arc::clone(&self.space) }))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.inner.sync_directory()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.inner.path(name)
    }
}

impl Medium for Reserved<Box<dyn Medium>> {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.space.retrying(bytes.len() as u64, || self.inner.write_at(bytes, offset))
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.inner.read_at(buffer, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.inner.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.inner.size()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.inner.set_len(len)
    }
}
