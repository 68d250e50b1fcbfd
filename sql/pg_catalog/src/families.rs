//! Parents and children: `pg_inherits` and `pg_partitioned_table`.

use catalog::{
    IndexMethod, TableDescriptor,
    partition::{PartitionBound, PartitionStrategy, Partitioning, show_bound},
};
use functions::builtin;
use types::{Datum, Oid};

use crate::{
    Rows, Source, array,
    classes::{tables, visible_indexes},
    code, oid,
};

/// `pg_inherits`
pub(crate) fn parents(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        for (parent, number) in table.family.parents.iter().zip(1..) {
            rows.add([("inhrelid", oid(table.oid)), ("inhparent", oid(*parent)), ("inhseqno", Datum::Int4(number))]);
        }
        for index in visible_indexes(table) {
            let Some(parent) = index.parent else { continue };
            rows.add([("inhrelid", oid(index.oid)), ("inhparent", oid(parent)), ("inhseqno", Datum::Int4(1))]);
        }
    }
}

/// `pg_partitioned_table`
pub(crate) fn partitioned(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        let Some(partitioning) = &table.family.partitioning else { continue };
        let keys = &partitioning.keys;
        let columns = keys.iter().map(|key| Datum::Int2(key.column.map_or(0, |column| column.0.cast_signed())));
        let method = match partitioning.strategy {
            PartitionStrategy::Hash => IndexMethod::Hash,
            PartitionStrategy::List | PartitionStrategy::Range => IndexMethod::Btree,
        };
        let usual = |of| builtin::default_operator_class(method, of).map_or(Oid::INVALID, |class| class.oid);
        let classes = keys.iter().map(|key| oid(key.class.unwrap_or_else(|| usual(key.sql_type.oid))));
        let usual = |of| builtin::type_facts(of).map_or(Oid::INVALID, |facts| facts.collation);
        let collations = keys.iter().map(|key| match &key.collation {
            Some(name) => source.catalog.collation_oid(name),
            None => usual(key.sql_type.oid),
        });
        rows.add([
            ("partrelid", oid(table.oid)),
            ("partstrat", code(partitioning.strategy.code())),
            ("partnatts", Datum::Int2(i16::try_from(keys.len()).unwrap_or(i16::MAX))),
            ("partdefid", oid(default_partition(source, table))),
            ("partattrs", array(Oid::INT2, 0, columns.collect())),
            ("partclass", array(Oid::OID, 0, classes.collect())),
            ("partcollation", array(Oid::OID, 0, collations.map(oid).collect())),
            ("partexprs", expressions(source, table, partitioning)),
        ]);
    }
}

fn default_partition(source: &Source<'_>, table: &TableDescriptor) -> Oid {
    let children = table.family.children.iter().filter_map(|child| source.catalog.table(*child));
    let mut defaults = children.filter(|child| child.family.bound == Some(PartitionBound::Default));
    defaults.next().map_or(Oid::INVALID, |child| child.oid)
}

fn expressions(source: &Source<'_>, table: &TableDescriptor, partitioning: &Partitioning) -> Datum {
    let texts = partitioning.keys.iter().filter_map(|key| key.expression.as_deref());
    let shown: Vec<String> =
        texts.map(|text| functions::expression_text(source.eval, table, text, None, false)).collect();
    if shown.is_empty() { Datum::Null } else { Datum::text(shown.join(", ")) }
}

/// A partition's bound as SQL.
pub(crate) fn bound(source: &Source<'_>, table: &TableDescriptor) -> Datum {
    let parent = table.family.parents.first().and_then(|parent| source.catalog.table(*parent));
    let partitioning = parent.and_then(|parent| parent.family.partitioning.as_ref());
    match (partitioning, &table.family.bound) {
        (Some(partitioning), Some(bound)) => Datum::text(show_bound(partitioning, bound, &source.eval.format)),
        _ => Datum::Null,
    }
}
