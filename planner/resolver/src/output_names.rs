//! Names of output columns that the statement does not name.

use parser::fold;
use sqlparser::ast::{self, Expr as E};

use crate::{data_types, user_types::bare_name};

/// The name PostgreSQL gives a column of this expression.
pub fn output_name(tree: &ast::Expr) -> String {
    name(tree).unwrap_or_else(|| "?column?".to_owned())
}

/// The same for an expression of an index; `None` where it has no name.
pub fn expression_name(tree: &ast::Expr) -> Option<String> {
    name(tree)
}

fn name(tree: &ast::Expr) -> Option<String> {
    let fixed = |name: &str| Some(name.to_owned());
    match tree {
        E::Identifier(ident) => Some(fold(ident)),
        E::CompoundIdentifier(parts) => parts.last().map(fold),
        E::CompoundFieldAccess { root, access_chain } => {
            let field = access_chain.iter().rev().find_map(|access| match access {
                ast::AccessExpr::Dot(E::Identifier(field)) => Some(fold(field)),
                _ => None,
            });
            field.or_else(|| name(root))
        }
        E::QualifiedWildcard(name, _) => name.0.last()?.as_ident().map(fold),
        E::Nested(inner) | E::Collate { expr: inner, .. } => name(inner),
        // IS DOCUMENT is an operator to whoever writes it.
        E::Function(function) => {
            let name = function
                .name
                .0
                .last()?
                .as_ident()
                .map(fold)
                .filter(|name| name != "xmldocument" && name != "sql_json_is");
            name.map(|name| called(&name))
        }
        E::Cast { expr, data_type, .. } => own_name(expr).or_else(|| type_name(data_type)),
        E::TypedString(typed) => type_name(&typed.data_type),
        E::Interval(_) => fixed("interval"),
        E::Case { else_result, .. } => match else_result.as_deref().and_then(own_name) {
            Some(name) => Some(name),
            None => fixed("case"),
        },
        E::Array(_) => fixed("array"),
        E::Exists { .. } => fixed("exists"),
        E::Tuple(_) => fixed("row"),
        E::Extract { .. } => fixed("extract"),
        E::Position { .. } => fixed("position"),
        E::Substring { shorthand, .. } => fixed(if *shorthand { "substr" } else { "substring" }),
        E::Trim { trim_where, .. } => fixed(match trim_where {
            Some(ast::TrimWhereField::Leading) => "ltrim",
            Some(ast::TrimWhereField::Trailing) => "rtrim",
            _ => "btrim",
        }),
        E::Overlay { .. } => fixed("overlay"),
        E::Ceil { .. } => fixed("ceil"),
        E::Floor { .. } => fixed("floor"),
        E::AtTimeZone { .. } => fixed("timezone"),
        E::BinaryOp { op: ast::BinaryOperator::Overlaps, .. } => fixed("overlaps"),
        E::IsNormalized { negated: false, .. } => fixed("is_normalized"),
        E::Subquery(query) => subquery_name(&query.body),
        _ => None,
    }
}

impl crate::Resolver<'_> {
    /// Whether a column is a bare TRUE or FALSE that a stored query may refer to as `bool`, which the first release called it.
    pub fn is_legacy_boolean(&self, tree: &ast::Expr) -> bool {
        let says_bool =
            |text: &str| text.split(|c: char| !c.is_alphanumeric()).any(|word| word.eq_ignore_ascii_case("bool"));
        matches!(tree, ast::Expr::Value(value) if matches!(value.value, ast::Value::Boolean(_)))
            && self.stored.as_ref().is_some_and(|view| says_bool(&view.query))
    }
}

/// What a value is called after the type it is cast to; an array after its element.
fn type_name(data_type: &ast::DataType) -> Option<String> {
    let Ok(found) = data_types::sql_type(data_type, &|_, _| None) else { return bare_name(data_type) };
    let found = found.element().unwrap_or(found).declared();
    found.type_info().map(|info| info.name.to_owned())
}

/// The name that an expression keeps when it is cast: not that of another cast or a CASE, which are weak.
fn own_name(tree: &ast::Expr) -> Option<String> {
    match tree {
        E::Nested(inner) | E::Collate { expr: inner, .. } | E::Cast { expr: inner, .. } => own_name(inner),
        E::Case { else_result, .. } => else_result.as_deref().and_then(own_name),
        E::TypedString(_) | E::Interval(_) | E::Value(_) => None,
        other => name(other),
    }
}

/// Names that the grammar gives some calls.
fn called(name: &str) -> String {
    match name.strip_prefix(parser::SQL_JSON) {
        Some("parse") => "json".to_owned(),
        Some(form) => format!("json_{form}"),
        None => name.to_owned(),
    }
}

/// A scalar subquery is named after its column.
fn subquery_name(body: &ast::SetExpr) -> Option<String> {
    match body {
        ast::SetExpr::Select(select) => match select.projection.first()? {
            ast::SelectItem::UnnamedExpr(expr) => name(expr),
            ast::SelectItem::ExprWithAlias { alias, .. } => Some(fold(alias)),
            _ => None,
        },
        ast::SetExpr::Query(query) => subquery_name(&query.body),
        ast::SetExpr::SetOperation { left, .. } => subquery_name(left),
        ast::SetExpr::Values(_) => Some("column1".to_owned()),
        _ => None,
    }
}
