//! Partitioned tables and indexes as the catalog's functions tell of them.

use catalog::{
    Catalog, IndexDescriptor, TableDescriptor,
    partition::{Bounds, PartitionBound, PartitionKey, all_of, partition_hash, show_constraint},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType, quote::quote_identifier};

use super::{definition::expression_text, host};
use crate::{EvalContext, Function, builtin, table::function, value::mismatch};

/// A partition key as messages name its parts: an operation stands in brackets.
pub fn partition_keys(env: &EvalContext, table: &TableDescriptor, pretty: bool) -> Vec<String> {
    let in_brackets = |text: String| {
        let is_call = text.ends_with(')') && text.starts_with(|c: char| c.is_alphabetic() || matches!(c, '_' | '"'));
        if is_call { text } else { format!("({text})") }
    };
    each_key(env, table, pretty).map(|(text, is_column)| if is_column { text } else { in_brackets(text) }).collect()
}

/// The parts of a partition key as they stand in a condition.
pub fn partition_operands(env: &EvalContext, table: &TableDescriptor) -> Vec<String> {
    each_key(env, table, false).map(|(text, _)| text).collect()
}

/// Each part of a partition key, and whether it is a column.
fn each_key<'t>(
    env: &'t EvalContext,
    table: &'t TableDescriptor,
    pretty: bool,
) -> impl Iterator<Item = (String, bool)> + 't {
    let keys = table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
    keys.map(move |key| match key.column.and_then(|id| table.column(id)) {
        Some(column) => (quote_identifier(&column.name).into_owned(), true),
        None => {
            let text = key.expression.as_deref().unwrap_or_default();
            (expression_text(env, table, text, None, pretty), false)
        }
    })
}

fn oid_of(args: &[Datum]) -> SqlResult<Oid> {
    match args.first() {
        Some(Datum::Oid(oid)) => Ok(Oid(*oid)),
        _ => Err(mismatch(args)),
    }
}

fn key_definition(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let catalog = host(env)?.catalog();
    let Some(table) = catalog.table(oid_of(args)?) else { return Ok(Datum::Null) };
    let shown = table.family.partitioning.as_ref().map(|partitioning| {
        let keys = partition_keys(env, table, false).into_iter().zip(&partitioning.keys);
        let keys = keys.map(|(text, key)| text + &comparison(env, &catalog, key));
        format!("{} ({})", partitioning.strategy.name(), keys.collect::<Vec<_>>().join(", "))
    });
    Ok(shown.map_or(Datum::Null, Datum::text))
}

/// COLLATE and operator class of a key, where they are not those that its type has anyway.
fn comparison(env: &EvalContext, catalog: &Catalog, key: &PartitionKey) -> String {
    let mut shown = String::new();
    if let Some(collation) = &key.collation {
        shown = format!(" COLLATE {}", crate::shown::collation(collation, &env.format));
    }
    let own = |class: Oid| {
        let mut schemas = catalog.extended_schemas();
        let (home, name) = schemas.find_map(|schema| {
            let found = schema.operator_classes.iter().find(|known| known.oid == class)?;
            Some((&schema.name, &found.name))
        })?;
        let name = quote_identifier(name);
        let is_visible = env.relation_path().contains(home);
        Some(if is_visible { name.into_owned() } else { format!("{}.{name}", quote_identifier(home)) })
    };
    let built_in = |class: Oid| builtin::operator_classes().find(|known| known.oid == class);
    let class = key.class.and_then(|class| built_in(class).map(|known| known.name.to_owned()).or_else(|| own(class)));
    if let Some(name) = class {
        shown.push_str(&format!(" {name}"));
    }
    shown
}

/// What the tables above demand, the highest first.
fn constraint_definition(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let catalog = host(env)?.catalog();
    let mut parts: Vec<String> = Vec::new();
    let mut below = catalog.table(oid_of(args)?);
    while let Some(table) = below {
        let Some(parent) = table.family.parents.first().and_then(|parent| catalog.table(*parent)) else { break };
        let Some(partitioning) = parent.family.partitioning.as_ref().filter(|_| table.family.is_partition()) else {
            break;
        };
        let children = parent.family.children.iter().filter_map(|child| catalog.table(*child));
        let siblings: Vec<&PartitionBound> = children.filter_map(|child| child.family.bound.as_ref()).collect();
        let own = siblings.iter().position(|bound| Some(*bound) == table.family.bound.as_ref());
        let bounds = Bounds::new(partitioning, siblings.iter().copied())?;
        let operands = partition_operands(env, parent);
        let conditions = own.map(|own| show_constraint(&bounds, own, &operands, parent.oid, &env.format));
        parts = [conditions.unwrap_or_default(), parts].concat();
        below = Some(parent);
    }
    Ok(if parts.is_empty() { Datum::Null } else { Datum::text(all_of(&parts)) })
}

/// A table or index that takes part in partitioning.
struct Part {
    parent: Option<Oid>,
    children: Vec<Oid>,
    is_leaf: bool,
}

