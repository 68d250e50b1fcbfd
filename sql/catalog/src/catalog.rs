//! An immutable snapshot of the catalog, shared by every statement that plans against it.
//!
//! A change makes a new snapshot that shares the descriptors it does not touch. Read by the binder, the
//! executor and the system catalog tables; filled from the catalog's rows by the executor.

use std::sync::Arc;

use types::{OBJECT_OIDS_END, Oid};

use crate::{
    CommentDescriptor, DatabaseDescriptor, EventTriggerDescriptor, ExtensionDescriptor, IndexDescriptor, IndexMethod,
    OperatorClassDescriptor, RoleDescriptor, RoutineDescriptor, SchemaDescriptor, SequenceDescriptor,
    StatisticsDescriptor, TableDescriptor, TypeDescriptor, TypeKind, ViewDescriptor, rights::predefined_roles,
    shared_map::SharedMap,
};

/// Any descriptor.
#[derive(Clone, Debug, PartialEq)]
pub enum Descriptor {
    /// A database.
    Database(Arc<DatabaseDescriptor>),
    /// A schema.
    Schema(Arc<SchemaDescriptor>),
    /// A role.
    Role(Arc<RoleDescriptor>),
    /// A table.
    Table(Arc<TableDescriptor>),
    /// A view.
    View(Arc<ViewDescriptor>),
    /// A sequence.
    Sequence(Arc<SequenceDescriptor>),
    /// A function or procedure.
    Routine(Arc<RoutineDescriptor>),
    /// A user-defined type.
    Type(Arc<TypeDescriptor>),
    /// A comment on an object that has no place for one itself.
    Comment(Arc<CommentDescriptor>),
    /// Extended statistics.
    Statistics(Arc<StatisticsDescriptor>),
}

impl Descriptor {
    /// OID of the object.
    pub fn oid(&self) -> Oid {
        match self {
            Self::Database(d) => d.oid,
            Self::Schema(d) => d.oid,
            Self::Role(d) => d.oid,
            Self::Table(d) => d.oid,
            Self::View(d) => d.oid,
            Self::Sequence(d) => d.oid,
            Self::Routine(d) => d.oid,
            Self::Type(d) => d.oid,
            Self::Comment(d) => d.oid,
            Self::Statistics(d) => d.oid,
        }
    }

    /// Whether two are equal. Copies of a catalog share most, which spares comparing them.
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Table(one), Self::Table(other)) if Arc::ptr_eq(one, other) => true,
            (Self::View(one), Self::View(other)) if Arc::ptr_eq(one, other) => true,
            (Self::Routine(one), Self::Routine(other)) if Arc::ptr_eq(one, other) => true,
            _ => self == other,
        }
    }

    /// Schema and name of a relation, such as a composite type is one; `None` for what is no relation.
    pub fn relation_name(&self) -> Option<(Oid, &str)> {
        match self {
            Self::Table(d) => Some((d.schema, &d.name)),
            Self::View(d) => Some((d.schema, &d.name)),
            Self::Sequence(d) => Some((d.schema, &d.name)),
            Self::Type(d) if matches!(d.kind, TypeKind::Composite { .. }) => Some((d.schema, &d.name)),
            Self::Database(_)
            | Self::Schema(_)
            | Self::Role(_)
            | Self::Type(_)
            | Self::Routine(_)
            | Self::Comment(_)
            | Self::Statistics(_) => None,
        }
    }
}

/// An object in two catalogs, of which one may lack it.
#[derive(Clone, Copy, Debug)]
pub struct Difference<'c> {
    pub oid: Oid,
    pub old: Option<&'c Descriptor>,
    pub new: Option<&'c Descriptor>,
}

