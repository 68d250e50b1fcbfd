//! The modes in a shard's lock table, and which of them conflict. A coordinator keeps the same account of its own locks.

use crate::{
    ObjectModes,
    kv::{LockMode, TableStep},
};

/// How a key is locked. Rows, tables and objects never share a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeldMode {
    Row(LockMode),
    Table(TableMode),
    Object(ObjectModes),
}

/// A lock on the rows of a table as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableMode {
    /// The holder locks rows without writing them.
    Locking,
    /// The holder writes rows.
    Writing,
    /// Nobody else begins to lock rows.
    Closing,
    /// Nobody writes rows. Several transactions may ask for that.
    Frozen,
    /// Nobody else writes rows.
    SoleWriter,
    /// Nobody else locks rows.
    Exclusive,
}

impl LockMode {
    /// The mode of this strength that announces no write.
    #[must_use]
    pub fn only_locking(self) -> Self {
        match self {
            Self::Share => Self::ForShare,
            Self::NoKeyUpdate => Self::ForNoKeyUpdate,
            Self::Update => Self::ForUpdate,
            other => other,
        }
    }

    /// Which of PostgreSQL's four strengths it has. These are ordered, and all that a node of the first release knows.
    #[must_use]
    pub fn strength(self) -> Self {
        match self {
            Self::ForShare | Self::Probe => Self::Share,
            Self::ForNoKeyUpdate => Self::NoKeyUpdate,
            Self::ForUpdate => Self::Update,
            other => other,
        }
    }

    pub fn writes(self) -> bool {
        matches!(self, Self::NoKeyUpdate | Self::Update)
    }

    /// The lock on the row's table that precedes it.
    pub fn table_mode(self) -> TableMode {
        if self == self.only_locking() { TableMode::Locking } else { TableMode::Writing }
    }

    /// What a transaction holds that has both.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        let strength = self.strength().max(other.strength());
        let only_locks = self == self.only_locking() && other == other.only_locking();
        if only_locks { strength.only_locking() } else { strength }
    }

    fn conflicts(self, other: Self) -> bool {
        if let (Self::Probe, mode) | (mode, Self::Probe) = (self, other) {
            return mode.writes();
        }
        match (self.strength(), other.strength()) {
            (Self::KeyShare, mode) | (mode, Self::KeyShare) => mode == Self::Update,
            modes => modes != (Self::Share, Self::Share),
        }
    }
}

impl TableMode {
    /// What a transaction holds that has both.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        match (self.min(other), self.max(other)) {
            (Self::Writing, Self::Frozen) => Self::SoleWriter,
            (Self::Closing, Self::Frozen | Self::SoleWriter) => Self::Exclusive,
            (_, stronger) => stronger,
        }
    }

    fn conflicts(self, other: Self) -> bool {
        match (self.min(other), self.max(other)) {
            (Self::Locking, stronger) => stronger == Self::Exclusive,
            (Self::Writing, stronger) => stronger >= Self::Frozen,
            modes => modes != (Self::Frozen, Self::Frozen),
        }
    }
}

impl From<TableStep> for TableMode {
    fn from(step: TableStep) -> Self {
        match step {
            TableStep::Close => Self::Closing,
            TableStep::Freeze => Self::Frozen,
            TableStep::Empty | TableStep::Exclusive => Self::Exclusive,
        }
    }
}

impl HeldMode {
    /// Is waited for, but never held.
    pub const PROBE: Self = Self::Row(LockMode::Probe);

    /// Every mode of rows and tables at the place of its code (`kv::HeldLock::mode`). Codes are stored: never reuse one.
    const CODES: [Self; 13] = [
        Self::Row(LockMode::KeyShare),
        Self::Row(LockMode::Share),
        Self::Row(LockMode::NoKeyUpdate),
        Self::Row(LockMode::Update),
        Self::Table(TableMode::Writing),
        Self::Table(TableMode::Closing),
        Self::Table(TableMode::Exclusive),
        Self::Table(TableMode::Frozen),
        Self::Row(LockMode::ForShare),
        Self::Row(LockMode::ForNoKeyUpdate),
        Self::Row(LockMode::ForUpdate),
        Self::Table(TableMode::Locking),
        Self::Table(TableMode::SoleWriter),
    ];

