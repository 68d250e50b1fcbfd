//! Background work that runs users' code, one task at a time unless a task is slow.
//!
//! A trigger or an index's function may take any time. So the caller waits for a task only briefly; a slow one goes on beside the
//! next, and counts against its owner's share of the pool. A panic ends its own task only. Dropping the pool aborts all.

use std::time::{Duration, Instant};

use sql_error::{SqlError, SqlResult};
use tokio::task::{JoinError, JoinSet};
use types::Oid;

/// Slow tasks of all owners. Each may block a thread, of which the runtime has 512.
const TASKS_MAX: usize = 64;

/// The tasks of one kind that have outlasted its patience, each known by a key.
pub struct TaskPool<K, T> {
    patience: Duration,
    per_owner: usize,
    slow: Vec<Task<K, T>>,
}

struct Task<K, T> {
    key: K,
    owner: Oid,
    began: Instant,
    /// Of one task, which it aborts when it is dropped.
    handle: JoinSet<SqlResult<T>>,
}

/// A task that has ended.
pub struct Ended<K, T> {
    /// Which one.
    pub key: K,
    /// The time until its end was noticed.
    pub took: Duration,
    /// What it has answered.
    pub result: SqlResult<T>,
}

impl<K: Copy + PartialEq, T: Send + 'static> TaskPool<K, T> {
    /// A pool that waits so long for a task, and in which one owner can have so many slow ones.
    pub fn new(patience: Duration, per_owner: usize) -> Self {
        Self { patience, per_owner, slow: Vec::new() }
    }

    /// Whether no task runs.
    pub fn is_empty(&self) -> bool {
        self.slow.is_empty()
    }

    /// Whether a task may start: it does not run yet, and its owner has room.
    pub fn admits(&self, key: K, owner: Oid) -> bool {
        self.slow.len() < TASKS_MAX
            && self.slow.iter().all(|task| task.key != key)
            && self.slow.iter().filter(|task| task.owner == owner).count() < self.per_owner
    }

    /// Runs a task that is admitted; `None` if it is slow, and goes on.
    pub async fn run(
        &mut self,
        key: K,
        owner: Oid,
        work: impl Future<Output = SqlResult<T>> + Send + 'static,
    ) -> Option<Ended<K, T>> {
        assert!(self.admits(key, owner), "the caller asks before it starts a task");
        let mut task = Task { key, owner, began: Instant::now(), handle: JoinSet::new() };
        task.handle.spawn(work);
        if let Ok(Some(joined)) = tokio::time::timeout(self.patience, task.handle.join_next()).await {
            return Some(task.ended(joined));
        }
        self.slow.push(task);
        None
    }

    /// The slow tasks that have ended since the last call.
    pub fn take_ended(&mut self) -> Vec<Ended<K, T>> {
        let mut ended = Vec::new();
        self.slow.retain_mut(|task| {
            ended.extend(task.handle.try_join_next().map(|joined| task.ended(joined)));
            !task.handle.is_empty()
        });
        ended
    }
}

impl<K: Copy, T> Task<K, T> {
    fn ended(&self, joined: Result<SqlResult<T>, JoinError>) -> Ended<K, T> {
        let result = joined.unwrap_or_else(|error| Err(SqlError::internal(error.to_string())));
        Ended { key: self.key, took: self.began.elapsed(), result }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOG: Oid = Oid(1);
    const OTHER: Oid = Oid(2);

    #[tokio::test]
    async fn slow_tasks_use_up_only_their_owners_share() {
        let mut pool = TaskPool::new(Duration::from_millis(1), 2);
        let (release, released) = tokio::sync::oneshot::channel::<()>();
        assert!(pool.run('a', HOG, async { Ok(released.await.is_ok()) }).await.is_none());
        assert!(!pool.admits('a', HOG));
        assert!(pool.run('b', HOG, std::future::pending()).await.is_none());
        assert!(!pool.admits('c', HOG) && pool.admits('c', OTHER));

        release.send(()).expect("the task waits");
        let ended = loop {
            tokio::task::yield_now().await;
            if let Some(ended) = pool.take_ended().pop() {
                break ended;
            }
        };
        assert_eq!((ended.key, ended.result.ok()), ('a', Some(true)));
        assert!(pool.admits('c', HOG) && !pool.is_empty());
    }
}
