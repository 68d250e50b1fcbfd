//! The loop that carries placement out, on the leader of the meta group.
//!
//! Looks around every second; where nothing has changed it does nothing more. Each step runs as a task of its own. A group
//! whose step failed is left alone for a while, longer each time. A failed split delays only the next split, since the shard may
//! lack replicas. A leader that is new waits until nodes had time to say what they lead.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use proto::{
    ClusterVersion,
    meta::{Event, Events, Job, NodeState, Order, SetNodeState, command, order::Kind},
};
use sql_error::SqlState;
use telemetry::metrics::JobKind;
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};

use super::{
    Action, Limits, Mover, Progress, Reason, Step, View, emptied,
    mover::{Cooldown, Outcome, planned},
    observe::Signature,
    orders::{self, ORDERED},
    plan::{UNEVEN_LEADERS, UNEVEN_REPLICAS, USED_ELSEWHERE, plan},
};
use crate::{Error, Meta, damage::check_step, group::Inner, state::State};

/// Time between looks.
const INTERVAL: Duration = Duration::from_secs(1);

/// A new leader has heard from every node that lives by then.
const SETTLING_MS: u64 = 5000;

/// Pause after a step failed; doubles with each failure of the same group.
const RETRY_MIN_MS: u64 = 2000;

/// Longest pause.
const RETRY_MAX_MS: u64 = 60_000;

/// While more steps than this are under way, the end of one is no reason to look for another: in a cluster of thousands of
/// shards that are to be spread, a look takes longer than a step.
const GATHERED: usize = 16;

/// A step that takes longer hangs.
const STEP_DEADLINE: Duration = Duration::from_secs(3600);

/// How long a shard that an order has touched is neither balanced nor merged.
const ORDER_COOLDOWN_MS: u64 = 600_000;

/// The same for the parts of a split, until their loads are known.
const SPLIT_COOLDOWN_MS: u64 = 3000;

/// The same after a move for balance, and for a leader. A move disturbs the loads that caused it, and must not cause the next.
const MOVE_COOLDOWN_MS: u64 = 60_000;
const LEADER_COOLDOWN_MS: u64 = 15_000;

/// Steps of a forecast, and groups that its rounds look at together.
const FORECAST_STEPS_MAX: usize = 1000;
const FORECAST_GROUPS_MAX: usize = 200_000;

impl Meta {
    /// Keeps replicas where they are to be whenever this member leads, until the member is gone.
    pub fn keep_placement(&self, mover: Arc<dyn Mover>) -> tokio::task::JoinHandle<()> {
        tokio::spawn(drive(Arc::downgrade(&self.inner), mover))
    }

    /// The steps that would follow those under way if nothing else changed and no shard had a cooldown. Each shard is split or merged
    /// once at most, since what comes of that is not known.
    pub(crate) fn forecast(&self) -> Vec<Job> {
        let (mut view, mut held, mut jobs) = (self.view(), BTreeSet::new(), Vec::new());
        for group in &mut view.groups {
            [group.in_cooldown, group.replicas_in_cooldown, group.leader_in_cooldown, group.affinity_in_cooldown] =
                [false; 4];
        }
        let positions: BTreeMap<u64, usize> =
            view.groups.iter().enumerate().map(|(at, group)| (group.shard, at)).collect();
        let mut actions = self.inner.jobs.lock().actions();
        for _ in 0..FORECAST_GROUPS_MAX.div_ceil(view.groups.len()) {
            for action in &actions {
                positions.get(&action.shard()).into_iter().for_each(|at| action.apply(&mut view.groups[*at]));
                held.extend(action.shards().filter(|_| matches!(action, Action::Split { .. } | Action::Merge { .. })));
            }
            let steps = plan(&view, &[], &held, Limits::of(view.nodes.len()));
            if steps.is_empty() || jobs.len() >= FORECAST_STEPS_MAX {
                break;
            }
            let bytes = |step: &Step| view.groups[positions[&step.0.shard()]].bytes;
            jobs.extend(steps.iter().map(|step| Job { total_bytes: bytes(step), ..planned(step) }));
            actions = steps.into_iter().map(|(action, _)| action).collect();
        }
        jobs
    }

    fn is_self_sharding(&self) -> bool {
        self.inner.shared.read(State::cluster_version) >= ClusterVersion::SELF_SHARDING
    }
}

