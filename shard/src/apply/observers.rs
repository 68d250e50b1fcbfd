//! The one list of what has to hear of every change of a shard's versions: caches and summaries.
//!
//! # Invariant
//! Each observer hears of a change before the engine has it, and knows until when it is under way.

use std::sync::Arc;

use raft::Fatal;
use storage::{Batch, Engine, Span};

use super::Shared;
use crate::{columnar::ColumnarCache, histogram::Histogram, mvcc::EmptySpans, range_cache::RangeCache};

/// What happens to a shard's versions.
#[derive(Clone, Copy)]
pub(super) enum Change<'c> {
    Batch(&'c Arc<Batch>),
    /// Anything may change in a span: by a load, a snapshot or a discard.
    Within(&'c Span),
    /// The shard takes over this range.
    Range(&'c Span),
}

/// Carries the change out. It is called once.
type Write<'w> = &'w mut dyn FnMut() -> Result<(), Fatal>;

trait Observer {
    fn around(&self, engine: &dyn Engine, change: Change<'_>, write: Write<'_>) -> Result<(), Fatal>;
}

impl Shared {
    /// Makes a change, of which every observer hears.
    pub(super) fn change(&self, change: Change<'_>, write: impl FnOnce() -> Result<(), Fatal>) -> Result<(), Fatal> {
        let observers: [&dyn Observer; 4] =
            [&self.histogram, &self.range_cache, self.columnar.as_ref(), self.empty_spans.as_ref()];
        let mut write = Some(write);
        nest(&observers, self.engine.as_ref(), change, &mut || write.take().expect("a change is made once")())
    }
}

fn nest(observers: &[&dyn Observer], engine: &dyn Engine, change: Change<'_>, write: Write<'_>) -> Result<(), Fatal> {
    match observers {
        [] => write(),
        [outer, inner @ ..] => outer.around(engine, change, &mut || nest(inner, engine, change, write)),
    }
}

impl Observer for Histogram {
    fn around(&self, _: &dyn Engine, change: Change<'_>, write: Write<'_>) -> Result<(), Fatal> {
        match change {
            Change::Batch(batch) => self.write(batch, write),
            // Whoever makes these knows the sizes, and tells them afterwards.
            Change::Within(_) | Change::Range(_) => write(),
        }
    }
}

impl Observer for RangeCache {
    fn around(&self, _: &dyn Engine, change: Change<'_>, write: Write<'_>) -> Result<(), Fatal> {
        match change {
            Change::Batch(batch) => self.write(batch, write),
            Change::Within(_) | Change::Range(_) => self.write_anything(write),
        }
    }
}

impl Observer for ColumnarCache {
    fn around(&self, engine: &dyn Engine, change: Change<'_>, write: Write<'_>) -> Result<(), Fatal> {
        match change {
            Change::Batch(batch) => self.write(engine, batch, write),
            Change::Within(span) => self.write_within(engine, span, write),
            Change::Range(range) => {
                self.set_range(range.clone());
                write()
            }
        }
    }
}

impl Observer for EmptySpans {
    fn around(&self, _: &dyn Engine, change: Change<'_>, write: Write<'_>) -> Result<(), Fatal> {
        match change {
            Change::Batch(batch) => self.write(batch, write),
            Change::Within(span) => self.write_within(span, write),
            Change::Range(range) => {
                self.set_range(range.clone());
                write()
            }
        }
    }
}
