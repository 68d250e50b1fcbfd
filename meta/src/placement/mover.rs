//! Carrying steps out, and what is known of those under way.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use kv::{BoxFuture, SplitBy};
use proto::meta::Job;

use super::{Action, Step};
use crate::Survey;

/// Ended steps that are remembered, for whoever looks.
const ENDED_KEPT: usize = 200;

/// Carries steps out at the groups concerned. Group 0 is the meta group.
pub trait Mover: Send + Sync + 'static {
    /// Makes voters of the nodes in `add`, which have no voter yet, and nothing of those in `remove`, which are voters or
    /// learners: replicas are created and brought up as learners, then the voters change all at once, and
    /// replicas that are out are deleted. Returns once the range map has the new replicas. After an error the group is as it
    /// was, but for learners. Fails unless the voters are still `planned_on`: the range map may lag behind the group.
    fn change_replicas(
        &self,
        shard: u64,
        planned_on: BTreeSet<u64>,
        add: Vec<u64>,
        remove: Vec<u64>,
        progress: Arc<Progress>,
    ) -> BoxFuture<'_, Result<(), String>>;

    /// Gives a node a learner of a shard, which stays one.
    fn add_read_replica(&self, shard: u64, node: u64, progress: Arc<Progress>) -> BoxFuture<'_, Result<(), String>>;

    /// Reads every replica of a group to its end.
    fn survey(&self, shard: u64) -> BoxFuture<'_, Result<Survey, String>>;

    /// Hands the lead from a node to a voter.
    fn transfer_leader(&self, shard: u64, from: u64, to: u64) -> BoxFuture<'_, Result<(), String>>;

    /// Splits a shard; answers the new ones once the range map has them.
    fn split(&self, shard: u64, by: SplitBy) -> BoxFuture<'_, Result<Vec<u64>, String>>;

    /// Brings two adjacent shards onto these nodes, and merges them.
    fn merge(
        &self,
        left: u64,
        right: u64,
        voters: BTreeSet<u64>,
        progress: Arc<Progress>,
    ) -> BoxFuture<'_, Result<(), String>>;
}

/// How far a step is.
#[derive(Debug, Default)]
pub struct Progress {
    bytes: AtomicU64,
    total_bytes: AtomicU64,
}

impl Progress {
    /// Notes how much was copied, and of how much.
    pub fn note(&self, bytes: u64, total_bytes: u64) {
        self.bytes.store(bytes, Ordering::Relaxed);
        self.total_bytes.store(total_bytes, Ordering::Relaxed);
    }
}

/// How a step has ended.
#[derive(Debug)]
pub(super) enum Outcome {
    /// With the shards that it has made.
    Done(Vec<u64>),
    Failed(String),
    Cancelled,
}

#[derive(Debug)]
struct Entry {
    step: Step,
    /// Of the order that started it; 0 if none did.
    token: u64,
    progress: Arc<Progress>,
    since_ms: u64,
    outcome: Option<Outcome>,
}

/// What a shard is spared for a while; see the fields of [`super::Group`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cooldown {
    Shard,
    Replicas,
    Leader,
    Affinity,
}

/// Steps under way and ended ones, by number.
#[derive(Debug, Default)]
pub(crate) struct Jobs {
    last_id: u64,
    running: BTreeMap<u64, Entry>,
    ended: BTreeMap<u64, Entry>,
    /// Until when each cooldown of a shard lasts.
    cooldowns: BTreeMap<(u64, Cooldown), u64>,
}

impl Jobs {
    /// Notes that a step begins.
    pub(super) fn begin(&mut self, step: Step, token: u64, now_ms: u64) -> (u64, Arc<Progress>) {
        self.last_id += 1;
        let progress = Arc::<Progress>::default();
        let entry = Entry { step, token, progress: Arc::clone(&progress), since_ms: now_ms, outcome: None };
        self.running.insert(self.last_id, entry);
        (self.last_id, progress)
    }

