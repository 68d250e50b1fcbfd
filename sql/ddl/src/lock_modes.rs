//! How DDL locks the relations that it names, in the words of `pg_locks`.
//!
//! Only who looks there goes by it: a table is shut for all writers, or for none.

use catalog::{Catalog, Descriptor};
use plan::{AlterTable, ColumnChange, ConstraintDefinitionKind, Ddl, Detach, QualifiedName, RelationKind};
use proto::{SqlError, SqlResult, SqlState};
use types::Oid;

/// Modes, each of which conflicts with more than those before it.
const MODES: [&str; 5] =
    ["ShareUpdateExclusiveLock", "ShareLock", "ShareRowExclusiveLock", "ExclusiveLock", "AccessExclusiveLock"];
const SHARE_UPDATE: usize = 0;
const SHARE: usize = 1;
const SHARE_ROW: usize = 2;
const EXCLUSIVE: usize = 3;
const ACCESS: usize = 4;

/// The relations that a statement locks, before it has changed them.
pub fn locked_relations(ddl: &Ddl, catalog: &Catalog) -> Vec<(Oid, &'static str)> {
    let (names, mode): (Vec<&QualifiedName>, usize) = match ddl {
        Ddl::AlterTable { table, actions, .. } => {
            let referenced = actions.iter().filter_map(referenced);
            let mode = actions.iter().map(mode_of).max().unwrap_or(ACCESS);
            let mut found = locked([table], mode, catalog);
            found.extend(locked(referenced, SHARE_ROW, catalog));
            return found;
        }
        Ddl::Rename { kind: RelationKind::Index, name, .. } => {
            let is_index = catalog.relation(&name.schema, &name.name).is_none();
            (vec![name], if is_index { SHARE_UPDATE } else { ACCESS })
        }
        Ddl::Rename { name, .. } | Ddl::SetSchema { name, .. } | Ddl::AlterView { name, .. } => (vec![name], ACCESS),
        Ddl::Drop { names, .. } => (names.iter().collect(), ACCESS),
        Ddl::AlterIndex { name, .. } => (vec![name], SHARE_UPDATE),
        Ddl::CreateIndex(index) => (vec![&index.table], SHARE),
        Ddl::CreateTrigger(create) => (vec![&create.table], SHARE_ROW),
        Ddl::CreateRule(create) => (vec![&create.relation], ACCESS),
        Ddl::Refresh { name, concurrently, .. } => (vec![name], if *concurrently { EXCLUSIVE } else { ACCESS }),
        Ddl::Truncate { tables, .. } => {
            return tables.iter().map(|(table, _)| (*table, MODES[ACCESS])).collect();
        }
        _ => return Vec::new(),
    };
    locked(names, mode, catalog)
}

fn locked<'n>(
    names: impl IntoIterator<Item = &'n QualifiedName>,
    mode: usize,
    catalog: &Catalog,
) -> Vec<(Oid, &'static str)> {
    let find = |name: &QualifiedName| match catalog.relation(&name.schema, &name.name) {
        Some(relation) => Some(relation.oid()),
        None => {
            let owner = catalog.index_owner(&name.schema, &name.name)?;
            owner.indexes.iter().find(|index| index.name == name.name).map(|index| index.oid)
        }
    };
    names.into_iter().filter_map(find).map(|relation| (relation, MODES[mode])).collect()
}

fn mode_of(action: &AlterTable) -> usize {
    match action {
        AlterTable::TuneColumn { change: ColumnChange::Statistics(_) | ColumnChange::Option { .. }, .. }
        | AlterTable::ClusterOn(_)
        | AlterTable::SplitAt(_)
        | AlterTable::SetOption { .. }
        | AlterTable::ValidateConstraint { .. }
        | AlterTable::AttachPartition { .. }
        | AlterTable::DetachPartition { mode: Detach::Concurrently, .. } => SHARE_UPDATE,
        _ if referenced(action).is_some() => SHARE_ROW,
        _ => ACCESS,
    }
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
