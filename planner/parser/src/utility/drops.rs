//! DROP of relations and schemas.

use plan::RelationKind;
use sql_error::SqlResult;

use super::{Command, RelationName};
use crate::cursor::Cursor;

/// DROP as written.
#[derive(Clone, Debug)]
pub struct RawDrop {
    /// `None` for schemas.
    pub kind: Option<RelationKind>,
    pub names: Vec<RelationName>,
    pub if_exists: bool,
    pub cascade: bool,
    /// DROP INDEX CONCURRENTLY.
    pub concurrently: bool,
}

const KINDS: [(&[&str], Option<RelationKind>); 6] = [
    (&["drop", "table"], Some(RelationKind::Table)),
    (&["drop", "view"], Some(RelationKind::View)),
    (&["drop", "materialized", "view"], Some(RelationKind::MaterializedView)),
    (&["drop", "index"], Some(RelationKind::Index)),
    (&["drop", "sequence"], Some(RelationKind::Sequence)),
    (&["drop", "schema"], None),
];

/// The statement, if it drops one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let Some((_, kind)) = KINDS.iter().find(|(words, _)| cursor.take_all(words)) else { return Ok(None) };
    let concurrently = *kind == Some(RelationKind::Index) && cursor.take("concurrently");
    let if_exists = cursor.take_if_exists();
    let names = cursor.list(Cursor::qualified_name)?;
    let cascade = cursor.take("cascade");
    if !cascade {
        cursor.take("restrict");
    }
    Ok(Some(Command::Drop(RawDrop { kind: *kind, names, if_exists, cascade, concurrently })))
}
