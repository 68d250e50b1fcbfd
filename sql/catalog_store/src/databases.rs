//! The catalogs of all databases at one version, and what a change makes of them.
//!
//! A database's catalog has what all share, such as roles and databases, and its own objects. A change costs what it touches, and
//! the catalogs after it have everything else in common with those before: plans and sessions keep old ones for a while.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use catalog::{Catalog, Descriptor};
use types::Oid;

use crate::{Snapshot, changed::Id};

/// Objects by OID as they are now; `None` for one that is gone.
type Objects = Vec<(Oid, Option<Descriptor>)>;

/// The catalogs of all databases.
#[derive(Clone)]
pub(crate) struct Databases {
    /// What all have, and a new one begins with.
    shared: Catalog,
    each: BTreeMap<Oid, Arc<Snapshot>>,
}

impl Databases {
    /// Before anything was read.
    pub(crate) fn none() -> Self {
        Self { shared: Catalog::of_database(Oid::INVALID), each: BTreeMap::new() }
    }

    pub(crate) fn get(&self, database: Oid) -> Option<&Arc<Snapshot>> {
        self.each.get(&database)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Snapshot>> {
        self.each.values()
    }

    /// What belongs to no database.
    pub(crate) fn shared(&self) -> &Catalog {
        &self.shared
    }

    /// The catalogs of a later version, in which these objects are other ones, or gone. A database that they do not concern keeps its
    /// snapshot, and so its plans. `is_stable` tells whether a database has all that the version changes.
    pub(crate) fn changed(
        &self,
        objects: Vec<(Id, Option<Descriptor>)>,
        version: u64,
        is_stable: impl Fn(Oid) -> bool,
    ) -> Self {
        let mut by_owner: BTreeMap<Oid, Objects> = BTreeMap::new();
        for ((owner, oid), object) in objects {
            by_owner.entry(owner).or_default().push((oid, object));
        }
        let of = |owner: Oid| by_owner.get(&owner).into_iter().flatten();
        let shared = with(self.shared.clone(), of(Oid::INVALID));
        let snapshot = |object: &Descriptor| {
            let Descriptor::Database(database) = object else { return None };
            let stable = is_stable(database.oid);
            let is_untouched = of(Oid::INVALID).chain(of(database.oid)).next().is_none();
            if let Some(known) = self.get(database.oid).filter(|known| is_untouched && known.stable && stable) {
                known.version.fetch_max(version, Ordering::AcqRel);
                return Some((database.oid, Arc::clone(known)));
            }
            let catalog = match self.get(database.oid) {
                Some(known) => with(Catalog::clone(&known.catalog), of(Oid::INVALID).chain(of(database.oid))),
                None => with(shared.in_database(database.oid), of(database.oid)),
            };
            let snapshot = Snapshot {
                catalog: Arc::new(catalog),
                database: Arc::clone(database),
                version: Arc::new(AtomicU64::new(version)),
                stable,
                merged: None,
                uncommitted: None,
                private_schema: None,
            };
            Some((database.oid, Arc::new(snapshot)))
        };
        let each = shared.objects().filter_map(snapshot).collect();
        Self { shared, each }
    }
}

fn with<'o>(mut catalog: Catalog, objects: impl Iterator<Item = &'o (Oid, Option<Descriptor>)>) -> Catalog {
    for (oid, object) in objects {
        match object {
            Some(object) => catalog.put(object.clone()),
            None => catalog.remove(*oid),
        }
    }
    catalog
}
