//! Whether the present user may run a DDL statement.
//!
//! Asked once, before anything is done. What does not exist is left for the statement itself to say. Statements about roles,
//! privileges and owners have rules of their own and check them where they are carried out. A statement
//! that is not named here is refused, so that whoever adds one decides who may run it.

use std::sync::Arc;

use access::partitions::{referring_to, with_descendants};
use catalog::{
    Descriptor, SequenceDescriptor,
    rights::{Privileges, Rights, denied, must_own},
};
use plan::{
    AlterTable, CommentObject, ConstraintDefinition, ConstraintDefinitionKind, CreateView, Ddl, IdentityChange,
    OperatorChange, QualifiedName, ReindexTarget, RelationKind, StatisticsChange,
};
use sql_error::{SqlError, SqlResult};
use types::Oid;

use super::Draft;
use crate::{lookup::Found, who::refused};

/// Statements that look themselves whose the object is, or what the role may do with others.
fn finds_out_itself(ddl: &Ddl) -> bool {
    matches!(
        ddl,
        Ddl::DropMissing { .. }
            | Ddl::Extension(_)
            | Ddl::TextSearch(_)
            | Ddl::ObjectFile(_)
            | Ddl::EventTrigger { .. }
            | Ddl::DropEventTriggers { .. }
            | Ddl::Publication { .. }
            | Ddl::DropPublications { .. }
            | Ddl::Cluster { table: None, .. }
            | Ddl::DropRoutines { .. }
            | Ddl::AlterRoutine { .. }
            | Ddl::CreatePolicy(_)
            | Ddl::AlterPolicy(_)
            | Ddl::DropPolicy { .. }
            | Ddl::RowSecurity { .. }
            | Ddl::CreateRole { .. }
            | Ddl::AlterRole { .. }
            | Ddl::RenameRole { .. }
            | Ddl::AlterGroup { .. }
            | Ddl::AlterRoleSetting { .. }
            | Ddl::AlterDatabaseSetting { .. }
            | Ddl::DropRole { .. }
            | Ddl::Grant(_)
            | Ddl::GrantRole(_)
            | Ddl::DefaultPrivileges(_)
            | Ddl::OwnerTo { .. }
            | Ddl::ReassignOwned { .. }
            | Ddl::DropOwned { .. }
    )
}

/// Whether an action makes an index or a sequence in the table's schema.
fn makes_relation(action: &AlterTable) -> bool {
    use ConstraintDefinitionKind::{Exclude, PrimaryKey, Unique};
    let has_index = |it: &ConstraintDefinition| matches!(it.kind, PrimaryKey { .. } | Unique { .. } | Exclude { .. });
    match action {
        AlterTable::AddColumn { column, constraints, .. } => {
            column.serial || column.identity.is_some() || constraints.iter().any(has_index)
        }
        AlterTable::AddConstraint(constraint) => has_index(constraint),
        AlterTable::Identity { change, .. } => matches!(change, IdentityChange::Add { .. }),
        _ => false,
    }
}

