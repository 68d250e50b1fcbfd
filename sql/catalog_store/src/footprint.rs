//! What a change of the catalog rests on, as locks on objects.
//!
//! Two changes may be made side by side unless their footprints conflict. A transaction takes its footprint's locks, so that it waits
//! for the other one. Since locks can be lost, it also compares footprints with every change that commits before it.
//!
//! A footprint may name too much, which costs a wait. It must not name too little.

use std::{collections::BTreeSet, sync::Arc};

use catalog::{
    Catalog, Descriptor, Difference, EventTriggerDescriptor, SchemaDescriptor, Sharding, SharedMap, TableDescriptor,
    key::PRIMARY_INDEX,
};
use proto::{
    LockedObject,
    ObjectMode::{self, AccessExclusive, AccessShare, ShareUpdateExclusive},
    ObjectModes,
};
use sql_error::SqlResult;
use types::Oid;

use crate::{PUBLIC_SCHEMA, home_of};

/// What DDL locks besides relations. The numbers are sent between nodes.
#[derive(Clone, Copy, Debug)]
pub enum LockClass {
    /// Shared by all DDL, against the removal of shards that no committed table has.
    Catalog = 1,
    /// Shared by whatever is written in a database, against changes whose dependents cannot be told.
    Database,
    /// Of all memberships of roles, which must not form a cycle.
    Roles,
    /// The operators, casts, collations and extensions of a database, some of which are unique over its schemas.
    SchemaParts,
    Descriptor,
    /// Names of relations and types share one class.
    RelationName,
    RoutineName,
    OtherName,
    Comment,
    /// A colocation group that a new table takes over or shares, or that gets a placement rule.
    Group,
    /// Of a role that makes shards, which must not count them in two transactions at once.
    ShardQuota,
}

impl LockClass {
    pub fn of(self, database: Oid, id: u64) -> LockedObject {
        LockedObject { class: self as u8, database: database.0, id }
    }
}

/// The lock on an object's descriptor.
pub fn descriptor_lock(object: &Descriptor, database: Oid) -> LockedObject {
    LockClass::Descriptor.of(home_of(object, database), object.oid().0.into())
}

/// Copies share their entries, as each statement of a transaction adds to those before.
#[derive(Clone, Debug, Default)]
pub struct Footprint(SharedMap<LockedObject, ObjectModes>);

impl Footprint {
    /// Of changes that lead to a catalog.
    pub fn of<'c>(differences: impl IntoIterator<Item = &'c Difference<'c>>, after: &Catalog) -> SqlResult<Self> {
        let database = after.database().map_or(Oid::INVALID, |database| database.oid);
        let mut builder = Builder { footprint: Self::default(), after, database };
        differences.into_iter().try_for_each(|difference| builder.add(difference))?;
        Ok(builder.footprint)
    }

    pub fn locks(&self) -> impl Iterator<Item = (LockedObject, ObjectModes)> {
        self.0.iter().map(|(object, modes)| (*object, *modes))
    }

    /// Whether changes refer to something that the catalog had when their statement was bound, and no longer had when it ran.
    /// The footprint in the later catalog cannot tell, because there such a reference stands for nothing.
    pub fn needs_dropped(changes: &[Difference<'_>], bound: &Catalog, run: &Catalog) -> SqlResult<bool> {
        let mut dropped = bound.differences(run);
        dropped.retain(|Difference { old, new, .. }| match old {
            Some(Descriptor::Schema(schema)) => new.is_none() || !keeps_parts(schema, as_schema(*new)),
            _ => new.is_none(),
        });
        Ok(!dropped.is_empty() && Self::of(changes, bound)?.conflicts(&Self::of(&dropped, bound)?))
    }

    pub(crate) fn conflicts(&self, other: &Self) -> bool {
        other.locks().any(|(object, modes)| self.0.get(&object).is_some_and(|own| own.conflicts(modes)))
    }

    pub(crate) fn add(&mut self, object: LockedObject, modes: ObjectModes) {
        let known = self.0.get(&object).copied().unwrap_or_default();
        self.0.insert(object, known.with(modes));
    }
}

/// A table's hash group, and how it locks that: no table may come to share one that gets a replication factor or a rule.
fn group_claim(object: &Descriptor) -> Option<(u32, ObjectMode)> {
    let Descriptor::Table(table) = object else { return None };
    match table.sharding {
        Sharding::Hash { group, .. } if table.is_placed() => Some((group.id, AccessExclusive)),
        Sharding::Hash { group, .. } if group.colocation != 0 => Some((group.id, AccessShare)),
        _ => None,
    }
}

