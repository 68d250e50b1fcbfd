//! Views as SQL text, in the layout that PostgreSQL shows them with.
//!
//! The view's statement is read again and its parts are bound, so that every column is shown with its table and every
//! constant with its type. What there is no text for is an error: the caller shows the statement as it was written.

mod calls;
mod columns;
mod from;
mod grouping;
mod layout;
mod names;
mod search;
mod select;
mod values;
mod windows;

use std::{rc::Rc, sync::Arc};

use binder::stepwise::{Binder, Printer, Scope, WindowParts};
use catalog::ViewDescriptor;
use layout::Layout;
use parser::fold;
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use sqlparser::ast::{self, SetExpr, SetQuantifier};

/// Queries that are written for one view. Each nested one is bound once for every query around it, so that deep nesting
/// would take exponential time.
const QUERIES_MAX: usize = 500;

/// What `pg_get_viewdef` shows of a view.
pub fn show_view(view: &ViewDescriptor, pretty: bool, context: &BindContext<'_>) -> SqlResult<String> {
    let tree = parser::parse_query(&view.query)?;
    let mut binder = Binder::new(context, &view.query);
    binder.keeps_conversions = true;
    binder.resolver.stored = Some(Arc::new(view.clone()));
    let taken: Arc<[String]> = Arc::from([]);
    binder.printer = Some(Rc::new(Showing { pretty, level: 0, taken: Arc::clone(&taken) }));
    let names: Vec<String> = view.columns.iter().map(|(name, _)| name.clone()).collect();
    let mut writer = QueryWriter { binder: &mut binder, pretty, layout: Layout::default(), taken };
    writer.query(unpinned(&tree), None, ColumnNames::Given { names: &names, seen: true })?;
    Ok(crate::spelled(writer.layout.finish() + ";", context))
}

/// How subqueries of expressions are shown.
#[derive(Clone, Debug)]
pub(super) struct Showing {
    pretty: bool,
    /// Where the query around begins its lines.
    level: isize,
    /// Names of relations around.
    taken: Arc<[String]>,
}

impl Showing {
    /// Those of an expression over a table's row.
    pub(super) fn beside(table: &str, pretty: bool) -> Self {
        Self { pretty, level: 0, taken: Arc::from([table.to_owned()]) }
    }
}

impl Printer for Showing {
    fn subquery(&self, binder: &mut Binder<'_>, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<String> {
        let mut layout = Layout::default();
        layout.set_level(self.level);
        let mut writer = QueryWriter { binder, pretty: self.pretty, layout, taken: Arc::clone(&self.taken) };
        writer.query(query, Some(scope), ColumnNames::Hidden)?;
        Ok(writer.layout.finish())
    }

    fn window(
        &self,
        binder: &Binder<'_>,
        over: &ast::WindowType,
        parts: &WindowParts,
        scope: &Scope<'_>,
    ) -> SqlResult<String> {
        match over {
            ast::WindowType::NamedWindow(name) => Ok(types::quote::quote_identifier(&fold(name)).into_owned()),
            ast::WindowType::WindowSpec(spec) => windows::window_text(binder, spec, parts, scope, self),
        }
    }
}

/// What a query's columns are called.
#[derive(Clone, Copy, Debug)]
enum ColumnNames<'n> {
    /// As a view says; `seen` unless another query of a set operation gives the names.
    Given { names: &'n [String], seen: bool },
    /// By themselves, and somebody reads the names.
    Own,
    /// By themselves, and nobody reads the names.
    Hidden,
}

impl ColumnNames<'_> {
    /// For what stands right of a set operator.
    fn unseen(self) -> Self {
        match self {
            Self::Given { names, .. } => Self::Given { names, seen: false },
            Self::Own | Self::Hidden => Self::Hidden,
        }
    }
}

