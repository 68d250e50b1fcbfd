//! CREATE VIEW, CREATE MATERIALIZED VIEW, REFRESH and ALTER of both.

use catalog::CheckOption;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{
    Command, RelationName,
    create_as::data_clause,
    indexes::{options, storage},
};
use crate::{
    cursor::{Cursor, text_of},
    parse_query, with_cursor,
};

/// CREATE VIEW or CREATE MATERIALIZED VIEW as written.
#[derive(Clone, Debug)]
pub struct RawView {
    pub name: RelationName,
    pub kind: RawViewKind,
    pub columns: Vec<String>,
    /// WITH (…): names and values.
    pub options: Vec<(String, String)>,
    pub query: Box<ast::Query>,
    /// The query as written.
    pub text: String,
}

/// What only one of the kinds of views has.
#[derive(Clone, Debug)]
pub enum RawViewKind {
    Plain { or_replace: bool, temporary: bool, check_option: Option<CheckOption> },
    Materialized { if_not_exists: bool, with_data: bool },
}

/// ALTER VIEW and ALTER MATERIALIZED VIEW, as far as no other statement reads it.
#[derive(Clone, Debug)]
pub enum RawViewChange {
    /// SET (…) and RESET (…); a value that is missing is reset.
    Options(Vec<(String, Option<String>)>),
    /// ALTER COLUMN … SET / DROP DEFAULT, as SQL text.
    Default { column: String, default: Option<String> },
    /// RENAME COLUMN.
    RenameColumn { name: String, new_name: String },
}

/// The statement, if it makes a view.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take("create") {
        return Ok(None);
    }
    if ahead.take_all(&["materialized", "view"]) {
        *cursor = ahead;
        return materialized(cursor).map(|view| Some(Command::CreateView(Box::new(view))));
    }
    let or_replace = ahead.take_all(&["or", "replace"]);
    let temporary = ahead.take_any(&["temp", "temporary"]);
    let recursive = ahead.take("recursive");
    if !ahead.take("view") {
        return Ok(None);
    }
    *cursor = ahead;
    plain(cursor, (or_replace, temporary), recursive).map(|view| Some(Command::CreateView(Box::new(view))))
}

/// `(a, b)` behind a view's name.
fn columns(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    if !cursor.take_token(&Token::LParen) {
        return Ok(Vec::new());
    }
    let names = cursor.names()?;
    cursor.expect_token(&Token::RParen)?;
    Ok(names)
}

