//! The coordinator's side of bulk work that runs as tasks on the nodes that hold its data.
//!
//! A task goes to the node that leads its first key, or without keys to the least busy one. If it fails there for any reason, the
//! coordinator runs it itself, and avoids that node for a while. So a lost node costs only the tasks that it was running, and an
//! error reaches the client from the coordinator's own attempt, with all of its fields.
//!
//! # Invariant
//! An attempt is revoked before its task is attempted again, and when the scheduler is dropped. [`TaskAttempt`] relies on that.
//!
//! Does not: know what tasks do. Inputs and outputs are messages of the layers above.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use bytes::Bytes;
use prost::Message;
use proto::{
    ClusterVersion, NodeId, Timestamp,
    kv::{self, TaskKind, request, response},
    meta::RangeDescriptor,
};
use sql_error::{SqlError, SqlResult};
use tokio::{task::JoinSet, time::Instant};

use crate::{
    Client, Error, Pacer, Result, Txn,
    client::{failure_of, unexpected},
    task_attempt::{LiveAttempt, TaskAttempt},
};

/// Tasks of one scheduler that a node runs at once: one computes while the other waits for its writes.
const PER_NODE_MAX: usize = 2;
/// Nodes for each running task while any asks for pauses. A task's writes keep three replicas busy.
const NODES_PER_PACED_TASK: usize = 3;
/// Attempts at the coordinator, as long as they end in transient errors.
const LOCAL_ATTEMPTS_MAX: u32 = 4;
/// How long a node gets no task after it has failed one.
const AVOIDANCE: Duration = Duration::from_secs(30);
/// The age at which leaders are asked for again.
const LEADERS_AGE_MAX: Duration = Duration::from_secs(5);

/// Schedules tasks. Each has a tag of the caller's, which comes back with its output.
pub struct Tasks<Tag> {
    client: Client,
    queued: VecDeque<Queued<Tag>>,
    running: JoinSet<(Queued<Tag>, Worker, SqlResult<kv::TaskResult>)>,
    /// How many tasks each worker runs now, and how many it has been given.
    counts: BTreeMap<Worker, (usize, usize)>,
    avoided_until: BTreeMap<Worker, Instant>,
    leaders: Option<Leaders>,
    loaded_at: Timestamp,
}

struct Queued<Tag> {
    request: kv::RunTask,
    tag: Tag,
    failures: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Worker {
    Other(NodeId),
    Coordinator,
}

/// Where the shards were led at one time.
struct Leaders {
    read_at: Instant,
    ranges: Vec<RangeDescriptor>,
    /// The process of each live volume that has replicas.
    workers: BTreeMap<u64, Worker>,
}

/// Whether tasks can run, and there are other nodes for them.
pub fn can_distribute(client: &Client) -> bool {
    client.cluster_version() >= ClusterVersion::TASKS && client.has_peers() && client.inner.tasks.has_host()
}

impl<Tag: Send + 'static> Tasks<Tag> {
    /// Only where [`can_distribute`] holds.
    pub fn new(client: &Client) -> Self {
        assert!(client.cluster_version() >= ClusterVersion::TASKS, "older nodes know no tasks");
        let (queued, running, counts, avoided_until, leaders, loaded_at) = Default::default();
        Self { client: client.clone(), queued, running, counts, avoided_until, leaders, loaded_at }
    }

    /// Queues a task. `spans` are ascending, and may be empty.
    pub fn push(&mut self, kind: TaskKind, input: Bytes, spans: Vec<kv::Span>, tag: Tag) {
        let request = kv::RunTask { kind: kind.into(), input, spans, coordinator: self.client.node(), attempt: 0 };
        self.queued.push_back(Queued { request, tag, failures: 0 });
    }

    /// The tag and the output of the next task that ends; `None` once all have. Tasks start only while this is awaited.
    pub async fn next<Output: Message + Default>(&mut self) -> SqlResult<Option<(Tag, Output)>> {
        loop {
            self.start_queued().await?;
            let Some(ended) = self.running.join_next().await else {
                assert!(self.queued.is_empty(), "a task starts whenever none runs");
                return Ok(None);
            };
            let (mut task, worker, outcome) = ended.map_err(|error| SqlError::internal(error.to_string()))?;
            self.counts.entry(worker).or_default().0 -= 1;
            match (outcome, worker) {
                (Ok(result), _) => {
                    self.loaded_at = self.loaded_at.max(Timestamp(result.loaded_ts));
                    return Ok(Some((task.tag, Output::decode(result.output).map_err(|_| unexpected("RunTask"))?)));
                }
                (Err(error), Worker::Other(node)) => {
                    // The message may quote a row.
                    tracing::info!(%node, code = error.code(), "a task has failed on another node and runs here instead");
                    self.avoided_until.insert(worker, Instant::now() + AVOIDANCE);
                }
                (Err(error), _) if error.state().is_transient() && task.failures + 1 < LOCAL_ATTEMPTS_MAX => {}
                (Err(error), _) => return Err(error),
            }
            task.failures += 1;
            self.queued.push_front(task);
        }
    }