/// Earlier versions kept a statement with a star inside one that names its columns.
fn unpinned(tree: &ast::Query) -> &ast::Query {
    let SetExpr::Select(select) = &*tree.body else { return tree };
    match select.from.as_slice() {
        [ast::TableWithJoins { relation: ast::TableFactor::Derived { subquery, alias: Some(alias), .. }, joins }]
            if joins.is_empty() && fold(&alias.name) == "pinned" =>
        {
            subquery
        }
        _ => tree,
    }
}

fn unshown(what: &str) -> SqlError {
    SqlError::unsupported(format!("showing {what}"))
}

/// Writes queries.
struct QueryWriter<'w, 'a> {
    binder: &'w mut Binder<'a>,
    pretty: bool,
    layout: Layout,
    /// Names of the relations of this query, as far as they are known, and of those around it.
    taken: Arc<[String]>,
}

impl QueryWriter<'_, '_> {
    /// A query; `names` are those of its columns where they are given from outside.
    fn query(&mut self, query: &ast::Query, parent: Option<&Scope<'_>>, names: ColumnNames<'_>) -> SqlResult<()> {
        self.binder.shown += 1;
        if self.binder.shown > QUERIES_MAX {
            return Err(unshown("a view of so many queries"));
        }
        self.binder.ctes.push(Vec::new());
        let taken = Arc::clone(&self.taken);
        let written = self.query_inside(query, parent, names);
        self.taken = taken;
        self.binder.ctes.pop();
        written
    }

    fn query_inside(
        &mut self,
        query: &ast::Query,
        parent: Option<&Scope<'_>>,
        names: ColumnNames<'_>,
    ) -> SqlResult<()> {
        if let Some(with) = &query.with {
            self.binder.with(Some(with), parent)?;
        }
        // Queries of the WITH leave the names of this one alone, too.
        let tables = match without_brackets(&query.body) {
            SetExpr::Select(select) => self.shown_tables(&select.from)?,
            _ => Vec::new(),
        };
        if let Some(with) = &query.with {
            self.with(with, parent)?;
        }
        match without_brackets(&query.body) {
            SetExpr::Select(select) => self.select(select, query, &tables, parent, names),
            SetExpr::SetOperation { .. } => {
                self.set_expr(&query.body, parent, names)?;
                self.sort_by_numbers(query, parent)?;
                self.limit(query)
            }
            SetExpr::Values(values) => self.values(values, query, parent, names),
            _ => Err(unshown("this kind of query")),
        }
    }

    fn with(&mut self, with: &ast::With, parent: Option<&Scope<'_>>) -> SqlResult<()> {
        self.layout.enter();
        self.layout.push(if with.recursive { "WITH RECURSIVE " } else { "WITH " });
        for (at, cte) in with.cte_tables.iter().enumerate() {
            self.layout.push(if at > 0 { ", " } else { "" });
            self.layout.push(&types::quote::quote_identifier(&fold(&cte.alias.name)));
            self.column_names(&cte.alias.columns);
            self.layout.push(match cte.materialized {
                None => " AS (",
                Some(ast::CteAsMaterialized::Materialized) => " AS MATERIALIZED (",
                Some(ast::CteAsMaterialized::NotMaterialized) => " AS NOT MATERIALIZED (",
            });
            self.layout.line("", 0, 0, 0);
            self.nested(|writer| writer.query(&cte.query, parent, ColumnNames::Own))?;
            self.layout.line("", 0, 0, 0);
            self.layout.push(")");
            self.search(&cte.query)?;
        }
        self.layout.leave();
        self.layout.line("", 0, 0, 0);
        Ok(())
    }

    /// `(a, b)` behind an alias.
    fn column_names(&mut self, columns: &[ast::TableAliasColumnDef]) {
        if columns.is_empty() {
            return;
        }
        let names = columns.iter().map(|column| types::quote::quote_identifier(&fold(&column.name)).into_owned());
        let names = names.collect::<Vec<_>>().join(", ");
        self.layout.push(&format!("({names})"));
    }

    /// Writes something and goes back to the present indentation.
    fn nested(&mut self, write: impl FnOnce(&mut Self) -> SqlResult<()>) -> SqlResult<()> {
        let before = self.layout.level();
        let written = write(self);
        self.layout.set_level(before);
        written
    }

