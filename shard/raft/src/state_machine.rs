//! What a group replicates, and how openraft drives it.

use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::{Stream, StreamExt};
use openraft::{EntryPayload, RaftSnapshotBuilder, Snapshot, storage::RaftStateMachine};
use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use tokio::sync::{oneshot, watch};

use crate::{
    flush::FlushGate,
    flushed::Flushed,
    host::Host,
    log::{GroupId, LogError},
    snapshot::Installation,
    types::{
        Command, Committed, Entry, EntryId, Members, SnapshotMeta, Types, decode_applied, encode_applied, encode_id,
        invalid, runs_of_one_membership,
    },
};

/// Entries applied in one batch. More would only delay the first of them.
const APPLY_ENTRIES_MAX: usize = 256;

/// Longer than applying a usual batch takes.
const APPLY_TIME: Duration = Duration::from_millis(1);

/// A failure that must stop the node: its state may no longer follow the log.
#[derive(Debug, thiserror::Error)]
#[error("could not apply the log: {reason}")]
pub struct Fatal {
    reason: String,
    sqlstate: &'static str,
}

impl Fatal {
    /// What is stored makes no sense.
    pub fn damaged(reason: impl ToString) -> Self {
        Self { reason: reason.to_string(), sqlstate: "XX001" }
    }

    /// Files of a snapshot could not be written or read.
    pub fn files(error: &io::Error) -> Self {
        let sqlstate = if error.kind() == io::ErrorKind::StorageFull { "53100" } else { "58030" };
        Self { reason: error.to_string(), sqlstate }
    }

    /// A panic: a bug, and the state is whatever it was in the middle of.
    fn panic(what: &str) -> Self {
        Self { reason: format!("the state machine panicked in {what}"), sqlstate: "XX000" }
    }

    /// The SQLSTATE, as its five characters.
    pub fn sqlstate(&self) -> &'static str {
        self.sqlstate
    }
}

impl From<storage::Error> for Fatal {
    fn from(error: storage::Error) -> Self {
        Self { reason: error.to_string(), sqlstate: error.sqlstate() }
    }
}

/// The state a group replicates.
///
/// `apply` is a pure function of the state and the commands: it reads no clock, no random numbers and no network, and a
/// command it cannot carry out has an outcome that says so. Only a failure of the volume is an error. It writes `position`
/// in the same batch as the commands' effects, so that after a crash the log is replayed from exactly there.
pub trait StateMachine: Send + Sync + 'static {
    /// The position last written, or `None` for a new state.
    fn position(&self) -> Result<Option<Bytes>, Fatal>;

    /// What [`retire_group`](crate::RaftHost::retire_group) last answered for this group here, or no bytes. It is not part of the
    /// replicated state, and outlives that.
    fn predecessor(&self) -> Result<Vec<u8>, Fatal>;

    /// Applies commands in order and answers each one's outcome.
    fn apply(&self, commands: &[Committed], position: Bytes) -> Result<Vec<Bytes>, Fatal>;

    /// Makes everything applied so far durable, so that the log before it may go.
    fn flush(&self) -> Result<(), Fatal>;

    /// Captures the whole state of this moment, for a replica that is too far behind for the log. Nothing is applied
    /// meanwhile, so it has to be quick; writing the files comes later. No file may be named `position`.
    fn snapshot(&self) -> Result<Capture, Fatal>;

    /// About how many bytes a snapshot would have, or 0 for a state that is always small.
    fn size(&self) -> u64 {
        0
    }

    /// Whether the files of a capture may replace the state. If not, the leader sends a later one.
    fn accepts(&self, _directory: &Path) -> Result<bool, Fatal> {
        Ok(true)
    }

    /// Replaces the state by the files that a capture wrote elsewhere, and sets the position. A crash may leave it half done:
    /// then it is called again, with the same files, before anything else.
    fn restore(&self, directory: &Path, position: Bytes) -> Result<(), Fatal>;
}

/// A captured state: writes it as files, without folders, into an empty directory. May take long.
pub type Capture = Box<dyn FnOnce(&Path, storage::TableFormat) -> Result<(), Fatal> + Send>;

/// A snapshot on its way.
#[derive(Clone)]
pub(crate) enum SnapshotSource {
    /// The state of a machine here: captured only when it is sent, since most never are.
    Machine(Driver),
    /// Files that came from elsewhere, complete and checked.
    Files(Arc<Path>),
}

