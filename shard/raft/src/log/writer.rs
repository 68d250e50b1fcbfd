//! The writer, a thread or a task: collects rounds, writes them together, syncs once, tells everybody.

mod task;
mod thread;
mod worker;

use std::sync::Arc;

use super::{
    error::LogError,
    files::Files,
    record::Record,
    segment::Position,
    shared::{Done, Execution, LogOptions, State},
};
use task::Task;
use thread::Thread;
use worker::Worker;

/// Records that become durable together, and whom to tell.
pub(super) struct Round {
    pub(super) records: Vec<Record>,
    /// What is not needed any more once they are durable.
    pub(super) freed: Vec<Position>,
    pub(super) answer: Answer,
}

impl Round {
    /// Bytes it takes in the log.
    fn size(&self) -> usize {
        self.records.iter().map(Record::encoded_len).sum()
    }
}

/// Tells a caller the outcome of its round exactly once; dropped with the queue or by a panic, that its fate is unknown.
pub(super) struct Answer(Option<Done>);

impl Answer {
    pub(super) fn new(done: Done) -> Self {
        Self(Some(done))
    }

    pub(super) fn send(mut self, outcome: Result<(), LogError>) {
        if let Some(done) = self.0.take() {
            done(outcome);
        }
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        if let Some(done) = self.0.take() {
            done(Err(writer_ended()));
        }
    }
}

fn writer_ended() -> LogError {
    LogError::Host { reason: "the writer of the Raft log has panicked".to_owned(), sqlstate: "58030" }
}

/// Where writing goes on.
pub(super) struct Tail {
    /// Sequence number of the next record.
    pub(super) next_sequence: u64,
    /// Where the next record goes in the last segment.
    pub(super) end: u64,
    /// Length of the last segment's file; zeros from `end` on.
    pub(super) allocated: u64,
}

/// Handle of the writer.
pub(super) enum Writer {
    Thread(Thread),
    Task(Task),
}

impl Writer {
    pub(super) fn start(
        files: Arc<dyn Files>,
        options: LogOptions,
        execution: Execution,
        state: Arc<State>,
        tail: Tail,
    ) -> Result<Self, LogError> {
        let worker = Worker::new(files, options, state, tail)?;
        Ok(match execution {
            Execution::Thread => Self::Thread(Thread::start(worker)?),
            Execution::Task { round } => Self::Task(Task::start(worker, round)),
        })
    }

    /// Queues a round; gives it back when the writer is gone.
    pub(super) fn submit(&self, round: Round) -> Option<Round> {
        match self {
            Self::Thread(thread) => thread.submit(round),
            Self::Task(task) => task.submit(round),
        }
    }

    /// Takes no more rounds, writes those that wait, and ends. Nothing is written once this returns.
    pub(super) fn stop(&self) {
        match self {
            Self::Thread(thread) => thread.stop(),
            Self::Task(task) => task.stop(),
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.stop();
    }
}
