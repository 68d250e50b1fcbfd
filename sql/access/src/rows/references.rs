//! Foreign keys: from a child's row to the parent's key, and the other way round.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use catalog::{
    Catalog, ColumnId, ConstraintDescriptor, ConstraintKind, Deferrable, IndexId, ReferentialAction, TableDescriptor,
    key,
};
use functions::{EvalContext, cast::cast};
use plan::Members;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Datum, Oid, PgVersion, SqlType, compare};

use super::messages::describe_key;
use crate::{eval, partitions};

/// A foreign key with both of its tables.
#[derive(Clone, Debug)]
pub struct ForeignKey {
    /// OID of the constraint.
    pub oid: Oid,
    pub name: String,
    pub child: Arc<TableDescriptor>,
    pub parent: Arc<TableDescriptor>,
    /// Positions in the child's columns.
    pub columns: Vec<usize>,
    /// Positions in the parent's columns, in the same order.
    pub referenced: Vec<usize>,
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
    /// Positions in the child's columns that ON DELETE SET NULL and SET DEFAULT change.
    pub set_columns: Vec<usize>,
    /// Either all columns are NULL or none is.
    match_full: bool,
    pub deferrable: Deferrable,
    /// The parent's unique index over the referenced columns.
    index: IndexId,
    /// Of a partition of the parent that was named: the latter.
    pub refers_to_whole: Option<Oid>,
    /// Among the keys that refer to the parent, one for another partition of the same table comes before it.
    pub follows_sibling: bool,
    /// How the constraint is known where it was defined: for the whole of a partitioned table.
    defined: Definition,
    /// The partitions of a partitioned parent.
    partitions: OnceLock<Arc<Partitions>>,
    /// What the referencing columns can hold, if the child is a partition.
    child_bounds: Arc<partitions::ColumnBounds>,
}

/// A foreign key as it was defined.
#[derive(Clone, Debug)]
struct Definition {
    constraint: Oid,
    /// The table, which may be above the child.
    oid: Oid,
    name: String,
    table: String,
    /// What the constraint is called as far as it refers to a partition.
    parts: Arc<[(Oid, String)]>,
}

/// The partitions of a parent, and for each of them the key as one that refers to it.
#[derive(Debug)]
struct Partitions {
    members: Arc<Members>,
    keys: Vec<ForeignKey>,
}

