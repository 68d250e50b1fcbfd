//! Literals and parameters in a select list whose type is left to whoever takes the rows, such as an INSERT.
//!
//! Rows that are sorted, or kept for a WITH query, need a type for each column. So such items are taken out before that step, with a
//! NULL in their place, and put back behind it.

use std::collections::BTreeSet;

use plan::{Expr, Field, Query, Relation};
use types::{Oid, SqlType};

use crate::bind::{query::Body, select::Item};

/// The items that were taken out, with their positions.
#[derive(Clone, Default)]
pub(super) struct Untyped(Vec<(usize, Expr)>);

impl Untyped {
    /// Of rows that are compared by some of their items, which become text. If there are none, nothing needs a type yet.
    pub(super) fn take_uncompared(exprs: &mut [Expr], fields: &mut [Field], compared: &BTreeSet<usize>) -> Self {
        if compared.is_empty() { Self::default() } else { Self::take(exprs, fields, compared) }
    }

    fn take(exprs: &mut [Expr], fields: &mut [Field], except: &BTreeSet<usize>) -> Self {
        let mut untyped = Vec::new();
        for (at, expr) in exprs.iter_mut().enumerate().filter(|(at, _)| !except.contains(at)) {
            if matches!(expr, Expr::Constant { .. } | Expr::Parameter { .. }) && expr.sql_type().oid == Oid::UNKNOWN {
                fields[at].sql_type = SqlType::new(Oid::TEXT);
                untyped.push((at, std::mem::replace(expr, Expr::null(fields[at].sql_type))));
            }
        }
        Self(untyped)
    }

    pub(super) fn take_from_query(query: &mut Query) -> Self {
        let mut top = &mut query.body;
        while let Relation::Limit { input, with_ties: None, .. } = top {
            top = input;
        }
        let Relation::Project { exprs, fields, .. } = top else { return Self::default() };
        let untyped = Self::take(exprs, fields, &BTreeSet::new());
        for (at, _) in &untyped.0 {
            query.fields[*at].sql_type = fields[*at].sql_type;
        }
        untyped
    }

    /// Puts them back as the last step of the query that they were taken from.
    pub(super) fn restore(self, mut body: Body) -> Body {
        if self.0.is_empty() {
            return body;
        }
        let columns =
            body.fields.iter().enumerate().map(|(index, field)| Expr::Column { index, sql_type: field.sql_type });
        let (input, mut exprs) = match body.relation {
            Relation::Project { input, exprs, .. } => (input, exprs),
            sorted => (Box::new(sorted), columns.collect()),
        };
        for (at, expr) in self.0 {
            (body.fields[at].sql_type, exprs[at]) = (expr.sql_type(), expr);
        }
        body.relation = Relation::Project { input, exprs, fields: body.fields.clone() };
        body
    }

    /// Puts them into a select list whose only input is the query that they were taken from.
    pub(super) fn restore_in_reader(&self, items: &mut [Item]) {
        for item in items {
            if let Expr::Column { index, .. } = item.expr
                && let Some((_, expr)) = self.0.iter().find(|(at, _)| *at == index)
            {
                (item.field.sql_type, item.expr) = (expr.sql_type(), expr.clone());
            }
        }
    }
}
