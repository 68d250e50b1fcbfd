//! Numbers of the files that relations would have: new ones whenever their rows or entries are written anew.

use catalog::{Catalog, Descriptor};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::host;
use crate::{EvalContext, Function, Host, table::function, value::mismatch};

/// The number of a relation's file; `None` for what has no rows of its own.
fn file_of(catalog: &Catalog, relation: Oid) -> Option<Oid> {
    match catalog.get(relation).or_else(|| catalog.owner_of(relation))? {
        Descriptor::Table(table) if table.oid == relation => table.file(),
        Descriptor::Table(table) => {
            let index = table.indexes.iter().find(|index| index.oid == relation)?;
            table.file().map(|_| index.file())
        }
        Descriptor::Sequence(sequence) => Some(sequence.oid),
        _ => None,
    }
}

/// OIDs of the system's views: what comes before them are tables.
const FIRST_VIEW: Oid = Oid(10_000);

/// A table of the system has the number of its file itself.
fn system_table(host: &dyn Host, number: Oid) -> Option<Oid> {
    let (_, name) = host.system_relation_name(number)?;
    (number < FIRST_VIEW || name.starts_with("sql_")).then_some(number)
}

fn file_number(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(relation)] = args else { return Err(mismatch(args)) };
    let host = host(env)?;
    let found = file_of(&host.catalog(), Oid(*relation)).or_else(|| system_table(host, Oid(*relation)));
    Ok(found.map_or(Datum::Null, |file| Datum::Oid(file.0)))
}

/// Temporary relations are not found by their files, as in PostgreSQL.
fn relation_of_file(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(_), Datum::Oid(file)] = args else { return Err(mismatch(args)) };
    let host = host(env)?;
    let catalog = host.catalog();
    let is_lasting = |schema: Oid| {
        let name = catalog.schema_name(schema).unwrap_or_default();
        !name.starts_with(catalog::temporary::TEMP_SCHEMA_PREFIX)
    };
    let file = Oid(*file);
    let found = catalog.objects().find_map(|object| match object {
        Descriptor::Table(table) if !is_lasting(table.schema) => None,
        Descriptor::Table(table) if table.file() == Some(file) => Some(table.oid),
        Descriptor::Table(table) => {
            let index = table.indexes.iter().find(|index| !index.columns.is_empty() && index.file() == file)?;
            table.file().map(|_| index.oid)
        }
        Descriptor::Sequence(sequence) if sequence.oid == file && is_lasting(sequence.schema) => Some(file),
        _ => None,
    });
    Ok(found.or_else(|| system_table(host, file)).map_or(Datum::Null, |relation| Datum::Oid(relation.0)))
}

/// NULL for a relation without rows of its own, as in PostgreSQL. The others share the files of the storage engine.
fn file_path(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    match file_number(env, args)? {
        Datum::Null => Ok(Datum::Null),
        _ => Err(SqlError::unsupported("pg_relation_filepath").with_detail("Relations have no files of their own.")),
    }
}

/// Empty for the two built-in tablespaces, which are all there are, and for 0, which means the database's.
fn tablespace_location(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [Datum::Oid(0 | 1663 | 1664)] => Ok(Datum::text("")),
        [Datum::Oid(oid)] => {
            Err(SqlError::new(SqlState::UndefinedFile, format!("tablespace with OID {oid} does not exist")))
        }
        _ => Err(mismatch(args)),
    }
}

/// Relations and their files.
pub(crate) static FILES: &[Function] = &[
    function("pg_tablespace_location", &[Oid::OID], Oid::TEXT, tablespace_location).stable(),
    function("pg_relation_filepath", &[Oid::REGCLASS], Oid::TEXT, file_path).stable(),
    function("pg_relation_filenode", &[Oid::REGCLASS], Oid::OID, file_number).stable(),
    function("pg_filenode_relation", &[Oid::OID, Oid::OID], Oid::REGCLASS, relation_of_file).stable(),
];
