//! CREATE TABLE, CREATE TABLE AS and SELECT INTO.

use catalog::{Catalog, ColumnId, TableDescriptor, TypeDescriptor, tuning::TableTuning};
use parser::{TableClauses, fold};
use plan::{ColumnDefinition, CreateTable, Ddl, FamilyDefinition, Query};
use resolver::ddl::storage::unrecognized;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    ddl::{columns::check_name, inheritance::partition_by},
    nested_locks,
};

impl Binder<'_> {
    /// CREATE TABLE … AS, of which the table may stay empty.
    pub(in crate::bind) fn create_table_as(
        &mut self,
        create: &ast::CreateTable,
        (with_data, unlogged): (bool, bool),
    ) -> SqlResult<Ddl> {
        match self.create_table(create, &TableClauses { unlogged, ..TableClauses::default() })? {
            Ddl::CreateTableAs { table, query, .. } => Ok(Ddl::CreateTableAs { table, query, with_data }),
            _ => Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \"AS\"")),
        }
    }

    pub(in crate::bind) fn create_table(
        &mut self,
        create: &ast::CreateTable,
        clauses: &TableClauses,
    ) -> SqlResult<Ddl> {
        refuse_unsupported(create)?;
        if let Some(first) = create.name.0.first().and_then(|part| part.as_ident()) {
            check_name(&self.resolver, first)?;
        }
        let name = self.resolver.object_name(&create.name)?;
        let options = self.resolver.table_options(&create.table_options)?;
        if let (Some(_), Some((name, _))) =
            (&clauses.partition_by, options.storage.first().and_then(|option| option.split_once('=')))
        {
            return Err(unrecognized(name));
        }
        let partitioned = self.resolver.partitioned_parent(clauses)?;
        let typed = clauses.of_type.as_ref().map(|name| self.resolver.table_type(name)).transpose()?;
        let mut table = CreateTable {
            column_changes: Vec::new(),
            name: self.resolver.new_table_name(&name, create.temporary)?,
            if_not_exists: create.if_not_exists,
            columns: Vec::with_capacity(create.columns.len()),
            constraints: Vec::new(),
            indexes: Vec::new(),
            statistics: Vec::new(),
            comments: Vec::new(),
            sharding: options.sharding,
            placement: options.placement,
            replication_factor: options.replication_factor,
            on_commit: self.resolver.on_commit(create.on_commit.as_ref(), &name, create.temporary)?,
            family: FamilyDefinition {
                of_type: typed.as_ref().map(|found| found.type_oid()),
                ..self.family(clauses, partitioned.as_deref())?
            },
            tuning: TableTuning { unlogged: clauses.unlogged, options: options.storage, ..TableTuning::default() },
        };
        if let Some(query) = &create.query {
            let query = self.query(query, None)?;
            let names: Vec<String> = create.columns.iter().map(|column| fold(&column.name)).collect();
            table.columns = columns_of_query(&query, &names, self.resolver.catalog())?;
            self.collate_columns(&mut table.columns)?;
            return Ok(Ddl::CreateTableAs { table: Box::new(table), query: Box::new(query), with_data: true });
        }
        for tree in &create.columns {
            let known = match (&partitioned, &typed) {
                (Some(parent), _) => Some(parents_type(parent, tree)?),
                (None, Some(found)) => Some(attributes_type(found, tree)?),
                (None, None) => None,
            };
            let (column, constraints) = self.column_definition(tree, &name.name, known)?;
            if known.is_some() {
                check_inherited_column(&column, partitioned.is_some())?;
            }
            if table.columns.iter().any(|known| known.name == column.name) {
                let message = format!("column \"{}\" specified more than once", column.name);
                return Err(SqlError::new(SqlState::DuplicateColumn, message));
            }
            table.columns.push(column);
            table.constraints.extend(constraints);
        }
        if let Some(found) = &typed {
            table.columns = columns_of_type(found, std::mem::take(&mut table.columns));
        }
        for constraint in &create.constraints {
            table.constraints.push(self.resolver.new_constraint(constraint)?);
        }
        for exclusion in &clauses.exclusions {
            table.constraints.push(self.resolver.exclusion(exclusion, &table.name)?);
        }
        table.constraints.extend(clauses.not_nulls.iter().map(|raw| raw.definition(&table.name.name)));
        table.column_changes.clone_from(&clauses.column_changes);
        self.copy_tables(&mut table, &clauses.likes)?;
        self.resolver.refer_to_itself(&mut table);
        Ok(Ddl::CreateTable(Box::new(table)))
    }

    fn family(&mut self, clauses: &TableClauses, partitioned: Option<&TableDescriptor>) -> SqlResult<FamilyDefinition> {
        let partition = clauses.partition_of.as_ref();
        let bound = match (partition, partitioned) {
            (Some(partition), Some(parent)) => Some(self.partition_bound(&partition.bound, parent)?),
            _ => None,
        };
        let parents = clauses.inherits.iter().chain(partition.map(|partition| &partition.parent));
        let parents = parents.map(|parts| {
            let name = self.resolver.name_of_parts(parts.clone(), Span::empty())?;
            self.resolver.existing_name(&name)
        });
        Ok(FamilyDefinition {
            parents: parents.collect::<SqlResult<_>>()?,
            partition_by: clauses.partition_by.as_ref().map(|by| partition_by(&self.resolver, by)).transpose()?,
            bound,
            of_type: None,
        })
    }

    /// `SELECT … INTO table`
    pub(in crate::bind) fn select_into(&mut self, query: &ast::Query, select: &ast::Select) -> SqlResult<Ddl> {
        let Some(into) = &select.into else { return Err(SqlError::unsupported("SELECT INTO")) };
        let [ast::Expr::CompoundIdentifier(name)] = &into.targets[..] else {
            return Err(SqlError::internal("SELECT INTO does not name one table"));
        };
        let name = self.resolver.object_name(&name.clone().into())?;
        let mut plain = query.clone();
        if let ast::SetExpr::Select(select) = &mut *plain.body {
            select.into = None;
        }
        let query = self.query(&plain, None)?;
        if !query.locks.is_empty() {
            return Err(nested_locks::refused("SELECT INTO"));
        }
        let name = self.resolver.new_table_name(&name, into.temporary)?;
        let mut columns = columns_of_query(&query, &[], self.resolver.catalog())?;
        self.collate_columns(&mut columns)?;
        let table = CreateTable::of_columns(name, columns);
        Ok(Ddl::CreateTableAs { table: Box::new(table), query: Box::new(query), with_data: true })
    }
}