impl ForeignKey {
    /// The nondeterministic collation of one of its columns.
    pub fn equality(&self, place: usize) -> Option<types::collation::Collator<'_>> {
        let id = self.parent.columns[self.referenced[place]].id;
        self.parent.index(self.index)?.columns.iter().find(|key| key.column == id)?.equality()
    }

    /// Whether a child's row has these values in the referencing columns.
    pub fn refers(&self, row: &[Datum], values: &[Datum]) -> SqlResult<bool> {
        for (place, (column, value)) in self.columns.iter().zip(values).enumerate() {
            let (own, of) = (&row[*column], self.child.columns[*column].sql_type.oid);
            let is_equal = match self.equality(place) {
                _ if own.is_null() => false,
                Some(collator) => collator.sort_key(own, of)? == collator.sort_key(value, of)?,
                None => compare::equal(own, value),
            };
            if !is_equal {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A constraint of `child` if it is a foreign key.
    pub fn of(
        child: &TableDescriptor,
        constraint: &ConstraintDescriptor,
        catalog: &Catalog,
    ) -> SqlResult<Option<Self>> {
        let ConstraintKind::ForeignKey {
            columns,
            table,
            referenced,
            on_delete,
            on_update,
            deferrable,
            match_full,
            set_columns,
        } = &constraint.kind
        else {
            return Ok(None);
        };
        if constraint.reference_part || constraint.not_enforced {
            return Ok(None);
        }
        let missing = || SqlError::internal(format!("foreign key {} refers to nothing", constraint.name));
        let child = Arc::new(child.clone());
        let parent =
            if *table == child.oid { child.clone() } else { catalog.table(*table).ok_or_else(missing)?.clone() };
        let positions = |table: &TableDescriptor, ids: &[ColumnId]| -> SqlResult<Vec<usize>> {
            ids.iter().map(|id| table.position(*id).ok_or_else(missing)).collect()
        };
        let index = unique_index(&parent, referenced).ok_or_else(missing)?;
        Ok(Some(Self {
            refers_to_whole: None,
            follows_sibling: false,
            defined: definition_of(&child, constraint, catalog),
            partitions: OnceLock::new(),
            child_bounds: Arc::new(partitions::ColumnBounds::of(&child, &positions(&child, columns)?, catalog)?),
            oid: constraint.oid,
            name: constraint.name.clone(),
            columns: positions(&child, columns)?,
            referenced: positions(&parent, referenced)?,
            set_columns: match set_columns.as_slice() {
                [] => positions(&child, columns)?,
                some => positions(&child, some)?,
            },
            match_full: *match_full,
            on_delete: *on_delete,
            on_update: *on_update,
            deferrable: *deferrable,
            index,
            child,
            parent,
        }))
    }

    /// Foreign keys of a table.
    pub fn outgoing(table: &TableDescriptor, catalog: &Catalog) -> SqlResult<Vec<Self>> {
        let keys = table.constraints.iter().map(|constraint| Self::of(table, constraint, catalog));
        keys.filter_map(Result::transpose).collect()
    }

    /// Foreign keys that refer to a table, or to a partitioned one that it is a part of.
    pub fn incoming(table: &TableDescriptor, catalog: &Catalog) -> SqlResult<Vec<Self>> {
        let mut keys = Self::naming(table, catalog)?;
        if !table.family.is_partition() {
            return Ok(keys);
        }
        let part = Arc::new(table.clone());
        let mut above = table.family.parents.first().and_then(|parent| catalog.table(*parent));
        while let Some(whole) = above {
            for key in Self::naming(whole, catalog)? {
                keys.push(key.to_partition(&part, catalog)?);
            }
            above = whole.family.parents.first().and_then(|parent| catalog.table(*parent));
        }
        Ok(keys)
    }

    /// Foreign keys to the partitioned tables above a partition.
    pub fn to_tables_above(partition: &TableDescriptor, catalog: &Catalog) -> SqlResult<Vec<Self>> {
        let mut keys = Vec::new();
        let mut above = partition.family.parents.first().and_then(|parent| catalog.table(*parent));
        while let Some(whole) = above {
            keys.extend(Self::naming(whole, catalog)?);
            above = whole.family.parents.first().and_then(|parent| catalog.table(*parent));
        }
        Ok(keys)
    }

    /// Foreign keys that name a table, of tables that have rows.
    fn naming(table: &TableDescriptor, catalog: &Catalog) -> SqlResult<Vec<Self>> {
        let (mut keys, mut defined) = (Vec::new(), std::collections::BTreeSet::new());
        for child in &table.referenced_by {
            let child = if *child == table.oid { Some(table) } else { catalog.table(*child).map(|child| &**child) };
            let Some(child) = child.filter(|child| !child.family.is_partitioned()) else { continue };
            for constraint in &child.constraints {
                if let Some(key) = Self::of(child, constraint, catalog)?.filter(|key| key.parent.oid == table.oid) {
                    keys.push(Self { follows_sibling: !defined.insert(key.defined_as()), ..key });
                }
            }
        }
        Ok(keys)
    }

    /// The same key as one that refers to a partition of its parent.
    fn to_partition(&self, part: &Arc<TableDescriptor>, catalog: &Catalog) -> SqlResult<Self> {
        let missing = || SqlError::internal(format!("partition {} lacks a referenced key", part.name));
        let place = |at: &usize| part.position_by_name(&self.parent.columns[*at].name).ok_or_else(missing);
        let whole = self.parent.index(self.index).ok_or_else(missing)?.oid;
        let known = self.defined.parts.iter().find(|(partition, _)| *partition == part.oid);
        let name = known.map_or_else(|| self.defined.name.clone(), |(_, name)| name.clone());
        Ok(Self {
            defined: Definition { name, ..self.defined.clone() },
            parent: Arc::clone(part),
            referenced: self.referenced.iter().map(place).collect::<SqlResult<_>>()?,
            index: partitions::part_of_index(part, whole, catalog).ok_or_else(missing)?,
            refers_to_whole: Some(self.parent.oid),
            partitions: OnceLock::new(),
            ..self.clone()
        })
    }

    /// The key as one that refers to the table in which the parent of a row would be; `None` if there is no such table.
    pub fn at_parent_of(&self, child_row: &[Datum], catalog: &Catalog, eval: &EvalContext) -> SqlResult<Option<&Self>> {
        if !self.parent.family.is_partitioned() {
            return Ok(Some(self));
        }
        let Some(row) = self.parent_row(child_row, eval)? else { return Ok(Some(self)) };
        let partitions = self.partitions(catalog, eval)?;
        let found = partitions::find(&partitions.members, &row, &eval::Context { session: eval, params: &[] })?;
        Ok(found.ok().map(|at| &partitions.keys[at]))
    }

    fn partitions(&self, catalog: &Catalog, eval: &EvalContext) -> SqlResult<&Partitions> {
        if let Some(known) = self.partitions.get() {
            return Ok(known);
        }
        let members = binder::members_of(&self.parent, &resolver::BindContext { catalog, eval })?;
        let members = members.ok_or_else(|| SqlError::internal("a partitioned table without partitions"))?;
        let keys = members.tables.iter().map(|member| self.to_partition(&member.table, catalog));
        let partitions = Partitions { keys: keys.collect::<SqlResult<_>>()?, members };
        Ok(self.partitions.get_or_init(|| Arc::new(partitions)))
    }

    /// The table that it was defined for: the child, or a partitioned one above it.
    pub fn defining_table<'c>(&'c self, catalog: &'c Catalog) -> &'c Arc<TableDescriptor> {
        catalog.table(self.defined.oid).unwrap_or(&self.child)
    }

    /// The constraint of that table.
    pub fn defined_as(&self) -> Oid {
        self.defined.constraint
    }

    pub fn action(&self, is_delete: bool) -> ReferentialAction {
        if is_delete { self.on_delete } else { self.on_update }
    }

    pub fn changes_children(&self, is_delete: bool) -> bool {
        !matches!(self.action(is_delete), ReferentialAction::NoAction | ReferentialAction::Restrict)
    }

    /// Positions in the child's columns that an action assigns.
    pub fn changed_columns(&self, is_delete: bool) -> &[usize] {
        if is_delete { &self.set_columns } else { &self.columns }
    }

    /// Whether a child's row has to be checked that is new, or had the `old` values.
    pub fn needs_check(&self, new: &[Datum], old: Option<&[Datum]>) -> bool {
        match self.columns.iter().filter(|at| new[**at].is_null()).count() {
            0 => old.is_none_or(|old| self.columns.iter().any(|at| !is_same(&old[*at], &new[*at]))),
            nulls => self.match_full && nulls < self.columns.len(),
        }
    }

    /// Whether a child's row has these values in the referencing columns, where NULL equals NULL.
    pub fn has_values(&self, row: &[Datum], values: &[Datum]) -> bool {
        self.columns.iter().zip(values).all(|(at, value)| is_same(&row[*at], value))
    }

    /// Whether the parent's primary key is referenced, so that the entry is the row itself.
    pub fn is_primary(&self) -> bool {
        self.index == key::PRIMARY_INDEX
    }

    /// Key of the parent's index entry for a child's row; `None` when a column is NULL and nothing is referenced.
    pub fn parent_entry(&self, child_row: &[Datum], eval: &EvalContext) -> SqlResult<Option<Bytes>> {
        let Some(row) = self.parent_row(child_row, eval)? else { return Ok(None) };
        let entry = match self.parent.index(self.index) {
            Some(_) if self.is_primary() => key::primary_key(&self.parent, &row, None)?,
            Some(index) => key::index_key(&self.parent, index, &row, &[], &[])?,
            None => return Err(SqlError::internal("the referenced index is missing")),
        };
        Ok(Some(entry.into()))
    }

    /// A parent's row of which only the referenced columns count; `None` when a column is NULL and nothing is referenced.
    fn parent_row(&self, child_row: &[Datum], eval: &EvalContext) -> SqlResult<Option<Vec<Datum>>> {
        let mut row = vec![Datum::Null; self.parent.columns.len()];
        for (from, to) in self.columns.iter().zip(&self.referenced) {
            let value = &child_row[*from];
            if value.is_null() && self.match_full && self.columns.iter().any(|at| !child_row[*at].is_null()) {
                return Err(
                    self.violated("MATCH FULL does not allow mixing of null and nonnull key values.".to_owned())
                );
            }
            if value.is_null() {
                return Ok(None);
            }
            let (from, target) = (self.child.columns[*from].sql_type, self.parent.columns[*to].sql_type);
            row[*to] = match converted(value, from, target, eval) {
                Some(value) => value,
                // A value outside of the parent's type has no parent.
                None => return Err(self.missing_parent_of(child_row, eval)),
            };
        }
        Ok(Some(row))
    }

    /// Values of the child's columns that refer to a parent's row; `None` when it cannot be referred to.
    pub fn child_values(&self, parent_row: &[Datum], eval: &EvalContext) -> Option<Vec<Datum>> {
        let pairs = self.columns.iter().zip(&self.referenced);
        pairs
            .map(|(to, from)| {
                let value = &parent_row[*from];
                if value.is_null() {
                    return None;
                }
                let (from, target) = (self.parent.columns[*from].sql_type, self.child.columns[*to].sql_type);
                let found = converted(value, from, target, eval)?;
                // What was rounded is another child's.
                let back = converted(&found, target, from, eval)?;
                compare::equal(&back, value).then_some(found)
            })
            .collect()
    }

    /// The same for a search of the child table; `None` also if that is a partition for other values.
    pub fn sought_values(&self, parent_row: &[Datum], eval: &EvalContext) -> Option<Vec<Datum>> {
        self.child_values(parent_row, eval).filter(|values| self.child_bounds.admit(values))
    }

    /// 23503 for a child's row without a parent.
    pub fn missing_parent(&self, row: &[Datum], catalog: &Catalog, eval: &EvalContext) -> SqlError {
        let schema = catalog.schema_name(self.child.schema).unwrap_or_default();
        self.missing_parent_of(row, eval).with_table(schema, &self.child.name)
    }

    fn missing_parent_of(&self, row: &[Datum], eval: &EvalContext) -> SqlError {
        let columns = self.columns.iter().map(|at| self.child.columns[*at].id);
        let key = describe_key(&self.child, columns, row, eval);
        self.violated(format!("{key} is not present in table \"{}\".", self.parent.name))
    }

    fn violated(&self, detail: String) -> SqlError {
        let message = format!(
            "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
            self.child.name, self.name
        );
        SqlError::new(SqlState::ForeignKeyViolation, message).with_detail(detail).with_constraint(&self.name)
    }

    /// 23503 for a parent's row that is still referred to. From version 18 on, PostgreSQL says 23001 if the key `restricts`.
    pub fn still_referenced(
        &self,
        parent_row: &[Datum],
        restricts: bool,
        catalog: &Catalog,
        eval: &EvalContext,
    ) -> SqlError {
        let columns = self.referenced.iter().map(|at| self.parent.columns[*at].id);
        let key = describe_key(&self.parent, columns, parent_row, eval);
        let (state, setting, still) = match restricts && eval.format.version == PgVersion::V18 {
            true => (SqlState::RestrictViolation, "RESTRICT setting of ", ""),
            false => (SqlState::ForeignKeyViolation, "", "still "),
        };
        let message = format!(
            "update or delete on table \"{}\" violates {setting}foreign key constraint \"{}\" on table \"{}\"",
            self.parent.name, self.defined.name, self.defined.table
        );
        let schema = catalog.schema_name(self.child.schema).unwrap_or_default();
        SqlError::new(state, message)
            .with_detail(format!("{key} is {still}referenced from table \"{}\".", self.defined.table))
            .with_table(schema, &self.defined.table)
            .with_constraint(&self.defined.name)
    }

    /// 23503 for a child's row that refers to a partition which is to leave the parent.
    pub fn still_refers_to(&self, partition: &TableDescriptor, row: &[Datum], eval: &EvalContext) -> SqlError {
        let part = self.defined.parts.iter().find(|(oid, _)| *oid == partition.oid);
        let name = part.map_or(&self.defined.name, |(_, name)| name);
        let columns = self.columns.iter().map(|at| self.child.columns[*at].id);
        let key = describe_key(&self.child, columns, row, eval);
        let message = format!("removing partition \"{}\" violates foreign key constraint \"{name}\"", partition.name);
        SqlError::new(SqlState::ForeignKeyViolation, message)
            .with_detail(format!("{key} is still referenced from table \"{}\".", self.defined.table))
            .with_constraint(name)
    }
}

/// A foreign key where it was defined.
fn definition_of(child: &TableDescriptor, constraint: &ConstraintDescriptor, catalog: &Catalog) -> Definition {
    let mut found = (constraint, child);
    let mut above = constraint.parent;
    let mut parent = child.family.parents.first().and_then(|parent| catalog.table(*parent));
    while let (Some(oid), Some(table)) = (above, parent) {
        let Some(whole) = table.constraints.iter().find(|known| known.oid == oid) else { break };
        found = (whole, table);
        above = whole.parent;
        parent = table.family.parents.first().and_then(|parent| catalog.table(*parent));
    }
    let (whole, table) = found;
    let parts = table.reference_parts(whole.oid).into_iter().filter_map(|part| {
        let part = table.constraints.iter().find(|known| known.oid == part)?;
        match &part.kind {
            ConstraintKind::ForeignKey { table: partition, .. } => Some((*partition, part.name.clone())),
            _ => None,
        }
    });
    Definition {
        constraint: whole.oid,
        oid: table.oid,
        name: whole.name.clone(),
        table: table.name.clone(),
        parts: parts.collect(),
    }
}

fn is_same(one: &Datum, other: &Datum) -> bool {
    if one.is_null() || other.is_null() { one.is_null() && other.is_null() } else { compare::equal(one, other) }
}

fn converted(value: &Datum, from: SqlType, to: SqlType, eval: &EvalContext) -> Option<Datum> {
    if from.oid == to.oid {
        return Some(value.clone());
    }
    cast(value, from, SqlType::new(to.oid), CastContext::Assignment, eval).ok()
}

/// The unique index over exactly these columns.
fn unique_index(table: &TableDescriptor, columns: &[ColumnId]) -> Option<IndexId> {
    let mut wanted = columns.to_vec();
    wanted.sort_unstable();
    let covers = |index: &&catalog::IndexDescriptor| {
        let mut own: Vec<ColumnId> = index.columns.iter().map(|column| column.column).collect();
        own.sort_unstable();
        index.is_always_unique() && index.predicate.is_none() && own == wanted
    };
    // One in the columns' own collations has their equality.
    let has_other_collation =
        |index: &&catalog::IndexDescriptor| index.columns.iter().any(|key| key.collation.is_some());
    table.indexes.iter().filter(covers).min_by_key(has_other_collation).map(|index| index.id)
}