    fn set_expr(&mut self, tree: &SetExpr, parent: Option<&Scope<'_>>, names: ColumnNames<'_>) -> SqlResult<()> {
        match without_brackets(tree) {
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                let all = *set_quantifier == SetQuantifier::All;
                let same = matches!(without_brackets(left), SetExpr::SetOperation { op: inner, set_quantifier: quantifier, .. }
                    if inner == op && (*quantifier == SetQuantifier::All) == all);
                self.left_operand(left, !same, parent, names)?;
                self.layout.push(match op {
                    ast::SetOperator::Union => "UNION ",
                    ast::SetOperator::Intersect => "INTERSECT ",
                    ast::SetOperator::Except | ast::SetOperator::Minus => "EXCEPT ",
                });
                self.layout.push(if all { "ALL " } else { "" });
                self.right_operand(right, parent, names.unseen())
            }
            SetExpr::Query(query) => {
                self.layout.push("(");
                self.nested(|writer| writer.query(query, parent, names))?;
                self.layout.push(")");
                Ok(())
            }
            leaf => {
                let plain = ast::Query { body: Box::new(leaf.clone()), ..binder::stepwise::plain_query() };
                self.nested(|writer| writer.query(&plain, parent, names))
            }
        }
    }

    /// The left side, up to where the operator stands; another operation stands in brackets unless it is the same.
    fn left_operand(
        &mut self,
        tree: &SetExpr,
        bracketed: bool,
        parent: Option<&Scope<'_>>,
        names: ColumnNames<'_>,
    ) -> SqlResult<()> {
        if !bracketed || !matches!(without_brackets(tree), SetExpr::SetOperation { .. }) {
            self.set_expr(tree, parent, names)?;
            self.layout.line("", 0, 0, 0);
            return Ok(());
        }
        self.layout.push("(");
        self.layout.line("", layout::STEP, 0, 0);
        self.set_expr(tree, parent, names)?;
        self.layout.line(") ", -layout::STEP, 0, 0);
        Ok(())
    }

    fn right_operand(&mut self, tree: &SetExpr, parent: Option<&Scope<'_>>, names: ColumnNames<'_>) -> SqlResult<()> {
        if !matches!(without_brackets(tree), SetExpr::SetOperation { .. }) {
            self.layout.line("", 0, 0, 0);
            return self.set_expr(tree, parent, names);
        }
        self.layout.push("(");
        self.layout.line("", layout::STEP, 0, 0);
        self.set_expr(tree, parent, names)?;
        self.layout.line(")", -layout::STEP, 0, 0);
        Ok(())
    }

    /// FOR UPDATE and its like, with the tables that they are about.
    fn locks(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<()> {
        for clause in &query.locks {
            let (strength, table) = parser::lock_target(clause);
            let wanted = table.map(fold);
            let tables = scope.tables.iter().filter(|found| wanted.as_ref().is_none_or(|name| found.alias == *name));
            for table in tables {
                self.layout.clause(&format!(" {}", strength.clause()), 0);
                let name = table.shown.as_ref().unwrap_or(&table.alias);
                self.layout.push(&format!(" OF {}", types::quote::quote_identifier(name)));
                self.layout.push(match clause.nonblock {
                    None => "",
                    Some(ast::NonBlock::Nowait) => " NOWAIT",
                    Some(ast::NonBlock::SkipLocked) => " SKIP LOCKED",
                });
            }
        }
        Ok(())
    }
}

/// A query in brackets that has nothing but a body.
fn without_brackets(tree: &SetExpr) -> &SetExpr {
    match tree {
        SetExpr::Query(query)
            if query.with.is_none()
                && query.order_by.is_none()
                && query.limit_clause.is_none()
                && query.fetch.is_none()
                && query.locks.is_empty() =>
        {
            without_brackets(&query.body)
        }
        other => other,
    }
}
