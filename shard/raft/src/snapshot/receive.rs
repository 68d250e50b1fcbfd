//! Fetching a snapshot that a leader offers.

use std::{
    fs::File,
    io::{self, Write},
    num::NonZeroU64,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::Snapshot;
use proto::raft::{FetchSnapshot, SnapshotAnswer, SnapshotFile, SnapshotOffer, message::Body};
use tokio::{
    task::AbortHandle,
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{
    checksum,
    install::MARK,
    partial::{self, Partial},
};
use crate::{
    Group, RaftHost,
    replica::Replica,
    state_machine::SnapshotSource,
    transport::{SNAPSHOT_CHUNK_BYTES, TransportError},
    types::{EntryId, RaftVote, SnapshotMeta, invalid},
    wire,
};

/// Snapshots that are fetched and installed at the same time.
pub(super) const RECEIVING_MAX: usize = 2;
/// Bytes a second that one snapshot is fetched at, until the host is given another rate.
pub(super) const BYTES_PER_SECOND: u64 = 64 << 20;
/// How long one part may take.
const FETCH_WAIT: Duration = Duration::from_secs(5);
/// Until a part is asked for again.
const FETCH_AGAIN: Duration = Duration::from_millis(200);
/// How often. Then the turn goes to other snapshots, until the sender repeats its offer.
const FETCH_TRIES: u32 = 25;
/// How long the entries that make a snapshot needless may take to be applied. Then the sender is told of a failure.
const APPLY_WAIT: Duration = Duration::from_secs(10);

/// Between looks whether they are.
const APPLY_CHECK: Duration = Duration::from_millis(5);

/// Files of one snapshot. Far more than any state has, and few enough to list in a message.
const FILES_MAX: usize = 100_000;

/// A snapshot that is being fetched.
pub(crate) struct Incoming {
    from: u64,
    snapshot: u64,
    /// The newest request to answer: the sender repeats its offer.
    id: Arc<AtomicU64>,
    task: AbortHandle,
    fetched_bytes: u64,
    bytes: u64,
}

impl Incoming {
    pub(crate) fn abort(&self) {
        self.task.abort();
    }
}

impl RaftHost {
    /// Limits the bytes a second at which each snapshot is fetched: clients of both nodes need their disks and network too.
    pub fn throttle_snapshots(&self, bytes_per_second: NonZeroU64) {
        self.host.offers.bytes_per_second.store(bytes_per_second.get(), Ordering::Relaxed);
    }
}

impl Group {
    /// The bytes fetched and the size of the snapshot that this replica is receiving; zeros without one.
    pub fn snapshot_progress(&self) -> (u64, u64) {
        self.replica().incoming.lock().as_ref().map_or((0, 0), |incoming| (incoming.fetched_bytes, incoming.bytes))
    }
}

/// Begins to fetch what is offered, unless that is under way.
pub(crate) fn accept(replica: &Arc<Replica>, from: u64, id: u64, offer: SnapshotOffer) -> io::Result<()> {
    let mut incoming = replica.incoming.lock();
    if let Some(known) = incoming.as_ref().filter(|known| known.snapshot == offer.snapshot && known.from == from) {
        known.id.store(id, Ordering::Release);
        return Ok(());
    }
    let (meta, vote) = check(&offer)?;
    if let Some(older) = incoming.take() {
        older.abort();
    }
    let (snapshot, id) = (offer.snapshot, Arc::new(AtomicU64::new(id)));
    let bytes = offer.files.iter().fold(0, |sum: u64, file| sum.saturating_add(file.bytes));
    let task = tokio::spawn(run(Arc::clone(replica), from, offer, meta, vote, Arc::clone(&id))).abort_handle();
    *incoming = Some(Incoming { from, snapshot, id, task, fetched_bytes: 0, bytes });
    Ok(())
}

/// What openraft would take for damage of this node is refused before.
fn check(offer: &SnapshotOffer) -> io::Result<(SnapshotMeta, RaftVote)> {
    let meta = wire::read_position(offer.position.as_ref().ok_or_else(|| invalid("a snapshot without a position"))?)?;
    let vote = wire::read_vote(offer.vote.as_ref())?;
    let within = meta.last_log_id.is_some_and(|id| id.leader_id <= vote.leader_id);
    let names = offer.files.iter().all(|file| is_plain(&file.name));
    if !vote.committed || !within || !names || offer.files.len() > FILES_MAX {
        return Err(invalid("a snapshot that no leader can have made"));
    }
    Ok((meta, vote))
}

fn is_plain(name: &str) -> bool {
    !name.is_empty() && name != MARK && !name.starts_with('.') && !name.contains(['/', '\\', '\0'])
}

async fn run(
    replica: Arc<Replica>,
    from: u64,
    offer: SnapshotOffer,
    meta: SnapshotMeta,
    vote: RaftVote,
    id: Arc<AtomicU64>,
) {
    let answer = match receive(&replica, from, &offer, meta, vote).await {
        Ok(vote) => SnapshotAnswer { vote: Some(wire::vote(&vote)), ..SnapshotAnswer::default() },
        Err(error) => {
            tracing::warn!(group = replica.id().0, %error, "could not take over a snapshot");
            SnapshotAnswer { vote: None, failure: error.to_string(), resumable: is_interruption(&error) }
        }
    };
    replica.channel.exchange.tell(from, id.load(Ordering::Acquire), Body::SnapshotAnswer(answer));
    let mut incoming = replica.incoming.lock();
    if incoming.as_ref().is_some_and(|known| known.snapshot == offer.snapshot) {
        *incoming = None;
    }
}

async fn receive(
    replica: &Arc<Replica>,
    from: u64,
    offer: &SnapshotOffer,
    meta: SnapshotMeta,
    vote: RaftVote,
) -> io::Result<RaftVote> {
    let host = replica.host();
    let _permit = host.offers.receiving.acquire().await.map_err(io::Error::other)?;
    let partial = Partial::claim(host, replica.id(), offer.snapshot)?;
    if replica.machine.applied_id() < meta.last_log_id
        && let Err(error) = fetch_all(replica, from, offer, &partial.path).await
    {
        if !is_interruption(&error) {
            partial.discard();
        }
        return Err(error);
    }
    // From here on the directory belongs to the installation.
    let directory = partial.hand_over();
    let snapshot = SnapshotSource::Files(Arc::from(directory.as_path()));
    let last = meta.last_log_id;
    let installed = replica.raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
    if installed.is_ok() {
        // It is still there if the snapshot was not needed any more.
        partial::remove(&directory);
    }
    let answered = installed.map_err(io::Error::other)?.vote;
    if answered == vote {
        await_applied(replica, last).await?;
    }
    Ok(answered)
}

/// The leader counts the answer to a snapshot as everything up to its position being durable here. openraft skips a snapshot
/// whose entries this replica knows to be committed, and answers at once although they may not be synced yet. An entry is applied
/// only once it is durable, so waiting for that closes the gap.
async fn await_applied(replica: &Replica, last: Option<EntryId>) -> io::Result<()> {
    let deadline = Instant::now() + APPLY_WAIT;
    while replica.machine.applied_id() < last {
        if Instant::now() >= deadline {
            return Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "the entries that a snapshot covers are not durable yet",
            ));
        }
        sleep(APPLY_CHECK).await;
    }
    Ok(())
}

