//! Operands: literals, columns, brackets, CASE, arrays and rows.

use sql_error::SqlResult;
use sqlparser::{
    ast::{
        AccessExpr, Array, BinaryOperator, CaseWhen, Expr, Function, FunctionArguments, Ident, ObjectName,
        ObjectNamePart, Query, Subscript, TypeModifier, Value, helpers::attached_token::AttachedToken,
    },
    tokenizer::Token,
};

use super::{call, expression::literal, name::Place};
use crate::cursor::Cursor;

/// What stands in a pair of brackets.
pub(super) enum Bracketed {
    Query(Box<Query>),
    Exprs(Vec<Expr>),
}

impl Bracketed {
    pub(super) fn into_expr(self) -> Expr {
        match self {
            Self::Query(query) => Expr::Subquery(query),
            Self::Exprs(mut items) if items.len() == 1 => Expr::Nested(Box::new(items.remove(0))),
            Self::Exprs(items) => Expr::Tuple(items),
        }
    }
}

impl Cursor<'_> {
    /// An operand without operators.
    pub(crate) fn primary(&mut self) -> SqlResult<Expr> {
        match self.peek() {
            Some(Token::Word(_)) if let Some(form) = self.json_form() => self.json_call(form),
            Some(Token::Word(_)) => self.word_operand(),
            Some(Token::LParen) => {
                self.next();
                let inside = self.bracketed()?.into_expr();
                self.behind_brackets(inside)
            }
            Some(Token::Placeholder(_)) => {
                let parameter = self.value()?;
                self.indirection(parameter, Vec::new())
            }
            _ => self.value(),
        }
    }

    /// A literal that is no word.
    fn value(&mut self) -> SqlResult<Expr> {
        let span = self.span();
        let value = match self.peek() {
            Some(Token::Number(digits, long)) => Value::Number(digits.clone(), *long),
            Some(Token::Placeholder(name)) => Value::Placeholder(name.clone()),
            Some(Token::SingleQuotedByteStringLiteral(bits)) => Value::SingleQuotedByteStringLiteral(bits.clone()),
            Some(Token::HexStringLiteral(digits)) => Value::HexStringLiteral(digits.clone()),
            Some(Token::NationalStringLiteral(text)) => Value::NationalStringLiteral(text.clone()),
            Some(token) if is_string(token) => return self.string_value(),
            _ => return self.error(),
        };
        self.next();
        Ok(literal(value, span))
    }

    /// A string literal.
    pub(super) fn string_value(&mut self) -> SqlResult<Expr> {
        let span = self.span();
        let value = match self.peek() {
            Some(Token::SingleQuotedString(text)) => Value::SingleQuotedString(text.clone()),
            Some(Token::EscapedStringLiteral(text)) => Value::EscapedStringLiteral(text.clone()),
            Some(Token::UnicodeStringLiteral(text)) => Value::UnicodeStringLiteral(text.clone()),
            Some(Token::DollarQuotedString(text)) => Value::DollarQuotedString(text.clone()),
            _ => return self.error(),
        };
        self.next();
        Ok(literal(value, span))
    }

    /// What stands between an opening bracket, which was read, and its closing one.
    pub(super) fn bracketed(&mut self) -> SqlResult<Bracketed> {
        self.nested(|cursor| {
            if cursor.begins_query() {
                let query = cursor.query()?;
                cursor.expect_token(&Token::RParen)?;
                return Ok(Bracketed::Query(Box::new(query)));
            }
            let first = match cursor.peek() {
                Some(Token::LParen) => {
                    cursor.next();
                    match cursor.bracketed()? {
                        Bracketed::Query(inner) if cursor.continues_query() => {
                            let query = cursor.query_from(inner)?;
                            cursor.expect_token(&Token::RParen)?;
                            return Ok(Bracketed::Query(Box::new(query)));
                        }
                        inner => {
                            let inner = cursor.behind_brackets(inner.into_expr())?;
                            cursor.expr_from(inner)?
                        }
                    }
                }
                _ => cursor.expr()?,
            };
            let mut items = vec![first];
            while cursor.take_token(&Token::Comma) {
                items.push(cursor.expr()?);
            }
            cursor.expect_token(&Token::RParen)?;
            Ok(Bracketed::Exprs(items))
        })
    }

    /// OVERLAPS, subscripts and fields behind a bracket.
    fn behind_brackets(&mut self, inside: Expr) -> SqlResult<Expr> {
        match inside {
            Expr::Tuple(_) => self.overlaps(inside),
            inside => self.indirection(inside, Vec::new()),
        }
    }

    /// `row OVERLAPS row` if it goes on like that.
    fn overlaps(&mut self, row: Expr) -> SqlResult<Expr> {
        if !self.take("overlaps") {
            return Ok(row);
        }
        let right = Box::new(self.primary()?);
        Ok(Expr::BinaryOp { left: Box::new(row), op: BinaryOperator::Overlaps, right })
    }

    /// Subscripts and fields of a value.
    pub(super) fn indirection(&mut self, root: Expr, mut chain: Vec<AccessExpr>) -> SqlResult<Expr> {
        loop {
            if self.take_token(&Token::LBracket) {
                chain.push(AccessExpr::Subscript(self.subscript()?));
            } else if self.take_token(&Token::Period) {
                let span = self.span();
                let field = if self.take_token(&Token::Mul) {
                    Ident { value: crate::ALL_FIELDS.to_owned(), quote_style: Some('"'), span }
                } else {
                    self.ident(Place::Label)?
                };
                chain.push(AccessExpr::Dot(Expr::Identifier(field)));
            } else if chain.is_empty() {
                return Ok(root);
            } else {
                return Ok(Expr::CompoundFieldAccess { root: Box::new(root), access_chain: chain });
            }
            // The binder makes a node of each link.
            self.deepen()?;
        }
    }

    /// `1]`, `1:2]` or `:]`, behind the opening bracket.
    pub(super) fn subscript(&mut self) -> SqlResult<Subscript> {
        let bound = |cursor: &mut Self| match cursor.peek() {
            Some(Token::Colon | Token::RBracket) => Ok(None),
            _ => cursor.expr().map(Some),
        };
        let first = bound(self)?;
        let slice = self.take_token(&Token::Colon);
        let subscript = match (first, slice) {
            (lower_bound, true) => Subscript::Slice { lower_bound, upper_bound: bound(self)?, stride: None },
            (Some(index), false) => Subscript::Index { index },
            (None, false) => return self.error(),
        };
        self.expect_token(&Token::RBracket)?;
        Ok(subscript)
    }

    /// An operand that begins with a word.
    fn word_operand(&mut self) -> SqlResult<Expr> {
        let span = self.span();
        if let Some(keyword) = self.keyword() {
            let called = self.peek_at(1) == Some(&Token::LParen);
            match keyword.word {
                "null" | "true" | "false" => {
                    self.next();
                    let truth = keyword.word == "true";
                    return Ok(literal(if keyword.word == "null" { Value::Null } else { Value::Boolean(truth) }, span));
                }
                "case" => return self.case(),
                "array" => return self.array(),
                "default" => return self.word().map(Expr::Identifier),
                "exists" if called => {
                    self.next();
                    let subquery = Box::new(self.subquery()?);
                    return Ok(Expr::Exists { subquery, negated: false });
                }
                "row" if called => {
                    let row = self.row()?;
                    return self.overlaps(row);
                }
                "interval" if self.interval_ahead() => return self.interval(),
                _ => {}
            }
            if self.type_ahead() {
                return self.typed_string();
            }
            if let Some(special) = self.special_call(keyword.word)? {
                return Ok(special);
            }
        }
        self.named_operand()
    }

    /// A column, a call, or a literal of a named type.
    fn named_operand(&mut self) -> SqlResult<Expr> {
        let is_column = self.names_ahead(0, Place::Column);
        let is_function = self.names_ahead(0, Place::Function);
        if !is_column && !is_function {
            return self.error();
        }
        let mut parts = vec![self.word()?];
        while self.peek() == Some(&Token::Period) {
            self.next();
            let star = self.token();
            if self.take_token(&Token::Mul) {
                return Ok(Expr::QualifiedWildcard(name_of(parts), star));
            }
            parts.push(self.ident(Place::Label)?);
        }
        let callable = is_function || parts.len() > 1;
        match self.peek() {
            Some(Token::LParen) if callable => self.call(name_of(parts)),
            Some(token) if is_string(token) && callable => self.string_of_type(name_of(parts), Vec::new()),
            _ if !is_column => self.error(),
            Some(Token::LBracket) => {
                let mut parts = parts.into_iter().map(Expr::Identifier);
                let root = parts.next().unwrap_or(Expr::Tuple(Vec::new()));
                self.indirection(root, parts.map(AccessExpr::Dot).collect())
            }
            _ if parts.len() == 1 => Ok(Expr::Identifier(parts.remove(0))),
            _ => Ok(Expr::CompoundIdentifier(parts)),
        }
    }

    /// A query in brackets.
    pub(super) fn subquery(&mut self) -> SqlResult<Query> {
        self.expect_token(&Token::LParen)?;
        if !self.begins_query() && self.peek() != Some(&Token::LParen) {
            return self.error();
        }
        match self.bracketed()? {
            Bracketed::Query(query) => Ok(*query),
            Bracketed::Exprs(_) => self.error(),
        }
    }

    fn case(&mut self) -> SqlResult<Expr> {
        let case_token = self.token();
        self.next();
        let operand = match self.looking_at(&["when"]) {
            true => None,
            false => Some(Box::new(self.expr()?)),
        };
        let mut conditions = Vec::new();
        while self.take("when") {
            let condition = self.expr()?;
            self.expect("then")?;
            conditions.push(CaseWhen { condition, result: self.expr()? });
        }
        if conditions.is_empty() {
            return self.error();
        }
        let else_result = if self.take("else") { Some(Box::new(self.expr()?)) } else { None };
        let end_token = self.token();
        self.expect("end")?;
        Ok(Expr::Case { case_token, end_token, operand, conditions, else_result })
    }

    /// `ARRAY[…]` or `ARRAY(SELECT …)`
    fn array(&mut self) -> SqlResult<Expr> {
        let name = self.word()?;
        if self.take_token(&Token::LBracket) {
            return self.array_elements(true);
        }
        let args = FunctionArguments::Subquery(Box::new(self.subquery()?));
        Ok(Expr::Function(Function { args, ..call::without_arguments(name) }))
    }

    fn array_elements(&mut self, named: bool) -> SqlResult<Expr> {
        let mut elem = Vec::new();
        if self.take_token(&Token::RBracket) {
            return Ok(Expr::Array(Array { elem, named }));
        }
        // Either all elements are arrays without the word, or none is.
        let nested = self.peek() == Some(&Token::LBracket);
        loop {
            elem.push(if nested {
                self.expect_token(&Token::LBracket)?;
                self.nested(|cursor| cursor.array_elements(false))?
            } else {
                self.expr()?
            });
            if !self.take_token(&Token::Comma) {
                break;
            }
        }
        self.expect_token(&Token::RBracket)?;
        Ok(Expr::Array(Array { elem, named }))
    }

    /// `ROW(…)`
    fn row(&mut self) -> SqlResult<Expr> {
        let name = self.word()?;
        self.next();
        let items = if self.peek() == Some(&Token::RParen) { Vec::new() } else { self.exprs()? };
        self.expect_token(&Token::RParen)?;
        Ok(Expr::Function(call::plain(name, items)))
    }

    /// `type 'literal'` whose name was read.
    pub(super) fn string_of_type(&mut self, name: ObjectName, modifiers: Vec<TypeModifier>) -> SqlResult<Expr> {
        let data_type = super::type_name::named(name, modifiers);
        self.string_typed(data_type)
    }
}

pub(super) fn name_of(parts: Vec<Ident>) -> ObjectName {
    ObjectName(parts.into_iter().map(ObjectNamePart::Identifier).collect())
}

/// Whether a token is a string that may follow a type's name.
pub(super) fn is_string(token: &Token) -> bool {
    matches!(
        token,
        Token::SingleQuotedString(_)
            | Token::EscapedStringLiteral(_)
            | Token::UnicodeStringLiteral(_)
            | Token::DollarQuotedString(_)
    )
}

/// The token that a star or keyword keeps.
pub(super) fn attached(token: &sqlparser::tokenizer::TokenWithSpan) -> AttachedToken {
    AttachedToken(token.clone())
}
