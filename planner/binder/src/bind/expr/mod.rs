//! Scalar expressions.

mod arguments;
mod arrays;
mod call;
mod collation;
pub(super) mod columns;
mod json_parts;
mod levels;
mod literal;
mod operator;
mod ordered_set;
mod own_operators;
mod own_ranges;
mod places;
mod predicate;
mod similar;
mod special;
mod sql_json;
mod subquery;
pub(super) mod whole_row;

pub use call::function_name;
pub use ordered_set::is_hypothetical;
use parser::fold;
use plan::{Expr, worded::collated};
use resolver::{
    data_types::{self, check_collatable},
    names::is_default,
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, Spanned};
use types::{CastContext, Oid, SqlType};
pub use whole_row::Shape;
pub(super) use whole_row::row_items;

use crate::bind::{
    Binder,
    expr::{columns::missing_table, places::placed},
    scope::Scope,
};

impl Binder<'_> {
    /// Binds an expression. Its type may be unknown when it is an untyped literal or parameter.
    pub fn expr(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        let mark = self.budget.begin_expr()?;
        let mut bound =
            self.nested(|binder| binder.expr_node(tree, scope)).map_err(|error| placed(&self.resolver, tree, error))?;
        // An operator repeats no operand, and to measure each link of a chain would be quadratic.
        if !matches!((tree, &bound), (ast::Expr::BinaryOp { .. }, Expr::Call { .. }) | (ast::Expr::Nested(_), _)) {
            self.budget.end_expr(mark, &mut bound)?;
        }
        Ok(bound)
    }

    /// Binds several expressions.
    pub fn exprs<'t>(
        &mut self,
        trees: impl IntoIterator<Item = &'t ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Vec<Expr>> {
        trees.into_iter().map(|tree| self.expr(tree, scope)).collect()
    }

    fn expr_node(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        use ast::Expr as E;
        match tree {
            E::Identifier(name) if is_default(name) => {
                let message = "DEFAULT is not allowed in this context";
                Err(self.resolver.at(name.span, SqlError::new(SqlState::SyntaxError, message)))
            }
            E::Identifier(name) => self.column(name, scope),
            E::CompoundIdentifier(parts) => self.qualified_column(parts, scope),
            E::CompoundFieldAccess { root, access_chain } => self.subscript(root, access_chain, scope),
            E::Value(value) => self.value(value),
            E::TypedString(typed) => self.typed_string(typed),
            E::Interval(interval) => self.interval(interval),
            E::Nested(inner) => self.expr(inner, scope),
            E::Cast { kind, expr, data_type, .. } => self.cast(kind, expr, data_type, scope),
            E::UnaryOp { op, expr } => self.unary(*op, expr, scope),
            E::Prefixed { prefix, value } => self.prefix_operator(&prefix.value, value, scope),
            E::BinaryOp { left, op, right } => self.binary(left, op, right, scope),
            E::Function(function) => self.function(function, scope),
            E::Case { operand, conditions, else_result, .. } => {
                self.case(operand.as_deref(), conditions, else_result.as_deref(), scope)
            }
            E::Exists { subquery, negated } => self.exists(subquery, *negated, scope),
            E::Subquery(query) => self.scalar_subquery(query, scope),
            E::Tuple(items) => Ok(Expr::Row(self.expanded(items, scope)?)),
            E::Array(array) => self.array(&array.elem, scope),
            E::AnyOp { left, compare_op, right, .. } => self.quantified(left, compare_op, right, false, scope),
            E::AllOp { left, compare_op, right } => self.quantified(left, compare_op, right, true, scope),
            E::Collate { expr, collation } => self.collate(expr, collation, scope),
            E::QualifiedWildcard(name, _) => {
                let name = self.resolver.object_name(name)?;
                match self.whole_row(&name.schema, &name.name, scope) {
                    Some(row) => Ok(row),
                    None => self
                        .row_variable(&name)?
                        .ok_or_else(|| missing_table(&self.resolver, &name.name, name.span, scope)),
                }
            }
            _ => match self.predicate(tree, scope)? {
                Some(expr) => Ok(expr),
                None => self.special(tree, scope),
            },
        }
    }

    /// Binds expressions among which `t.*` stands for all columns of `t`.
    pub(super) fn expanded<'t>(
        &mut self,
        trees: impl IntoIterator<Item = &'t ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Vec<Expr>> {
        let mut bound = Vec::new();
        for tree in trees {
            match tree {
                ast::Expr::QualifiedWildcard(name, _) => {
                    let name = self.resolver.object_name(name)?;
                    let Some((depth, table, found)) = scope.find_table(&name.schema, &name.name) else {
                        let row = self.row_variable(&name)?;
                        let row = row.ok_or_else(|| missing_table(&self.resolver, &name.name, name.span, scope))?;
                        bound.extend(self.row_fields(&row)?.into_iter().map(|(_, field)| field));
                        continue;
                    };
                    bound.extend(found.table_columns(table, depth).into_iter().map(|(_, column)| column));
                }
                tree => bound.push(self.expr(tree, scope)?),
            }
        }
        Ok(bound)
    }

    /// An expression that must be boolean.
    pub fn boolean(&mut self, tree: &ast::Expr, clause: &str, scope: &Scope<'_>) -> SqlResult<Expr> {
        let expr = self.expr(tree, scope)?;
        self.condition(expr, clause).map_err(|error| self.resolver.at(tree.span(), error))
    }

    fn cast(
        &mut self,
        kind: &ast::CastKind,
        tree: &ast::Expr,
        data_type: &ast::DataType,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        if matches!(kind, ast::CastKind::TryCast | ast::CastKind::SafeCast) {
            return Err(SqlError::unsupported("TRY_CAST"));
        }
        let target = self.resolver.sql_type(data_type)?;
        let expr = match (tree, target.oid.element_type()) {
            // An empty ARRAY[] gets its type from the cast around it.
            (ast::Expr::Array(array), Some(_)) if array.elem.is_empty() => {
                return Ok(Expr::Array { elements: Vec::new(), sql_type: target });
            }
            (ast::Expr::Array(array), Some(_)) if target.domain == Oid::INVALID => {
                self.array_of_type(&array.elem, target, scope)?
            }
            (ast::Expr::Array(array), None) if array.elem.is_empty() && functions::element_of(target.oid).is_some() => {
                let message = format!("array is not a valid {}", data_types::type_name(target));
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
            (ast::Expr::Array(array), None) if functions::element_of(target.oid).is_some() => {
                self.vector(&array.elem, target, scope)?
            }
            _ => self.expr(tree, scope)?,
        };
        let is_numeric_constant = matches!(&expr, Expr::Constant { sql_type, .. } if sql_type.oid == Oid::NUMERIC);
        if is_numeric_constant && target.oid == Oid::NUMERIC && target.modifier < 0 {
            return Ok(expr);
        }
        self.coerce(expr, target, CastContext::Explicit)
    }

    fn collate(&mut self, tree: &ast::Expr, collation: &ast::ObjectName, scope: &Scope<'_>) -> SqlResult<Expr> {
        let name = collation.0.last().and_then(|part| part.as_ident()).map(fold).unwrap_or_default();
        let expr = self.expr(tree, scope)?;
        self.resolver.catalog().check_collation(&name)?;
        let expr = self.known_type(expr)?;
        check_collatable(expr.sql_type())?;
        self.note_collation();
        Ok(if self.keeps_conversions || self.keeps_collations() { collated(expr, &name) } else { expr })
    }

    /// Converts to a type implicitly.
    pub(super) fn implicit(&mut self, expr: Expr, oid: Oid) -> SqlResult<Expr> {
        self.coerce(expr, SqlType::new(oid), CastContext::Implicit)
    }
}
