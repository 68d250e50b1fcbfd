//! ALTER TABLE's settings of storage and planning: SET and RESET of parameters, LOGGED, STATISTICS, STORAGE, COMPRESSION.

use catalog::sharding_hint::ShardingHint;
use plan::{ColumnChange, IdentityChoice};
use sql_error::{SqlError, SqlResult};
use sqlparser::tokenizer::Token;

use super::AlterTableAction;
use crate::cursor::Cursor;

/// A parameter with its new value; without one it is set back.
pub(crate) type ParameterChange = (String, Option<String>);

/// The action, if it is one of these; else nothing is read.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<AlterTableAction>> {
    if cursor.take_all(&["set", "logged"]) {
        return Ok(Some(AlterTableAction::SetUnlogged(false)));
    }
    if cursor.take_all(&["set", "unlogged"]) {
        return Ok(Some(AlterTableAction::SetUnlogged(true)));
    }
    if cursor.take_all(&["set", "tablespace"]) {
        super::missing::check_tablespace(&cursor.name()?)?;
        return Ok(Some(AlterTableAction::Parameters(Vec::new())));
    }
    if cursor.take_all(&["set", "access", "method"]) {
        if !cursor.take("default") && cursor.name()? != "heap" {
            return Err(SqlError::unsupported("a table access method other than heap"));
        }
        return Ok(Some(AlterTableAction::Parameters(Vec::new())));
    }
    if cursor.take_all(&["replica", "identity"]) {
        return replica_identity(cursor).map(|identity| Some(AlterTableAction::ReplicaIdentity(identity)));
    }
    if let Some(changes) = parameters(cursor)? {
        return Ok(Some(AlterTableAction::Parameters(changes)));
    }
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take("alter") {
        return Ok(None);
    }
    ahead.take("column");
    let Ok(column) = ahead.name() else { return Ok(None) };
    let changes = match parameters(&mut ahead)? {
        Some(changes) => changes.into_iter().map(|(name, value)| ColumnChange::Option { name, value }).collect(),
        None if ahead.take_all(&["set", "statistics", "default"]) => vec![ColumnChange::Statistics(-1)],
        None if ahead.take_all(&["set", "statistics"]) => {
            vec![ColumnChange::Statistics(ahead.integer()?.clamp(i32::MIN.into(), i32::MAX.into()) as i32)]
        }
        None if ahead.take_all(&["set", "storage"]) => vec![ColumnChange::Storage(word(&mut ahead)?)],
        None if ahead.take_all(&["set", "compression"]) => vec![ColumnChange::Compression(word(&mut ahead)?)],
        None if ahead.take_all(&["set", "expression", "as"]) => {
            ahead.expect_token(&Token::LParen)?;
            let expr = crate::with_parser(ahead.inside_brackets()?, ahead.positions, |parser| parser.parse_expr())?;
            *cursor = ahead;
            return Ok(Some(AlterTableAction::SetExpression { column, expr: Box::new(expr) }));
        }
        None if ahead.take_all(&["drop", "expression"]) => {
            let if_exists = ahead.take_if_exists();
            *cursor = ahead;
            return Ok(Some(AlterTableAction::DropExpression { column, if_exists }));
        }
        None => return Ok(None),
    };
    let sharding = sharding_hint(cursor, cursor.rest().len() - ahead.rest().len())?;
    *cursor = ahead;
    Ok(Some(AlterTableAction::TuneColumn { column, changes, sharding }))
}

/// The hint in a comment before the closing bracket of an action of so many tokens.
fn sharding_hint(cursor: &Cursor<'_>, tokens: usize) -> SqlResult<Option<ShardingHint>> {
    match &cursor.rest()[..tokens] {
        [.., last, bracket] if bracket.token == Token::RParen => {
            let (start, end) = (cursor.positions.offset(last.span.end), cursor.positions.offset(bracket.span.start));
            ShardingHint::parse(cursor.positions.text().get(start..end).unwrap_or_default())
        }
        _ => Ok(None),
    }
}

/// What follows REPLICA IDENTITY.
fn replica_identity(cursor: &mut Cursor<'_>) -> SqlResult<IdentityChoice> {
    Ok(match () {
        () if cursor.take("default") => IdentityChoice::Default,
        () if cursor.take("nothing") => IdentityChoice::Nothing,
        () if cursor.take("full") => IdentityChoice::Full,
        () if cursor.take_all(&["using", "index"]) => IdentityChoice::Index(cursor.name()?),
        () => return cursor.error(),
    })
}

/// SET ( … ) and RESET ( … ).
fn parameters(cursor: &mut Cursor<'_>) -> SqlResult<Option<Vec<ParameterChange>>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    let set = ahead.take("set");
    if !set && !ahead.take("reset") {
        return Ok(None);
    }
    if !ahead.take_token(&Token::LParen) {
        return Ok(None);
    }
    let mut inside = Cursor::new(ahead.inside_brackets()?, ahead.positions);
    let changes = inside.list(|inside| {
        let name = inside.qualified_name()?.join(".");
        let value = match set {
            true if inside.take_token(&Token::Eq) => Some(value(inside)?),
            true => Some("true".to_owned()),
            false => None,
        };
        Ok((name, value))
    })?;
    inside.expect_end()?;
    if set {
        super::check_given_once(&changes)?;
    }
    *cursor = ahead;
    Ok(Some(changes))
}

fn word(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    cursor.name().or_else(|_| cursor.string())
}

/// A name, a string or a number, as text.
fn value(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    if let Ok(text) = word(cursor) {
        return Ok(text);
    }
    let sign = if cursor.take_token(&Token::Minus) { "-" } else { "" };
    match cursor.peek() {
        Some(Token::Number(digits, _)) => {
            let text = format!("{sign}{digits}");
            cursor.next();
            Ok(text)
        }
        _ => cursor.error(),
    }
}
