//! Reading a function's body.
//!
//! SQL is cut out between the words that end it, as PostgreSQL does: `IF … THEN` reads its condition up to the first THEN
//! outside of brackets.

mod declare;
mod loops;
mod raise;
mod sql;
mod statement;

use sql_error::{SqlError, SqlResult, SqlState};

use crate::{
    lexer::{self, Kind, Token, position},
    tree::{Conflict, Function, Sql},
};

/// Blocks, loops and branches inside each other. Each takes stack, here and when it runs.
const DEPTH_MAX: usize = 100;

/// Reads a function's body.
///
/// # Errors
/// 42601 for bad syntax, with the position in the text; 54001 for nesting that is too deep.
pub fn parse(text: &str) -> SqlResult<Function> {
    let tokens = lexer::tokens(text)?;
    let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
    let mut parser = Parser { text, line_ends, tokens, at: 0, texts: 0, depth: 0 };
    let (conflict, prints_strict_params) = parser.options()?;
    let block = parser.whole_block()?;
    parser.take_symbol(";");
    match parser.peek() {
        Kind::End => Ok(Function { block, conflict, prints_strict_params, texts: parser.texts }),
        _ => parser.error(),
    }
}

struct Parser<'t> {
    text: &'t str,
    /// Byte offsets of the ends of its lines.
    line_ends: Vec<usize>,
    tokens: Vec<Token>,
    at: usize,
    /// Number of the next SQL text.
    texts: usize,
    depth: usize,
}

impl Parser<'_> {
    /// `#variable_conflict` and `#print_strict_params` at the beginning.
    fn options(&mut self) -> SqlResult<(Option<Conflict>, Option<bool>)> {
        let (mut conflict, mut prints) = (None, None);
        while self.take_symbol("#") {
            let name = self.name()?;
            let value = self.name()?;
            match (name.as_str(), value.as_str()) {
                ("variable_conflict", "error") => conflict = Some(Conflict::Error),
                ("variable_conflict", "use_variable") => conflict = Some(Conflict::UseVariable),
                ("variable_conflict", "use_column") => conflict = Some(Conflict::UseColumn),
                ("print_strict_params", "on" | "off") => prints = Some(value == "on"),
                _ => {
                    self.at -= 1;
                    return self.error();
                }
            }
        }
        Ok((conflict, prints))
    }

    fn peek(&self) -> &Kind {
        &self.token().kind
    }

    fn peek_at(&self, ahead: usize) -> &Kind {
        &self.tokens[(self.at + ahead).min(self.tokens.len() - 1)].kind
    }

    fn token(&self) -> &Token {
        &self.tokens[self.at.min(self.tokens.len() - 1)]
    }

    /// Goes on to the next token; the end stays.
    fn advance(&mut self) {
        self.at = (self.at + 1).min(self.tokens.len() - 1);
    }

    fn is_word(&self, word: &str) -> bool {
        matches!(self.peek(), Kind::Word(found) if found == word)
    }

    fn take(&mut self, word: &str) -> bool {
        let found = self.is_word(word);
        if found {
            self.advance();
        }
        found
    }

    fn expect(&mut self, word: &str) -> SqlResult<()> {
        if self.take(word) { Ok(()) } else { self.error() }
    }

    fn is_symbol(&self, symbol: &str) -> bool {
        matches!(self.peek(), Kind::Symbol(found) if *found == symbol)
    }

    fn take_symbol(&mut self, symbol: &str) -> bool {
        let found = self.is_symbol(symbol);
        if found {
            self.advance();
        }
        found
    }

    fn expect_symbol(&mut self, symbol: &str) -> SqlResult<()> {
        if self.take_symbol(symbol) { Ok(()) } else { self.error() }
    }

    /// A name, folded unless quoted.
    fn name(&mut self) -> SqlResult<String> {
        match self.peek().clone() {
            Kind::Word(name) | Kind::Quoted(name) => {
                self.advance();
                Ok(name)
            }
            _ => self.error(),
        }
    }

    /// Names joined by dots.
    fn path(&mut self) -> SqlResult<Vec<String>> {
        if let Kind::Parameter(number) = self.peek() {
            let name = format!("${number}");
            self.advance();
            return Ok(vec![name]);
        }
        let mut parts = vec![self.name()?];
        while self.is_symbol(".") && matches!(self.peek_at(1), Kind::Word(_) | Kind::Quoted(_)) {
            self.advance();
            parts.push(self.name()?);
        }
        Ok(parts)
    }

    /// The line of the next token, from 1.
    fn line(&self) -> u32 {
        let before = self.line_ends.partition_point(|end| *end < self.token().start);
        u32::try_from(before + 1).unwrap_or(u32::MAX)
    }

    /// "syntax error at or near" the next token.
    fn error<T>(&self) -> SqlResult<T> {
        let token = self.token();
        let message = match token.kind {
            Kind::End => "syntax error at end of input".to_owned(),
            _ => format!("syntax error at or near \"{}\"", &self.text[token.start..token.end]),
        };
        self.fail(message)
    }

    /// 42601 at the next token.
    fn fail<T>(&self, message: impl std::convert::Into<String>) -> SqlResult<T> {
        let at = position(self.text, self.token().start);
        Err(SqlError::new(SqlState::SyntaxError, message).with_position(at))
    }

    /// Counts a level of nesting while `read` reads.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded"));
        }
        let read = read(self);
        self.depth -= 1;
        read
    }

    /// A part of the text as SQL.
    fn sql(&mut self, text: String, offset: usize) -> Sql {
        self.texts += 1;
        Sql { id: self.texts - 1, text, offset }
    }
}

#[cfg(test)]
mod tests;
