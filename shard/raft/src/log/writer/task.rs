//! The writer as a task of the runtime, for simulations.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::Notify, task::AbortHandle};

use super::{Round, worker::Worker};

/// The writer as a task of the runtime. Its queue has no bound of its own: it is for simulations, whose clients are few.
pub(in super::super) struct Task {
    shared: Arc<TaskShared>,
    task: AbortHandle,
}

struct TaskShared {
    /// Empty once the writer takes no more.
    queue: Mutex<Option<Vec<Round>>>,
    woken: Notify,
    worker: Mutex<Worker>,
}

impl Task {
    pub(super) fn start(worker: Worker, round: Duration) -> Self {
        let (queue, woken) = (Mutex::new(Some(Vec::new())), Notify::new());
        let shared = Arc::new(TaskShared { queue, woken, worker: Mutex::new(worker) });
        let running = Arc::clone(&shared);
        let task = tokio::spawn(async move {
            loop {
                running.woken.notified().await;
                tokio::time::sleep(round).await;
                running.write();
            }
        });
        Self { shared, task: task.abort_handle() }
    }

    pub(super) fn submit(&self, round: Round) -> Option<Round> {
        match self.shared.queue.lock().as_mut() {
            Some(queue) => queue.push(round),
            None => return Some(round),
        }
        self.shared.woken.notify_one();
        None
    }

    pub(super) fn stop(&self) {
        self.task.abort();
        self.shared.write();
        if self.shared.queue.lock().take().is_some() {
            self.shared.worker.lock().end();
        }
    }
}

impl TaskShared {
    fn write(&self) {
        let rounds = self.queue.lock().as_mut().map(std::mem::take).unwrap_or_default();
        if !rounds.is_empty() {
            self.worker.lock().carry_out(rounds);
        }
    }
}
