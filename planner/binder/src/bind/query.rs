//! Queries: set operations, VALUES, ORDER BY, LIMIT and row locks.

use parser::fold;
use plan::{Expr, Field, Query, Relation, RowLock, SetOperator, SortKey, limits::check_items, visit};
use resolver::data_types::{check_equality, type_name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, SetExpr, SetQuantifier, Spanned},
    tokenizer::Span,
};
use types::{CastContext, Oid, SqlType};

use crate::bind::{
    Binder, budget, nested_locks,
    row_locks::Lockable,
    scope::{Clause, Scope, ScopeTable},
};

/// A query's body while types of its columns may still be unknown.
pub(super) struct Body {
    pub(super) relation: Relation,
    pub(super) fields: Vec<Field>,
    /// What FOR UPDATE finds in its FROM, by name.
    pub(super) lockable: Vec<(String, Lockable)>,
}

/// LIMIT, OFFSET and FETCH, bound.
#[derive(Default)]
pub(super) struct Limits {
    pub(super) limit: Option<Expr>,
    pub(super) offset: Option<Expr>,
    /// WITH TIES: rows that are equal in order to the last one come out, too.
    pub(super) ties: bool,
}

impl Limits {
    /// The body with these limits around it.
    pub(super) fn apply(self, body: Body) -> Body {
        let Self { limit, offset, ties } = self;
        if limit.is_none() && offset.is_none() {
            return body;
        }
        let with_ties = if ties { sort_keys(&body.relation) } else { None };
        let relation = Relation::Limit { input: Box::new(body.relation), limit, offset, with_ties };
        Body { relation, ..body }
    }
}

/// The order of sorted rows.
fn sort_keys(relation: &Relation) -> Option<Vec<SortKey>> {
    match relation {
        Relation::Sort { keys, .. } => Some(keys.clone()),
        Relation::ProjectSet { input, .. } | Relation::Distinct { input, .. } => sort_keys(input),
        _ => None,
    }
}

