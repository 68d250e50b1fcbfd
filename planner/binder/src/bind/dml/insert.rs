//! INSERT.

use std::{borrow::Cow, ops::ControlFlow, sync::Arc};

use catalog::{ColumnDescriptor, Identity, PolicyCommand, SystemColumns, TableDescriptor};
use parser::{InsertClauses, fold, parse_query, visit::visit_expressions};
use plan::{Expr, Insert, InsertSource, Query};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, SetExpr, Spanned},
    tokenizer::Span,
};
use types::CastContext;

use crate::bind::{
    Binder,
    dml::{Event, Shown, Target, check_constraints, generated_columns, is_default, parts::Place, target_defaults},
    from::members,
    query::column_span,
    scope::{Clause, Scope},
};

impl Binder<'_> {
    /// INSERT; `with` is the WITH in front of it.
    pub(in crate::bind) fn insert(
        &mut self,
        insert: &ast::Insert,
        with: Option<&ast::With>,
        clauses: &InsertClauses,
    ) -> SqlResult<Insert> {
        let overriding = clauses.overriding;
        refuse_foreign_clauses(insert)?;
        let ast::TableObject::TableName(name) = &insert.table else {
            return Err(SqlError::unsupported("INSERT into something other than a table"));
        };
        let name = self.resolver.object_name(name)?;
        let target = self.named_target(&name, Event::Insert)?;
        let table = Arc::clone(&target.shown.table);
        let ctes = self.with_inherited(with)?;
        target
            .shown
            .check_writable(insert.columns.iter().filter_map(|name| name.0.first()?.as_ident()), Event::Insert)?;
        target.shown.check_defaults()?;
        let named = known_columns(insert, &target.shown)?;
        let (mut source, columns) = self.given_values(insert, &target, &named)?;
        columns.iter().for_each(|at| target.shown.note_insert(*at));
        check_generated(&mut source, &table, &columns, overriding)?;
        let alias = insert.table_alias.as_ref().map(|alias| fold(&alias.alias));
        let mut scope = target.shown.scope(self, None, alias.as_deref(), &[]);
        scope.clause.set(Clause::Returning);
        let system = match &insert.returning {
            Some(_) if target.shown.is_table() => self.system_columns(),
            Some(_) => target.shown.system,
            None => SystemColumns::default(),
        };
        if target.shown.is_table() {
            scope.add_system(system);
        }
        let on_conflict = match &insert.on {
            None => None,
            Some(ast::OnInsert::OnConflict(conflict)) => {
                Some(self.on_conflict(conflict, clauses, &target, alias.as_deref())?)
            }
            Some(_) => return Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \"DUPLICATE\"")),
        };
        let returning = self.returning(insert.returning.as_ref(), scope, table.columns.len())?;
        self.ctes.pop();
        Ok(Insert {
            ctes,
            columns,
            source,
            defaults: insert_defaults(&self.resolver, &target)?,
            generated: generated_columns(&self.resolver, &table)?,
            checks: check_constraints(&self.resolver, &table)?,
            row_checks: self.acting_as(target.shown.writer(), |binder| {
                binder.row_checks(&table, PolicyCommand::Insert, target.shown.is_read())
            })?,
            view_checks: target.shown.checks,
            overriding_system: overriding == Some(true),
            overriding_user: overriding == Some(false),
            on_conflict,
            returning,
            system,
            members: members(&self.resolver, &table, false)?,
            table,
        })
    }

    /// What is inserted, and into which columns.
    fn given_values(
        &mut self,
        insert: &ast::Insert,
        target: &Target,
        named: &[ast::ObjectName],
    ) -> SqlResult<(InsertSource, Vec<usize>)> {
        let listed = self.insert_columns(named, &target.names)?;
        if let (Some(places), Some(query)) = (&listed, &insert.source)
            && !places.iter().all(Place::is_whole)
        {
            return self.insert_parts(query, &target.names, places);
        }
        let listed = listed.map(|places| places.iter().map(|place| place.column).collect::<Vec<_>>());
        let (source, given) = self.insert_source(insert, target, listed.as_deref())?;
        let columns = match listed {
            Some(columns) => columns,
            None => target.shown.first_columns(given)?,
        };
        Ok((source, columns))
    }

    /// What a list of columns names; `None` where there is no list.
    pub(super) fn insert_columns(
        &mut self,
        names: &[ast::ObjectName],
        table: &TableDescriptor,
    ) -> SqlResult<Option<Vec<Place>>> {
        if names.is_empty() {
            return Ok(None);
        }
        let scope = Scope::empty(Clause::Values);
        let mut places: Vec<Place> = Vec::with_capacity(names.len());
        for name in names {
            let place = self.assigned(name, table, &scope)?;
            let twice = |known: &Place| known.column == place.column && (known.is_whole() || place.is_whole());
            if places.iter().any(twice) {
                let message = format!("column \"{}\" specified more than once", table.columns[place.column].name);
                return Err(self.resolver.at(place.span, SqlError::new(SqlState::DuplicateColumn, message)));
            }
            places.push(place);
        }
        Ok(Some(places))
    }

    /// The rows, converted to the columns, and how many columns they have.
    fn insert_source(
        &mut self,
        insert: &ast::Insert,
        target: &Target,
        listed: Option<&[usize]>,
    ) -> SqlResult<(InsertSource, usize)> {
        let Some(query) = &insert.source else { return Ok((InsertSource::Defaults, 0)) };
        let table = &*target.names;
        // Columns of a view that cannot be written are an error once there is a value for them.
        let all: Vec<usize> = target.shown.columns.iter().map(|column| column.position.unwrap_or_default()).collect();
        let columns = listed.unwrap_or(&all);
        if let (SetExpr::Values(values), None) = (&*query.body, listed) {
            target.shown.first_columns(values.rows.first().map_or(0, |row| row.content.len()))?;
        }
        let plain =
            query.with.is_none() && query.order_by.is_none() && query.limit_clause.is_none() && query.fetch.is_none();
        let body = &*query.body;
        let mut query = match (body, plain) {
            (SetExpr::Values(values), true) => match values.rows.as_slice() {
                [row] if returns_sets(&self.resolver, &row.content) || spreads_row(&row.content) => {
                    let select = select_of(&row.content)?;
                    self.open_query(&select, None)?
                }
                _ => return self.insert_values(values, table, columns, listed.is_some()),
            },
            _ => self.open_query(query, None)?,
        };
        check_width(query.fields.len(), columns.len(), listed.is_some())
            .map_err(|error| self.resolver.at(column_span(body, columns.len()), error))?;
        let given = query.fields.len();
        self.convert_insert_query(&mut query, body, table, &columns[..given])?;
        Ok((InsertSource::Query(Box::new(query)), given))
    }

    fn convert_insert_query(
        &mut self,
        query: &mut Query,
        body: &SetExpr,
        table: &TableDescriptor,
        columns: &[usize],
    ) -> SqlResult<()> {
        let mut targets = Vec::with_capacity(columns.len());
        for (at, (field, column)) in query.fields.iter().zip(columns).enumerate() {
            let column = &table.columns[*column];
            let probe = Expr::null(field.sql_type);
            self.assign(probe, &column.name, column.sql_type)
                .map_err(|error| self.resolver.at(column_span(body, at), error))?;
            targets.push(column.sql_type);
        }
        self.convert_query(query, &targets, CastContext::Assignment)
    }

    fn insert_values(
        &mut self,
        values: &ast::Values,
        table: &TableDescriptor,
        columns: &[usize],
        listed: bool,
    ) -> SqlResult<(InsertSource, usize)> {
        let scope = Scope::empty(Clause::Values);
        let given = values.rows.first().map_or(0, |row| row.content.len());
        let mut rows = Vec::with_capacity(values.rows.len());
        for row in &values.rows {
            if row.content.len() != given {
                let error = SqlError::new(SqlState::SyntaxError, "VALUES lists must all be the same length");
                return Err(self.resolver.at(row.content.first().map_or_else(Span::empty, Spanned::span), error));
            }
            let beyond =
                || row.content.get(columns.len()).or(row.content.last()).map_or_else(Span::empty, Spanned::span);
            check_width(given, columns.len(), listed).map_err(|error| self.resolver.at(beyond(), error))?;
            let exprs = row.content.iter().zip(columns);
            rows.push(
                exprs
                    .map(|(tree, column)| self.column_value(tree, table, *column, &scope))
                    .collect::<SqlResult<_>>()?,
            );
        }
        Ok((InsertSource::Values(rows), given))
    }
}

