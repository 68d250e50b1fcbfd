//! DROP of kinds of objects that only the system has, and what is said where somebody would make them.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{Command, RelationName};
use crate::cursor::Cursor;

/// A kind of object that no statement makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingKind {
    pub word: &'static str,
    pub tag: &'static str,
    /// Objects of this kind are in schemas.
    pub in_schemas: bool,
}

/// DROP of such an object.
#[derive(Clone, Debug)]
pub struct RawMissing {
    pub kind: MissingKind,
    pub names: Vec<RelationName>,
    /// The access method of an operator class.
    pub of: Option<RelationName>,
    pub if_exists: bool,
    pub cascade: bool,
}

const fn kind(word: &'static str, tag: &'static str, in_schemas: bool) -> MissingKind {
    MissingKind { word, tag, in_schemas }
}

/// Words behind DROP.
const KINDS: [(&[&str], MissingKind); 13] = [
    (&["access", "method"], kind("access method", "DROP ACCESS METHOD", false)),
    (&["collation"], kind("collation", "DROP COLLATION", true)),
    (&["conversion"], kind("conversion", "DROP CONVERSION", true)),
    (&["foreign", "data", "wrapper"], kind("foreign-data wrapper", "DROP FOREIGN DATA WRAPPER", false)),
    (&["foreign", "table"], kind("foreign table", "DROP FOREIGN TABLE", true)),
    (&["language"], kind("language", "DROP LANGUAGE", false)),
    (&["procedural", "language"], kind("language", "DROP LANGUAGE", false)),
    (&["operator", "class"], kind("operator class", "DROP OPERATOR CLASS", true)),
    (&["operator", "family"], kind("operator family", "DROP OPERATOR FAMILY", true)),
    (&["server"], kind("server", "DROP SERVER", false)),
    (&["tablespace"], kind("tablespace", "DROP TABLESPACE", false)),
    (&["text", "search", "parser"], kind("text search parser", "DROP TEXT SEARCH PARSER", true)),
    (&["text", "search", "template"], kind("text search template", "DROP TEXT SEARCH TEMPLATE", true)),
];

/// Words behind CREATE or CREATE OR REPLACE.
const CREATED: [(&[&str], &str); 12] = [
    (&["access", "method"], "CREATE ACCESS METHOD"),
    (&["conversion"], "CREATE CONVERSION"),
    (&["default", "conversion"], "CREATE CONVERSION"),
    (&["foreign"], "foreign tables"),
    (&["language"], "CREATE LANGUAGE"),
    (&["procedural", "language"], "CREATE LANGUAGE"),
    (&["trusted"], "CREATE LANGUAGE"),
    (&["operator", "class"], "CREATE OPERATOR CLASS"),
    (&["operator", "family"], "CREATE OPERATOR FAMILY"),
    (&["server"], "CREATE SERVER"),
    (&["tablespace"], "tablespaces"),
    (&["text", "search"], "CREATE TEXT SEARCH"),
];

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if ahead.take("create") {
        ahead.take_all(&["or", "replace"]);
        return match CREATED.iter().find(|(words, _)| ahead.looking_at(words)) {
            Some((_, what)) => Err(SqlError::unsupported(*what)),
            None => Ok(None),
        };
    }
    if ahead.take("alter") {
        return refuse_alter(&mut ahead);
    }
    if !ahead.take("drop") {
        return Ok(None);
    }
    let Some((_, kind)) = KINDS.iter().find(|(words, _)| ahead.take_all(words)) else { return Ok(None) };
    let if_exists = ahead.take_if_exists();
    let names = ahead.list(Cursor::qualified_name)?;
    let of = match ahead.take("on") || ahead.take("using") {
        true => Some(ahead.qualified_name()?),
        false => None,
    };
    let cascade = ahead.take("cascade");
    if !cascade {
        ahead.take("restrict");
    }
    *cursor = ahead;
    Ok(Some(Command::DropMissing(RawMissing { kind: *kind, names, of, if_exists, cascade })))
}

/// ALTER of such an object, which is either the system's or not there.
fn refuse_alter(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let found = KINDS.iter().find(|(words, kind)| !kind.in_schemas && cursor.take_all(words));
    let Some((_, MissingKind { word, .. })) = found else { return Ok(None) };
    let name = cursor.name()?;
    Err(match (*word, name.as_str()) {
        ("language", "internal" | "c" | "sql" | "plpgsql")
        | ("tablespace", "pg_default" | "pg_global")
        | ("access method", _) => SqlError::unsupported(format!("ALTER {}", word.to_uppercase())),
        _ => SqlError::new(SqlState::UndefinedObject, format!("{word} \"{name}\" does not exist")),
    })
}

/// The name behind TABLESPACE. Everything is in the default one, and no other can be made.
pub(super) fn check_tablespace(name: &str) -> SqlResult<()> {
    match name {
        "pg_default" => Ok(()),
        "pg_global" => Err(SqlError::unsupported("tablespaces")),
        _ => Err(SqlError::new(SqlState::UndefinedObject, format!("tablespace \"{name}\" does not exist"))),
    }
}
