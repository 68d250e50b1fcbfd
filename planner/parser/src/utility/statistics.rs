//! CREATE, ALTER and DROP STATISTICS.

use plan::{Ddl, OwnedObject};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Token};

use super::{Command, RelationName, grants, indexes, split_commas};
use crate::cursor::Cursor;

/// What becomes of extended statistics.
#[derive(Clone, Debug)]
pub enum RawStatistics {
    Create {
        name: RelationName,
        if_not_exists: bool,
        /// `ndistinct`, `dependencies`, `mcv`; none for all of them.
        kinds: Vec<String>,
        columns: Vec<String>,
        expressions: Vec<String>,
        table: RelationName,
    },
    SetTarget {
        name: RelationName,
        if_exists: bool,
        target: i64,
    },
    SetSchema {
        name: RelationName,
        schema: String,
    },
    Rename {
        name: RelationName,
        new_name: String,
    },
    Drop {
        names: Vec<RelationName>,
        if_exists: bool,
    },
}

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let statement = if cursor.take_all(&["create", "statistics"]) {
        create(cursor)?
    } else if cursor.take_all(&["drop", "statistics"]) {
        let if_exists = cursor.take_if_exists();
        let names = cursor.list(Cursor::qualified_name)?;
        cursor.take_any(&["cascade", "restrict"]);
        RawStatistics::Drop { names, if_exists }
    } else if cursor.take_all(&["alter", "statistics"]) {
        let if_exists = cursor.take_if_exists();
        let name = cursor.qualified_name()?;
        if cursor.take_all(&["owner", "to"]) {
            let (object, owner) = (OwnedObject::Statistics(name), grants::role(cursor)?);
            return Ok(Some(super::ddl(Ddl::OwnerTo { object, owner })));
        }
        if cursor.take_all(&["set", "statistics"]) {
            RawStatistics::SetTarget {
                name,
                if_exists,
                target: if cursor.take("default") { -1 } else { cursor.integer()? },
            }
        } else if cursor.take_all(&["rename", "to"]) {
            RawStatistics::Rename { name, new_name: cursor.name()? }
        } else if cursor.take_all(&["set", "schema"]) {
            RawStatistics::SetSchema { name, schema: cursor.name()? }
        } else {
            return cursor.error();
        }
    } else {
        return Ok(None);
    };
    Ok(Some(Command::Statistics(Box::new(statement))))
}

fn create(cursor: &mut Cursor<'_>) -> SqlResult<RawStatistics> {
    let is_named = !cursor.looking_at(&["on"]) && cursor.peek() != Some(&Token::LParen);
    let if_not_exists = cursor.take_if_not_exists();
    let name = if is_named { cursor.qualified_name()? } else { Vec::new() };
    let mut kinds = Vec::new();
    if cursor.take_token(&Token::LParen) {
        let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
        kinds = inside.names()?;
        inside.expect_end()?;
    }
    cursor.expect("on")?;
    let all = cursor.rest();
    let Some(end) = (0..all.len()).find(|at| Cursor::new(&all[*at..], cursor.positions).looking_at(&["from"])) else {
        return cursor.error();
    };
    let (mut columns, mut expressions) = (Vec::new(), Vec::new());
    for tokens in split_commas(&all[..end]) {
        for key in indexes::keys(tokens, cursor.positions)? {
            match &key.expression {
                ast::Expr::Identifier(name) => columns.push(crate::fold(name)),
                _ => expressions.push(key.text),
            }
        }
    }
    for _ in 0..=end {
        cursor.next();
    }
    let table = cursor.qualified_name()?;
    if !cursor.at_end() {
        let message = "only a single relation is allowed in CREATE STATISTICS";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    Ok(RawStatistics::Create { name, if_not_exists, kinds, columns, expressions, table })
}