/// Indexes of a table's partitions.
fn indexes_below<'c>(catalog: &'c Catalog, table: &'c TableDescriptor) -> impl Iterator<Item = &'c IndexDescriptor> {
    let partitions = table.family.children.iter().filter_map(|child| catalog.table(*child));
    partitions.flat_map(|partition| &partition.indexes)
}

/// What is known of a relation; `None` if it has nothing to do with partitions.
fn part(catalog: &Catalog, relation: Oid) -> Option<Part> {
    if let Some(table) = catalog.table(relation) {
        let family = &table.family;
        let is_part = family.is_partition() || family.is_partitioned();
        return is_part.then(|| Part {
            parent: family.parents.first().copied().filter(|_| family.is_partition()),
            children: if family.is_partitioned() { family.children.clone() } else { Vec::new() },
            is_leaf: !family.is_partitioned(),
        });
    }
    let (table, index) = catalog.index(relation)?;
    let partitioned = table.family.is_partitioned();
    (partitioned || index.parent.is_some()).then(|| Part {
        parent: index.parent,
        children: indexes_below(catalog, table)
            .filter(|child| child.parent == Some(relation))
            .map(|child| child.oid)
            .collect(),
        is_leaf: !partitioned,
    })
}

/// A relation and the partitioned ones above it.
pub(crate) fn ancestors(env: &EvalContext, args: &[Datum]) -> SqlResult<Vec<Oid>> {
    let catalog = host(env)?.catalog();
    let mut found = Vec::new();
    let mut next = Some(oid_of(args)?);
    while let Some(part) = next.and_then(|relation| part(&catalog, relation)) {
        found.extend(next);
        next = part.parent;
    }
    Ok(found)
}

/// A relation below a partitioned one: its OID, that of its parent, whether it has rows itself, and how far down it is.
pub(crate) type Below = (Oid, Option<Oid>, bool, i32);

/// A relation and all partitions below it.
pub(crate) fn tree(env: &EvalContext, args: &[Datum]) -> SqlResult<Vec<Below>> {
    let catalog = host(env)?.catalog();
    let mut found = Vec::new();
    let mut waiting = vec![(oid_of(args)?, 0)];
    let mut next = 0;
    while let Some((relation, level)) = waiting.get(next).copied() {
        next += 1;
        let Some(mut part) = part(&catalog, relation) else { continue };
        part.children.sort_unstable();
        found.push((relation, part.parent, part.is_leaf, level));
        waiting.extend(part.children.into_iter().map(|child| (child, level + 1)));
    }
    Ok(found)
}

fn root(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    Ok(ancestors(env, args)?.last().map_or(Datum::Null, |root| Datum::Oid(root.0)))
}

/// Whether values of a partition key belong to the partition of a modulus and remainder.
fn satisfies_hash(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(table), Datum::Int4(modulus), Datum::Int4(remainder), values @ ..] = args else {
        return Ok(Datum::Bool(false));
    };
    let invalid = |message: &str| SqlError::new(SqlState::InvalidParameterValue, message);
    if *modulus <= 0 {
        return Err(invalid("modulus for hash partition must be an integer value greater than zero"));
    }
    if *remainder < 0 {
        return Err(invalid("remainder for hash partition must be an integer value greater than or equal to zero"));
    }
    if remainder >= modulus {
        return Err(invalid("remainder for hash partition must be less than modulus"));
    }
    let catalog = host(env)?.catalog();
    let name = || super::object_name(env, Oid::REGCLASS, *table);
    let table = catalog.table(Oid(*table));
    let partitioning = table.and_then(|table| table.family.partitioning.as_ref());
    let Some(partitioning) = partitioning.filter(|found| found.strategy == catalog::partition::PartitionStrategy::Hash)
    else {
        return Err(invalid(&format!("\"{}\" is not a hash partitioned table", name())));
    };
    if partitioning.keys.len() != values.len() {
        let (wanted, given) = (partitioning.keys.len(), values.len());
        return Err(invalid(&format!(
            "number of partitioning columns ({wanted}) does not match number of partition keys provided ({given})"
        )));
    }
    if partitioning.keys.iter().any(|key| key.hash.is_some()) {
        return Err(SqlError::unsupported("satisfies_hash_partition by a hash function that is not built in"));
    }
    let types: Vec<SqlType> = partitioning.keys.iter().map(|key| key.sql_type).collect();
    let hash = partition_hash(values, &types)?;
    Ok(Datum::Bool(hash % u64::from(modulus.cast_unsigned()) == u64::from(remainder.cast_unsigned())))
}

/// Definitions of partitions.
pub(crate) static PARTITION: &[Function] = &[
    function("pg_get_partkeydef", &[Oid::OID], Oid::TEXT, key_definition).stable(),
    function("pg_get_partition_constraintdef", &[Oid::OID], Oid::TEXT, constraint_definition).stable(),
    function("pg_partition_root", &[Oid::REGCLASS], Oid::REGCLASS, root),
];

/// satisfies_hash_partition
pub(crate) static SATISFIES: &[Function] = &[Function {
    variadic: Some(Oid::ANY),
    ..function("satisfies_hash_partition", &[Oid::OID, Oid::INT4, Oid::INT4], Oid::BOOL, satisfies_hash).lenient()
}];