impl Binder<'_> {
    /// Binds a query. Columns of unknown type become text.
    pub fn query(&mut self, query: &ast::Query, parent: Option<&Scope<'_>>) -> SqlResult<Query> {
        self.with_collations(|binder| {
            let mut bound = binder.open_query(query, parent)?;
            binder.close_types(&mut bound)?;
            Ok(bound)
        })
    }

    /// Unknown columns become text.
    pub(super) fn close_types(&mut self, query: &mut Query) -> SqlResult<()> {
        if query.fields.iter().all(|field| field.sql_type.oid != Oid::UNKNOWN) {
            return Ok(());
        }
        let targets: Vec<SqlType> = query.fields.iter().map(|field| known(field.sql_type)).collect();
        self.convert_query(query, &targets, CastContext::Implicit)
    }

    /// Binds a query whose columns may be of unknown type.
    pub(super) fn open_query(&mut self, query: &ast::Query, parent: Option<&Scope<'_>>) -> SqlResult<Query> {
        let is_nested = !self.ctes.is_empty() || parent.is_some();
        if is_nested && self.locks_for_each_row && !query.locks.is_empty() {
            return self.locking_subquery(query, parent);
        }
        let bound = self.query_with_locks(query, parent)?;
        if is_nested && !bound.locks.is_empty() { Err(nested_locks::refused("this place")) } else { Ok(bound) }
    }

    /// The same, wherever it stands.
    pub(super) fn query_with_locks(&mut self, query: &ast::Query, parent: Option<&Scope<'_>>) -> SqlResult<Query> {
        self.ctes.push(Vec::new());
        let result = self.nested_query(|binder| {
            let ctes = binder.with(query.with.as_ref(), parent)?;
            let (mut body, mut locks) = binder.query_body(query, parent)?;
            binder.take_view_locks(&mut body.relation, &mut locks)?;
            Ok(Query { ctes, fields: body.fields, body: body.relation, locks, shown: None })
        });
        self.ctes.pop();
        result
    }

    /// Binds a query of a WITH that locks rows, for itself: it runs before the statement. Its columns may be of unknown type.
    pub(super) fn locking_query(&mut self, query: &ast::Query) -> SqlResult<Query> {
        let result = self.nested_query(|binder| {
            let ctes = binder.with_inherited(query.with.as_ref())?;
            let (body, locks) = binder.query_body(query, None)?;
            Ok(Query { ctes, fields: body.fields, body: body.relation, locks, shown: None })
        });
        self.ctes.pop();
        result
    }

    /// A query without its WITH.
    fn query_body(&mut self, query: &ast::Query, parent: Option<&Scope<'_>>) -> SqlResult<(Body, Vec<RowLock>)> {
        refuse_foreign_clauses(query)?;
        self.locks_rows |= !query.locks.is_empty();
        let order_by = order_items(query.order_by.as_ref())?;
        let mut body = match &*query.body {
            SetExpr::Select(select) => self.select(select, order_by, query, parent)?,
            other => {
                let body = self.set_expr(other, parent)?;
                let body = self.sort_output(body, order_by)?;
                let scope = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::Limit);
                self.limits(query, &scope)?.apply(body)
            }
        };
        let locks = self.locks(&query.locks, &mut body)?;
        Ok((body, locks))
    }

    /// A SELECT, VALUES, set operation or query in brackets.
    pub(super) fn set_expr(&mut self, tree: &SetExpr, parent: Option<&Scope<'_>>) -> SqlResult<Body> {
        match tree {
            SetExpr::Select(select) => {
                let nothing = plain_query();
                self.select(select, &[], &nothing, parent)
            }
            SetExpr::Query(query) if query.with.is_none() && query.locks.is_empty() => {
                self.nested_query(|binder| binder.query_body(query, parent).map(|(body, _)| body))
            }
            SetExpr::Query(query) => {
                let query = self.open_query(query, parent)?;
                let fields = query.fields.clone();
                let relation = Relation::Derived { query: Box::new(query), lateral: false };
                Ok(Body { relation, fields, lockable: Vec::new() })
            }
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                self.set_operation(left, *op, *set_quantifier, right, parent)
            }
            SetExpr::Values(values) => self.values(values, parent),
            SetExpr::Table(table) => {
                let parts = table.schema_name.iter().chain(&table.table_name).map(|part| part.value.to_lowercase());
                let idents = parts.map(ast::Ident::new).collect::<Vec<_>>();
                let select = format!("SELECT * FROM {}", ast::ObjectName::from(idents));
                let tree = parser::parse_query(&select)?;
                self.set_expr(&tree.body, parent)
            }
            SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_) => {
                Err(SqlError::unsupported("data-modifying statements inside a query"))
            }
        }
    }

    fn set_operation(
        &mut self,
        left: &SetExpr,
        op: ast::SetOperator,
        quantifier: SetQuantifier,
        right: &SetExpr,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Body> {
        let (operator, word) = match op {
            ast::SetOperator::Union => (SetOperator::Union, "UNION"),
            ast::SetOperator::Intersect => (SetOperator::Intersect, "INTERSECT"),
            ast::SetOperator::Except | ast::SetOperator::Minus => (SetOperator::Except, "EXCEPT"),
        };
        let all = match quantifier {
            SetQuantifier::All => true,
            SetQuantifier::Distinct | SetQuantifier::None => false,
            _ => return Err(SqlError::unsupported("BY NAME in set operations")),
        };
        let (mut left_body, mut right_body) =
            self.nested(|binder| Ok((binder.set_expr(left, parent)?, binder.set_expr(right, parent)?)))?;
        if left_body.fields.len() != right_body.fields.len() {
            let message = format!("each {word} query must have the same number of columns");
            return Err(self.resolver.at(right.span(), SqlError::new(SqlState::SyntaxError, message)));
        }
        let mut fields = left_body.fields.clone();
        let mut targets = Vec::with_capacity(fields.len());
        for (at, (field, theirs)) in fields.iter_mut().zip(&right_body.fields).enumerate() {
            let both = [field.sql_type, theirs.sql_type];
            // Untyped on both sides stays so: the query around decides.
            let mut common = match both.iter().all(|one| one.oid == Oid::UNKNOWN) && all {
                true => SqlType::new(Oid::UNKNOWN),
                false => functions::common_type(word, &both)
                    .map_err(|error| self.resolver.at(column_span(right, at), error))?,
            };
            common.modifier = if both[0] == both[1] { both[0].modifier } else { -1 };
            if !all {
                check_equality(common)?;
            }
            field.sql_type = common;
            field.origin = (0, 0);
            targets.push(SqlType::new(common.oid));
        }
        self.convert_body(&mut left_body, &targets, CastContext::Implicit)?;
        self.convert_body(&mut right_body, &targets, CastContext::Implicit)?;
        let (left, right) = (Box::new(left_body.relation), Box::new(right_body.relation));
        let relation = Relation::SetOperation { operator, all, left, right, fields: fields.clone() };
        Ok(Body { relation, fields, lockable: Vec::new() })
    }

    fn values(&mut self, values: &ast::Values, parent: Option<&Scope<'_>>) -> SqlResult<Body> {
        let scope = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::Values);
        let mut rows = Vec::with_capacity(values.rows.len());
        for row in &values.rows {
            rows.push(self.expanded(&row.content, &scope)?);
        }
        let width = rows.first().map_or(0, Vec::len);
        if let Some(other) = rows.iter().position(|row| row.len() != width) {
            let error = SqlError::new(SqlState::SyntaxError, "VALUES lists must all be the same length");
            let place = values.rows[other].content.first().map_or_else(Span::empty, Spanned::span);
            return Err(self.resolver.at(place, error));
        }
        budget::check_columns(width)?;
        let mut fields = Vec::with_capacity(width);
        for column in 0..width {
            let items: Vec<Expr> =
                rows.iter_mut().map(|row| std::mem::replace(&mut row[column], Expr::Default)).collect();
            let untyped = items.iter().all(|item| item.sql_type().oid == Oid::UNKNOWN);
            let (items, sql_type) = match untyped {
                true => (items, SqlType::new(Oid::UNKNOWN)),
                false => self.unify(items, "VALUES")?,
            };
            for (row, item) in rows.iter_mut().zip(items) {
                row[column] = item;
            }
            fields.push(Field { name: format!("column{}", column + 1), sql_type, origin: (0, 0) });
        }
        let relation = Relation::Values { rows, fields: fields.clone() };
        Ok(Body { relation, fields, lockable: Vec::new() })
    }

    /// Converts the columns of a query.
    pub(super) fn convert_query(
        &mut self,
        query: &mut Query,
        targets: &[SqlType],
        context: CastContext,
    ) -> SqlResult<()> {
        let relation = std::mem::replace(&mut query.body, Relation::Unit);
        let fields = std::mem::take(&mut query.fields);
        let mut body = Body { relation, fields, lockable: Vec::new() };
        self.convert_body(&mut body, targets, context)?;
        query.body = body.relation;
        query.fields = body.fields;
        Ok(())
    }

    /// Converts the columns of a body, where they are computed if possible so that literals are read as the type.
    pub(super) fn convert_body(&mut self, body: &mut Body, targets: &[SqlType], context: CastContext) -> SqlResult<()> {
        let same = |field: &Field, target: &SqlType| {
            field.sql_type.oid == target.oid
                && (target.modifier < 0 || field.sql_type.modifier == target.modifier)
                && (target.domain == Oid::INVALID || target.domain == field.sql_type.domain)
        };
        if body.fields.iter().zip(targets).all(|(field, target)| same(field, target)) {
            return Ok(());
        }
        if !self.convert_inside(&mut body.relation, targets, context)? {
            let input = Box::new(std::mem::replace(&mut body.relation, Relation::Unit));
            let columns = body.fields.iter().enumerate();
            let columns = columns.map(|(index, field)| Expr::Column { index, sql_type: field.sql_type });
            let exprs = columns
                .zip(targets)
                .map(|(column, target)| self.coerce(column, *target, context))
                .collect::<SqlResult<Vec<_>>>()?;
            let fields = converted_fields(&body.fields, targets);
            body.relation = Relation::Project { input, exprs, fields };
        }
        body.fields = converted_fields(&body.fields, targets);
        Ok(())
    }

    /// Converts at the place where columns are computed; answers false if there is none.
    fn convert_inside(
        &mut self,
        relation: &mut Relation,
        targets: &[SqlType],
        context: CastContext,
    ) -> SqlResult<bool> {
        match relation {
            Relation::Project { exprs, fields, .. } if exprs.len() == targets.len() => {
                for (expr, target) in exprs.iter_mut().zip(targets) {
                    *expr = self.coerce(std::mem::replace(expr, Expr::Default), *target, context)?;
                }
                *fields = converted_fields(fields, targets);
                Ok(true)
            }
            Relation::Values { rows, fields } => {
                for row in rows {
                    for (expr, target) in row.iter_mut().zip(targets) {
                        *expr = self.coerce(std::mem::replace(expr, Expr::Default), *target, context)?;
                    }
                }
                *fields = converted_fields(fields, targets);
                Ok(true)
            }
            Relation::SetOperation { all: true, operator: SetOperator::Union, left, right, fields } => {
                if !converts_inside(left, targets.len()) || !converts_inside(right, targets.len()) {
                    return Ok(false);
                }
                self.convert_inside(left, targets, context)?;
                self.convert_inside(right, targets, context)?;
                *fields = converted_fields(fields, targets);
                Ok(true)
            }
            Relation::Limit { input, with_ties: None, .. } => self.convert_inside(input, targets, context),
            _ => Ok(false),
        }
    }

    /// ORDER BY over output columns only, as set operations and VALUES have it.
    fn sort_output(&mut self, body: Body, order_by: &[ast::OrderByExpr]) -> SqlResult<Body> {
        if order_by.is_empty() {
            return Ok(body);
        }
        let mut keys = Vec::with_capacity(order_by.len());
        for item in order_by {
            let position = output_position(&item.expr, &body.fields, "ORDER BY");
            let column = match position.map_err(|error| self.resolver.at(item.expr.span(), error))? {
                Some(index) => index,
                None => {
                    // What is wrong with the expression itself comes first.
                    let mut scope = Scope::empty(Clause::OrderBy);
                    scope.add(ScopeTable::plain(""), &body.fields, 0);
                    self.expr(&item.expr, &scope)?;
                    let message = "invalid UNION/INTERSECT/EXCEPT ORDER BY clause";
                    return Err(self
                        .resolver
                        .at(item.expr.span(), SqlError::new(SqlState::FeatureNotSupported, message))
                        .with_detail("Only result column names can be used, not expressions or functions.")
                        .with_hint(
                            "Add the expression/function to every SELECT, or move the UNION into a FROM clause.",
                        ));
                }
            };
            let expr = Expr::Column { index: column, sql_type: body.fields[column].sql_type };
            keys.push(sort_key(expr, &item.options)?);
        }
        Ok(Body { relation: Relation::Sort { input: Box::new(body.relation), keys }, ..body })
    }

    /// LIMIT, OFFSET and FETCH.
    pub(super) fn limits(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Limits> {
        let mut limits = Limits::default();
        match &query.limit_clause {
            None => {}
            Some(ast::LimitClause::LimitOffset { limit: count, offset: skip, limit_by }) if limit_by.is_empty() => {
                limits.limit = count.as_ref().map(|count| self.row_count(count, "LIMIT", scope)).transpose()?;
                limits.offset = skip.as_ref().map(|skip| self.row_count(&skip.value, "OFFSET", scope)).transpose()?;
            }
            Some(_) => {
                return Err(SqlError::new(SqlState::SyntaxError, "LIMIT #,# syntax is not supported")
                    .with_hint("Use separate LIMIT and OFFSET clauses."));
            }
        }
        if let Some(fetch) = &query.fetch {
            limits.limit = Some(match &fetch.quantity {
                Some(count) => self.row_count(count, "LIMIT", scope)?,
                None => Expr::Constant { value: types::Datum::Int8(1), sql_type: SqlType::new(Oid::INT8) },
            });
            limits.ties = fetch.with_ties;
            let is_null =
                |count: &ast::Expr| matches!(count, ast::Expr::Value(value) if value.value == ast::Value::Null);
            if fetch.with_ties && fetch.quantity.as_ref().is_some_and(is_null) {
                let message = "row count cannot be null in FETCH FIRST ... WITH TIES clause";
                return Err(SqlError::new(SqlState::InvalidRowCountInLimitClause, message));
            }
        }
        Ok(limits)
    }

    /// A number of rows, which reads no row but those of queries around this one.
    fn row_count(&mut self, tree: &ast::Expr, clause: &str, scope: &Scope<'_>) -> SqlResult<Expr> {
        scope.clause.set(Clause::Limit);
        let expr = self.expr(tree, scope)?;
        let given = type_name(expr.sql_type());
        let count = self.coerce(expr, SqlType::new(Oid::INT8), CastContext::Assignment).map_err(|error| match error
            .state()
        {
            SqlState::DatatypeMismatch => {
                let message = format!("argument of {clause} must be type bigint, not type {given}");
                self.resolver.at(tree.span(), SqlError::new(SqlState::DatatypeMismatch, message))
            }
            _ => error,
        })?;
        if !visit::columns_of(&count).is_empty() {
            let message = format!("argument of {clause} must not contain variables");
            return Err(self.resolver.at(tree.span(), SqlError::new(SqlState::InvalidColumnReference, message)));
        }
        Ok(count)
    }
}

