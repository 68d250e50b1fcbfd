//! Sizes: of relations and databases, of values, and in words.

use catalog::{
    Descriptor, IndexId, TableDescriptor,
    key::PRIMARY_INDEX,
    rights::{PredefinedRole, Privileges, Rights, denied},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Numeric, Oid, payload::encode_payload};

use super::host;
use crate::{
    EvalContext, Function,
    table::function,
    value::{ObjectId, mismatch, one, two},
};

const C: Oid = Oid::REGCLASS;
const N: Oid = Oid::INT8;
const T: Oid = Oid::TEXT;

fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

/// Bytes of an index's entries. Those of the primary index are the rows.
fn stored_size(env: &EvalContext, table: &TableDescriptor, index: IndexId) -> SqlResult<i64> {
    host(env)?.index_bytes(table, index, env.statement_time).map(signed)
}

/// 0 for a relation, NULL if there is no such relation.
fn no_size(env: &EvalContext, oid: u32) -> Option<i64> {
    super::names::relation_parts(env, Oid(oid)).map(|_| 0)
}

fn database_size(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let catalog = host(env)?.catalog();
    let database = catalog.objects().find_map(|object| match (object, args) {
        (Descriptor::Database(found), [Datum::Text(name)]) if *found.name == **name => Some(found),
        (Descriptor::Database(found), [Datum::Oid(oid)]) if found.oid == Oid(*oid) => Some(found),
        _ => None,
    });
    let rights = Rights::of(&catalog, &env.user);
    if let Some(found) = database.filter(|_| !rights.has_role(PredefinedRole::READ_ALL_STATS)) {
        rights.check(&Descriptor::Database(found.clone()), Privileges::CONNECT)?;
    }
    match (database, args) {
        (Some(found), _) => Ok(Datum::Int8(signed(host(env)?.database_bytes(found.oid, env.statement_time)?))),
        (None, [Datum::Text(name)]) => {
            Err(SqlError::new(SqlState::InvalidCatalogName, format!("database \"{name}\" does not exist")))
        }
        _ => Ok(Datum::Null),
    }
}

/// Bytes of a table's rows or of an index's entries. A primary key takes no room of its own: the rows are stored under it.
fn own_size(env: &EvalContext, oid: u32) -> SqlResult<Option<i64>> {
    let catalog = host(env)?.catalog();
    if let Some(table) = catalog.table(Oid(oid)) {
        return stored_size(env, table, PRIMARY_INDEX).map(Some);
    }
    match catalog.index(Oid(oid)) {
        Some((table, index)) if index.id != PRIMARY_INDEX => stored_size(env, table, index.id).map(Some),
        _ => Ok(no_size(env, oid)),
    }
}

fn size_of_indexes(env: &EvalContext, oid: u32) -> SqlResult<Option<i64>> {
    let catalog = host(env)?.catalog();
    let Some(table) = catalog.table(Oid(oid)) else { return Ok(no_size(env, oid)) };
    let mut bytes = 0_i64;
    for index in table.indexes.iter().filter(|index| index.id != PRIMARY_INDEX) {
        bytes = bytes.saturating_add(stored_size(env, table, index.id)?);
    }
    Ok(Some(bytes))
}

fn total_size(env: &EvalContext, oid: u32) -> SqlResult<Option<i64>> {
    Ok(own_size(env, oid)?.zip(size_of_indexes(env, oid)?).map(|(own, indexes)| own.saturating_add(indexes)))
}

/// There are no free space maps, visibility maps or initial forks.
fn fork_size(env: &EvalContext, oid: u32, fork: &str) -> SqlResult<Option<i64>> {
    match fork {
        "main" => own_size(env, oid),
        "fsm" | "vm" | "init" => Ok(no_size(env, oid)),
        _ => Err(SqlError::new(SqlState::InvalidParameterValue, "invalid fork name")
            .with_hint("Valid fork names are \"main\", \"fsm\", \"vm\", and \"init\".")),
    }
}

/// All tables are in `pg_default`.
fn tablespace_size(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let is_default = match args {
        [Datum::Oid(oid @ (1663 | 1664))] => *oid == 1663,
        [Datum::Text(name)] if matches!(&**name, "pg_default" | "pg_global") => &**name == "pg_default",
        [Datum::Text(name)] => {
            return Err(SqlError::new(SqlState::UndefinedObject, format!("tablespace \"{name}\" does not exist")));
        }
        _ => return Ok(Datum::Null),
    };
    if !is_default && !Rights::of(&host(env)?.catalog(), &env.user).has_role(PredefinedRole::READ_ALL_STATS) {
        return Err(denied("tablespace", "pg_global"));
    }
    Ok(Datum::Int8(if is_default { size_of_databases(env)? } else { 0 }))
}

fn size_of_databases(env: &EvalContext) -> SqlResult<i64> {
    let catalog = host(env)?.catalog();
    let mut bytes = 0_u64;
    for object in catalog.objects() {
        if let Descriptor::Database(database) = object {
            bytes = bytes.saturating_add(host(env)?.database_bytes(database.oid, env.statement_time)?);
        }
    }
    Ok(signed(bytes))
}

