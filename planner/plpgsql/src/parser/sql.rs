//! Cutting SQL out of the text.

use sql_error::SqlResult;

use super::Parser;
use crate::{
    lexer::Kind,
    tree::{Into, Query, Sql, Step, Target},
};

impl Parser<'_> {
    /// Whether the next token is one of these words or symbols.
    pub(super) fn is_any(&self, ends: &[&str]) -> bool {
        match self.peek() {
            Kind::Word(word) => ends.contains(&word.as_str()),
            Kind::Symbol(symbol) => ends.contains(symbol),
            _ => false,
        }
    }

    /// SQL up to one of these words or symbols outside of brackets, which is not read.
    pub(super) fn sql_until(&mut self, ends: &[&str]) -> SqlResult<Sql> {
        let start = self.token().start;
        let mut end = start;
        let mut depth = 0usize;
        while depth > 0 || !self.is_any(ends) {
            match self.peek() {
                Kind::End | Kind::Symbol(";") => return self.missing_end(ends, depth),
                Kind::Symbol("(" | "[") => depth += 1,
                Kind::Symbol(")" | "]") if depth == 0 => return self.fail("mismatched parentheses"),
                Kind::Symbol(")" | "]") => depth -= 1,
                _ => {}
            }
            end = self.token().end;
            self.advance();
        }
        if end == start {
            return self.fail("missing expression");
        }
        let text = self.text[start..end].to_owned();
        Ok(self.sql(text, start))
    }

    fn missing_end<T>(&self, ends: &[&str], depth: usize) -> SqlResult<T> {
        match ends {
            _ if depth > 0 => self.fail("mismatched parentheses"),
            [";"] | [] => self.error(),
            [end, ..] => self.fail(format!("missing \"{}\" at end of SQL expression", end.to_uppercase())),
        }
    }

    /// An expression up to the semicolon, which is read too.
    pub(super) fn sql_statement(&mut self) -> SqlResult<Sql> {
        let sql = self.sql_until(&[";"])?;
        self.advance();
        Ok(sql)
    }

    /// A whole SQL statement, with INTO taken out of it.
    pub(super) fn statement_text(&mut self) -> SqlResult<(Sql, Option<Into>)> {
        let start = self.token().start;
        let mut text = String::new();
        let (mut copied, mut end) = (start, start);
        let mut into = None;
        let mut follows_insert = false;
        while !self.is_symbol(";") {
            if *self.peek() == Kind::End {
                return self.error();
            }
            if self.is_word("into") && !follows_insert {
                if into.is_some() {
                    return self.fail("INTO specified more than once");
                }
                text.push_str(&self.text[copied..self.token().start]);
                copied = self.token().start;
                into = Some(self.into()?);
                // Everything keeps its place.
                let until = self.token().start;
                text.extend(self.text[copied..until].chars().map(|c| if c == '\n' { c } else { ' ' }));
                copied = until;
                continue;
            }
            follows_insert = self.is_any(&["insert", "merge"]);
            end = self.token().end;
            self.advance();
        }
        text.push_str(&self.text[copied..end.max(copied)]);
        self.advance();
        Ok((self.sql(text, start), into))
    }

    /// `INTO [STRICT] target, …`
    pub(super) fn into(&mut self) -> SqlResult<Into> {
        self.expect("into")?;
        let strict = self.take("strict");
        Ok(Into { strict, targets: self.targets()? })
    }

    /// Variables separated by commas.
    pub(super) fn targets(&mut self) -> SqlResult<Vec<Target>> {
        let mut targets = vec![self.target()?];
        while self.take_symbol(",") {
            targets.push(self.target()?);
        }
        Ok(targets)
    }

    /// A variable or a part of one.
    pub(super) fn target(&mut self) -> SqlResult<Target> {
        let name = self.path()?;
        let mut steps = Vec::new();
        loop {
            if self.take_symbol("[") {
                steps.push(self.subscript()?);
            } else if !steps.is_empty() && self.take_symbol(".") {
                steps.push(Step::Field(self.name()?));
            } else {
                return Ok(Target { name, steps });
            }
        }
    }

    fn subscript(&mut self) -> SqlResult<Step> {
        let bound = |parser: &mut Self| match parser.is_any(&[":", "]"]) {
            true => Ok(None),
            false => parser.sql_until(&[":", "]"]).map(Some),
        };
        let lower = bound(self)?;
        let upper = if self.take_symbol(":") { Some(bound(self)?) } else { None };
        self.expect_symbol("]")?;
        if lower.is_none() && upper.is_none() {
            return self.error();
        }
        Ok(Step::Index { lower, upper })
    }

    /// A query up to one of these words, or EXECUTE with the text of one.
    pub(super) fn query(&mut self, end: &str) -> SqlResult<Query> {
        if !self.take("execute") {
            return self.sql_until(&[end]).map(Query::Plain);
        }
        let text = self.sql_until(&["using", end])?;
        Ok(Query::Execute { text, using: self.using(end)? })
    }

    /// `USING a, b`, up to a word or symbol that is not read.
    pub(super) fn using(&mut self, end: &str) -> SqlResult<Vec<Sql>> {
        let mut values = Vec::new();
        if self.take("using") {
            values.push(self.sql_until(&[",", "into", end])?);
            while self.take_symbol(",") {
                values.push(self.sql_until(&[",", "into", end])?);
            }
        }
        Ok(values)
    }
}