/// A sort key with PostgreSQL's NULL order. The type must have an order.
pub fn sort_key(expr: Expr, options: &ast::OrderByOptions) -> SqlResult<SortKey> {
    let sql_type = SqlType::new(known(expr.sql_type()).oid);
    // hstore has an order, but other signs for it.
    let compares = || sql_type.oid == Oid::HSTORE || functions::resolve_operator("<", Some(sql_type), sql_type).is_ok();
    if !sql_type.oid.has_order() || !compares() {
        let message = format!("could not identify an ordering operator for type {}", type_name(sql_type));
        let hint = "Use an explicit ordering operator or modify the query.";
        return Err(SqlError::new(SqlState::UndefinedFunction, message).with_hint(hint));
    }
    let descending = options.sort == Some(ast::OrderBySort::Desc);
    Ok(SortKey { expr, descending, nulls_first: options.nulls_first.unwrap_or(descending) })
}

/// Where a column of a query is written.
pub(super) fn column_span(body: &SetExpr, column: usize) -> Span {
    match body {
        SetExpr::Select(select) => select.projection.get(column).map_or_else(|| body.span(), Spanned::span),
        _ => body.span(),
    }
}

/// Unknown becomes text.
pub(super) fn known(sql_type: SqlType) -> SqlType {
    if sql_type.oid == Oid::UNKNOWN { SqlType::new(Oid::TEXT) } else { sql_type }
}

