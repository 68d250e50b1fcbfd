//! Statements about publications and subscriptions.

use catalog::PublishedActions;

use crate::{RoleName, StatementOptions};

#[derive(Clone, Debug)]
pub enum PublicationChange {
    /// `members` is `None` FOR ALL TABLES.
    Create {
        members: Option<Vec<PublicationMember>>,
        options: PublicationOptions,
    },
    Members(ListChange, Vec<PublicationMember>),
    Options(PublicationOptions),
    Rename(String),
    Owner(RoleName),
    Comment(Option<String>),
}

/// Those that a statement sets.
#[derive(Clone, Copy, Debug, Default)]
pub struct PublicationOptions {
    pub actions: Option<PublishedActions>,
    pub via_root: Option<bool>,
}

#[derive(Clone, Debug)]
pub enum PublicationMember {
    /// Its name and its row filter as they were written.
    Table { name: Vec<String>, only: bool, columns: Option<Vec<String>>, filter: Option<String> },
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
