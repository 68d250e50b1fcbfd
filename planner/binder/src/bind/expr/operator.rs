//! Operators.

use std::borrow::Cow;

use parser::fold;
use plan::{Expr, limits::check_items, worded::in_words};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult};
use sqlparser::ast::{self, BinaryOperator, UnaryOperator};
use types::{Datum, Oid, SqlType};

use crate::bind::{Binder, scope::Scope};

impl Binder<'_> {
    pub(super) fn binary(
        &mut self,
        left: &ast::Expr,
        op: &BinaryOperator,
        right: &ast::Expr,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        match op {
            BinaryOperator::And | BinaryOperator::Or => self.connective(left, op, right, scope),
            BinaryOperator::Overlaps => self.overlaps(left, right, scope),
            _ => {
                let symbol = symbol(op);
                if let Some(expr) = self.row_comparison(left, &symbol, right, scope)? {
                    return Ok(expr);
                }
                let left_expr = self.expr(left, scope)?;
                let right_expr = self.expr(right, scope)?;
                if let BinaryOperator::PGCustomBinaryOperator(parts) = op
                    && let [schema, _] = parts.as_slice()
                {
                    if schema == "pg_catalog" {
                        return self.operator_among(&symbol, left_expr, right_expr, false);
                    }
                    let operands = [left_expr.clone(), right_expr.clone()];
                    if let Some(call) = self.operator_of_schema(schema, &symbol, &operands)? {
                        return Ok(call);
                    }
                }
                self.operator(&symbol, left_expr, right_expr)
            }
        }
    }

    /// AND and OR, whose chains become one node.
    fn connective(
        &mut self,
        left: &ast::Expr,
        op: &BinaryOperator,
        right: &ast::Expr,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let clause = if *op == BinaryOperator::And { "AND" } else { "OR" };
        // The next operand is last. Brackets in front of a chain say nothing; those further right are kept for showing it.
        let mut trees = vec![right, left];
        let mut conditions = Vec::new();
        while let Some(tree) = trees.pop() {
            let bare = if conditions.is_empty() { without_brackets(tree) } else { tree };
            if let ast::Expr::BinaryOp { left, op: inner, right } = bare
                && inner == op
            {
                trees.extend([&**right, &**left]);
                continue;
            }
            match (self.boolean(tree, clause, scope)?, op) {
                (Expr::And(inner), BinaryOperator::And) | (Expr::Or(inner), BinaryOperator::Or)
                    if !self.keeps_conversions =>
                {
                    conditions.extend(inner);
                }
                (condition, _) => conditions.push(condition),
            }
        }
        Ok(if *op == BinaryOperator::And { Expr::And(conditions) } else { Expr::Or(conditions) })
    }

    /// Applies a binary operator, converting both sides as PostgreSQL's resolution says.
    pub(in crate::bind) fn operator(&mut self, symbol: &str, left: Expr, right: Expr) -> SqlResult<Expr> {
        let own = self.resolver.own_operators(symbol).next().is_some();
        self.operator_among(symbol, left, right, own)
    }

    /// `own`: also operators that the catalog defines.
    fn operator_among(&mut self, symbol: &str, left: Expr, right: Expr, own: bool) -> SqlResult<Expr> {
        let is_text = |expr: &Expr| {
            let oid = expr.sql_type().oid;
            oid == Oid::UNKNOWN || matches!(oid.category(), Some((types::Category::String, _)))
        };
        let is_array = |expr: &Expr| expr.sql_type().oid.element_type().is_some();
        let (left, right) = match symbol {
            "||" if !is_array(&left) && !is_array(&right) && (is_text(&left) || is_text(&right)) => {
                (self.shown(left)?, self.shown(right)?)
            }
            _ => (left, right),
        };
        let (left_type, right_type) = (left.sql_type(), right.sql_type());
        // A literal or parameter is taken for what stands on the other side.
        let taken = |own: SqlType, other: SqlType| if own.oid == Oid::UNKNOWN { other.oid } else { own.oid };
        if own
            && !Resolver::is_builtin_operator(symbol, taken(left_type, right_type), taken(right_type, left_type))
            && let Some(call) = self.own_operator(symbol, &[left.clone(), right.clone()], true)?
        {
            return Ok(call);
        }
        if symbol == "#="
            && let Some(row) = self.hstore_call("populate_record", &[left.clone(), right.clone()])?
        {
            return Ok(row);
        }
        let extensions = self.resolver.extensions();
        let found = match functions::resolve_operator_with(symbol, Some(left_type), right_type, extensions) {
            Ok(found) => found,
            Err(error) => {
                if own && let Some(call) = self.own_operator(symbol, &[left.clone(), right.clone()], false)? {
                    return Ok(call);
                }
                let resolve =
                    |types: &[SqlType]| functions::resolve_operator_with(symbol, Some(types[0]), types[1], extensions);
                return self.with_own_casts(&[left, right], resolve)?.ok_or(error);
            }
        };
        self.calling(found.function.name, found.function.args, found.function.variadic);
        let left = self.argument(left, found.args[0])?;
        let right = self.argument(right, found.args[1])?;
        Ok(Expr::Call { function: found.function, args: vec![left, right], sql_type: found.result })
    }

    /// Converts an argument to the type a resolved function takes.
    pub(in crate::bind) fn argument(&mut self, expr: Expr, target: SqlType) -> SqlResult<Expr> {
        if expr.sql_type().oid == target.oid {
            return Ok(expr);
        }
        self.coerce(expr, SqlType::new(target.oid), types::CastContext::Implicit)
    }

    pub(super) fn unary(&mut self, op: UnaryOperator, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        if op == UnaryOperator::Not {
            let condition = self.boolean(tree, "NOT", scope)?;
            return Ok(Expr::Not(Box::new(condition)));
        }
        self.prefix_operator(&op.to_string(), tree, scope)
    }

    /// An operator in front of its only operand.
    pub(super) fn prefix_operator(&mut self, symbol: &str, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        // The least integer of a type has no positive counterpart in it.
        if let ("-", ast::Expr::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), .. })) = (symbol, tree)
            && matches!(digits.as_str(), "2147483648" | "9223372036854775808")
        {
            return crate::bind::expr::literal::number(&format!("-{digits}"));
        }
        let operand = self.expr(tree, scope)?;
        if symbol == "-"
            && let Some(negated) = negated(&operand)
        {
            return Ok(negated);
        }
        if let Some(call) = self.own_operator(symbol, std::slice::from_ref(&operand), true)? {
            return Ok(call);
        }
        let found = functions::resolve_operator_with(symbol, None, operand.sql_type(), self.resolver.extensions())?;
        self.calling(found.function.name, found.function.args, found.function.variadic);
        let operand = self.argument(operand, found.args[0])?;
        Ok(Expr::Call { function: found.function, args: vec![operand], sql_type: found.result })
    }

    /// Comparison of rows, column by column.
    fn row_comparison(
        &mut self,
        left: &ast::Expr,
        symbol: &str,
        right: &ast::Expr,
        scope: &Scope<'_>,
    ) -> SqlResult<Option<Expr>> {
        if !matches!(symbol, "=" | "<>" | "<" | "<=" | ">" | ">=") {
            return Ok(None);
        }
        let (Some(left_items), Some(right_items)) = (row_of(left), row_of(right)) else {
            if let (Some(items), ast::Expr::Subquery(query)) = (row_of(left), right) {
                return self.row_subquery(&items, symbol, query, scope).map(Some);
            }
            return Ok(None);
        };
        let (left, right) = (self.row_exprs(&left_items, scope)?, self.row_exprs(&right_items, scope)?);
        self.compare_rows(left, symbol, right).map(Some)
    }

    /// The items of a row constructor, with the columns of `t` for `t.*`.
    pub(super) fn row_exprs(&mut self, items: &[RowItem<'_>], scope: &Scope<'_>) -> SqlResult<Vec<Expr>> {
        self.expanded(items.iter().map(AsRef::as_ref), scope)
    }

    /// `(a, b) op (c, d)` spelled out.
    pub(super) fn compare_rows(&mut self, left: Vec<Expr>, symbol: &str, right: Vec<Expr>) -> SqlResult<Expr> {
        check_items(left.len(), "columns in rows that are compared")?;
        if left.len() != right.len() {
            return Err(SqlError::new(
                sql_error::SqlState::SyntaxError,
                "unequal number of entries in row expressions",
            ));
        }
        let is_empty = left.is_empty();
        let pairs = left.into_iter().zip(right);
        match symbol {
            "=" | "<>" if !is_empty => {
                let parts = pairs.map(|(l, r)| self.operator(symbol, l, r)).collect::<SqlResult<Vec<_>>>()?;
                Ok(combine(parts, symbol == "="))
            }
            _ => {
                // The last column decides with the operator itself, the ones before strictly.
                let strict = &symbol[..1];
                let mut pairs: Vec<_> = pairs.collect();
                let Some((l, r)) = pairs.pop() else {
                    return Err(SqlError::new(
                        sql_error::SqlState::FeatureNotSupported,
                        "cannot compare rows of zero length",
                    ));
                };
                let mut result = self.operator(symbol, l, r)?;
                for (l, r) in pairs.into_iter().rev() {
                    let before = self.operator(strict, l.clone(), r.clone())?;
                    let equal = self.operator("=", l, r)?;
                    result = Expr::Or(vec![before, Expr::And(vec![equal, result])]);
                }
                Ok(result)
            }
        }
    }

    fn overlaps(&mut self, left: &ast::Expr, right: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        let (Some(left), Some(right)) = (row_of(left), row_of(right)) else {
            return Err(SqlError::new(sql_error::SqlState::SyntaxError, "OVERLAPS needs two rows of two values"));
        };
        let args = self.row_exprs(&[left, right].concat(), scope)?;
        let found = self.call("overlaps", args)?;
        Ok(if self.keeps_conversions { in_words(found) } else { found })
    }
}

