//! What a session can ask about the cluster: the shard of a row, its own region and its round trips.

use std::{ops::Bound, sync::Arc};

use catalog::{
    Descriptor, TableDescriptor, key,
    rights::{Privileges, Rights},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Datum, Oid, SqlType, datetime::Now, ordered, text::parse_datum};

use super::host;
use crate::{EvalContext, Function, table::function, value::mismatch};

/// The shard that holds, or would hold, the row with a primary key. NULL for a key that no row can have.
fn shard_of(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(oid), values @ ..] = args else { return Err(mismatch(args)) };
    let (host, name) = (host(env)?, || super::object_name(env, Oid::REGCLASS, *oid));
    let catalog = host.catalog();
    let table = catalog.table(Oid(*oid)).filter(|table| !table.family.is_partitioned());
    let table = table.ok_or_else(|| {
        SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is no table with rows of its own", name()))
    })?;
    // Borders between shards are keys of rows, and could be searched for with this function.
    let rights = Rights::of(&catalog, &env.user);
    if rights.on(&Descriptor::Table(Arc::clone(table)), Privileges::SELECT).is_empty() || rights.is_filtered(table) {
        return Err(SqlError::new(
            SqlState::InsufficientPrivilege,
            format!("permission denied for table {}", table.name),
        ));
    }
    let values = key_values(env, table, values)?;
    let spans = key::prefix_bounds(table, table.primary(), &values, Bound::Unbounded, Bound::Unbounded)?;
    let shard = spans.first().and_then(|(start, _)| host.shard_of(start));
    Ok(shard.map_or(Datum::Null, |shard| Datum::Int8(shard.cast_signed())))
}

fn key_values(env: &EvalContext, table: &TableDescriptor, values: &[Datum]) -> SqlResult<Vec<Datum>> {
    let types: Vec<SqlType> = table.primary().columns.iter().filter_map(|column| column.sql_type(table)).collect();
    if types.len() != values.len() {
        let message =
            format!("the primary key of \"{}\" has {} columns, not {}", table.name, types.len(), values.len());
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    let convert = |(value, sql_type): (&Datum, SqlType)| {
        let parse =
            |text: &str| parse_datum(sql_type, text, &env.format, Now(env.transaction_time), CastContext::Assignment);
        match value {
            Datum::Text(text) => parse(text),
            Datum::Int2(number) => parse(&number.to_string()),
            Datum::Int4(number) => parse(&number.to_string()),
            Datum::Int8(number) => parse(&number.to_string()),
            other if ordered::write_value(sql_type, other, &mut Vec::new()).is_ok() => Ok(other.clone()),
            _ => Err(SqlError::new(
                SqlState::DatatypeMismatch,
                "a value is not of the type of its column in the primary key",
            )),
        }
    };
    values.iter().zip(types).map(convert).collect()
}

fn round_trips(env: &EvalContext, _: &[Datum]) -> SqlResult<Datum> {
    Ok(Datum::Int8(host(env)?.round_trips().cast_signed()))
}

fn region(env: &EvalContext, _: &[Datum]) -> SqlResult<Datum> {
    let host = host(env)?;
    let region = host.setting("sharddb.region").filter(|name| !name.is_empty()).or_else(|| host.region());
    region.map(Datum::text).ok_or_else(|| {
        SqlError::new(SqlState::ObjectNotInPrerequisiteState, "this session has no region")
            .with_hint("Start the node with --locality region=NAME, or set sharddb.region.")
    })
}

pub(crate) static SHARDS: &[Function] = &[
    // Volatile, since shards split and merge at any time.
    Function {
        variadic: Some(Oid::ANY),
        ..function("sharddb_shard_of", &[Oid::REGCLASS], Oid::INT8, shard_of).volatile()
    },
    function("sharddb_round_trips", &[], Oid::INT8, round_trips).volatile(),
    function("sharddb_region", &[], Oid::TEXT, region).stable(),
];
