//! The modes in which DDL locks the relations that it names.
//!
//! They are PostgreSQL's, except that REFRESH, CLUSTER and REINDEX let readers go on: these still have the old storage.

use access::partitions::with_children;
use catalog::{Catalog, Descriptor};
use plan::{
    AlterTable, ColumnChange, ConstraintDefinitionKind, Ddl, Detach, QualifiedName, ReindexTarget, RelationKind,
};
use proto::ObjectMode::{self, AccessExclusive, Exclusive, Share, ShareRowExclusive, ShareUpdateExclusive};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

/// The relations that a statement locks, before it has changed them.
pub(crate) fn locked_relations(ddl: &Ddl, catalog: &Catalog) -> Vec<(Oid, ObjectMode)> {
    let mut locks = Locks { catalog, found: Vec::new() };
    let or_concurrently = |concurrently: bool, mode| if concurrently { ShareUpdateExclusive } else { mode };
    match ddl {
        Ddl::AlterTable { table, actions, only, .. } => {
            let mode = actions.iter().map(mode_of).max().unwrap_or(AccessExclusive);
            let is_about_one = |action| partition_of(action).is_some();
            locks.table(table, mode, !only && !actions.iter().any(is_about_one));
            actions
                .iter()
                .filter_map(partition_of)
                .for_each(|partition| locks.table(partition, mode.max(Exclusive), true));
            actions.iter().filter_map(referenced).for_each(|parent| locks.table(parent, ShareRowExclusive, false));
        }
        Ddl::Rename { kind: RelationKind::Index, name, .. } | Ddl::AlterIndex { name, .. }
            if catalog.relation(&name.schema, &name.name).is_none() =>
        {
            locks.relation(name, ShareUpdateExclusive);
        }
        Ddl::Rename { name, .. } | Ddl::SetSchema { name, .. } | Ddl::AlterView { name, .. } => {
            locks.relation(name, AccessExclusive);
        }
        Ddl::Drop { names, kind, concurrently, .. } => {
            for name in names {
                locks.table(name, or_concurrently(*concurrently, AccessExclusive), true);
                if *kind == RelationKind::Index {
                    locks.relation(name, AccessExclusive);
                }
            }
        }
        Ddl::Reindex { target: ReindexTarget::Index | ReindexTarget::Table, name, concurrently } => {
            locks.table(name, or_concurrently(*concurrently, Share), true);
        }
        Ddl::CreateTable(table) => {
            table.family.parents.iter().for_each(|parent| locks.relation(parent, ShareUpdateExclusive));
        }
        Ddl::CreateIndex(index) => locks.table(&index.table, or_concurrently(index.concurrently, Share), !index.only),
        Ddl::CreateTrigger(create) => locks.relation(&create.table, ShareRowExclusive),
        Ddl::AlterSequence { name, .. } => locks.relation(name, ShareRowExclusive),
        Ddl::CreateRule(create) => locks.relation(&create.relation, AccessExclusive),
        Ddl::Refresh { name, .. } | Ddl::Cluster { table: Some(name), .. } => locks.relation(name, Exclusive),
        Ddl::Truncate { tables, .. } => locks.found.extend(tables.iter().map(|(table, _)| (*table, AccessExclusive))),
        _ => {}
    }
    locks.found
}

struct Locks<'c> {
    catalog: &'c Catalog,
    found: Vec<(Oid, ObjectMode)>,
}

impl Locks<'_> {
    /// The relation or index of this name, if there is one.
    fn relation(&mut self, name: &QualifiedName, mode: ObjectMode) {
        let index = || {
            let owner = self.catalog.index_owner(&name.schema, &name.name)?;
            owner.indexes.iter().find(|index| index.name == name.name).map(|index| index.oid)
        };
        let relation = self.catalog.relation(&name.schema, &name.name).map(Descriptor::oid).or_else(index);
        self.found.extend(relation.map(|relation| (relation, mode)));
    }

    /// The same with the table for an index, and with its descendants if asked.
    fn table(&mut self, name: &QualifiedName, mode: ObjectMode, descends: bool) {
        let table = match self.catalog.relation(&name.schema, &name.name) {
            Some(Descriptor::Table(table)) => Some(table),
            Some(_) => return self.relation(name, mode),
            None => self.catalog.index_owner(&name.schema, &name.name),
        };
        let Some(table) = table else { return };
        match descends {
            true => {
                let family = with_children(std::slice::from_ref(table), self.catalog);
                self.found.extend(family.iter().map(|table| (table.oid, mode)));
            }
            false => self.found.push((table.oid, mode)),
        }
    }
}

