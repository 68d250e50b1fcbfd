//! The catalog of one database as a statement sees it.

use std::sync::Arc;

use catalog::{Catalog, DatabaseDescriptor};

/// An immutable catalog with the version it stands for. Plans hold on to the snapshot they were made from: as long as
/// the session's snapshot is the same object, the plan is good.
#[derive(Debug)]
pub struct Snapshot {
    pub catalog: Arc<Catalog>,
    pub database: Arc<DatabaseDescriptor>,
    /// Meta's number when it was read.
    pub version: u64,
    /// Whether the change with that number is in it.
    pub(crate) stable: bool,
    /// What a snapshot of the past was merged from.
    pub(crate) merged: Option<Merged>,
}

/// The two catalogs behind a snapshot of the past.
#[derive(Debug)]
pub(crate) struct Merged {
    /// As it was stored then.
    pub stored: Arc<Snapshot>,
    /// Where its privileges and policies are from.
    pub present: Arc<Snapshot>,
}

impl Snapshot {
    /// A private one: holds the uncommitted changes of a DDL transaction, which locks all others out.
    pub fn with_changes(&self, catalog: Arc<Catalog>) -> Self {
        Self { catalog, database: Arc::clone(&self.database), version: self.version, stable: false, merged: None }
    }

    /// The catalog as it was stored: of a snapshot of the past, with the privileges of then. For showing, not for deciding.
    pub fn as_stored(&self) -> &Self {
        self.merged.as_ref().map_or(self, |merged| &merged.stored)
    }

    /// Whether plans made from it may be kept for other statements.
    pub fn is_stable(&self) -> bool {
        self.stable
    }
}
