//! CREATE, ALTER and DROP EXTENSION.

use plan::{Ddl, ExtensionChange};
use sql_error::{SqlError, SqlResult};

use crate::cursor::Cursor;

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    let change = if cursor.take_all(&["create", "extension"]) {
        create(cursor)?
    } else if cursor.take_all(&["alter", "extension"]) {
        alter(cursor)?
    } else if cursor.take_all(&["drop", "extension"]) {
        let if_exists = cursor.take_if_exists();
        let names = cursor.list(Cursor::name)?;
        let cascade = cursor.take("cascade");
        if !cascade {
            cursor.take("restrict");
        }
        ExtensionChange::Drop { names, if_exists, cascade }
    } else {
        return Ok(None);
    };
    Ok(Some(Ddl::Extension(change)))
}

fn create(cursor: &mut Cursor<'_>) -> SqlResult<ExtensionChange> {
    let if_not_exists = cursor.take_if_not_exists();
    let name = cursor.name()?;
    cursor.take("with");
    let (mut schema, mut version, mut cascade) = (None, None, false);
    while !cursor.at_end() {
        if cursor.take("schema") {
            schema = Some(cursor.name()?);
        } else if cursor.take("version") {
            version = Some(super::settings::value(cursor)?);
        } else if cursor.take("cascade") {
            cascade = true;
        } else {
            return cursor.error();
        }
    }
    Ok(ExtensionChange::Create { name, schema, version, if_not_exists, cascade })
}

fn alter(cursor: &mut Cursor<'_>) -> SqlResult<ExtensionChange> {
    let name = cursor.name()?;
    if cursor.take_all(&["set", "schema"]) {
        return Ok(ExtensionChange::SetSchema { name, schema: cursor.name()? });
    }
    if cursor.take("update") {
        let version = if cursor.take("to") { Some(super::settings::value(cursor)?) } else { None };
        return Ok(ExtensionChange::Update { name, version });
    }
    if !cursor.take_any(&["add", "drop"]) {
        return cursor.error();
    }
    Err(SqlError::unsupported("ALTER EXTENSION … ADD and DROP"))
}
