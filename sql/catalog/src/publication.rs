//! Publications: the tables whose changes a subscriber may ask for. They are kept with their database.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::{
    Catalog, Descriptor, IndexDescriptor, TableDescriptor, temporary::TEMP_SCHEMA_PREFIX, tuning::ReplicaIdentity,
};

/// CREATE PUBLICATION.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PublicationDescriptor {
    pub oid: Oid,
    pub name: String,
    pub owner: Oid,
    /// FOR ALL TABLES.
    pub all_tables: bool,
    /// The OIDs of its memberships with those of their tables. Dropping a table leaves its entry, which then counts for nothing.
    pub tables: Vec<(Oid, Oid)>,
    /// Likewise for TABLES IN SCHEMA.
    pub schemas: Vec<(Oid, Oid)>,
    pub actions: PublishedActions,
}

/// The option `publish`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedActions {
    pub insert: bool,
    pub update: bool,
    pub delete: bool,
    pub truncate: bool,
}

impl PublishedActions {
    pub const ALL: Self = Self { insert: true, update: true, delete: true, truncate: true };

    pub fn union(self, other: Self) -> Self {
        Self {
            insert: self.insert || other.insert,
            update: self.update || other.update,
            delete: self.delete || other.delete,
            truncate: self.truncate || other.truncate,
        }
    }
}

/// Whether a table is of the kind that a publication can hold: permanent, and no materialized view.
pub fn is_publishable(table: &TableDescriptor, catalog: &Catalog) -> bool {
    let is_temporary = catalog.schema_name(table.schema).is_none_or(|name| name.starts_with(TEMP_SCHEMA_PREFIX));
    table.materialized.is_none() && !table.tuning.unlogged && !is_temporary
}

impl TableDescriptor {
    /// The index by whose columns a subscriber finds a row; `None` if it takes the whole row.
    pub fn identity_index(&self) -> Option<&IndexDescriptor> {
        match self.tuning.replica_identity {
            ReplicaIdentity::Default => self.index_of(self.primary_key()?),
            ReplicaIdentity::Index(oid) => self.indexes.iter().find(|index| index.oid == oid),
            ReplicaIdentity::Nothing | ReplicaIdentity::Full => None,
        }
    }
}

impl Catalog {
    /// The publications of its database.
    pub fn publications(&self) -> &[PublicationDescriptor] {
        self.database().map_or(&[], |database| &database.publications)
    }
}

impl PublicationDescriptor {
    /// The tables with rows that it publishes, by OID. A partitioned table stands for its partitions.
    pub fn published<'c>(&self, catalog: &'c Catalog) -> BTreeMap<Oid, &'c Arc<TableDescriptor>> {
        let as_table = |object: &'c Descriptor| match object {
            Descriptor::Table(table) => Some(table),
            _ => None,
        };
        let mut named: Vec<_> = self.tables.iter().filter_map(|(_, table)| catalog.table(*table)).collect();
        named.extend(self.schemas.iter().flat_map(|(_, schema)| catalog.in_schema(*schema)).filter_map(as_table));
        if self.all_tables {
            named.extend(catalog.objects().filter_map(as_table));
        }
        let mut found = BTreeMap::new();
        while let Some(table) = named.pop() {
            if table.family.is_partitioned() {
                named.extend(table.family.children.iter().filter_map(|child| catalog.table(*child)));
            } else if is_publishable(table, catalog) {
                found.insert(table.oid, table);
            }
        }
        found
    }
}