/// The catalog as of one moment. Copies share what they have in common.
///
/// Invariant: `relations`, `schemas`, `roles`, `index_owners`, `routines`, `types`, `comments` and `parts` name exactly what
/// `objects` holds.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The database that it is of.
    database: Oid,
    objects: SharedMap<Oid, Descriptor>,
    roles: SharedMap<String, Oid>,
    relations: SharedMap<(Oid, String), Oid>,
    schemas: SharedMap<String, Oid>,
    /// Schemas with operators, casts, collations, extensions or text search: few, and looked at for every operator of a statement.
    extended: SharedMap<Oid, ()>,
    /// Relations and domains that name a collation which may be linguistic.
    collated: SharedMap<Oid, ()>,
    /// Functions that event triggers call.
    event_functions: SharedMap<Oid, ()>,
    /// (schema, index name) to the table's OID.
    index_owners: SharedMap<(Oid, String), Oid>,
    /// Name to the OIDs of its routines, of all schemas.
    routines: SharedMap<String, Vec<Oid>>,
    /// User-defined types that are no relations.
    pub types: SharedMap<(Oid, String), Oid>,
    /// Object, class and column to the comment's own OID.
    comments: SharedMap<(Oid, Oid, i32), Oid>,
    /// What is part of a descriptor and has an OID of its own, such as an index, to the descriptor's.
    parts: SharedMap<Oid, Oid>,
}

impl Catalog {
    /// The catalog of a database as every cluster has it: with the predefined roles.
    pub fn of_database(database: Oid) -> Self {
        let mut catalog = Self { database, ..Self::default() };
        predefined_roles().for_each(|role| catalog.put(role));
        catalog
    }

    /// The same objects as the catalog of a database.
    #[must_use]
    pub fn in_database(&self, database: Oid) -> Self {
        Self { database, ..self.clone() }
    }

    pub fn database_oid(&self) -> Oid {
        self.database
    }

    /// The database that it is of; `None` outside of one.
    pub fn database(&self) -> Option<&Arc<DatabaseDescriptor>> {
        match self.objects.get(&self.database) {
            Some(Descriptor::Database(database)) => Some(database),
            _ => None,
        }
    }

    /// OID of the role that owns the database.
    pub fn database_owner(&self) -> Option<Oid> {
        self.database().map(|database| database.owner)
    }

    /// The object with this OID.
    pub fn get(&self, oid: Oid) -> Option<&Descriptor> {
        self.objects.get(&oid)
    }

    /// The table with this OID.
    pub fn table(&self, oid: Oid) -> Option<&Arc<TableDescriptor>> {
        match self.objects.get(&oid) {
            Some(Descriptor::Table(table)) => Some(table),
            _ => None,
        }
    }

    /// The object that has this OID or a part with it: an index, constraint, trigger or policy.
    pub fn owner_of(&self, oid: Oid) -> Option<&Descriptor> {
        self.objects.get(self.parts.get(&oid).unwrap_or(&oid))
    }

    /// The index with this OID and its table.
    pub fn index(&self, oid: Oid) -> Option<(&Arc<TableDescriptor>, &IndexDescriptor)> {
        let Some(Descriptor::Table(table)) = self.owner_of(oid) else { return None };
        table.indexes.iter().find(|index| index.oid == oid && !index.columns.is_empty()).map(|index| (table, index))
    }

    /// The relation (table, view, sequence or composite type) of this name in a schema.
    pub fn relation(&self, schema: &str, name: &str) -> Option<&Descriptor> {
        let schema = self.schemas.get(schema)?;
        self.relation_in(*schema, name)
    }

    /// The relation of this name in the schema with this OID.
    pub fn relation_in(&self, schema: Oid, name: &str) -> Option<&Descriptor> {
        self.objects.get(self.relations.get(&(schema, name.to_owned()))?)
    }

    /// The table that owns the index of this name in a schema.
    pub fn index_owner(&self, schema: &str, index: &str) -> Option<&Arc<TableDescriptor>> {
        let schema = self.schemas.get(schema)?;
        self.table(*self.index_owners.get(&(*schema, index.to_owned()))?)
    }

    /// The schema of this name.
    pub fn schema(&self, name: &str) -> Option<&Arc<SchemaDescriptor>> {
        self.schema_of(*self.schemas.get(crate::rights::kept_schema_name(name))?)
    }

