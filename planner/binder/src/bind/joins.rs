//! Joins: the names of both sides, conditions, and columns that USING merges.

use parser::fold;
use plan::{Expr, JoinKind, Relation, visit};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, JoinConstraint, JoinOperator, Spanned};

use crate::bind::{
    Binder, budget,
    causes::{DuplicateAlias, UnknownQualifier},
    from::Source,
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
};

impl Binder<'_> {
    pub(super) fn cross<'s>(&mut self, left: Source<'s>, right: Source<'s>) -> SqlResult<Source<'s>> {
        self.combine(left, right, JoinKind::Inner, None)
    }

    /// Joins two sources; `on` is bound over both.
    fn combine<'s>(
        &mut self,
        left: Source<'s>,
        right: Source<'s>,
        kind: JoinKind,
        on: Option<&ast::Expr>,
    ) -> SqlResult<Source<'s>> {
        check_size(&left, &right)?;
        let scope = merge(left.scope, right.scope, kind)?;
        scope.clause.set(Clause::JoinOn);
        let on = on.map(|on| self.boolean(on, "JOIN/ON", &scope)).transpose()?;
        scope.clause.set(Clause::From);
        let (left, right) = (Box::new(left.relation), Box::new(right.relation));
        Ok(Source { relation: Relation::Join { left, right, kind, on }, scope })
    }

    /// An item with another one joined to it.
    pub(super) fn join<'s>(
        &mut self,
        left: Source<'s>,
        join: &ast::Join,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        use JoinOperator as J;
        let (kind, constraint) = match &join.join_operator {
            J::Join(constraint) | J::Inner(constraint) => (JoinKind::Inner, constraint),
            J::CrossJoin(constraint) => (JoinKind::Inner, constraint),
            J::Left(constraint) | J::LeftOuter(constraint) => (JoinKind::Left, constraint),
            J::Right(constraint) | J::RightOuter(constraint) => (JoinKind::Right, constraint),
            J::FullOuter(constraint) => (JoinKind::Full, constraint),
            _ => return Err(SqlError::unsupported("this kind of join")),
        };
        let lateral = matches!(kind, JoinKind::Inner | JoinKind::Left);
        let right = match self.factor(&join.relation, lateral.then_some(&left.scope), parent) {
            Err(error) if !lateral && error.state() == SqlState::UndefinedTable => {
                let found = self.factor(&join.relation, Some(&left.scope), parent).is_ok();
                return Err(if found { wrong_join(&error) } else { error });
            }
            right => right?,
        };
        match constraint {
            JoinConstraint::On(on) => self.combine(left, right, kind, Some(on)),
            JoinConstraint::None if matches!(join.join_operator, J::CrossJoin(_)) => self.cross(left, right),
            JoinConstraint::None => Err(self.resolver.at(
                join.relation.span(),
                SqlError::new(SqlState::SyntaxError, "syntax error: a join needs ON or USING"),
            )),
            JoinConstraint::Using(columns) | JoinConstraint::UsingAlias(columns, _) => {
                let names: Vec<String> =
                    columns.iter().filter_map(|name| name.0.last()?.as_ident()).map(fold).collect();
                let mut joined = self.join_using(left, right, kind, &names)?;
                if let JoinConstraint::UsingAlias(_, alias) = constraint {
                    name_merged(&mut joined.scope, &fold(alias), names.len())?;
                }
                Ok(joined)
            }
            JoinConstraint::Natural => {
                let bare = |scope: &Scope<'_>| -> Vec<String> {
                    scope.columns.iter().filter(|column| column.bare).map(|column| column.name.clone()).collect()
                };
                let theirs = bare(&right.scope);
                let mut names = bare(&left.scope);
                names.retain(|name| theirs.contains(name));
                self.join_using(left, right, kind, &names)
            }
        }
    }

    /// USING: equal columns are compared and stand as one in front of all others.
    fn join_using<'s>(
        &mut self,
        left: Source<'s>,
        right: Source<'s>,
        kind: JoinKind,
        names: &[String],
    ) -> SqlResult<Source<'s>> {
        check_size(&left, &right)?;
        let shift = left.scope.width;
        let mut merged = Vec::with_capacity(names.len());
        let mut conditions = Vec::with_capacity(names.len());
        for (at, name) in names.iter().enumerate() {
            let (l, r) = (using_column(&left.scope, name, "left")?, using_column(&right.scope, name, "right")?);
            if names[..at].contains(name) {
                let message = format!("column name \"{name}\" appears more than once in USING clause");
                return Err(SqlError::new(SqlState::DuplicateColumn, message));
            }
            [l.origin, r.origin].into_iter().for_each(|origin| self.note_column(origin));
            let (l, mut r) = (l.expr.clone(), r.expr.clone());
            shift_columns(&mut r, shift);

            let (left_type, right_type) = (l.sql_type().oid, r.sql_type().oid);
            let (both, sql_type) = self.unify(vec![l.clone(), r.clone()], "JOIN/USING")?;
            conditions.push(self.operator("=", l, r)?);
            let only_left_converted = left_type != sql_type.oid && right_type == sql_type.oid;
            let mut both = both.into_iter();
            let (l, r) = (both.next().unwrap_or(Expr::Default), both.next().unwrap_or(Expr::Default));
            let expr = match kind {
                JoinKind::Inner if only_left_converted => r,
                JoinKind::Inner | JoinKind::Left => l,
                JoinKind::Right => r,
                JoinKind::Full => Expr::Coalesce { args: vec![l, r], sql_type },
            };
            let (name, origin) = (name.clone(), (0, 0));
            merged.push(ScopeColumn { table: None, name, expr, origin, bare: true, read: None, shown: None });
        }
        let mut scope = merge(left.scope, right.scope, kind)?;
        for column in &mut scope.columns {
            column.bare &= !names.contains(&column.name);
        }
        merged.append(&mut scope.columns);
        scope.columns = merged;
        let on = match conditions.len() {
            0 => None,
            1 => conditions.pop(),
            _ => Some(Expr::And(conditions)),
        };
        let (left, right) = (Box::new(left.relation), Box::new(right.relation));
        Ok(Source { relation: Relation::Join { left, right, kind, on }, scope })
    }
}

