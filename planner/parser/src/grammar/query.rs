//! Queries: SELECT, VALUES, TABLE, and set operations over them.

use sql_error::SqlResult;
use sqlparser::{
    ast::{Parens, Query, SetExpr, SetOperator, SetQuantifier, Statement, Values},
    tokenizer::Token,
};

use super::primary::attached;
use crate::cursor::Cursor;

/// How tightly UNION and EXCEPT bind.
const LOOSE: u8 = 0;
/// How tightly INTERSECT binds.
const TIGHT: u8 = 1;

impl Cursor<'_> {
    /// Whether the next token begins a query without brackets.
    pub(super) fn begins_query(&self) -> bool {
        ["select", "values", "table", "with"].iter().any(|word| self.looking_at(&[word]))
    }

    /// Whether what follows a query in brackets makes it a part of a larger one, or nothing does.
    pub(super) fn continues_query(&self) -> bool {
        const WORDS: [&str; 8] = ["union", "intersect", "except", "order", "limit", "offset", "fetch", "for"];
        self.peek() == Some(&Token::RParen) || WORDS.iter().any(|word| self.looking_at(&[word]))
    }

    /// A query that changes nothing.
    pub(crate) fn query(&mut self) -> SqlResult<Query> {
        self.nested(|cursor| {
            let with = cursor.with()?;
            let body = cursor.set_expr(LOOSE)?;
            cursor.query_tail(with, body)
        })
    }

    /// A query whose first part stood in brackets.
    pub(super) fn query_from(&mut self, first: Box<Query>) -> SqlResult<Query> {
        let body = self.set_operations(SetExpr::Query(first), LOOSE)?;
        self.query_tail(None, body)
    }

    /// Whether the next token begins a query or a statement that changes data.
    pub(crate) fn begins_query_or_change(&self) -> bool {
        self.peek() == Some(&Token::LParen)
            || self.begins_query()
            || ["insert", "update", "delete", "merge"].iter().any(|word| self.looking_at(&[word]))
    }

    /// A query, or a statement that changes data; both may begin with WITH.
    pub(crate) fn query_or_change(&mut self) -> SqlResult<Statement> {
        let with = self.with()?;
        let change = match () {
            () if self.looking_at(&["insert"]) => self.insert()?,
            () if self.looking_at(&["update"]) => self.update()?,
            () if self.looking_at(&["delete"]) => self.delete()?,
            () if self.looking_at(&["merge"]) => self.merge()?,
            () => {
                let body = self.set_expr(LOOSE)?;
                return self.query_tail(with, body).map(|query| Statement::Query(Box::new(query)));
            }
        };
        if with.is_none() {
            return Ok(change);
        }
        let body = match change {
            Statement::Insert(_) => SetExpr::Insert(change),
            Statement::Update(_) => SetExpr::Update(change),
            Statement::Delete(_) => SetExpr::Delete(change),
            _ => SetExpr::Merge(change),
        };
        Ok(Statement::Query(Box::new(super::with::bare_query(with, body))))
    }

    fn set_expr(&mut self, least: u8) -> SqlResult<SetExpr> {
        let first = self.simple_query()?;
        self.set_operations(first, least)
    }

    /// UNION, EXCEPT and INTERSECT behind a query, if they bind at least so tightly.
    fn set_operations(&mut self, mut left: SetExpr, least: u8) -> SqlResult<SetExpr> {
        loop {
            let (op, level) = match () {
                () if self.looking_at(&["union"]) => (SetOperator::Union, LOOSE),
                () if self.looking_at(&["except"]) => (SetOperator::Except, LOOSE),
                () if self.looking_at(&["intersect"]) => (SetOperator::Intersect, TIGHT),
                () => return Ok(left),
            };
            if level < least {
                return Ok(left);
            }
            self.next();
            let set_quantifier = match () {
                () if self.take("all") => SetQuantifier::All,
                () if self.take("distinct") => SetQuantifier::Distinct,
                () => SetQuantifier::None,
            };
            let right = Box::new(self.set_expr(level + 1)?);
            self.deepen()?;
            left = SetExpr::SetOperation { left: Box::new(left), op, set_quantifier, right };
        }
    }

    fn simple_query(&mut self) -> SqlResult<SetExpr> {
        if self.looking_at(&["select"]) {
            return self.select().map(|select| SetExpr::Select(Box::new(select)));
        }
        if self.take("values") {
            return self.values().map(SetExpr::Values);
        }
        if self.looking_at(&["table"]) {
            return self.table().map(|select| SetExpr::Select(Box::new(select)));
        }
        if self.peek() != Some(&Token::LParen) {
            return self.error();
        }
        self.subquery().map(|query| SetExpr::Query(Box::new(query)))
    }

    /// The rows of VALUES, behind the word.
    pub(super) fn values(&mut self) -> SqlResult<Values> {
        let rows = self.list(|cursor| {
            let opening_token = attached(&cursor.token().0);
            cursor.expect_token(&Token::LParen)?;
            let content = cursor.exprs()?;
            let closing_token = attached(&cursor.token().0);
            cursor.expect_token(&Token::RParen)?;
            Ok(Parens { opening_token, content, closing_token })
        })?;
        Ok(Values { explicit_row: false, value_keyword: false, rows })
    }
}
