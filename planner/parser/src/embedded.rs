//! Statements that `sqlparser` reads, with queries in them that it does not.
//!
//! The query of CREATE TABLE … AS is read by our own grammar; `sqlparser` finds a simple one in its place.

use proto::SqlResult;
use sqlparser::{
    ast::Statement,
    tokenizer::{Token, TokenWithSpan},
};

use crate::{Positions, cursor::Cursor, with_parser};

/// Reads one statement.
pub(crate) fn statement(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Statement> {
    let plain = |tokens: &[TokenWithSpan]| with_parser(tokens, positions, |parser| parser.parse_statement());
    let Some(start) = query_of(tokens) else { return plain(tokens) };
    let mut cursor = Cursor::new(&tokens[start..], positions);
    let query = Box::new(cursor.query()?);
    let place = tokens[start].span;
    let stand_in = [Token::make_keyword("SELECT"), Token::Number("1".to_owned(), false)];
    let stand_in = stand_in.map(|token| TokenWithSpan::new(token, place));
    let mut statement = plain(&[&tokens[..start], &stand_in, cursor.rest()].concat())?;
    if let Statement::CreateTable(table) = &mut statement {
        table.query = Some(query);
    }
    Ok(statement)
}

/// Where the query of CREATE … AS begins.
fn query_of(tokens: &[TokenWithSpan]) -> Option<usize> {
    let is = |at: usize, name: &str| {
        matches!(tokens.get(at).map(|token| &token.token), Some(Token::Word(word))
            if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(name))
    };
    if !is(0, "create") || !(1..4).any(|at| is(at, "table")) {
        return None;
    }
    let mut depth = 0usize;
    let found = tokens.iter().enumerate().position(|(at, token)| {
        match token.token {
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0 && is(at, "as")
    })?;
    let begins = ["select", "values", "table", "with"].iter().any(|word| is(found + 1, word));
    let bracket = tokens.get(found + 1).is_some_and(|token| token.token == Token::LParen);
    (begins || bracket).then_some(found + 1)
}