struct Builder<'c> {
    footprint: Footprint,
    after: &'c Catalog,
    database: Oid,
}

impl Builder<'_> {
    fn lock(&mut self, object: LockedObject, mode: ObjectMode) {
        self.footprint.add(object, mode.into());
    }

    fn add(&mut self, difference: &Difference<'_>) -> SqlResult<()> {
        let Difference { old, new, .. } = *difference;
        let Some(object) = new.or(old) else { return Ok(()) };
        let breaks = old.is_some_and(|old| new.is_none_or(|new| !keeps_dependents(old, new)));
        self.lock(descriptor_lock(object, self.database), if breaks { AccessExclusive } else { ShareUpdateExclusive });
        if changes_only_statistics(difference) {
            return Ok(());
        }
        let whole_database = LockClass::Database.of(self.database, 0);
        match (old, new) {
            (Some(old), _) if breaks && has_untracked_dependents(old, new) => {
                self.lock(whole_database, AccessExclusive)
            }
            (_, Some(_)) => self.lock(whole_database, AccessShare),
            _ => {}
        }
        if memberships(old) != memberships(new) {
            self.lock(LockClass::Roles.of(Oid::INVALID, 0), ShareUpdateExclusive);
        }
        let Some(new) = new else { return Ok(()) };
        if let Descriptor::Schema(schema) = new
            && !same_parts(schema, as_schema(old))
        {
            self.lock(LockClass::SchemaParts.of(self.database, 0), ShareUpdateExclusive);
        }
        if let Some(claim @ (group, mode)) = group_claim(new)
            && old.and_then(group_claim) != Some(claim)
        {
            self.lock(LockClass::Group.of(Oid::INVALID, group.into()), mode);
        }
        let known = old.map(|old| self.names(old)).unwrap_or_default();
        for name in self.names(new).difference(&known) {
            self.lock(*name, AccessExclusive);
        }
        self.add_references(&referring_part(old, new))
    }

    /// Names that no other object may have. Two with the same checksum only wait for each other.
    fn names(&self, object: &Descriptor) -> BTreeSet<LockedObject> {
        let home = home_of(object, self.database);
        let name = |class: LockClass, scope: Oid, name: &[u8]| {
            class.of(home, u64::from(scope.0) << 32 | u64::from(crc32c::crc32c(name)))
        };
        let in_schema = |schema: Oid, own: &str| name(LockClass::RelationName, schema, own.as_bytes());
        match object {
            Descriptor::Table(table) => {
                let indexes = table.indexes.iter().map(|index| &index.name).filter(|name| !name.is_empty());
                indexes.chain([&table.name]).map(|own| in_schema(table.schema, own)).collect()
            }
            Descriptor::View(view) => [in_schema(view.schema, &view.name)].into(),
            Descriptor::Sequence(sequence) => [in_schema(sequence.schema, &sequence.name)].into(),
            Descriptor::Type(found) => {
                let multirange = found.range().map(|range| &range.multirange);
                multirange.into_iter().chain([&found.name]).map(|own| in_schema(found.schema, own)).collect()
            }
            Descriptor::Routine(routine) => {
                let triggers = routine.event_triggers.iter().map(|trigger| trigger.name.as_bytes());
                let triggers = triggers.map(|own| name(LockClass::OtherName, EventTriggerDescriptor::CLASS, own));
                triggers.chain([name(LockClass::RoutineName, routine.schema, routine.name.as_bytes())]).collect()
            }
            Descriptor::Statistics(found) => [name(LockClass::OtherName, found.schema, found.name.as_bytes())].into(),
            Descriptor::Comment(comment) => {
                [name(LockClass::Comment, comment.object, &comment.column.to_be_bytes())].into()
            }
            Descriptor::Schema(_) | Descriptor::Role(_) | Descriptor::Database(_) => {
                [name(LockClass::OtherName, Oid::INVALID, object.name().as_bytes())].into()
            }
        }
    }

    /// Descriptors refer to most objects by OID, and in their texts to routines and sequences by name. So every number and word of
    /// the stored form counts that stands for an object.
    fn add_references(&mut self, object: &Descriptor) -> SqlResult<()> {
        let (after, encoded) = (self.after, crate::encode(object)?);
        let text = String::from_utf8_lossy(&encoded);
        let words = words_of(&text);
        let named_schemas = || words.iter().filter_map(|word| after.schema(word)).map(|schema| schema.oid);
        let own_schema = object.relation_name().map(|(schema, _)| schema);
        let schemas: BTreeSet<Oid> = named_schemas().chain(own_schema).chain([PUBLIC_SCHEMA]).collect();
        let numbers = text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok());
        let mut found: BTreeSet<Oid> = numbers.map(|number| defining_oid(Oid(number))).chain(named_schemas()).collect();
        for word in &words {
            let routines = after.routines_named(word).filter(|routine| schemas.contains(&routine.schema));
            found.extend(routines.map(|routine| routine.oid));
            let relations = schemas.iter().filter_map(|schema| after.relation_in(*schema, word));
            found.extend(relations.filter(|relation| matches!(relation, Descriptor::Sequence(_))).map(Descriptor::oid));
        }
        for needed in found.into_iter().filter_map(|oid| after.owner_of(oid)) {
            self.lock(descriptor_lock(needed, self.database), AccessShare);
        }
        Ok(())
    }
}

