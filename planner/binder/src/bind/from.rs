//! FROM: tables, views, subqueries, functions and joins.

use std::sync::Arc;

use catalog::{
    ConstraintKind, Descriptor, PolicyCommand, SequenceDescriptor, SystemColumn, SystemColumns, TableDescriptor,
    ViewDescriptor, rights::Privileges,
};
use parser::{fold, pg_syntax::PgTableFactor};
use plan::{Expr, Field, Members, Query, Relation, TableScan, fields_of, system_catalog::VirtualTable};
use resolver::{
    Resolver,
    names::{self, Name, table_fields},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, JoinConstraint, JoinOperator, TableFactor};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    index_shapes::index_shapes,
    policies,
    routines::{RoutineSource, call::may_be_routine},
    row_locks::Lockable,
    scope::{Clause, Scope, ScopeColumn, ScopeTable, system_field},
    stored::stored_source,
};

/// Columns of a relation that `*` leaves out.
#[derive(Default)]
struct Hidden {
    /// Its rows have these behind their others.
    stored: SystemColumns,
    computed: Vec<(SystemColumn, Expr)>,
}

/// A relation of FROM with the names it brings. The scope's columns count from 0.
pub struct Source<'s> {
    pub(super) relation: Relation,
    pub scope: Scope<'s>,
}

