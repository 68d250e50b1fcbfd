//! SET, SHOW, RESET and DISCARD.

use plan::Statement;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;
use types::{
    FormatSettings, IntervalFields,
    datetime::{PosixZone, parse_interval},
};

use super::transaction;
use crate::cursor::Cursor;

pub(super) fn read(word: &str, cursor: &mut Cursor<'_>) -> SqlResult<Statement> {
    match word {
        "set" => set(cursor),
        "show" => Ok(Statement::Show(parameter(cursor)?)),
        "reset" => Ok(Statement::Reset(match cursor.take("all") {
            true => None,
            false => Some(parameter(cursor)?),
        })),
        _ => {
            for (word, name) in [
                ("all", "ALL"),
                ("plans", "PLANS"),
                ("sequences", "SEQUENCES"),
                ("temp", "TEMP"),
                ("temporary", "TEMP"),
            ] {
                if cursor.take(word) {
                    return Ok(Statement::Discard(name.to_owned()));
                }
            }
            cursor.error()
        }
    }
}

/// A parameter's name, with the spellings of several words that SQL gives some.
pub(super) fn parameter(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    if cursor.take_all(&["time", "zone"]) {
        return Ok("timezone".to_owned());
    }
    if cursor.take_all(&["transaction", "isolation", "level"]) {
        return Ok("transaction_isolation".to_owned());
    }
    if cursor.take_all(&["session", "authorization"]) {
        return Ok("session_authorization".to_owned());
    }
    Ok(cursor.qualified_name()?.join(".").to_lowercase())
}

fn set(cursor: &mut Cursor<'_>) -> SqlResult<Statement> {
    let session = !cursor.looking_at(&["session", "authorization"]) && cursor.take("session");
    if session && cursor.take_all(&["characteristics", "as", "transaction"]) {
        if cursor.at_end() {
            return cursor.error();
        }
        return Ok(Statement::SetTransaction { mode: transaction::modes(cursor)?, session: true });
    }
    let local = !session && cursor.take("local");
    if !session && !local && cursor.take("transaction") {
        if cursor.take("snapshot") {
            return Ok(Statement::SetSnapshot(cursor.string()?));
        }
        return Ok(Statement::SetTransaction { mode: transaction::modes(cursor)?, session: false });
    }
    if !session && !local && cursor.take("constraints") {
        let names = if cursor.take("all") { None } else { Some(cursor.list(Cursor::qualified_name)?) };
        let deferred = cursor.take("deferred");
        if !deferred {
            cursor.expect("immediate")?;
        }
        return Ok(Statement::SetConstraints { names, deferred });
    }
    let (name, value) = assignment(cursor)?;
    let value = match value {
        Assigned::Value(value) => Some(value),
        Assigned::Default => None,
        Assigned::FromCurrent => return cursor.error(),
    };
    Ok(Statement::Set { name, value, local })
}

/// What a parameter is set to.
pub(super) enum Assigned {
    Value(String),
    Default,
    /// FROM CURRENT, where a value is kept for later.
    FromCurrent,
}

