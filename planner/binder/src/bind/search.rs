//! SEARCH and CYCLE of recursive WITH queries, as columns that the query computes itself.
//!
//! `WITH RECURSIVE t(a) AS (first UNION ALL second) SEARCH DEPTH FIRST BY a SET o` becomes a query with one more column: the
//! path of rows from the start, to which every round adds its own. CYCLE keeps such a path, too, and ends where a row is
//! in it already. Inside of the second term the added columns have names that nobody can write.

use parser::{fold, parse_expression, parse_query, pg_syntax::PgQuery, recursion::Terms};
use resolver::data_types::check_equality;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, Expr, SelectItem, SetExpr, TableFactor};
use types::quote::quote_identifier;

use crate::bind::{
    Binder,
    scope::{Clause, Scope},
};

/// In front of the added columns' names in the second term.
pub(super) const HIDDEN: char = '\0';

/// What stands for a term in the text of the query around it.
const TERM: &str = "SELECT 1";

/// A WITH query with its clauses spelled out.
pub(super) struct Expanded {
    pub(super) tree: ast::Cte,
    /// How many of its last columns were added.
    pub(super) added: usize,
}

/// Names as they are written in text.
struct Names {
    columns: Vec<String>,
    order: Option<String>,
    mark: Option<String>,
    path: Option<String>,
}

impl Binder<'_> {
    /// The query without SEARCH and CYCLE; `None` if it has neither.
    pub(super) fn expanded_search(
        &mut self,
        cte: &ast::Cte,
        terms: Option<&Terms<'_>>,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Option<Expanded>> {
        let (search, cycle) = (cte.query.search(), cte.query.cycle());
        if search.is_none() && cycle.is_none() {
            return Ok(None);
        }
        let terms = terms.ok_or_else(|| syntax("WITH query is not recursive"))?;
        if let SetExpr::Query(inner) = terms.second
            && inner.with.is_some()
            && matches!(*inner.body, SetExpr::Select(_))
        {
            // It reads the query by way of its own WITH.
            return Err(not_at_top());
        }
        for (term, side) in [(terms.first, "left"), (terms.second, "right")] {
            if !matches!(term, SetExpr::Select(_) | SetExpr::Values(_))
                || matches!((term, side), (SetExpr::Values(_), "right"))
            {
                let message = format!("with a SEARCH or CYCLE clause, the {side} side of the UNION must be a SELECT");
                let state = if side == "left" { SqlState::FeatureNotSupported } else { SqlState::SyntaxError };
                return Err(SqlError::new(state, message));
            }
        }
        let known = self.term(cte.query.with.as_ref(), terms.first, parent)?.fields;
        let given = cte.alias.columns.iter().map(|column| fold(&column.name));
        let columns: Vec<String> =
            given.chain(known.into_iter().skip(cte.alias.columns.len()).map(|field| field.name)).collect();
        check(&columns, search.as_ref(), cycle.as_ref())?;
        if let Some(cycle) = &cycle {
            self.check_marks(cycle)?;
        }
        let quoted = |name: &ast::Ident| quote_identifier(&fold(name)).into_owned();
        let names = Names {
            columns: columns.iter().map(|column| quote_identifier(column).into_owned()).collect(),
            order: search.as_ref().map(|search| quoted(search.order)),
            mark: cycle.as_ref().map(|cycle| quoted(cycle.mark)),
            path: cycle.as_ref().map(|cycle| quoted(cycle.path)),
        };
        let first = around(terms.first.clone(), &first_term(&names, search.as_ref(), cycle.as_ref()))?;
        let inner = with_own_columns(terms.second, &fold(&cte.alias.name), &names, cycle.as_ref())?;
        let second = around(inner, &second_term(&names, search.as_ref(), cycle.as_ref()))?;
        let added = names.added().len();
        let mut tree = cte.clone();
        tree.query.settings = None;
        if let SetExpr::SetOperation { left, right, .. } = &mut *tree.query.body {
            (**left, **right) = (first, second);
        }
        let alias =
            |name: &String| ast::TableAliasColumnDef { name: ast::Ident::with_quote('"', name), data_type: None };
        let own =
            search.iter().map(|search| search.order).chain(cycle.iter().flat_map(|cycle| [cycle.mark, cycle.path]));
        tree.alias.columns = columns.iter().map(alias).chain(own.map(|name| alias(&fold(name)))).collect();
        Ok(Some(Expanded { tree, added }))
    }
}

