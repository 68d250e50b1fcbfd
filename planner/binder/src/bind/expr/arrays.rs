//! Arrays: constructors, subscripts, ANY and ALL.

use parser::fold;
use plan::Expr;
use resolver::data_types;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, AccessExpr, BinaryOperator, Subscript};
use types::{Oid, SqlType};

use crate::bind::{Binder, expr::operator::symbol, scope::Scope};

/// Dimensions that an array may have.
const DIMENSIONS_MAX: usize = 6;

impl Binder<'_> {
    pub(super) fn array(&mut self, elements: &[ast::Expr], scope: &Scope<'_>) -> SqlResult<Expr> {
        if elements.is_empty() {
            return Err(SqlError::new(SqlState::IndeterminateDatatype, "cannot determine type of empty array")
                .with_hint("Explicitly cast to the desired type, for example ARRAY[]::integer[]."));
        }
        let elements = self.exprs(elements, scope)?;
        let (elements, common) = self.unify(elements, "ARRAY")?;
        let elements = elements.into_iter().map(|element| self.keep_names(element)).collect();
        let sql_type = data_types::array_of(SqlType { modifier: -1, ..common })?;
        Ok(Expr::Array { elements, sql_type })
    }

    /// `ARRAY[…]::type[]`: the type is that of each element, so that text among numbers is read as what it shall be.
    pub(super) fn array_of_type(
        &mut self,
        elements: &[ast::Expr],
        target: SqlType,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let Some(element) = target.element() else { return self.array(elements, scope) };
        let mut values = Vec::with_capacity(elements.len());
        for tree in elements {
            values.push(match tree {
                ast::Expr::Array(inner) => self.array_of_type(&inner.elem, target, scope)?,
                tree => self.expr(tree, scope)?,
            });
        }
        // Where one of them is an array all are, also what was written as text.
        let is_nested = values.iter().any(|value| value.sql_type().oid.element_type().is_some());
        let target_of_each = if is_nested { target } else { element };
        let coerced = values.into_iter().map(|value| match value.sql_type() == target {
            true => Ok(value),
            false => self.coerce(value, target_of_each, types::CastContext::Explicit),
        });
        Ok(Expr::Array { elements: coerced.collect::<SqlResult<_>>()?, sql_type: target })
    }

    /// `ARRAY[…]::oidvector`: an array under another name.
    pub(super) fn vector(&mut self, elements: &[ast::Expr], target: SqlType, scope: &Scope<'_>) -> SqlResult<Expr> {
        let array = functions::element_of(target.oid).and_then(Oid::array_type).map_or(target, SqlType::new);
        let input = Box::new(self.array_of_type(elements, array, scope)?);
        Ok(Expr::Cast { input, sql_type: target, context: types::CastContext::Explicit })
    }

    pub(super) fn subscript(&mut self, root: &ast::Expr, chain: &[AccessExpr], scope: &Scope<'_>) -> SqlResult<Expr> {
        // `t.a[1]` comes as the root `t` followed by a field.
        let fields = chain.iter().take_while(|access| matches!(access, AccessExpr::Dot(_))).count();
        if let ast::Expr::Nested(record) = root
            && fields > 0
        {
            return self.fields_of(record, &chain[..fields], &chain[fields..], scope);
        }
        // `$1.f`
        let ast::Expr::Identifier(first) = root else {
            let value = self.expr(root, scope)?;
            return self.subscripted(value, chain, scope);
        };
        let mut names = vec![first.clone()];
        for access in &chain[..fields] {
            match access {
                AccessExpr::Dot(ast::Expr::Identifier(name)) => names.push(name.clone()),
                _ => return Err(SqlError::unsupported("this kind of field access")),
            }
        }
        let array = if names.len() > 1 { self.qualified_column(&names, scope)? } else { self.expr(root, scope)? };
        self.subscripted(array, &chain[fields..], scope)
    }

    /// `(row).a.b[…]`
    fn fields_of(
        &mut self,
        record: &ast::Expr,
        fields: &[AccessExpr],
        rest: &[AccessExpr],
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let mut names = Vec::with_capacity(fields.len());
        for field in fields {
            match field {
                AccessExpr::Dot(ast::Expr::Identifier(name)) => names.push(name),
                _ => return Err(SqlError::unsupported("this kind of field access")),
            }
        }
        let mut names = names.into_iter();
        let mut value = match record {
            // `(t).a` is `t.a`, and not a field of a row that an outer join has made NULL.
            ast::Expr::Identifier(table)
                if scope.find(None, &fold(table))?.is_none() && scope.find_table(&None, &fold(table)).is_some() =>
            {
                let column = names.next().cloned();
                let parts: Vec<ast::Ident> = [table.clone()].into_iter().chain(column).collect();
                self.qualified_column(&parts, scope)?
            }
            record => self.expr(record, scope)?,
        };
        for name in names {
            value = self.attribute(value, name, scope).map_err(|error| self.resolver.at(name.span, error))?;
        }
        self.subscripted(value, rest, scope)
    }

    /// What stands behind a value, from left to right: subscripts and fields.
    fn subscripted(&mut self, mut value: Expr, mut chain: &[AccessExpr], scope: &Scope<'_>) -> SqlResult<Expr> {
        while let Some(first) = chain.first() {
            let taken = match first {
                AccessExpr::Dot(ast::Expr::Identifier(name)) => {
                    value = self.attribute(value, name, scope).map_err(|error| self.resolver.at(name.span, error))?;
                    1
                }
                AccessExpr::Dot(_) => return Err(SqlError::unsupported("this kind of field access")),
                AccessExpr::Subscript(_) => {
                    let subscripts: Vec<&Subscript> = chain.iter().map_while(subscript_of).collect();
                    value = self.elements(value, &subscripts, scope)?;
                    subscripts.len()
                }
            };
            chain = &chain[taken..];
        }
        Ok(value)
    }

    fn elements(&mut self, array: Expr, subscripts: &[&Subscript], scope: &Scope<'_>) -> SqlResult<Expr> {
        if array.sql_type().oid == Oid::JSONB {
            return self.json_part(array, subscripts, scope);
        }
        if array.sql_type().oid == Oid::HSTORE {
            return self.hstore_part(array, subscripts, scope);
        }
        let of_type = || {
            functions::subscript_type(array.sql_type().oid)
                .map(|oid| SqlType::with_modifier(oid, array.sql_type().modifier))
        };
        let Some(element) = array.sql_type().element().or_else(of_type) else {
            let message = format!(
                "cannot subscript type {} because it does not support subscripting",
                data_types::type_name(array.sql_type())
            );
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        };
        if subscripts.len() > DIMENSIONS_MAX {
            let message = format!(
                "number of array dimensions ({}) exceeds the maximum allowed ({DIMENSIONS_MAX})",
                subscripts.len()
            );
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let bounds = subscripts.iter().map(|subscript| self.subscript_bounds(subscript, scope));
        let indexes = bounds.collect::<SqlResult<Vec<_>>>()?;
        let slice = indexes.iter().any(|(_, upper)| upper.is_some());
        if slice && functions::element_of(array.sql_type().oid).is_none() {
            let message = "slices of fixed-length arrays not implemented";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let sql_type = if slice { array.sql_type() } else { element };
        Ok(Expr::Subscript { array: Box::new(array), indexes, sql_type })
    }

    pub(in crate::bind) fn subscript_bounds(
        &mut self,
        subscript: &Subscript,
        scope: &Scope<'_>,
    ) -> SqlResult<(Option<Expr>, Option<Option<Expr>>)> {
        let mut bound = |tree: &ast::Expr| {
            let expr = self.expr(tree, scope)?;
            self.coerce(expr, SqlType::new(Oid::INT4), types::CastContext::Assignment)
        };
        match subscript {
            Subscript::Index { index } => Ok((Some(bound(index)?), None)),
            Subscript::Slice { lower_bound, upper_bound, stride: None } => Ok((
                lower_bound.as_ref().map(&mut bound).transpose()?,
                Some(upper_bound.as_ref().map(&mut bound).transpose()?),
            )),
            Subscript::Slice { .. } => Err(SqlError::new(SqlState::SyntaxError, "a slice has no stride")),
        }
    }

    /// `x op ANY (…)` and `x op ALL (…)` over an array or a subquery.
    pub(super) fn quantified(
        &mut self,
        left: &ast::Expr,
        op: &BinaryOperator,
        right: &ast::Expr,
        all: bool,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let symbol = symbol(op);
        if let Some(query) = subquery_of(right) {
            return self.quantified_subquery(left, &symbol, query, all, scope);
        }
        let input = self.expr(left, scope)?;
        let array = self.expr(right, scope)?;
        let array = match array.sql_type().oid {
            Oid::UNKNOWN => {
                let element =
                    if input.sql_type().oid == Oid::UNKNOWN { SqlType::new(Oid::TEXT) } else { input.sql_type() };
                // The operator may take another type on its right than on its left.
                let found =
                    functions::resolve_operator(&symbol, Some(element), array.sql_type()).map(|found| found.args[1]);
                let element = found.ok().filter(|taken| taken.oid.array_type().is_some()).unwrap_or(element);
                self.implicit(array, data_types::array_of(SqlType::new(element.oid))?.oid)?
            }
            _ => array,
        };
        let Some(element) = functions::element_of(array.sql_type().oid) else {
            let message = "op ANY/ALL (array) requires array on right side";
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        };
        let found = functions::resolve_operator(&symbol, Some(input.sql_type()), SqlType::new(element))?;
        if found.result.oid != Oid::BOOL {
            let message = "op ANY/ALL (array) requires operator to yield boolean";
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        let input = Box::new(self.argument(input, found.args[0])?);
        let array_type = data_types::array_of(SqlType::new(found.args[1].oid))?;
        let array = Box::new(self.argument(array, array_type)?);
        Ok(Expr::Quantified { input, array, operator: found.function, all })
    }
}

fn subscript_of(access: &AccessExpr) -> Option<&Subscript> {
    match access {
        AccessExpr::Subscript(subscript) => Some(subscript),
        AccessExpr::Dot(_) => None,
    }
}

fn subquery_of(tree: &ast::Expr) -> Option<&ast::Query> {
    match tree {
        ast::Expr::Subquery(query) => Some(query),
        ast::Expr::Nested(inner) => subquery_of(inner),
        _ => None,
    }
}