/// Whether a relation has a place where its columns can be converted as they are computed.
fn converts_inside(relation: &Relation, width: usize) -> bool {
    match relation {
        Relation::Project { exprs, .. } => exprs.len() == width,
        Relation::Values { .. } => true,
        Relation::SetOperation { all: true, operator: SetOperator::Union, left, right, .. } => {
            converts_inside(left, width) && converts_inside(right, width)
        }
        Relation::Limit { input, with_ties: None, .. } => converts_inside(input, width),
        _ => false,
    }
}

fn converted_fields(fields: &[Field], targets: &[SqlType]) -> Vec<Field> {
    let convert = |(field, target): (&Field, &SqlType)| {
        let keeps = field.sql_type.oid == target.oid && target.modifier < 0;
        let sql_type = if keeps { field.sql_type } else { *target };
        Field { name: field.name.clone(), sql_type, origin: field.origin }
    };
    fields.iter().zip(targets).map(convert).collect()
}

/// The output column that an ORDER BY or GROUP BY item names or numbers.
///
/// # Errors
/// 42P10 for a number out of range, 42702 for a name that several columns have.
pub(super) fn output_position(tree: &ast::Expr, fields: &[Field], clause: &str) -> SqlResult<Option<usize>> {
    match tree {
        ast::Expr::Value(value) => match &value.value {
            ast::Value::Number(digits, _) if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
                let number: usize = digits.parse().unwrap_or(usize::MAX);
                match number.checked_sub(1).filter(|index| *index < fields.len()) {
                    Some(index) => Ok(Some(index)),
                    None => {
                        let message = format!("{clause} position {digits} is not in select list");
                        Err(SqlError::new(SqlState::InvalidColumnReference, message))
                    }
                }
            }
            ast::Value::Placeholder(_) => Ok(None),
            _ => Err(SqlError::new(SqlState::SyntaxError, format!("non-integer constant in {clause}"))),
        },
        ast::Expr::UnaryOp { op: ast::UnaryOperator::Minus, expr } if is_number(expr) => {
            let message = format!("{clause} position {tree} is not in select list");
            Err(SqlError::new(SqlState::InvalidColumnReference, message))
        }
        ast::Expr::Identifier(ident) => {
            let name = fold(ident);
            let mut matching = fields.iter().enumerate().filter(|(_, field)| field.name == name);
            let first = matching.next().map(|(index, _)| index);
            if matching.next().is_some() {
                return Err(SqlError::new(SqlState::AmbiguousColumn, format!("{clause} \"{name}\" is ambiguous")));
            }
            Ok(first)
        }
        _ => Ok(None),
    }
}