/// The descriptor behind the OID of a type; any other OID as it is.
pub fn defining_oid(oid: Oid) -> Oid {
    let element = oid.element_type().unwrap_or(oid);
    element.row_relation().or(element.range_of_multirange()).unwrap_or(element)
}

/// The identifiers in the SQL of a JSON text, plain and quoted, among its other words.
fn words_of(json: &str) -> BTreeSet<&str> {
    let is_separator = |c: char| c.is_ascii() && !c.is_ascii_alphanumeric() && c != '_' && c != '$';
    // The letter of an escape such as \n belongs to no word.
    let unescaped =
        json.split('\\').enumerate().map(|(at, part)| if at == 0 { part } else { part.get(1..).unwrap_or("") });
    unescaped.flat_map(|part| part.split(is_separator)).chain(json.split("\\\"")).collect()
}

/// Whether [`words_of`] may miss what depends on an object: the parts of a schema have no descriptors, and JSON escapes some names.
fn has_untracked_dependents(old: &Descriptor, new: Option<&Descriptor>) -> bool {
    match old {
        Descriptor::Schema(schema) => !keeps_parts(schema, as_schema(new)),
        _ => old.name().contains(|c: char| matches!(c, '"' | '\'' | '\\') || c.is_control()),
    }
}

/// A descriptor without the references that are no news, or whose other ends are written too.
fn referring_part(old: Option<&Descriptor>, new: &Descriptor) -> Descriptor {
    let Descriptor::Table(table) = new else { return new.clone() };
    let mut table = TableDescriptor { referenced_by: Vec::new(), ..without_statistics(table) };
    table.family.children.clear();
    // These come from the counter of OIDs, and refer to nothing.
    table.next_index = 0;
    table.indexes.iter_mut().for_each(|index| index.id = PRIMARY_INDEX);
    if let Some(Descriptor::Table(old)) = old {
        table.constraints.retain(|constraint| !old.constraints.contains(constraint));
        table.family.parents.retain(|parent| !old.family.parents.contains(parent));
    }
    Descriptor::Table(Arc::new(table))
}

fn without_statistics(table: &TableDescriptor) -> TableDescriptor {
    TableDescriptor { statistics: None, ..table.clone() }
}

/// Whether it is the work of ANALYZE or VACUUM, which any other change of the table may overwrite.
pub fn changes_only_statistics(difference: &Difference<'_>) -> bool {
    let (Some(Descriptor::Table(old)), Some(Descriptor::Table(new))) = (difference.old, difference.new) else {
        return false;
    };
    old.version == new.version && without_statistics(old) == without_statistics(new)
}

/// Whether everything that could be defined on an object before a change is still right after it.
fn keeps_dependents(old: &Descriptor, new: &Descriptor) -> bool {
    old.name() == new.name()
        && match (old, new) {
            (Descriptor::Table(old), Descriptor::Table(new)) => {
                old.schema == new.schema
                    && old.columns == new.columns
                    && old.indexes.iter().all(|index| new.indexes.iter().any(|kept| kept.oid == index.oid))
                    && old.constraints.iter().all(|one| new.constraints.iter().any(|kept| kept.oid == one.oid))
            }
            (Descriptor::View(old), Descriptor::View(new)) => old.schema == new.schema && old.columns == new.columns,
            (Descriptor::Sequence(old), Descriptor::Sequence(new)) => old.schema == new.schema,
            (Descriptor::Routine(old), Descriptor::Routine(new)) => old.schema == new.schema,
            (Descriptor::Type(old), Descriptor::Type(new)) => old.schema == new.schema && old.kind == new.kind,
            (Descriptor::Schema(old), Descriptor::Schema(new)) => keeps_parts(old, Some(new)),
            _ => true,
        }
}

