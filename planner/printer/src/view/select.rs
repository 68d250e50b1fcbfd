//! SELECT with its clauses.

use std::{rc::Rc, sync::Arc};

use binder::stepwise::{CallKind, Clause, Item, Scope, named_windows, order_items, sort_key};
use parser::{fold, pg_syntax::PgGroupBy};
use plan::{Expr, SortKey};
use sql_error::SqlResult;
use sqlparser::ast;
use types::Oid;

use crate::{
    Writer, converts_by_function,
    view::{
        ColumnNames, QueryWriter, Showing,
        calls::ScopeNames,
        columns::name_columns,
        layout::STEP,
        names::{self, ShownTable},
        unshown,
    },
};

/// What an expression is called that has no name.
const UNNAMED: &str = "?column?";

impl QueryWriter<'_, '_> {
    /// The text of an expression over a scope's row.
    pub(super) fn expr_text(&self, expr: &Expr, scope: &Scope<'_>, implicit: bool) -> SqlResult<String> {
        let format = &self.binder.resolver.eval_context().format;
        let shape = |row: &Expr| self.binder.shape_of(row);
        let names = ScopeNames::new(scope, &shape, self.pretty, format, self.layout.indent());
        let mut writer = Writer::new(&names, self.pretty, format, self.layout.indent());
        writer.alone(expr, implicit);
        let text = writer.finish().filter(|_| !names.is_incomplete());
        text.ok_or_else(|| unshown("a subquery in an expression"))
    }

    /// Subqueries of expressions that are bound now are written for lines that begin here.
    pub(super) fn show_at(&mut self, level: isize) {
        self.binder.printer = Some(Rc::new(Showing { pretty: self.pretty, level, taken: Arc::clone(&self.taken) }));
    }

    pub(super) fn select(
        &mut self,
        select: &ast::Select,
        query: &ast::Query,
        tables: &[ShownTable],
        parent: Option<&Scope<'_>>,
        names: ColumnNames<'_>,
    ) -> SqlResult<()> {
        if select.qualify.is_some() {
            return Err(unshown("QUALIFY"));
        }
        self.show_at(self.layout.level() + STEP);
        let mut scope = self.binder.from(&select.from, parent)?.scope;
        let mut tables = tables.to_vec();
        let merged = name_columns(self.binder, &select.from, &mut tables, &scope)?;
        names::mark(&mut scope, &tables, &merged.all);
        let condition = match &select.selection {
            Some(selection) => {
                scope.clause.set(Clause::Where);
                Some(self.binder.boolean(selection, "WHERE", &scope)?)
            }
            None => None,
        };
        named_windows(&select.named_window, &scope)?;
        scope.clause.set(Clause::SelectList);
        let mut items = self.binder.select_items(&select.projection, &scope)?;
        let visible = items.len();
        scope.clause.set(Clause::OrderBy);
        let order_by = order_items(query.order_by.as_ref())?;
        let keys = self.binder.order_by(order_by, &mut items, visible, &scope)?;

        self.layout.enter();
        self.layout.push("SELECT");
        self.distinct(select.distinct.as_ref(), &items[..visible], &scope)?;
        self.items(&items[..visible], &scope, names)?;
        self.clause_from(&select.from, (&tables, &merged), &scope, parent)?;
        if let Some(condition) = condition {
            let text = self.expr_text(&condition, &scope, false)?;
            self.layout.clause(" WHERE ", 1);
            self.layout.push(&text);
        }
        self.groups(select, &items[..visible], &scope)?;
        self.windows(&select.named_window, &scope)?;
        self.sort(&keys, &items, &scope)?;
        self.limit(query)?;
        self.locks(query, &scope)
    }

