//! The catalog of one database as a statement sees it.

use std::sync::{Arc, atomic::AtomicU64};

use catalog::{Catalog, DatabaseDescriptor};
use types::Oid;

use crate::Footprint;

/// An immutable catalog with the version it stands for. Plans hold on to the snapshot they were made from: as long as
/// the session's snapshot is the same object, the plan is good. Some [outlive](crate::Cache::lacks_only_statistics) it.
#[derive(Debug)]
pub struct Snapshot {
    pub catalog: Arc<Catalog>,
    pub database: Arc<DatabaseDescriptor>,
    /// Meta's number when it was read, or a later one up to which the database is known to be unchanged.
    pub(crate) version: Arc<AtomicU64>,
    /// Whether the change with that number is in it.
    pub(crate) stable: bool,
    /// What a snapshot of the past was merged from.
    pub(crate) merged: Option<Merged>,
    /// Set on a transaction's own catalog, and on one with private objects.
    pub(crate) uncommitted: Option<Uncommitted>,
    /// The schema of its [private objects](crate::private), which are not among the committed ones.
    pub private_schema: Option<Oid>,
}

/// How a transaction's own catalog came about.
#[derive(Debug)]
pub(crate) struct Uncommitted {
    /// The committed one that it has changed.
    pub base: Arc<Snapshot>,
    /// That of its changes to shared objects; `None` if all its statements were about private ones.
    pub footprint: Option<Footprint>,
}

impl Uncommitted {
    pub(crate) fn none_on(base: Arc<Snapshot>) -> Self {
        Self { base, footprint: None }
    }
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
    /// One with another catalog, for planning only.
    pub fn with_changes(&self, catalog: Arc<Catalog>) -> Self {
        let (database, version, private_schema) =
            (Arc::clone(&self.database), Arc::clone(&self.version), self.private_schema);
        Self { catalog, database, version, stable: false, merged: None, uncommitted: None, private_schema }
    }

    /// A transaction's own catalog after a statement, with its footprint unless it was only about private objects.
    pub fn after_statement(
        self: &Arc<Self>,
        catalog: Catalog,
        statement: Option<&Footprint>,
        private_schema: Option<Oid>,
    ) -> Arc<Self> {
        let mut footprint = self.uncommitted.as_ref().and_then(|own| own.footprint.clone());
        if let Some(statement) = statement {
            let footprint = footprint.get_or_insert_default();
            statement.locks().for_each(|(object, modes)| footprint.add(object, modes));
        }
        let uncommitted = Some(Uncommitted { base: Arc::clone(self.committed()), footprint });
        Arc::new(Self { uncommitted, private_schema, ..self.with_changes(Arc::new(catalog)) })
    }

    /// Whether other sessions have to learn of a transaction's own catalog when it commits.
    pub fn has_shared_changes(&self) -> bool {
        self.uncommitted.as_ref().is_some_and(|own| own.footprint.is_some())
    }

    /// Without a transaction's own changes and private objects.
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
