//! COLLATION FOR: which collation an expression has. The answer is put in when [collations are derived](crate::bind::collate).

use plan::Expr;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Oid, SqlType, collation};

use super::super::{Binder, collate::Over, scope::Scope, types::type_name};
use crate::show::ask_collation;

impl Binder<'_> {
    pub(super) fn collation_for(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        if self.keeps_conversions {
            // It is only shown.
            return self.expr(tree, scope).map(ask_collation);
        }
        if !self.keeps_collations() {
            return self.collated_expr(Over::Nothing, |binder| binder.collation_for(tree, scope));
        }
        let expr = self.expr(tree, scope)?;
        if expr.sql_type().oid == Oid::UNKNOWN {
            return Ok(Expr::null(SqlType::new(Oid::TEXT)));
        }
        check_collatable(expr.sql_type())?;
        self.note_collation();
        Ok(ask_collation(expr))
    }
}

/// 42804 for a type whose values have no collation.
pub(in crate::bind) fn check_collatable(sql_type: SqlType) -> SqlResult<()> {
    if collation::of_type(sql_type.oid).is_some() {
        return Ok(());
    }
    let message = format!("collations are not supported by type {}", type_name(sql_type));
    Err(SqlError::new(SqlState::DatatypeMismatch, message))
}
