//! Publications: the tables whose changes a subscriber may ask for. They are kept with their database.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::{
    Catalog, ColumnId, Deferrable, Descriptor, IndexDescriptor, TableDescriptor, temporary::TEMP_SCHEMA_PREFIX,
    tuning::ReplicaIdentity,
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
    /// `publish_via_partition_root`
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub via_root: bool,
}

/// What a publication takes of a table. It is kept with the table, whose columns it names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PublishedPart {
    /// The table's membership in the publication. Without that it counts for nothing.
    pub member: Oid,
    /// In the order of their numbers.
    pub columns: Option<Vec<ColumnId>>,
    /// WHERE as SQL text, and the columns that it reads.
    pub filter: Option<String>,
    pub filter_columns: Vec<ColumnId>,
}

/// How one publication sends the changes of a table.
#[derive(Clone, Copy, Debug)]
pub struct Publishing<'c> {
    /// The table itself, or the partitioned one under whose name they are sent.
    pub sent_as: &'c Arc<TableDescriptor>,
    /// How many levels that is above the table.
    pub level: usize,
    pub actions: PublishedActions,
    /// Both are of `sent_as`.
    pub columns: Option<&'c [ColumnId]>,
    pub filter: Option<(&'c str, &'c [ColumnId])>,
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
            // Two rows may have the same deferrable key for a while.
            ReplicaIdentity::Default => {
                self.index_of(self.primary_key()?).filter(|key| key.deferrable == Deferrable::No)
            }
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

/// A table and, if it is a partition, the tables above it.
fn with_ancestors<'c>(table: &'c Arc<TableDescriptor>, catalog: &'c Catalog) -> Vec<&'c Arc<TableDescriptor>> {
    let parent = |table: &&Arc<TableDescriptor>| {
        catalog.table(*table.family.parents.first().filter(|_| table.family.is_partition())?)
    };
    std::iter::successors(Some(table), parent).collect()
}

fn as_table(object: &Descriptor) -> Option<&Arc<TableDescriptor>> {
    if let Descriptor::Table(table) = object { Some(table) } else { None }
}

/// The tables with rows among some and their partitions, by OID.
fn leaves<'c>(
    mut tables: Vec<&'c Arc<TableDescriptor>>,
    catalog: &'c Catalog,
) -> BTreeMap<Oid, &'c Arc<TableDescriptor>> {
    let mut found = BTreeMap::new();
    while let Some(table) = tables.pop() {
        if table.family.is_partitioned() {
            tables.extend(table.family.children.iter().filter_map(|child| catalog.table(*child)));
        } else {
            found.insert(table.oid, table);
        }
    }
    found
}

/// Whether a slot sends every table of the database.
fn has_all_tables_slot(catalog: &Catalog) -> bool {
    catalog.database().is_some_and(|database| !database.all_tables_slots.is_empty())
}

/// Whether a table could be published.
pub fn publishes_any(catalog: &Catalog) -> bool {
    !catalog.publications().is_empty() || has_all_tables_slot(catalog)
}

/// Whether any publication sends a table's changes, or a slot that needs none.
pub fn is_published(table: &Arc<TableDescriptor>, catalog: &Catalog) -> bool {
    (has_all_tables_slot(catalog) && is_publishable(table, catalog) && !table.family.is_partitioned())
        || catalog.publications().iter().any(|publication| publication.publishing(table, catalog).is_some())
}

/// Whether a table must be journaled by the time that it is published.
pub fn needs_journals(catalog: &Catalog) -> bool {
    catalog.database().is_some_and(|database| database.has_had_slot)
}

/// The published tables whose writers record nothing.
pub fn unjournaled(catalog: &Catalog) -> Vec<Oid> {
    let tables = catalog.objects().filter_map(as_table);
    let lacking = tables.filter(|table| !table.journaled && !table.family.is_partitioned());
    lacking.filter(|table| is_published(table, catalog)).map(|table| table.oid).collect()
}

/// Whether a change of the catalog may concern tables that it does not touch. A new slot for all tables does not count: whoever
/// makes it has them journaled afterwards, a few at a time.
fn changes_any_table(before: &Catalog, after: &Catalog) -> bool {
    before.publications() != after.publications() || (has_all_tables_slot(before) && !has_all_tables_slot(after))
}

/// The tables with rows that a change of the catalog may have put into a publication or taken out.
fn concerned<'c>(before: &'c Catalog, after: &'c Catalog) -> impl Iterator<Item = &'c Arc<TableDescriptor>> {
    let changed = if changes_any_table(before, after) {
        after.objects().filter_map(as_table).collect()
    } else if publishes_any(after) {
        before.differences(after).into_iter().filter_map(|difference| as_table(difference.new?)).collect()
    } else {
        Vec::new()
    };
    leaves(changed, after).into_values()
}

fn was_published(table: &TableDescriptor, before: &Catalog) -> bool {
    before.table(table.oid).is_some_and(|old| is_published(old, before))
}

