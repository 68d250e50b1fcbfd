//! Command tags: what CommandComplete says.

use catalog::TriggerEvent;

use std::fmt;

/// The tag of a finished command, printed as PostgreSQL prints it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandTag {
    /// SELECT n
    Select(u64),
    /// INSERT 0 n
    Insert(u64),
    /// UPDATE n
    Update(u64),
    /// DELETE n
    Delete(u64),
    /// MERGE n
    Merge(u64),
    /// COPY n
    Copy(u64),
    /// FETCH n
    Fetch(u64),
    /// MOVE n
    Move(u64),
    /// Any other: BEGIN, CREATE TABLE …
    Named(&'static str),
}

impl CommandTag {
    /// That of an INSERT, UPDATE or DELETE of no row.
    pub fn none_changed(event: TriggerEvent) -> Self {
        match event {
            TriggerEvent::Insert => Self::Insert(0),
            TriggerEvent::Update => Self::Update(0),
            TriggerEvent::Delete | TriggerEvent::Truncate => Self::Delete(0),
        }
    }

    /// Rows that the command has found or changed.
    pub fn rows(self) -> u64 {
        match self {
            Self::Select(rows)
            | Self::Insert(rows)
            | Self::Update(rows)
            | Self::Delete(rows)
            | Self::Merge(rows)
            | Self::Copy(rows)
            | Self::Fetch(rows) => rows,
            Self::Move(_) | Self::Named(_) => 0,
        }
    }
}

impl fmt::Display for CommandTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Select(rows) => write!(f, "SELECT {rows}"),
            Self::Insert(rows) => write!(f, "INSERT 0 {rows}"),
            Self::Update(rows) => write!(f, "UPDATE {rows}"),
            Self::Delete(rows) => write!(f, "DELETE {rows}"),
            Self::Merge(rows) => write!(f, "MERGE {rows}"),
            Self::Copy(rows) => write!(f, "COPY {rows}"),
            Self::Fetch(rows) => write!(f, "FETCH {rows}"),
            Self::Move(rows) => write!(f, "MOVE {rows}"),
            Self::Named(name) => f.write_str(name),
        }
    }
}