/// The names of both sides; 42712 when a table name occurs on both.
pub(super) fn merge<'s>(mut left: Scope<'s>, mut right: Scope<'s>, kind: JoinKind) -> SqlResult<Scope<'s>> {
    if matches!(kind, JoinKind::Left | JoinKind::Full) {
        right.tables.iter_mut().for_each(|table| table.nullable = true);
    }
    if matches!(kind, JoinKind::Right | JoinKind::Full) {
        left.tables.iter_mut().for_each(|table| table.nullable = true);
    }
    let visible = |scope: &Scope<'_>| -> Vec<(String, Option<String>)> {
        let tables = scope.tables.iter().filter(|table| !table.hidden);
        tables.map(|table| (table.alias.clone(), table.schema.clone())).collect()
    };
    let known = visible(&left);
    for (alias, schema) in visible(&right) {
        let clash =
            |(a, s): &(String, Option<String>)| *a == alias && (s.is_none() || schema.is_none() || *s == schema);
        if known.iter().any(clash) {
            let message = format!("table name \"{alias}\" specified more than once");
            return Err(SqlError::new(SqlState::DuplicateAlias, message).with_cause(DuplicateAlias(alias)));
        }
    }
    let Scope { mut tables, mut columns, width, parent, .. } = left;
    let first_table = tables.len();
    for mut column in right.columns {
        column.table = column.table.map(|table| table + first_table);
        shift_columns(&mut column.expr, width);
        columns.push(column);
    }
    right.tables.iter_mut().flat_map(|table| &mut table.row).for_each(|column| shift_columns(column, width));
    tables.extend(right.tables);
    Ok(Scope::new(tables, columns, width + right.width, parent, Clause::From))
}

/// Moves an expression's columns `by` positions to the right.
pub(super) fn shift_columns(expr: &mut Expr, by: usize) {
    visit::walk_mut(expr, 0, &mut |node, depth| match node {
        Expr::Column { index, .. } if depth == 0 => *index += by,
        Expr::Outer { depth: level, index, .. } if depth > 0 && *level == depth => *index += by,
        _ => {}
    });
}

/// The error for a lateral reference out of the right side of RIGHT or FULL JOIN.
fn wrong_join(error: &SqlError) -> SqlError {
    let message = match error.cause() {
        Some(UnknownQualifier { name, .. }) => format!("invalid reference to FROM-clause entry for table \"{name}\""),
        None => error.message().to_owned(),
    };
    let refused = SqlError::new(SqlState::InvalidColumnReference, message)
        .with_detail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.");
    match error.fields().position {
        Some(position) => refused.with_position(position),
        None => refused,
    }
}

/// The error for a lateral reference to the table that a statement changes.
pub(super) fn out_of_reach(error: &SqlError, table: &str) -> SqlError {
    let message = format!("invalid reference to FROM-clause entry for table \"{table}\"");
    let detail =
        format!("There is an entry for table \"{table}\", but it cannot be referenced from this part of the query.");
    let cause = UnknownQualifier { name: table.to_owned(), is_hidden: true };
    let refused = SqlError::new(SqlState::InvalidColumnReference, message).with_detail(detail).with_cause(cause);
    match error.fields().position {
        Some(position) => refused.with_position(position),
        None => refused,
    }
}

/// USING (…) AS alias: a name for the merged columns alone, which stand first.
fn name_merged(scope: &mut Scope<'_>, alias: &str, count: usize) -> SqlResult<()> {
    if scope.tables.iter().any(|table| !table.hidden && table.alias == alias) {
        let message = format!("table name \"{alias}\" specified more than once");
        return Err(SqlError::new(SqlState::DuplicateAlias, message));
    }
    let number = scope.tables.len();
    scope.tables.push(ScopeTable::without_rows(alias, "a join"));
    let merged = scope.columns[..count].to_vec();
    scope.columns.extend(merged.into_iter().map(|column| ScopeColumn { table: Some(number), bare: false, ..column }));
    Ok(())
}

fn using_column<'c>(scope: &'c Scope<'_>, name: &str, side: &str) -> SqlResult<&'c ScopeColumn> {
    let mut found = scope.columns.iter().filter(|column| column.bare && column.name == name);
    let Some(column) = found.next() else {
        let message = format!("column \"{name}\" specified in USING clause does not exist in {side} table");
        return Err(SqlError::new(SqlState::UndefinedColumn, message));
    };
    if found.next().is_some() {
        let message = format!("common column name \"{name}\" appears more than once in {side} table");
        return Err(SqlError::new(SqlState::AmbiguousColumn, message));
    }
    column.note();
    Ok(column)
}

fn check_size(left: &Source<'_>, right: &Source<'_>) -> SqlResult<()> {
    budget::check_join(&left.relation, &right.relation)?;
    budget::check_columns(left.scope.width + right.scope.width)
}