fn mode_of(action: &AlterTable) -> ObjectMode {
    match action {
        AlterTable::SplitAt(_)
        | AlterTable::Reshard(_)
        | AlterTable::ReplicationFactor(_)
        | AlterTable::Placement { .. }
        | AlterTable::AttachPartition { .. }
        | AlterTable::DetachPartition { mode: Detach::Concurrently, .. } => ShareUpdateExclusive,
        _ if is_unseen_by_writers(action) => ShareUpdateExclusive,
        _ if referenced(action).is_some() => ShareRowExclusive,
        _ => AccessExclusive,
    }
}

/// Whether others may write a statement's tables while it runs, and keep their plans afterwards.
pub(crate) fn allows_writers(ddl: &Ddl) -> bool {
    matches!(ddl, Ddl::AlterTable { actions, .. } if actions.iter().all(is_unseen_by_writers))
}

/// Whether others may lock the rows of a statement's tables while it runs, as locking reads and foreign key checks do.
pub(crate) fn allows_lockers(ddl: &Ddl) -> bool {
    match ddl {
        Ddl::CreateIndex(_) | Ddl::CreateTrigger(_) | Ddl::CreateTable(_) => true,
        Ddl::AlterTable { actions, .. } => actions.iter().all(|action| referenced(action).is_some()),
        _ => false,
    }
}

/// Writers have kept to a constraint since it was added, valid or not.
fn is_unseen_by_writers(action: &AlterTable) -> bool {
    matches!(
        action,
        AlterTable::TuneColumn { change: ColumnChange::Statistics(_) | ColumnChange::Option { .. }, .. }
            | AlterTable::ClusterOn(_)
            | AlterTable::SetOption { .. }
            | AlterTable::ValidateConstraint { .. }
    )
}

fn partition_of(action: &AlterTable) -> Option<&QualifiedName> {
    match action {
        AlterTable::AttachPartition { partition, .. } | AlterTable::DetachPartition { partition, .. } => {
            Some(partition)
        }
        _ => None,
    }
}

pub(crate) fn adds_foreign_key(ddl: &Ddl) -> bool {
    matches!(ddl, Ddl::AlterTable { actions, .. } if actions.iter().any(|action| referenced(action).is_some()))
}

/// The table that a new foreign key refers to.
fn referenced(action: &AlterTable) -> Option<&QualifiedName> {
    match action {
        AlterTable::AddConstraint(definition) => match &definition.kind {
            ConstraintDefinitionKind::ForeignKey { table, .. } => Some(table),
            _ => None,
        },
        _ => None,
    }
}

/// 55006 for DDL about a table that a statement is changing whose triggers run.
pub fn check_not_in_use(ddl: &Ddl, changing: &[Oid], catalog: &Catalog) -> SqlResult<()> {
    let (names, what): (Vec<&QualifiedName>, &str) = match ddl {
        Ddl::AlterTable { table, .. } => (vec![table], "ALTER TABLE"),
        Ddl::Drop { kind: RelationKind::Table, names, .. } => (names.iter().collect(), "DROP TABLE"),
        Ddl::CreateIndex(index) => (vec![&index.table], "CREATE INDEX"),
        Ddl::CreateTable(table) if table.family.bound.is_some() => {
            (table.family.parents.iter().collect(), "CREATE TABLE .. PARTITION OF")
        }
        _ => return Ok(()),
    };
    let in_use = |name: &&QualifiedName| {
        let found = catalog.relation(&name.schema, &name.name).map(Descriptor::oid);
        found.is_some_and(|found| changing.contains(&found))
    };
    let Some(name) = names.into_iter().find(in_use) else { return Ok(()) };
    let message = format!("cannot {what} \"{}\" because it is being used by active queries in this session", name.name);
    Err(SqlError::new(SqlState::ObjectInUse, message))
}