impl Binder<'_> {
    /// Both marks of CYCLE must be of a type that can be compared.
    fn check_marks(&mut self, cycle: &parser::pg_syntax::Cycle<'_>) -> SqlResult<()> {
        let scope = Scope::empty(Clause::SelectList);
        let marks = vec![self.expr(cycle.marked, &scope)?, self.expr(cycle.unmarked, &scope)?];
        let (_, sql_type) = self.unify(marks, "CYCLE")?;
        check_equality(super::query::known(sql_type))
    }
}

impl Names {
    /// The added columns in order.
    fn added(&self) -> Vec<&String> {
        self.order.iter().chain(&self.mark).chain(&self.path).collect()
    }

    fn of_row(&self) -> String {
        self.columns.iter().map(|column| format!("x.{column}")).collect::<Vec<_>>().join(", ")
    }
}

fn row(columns: &[&ast::Ident]) -> String {
    let columns: Vec<String> = columns.iter().map(|column| format!("x.{}", quote_identifier(&fold(column)))).collect();
    columns.join(", ")
}

/// The query around the first term: every path begins with its rows.
fn first_term(
    names: &Names,
    search: Option<&parser::pg_syntax::Search<'_>>,
    cycle: Option<&parser::pg_syntax::Cycle<'_>>,
) -> String {
    let mut items = names.of_row();
    let mut from = format!("({TERM}) AS x ({})", names.columns.join(", "));
    if let Some(search) = search {
        let columns = row(&search.columns);
        if search.breadth_first {
            items += ", r";
            from += &format!(", LATERAL (SELECT 0::bigint AS depth, {columns}) AS r");
        } else {
            items += &format!(", ARRAY[ROW({columns})]");
        }
    }
    if let Some(cycle) = cycle {
        items += &format!(", {}, ARRAY[ROW({})]", cycle.unmarked, row(&cycle.columns));
    }
    format!("SELECT {items} FROM {from}")
}

/// The query around the second term: its rows go on with the paths that they come from.
fn second_term(
    names: &Names,
    search: Option<&parser::pg_syntax::Search<'_>>,
    cycle: Option<&parser::pg_syntax::Cycle<'_>>,
) -> String {
    let mut items = names.of_row();
    let inside = names.columns.iter().chain(&names.order).chain(&names.path).cloned().collect::<Vec<_>>().join(", ");
    let mut from = format!("({TERM}) AS x ({inside})");
    if let (Some(search), Some(order)) = (search, &names.order) {
        let columns = row(&search.columns);
        if search.breadth_first {
            items += ", r";
            from += &format!(", LATERAL (SELECT (x.{order}).depth + 1 AS depth, {columns}) AS r");
        } else {
            items += &format!(", x.{order} || ROW({columns})");
        }
    }
    if let (Some(cycle), Some(path)) = (cycle, &names.path) {
        let columns = row(&cycle.columns);
        let (marked, unmarked) = (cycle.marked, cycle.unmarked);
        items += &format!(", CASE WHEN ROW({columns}) = ANY (x.{path}) THEN {marked} ELSE {unmarked} END");
        items += &format!(", x.{path} || ROW({columns})");
    }
    format!("SELECT {items} FROM {from}")
}

/// A query's text with a term in its place.
fn around(term: SetExpr, text: &str) -> SqlResult<SetExpr> {
    let mut query = parse_query(text)?;
    if let SetExpr::Select(select) = &mut *query.body
        && let Some(ast::TableWithJoins { relation: TableFactor::Derived { subquery, .. }, .. }) =
            select.from.first_mut()
    {
        *subquery.body = term;
    }
    Ok(*query.body)
}

