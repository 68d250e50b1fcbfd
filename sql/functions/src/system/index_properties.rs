//! What an index method, an index or one of its columns can do. Unknown objects and properties answer NULL.

use catalog::{
    IndexDescriptor,
    IndexMethod::{self, Bloom, Brin, Btree, Gin, Gist, Hash, Spgist},
};
use sql_error::SqlResult;
use types::Oid;

use super::host;
use crate::{
    EvalContext, Function,
    table::function,
    value::{ObjectId, three, two},
};

fn of_method(method: Oid, property: &str) -> Option<bool> {
    let method = IndexMethod::all().find(|known| known.oid() == method)?;
    let able: &[IndexMethod] = match property.to_ascii_lowercase().as_str() {
        "can_order" | "can_unique" => &[Btree],
        "can_multi_col" => &[Btree, Gin, Gist, Brin, Bloom],
        "can_exclude" => &[Btree, Hash, Gist, Spgist],
        "can_include" => &[Btree, Gist, Spgist],
        _ => return None,
    };
    Some(able.contains(&method))
}

fn of_index(index: &IndexDescriptor, property: &str) -> Option<bool> {
    Some(match property {
        "clusterable" => matches!(index.method, Btree | Gist),
        "index_scan" => matches!(index.method, Btree | Hash | Gist | Spgist),
        "bitmap_scan" => true,
        "backward_scan" => matches!(index.method, Btree | Hash),
        _ => return None,
    })
}

/// `number` counts from 1 through the keys and then the columns of INCLUDE, which have no direction and are not searched.
fn of_column(index: &IndexDescriptor, number: i32, property: &str) -> Option<bool> {
    let at =
        usize::try_from(number).ok()?.checked_sub(1).filter(|at| *at < index.columns.len() + index.include.len())?;
    let (key, is_ordered) = (index.columns.get(at), index.method == Btree);
    Some(match property {
        "asc" => !key?.descending && is_ordered,
        "desc" => key?.descending && is_ordered,
        "nulls_first" => key?.nulls_first && is_ordered,
        "nulls_last" => !key?.nulls_first && is_ordered,
        "orderable" => key.is_some() && is_ordered,
        "distance_orderable" => false,
        "returnable" => key.is_none() || is_ordered,
        "search_array" => key.map(|_| is_ordered)?,
        "search_nulls" => key.map(|_| matches!(index.method, Btree | Gist | Spgist | Brin))?,
        _ => return None,
    })
}

fn ask(
    env: &EvalContext,
    index: ObjectId,
    has: impl FnOnce(&IndexDescriptor) -> Option<bool>,
) -> SqlResult<Option<bool>> {
    Ok(host(env)?.catalog().index(Oid(index.0)).and_then(|(_, index)| has(index)))
}

pub(crate) static INDEX_PROPERTIES: &[Function] = &[
    function("pg_indexam_has_property", &[Oid::OID, Oid::TEXT], Oid::BOOL, |_, args| {
        two(args, |method: ObjectId, property: &str| of_method(Oid(method.0), property))
    })
    .stable(),
    function("pg_index_has_property", &[Oid::REGCLASS, Oid::TEXT], Oid::BOOL, |env, args| {
        two(args, |index: ObjectId, property: &str| {
            ask(env, index, |index| of_index(index, &property.to_ascii_lowercase()))
        })
    })
    .stable(),
    function("pg_index_column_has_property", &[Oid::REGCLASS, Oid::INT4, Oid::TEXT], Oid::BOOL, |env, args| {
        three(args, |index: ObjectId, number: i32, property: &str| {
            ask(env, index, |index| of_column(index, number, &property.to_ascii_lowercase()))
        })
    })
    .stable(),
];
