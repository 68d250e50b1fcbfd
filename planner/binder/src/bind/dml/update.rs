//! UPDATE and DELETE.

use std::{borrow::Cow, sync::Arc};

use catalog::{Identity, PolicyCommand, SystemColumn, TableDescriptor, rights::Privileges};
use parser::{fold, pg_syntax::PgExpr};
use plan::{CursorName, Delete, Expr, Field, JoinKind, Query, Relation, SHARED_ROW, SubqueryKind, TableScan, Update};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, AssignmentTarget};
use types::SqlType;

use crate::bind::{
    Binder,
    dml::{
        Event, Shown, Target, check_constraints, generated_columns, is_default, parts::Place, target_defaults,
        through_view::parts,
    },
    expr::{columns::missing_table, whole_row::field_at},
    from, joins, policies,
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
};

impl Binder<'_> {
    pub(in crate::bind) fn update(&mut self, update: &ast::Update, with: Option<&ast::With>) -> SqlResult<Update> {
        if update.or.is_some()
            || !update.order_by.is_empty()
            || update.limit.is_some()
            || !update.table.joins.is_empty()
        {
            return Err(SqlError::new(SqlState::SyntaxError, "syntax error: clause of another SQL dialect"));
        }
        let from = match &update.from {
            None => None,
            Some(ast::UpdateTableFromKind::AfterSet(from)) => Some(from),
            Some(ast::UpdateTableFromKind::BeforeSet(_)) => {
                return Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \"FROM\""));
            }
        };
        let ctes = self.with_inherited(with)?;
        let Sources { written, target, view, from, scope } =
            self.target_and_sources(&update.table.relation, from, Event::Update)?;
        scope.clause.set(Clause::Set);
        let assignments = self.assignments_to(&written, &update.assignments, &scope)?;
        assignments.iter().for_each(|(at, _)| written.shown.note_update(*at));
        scope.clause.set(Clause::Where);
        let (mut condition, cursor) = self.which_rows(update.selection.as_ref(), &written, &scope)?;
        self.compare_target_keys_for_ctids(condition.as_mut(), &target);
        let returning = self.returning(update.returning.as_ref(), scope, target.table.columns.len())?;
        self.ctes.pop();
        let condition = self.narrowed(condition, &written.shown, PolicyCommand::Update)?;
        Ok(Update {
            ctes,
            view,
            from,
            cursor,
            row_checks: self.acting_as(written.shown.writer(), |binder| {
                binder.row_checks(&target.table, PolicyCommand::Update, written.shown.is_read())
            })?,
            assignments,
            defaults: target_defaults(&self.resolver, &written)?,
            condition,
            view_checks: written.shown.checks,
            generated: generated_columns(&self.resolver, &target.table)?,
            checks: check_constraints(&self.resolver, &target.table)?,
            returning,
            target,
        })
    }

    pub(in crate::bind) fn delete(&mut self, delete: &ast::Delete, with: Option<&ast::With>) -> SqlResult<Delete> {
        let (ast::FromTable::WithFromKeyword(tables) | ast::FromTable::WithoutKeyword(tables)) = &delete.from;
        let [table] = tables.as_slice() else {
            return Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \",\""));
        };
        let foreign = !delete.tables.is_empty()
            || !delete.order_by.is_empty()
            || delete.limit.is_some()
            || !table.joins.is_empty()
            || matches!(delete.from, ast::FromTable::WithoutKeyword(_));
        if foreign {
            return Err(SqlError::new(SqlState::SyntaxError, "syntax error: clause of another SQL dialect"));
        }
        let ctes = self.with_inherited(with)?;
        let Sources { written, target, view, from: using, scope } =
            self.target_and_sources(&table.relation, delete.using.as_ref(), Event::Delete)?;
        scope.clause.set(Clause::Where);
        let (mut condition, cursor) = self.which_rows(delete.selection.as_ref(), &written, &scope)?;
        self.compare_target_keys_for_ctids(condition.as_mut(), &target);
        let returning = self.returning(delete.returning.as_ref(), scope, target.table.columns.len())?;
        self.ctes.pop();
        let condition = self.narrowed(condition, &written.shown, PolicyCommand::Delete)?;
        Ok(Delete { ctes, target, view, using, condition, cursor, returning })
    }

    /// WHERE: a condition, or the cursor of CURRENT OF.
    fn which_rows(
        &mut self,
        selection: Option<&ast::Expr>,
        written: &Target,
        scope: &Scope<'_>,
    ) -> SqlResult<(Option<Expr>, Option<CursorName>)> {
        match selection {
            None => Ok((None, None)),
            Some(tree) => match tree.current_of() {
                Some(_) if !written.shown.is_table() => {
                    let message = "WHERE CURRENT OF on a view is not implemented";
                    Err(SqlError::new(SqlState::FeatureNotSupported, message))
                }
                Some(cursor) => {
                    let written = fold(cursor);
                    let variable = self.variables.and_then(|variables| variables.find(std::slice::from_ref(&written)));
                    let variable = variable.filter(
                        |found| matches!(found.of, resolver::VariableType::Value(of) if of.oid == types::Oid::TEXT),
                    );
                    Ok((None, Some(CursorName { written, variable: variable.map(|found| found.parameter) })))
                }
                None => Ok((Some(self.boolean(tree, "WHERE", scope)?), None)),
            },
        }
    }

    /// The condition behind those of policies and views for the rows that a statement changes. Policies are looked at first.
    fn narrowed(&mut self, condition: Option<Expr>, shown: &Shown, command: PolicyCommand) -> SqlResult<Option<Expr>> {
        let commands = [PolicyCommand::Select, command];
        let commands = &commands[usize::from(!shown.is_read())..];
        let visible = self.acting_as(shown.writer(), |binder| binder.visible_rows(&shown.table, commands))?;
        let (barred, others) = shown.conditions.split_at(shown.barred);
        let first = policies::barred(visible, barred).into_iter().chain(others.iter().cloned());
        Ok(all_of(first.collect(), condition))
    }

    /// The written table, the relations of FROM or USING, and the names of both.
    fn target_and_sources(
        &mut self,
        target: &ast::TableFactor,
        sources: Option<&Vec<ast::TableWithJoins>>,
        event: Event,
    ) -> SqlResult<Sources> {
        let (written, alias) = self.target(target, event)?;
        // What is done to it is noted where it is written.
        let (target, named, view) = match self.rows_of_view(&written.shown.table, alias)? {
            Some((target, rows)) => (target, None, Some(Box::new(rows))),
            None => {
                let (target, named) = self.scan_written(&written.shown, alias)?;
                (target, Some(named), None)
            }
        };
        let (alias, _) = parts(alias);
        let mut scope = written.shown.scope(self, None, alias.as_deref(), &[]);
        if let Some(named) = named.filter(|_| written.shown.is_table()) {
            let ScopeTable { alias, schema, row, shown, .. } = scope.tables.swap_remove(0);
            let schema = schema.filter(|_| written.shown.known.is_some()).or(named.schema);
            scope.tables = vec![ScopeTable { alias, schema, row, shown, ..named }];
        }
        if written.shown.is_table() {
            scope.add_system(target.system);
        }
        let Some(sources) = sources.filter(|sources| !sources.is_empty()) else {
            return Ok(Sources { written, target, view, from: None, scope });
        };
        let source = match self.from(sources, None) {
            Err(error)
                if matches!(error.state(), SqlState::UndefinedTable | SqlState::UndefinedColumn)
                    && from::reaches_left(sources)
                    && self.from(sources, Some(&scope)).is_ok() =>
            {
                return Err(joins::out_of_reach(&error, &scope.tables[0].alias));
            }
            source => source?,
        };
        let scope = joins::merge(scope, source.scope, JoinKind::Inner)?;
        Ok(Sources { written, target, view, from: Some(source.relation), scope })
    }

    /// The scan of the table that is written to.
    pub(super) fn scan_written(
        &mut self,
        shown: &Shown,
        alias: Option<&ast::TableAlias>,
    ) -> SqlResult<(TableScan, ScopeTable)> {
        let named = self.system_columns();
        // Through a view, its text says what the rows need, and the statement cannot name more.
        if !shown.is_table() {
            self.system_columns.set(Some(shown.system));
        }
        let scan = self.scan(Arc::clone(&shown.table), alias, shown.only, Privileges::NONE);
        self.system_columns.set(Some(named));
        scan
    }

    /// SET clauses that name the columns of a table or of a view over it.
    pub(super) fn assignments_to(
        &mut self,
        written: &Target,
        assignments: &[ast::Assignment],
        scope: &Scope<'_>,
    ) -> SqlResult<Vec<(usize, Expr)>> {
        written.shown.check_writable(assigned_columns(assignments), Event::Update)?;
        let mut given = Cow::Borrowed(assignments);
        if !written.shown.is_table() {
            given.to_mut().iter_mut().for_each(|assignment| match &mut assignment.target {
                AssignmentTarget::ColumnName(name) => written.shown.known_names(std::slice::from_mut(name)),
                AssignmentTarget::Tuple(names) => written.shown.known_names(names),
            });
        }
        let mut bound = self.assignments(&given, &written.names, scope)?;
        // Unlike in an INSERT, the default of a view's column does not fall back on the table's.
        let has_none =
            |at: usize| written.shown.columns.iter().any(|shown| shown.position == Ok(at) && shown.default.is_none());
        for (at, value) in bound.iter_mut().filter(|(at, value)| matches!(value, Expr::Default) && has_none(*at)) {
            if !written.shown.is_table() {
                let column = &written.names.columns[*at];
                *value = self.assign(Expr::null(SqlType::new(column.sql_type.oid)), &column.name, column.sql_type)?;
            }
        }
        check_defaults_only(&written.names, &bound).map(|()| bound)
    }

    /// SET clauses as position and value.
    pub(super) fn assignments(
        &mut self,
        assignments: &[ast::Assignment],
        table: &TableDescriptor,
        scope: &Scope<'_>,
    ) -> SqlResult<Vec<(usize, Expr)>> {
        let mut bound = Assigned::default();
        if let Some(system) = assigned_columns(assignments).find(|name| SystemColumn::named(&fold(name)).is_some()) {
            let message = format!("cannot assign to system column \"{}\"", fold(system));
            return Err(self.resolver.at(system.span, SqlError::new(SqlState::FeatureNotSupported, message)));
        }
        for assignment in assignments {
            match &assignment.target {
                AssignmentTarget::ColumnName(name) => {
                    self.set_one(name, &assignment.value, table, scope, &mut bound)?;
                }
                AssignmentTarget::Tuple(names) if subquery_of(&assignment.value).is_some() => {
                    self.assign_subquery(names, &assignment.value, table, scope, &mut bound)?;
                }
                AssignmentTarget::Tuple(names) => {
                    let values = row_values(&self.resolver, &assignment.value, scope)?;
                    if values.len() != names.len() {
                        let message = "number of columns does not match number of values";
                        return Err(SqlError::new(SqlState::SyntaxError, message));
                    }
                    for (name, value) in names.iter().zip(values) {
                        self.set_one(name, &value, table, scope, &mut bound)?;
                    }
                }
            }
        }
        check_defaults_only(table, &bound.values).map(|()| bound.values)
    }

    /// `(a, b) = (SELECT …)`: each column takes its own from the row that the subquery answers. What runs it sees that the
    /// copies are one.
    fn assign_subquery(
        &mut self,
        names: &[ast::ObjectName],
        tree: &ast::Expr,
        table: &TableDescriptor,
        scope: &Scope<'_>,
        bound: &mut Assigned,
    ) -> SqlResult<()> {
        let query = subquery_of(tree).ok_or_else(|| SqlError::internal("no subquery to assign"))?;
        let query = self.query(query, Some(scope))?;
        if query.fields.len() != names.len() {
            let message = "number of columns does not match number of values";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        let types: Vec<SqlType> = query.fields.iter().map(|field| field.sql_type).collect();
        let column = |(index, sql_type): (usize, &SqlType)| Expr::Column { index, sql_type: *sql_type };
        let row = Expr::Row(types.iter().enumerate().map(column).collect());
        let sql_type = self.row_type(types.iter().map(|of| (String::new(), *of)).collect());
        let name = format!("{SHARED_ROW} {}", bound.values.len());
        let fields = vec![Field { name, sql_type, origin: (0, 0) }];
        let body = Relation::Project { input: Box::new(query.body), exprs: vec![row], fields: fields.clone() };
        let query = Box::new(Query { body, fields, ..query });
        let row = Expr::Subquery { kind: SubqueryKind::Scalar, query, sql_type };
        for (at, name) in names.iter().enumerate() {
            let target = self.assigned(name, table, scope)?;
            let value = field_at(row.clone(), at, types[at])?;
            self.set_value(&target, value, table, bound)?;
        }
        Ok(())
    }

    /// One target of SET with its value.
    fn set_one(
        &mut self,
        name: &ast::ObjectName,
        tree: &ast::Expr,
        table: &TableDescriptor,
        scope: &Scope<'_>,
        bound: &mut Assigned,
    ) -> SqlResult<()> {
        let target = self.assigned(name, table, scope)?;
        if target.is_whole() {
            let value = self.column_value(tree, table, target.column, scope)?;
            return bound.add(&target, value, table);
        }
        let value = if is_default(tree) { Expr::Default } else { self.expr(tree, scope)? };
        self.set_value(&target, value, table, bound)
    }

    /// Assigns a value that is not converted yet.
    fn set_value(
        &mut self,
        target: &Place,
        value: Expr,
        table: &TableDescriptor,
        bound: &mut Assigned,
    ) -> SqlResult<()> {
        let column = &table.columns[target.column];
        let value = match target.is_whole() {
            true => self.assign(value, &column.name, column.sql_type)?,
            false => {
                let before = bound.value_of(target.column).cloned();
                let before = before.unwrap_or(Expr::Column { index: target.column, sql_type: column.sql_type });
                self.assign_part(target, before, value, &column.name)?
            }
        };
        bound.add(target, value, table)
    }
}

