//! Table functions with a syntax of their own, as the queries that they stand for.
//!
//! What was written goes into such a query token by token, so that errors point there.

use sql_error::SqlResult;
use sqlparser::{
    ast::{Ident, TableAlias, TableFactor},
    tokenizer::{Span, Token, TokenWithSpan},
};

use crate::{Positions, cursor::Cursor, lexer};

/// The tokens of a query while it is put together.
pub(super) struct Template {
    tokens: Vec<TokenWithSpan>,
    span: Span,
}

impl Template {
    pub(super) fn new(span: Span) -> Self {
        Self { tokens: Vec::new(), span }
    }

    pub(super) fn write(&mut self, text: &str) -> SqlResult<()> {
        let span = self.span;
        let tokens = lexer::tokens(&Positions::new(text))?;
        self.tokens.extend(tokens.into_iter().map(|token| TokenWithSpan { token: token.token, span }));
        Ok(())
    }

    pub(super) fn copy(&mut self, tokens: &[TokenWithSpan]) {
        self.tokens.extend_from_slice(tokens);
    }
}

impl<'t> Cursor<'t> {
    /// An expression up to a comma, a closing bracket or one of these words. It is read once it stands in the query.
    pub(super) fn tokens_until(&mut self, words: &[&str]) -> SqlResult<&'t [TokenWithSpan]> {
        let before = self.rest();
        let mut brackets = 0_usize;
        loop {
            match self.peek() {
                None => return self.error(),
                Some(Token::LParen | Token::LBracket) => brackets += 1,
                Some(Token::RParen | Token::RBracket) if brackets > 0 => brackets -= 1,
                Some(Token::Comma | Token::RParen) if brackets == 0 => break,
                Some(_) if brackets == 0 && words.iter().any(|word| self.is_word(0, word)) => break,
                Some(_) => {}
            }
            self.next();
        }
        let taken = &before[..before.len() - self.rest().len()];
        if taken.is_empty() { self.error() } else { Ok(taken) }
    }

    /// The name of a type.
    pub(super) fn type_tokens(&mut self) -> SqlResult<&'t [TokenWithSpan]> {
        let before = self.rest();
        self.type_name()?;
        Ok(&before[..before.len() - self.rest().len()])
    }

    /// The query as a table, under the alias that follows or else under `name`.
    pub(super) fn table_of(&mut self, template: &Template, name: &str) -> SqlResult<TableFactor> {
        let subquery = {
            let mut inner = self.within(&template.tokens);
            let query = inner.nested(|cursor| cursor.query())?;
            inner.expect_end()?;
            Box::new(query)
        };
        let alias = self.table_alias()?.unwrap_or_else(|| TableAlias {
            explicit: false,
            name: Ident::with_span(template.span, name),
            columns: Vec::new(),
            at: None,
        });
        // It sees the tables before it whether it says LATERAL or not.
        Ok(TableFactor::Derived { lateral: true, subquery, alias: Some(alias), sample: None })
    }
}

pub(super) fn quoted(text: &str, quote: char) -> String {
    format!("{quote}{}{quote}", text.replace(quote, &format!("{quote}{quote}")))
}
