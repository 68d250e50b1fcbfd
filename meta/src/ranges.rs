//! The range map: sorted, without gap or overlap.
//!
//! Held by the meta group's members and, merged from what changed, by everybody who asks them ([`RangeTable::merge`]).
//! A clone shares all of the map that neither of the two has changed.
//!
//! # Invariants
//! * After a successful [`RangeTable::put`] the ranges cover the key space.
//! * A record never gives way to one of a lower epoch.
//! * Each record carries the version that brought it, and replaces what it overlaps. So the records above a version,
//!   laid over the map of that version, make the present map.

use std::sync::Arc;

use bytes::Bytes;
use kv::{Tile, Tiling};
use proto::meta::{PinBorders, PlacementRule, PutReplication, RangeDescriptor, Ranges};

/// A range as the map holds it.
#[derive(Clone, Debug, PartialEq)]
struct Entry(Arc<RangeDescriptor>);

impl Tile for Entry {
    fn start(&self) -> &Bytes {
        &self.0.start
    }

    fn end(&self) -> &Bytes {
        &self.0.end
    }

    fn version(&self) -> u64 {
        self.0.version
    }
}

/// A range map and its version.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RangeTable {
    map: Tiling<Entry>,
    version: u64,
}

impl RangeTable {
    /// A map as it was stored.
    pub(crate) fn restore(ranges: impl IntoIterator<Item = RangeDescriptor>, version: u64) -> Self {
        let mut table = Self { map: Tiling::default(), version };
        ranges.into_iter().for_each(|range| table.lay(range));
        table
    }

    fn lay(&mut self, range: RangeDescriptor) {
        self.map.lay(Entry(Arc::new(range)));
    }

    /// Grows with every change.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// How many ranges there are.
    pub fn len(&self) -> usize {
        self.map.len()
    }

    /// Whether the cluster has no ranges yet.
    pub fn is_empty(&self) -> bool {
        self.map.is_empty()
    }

