//! IS, BETWEEN, IN, LIKE and CASE.

use plan::{Expr, visit};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    expr::{
        operator::{RowItem, combine, row_of},
        whole_row::record_null_test,
    },
    scope::{CallKind, Scope},
};

impl Binder<'_> {
    /// The expression if it is one of the predicates with a syntax of their own.
    pub(super) fn predicate(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Option<Expr>> {
        use ast::Expr as E;
        let truth = |expected, negated| (expected, negated);
        let (input, (expected, negated)) = match tree {
            E::IsNull(input) => return self.null_test(input, false, scope).map(Some),
            E::IsNotNull(input) => return self.null_test(input, true, scope).map(Some),
            E::IsTrue(input) => (input, truth(Some(true), false)),
            E::IsNotTrue(input) => (input, truth(Some(true), true)),
            E::IsFalse(input) => (input, truth(Some(false), false)),
            E::IsNotFalse(input) => (input, truth(Some(false), true)),
            E::IsUnknown(input) => (input, truth(None, false)),
            E::IsNotUnknown(input) => (input, truth(None, true)),
            E::IsDistinctFrom(left, right) => return self.distinct_from(left, right, false, scope).map(Some),
            E::IsNotDistinctFrom(left, right) => return self.distinct_from(left, right, true, scope).map(Some),
            E::Between { expr, negated, low, high } => {
                return self.between(expr, *negated, low, high, scope).map(Some);
            }
            E::In { expr, target: ast::InTarget::List(list), negated, global: false } => {
                return self.in_list(expr, list, *negated, scope).map(Some);
            }
            E::In { expr, target: ast::InTarget::Subquery(subquery), negated, global: false } => {
                return self.in_subquery(expr, subquery, *negated, scope).map(Some);
            }
            E::Like { negated, expr, pattern, escape_char: None, any: true } => {
                let operator =
                    if *negated { ast::BinaryOperator::PGNotLikeMatch } else { ast::BinaryOperator::PGLikeMatch };
                return self.quantified(expr, &operator, pattern, false, scope).map(Some);
            }
            E::ILike { negated, expr, pattern, escape_char: None, any: true } => {
                let operator =
                    if *negated { ast::BinaryOperator::PGNotILikeMatch } else { ast::BinaryOperator::PGILikeMatch };
                return self.quantified(expr, &operator, pattern, false, scope).map(Some);
            }
            E::Like { negated, expr, pattern, escape_char, any: false } => {
                let operator = if *negated { "!~~" } else { "~~" };
                return self.like(operator, expr, pattern, escape_char.as_deref(), scope).map(Some);
            }
            E::ILike { negated, expr, pattern, escape_char, any: false } => {
                let operator = if *negated { "!~~*" } else { "~~*" };
                return self.like(operator, expr, pattern, escape_char.as_deref(), scope).map(Some);
            }
            E::SimilarTo { negated, expr, pattern, escape_char } => {
                return self.similar(*negated, expr, pattern, escape_char.as_deref(), scope).map(Some);
            }
            _ => return Ok(None),
        };
        let input = Box::new(self.boolean(input, "IS", scope)?);
        Ok(Some(Expr::IsBool { input, expected, negated }))
    }

    fn null_test(&mut self, tree: &ast::Expr, negated: bool, scope: &Scope<'_>) -> SqlResult<Expr> {
        if let Some(items) = row_of(tree) {
            // A row is null when all of it is, and not null when none of it is.
            let items = self.row_exprs(&items, scope)?;
            let tests = items.into_iter().map(|item| Expr::IsNull { input: Box::new(item), negated }).collect();
            return Ok(combine(tests, true));
        }
        let input = self.expr(tree, scope)?;
        if input.sql_type().oid.is_row() {
            return record_null_test(input, negated);
        }
        // What is only tested for NULL may be of any type: a parameter's is decided elsewhere.
        let input = if matches!(input, Expr::Parameter { .. }) { input } else { self.known_type(input)? };
        Ok(Expr::IsNull { input: Box::new(input), negated })
    }

    fn distinct_from(
        &mut self,
        left: &ast::Expr,
        right: &ast::Expr,
        negated: bool,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let left = self.expr(left, scope)?;
        let right = self.expr(right, scope)?;
        let found = functions::resolve_operator("=", Some(left.sql_type()), right.sql_type())?;
        if !found.args[0].oid.has_equality() {
            return self.distinct_by_operator(left, right, negated);
        }
        let left = Box::new(self.argument(left, found.args[0])?);
        let right = Box::new(self.argument(right, found.args[1])?);
        Ok(Expr::IsDistinct { left, right, equal: found.function, negated })
    }

    /// For types whose `=` says something else than that values are the same.
    fn distinct_by_operator(&mut self, left: Expr, right: Expr, negated: bool) -> SqlResult<Expr> {
        let null = |expr: &Expr| Expr::IsNull { input: Box::new(expr.clone()), negated: false };
        let both_null = Expr::And(vec![null(&left), null(&right)]);
        let equal = Box::new(self.operator("=", left, right)?);
        let equal = Expr::IsBool { input: equal, expected: Some(true), negated: false };
        let same = Expr::Or(vec![both_null, equal]);
        Ok(if negated { same } else { Expr::Not(Box::new(same)) })
    }

    fn between(
        &mut self,
        tree: &ast::Expr,
        negated: bool,
        low: &ast::Expr,
        high: &ast::Expr,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let input = self.expr(tree, scope)?;
        let low = self.expr(low, scope)?;
        let high = self.expr(high, scope)?;
        let above = self.operator(">=", input.clone(), low)?;
        let below = self.operator("<=", input, high)?;
        let inside = Expr::And(vec![above, below]);
        Ok(if negated { Expr::Not(Box::new(inside)) } else { inside })
    }

    fn in_list(&mut self, tree: &ast::Expr, list: &[ast::Expr], negated: bool, scope: &Scope<'_>) -> SqlResult<Expr> {
        if let Some(items) = row_of(tree)
            && let Some(rows) = list.iter().map(row_of).collect::<Option<Vec<_>>>()
        {
            return self.row_in_list(&items, &rows, negated, scope);
        }
        let input = self.expr(tree, scope)?;
        let items = self.exprs(list, scope)?;
        let mut all = vec![input];
        all.extend(items);
        let types: Vec<SqlType> = all.iter().map(Expr::sql_type).collect();
        if functions::common_type("IN", &types).is_err() {
            return self.equals_any(all, negated);
        }
        let (mut all, common) = self.unify(all, "IN")?;
        let common = SqlType::new(common.oid);
        let found = functions::resolve_operator("=", Some(common), common)?;
        if !common.oid.has_equality() {
            return self.equals_any(all, negated);
        }
        for expr in &mut all {
            *expr = self.argument(std::mem::replace(expr, Expr::Default), found.args[0])?;
        }
        let input = Box::new(all.remove(0));
        Ok(Expr::InList { input, list: all, equal: found.function, negated })
    }

    /// `x = a OR x = b …`, each comparison by itself.
    fn equals_any(&mut self, mut all: Vec<Expr>, negated: bool) -> SqlResult<Expr> {
        let input = all.remove(0);
        let equal = all.into_iter().map(|item| self.operator("=", self.budget.copy(&input)?, item));
        let any = combine(equal.collect::<SqlResult<_>>()?, false);
        Ok(if negated { Expr::Not(Box::new(any)) } else { any })
    }

    fn row_in_list(
        &mut self,
        items: &[RowItem<'_>],
        list: &[Vec<RowItem<'_>>],
        negated: bool,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let left = self.row_exprs(items, scope)?;
        let mut parts = Vec::with_capacity(list.len());
        for candidate in list {
            let right = self.row_exprs(candidate, scope)?;
            let left = left.iter().map(|item| self.budget.copy(item)).collect::<SqlResult<_>>()?;
            parts.push(self.compare_rows(left, "=", right)?);
        }
        let any = combine(parts, false);
        Ok(if negated { Expr::Not(Box::new(any)) } else { any })
    }

    fn like(
        &mut self,
        operator: &str,
        tree: &ast::Expr,
        pattern: &ast::Expr,
        escape: Option<&ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let input = self.expr(tree, scope)?;
        let mut pattern = self.expr(pattern, scope)?;
        if let Some(escape) = escape {
            let escape = self.expr(escape, scope)?;
            pattern = self.call("like_escape", vec![pattern, escape])?;
        }
        self.operator(operator, input, pattern)
    }

    fn similar(
        &mut self,
        negated: bool,
        tree: &ast::Expr,
        pattern: &ast::Expr,
        escape: Option<&ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let input = self.expr(tree, scope)?;
        let mut args = vec![self.expr(pattern, scope)?];
        args.extend(escape.map(|escape| self.expr(escape, scope)).transpose()?);
        let pattern = self.call("similar_to_escape", args)?;
        self.operator(if negated { "!~" } else { "~" }, input, pattern)
    }

    pub(super) fn case(
        &mut self,
        operand: Option<&ast::Expr>,
        branches: &[ast::CaseWhen],
        otherwise: Option<&ast::Expr>,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let operand = operand.map(|operand| self.expr(operand, scope)).transpose()?;
        let operand = operand.map(|operand| self.known_type(operand)).transpose()?;
        let mut conditions = Vec::with_capacity(branches.len());
        let mut results = Vec::with_capacity(branches.len() + 1);
        for branch in branches {
            let condition = match &operand {
                Some(operand) => {
                    let value = self.expr(&branch.condition, scope)?;
                    let equal = self.operator("=", self.budget.copy(operand)?, value)?;
                    if self.keeps_conversions { tested(equal) } else { equal }
                }
                None => self.boolean(&branch.condition, "CASE/WHEN", scope)?,
            };
            conditions.push(condition);
            results.push(self.expr(&branch.result, scope)?);
        }
        results.push(match otherwise {
            Some(otherwise) => self.expr(otherwise, scope)?,
            None => Expr::Constant { value: Datum::Null, sql_type: SqlType::new(Oid::UNKNOWN) },
        });
        refuse_sets(operand.iter().chain(&conditions).chain(&results), "CASE")?;
        // PostgreSQL looks at ELSE first.
        results.rotate_right(1);
        let (mut results, sql_type) = self.unify(results, "CASE")?;
        let otherwise = Box::new(results.remove(0));
        Ok(Expr::Case { branches: conditions.into_iter().zip(results).collect(), otherwise, sql_type })
    }
}

/// 0A000 for a set-returning function where it would run only for some rows.
pub(super) fn refuse_sets<'e>(exprs: impl IntoIterator<Item = &'e Expr>, what: &str) -> SqlResult<()> {
    let is_set = |node: &Expr, depth: usize| {
        depth == 0
            && matches!(node, Expr::Column { index, .. } if matches!(CallKind::of(*index), Some((CallKind::Set, _))))
    };
    if exprs.into_iter().any(|expr| visit::any(expr, &is_set)) {
        let message = format!("set-returning functions are not allowed in {what}");
        let hint = "You might be able to move the set-returning function into a LATERAL FROM item.";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_hint(hint));
    }
    Ok(())
}

/// `operand = value` of a CASE with an operand, to be shown: a row of both.
fn tested(equal: Expr) -> Expr {
    match equal {
        Expr::Call { args, .. } => Expr::Row(args),
        other => other,
    }
}
