//! Lock modes and which of them conflict.

use proto::{ObjectModes, kv::LockMode};

/// A lock mode. Row modes are PostgreSQL's four, weakest first; table modes apply to whole tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mode {
    KeyShare,
    Share,
    NoKeyUpdate,
    Update,
    /// Somebody locks rows of the table.
    TableShared,
    /// Nobody else begins to lock rows of the table.
    TableClosing,
    /// Nobody else locks rows of the table.
    TableExclusive,
    /// Nobody locks rows of the table. Several transactions may ask for that.
    TableFrozen,
    /// Of an object of the catalog.
    Object(ObjectModes),
}

impl Mode {
    /// Whether two transactions cannot hold these on one key.
    pub(crate) fn conflicts(self, other: Self) -> bool {
        use Mode::{
            KeyShare, NoKeyUpdate, Object, Share, TableClosing, TableExclusive, TableFrozen, TableShared, Update,
        };
        match (self, other) {
            (Object(one), Object(other)) => one.conflicts(other),
            (Object(_), _) | (_, Object(_)) => false,
            (TableFrozen, mode) | (mode, TableFrozen) => matches!(mode, TableShared | TableClosing | TableExclusive),
            (KeyShare, mode) | (mode, KeyShare) => mode == Update,
            (Share, Share) => false,
            (Share | NoKeyUpdate | Update, Share | NoKeyUpdate | Update) => true,
            (TableShared, TableShared | TableClosing) | (TableClosing, TableShared) => false,
            (TableShared | TableClosing | TableExclusive, TableExclusive)
            | (TableExclusive, TableShared | TableClosing)
            | (TableClosing, TableClosing) => true,
            // Rows and tables never share a key.
            (Share | NoKeyUpdate | Update, TableShared | TableClosing | TableExclusive)
            | (TableShared | TableClosing | TableExclusive, Share | NoKeyUpdate | Update) => false,
        }
    }

    /// What a transaction holds that has both.
    pub(crate) fn with(self, other: Self) -> Self {
        match (self, other) {
            (Self::Object(one), Self::Object(other)) => Self::Object(one.with(other)),
            (Self::TableFrozen, mode) | (mode, Self::TableFrozen) if mode != Self::TableFrozen => Self::TableExclusive,
            _ => self.max(other),
        }
    }

    /// Whether its holder has `other`, too.
    pub(crate) fn covers(self, other: Self) -> bool {
        self.with(other) == self
    }

    /// Whether a request for `other` waits for one who has this, or has asked for it before.
    pub(crate) fn keeps_out(self, other: Self) -> bool {
        self.conflicts(other) || (self == Self::TableClosing && other == Self::TableShared)
    }
}

impl Mode {
    /// Every mode of rows and tables at the place of its code (`kv::HeldLock::mode`).
    const CODES: [Self; 8] = [
        Self::KeyShare,
        Self::Share,
        Self::NoKeyUpdate,
        Self::Update,
        Self::TableShared,
        Self::TableClosing,
        Self::TableExclusive,
        Self::TableFrozen,
    ];

    pub(super) fn code(self) -> u32 {
        match self {
            Self::Object(modes) => modes.code(),
            _ => Self::CODES.iter().take_while(|mode| **mode != self).count() as u32,
        }
    }

    pub(crate) fn from_code(code: u32) -> Option<Self> {
        Self::CODES.get(code as usize).copied().or_else(|| ObjectModes::from_code(code).map(Self::Object))
    }
}

impl From<LockMode> for Mode {
    fn from(mode: LockMode) -> Self {
        match mode {
            LockMode::KeyShare => Self::KeyShare,
            LockMode::Share => Self::Share,
            LockMode::NoKeyUpdate => Self::NoKeyUpdate,
            LockMode::Update => Self::Update,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Mode::{self, KeyShare, NoKeyUpdate, Share, Update};

    #[test]
    fn a_mode_survives_its_code() {
        assert!(Mode::CODES.into_iter().all(|mode| Mode::from_code(mode.code()) == Some(mode)));
        assert_eq!(Mode::from_code(8), None);
        assert_eq!(Mode::from_code(proto::TABLE_SHARED), Some(Mode::TableShared));
    }

    #[test]
    fn row_modes_conflict_as_in_postgresql() {
        let table: [(Mode, [bool; 4]); 4] = [
            (KeyShare, [false, false, false, true]),
            (Share, [false, false, true, true]),
            (NoKeyUpdate, [false, true, true, true]),
            (Update, [true, true, true, true]),
        ];
        for (mode, row) in table {
            for (other, expected) in [KeyShare, Share, NoKeyUpdate, Update].into_iter().zip(row) {
                assert_eq!(mode.conflicts(other), expected, "{mode:?} and {other:?}");
            }
        }
    }
}
