//! Joins.

use sql_error::SqlResult;
use sqlparser::{
    ast::{Join, JoinConstraint, JoinOperator, ObjectName, TableFactor, TableWithJoins},
    tokenizer::Token,
};

use super::name::Place;
use crate::cursor::Cursor;

/// What a join does with rows that have no partner.
#[derive(Clone, Copy)]
enum Side {
    Inner,
    Left,
    Right,
    Full,
}

/// How a join finds partners.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Cross,
    Natural,
    /// By ON or USING, which stands behind the right side.
    Qualified,
}

impl Cursor<'_> {
    /// An item of FROM with its joins.
    pub(super) fn table_with_joins(&mut self) -> SqlResult<TableWithJoins> {
        let first = self.table_factor()?;
        self.joins_from(first)
    }

    /// The joins behind an item.
    pub(super) fn joins_from(&mut self, relation: TableFactor) -> SqlResult<TableWithJoins> {
        let mut joins = Vec::new();
        while let Some((kind, side)) = self.join_word()? {
            joins.push(self.join(kind, side)?);
        }
        Ok(TableWithJoins { relation, joins })
    }

    /// Reads the words of a join if they are next.
    fn join_word(&mut self) -> SqlResult<Option<(Kind, Side)>> {
        if self.take_all(&["cross", "join"]) {
            return Ok(Some((Kind::Cross, Side::Inner)));
        }
        let kind = if self.take("natural") { Kind::Natural } else { Kind::Qualified };
        let side = match () {
            () if self.take("inner") => Side::Inner,
            () if self.take("left") => Side::Left,
            () if self.take("right") => Side::Right,
            () if self.take("full") => Side::Full,
            () if self.take("join") => return Ok(Some((kind, Side::Inner))),
            () if kind == Kind::Qualified => return Ok(None),
            () => return self.error(),
        };
        if !matches!(side, Side::Inner) {
            self.take("outer");
        }
        self.expect("join")?;
        Ok(Some((kind, side)))
    }

    fn join(&mut self, kind: Kind, side: Side) -> SqlResult<Join> {
        let mut relation = self.table_factor()?;
        let constraint = match kind {
            Kind::Cross => JoinConstraint::None,
            Kind::Natural => JoinConstraint::Natural,
            Kind::Qualified => {
                // Joins in front of the condition belong to the right side.
                let inner = self.nested(|cursor| cursor.joins_from(relation))?;
                relation = match inner.joins.is_empty() {
                    true => inner.relation,
                    false => TableFactor::NestedJoin { table_with_joins: Box::new(inner), alias: None },
                };
                self.join_condition()?
            }
        };
        let join_operator = match (kind, side) {
            (Kind::Cross, _) => JoinOperator::CrossJoin(constraint),
            (_, Side::Inner) => JoinOperator::Inner(constraint),
            (_, Side::Left) => JoinOperator::Left(constraint),
            (_, Side::Right) => JoinOperator::Right(constraint),
            (_, Side::Full) => JoinOperator::FullOuter(constraint),
        };
        Ok(Join { relation, global: false, join_operator })
    }

    fn join_condition(&mut self) -> SqlResult<JoinConstraint> {
        if self.take("on") {
            return self.expr().map(JoinConstraint::On);
        }
        self.expect("using")?;
        self.expect_token(&Token::LParen)?;
        let columns = self.list(|cursor| Ok(ObjectName::from(vec![cursor.ident(Place::Column)?])))?;
        self.expect_token(&Token::RParen)?;
        if self.take("as") {
            return Ok(JoinConstraint::UsingAlias(columns, self.ident(Place::Column)?));
        }
        Ok(JoinConstraint::Using(columns))
    }
}