    /// GROUP BY and HAVING.
    fn groups(&mut self, select: &ast::Select, items: &[Item], scope: &Scope<'_>) -> SqlResult<()> {
        self.show_at(self.layout.level());
        if let ast::GroupByExpr::Expressions(trees, _) = &select.group_by
            && !trees.is_empty()
        {
            scope.clause.set(Clause::GroupBy);
            let text = self.group_by(trees, items, scope)?;
            self.layout.clause(" GROUP BY ", 1);
            self.layout.push(if select.group_by.groups_distinctly() { "DISTINCT " } else { "" });
            self.layout.push(&text);
        }
        if let Some(having) = &select.having {
            scope.clause.set(Clause::Having);
            let having = self.binder.boolean(having, "HAVING", scope)?;
            let text = self.expr_text(&having, scope, false)?;
            self.layout.clause(" HAVING ", 0);
            self.layout.push(&text);
        }
        Ok(())
    }

    fn distinct(&mut self, distinct: Option<&ast::Distinct>, items: &[Item], scope: &Scope<'_>) -> SqlResult<()> {
        match distinct {
            None | Some(ast::Distinct::All) => Ok(()),
            Some(ast::Distinct::Distinct) => {
                self.layout.push(" DISTINCT");
                Ok(())
            }
            Some(ast::Distinct::On(trees)) => {
                scope.clause.set(Clause::DistinctOn);
                let mut all: Vec<Item> =
                    items.iter().map(|item| Item { expr: item.expr.clone(), field: item.field.clone() }).collect();
                let visible = all.len();
                let mut texts = Vec::with_capacity(trees.len());
                for tree in trees {
                    let at = self.binder.item_of_clause(tree, &mut all, visible, "DISTINCT ON", scope)?;
                    texts.push(self.clause_text(&all[at].expr, scope)?);
                }
                self.layout.push(&format!(" DISTINCT ON ({})", texts.join(", ")));
                Ok(())
            }
        }
    }

    /// The select list, a line for each item.
    fn items(&mut self, items: &[Item], scope: &Scope<'_>, names: ColumnNames<'_>) -> SqlResult<()> {
        if let ColumnNames::Given { names, .. } = names
            && names.len() != items.len()
        {
            return Err(unshown("a star over a table that has changed"));
        }
        let mut separator = " ";
        for (at, item) in items.iter().enumerate() {
            self.layout.push(separator);
            separator = ", ";
            let mut text = match &item.expr {
                Expr::Constant { sql_type, .. } if sql_type.oid == Oid::UNKNOWN => {
                    let typed = self.binder.known_type(item.expr.clone())?;
                    self.expr_text(&typed, scope, true)?
                }
                expr => self.expr_text(expr, scope, true)?,
            };
            let name = match names {
                ColumnNames::Given { names, .. } => names[at].as_str(),
                ColumnNames::Own | ColumnNames::Hidden => item.field.name.as_str(),
            };
            let own = column_name(&item.expr, scope);
            let unnamed = matches!(names, ColumnNames::Hidden | ColumnNames::Given { seen: false, .. })
                .then(|| UNNAMED.to_owned());
            if own.or(unnamed).as_deref() != Some(name) {
                text.push_str(" AS ");
                text.push_str(&types::quote::quote_identifier(name));
            }
            self.layout.item(&text, at == 0, false);
        }
        Ok(())
    }

    /// An expression of GROUP BY or ORDER BY: in brackets unless it is a column.
    pub(super) fn clause_text(&self, expr: &Expr, scope: &Scope<'_>) -> SqlResult<String> {
        let text = self.expr_text(expr, scope, true)?;
        Ok(in_brackets(expr, text, self.pretty))
    }

    fn sort(&mut self, keys: &[SortKey], items: &[Item], scope: &Scope<'_>) -> SqlResult<()> {
        if keys.is_empty() {
            return Ok(());
        }
        let mut texts = Vec::with_capacity(keys.len());
        for key in keys {
            let expr = match &key.expr {
                Expr::Column { index, .. } => &items[*index].expr,
                other => other,
            };
            texts.push(self.clause_text(expr, scope)? + direction(key));
        }
        self.layout.clause(" ORDER BY ", 1);
        self.layout.push(&texts.join(", "));
        Ok(())
    }

