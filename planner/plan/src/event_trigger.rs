//! Statements about event triggers.

use catalog::{DdlEvent, TriggerEnabled};

use crate::{RoleName, RoutineName};

#[derive(Clone, Debug)]
pub enum EventTriggerChange {
    /// Without `tags` it fires for all commands.
    Create {
        event: DdlEvent,
        tags: Vec<String>,
        function: RoutineName,
    },
    Enable(TriggerEnabled),
    Rename(String),
    Owner(RoleName),
    Comment(Option<String>),
}
