//! DECLARE, FETCH, MOVE and CLOSE.

use plan::{FetchDirection, Statement};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::Command;
use crate::cursor::Cursor;

/// Options of DECLARE.
#[derive(Clone, Copy, Debug, Default)]
pub struct CursorOptions {
    pub binary: bool,
    /// SCROLL or NO SCROLL.
    pub scroll: Option<bool>,
    pub insensitive: bool,
    pub hold: bool,
}

pub(super) fn read(word: &str, cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    match word {
        "declare" => declare(cursor),
        "close" => {
            let name = if cursor.take("all") { None } else { Some(cursor.name()?) };
            Ok(Command::Plain(Statement::CloseCursor(name)))
        }
        _ => fetch(cursor, word == "move").map(Command::Plain),
    }
}

fn declare(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let name = cursor.name()?;
    let mut options = options(cursor)?;
    cursor.expect("cursor")?;
    options.hold = cursor.take_all(&["with", "hold"]);
    if !options.hold {
        cursor.take_all(&["without", "hold"]);
    }
    cursor.expect("for")?;
    let query = Box::new(cursor.query()?);
    Ok(Command::Declare { name, options, query })
}

fn options(cursor: &mut Cursor<'_>) -> SqlResult<CursorOptions> {
    let mut options = CursorOptions::default();
    let mut asensitive = false;
    loop {
        let scroll = match () {
            () if cursor.take_all(&["no", "scroll"]) => Some(false),
            () if cursor.take("scroll") => Some(true),
            () => None,
        };
        if scroll.is_some() {
            if options.scroll.is_some_and(|known| scroll != Some(known)) {
                return Err(contradiction("SCROLL", "NO SCROLL"));
            }
            options.scroll = scroll;
        } else if cursor.take("binary") {
            options.binary = true;
        } else if cursor.take("insensitive") {
            options.insensitive = true;
        } else if cursor.take("asensitive") {
            asensitive = true;
        } else if options.insensitive && asensitive {
            return Err(contradiction("INSENSITIVE", "ASENSITIVE"));
        } else {
            return Ok(options);
        }
    }
}

fn contradiction(one: &str, other: &str) -> SqlError {
    SqlError::new(SqlState::InvalidCursorDefinition, format!("cannot specify both {one} and {other}"))
}

fn fetch(cursor: &mut Cursor<'_>, discard: bool) -> SqlResult<Statement> {
    let direction = direction(cursor)?;
    cursor.take_any(&["from", "in"]);
    Ok(Statement::Fetch { name: cursor.name()?, direction, discard })
}

/// Where to go; one row forward if nothing is said. Each of the words may be a cursor's name, too.
fn direction(cursor: &mut Cursor<'_>) -> SqlResult<FetchDirection> {
    use FetchDirection as D;
    if cursor.peek_at(1).is_none() {
        return Ok(D::Forward(Some(1)));
    }
    let plain = [
        ("next", D::Forward(Some(1))),
        ("prior", D::Backward(Some(1))),
        ("first", D::Absolute(1)),
        ("last", D::Absolute(-1)),
        ("all", D::Forward(None)),
    ];
    if let Some((_, direction)) = plain.iter().find(|(word, _)| cursor.take(word)) {
        return Ok(*direction);
    }
    if cursor.take("absolute") {
        return cursor.integer().map(D::Absolute);
    }
    if cursor.take("relative") {
        return cursor.integer().map(D::Relative);
    }
    for (word, make) in [("forward", D::Forward as fn(Option<i64>) -> D), ("backward", D::Backward)] {
        if cursor.take(word) {
            return count(cursor).map(make);
        }
    }
    count(cursor).map(D::Forward)
}

/// ALL, a number, or one if nothing is said.
fn count(cursor: &mut Cursor<'_>) -> SqlResult<Option<i64>> {
    if cursor.take("all") {
        return Ok(None);
    }
    match cursor.peek() {
        Some(Token::Number(..) | Token::Minus | Token::Plus) => cursor.integer().map(Some),
        _ => Ok(Some(1)),
    }
}