fn is_number(tree: &ast::Expr) -> bool {
    matches!(tree, ast::Expr::Value(value) if matches!(value.value, ast::Value::Number(..)))
}

/// Items of an ORDER BY clause.
pub fn order_items(order_by: Option<&ast::OrderBy>) -> SqlResult<&[ast::OrderByExpr]> {
    match order_by.map(|order_by| &order_by.kind) {
        None => Ok(&[]),
        Some(ast::OrderByKind::Expressions(items)) => {
            check_items(items.len(), "items in ORDER BY").map(|()| &items[..])
        }
        Some(ast::OrderByKind::All(_)) => Err(SqlError::unsupported("ORDER BY ALL")),
    }
}

fn refuse_foreign_clauses(query: &ast::Query) -> SqlResult<()> {
    let foreign = query.for_clause.is_some() || query.format_clause.is_some() || !query.pipe_operators.is_empty();
    if foreign {
        Err(SqlError::new(SqlState::SyntaxError, "syntax error: clause of another SQL dialect"))
    } else {
        Ok(())
    }
}

/// A query with no clauses, for a SELECT that stands inside a set operation.
pub fn plain_query() -> ast::Query {
    let nothing = ast::Values { explicit_row: false, value_keyword: false, rows: Vec::new() };
    parser::grammar::bare_query(None, SetExpr::Values(nothing))
}
