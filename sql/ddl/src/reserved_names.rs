//! The names that the key-value API needs for its tables.
//!
//! Many roles own tables in its schema, and none may create there. But an owner can name an index or a sequence by ALTER TABLE,
//! and with the name of another role's shard it would stop that shard from being made, closed or read.

use catalog::Descriptor;
use sql_error::{SqlError, SqlResult, SqlState};

use super::Draft;

const KEY_VALUE_SCHEMA: &str = "sharddb_kv";
/// With a number behind them, the names of active and closed shards.
const PREFIXES: [&str; 2] = ["shard_", "closed_"];

fn is_reserved(name: &str) -> bool {
    let is_number = |rest: &str| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit());
    PREFIXES.iter().filter_map(|prefix| name.strip_prefix(prefix)).any(is_number)
}

/// 42939 if storing the object would give such a name to an index or a sequence. A superuser may, so that any backup restores.
pub(crate) fn check(draft: &Draft, object: &Descriptor) -> SqlResult<()> {
    let (schema, names): (_, Vec<&String>) = match object {
        Descriptor::Table(table) => (table.schema, table.indexes.iter().map(|index| &index.name).collect()),
        Descriptor::Sequence(sequence) => (sequence.schema, vec![&sequence.name]),
        _ => return Ok(()),
    };
    if draft.actor.superuser || draft.catalog.schema_name(schema) != Some(KEY_VALUE_SCHEMA) {
        return Ok(());
    }
    match names.into_iter().find(|name| is_reserved(name) && !draft.relation_exists(schema, name)) {
        Some(name) => Err(SqlError::new(
            SqlState::ReservedName,
            format!("the name \"{name}\" is reserved for a key-value shard in schema \"{KEY_VALUE_SCHEMA}\""),
        )),
        None => Ok(()),
    }
}
