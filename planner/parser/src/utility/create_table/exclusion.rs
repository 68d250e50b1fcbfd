//! EXCLUDE constraints, and keys WITHOUT OVERLAPS, which are kept as such.

use catalog::{Deferrable, TemporalKey};
use sql_error::{SqlError, SqlResult};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::super::{
    indexes::{self, RawIndex},
    split_commas, triggers,
};
use crate::{
    cursor::{Cursor, text_of},
    with_cursor,
};

/// An exclusion constraint as written.
#[derive(Clone, Debug)]
pub struct RawExclusion {
    pub name: Option<String>,
    /// What it is kept by; the table is not named.
    pub index: RawIndex,
    /// The operator of each key, without a schema.
    pub operators: Vec<String>,
    pub deferrable: Deferrable,
    pub temporal: Option<TemporalKey>,
}

/// Reads `[CONSTRAINT name] EXCLUDE …`; the cursor stays where it is if something else is there.
pub(in super::super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<RawExclusion>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    let name = if ahead.take("constraint") { Some(ahead.name()?) } else { None };
    let follows = matches!(ahead.peek_at(1), Some(Token::LParen)) || ahead.looking_at(&["exclude", "using"]);
    let temporal = temporal_key(&mut ahead)?;
    if temporal.is_none() && (!follows || !ahead.take("exclude")) {
        return Ok(None);
    }
    let method = if ahead.take("using") { Some(ahead.name()?) } else { temporal.map(|_| "gist".to_owned()) };
    ahead.expect_token(&Token::LParen)?;
    let elements = split_commas(ahead.inside_brackets()?);
    if elements.is_empty() {
        return ahead.error();
    }
    let (mut keys, mut operators) = (Vec::new(), Vec::new());
    for element in elements {
        let (key, operator) = match temporal {
            Some(_) => (&element[..1], if element.len() == 1 { "=" } else { "&&" }.to_owned()),
            None => element_parts(element, &ahead)?,
        };
        keys.extend(indexes::keys(key, ahead.positions)?);
        operators.push(operator);
    }
    let include = indexes::include(&mut ahead)?;
    let options = indexes::storage(&mut ahead)?;
    if ahead.take_all(&["using", "index", "tablespace"]) && ahead.name()? != "pg_default" {
        return Err(SqlError::unsupported("tablespaces"));
    }
    let predicate = if temporal.is_none() && ahead.take("where") { Some(condition(&mut ahead)?) } else { None };
    let deferrable = triggers::deferrable(&mut ahead)?;
    ahead.expect_end()?;
    *cursor = ahead;
    let index = RawIndex {
        unique: false,
        concurrently: false,
        if_not_exists: false,
        name: None,
        table: Vec::new(),
        only: false,
        method,
        keys,
        include,
        nulls_not_distinct: false,
        options,
        predicate,
    };
    Ok(Some(RawExclusion { name, index, operators, deferrable, temporal }))
}

/// Reads the words before the columns of a key, if these are names of which the last is WITHOUT OVERLAPS.
fn temporal_key(cursor: &mut Cursor<'_>) -> SqlResult<Option<TemporalKey>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    let kind = match () {
        () if ahead.take_all(&["primary", "key"]) => Some(TemporalKey::Primary),
        () if ahead.take("unique") => Some(TemporalKey::Unique),
        () if ahead.take_all(&["foreign", "key"]) => None,
        () => return Ok(None),
    };
    let mut inside = Cursor::new(ahead.rest(), ahead.positions);
    let Some(Ok(names)) = inside.take_token(&Token::LParen).then(|| inside.list(Cursor::name)) else { return Ok(None) };
    if kind.is_none() && names.last().is_some_and(|last| last == "period") && inside.name().is_ok() {
        return Err(SqlError::unsupported("a foreign key with PERIOD"));
    }
    if kind.is_none() || !inside.take_all(&["without", "overlaps"]) {
        return Ok(None);
    }
    inside.expect_token(&Token::RParen)?;
    if names.len() < 2 {
        return Err(super::refused("constraint using WITHOUT OVERLAPS needs at least two columns"));
    }
    *cursor = ahead;
    Ok(kind)
}

/// `key WITH operator`
fn element_parts<'t>(element: &'t [TokenWithSpan], around: &Cursor<'_>) -> SqlResult<(&'t [TokenWithSpan], String)> {
    let is_with = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("with"));
    let Some(at) = element.iter().rposition(is_with) else {
        let mut cursor = Cursor::new(element, around.positions);
        while cursor.next().is_some() {}
        return cursor.error();
    };
    let mut rest = Cursor::new(&element[at + 1..], around.positions);
    let tokens = match rest.take("operator") && rest.take_token(&Token::LParen) {
        true => rest.inside_brackets()?,
        false => rest.rest(),
    };
    let text = text_of(tokens, around.positions);
    let operator = text.rsplit('.').next().unwrap_or(text).trim();
    if operator.is_empty() || operator.chars().any(|c| c.is_alphanumeric() || c.is_whitespace()) {
        return rest.error();
    }
    Ok((&element[..at], if operator == "!=" { "<>" } else { operator }.to_owned()))
}

/// The condition of a partial constraint, which stands in brackets.
fn condition(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    with_cursor(inside, cursor.positions, |cursor| cursor.expr())?;
    Ok(text_of(inside, cursor.positions).to_owned())
}
