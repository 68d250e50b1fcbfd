//! COMMENT ON any kind of object.

use sql_error::{SqlError, SqlResult};

use super::{Command, RawOperatorObject, RelationName};
use crate::cursor::Cursor;

/// COMMENT as written.
#[derive(Clone, Debug)]
pub struct RawComment {
    pub object: RawObject,
    /// `None` removes the comment.
    pub text: Option<String>,
}

/// An object as COMMENT names it.
#[derive(Clone, Debug)]
pub enum RawObject {
    /// TABLE, VIEW, MATERIALIZED VIEW, INDEX, SEQUENCE, FOREIGN TABLE: the kind in lower case.
    Relation { kind: &'static str, name: RelationName },
    /// COLUMN; the last part is the column.
    Column(RelationName),
    /// CONSTRAINT … ON a table, or on a domain.
    Constraint { name: String, domain: bool, relation: RelationName },
    /// LARGE OBJECT.
    LargeObject(u32),
    /// POLICY … ON a table.
    Policy { name: String, table: RelationName },
    /// An operator, an operator class or family, a collation or a cast.
    Operator(RawOperatorObject),
    /// What has a name of its own: SCHEMA, DATABASE, ROLE, EXTENSION, STATISTICS …
    Named { kind: &'static str, name: RelationName },
}

/// Kinds of relations.
const RELATIONS: [(&[&str], &str); 6] = [
    (&["table"], "table"),
    (&["view"], "view"),
    (&["materialized", "view"], "materialized view"),
    (&["index"], "index"),
    (&["sequence"], "sequence"),
    (&["foreign", "table"], "foreign table"),
];

/// Kinds of objects that can have a comment in PostgreSQL and have none here.
const OTHERS: [&str; 8] = ["aggregate", "function", "procedure", "routine", "rule", "text", "transform", "trigger"];

/// Kinds with a name of their own.
const NAMED: [(&[&str], &str); 16] = [
    (&["text", "search", "dictionary"], "text search dictionary"),
    (&["text", "search", "configuration"], "text search configuration"),
    (&["type"], "type"),
    (&["domain"], "domain"),
    (&["schema"], "schema"),
    (&["database"], "database"),
    (&["role"], "role"),
    (&["extension"], "extension"),
    (&["statistics"], "statistics"),
    (&["tablespace"], "tablespace"),
    (&["language"], "language"),
    (&["procedural", "language"], "language"),
    (&["access", "method"], "access method"),
    (&["conversion"], "conversion"),
    (&["foreign", "data", "wrapper"], "foreign-data wrapper"),
    (&["server"], "server"),
];

/// COMMENT, of which the first word has been read.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    cursor.expect("on")?;
    let object = object(cursor)?;
    let text = comment_text(cursor)?;
    Ok(Command::Comment(Box::new(RawComment { object, text: text.filter(|text| !text.is_empty()) })))
}

fn object(cursor: &mut Cursor<'_>) -> SqlResult<RawObject> {
    for (words, kind) in RELATIONS {
        if cursor.take_all(words) {
            return Ok(RawObject::Relation { kind, name: cursor.qualified_name()? });
        }
    }
    if cursor.take("column") {
        return Ok(RawObject::Column(cursor.qualified_name()?));
    }
    if cursor.take("constraint") {
        let name = cursor.name()?;
        cursor.expect("on")?;
        let domain = cursor.take("domain");
        return Ok(RawObject::Constraint { name, domain, relation: cursor.qualified_name()? });
    }
    if cursor.take_all(&["large", "object"]) {
        return Ok(RawObject::LargeObject(super::owners::large_object(cursor)?));
    }
    if cursor.take("policy") {
        let name = cursor.name()?;
        cursor.expect("on")?;
        return Ok(RawObject::Policy { name, table: cursor.qualified_name()? });
    }
    if let Some(object) = super::operator_classes::object(cursor)? {
        return Ok(RawObject::Operator(object));
    }
    for (words, kind) in NAMED {
        if cursor.take_all(words) {
            return Ok(RawObject::Named { kind, name: cursor.qualified_name()? });
        }
    }
    match OTHERS.iter().find(|word| cursor.looking_at(&[word])) {
        Some(word) => Err(SqlError::unsupported(format!("COMMENT ON {}", word.to_uppercase()))),
        None => cursor.error(),
    }
}

/// `IS 'text'`, or `IS NULL` to take a comment away.
pub(super) fn comment_text(cursor: &mut Cursor<'_>) -> SqlResult<Option<String>> {
    cursor.expect("is")?;
    if cursor.take("null") { Ok(None) } else { cursor.string().map(Some) }
}
