//! The tables behind a parent, and what a partition demands of its rows.

use std::{collections::VecDeque, sync::Arc};

use catalog::{
    Catalog, TableDescriptor,
    partition::{Bounds, PartitionBound, Partitioning},
};
use plan::{Expr, Guard, Level, Member, Members, Part};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};

use crate::bind::{bind_row_expression, index_shapes::index_shapes};

/// The tables that hold a table's rows; `None` for one that has no children.
pub fn members_of(table: &Arc<TableDescriptor>, context: &BindContext<'_>) -> SqlResult<Option<Arc<Members>>> {
    if !table.family.has_members() {
        return Ok(None);
    }
    let mut members = Members { tables: Vec::new(), levels: Vec::new(), guards: guards_of(table, context)? };
    if table.family.is_partitioned() {
        add_level(table, table, &mut members, context)?;
    } else {
        for found in descendants(table, context.catalog) {
            members.tables.push(member(table, &found, context)?);
        }
    }
    Ok(Some(Arc::new(members)))
}

/// What the partitioned tables above a partition demand of its rows, the nearest first.
pub fn guards_of(table: &Arc<TableDescriptor>, context: &BindContext<'_>) -> SqlResult<Vec<Guard>> {
    let mut guards = Vec::new();
    let mut below = Arc::clone(table);
    while let (Some(bound), [parent]) = (&below.family.bound, below.family.parents.as_slice()) {
        let Some(parent) = context.catalog.table(*parent).cloned() else { break };
        // The default partition takes what no other does; each other one knows its own rows.
        let others: Vec<PartitionBound> = match bound {
            PartitionBound::Default => children(&parent, context.catalog)
                .filter(|child| child.oid != below.oid)
                .filter_map(|child| child.family.bound.clone())
                .collect(),
            _ => Vec::new(),
        };
        guards.push(guard_of(&parent, table, std::iter::once(bound).chain(&others), context)?);
        below = parent;
    }
    Ok(guards)
}

/// What the first of some bounds of a partitioned table's partitions demands of the rows of another table.
pub fn guard_of<'b>(
    parent: &TableDescriptor,
    rows: &TableDescriptor,
    bounds: impl IntoIterator<Item = &'b PartitionBound>,
    context: &BindContext<'_>,
) -> SqlResult<Guard> {
    let missing = || SqlError::internal("a partition of a table without partition key");
    let partitioning = parent.family.partitioning.as_ref().ok_or_else(missing)?;
    let keys = keys_over(parent, partitioning, rows, context)?;
    Ok(Guard { keys, bounds: Bounds::new(partitioning, bounds)? })
}

/// Tables that inherit from a table, which comes first itself, nearer ones before those that inherit from them.
fn descendants(table: &Arc<TableDescriptor>, catalog: &Catalog) -> Vec<Arc<TableDescriptor>> {
    let mut found = vec![Arc::clone(table)];
    let mut waiting = VecDeque::from([Arc::clone(table)]);
    while let Some(parent) = waiting.pop_front() {
        let mut next: Vec<_> = children(&parent, catalog).cloned().collect();
        next.sort_by_key(|child| child.oid);
        for child in next {
            if found.iter().all(|known| known.oid != child.oid) {
                found.push(Arc::clone(&child));
                waiting.push_back(child);
            }
        }
    }
    found
}

fn children<'c>(table: &'c TableDescriptor, catalog: &'c Catalog) -> impl Iterator<Item = &'c Arc<TableDescriptor>> {
    table.family.children.iter().filter_map(|child| catalog.table(*child))
}

fn add_level(
    root: &Arc<TableDescriptor>,
    table: &Arc<TableDescriptor>,
    members: &mut Members,
    context: &BindContext<'_>,
) -> SqlResult<usize> {
    let partitioning =
        table.family.partitioning.as_ref().ok_or_else(|| SqlError::internal("a level without a partition key"))?;
    let partitions: Vec<&Arc<TableDescriptor>> = children(table, context.catalog).collect();
    let bounds = Bounds::new(partitioning, partitions.iter().filter_map(|child| child.family.bound.as_ref()))?;
    let keys = keys_over(table, partitioning, root, context)?;
    let number = members.levels.len();
    let parts = vec![Part::Table(0); partitions.len()];
    members.levels.push(Level { table: Arc::clone(table), keys, bounds, parts });
    for at in members.levels[number].bounds.order().to_vec() {
        let partition = partitions[at];
        members.levels[number].parts[at] = if partition.family.is_partitioned() {
            Part::Level(add_level(root, partition, members, context)?)
        } else {
            members.tables.push(member(root, partition, context)?);
            Part::Table(members.tables.len() - 1)
        };
    }
    Ok(number)
}

fn member(parent: &TableDescriptor, table: &Arc<TableDescriptor>, context: &BindContext<'_>) -> SqlResult<Member> {
    let places = places(parent, table)?;
    Ok(Member { table: Arc::clone(table), places, shapes: index_shapes(table, context).into() })
}

/// Where the columns of one table are in another.
fn places(from: &TableDescriptor, to: &TableDescriptor) -> SqlResult<Vec<usize>> {
    let place = |column: &catalog::ColumnDescriptor| {
        let missing = || SqlError::internal(format!("{} lacks column {} of {}", to.name, column.name, from.name));
        to.position_by_name(&column.name).ok_or_else(missing)
    };
    from.columns.iter().map(place).collect()
}

/// A table's partition key over the rows of another table, which has all its columns.
fn keys_over(
    table: &TableDescriptor,
    partitioning: &Partitioning,
    rows: &TableDescriptor,
    context: &BindContext<'_>,
) -> SqlResult<Vec<Expr>> {
    let places = places(table, rows)?;
    let mut keys = Vec::with_capacity(partitioning.keys.len());
    for key in &partitioning.keys {
        let mut expr = match (&key.column, &key.expression) {
            _ if key.hash.is_some() => {
                bind_row_expression(key.hash.as_deref().unwrap_or_default(), table, None, context)?
            }
            (Some(column), _) => {
                let missing = || SqlError::internal("a column of a partition key is missing");
                Expr::Column { index: table.position(*column).ok_or_else(missing)?, sql_type: key.sql_type }
            }
            (None, text) => bind_row_expression(text.as_deref().unwrap_or_default(), table, None, context)?,
        };
        plan::visit::remap_columns(&mut expr, &|at| places[at]);
        keys.push(expr);
    }
    Ok(keys)
}
