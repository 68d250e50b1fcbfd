//! From a parent's row to the table that holds it, and back.

use catalog::{Catalog, IndexId, TableDescriptor};
use functions::partition_keys;
use plan::{Expr, Level, Member, Members, Part, ViewCheck};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{
    eval,
    rows::{Readable, admits, detailed, key_values, outside_partition},
    text::datum_text,
};

/// The partition that a row of a partitioned table belongs to, by its position among the members.
///
/// # Errors
/// 23514 if there is none.
pub fn partition_of(
    members: &Members,
    row: &[Datum],
    context: &eval::Context<'_>,
    catalog: &Catalog,
) -> SqlResult<usize> {
    for guard in &members.guards {
        if !admits(guard, row, context)? {
            let table = &root(members)?.table;
            let schema = catalog.schema_name(table.schema).unwrap_or_default();
            return Err(outside_partition(table, schema, row, context.session));
        }
    }
    match find(members, row, context)? {
        Ok(at) => Ok(at),
        Err(level) => Err(no_partition(level, row, context, catalog)?),
    }
}

fn root(members: &Members) -> SqlResult<&Level> {
    members.levels.first().ok_or_else(|| SqlError::internal("rows of a table without partitions"))
}

/// The same, or the table that has no partition for the row.
pub(crate) fn find<'m>(
    members: &'m Members,
    row: &[Datum],
    context: &eval::Context<'_>,
) -> SqlResult<Result<usize, &'m Level>> {
    let mut level = root(members)?;
    loop {
        match level.bounds.find(&key_values(&level.keys, row, context)?)?.map(|part| level.parts[part]) {
            Some(Part::Table(table)) => return Ok(Ok(table)),
            Some(Part::Level(next)) => level = &members.levels[next],
            None => return Ok(Err(level)),
        }
    }
}

fn no_partition(level: &Level, row: &[Datum], context: &eval::Context<'_>, catalog: &Catalog) -> SqlResult<SqlError> {
    let shown = key_values(&level.keys, row, context)?;
    let shown = shown.iter().zip(&level.keys);
    let shown = shown.map(|(value, key)| datum_text(value, key.sql_type(), &context.session.format));
    let names = partition_keys(context.session, &level.table, true).join(", ");
    let values = shown.collect::<Vec<_>>().join(", ");
    let schema = catalog.schema_name(level.table.schema).unwrap_or_default();
    let message = format!("no partition of relation \"{}\" found for row", level.table.name);
    let readable = Readable::of(&level.table, context.session);
    let mut keys = level.table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
    let detail = keys.all(|key| key.column.map_or(matches!(readable, Readable::Rows), |column| readable.has(column)));
    let detail = detail.then(|| format!("Partition key of the failing row contains ({names}) = ({values})."));
    Ok(detailed(SqlError::new(SqlState::CheckViolation, message), detail).with_table(schema, &level.table.name))
}

/// A parent's row as one of a member's. What the parent does not have is NULL.
pub fn to_member(member: &Member, row: Vec<Datum>) -> Vec<Datum> {
    if member.is_aligned() {
        return row;
    }
    let mut own = vec![Datum::Null; member.table.columns.len()];
    for (value, place) in row.into_iter().zip(&member.places) {
        own[*place] = value;
    }
    own
}

/// A member's row as one of its parent's.
pub fn from_member(member: &Member, row: &[Datum]) -> Vec<Datum> {
    member.places.iter().map(|place| row[*place].clone()).collect()
}

/// An expression over a parent's row as one over a member's.
pub fn over_member(expr: &Expr, member: &Member) -> Expr {
    let mut expr = expr.clone();
    if !member.is_aligned() {
        plan::visit::remap_columns(&mut expr, &|at| member.places[at]);
    }
    expr
}

/// What views of a parent demand of its rows, over a member's.
pub fn checks_over_member(checks: &[ViewCheck], member: &Member) -> Vec<ViewCheck> {
    let over =
        |check: &ViewCheck| ViewCheck { view: check.view.clone(), condition: over_member(&check.condition, member) };
    checks.iter().map(over).collect()
}

/// The member that holds the row of a key.
pub fn owner(members: &Members, key: &[u8]) -> SqlResult<usize> {
    let storage = proto::table_id(key);
    let found = members.tables.iter().position(|member| Some(member.table.storage_id) == storage);
    found.ok_or_else(|| SqlError::internal("a row of a table that is no member"))
}

/// A table's index that is a part of an index of a partitioned table above it.
pub fn part_of_index(table: &TableDescriptor, whole: Oid, catalog: &Catalog) -> Option<IndexId> {
    let is_part = |index: &&catalog::IndexDescriptor| {
        let mut above = index.parent;
        let mut parent = table.family.parents.first().and_then(|parent| catalog.table(*parent));
        while let (Some(oid), Some(holder)) = (above, parent) {
            if oid == whole {
                return true;
            }
            above = holder.indexes.iter().find(|index| index.oid == oid).and_then(|index| index.parent);
            parent = holder.family.parents.first().and_then(|parent| catalog.table(*parent));
        }
        false
    };
    table.indexes.iter().find(is_part).map(|index| index.id)
}