fn plain(cursor: &mut Cursor<'_>, (or_replace, temporary): (bool, bool), recursive: bool) -> SqlResult<RawView> {
    let name = cursor.qualified_name()?;
    let columns = columns(cursor)?;
    if recursive && columns.is_empty() {
        return cursor.error();
    }
    let mut with = Vec::new();
    if cursor.take("with") {
        cursor.expect_token(&Token::LParen)?;
        with = options(cursor)?;
    }
    cursor.expect("as")?;
    let tokens = cursor.rest();
    let (end, check_option) = check_option(tokens);
    let (mut query, mut text) = query(cursor, end)?;
    if recursive {
        if check_option.is_some() {
            let message = "WITH CHECK OPTION not supported on recursive views";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let quoted = |name: &String| format!("\"{}\"", name.replace('"', "\"\""));
        let own = name.last().map(quoted).unwrap_or_default();
        let list = columns.iter().map(quoted).collect::<Vec<_>>().join(", ");
        text = format!("WITH RECURSIVE {own} ({list}) AS ({text}) SELECT {list} FROM {own}");
        query = parse_query(&text)?;
    }
    let kind = RawViewKind::Plain { or_replace, temporary, check_option };
    Ok(RawView { name, kind, columns, options: with, query, text })
}

fn materialized(cursor: &mut Cursor<'_>) -> SqlResult<RawView> {
    let if_not_exists = cursor.take_if_not_exists();
    let name = cursor.qualified_name()?;
    let columns = columns(cursor)?;
    if cursor.take("using") {
        let method = cursor.name()?;
        if method != "heap" {
            let message = format!("access method \"{method}\" does not exist");
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        }
    }
    let with = storage(cursor)?;
    cursor.expect("as")?;
    let (end, with_data) = data_clause(cursor.rest());
    let (query, text) = query(cursor, end)?;
    let kind = RawViewKind::Materialized { if_not_exists, with_data };
    Ok(RawView { name, kind, columns, options: with, query, text })
}

/// The query in the first `end` tokens of the rest, all of which is read.
fn query(cursor: &mut Cursor<'_>, end: usize) -> SqlResult<(Box<ast::Query>, String)> {
    let tokens = &cursor.rest()[..end];
    if tokens.is_empty() {
        return cursor.error();
    }
    let query = Box::new(with_cursor(tokens, cursor.positions, |cursor| cursor.query())?);
    let text = text_of(tokens, cursor.positions).to_owned();
    while cursor.next().is_some() {}
    Ok((query, text))
}

/// Where the query ends, and the CHECK OPTION behind it.
fn check_option(tokens: &[TokenWithSpan]) -> (usize, Option<CheckOption>) {
    let is = |back: usize, name: &str| {
        let token = tokens.len().checked_sub(back).map(|at| &tokens[at].token);
        matches!(token, Some(Token::Word(word))
            if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(name))
    };
    if !is(1, "option") || !is(2, "check") {
        return (tokens.len(), None);
    }
    match () {
        () if is(3, "with") => (tokens.len() - 3, Some(CheckOption::Cascaded)),
        () if is(4, "with") && is(3, "cascaded") => (tokens.len() - 4, Some(CheckOption::Cascaded)),
        () if is(4, "with") && is(3, "local") => (tokens.len() - 4, Some(CheckOption::Local)),
        () => (tokens.len(), None),
    }
}

/// REFRESH, of which the first word has been read.
pub(super) fn refresh(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    cursor.expect("materialized")?;
    cursor.expect("view")?;
    let concurrently = cursor.take("concurrently");
    let name = cursor.qualified_name()?;
    let (end, with_data) = data_clause(cursor.rest());
    if end != 0 {
        return cursor.error();
    }
    while cursor.next().is_some() {}
    if concurrently && !with_data {
        let message = "REFRESH options CONCURRENTLY and WITH NO DATA cannot be used together";
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    Ok(Command::Refresh { name, concurrently, with_data })
}

/// ALTER VIEW and ALTER MATERIALIZED VIEW; `None` for what renames or moves them as a whole.
pub(super) fn alter(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    let materialized = ahead.take_all(&["alter", "materialized", "view"]);
    if !materialized && !ahead.take_all(&["alter", "view"]) {
        return Ok(None);
    }
    let if_exists = ahead.take_if_exists();
    let name = ahead.qualified_name()?;
    let change = if ahead.take_all(&["set"]) && ahead.take_token(&Token::LParen) {
        RawViewChange::Options(options(&mut ahead)?.into_iter().map(|(name, value)| (name, Some(value))).collect())
    } else if ahead.take("reset") {
        ahead.expect_token(&Token::LParen)?;
        let mut inside = Cursor::new(ahead.inside_brackets()?, ahead.positions);
        let names = inside.names()?;
        inside.expect_end()?;
        RawViewChange::Options(names.into_iter().map(|name| (name, None)).collect())
    } else if ahead.take("alter") {
        ahead.take("column");
        let column = ahead.name()?;
        let Some(default) = default(&mut ahead)? else { return Ok(None) };
        RawViewChange::Default { column, default }
    } else if !ahead.looking_at(&["rename", "to"]) && ahead.take("rename") {
        ahead.take("column");
        let name = ahead.name()?;
        ahead.expect("to")?;
        RawViewChange::RenameColumn { name, new_name: ahead.name()? }
    } else {
        return Ok(None);
    };
    *cursor = ahead;
    Ok(Some(Command::AlterView { materialized, name, if_exists, change }))
}

/// SET DEFAULT with its text, or DROP DEFAULT.
fn default(cursor: &mut Cursor<'_>) -> SqlResult<Option<Option<String>>> {
    if cursor.take_all(&["drop", "default"]) {
        return Ok(Some(None));
    }
    if !cursor.take_all(&["set", "default"]) {
        return Ok(None);
    }
    let tokens = cursor.rest();
    with_cursor(tokens, cursor.positions, |cursor| cursor.expr())?;
    while cursor.next().is_some() {}
    Ok(Some(Some(text_of(tokens, cursor.positions).to_owned())))
}
