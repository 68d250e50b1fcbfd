//! CREATE, ALTER, DROP and COMMENT of event triggers.

use catalog::{DdlEvent, TriggerEnabled};
use plan::{Ddl, EventTriggerChange};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{Command, RelationName, comments::comment_text, ddl, grants};
use crate::cursor::Cursor;

#[derive(Clone, Debug)]
pub struct CreateEventTrigger {
    pub name: String,
    pub event: DdlEvent,
    pub tags: Vec<String>,
    pub function: RelationName,
}

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    if cursor.take_all(&["create", "event", "trigger"]) {
        return create(cursor).map(Some);
    }
    if cursor.take_all(&["drop", "event", "trigger"]) {
        let (if_exists, names) = (cursor.take_if_exists(), cursor.list(Cursor::name)?);
        cursor.take_any(&["cascade", "restrict"]);
        return Ok(Some(ddl(Ddl::DropEventTriggers { names, if_exists })));
    }
    let (name, change) = if cursor.take_all(&["alter", "event", "trigger"]) {
        (cursor.name()?, alteration(cursor)?)
    } else if cursor.take_all(&["comment", "on", "event", "trigger"]) {
        (cursor.name()?, EventTriggerChange::Comment(comment_text(cursor)?.filter(|text| !text.is_empty())))
    } else {
        return Ok(None);
    };
    Ok(Some(ddl(Ddl::EventTrigger { name, change: Box::new(change) })))
}

fn create(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let name = cursor.name()?;
    cursor.expect("on")?;
    let event = cursor.name()?;
    let mut filters = Vec::new();
    while cursor.take(if filters.is_empty() { "when" } else { "and" }) {
        let variable = cursor.name()?;
        cursor.expect("in")?;
        cursor.expect_token(&Token::LParen)?;
        filters.push((variable, cursor.list(Cursor::string)?));
        cursor.expect_token(&Token::RParen)?;
    }
    cursor.expect("execute")?;
    if !cursor.take("procedure") {
        cursor.expect("function")?;
    }
    let function = cursor.qualified_name()?;
    cursor.expect_token(&Token::LParen)?;
    cursor.expect_token(&Token::RParen)?;

    let wrong = |message: String| Err(SqlError::new(SqlState::SyntaxError, message));
    let event = match DdlEvent::ALL.into_iter().find(|known| known.name() == event) {
        Some(event) => event,
        None if event == "table_rewrite" => {
            return Err(SqlError::unsupported(format!("the event {event}")));
        }
        None => return wrong(format!("unrecognized event name \"{event}\"")),
    };
    if let Some((variable, _)) = filters.iter().find(|(variable, _)| variable != "tag") {
        return wrong(format!("unrecognized filter variable \"{variable}\""));
    }
    if event == DdlEvent::Login && !filters.is_empty() {
        return Err(SqlError::unsupported("tag filtering for login event triggers"));
    }
    if filters.len() > 1 {
        return wrong("filter variable \"tag\" specified more than once".to_owned());
    }
    let tags = filters.pop().map(|(_, tags)| tags).unwrap_or_default();
    Ok(Command::CreateEventTrigger(CreateEventTrigger { name, event, tags, function }))
}

fn alteration(cursor: &mut Cursor<'_>) -> SqlResult<EventTriggerChange> {
    Ok(match () {
        () if cursor.take_all(&["rename", "to"]) => EventTriggerChange::Rename(cursor.name()?),
        () if cursor.take_all(&["owner", "to"]) => EventTriggerChange::Owner(grants::role(cursor)?),
        () if cursor.take_all(&["enable", "replica"]) => EventTriggerChange::Enable(TriggerEnabled::Replica),
        () if cursor.take_all(&["enable", "always"]) => EventTriggerChange::Enable(TriggerEnabled::Always),
        () if cursor.take("enable") => EventTriggerChange::Enable(TriggerEnabled::Origin),
        () if cursor.take("disable") => EventTriggerChange::Enable(TriggerEnabled::Disabled),
        () => return cursor.error(),
    })
}
