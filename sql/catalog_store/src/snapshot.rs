//! The catalog of one database as a statement sees it.

use std::sync::Arc;

use catalog::{Catalog, DatabaseDescriptor};

use crate::Footprint;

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
    /// Set on a transaction's own catalog.
    pub(crate) uncommitted: Option<Uncommitted>,
}

/// How a transaction's own catalog came about.
#[derive(Debug)]
pub(crate) struct Uncommitted {
    /// The committed one that it has changed.
    pub base: Arc<Snapshot>,
    pub footprint: Footprint,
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
    /// A private one with another catalog, for planning only.
    pub fn with_changes(&self, catalog: Arc<Catalog>) -> Self {
        let (database, version) = (Arc::clone(&self.database), self.version);
        Self { catalog, database, version, stable: false, merged: None, uncommitted: None }
    }

    /// A transaction's own catalog after a statement with this footprint.
    pub fn after_statement(self: &Arc<Self>, catalog: Catalog, statement: &Footprint) -> Arc<Self> {
        let mut footprint = self.uncommitted.as_ref().map(|own| own.footprint.clone()).unwrap_or_default();
        statement.locks().for_each(|(object, modes)| footprint.add(object, modes));
        let uncommitted = Some(Uncommitted { base: Arc::clone(self.committed()), footprint });
        Arc::new(Self { uncommitted, ..self.with_changes(Arc::new(catalog)) })
    }

    /// Without a transaction's own changes.
    pub fn committed(self: &Arc<Self>) -> &Arc<Self> {
        self.uncommitted.as_ref().map_or(self, |own| &own.base)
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