/// What SET has assigned so far. Parts of a column may be assigned one after the other.
#[derive(Default)]
pub(super) struct Assigned {
    pub(super) values: Vec<(usize, Expr)>,
    /// Columns of which parts are assigned.
    parts: Vec<usize>,
}

impl Assigned {
    pub(super) fn value_of(&self, column: usize) -> Option<&Expr> {
        self.values.iter().find(|(known, _)| *known == column).map(|(_, value)| value)
    }

    /// 42601 for a column that has a value already, unless both are for parts of it.
    pub(super) fn add(&mut self, target: &Place, value: Expr, table: &TableDescriptor) -> SqlResult<()> {
        let column = target.column;
        let Some((_, known)) = self.values.iter_mut().find(|(known, _)| *known == column) else {
            self.values.push((column, value));
            if !target.is_whole() {
                self.parts.push(column);
            }
            return Ok(());
        };
        if target.is_whole() || !self.parts.contains(&column) {
            let message = format!("multiple assignments to same column \"{}\"", table.columns[column].name);
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        *known = value;
        Ok(())
    }
}

/// What an UPDATE or DELETE works on.
struct Sources {
    written: Target,
    target: TableScan,
    /// The rows of a view whose triggers do the work.
    view: Option<Box<Relation>>,
    /// FROM or USING.
    from: Option<Relation>,
    /// The names of both.
    scope: Scope<'static>,
}

/// The columns that a SET clause names.
pub(in crate::bind) fn assigned_columns(assignments: &[ast::Assignment]) -> impl Iterator<Item = &ast::Ident> {
    let names = assignments.iter().flat_map(|assignment| match &assignment.target {
        AssignmentTarget::ColumnName(name) => std::slice::from_ref(name),
        AssignmentTarget::Tuple(names) => names.as_slice(),
    });
    names.filter_map(|name| name.0.first()?.as_ident())
}

/// The conditions of views, then the statement's own.
fn all_of(mut conditions: Vec<Expr>, own: Option<Expr>) -> Option<Expr> {
    match own {
        Some(Expr::And(parts)) => conditions.extend(parts),
        other => conditions.extend(other),
    }
    match conditions.len() {
        0 => None,
        1 => conditions.pop(),
        _ => Some(Expr::And(conditions)),
    }
}

fn subquery_of(tree: &ast::Expr) -> Option<&ast::Query> {
    match tree {
        ast::Expr::Subquery(query) => Some(query),
        ast::Expr::Nested(inner) => subquery_of(inner),
        _ => None,
    }
}

/// The values of `(a, b) = …`.
fn row_values(resolver: &Resolver<'_>, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Vec<ast::Expr>> {
    let refused = || {
        let message = "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression";
        Err(SqlError::new(SqlState::FeatureNotSupported, message))
    };
    match tree {
        ast::Expr::Tuple(values) => Ok(values.clone()),
        ast::Expr::Nested(inner) => match &**inner {
            ast::Expr::Tuple(values) => Ok(values.clone()),
            _ => refused(),
        },
        ast::Expr::Function(ast::Function { args: ast::FunctionArguments::List(list), .. }) => {
            let mut values = Vec::with_capacity(list.args.len());
            for arg in &list.args {
                match arg {
                    ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(expr)) => values.push(expr.clone()),
                    ast::FunctionArg::Unnamed(ast::FunctionArgExpr::QualifiedWildcard(name)) => {
                        values.extend(columns_named(resolver, name, scope)?);
                    }
                    _ => return refused(),
                }
            }
            Ok(values)
        }
        tree if is_default(tree) => Ok(vec![tree.clone()]),
        _ => refused(),
    }
}