/// Default values of all columns. A view has none to give where the table makes the values itself.
fn insert_defaults(resolver: &Resolver<'_>, target: &Target) -> SqlResult<Vec<Expr>> {
    for column in target.shown.columns.iter().filter(|column| column.default.is_some()) {
        if let Ok(at) = column.position
            && target.shown.table.columns[at].generated.is_some()
        {
            return Err(not_default(&target.shown.table.columns[at]));
        }
    }
    target_defaults(resolver, target)
}

/// Whether values may be several rows: a single row of VALUES takes set-returning functions.
fn returns_sets(resolver: &Resolver<'_>, values: &[ast::Expr]) -> bool {
    let returns_set = |expr: &ast::Expr| {
        let ast::Expr::Function(call) = expr else { return ControlFlow::Continue(()) };
        let name = call.name.0.last().and_then(|part| part.as_ident()).map(fold).unwrap_or_default();
        match functions::is_set_returning(&name) || resolver.catalog().routines_named(&name).any(|own| own.returns_set)
        {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    };
    !values.iter().any(is_default) && values.iter().any(|value| visit_expressions(value, returns_set).is_break())
}

/// The columns that an INSERT names, by the first of the names that a view has for each.
fn known_columns<'i>(insert: &'i ast::Insert, shown: &Shown) -> SqlResult<Cow<'i, [ast::ObjectName]>> {
    let mut named = Cow::Borrowed(insert.columns.as_slice());
    if !shown.is_table() {
        shown.known_names(named.to_mut());
        shown.check_once(&insert.columns, &named)?;
    }
    Ok(named)
}

