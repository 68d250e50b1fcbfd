//! A session's private catalog: temporary tables and sequences that are stored nowhere, and laid over the shared catalog.
//!
//! # Invariants
//! * No shared object refers to a private one, and a private one only to roles, its database and what is built in. So no other
//!   session's change can conflict with it. DDL that would break this publishes all private objects.
//! * The storage id of a private table and the OID of a private sequence are [reserved](crate::reserved_ids).

use std::{collections::BTreeSet, sync::Arc};

use arc_swap::ArcSwapOption;
use catalog::{Catalog, Descriptor};
use parking_lot::Mutex;
use sql_error::SqlResult;
use types::Oid;

use crate::{
    Cache, Snapshot, Store,
    snapshot::{Merged, Uncommitted},
};

/// Whether an object is private while this schema is.
pub fn is_private(object: &Descriptor, schema: Oid) -> bool {
    match object {
        Descriptor::Schema(own) => own.oid == schema,
        Descriptor::Table(table) => table.schema == schema,
        Descriptor::Sequence(sequence) => sequence.schema == schema,
        _ => false,
    }
}

/// The id under which an object keeps something at the shards.
pub fn stored_under(object: &Descriptor) -> Option<u32> {
    match object {
        Descriptor::Table(table) => Some(table.storage_id),
        Descriptor::Sequence(sequence) => Some(sequence.oid.0),
        _ => None,
    }
}

/// What a session's committed transactions have made for it alone.
#[derive(Default)]
pub struct PrivateCatalog {
    committed: Option<Committed>,
    /// Ids that the open transaction has taken.
    taken: Mutex<BTreeSet<u32>>,
}

struct Committed {
    schema: Oid,
    objects: Vec<Descriptor>,
    /// What they have [stored under](stored_under).
    ids: BTreeSet<u32>,
    /// The last answer of [`PrivateCatalog::over`].
    view: ArcSwapOption<Snapshot>,
}

impl Committed {
    fn of(own: &Arc<Snapshot>) -> Option<Self> {
        let schema = own.private_schema.filter(|schema| own.catalog.get(*schema).is_some())?;
        let differences = own.committed().catalog.differences(&own.catalog);
        let objects = differences.iter().filter_map(|difference| difference.new);
        let objects: Vec<Descriptor> = objects.filter(|object| is_private(object, schema)).cloned().collect();
        let ids = objects.iter().filter_map(stored_under).collect();
        Some(Self { schema, objects, ids, view: ArcSwapOption::empty() })
    }

    fn added_to(&self, shared: &Snapshot) -> Snapshot {
        let mut catalog = Catalog::clone(&shared.catalog);
        self.objects.iter().for_each(|object| catalog.put(object.clone()));
        Snapshot { private_schema: Some(self.schema), ..shared.with_changes(Arc::new(catalog)) }
    }
}

impl PrivateCatalog {
    /// A shared catalog with the private objects. The answer is the same object for as long as neither changes.
    pub fn over(&self, shared: Arc<Snapshot>) -> Arc<Snapshot> {
        let Some(own) = &self.committed else { return shared };
        if let Some(view) = own.view.load_full().filter(|view| Arc::ptr_eq(view.committed(), &shared)) {
            return view;
        }
        // A commit whose outcome was unknown has published them after all.
        let view = if shared.catalog.get(own.schema).is_some() {
            shared
        } else {
            let uncommitted = Some(Uncommitted::none_on(Arc::clone(&shared)));
            Arc::new(Snapshot { stable: shared.stable, uncommitted, ..own.added_to(&shared) })
        };
        own.view.store(Some(Arc::clone(&view)));
        view
    }

    /// A catalog of the past with the private objects of now.
    pub fn over_past(&self, past: Arc<Snapshot>) -> Arc<Snapshot> {
        let Some(own) = &self.committed else { return past };
        let merged = past.merged.as_ref().map(|Merged { stored, present }| Merged {
            stored: Arc::new(own.added_to(stored)),
            present: Arc::clone(present),
        });
        Arc::new(Snapshot { merged, ..own.added_to(&past) })
    }

    /// Whether a snapshot is the [newest known](Cache::is_newest_known) catalog with the newest private objects, and no others.
    pub fn is_current(&self, cache: &Cache, snapshot: &Arc<Snapshot>) -> bool {
        cache.is_newest_known(snapshot)
            && match &self.committed {
                None => snapshot.private_schema.is_none(),
                Some(own) => own.view.load().as_ref().is_some_and(|view| Arc::ptr_eq(view, snapshot)),
            }
    }

    /// Whether the session has no private objects.
    pub fn is_empty(&self) -> bool {
        self.committed.is_none()
    }

    /// An id for a private object of the open transaction.
    #[boxed::future]
    pub async fn new_id(&self, store: &Store) -> SqlResult<u32> {
        let id = store.reserved_ids().take(store).await?;
        self.taken.lock().insert(id);
        Ok(id)
    }

    /// Whether an id is reserved for this session.
    pub fn has_id(&self, id: u32) -> bool {
        self.committed.as_ref().is_some_and(|own| own.ids.contains(&id)) || self.taken.lock().contains(&id)
    }

    /// Drops every private object. That needs no catalog, so it works once the database is gone too.
    pub fn end_session(&mut self, store: &Store) {
        let Self { committed, taken } = std::mem::take(self);
        store.reserved_ids().release(committed.into_iter().flat_map(|own| own.ids).chain(taken.into_inner()));
    }

    /// A transaction has ended; `changes` is its catalog if it has committed one. Releases the ids that no private object has now.
    pub fn end_transaction(&mut self, store: &Store, changes: Option<&Arc<Snapshot>>) {
        let mut unused = std::mem::take(self.taken.get_mut());
        if let Some(changes) = changes {
            let before = std::mem::replace(&mut self.committed, Committed::of(changes));
            unused.extend(before.into_iter().flat_map(|before| before.ids));
            let used = || self.committed.iter().flat_map(|own| &own.ids);
            assert!(used().all(|id| unused.contains(id)), "a private object has a reserved id");
            unused.retain(|id| self.committed.as_ref().is_none_or(|own| !own.ids.contains(id)));
        }
        if !unused.is_empty() {
            store.reserved_ids().release(unused);
        }
    }
}