impl Draft {
    /// 42501 unless the present user may run the statement.
    pub(crate) fn authorize(&self, ddl: &Ddl) -> SqlResult<()> {
        if self.actor.superuser {
            return Ok(());
        }
        let rights = self.rights();
        match ddl {
            Ddl::CreateSchema { .. } => self.check_database(&rights),
            Ddl::DropSchema { names, .. } => names.iter().try_for_each(|name| self.check_owns_schema(&rights, name)),
            Ddl::RenameSchema { name, .. } => {
                self.check_owns_schema(&rights, name)?;
                self.check_database(&rights)
            }
            Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. } | Ddl::CreateMaterializedView { table, .. } => {
                self.check_new(&rights, &table.name.schema)
            }
            Ddl::CreateSequence { name, .. } | Ddl::CreateType { name, .. } => self.check_new(&rights, &name.schema),
            Ddl::CreateView(create) => self.check_new_view(&rights, create),
            Ddl::Drop { kind, names, .. } => {
                names.iter().try_for_each(|name| self.check_may_drop_relation(&rights, *kind, name))
            }
            Ddl::AlterTable { table, actions, .. } => {
                self.check_owns_relation(&rights, table)?;
                let makes_one = actions.iter().any(makes_relation) && self.find_relation(table).is_some();
                if makes_one { self.check_new(&rights, &table.schema) } else { Ok(()) }
            }
            Ddl::AlterView { name, .. } | Ddl::AlterSequence { name, .. } | Ddl::AlterIndex { name, .. } => {
                self.check_owns_relation(&rights, name)
            }
            Ddl::Refresh { name, .. } | Ddl::Cluster { table: Some(name), .. } => self.check_maintains(&rights, name),
            Ddl::Rename { name, .. } => {
                self.check_owns_relation(&rights, name)?;
                self.check_new(&rights, &name.schema)
            }
            Ddl::SetSchema { name, schema, .. } => {
                self.check_owns_relation(&rights, name)?;
                self.check_new(&rights, schema)
            }
            Ddl::CreateIndex(index) => {
                self.check_owns_relation(&rights, &index.table)?;
                self.check_new(&rights, &index.table.schema)
            }
            Ddl::Reindex { target, name, .. } => self.check_reindex(&rights, *target, name),
            Ddl::Truncate { tables, cascade, .. } => self.check_truncate(&rights, tables, *cascade),
            Ddl::AlterType { name, .. } => self.check_owns_type(&rights, name),
            Ddl::DropTypes { names, .. } => names.iter().try_for_each(|name| self.check_owns_type(&rights, name)),
            Ddl::Statistics(change) => self.check_statistics(&rights, change),
            Ddl::Comment { object, .. } => self.check_comment(&rights, object),
            Ddl::CreateRoutine(create) => self.check_new(&rights, &create.name.schema),
            Ddl::CreateTrigger(create) => match self.relation_object(&create.table) {
                Some((table, _)) => rights.check(&table, Privileges::TRIGGER),
                None => Ok(()),
            },
            Ddl::CreateRule(create) => self.check_owns_relation(&rights, &create.relation),
            Ddl::AlterRule(alter) => self.check_owns_relation(&rights, &alter.relation),
            Ddl::Operator(change) => self.check_operator_change(&rights, change),
            Ddl::AlterTrigger(alter) => self.check_owns_relation(&rights, &alter.table),
            Ddl::EnableTriggers(enable) => self.check_owns_relation(&rights, &enable.table),
            Ddl::CreateDatabase { .. } => match rights.descriptor().is_some_and(|role| role.create_db) {
                true => Ok(()),
                false => Err(refused("permission denied to create database")),
            },
            Ddl::AlterDatabase { name, .. } | Ddl::DropDatabase { name, .. } => self.check_owns_database(&rights, name),
            other if finds_out_itself(other) => Ok(()),
            _ => Err(SqlError::internal("a statement that nobody may run")),
        }
    }

    fn check_operator_change(&self, rights: &Rights<'_>, change: &OperatorChange) -> SqlResult<()> {
        match change {
            OperatorChange::Create { name, .. } | OperatorChange::CreateCollation { name, .. } => {
                self.check_new(rights, &name.schema)
            }
            OperatorChange::CreateCast(_, cast) => self.check_cast(rights, cast),
            OperatorChange::CreateClass { name, .. } | OperatorChange::CreateFamily { name, .. } => {
                self.check_new(rights, &name.schema)
            }
            OperatorChange::Drop { .. }
            | OperatorChange::DropCollations { .. }
            | OperatorChange::DropClasses { .. }
            | OperatorChange::AddToFamily { .. }
            | OperatorChange::Place { .. } => Ok(()),
        }
    }

    fn check_new_view(&self, rights: &Rights<'_>, create: &CreateView) -> SqlResult<()> {
        self.check_new(rights, &create.name.schema)?;
        match self.find_relation(&create.name) {
            Some(Found::View(view)) if create.or_replace => rights.check_owns(&Descriptor::View(view)),
            _ => Ok(()),
        }
    }

    /// Whoever makes or drops a cast owns one of its types.
    pub(crate) fn check_cast(&self, rights: &Rights<'_>, cast: &catalog::CastDescriptor) -> SqlResult<()> {
        let owned = |oid| self.catalog.user_type(oid).is_some_and(|found| rights.has_role(found.owner));
        if owned(cast.source) || owned(cast.target) {
            return Ok(());
        }
        let (source, target) = (self.shown_type(cast.source), self.shown_type(cast.target));
        Err(refused(format!("must be owner of type {source} or type {target}")))
    }

    fn check_reindex(&self, rights: &Rights<'_>, target: ReindexTarget, name: &QualifiedName) -> SqlResult<()> {
        match target {
            _ if rights.has_role(catalog::rights::PredefinedRole::MAINTAIN) => Ok(()),
            ReindexTarget::Schema => self.check_owns_schema(rights, &name.name),
            ReindexTarget::Database | ReindexTarget::System => self.check_owns_database(rights, &self.eval.database),
            _ => self.check_maintains(rights, name),
        }
    }

    fn check_maintains(&self, rights: &Rights<'_>, name: &QualifiedName) -> SqlResult<()> {
        match self.relation_object(name) {
            Some((object, _)) if !rights.on(&object, Privileges::MAINTAIN).is_empty() => Ok(()),
            _ => self.check_owns_relation(rights, name),
        }
    }

    /// A type may be changed and dropped by its owner; what is not there is for the statement to say.
    fn check_owns_type(&self, rights: &Rights<'_>, name: &QualifiedName) -> SqlResult<()> {
        match self.find_type(name, false) {
            Ok(found) => rights.check_owns(&Descriptor::Type(found)),
            Err(_) => Ok(()),
        }
    }

    fn check_statistics(&self, rights: &Rights<'_>, change: &StatisticsChange) -> SqlResult<()> {
        let names = match change {
            StatisticsChange::Create { name, table, .. } => {
                self.check_owns_relation(rights, table)?;
                return self.check_new(rights, &name.schema);
            }
            StatisticsChange::SetSchema { name, .. }
            | StatisticsChange::SetTarget { name, .. }
            | StatisticsChange::Rename { name, .. } => std::slice::from_ref(name),
            StatisticsChange::Drop { names, .. } => names.as_slice(),
        };
        names.iter().try_for_each(|name| match self.find_statistics(name) {
            Ok(found) => rights.check_owns(&Descriptor::Statistics(found)),
            Err(_) => Ok(()),
        })
    }

    fn check_comment(&self, rights: &Rights<'_>, object: &CommentObject) -> SqlResult<()> {
        match object {
            CommentObject::Relation(_, name)
            | CommentObject::Column(name, _)
            | CommentObject::Constraint(name, _)
            | CommentObject::Policy(name, _) => self.check_owns_relation(rights, name),
            CommentObject::DomainConstraint(name, _) | CommentObject::Type { name, .. } => {
                self.check_owns_type(rights, name)
            }
            // It is looked for, and its owner with it, where its comment is set.
            CommentObject::LargeObject(_) | CommentObject::Extension(_) | CommentObject::Search(..) => Ok(()),
            CommentObject::Operator { kind: plan::OperatorKind::Cast, schema, oid } => {
                let mut casts = self.schema_with(*schema)?.casts.iter().filter(|cast| cast.oid == *oid);
                casts.try_for_each(|cast| self.check_cast(rights, cast))
            }
            CommentObject::Operator { kind, schema, oid } => self.check_owns(*kind, *schema, *oid),
            CommentObject::Schema(name) => self.check_owns_schema(rights, name),
            CommentObject::Database(name) => self.check_owns_database(rights, name),
            CommentObject::Role(name) if self.manages(self.role_oid(name)?) => Ok(()),
            CommentObject::Role(_) => Err(refused("must have CREATEROLE privilege")),
            CommentObject::Statistics(name) => match self.find_statistics(name) {
                Ok(found) => rights.check_owns(&Descriptor::Statistics(found)),
                Err(_) => Ok(()),
            },
        }
    }

    fn check_owns_database(&self, rights: &Rights<'_>, name: &str) -> SqlResult<()> {
        match self.database(name) {
            Some(database) => rights.check_owns(&Descriptor::Database(database)),
            None => Ok(()),
        }
    }

    fn check_database(&self, rights: &Rights<'_>) -> SqlResult<()> {
        if rights.on_database(Privileges::CREATE) { Ok(()) } else { Err(denied("database", &self.eval.database)) }
    }

    fn check_owns_schema(&self, rights: &Rights<'_>, name: &str) -> SqlResult<()> {
        match self.catalog.schema(name) {
            Some(schema) => rights.check_owns(&Descriptor::Schema(schema.clone())),
            None => Ok(()),
        }
    }

    /// Whether something may be made in a schema.
    fn check_new(&self, rights: &Rights<'_>, schema: &str) -> SqlResult<()> {
        if schema != self.actor.temp_schema {
            return rights.check_schema(schema, Privileges::CREATE);
        }
        if rights.on_database(Privileges::TEMPORARY) {
            return Ok(());
        }
        let message = format!("permission denied to create temporary tables in database \"{}\"", self.eval.database);
        Err(refused(message))
    }

    /// The relation of a name, or the table of an index.
    fn relation_object(&self, name: &QualifiedName) -> Option<(Descriptor, RelationKind)> {
        let found = self.find_relation(name)?;
        let kind = found.kind();
        let object = match found {
            Found::Table(table) | Found::Index(table, _) => Descriptor::Table(table),
            Found::View(view) => Descriptor::View(view),
            Found::Sequence(sequence) => Descriptor::Sequence(sequence),
        };
        Some((object, kind))
    }

    fn check_owns_relation(&self, rights: &Rights<'_>, name: &QualifiedName) -> SqlResult<()> {
        match self.relation_object(name) {
            Some((object, kind)) if !rights.owns(&object) => Err(must_own(word(&object, kind), &name.name)),
            _ => Ok(()),
        }
    }

    /// A relation may be dropped by its owner and by that of its schema.
    fn check_may_drop_relation(&self, rights: &Rights<'_>, kind: RelationKind, name: &QualifiedName) -> SqlResult<()> {
        let schema = self.catalog.schema(&name.schema).cloned().map(Descriptor::Schema);
        match self.relation_object(name) {
            Some((_, found)) if found != kind => Ok(()),
            Some(_) if schema.is_some_and(|schema| rights.owns(&schema)) => Ok(()),
            _ => self.check_owns_relation(rights, name),
        }
    }

    /// The privilege on a table covers its partitions and children, but not the tables that refer to it.
    fn check_truncate(&self, rights: &Rights<'_>, named: &[(Oid, bool)], cascades: bool) -> SqlResult<()> {
        let reached = cascades.then(|| referring_to(&with_descendants(named, &self.catalog), &self.catalog));
        let reached = reached.iter().flatten().map(|[table, _]| table.oid);
        let tables = named.iter().map(|(table, _)| *table).chain(reached);
        tables
            .filter_map(|table| self.catalog.get(table))
            .try_for_each(|table| rights.check(table, Privileges::TRUNCATE))
    }

    /// RESTART IDENTITY is for the owner of the sequence.
    pub(crate) fn check_may_restart(&self, sequence: &Arc<SequenceDescriptor>) -> SqlResult<()> {
        match self.actor.superuser || self.rights().owns(&Descriptor::Sequence(Arc::clone(sequence))) {
            true => Ok(()),
            false => Err(must_own("sequence", &sequence.name)),
        }
    }

    /// 42501 unless the present user may call a function that a trigger, operator or aggregate is to call.
    pub(crate) fn check_may_call(&self, function: Oid) -> SqlResult<()> {
        let routine = self.catalog.routine(function).cloned().map(Descriptor::Routine);
        routine.map_or(Ok(()), |routine| self.rights().check(&routine, Privileges::EXECUTE))
    }

    /// 42501 unless the present user may let columns of a table be referred to by a foreign key.
    pub(crate) fn check_references(&self, table: Oid, columns: &[catalog::ColumnId]) -> SqlResult<()> {
        let Some(parent) = self.catalog.get(table) else { return Ok(()) };
        let rights = self.rights();
        let on_column =
            |column: &catalog::ColumnId| !rights.on_column(parent, column.0, Privileges::REFERENCES).is_empty();
        if !columns.is_empty() && columns.iter().all(on_column) {
            return Ok(());
        }
        rights.check(parent, Privileges::REFERENCES)
    }
}

/// The word for a relation, of which an index is one, too.
fn word(object: &Descriptor, kind: RelationKind) -> &'static str {
    if kind == RelationKind::Index { "index" } else { object.word() }
}
