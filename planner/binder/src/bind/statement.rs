//! Statements: which part of the binder binds which.

use std::sync::Arc;

use catalog::{Descriptor, TableDescriptor};
use parser::{Command, Maintained, RelationName};
use plan::{Ddl, Explain, ExplainFormat, Field, Statement};
use resolver::{
    Resolver,
    names::{Name, Relation, Wanted},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, SetExpr},
    tokenizer::Span,
};
use types::{Oid, SqlType};

use crate::bind::{Binder, clause::refuse_subquery, nested_locks, rules::Change, scope};

impl Binder<'_> {
    /// Binds any statement.
    pub(super) fn command(&mut self, command: &Command) -> SqlResult<Statement> {
        Ok(match command {
            Command::Plain(statement) => statement.clone(),
            Command::Sql(statement) => self.sql(statement)?,
            Command::CreateTable { statement, clauses } => {
                Statement::Ddl(Box::new(self.create_table(statement, clauses)?))
            }
            Command::CreateTableAs { statement, with_data, unlogged } => {
                Statement::Ddl(Box::new(self.create_table_as(statement, (*with_data, *unlogged))?))
            }
            Command::Vacuum { tables, .. } if are_computed(&self.resolver, tables)? => {
                Statement::Nothing { tag: "VACUUM" }
            }
            Command::Analyze { tables } if are_computed(&self.resolver, tables)? => {
                Statement::Nothing { tag: "ANALYZE" }
            }
            Command::Vacuum { tables, analyze } => {
                Statement::Vacuum { tables: maintained(&self.resolver, tables)?, analyze: *analyze }
            }
            Command::Analyze { tables } => Statement::Analyze(maintained(&self.resolver, tables)?),
            Command::LockTable { tables, only, mode, nowait, privileges } => Statement::LockTable {
                relations: locked_relations(&self.resolver, tables)?,
                only: *only,
                mode: *mode,
                nowait: *nowait,
                privileges: *privileges,
            },
            Command::Prepare { name, types, statement } => Statement::Prepare {
                name: name.clone(),
                parameters: types
                    .iter()
                    .map(|data_type| self.resolver.sql_type(data_type))
                    .collect::<SqlResult<_>>()?,
                statement: statement.clone(),
                text: self.resolver.source.to_owned(),
            },
            Command::Execute { name, arguments } => self.collated_statement(|binder| {
                let empty = scope::Scope::empty(scope::Clause::Values);
                let mut bound = Vec::with_capacity(arguments.len());
                for (tree, _) in arguments {
                    refuse_subquery(tree, "EXECUTE parameter")?;
                    bound.push(binder.expr(tree, &empty)?);
                }
                let texts = arguments.iter().map(|(_, text)| text.clone()).collect();
                Ok(Statement::Execute { name: name.clone(), arguments: bound, texts })
            })?,
            Command::Declare { name, options, query } => self.declare(name, options, query)?,
            Command::Call(call) => {
                self.collated_statement(|binder| Ok(Statement::Call(Box::new(binder.call_statement(call)?))))?
            }
            Command::Copy(copy) => self.collated_statement(|binder| binder.copy(copy))?,
            Command::Explain { options, command } => {
                // The parameters of a generic plan are not those of the EXPLAIN, for which the client has to give values.
                let outer = options.is_generic.then(|| self.parameters.clone());
                let statement = self.command(command)?;
                if let Some(outer) = outer {
                    self.parameters = outer;
                }
                check_explainable(&statement)?;
                Statement::Explain(Box::new(Explain {
                    statement: self.with_changes(statement)?,
                    analyze: options.analyze,
                    verbose: options.verbose,
                    costs: options.costs,
                    timing: options.timing.unwrap_or(true),
                    summary: options.summary.unwrap_or(options.analyze),
                    format: options.format,
                }))
            }
            _ => Statement::Ddl(Box::new(self.utility_ddl(command)?)),
        })
    }

    fn sql(&mut self, statement: &ast::Statement) -> SqlResult<Statement> {
        if !self.locks_for_each_row
            && let Some(lifted) = nested_locks::lift(statement)?
        {
            return self.sql_plain(&lifted);
        }
        self.sql_plain(statement)
    }

    pub(super) fn sql_plain(&mut self, statement: &ast::Statement) -> SqlResult<Statement> {
        use ast::Statement as S;
        Ok(match statement {
            S::Query(query) => self.query_statement(query)?,
            S::Insert(_) | S::Update(_) | S::Delete(_) | S::Merge(_) => self.dml(statement, None)?,
            S::CreateExtension(_) | S::DropExtension(_) => return Err(SqlError::unsupported("extensions")),
            other => Statement::Ddl(Box::new(self.ddl(other)?)),
        })
    }

    fn dml(&mut self, statement: &ast::Statement, with: Option<&ast::With>) -> SqlResult<Statement> {
        self.collated_statement(|binder| match statement {
            ast::Statement::Insert(insert) => binder.ruled_change(&Change::Insert(insert), with),
            ast::Statement::Update(update) => binder.ruled_change(&Change::Update(update), with),
            ast::Statement::Delete(delete) => binder.ruled_change(&Change::Delete(delete), with),
            ast::Statement::Merge(merge) => Ok(Statement::Merge(Box::new(binder.merge(merge, with)?))),
            _ => Err(SqlError::internal("a statement that changes no rows")),
        })
    }

    /// A query, or INSERT, UPDATE or DELETE with WITH in front.
    fn query_statement(&mut self, query: &ast::Query) -> SqlResult<Statement> {
        let with = query.with.as_ref();
        Ok(match &*query.body {
            SetExpr::Insert(dml) | SetExpr::Update(dml) | SetExpr::Delete(dml) | SetExpr::Merge(dml) => {
                self.dml(dml, with)?
            }
            SetExpr::Select(select) if select.into.is_some() => {
                Statement::Ddl(Box::new(self.select_into(query, select)?))
            }
            _ => Statement::Query(Box::new(self.query(query, None)?)),
        })
    }
}

