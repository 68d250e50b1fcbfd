//! `pg_index`.

use catalog::{
    ColumnId, Deferrable, IndexColumn, IndexDescriptor, IndexState, TableDescriptor, tuning::ReplicaIdentity,
};
use functions::builtin;
use types::{Datum, Oid};

use crate::{
    Rows, Source, array,
    classes::{tables, visible_indexes},
    oid,
};

fn number(column: ColumnId) -> Datum {
    Datum::Int2(column.0.cast_signed())
}

/// The operator class that a key goes by.
fn operator_class(method: catalog::IndexMethod, column: &IndexColumn, key: Oid) -> Datum {
    let class = match &column.operator_class {
        Some(name) => builtin::operator_class_named(method, name),
        None => builtin::default_operator_class(method, key),
    };
    oid(class.map_or(Oid::INVALID, |class| class.oid))
}

pub(crate) fn collation(source: &Source<'_>, table: &TableDescriptor, column: &IndexColumn, key: Oid) -> Datum {
    let own = || source.catalog.collation_of(table.column(column.column)?);
    let named = column.collation.as_deref().or_else(own).or(types::collation::of_type(key));
    oid(named.map_or(Oid::INVALID, |name| source.catalog.collation_oid(name)))
}

/// Expressions of an index, separated by commas as `pg_get_expr` shows them.
fn expressions(source: &Source<'_>, table: &TableDescriptor, index: &IndexDescriptor) -> Datum {
    let expressions = index.columns.iter().filter_map(|column| column.expression.as_ref());
    let shown = |text: &str| functions::expression_text(source.eval, table, text, None, false);
    let texts: Vec<String> = expressions.map(|expression| shown(&expression.text)).collect();
    if texts.is_empty() { Datum::Null } else { Datum::text(texts.join(", ")) }
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        for index in visible_indexes(table) {
            add(source, table, index, rows);
        }
    }
}

fn add(source: &Source<'_>, table: &TableDescriptor, index: &IndexDescriptor, rows: &mut Rows) {
    let count = |count: usize| Datum::Int2(i16::try_from(count).unwrap_or(i16::MAX));
    let keys: Vec<(&IndexColumn, Oid)> = index
        .columns
        .iter()
        .map(|column| (column, column.sql_type(table).map_or(Oid::INVALID, |sql_type| sql_type.oid)))
        .collect();
    let columns = index.columns.iter().map(|column| column.column).chain(index.include.iter().copied());
    let direction = |(column, _): &(&IndexColumn, Oid)| {
        Datum::Int2(i16::from(column.descending) | (i16::from(column.nulls_first) << 1))
    };
    let temporal = functions::temporal_key(source.eval, table, index);
    let primary = temporal == Some(catalog::TemporalKey::Primary)
        || table.primary_key().is_some_and(|key| index.constraint == Some(key.oid));
    rows.add([
        ("indexrelid", oid(index.oid)),
        ("indrelid", oid(table.oid)),
        ("indnatts", count(index.columns.len() + index.include.len())),
        ("indnkeyatts", count(index.columns.len())),
        ("indisunique", Datum::Bool(index.unique || temporal.is_some())),
        ("indnullsnotdistinct", Datum::Bool(index.nulls_not_distinct)),
        ("indisprimary", Datum::Bool(primary)),
        ("indisclustered", Datum::Bool(index.clustered)),
        ("indisexclusion", Datum::Bool(index.excludes())),
        ("indimmediate", Datum::Bool(index.deferrable == Deferrable::No)),
        ("indisvalid", Datum::Bool(index.state != IndexState::Building)),
        ("indisready", Datum::Bool(true)),
        ("indislive", Datum::Bool(true)),
        ("indisreplident", Datum::Bool(table.tuning.replica_identity == ReplicaIdentity::Index(index.oid))),
        ("indkey", array(Oid::INT2, 0, columns.map(number).collect())),
    ]);
    rows.work_out("indcollation", || {
        array(Oid::OID, 0, keys.iter().map(|(column, key)| collation(source, table, column, *key)).collect())
    });
    rows.work_out("indclass", || {
        let classes =
            keys.iter().enumerate().map(|(at, (column, key))| operator_class(index.key_method(at), column, *key));
        array(Oid::OID, 0, classes.collect())
    });
    rows.work_out("indoption", || array(Oid::INT2, 0, keys.iter().map(direction).collect()));
    rows.work_out("indexprs", || expressions(source, table, index));
    rows.work_out("indpred", || index.predicate.as_deref().map_or(Datum::Null, |text| source.expression(table, text)));
}