    /// The ranges in key order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<RangeDescriptor>> {
        self.map.iter().map(|entry| &entry.0)
    }

    /// The range that holds a key.
    pub(crate) fn at(&self, key: &[u8]) -> Option<&RangeDescriptor> {
        self.map.at(key).map(|entry| &*entry.0)
    }

    /// A copy of the ranges in key order.
    pub fn to_vec(&self) -> Vec<RangeDescriptor> {
        self.iter().map(|range| RangeDescriptor::clone(range)).collect()
    }

    /// The ranges that another map does not have in the same form.
    pub(crate) fn without<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a RangeDescriptor> {
        let unshared = self.map.unshared(&other.map).map(|entry| &*entry.0);
        unshared.filter(|range| other.at(&range.start) != Some(*range))
    }

    /// The ranges that changed after a version.
    pub fn since(&self, version: u64) -> Vec<RangeDescriptor> {
        match version {
            0 => self.to_vec(),
            _ => self.map.since(version).map(|entry| RangeDescriptor::clone(&entry.0)).collect(),
        }
    }

    /// Takes over what a member answered to `since` of the own version, or of an earlier one.
    pub fn merge(&mut self, answer: Ranges) {
        if answer.version > self.version {
            self.version = answer.version;
            answer.ranges.into_iter().for_each(|range| self.lay(range));
        }
    }

    /// Puts ranges over those they overlap. Records older than what is known are skipped. Refused, without a change, if
    /// the map would get a gap; a map that stays the same keeps its version.
    pub(crate) fn put(&mut self, ranges: Vec<RangeDescriptor>, version: u64) -> Result<(), String> {
        let news: Vec<RangeDescriptor> = ranges.into_iter().filter_map(|range| self.news(range)).collect();
        let borders: Vec<Bytes> = news.iter().map(|range| range.start.clone()).collect();
        let mut table = self.clone();
        table.replace(news, version);
        if !borders.iter().all(|start| table.map.is_seamless_at(start)) {
            return Err("the range map would get a gap".to_owned());
        }
        let is_newest =
            |new: &RangeDescriptor| self.map.overlapping(&new.start, &new.end).all(|old| old.0.epoch <= new.epoch);
        assert!(table.without(self).all(is_newest), "a record never gives way to one of a lower epoch");
        debug_assert!(table.is_whole() || !self.is_whole(), "the ranges go on covering the key space");
        *self = table;
        Ok(())
    }

    fn is_whole(&self) -> bool {
        let mut end = None;
        let is_seamless = self.iter().all(|range| end.replace(&range.end).map_or(&[][..], |end| end) == range.start);
        is_seamless && end.is_some_and(Bytes::is_empty)
    }

    fn replace(&mut self, ranges: Vec<RangeDescriptor>, version: u64) {
        for range in ranges {
            debug_assert!(version >= self.version, "a change is above every version that a node may know");
            self.lay(RangeDescriptor { version, ..range });
            self.version = version;
        }
    }

    /// Sets the replication factor and the rule of the ranges inside a span.
    pub(crate) fn put_replication(&mut self, put: &PutReplication, version: u64) {
        let inside = |range: &&RangeDescriptor| {
            range.start >= put.start && (put.end.is_empty() || (!range.end.is_empty() && range.end <= put.end))
        };
        let (replication_factor, rule) = (put.replication_factor, put.rule.clone());
        let rule = rule.filter(|rule| *rule != PlacementRule::default());
        let ranges = self.map.overlapping(&put.start, &put.end).map(|entry| &*entry.0).filter(inside);
        let other = ranges.filter(|range| range.replication_factor != replication_factor || range.rule != rule);
        let changed = other.map(|range| RangeDescriptor { replication_factor, rule: rule.clone(), ..range.clone() });
        self.replace(changed.collect(), version);
    }

    /// Pins borders, or lets them be merged away.
    pub(crate) fn pin(&mut self, pin: &PinBorders, version: u64) {
        let starting = pin.keys.iter().filter_map(|key| self.at(key).filter(|range| range.start == *key));
        let other = starting.filter(|range| range.automatic == pin.pinned);
        let changed = other.map(|range| RangeDescriptor { automatic: !pin.pinned, ..range.clone() });
        self.replace(changed.collect(), version);
    }

    /// The record as it is to be put; `None` if it is old or says nothing new. What only the map knows is inherited.
    fn news(&self, mut range: RangeDescriptor) -> Option<RangeDescriptor> {
        if self.map.overlapping(&range.start, &range.end).any(|known| known.0.epoch > range.epoch) {
            return None;
        }
        let Some(known) = self.at(&range.start) else { return Some(range) };
        range.version = known.version;
        range.rule.clone_from(&known.rule);
        if range.replication_factor == 0 {
            range.replication_factor = known.replication_factor;
        }
        if range.shard == known.shard {
            range.automatic = known.automatic;
        }
        (*known != range).then_some(range)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(shard: u64, start: &'static str, end: &'static str, epoch: u64) -> RangeDescriptor {
        RangeDescriptor { shard, start: start.into(), end: end.into(), epoch, ..RangeDescriptor::default() }
    }

    fn shards(table: &RangeTable) -> Vec<(u64, u64)> {
        table.iter().map(|range| (range.shard, range.epoch)).collect()
    }

    fn one() -> RangeTable {
        RangeTable::restore([range(1, "", "", 1)], 1)
    }

    #[test]
    fn a_split_replaces_one_range_by_its_parts() {
        let mut table = one();
        assert_eq!(table.put(vec![range(1, "", "m", 2), range(2, "m", "", 2)], 5), Ok(()));
        assert_eq!(shards(&table), [(1, 2), (2, 2)]);
        assert_eq!(table.put(vec![range(2, "m", "t", 3), range(3, "t", "", 3)], 6), Ok(()));
        assert_eq!(shards(&table), [(1, 2), (2, 3), (3, 3)]);
        assert_eq!(table.version(), 6);
    }

    #[test]
    fn a_map_with_a_gap_is_refused() {
        for put in [range(1, "", "m", 2), range(1, "m", "", 2), range(1, "a", "m", 2)] {
            let mut table = one();
            assert!(table.put(vec![put], 5).is_err());
            assert_eq!(table, one());
        }
    }

    #[test]
    fn an_older_record_changes_nothing() {
        let mut table = one();
        table.put(vec![range(1, "", "m", 3), range(2, "m", "", 3)], 5).expect("a split");
        let before = table.clone();
        assert_eq!(table.put(vec![range(1, "", "", 2)], 6), Ok(()));
        assert_eq!(table.put(vec![range(1, "", "m", 3)], 7), Ok(()));
        assert_eq!(table, before, "the same record makes no new version");
    }

    #[test]
    fn parts_inherit_the_replication_factor() {
        let mut table = one();
        table.put_replication(&PutReplication { replication_factor: 5, ..PutReplication::default() }, 2);
        table.put(vec![range(1, "", "m", 2), range(2, "m", "", 2)], 3).expect("a split");
        assert!(table.iter().all(|range| range.replication_factor == 5));
        table.put_replication(&PutReplication { start: "m".into(), ..PutReplication::default() }, 4);
        assert_eq!(table.iter().map(|range| range.replication_factor).collect::<Vec<_>>(), [5, 0]);
    }

    #[test]
    fn a_border_stays_pinned_whatever_its_shard_reports() {
        let mut table = one();
        let right = RangeDescriptor { automatic: true, ..range(2, "m", "", 2) };
        table.put(vec![range(1, "", "m", 2), right.clone()], 2).expect("a split");
        assert!(table.at(b"m").is_some_and(|range| range.automatic));
        table.pin(&PinBorders { keys: vec!["m".into()], pinned: true }, 3);
        table.put(vec![RangeDescriptor { epoch: 3, ..right }], 4).expect("a new epoch");
        assert!(table.at(b"m").is_some_and(|range| !range.automatic && range.epoch == 3));
    }

    #[test]
    fn whoever_merges_what_changed_has_the_whole_map() {
        let mut table = one();
        let mut copies = vec![RangeTable::default()];
        let mut border = 1..100;
        for version in 2..40u64 {
            // Halve the last range, or merge the last two.
            let last = table.iter().last().expect("there is one").clone();
            let put = if version % 5 == 4 {
                let mut all = table.iter().rev_two();
                let (left, right) = (all.remove(0), all.remove(0));
                vec![RangeDescriptor { end: right.end, epoch: version, ..left }]
            } else {
                let at = Bytes::from(format!("{:03}", border.next().expect("enough borders")));
                let left = RangeDescriptor { end: at.clone(), epoch: version, ..RangeDescriptor::clone(&last) };
                vec![
                    left,
                    RangeDescriptor { shard: version, start: at, epoch: version, ..RangeDescriptor::clone(&last) },
                ]
            };
            table.put(put, version).expect("no gap");
            for copy in &mut copies {
                // Each asks at another rhythm.
                if version % (copy.version() % 3 + 1) == 0 {
                    copy.merge(Ranges { version: table.version(), ranges: table.since(copy.version()) });
                    assert_eq!(*copy, table);
                }
            }
            copies.push(table.clone());
        }
    }

    trait LastTwo {
        fn rev_two(self) -> Vec<RangeDescriptor>;
    }

    impl<'a, I: Iterator<Item = &'a Arc<RangeDescriptor>>> LastTwo for I {
        fn rev_two(self) -> Vec<RangeDescriptor> {
            let all: Vec<&Arc<RangeDescriptor>> = self.collect();
            all[all.len() - 2..].iter().map(|range| RangeDescriptor::clone(range)).collect()
        }
    }
}
