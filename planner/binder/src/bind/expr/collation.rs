//! COLLATION FOR: which collation an expression has. The answer is put in when [collations are derived](crate::bind::collate).

use plan::{Expr, worded::ask_collation};
use resolver::data_types::check_collatable;
use sql_error::SqlResult;
use sqlparser::ast;
use types::{Oid, SqlType};

use crate::bind::{Binder, collate::Over, scope::Scope};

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