impl Binder<'_> {
    /// The whole FROM clause; one row without columns when there is none.
    pub fn from<'s>(&mut self, from: &[ast::TableWithJoins], parent: Option<&'s Scope<'s>>) -> SqlResult<Source<'s>> {
        let mut result: Option<Source<'s>> = None;
        for item in from {
            result = Some(match result {
                None => self.joined(None, item, parent)?,
                Some(left) if is_lateral(&item.relation) => self.beside(left, item, parent)?,
                Some(left) => match self.joined(None, item, parent) {
                    // A join inside of the item may be with something lateral.
                    Err(error)
                        if matches!(error.state(), SqlState::UndefinedTable | SqlState::UndefinedColumn)
                            && item.joins.iter().any(|join| is_lateral(&join.relation)) =>
                    {
                        self.after(left, item, parent)?
                    }
                    right => self.cross(left, right?)?,
                },
            });
        }
        Ok(result.unwrap_or_else(|| Source {
            relation: Relation::Unit,
            scope: Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::From),
        }))
    }

    /// An item that may refer to what stands before it. Its joins are its own; where they keep rows without a partner it makes
    /// a difference to join it with the left side first, so they become a lateral query.
    fn beside<'s>(
        &mut self,
        left: Source<'s>,
        item: &ast::TableWithJoins,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        use JoinOperator as J;
        let keeps = |join: &ast::Join| match &join.join_operator {
            J::Right(_) | J::RightOuter(_) | J::FullOuter(_) => true,
            // Columns of the left side are none of those that are compared by name.
            J::Join(by) | J::Inner(by) | J::Left(by) | J::LeftOuter(by) => {
                matches!(by, JoinConstraint::Using(_) | JoinConstraint::UsingAlias(..) | JoinConstraint::Natural)
            }
            _ => false,
        };
        if !item.joins.iter().any(keeps) {
            return self.joined(Some(left), item, parent);
        }
        self.after(left, item, parent)
    }

    /// An item as a lateral query, computed for each row of what stands before it.
    fn after<'s>(
        &mut self,
        left: Source<'s>,
        item: &ast::TableWithJoins,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let Source { relation, scope } = self.joined(None, item, Some(&left.scope))?;
        let Scope { tables, columns, width, .. } = scope;
        let fields = fields_of(&relation);
        let query = Query { ctes: Vec::new(), body: relation, fields, locks: Vec::new(), shown: None };
        let relation = Relation::Derived { query: Box::new(query), lateral: true };
        let right = Source { relation, scope: Scope::new(tables, columns, width, parent, Clause::From) };
        self.cross(left, right)
    }

    /// An item with its joins; `left` is what stands before it when it refers to that.
    pub fn joined<'s>(
        &mut self,
        left: Option<Source<'s>>,
        item: &ast::TableWithJoins,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let mut result = match left {
            None => self.factor(&item.relation, None, parent)?,
            Some(left) => {
                let right = self.factor(&item.relation, Some(&left.scope), parent)?;
                self.cross(left, right)?
            }
        };
        for join in &item.joins {
            result = self.join(result, join, parent)?;
        }
        Ok(result)
    }

    /// One item of FROM. `left` is what a lateral item may refer to.
    pub(super) fn factor<'s>(
        &mut self,
        factor: &TableFactor,
        left: Option<&Scope<'_>>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        if let Some(functions) = factor.row_functions() {
            return self.rows_from(&functions, factor, left, parent);
        }
        match factor {
            TableFactor::Table { name, alias, args: None, sample: None, with_ordinality: false, .. } => {
                let name = Name { only: factor.is_only(), ..self.resolver.object_name(name)? };
                self.named(&name, alias.as_ref(), parent)
            }
            TableFactor::Table { name, alias, sample: Some(sample), .. } => {
                let name = Name { only: factor.is_only(), ..self.resolver.object_name(name)? };
                let source = self.named(&name, alias.as_ref(), parent)?;
                self.sampled(source, sample)
            }
            TableFactor::Table { name, alias, args, with_ordinality, .. } => {
                let args = args.as_ref().map(|args| args.args.as_slice()).unwrap_or_default();
                if let Some(source) = self.own_source((name, args), *with_ordinality, alias.as_ref(), left, parent)? {
                    return Ok(source);
                }
                let name = crate::bind::expr::function_name(name)?;
                let exprs = function_args(&name, args)?;
                self.function_source(&name, &exprs, *with_ordinality, alias.as_ref(), left, parent)
            }
            TableFactor::TableFunction { expr, alias } => self.value_source(expr, alias.as_ref(), left, parent),
            TableFactor::Function { name, args, with_ordinality, alias, .. } => {
                if let Some(source) = self.own_source((name, args), *with_ordinality, alias.as_ref(), left, parent)? {
                    return Ok(source);
                }
                let name = crate::bind::expr::function_name(name)?;
                let exprs = function_args(&name, args)?;
                self.function_source(&name, &exprs, *with_ordinality, alias.as_ref(), left, parent)
            }
            TableFactor::UNNEST { alias, array_exprs, with_ordinality, with_offset: false, .. } => {
                let exprs: Vec<&ast::Expr> = array_exprs.iter().collect();
                self.function_source("unnest", &exprs, *with_ordinality, alias.as_ref(), left, parent)
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                self.derived(*lateral, subquery, alias.as_ref(), left, parent)
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let mut source = self.joined(None, table_with_joins, parent)?;
                if let Some(alias) = alias {
                    rename_all(&mut source.scope, alias)?;
                }
                Ok(source)
            }
            _ => Err(SqlError::unsupported("this kind of item in FROM")),
        }
    }

    /// A table, view or WITH query by name.
    fn named<'s>(
        &mut self,
        name: &Name,
        alias: Option<&ast::TableAlias>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        if let Some(source) = self.rule_source(&name.name, parent)? {
            return Ok(source);
        }
        if name.schema.is_none()
            && let Some((relation, fields)) = self.visible_cte(&name.name)?
        {
            return source(relation, fields, ScopeTable::without_rows(&name.name, "a WITH query"), alias, parent);
        }
        if let Some((relation, fields)) = self.routine_table(name) {
            let table = ScopeTable::without_rows(&name.name, "a named tuplestore");
            return source(relation, fields, table, alias, parent);
        }
        self.resolver.check_schema_of(name)?;
        let known = self.resolver.known_as(name).cloned();
        let (relation, fields, table, hidden) = self.relation_source(name, alias)?;
        if known.is_none() {
            let home = table.schema.clone().unwrap_or_default();
            self.note_relation(name, Oid(fields.first().map_or(0, |field| field.origin.0)), &home, &fields);
        }
        let mut source = match known {
            Some(known) => {
                let mut source = stored_source(relation, &fields, table, &known, alias, parent)?;
                if let Some(respelling) = self.noted.as_mut().and_then(|noted| noted.respelling.as_mut()) {
                    respelling.source(&self.resolver, (name, alias), &known, &mut source.scope);
                }
                source
            }
            None => source(relation, fields, table, alias, parent)?,
        };
        source.scope.add_system(hidden.stored);
        for (column, value) in hidden.computed {
            source.scope.add_computed(column, value);
        }
        Ok(source)
    }

    /// What a name of the catalog brings: its rows, their columns, what it is called, and a column that `*` leaves out.
    fn relation_source(
        &mut self,
        name: &Name,
        alias: Option<&ast::TableAlias>,
    ) -> SqlResult<(Relation, Vec<Field>, ScopeTable, Hidden)> {
        let (relation, fields, table) = match self.resolver.find_relation(name) {
            Some(names::Relation::Object(Descriptor::Table(table))) => {
                self.resolver.check_own(table)?;
                return self.visible_scan(Arc::clone(table), alias, name.only);
            }
            Some(names::Relation::Object(Descriptor::View(view))) => self.view(&view.clone())?,
            Some(names::Relation::Object(Descriptor::Sequence(sequence))) => self.sequence(&sequence.clone()),
            Some(names::Relation::Virtual(table)) => {
                self.using(table.oid, Privileges::SELECT);
                let computed = self.computed_columns()?;
                let (relation, fields, named, stored) = virtual_source(table);
                let relation = match self.stored_rows(table, &fields_of(&relation)) {
                    Some(rows) => rows,
                    None => relation,
                };
                return Ok((relation, fields, named, Hidden { stored, computed }));
            }
            Some(names::Relation::Object(_)) | None => return Err(self.resolver.unknown_relation(name)),
        };
        Ok((relation, fields, table, Hidden::default()))
    }

    /// What rows of the system catalog have for columns that are not stored: they were written now, for whoever asks what is new.
    fn computed_columns(&mut self) -> SqlResult<Vec<(SystemColumn, Expr)>> {
        let mut computed = Vec::new();
        for column in self.system_columns().iter() {
            let value = match column {
                SystemColumn::TableOid | SystemColumn::Ctid => continue,
                SystemColumn::Xmin => {
                    let number = self.call("pg_current_xact_id", Vec::new())?;
                    self.call("xid", vec![number])?
                }
                other => Expr::Constant { value: other.missing(Oid::INVALID), sql_type: other.sql_type() },
            };
            computed.push((column, value));
        }
        Ok(computed)
    }

    /// The rows of a table that exist for whoever reads it.
    fn visible_scan(
        &mut self,
        table: Arc<TableDescriptor>,
        alias: Option<&ast::TableAlias>,
        only: bool,
    ) -> SqlResult<(Relation, Vec<Field>, ScopeTable, Hidden)> {
        let visible = self.visible_rows(&table, &[PolicyCommand::Select])?;
        let (scan, named) = self.scan(table, alias, only, Privileges::SELECT)?;
        let hidden = Hidden { stored: scan.system, computed: Vec::new() };
        let fields = table_fields(&scan.table);
        let scan = Relation::Scan(scan);
        let relation = match visible {
            None => scan,
            Some(condition) => Relation::Filter { input: Box::new(scan), condition: policies::barrier(condition) },
        };
        Ok((relation, fields, named, hidden))
    }

    /// The one row of a sequence.
    fn sequence(&mut self, sequence: &SequenceDescriptor) -> (Relation, Vec<Field>, ScopeTable) {
        self.relations.push(sequence.oid);
        let columns = [("last_value", Oid::INT8), ("log_cnt", Oid::INT8), ("is_called", Oid::BOOL)];
        let fields = columns.into_iter().zip(1..).map(|((name, oid), number)| Field {
            name: name.to_owned(),
            sql_type: SqlType::new(oid),
            origin: (sequence.oid.0, number),
        });
        let fields: Vec<Field> = fields.collect();
        let schema = self.resolver.schema_name(sequence.schema);
        let relation =
            Relation::Virtual { schema: schema.clone(), name: sequence.name.clone(), fields: fields.clone() };
        let uses = Some(self.using(sequence.oid, Privileges::SELECT));
        let lockable = Lockable::Sequence;
        (relation, fields, ScopeTable { schema: Some(schema), uses, lockable, ..ScopeTable::plain(&sequence.name) })
    }

    /// A reference to a table, with the names it can be called by; with `only`, without its children.
    /// It takes some privileges.
    pub(super) fn scan(
        &mut self,
        table: Arc<TableDescriptor>,
        alias: Option<&ast::TableAlias>,
        only: bool,
        wanted: Privileges,
    ) -> SqlResult<(TableScan, ScopeTable)> {
        self.relations.push(table.oid);
        let reference = self.next_reference;
        self.next_reference += 1;
        let key = table.constraints.iter().find_map(|constraint| match &constraint.kind {
            ConstraintKind::PrimaryKey { columns } if !table.has_hidden_row_id() => {
                Some(columns.iter().filter_map(|column| table.position(*column)).collect())
            }
            _ => None,
        });
        let name = alias.map_or_else(|| table.name.clone(), |alias| fold(&alias.name));
        let named = ScopeTable {
            schema: Some(self.resolver.schema_name(table.schema)),
            lockable: Lockable::Rows(vec![reference]),
            key: key.unwrap_or_default(),
            not_null: table.columns.iter().position(|column| column.not_null),
            uses: Some(self.using_table(table.oid, reference, wanted)),
            row_type: table.oid.row_type().unwrap_or_default(),
            own_name: Some(table.name.clone()).filter(|own| *own != name),
            ..ScopeTable::plain(&name)
        };
        if table.columns.iter().any(|column| column.tuning.collation.is_some()) {
            self.note_collation();
        }
        let system = self.system_columns();
        let mut fields = table_fields(&table);
        fields.extend(system.iter().map(system_field));
        let members = members(&self.resolver, &table, only)?;
        let shapes = index_shapes(&table, self.resolver.context).into();
        Ok((TableScan { table, alias: name, reference, fields, shapes, system, members }, named))
    }

    /// The columns that tables do not show and that somebody may ask for: the text has their names.
    pub(super) fn system_columns(&self) -> SystemColumns {
        let found = self.system_columns.get().unwrap_or_else(|| SystemColumns::named_in(self.resolver.source));
        self.system_columns.set(Some(found));
        found
    }

    /// A view's query under the names and types of the view's columns.
    pub(super) fn view(&mut self, view: &Arc<ViewDescriptor>) -> SqlResult<(Relation, Vec<Field>, ScopeTable)> {
        self.check_not_restricted(view)?;
        self.relations.push(view.oid);
        let uses = self.using(view.oid, Privileges::SELECT);
        let first = self.next_reference;
        let mut query = self.stored_query(view)?;
        uses.cover(first..self.next_reference);
        self.views_lock |= !query.locks.is_empty();
        let targets: Vec<_> = view.columns.iter().map(|(_, sql_type)| *sql_type).collect();
        self.convert_query(&mut query, &targets, types::CastContext::Assignment)?;
        for ((field, (name, _)), number) in query.fields.iter_mut().zip(&view.columns).zip(1..) {
            field.name.clone_from(name);
            field.origin = (view.oid.0, number);
        }
        let fields = query.fields.clone();
        let named = ScopeTable {
            schema: Some(self.resolver.schema_name(view.schema)),
            row_type: view.oid.row_type().unwrap_or_default(),
            uses: Some(uses),
            lockable: Lockable::behind_view(&query.body),
            ..ScopeTable::plain(&view.name)
        };
        let rows = Relation::Derived { query: Box::new(query), lateral: false };
        let rows = if view.security_barrier == Some(true) { policies::behind_barrier(rows) } else { rows };
        Ok((rows, fields, named))
    }

    fn derived<'s>(
        &mut self,
        lateral: bool,
        subquery: &ast::Query,
        alias: Option<&ast::TableAlias>,
        left: Option<&Scope<'_>>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let left = left.filter(|_| lateral);
        let query = match left {
            Some(left) => self.query(subquery, Some(left))?,
            None => self.query(subquery, parent)?,
        };
        let (fields, lockable) = (query.fields.clone(), Lockable::behind(&query.body));
        let relation = Relation::Derived { query: Box::new(query), lateral: left.is_some() };
        let named =
            ScopeTable { lockable, ..ScopeTable::plain(&alias.map(|alias| fold(&alias.name)).unwrap_or_default()) };
        source(relation, fields, named, alias, parent)
    }

    pub(super) fn function_source<'s>(
        &mut self,
        name: &str,
        args: &[&ast::Expr],
        ordinality: bool,
        alias: Option<&ast::TableAlias>,
        left: Option<&Scope<'_>>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let beside = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::From);
        let inside = Scope::new(Vec::new(), Vec::new(), 0, Some(left.unwrap_or(&beside)), Clause::From);
        let bound = self.exprs(args.iter().copied(), &inside)?;
        if bound.is_empty()
            && let Some((relation, fields)) = self.catalog_function(name, ordinality)?
        {
            return source(relation, fields, ScopeTable::plain(name), alias, parent);
        }
        if let Some((relation, fields)) = self.crosstab(name, &bound, alias)? {
            return source(relation, fields, ScopeTable::plain(name), alias, parent);
        }
        if let Some((relation, fields, row_type)) = self.json_rows(name, &bound, ordinality, alias)? {
            return source(relation, fields, ScopeTable { row_type, ..ScopeTable::plain(name) }, alias, parent);
        }
        let call_name = alias.map_or_else(|| name.to_owned(), |alias| fold(&alias.name));
        let (relation, mut fields) = if functions::is_set_returning(name) {
            if name == "unnest" && bound.len() > 1 {
                check_arrays(&bound)?;
            }
            let (args, fields) = self.set_call(name, bound)?;
            let function = Relation::Function { name: name.to_owned(), args, fields: Vec::new(), ordinality };
            (function, fields)
        } else {
            // A plain function is a table of one row.
            let expr = self.call(name, bound)?;
            let field = Field { name: name.to_owned(), sql_type: expr.sql_type(), origin: (0, 0) };
            let fields = vec![field];
            let project =
                Relation::Project { input: Box::new(Relation::Unit), exprs: vec![expr], fields: fields.clone() };
            let query =
                plan::Query { ctes: Vec::new(), body: project, fields: fields.clone(), locks: Vec::new(), shown: None };
            (Relation::Derived { query: Box::new(query), lateral: true }, fields)
        };
        // A single column is named like the function, or its alias.
        // Some have a name of their own.
        let named = name == "pg_partition_ancestors" || name.starts_with("json") && name.contains("array_elements");
        if let ([only], false) = (fields.as_mut_slice(), named) {
            only.name.clone_from(&call_name);
        }
        if ordinality {
            let sql_type = types::SqlType::new(types::Oid::INT8);
            fields.push(Field { name: "ordinality".to_owned(), sql_type, origin: (0, 0) });
        }
        let relation = match relation {
            Relation::Function { name, args, ordinality, .. } => {
                Relation::Function { name, args, fields: fields.clone(), ordinality }
            }
            other => other,
        };
        let (relation, fields, row_type) = self.expand_composites(relation, fields)?;
        let scalar = fields.len() == 1 && !fields[0].sql_type.oid.is_row() && row_type == types::Oid::INVALID;
        source(relation, fields, ScopeTable { scalar, row_type, ..ScopeTable::plain(name) }, alias, parent)
    }
}

