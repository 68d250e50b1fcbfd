//! Event triggers. Each is a part of its function's descriptor.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::TriggerEnabled;

/// When an event trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DdlEvent {
    CommandStart,
    CommandEnd,
    /// Just before `CommandEnd`, if the command has dropped anything.
    Drop,
    Login,
}

impl DdlEvent {
    pub const ALL: [Self; 4] = [Self::CommandStart, Self::CommandEnd, Self::Drop, Self::Login];

    pub fn name(self) -> &'static str {
        match self {
            Self::CommandStart => "ddl_command_start",
            Self::CommandEnd => "ddl_command_end",
            Self::Drop => "sql_drop",
            Self::Login => "login",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventTriggerDescriptor {
    pub oid: Oid,
    /// Unique in the database.
    pub name: String,
    pub owner: Oid,
    pub event: DdlEvent,
    /// The command tags that it fires for; empty for all.
    pub tags: Vec<String>,
    pub enabled: TriggerEnabled,
}

impl EventTriggerDescriptor {
    /// `pg_event_trigger`
    pub const CLASS: Oid = Oid(3466);
}