    /// Notes how a step ended, and describes it.
    pub(super) fn end(&mut self, id: u64, outcome: Outcome) -> Option<Job> {
        let entry = Entry { outcome: Some(outcome), ..self.running.remove(&id)? };
        if self.ended.len() == ENDED_KEPT {
            self.ended.pop_first();
        }
        Some(describe(id, self.ended.entry(id).or_insert(entry)))
    }

    /// Notes that nothing is under way any more.
    pub(super) fn give_up(&mut self, reason: &str) {
        while let Some(id) = self.running.keys().next().copied() {
            self.end(id, Outcome::Failed(reason.to_owned()));
        }
    }

    /// The job that an order has started.
    pub(super) fn of_order(&self, token: u64) -> Option<u64> {
        self.running.iter().chain(&self.ended).find(|(_, entry)| entry.token == token && token != 0).map(|(id, _)| *id)
    }

    /// The actions under way.
    pub(crate) fn actions(&self) -> Vec<Action> {
        self.running.values().map(|entry| entry.step.0.clone()).collect()
    }

    /// The shards of which a replica is on its way from one node to another, or that are being merged.
    pub(super) fn migrating(&self) -> BTreeSet<u64> {
        let moves = |action: &Action| match action {
            Action::Change { add, remove, .. } => !add.is_empty() && !remove.is_empty(),
            Action::Merge { .. } => true,
            Action::MoveLeader { .. } | Action::Split { .. } | Action::AddReadReplica { .. } => false,
        };
        self.actions().into_iter().filter(moves).flat_map(|action| action.shards()).collect()
    }

    pub(super) fn start_cooldown(&mut self, shard: u64, kind: Cooldown, until_ms: u64) {
        let known = self.cooldowns.entry((shard, kind)).or_default();
        *known = until_ms.max(*known);
    }

    pub(super) fn in_cooldown(&self, shard: u64, kind: Cooldown, now_ms: u64) -> bool {
        self.cooldowns.get(&(shard, kind)).is_some_and(|until_ms| *until_ms > now_ms)
    }

    /// Ends the cooldowns that last until a time at most.
    pub(super) fn end_cooldowns(&mut self, now_ms: u64) {
        self.cooldowns.retain(|_, until_ms| *until_ms > now_ms);
    }

    /// All of them for display, the oldest first.
    pub(crate) fn list(&self) -> Vec<Job> {
        let mut jobs: Vec<Job> =
            self.ended.iter().chain(&self.running).map(|(id, entry)| describe(*id, entry)).collect();
        jobs.sort_unstable_by_key(|job| job.id);
        jobs
    }
}

/// A step as a job that has not begun.
pub(super) fn planned((action, reason): &Step) -> Job {
    let (from, to) = match action {
        Action::Change { add, remove, .. } => (remove.clone(), add.clone()),
        Action::AddReadReplica { node, .. } => (Vec::new(), vec![*node]),
        Action::MoveLeader { from, to, .. } => (vec![*from], vec![*to]),
        Action::Split { .. } | Action::Merge { .. } => Default::default(),
    };
    Job {
        what: action.what().to_owned(),
        shard: action.shard(),
        other_shards: action.shards().skip(1).collect(),
        from,
        to,
        state: "planned".to_owned(),
        reason: (*reason).to_owned(),
        ..Job::default()
    }
}

fn describe(id: u64, entry: &Entry) -> Job {
    let mut job = planned(&entry.step);
    let total_bytes = entry.progress.total_bytes.load(Ordering::Relaxed);
    let mut bytes = entry.progress.bytes.load(Ordering::Relaxed);
    let state = match &entry.outcome {
        None => "running",
        Some(Outcome::Done(made)) => {
            job.other_shards.extend(made);
            bytes = total_bytes;
            "done"
        }
        Some(Outcome::Failed(reason)) => {
            job.error.clone_from(reason);
            "failed"
        }
        Some(Outcome::Cancelled) => "cancelled",
    };
    Job { id, state: state.to_owned(), bytes, total_bytes, since_ms: entry.since_ms, ..job }
}