/// The tables behind a parent. A partitioned table has no rows itself, so that ONLY leaves none.
pub(super) fn members(
    resolver: &Resolver<'_>,
    table: &Arc<TableDescriptor>,
    only: bool,
) -> SqlResult<Option<Arc<Members>>> {
    match only {
        true if table.family.is_partitioned() => {
            Ok(Some(Arc::new(Members { tables: Vec::new(), levels: Vec::new(), guards: Vec::new() })))
        }
        true => Ok(None),
        false => crate::bind::members_of(table, resolver.context),
    }
}

impl Binder<'_> {
    /// A call of a function that the catalog defines; `None` if there is none of this name, or a built-in one is meant.
    pub(super) fn own_source<'s>(
        &mut self,
        (name, args): (&ast::ObjectName, &[ast::FunctionArg]),
        ordinality: bool,
        alias: Option<&ast::TableAlias>,
        left: Option<&Scope<'_>>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Option<Source<'s>>> {
        let name = self.resolver.object_name(name)?;
        if !may_be_routine(&self.resolver, &name) {
            return Ok(None);
        }
        let beside = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::From);
        let inside = Scope::new(Vec::new(), Vec::new(), 0, Some(left.unwrap_or(&beside)), Clause::From);
        let given = self.given(args, &inside)?;
        let found = self.routine_source(&name, given, alias).map_err(|error| self.resolver.at(name.span, error))?;
        let Ok(RoutineSource { relation, mut fields, row_type }) = found else { return Ok(None) };
        if ordinality {
            fields.push(Field { name: "ordinality".to_owned(), sql_type: SqlType::new(Oid::INT8), origin: (0, 0) });
        }
        let relation = match relation {
            Relation::Function { name, args, .. } => {
                Relation::Function { name, args, fields: fields.clone(), ordinality }
            }
            other => other,
        };
        let relation = self.inlined_rows(&relation, &fields).unwrap_or(relation);
        self.function_rows((relation, fields), row_type, &name.name, alias, parent).map(Some)
    }
}