/// Where a machine is.
#[derive(Clone, Default)]
struct Applied {
    last: Option<EntryId>,
    members: Members,
    /// Flushes that had started when it was written.
    flushes: u64,
}

impl Applied {
    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last, last_membership: self.members.clone() }
    }
}

/// The terms of the last applied entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AppliedTerms {
    /// Of the last one.
    pub(crate) newest: u64,
    /// Of the last one that is of another term. 0 if it was applied before this process began.
    pub(crate) before: u64,
    /// The index of the first one of the newest term, if `before` is known.
    pub(crate) first_index: u64,
}

impl AppliedTerms {
    fn reach(&mut self, term: u64, index: u64) {
        if self.newest != term {
            *self = Self { newest: term, before: self.newest, first_index: index };
        }
    }
}

/// openraft's view of a state machine.
#[derive(Clone)]
pub(crate) struct Driver {
    machine: Arc<dyn StateMachine>,
    /// Position of what was last applied. Held while the machine changes, so that a snapshot fits its position.
    applied: Arc<Mutex<Applied>>,
    /// Position up to which the state is durable, once known.
    durable: Arc<Mutex<Option<SnapshotMeta>>>,
    flushes: Arc<FlushGate>,
    host: Arc<Host>,
    group: GroupId,
    applied_terms: Arc<watch::Sender<AppliedTerms>>,
    pub(crate) flushed: Flushed,
    /// Held while a snapshot is installed.
    installing: Arc<tokio::sync::Mutex<()>>,
}

impl Driver {
    /// `anew` tells that this process did not run the machine before: what it reads back is then durable.
    pub(crate) fn new(
        machine: Arc<dyn StateMachine>,
        flushes: Arc<FlushGate>,
        host: Arc<Host>,
        group: GroupId,
        anew: bool,
    ) -> io::Result<Self> {
        let (last, members) = decode_applied(machine.position().map_err(io::Error::other)?)?;
        let applied = Applied { last, members, flushes: flushes.started() };
        let durable = (anew && last.is_some()).then(|| applied.meta());
        let (applied, durable) = (Arc::new(Mutex::new(applied)), Arc::new(Mutex::new(durable)));
        let newest = last.map_or(0, |id| id.leader_id.term);
        let applied_terms = Arc::new(watch::Sender::new(AppliedTerms { newest, before: 0, first_index: 0 }));
        let flushed = Flushed::new(&host.log, group);
        let installing = Arc::default();
        Ok(Self { machine, applied, durable, flushes, host, group, applied_terms, flushed, installing })
    }

    /// Terms of what was applied, to wait for changes.
    pub(crate) fn applied_terms(&self) -> watch::Receiver<AppliedTerms> {
        self.applied_terms.subscribe()
    }

    fn note_terms(&self, ids: impl Iterator<Item = EntryId>) {
        self.applied_terms.send_if_modified(|known| {
            let before = *known;
            ids.for_each(|id| known.reach(id.leader_id.term, id.index));
            *known != before
        });
    }