    /// Whether two transactions cannot hold these on one key.
    pub fn conflicts(self, other: Self) -> bool {
        match (self, other) {
            (Self::Row(one), Self::Row(other)) => one.conflicts(other),
            (Self::Table(one), Self::Table(other)) => one.conflicts(other),
            (Self::Object(one), Self::Object(other)) => one.conflicts(other),
            _ => false,
        }
    }

    /// What a transaction holds that has both.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        match (self, other) {
            (Self::Row(one), Self::Row(other)) => Self::Row(one.with(other)),
            (Self::Table(one), Self::Table(other)) => Self::Table(one.with(other)),
            (Self::Object(one), Self::Object(other)) => Self::Object(one.with(other)),
            _ => other,
        }
    }

    /// Whether its holder has `other`, too.
    pub fn covers(self, other: Self) -> bool {
        self.with(other) == self
    }

    /// Whether a request for `other` waits for a holder of this.
    pub fn keeps_out(self, other: Self) -> bool {
        self.conflicts(other) || self == Self::Table(TableMode::Closing)
    }

    /// Whether a queued request for `other` waits for an earlier request for this.
    pub fn precedes(self, other: Self) -> bool {
        self != Self::PROBE && other != Self::PROBE && self.keeps_out(other)
    }

    /// Whether a request that no holder conflicts with is granted ahead of the queue. PostgreSQL does that for rows.
    pub fn skips_queue(self) -> bool {
        matches!(self, Self::Row(mode) if mode != LockMode::Share)
    }

    /// As `kv::HeldLock::mode`.
    pub fn code(self) -> u32 {
        match self {
            Self::Object(modes) => modes.code(),
            _ => Self::CODES.iter().take_while(|mode| **mode != self).count() as u32,
        }
    }

    pub fn from_code(code: u32) -> Option<Self> {
        Self::CODES.get(code as usize).copied().or_else(|| ObjectModes::from_code(code).map(Self::Object))
    }
}

impl From<LockMode> for HeldMode {
    fn from(mode: LockMode) -> Self {
        Self::Row(mode)
    }
}

impl From<TableMode> for HeldMode {
    fn from(mode: TableMode) -> Self {
        Self::Table(mode)
    }
}

#[cfg(test)]
mod tests {
    use std::mem::discriminant;

    use super::{
        HeldMode,
        LockMode::{KeyShare, NoKeyUpdate, Probe, Share, Update},
    };

    #[test]
    fn a_mode_survives_its_code() {
        assert!(HeldMode::CODES.into_iter().all(|mode| HeldMode::from_code(mode.code()) == Some(mode)));
        assert_eq!(HeldMode::from_code(HeldMode::PROBE.code()), None);
    }

    #[test]
    fn row_modes_conflict_as_in_postgresql() {
        let table = [
            (KeyShare, [false, false, false, true]),
            (Share, [false, false, true, true]),
            (NoKeyUpdate, [false, true, true, true]),
            (Update, [true, true, true, true]),
        ];
        for (mode, row) in table {
            for (other, expected) in [KeyShare, Share, NoKeyUpdate, Update].into_iter().zip(row) {
                assert_eq!(mode.conflicts(other), expected, "{mode:?} and {other:?}");
                assert_eq!(mode.only_locking().conflicts(other), expected, "{mode:?} and {other:?}");
            }
            assert_eq!((Probe.conflicts(mode), Probe.conflicts(mode.only_locking())), (mode >= NoKeyUpdate, false));
        }
    }

    #[test]
    fn two_modes_together_conflict_with_all_that_either_does() {
        for one in HeldMode::CODES {
            let alike = HeldMode::CODES.into_iter().filter(|other| discriminant(other) == discriminant(&one));
            for (other, third) in alike.flat_map(|other| HeldMode::CODES.map(|third| (other, third))) {
                let both = one.with(other);
                assert!(both == other.with(one) && both.covers(one), "{one:?} and {other:?}");
                assert!(both.conflicts(third) || !one.conflicts(third), "{one:?} and {other:?} against {third:?}");
            }
        }
    }
}