/// unnest takes any number of arrays, of any types.
fn check_arrays(args: &[Expr]) -> SqlResult<()> {
    match args.iter().find(|arg| functions::element_of(arg.sql_type().oid).is_none()) {
        Some(arg) => functions::resolve_set_function("unnest", &[arg.sql_type()]).map(|_| ()),
        None => Ok(()),
    }
}

/// Arguments of a function that is built in, if there is one of this name.
pub(super) fn function_args<'a>(function: &str, args: &'a [ast::FunctionArg]) -> SqlResult<Vec<&'a ast::Expr>> {
    let refused = || match functions::builtin::functions_named(function) {
        [] => {
            let message = format!("function {function} with these named arguments does not exist");
            SqlError::new(SqlState::UndefinedFunction, message)
        }
        _ => SqlError::unsupported("named arguments"),
    };
    let expr = |arg: &'a ast::FunctionArg| match arg {
        ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(expr)) => Ok(expr),
        _ => Err(refused()),
    };
    args.iter().map(expr).collect()
}

/// A virtual table; behind its columns stands `tableoid`, which is no part of `*`.
fn virtual_source(table: &'static VirtualTable) -> (Relation, Vec<Field>, ScopeTable, SystemColumns) {
    let fields = table.columns.iter().zip(1..).map(|(column, number)| Field {
        name: column.name.to_owned(),
        sql_type: column.sql_type,
        origin: (table.oid.0, number),
    });
    let fields: Vec<Field> = fields.collect();
    let relation = Relation::Virtual {
        schema: table.schema.to_owned(),
        name: table.name.to_owned(),
        fields: fields.iter().cloned().chain([system_field(SystemColumn::TableOid)]).collect(),
    };
    let (schema, lockable) = (Some(table.schema.to_owned()), Lockable::Rows(Vec::new()));
    let named = ScopeTable { schema, lockable, ..ScopeTable::plain(table.name) };
    (relation, fields, named, SystemColumns::only(SystemColumn::TableOid))
}

