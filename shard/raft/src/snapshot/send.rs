//! Offering a snapshot and answering those who fetch it.

use std::{
    collections::HashMap,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use proto::raft::{FetchSnapshot, SnapshotChunk, SnapshotFile, SnapshotOffer, message::Body};
use storage::TableFormat;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::Instant,
};

use super::describe;
use crate::{
    exchange::Lost,
    host::Host,
    link::Link,
    log::GroupId,
    state_machine::Driver,
    transport::{SNAPSHOT_CHUNK_BYTES, TransportError},
    types::{RaftVote, SnapshotMeta, invalid},
    wire,
};

/// Snapshots that are captured and sent at the same time. Each takes room on the volume and reads it from end to end.
const SENDING_MAX: usize = 2;
/// Time after which an offer is repeated: the first may have been lost.
const OFFER_AGAIN: Duration = Duration::from_secs(1);
/// How long a receiver may take to give a sign of life before anything is captured for it: it may be new here.
const SIGN_MAX: Duration = Duration::from_secs(1);
/// Between looks for one.
const SIGN_CHECK: Duration = Duration::from_millis(50);
/// A receiver that is there and has fetched nothing for so long does not want the snapshot.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// One that is silent keeps its turn for so long: a lapse of its support may only be an overload.
const PAUSE_AFTER: Duration = Duration::from_secs(3);
/// Snapshots that wait for an absent receiver. They take no turn, but room on the volume.
const PAUSED_MAX: usize = 4;

/// What this node offers.
pub(crate) struct Offers {
    offered: Mutex<HashMap<u64, Offer>>,
    sending: Semaphore,
    paused: Semaphore,
    pub(super) receiving: Semaphore,
    /// At which each snapshot is fetched; never 0.
    pub(super) bytes_per_second: AtomicU64,
}

struct Offer {
    group: GroupId,
    directory: Arc<Path>,
    files: Vec<SnapshotFile>,
    asked: Instant,
    /// Whether any of it was fetched.
    is_begun: bool,
}

impl Default for Offers {
    fn default() -> Self {
        let (sending, receiving) = (Semaphore::new(SENDING_MAX), Semaphore::new(super::receive::RECEIVING_MAX));
        let bytes_per_second = AtomicU64::new(super::receive::BYTES_PER_SECOND);
        Self { offered: Mutex::default(), sending, paused: Semaphore::new(PAUSED_MAX), receiving, bytes_per_second }
    }
}

impl Offers {
    /// Reads a part of what is offered.
    pub(crate) async fn serve(&self, host: &Host, request: FetchSnapshot) -> Result<SnapshotChunk, TransportError> {
        let path = {
            let mut offered = self.offered.lock();
            let offer = offered.get_mut(&request.snapshot).filter(|offer| offer.group.0 == request.group);
            let offer = offer.ok_or(TransportError::Gone)?;
            // Only what was listed is read, so no name leads anywhere else.
            let known = offer.files.iter().any(|file| file.name == request.file);
            (offer.asked, offer.is_begun) = (Instant::now(), true);
            known.then(|| offer.directory.join(&request.file)).ok_or(TransportError::Gone)?
        };
        let bytes = request.bytes.min(SNAPSHOT_CHUNK_BYTES) as usize;
        let encryption = host.log.encryption().clone();
        let read = host.surroundings.blocking.run(move || read(encryption.open(&path)?, request.offset, bytes)).await;
        match read {
            Some(Ok(data)) => Ok(SnapshotChunk { data: data.into() }),
            Some(Err(error)) => Err(TransportError::Failed(error.to_string())),
            None => Err(TransportError::Failed("reading it panicked".to_owned())),
        }
    }

    /// Gives a receiver its time anew.
    fn renew(&self, snapshot: u64) {
        self.offered.lock().get_mut(&snapshot).into_iter().for_each(|offer| offer.asked = Instant::now());
    }

    fn is_begun(&self, snapshot: u64) -> bool {
        self.offered.lock().get(&snapshot).is_some_and(|offer| offer.is_begun)
    }

    fn idle(&self, snapshot: u64) -> Duration {
        self.offered.lock().get(&snapshot).map_or(Duration::MAX, |offer| offer.asked.elapsed())
    }
}

fn read(mut file: encryption::File, offset: u64, bytes: usize) -> io::Result<Vec<u8>> {
    let mut data = Vec::with_capacity(bytes);
    file.read_from(offset).take(bytes as u64).read_to_end(&mut data)?;
    Ok(data)
}

/// An offer that ends with its sender.
struct Standing {
    host: Arc<Host>,
    snapshot: u64,
    directory: PathBuf,
}

impl Drop for Standing {
    fn drop(&mut self) {
        self.host.offers.offered.lock().remove(&self.snapshot);
        if let Err(error) = storage::blocking(|| std::fs::remove_dir_all(&self.directory))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, "could not remove a snapshot that was sent");
        }
    }
}

