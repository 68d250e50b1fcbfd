//! CREATE, ALTER, DROP and COMMENT of rules, and ALTER TABLE … ENABLE / DISABLE RULE.

use catalog::TriggerEvent;
use plan::RuleChange;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::{
    Command, RelationName, alter_table, command,
    comments::comment_text,
    triggers::{self, named},
    with_cursor,
};
use crate::cursor::{Cursor, text_of};

/// CREATE RULE as written.
#[derive(Clone, Debug)]
pub struct RawRule {
    pub name: String,
    pub or_replace: bool,
    /// `None` for SELECT.
    pub event: Option<TriggerEvent>,
    pub relation: RelationName,
    /// WHERE as SQL text.
    pub condition: Option<String>,
    pub instead: bool,
    /// The statements as SQL text; none for NOTHING.
    pub actions: Vec<String>,
}

/// The statement, if it is one about rules.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let or_replace = cursor.looking_at(&["create", "or", "replace", "rule"]);
    if or_replace || cursor.looking_at(&["create", "rule"]) {
        while !cursor.take("rule") {
            cursor.next();
        }
        return create(cursor, or_replace).map(|rule| Some(Command::CreateRule(Box::new(rule))));
    }
    if cursor.take_all(&["drop", "rule"]) {
        let if_exists = cursor.take_if_exists();
        let (name, relation) = named(cursor)?;
        let cascade = cursor.take("cascade");
        if !cascade {
            cursor.take("restrict");
        }
        return Ok(Some(Command::Rule { name, relation, change: RuleChange::Drop { if_exists, cascade } }));
    }
    if cursor.take_all(&["alter", "rule"]) {
        let (name, relation) = named(cursor)?;
        cursor.expect("rename")?;
        cursor.expect("to")?;
        return Ok(Some(Command::Rule { name, relation, change: RuleChange::Rename(cursor.name()?) }));
    }
    if cursor.take_all(&["comment", "on", "rule"]) {
        let (name, relation) = named(cursor)?;
        let text = comment_text(cursor)?;
        return Ok(Some(Command::Rule { name, relation, change: RuleChange::Comment(text) }));
    }
    enable(cursor)
}

fn enable(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let Some(head) = alter_table::head(cursor)? else { return Ok(None) };
    let mut ahead = head.ahead;
    let Some(enabled) = triggers::enabled(&mut ahead, "rule") else { return Ok(None) };
    let name = ahead.name()?;
    *cursor = ahead;
    Ok(Some(Command::Rule { name, relation: head.name, change: RuleChange::Enable(enabled) }))
}

fn create(cursor: &mut Cursor<'_>, or_replace: bool) -> SqlResult<RawRule> {
    let name = cursor.name()?;
    cursor.expect("as")?;
    cursor.expect("on")?;
    let event = match () {
        () if cursor.take("select") => None,
        () if cursor.take("insert") => Some(TriggerEvent::Insert),
        () if cursor.take("delete") => Some(TriggerEvent::Delete),
        () => {
            cursor.expect("update")?;
            Some(TriggerEvent::Update)
        }
    };
    cursor.expect("to")?;
    let relation = cursor.qualified_name()?;
    let condition = if cursor.take("where") { Some(condition(cursor)?) } else { None };
    cursor.expect("do")?;
    let instead = cursor.take("instead");
    if !instead {
        cursor.take("also");
    }
    let actions = actions(cursor)?;
    Ok(RawRule { name, or_replace, event, relation, condition, instead, actions })
}

/// The condition up to DO.
fn condition(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    let tokens = cursor.rest();
    let mut depth = 0i64;
    let end = tokens.iter().position(|token| {
        match &token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            Token::Word(word) => {
                return depth == 0 && word.quote_style.is_none() && word.value.eq_ignore_ascii_case("do");
            }
            _ => {}
        }
        false
    });
    let condition = &tokens[..end.unwrap_or(tokens.len())];
    with_cursor(condition, cursor.positions, |cursor| cursor.expr())?;
    for _ in condition {
        cursor.next();
    }
    Ok(text_of(condition, cursor.positions).to_owned())
}

/// NOTHING, one statement, or several in brackets.
fn actions(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    if cursor.take("nothing") {
        return Ok(Vec::new());
    }
    if cursor.at_end() {
        return cursor.error();
    }
    let tokens = cursor.rest();
    let bracketed = cursor.take_token(&Token::LParen);
    let inside = if bracketed { cursor.inside_brackets()? } else { &[] };
    // A query may stand in brackets of its own.
    let whole = !bracketed || !cursor.at_end();
    while cursor.next().is_some() {}
    let statements = if whole { vec![tokens] } else { inside.split(is_semicolon).collect() };
    let statements = statements.into_iter().filter(|tokens| !tokens.is_empty());
    statements.map(|tokens| action(tokens, cursor)).collect()
}

fn is_semicolon(token: &TokenWithSpan) -> bool {
    token.token == Token::SemiColon
}

/// One statement, which must be a query, a change, or NOTIFY.
fn action(tokens: &[TokenWithSpan], around: &Cursor<'_>) -> SqlResult<String> {
    let mut cursor = Cursor::new(tokens, around.positions);
    let known = ["select", "values", "table", "with", "insert", "update", "delete", "notify"];
    if !known.iter().any(|word| cursor.looking_at(&[word])) && !cursor.take_token(&Token::LParen) {
        return cursor.error();
    }
    command(tokens, around.positions).map_err(|error| match error.state() {
        SqlState::FeatureNotSupported => SqlError::unsupported("this action of a rule"),
        _ => error,
    })?;
    Ok(text_of(tokens, around.positions).to_owned())
}