/// A relation with its alias applied.
pub(super) fn source<'s>(
    relation: Relation,
    mut fields: Vec<Field>,
    mut table: ScopeTable,
    alias: Option<&ast::TableAlias>,
    parent: Option<&'s Scope<'s>>,
) -> SqlResult<Source<'s>> {
    if let Some(alias) = alias {
        let own = std::mem::replace(&mut table.alias, fold(&alias.name));
        if table.schema.take().is_some() && own != table.alias {
            table.own_name = Some(own);
        }
        rename(&mut fields, alias)?;
    }
    let mut scope = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::From);
    scope.add(table, &fields, 0);
    Ok(Source { relation, scope })
}

fn rename(fields: &mut [Field], alias: &ast::TableAlias) -> SqlResult<()> {
    if alias.columns.len() > fields.len() {
        return Err(too_many_aliases(&fold(&alias.name), fields.len(), alias.columns.len()));
    }
    for (field, column) in fields.iter_mut().zip(&alias.columns) {
        field.name = fold(&column.name);
    }
    Ok(())
}

pub(super) fn too_many_aliases(name: &str, available: usize, specified: usize) -> SqlError {
    let message = format!("table \"{name}\" has {available} columns available but {specified} columns specified");
    SqlError::new(SqlState::InvalidColumnReference, message)
}

