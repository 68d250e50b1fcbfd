//! LOOP, WHILE, FOR and FOREACH.

use sql_error::SqlResult;

use super::Parser;
use crate::{
    lexer::Kind,
    tree::{Over, StatementKind, Target},
};

/// Words that begin a query, behind FOR … IN.
const QUERIES: [&str; 12] =
    ["select", "with", "values", "table", "insert", "update", "delete", "execute", "explain", "show", "fetch", "merge"];

impl Parser<'_> {
    /// A loop behind its first word.
    pub(super) fn looped(&mut self, word: &str, label: Option<String>) -> SqlResult<StatementKind> {
        let over = match word {
            "loop" => Over::Forever,
            "while" => {
                let condition = self.sql_until(&["loop"])?;
                self.advance();
                Over::While(condition)
            }
            "foreach" => self.elements()?,
            _ => self.over()?,
        };
        let body = self.statements(&["end"])?;
        self.expect("end")?;
        self.expect("loop")?;
        self.end_label(label.as_deref())?;
        self.expect_symbol(";")?;
        Ok(StatementKind::Loop { label, over, body })
    }

    fn elements(&mut self) -> SqlResult<Over> {
        let targets = self.targets()?;
        let mut slice = 0;
        if self.take("slice") {
            let token = self.token();
            let digits = &self.text[token.start..token.end];
            let Ok(number) = digits.parse() else { return self.error() };
            slice = number;
            self.advance();
        }
        self.expect("in")?;
        self.expect("array")?;
        let array = self.sql_until(&["loop"])?;
        self.advance();
        Ok(Over::Elements { targets, slice, array })
    }

    fn over(&mut self) -> SqlResult<Over> {
        let targets = self.targets()?;
        self.expect("in")?;
        let reverse = self.take("reverse");
        if reverse || self.has_dots() {
            return self.integers(&targets, reverse);
        }
        let is_query = self.is_any(&QUERIES) || self.is_symbol("(");
        if !is_query {
            let variable = self.loop_variable(&targets)?;
            let cursor = self.path()?;
            let arguments = self.cursor_arguments()?;
            self.expect("loop")?;
            return Ok(Over::Cursor { variable, cursor, arguments });
        }
        let query = self.query("loop")?;
        self.expect("loop")?;
        Ok(Over::Rows { targets, query })
    }

    fn integers(&mut self, targets: &[Target], reverse: bool) -> SqlResult<Over> {
        let variable = self.loop_variable(targets)?;
        let lower = self.sql_until(&[".."])?;
        self.advance();
        let upper = self.sql_until(&["loop", "by"])?;
        let step = if self.take("by") { Some(self.sql_until(&["loop"])?) } else { None };
        self.expect("loop")?;
        Ok(Over::Integers { variable, reverse, lower, upper, step })
    }

    /// The one name that a loop declares for itself.
    fn loop_variable(&self, targets: &[Target]) -> SqlResult<String> {
        match targets {
            [Target { name, steps }] if name.len() == 1 && steps.is_empty() => Ok(name[0].clone()),
            _ => self.fail("integer FOR loop must have only one target variable"),
        }
    }

    /// Whether `..` stands between here and LOOP.
    fn has_dots(&self) -> bool {
        let mut depth = 0usize;
        for ahead in 0.. {
            match self.peek_at(ahead) {
                Kind::End | Kind::Symbol(";") => return false,
                Kind::Word(word) if word == "loop" && depth == 0 => return false,
                Kind::Symbol("..") if depth == 0 => return true,
                Kind::Symbol("(") => depth += 1,
                Kind::Symbol(")") => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        false
    }
}
