//! What follows a query's body: ORDER BY, LIMIT, OFFSET, FETCH and row locks.

use plan::LockStrength;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{
        Expr, Fetch, LimitClause, LockClause, NonBlock, Offset, OffsetRows, OrderBy, OrderByExpr, OrderByKind,
        OrderByOptions, OrderBySort, Query, SetExpr, UnaryOperator, With,
    },
    tokenizer::Token,
};

use super::{operator::binary, with::bare_query};
use crate::{cursor::Cursor, locks};

impl Cursor<'_> {
    /// A query whose body was read, with the clauses that follow it.
    pub(super) fn query_tail(&mut self, with: Option<With>, body: SetExpr) -> SqlResult<Query> {
        let mut query = bare_query(with, body);
        if self.looking_at(&["order"]) {
            query.order_by = Some(OrderBy { kind: OrderByKind::Expressions(self.order_by()?), interpolate: None });
        }
        // Locks may stand on either side of the limits.
        query.locks = self.locks()?;
        self.limits(&mut query)?;
        if query.locks.is_empty() {
            query.locks = self.locks()?;
        }
        if query.fetch.as_ref().is_some_and(|fetch| fetch.with_ties) {
            check_ties(&query)?;
        }
        Ok(query)
    }

    /// `ORDER BY a DESC NULLS LAST, …`
    pub(super) fn order_by(&mut self) -> SqlResult<Vec<OrderByExpr>> {
        self.expect("order")?;
        self.expect("by")?;
        self.list(|cursor| {
            let expr = cursor.expr()?;
            let sort = cursor.direction()?;
            let nulls_first = match () {
                () if cursor.take_all(&["nulls", "first"]) => Some(true),
                () if cursor.take_all(&["nulls", "last"]) => Some(false),
                () => None,
            };
            Ok(OrderByExpr { expr, options: OrderByOptions { sort, nulls_first }, with_fill: None })
        })
    }

    /// ASC, DESC, or USING with the operator of one of them.
    fn direction(&mut self) -> SqlResult<Option<OrderBySort>> {
        if self.take("asc") {
            return Ok(Some(OrderBySort::Asc));
        }
        if self.take("desc") {
            return Ok(Some(OrderBySort::Desc));
        }
        if !self.take("using") {
            return Ok(None);
        }
        let symbol = match self.take_named_operator()? {
            Some(mut parts) => parts.pop().unwrap_or_default(),
            None => match self.peek().filter(|token| binary(token).is_some()) {
                Some(token) => {
                    self.next();
                    token.to_string()
                }
                None => return self.error(),
            },
        };
        match symbol.as_str() {
            // Text is in the order of its bytes, which is the one that the operators with tildes ask for.
            "<" | "~<~" => Ok(Some(OrderBySort::Asc)),
            ">" | "~>~" => Ok(Some(OrderBySort::Desc)),
            _ => {
                let message = format!("operator {symbol} is not a valid ordering operator");
                let hint = "Ordering operators must be \"<\" or \">\" members of btree operator families.";
                Err(SqlError::new(SqlState::WrongObjectType, message).with_hint(hint))
            }
        }
    }

    /// LIMIT, OFFSET and FETCH, each at most once, in any order.
    fn limits(&mut self, query: &mut Query) -> SqlResult<()> {
        let (mut limit, mut offset) = (None, None);
        let mut limited = false;
        loop {
            if !limited && self.take("limit") {
                limited = true;
                limit = if self.take("all") { None } else { Some(self.expr()?) };
                if self.peek() == Some(&Token::Comma) {
                    return Err(SqlError::new(SqlState::SyntaxError, "LIMIT #,# syntax is not supported")
                        .with_hint("Use separate LIMIT and OFFSET clauses."));
                }
            } else if !limited && self.take("fetch") {
                limited = true;
                query.fetch = Some(self.fetch()?);
            } else if offset.is_none() && self.take("offset") {
                let value = self.expr()?;
                self.take_any(&["row", "rows"]);
                offset = Some(Offset { value, rows: OffsetRows::None });
            } else {
                break;
            }
        }
        if limit.is_some() || offset.is_some() {
            query.limit_clause = Some(LimitClause::LimitOffset { limit, offset, limit_by: Vec::new() });
        }
        Ok(())
    }

    /// `FIRST 3 ROWS ONLY`, behind FETCH.
    fn fetch(&mut self) -> SqlResult<Fetch> {
        if !self.take_any(&["first", "next"]) {
            return self.error();
        }
        let quantity = match self.peek() {
            _ if self.looking_at(&["row"]) || self.looking_at(&["rows"]) => None,
            Some(Token::Plus | Token::Minus) => {
                let op = if self.next() == Some(&Token::Minus) { UnaryOperator::Minus } else { UnaryOperator::Plus };
                Some(Expr::UnaryOp { op, expr: Box::new(self.primary()?) })
            }
            _ => Some(self.primary()?),
        };
        if !self.take_any(&["row", "rows"]) {
            return self.error();
        }
        let with_ties = self.take_all(&["with", "ties"]);
        if !with_ties {
            self.expect("only")?;
        }
        Ok(Fetch { with_ties, percent: false, quantity })
    }

    /// FOR UPDATE and its like.
    fn locks(&mut self) -> SqlResult<Vec<LockClause>> {
        const STRENGTHS: [(&[&str], LockStrength); 4] = [
            (&["for", "update"], LockStrength::Update),
            (&["for", "no", "key", "update"], LockStrength::NoKeyUpdate),
            (&["for", "share"], LockStrength::Share),
            (&["for", "key", "share"], LockStrength::KeyShare),
        ];
        let mut clauses = Vec::new();
        if self.take_all(&["for", "read", "only"]) {
            return Ok(clauses);
        }
        while let Some((_, strength)) = STRENGTHS.iter().find(|(words, _)| self.take_all(words)) {
            let tables = if self.take("of") { self.list(Self::object_name)? } else { Vec::new() };
            if tables.iter().any(|table| table.0.len() > 1) {
                let message = format!("{} must specify unqualified relation names", strength.clause());
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
            let nonblock = match () {
                () if self.take("nowait") => Some(NonBlock::Nowait),
                () if self.take_all(&["skip", "locked"]) => Some(NonBlock::SkipLocked),
                () => None,
            };
            clauses.extend(locks::clauses(*strength, tables, nonblock));
        }
        Ok(clauses)
    }
}

/// WITH TIES keeps rows that are equal in the order to the last one.
fn check_ties(query: &Query) -> SqlResult<()> {
    let message = if query.order_by.is_none() {
        "WITH TIES cannot be specified without ORDER BY clause"
    } else if query.locks.iter().any(|lock| lock.nonblock == Some(NonBlock::SkipLocked)) {
        "SKIP LOCKED and WITH TIES options cannot be used together"
    } else {
        return Ok(());
    };
    Err(SqlError::new(SqlState::SyntaxError, message))
}
