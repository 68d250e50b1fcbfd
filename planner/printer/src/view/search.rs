//! SEARCH and CYCLE behind a recursive query.

use binder::stepwise::{Clause, Scope};
use parser::{fold, pg_syntax::PgQuery};
use plan::Expr;
use sql_error::SqlResult;
use sqlparser::ast;
use types::{Datum, quote::quote_identifier};

use crate::view::QueryWriter;

impl QueryWriter<'_, '_> {
    /// The clauses that a query of WITH has behind its brackets.
    pub(super) fn search(&mut self, query: &ast::Query) -> SqlResult<()> {
        if let Some(search) = query.search() {
            let order = if search.breadth_first { "BREADTH" } else { "DEPTH" };
            let text = format!(" SEARCH {order} FIRST BY {} SET {}", names(&search.columns), name(search.order));
            self.layout.push(&text);
        }
        if let Some(cycle) = query.cycle() {
            self.layout.push(&format!(" CYCLE {} SET {}", names(&cycle.columns), name(cycle.mark)));
            let scope = Scope::empty(Clause::Values);
            let mut mark = |tree: &ast::Expr| {
                let expr = self.binder.expr(tree, &scope)?;
                self.binder.known_type(expr)
            };
            let (marked, unmarked) = (mark(cycle.marked)?, mark(cycle.unmarked)?);
            if !is_bool(&marked, true) || !is_bool(&unmarked, false) {
                let (to, default) =
                    (self.expr_text(&marked, &scope, false)?, self.expr_text(&unmarked, &scope, false)?);
                self.layout.push(&format!(" TO {to} DEFAULT {default}"));
            }
            self.layout.push(&format!(" USING {}", name(cycle.path)));
        }
        Ok(())
    }
}

fn is_bool(expr: &Expr, wanted: bool) -> bool {
    matches!(expr, Expr::Constant { value: Datum::Bool(value), .. } if *value == wanted)
}

fn name(ident: &ast::Ident) -> String {
    quote_identifier(&fold(ident)).into_owned()
}

fn names(idents: &[&ast::Ident]) -> String {
    idents.iter().map(|ident| name(ident)).collect::<Vec<_>>().join(", ")
}