    /// Whether a schema holds the temporary relations of a session.
    pub fn is_temporary_schema(&self, oid: Oid) -> bool {
        self.schema_name(oid).is_some_and(|name| name.starts_with(crate::temporary::TEMP_SCHEMA_PREFIX))
    }

    /// Name of the schema with this OID.
    pub fn schema_name(&self, oid: Oid) -> Option<&str> {
        match self.objects.get(&oid) {
            Some(Descriptor::Schema(schema)) => Some(&schema.name),
            _ => None,
        }
    }

    /// The role of this name.
    pub fn role(&self, name: &str) -> Option<&Arc<RoleDescriptor>> {
        match self.objects.get(self.roles.get(name)?) {
            Some(Descriptor::Role(role)) => Some(role),
            _ => None,
        }
    }

    /// The routine with this OID.
    pub fn routine(&self, oid: Oid) -> Option<&Arc<RoutineDescriptor>> {
        match self.objects.get(&oid) {
            Some(Descriptor::Routine(routine)) => Some(routine),
            _ => None,
        }
    }

    /// What a comment says of an object (`column` 0) or of one of its columns.
    pub fn comment(&self, class: Oid, object: Oid, column: i32) -> Option<&Arc<CommentDescriptor>> {
        match self.objects.get(self.comments.get(&(object, class, column))?) {
            Some(Descriptor::Comment(comment)) => Some(comment),
            _ => None,
        }
    }

    /// The routines of this name, of all schemas.
    pub fn routines_named(&self, name: &str) -> impl Iterator<Item = &Arc<RoutineDescriptor>> {
        self.routines.get(name).into_iter().flatten().filter_map(|oid| self.routine(*oid))
    }

    /// Whether there are any routines; without them nothing can call one, and no table has triggers.
    pub fn has_routines(&self) -> bool {
        !self.routines.is_empty()
    }

    /// The event triggers with their functions, in the order of their names.
    pub fn event_triggers(&self) -> Vec<(&EventTriggerDescriptor, &Arc<RoutineDescriptor>)> {
        let functions = self.event_functions.iter().filter_map(|(oid, ())| self.routine(*oid));
        let mut found: Vec<_> =
            functions.flat_map(|function| function.event_triggers.iter().map(move |one| (one, function))).collect();
        found.sort_by_key(|(trigger, _)| &trigger.name);
        found
    }

    /// OIDs of all comments on an object and its columns.
    pub fn comments_on(&self, object: Oid) -> impl Iterator<Item = Oid> {
        let from = (object, Oid(0), i32::MIN);
        let to = (object, Oid(u32::MAX), i32::MAX);
        self.comments.range(from..=to).map(|(_, comment)| *comment)
    }

    /// The greatest OID of an object or a part of one that is no user-defined type.
    pub fn last_oid(&self) -> Oid {
        let end = Oid(OBJECT_OIDS_END);
        self.objects.last_before(&end).max(self.parts.last_before(&end)).copied().unwrap_or_default()
    }

    /// How many objects there are.
    pub fn len(&self) -> usize {
        self.objects.len()
    }

    /// Whether there is nothing at all.
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// Every schema.
    pub fn schemas(&self) -> impl Iterator<Item = &Arc<SchemaDescriptor>> {
        self.schemas.iter().filter_map(|(_, oid)| self.schema_of(*oid))
    }

    /// How many schemas there are.
    pub fn schema_count(&self) -> usize {
        self.schemas.len()
    }

    /// The schemas that have operators, casts, collations, extensions, or dictionaries and configurations of text search.
    pub fn extended_schemas(&self) -> impl Iterator<Item = &Arc<SchemaDescriptor>> {
        self.extended.iter().filter_map(|(oid, _)| self.schema_of(*oid))
    }

    /// The schema with this OID.
    pub fn schema_of(&self, oid: Oid) -> Option<&Arc<SchemaDescriptor>> {
        match self.objects.get(&oid) {
            Some(Descriptor::Schema(schema)) => Some(schema),
            _ => None,
        }
    }

