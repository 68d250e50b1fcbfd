//! Those who hold one key.
//!
//! A row mostly has one holder. A table has one for each transaction that has locked a row of it, which can be thousands in a few modes.
//! So holders are grouped by mode, and a request looks only at the groups that conflict with it.

use std::collections::BTreeMap;

use proto::TxnId;

use super::{Mode, state::Tenure};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Holder {
    pub(super) txn: TxnId,
    pub(super) mode: Mode,
    pub(super) tenure: Tenure,
}

/// Each transaction is in it once at most.
#[derive(Default)]
pub(super) struct Holders {
    /// Needs no allocation.
    inline: Option<Holder>,
    /// None is empty.
    groups: Vec<(Mode, BTreeMap<TxnId, Tenure>)>,
}

impl Holders {
    pub(super) fn is_empty(&self) -> bool {
        self.inline.is_none() && self.groups.is_empty()
    }

    pub(super) fn get(&self, txn: TxnId) -> Option<Holder> {
        let grouped = || self.groups.iter().find_map(|(mode, group)| Some((*mode, *group.get(&txn)?)));
        self.inline
            .filter(|held| held.txn == txn)
            .or_else(|| grouped().map(|(mode, tenure)| Holder { txn, mode, tenure }))
    }

    /// Adds a transaction that is not among them.
    pub(super) fn insert(&mut self, holder: Holder) {
        debug_assert_eq!(self.get(holder.txn), None, "a transaction holds a key once");
        if self.inline.is_none() {
            self.inline = Some(holder);
            return;
        }
        match self.groups.iter_mut().find(|(mode, _)| *mode == holder.mode) {
            Some((_, group)) => drop(group.insert(holder.txn, holder.tenure)),
            None => self.groups.push((holder.mode, BTreeMap::from([(holder.txn, holder.tenure)]))),
        }
    }

    pub(super) fn remove(&mut self, txn: TxnId) -> Option<Holder> {
        self.inline.take_if(|held| held.txn == txn).or_else(|| {
            let (mode, tenure) = self.groups.iter_mut().find_map(|(mode, group)| Some((*mode, group.remove(&txn)?)))?;
            self.groups.retain(|(_, group)| !group.is_empty());
            Some(Holder { txn, mode, tenure })
        })
    }

    /// Changes a transaction's lock. Answers whether it has one.
    pub(super) fn update(&mut self, txn: TxnId, change: impl FnOnce(Holder) -> Holder) -> bool {
        self.remove(txn).map(|held| self.insert(change(held))).is_some()
    }

    fn with_mode(&self, is_wanted: impl Fn(Mode) -> bool + Copy) -> impl Iterator<Item = Holder> {
        let groups = self.groups.iter().filter(move |(mode, _)| is_wanted(*mode));
        let grouped =
            groups.flat_map(|(mode, group)| group.iter().map(|(&txn, &tenure)| Holder { txn, mode: *mode, tenure }));
        self.inline.filter(|held| is_wanted(held.mode)).into_iter().chain(grouped)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Holder> {
        self.with_mode(|_| true)
    }

    /// The other transactions for which a request waits.
    pub(super) fn blockers(&self, txn: TxnId, mode: Mode) -> impl Iterator<Item = TxnId> {
        self.with_mode(move |held| held.keeps_out(mode)).map(|held| held.txn).filter(move |other| *other != txn)
    }

    /// Whether there is such a transaction.
    pub(super) fn keep_out(&self, txn: TxnId, mode: Mode) -> bool {
        self.blockers(txn, mode).next().is_some()
    }

    /// Whether another transaction has a mode that cannot be held beside this one.
    pub(super) fn conflict(&self, txn: TxnId, mode: Mode) -> bool {
        self.with_mode(|held| held.conflicts(mode)).any(|held| held.txn != txn)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proto::TableMode;

    use super::*;

    const MODES: [TableMode; 4] = [TableMode::Locking, TableMode::Writing, TableMode::Closing, TableMode::Frozen];

    proptest! {
        #[test]
        fn they_answer_as_a_plain_list_does(steps in prop::collection::vec((1..6_u64, 0..MODES.len(), any::<bool>()), 1..40)) {
            let (mut holders, mut list) = (Holders::default(), BTreeMap::new());
            for (number, (txn, mode, is_removed)) in (1..).zip(steps) {
                let holder @ Holder { txn, mode, .. } = Holder { txn: TxnId(txn), mode: MODES[mode].into(), tenure: Tenure(number) };
                if is_removed {
                    prop_assert_eq!(holders.remove(txn), list.remove(&txn));
                } else {
                    let was_held = holders.update(txn, |_| holder);
                    prop_assert_eq!(was_held, list.insert(txn, holder).is_some());
                    if !was_held {
                        holders.insert(holder);
                    }
                }
                prop_assert_eq!(&holders.iter().map(|held| (held.txn, held)).collect::<BTreeMap<_, _>>(), &list);
                prop_assert_eq!((holders.is_empty(), holders.get(txn)), (list.is_empty(), list.get(&txn).copied()));
                let others = || list.values().filter(|held| held.txn != txn);
                prop_assert_eq!(holders.blockers(txn, mode).count(), others().filter(|held| held.mode.keeps_out(mode)).count());
                prop_assert_eq!(holders.conflict(txn, mode), others().any(|held| held.mode.conflicts(mode)));
            }
        }
    }
}
