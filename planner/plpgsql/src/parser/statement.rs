//! Statements.

use sql_error::{SqlError, SqlResult, SqlState};

use super::Parser;
use crate::{
    lexer::Kind,
    tree::{CursorArgument, Diagnostic, Direction, OpenOver, Statement, StatementKind, Target},
};

/// Words that cannot be names of variables.
const RESERVED: [&str; 23] = [
    "all", "begin", "by", "case", "declare", "else", "end", "execute", "for", "foreach", "from", "if", "in", "into",
    "loop", "not", "null", "or", "then", "to", "using", "when", "while",
];

impl Parser<'_> {
    /// Statements up to one of these words, which is not read.
    pub(super) fn statements(&mut self, ends: &[&str]) -> SqlResult<Vec<Statement>> {
        self.nested(|parser| {
            let mut statements = Vec::new();
            while !parser.is_any(ends) {
                if *parser.peek() == Kind::End {
                    return parser.error();
                }
                statements.push(parser.statement()?);
            }
            Ok(statements)
        })
    }

    fn statement(&mut self) -> SqlResult<Statement> {
        let line = self.line();
        if self.is_assignment() {
            let target = self.target()?;
            self.advance();
            let value = self.sql_statement()?;
            return Ok(Statement { line, kind: StatementKind::Assign { target, value } });
        }
        let label = self.label()?;
        let line = self.line();
        let kind = match self.peek().clone() {
            Kind::Word(word) => self.worded(&word, label)?,
            // A query in brackets, or a quoted name that is none of ours.
            _ if label.is_none() => self.plain()?,
            _ => return self.error(),
        };
        Ok(Statement { line, kind })
    }

    /// Whether a variable and `:=` or `=` follow.
    fn is_assignment(&self) -> bool {
        match self.peek() {
            Kind::Word(word) if RESERVED.contains(&word.as_str()) => return false,
            Kind::Word(_) | Kind::Quoted(_) | Kind::Parameter(_) => {}
            _ => return false,
        }
        let mut ahead = 1;
        loop {
            match self.peek_at(ahead) {
                Kind::Symbol(":=" | "=") => return true,
                Kind::Symbol(".") => ahead += 2,
                Kind::Symbol("[") => {
                    let mut depth = 0usize;
                    loop {
                        match self.peek_at(ahead) {
                            Kind::Symbol("[") => depth += 1,
                            Kind::Symbol("]") => depth -= 1,
                            Kind::End | Kind::Symbol(";") => return false,
                            _ => {}
                        }
                        ahead += 1;
                        if depth == 0 {
                            break;
                        }
                    }
                }
                _ => return false,
            }
        }
    }

    fn worded(&mut self, word: &str, label: Option<String>) -> SqlResult<StatementKind> {
        if let "declare" | "begin" = word {
            let block = self.block(label)?;
            self.expect_symbol(";")?;
            return Ok(StatementKind::Block(block));
        }
        if let "loop" | "while" | "for" | "foreach" = word {
            self.advance();
            return self.looped(word, label);
        }
        if label.is_some() {
            return self.error();
        }
        let start = self.at;
        self.advance();
        let found = match word {
            "if" => self.condition_statement()?,
            "case" => self.case()?,
            "exit" | "continue" => self.leave(word == "continue")?,
            "return" => self.returned()?,
            "raise" => self.raise().map(StatementKind::Raise)?,
            "assert" => {
                let condition = self.sql_until(&[",", ";"])?;
                let message = if self.take_symbol(",") { Some(self.sql_until(&[";"])?) } else { None };
                self.advance();
                StatementKind::Assert { condition, message }
            }
            "perform" => {
                let mut query = self.sql_until(&[";"])?;
                self.advance();
                // SELECT takes the place of PERFORM, of the same length in the end.
                query.text.insert_str(0, "SELECT ");
                query.offset = query.offset.saturating_sub("SELECT ".len());
                StatementKind::Perform(query)
            }
            "execute" => self.execute()?,
            "get" => self.get_diagnostics()?,
            "open" => self.open()?,
            "fetch" => self.fetch()?,
            "move" => {
                let (direction, cursor) = self.direction()?;
                self.expect_symbol(";")?;
                StatementKind::Fetch { cursor, direction, into: None }
            }
            "close" => {
                let cursor = self.path()?;
                self.expect_symbol(";")?;
                StatementKind::Close(cursor)
            }
            "commit" | "rollback" => self.transaction(word == "commit")?,
            "null" => {
                self.expect_symbol(";")?;
                StatementKind::Null
            }
            "call" => {
                self.at = start;
                self.sql_statement().map(StatementKind::Call)?
            }
            _ => {
                self.at = start;
                self.plain()?
            }
        };
        Ok(found)
    }

    /// A SQL statement.
    fn plain(&mut self) -> SqlResult<StatementKind> {
        if self.is_any(&["elsif", "elseif", "else", "then", "end", "when", "exception", ")", "]", ",", "."]) {
            return self.error();
        }
        let (text, into) = self.statement_text()?;
        if text.text.is_empty() {
            return self.error();
        }
        Ok(StatementKind::Sql { text, into })
    }

    fn condition_statement(&mut self) -> SqlResult<StatementKind> {
        let mut branches = Vec::new();
        let ends = ["elsif", "elseif", "else", "end"];
        loop {
            let condition = self.sql_until(&["then"])?;
            self.advance();
            branches.push((condition, self.statements(&ends)?));
            if !self.take("elsif") && !self.take("elseif") {
                break;
            }
        }
        let otherwise = if self.take("else") { self.statements(&["end"])? } else { Vec::new() };
        self.end_of("if")?;
        Ok(StatementKind::If { branches, otherwise })
    }

    /// `END IF;` and its like.
    pub(super) fn end_of(&mut self, word: &str) -> SqlResult<()> {
        self.expect("end")?;
        self.expect(word)?;
        self.expect_symbol(";")
    }

    fn case(&mut self) -> SqlResult<StatementKind> {
        let operand = if self.is_word("when") { None } else { Some(self.sql_until(&["when"])?) };
        let mut branches = Vec::new();
        while self.take("when") {
            let mut values = vec![self.case_value(operand.is_some())?];
            while self.take_symbol(",") {
                values.push(self.case_value(true)?);
            }
            self.expect("then")?;
            branches.push((values, self.statements(&["when", "else", "end"])?));
        }
        let otherwise = if self.take("else") { Some(self.statements(&["end"])?) } else { None };
        self.end_of("case")?;
        Ok(StatementKind::Case { operand, branches, otherwise })
    }

    fn case_value(&mut self, listed: bool) -> SqlResult<crate::tree::Sql> {
        if listed { self.sql_until(&["then", ","]) } else { self.sql_until(&["then"]) }
    }

    fn leave(&mut self, again: bool) -> SqlResult<StatementKind> {
        let label = if self.is_any(&["when", ";"]) { None } else { Some(self.name()?) };
        let condition = if self.take("when") { Some(self.sql_until(&[";"])?) } else { None };
        self.expect_symbol(";")?;
        Ok(StatementKind::Leave { label, again, condition })
    }

    fn returned(&mut self) -> SqlResult<StatementKind> {
        if self.take("query") {
            let query = self.query(";")?;
            self.expect_symbol(";")?;
            return Ok(StatementKind::ReturnQuery(query));
        }
        let next = self.take("next");
        let value = if self.is_symbol(";") { None } else { Some(self.sql_until(&[";"])?) };
        self.advance();
        Ok(if next { StatementKind::ReturnNext(value) } else { StatementKind::Return(value) })
    }

    fn execute(&mut self) -> SqlResult<StatementKind> {
        let text = self.sql_until(&["into", "using", ";"])?;
        let (mut into, mut using) = (None, Vec::new());
        loop {
            if self.is_word("into") && into.is_none() {
                into = Some(self.into()?);
            } else if self.is_word("using") && using.is_empty() {
                using = self.using(";")?;
            } else {
                self.expect_symbol(";")?;
                return Ok(StatementKind::Execute { text, into, using });
            }
        }
    }

    fn get_diagnostics(&mut self) -> SqlResult<StatementKind> {
        let stacked = self.take("stacked");
        if !stacked {
            self.take("current");
        }
        self.expect("diagnostics")?;
        let mut items = Vec::new();
        loop {
            let target = self.target()?;
            if !self.take_symbol(":=") {
                self.expect_symbol("=")?;
            }
            items.push((target, self.diagnostic(stacked)?));
            if !self.take_symbol(",") {
                break;
            }
        }
        self.expect_symbol(";")?;
        Ok(StatementKind::GetDiagnostics { stacked, items })
    }

    fn diagnostic(&mut self, stacked: bool) -> SqlResult<Diagnostic> {
        let Kind::Word(word) = self.peek().clone() else { return self.error() };
        let (item, needs_error) = match word.as_str() {
            "row_count" => (Diagnostic::RowCount, false),
            "pg_context" => (Diagnostic::Context, false),
            "pg_routine_oid" => (Diagnostic::RoutineOid, false),
            "returned_sqlstate" => (Diagnostic::State, true),
            "message_text" => (Diagnostic::Message, true),
            "pg_exception_detail" => (Diagnostic::Detail, true),
            "pg_exception_hint" => (Diagnostic::Hint, true),
            "pg_exception_context" => (Diagnostic::ErrorContext, true),
            "column_name" => (Diagnostic::Column, true),
            "constraint_name" => (Diagnostic::Constraint, true),
            "pg_datatype_name" => (Diagnostic::DataType, true),
            "table_name" => (Diagnostic::Table, true),
            "schema_name" => (Diagnostic::Schema, true),
            _ => return self.fail("unrecognized GET DIAGNOSTICS item"),
        };
        if needs_error != stacked {
            let which = if stacked { "STACKED" } else { "CURRENT" };
            let message = format!("diagnostics item {} is not allowed in GET {which} DIAGNOSTICS", word.to_uppercase());
            return self.fail(message);
        }
        self.advance();
        Ok(item)
    }

    fn open(&mut self) -> SqlResult<StatementKind> {
        let cursor = self.path()?;
        if self.is_symbol("(") || self.is_symbol(";") {
            let arguments = self.cursor_arguments()?;
            self.expect_symbol(";")?;
            return Ok(StatementKind::Open { cursor, over: OpenOver::Declared(arguments) });
        }
        let negated = self.take("no");
        let scroll = self.take("scroll").then_some(!negated);
        self.expect("for")?;
        let query = self.query(";")?;
        self.expect_symbol(";")?;
        Ok(StatementKind::Open { cursor, over: OpenOver::Query { scroll, query } })
    }

    /// `(value, name := value)` or nothing.
    pub(super) fn cursor_arguments(&mut self) -> SqlResult<Vec<CursorArgument>> {
        let mut arguments = Vec::new();
        if !self.take_symbol("(") {
            return Ok(arguments);
        }
        loop {
            let named = matches!(self.peek_at(1), Kind::Symbol(":=" | "=>"));
            let name = if named { Some(self.name()?) } else { None };
            if named {
                self.advance();
            }
            arguments.push(CursorArgument { name, value: self.sql_until(&[",", ")"])? });
            if !self.take_symbol(",") {
                break;
            }
        }
        self.expect_symbol(")")?;
        Ok(arguments)
    }

    fn fetch(&mut self) -> SqlResult<StatementKind> {
        let (direction, cursor) = self.direction()?;
        if matches!(direction, Direction::All(_) | Direction::Ahead(_)) {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "FETCH statement cannot return multiple rows"));
        }
        self.expect("into")?;
        let targets: Vec<Target> = self.targets()?;
        self.expect_symbol(";")?;
        Ok(StatementKind::Fetch { cursor, direction, into: Some(targets) })
    }

    /// `[direction FROM] cursor`
    fn direction(&mut self) -> SqlResult<(Direction, Vec<String>)> {
        let from = ["from", "in"];
        // A single name is the cursor.
        let alone =
            matches!(self.peek_at(1), Kind::Word(word) if word == "into") || *self.peek_at(1) == Kind::Symbol(";");
        if alone {
            return Ok((Direction::Step(1), self.path()?));
        }
        let ahead = |parser: &mut Self, sign: i64| {
            if parser.take("all") {
                return Ok(Direction::All(sign > 0));
            }
            if parser.is_any(&from) {
                return Ok(Direction::Step(sign));
            }
            let mut count = parser.sql_until(&from)?;
            if sign < 0 {
                count.text = format!("-({})", count.text);
            }
            Ok(Direction::Ahead(count))
        };
        let direction = match () {
            () if self.take("next") => Direction::Step(1),
            () if self.take("prior") => Direction::Step(-1),
            () if self.take("first") => Direction::First,
            () if self.take("last") => Direction::Last,
            () if self.take("absolute") => Direction::Absolute(self.sql_until(&from)?),
            () if self.take("relative") => Direction::Relative(self.sql_until(&from)?),
            () if self.take("all") => Direction::All(true),
            () if self.take("forward") => ahead(self, 1)?,
            () if self.take("backward") => ahead(self, -1)?,
            () if self.is_any(&from) => Direction::Step(1),
            () => Direction::Ahead(self.sql_until(&from)?),
        };
        if !self.take("from") {
            self.expect("in")?;
        }
        Ok((direction, self.path()?))
    }

    fn transaction(&mut self, commit: bool) -> SqlResult<StatementKind> {
        let mut chain = false;
        if self.take("and") {
            chain = !self.take("no");
            self.expect("chain")?;
        }
        self.expect_symbol(";")?;
        Ok(if commit { StatementKind::Commit { chain } } else { StatementKind::Rollback { chain } })
    }
}
