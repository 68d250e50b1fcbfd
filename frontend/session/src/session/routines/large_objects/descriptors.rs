//! Large objects that a transaction has open, by number.

use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

/// How many may be open at once: far more than a program that closes them needs.
const OPEN_MAX: usize = 65_536;

/// `INV_WRITE` and `INV_READ`.
const WRITE: i32 = 0x20000;
const READ: i32 = 0x40000;

/// What a descriptor is good for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    /// Reading, too.
    Write,
}

impl Access {
    pub(super) fn of_flags(flags: i32) -> SqlResult<Self> {
        match flags {
            _ if flags & WRITE != 0 => Ok(Self::Write),
            _ if flags & READ != 0 => Ok(Self::Read),
            _ => {
                let message = format!("invalid flags for opening a large object: {flags}");
                Err(SqlError::new(SqlState::InvalidParameterValue, message))
            }
        }
    }
}

/// An open large object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Descriptor {
    pub(super) object: Oid,
    pub(super) access: Access,
    /// Where the next byte is read or written.
    pub(super) at: i64,
    /// Number of the newest savepoint when it was opened.
    pub(super) savepoint: u64,
}

/// Those of a transaction.
#[derive(Debug, Default)]
pub(crate) struct Descriptors(Vec<Option<Descriptor>>);

impl Descriptors {
    /// Gives a new one the first number that is free.
    pub(super) fn open(&mut self, new: Descriptor) -> SqlResult<i32> {
        let free = self.0.iter().position(Option::is_none).unwrap_or(self.0.len());
        if free == OPEN_MAX {
            let message = "too many large objects are open in this transaction";
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        self.0.resize(self.0.len().max(free + 1), None);
        self.0[free] = Some(new);
        Ok(free as i32)
    }

    pub(super) fn get(&mut self, number: i32) -> SqlResult<&mut Descriptor> {
        self.slot(number)?.as_mut().ok_or_else(|| unknown(number))
    }

    /// 55000 for one that was opened to read.
    pub(super) fn writable(&mut self, number: i32) -> SqlResult<&mut Descriptor> {
        let found = self.get(number)?;
        if found.access == Access::Write {
            return Ok(found);
        }
        let message = format!("large object descriptor {number} was not opened for writing");
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message))
    }

    pub(super) fn close(&mut self, number: i32) -> SqlResult<()> {
        self.slot(number)?.take().map(drop).ok_or_else(|| unknown(number))
    }

    /// The object is gone.
    pub(super) fn forget(&mut self, object: Oid) {
        self.0.iter_mut().filter(|slot| slot.is_some_and(|open| open.object == object)).for_each(|slot| *slot = None);
    }

    /// What was opened since a savepoint is closed with it.
    pub(crate) fn rollback_to(&mut self, savepoint: u64) {
        self.0
            .iter_mut()
            .filter(|slot| slot.is_some_and(|open| open.savepoint >= savepoint))
            .for_each(|slot| *slot = None);
    }

    fn slot(&mut self, number: i32) -> SqlResult<&mut Option<Descriptor>> {
        let slot = usize::try_from(number).ok().and_then(|at| self.0.get_mut(at));
        slot.ok_or_else(|| unknown(number))
    }
}

fn unknown(number: i32) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("invalid large-object descriptor: {number}"))
}