    /// The lock is held while the engine stalls a write: whoever waits that long hands the worker's other tasks over.
    fn lock_applied(&self) -> MutexGuard<'_, Applied> {
        self.applied.try_lock_for(APPLY_TIME).unwrap_or_else(|| storage::blocking(|| self.applied.lock()))
    }

    /// Id of the last applied entry.
    pub(crate) fn applied_id(&self) -> Option<EntryId> {
        self.lock_applied().last
    }

    /// Applies a run of entries and answers the outcome of each; blank and membership entries have empty ones.
    fn apply_run(&self, entries: &[Entry]) -> io::Result<Vec<Bytes>> {
        let Some(last) = entries.last() else { return Ok(Vec::new()) };
        let mut applied = self.lock_applied();
        self.flushed.check()?;
        assert!(applied.last < Some(last.log_id), "entries are applied in order");
        assert!(!self.flushed.lacks(last.log_id.index), "an entry is applied only once it is durable here");
        let follows = |before: EntryId| before.index + 1 == entries[0].log_id.index;
        assert!(applied.last.is_none_or(follows), "no entry is left out");
        let mut members = applied.members.clone();
        let mut commands = Vec::with_capacity(entries.len());
        for entry in entries {
            match &entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(Command(command)) => {
                    commands.push(Committed { index: entry.log_id.index, command: command.clone() });
                }
                EntryPayload::Membership(membership) => {
                    members = Members::new(Some(entry.log_id), membership.clone());
                }
            }
        }
        let position = encode_applied(Some(&last.log_id), &members);
        // openraft does not notice that the task that applies is gone: a panic would leave every proposer waiting.
        let bytes = commands.iter().map(|committed| committed.command.len()).sum();
        let apply = AssertUnwindSafe(|| storage::blocking_if_large(bytes, || self.machine.apply(&commands, position)));
        let outcomes = catch_unwind(apply).unwrap_or_else(|_| Err(Fatal::panic("apply")));
        let outcomes = outcomes.map_err(|fatal| self.stop_host(&fatal))?;
        assert_eq!(outcomes.len(), commands.len(), "every command has an outcome");
        let mut outcomes = outcomes.into_iter();
        *applied = Applied { last: Some(last.log_id), members, flushes: self.flushes.started() };
        self.note_terms(entries.iter().map(|entry| entry.log_id));
        let outcome = |entry: &Entry| match entry.payload {
            EntryPayload::Normal(_) => outcomes.next().expect("every command has an outcome"),
            EntryPayload::Blank | EntryPayload::Membership(_) => Bytes::new(),
        };
        Ok(entries.iter().map(outcome).collect())
    }

    /// Sees to it that the machine changes no more: whoever waits to apply something gives up, and a snapshot that is being
    /// installed has come to its end.
    pub(crate) async fn stop(&self) {
        self.flushed.stop();
        drop(self.installing.lock().await);
        drop(self.lock_applied());
    }

    /// Captures the state and where it is. It may be later than what was announced: the machine has gone on since.
    pub(crate) fn capture(&self) -> io::Result<(SnapshotMeta, Capture)> {
        let applied = self.lock_applied();
        let capture = self.machine.snapshot().map_err(io::Error::other)?;
        Ok((applied.meta(), capture))
    }

    pub(crate) fn size(&self) -> u64 {
        self.machine.size()
    }

    /// Fails unless the machine can take the snapshot in a directory.
    pub(crate) fn check_snapshot(&self, directory: &Path) -> io::Result<()> {
        let accepts = self.machine.accepts(directory).map_err(io::Error::other)?;
        if accepts { Ok(()) } else { Err(invalid("the snapshot does not fit this replica")) }
    }

    /// Installs a snapshot again whose installation a crash interrupted.
    pub(crate) async fn finish_restore(&self) -> io::Result<()> {
        let snapshots = &self.host.surroundings.snapshots;
        let Some(interrupted) = Installation::interrupted(snapshots, self.group)? else { return Ok(()) };
        let (last, members) = decode_applied(Some(interrupted.position.clone()))?;
        if self.applied_id() >= last {
            // It had ended but for the directory.
            return interrupted.end();
        }
        self.install(SnapshotMeta { last_log_id: last, last_membership: members }, interrupted).await
    }

    async fn install(&self, meta: SnapshotMeta, installation: Installation) -> io::Result<()> {
        let last = meta.last_log_id.ok_or_else(|| invalid("a snapshot without a position"))?;
        let _installing = self.installing.lock().await;
        // Nothing may be written for a group that was removed.
        self.flushed.check()?;
        // From here on the directory stands for what the log held.
        let (done, outcome) = oneshot::channel();
        let bytes = encode_id(&last).encode_to_vec().into();
        // The receiver is gone only when the group stops; nobody waits for the outcome then.
        self.host.log.purge(self.group, last.index, bytes, Box::new(move |result| drop(done.send(result))));
        outcome.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        let (driver, directory, position) =
            (self.clone(), installation.directory.clone(), installation.position.clone());
        let restored = self.host.surroundings.blocking.run(move || driver.restore(meta, &directory, position)).await;
        restored.unwrap_or_else(|| Err(self.stop_host(&Fatal::panic("restore"))))?;
        self.flush().await?;
        installation.end()
    }

    fn restore(&self, meta: SnapshotMeta, directory: &Path, position: Bytes) -> io::Result<()> {
        let mut applied = self.lock_applied();
        self.machine.restore(directory, position).map_err(|fatal| self.stop_host(&fatal))?;
        let SnapshotMeta { last_log_id: last, last_membership: members } = meta;
        self.note_terms(last.into_iter());
        *applied = Applied { last, members, flushes: self.flushes.started() };
        Ok(())
    }

    /// Makes everything up to the answered position durable.
    async fn flush(&self) -> io::Result<SnapshotMeta> {
        let Applied { last, members, flushes } = self.lock_applied().clone();
        flush(&self.host, &self.flushes, &self.machine, flushes).await?;
        let meta = SnapshotMeta { last_log_id: last, last_membership: members };
        *self.durable.lock() = Some(meta.clone());
        Ok(meta)
    }

    fn stop_host(&self, fatal: &Fatal) -> io::Error {
        stop_host(&self.host, fatal)
    }
}

