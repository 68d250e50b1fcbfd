//! The checkpoints that a primary publishes and its standbys read (see the shard's `standby`).
//!
//! They lie in `standby/` and share the engine's tables by hard links. The file CLOSED there names the newest one.

use std::{fs, io, path::Path, sync::Arc, time::Duration};

use proto::{NodeId, Timestamp};
use serde::{Deserialize, Serialize};
use shard::{ClosedShard, Standby};
use storage::{Snapshot, blocking};
use tokio::time::{Instant, sleep};

use super::{Attachment, ENGINE, read_setup};
use crate::{Volume, directory::write_whole, volume::engine_options};

const DIRECTORY: &str = "standby";
const CLOSED_FILE: &str = "CLOSED";

/// Between two checkpoints. Each flushes the engine, which also bounds what a promotion replays.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(2);
const FOLLOW_INTERVAL: Duration = Duration::from_millis(250);
/// A large volume rests so many times as long as a round took.
const REST: u32 = 4;
/// Growth of the log after which it is truncated, since a promotion reads all of it.
const LOG_BYTES_MAX: u64 = 32 << 20;

type Outcome = Result<(), Box<dyn std::error::Error + Send + Sync>>;

#[derive(Default, Serialize, Deserialize)]
struct Published {
    volume: u64,
    /// The name of its directory.
    checkpoint: u64,
    closed: u64,
    shards: Vec<ClosedShard>,
}

/// Paces a round that is repeated, and logs only the first of a series of failures.
struct Rounds {
    interval: Duration,
    began: Instant,
    is_failing: bool,
}

impl Rounds {
    fn every(interval: Duration) -> Self {
        Self { interval, began: Instant::now(), is_failing: false }
    }

    async fn end(&mut self, outcome: Outcome) {
        if let (false, Err(error)) = (std::mem::replace(&mut self.is_failing, outcome.is_err()), outcome) {
            tracing::warn!(%error, "the standbys of a shared volume fall behind");
        }
        sleep(self.interval.max(self.began.elapsed() * REST)).await;
        self.began = Instant::now();
    }
}

/// The primary's side; runs until it is dropped.
pub(super) async fn publish(attachment: Arc<Attachment>, volume: Arc<Volume>) {
    let mut published = Published { volume: volume.id(), ..Published::default() };
    let (mut rounds, mut truncated_at) = (Rounds::every(PUBLISH_INTERVAL), 0);
    loop {
        let round = async {
            volume.disk().space.set_quota(blocking(|| attachment.volume.quota())?);
            let written = volume.log_statistics().bytes;
            if truncated_at == 0 || written - truncated_at >= LOG_BYTES_MAX {
                truncated_at = written;
                volume.raft().compact().await?;
            }
            publish_once(&volume, &mut published).await
        };
        rounds.end(round.await).await;
    }
}

async fn publish_once(volume: &Volume, published: &mut Published) -> Outcome {
    let (directory, closed) = (volume.disk().directory.join(DIRECTORY), volume.client().timestamp().await?);
    let checkpoint = |shards: &[ClosedShard]| -> Outcome {
        // An idle volume only raises the timestamp of its last checkpoint.
        if published.checkpoint == 0 || shards != published.shards {
            blocking(|| remove_unpublished(&directory))?;
            blocking(|| volume.disk().engine.checkpoint(&directory.join(closed.0.to_string())))?;
            published.checkpoint = closed.0;
        }
        Ok(())
    };
    published.shards = volume.node().close_for_standbys(closed, checkpoint).await?;
    published.closed = closed.0;
    let text = serde_json::to_string(published)?;
    Ok(blocking(|| write_whole(&directory, CLOSED_FILE, &text))?)
}

fn read_published(directory: &Path) -> io::Result<Option<Published>> {
    match fs::read(directory.join(CLOSED_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => Ok(Some(serde_json::from_slice(&read?)?)),
    }
}

/// Leaves the checkpoint that standbys may be opening. Of older ones they have the files open.
fn remove_unpublished(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let kept = read_published(directory).ok().flatten().unwrap_or_default().checkpoint.to_string();
    for entry in fs::read_dir(directory)? {
        match entry?.path() {
            path if path.ends_with(&kept) || path.ends_with(CLOSED_FILE) => {}
            path if path.is_dir() => fs::remove_dir_all(path)?,
            // A draft, which an old primary may have open.
            path => fs::remove_file(path)?,
        }
    }
    Ok(())
}

/// The standby's side; runs until it is dropped.
pub(super) async fn follow(attachment: Arc<Attachment>) {
    let (mut rounds, mut open) = (Rounds::every(FOLLOW_INTERVAL), None);
    loop {
        rounds.end(blocking(|| follow_once(&attachment, &mut open))).await;
    }
}

fn follow_once(attachment: &Attachment, open: &mut Option<(u64, Arc<dyn Snapshot>)>) -> Outcome {
    let Attachment { volume: shared, volumes, config, .. } = attachment;
    let (directory, first) = (shared.store().join(DIRECTORY), volumes.first());
    let Some(Published { volume, checkpoint, mut closed, shards }) = read_published(&directory)? else { return Ok(()) };
    if volumes.shared.lock().contains_key(&volume) {
        (*open, closed) = (None, 0);
    } else if open.as_ref().is_none_or(|(known, _)| *known != checkpoint) {
        let options = engine_options(config, &read_setup(shared, config)?.ok_or("the volume has no engine")?);
        *open = Some((checkpoint, ENGINE.open_read_only(&directory.join(checkpoint.to_string()), &options)?.into()));
    }
    let closed = Timestamp(closed);
    first.node().set_standby(NodeId(volume), open.clone().map(|(_, snapshot)| Standby { snapshot, closed, shards }));
    first.client().set_standby(NodeId(volume), NodeId(first.id()), closed);
    Ok(())
}
