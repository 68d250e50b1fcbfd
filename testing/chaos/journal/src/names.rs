//! Changes to the names in directories, and the names without some of them.

use std::collections::BTreeMap;

use crate::{frames, number, put_frame};

/// Part of the format, never reuse.
const CREATED: u8 = 1;
const REMOVED: u8 = 2;
const RENAMED: u8 = 3;
const SYNCED: u8 = 4;
const CANCELLED: u8 = 5;

/// A name in a directory, by the directory's inode.
pub type Place = (u64, Vec<u8>);
/// The inode behind each name.
pub type Names = BTreeMap<Place, u64>;

/// A record of the stream of names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NameRecord {
    /// A file or directory has got a name.
    Created {
        /// Which.
        place: Place,
        /// What is behind it.
        inode: u64,
    },
    /// A name is taken away.
    Removed {
        /// Which.
        place: Place,
        /// What was behind it.
        inode: u64,
    },
    /// A name becomes another one.
    Renamed {
        /// The old one.
        from: Place,
        /// The new one.
        to: Place,
        /// What is behind it.
        inode: u64,
        /// What was behind the new one, or 0.
        replaced: u64,
    },
    /// What is recorded below a position of the stream about names of a directory is durable.
    Synced {
        /// Which directory.
        directory: u64,
        /// Up to where.
        upto: u64,
    },
    /// The creation recorded at a position was taken back before it was durable.
    Cancelled(u64),
}

impl NameRecord {
    /// Appends it to a stream.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Created { place: (directory, name), inode } => put_frame(out, CREATED, &[*directory, *inode], name),
            Self::Removed { place: (directory, name), inode } => put_frame(out, REMOVED, &[*directory, *inode], name),
            Self::Renamed { from, to, inode, replaced } => {
                let numbers = [from.0, to.0, *inode, *replaced, from.1.len() as u64];
                put_frame(out, RENAMED, &numbers, &[from.1.as_slice(), to.1.as_slice()].concat());
            }
            Self::Synced { directory, upto } => put_frame(out, SYNCED, &[*directory, *upto], &[]),
            Self::Cancelled(position) => put_frame(out, CANCELLED, &[*position], &[]),
        }
    }

    fn decode(kind: u8, mut body: &[u8]) -> Option<Self> {
        let first = number(&mut body)?;
        if kind == CANCELLED {
            return Some(Self::Cancelled(first));
        }
        let second = number(&mut body)?;
        Some(match kind {
            CREATED => Self::Created { place: (first, body.to_vec()), inode: second },
            REMOVED => Self::Removed { place: (first, body.to_vec()), inode: second },
            SYNCED => Self::Synced { directory: first, upto: second },
            RENAMED => {
                let (inode, replaced, length) = (number(&mut body)?, number(&mut body)?, number(&mut body)?);
                let (from, to) = body.split_at_checked(usize::try_from(length).ok()?)?;
                Self::Renamed { from: (first, from.to_vec()), to: (second, to.to_vec()), inode, replaced }
            }
            _ => return None,
        })
    }

    /// Whether it changes names of a directory.
    pub fn concerns(&self, directory: u64) -> bool {
        match self {
            Self::Created { place, .. } | Self::Removed { place, .. } => place.0 == directory,
            Self::Renamed { from, to, .. } => from.0 == directory || to.0 == directory,
            Self::Synced { .. } | Self::Cancelled(_) => false,
        }
    }

    /// The inode that is kept aside for it.
    pub fn aside(&self) -> Option<u64> {
        match self {
            Self::Removed { inode, .. } => Some(*inode),
            Self::Renamed { replaced, .. } if *replaced != 0 => Some(*replaced),
            _ => None,
        }
    }

    fn revert(&self, names: &mut Names) {
        match self {
            Self::Created { place, .. } => {
                names.remove(place);
            }
            Self::Removed { place, inode } => {
                names.insert(place.clone(), *inode);
            }
            Self::Renamed { from, to, inode, replaced } => {
                names.remove(to);
                if *replaced != 0 {
                    names.insert(to.clone(), *replaced);
                }
                names.insert(from.clone(), *inode);
            }
            Self::Synced { .. } | Self::Cancelled(_) => {}
        }
    }

    fn repeat(&self, names: &mut Names) {
        match self {
            Self::Created { place, inode } => {
                names.insert(place.clone(), *inode);
            }
            Self::Removed { place, inode } => remove(names, place, *inode),
            Self::Renamed { from, to, inode, .. } => {
                remove(names, from, *inode);
                names.insert(to.clone(), *inode);
            }
            Self::Synced { .. } | Self::Cancelled(_) => {}
        }
    }
}

fn remove(names: &mut Names, place: &Place, inode: u64) {
    if names.get(place) == Some(&inode) {
        names.remove(place);
    }
}

/// Changes of a stream that happened, each with its position and whether it is durable, in order.
pub fn changes(stream: &[u8]) -> Vec<(u64, NameRecord, bool)> {
    let mut changes: Vec<(u64, NameRecord, bool)> = Vec::new();
    for (position, kind, body) in frames(stream) {
        match NameRecord::decode(kind, body) {
            None => {}
            Some(NameRecord::Cancelled(cancelled)) => changes.retain(|(at, ..)| *at != cancelled),
            Some(NameRecord::Synced { directory, upto }) => {
                let synced = changes.iter_mut().filter(|(at, record, _)| *at < upto && record.concerns(directory));
                synced.for_each(|(.., durable)| *durable = true);
            }
            Some(record) => changes.push((position, record, false)),
        }
    }
    changes
}

/// The names that are left of those found when, besides what is durable, the first few other changes are kept.
pub fn undo(mut names: Names, changes: &[(u64, NameRecord, bool)], kept: usize) -> Names {
    changes.iter().rev().for_each(|(_, record, _)| record.revert(&mut names));
    let mut open = 0;
    for (_, record, durable) in changes {
        open += usize::from(!durable);
        if *durable || open <= kept {
            record.repeat(&mut names);
        }
    }
    names
}

#[cfg(test)]
mod tests;