/// `table.*` as its columns.
fn columns_named(resolver: &Resolver<'_>, name: &ast::ObjectName, scope: &Scope<'_>) -> SqlResult<Vec<ast::Expr>> {
    let found = resolver.object_name(name)?;
    let Some((0, table, within)) = scope.find_table(&found.schema, &found.name) else {
        return Err(missing_table(resolver, &found.name, found.span, scope));
    };
    let part = |text: &str| ast::Ident::with_quote('"', text);
    let column = |column: &ScopeColumn| ast::Expr::CompoundIdentifier(vec![part(&found.name), part(&column.name)]);
    Ok(within.shown_columns(table).map(column).collect())
}

/// 428C9 for a value that is assigned to a column which is always generated.
fn check_defaults_only(table: &TableDescriptor, assigned: &[(usize, Expr)]) -> SqlResult<()> {
    for (column, value) in assigned {
        let column_of = &table.columns[*column];
        let always = column_of.generated.is_some() || column_of.identity == Some(Identity::Always);
        if always && !matches!(value, Expr::Default) {
            let message = format!("column \"{}\" can only be updated to DEFAULT", column_of.name);
            let detail = match column_of.generated {
                Some(_) => format!("Column \"{}\" is a generated column.", column_of.name),
                None => {
                    format!("Column \"{}\" is an identity column defined as GENERATED ALWAYS.", column_of.name)
                }
            };
            return Err(SqlError::new(SqlState::GeneratedAlways, message).with_detail(detail));
        }
    }
    Ok(())
}