/// The tables that a change of the catalog publishes, and that are not journaled yet.
pub fn newly_published<'c>(before: &'c Catalog, after: &'c Catalog) -> Vec<&'c Arc<TableDescriptor>> {
    let lacking = concerned(before, after).filter(|table| !table.journaled);
    lacking.filter(|table| is_published(table, after) && !was_published(table, before)).collect()
}

/// Whether a change of the catalog leaves a published table without the journal that it must have. Two transactions can, which do
/// not see each other: one publishes, and the other makes a table or takes it out of its last publication.
pub fn lacks_journal(before: &Catalog, after: &Catalog) -> bool {
    let mut lacking = concerned(before, after).filter(|table| !table.journaled && is_published(table, after));
    lacking.any(|table| before.table(table.oid).is_none_or(|old| old.journaled || !is_published(old, before)))
}

/// The journaled tables that a change of the catalog leaves without a publication. Others may be about to get one.
pub fn no_longer_published<'c>(before: &'c Catalog, after: &'c Catalog) -> Vec<&'c Arc<TableDescriptor>> {
    let has_changed = changes_any_table(before, after);
    let needless = concerned(before, after).filter(|table| table.journaled && !is_published(table, after));
    needless.filter(|table| has_changed || was_published(table, before)).collect()
}

impl PublicationDescriptor {
    /// The tables with rows that it publishes, by OID. A partitioned table stands for its partitions.
    pub fn published<'c>(&self, catalog: &'c Catalog) -> BTreeMap<Oid, &'c Arc<TableDescriptor>> {
        let mut named: Vec<_> = self.tables.iter().filter_map(|(_, table)| catalog.table(*table)).collect();
        named.extend(self.schemas.iter().flat_map(|(_, schema)| catalog.in_schema(*schema)).filter_map(as_table));
        if self.all_tables {
            named.extend(catalog.objects().filter_map(as_table));
        }
        let mut found = leaves(named, catalog);
        found.retain(|_, table| is_publishable(table, catalog));
        found
    }

    /// The tables under whose names it sends changes, by OID.
    pub fn sent<'c>(&self, catalog: &'c Catalog) -> BTreeMap<Oid, Publishing<'c>> {
        let mut tables: Vec<_> = self.published(catalog).into_values().collect();
        // Also one that has no partition yet.
        tables.extend(catalog.objects().filter_map(as_table).filter(|table| table.family.is_partitioned()));
        let found = tables.into_iter().filter_map(|table| self.publishing(table, catalog));
        found.map(|publishing| (publishing.sent_as.oid, publishing)).collect()
    }

    /// Its column list and row filter for a table that it names.
    pub fn part_of<'c>(&self, table: &'c TableDescriptor) -> Option<&'c PublishedPart> {
        table.published_parts.iter().find(|part| self.tables.contains(&(part.member, table.oid)))
    }

    fn has_schema_of(&self, table: &TableDescriptor) -> bool {
        self.all_tables || self.schemas.iter().any(|(_, schema)| *schema == table.schema)
    }

    /// `None` if it does not send a table's changes.
    pub fn publishing<'c>(&self, table: &'c Arc<TableDescriptor>, catalog: &'c Catalog) -> Option<Publishing<'c>> {
        if !is_publishable(table, catalog) || (table.family.is_partitioned() && !self.via_root) {
            return None;
        }
        let line = with_ancestors(table, catalog);
        let is_named = |one: &&Arc<TableDescriptor>| {
            self.has_schema_of(one) || self.tables.iter().any(|(_, named)| *named == one.oid)
        };
        let level = line.iter().rposition(is_named).map(|highest| if self.via_root { highest } else { 0 })?;
        let part = self.part_of(line[level]).filter(|_| !self.has_schema_of(line[level]));
        Some(Publishing {
            sent_as: line[level],
            level,
            actions: self.actions,
            columns: part.and_then(|part| part.columns.as_deref()),
            filter: part.and_then(|part| Some((part.filter.as_deref()?, &part.filter_columns[..]))),
        })
    }
}

impl Publishing<'_> {
    /// Why it cannot send updates and deletions of a table, of which only the replica identity is recorded.
    pub fn identity_problem(&self, table: &TableDescriptor) -> Option<&'static str> {
        let own = |id: &ColumnId| Some(table.columns[table.position_by_name(&self.sent_as.column(*id)?.name)?].id);
        let identity =
            table.identity_index().map(|index| index.columns.iter().map(|key| key.column).collect::<Vec<_>>());
        let is_outside =
            |id: &ColumnId| identity.as_ref().is_some_and(|key| own(id).is_none_or(|id| !key.contains(&id)));
        let covers = |list: &[ColumnId]| {
            identity.as_ref().is_some_and(|key| key.iter().all(|id| list.iter().any(|listed| own(listed) == Some(*id))))
        };
        if self.filter.is_some_and(|(_, read)| read.iter().any(is_outside)) {
            return Some("Column used in the publication WHERE expression is not part of the replica identity.");
        }
        let is_uncovered = self.columns.is_some_and(|list| !covers(list));
        is_uncovered.then_some("Column list used by the publication does not cover the replica identity.")
    }
}