    async fn start_queued(&mut self) -> Result<()> {
        if self.queued.is_empty() {
            return Ok(());
        }
        let leaders = match self.leaders.take() {
            Some(known) if known.read_at.elapsed() < LEADERS_AGE_MAX => known,
            _ => Leaders::read(&self.client).await?,
        };
        self.avoided_until.retain(|_, until| Instant::now() < *until);
        let nodes = leaders.workers.len().max(1);
        let is_paced =
            Pacer::is_wanted(&self.client) || self.client.tasks().workers_pressure.percent(Instant::now()) > 0;
        let running_max = if is_paced { nodes.div_ceil(NODES_PER_PACED_TASK) } else { nodes * PER_NODE_MAX };
        let mut at = 0;
        while self.running.len() < running_max
            && let Some(task) = self.queued.get(at)
        {
            let worker = self.worker_for(task, &leaders);
            let (running, given) = self.counts.entry(worker).or_default();
            if *running >= PER_NODE_MAX {
                at += 1;
                continue;
            }
            (*running, *given) = (*running + 1, *given + 1);
            let (task, client) = (self.queued.remove(at).expect("it was just seen"), self.client.clone());
            self.running.spawn(async move {
                let outcome = attempt(&client, worker, task.request.clone()).await;
                (task, worker, outcome)
            });
        }
        self.leaders = Some(leaders);
        Ok(())
    }

    fn worker_for(&self, task: &Queued<Tag>, leaders: &Leaders) -> Worker {
        let is_usable = |worker: &Worker| task.failures == 0 && !self.avoided_until.contains_key(worker);
        let chosen = match task.request.spans.first() {
            Some(span) => leaders.replicas_of(&span.start).find(is_usable),
            None => leaders.workers.values().copied().filter(is_usable).min_by_key(|worker| self.counts.get(worker)),
        };
        chosen.unwrap_or(Worker::Coordinator)
    }

    /// Makes what the tasks have loaded into some spans a part of the transaction that has made their table or index.
    pub fn hand_loads_to(self, txn: &mut Txn, spans: &[kv::Span]) {
        assert!(self.queued.is_empty() && self.running.is_empty(), "a transaction commits above all of its loads");
        if self.loaded_at == Timestamp::ZERO {
            return;
        }
        for span in spans {
            txn.locks.exclusive.note_load(&span.start, &span.start);
            txn.guard(&span.start, proto::TableMode::Writing);
        }
        txn.observe_load(self.loaded_at);
    }
}

impl Tasks<()> {
    /// One task with the same input for each shard that has a part of some ascending spans.
    #[boxed::future]
    pub async fn for_each_shard(client: &Client, kind: TaskKind, input: Bytes, spans: &[kv::Span]) -> Result<Self> {
        client.refresh_ranges().await?;
        let mut tasks = Self::new(client);
        client.ranges().by_shard(spans).into_iter().for_each(|(_, spans)| tasks.push(kind, input.clone(), spans, ()));
        Ok(tasks)
    }
}

impl Leaders {
    #[boxed::future]
    async fn read(client: &Client) -> Result<Self> {
        let cluster = client.meta().cluster();
        let (nodes, ranges) = tokio::try_join!(cluster.nodes(), cluster.range_reports())?;
        let volumes = nodes.nodes.into_iter().filter(|it| it.live && it.voters > 0).filter_map(|report| report.node);
        let worker = |node| if client.is_near(node) { Worker::Coordinator } else { Worker::Other(node) };
        let workers = volumes.map(|volume| (volume.id, worker(NodeId(volume.host())))).collect();
        Ok(Self { read_at: Instant::now(), ranges, workers })
    }

    /// The leader first.
    fn replicas_of(&self, key: &[u8]) -> impl Iterator<Item = Worker> {
        let range = self.ranges[..self.ranges.partition_point(|range| range.start[..] <= *key)].last();
        let volumes = range.into_iter().flat_map(|range| std::iter::once(&range.leader).chain(&range.replicas));
        volumes.filter_map(|volume| self.workers.get(volume).copied())
    }
}

#[boxed::future]
async fn attempt(client: &Client, worker: Worker, request: kv::RunTask) -> SqlResult<kv::TaskResult> {
    let live = LiveAttempt::begin(client);
    let request = kv::RunTask { attempt: live.id, ..request };
    let Worker::Other(node) = worker else { return TaskAttempt::run(client, request).await };
    match client.exchange(node, kv::Header::default(), request::Body::RunTask(request)).await {
        Some(response::Body::TaskResult(result)) => Ok(result),
        other => {
            Err(other.as_ref().and_then(failure_of).map_or_else(|| unexpected("RunTask"), Error::from_failure).into())
        }
    }
}
