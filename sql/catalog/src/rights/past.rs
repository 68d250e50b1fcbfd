//! An old catalog under the privileges of now, for transactions that keep their snapshot and for AS OF SYSTEM TIME.
//!
//! Tables keep their columns, indexes and storage of then, since that is how their rows are stored. Whatever decides who may read
//! them is taken from the present: roles, owners, access lists, policies, and the definitions of views and routines, which run
//! with their owners' privileges.
//!
//! # Invariants
//! * An object that was dropped since keeps no grants: it may have lost them before it was dropped.
//! * Where a present policy could mean something else in the old catalog, its table keeps no grants either.

use std::sync::Arc;

use types::Oid;

use super::Acl;
use crate::{
    Catalog, Descriptor, RelationAccess, RoutineDescriptor, SchemaDescriptor, SequenceDescriptor, TableDescriptor,
    TypeDescriptor, ViewDescriptor,
};

impl Catalog {
    /// This catalog, which is an old one, with the privileges and policies of the present one.
    #[must_use]
    pub fn with_privileges_of(&self, present: &Self) -> Self {
        let is_shared = |object: &&Descriptor| matches!(object, Descriptor::Role(_) | Descriptor::Database(_));
        let mut merged = self.clone();
        // All go before any comes: a name may have passed from one role to another.
        self.objects().filter(is_shared).for_each(|object| merged.remove(object.oid()));
        present.objects().filter(is_shared).for_each(|object| merged.put(object.clone()));
        for old in self.objects() {
            let changed = match present.get(old.oid()) {
                // Even an unchanged policy may name a table that has taken another one's place.
                Some(now) if now == old && now.relation_access().is_none_or(|access| !access.rows.enabled) => None,
                Some(now) => updated(old, now, (self, present)),
                None => dropped(old, present),
            };
            changed.into_iter().for_each(|object| merged.put(object));
        }
        merged
    }
}

/// An object of then that still exists.
fn updated(old: &Descriptor, now: &Descriptor, catalogs: (&Catalog, &Catalog)) -> Option<Descriptor> {
    use crate::Descriptor::{Routine, Schema, Sequence, Table, Type, View};
    Some(match (old, now) {
        (Table(old), Table(now)) => {
            let access = if policies_fit(old, now, catalogs) { now.access.clone() } else { ungranted(&now.access) };
            Table(Arc::new(TableDescriptor { owner: now.owner, access, ..(**old).clone() }))
        }
        (View(old), View(now)) => {
            View(Arc::new(ViewDescriptor { schema: old.schema, name: old.name.clone(), ..(**now).clone() }))
        }
        (Routine(old), Routine(now)) => in_place_of(old, now),
        (Schema(old), Schema(now)) => {
            Schema(Arc::new(SchemaDescriptor { owner: now.owner, acl: now.acl.clone(), ..(**old).clone() }))
        }
        (Sequence(old), Sequence(now)) => {
            Sequence(Arc::new(SequenceDescriptor { owner: now.owner, acl: now.acl.clone(), ..(**old).clone() }))
        }
        (Type(old), Type(now)) => {
            Type(Arc::new(TypeDescriptor { owner: now.owner, acl: now.acl.clone(), ..(**old).clone() }))
        }
        _ => return None,
    })
}

/// An object of then that is gone.
fn dropped(old: &Descriptor, present: &Catalog) -> Option<Descriptor> {
    use crate::Descriptor::{Routine, Sequence, Table, View};
    let owners = old.privilege_kind().zip(old.owner()).map(|(kind, owner)| {
        kind.default_acl(owner).items().iter().filter(|item| item.grantee == owner).copied().collect::<Acl>()
    });
    Some(match old {
        Table(old) => Table(Arc::new(TableDescriptor { access: ungranted(&old.access), ..(**old).clone() })),
        View(old) => View(Arc::new(ViewDescriptor { access: ungranted(&old.access), ..(**old).clone() })),
        Sequence(old) => Sequence(Arc::new(SequenceDescriptor { acl: owners, ..(**old).clone() })),
        Routine(old) => {
            // Policies call routines by name, and mean the one that has the name now.
            let is_same =
                |now: &&Arc<RoutineDescriptor>| now.schema == old.schema && now.signature() == old.signature();
            match present.routines_named(&old.name).find(is_same) {
                Some(now) => in_place_of(old, now),
                None => Routine(Arc::new(RoutineDescriptor { acl: owners, ..(**old).clone() })),
            }
        }
        _ => return None,
    })
}

fn in_place_of(old: &RoutineDescriptor, now: &RoutineDescriptor) -> Descriptor {
    let (oid, schema, name) = (old.oid, old.schema, old.name.clone());
    Descriptor::Routine(Arc::new(RoutineDescriptor { oid, schema, name, ..now.clone() }))
}

/// The same policies, and no privileges but the owner's.
fn ungranted(access: &RelationAccess) -> RelationAccess {
    RelationAccess { acl: None, columns: Vec::new(), rows: access.rows.clone() }
}

/// Whether the names in a table's present policies stand for the same columns and relations in the old catalog, or for none.
fn policies_fit(old: &TableDescriptor, now: &TableDescriptor, (then, present): (&Catalog, &Catalog)) -> bool {
    let is_same_relation = |oid: &Oid| {
        let Some(relation) = present.get(*oid) else { return true };
        let schema = relation.schema().and_then(|schema| present.schema_name(schema)).unwrap_or_default();
        match (then.relation(schema, relation.name()), relation) {
            (Some(Descriptor::Table(old)), Descriptor::Table(now)) => old.oid == now.oid && same_columns(old, now),
            (found, _) => found.is_none_or(|found| found.oid() == *oid),
        }
    };
    let rows = &now.access.rows;
    let mut read = rows.policies.iter().flat_map(|policy| &policy.depends_on);
    !rows.enabled || (same_columns(old, now) && read.all(is_same_relation))
}

/// Whether no column's name was another column's before.
fn same_columns(old: &TableDescriptor, now: &TableDescriptor) -> bool {
    now.columns.iter().all(|column| old.position_by_name(&column.name).is_none_or(|at| old.columns[at].id == column.id))
}