/// The type that a column of a table of a type has.
fn attributes_type(found: &TypeDescriptor, column: &ast::ColumnDef) -> SqlResult<SqlType> {
    let name = fold(&column.name);
    let attribute = found.attributes().iter().find(|attribute| attribute.name == name);
    let missing = || SqlError::new(SqlState::UndefinedColumn, format!("column \"{name}\" does not exist"));
    attribute.map(|attribute| attribute.sql_type).ok_or_else(missing)
}

/// The attributes of a type as columns, with what was said about some of them.
fn columns_of_type(found: &TypeDescriptor, mut said: Vec<ColumnDefinition>) -> Vec<ColumnDefinition> {
    let column = |attribute: &catalog::Attribute| match said.iter().position(|column| column.name == attribute.name) {
        Some(at) => said.swap_remove(at),
        None => ColumnDefinition::plain(attribute.name.clone(), attribute.sql_type),
    };
    found.attributes().iter().map(column).collect()
}

/// 0A000 for what a column cannot have whose table only adds to it.
fn check_inherited_column(column: &ColumnDefinition, in_partition: bool) -> SqlResult<()> {
    let what = match (&column.generated, &column.identity) {
        (Some(_), _) => "generated",
        (_, Some(_)) => "identity",
        _ => return Ok(()),
    };
    let place = if in_partition { "partitions" } else { "typed tables" };
    Err(SqlError::new(SqlState::FeatureNotSupported, format!("{what} columns are not supported on {place}")))
}

/// The type that a partition's column has from its parent.
fn parents_type(parent: &TableDescriptor, column: &ast::ColumnDef) -> SqlResult<SqlType> {
    let name = fold(&column.name);
    let missing = || SqlError::new(SqlState::UndefinedColumn, format!("column \"{name}\" does not exist"));
    parent.position_by_name(&name).map(|at| parent.columns[at].sql_type).ok_or_else(missing)
}

/// Columns of a table made from a query, under the names that are given.
pub(super) fn columns_of_query(query: &Query, names: &[String], catalog: &Catalog) -> SqlResult<Vec<ColumnDefinition>> {
    if names.len() > query.fields.len() {
        return Err(SqlError::new(SqlState::SyntaxError, "too many column names were specified"));
    }
    let mut columns: Vec<ColumnDefinition> = Vec::with_capacity(query.fields.len());
    for (at, field) in query.fields.iter().enumerate() {
        let name = names.get(at).unwrap_or(&field.name).clone();
        crate::bind::ddl::refuse_record(&name, field.sql_type)?;
        if columns.iter().any(|known| known.name == name) {
            let message = format!("column \"{name}\" specified more than once");
            return Err(SqlError::new(SqlState::DuplicateColumn, message));
        }
        let mut column = ColumnDefinition::plain(name, field.sql_type);
        let (relation, number) = field.origin;
        column.tuning.collation = catalog.column_collation(Oid(relation), ColumnId(number)).map(str::to_owned);
        columns.push(column);
    }
    Ok(columns)
}

fn refuse_unsupported(create: &ast::CreateTable) -> SqlResult<()> {
    let unsupported = [
        (create.external || create.dynamic || create.iceberg, "external tables"),
        (create.like.is_some(), "CREATE TABLE … LIKE"),
    ];
    if let Some((_, what)) = unsupported.iter().find(|(given, _)| *given) {
        return Err(SqlError::unsupported(what));
    }
    let foreign = create.or_replace
        || create.transient
        || create.clone.is_some()
        || create.comment.is_some()
        || create.file_format.is_some()
        || !create.sqlite_table_options.options.is_empty()
        || create.multiset.is_some()
        || create.fallback.is_some()
        || create.with_connection.is_some()
        // These two are read before, where they may stand.
        || create.with_data.is_some()
        || create.unlogged
        || create.order_by.is_some()
        || create.cluster_by.is_some()
        || create.primary_key.is_some();
    if foreign {
        return Err(SqlError::new(SqlState::SyntaxError, "syntax error: clause of another SQL dialect"));
    }
    // These are read before, where they may stand.
    let misplaced = [(create.partition_by.is_some(), "PARTITION"), (create.inherits.is_some(), "INHERITS")];
    if let Some((_, word)) = misplaced.iter().find(|(given, _)| *given) {
        return Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{word}\"")));
    }
    Ok(())
}

/// Whether the first SELECT of a query has INTO, which makes all of it a CREATE TABLE AS.
pub(in crate::bind) fn makes_table(body: &ast::SetExpr) -> bool {
    match body {
        ast::SetExpr::Select(select) => select.into.is_some(),
        ast::SetExpr::SetOperation { left, .. } => makes_table(left),
        _ => false,
    }
}
