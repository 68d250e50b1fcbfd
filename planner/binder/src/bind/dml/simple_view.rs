//! Which views are simple: those that show rows of one table or view as they are, so that rows can be written through them.

use sqlparser::ast::{self, SetExpr, TableFactor};

use crate::bind::scope::Calls;

/// Why a column cannot be written to.
pub(super) const NO_COLUMN: &str = "View columns that are not columns of their base relation are not updatable.";
pub(super) const SYSTEM_COLUMN: &str = "View columns that refer to system columns are not updatable.";
/// Why a view cannot be written to.
pub(super) const NO_COLUMNS: &str = "Views that have no updatable columns are not automatically updatable.";
pub(super) const SEVERAL: &str =
    "Views that do not select from a single table or view are not automatically updatable.";

/// What of a select list's calls keeps a view from being simple.
pub(super) fn called(calls: &Calls) -> Option<&'static str> {
    let reasons = [
        (!calls.aggregates.is_empty(), "Views that return aggregate functions are not automatically updatable."),
        (!calls.windows.is_empty(), "Views that return window functions are not automatically updatable."),
        (!calls.sets.is_empty(), "Views that return set-returning functions are not automatically updatable."),
    ];
    reasons.iter().find(|(given, _)| *given).map(|(_, why)| *why)
}

/// The SELECT of a query that has nothing else; an error says what else it has.
pub(super) fn plain_select(tree: &ast::Query) -> Result<&ast::Select, &'static str> {
    let select = match &*tree.body {
        SetExpr::Select(select) => select,
        SetExpr::SetOperation { .. } => {
            return Err("Views containing UNION, INTERSECT, or EXCEPT are not automatically updatable.");
        }
        SetExpr::Query(inner) if tree.with.is_none() => return plain_select(inner),
        _ => return Err(SEVERAL),
    };
    let grouped = !matches!(&select.group_by, ast::GroupByExpr::Expressions(groups, _) if groups.is_empty());
    let reasons = [
        (
            matches!(select.distinct, Some(ast::Distinct::Distinct | ast::Distinct::On(_))),
            "Views containing DISTINCT are not automatically updatable.",
        ),
        (grouped, "Views containing GROUP BY are not automatically updatable."),
        (select.having.is_some(), "Views containing HAVING are not automatically updatable."),
        (tree.with.is_some(), "Views containing WITH are not automatically updatable."),
        (
            tree.limit_clause.is_some() || tree.fetch.is_some(),
            "Views containing LIMIT or OFFSET are not automatically updatable.",
        ),
    ];
    match reasons.iter().find(|(given, _)| *given) {
        None => Ok(select),
        Some((_, why)) => Err(why),
    }
}

/// The one relation of a SELECT.
pub(super) fn only_relation(
    select: &ast::Select,
) -> Result<(&ast::ObjectName, Option<&ast::TableAlias>), &'static str> {
    let [item] = select.from.as_slice() else { return Err(SEVERAL) };
    match &item.relation {
        TableFactor::Table { sample: Some(_), .. } if item.joins.is_empty() => {
            Err("Views containing TABLESAMPLE are not automatically updatable.")
        }
        TableFactor::Table { name, alias, args: None, .. } if item.joins.is_empty() => Ok((name, alias.as_ref())),
        _ => Err(SEVERAL),
    }
}