/// Steps under way in this process, and groups that are left alone.
struct Steps {
    mover: Arc<dyn Mover>,
    /// Each answers the shards that it has made.
    tasks: JoinSet<Result<Vec<u64>, String>>,
    running: BTreeMap<Id, Running>,
    failures: Backoffs,
    failed_splits: Backoffs,
    /// What was seen when there was nothing to do.
    quiet: Option<Signature>,
    /// Nodes that are known to be full.
    full: BTreeSet<u64>,
    /// Steps that have ended since the last look.
    events: Vec<Event>,
    /// The task that surveys the groups of damaged volumes, if one runs.
    surveys: JoinSet<()>,
}

/// For each group, its failures in a row and when it is tried again.
#[derive(Default)]
struct Backoffs(BTreeMap<u64, (u32, u64)>);

impl Backoffs {
    fn note_failure(&mut self, shard: u64, now_ms: u64) {
        let (count, until_ms) = self.0.entry(shard).or_default();
        *until_ms = now_ms + RETRY_MIN_MS.saturating_mul(1 << (*count).min(10)).min(RETRY_MAX_MS);
        *count += 1;
    }

    fn note_success(&mut self, shard: u64) {
        self.0.remove(&shard);
    }

    fn forget_old(&mut self, now_ms: u64) {
        self.0.retain(|_, (_, until_ms)| *until_ms + RETRY_MAX_MS > now_ms);
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn waiting(&self, now_ms: u64) -> BTreeSet<u64> {
        self.0.iter().filter(|(_, (_, until_ms))| *until_ms > now_ms).map(|(shard, _)| *shard).collect()
    }
}

struct Running {
    job: u64,
    step: Step,
    task: AbortHandle,
}

async fn drive(inner: Weak<Inner>, mover: Arc<dyn Mover>) {
    let (tasks, running, failures, failed_splits, quiet, full, events, surveys) = Default::default();
    let mut steps = Steps { mover, tasks, running, failures, failed_splits, quiet, full, events, surveys };
    let signals = inner.upgrade().map(|inner| (inner.group.leadership(), Arc::clone(&inner.orders.told)));
    let Some((mut leadership, ordered)) = signals else { return };
    loop {
        let leads = leadership.borrow_and_update().ready;
        tokio::select! {
            () = tokio::time::sleep(INTERVAL), if leads => {}
            () = ordered.notified() => {}
            Some(ended) = steps.tasks.join_next_with_id() => {
                let Some(inner) = inner.upgrade() else { return };
                steps.end(&Meta { inner }, ended);
                if steps.running.len() > GATHERED {
                    continue;
                }
            }
            changed = leadership.changed() => if changed.is_err() { return },
        }
        let Some(inner) = inner.upgrade() else { return };
        let meta = Meta { inner };
        while let Some((order, answer)) = meta.inner.orders.next() {
            // Whoever has given up asks again with the same token.
            let _gone = answer.send(steps.obey(&meta, &order));
        }
        steps.look(&meta).await;
    }
}

impl Steps {
    /// Looks around and starts what is to be done.
    async fn look(&mut self, meta: &Meta) {
        let now_ms = meta.inner.clock.uptime_ms();
        if meta.inner.leading().is_none() {
            return self.give_up(meta);
        }
        self.failures.forget_old(now_ms);
        self.failed_splits.forget_old(now_ms);
        meta.inner.jobs.lock().end_cooldowns(now_ms);
        // A lease that has lapsed for a moment is waited for.
        if !meta.leads() {
            return;
        }
        self.record_events(meta).await;
        self.surveys.try_join_next();
        if self.surveys.is_empty() && !meta.damaged_volumes().is_empty() {
            self.surveys.spawn(meta.clone().gather_evidence(Arc::clone(&self.mover)));
        }
        let signature = meta.signature();
        let has_retries = !self.failures.is_empty() || !self.failed_splits.is_empty();
        let is_quiet = self.running.is_empty() && !has_retries && self.quiet.as_ref() == Some(&signature);
        if is_quiet || meta.inner.registry.lock().age_ms(now_ms) < SETTLING_MS {
            return;
        }
        let mut view = meta.view();
        self.tell_of_full(&view);
        let (held, unsplit) = (self.failures.waiting(now_ms), self.failed_splits.waiting(now_ms));
        view.groups.iter_mut().for_each(|group| group.is_divisible &= !unsplit.contains(&group.shard));
        let running = meta.inner.jobs.lock().actions();
        let steps = plan(&view, &running, &held, Limits::of(view.nodes.len()));
        self.quiet = steps.is_empty().then_some(signature);
        let moves = steps.iter().filter(|(action, _)| matches!(action, Action::MoveLeader { .. })).count();
        if moves > 0 {
            tracing::info!(moves, "placement hands leads over");
        }
        let mut voters = view.voters_of(&steps.iter().map(|(action, _)| action.shard()).collect());
        for step in steps {
            let planned_on = voters.remove(&step.0.shard()).unwrap_or_default();
            self.start(meta, step, planned_on, 0);
        }
        for node in emptied(&view) {
            tracing::info!(node, "a node or volume has no replicas left and is gone");
            let gone = SetNodeState { node, state: NodeState::Gone.into(), is_volume: true };
            if let Err(error) = meta.propose(command::Body::SetNodeState(gone)).await {
                tracing::warn!(node, %error, "could not note that a node is gone");
            }
        }
    }

