//! The writer as a thread, which waits for the disk.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        mpsc::{Receiver, SyncSender, TrySendError, sync_channel},
    },
    thread::JoinHandle,
};

use parking_lot::Mutex;

use super::{
    super::error::LogError,
    Round,
    worker::{WRITE_BYTES, Worker},
    writer_ended,
};

/// Rounds that wait for the writer. Each waiting proposal is at most one; at the bound callers wait.
const QUEUE_MAX: usize = 16_384;

pub(in super::super) struct Thread {
    queue: Mutex<Option<SyncSender<Round>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Thread {
    pub(super) fn start(mut worker: Worker) -> Result<Self, LogError> {
        let (queue, rounds) = sync_channel(QUEUE_MAX);
        let thread = std::thread::Builder::new()
            .name("raft-log".to_owned())
            .spawn(move || {
                let state = Arc::clone(&worker.state);
                if catch_unwind(AssertUnwindSafe(|| run(&mut worker, &rounds))).is_err() {
                    state.failure.set(writer_ended());
                }
            })
            .map_err(|source| LogError::io("start the log's writer thread", source))?;
        Ok(Self { queue: Mutex::new(Some(queue)), thread: Mutex::new(Some(thread)) })
    }

    pub(super) fn submit(&self, round: Round) -> Option<Round> {
        let queue = self.queue.lock();
        let Some(queue) = queue.as_ref() else { return Some(round) };
        match queue.try_send(round) {
            Ok(()) => None,
            Err(TrySendError::Full(round)) => queue.send(round).err().map(|refused| refused.0),
            Err(TrySendError::Disconnected(round)) => Some(round),
        }
    }

    pub(super) fn stop(&self) {
        self.queue.lock().take();
        if let Some(thread) = self.thread.lock().take() {
            // A writer that panicked has already told the story.
            let _panicked = thread.join();
        }
    }
}

fn run(worker: &mut Worker, rounds: &Receiver<Round>) {
    while let Ok(first) = rounds.recv() {
        let mut bytes = first.size();
        let mut collected = vec![first];
        while bytes < WRITE_BYTES
            && let Ok(round) = rounds.try_recv()
        {
            bytes += round.size();
            collected.push(round);
        }
        worker.carry_out(collected);
    }
    worker.end();
}
