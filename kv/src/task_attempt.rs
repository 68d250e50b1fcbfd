//! The worker's side of [tasks](crate::Tasks), and the fence that makes their loads safe to repeat.
//!
//! A worker that its coordinator has given up on may still be running. Its loads must not undo what users write after the commit.
//!
//! # Invariants
//! * A load takes its timestamp first, and then has the coordinator confirm its attempt. So a revoked attempt's loads have begun
//!   before those of the task's next attempt.
//! * Every attempt of a task loads the same keys, and sends a load again until a shard has written it. A shard skips a load whose
//!   first key was written since it began. So once a task has succeeded, the loads of its revoked attempts change nothing.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use prost::Message;
use proto::{
    Coordinator, NodeId, Timestamp, TxnId,
    kv::{self, TaskKind, failure, request, response},
};
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::{sync::Semaphore, time::Instant};

use crate::{
    Attempts, BoxFuture, Client, Error, PackedKeys, Result,
    client::{Routed, unexpected},
    intents::REQUESTS_MAX,
    loads::{Part, cut},
    pacer::Backpressure,
};

/// Tasks of other nodes that a process runs at once. Further ones are refused, and their coordinators run them.
const RUNNING_MAX: usize = 4;

/// Carries out tasks in a process.
pub trait TaskHost: Send + Sync {
    /// Answers the task's output.
    fn run<'a>(&'a self, attempt: &'a TaskAttempt) -> BoxFuture<'a, SqlResult<Vec<u8>>>;
}

/// What a process knows of tasks, as their worker and as their coordinator.
pub struct TaskRegistry {
    host: Mutex<Option<Weak<dyn TaskHost>>>,
    permits: Semaphore,
    finished: AtomicU64,
    live_attempts: Mutex<BTreeSet<u64>>,
    /// What the workers of its tasks have been asked for.
    pub(crate) workers_pressure: Backpressure,
}

impl Default for TaskRegistry {
    fn default() -> Self {
        let (host, finished, live_attempts, workers_pressure) = Default::default();
        Self { host, permits: Semaphore::new(RUNNING_MAX), finished, live_attempts, workers_pressure }
    }
}

impl TaskRegistry {
    /// Has a host run this process's tasks for as long as it lives.
    pub fn set_host(&self, host: &Arc<dyn TaskHost>) {
        *self.host.lock() = Some(Arc::downgrade(host));
    }

    fn host(&self) -> Option<Arc<dyn TaskHost>> {
        self.host.lock().as_ref()?.upgrade()
    }

    pub(crate) fn has_host(&self) -> bool {
        self.host().is_some()
    }

    /// Tasks that this process has run to their end.
    pub fn finished(&self) -> u64 {
        self.finished.load(Relaxed)
    }

    /// Tasks of other nodes that it runs now.
    pub fn running(&self) -> usize {
        RUNNING_MAX - self.permits.available_permits()
    }

    /// Whether an attempt that this process coordinates has not been revoked.
    pub fn is_live(&self, attempt: u64) -> bool {
        self.live_attempts.lock().contains(&attempt)
    }
}

/// Revokes an attempt when it is dropped.
pub(crate) struct LiveAttempt {
    client: Client,
    /// Random, so that no later process of the node confirms it.
    pub(crate) id: u64,
}

impl LiveAttempt {
    pub(crate) fn begin(client: &Client) -> Self {
        let id = rand::random();
        client.inner.tasks.live_attempts.lock().insert(id);
        Self { client: client.clone(), id }
    }
}

impl Drop for LiveAttempt {
    fn drop(&mut self) {
        self.client.inner.tasks.live_attempts.lock().remove(&self.id);
    }
}

/// One run of a task.
pub struct TaskAttempt {
    client: Client,
    request: kv::RunTask,
    loaded_ts: AtomicU64,
}

