//! One shard as its leader serves it, and what the replica is while it does not lead.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64},
};

use bytes::Bytes;
use prost::Message;
use proto::{
    ClusterVersion, Epoch, ShardId, Timestamp,
    kv::{self, command, failure, response},
};
use raft::{Group, Written, log::GroupId};
use storage::Engine;
use tokio::sync::{Mutex, Notify};

use crate::{
    apply::{Machine, Shared},
    handover::Handover,
    locks::LockTable,
    min_commit::MinCommitTimestamps,
    node::{Environment, OpenError},
    piggyback::{Applied, PiggybackQueue, Waiters},
    read_leases::ReadLeases,
    serving,
    serving::At,
    traffic::Traffic,
    usage::Usage,
};

/// Largest proposal that nodes take below [`ClusterVersion::LARGE_VALUES`].
const OLDEST_PROPOSAL_BYTES_MAX: usize = 64 << 20;

/// Why a request was not carried out, as the client is told.
pub(crate) type Failure = failure::Kind;

/// A shard's replica on this node. It serves while it leads.
pub(crate) struct Replica {
    pub(crate) shared: Arc<Shared>,
    pub(crate) group: Group,
    pub(crate) environment: Arc<Environment>,
    pub(crate) min_commits: MinCommitTimestamps,
    pub(crate) piggybacks: PiggybackQueue,
    pub(crate) read_leases: ReadLeases,
    pub(crate) handover: Handover,
    /// The term it has taken over in; 0 while it has not.
    pub(crate) serving: AtomicU64,
    /// The last term it has taken over in.
    pub(crate) begun: AtomicU64,
    /// Told whenever it begins to serve.
    pub(crate) began: Notify,
    /// How often somebody has asked for a replica here since.
    pub(crate) wanted: AtomicU64,
    /// Its range was split off a shard that was led here: what is locked there stays locked. Until its first takeover.
    pub(crate) inherits: AtomicBool,
    pub(crate) usage: Usage,
    pub(crate) traffic: Traffic,
    /// Held while its members change, and while a step of a merge counts on them.
    pub(crate) changing_members: Arc<Mutex<()>>,
    /// Held while buckets of its histogram are scanned.
    pub(crate) scanning: Arc<Mutex<()>>,
    /// Its size when no key was found to split it at; 0 if that has not happened.
    pub(crate) indivisible_at: AtomicU64,
    /// The epoch in which a load has waited for a split in vain.
    pub(crate) unsplit_epoch: AtomicU64,
}

/// How a replica comes to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// A new shard of one replica.
    Create,
    /// With what the log and the state hold.
    Again,
    /// Split off another shard of this node; what machines had written by then.
    Split(Written),
    /// Without anything, for the leader to bring up.
    Join,
}

impl Replica {
    /// Starts a replica that this volume has a descriptor of.
    pub(crate) async fn start(
        range: kv::Range,
        environment: Arc<Environment>,
        locks: Arc<LockTable>,
        start: Start,
    ) -> Result<Arc<Self>, OpenError> {
        let (group, first_leader) = (GroupId(range.shard), range.first_leader);
        let shared = Arc::new(Shared::load(range, &environment, locks)?);
        environment.neighbours.enter(&shared);
        let machine = Arc::new(Machine::new(Arc::clone(&shared)));
        let raft = &environment.raft;
        let group = match start {
            Start::Create => raft.create_group(group, machine).await?,
            Start::Again => raft.start_group(group, machine).await?,
            Start::Split(written) => raft.spawn_group(group, machine, written).await?,
            Start::Join => raft.join_group(group, machine).await?,
        };
        if matches!(start, Start::Split(_)) && first_leader != 0 && !group.is_leader() {
            group.prefer_first_leader(first_leader);
        }
        let inherits = matches!(start, Start::Split(_)) && first_leader == raft.node();
        let replica = Arc::new(Self {
            shared,
            group,
            environment,
            min_commits: MinCommitTimestamps::default(),
            piggybacks: PiggybackQueue::default(),
            read_leases: ReadLeases::default(),
            handover: Handover::default(),
            serving: AtomicU64::new(0),
            begun: AtomicU64::new(0),
            began: Notify::new(),
            wanted: AtomicU64::new(0),
            inherits: AtomicBool::new(inherits),
            usage: Usage::default(),
            traffic: Traffic::default(),
            changing_members: Arc::default(),
            scanning: Arc::default(),
            indivisible_at: AtomicU64::new(0),
            unsplit_epoch: AtomicU64::new(0),
        });
        tokio::spawn(serving::follow(Arc::downgrade(&replica)));
        Ok(replica)
    }

    pub(crate) fn range(&self) -> kv::Range {
        self.shared.range.read().clone()
    }

    pub(crate) fn engine(&self) -> &dyn Engine {
        self.shared.engine.as_ref()
    }

    pub(crate) fn fresh(&self) -> Timestamp {
        self.environment.oracle.fresh()
    }