fn memberships(object: Option<&Descriptor>) -> &[catalog::rights::Membership] {
    match object {
        Some(Descriptor::Role(role)) => &role.member_of,
        _ => &[],
    }
}

fn as_schema(object: Option<&Descriptor>) -> Option<&SchemaDescriptor> {
    match object {
        Some(Descriptor::Schema(schema)) => Some(schema),
        _ => None,
    }
}

/// Whether `new` has all operators, casts and the like of `old`. A missing schema has none.
fn keeps_parts(old: &SchemaDescriptor, new: Option<&SchemaDescriptor>) -> bool {
    let empty = SchemaDescriptor::new(old.oid, "", old.owner);
    let new = new.unwrap_or(&empty);
    new.operators.starts_with(&old.operators)
        && new.operator_classes.starts_with(&old.operator_classes)
        && new.operator_families.starts_with(&old.operator_families)
        && new.casts.starts_with(&old.casts)
        && new.collations.starts_with(&old.collations)
        && new.extensions.starts_with(&old.extensions)
        && (old.text_search.is_empty() || old.text_search == new.text_search)
}

fn same_parts(new: &SchemaDescriptor, old: Option<&SchemaDescriptor>) -> bool {
    keeps_parts(new, old) && old.is_none_or(|old| keeps_parts(old, Some(new)))
}

#[cfg(test)]
mod tests {
    use catalog::{ColumnDescriptor, ColumnId, IndexDescriptor, IndexId};
    use types::SqlType;

    use super::*;

    fn table(oid: u32, name: &str, default: Option<&str>) -> Descriptor {
        let mut column = ColumnDescriptor::new(ColumnId(1), "a", SqlType::new(Oid::INT4));
        column.default = default.map(str::to_owned);
        Descriptor::Table(Arc::new(TableDescriptor::new(Oid(oid), PUBLIC_SCHEMA, name, Oid(10), vec![column])))
    }

    fn conflict(one: impl FnOnce(&mut Catalog), other: impl FnOnce(&mut Catalog)) -> bool {
        let mut base = Catalog::of_database(Oid(5));
        base.put(Descriptor::Schema(Arc::new(SchemaDescriptor::new(PUBLIC_SCHEMA, "public", Oid(10)))));
        base.put(table(20_000, "old", None));
        let (mut first, mut second) = (base.clone(), base.clone());
        one(&mut first);
        other(&mut second);
        let of = |after: &Catalog| Footprint::of(&base.differences(after), after).expect("descriptors");
        of(&first).conflicts(&of(&second))
    }

    #[test]
    fn changes_conflict_over_objects_names_and_dependencies() {
        let create = |oid, name, default| move |catalog: &mut Catalog| catalog.put(table(oid, name, default));
        let drop = |oid| move |catalog: &mut Catalog| catalog.remove(Oid(oid));
        assert!(!conflict(create(20_001, "one", None), create(20_002, "other", None)));
        assert!(!conflict(create(20_001, "one", None), drop(20_000)));
        assert!(conflict(create(20_001, "one", None), create(20_002, "one", None)));
        assert!(conflict(create(20_000, "renamed", None), drop(20_000)));
        assert!(conflict(create(20_001, "one", Some("20000::regclass")), drop(20_000)));
        assert!(conflict(create(20_001, "one", None), drop(PUBLIC_SCHEMA.0)));
    }

    #[test]
    fn the_number_of_an_index_is_no_reference() {
        let numbered = |catalog: &mut Catalog| {
            let mut table = TableDescriptor::new(Oid(20_001), PUBLIC_SCHEMA, "one", Oid(10), Vec::new());
            table.indexes.push(IndexDescriptor::new(IndexId(20_000), Oid(20_002), "by".to_owned(), Vec::new()));
            catalog.put(Descriptor::Table(Arc::new(TableDescriptor { next_index: 20_000, ..table })));
        };
        assert!(!conflict(numbered, |catalog| catalog.remove(Oid(20_000))));
    }

    #[test]
    fn identifiers_are_found_in_json() {
        let json = serde_json::json!({"default": "1 +\nplain(\"Two words\"())"}).to_string();
        assert!(words_of(&json).is_superset(&["plain", "Two words"].into()));
    }
}
