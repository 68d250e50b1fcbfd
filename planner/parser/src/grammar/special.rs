//! Calls with a syntax of their own: CAST, EXTRACT, TRIM, CURRENT_DATE and so on.

use sql_error::SqlResult;
use sqlparser::{
    ast::{CastKind, DataType, DateTimeField, Expr, ExtractSyntax, Ident, TrimWhereField},
    tokenizer::Token,
};

use super::{call, notes};
use crate::cursor::Cursor;

impl Cursor<'_> {
    /// The call that a keyword begins; nothing is read when it begins none.
    pub(super) fn special_call(&mut self, keyword: &str) -> SqlResult<Option<Expr>> {
        let called = self.peek_at(1) == Some(&Token::LParen);
        Ok(Some(match keyword {
            "current_date" | "current_role" | "current_user" | "session_user" | "user" | "current_catalog" => {
                Expr::Function(call::without_arguments(self.word()?))
            }
            // The one that may be called like a function, too.
            "current_schema" if !called => Expr::Function(call::without_arguments(self.word()?)),
            "current_time" | "current_timestamp" | "localtime" | "localtimestamp" => self.time_of_now(called)?,
            "collation" if self.looking_at(&["collation", "for"]) => self.collation_for()?,
            _ if !called => return Ok(None),
            "cast" => self.cast()?,
            "coalesce" | "greatest" | "least" | "nullif" => self.common_type_call(keyword == "nullif")?,
            "extract" => self.extract()?,
            "grouping" => {
                let name = self.word()?;
                self.next();
                let args = self.exprs()?;
                self.closed(Expr::Function(call::plain(name, args)))?
            }
            "normalize" => self.normalize()?,
            "overlay" => self.overlay()?,
            "position" => self.position_in()?,
            "substring" => self.substring()?,
            "treat" => self.treat()?,
            "trim" => self.trim()?,
            _ if keyword.starts_with("xml") => return self.xml_call(keyword),
            _ => return Ok(None),
        }))
    }

    /// Reads the closing bracket behind a call.
    pub(super) fn closed(&mut self, call: Expr) -> SqlResult<Expr> {
        self.expect_token(&Token::RParen)?;
        Ok(call)
    }

    /// Reads the name and the opening bracket of a call.
    pub(super) fn open(&mut self) -> SqlResult<Ident> {
        let name = self.word()?;
        self.expect_token(&Token::LParen)?;
        Ok(name)
    }

    /// CURRENT_TIME and its like, with a precision or without.
    fn time_of_now(&mut self, called: bool) -> SqlResult<Expr> {
        let name = self.word()?;
        if !called {
            return Ok(Expr::Function(call::without_arguments(name)));
        }
        self.next();
        let precision = match self.peek() {
            Some(Token::Number(..)) => self.primary()?,
            _ => return self.error(),
        };
        self.closed(Expr::Function(call::plain(name, vec![precision])))
    }

    /// `COLLATION FOR (…)`
    fn collation_for(&mut self) -> SqlResult<Expr> {
        let span = self.span();
        self.next();
        self.next();
        self.expect_token(&Token::LParen)?;
        let expr = self.expr()?;
        self.closed(Expr::Function(call::plain(Ident::with_span(span, "pg_collation_for"), vec![expr])))
    }

    fn cast(&mut self) -> SqlResult<Expr> {
        self.open()?;
        let expr = Box::new(self.expr()?);
        self.expect("as")?;
        let data_type = self.type_name()?;
        self.closed(Expr::Cast { kind: CastKind::Cast, expr, data_type, format: None })
    }

    /// A call of at least one argument, or of two.
    fn common_type_call(&mut self, two: bool) -> SqlResult<Expr> {
        let name = self.open()?;
        let args = if two {
            let first = self.expr()?;
            self.expect_token(&Token::Comma)?;
            vec![first, self.expr()?]
        } else {
            self.exprs()?
        };
        self.closed(Expr::Function(call::plain(name, args)))
    }

    fn extract(&mut self) -> SqlResult<Expr> {
        self.open()?;
        let span = self.span();
        let field = match self.peek() {
            Some(Token::Word(word)) => Ident::with_span(span, word.value.to_lowercase()),
            Some(Token::SingleQuotedString(text)) => Ident::with_span(span, text.as_str()),
            _ => return self.error(),
        };
        self.next();
        self.expect("from")?;
        let expr = Box::new(self.expr()?);
        self.closed(Expr::Extract { field: DateTimeField::Custom(field), syntax: ExtractSyntax::From, expr })
    }

    fn normalize(&mut self) -> SqlResult<Expr> {
        let name = self.open()?;
        let mut args = vec![self.expr()?];
        if self.take_token(&Token::Comma) {
            let span = self.span();
            let Some(form) = self.take_form() else { return self.error() };
            args.push(super::expression::literal(sqlparser::ast::Value::SingleQuotedString(form.to_string()), span));
        }
        self.closed(Expr::Function(notes::with_words(call::plain(name, args))))
    }

    fn overlay(&mut self) -> SqlResult<Expr> {
        let name = self.open()?;
        let first = self.expr()?;
        if !self.take("placing") {
            return self.plain_from(name, first);
        }
        let overlay_what = Box::new(self.expr()?);
        self.expect("from")?;
        let overlay_from = Box::new(self.expr()?);
        let overlay_for = if self.take("for") { Some(Box::new(self.expr()?)) } else { None };
        self.closed(Expr::Overlay { expr: Box::new(first), overlay_what, overlay_from, overlay_for })
    }

    /// The rest of an ordinary call whose first argument was read.
    fn plain_from(&mut self, name: Ident, first: Expr) -> SqlResult<Expr> {
        let mut args = vec![first];
        while self.take_token(&Token::Comma) {
            args.push(self.expr()?);
        }
        self.closed(Expr::Function(call::plain(name, args)))
    }

    fn position_in(&mut self) -> SqlResult<Expr> {
        self.open()?;
        let expr = Box::new(self.restricted_expr()?);
        self.expect("in")?;
        let r#in = Box::new(self.restricted_expr()?);
        self.closed(Expr::Position { expr, r#in })
    }

    /// `(a FROM b FOR c)` in any order, `(a SIMILAR b ESCAPE c)`, or an ordinary call.
    fn substring(&mut self) -> SqlResult<Expr> {
        let name = self.open()?;
        if self.peek() == Some(&Token::RParen) {
            return self.closed(Expr::Function(call::plain(name, Vec::new())));
        }
        let first = self.expr()?;
        if self.take("similar") {
            let pattern = self.expr()?;
            self.expect("escape")?;
            let escape = Some(Box::new(self.expr()?));
            return self.closed(Expr::Substring {
                expr: Box::new(first),
                substring_from: Some(Box::new(pattern)),
                substring_for: escape,
                special: false,
                shorthand: false,
            });
        }
        let (mut from, mut length) = (None, None);
        loop {
            let clause = match () {
                () if from.is_none() && self.take("from") => &mut from,
                () if length.is_none() && self.take("for") => &mut length,
                () => break,
            };
            *clause = Some(Box::new(self.expr()?));
        }
        if from.is_none() && length.is_none() {
            return self.plain_from(name, first);
        }
        self.closed(Expr::Substring {
            expr: Box::new(first),
            substring_from: from,
            substring_for: length,
            special: false,
            shorthand: false,
        })
    }

    /// `TREAT(a AS type)` calls the function of the type's name.
    fn treat(&mut self) -> SqlResult<Expr> {
        self.open()?;
        let expr = self.expr()?;
        self.expect("as")?;
        let name = match self.type_name()? {
            DataType::Custom(name, _) => name,
            other => super::primary::name_of(vec![Ident::new(other.to_string().to_lowercase())]),
        };
        let Some(name) = name.0.last().and_then(|part| part.as_ident()).cloned() else { return self.error() };
        self.closed(Expr::Function(call::plain(name, vec![expr])))
    }

    /// `([BOTH | LEADING | TRAILING] [characters] [FROM] text)`; PostgreSQL takes a list of texts, too.
    fn trim(&mut self) -> SqlResult<Expr> {
        self.open()?;
        const SIDES: [(&str, TrimWhereField); 3] = [
            ("both", TrimWhereField::Both),
            ("leading", TrimWhereField::Leading),
            ("trailing", TrimWhereField::Trailing),
        ];
        let trim_where = SIDES.into_iter().find(|(word, _)| self.take(word)).map(|(_, side)| side);
        let trim = |expr, trim_what, characters: Vec<Expr>| Expr::Trim {
            trim_where,
            trim_what,
            expr: Box::new(expr),
            trim_characters: (!characters.is_empty()).then_some(characters),
        };
        let what = match self.take("from") {
            true => None,
            false => {
                let first = self.expr()?;
                if !self.take("from") {
                    let rest = if self.take_token(&Token::Comma) { self.exprs()? } else { Vec::new() };
                    return self.closed(trim(first, None, rest));
                }
                Some(Box::new(first))
            }
        };
        let text = self.expr()?;
        let rest = if self.take_token(&Token::Comma) { self.exprs()? } else { Vec::new() };
        self.closed(trim(text, what, rest))
    }
}