    /// Starts what an operator asks for; answers the number of its job.
    fn obey(&mut self, meta: &Meta, order: &Order) -> Result<u64, Error> {
        meta.check_leads()?;
        if let Some(job) = meta.inner.jobs.lock().of_order(order.token) {
            return Ok(job);
        }
        self.quiet = None;
        let (action, job) = match order.kind() {
            Kind::Rebalance => {
                meta.inner.jobs.lock().end_cooldowns(u64::MAX);
                return Ok(0);
            }
            Kind::Cancel => (self.cancel(order.id)?, order.id),
            Kind::Split | Kind::Merge | Kind::Move => {
                let view = meta.view();
                let action = orders::action(order, &view, &meta.range_table())?;
                let planned_on = view.voters_of(&[action.shard()].into()).into_values().flatten().collect();
                self.check_idle(&action)?;
                (action.clone(), self.start(meta, (action, ORDERED), planned_on, order.token))
            }
        };
        let until_ms = meta.inner.clock.uptime_ms() + ORDER_COOLDOWN_MS;
        action.shards().for_each(|shard| meta.inner.jobs.lock().start_cooldown(shard, Cooldown::Shard, until_ms));
        Ok(job)
    }

    fn check_idle(&self, action: &Action) -> Result<(), Error> {
        for running in self.running.values() {
            if let Some(shard) = action.shards().find(|shard| running.step.0.shards().any(|busy| busy == *shard)) {
                let message = format!("shard {shard} is busy with job {} ({})", running.job, running.step.0.what());
                return Err(Error::Invalid(SqlState::ObjectInUse, message));
            }
        }
        Ok(())
    }

    /// Stops a job where it is, as a crash would. What it leaves is tidied up like that.
    fn cancel(&self, job: u64) -> Result<Action, Error> {
        let running = self.running.values().find(|running| running.job == job);
        let running =
            running.ok_or_else(|| Error::Invalid(SqlState::UndefinedObject, format!("job {job} is not running")))?;
        running.task.abort();
        Ok(running.step.0.clone())
    }

    async fn record_events(&mut self, meta: &Meta) {
        let events = std::mem::take(&mut self.events);
        if !events.is_empty()
            && meta.is_self_sharding()
            && let Err(error) = meta.propose(command::Body::PutEvents(Events { events })).await
        {
            tracing::warn!(%error, "could not record what placement has done");
        }
    }

    /// Says once why shards may lack replicas.
    fn tell_of_full(&mut self, view: &View) {
        let full: BTreeSet<u64> = view.nodes.iter().filter(|(_, node)| node.full).map(|(id, _)| *id).collect();
        for node in full.difference(&self.full) {
            tracing::warn!(node, "a node's disk is nearly full: it gets no new replicas");
        }
        self.full = full;
    }

    fn start(&mut self, meta: &Meta, (action, reason): Step, planned_on: BTreeSet<u64>, token: u64) -> u64 {
        match &action {
            // There may be thousands of them.
            Action::MoveLeader { .. } => tracing::debug!(%action, reason, "placement"),
            _ => tracing::info!(%action, reason, "placement"),
        }
        let (job, progress) = meta.inner.jobs.lock().begin((action.clone(), reason), token, meta.inner.pace.now_ms());
        let (mover, step, damaged) = (Arc::clone(&self.mover), action.clone(), meta.damaged_volumes());
        let task = self.tasks.spawn(async move {
            check_step(&*mover, &step, &planned_on, &damaged).await?;
            let hung = |_| Err("it took too long".to_owned());
            tokio::time::timeout(STEP_DEADLINE, carry_out(&*mover, step, planned_on, progress))
                .await
                .unwrap_or_else(hung)
        });
        self.running.insert(task.id(), Running { job, step: (action, reason), task });
        job
    }

