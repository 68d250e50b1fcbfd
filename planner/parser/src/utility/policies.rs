//! CREATE, ALTER and DROP POLICY, and ALTER TABLE … ROW LEVEL SECURITY.

use catalog::PolicyCommand;
use plan::{AlterPolicy, CreatePolicy, Ddl, RowSecurityChange};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{
    alter_table::{Head, head},
    grants,
};
use crate::cursor::{Cursor, text_of};

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    if cursor.take_all(&["create", "policy"]) {
        return create(cursor).map(Some);
    }
    if cursor.take_all(&["alter", "policy"]) {
        return alter(cursor).map(Some);
    }
    if cursor.take_all(&["drop", "policy"]) {
        let if_exists = cursor.take_if_exists();
        let name = cursor.name()?;
        cursor.expect("on")?;
        let table = cursor.qualified_name()?;
        grants::cascade(cursor);
        return Ok(Some(Ddl::DropPolicy { name, table, if_exists }));
    }
    row_security(cursor)
}

fn create(cursor: &mut Cursor<'_>) -> SqlResult<Ddl> {
    let name = cursor.name()?;
    cursor.expect("on")?;
    let table = cursor.qualified_name()?;
    let permissive = !cursor.take("as") || kind(cursor)?;
    let command = if cursor.take("for") { command(cursor)? } else { PolicyCommand::All };
    let roles = if cursor.take("to") { cursor.list(grants::role)? } else { Vec::new() };
    let (using, check) = conditions(cursor)?;
    let refused = match (command, &using, &check) {
        (PolicyCommand::Select | PolicyCommand::Delete, _, Some(_)) => {
            Some("WITH CHECK cannot be applied to SELECT or DELETE")
        }
        (PolicyCommand::Insert, Some(_), _) => Some("only WITH CHECK expression allowed for INSERT"),
        _ => None,
    };
    if let Some(message) = refused {
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    Ok(Ddl::CreatePolicy(Box::new(CreatePolicy { name, table, permissive, command, roles, using, check })))
}

/// PERMISSIVE or RESTRICTIVE.
fn kind(cursor: &mut Cursor<'_>) -> SqlResult<bool> {
    let kind = cursor.name()?;
    match kind.as_str() {
        "permissive" => Ok(true),
        "restrictive" => Ok(false),
        _ => {
            let message = format!("unrecognized row security option \"{kind}\"");
            let hint = "Only PERMISSIVE or RESTRICTIVE policies are supported currently.";
            Err(SqlError::new(SqlState::SyntaxError, message).with_hint(hint))
        }
    }
}

fn command(cursor: &mut Cursor<'_>) -> SqlResult<PolicyCommand> {
    Ok(match () {
        () if cursor.take("all") => PolicyCommand::All,
        () if cursor.take("select") => PolicyCommand::Select,
        () if cursor.take("insert") => PolicyCommand::Insert,
        () if cursor.take("update") => PolicyCommand::Update,
        () if cursor.take("delete") => PolicyCommand::Delete,
        () => return cursor.error(),
    })
}

fn alter(cursor: &mut Cursor<'_>) -> SqlResult<Ddl> {
    let name = cursor.name()?;
    cursor.expect("on")?;
    let table = cursor.qualified_name()?;
    let new_name = if cursor.take_all(&["rename", "to"]) { Some(cursor.name()?) } else { None };
    let roles = if cursor.take("to") { Some(cursor.list(grants::role)?) } else { None };
    let (using, check) = conditions(cursor)?;
    Ok(Ddl::AlterPolicy(Box::new(AlterPolicy { name, table, new_name, roles, using, check })))
}

/// The text of a condition in brackets.
pub(super) fn condition(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    crate::with_cursor(inside, cursor.positions, |cursor| cursor.expr())?;
    Ok::<_, SqlError>(text_of(inside, cursor.positions).to_owned())
}

/// USING ( … ) and WITH CHECK ( … ), as text.
fn conditions(cursor: &mut Cursor<'_>) -> SqlResult<(Option<String>, Option<String>)> {
    let using = if cursor.take("using") { Some(condition(cursor)?) } else { None };
    let check = if cursor.take_all(&["with", "check"]) { Some(condition(cursor)?) } else { None };
    Ok((using, check))
}

fn row_security(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    const CHANGES: [(&[&str], RowSecurityChange); 4] = [
        (&["enable"], RowSecurityChange::Enabled(true)),
        (&["disable"], RowSecurityChange::Enabled(false)),
        (&["force"], RowSecurityChange::Forced(true)),
        (&["no", "force"], RowSecurityChange::Forced(false)),
    ];
    let Some(Head { mut ahead, name, if_exists, .. }) = head(cursor)? else { return Ok(None) };
    let mut changes = Vec::new();
    loop {
        let found = CHANGES.iter().find(|(words, _)| {
            let all = [words, &["row", "level", "security"][..]].concat();
            ahead.take_all(&all)
        });
        let Some((_, change)) = found else { return Ok(None) };
        changes.push(*change);
        if !ahead.take_token(&Token::Comma) {
            break;
        }
    }
    if !ahead.at_end() {
        return Ok(None);
    }
    *cursor = ahead;
    Ok(Some(Ddl::RowSecurity { table: name, if_exists, changes }))
}
