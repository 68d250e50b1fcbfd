//! DDL. Names are resolved to schemas; whether objects exist is for the executor to say, inside the transaction.

mod alter_table;
mod columns;
mod create_like;
mod create_table;
mod inheritance;
mod user_types;
mod views;

use catalog::Identity;
pub(super) use create_table::makes_table;
use parser::{Command, RawDrop, RawIdentityChange, TableClauses};
use plan::{AlterRule, Ddl, Grant, GrantTargets, IdentityChange, QualifiedName};
use resolver::{Resolver, names::Wanted};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, Statement as S},
    tokenizer::Span,
};
use types::{Oid, SqlType};
pub use user_types::bind_domain_check;

use crate::bind::{
    Binder,
    ddl::views::alter_view,
    routines::{
        definition::{alter_routine, comment_routine, drop_routines},
        triggers::{alter_trigger, create_event_trigger, create_trigger, enable_triggers},
    },
};

impl Binder<'_> {
    /// DDL that `sqlparser` reads.
    pub(super) fn ddl(&mut self, statement: &ast::Statement) -> SqlResult<Ddl> {
        match statement {
            S::CreateTable(create) => self.create_table(create, &TableClauses::default()),
            S::Truncate(truncate) => bind_truncate(&self.resolver, truncate),
            other => Err(unsupported_statement(other)),
        }
    }

    /// DDL that this crate reads itself.
    pub(super) fn utility_ddl(&mut self, command: &Command) -> SqlResult<Ddl> {
        let existing = |binder: &Self, parts: &[String]| -> SqlResult<QualifiedName> {
            let name = binder.resolver.name_of_parts(parts.to_vec(), Span::empty())?;
            binder.resolver.existing_name(&name)
        };
        Ok(match command {
            Command::AlterTable { name, if_exists, only, actions } => {
                self.alter_table(name, *if_exists, *only, actions)?
            }
            Command::CreateRoutine(create) => self.create_routine(create)?,
            Command::CreateAggregate(create) => self.create_aggregate(create)?,
            Command::DropRoutines { word, routines, if_exists, cascade } => {
                drop_routines(&self.resolver, *word, routines, *if_exists, *cascade)?
            }
            Command::AlterRoutine { word, routine, change } => alter_routine(&self.resolver, *word, routine, change)?,
            Command::CommentRoutine { word, routine, text } => comment_routine(&self.resolver, *word, routine, text)?,
            Command::GrantOnRoutines { grant, word, routines } => {
                let named =
                    routines.iter().map(|raw| self.resolver.routine_name(*word, raw)).collect::<SqlResult<_>>()?;
                Ddl::Grant(Box::new(Grant { targets: GrantTargets::Routines(named), ..Grant::clone(grant) }))
            }
            Command::Operator(command) => self.resolver.operator_ddl(command)?,
            Command::CreateRule(rule) => self.create_rule(rule)?,
            Command::Rule { name, relation, change } => {
                let relation = existing(self, relation)?;
                Ddl::AlterRule(AlterRule { relation, name: name.clone(), change: change.clone() })
            }
            Command::CreateTrigger(create) => create_trigger(&self.resolver, create)?,
            Command::CreateEventTrigger(create) => create_event_trigger(&self.resolver, create)?,
            Command::Trigger { name, table, change } => alter_trigger(&self.resolver, name, table, change)?,
            Command::EnableTriggers { table, if_exists, only, which, enabled } => {
                enable_triggers(&self.resolver, table, (*if_exists, *only), which, *enabled)?
            }
            Command::CreateSequence(create) => {
                let name = self.resolver.name_of_parts(create.name.clone(), Span::empty())?;
                Ddl::CreateSequence {
                    name: if create.temporary {
                        self.resolver.new_temporary_name(&name)?
                    } else {
                        self.resolver.new_name(&name)?
                    },
                    options: self.resolver.sequence_options(&create.options)?,
                    if_not_exists: create.if_not_exists,
                }
            }
            Command::AlterSequence(alter) => Ddl::AlterSequence {
                name: existing(self, &alter.name)?,
                options: self.resolver.sequence_options(&alter.options)?,
                if_exists: alter.if_exists,
            },
            Command::Rename { .. } | Command::SetSchema { .. } | Command::AttachIndex { .. } => {
                self.alter_relation(command)?
            }
            Command::CreateIndex(create) => self.resolver.create_index(create)?,
            Command::AlterIndex { .. } | Command::Reindex { .. } | Command::Cluster { .. } => {
                self.resolver.index_command(command)?
            }
            Command::CreateView(create) => self.create_view(create)?,
            Command::AlterView { materialized, name, if_exists, change } => {
                alter_view(&self.resolver, *materialized, name, *if_exists, change)?
            }
            Command::Refresh { name, concurrently, with_data } => {
                Ddl::Refresh { name: existing(self, name)?, concurrently: *concurrently, with_data: *with_data }
            }
            Command::Comment(comment) => self.resolver.comment(comment)?,
            Command::Statistics(change) => self.resolver.statistics(change)?,
            Command::Drop(drop) => bind_drop(&self.resolver, drop)?,
            Command::DropMissing(drop) => self.resolver.drop_missing(drop)?,
            Command::Type(command) => self.type_ddl(command)?,
            _ => return Err(SqlError::unsupported("this statement")),
        })
    }

    /// What `sqlparser` does not know of ALTER TABLE and its like.
    fn alter_relation(&mut self, command: &Command) -> SqlResult<Ddl> {
        let existing = |binder: &Self, parts: &[String]| -> SqlResult<QualifiedName> {
            let name = binder.resolver.name_of_parts(parts.to_vec(), Span::empty())?;
            binder.resolver.existing_name(&name)
        };
        Ok(match command {
            Command::Rename { kind, name, new_name, if_exists } => Ddl::Rename {
                kind: *kind,
                name: existing(self, name)?,
                new_name: new_name.clone(),
                if_exists: *if_exists,
            },
            Command::SetSchema { kind, name, schema, if_exists } => Ddl::SetSchema {
                kind: *kind,
                name: existing(self, name)?,
                schema: schema.clone(),
                if_exists: *if_exists,
            },
            Command::AttachIndex { index, partition } => {
                Ddl::AttachIndex { index: existing(self, index)?, partition: existing(self, partition)? }
            }
            _ => return Err(SqlError::unsupported("this statement")),
        })
    }
}