fn maintained(resolver: &Resolver<'_>, tables: &[Maintained]) -> SqlResult<Vec<Arc<TableDescriptor>>> {
    let mut found = Vec::with_capacity(tables.len());
    for Maintained { name, only, columns } in tables {
        let name = resolver.name_of_parts(name.clone(), Span::empty())?;
        if is_computed(resolver, &name) {
            continue;
        }
        let mut table = resolver.table(&name, Wanted::Maintenance)?;
        if *only {
            Arc::make_mut(&mut table).family.children.clear();
        }
        for (at, column) in columns.iter().enumerate() {
            let wrong = |state, what: &str| {
                let message = format!("column \"{column}\" of relation \"{}\" {what}", table.name);
                Err(SqlError::new(state, message))
            };
            if table.position_by_name(column).is_none() {
                return wrong(SqlState::UndefinedColumn, "does not exist");
            }
            if columns[..at].contains(column) {
                return wrong(SqlState::DuplicateColumn, "appears more than once");
            }
        }
        found.push(table);
    }
    Ok(found)
}

/// Whether a statement names only system tables, which store nothing to vacuum or analyze.
fn are_computed(resolver: &Resolver<'_>, tables: &[Maintained]) -> SqlResult<bool> {
    Ok(!tables.is_empty() && maintained(resolver, tables)?.is_empty())
}

fn is_computed(resolver: &Resolver<'_>, name: &Name) -> bool {
    matches!(resolver.find_relation(name), Some(Relation::Virtual(_)))
}

fn locked_relations(resolver: &Resolver<'_>, names: &[RelationName]) -> SqlResult<Vec<Oid>> {
    let relation = |name: &RelationName| {
        let name = resolver.name_of_parts(name.clone(), Span::empty())?;
        match resolver.find_relation(&name) {
            Some(Relation::Object(Descriptor::View(view))) => Ok(view.oid),
            _ => Ok(resolver.table(&name, Wanted::Lock)?.oid),
        }
    };
    names.iter().map(relation).collect()
}

/// 42601 for a statement that has no plan.
fn check_explainable(statement: &Statement) -> SqlResult<()> {
    match statement {
        Statement::Query(_)
        | Statement::Insert(_)
        | Statement::Update(_)
        | Statement::Delete(_)
        | Statement::Merge(_)
        | Statement::WithChanges(_)
        | Statement::Rewritten(_)
        | Statement::DeclareCursor(_)
        | Statement::Execute { .. } => Ok(()),
        Statement::Ddl(ddl) => match &**ddl {
            Ddl::CreateTableAs { .. } | Ddl::CreateMaterializedView { .. } => Ok(()),
            Ddl::Refresh { .. } => Err(SqlError::unsupported("EXPLAIN of REFRESH MATERIALIZED VIEW")),
            _ => Err(SqlError::new(SqlState::SyntaxError, "syntax error: this statement has no plan to explain")),
        },
        _ => Err(SqlError::new(SqlState::SyntaxError, "syntax error: this statement has no plan to explain")),
    }
}

/// Columns of a statement's rows; `None` for a statement without rows.
pub fn fields(statement: &Statement) -> Option<Vec<Field>> {
    let text = |name: &str| vec![Field { name: name.to_owned(), sql_type: SqlType::new(Oid::TEXT), origin: (0, 0) }];
    match statement {
        Statement::Query(query) => Some(query.fields.clone()),
        Statement::Insert(insert) => insert.returning.as_ref().map(|returning| returning.fields.clone()),
        Statement::Update(update) => update.returning.as_ref().map(|returning| returning.fields.clone()),
        Statement::Delete(delete) => delete.returning.as_ref().map(|returning| returning.fields.clone()),
        Statement::Merge(merge) => merge.returning.as_ref().map(|returning| returning.fields.clone()),
        Statement::WithChanges(with) => fields(&with.main),
        Statement::Rewritten(rewritten) => fields(&rewritten.parts[rewritten.answers?]),
        Statement::Call(call) if !call.columns.is_empty() => {
            let field = |(name, sql_type): &(String, SqlType)| Field {
                name: name.clone(),
                sql_type: *sql_type,
                origin: (0, 0),
            };
            Some(call.columns.iter().map(field).collect())
        }
        Statement::Explain(explain) => {
            let sql_type = SqlType::new(match explain.format {
                ExplainFormat::Text | ExplainFormat::Yaml => Oid::TEXT,
                ExplainFormat::Json => Oid::JSON,
                ExplainFormat::Xml => Oid::XML,
            });
            Some(vec![Field { name: "QUERY PLAN".to_owned(), sql_type, origin: (0, 0) }])
        }
        Statement::Show(name) if name == "all" => {
            Some(["name", "setting", "description"].into_iter().flat_map(text).collect())
        }
        Statement::Show(name) => Some(text(name)),
        Statement::Operation(operation) => operation.fields(),
        _ => None,
    }
}
