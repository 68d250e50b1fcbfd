//! COLLATION FOR: which collation an expression has.
//!
//! Every collation that there is orders text by its bytes, so nothing else asks.

use functions::builtin;
use parser::fold;
use plan::Expr;
use proto::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Datum, Oid, SqlType, quote::quote_identifier};

use super::super::{Binder, scope::Scope, types::type_name};
use crate::show::ask_collation;

/// What types and columns that do not say have.
const DEFAULT: &str = "default";

impl Binder<'_> {
    pub(super) fn collation_for(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        if self.keeps_conversions {
            // It is only shown.
            let expr = self.expr(tree, scope)?;
            return Ok(ask_collation(expr, 0));
        }
        if self.keeps_collations() {
            let expr = self.expr(tree, scope)?;
            if expr.sql_type().oid == Oid::UNKNOWN {
                return Ok(Expr::null(SqlType::new(Oid::TEXT)));
            }
            check_collatable(expr.sql_type())?;
            return Ok(ask_collation(expr, self.collation_question()));
        }
        let name = self.collation_of(tree, scope)?;
        let value = name.map_or(Datum::Null, |name| Datum::text(quote_identifier(&name)));
        Ok(Expr::Constant { value, sql_type: SqlType::new(Oid::TEXT) })
    }

    /// The name of the collation; a literal without a type has none yet.
    fn collation_of(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Option<String>> {
        let expr = self.expr(tree, scope)?;
        if expr.sql_type().oid == Oid::UNKNOWN {
            return Ok(None);
        }
        check_collatable(expr.sql_type())?;
        let mut tree = tree;
        while let ast::Expr::Nested(inner) = tree {
            tree = inner;
        }
        if let ast::Expr::Collate { collation, .. } = tree {
            return Ok(collation.0.last().and_then(|part| part.as_ident()).map(fold));
        }
        let origin = match &expr {
            Expr::Column { index, .. } => {
                let is_same = |known: &Expr| matches!(known, Expr::Column { index: other, .. } if other == index);
                scope.columns.iter().find(|column| is_same(&column.expr)).map(|column| column.origin)
            }
            Expr::Subquery { query, .. } => query.fields.first().map(|field| field.origin),
            _ => None,
        };
        let column = origin.and_then(|(table, id)| {
            let table = self.resolver.catalog().table(Oid(table))?;
            table.columns.iter().find(|column| column.id.0 == id)?.tuning.collation.clone()
        });
        Ok(Some(column.unwrap_or_else(|| DEFAULT.to_owned())))
    }
}

/// 42804 for a type whose values have no collation.
pub(in crate::bind) fn check_collatable(sql_type: SqlType) -> SqlResult<()> {
    let element = sql_type.oid.element_type().unwrap_or(sql_type.oid);
    if element == Oid::CITEXT || builtin::type_facts(element).is_some_and(|facts| facts.collation != Oid::INVALID) {
        return Ok(());
    }
    let message = format!("collations are not supported by type {}", type_name(sql_type));
    Err(SqlError::new(SqlState::DatatypeMismatch, message))
}