/// Values as the select list of a query.
fn select_of(values: &[ast::Expr]) -> SqlResult<Box<ast::Query>> {
    let mut query = parse_query("SELECT 1")?;
    if let SetExpr::Select(select) = &mut *query.body {
        select.projection = values.iter().cloned().map(item_of).collect();
    }
    Ok(query)
}

fn item_of(value: ast::Expr) -> ast::SelectItem {
    match value {
        ast::Expr::QualifiedWildcard(name, _) => ast::SelectItem::QualifiedWildcard(
            ast::SelectItemQualifiedWildcardKind::ObjectName(name),
            ast::WildcardAdditionalOptions::default(),
        ),
        value => ast::SelectItem::UnnamedExpr(value),
    }
}

/// Whether a row's fields stand among values, as `NEW.*` in a trigger function.
fn spreads_row(values: &[ast::Expr]) -> bool {
    !values.iter().any(is_default) && values.iter().any(|value| matches!(value, ast::Expr::QualifiedWildcard(..)))
}

pub(super) fn check_width(given: usize, columns: usize, listed: bool) -> SqlResult<()> {
    if given > columns {
        return Err(SqlError::new(SqlState::SyntaxError, "INSERT has more expressions than target columns"));
    }
    if listed && given < columns {
        return Err(SqlError::new(SqlState::SyntaxError, "INSERT has more target columns than expressions"));
    }
    Ok(())
}

/// Refuses values for generated columns and GENERATED ALWAYS identities; OVERRIDING USER VALUE ignores them.
pub(super) fn check_generated(
    source: &mut InsertSource,
    table: &TableDescriptor,
    columns: &[usize],
    overriding: Option<bool>,
) -> SqlResult<()> {
    for (at, column) in columns.iter().enumerate() {
        let column = &table.columns[*column];
        let always = column.identity == Some(Identity::Always);
        if overriding == Some(false) && column.identity.is_some() {
            if let InsertSource::Values(rows) = source {
                rows.iter_mut().for_each(|row| row[at] = Expr::Default);
            }
            continue;
        }
        if column.generated.is_none() && (!always || overriding == Some(true)) {
            continue;
        }
        let only_defaults = match source {
            InsertSource::Values(rows) => rows.iter().all(|row| matches!(row[at], Expr::Default)),
            InsertSource::Query(_) => false,
            InsertSource::Defaults => true,
        };
        if !only_defaults {
            return Err(not_default(column));
        }
    }
    Ok(())
}

/// 428C9 for a value in a column that makes its values itself.
pub(super) fn not_default(column: &ColumnDescriptor) -> SqlError {
    let message = format!("cannot insert a non-DEFAULT value into column \"{}\"", column.name);
    let error = SqlError::new(SqlState::GeneratedAlways, message);
    if column.generated.is_some() {
        return error.with_detail(format!("Column \"{}\" is a generated column.", column.name));
    }
    error
        .with_detail(format!("Column \"{}\" is an identity column defined as GENERATED ALWAYS.", column.name))
        .with_hint("Use OVERRIDING SYSTEM VALUE to override.")
}

fn refuse_foreign_clauses(insert: &ast::Insert) -> SqlResult<()> {
    let foreign = insert.or.is_some()
        || insert.ignore
        || insert.overwrite
        || !insert.assignments.is_empty()
        || insert.partitioned.is_some()
        || !insert.after_columns.is_empty()
        || insert.replace_into
        || insert.insert_alias.is_some()
        || insert.output.is_some();
    if foreign {
        Err(SqlError::new(SqlState::SyntaxError, "syntax error: clause of another SQL dialect"))
    } else {
        Ok(())
    }
}
