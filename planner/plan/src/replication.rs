//! Statements about publications and subscriptions.

use catalog::PublishedActions;

use crate::{RoleName, StatementOptions};

#[derive(Clone, Debug)]
pub enum PublicationChange {
    /// `members` is `None` FOR ALL TABLES.
    Create {
        members: Option<Vec<PublicationMember>>,
        actions: PublishedActions,
    },
    Members(ListChange, Vec<PublicationMember>),
    /// SET (…), with `publish` if that is among them.
    Actions(Option<PublishedActions>),
    Rename(String),
    Owner(RoleName),
    Comment(Option<String>),
}

#[derive(Clone, Debug)]
pub enum PublicationMember {
    /// Its name as it was written.
    Table { name: Vec<String>, only: bool },
    /// `None` is CURRENT_SCHEMA.
    Schema(Option<String>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListChange {
    Add,
    Set,
    Drop,
}

#[derive(Clone, Debug)]
pub enum SubscriptionChange {
    Create { connection: String, publications: Vec<String>, options: StatementOptions },
    Connection(String),
    Publications(ListChange, Vec<String>, StatementOptions),
    Refresh(StatementOptions),
    Enable(bool),
    Set(StatementOptions),
    Skip(StatementOptions),
    Rename(String),
    Owner(RoleName),
    Drop { if_exists: bool },
}
