//! Syntax errors as PostgreSQL reports them.

use sql_error::{SqlError, SqlState};
use sqlparser::{
    parser::ParserError,
    tokenizer::{Location, Token, TokenWithSpan},
};

use crate::{Positions, too_deep};

/// "syntax error at or near" this token, or "at end of input".
pub(crate) fn near(token: &TokenWithSpan, positions: &Positions<'_>) -> SqlError {
    if token.token == Token::EOF {
        return at_end(positions);
    }
    let start = positions.offset(token.span.start);
    let end = positions.offset(token.span.end).max(start);
    near_text(&positions.text()[start..end], positions.position(start))
}

fn near_text(text: &str, position: u32) -> SqlError {
    SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{text}\"")).with_position(position)
}

/// The error for tokens that end too early: "syntax error at or near" what follows them in the text, or "at end of input".
pub(crate) fn behind(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlError {
    let end = tokens.last().map_or(positions.text().len(), |token| positions.offset(token.span.end));
    let rest = positions.text()[end..].trim_start();
    match first_token(rest) {
        "" => at_end(positions),
        "-" if rest.starts_with("--") => at_end(positions),
        token => near_text(token, positions.position(positions.text().len() - rest.len())),
    }
}

fn at_end(positions: &Positions<'_>) -> SqlError {
    SqlError::new(SqlState::SyntaxError, "syntax error at end of input")
        .with_position(positions.position(positions.text().len()))
}

/// An error of the parser. Its message ends in "found: TOKEN at Line: L, Column: C", from which the place is read.
pub(crate) fn of_parser(error: &ParserError, tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlError {
    let message = match error {
        ParserError::RecursionLimitExceeded => return too_deep(),
        ParserError::TokenizerError(message) | ParserError::ParserError(message) => message,
    };
    let Some(location) = location(message) else {
        if message.contains("found: EOF") {
            return behind(tokens, positions);
        }
        return SqlError::new(SqlState::SyntaxError, format!("syntax error: {message}"));
    };
    let start = positions.offset(location);
    match first_token(&positions.text()[start..]) {
        "" => behind(tokens, positions),
        token => near_text(token, positions.position(start)),
    }
}

fn location(message: &str) -> Option<Location> {
    let (_, place) = message.rsplit_once(" at Line: ")?;
    let (line, column) = place.split_once(", Column: ")?;
    Some(Location { line: line.trim().parse().ok()?, column: column.trim().parse().ok()? })
}

/// The word, quoted thing or single character that a text starts with.
fn first_token(text: &str) -> &str {
    let Some(first) = text.chars().next() else { return "" };
    let end = match first {
        '\'' | '"' => text[1..].find(first).map_or(text.len(), |at| at + 2),
        c if c.is_alphanumeric() || c == '_' => {
            text.find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '$' | '.'))).unwrap_or(text.len())
        }
        c => c.len_utf8(),
    };
    &text[..end]
}
