//! Statements that `sqlparser` reads, with queries or expressions in them that it does not.
//!
//! The query of CREATE TABLE … AS is read by our own grammar; `sqlparser` finds a simple one in its place.

use std::collections::HashMap;

use plan::limits::{NESTING_MAX, too_deep};
use sql_error::SqlResult;
use sqlparser::{
    ast::{Expr, Statement},
    tokenizer::{Location, Token, TokenWithSpan},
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

/// Expressions by the place of the token that stands in for each.
pub(crate) type Expressions = HashMap<Location, Expr>;

/// Reads the SQL/JSON expressions of a definition, and leaves a number in the place of each.
pub(crate) fn without_json(
    tokens: &[TokenWithSpan],
    positions: &Positions<'_>,
) -> SqlResult<(Vec<TokenWithSpan>, Expressions)> {
    let (mut left, mut read) = (Vec::with_capacity(tokens.len()), Expressions::new());
    let (mut rest, mut depth) = (tokens, 0_usize);
    while let Some(first) = rest.first() {
        let mut cursor = Cursor::new(rest, positions);
        // What cannot be read so may be a table of such a name with its columns.
        if let Some(Ok(expr)) = cursor.json_form().map(|_| cursor.primary()) {
            let last = &rest[rest.len() - cursor.rest().len() - 1];
            left.push(TokenWithSpan::new(Token::Number("1".to_owned(), false), first.span.union(&last.span)));
            read.insert(first.span.start, expr);
            rest = cursor.rest();
            continue;
        }
        // Each level of brackets may look at all that is inside it.
        match first.token {
            Token::LParen if depth > NESTING_MAX => return Err(too_deep()),
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            _ => {}
        }
        left.push(first.clone());
        rest = &rest[1..];
    }
    Ok((left, read))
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
