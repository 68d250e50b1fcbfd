//! Applying the steps of a merge, and changes of mode.
//!
//! Within one epoch a shard's state moves one way only. So a step that is applied again after a crash changes nothing, and
//! neither does an earlier one that was refused.

use std::sync::atomic::Ordering;

use prost::Message;
use proto::{
    ShardId,
    kv::{self, change_range::Step, response},
};
use raft::Fatal;
use storage::{Batch, Cf};

use super::{
    machine::{Run, Shared, done, failed, fatal},
    range::reload,
};
use crate::{local, read::inner_span, replica::in_use};

impl Run<'_> {
    pub(super) fn change_range(&mut self, change: &kv::ChangeRange) -> Result<response::Body, Fatal> {
        self.settle()?;
        let step = Step::try_from(change.step).map_err(|_| Fatal::damaged("a step of an unknown kind"))?;
        let range = self.shared.range.read().clone();
        let (is_free, epoch) = (!range.frozen && range.merge.is_none(), range.epoch + 1);
        let changed = match (step, range.merge) {
            (Step::BeginMerge | Step::Freeze, _) if range.has_read_leases() => {
                return Ok(failed(in_use(self.shared.shard, "has read leases")));
            }
            (Step::BeginReadLeases, _) if is_free => kv::Range { read_leased: true, ..range },
            (Step::BeginAutomaticReadLeases, _) if is_free => kv::Range { automatically_read_leased: true, ..range },
            (Step::EndReadLeases, _) if is_free => {
                kv::Range { read_leased: false, automatically_read_leased: false, ..range }
            }
            (Step::BeginMerge, _) if !range.frozen && (is_free || range.merge == change.merge) => {
                kv::Range { merge: change.merge, ..range }
            }
            (Step::CommitMerge, Some(merge)) if !merge.aborted && change.merge == Some(merge) => {
                if change.confirmed.contains(&self.shared.node) {
                    commit(self.shared, range, &merge)?;
                }
                return Ok(done());
            }
            (Step::AbortMerge, Some(merge)) => {
                kv::Range { merge: Some(kv::PendingMerge { aborted: true, ..merge }), ..range }
            }
            (Step::EndMerge, Some(merge)) if merge.aborted => kv::Range { merge: None, epoch, ..range },
            (Step::Freeze, None) => kv::Range { frozen: true, ..range },
            (Step::Thaw, _) => kv::Range { frozen: false, epoch, ..range },
            (Step::ReadOnly | Step::ReadWrite, _) if is_free => {
                kv::Range { read_only: step == Step::ReadOnly, epoch, ..range }
            }
            _ => return Ok(failed(in_use(self.shared.shard, "is part of another merge"))),
        };
        // Written before it shows: a confirmation flushes what it has seen.
        let descriptor = local::descriptor(self.shared.shard);
        self.batch().put(Cf::Local, descriptor, changed.encode_to_vec());
        self.settle()?;
        self.shared.set_range(changed)?;
        Ok(done())
    }
}

fn commit(left: &Shared, range: kv::Range, merge: &kv::PendingMerge) -> Result<(), Fatal> {
    let is_frozen = |right: &Shared| {
        let range = right.range.read();
        range.frozen && range.epoch == merge.right_epoch
    };
    let right = left.neighbours.state(ShardId(merge.right)).filter(|right| is_frozen(right));
    let right = right.ok_or_else(|| Fatal::damaged(format!("shard {} lacks its frozen neighbour", range.shard)))?;
    assert_eq!(left.span().end, right.span().start, "neither range changes while a merge is pending");
    let epoch = range.epoch.max(merge.right_epoch) + 1;
    absorb(left, &right, kv::Range { merge: None, epoch, merged_epoch: epoch, ..range })
}

/// Ends the right replica and gives its keys to the left one, which is then `range` with the right one's end.
pub(super) fn absorb(left: &Shared, right: &Shared, mut range: kv::Range) -> Result<(), Fatal> {
    range.span.get_or_insert_default().end = right.span().end.into();
    // Held until the tombstone is written: a stopped machine without one would have its log cut beyond its state.
    let mut retired = storage::blocking(|| right.retired.write());
    let mut batch = Batch::default();
    let mut fences = left.fences.read().clone();
    for (table, version) in right.fences.read().iter() {
        let oldest = fences.entry(*table).or_default();
        *oldest = (*oldest).max(*version);
        batch.put(Cf::Local, local::fence(left.shard, *table), oldest.to_be_bytes());
    }
    let swept = left.swept_ms.load(Ordering::SeqCst).max(right.swept_ms.load(Ordering::SeqCst));
    batch.put(Cf::Local, local::swept(left.shard), swept.to_be_bytes());
    batch.delete_range(Cf::Local, local::fences(right.shard));
    batch.delete_range(Cf::Local, local::of_shard(right.shard));
    batch.put(Cf::Local, local::tombstone(right.shard), Vec::new());
    batch.put(Cf::Local, local::descriptor(left.shard), range.encode_to_vec());
    left.engine.write(&batch).map_err(fatal)?;
    *retired = true;
    drop(retired);
    left.neighbours.leave(right.shard);
    pause::thread("merge: before the range");

    *left.fences.write() = fences;
    left.swept_ms.store(swept, Ordering::SeqCst);
    left.collected.fetch_max(right.collected.load(Ordering::SeqCst), Ordering::SeqCst);
    left.latches.note_applied(right.latches.applied());
    left.histogram.append(&right.histogram);
    reload(left, &range.span.as_ref().map(inner_span).unwrap_or_default())?;
    left.set_range(range)?;
    left.range_changed.notify_one();
    Ok(())
}
