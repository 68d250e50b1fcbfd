//! Where the newest entries of a replica's journals begin.
//!
//! The change feed asks many times a second for what is new in a journal, whose last bucket of the histogram keeps growing between
//! scans. Entries are written nearly in key order, so the lowest key since some time leaves out almost all older ones.

use std::collections::{HashMap, VecDeque};

use proto::Timestamp;

/// Entries that are noted together, and so many groups for each place. A feed that is further behind reads whole buckets.
const GROUP_ENTRIES: u32 = 32;
const GROUPS_MAX: usize = 32;

/// Covers every entry after a timestamp.
#[derive(Clone, Debug)]
pub(crate) struct JournalTails {
    complete_after: Timestamp,
    /// By the table's part of the key.
    places: HashMap<Vec<u8>, Tail>,
}

#[derive(Clone, Debug, Default)]
struct Tail {
    /// The newest timestamp of the groups that were dropped.
    forgotten: Timestamp,
    groups: VecDeque<Group>,
}

#[derive(Clone, Debug)]
struct Group {
    entries: u32,
    newest: Timestamp,
    lowest: Vec<u8>,
}

impl JournalTails {
    /// For a replica that has no version after a timestamp.
    pub(crate) fn after(complete_after: Timestamp) -> Self {
        Self { complete_after, places: HashMap::new() }
    }

    pub(crate) fn note(&mut self, key: &[u8], ts: Timestamp) {
        let place = proto::table_part(key);
        let tail = match self.places.get_mut(place) {
            Some(tail) => tail,
            None => self.places.entry(place.to_vec()).or_default(),
        };
        match tail.groups.back_mut().filter(|group| group.entries < GROUP_ENTRIES) {
            Some(group) => {
                (group.entries, group.newest) = (group.entries + 1, group.newest.max(ts));
                if *key < group.lowest[..] {
                    key.clone_into(&mut group.lowest);
                }
            }
            None => tail.groups.push_back(Group { entries: 1, newest: ts, lowest: key.to_vec() }),
        }
        if tail.groups.len() > GROUPS_MAX {
            tail.forgotten = tail.groups.pop_front().map_or(tail.forgotten, |group| group.newest.max(tail.forgotten));
        }
    }

    /// Keys of a place, one of which is at or below each of its entries after a timestamp; `None` if that is too long ago.
    pub(crate) fn lower_bounds(&self, place: &[u8], since: Timestamp) -> Option<impl Iterator<Item = &[u8]>> {
        let tail = self.places.get(place);
        let is_known = since >= self.complete_after && tail.is_none_or(|tail| since >= tail.forgotten);
        let newer = tail.into_iter().flat_map(|tail| &tail.groups).filter(move |group| group.newest > since);
        is_known.then(|| newer.map(|group| &group.lowest[..]))
    }
}