/// Bytes of a value as it is stored.
pub fn value_size(value: &Datum) -> i32 {
    match value {
        Datum::Bool(_) | Datum::Char(_) => 1,
        Datum::Int2(_) => 2,
        Datum::Int4(_) | Datum::Float4(_) | Datum::Date(_) | Datum::Oid(_) => 4,
        Datum::Int8(_) | Datum::Float8(_) | Datum::Time(_) | Datum::Timestamp(_) | Datum::TimestampTz(_) => 8,
        Datum::TimeTz(..) => 12,
        Datum::Interval(_) | Datum::Uuid(_) => 16,
        Datum::Text(text) | Datum::Json(text) | Datum::Jsonb(text) => text.len() as i32 + 1,
        Datum::Bytes(bytes) => bytes.len() as i32 + 1,
        Datum::Extended(value) => value.size() as i32,
        other => {
            let mut bytes = Vec::new();
            encode_payload(other, &mut bytes);
            bytes.len() as i32
        }
    }
}

/// A unit, the size from which the next one is taken, and bits by which the next one is greater.
const UNITS: &[(&str, i64, u32)] = &[
    ("bytes", 10 * 1024, 0),
    ("kB", 20 * 1024 - 1, 9),
    ("MB", 20 * 1024 - 1, 10),
    ("GB", 20 * 1024 - 1, 10),
    ("TB", 20 * 1024 - 1, 10),
    ("PB", 20 * 1024 - 1, 10),
];

/// Half of a unit and more is rounded up: sizes are halved last.
fn pretty(size: i64) -> String {
    let mut value = size;
    for (at, (unit, limit, _)) in UNITS.iter().enumerate() {
        if value.unsigned_abs() < *limit as u64 || at + 1 == UNITS.len() {
            let rounded = if at == 0 { value } else { half_rounded(value) };
            return format!("{rounded} {unit}");
        }
        value /= 1 << UNITS[at + 1].2;
    }
    String::new()
}

fn half_rounded(value: i64) -> i64 {
    (value + value.signum()) / 2
}

fn pretty_numeric(size: &Numeric) -> SqlResult<String> {
    if matches!(size, Numeric::NaN | Numeric::Infinity | Numeric::NegInfinity) {
        return Err(SqlError::new(SqlState::InvalidParameterValue, format!("invalid size: \"{size}\"")));
    }
    let mut value = size.clone();
    for (at, (unit, limit, _)) in UNITS.iter().enumerate() {
        if value.abs().compare(&Numeric::from(*limit)).is_lt() || at + 1 == UNITS.len() {
            if at == 0 {
                return Ok(format!("{value} {unit}"));
            }
            let sign = Numeric::from(i64::from(value.signum()));
            return Ok(format!("{} {unit}", value.add(&sign)?.div_to_scale(&Numeric::from(2), 10)?.trunc(0)));
        }
        let divisor = Numeric::from(1_i64 << UNITS[at + 1].2);
        value = value.trunc(0).sub(&value.trunc(0).rem(&divisor)?)?.div_to_scale(&divisor, 0)?;
    }
    Ok(String::new())
}

fn size_bytes(text: &str) -> SqlResult<i64> {
    let invalid = || SqlError::new(SqlState::InvalidParameterValue, format!("invalid size: \"{text}\""));
    let trimmed = text.trim();
    let end = trimmed.find(|c: char| !(c.is_ascii_digit() || matches!(c, '.' | '-' | '+'))).unwrap_or(trimmed.len());
    let number = Numeric::parse(&trimmed[..end]).map_err(|_| invalid())?;
    let unit = trimmed[end..].trim();
    let shift = match unit.to_ascii_lowercase().as_str() {
        "" | "bytes" | "b" => 0,
        "kb" => 10,
        "mb" => 20,
        "gb" => 30,
        "tb" => 40,
        "pb" => 50,
        _ => {
            return Err(invalid()
                .with_detail(format!("Invalid size unit: \"{unit}\"."))
                .with_hint("Valid units are \"bytes\", \"B\", \"kB\", \"MB\", \"GB\", \"TB\", and \"PB\"."));
        }
    };
    let bytes = number.mul(&Numeric::from(1_i64 << shift))?;
    bytes.to_i64().ok_or_else(|| crate::number::out_of_range("bigint"))
}

macro_rules! relations {
    ($($name:literal)*) => { &[
        $(function($name, &[C], N, |env, args| one(args, |oid: ObjectId| own_size(env, oid.0))).volatile(),)*
        function("pg_relation_size", &[C, T], N, |env, args| {
            two(args, |oid: ObjectId, fork: &str| fork_size(env, oid.0, fork))
        })
        .volatile(),
        function("pg_indexes_size", &[C], N, |env, args| one(args, |oid: ObjectId| size_of_indexes(env, oid.0))).volatile(),
        function("pg_total_relation_size", &[C], N, |env, args| one(args, |oid: ObjectId| total_size(env, oid.0)))
            .volatile(),
        function("pg_database_size", &[Oid::NAME], N, database_size).volatile(),
        function("pg_database_size", &[Oid::OID], N, database_size).volatile(),
        function("pg_tablespace_size", &[Oid::NAME], N, tablespace_size).volatile(),
        function("pg_tablespace_size", &[Oid::OID], N, tablespace_size).volatile(),
        function("pg_column_size", &[Oid::ANY], Oid::INT4, |_, args| match args {
            [value] => Ok(Datum::Int4(value_size(value))),
            _ => Err(mismatch(args)),
        })
        .stable(),
        function("pg_size_pretty", &[N], T, |_, args| one(args, pretty)),
        function("pg_size_pretty", &[Oid::NUMERIC], T, |_, args| one(args, pretty_numeric)),
        function("pg_size_bytes", &[T], N, |_, args| one(args, size_bytes)),
    ] };
}

/// Sizes.
pub(crate) static SIZES: &[Function] = relations! {
    "pg_relation_size" "pg_table_size"
};
