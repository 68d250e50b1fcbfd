//! OWNER TO of relations, schemas and databases, REASSIGN OWNED and DROP OWNED.

use plan::{Ddl, OwnedObject, RelationKind};
use sql_error::SqlResult;

use super::grants;
use crate::cursor::Cursor;

const RELATIONS: [(&[&str], RelationKind); 5] = [
    (&["table"], RelationKind::Table),
    (&["view"], RelationKind::View),
    (&["materialized", "view"], RelationKind::MaterializedView),
    (&["sequence"], RelationKind::Sequence),
    (&["index"], RelationKind::Index),
];

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    if cursor.take_all(&["reassign", "owned", "by"]) {
        let roles = cursor.list(grants::role)?;
        cursor.expect("to")?;
        return Ok(Some(Ddl::ReassignOwned { roles, new_owner: grants::role(cursor)? }));
    }
    if cursor.take_all(&["drop", "owned", "by"]) {
        let roles = cursor.list(grants::role)?;
        return Ok(Some(Ddl::DropOwned { roles, cascade: grants::cascade(cursor) }));
    }
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take("alter") {
        return Ok(None);
    }
    let Some(object) = object(&mut ahead).ok().flatten() else { return Ok(None) };
    if !ahead.take_all(&["owner", "to"]) {
        return Ok(None);
    }
    let owner = grants::role(&mut ahead)?;
    if !ahead.at_end() {
        // Several actions of one ALTER TABLE are read together.
        return Ok(None);
    }
    *cursor = ahead;
    Ok(Some(Ddl::OwnerTo { object, owner }))
}

fn object(cursor: &mut Cursor<'_>) -> SqlResult<Option<OwnedObject>> {
    for (words, kind) in RELATIONS {
        if cursor.take_all(words) {
            let if_exists = cursor.take_if_exists();
            cursor.take("only");
            return Ok(Some(OwnedObject::Relation { kind, name: cursor.qualified_name()?, if_exists }));
        }
    }
    Ok(match () {
        () if cursor.take("schema") => Some(OwnedObject::Schema(cursor.name()?)),
        () if cursor.take("database") => Some(OwnedObject::Database(cursor.name()?)),
        () if cursor.take_all(&["large", "object"]) => Some(OwnedObject::LargeObject(large_object(cursor)?)),
        () => None,
    })
}

/// The OID of a large object.
pub(super) fn large_object(cursor: &mut Cursor<'_>) -> SqlResult<u32> {
    let number = cursor.integer()?;
    u32::try_from(number).or_else(|_| cursor.error())
}