    fn end(&mut self, meta: &Meta, ended: Result<(Id, Result<Vec<u64>, String>), JoinError>) {
        let (id, outcome) = match ended {
            Ok((id, outcome)) => (id, outcome.map_or_else(Outcome::Failed, Outcome::Done)),
            Err(error) if error.is_cancelled() => (error.id(), Outcome::Cancelled),
            Err(error) => (error.id(), Outcome::Failed(format!("the step ended in the middle: {error}"))),
        };
        let Some(Running { job, step: (action, reason), .. }) = self.running.remove(&id) else { return };
        let now_ms = meta.inner.clock.uptime_ms();
        let backoffs =
            if matches!(action, Action::Split { .. }) { &mut self.failed_splits } else { &mut self.failures };
        match &outcome {
            Outcome::Done(made) => {
                backoffs.note_success(action.shard());
                note_done(meta, (&action, reason), made, now_ms);
            }
            Outcome::Failed(error) => {
                tracing::warn!(%action, %error, "placement failed");
                backoffs.note_failure(action.shard(), now_ms);
            }
            Outcome::Cancelled => {}
        }
        let is_done = matches!(outcome, Outcome::Done(_));
        let job = meta.inner.jobs.lock().end(job, outcome);
        let at_ms = meta.inner.pace.now_ms();
        if let Some(job) = job.as_ref().filter(|_| is_done) {
            let kind = match action {
                Action::Split { .. } => JobKind::Split,
                Action::Merge { .. } => JobKind::Merge,
                Action::Change { .. } | Action::AddReadReplica { .. } => JobKind::MoveReplica,
                Action::MoveLeader { .. } => JobKind::MoveLeader,
            };
            kind.histogram().observe(Duration::from_millis(at_ms.saturating_sub(job.since_ms)));
        }
        self.events.push(Event { id: 0, at_ms, job });
    }

    /// Another member leads and decides what becomes of steps under way.
    fn give_up(&mut self, meta: &Meta) {
        self.tasks.abort_all();
        self.surveys.abort_all();
        self.running.clear();
        (self.failures, self.failed_splits) = Default::default();
        self.events.clear();
        self.quiet = None;
        meta.inner.jobs.lock().give_up("this node no longer leads the meta group");
    }
}

/// Notes what nodes will say themselves only with their next heartbeats, and starts cooldowns.
fn note_done(meta: &Meta, (action, reason): (&Action, Reason), made: &[u64], now_ms: u64) {
    match action {
        Action::MoveLeader { shard, to, .. } => {
            meta.inner.registry.lock().note_leader(*shard, *to);
            // Also where it only makes way for a move of its replica, or it would be moved back first.
            if [UNEVEN_LEADERS, UNEVEN_REPLICAS].contains(&reason) {
                meta.inner.jobs.lock().start_cooldown(*shard, Cooldown::Leader, now_ms + LEADER_COOLDOWN_MS);
            }
        }
        Action::Merge { right, .. } => meta.inner.registry.lock().loads.forget(*right),
        Action::Split { shard, .. } => {
            meta.inner.registry.lock().note_split(*shard, made, now_ms);
            made.iter().chain([shard]).for_each(|part| {
                meta.inner.jobs.lock().start_cooldown(*part, Cooldown::Shard, now_ms + SPLIT_COOLDOWN_MS)
            });
        }
        Action::Change { shard, .. } if reason == UNEVEN_REPLICAS => {
            meta.inner.jobs.lock().start_cooldown(*shard, Cooldown::Replicas, now_ms + MOVE_COOLDOWN_MS);
        }
        Action::Change { shard, .. } if reason == USED_ELSEWHERE => {
            meta.inner.jobs.lock().start_cooldown(*shard, Cooldown::Affinity, now_ms + MOVE_COOLDOWN_MS);
        }
        Action::Change { .. } | Action::AddReadReplica { .. } => {}
    }
}

async fn carry_out(
    mover: &dyn Mover,
    action: Action,
    planned_on: BTreeSet<u64>,
    progress: Arc<Progress>,
) -> Result<Vec<u64>, String> {
    match action {
        Action::Change { shard, add, remove } => {
            mover.change_replicas(shard, planned_on, add, remove, progress).await?
        }
        Action::AddReadReplica { shard, node } => mover.add_read_replica(shard, node, progress).await?,
        Action::MoveLeader { shard, from, to } => mover.transfer_leader(shard, from, to).await?,
        Action::Split { shard, by } => return mover.split(shard, by).await,
        Action::Merge { shard, right, voters } => mover.merge(shard, right, voters, progress).await?,
    }
    Ok(Vec::new())
}
