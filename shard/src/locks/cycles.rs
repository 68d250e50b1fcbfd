//! Who waits for whom, and whether that closes a cycle.

use ahash::AHashSet;
use bytes::Bytes;
use proto::TxnId;

use super::state::State;

/// Locks of a transaction that are looked at to see that nobody waits for it.
const LOOKED_AT_MAX: usize = 64;

impl State {
    /// The transactions a waiting one waits for: the owner of an intent, conflicting holders, and conflicting requests ahead
    /// of it; or the one that it stands still for. Left out is who is in the way of one of these too, so that a long queue is a chain.
    pub(super) fn blockers(&self, txn: TxnId) -> Vec<TxnId> {
        if let Some(wait) = self.behind_intents.get(&txn) {
            return vec![wait.owner];
        }
        let Some(place) = self.waiting.get(&txn) else {
            return self.beside.get(&txn).map(|still| still.waiter).into_iter().collect();
        };
        let Some(entry) = self.keys.get(&place.key) else { return Vec::new() };
        let Some(position) = entry.queue.iter().rposition(|waiter| waiter.ticket == place.ticket) else {
            return Vec::new();
        };
        let mode = entry.queue[position].mode;
        let mut blockers = Vec::new();
        for ahead in entry.queue.range(..position).rev().filter(|ahead| ahead.txn != txn && ahead.mode.precedes(mode)) {
            blockers.push(ahead.txn);
            // A stronger mode conflicts with whatever a weaker one conflicts with.
            if ahead.mode.covers(mode) {
                return blockers;
            }
        }
        blockers.extend(entry.holders.blockers(txn, mode));
        blockers
    }

    /// Whether somebody may wait for a transaction; one with many locks is not looked at closely.
    fn is_awaited(&self, txn: TxnId) -> bool {
        let held = self.held.get(&txn).map_or(&[][..], Vec::as_slice);
        let is_wanted = |key: &Bytes| self.keys.get(key).is_some_and(|entry| !entry.queue.is_empty());
        held.len() > LOOKED_AT_MAX
            || held.iter().any(is_wanted)
            || self.behind_intents.values().any(|wait| wait.owner == txn)
    }

    /// A cycle of waits through `start`, beginning and ending with it.
    pub(super) fn find_cycle(&self, start: TxnId) -> Option<Vec<TxnId>> {
        let is_awaited =
            || self.is_awaited(start) || self.companion(start).is_some_and(|companion| self.is_awaited(companion));
        if !is_awaited() {
            return None;
        }
        let mut seen = AHashSet::new();
        let mut path = vec![start];
        let mut pending = vec![self.blockers(start)];
        while let Some(next) = pending.last_mut() {
            match next.pop() {
                Some(txn) if txn == start => {
                    path.push(start);
                    return Some(path);
                }
                Some(txn) if seen.insert(txn) => {
                    path.push(txn);
                    pending.push(self.blockers(txn));
                }
                Some(_) => {}
                None => {
                    pending.pop();
                    path.pop();
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proto::kv::LockMode;
    use std::collections::BTreeSet;

    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::locks::state::Answer;

    /// Whom a transaction waits for as the words have it: every conflicting holder, and every conflicting request ahead.
    fn all_in_the_way(state: &State, txn: TxnId) -> BTreeSet<TxnId> {
        let Some(entry) = state.waiting.get(&txn).and_then(|place| state.keys.get(&place.key)) else {
            return BTreeSet::new();
        };
        let Some(own) = entry.queue.iter().position(|waiter| waiter.txn == txn) else { return BTreeSet::new() };
        let ahead = entry.queue.range(..own).map(|waiter| (waiter.txn, waiter.mode));
        let others = entry.holders.iter().map(|holder| (holder.txn, holder.mode)).chain(ahead);
        let in_the_way = others.filter(|(other, mode)| *other != txn && mode.conflicts(entry.queue[own].mode));
        in_the_way.map(|(other, _)| other).collect()
    }

    fn reachable(start: TxnId, next: impl Fn(TxnId) -> BTreeSet<TxnId>) -> BTreeSet<TxnId> {
        let (mut found, mut pending) = (BTreeSet::new(), vec![start]);
        while let Some(txn) = pending.pop() {
            pending.extend(next(txn).into_iter().filter(|txn| found.insert(*txn)));
        }
        found
    }

    proptest! {
        #[test]
        fn what_is_left_out_changes_no_answer(requests in prop::collection::vec((1..8_u64, 0..4_usize, 0..4_usize), 1..40)) {
            let modes = [LockMode::KeyShare.into(), LockMode::Share.into(), LockMode::NoKeyUpdate.into(), LockMode::Update.into()];
            let mut state = State::default();
            let mut kept = Vec::new();
            for (txn, key, mode) in requests {
                let txn = TxnId(txn);
                if state.waiting.contains_key(&txn) {
                    continue;
                }
                match state.request(txn, &Bytes::from(vec![key as u8]), modes[mode], true) {
                    Answer::Wait { verdict, .. } => kept.push(verdict),
                    Answer::Deadlock(cycle) => prop_assert_eq!(cycle.first(), cycle.last()),
                    Answer::Granted | Answer::Busy => {}
                }
                for txn in (1..8).map(TxnId) {
                    let all = reachable(txn, |txn| all_in_the_way(&state, txn));
                    prop_assert!(!all.contains(&txn), "a cycle was let in");
                    prop_assert_eq!(reachable(txn, |txn| state.blockers(txn).into_iter().collect()), all);
                }
            }
        }
    }
}
