//! XMLELEMENT and its kin, which PostgreSQL has as syntax: calls of functions that take names as texts.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{CastKind, Expr, Ident, Value},
    tokenizer::{Span, Token},
};
use types::xml::element_name;

use super::{call, expression::literal, name::Place};
use crate::cursor::Cursor;

/// Calls with a syntax of their own.
const FORMS: [&str; 8] =
    ["xmlconcat", "xmlelement", "xmlexists", "xmlforest", "xmlparse", "xmlpi", "xmlroot", "xmlserialize"];

impl Cursor<'_> {
    /// The call that a keyword begins, if it is one of XML's; nothing is read otherwise.
    pub(super) fn xml_call(&mut self, keyword: &str) -> SqlResult<Option<Expr>> {
        if !FORMS.contains(&keyword) {
            return Ok(None);
        }
        let mut name = self.open()?;
        let (args, data_type) = match keyword {
            "xmlconcat" => (self.exprs()?, None),
            "xmlelement" => (self.xml_element()?, None),
            "xmlexists" => (self.xml_exists()?, None),
            "xmlforest" => (self.xml_values("element")?, None),
            "xmlparse" => (self.xml_parse()?, None),
            "xmlpi" => (self.xml_instruction()?, None),
            "xmlroot" => (self.xml_root()?, None),
            _ => {
                let (document, expr) = self.xml_kind()?;
                self.expect("as")?;
                let data_type = self.type_name()?;
                if !self.take_all(&["no", "indent"]) && self.take("indent") {
                    name.value.push_str("_indented");
                }
                (vec![expr, truth(document, name.span)], Some(data_type))
            }
        };
        let call = self.closed(Expr::Function(call::plain(name, args)))?;
        Ok(Some(match data_type {
            None => call,
            Some(data_type) => Expr::Cast { kind: CastKind::Cast, expr: Box::new(call), data_type, format: None },
        }))
    }

    /// `NAME label`
    fn xml_name(&mut self) -> SqlResult<Expr> {
        self.expect("name")?;
        let label = self.ident(Place::Label)?;
        Ok(text(element_name(&folded(&label), false), label.span))
    }

    /// The name, the number of attributes, these, and what is in the element.
    fn xml_element(&mut self) -> SqlResult<Vec<Expr>> {
        let span = self.span();
        let mut args = vec![self.xml_name()?];
        let mut attributes = Vec::new();
        let mut contents = Vec::new();
        if self.take_token(&Token::Comma) {
            if self.is_word(0, "xmlattributes") && self.peek_at(1) == Some(&Token::LParen) {
                self.next();
                self.next();
                attributes = self.xml_values("attribute")?;
                self.expect_token(&Token::RParen)?;
                if self.take_token(&Token::Comma) {
                    contents = self.exprs()?;
                }
            } else {
                contents = self.exprs()?;
            }
        }
        args.push(number(attributes.len() / 2, span));
        args.extend(attributes);
        args.extend(contents);
        Ok(args)
    }

    /// `value [AS name], …` as names and values in turn.
    fn xml_values(&mut self, what: &str) -> SqlResult<Vec<Expr>> {
        let mut args: Vec<Expr> = Vec::new();
        let mut names: Vec<String> = Vec::new();
        loop {
            let span = self.span();
            let value = self.expr()?;
            let name = if self.take("as") {
                element_name(&folded(&self.ident(Place::Label)?), false)
            } else {
                let column = match &value {
                    Expr::Identifier(column) => Some(column),
                    Expr::CompoundIdentifier(parts) => parts.last(),
                    _ => None,
                };
                let message = format!("unnamed XML {what} value must be a column reference");
                let column = column.ok_or_else(|| SqlError::new(SqlState::SyntaxError, message))?;
                element_name(&folded(column), true)
            };
            if what == "attribute" && names.contains(&name) {
                let message = format!("XML attribute name \"{name}\" appears more than once");
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
            args.push(text(name.clone(), span));
            args.push(value);
            names.push(name);
            if !self.take_token(&Token::Comma) {
                return Ok(args);
            }
        }
    }

    /// `path PASSING [BY REF] document [BY REF]`
    fn xml_exists(&mut self) -> SqlResult<Vec<Expr>> {
        let path = self.primary()?;
        self.expect("passing")?;
        self.xml_mechanism()?;
        let document = self.primary()?;
        self.xml_mechanism()?;
        Ok(vec![path, document])
    }

    /// `BY REF` or `BY VALUE`, which mean the same here.
    pub(super) fn xml_mechanism(&mut self) -> SqlResult<()> {
        if self.take("by") && !self.take_any(&["ref", "value"]) {
            return self.error();
        }
        Ok(())
    }

    /// `DOCUMENT value` or `CONTENT value`
    fn xml_kind(&mut self) -> SqlResult<(bool, Expr)> {
        let document = self.take("document");
        if !document {
            self.expect("content")?;
        }
        Ok((document, self.expr()?))
    }

    fn xml_parse(&mut self) -> SqlResult<Vec<Expr>> {
        let span = self.span();
        let (document, value) = self.xml_kind()?;
        // The text stays as it is either way, as in PostgreSQL.
        if self.take_any(&["preserve", "strip"]) {
            self.expect("whitespace")?;
        }
        Ok(vec![value, truth(document, span)])
    }

    fn xml_instruction(&mut self) -> SqlResult<Vec<Expr>> {
        let mut args = vec![self.xml_name()?];
        if self.take_token(&Token::Comma) {
            args.push(self.expr()?);
        }
        Ok(args)
    }

    /// `value, VERSION version [, STANDALONE standalone]`
    fn xml_root(&mut self) -> SqlResult<Vec<Expr>> {
        let span = self.span();
        let value = self.expr()?;
        self.expect_token(&Token::Comma)?;
        self.expect("version")?;
        let version = if self.take_all(&["no", "value"]) { literal(Value::Null, span) } else { self.expr()? };
        let standalone = match self.take_token(&Token::Comma) {
            false => 3,
            true => {
                self.expect("standalone")?;
                match () {
                    () if self.take("yes") => 1,
                    () if self.take_all(&["no", "value"]) => 2,
                    () if self.take("no") => 0,
                    () => return self.error(),
                }
            }
        };
        Ok(vec![value, version, number(standalone, span)])
    }
}

/// `value IS DOCUMENT`
pub(super) fn is_document(value: Expr, span: Span) -> Expr {
    Expr::Function(call::plain(Ident::with_span(span, "xmldocument"), vec![value]))
}

pub(super) fn folded(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_lowercase() }
}

fn text(value: String, span: Span) -> Expr {
    literal(Value::SingleQuotedString(value), span)
}

fn number(value: usize, span: Span) -> Expr {
    literal(Value::Number(value.to_string(), false), span)
}

fn truth(value: bool, span: Span) -> Expr {
    literal(Value::Boolean(value), span)
}