impl TaskAttempt {
    /// Runs a task of another node, which also hears how long this one has been asked to pause.
    #[boxed::future]
    pub async fn serve(client: &Client, request: kv::RunTask) -> kv::Response {
        let outcome = match client.inner.tasks.permits.try_acquire() {
            Ok(_permit) => Self::run(client, request).await,
            Err(_) => Err(SqlError::new(SqlState::ConfigurationLimitExceeded, "the node runs too many tasks")),
        };
        let refusal = |error: SqlError| {
            let refused = kv::Refused { sqlstate: error.code().to_owned(), message: error.message().to_owned() };
            response::Body::Failure(kv::Failure { kind: Some(failure::Kind::Refused(refused)) })
        };
        let pause_percent = if outcome.is_ok() { client.inner.backpressure.percent(Instant::now()) } else { 0 };
        let body = outcome.map_or_else(refusal, response::Body::TaskResult);
        kv::Response { body: Some(body), pause_percent, ..kv::Response::default() }
    }

    pub(crate) async fn run(client: &Client, request: kv::RunTask) -> SqlResult<kv::TaskResult> {
        let registry = &client.inner.tasks;
        let host = registry.host().ok_or_else(|| Error::Unavailable { reason: "the node runs no tasks".to_owned() })?;
        let attempt = Self { client: client.clone(), request, loaded_ts: AtomicU64::new(0) };
        let output = host.run(&attempt).await?.into();
        registry.finished.fetch_add(1, Relaxed);
        Ok(kv::TaskResult { output, loaded_ts: attempt.loaded_ts.load(Relaxed) })
    }

    /// The worker's client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// 0A000 for a kind of a later version.
    pub fn kind(&self) -> SqlResult<TaskKind> {
        let kind = self.request.kind;
        TaskKind::try_from(kind).map_err(|_| SqlError::unsupported(format!("a task of kind {kind}")))
    }

    /// Its input, as the message that its kind has.
    pub fn input<Input: Message + Default>(&self) -> SqlResult<Input> {
        Input::decode(self.request.input.clone()).map_err(|_| SqlError::internal("the input of a task is malformed"))
    }

    /// The keys that it is to work on, ascending.
    pub fn spans(&self) -> &[kv::Span] {
        &self.request.spans
    }

    /// [Loads](crate::Txn::load) entries, which may be in any order. Of several with one key, one is written.
    #[boxed::future]
    pub async fn load(&self, mut entries: PackedKeys) -> Result<()> {
        entries.sort_and_deduplicate();
        let parts = cut(&self.client.ranges(), &entries.into_bytes());
        let txn = self.client.inner.coordinator.txn(rand::random());
        let sending: Vec<_> = parts.into_iter().map(|part| self.send(txn, part)).collect();
        stream::iter(crate::fan_out::forked(sending)).buffer_unordered(REQUESTS_MAX).try_collect().await
    }

    async fn send(&self, txn: TxnId, part: Part) -> Result<()> {
        let (mut left, mut attempts) = (vec![part], Attempts::default());
        while let Some(Part { route, entries }) = left.pop() {
            let begun_ts = self.confirmed_timestamp().await?.0;
            let load = kv::Load { entries: entries.clone(), begun_ts, reports_skip: true };
            match self.client.send(&route, txn, request::Body::Load(load)).await? {
                Routed::Done(response::Body::Commit(done)) => {
                    self.loaded_ts.fetch_max(done.commit_ts, Relaxed);
                    attempts = Attempts::default();
                    continue;
                }
                Routed::Done(response::Body::Done(_)) => {
                    attempts.pause("other loads keep writing the same key").await?
                }
                Routed::Done(_) => return Err(unexpected("Load")),
                Routed::Stale(stale) => self.client.reroute(&mut attempts, stale).await?,
            }
            left.extend(cut(&self.client.ranges(), &entries));
        }
        Ok(())
    }

    /// A timestamp from before this attempt's revocation.
    async fn confirmed_timestamp(&self) -> Result<Timestamp> {
        let (client, kv::RunTask { coordinator, attempt, .. }) = (&self.client, &self.request);
        let now = client.timestamp().await?;
        let is_coordinator = |node: &NodeId| Coordinator::new(*node, 0).node == *coordinator && !client.is_near(*node);
        let is_live = match client.inner.transport.others().into_iter().find(is_coordinator) {
            Some(node) => {
                let answer = client.exchange(node, kv::Header::default(), request::Body::ConfirmTask(*attempt)).await;
                matches!(answer, Some(response::Body::Done(_)))
            }
            None => client.inner.tasks.is_live(*attempt),
        };
        if is_live { Ok(now) } else { Err(Error::Unavailable { reason: "the task was revoked".to_owned() }) }
    }
}
