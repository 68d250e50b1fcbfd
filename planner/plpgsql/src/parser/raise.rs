//! RAISE.

use sql_error::SqlResult;

use super::Parser;
use crate::{
    conditions::condition_codes,
    lexer::Kind,
    tree::{Level, Raise, RaiseOption, Raised, Sql},
};

impl Parser<'_> {
    /// RAISE behind its first word.
    pub(super) fn raise(&mut self) -> SqlResult<Raise> {
        let level = self.level();
        let what = match self.peek().clone() {
            Kind::Text(format) => {
                self.advance();
                let mut values = Vec::new();
                while self.take_symbol(",") {
                    values.push(self.sql_until(&[",", "using", ";"])?);
                }
                self.check_places(&format, values.len())?;
                Raised::Message(format, values)
            }
            Kind::Word(word) if word == "using" => Raised::Nothing,
            Kind::Word(word) if word == "sqlstate" => {
                self.advance();
                let code = self.sqlstate()?;
                Raised::Condition(code.clone(), code)
            }
            Kind::Word(name) => match condition_codes(&name) {
                [code, ..] => {
                    self.advance();
                    Raised::Condition((*code).to_owned(), name)
                }
                [] => return self.unknown_condition(&name),
            },
            Kind::Symbol(";") => Raised::Nothing,
            _ => return self.error(),
        };
        let options = if self.take("using") { self.raise_options()? } else { Vec::new() };
        self.expect_symbol(";")?;
        Ok(Raise { level: level.unwrap_or(Level::Exception), what, options })
    }

    fn level(&mut self) -> Option<Level> {
        let Kind::Word(word) = self.peek() else { return None };
        let level = match word.as_str() {
            "debug" => Level::Debug,
            "log" => Level::Log,
            "info" => Level::Info,
            "notice" => Level::Notice,
            "warning" => Level::Warning,
            "exception" => Level::Exception,
            _ => return None,
        };
        self.advance();
        Some(level)
    }

    /// Each `%` of a format needs a value; `%%` is a sign.
    fn check_places(&self, format: &str, values: usize) -> SqlResult<()> {
        let places = format.replace("%%", "").matches('%').count();
        match places.cmp(&values) {
            std::cmp::Ordering::Equal => Ok(()),
            std::cmp::Ordering::Less => self.fail("too many parameters specified for RAISE"),
            std::cmp::Ordering::Greater => self.fail("too few parameters specified for RAISE"),
        }
    }

    fn raise_options(&mut self) -> SqlResult<Vec<(RaiseOption, Sql)>> {
        let mut options = Vec::new();
        loop {
            let Kind::Word(word) = self.peek().clone() else { return self.error() };
            let option = match word.as_str() {
                "errcode" => RaiseOption::Code,
                "message" => RaiseOption::Message,
                "detail" => RaiseOption::Detail,
                "hint" => RaiseOption::Hint,
                "column" => RaiseOption::Column,
                "constraint" => RaiseOption::Constraint,
                "datatype" => RaiseOption::DataType,
                "table" => RaiseOption::Table,
                "schema" => RaiseOption::Schema,
                _ => return self.fail("unrecognized RAISE statement option"),
            };
            self.advance();
            if !self.take_symbol("=") {
                self.expect_symbol(":=")?;
            }
            options.push((option, self.sql_until(&[",", ";"])?));
            if !self.take_symbol(",") {
                return Ok(options);
            }
        }
    }
}