/// Captures the state, offers it and waits until it is installed. Answers the receiver's vote.
pub(crate) async fn send(link: &Link, vote: RaftVote, machine: &Driver) -> io::Result<RaftVote> {
    let (host, group) = (&link.channel.host, link.channel.group);
    // Nodes that are gone would take the turns of those that wait.
    await_sign(link).await?;
    let turn = host.offers.sending.acquire().await.map_err(io::Error::other)?;
    await_sign(link).await?;
    let snapshot = host.random();
    let directory = host.surroundings.snapshots.join(format!("out-{}-{snapshot:016x}", group.0));
    let standing = Standing { host: Arc::clone(host), snapshot, directory };
    link.channel.holds.hold(link.target, machine.applied_id().map_or(0, |id| id.index));
    let sent = capture_and_offer(link, vote, machine, &standing, turn).await;
    if sent.is_err() {
        link.channel.holds.release(link.target);
    }
    sent
}

async fn capture_and_offer<'l>(
    link: &'l Link,
    vote: RaftVote,
    machine: &Driver,
    standing: &Standing,
    mut turn: SemaphorePermit<'l>,
) -> io::Result<RaftVote> {
    let (host, group, snapshot) = (&link.channel.host, link.channel.group, standing.snapshot);
    let is_plain = host.support.peer(link.target).plain_tables.load(Ordering::Acquire);
    let format = if is_plain { TableFormat::Plain } else { TableFormat::Native };
    let (meta, files) = capture(machine, standing, format).await?;
    let bytes: u64 = files.iter().map(|file| file.bytes).sum();
    tracing::info!(group = group.0, node = link.target, bytes, "sending a snapshot");
    let (directory, asked) = (Arc::from(standing.directory.as_path()), Instant::now());
    let offer = Offer { group, directory, files: files.clone(), asked, is_begun: false };
    host.offers.offered.lock().insert(snapshot, offer);
    let position = Some(wire::position(&meta));
    let offer = SnapshotOffer { vote: Some(wire::vote(&vote)), position, snapshot, files };
    loop {
        if let Some(vote) = offer_while_heard(link, &offer).await? {
            return Ok(vote);
        }
        drop(turn);
        turn = pause(link, meta.last_log_id.map_or(0, |id| id.index)).await?;
        host.offers.renew(snapshot);
    }
}

/// Waits for a receiver that has fallen silent, and then for a turn. `index` is the snapshot's position.
async fn pause(link: &Link, index: u64) -> io::Result<SemaphorePermit<'_>> {
    let (host, group) = (&link.channel.host, link.channel.group);
    let _paused =
        host.offers.paused.try_acquire().map_err(|_| invalid("too many snapshots wait for their receivers"))?;
    while !host.support.is_supported_by(link.target) {
        let is_outdated = host.log.purged(group).is_some_and(|(purged, _)| purged > index);
        if is_outdated || !host.waits_for(link.target) || host.room.is_short() {
            return Err(io::Error::new(io::ErrorKind::NotConnected, "the receiver of a snapshot is gone"));
        }
        tokio::time::sleep(SIGN_CHECK).await;
    }
    host.offers.sending.acquire().await.map_err(io::Error::other)
}

/// Waits until the receiver supports this node, as everybody does who hears it.
async fn await_sign(link: &Link) -> io::Result<()> {
    let since = Instant::now();
    while !link.channel.host.support.is_supported_by(link.target) {
        if since.elapsed() >= SIGN_MAX {
            return Err(io::Error::new(io::ErrorKind::NotConnected, "the receiver of a snapshot is not heard"));
        }
        tokio::time::sleep(SIGN_CHECK).await;
    }
    Ok(())
}

async fn capture(
    machine: &Driver,
    standing: &Standing,
    format: TableFormat,
) -> io::Result<(SnapshotMeta, Vec<SnapshotFile>)> {
    let (meta, capture) = machine.capture()?;
    let (directory, encryption) = (standing.directory.clone(), standing.host.log.encryption().clone());
    let write = move || {
        std::fs::create_dir_all(&directory)?;
        capture(&directory, format).map_err(io::Error::other)?;
        describe(&directory, &encryption)
    };
    let files = standing.host.surroundings.blocking.run(write).await;
    Ok((meta, files.unwrap_or_else(|| Err(invalid("capturing a snapshot panicked")))?))
}

/// Repeats an offer until it is answered. `None` once the receiver's node is silent.
async fn offer_while_heard(link: &Link, offer: &SnapshotOffer) -> io::Result<Option<RaftVote>> {
    let host = &link.channel.host;
    loop {
        match link.ask(Body::SnapshotOffer(offer.clone()), OFFER_AGAIN).await {
            Ok(Body::SnapshotAnswer(answer)) if answer.failure.is_empty() => {
                return wire::read_vote(answer.vote.as_ref()).map(Some);
            }
            Ok(Body::SnapshotAnswer(answer)) if !answer.resumable => return Err(io::Error::other(answer.failure)),
            Ok(Body::SnapshotAnswer(_)) | Err(Lost::Late) => {}
            Ok(_) => return Err(invalid("an answer to another question")),
            // A node that restarts is heard before all its groups run.
            Err(Lost::Refused) if host.offers.is_begun(offer.snapshot) => tokio::time::sleep(OFFER_AGAIN).await,
            Err(lost @ Lost::Refused) => return Err(io::Error::other(lost)),
        }
        let idle = host.offers.idle(offer.snapshot);
        if idle >= PAUSE_AFTER && !host.support.is_supported_by(link.target) {
            return Ok(None);
        }
        if idle >= IDLE_MAX {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "the receiver of a snapshot fetches nothing"));
        }
    }
}