/// One condition, or several joined by AND (`conjunction`) or OR.
pub(super) fn combine(mut parts: Vec<Expr>, conjunction: bool) -> Expr {
    match (parts.len(), conjunction) {
        (1, _) => parts.remove(0),
        (_, true) => Expr::And(parts),
        (_, false) => Expr::Or(parts),
    }
}

fn without_brackets(tree: &ast::Expr) -> &ast::Expr {
    match tree {
        ast::Expr::Nested(inner) => without_brackets(inner),
        other => other,
    }
}

/// An item of a row constructor. In `ROW(t.*)` the syntax tree has no expression to borrow.
pub(super) type RowItem<'t> = Cow<'t, ast::Expr>;

/// Items of a row constructor.
pub(super) fn row_of(tree: &ast::Expr) -> Option<Vec<RowItem<'_>>> {
    match tree {
        ast::Expr::Tuple(items) => Some(items.iter().map(Cow::Borrowed).collect()),
        ast::Expr::Nested(inner) => row_of(inner),
        ast::Expr::Function(function) if is_row(function) => match &function.args {
            ast::FunctionArguments::List(list) => list
                .args
                .iter()
                .map(|arg| match arg {
                    ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(expr)) => Some(Cow::Borrowed(expr)),
                    ast::FunctionArg::Unnamed(ast::FunctionArgExpr::QualifiedWildcard(name)) => {
                        let star = ast::helpers::attached_token::AttachedToken::empty();
                        Some(Cow::Owned(ast::Expr::QualifiedWildcard(name.clone(), star)))
                    }
                    _ => None,
                })
                .collect(),
            _ => None,
        },
        _ => None,
    }
}

pub(super) fn is_row(function: &ast::Function) -> bool {
    match function.name.0.as_slice() {
        [name] => name.as_ident().is_some_and(|name| name.quote_style.is_none() && fold(name) == "row"),
        _ => false,
    }
}

/// The operator's symbol.
pub(super) fn symbol(op: &BinaryOperator) -> String {
    match op {
        // `OPERATOR(pg_catalog.~)`
        BinaryOperator::PGCustomBinaryOperator(parts) => parts.last().cloned().unwrap_or_default(),
        BinaryOperator::NotEq => "<>".to_owned(),
        other => other.to_string(),
    }
}

/// A number constant with its sign changed; `None` for all else and where that would overflow.
fn negated(expr: &Expr) -> Option<Expr> {
    let Expr::Constant { value, sql_type } = expr else { return None };
    let value = match value {
        Datum::Int4(value) => Datum::Int4(value.checked_neg()?),
        Datum::Int8(value) => Datum::Int8(value.checked_neg()?),
        Datum::Numeric(value) if sql_type.oid == Oid::NUMERIC => Datum::Numeric(value.neg()),
        _ => return None,
    };
    Some(Expr::Constant { value, sql_type: *sql_type })
}
