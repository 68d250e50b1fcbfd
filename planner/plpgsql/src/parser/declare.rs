//! Blocks and declarations.

use sql_error::{SqlError, SqlResult, SqlState};

use super::Parser;
use crate::{
    conditions::condition_codes,
    lexer::Kind,
    tree::{Block, Condition, Declaration, DeclarationKind, Handler, Statement, TypeName},
};

/// Declarations of one block: names are looked up by going through them.
const DECLARATIONS_MAX: usize = 5_000;

impl Parser<'_> {
    /// The function's own block, with an optional label.
    pub(super) fn whole_block(&mut self) -> SqlResult<Block> {
        let label = self.label()?;
        self.block(label)
    }

    /// `<<label>>`
    pub(super) fn label(&mut self) -> SqlResult<Option<String>> {
        if !self.take_symbol("<<") {
            return Ok(None);
        }
        let label = self.name()?;
        self.expect_symbol(">>")?;
        Ok(Some(label))
    }

    /// `[DECLARE …] BEGIN … [EXCEPTION …] END [label]`
    pub(super) fn block(&mut self, label: Option<String>) -> SqlResult<Block> {
        let mut declarations: Vec<Declaration> = Vec::new();
        if self.is_word("declare") {
            while !self.is_word("begin") {
                if self.take("declare") {
                    continue;
                }
                if declarations.len() == DECLARATIONS_MAX {
                    let message = format!("a block can have at most {DECLARATIONS_MAX} declarations");
                    return Err(SqlError::new(SqlState::StatementTooComplex, message));
                }
                let declaration = self.declaration()?;
                if declarations.iter().any(|known| known.name == declaration.name) {
                    return self.fail("duplicate declaration");
                }
                declarations.push(declaration);
            }
        }
        self.expect("begin")?;
        let body = self.statements(&["exception", "end"])?;
        let handlers = if self.take("exception") { Some(self.handlers()?) } else { None };
        self.expect("end")?;
        self.end_label(label.as_deref())?;
        Ok(Block { label, declarations, body, handlers })
    }

    /// The label that may be repeated behind END.
    pub(super) fn end_label(&mut self, label: Option<&str>) -> SqlResult<()> {
        let (Kind::Word(end) | Kind::Quoted(end)) = self.peek().clone() else { return Ok(()) };
        match label {
            Some(label) if label == end => {
                self.advance();
                Ok(())
            }
            Some(label) => self.fail(format!("end label \"{end}\" differs from block's label \"{label}\"")),
            None => self.fail(format!("end label \"{end}\" specified for unlabeled block")),
        }
    }

    fn handlers(&mut self) -> SqlResult<Vec<Handler>> {
        let mut handlers = Vec::new();
        while self.take("when") {
            let mut conditions = vec![self.condition()?];
            while self.take("or") {
                conditions.push(self.condition()?);
            }
            self.expect("then")?;
            let body: Vec<Statement> = self.statements(&["when", "end"])?;
            handlers.push(Handler { conditions, body });
        }
        if handlers.is_empty() { self.error() } else { Ok(handlers) }
    }

    fn condition(&mut self) -> SqlResult<Condition> {
        if self.take("others") {
            return Ok(Condition::Others);
        }
        if self.take("sqlstate") {
            return self.sqlstate().map(|code| Condition::Codes(vec![code]));
        }
        let Kind::Word(name) = self.peek().clone() else { return self.error() };
        let codes = condition_codes(&name);
        if codes.is_empty() {
            return self.unknown_condition(&name);
        }
        self.advance();
        Ok(Condition::Codes(codes.iter().map(|code| (*code).to_owned()).collect()))
    }

    /// 42704
    pub(super) fn unknown_condition<T>(&self, name: &str) -> SqlResult<T> {
        let message = format!("unrecognized exception condition \"{name}\"");
        Err(sql_error::SqlError::new(sql_error::SqlState::UndefinedObject, message))
    }

    /// The string behind SQLSTATE.
    pub(super) fn sqlstate(&mut self) -> SqlResult<String> {
        match self.peek().clone() {
            Kind::Text(code) if is_sqlstate(&code) => {
                self.advance();
                Ok(code)
            }
            Kind::Text(_) => self.fail("invalid SQLSTATE code"),
            _ => self.error(),
        }
    }

    fn declaration(&mut self) -> SqlResult<Declaration> {
        let line = self.line();
        let name = self.name()?;
        let kind = if self.take("alias") {
            self.expect("for")?;
            DeclarationKind::Alias(self.path()?)
        } else if let Some(cursor) = self.cursor()? {
            cursor
        } else {
            self.variable()?
        };
        self.expect_symbol(";")?;
        Ok(Declaration { name, line, kind })
    }

    fn variable(&mut self) -> SqlResult<DeclarationKind> {
        let constant = self.take("constant");
        let of = self.type_name(&["not", "default", "collate", ":=", "=", ";"])?;
        let collation = if self.take("collate") { self.path()?.pop() } else { None };
        let not_null = self.take("not");
        if not_null {
            self.expect("null")?;
        }
        let has_default = self.take("default") || self.take_symbol(":=") || self.take_symbol("=");
        let default = if has_default { Some(self.sql_until(&[";"])?) } else { None };
        Ok(DeclarationKind::Variable { of, collation, constant, not_null, default })
    }

    /// `[[NO] SCROLL] CURSOR [(arguments)] FOR query`
    fn cursor(&mut self) -> SqlResult<Option<DeclarationKind>> {
        let is = |ahead: usize, word: &str| matches!(self.peek_at(ahead), Kind::Word(found) if found == word);
        let (length, scroll) = match () {
            () if is(0, "cursor") => (1, None),
            () if is(0, "scroll") && is(1, "cursor") => (2, Some(true)),
            () if is(0, "no") && is(1, "scroll") && is(2, "cursor") => (3, Some(false)),
            () => return Ok(None),
        };
        (0..length).for_each(|_| self.advance());
        let mut arguments = Vec::new();
        if self.take_symbol("(") {
            loop {
                let name = self.name()?;
                arguments.push((name, self.type_name(&[",", ")"])?));
                if !self.take_symbol(",") {
                    break;
                }
            }
            self.expect_symbol(")")?;
        }
        if !self.take("is") {
            self.expect("for")?;
        }
        Ok(Some(DeclarationKind::Cursor { scroll, arguments, query: self.sql_until(&[";"])? }))
    }

    /// The array type if dimensions follow. As in SQL, neither their number nor their sizes count.
    fn with_dimensions(&mut self, of: TypeName) -> SqlResult<TypeName> {
        let mut is_array = self.take("array");
        while self.take_symbol("[") {
            if self.text[self.token().start..self.token().end].parse::<u32>().is_ok() {
                self.advance();
            }
            self.expect_symbol("]")?;
            is_array = true;
        }
        Ok(if is_array { TypeName::ArrayOf(Box::new(of)) } else { of })
    }

    /// A type up to one of these words or symbols.
    fn type_name(&mut self, ends: &[&str]) -> SqlResult<TypeName> {
        let start = self.at;
        if matches!(self.peek(), Kind::Word(_) | Kind::Quoted(_)) {
            let path = self.path()?;
            if self.take_symbol("%") {
                if self.take("type") {
                    return self.with_dimensions(TypeName::Like(path));
                }
                self.expect("rowtype")?;
                return self.with_dimensions(TypeName::RowOf(path));
            }
            self.at = start;
        }
        let (from, mut to) = (self.token().start, self.token().start);
        let mut depth = 0usize;
        while depth > 0 || !self.is_any(ends) {
            match self.peek() {
                Kind::End | Kind::Symbol(";") => return self.error(),
                Kind::Symbol("(" | "[") => depth += 1,
                Kind::Symbol(")" | "]") => depth = depth.saturating_sub(1),
                _ => {}
            }
            to = self.token().end;
            self.advance();
        }
        if to == from {
            return self.fail("missing data type declaration");
        }
        Ok(TypeName::Named(self.text[from..to].to_owned()))
    }
}

/// Five digits or upper-case letters.
fn is_sqlstate(code: &str) -> bool {
    code.len() == 5 && code.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
}