    /// ORDER BY of a set operation, which can only name its columns.
    pub(super) fn sort_by_numbers(&mut self, query: &ast::Query, parent: Option<&Scope<'_>>) -> SqlResult<()> {
        let items = order_items(query.order_by.as_ref())?;
        let mut texts = Vec::with_capacity(items.len());
        for item in items {
            let value = match &item.expr {
                ast::Expr::Value(value) => value.to_string(),
                ast::Expr::Identifier(name) => {
                    let name = fold(name);
                    let fields = self.binder.query(query, parent)?.fields;
                    let at = fields.iter().position(|field| field.name == name);
                    at.map(|at| (at + 1).to_string()).ok_or_else(|| unshown("this order of a set operation"))?
                }
                _ => return Err(unshown("this order of a set operation")),
            };
            let key = sort_key(Expr::null(types::SqlType::new(types::Oid::INT4)), &item.options)?;
            texts.push(format!("{value}{}", direction(&key)));
        }
        if !texts.is_empty() {
            self.layout.line(" ORDER BY ", 0, 0, 1);
            self.layout.push(&texts.join(", "));
        }
        Ok(())
    }

    pub(super) fn limit(&mut self, query: &ast::Query) -> SqlResult<()> {
        let (limit, offset) = match &query.limit_clause {
            None => (None, None),
            Some(ast::LimitClause::LimitOffset { limit, offset, limit_by }) if limit_by.is_empty() => {
                (limit.as_ref(), offset.as_ref().map(|offset| &offset.value))
            }
            Some(_) => return Err(unshown("this LIMIT")),
        };
        if let Some(offset) = offset {
            let text = self.row_count(offset)?;
            self.layout.clause(" OFFSET ", 0);
            self.layout.push(&text);
        }
        let Some(fetch) = &query.fetch else {
            let Some(limit) = limit else { return Ok(()) };
            let text = self.row_count(limit)?;
            self.layout.clause(" LIMIT ", 0);
            self.layout.push(&text);
            return Ok(());
        };
        let text = fetch.quantity.as_ref().map_or_else(|| Ok("1".to_owned()), |count| self.row_count(count))?;
        if fetch.with_ties {
            self.layout.clause(" FETCH FIRST ", 0);
            self.layout.push(&format!("({text}) ROWS WITH TIES"));
        } else {
            self.layout.clause(" LIMIT ", 0);
            self.layout.push(&text);
        }
        Ok(())
    }

    /// The number of LIMIT or OFFSET, as an int8.
    fn row_count(&mut self, tree: &ast::Expr) -> SqlResult<String> {
        let scope = Scope::empty(Clause::Limit);
        let expr = self.binder.expr(tree, &scope)?;
        if expr.is_null() {
            return Ok("ALL".to_owned());
        }
        self.expr_text(&expr, &scope, false)
    }
}

/// Order and place of NULLs where they are not the usual ones.
pub(super) fn direction(key: &SortKey) -> &'static str {
    match (key.descending, key.nulls_first) {
        (false, false) => "",
        (false, true) => " NULLS FIRST",
        (true, true) => " DESC",
        (true, false) => " DESC NULLS LAST",
    }
}

/// The text of an expression of GROUP BY or ORDER BY, in brackets where it could be taken for something else.
pub(super) fn in_brackets(expr: &Expr, text: String, pretty: bool) -> String {
    let call = match expr {
        Expr::Constant { .. } => return text,
        Expr::Column { index, .. } if CallKind::of(*index).is_none() => return text,
        Expr::Outer { .. } => return text,
        Expr::Column { .. } => true,
        Expr::Call { function, .. } => function.operator.is_none() && function.name != "COLLATE",
        Expr::Cast { .. } => converts_by_function(expr),
        _ => false,
    };
    if pretty || call { format!("({text})") } else { text }
}

/// The bare name of a column of the row; `None` for anything else.
fn column_name(expr: &Expr, scope: &Scope<'_>) -> Option<String> {
    match expr {
        Expr::Column { index, .. } => crate::view::calls::column(scope, *index)
            .map(|column| column.shown.as_ref().unwrap_or(&column.name).clone()),
        Expr::Coalesce { .. } | Expr::Cast { .. } => crate::view::calls::merged_column(scope, expr).map(str::to_owned),
        _ => None,
    }
}