/// Whether a fetch has only lost its sender.
fn is_interruption(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::HostUnreachable
}

/// Fetches what a directory lacks of a snapshot, makes it durable and checks it.
async fn fetch_all(replica: &Replica, from: u64, offer: &SnapshotOffer, directory: &Path) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let mut fetch = Fetch { replica, from, snapshot: offer.snapshot, not_before: Instant::now() };
    for file in &offer.files {
        fetch.file(directory, file).await?;
    }
    storage::blocking(|| File::open(directory)?.sync_all())?;
    replica.machine.check_snapshot(directory)?;
    replica.host().snapshots.fetch_add(1, Ordering::Relaxed);
    Ok(())
}

/// A file that is being fetched, with the length and checksum of what it has.
struct Output {
    file: encryption::File,
    bytes: u64,
    crc: u32,
}

struct Fetch<'a> {
    replica: &'a Replica,
    from: u64,
    snapshot: u64,
    /// When the next part may be asked for.
    not_before: Instant,
}

impl Fetch<'_> {
    /// Goes on behind what an earlier attempt has left. That was not synced, so after a crash it may be anything: then the checksum
    /// of the whole is wrong, and the file is fetched anew.
    async fn file(&mut self, directory: &Path, file: &SnapshotFile) -> io::Result<()> {
        let (host, path) = (self.replica.host(), directory.join(&file.name));
        if path.exists() {
            let (encryption, path) = (host.log.encryption().clone(), path.clone());
            let reopen = move || {
                let mut file = encryption.append(&path).ok()?;
                checksum(&mut file).ok().map(|(bytes, crc)| Output { file, bytes, crc })
            };
            if let Some(left) = host.surroundings.blocking.run(reopen).await.flatten()
                && self.complete(left, file).await?
            {
                return Ok(());
            }
        }
        let empty = Output { file: host.log.encryption().create(&path)?, bytes: 0, crc: 0 };
        if self.complete(empty, file).await? {
            Ok(())
        } else {
            Err(invalid("a file of a snapshot was damaged on its way"))
        }
    }

    /// Fetches the rest of a file. Answers whether it is whole and durable then.
    async fn complete(&mut self, output: Output, file: &SnapshotFile) -> io::Result<bool> {
        let (Output { file: mut out, mut bytes, mut crc }, replica) = (output, self.replica);
        let before = replica.incoming.lock().as_ref().map_or(0, |incoming| incoming.fetched_bytes);
        let note = |bytes: u64| replica.incoming.lock().iter_mut().for_each(|it| it.fetched_bytes = before + bytes);
        while bytes < file.bytes {
            note(bytes);
            let data = self.part(file, bytes).await?;
            bytes += data.len() as u64;
            crc = crc32c::crc32c_append(crc, &data);
            let written = move || out.write_all(&data).map(|()| out);
            let written = replica.host().surroundings.blocking.run(written).await;
            out = written.unwrap_or_else(|| Err(invalid("writing a snapshot panicked")))?;
        }
        let is_whole = (bytes, crc) == (file.bytes, file.crc32c);
        note(if is_whole { bytes } else { 0 });
        storage::blocking(|| out.sync_all()).map(|()| is_whole)
    }

    async fn part(&mut self, file: &SnapshotFile, offset: u64) -> io::Result<bytes::Bytes> {
        let (group, snapshot) = (self.replica.id().0, self.snapshot);
        let bytes = (file.bytes - offset).min(u64::from(SNAPSHOT_CHUNK_BYTES)) as u32;
        let request = FetchSnapshot { group, snapshot, file: file.name.clone(), offset, bytes };
        let mut tries = 0;
        loop {
            sleep_until(self.not_before).await;
            let transport = &self.replica.host().surroundings.transport;
            match timeout(FETCH_WAIT, transport.fetch(self.from, request.clone())).await {
                Ok(Ok(chunk)) if chunk.data.is_empty() || chunk.data.len() > bytes as usize => {
                    return Err(invalid("a part of a snapshot of the wrong size"));
                }
                Ok(Ok(chunk)) => {
                    let rate = self.replica.host().offers.bytes_per_second.load(Ordering::Relaxed);
                    let pause = Duration::from_nanos(chunk.data.len() as u64 * 1_000_000_000 / rate);
                    self.not_before = Instant::now() + pause;
                    return Ok(chunk.data);
                }
                Ok(Err(error @ (TransportError::Gone | TransportError::Failed(_)))) => {
                    return Err(io::Error::other(error));
                }
                Ok(Err(TransportError::Unreachable(_))) | Err(_) => {}
            }
            tries += 1;
            if tries == FETCH_TRIES {
                return Err(io::Error::new(
                    io::ErrorKind::HostUnreachable,
                    "the sender of a snapshot cannot be reached",
                ));
            }
            sleep(FETCH_AGAIN).await;
        }
    }
}