/// The second term with the added columns of the row that it refers to; rows that end a cycle lead no further.
fn with_own_columns(
    term: &SetExpr,
    name: &str,
    names: &Names,
    cycle: Option<&parser::pg_syntax::Cycle<'_>>,
) -> SqlResult<SetExpr> {
    let SetExpr::Select(select) = term else { return Ok(term.clone()) };
    let mut select = select.clone();
    let factors = select
        .from
        .iter()
        .flat_map(|item| std::iter::once(&item.relation).chain(item.joins.iter().map(|join| &join.relation)));
    let alias = factors.into_iter().find_map(|factor| reference(factor, name)).ok_or_else(not_at_top)?;
    let own = |quoted: &String| {
        let plain = quoted.trim_matches('"').replace("\"\"", "\"");
        Expr::CompoundIdentifier(vec![alias.clone(), ast::Ident::with_quote('"', format!("{HIDDEN}{plain}"))])
    };
    select.projection.extend(names.order.iter().chain(&names.path).map(|column| SelectItem::UnnamedExpr(own(column))));
    if let (Some(cycle), Some(mark)) = (cycle, &names.mark) {
        let mut goes_on = parse_expression(&format!("a <> {}", cycle.marked))?;
        if let Expr::BinaryOp { left, .. } = &mut goes_on {
            **left = own(mark);
        }
        select.selection = Some(match select.selection.take() {
            None => goes_on,
            Some(selection) => Expr::BinaryOp {
                left: Box::new(Expr::Nested(Box::new(selection))),
                op: ast::BinaryOperator::And,
                right: Box::new(goes_on),
            },
        });
    }
    Ok(SetExpr::Select(select))
}

/// The name by which a SELECT knows the query that it refers to.
fn reference(factor: &TableFactor, name: &str) -> Option<ast::Ident> {
    match factor {
        TableFactor::Table { name: table, alias, args: None, .. } => {
            let [part] = table.0.as_slice() else { return None };
            let table = part.as_ident().filter(|table| fold(table) == name)?;
            Some(alias.as_ref().map_or(table, |alias| &alias.name).clone())
        }
        _ => None,
    }
}

fn not_at_top() -> SqlError {
    let message = "with a SEARCH or CYCLE clause, the recursive reference to WITH query must be at the top level of its right-hand SELECT";
    SqlError::new(SqlState::FeatureNotSupported, message)
}

fn syntax(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SyntaxError, message)
}

fn check(
    columns: &[String],
    search: Option<&parser::pg_syntax::Search<'_>>,
    cycle: Option<&parser::pg_syntax::Cycle<'_>>,
) -> SqlResult<()> {
    let listed = |named: &[&ast::Ident], what: &str| {
        for (at, column) in named.iter().enumerate() {
            let name = fold(column);
            if !columns.contains(&name) {
                return Err(syntax(format!("{what} column \"{name}\" not in WITH query column list")));
            }
            if named[..at].iter().any(|known| fold(known) == name) {
                let message = format!("{what} column \"{name}\" specified more than once");
                return Err(SqlError::new(SqlState::DuplicateColumn, message));
            }
        }
        Ok(())
    };
    let free = |name: &ast::Ident, what: &str| match columns.contains(&fold(name)) {
        true => Err(syntax(format!("{what} column name \"{}\" already used in WITH query column list", fold(name)))),
        false => Ok(()),
    };
    if let Some(search) = search {
        listed(&search.columns, "search")?;
        free(search.order, "search sequence")?;
    }
    let Some(cycle) = cycle else { return Ok(()) };
    listed(&cycle.columns, "cycle")?;
    free(cycle.mark, "cycle mark")?;
    free(cycle.path, "cycle path")?;
    let (mark, path, order) = (fold(cycle.mark), fold(cycle.path), search.map(|search| fold(search.order)));
    let same = match () {
        () if mark == path => "cycle mark column name and cycle path column name are the same",
        () if order.as_ref() == Some(&mark) => "search sequence column name and cycle mark column name are the same",
        () if order.as_ref() == Some(&path) => "search sequence column name and cycle path column name are the same",
        () => return Ok(()),
    };
    Err(syntax(same))
}
