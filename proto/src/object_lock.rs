//! Locks on objects of the catalog: what is locked, and PostgreSQL's eight table lock modes.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::SYSTEM_STORAGE;

/// The index id of their keys in the system range. No such key ever has a value.
const OBJECT_LOCKS_INDEX: u32 = 26;

/// Codes of sets of modes begin here, above those of row locks (`kv::HeldLock::mode`).
const FIRST_CODE: u32 = 256;

/// A lock mode, in PostgreSQL's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectMode {
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
}

/// Each mode with its name in `pg_locks` and the modes that it conflicts with, the weakest in the lowest bit.
const MODES: [(&str, u8); 8] = [
    ("AccessShareLock", 0b1000_0000),
    ("RowShareLock", 0b1100_0000),
    ("RowExclusiveLock", 0b1111_0000),
    ("ShareUpdateExclusiveLock", 0b1111_1000),
    ("ShareLock", 0b1110_1100),
    ("ShareRowExclusiveLock", 0b1111_1100),
    ("ExclusiveLock", 0b1111_1110),
    ("AccessExclusiveLock", 0b1111_1111),
];

impl ObjectMode {
    /// As `pg_locks` shows it.
    pub fn name(self) -> &'static str {
        MODES[self as usize].0
    }
}

/// Modes that one transaction holds on one object. They are not ordered by strength, so it keeps them all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectModes(u8);

impl From<ObjectMode> for ObjectModes {
    fn from(mode: ObjectMode) -> Self {
        Self(1 << mode as u8)
    }
}

impl ObjectModes {
    /// Those of queries and DML. None of them conflicts with another.
    pub const WEAK: Self = Self(0b111);

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    pub fn contains(self, other: Self) -> bool {
        other.without(self).is_empty()
    }

    /// Whether two transactions cannot hold these on one object.
    pub fn conflicts(self, other: Self) -> bool {
        self.entries().any(|(_, conflicting)| conflicting & other.0 != 0)
    }

    /// The name of the last of them.
    pub fn name(self) -> Option<&'static str> {
        self.entries().last().map(|(name, _)| name)
    }

    fn entries(self) -> impl Iterator<Item = (&'static str, u8)> {
        MODES.into_iter().enumerate().filter(move |(at, _)| self.0 & (1 << at) != 0).map(|(_, entry)| entry)
    }

    /// As `kv::HeldLock::mode`.
    pub fn code(self) -> u32 {
        FIRST_CODE + u32::from(self.0)
    }

    pub fn from_code(code: u32) -> Option<Self> {
        u8::try_from(code.checked_sub(FIRST_CODE)?).ok().map(Self)
    }
}

/// What is locked. Objects are locked in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LockedObject {
    /// Its kind: [`Self::RELATION`], or one that the catalog numbers.
    pub class: u8,
    /// 0 for what all databases share.
    pub database: u32,
    pub id: u64,
}

impl LockedObject {
    /// The class of what LOCK TABLE locks.
    pub const RELATION: u8 = 0;

    pub fn relation(database: u32, oid: u32) -> Self {
        Self { class: Self::RELATION, database, id: oid.into() }
    }

    /// The keys of all relations.
    pub fn relations() -> crate::kv::Span {
        let start = Bytes::from(
            [&SYSTEM_STORAGE.to_be_bytes()[..], &OBJECT_LOCKS_INDEX.to_be_bytes(), &[Self::RELATION]].concat(),
        );
        crate::kv::Span { end: crate::after_prefix(&start), start }
    }

    /// Whether these modes on it conflict with a fast-path lock.
    pub fn is_strong(self, modes: ObjectModes) -> bool {
        self.class == Self::RELATION && modes.conflicts(ObjectModes::WEAK)
    }

    /// Its key in the lock table.
    pub fn key(self) -> Bytes {
        let mut key = BytesMut::with_capacity(21);
        key.put_u32(SYSTEM_STORAGE);
        key.put_u32(OBJECT_LOCKS_INDEX);
        key.put_u8(self.class);
        key.put_u32(self.database);
        key.put_u64(self.id);
        key.freeze()
    }

    pub fn from_key(mut key: &[u8]) -> Option<Self> {
        ((key.try_get_u32().ok()?, key.try_get_u32().ok()?) == (SYSTEM_STORAGE, OBJECT_LOCKS_INDEX)).then_some(())?;
        Some(Self { class: key.try_get_u8().ok()?, database: key.try_get_u32().ok()?, id: key.try_get_u64().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_are_mutual_and_weak_modes_have_none() {
        for (one, other) in
            (0..8).flat_map(|one| (0..8).map(move |other| (ObjectModes(1 << one), ObjectModes(1 << other))))
        {
            assert_eq!(one.conflicts(other), other.conflicts(one), "{one:?} and {other:?}");
        }
        assert!(!ObjectModes::WEAK.conflicts(ObjectModes::WEAK));
        let share = ObjectModes::from(ObjectMode::Share);
        assert!(!share.conflicts(share) && share.with(ObjectMode::RowExclusive.into()).conflicts(share));
    }

    #[test]
    fn keys_and_codes_are_read_back() {
        let object = LockedObject { class: 3, database: 5, id: u64::MAX };
        assert_eq!(LockedObject::from_key(&object.key()), Some(object));
        assert_eq!(LockedObject::from_key(&[1; 21]), None);
        assert_eq!(ObjectModes::from_code(ObjectModes::WEAK.code()), Some(ObjectModes::WEAK));
        assert_eq!(ObjectModes::from_code(FIRST_CODE - 1), None);
    }
}