    /// An operator class that somebody has made, with its schema.
    pub fn operator_class(&self, method: IndexMethod, name: &str) -> Option<(Oid, &OperatorClassDescriptor)> {
        self.extended_schemas().find_map(|schema| {
            let mut classes = schema.operator_classes.iter();
            Some((schema.oid, classes.find(|class| class.method == method && class.name == name)?))
        })
    }

    /// Whether a value can have a linguistic collation although its statement names none.
    pub fn has_collations(&self) -> bool {
        !self.collated.is_empty() || self.database().is_some_and(|database| database.collator().is_some())
    }

    /// An extension that has been created, with its schema.
    pub fn extension(&self, name: &str) -> Option<(Oid, &ExtensionDescriptor)> {
        self.extended_schemas()
            .find_map(|schema| Some((schema.oid, schema.extensions.iter().find(|extension| extension.name == name)?)))
    }

    /// Names of the extensions that have been created.
    pub fn extension_names(&self) -> impl Iterator<Item = &str> {
        self.extended_schemas().flat_map(|schema| &schema.extensions).map(|extension| extension.name.as_str())
    }

    /// The relations of a schema, and its user-defined types.
    pub fn in_schema(&self, schema: Oid) -> impl Iterator<Item = &Descriptor> {
        let of_schema = |map: &'_ SharedMap<(Oid, String), Oid>| {
            let from_here = map.range((schema, String::new())..);
            from_here.take_while(|((known, _), _)| *known == schema).map(|(_, oid)| *oid).collect::<Vec<_>>()
        };
        let found = [of_schema(&self.relations), of_schema(&self.types)].concat();
        found.into_iter().filter_map(|oid| self.objects.get(&oid))
    }

    /// Every object in OID order.
    pub fn objects(&self) -> impl Iterator<Item = &Descriptor> {
        self.objects.values()
    }

    /// The objects that are otherwise in a later catalog, removed ones first.
    pub fn differences<'c>(&'c self, later: &'c Self) -> Vec<Difference<'c>> {
        let removed = self.objects.unshared(&later.objects).filter(|(oid, _)| later.get(**oid).is_none());
        let removed = removed.map(|(oid, old)| Difference { oid: *oid, old: Some(old), new: None });
        let changed = later.objects.unshared(&self.objects).filter_map(|(oid, new)| {
            let old = self.get(*oid);
            old.is_none_or(|old| !old.is_same(new)).then_some(Difference { oid: *oid, old, new: Some(new) })
        });
        removed.chain(changed).collect()
    }

    /// Makes the changes that lead from one catalog to another.
    pub fn apply(&mut self, differences: &[Difference<'_>]) {
        differences.iter().for_each(|difference| self.remove(difference.oid));
        differences.iter().filter_map(|difference| difference.new).for_each(|object| self.put(object.clone()));
    }

    /// Adds or replaces an object.
    pub fn put(&mut self, object: Descriptor) {
        self.remove(object.oid());
        let oid = object.oid();
        if let Some((schema, name)) = object.relation_name() {
            self.relations.insert((schema, name.to_owned()), oid);
        }
        if object
            .collations()
            .into_iter()
            .any(|name| !types::collation::orders_by_bytes(name) && name != types::collation::DEFAULT)
        {
            self.collated.insert(oid, ());
        }
        match &object {
            Descriptor::Schema(schema) => {
                self.schemas.insert(schema.name.clone(), oid);
                let no_operators = schema.operators.is_empty()
                    && schema.casts.is_empty()
                    && schema.operator_classes.is_empty()
                    && schema.operator_families.is_empty();
                if !(no_operators
                    && schema.collations.is_empty()
                    && schema.extensions.is_empty()
                    && schema.text_search.is_empty())
                {
                    self.extended.insert(oid, ());
                }
            }
            Descriptor::Role(role) => {
                self.roles.insert(role.name.clone(), oid);
            }
            Descriptor::Table(table) => {
                for index in table.indexes.iter().filter(|index| !index.columns.is_empty()) {
                    self.index_owners.insert((table.schema, index.name.clone()), oid);
                }
            }
            Descriptor::Routine(routine) => {
                let named = self.routines.get(&routine.name).cloned().unwrap_or_default();
                self.routines.insert(routine.name.clone(), [named, vec![oid]].concat());
                if !routine.event_triggers.is_empty() {
                    self.event_functions.insert(oid, ());
                }
            }
            Descriptor::Type(found) if object.relation_name().is_none() => {
                self.types.insert((found.schema, found.name.clone()), oid);
                if let (Some(range), Some(multirange)) = (found.range(), oid.multirange_type()) {
                    self.types.insert((found.schema, range.multirange.clone()), multirange);
                }
            }
            Descriptor::Comment(comment) => {
                self.comments.insert((comment.object, comment.class, comment.column), oid);
            }
            Descriptor::Type(_)
            | Descriptor::Database(_)
            | Descriptor::View(_)
            | Descriptor::Sequence(_)
            | Descriptor::Statistics(_) => {}
        }
        parts(&object, |part| self.parts.insert(part, oid));
        self.objects.insert(oid, object);
    }

    /// Removes an object; nothing happens if there is none. A name that another object has taken over stays that one's, so the
    /// changes between two catalogs can be made in any order.
    pub fn remove(&mut self, oid: Oid) {
        let Some(object) = self.objects.remove(&oid) else { return };
        self.collated.remove(&oid);
        parts(&object, |part| self.parts.remove_if(&part, oid));
        if let Some((schema, name)) = object.relation_name() {
            self.relations.remove_if(&(schema, name.to_owned()), oid);
        }
        match &object {
            Descriptor::Schema(schema) => {
                self.schemas.remove_if(&schema.name, oid);
                self.extended.remove(&oid);
            }
            Descriptor::Role(role) => {
                self.roles.remove_if(&role.name, oid);
            }
            Descriptor::Table(table) => {
                for index in &table.indexes {
                    self.index_owners.remove_if(&(table.schema, index.name.clone()), oid);
                }
            }
            Descriptor::Routine(routine) => {
                self.event_functions.remove(&oid);
                let mut named = self.routines.remove(&routine.name).unwrap_or_default();
                named.retain(|known| *known != oid);
                if !named.is_empty() {
                    self.routines.insert(routine.name.clone(), named);
                }
            }
            Descriptor::Type(found) if object.relation_name().is_none() => {
                self.types.remove_if(&(found.schema, found.name.clone()), oid);
                if let (Some(range), Some(multirange)) = (found.range(), oid.multirange_type()) {
                    self.types.remove_if(&(found.schema, range.multirange.clone()), multirange);
                }
            }
            Descriptor::Comment(comment) => {
                self.comments.remove_if(&(comment.object, comment.class, comment.column), oid);
            }
            Descriptor::Type(_)
            | Descriptor::Database(_)
            | Descriptor::View(_)
            | Descriptor::Sequence(_)
            | Descriptor::Statistics(_) => {}
        }
    }
}

/// OIDs of what a descriptor holds.
fn parts(object: &Descriptor, mut note: impl FnMut(Oid)) {
    // The hidden index of row ids has none.
    let mut each = |oid: Oid| {
        if oid != Oid::INVALID {
            note(oid);
        }
    };
    match object {
        Descriptor::Table(table) => {
            table.indexes.iter().for_each(|index| each(index.oid));
            table.constraints.iter().for_each(|constraint| each(constraint.oid));
            table.triggers.iter().for_each(|trigger| each(trigger.oid));
            table.rules.iter().for_each(|rule| each(rule.oid));
            table.access.rows.policies.iter().for_each(|policy| each(policy.oid));
        }
        Descriptor::Type(found) => {
            found.domain().into_iter().flat_map(|domain| &domain.checks).for_each(|check| each(check.oid));
        }
        Descriptor::View(view) => {
            view.triggers.iter().for_each(|trigger| each(trigger.oid));
            view.rules.iter().for_each(|rule| each(rule.oid));
        }
        _ => {}
    }
}
