//! CREATE, ALTER, DROP and COMMENT of triggers.

use catalog::{Deferrable, TriggerEnabled, TriggerEvent, TriggerTiming};
use plan::{TriggerChange, WhichTriggers};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{Command, RelationName, comments::comment_text, settings};
use crate::{
    cursor::{Cursor, text_of},
    with_cursor,
};

/// CREATE TRIGGER.
#[derive(Clone, Debug)]
pub struct CreateTrigger {
    pub name: String,
    pub or_replace: bool,
    pub timing: TriggerTiming,
    pub events: Vec<TriggerEvent>,
    /// UPDATE OF
    pub columns: Vec<String>,
    pub table: RelationName,
    /// FROM of a constraint trigger.
    pub referenced: Option<RelationName>,
    /// Set for a constraint trigger.
    pub constraint: Option<Deferrable>,
    pub old_table: Option<String>,
    pub new_table: Option<String>,
    pub for_each_row: bool,
    pub condition: Option<String>,
    pub function: RelationName,
    pub arguments: Vec<String>,
}

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    for or_replace in [true, false] {
        for constraint in [true, false] {
            let create = if or_replace { &["create", "or", "replace"][..] } else { &["create"] };
            let words: Vec<&str> =
                create.iter().copied().chain(constraint.then_some("constraint")).chain(["trigger"]).collect();
            if cursor.take_all(&words) {
                if or_replace && constraint {
                    return Err(SqlError::unsupported("CREATE OR REPLACE CONSTRAINT TRIGGER"));
                }
                let create = create_trigger(cursor, or_replace, constraint)?;
                return Ok(Some(Command::CreateTrigger(Box::new(create))));
            }
        }
    }
    if cursor.take_all(&["drop", "trigger"]) {
        let if_exists = cursor.take_if_exists();
        let (name, table) = named(cursor)?;
        cursor.take_any(&["cascade", "restrict"]);
        return Ok(Some(Command::Trigger { name, table, change: TriggerChange::Drop { if_exists } }));
    }
    if cursor.take_all(&["alter", "trigger"]) {
        let (name, table) = named(cursor)?;
        if !cursor.take_all(&["rename", "to"]) {
            return if cursor.looking_at(&["depends"]) || cursor.looking_at(&["no", "depends"]) {
                Err(SqlError::unsupported("DEPENDS ON EXTENSION"))
            } else {
                cursor.error()
            };
        }
        return Ok(Some(Command::Trigger { name, table, change: TriggerChange::Rename(cursor.name()?) }));
    }
    if cursor.take_all(&["comment", "on", "trigger"]) {
        let (name, table) = named(cursor)?;
        let text = comment_text(cursor)?;
        return Ok(Some(Command::Trigger { name, table, change: TriggerChange::Comment(text) }));
    }
    enable(cursor)
}

/// `name ON relation`
pub(super) fn named(cursor: &mut Cursor<'_>) -> SqlResult<(String, RelationName)> {
    let name = cursor.name()?;
    cursor.expect("on")?;
    Ok((name, cursor.qualified_name()?))
}

/// ENABLE, with REPLICA or ALWAYS, or DISABLE of what a word names: triggers or rules.
pub(super) fn enabled(cursor: &mut Cursor<'_>, what: &str) -> Option<TriggerEnabled> {
    match () {
        () if cursor.take_all(&["enable", "replica", what]) => Some(TriggerEnabled::Replica),
        () if cursor.take_all(&["enable", "always", what]) => Some(TriggerEnabled::Always),
        () if cursor.take_all(&["enable", what]) => Some(TriggerEnabled::Origin),
        () if cursor.take_all(&["disable", what]) => Some(TriggerEnabled::Disabled),
        () => None,
    }
}

/// ALTER TABLE … ENABLE / DISABLE TRIGGER.
fn enable(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let Some(head) = super::alter_table::head(cursor)? else { return Ok(None) };
    let mut ahead = head.ahead;
    let Some(enabled) = enabled(&mut ahead, "trigger") else { return Ok(None) };
    let which = match () {
        () if ahead.take("all") => WhichTriggers::All,
        () if ahead.take("user") => WhichTriggers::User,
        () => WhichTriggers::Named(ahead.name()?),
    };
    *cursor = ahead;
    Ok(Some(Command::EnableTriggers { table: head.name, if_exists: head.if_exists, only: head.only, which, enabled }))
}