fn identity_change(resolver: &Resolver<'_>, raw: &RawIdentityChange) -> SqlResult<IdentityChange> {
    let kind = |always: bool| if always { Identity::Always } else { Identity::ByDefault };
    Ok(match raw {
        RawIdentityChange::Add { always, options } => {
            IdentityChange::Add { identity: kind(*always), options: resolver.sequence_options(options)? }
        }
        RawIdentityChange::Alter { always, options } => {
            IdentityChange::Alter { identity: always.map(kind), options: resolver.sequence_options(options)? }
        }
        RawIdentityChange::Drop { if_exists } => IdentityChange::Drop { if_exists: *if_exists },
    })
}

fn bind_drop(resolver: &Resolver<'_>, drop: &RawDrop) -> SqlResult<Ddl> {
    let RawDrop { kind, names, if_exists, cascade, concurrently } = drop;
    let (if_exists, cascade, concurrently) = (*if_exists, *cascade, *concurrently);
    let names = names.iter().map(|parts| resolver.name_of_parts(parts.clone(), Span::empty()));
    let Some(kind) = *kind else {
        let names = names.map(|name| name.map(|name| name.name));
        return Ok(Ddl::DropSchema { names: names.collect::<SqlResult<_>>()?, if_exists, cascade });
    };
    let names = names.map(|name| name.and_then(|name| resolver.existing_name(&name)));
    let names = names.collect::<SqlResult<Vec<_>>>()?;
    if concurrently && names.len() > 1 {
        let message = "DROP INDEX CONCURRENTLY does not support dropping multiple objects";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    if concurrently && cascade {
        let message = "DROP INDEX CONCURRENTLY does not support CASCADE";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    Ok(Ddl::Drop { kind, names, if_exists, cascade, concurrently })
}

fn bind_truncate(resolver: &Resolver<'_>, truncate: &ast::Truncate) -> SqlResult<Ddl> {
    let mut tables = Vec::with_capacity(truncate.table_names.len());
    for target in &truncate.table_names {
        let name = resolver.object_name(&target.name)?;
        tables.push((resolver.table(&name, Wanted::Truncate)?.oid, target.only));
    }
    Ok(Ddl::Truncate {
        tables,
        restart_identity: matches!(truncate.identity, Some(ast::TruncateIdentityOption::Restart)),
        cascade: matches!(truncate.cascade, Some(ast::CascadeOption::Cascade)),
    })
}

/// Rows are no type that a column can have.
fn refuse_record(column: &str, sql_type: SqlType) -> SqlResult<()> {
    if sql_type.oid != Oid::RECORD {
        return Ok(());
    }
    let message = format!("column \"{column}\" has pseudo-type record");
    Err(SqlError::new(SqlState::InvalidTableDefinition, message))
}

/// Names the first words of a statement that is not built.
fn unsupported_statement(statement: &ast::Statement) -> SqlError {
    let text = statement.to_string();
    let words: Vec<&str> = text.split_whitespace().take(2).collect();
    SqlError::unsupported(words.join(" ").to_uppercase())
}