/// Makes durable what a machine had written by the time `written` flushes had started.
pub(crate) async fn flush(
    host: &Host,
    flushes: &FlushGate,
    machine: &Arc<dyn StateMachine>,
    written: u64,
) -> io::Result<()> {
    let flush = || {
        let machine = Arc::clone(machine);
        let flushed = host.surroundings.blocking.run(move || machine.flush());
        let flushed = async { flushed.await.unwrap_or_else(|| Err(Fatal::panic("flush"))) };
        async { flushed.await.map_err(|fatal| stop_host(host, &fatal)) }
    };
    flushes.cover(written, flush).await
}

/// A machine that cannot follow the log stops every group at once, before anything else is acknowledged.
fn stop_host(host: &Host, fatal: &Fatal) -> io::Error {
    host.log.fail(LogError::Host { reason: fatal.to_string(), sqlstate: fatal.sqlstate });
    io::Error::other(fatal.to_string())
}

impl RaftStateMachine<Types> for Driver {
    type SnapshotData = SnapshotSource;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<EntryId>, Members), io::Error> {
        let applied = self.lock_applied();
        Ok((applied.last, applied.members.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<openraft::storage::EntryResponder<Types>, io::Error>> + Unpin + Send,
    {
        let mut runs = entries.ready_chunks(APPLY_ENTRIES_MAX);
        while let Some(run) = runs.next().await {
            let (entries, responders): (Vec<Entry>, Vec<_>) =
                run.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().unzip();
            let is_lone = matches!(responders[..], [Some(_)]);
            let mut responders = responders.into_iter();
            // Others may commit what is not durable here yet.
            if let Some(last) = entries.last() {
                self.flushed.reach(last.log_id.index).await?;
            }
            for run in runs_of_one_membership(&entries) {
                for (outcome, responder) in self.apply_run(run)?.into_iter().zip(responders.by_ref()) {
                    if let Some(responder) = responder {
                        responder.send(outcome);
                    }
                }
            }
            if is_lone {
                // The proposer runs next, on this thread. Telling openraft first would push it off to a worker that has to be woken.
                tokio::task::yield_now().await;
            }
        }
        // The entries of a group that was removed are gone.
        self.flushed.check()
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotSource) -> Result<(), io::Error> {
        let SnapshotSource::Files(directory) = snapshot else {
            return Err(invalid("a snapshot of this replica came back to it"));
        };
        let position = encode_applied(meta.last_log_id.as_ref(), &meta.last_membership);
        let begin = move || Installation::begin(&directory, position);
        let begun = self.host.surroundings.blocking.run(begin).await;
        let installation = begun.unwrap_or_else(|| Err(invalid("installing a snapshot panicked")))?;
        self.install(meta.clone(), installation).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf>, io::Error> {
        let meta = self.durable.lock().clone();
        Ok(meta.map(|meta| Snapshot { meta, snapshot: SnapshotSource::Machine(self.clone()) }))
    }
}

type SnapshotOf = openraft::alias::SnapshotOf<Types, SnapshotSource>;

impl RaftSnapshotBuilder<Types> for Driver {
    type SnapshotData = SnapshotSource;

    /// Marks how far the state is durable; the bytes are made only when a replica asks for them.
    async fn build_snapshot(&mut self) -> Result<SnapshotOf, io::Error> {
        let meta = self.flush().await?;
        Ok(Snapshot { meta, snapshot: SnapshotSource::Machine(self.clone()) })
    }
}
