//! Partitioned tables and their partitions as rows.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use super::{column, rows, set};
use crate::{EvalContext, SetFunction, SetRows, system};

fn tree_columns(_: &[SqlType]) -> Vec<(String, SqlType)> {
    let columns =
        [("relid", Oid::REGCLASS), ("parentrelid", Oid::REGCLASS), ("isleaf", Oid::BOOL), ("level", Oid::INT4)];
    columns.map(|(name, oid)| (name.to_owned(), SqlType::new(oid))).to_vec()
}

fn ancestors(env: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
    Ok(rows(system::ancestors(env, args)?.into_iter().map(|oid| Datum::Oid(oid.0))))
}

fn tree(env: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
    let found = system::tree(env, args)?.into_iter().map(|(relation, parent, is_leaf, level)| {
        let parent = parent.map_or(Datum::Null, |parent| Datum::Oid(parent.0));
        Ok(vec![Datum::Oid(relation.0), parent, Datum::Bool(is_leaf), Datum::Int4(level)])
    });
    Ok(Box::new(found))
}

/// pg_partition_ancestors and pg_partition_tree
pub(crate) static PARTITIONS: &[SetFunction] = &[
    set("pg_partition_ancestors", &[Oid::REGCLASS], Oid::REGCLASS, |_| column("relid", Oid::REGCLASS), ancestors)
        .volatile(),
    set("pg_partition_tree", &[Oid::REGCLASS], Oid::RECORD, tree_columns, tree).volatile(),
];