fn create_trigger(cursor: &mut Cursor<'_>, or_replace: bool, constraint: bool) -> SqlResult<CreateTrigger> {
    let name = cursor.name()?;
    let timing = match () {
        () if cursor.take("before") => TriggerTiming::Before,
        () if cursor.take("after") => TriggerTiming::After,
        () if cursor.take_all(&["instead", "of"]) => TriggerTiming::InsteadOf,
        () => return cursor.error(),
    };
    if constraint && timing != TriggerTiming::After {
        return cursor.error();
    }
    let (mut events, mut columns) = (Vec::new(), Vec::new());
    loop {
        let event = event(cursor, &mut columns)?;
        if events.contains(&event) {
            return Err(SqlError::new(SqlState::SyntaxError, "duplicate trigger events specified"));
        }
        events.push(event);
        if !cursor.take("or") {
            break;
        }
    }
    cursor.expect("on")?;
    let table = cursor.qualified_name()?;
    let referenced = if constraint && cursor.take("from") { Some(cursor.qualified_name()?) } else { None };
    let constraint = if constraint { Some(deferrable(cursor)?) } else { None };
    let (old_table, new_table) = transition_tables(cursor)?;
    let mut for_each_row = false;
    if cursor.take("for") {
        cursor.take("each");
        for_each_row = cursor.take("row");
        if !for_each_row {
            cursor.expect("statement")?;
        }
    }
    let condition = condition(cursor)?;
    cursor.expect("execute")?;
    if !cursor.take("procedure") {
        cursor.expect("function")?;
    }
    let function = cursor.qualified_name()?;
    let arguments = arguments(cursor)?;
    Ok(CreateTrigger {
        name,
        or_replace,
        timing,
        events,
        columns,
        table,
        referenced,
        constraint,
        old_table,
        new_table,
        for_each_row,
        condition,
        function,
        arguments,
    })
}

fn event(cursor: &mut Cursor<'_>, columns: &mut Vec<String>) -> SqlResult<TriggerEvent> {
    Ok(match () {
        () if cursor.take("insert") => TriggerEvent::Insert,
        () if cursor.take("delete") => TriggerEvent::Delete,
        () if cursor.take("truncate") => TriggerEvent::Truncate,
        () => {
            cursor.expect("update")?;
            if cursor.take("of") {
                *columns = cursor.names()?;
            }
            TriggerEvent::Update
        }
    })
}

/// DEFERRABLE and INITIALLY, as far as they are there.
pub(super) fn deferrable(cursor: &mut Cursor<'_>) -> SqlResult<Deferrable> {
    let negated = cursor.take_all(&["not", "deferrable"]);
    let mut deferrable = if !negated && cursor.take("deferrable") { Deferrable::Immediate } else { Deferrable::No };
    if cursor.take_all(&["initially", "deferred"]) {
        if negated {
            let message = "constraint declared INITIALLY DEFERRED must be DEFERRABLE";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        deferrable = Deferrable::Deferred;
    } else {
        cursor.take_all(&["initially", "immediate"]);
    }
    Ok(deferrable)
}

fn transition_tables(cursor: &mut Cursor<'_>) -> SqlResult<(Option<String>, Option<String>)> {
    let (mut old, mut new) = (None, None);
    if !cursor.take("referencing") {
        return Ok((old, new));
    }
    while cursor.looking_at(&["old"]) || cursor.looking_at(&["new"]) {
        let is_new = cursor.take("new");
        if !is_new {
            cursor.next();
        }
        if !cursor.take("table") {
            return Err(SqlError::new(
                SqlState::FeatureNotSupported,
                "ROW variable naming in the REFERENCING clause is not supported",
            )
            .with_hint("Use OLD TABLE or NEW TABLE for naming transition tables."));
        }
        cursor.take("as");
        let (place, which) = if is_new { (&mut new, "NEW") } else { (&mut old, "OLD") };
        if place.replace(cursor.name()?).is_some() {
            let message = format!("{which} TABLE cannot be specified multiple times");
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
    }
    Ok((old, new))
}

fn condition(cursor: &mut Cursor<'_>) -> SqlResult<Option<String>> {
    if !cursor.take("when") {
        return Ok(None);
    }
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    with_cursor(inside, cursor.positions, |cursor| cursor.expr())?;
    Ok(Some(text_of(inside, cursor.positions).to_owned()))
}

/// Arguments are strings; names and numbers stand for their spelling.
fn arguments(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    cursor.expect_token(&Token::LParen)?;
    if cursor.take_token(&Token::RParen) {
        return Ok(Vec::new());
    }
    let arguments = cursor.list(settings::value)?;
    cursor.expect_token(&Token::RParen)?;
    Ok(arguments)
}