    /// Checks that this replica serves, that every key lies in the range and that the request was planned against accepted
    /// layouts.
    pub(crate) fn check<'k>(&self, header: &kv::Header, keys: impl Iterator<Item = &'k Bytes>) -> Result<At, Failure> {
        let term = self.serving_term()?;
        let range = self.shared.range.read();
        if header.epoch != range.epoch || range.frozen {
            return Err(stale(&range));
        }
        let span = range.span.as_ref().expect("a range has a span");
        for key in keys {
            if key < &span.start || (!span.end.is_empty() && key >= &span.end) {
                return Err(stale(&range));
            }
        }
        drop(range);
        self.check_guards(header.guards.iter().filter(|guard| !guard.only_locks))?;
        Ok(At { epoch: Epoch(header.epoch), term })
    }

    pub(crate) fn check_span(&self, header: &kv::Header, span: &kv::Span) -> Result<At, Failure> {
        let term = self.serving_term()?;
        let range = self.shared.range.read();
        let own = range.span.as_ref().expect("a range has a span");
        let inside = span.start >= own.start && (own.end.is_empty() || (!span.end.is_empty() && span.end <= own.end));
        if header.epoch != range.epoch || range.frozen || !inside {
            return Err(stale(&range));
        }
        drop(range);
        self.check_guards(header.guards.iter().filter(|guard| !guard.only_locks))?;
        Ok(At { epoch: Epoch(header.epoch), term })
    }

    /// Checks that all the time since `at` the same range was served in the same term.
    pub(crate) fn check_still(&self, at: At) -> Result<(), Failure> {
        if self.serving_term()? != at.term {
            return Err(self.not_leader());
        }
        let range = self.shared.range.read();
        if at.epoch.0 == range.epoch && !range.frozen { Ok(()) } else { Err(stale(&range)) }
    }

    /// As the replica serves now, for what it does by itself.
    pub(crate) fn here(&self) -> Result<At, Failure> {
        Ok(At { term: self.serving_term()?, epoch: Epoch(self.shared.range.read().epoch) })
    }

    /// 25006 for keys of a read-only shard. The catalog may share the shard, and stays writable.
    pub(crate) fn check_writable<'k>(&self, mut keys: impl Iterator<Item = &'k Bytes>) -> Result<(), Failure> {
        if !self.shared.range.read().read_only || keys.all(|key| proto::is_bookkeeping(key)) {
            return Ok(());
        }
        let message = format!("cannot write to shard {} because it is read-only", self.shared.shard.0);
        Err(Failure::Refused(kv::Refused { sqlstate: "25006".to_owned(), message }))
    }

    pub(crate) fn check_guards<'g>(&self, mut guards: impl Iterator<Item = &'g kv::Guard>) -> Result<(), Failure> {
        let stale = guards
            .find(|guard| self.shared.fences.read().get(&guard.table).is_some_and(|oldest| guard.version < *oldest));
        stale.map_or(Ok(()), |guard| Err(Failure::StaleSchema(*guard)))
    }

    /// Replicates a command and answers its outcome; leaves it open once this replica has lost touch with the others for
    /// some time.
    pub(crate) async fn propose(&self, at: At, body: command::Body) -> Result<response::Body, Failure> {
        tokio::select! {
            biased;
            outcome = self.propose_to_end(at, body, Vec::new()) => outcome,
            () = self.group.deposed(at.term) => Err(Failure::Ambiguous("the leader lost touch".to_owned())),
        }
    }

    /// Replicates a command and answers its outcome, however long it stays open. `resolutions` are applied before it, and so are
    /// the commands that wait for an entry.
    pub(crate) async fn propose_to_end(
        &self,
        at: At,
        body: command::Body,
        resolutions: Vec<kv::ResolveCommand>,
    ) -> Result<response::Body, Failure> {
        use command::Body::{Commit, Decide, Intent, Resolve};
        let carries = matches!(body, Commit(_) | Intent(_) | Decide(_) | Resolve(_));
        let mut entry = kv::Command { epoch: at.epoch.0, body: Some(body), resolutions, decisions: Vec::new() };
        let waiters = if carries { self.piggybacks.drain_into(at, &mut entry) } else { Waiters::default() };
        let outcome = self.replicate(at, entry).await?;
        waiters.tell(Applied::Carried);
        Ok(outcome)
    }

    async fn replicate(&self, at: At, command: kv::Command) -> Result<response::Body, Failure> {
        let bytes = command.encoded_len();
        if bytes > OLDEST_PROPOSAL_BYTES_MAX && self.environment.oracle.cluster_version() < ClusterVersion::LARGE_VALUES
        {
            let message = format!("a write of {bytes} bytes is too large until every node of the cluster is upgraded");
            return Err(Failure::Refused(kv::Refused { sqlstate: "54000".to_owned(), message }));
        }
        let command = storage::blocking_if_large(bytes, || command.encode_to_vec()).into();
        let _timer = telemetry::metrics::RAFT_PROPOSALS.time();
        let outcome = self.group.propose_in(at.term, command).await.map_err(|error| serving::refusal(self, &error))?;
        let response = kv::Response::decode(outcome).map_err(|error| Failure::Internal(error.to_string()))?;
        match response.body {
            Some(response::Body::Failure(kv::Failure { kind: Some(kind) })) => Err(kind),
            Some(body) => Ok(body),
            None => Err(Failure::Internal("an empty outcome".to_owned())),
        }
    }
}

/// The failure for a request that was made for another range, or finds this one frozen.
pub(crate) fn stale(range: &kv::Range) -> Failure {
    Failure::StaleEpoch(Box::new(range.clone()))
}

/// 55006: a shard cannot be changed now.
pub(crate) fn in_use(shard: ShardId, why: &str) -> Failure {
    Failure::Refused(kv::Refused { sqlstate: "55006".to_owned(), message: format!("shard {} {why}", shard.0) })
}

/// Whether a proposal that failed like this may still be carried out.
pub(crate) fn is_open(failure: &Failure) -> bool {
    matches!(failure, Failure::Unknown(_) | Failure::Internal(_) | Failure::Ambiguous(_))
}

/// The failure for an error of the volume during a read.
pub(crate) fn read_failure(error: &storage::Error) -> Failure {
    Failure::Refused(kv::Refused { sqlstate: error.sqlstate().to_owned(), message: error.to_string() })
}