/// A parameter and its new value, in any of the forms that SET has.
pub(super) fn assignment(cursor: &mut Cursor<'_>) -> SqlResult<(String, Assigned)> {
    let given = |value: Option<String>| value.map_or(Assigned::Default, Assigned::Value);
    if cursor.take_all(&["time", "zone"]) {
        return Ok(("timezone".to_owned(), given(time_zone(cursor)?)));
    }
    if cursor.take("names") {
        let value = if cursor.take("default") { None } else { Some(value(cursor)?) };
        return Ok(("client_encoding".to_owned(), given(value)));
    }
    if cursor.take_all(&["xml", "option"]) {
        let option = if cursor.take("document") { "document" } else { "content" };
        if option == "content" {
            cursor.expect("content")?;
        }
        return Ok(("xmloption".to_owned(), Assigned::Value(option.to_owned())));
    }
    if cursor.looking_at(&["catalog"]) && matches!(cursor.peek_at(1), Some(Token::SingleQuotedString(_))) {
        return Err(SqlError::new(SqlState::FeatureNotSupported, "current database cannot be changed"));
    }
    if cursor.take("schema") {
        return Ok(("search_path".to_owned(), Assigned::Value(cursor.string()?)));
    }
    if cursor.take("role") {
        cursor.take("to");
        cursor.take_token(&Token::Eq);
        return Ok(("role".to_owned(), given(role(cursor)?)));
    }
    let name = parameter(cursor)?;
    if cursor.take_all(&["from", "current"]) {
        return Ok((name, Assigned::FromCurrent));
    }
    if name == "session_authorization" {
        cursor.take("to");
        cursor.take_token(&Token::Eq);
        return Ok((name, given(role(cursor)?)));
    }
    if !(cursor.take("to") || cursor.take_token(&Token::Eq)) {
        return cursor.error();
    }
    if cursor.take("default") {
        return Ok((name, Assigned::Default));
    }
    let values = cursor.list(value)?;
    let value = if values.len() > 1 || name == "search_path" { quote_list(&values) } else { values.concat() };
    Ok((name, Assigned::Value(value)))
}

/// The name of a role, or nothing for DEFAULT.
fn role(cursor: &mut Cursor<'_>) -> SqlResult<Option<String>> {
    match cursor.peek() {
        _ if cursor.take("default") => Ok(None),
        Some(Token::Word(_)) => cursor.name().map(Some),
        _ => cursor.string().map(Some),
    }
}

/// Values of a list as one text: what is no plain name is quoted.
fn quote_list(values: &[String]) -> String {
    let quoted: Vec<String> = values
        .iter()
        .map(|value| {
            let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
            let first = value.chars().next().is_some_and(|c| c.is_ascii_lowercase() || c == '_');
            match first && value.chars().all(plain) {
                true => value.clone(),
                false => format!("\"{}\"", value.replace('"', "\"\"")),
            }
        })
        .collect();
    quoted.join(", ")
}

/// A value: a name, a string or a number.
pub(super) fn value(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    let sign = if cursor.take_token(&Token::Minus) { "-" } else { "" };
    match cursor.peek() {
        Some(Token::Number(digits, _)) => {
            cursor.next();
            Ok(format!("{sign}{digits}"))
        }
        Some(Token::Word(_)) if sign.is_empty() => Ok(cursor.qualified_name()?.join(".")),
        _ if sign.is_empty() => cursor.string(),
        _ => cursor.error(),
    }
}

/// The value of SET TIME ZONE; a number counts hours east, an interval is an offset.
fn time_zone(cursor: &mut Cursor<'_>) -> SqlResult<Option<String>> {
    if cursor.take_any(&["local", "default"]) {
        return Ok(None);
    }
    if cursor.take("interval") {
        let offset = cursor.string()?;
        let mut fields = IntervalFields::ALL;
        if cursor.take("hour") {
            fields = IntervalFields::HOUR;
            if cursor.take("to") {
                cursor.expect("minute")?;
                fields = IntervalFields::HOUR_TO_MINUTE;
            }
        }
        return zone_of_interval(&offset, fields).map(Some);
    }
    value(cursor).map(Some)
}

/// The name of the zone that an interval is ahead of Greenwich.
fn zone_of_interval(text: &str, fields: IntervalFields) -> SqlResult<String> {
    let interval = parse_interval(text, fields.modifier(None), &FormatSettings::default())?;
    let refuse = |what: &str| {
        let message = format!("invalid value for parameter \"TimeZone\": \"INTERVAL '{text}'\"");
        let detail = format!("Cannot specify {what} in time zone interval.");
        SqlError::new(SqlState::InvalidParameterValue, message).with_detail(detail)
    };
    if interval.months != 0 {
        return Err(refuse("months"));
    }
    if interval.days != 0 {
        return Err(refuse("days"));
    }
    let east = i32::try_from(interval.micros / 1_000_000).ok().and_then(PosixZone::fixed);
    east.map(|zone| zone.name).ok_or_else(|| refuse("so many hours"))
}
