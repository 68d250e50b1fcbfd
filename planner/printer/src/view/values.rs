//! VALUES as a query.

use binder::stepwise::{Clause, Scope};
use sql_error::SqlResult;
use sqlparser::ast;

use crate::view::{ColumnNames, QueryWriter, layout::STEP};

/// What PostgreSQL calls the rows of VALUES where they need a name.
const ALIAS: &str = "\"*VALUES*\"";

impl QueryWriter<'_, '_> {
    /// The rows alone, or a SELECT of them where their columns have got other names.
    pub(super) fn values(
        &mut self,
        values: &ast::Values,
        query: &ast::Query,
        parent: Option<&Scope<'_>>,
        names: ColumnNames<'_>,
    ) -> SqlResult<()> {
        self.layout.enter();
        let width = values.rows.first().map_or(0, |row| row.content.len());
        let own = |at: usize| format!("column{}", at + 1);
        let renamed = match names {
            ColumnNames::Given { names, .. } => names.iter().enumerate().any(|(at, name)| *name != own(at)),
            _ => false,
        };
        if !renamed {
            self.rows(values, parent)?;
            self.sort_by_numbers(query, parent)?;
            return self.limit(query);
        }
        let ColumnNames::Given { names, .. } = names else { return Ok(()) };
        self.layout.push("SELECT");
        let mut separator = " ";
        for (at, name) in names.iter().enumerate().take(width) {
            self.layout.push(separator);
            separator = ", ";
            let alias =
                if *name == own(at) { String::new() } else { format!(" AS {}", types::quote::quote_identifier(name)) };
            self.layout.item(&format!("{ALIAS}.{}{alias}", own(at)), at == 0, false);
        }
        self.layout.clause(" FROM ", 2);
        self.layout.push("(");
        self.layout.set_level(self.layout.level() + STEP);
        self.rows(values, parent)?;
        self.layout.set_level(self.layout.level() - STEP);
        self.layout.push(&format!(") {ALIAS}"));
        self.sort_by_numbers(query, parent)?;
        self.limit(query)
    }

    fn rows(&mut self, values: &ast::Values, parent: Option<&Scope<'_>>) -> SqlResult<()> {
        let scope = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::Values);
        self.show_at(self.layout.level());
        self.layout.push("VALUES ");
        for (at, row) in values.rows.iter().enumerate() {
            let mut texts = Vec::with_capacity(row.content.len());
            for tree in &row.content {
                let expr = self.binder.expr(tree, &scope)?;
                let expr = self.binder.known_type(expr)?;
                texts.push(self.expr_text(&expr, &scope, false)?);
            }
            self.layout.push(if at > 0 { ", " } else { "" });
            self.layout.push(&format!("({})", texts.join(",")));
        }
        Ok(())
    }
}
