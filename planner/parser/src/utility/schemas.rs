//! CREATE SCHEMA, with the statements that may stand in it.

use plan::Ddl;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::grants;
use crate::{
    Positions,
    cursor::{Cursor, text_of},
};

/// Kinds of elements in the order in which they are made, whatever their order in the statement.
const ORDER: [&[&str]; 11] = [
    &["create", "sequence"],
    &["create", "temporary", "sequence"],
    &["create", "table"],
    &["create", "unlogged", "table"],
    &["create", "view"],
    &["create", "temp", "view"],
    &["create", "temporary", "view"],
    &["create", "index"],
    &["create", "unique", "index"],
    &["create", "trigger"],
    &["grant"],
];

/// The statement, if it is this one.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    if !cursor.take_all(&["create", "schema"]) {
        return Ok(None);
    }
    let if_not_exists = cursor.take_if_not_exists();
    let name = if cursor.looking_at(&["authorization"]) { None } else { cursor.qualified_name()?.pop() };
    let owner = if cursor.take("authorization") { Some(grants::role(cursor)?) } else { None };
    if !cursor.at_end() && kind(cursor.rest(), cursor.positions).is_none() {
        return cursor.error();
    }
    if !cursor.at_end() && if_not_exists {
        let message = "CREATE SCHEMA IF NOT EXISTS cannot include schema elements";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    let elements = elements(cursor.rest(), cursor.positions);
    while cursor.next().is_some() {}
    Ok(Some(Ddl::CreateSchema { name, if_not_exists, owner, elements }))
}

/// Place in [`ORDER`] of the element that begins here.
fn kind(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> Option<usize> {
    let cursor = Cursor::new(tokens, positions);
    ORDER.iter().position(|words| cursor.looking_at(words))
}

/// Texts of the elements, in the order in which they are made.
fn elements(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> Vec<String> {
    let mut starts = Vec::new();
    let mut depth = 0i64;
    for (at, token) in tokens.iter().enumerate() {
        match token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            _ if depth == 0 => starts.extend(kind(&tokens[at..], positions).map(|kind| (kind, at))),
            _ => {}
        }
    }
    let ends: Vec<usize> = starts.iter().skip(1).map(|(_, at)| *at).chain([tokens.len()]).collect();
    let mut parts: Vec<(usize, &[TokenWithSpan])> =
        starts.iter().zip(ends).map(|((kind, start), end)| (*kind, &tokens[*start..end])).collect();
    parts.sort_by_key(|(kind, _)| *kind);
    parts.into_iter().map(|(_, tokens)| text_of(tokens, positions).to_owned()).collect()
}