/// An alias of a join in brackets hides the names inside.
fn rename_all(scope: &mut Scope<'_>, alias: &ast::TableAlias) -> SqlResult<()> {
    let mut bare: Vec<&mut ScopeColumn> = scope.columns.iter_mut().filter(|column| column.bare).collect();
    if alias.columns.len() > bare.len() {
        return Err(too_many_aliases(&fold(&alias.name), bare.len(), alias.columns.len()));
    }
    let number = scope.tables.len();
    for column in &mut bare {
        column.table = Some(number);
    }
    for (column, name) in bare.into_iter().zip(&alias.columns) {
        column.name = fold(&name.name);
    }
    scope.columns.retain(|column| column.bare);
    scope.tables.iter_mut().for_each(|table| table.hidden = true);
    scope.tables.push(ScopeTable::without_rows(&fold(&alias.name), "a join"));
    Ok(())
}

/// Whether one of some items refers to what stands to its left.
pub(super) fn reaches_left(items: &[ast::TableWithJoins]) -> bool {
    items.iter().any(|item| is_lateral(&item.relation))
}

/// Whether an item refers to what stands to its left: LATERAL, or a function with arguments.
fn is_lateral(factor: &TableFactor) -> bool {
    match factor {
        TableFactor::Derived { lateral, .. } => *lateral,
        TableFactor::Function { .. } | TableFactor::UNNEST { .. } | TableFactor::TableFunction { .. } => true,
        TableFactor::Table { args, .. } => args.is_some(),
        _ => false,
    }
}
