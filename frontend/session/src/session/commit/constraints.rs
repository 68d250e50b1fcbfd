//! SET CONSTRAINTS, and the checks that wait for the end of the transaction.

use catalog::{Catalog, Deferrable, Descriptor, TableDescriptor};
use functions::EvalContext;
use results::CommandTag;
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{Block, Session, prepare::planning::in_failed_block};

impl Session {
    /// Fires the deferred triggers: all, or those that may wait no longer.
    pub(crate) async fn fire_waiting(&mut self, all: bool) -> SqlResult<()> {
        if self.state.txn.as_ref().is_none_or(|txn| txn.waiting_triggers.is_empty()) {
            return Ok(());
        }
        triggers::steps::fire_waiting(self, all).await
    }

    /// SET CONSTRAINTS. Checks that waited until now are made at once when they may wait no more.
    #[boxed::future]
    pub(crate) async fn set_constraints(
        &mut self,
        names: Option<&[Vec<String>]>,
        deferred: bool,
    ) -> SqlResult<CommandTag> {
        if self.state.block == Block::Failed {
            return Err(in_failed_block());
        }
        if self.state.block == Block::None {
            let message = "SET CONSTRAINTS can only be used in transaction blocks";
            self.notices.push(Notice::warning(SqlState::NoActiveSqlTransaction, message));
            return Ok(CommandTag::Named("SET CONSTRAINTS"));
        }
        self.set_constraint_modes(names, deferred).await
    }

    /// The same wherever a transaction is open, as it is in a routine.
    pub(crate) async fn set_constraint_modes(
        &mut self,
        names: Option<&[Vec<String>]>,
        deferred: bool,
    ) -> SqlResult<CommandTag> {
        let constraints = match names {
            None => None,
            Some(names) => {
                let snapshot = self.state.snapshot().await?;
                let (eval, _) = self.state.environment(&snapshot);
                let found = names.iter().map(|name| deferrable_constraints(name, &snapshot.catalog, &eval));
                Some(found.collect::<SqlResult<Vec<_>>>()?.concat())
            }
        };
        self.state.transaction().deferral.set_mode(constraints.as_deref(), deferred);
        if !deferred {
            self.fire_waiting(false).await?;
            self.check_deferred(false).await?;
        }
        Ok(CommandTag::Named("SET CONSTRAINTS"))
    }

    /// Makes the checks that wait for the end of the transaction: all, or those that may wait no longer.
    pub(crate) async fn check_deferred(&mut self, all: bool) -> SqlResult<()> {
        let Some(txn) = &mut self.state.txn else { return Ok(()) };
        let has_savepoints = txn.has_savepoints();
        let checks = txn.deferral.take(all, has_savepoints);
        if checks.is_empty() {
            return Ok(());
        }
        let snapshot = self.state.snapshot().await?;
        let (eval, _) = self.state.environment(&snapshot);
        Box::pin(self.dml_over(&snapshot.catalog, &eval, &[]).check_waiting(checks)).await
    }
}

/// The constraints of a name in the first schema that has any, with what stands for them in partitions.
fn deferrable_constraints(name: &[String], catalog: &Catalog, eval: &EvalContext) -> SqlResult<Vec<Oid>> {
    let (schemas, name) = match name {
        [name] => (eval.relation_path(), name),
        [.., schema, name] => (vec![schema.clone()], name),
        [] => return Err(SqlError::internal("a constraint without a name")),
    };
    for schema in &schemas {
        let Some(schema) = catalog.schema(schema) else { continue };
        let found = constraints_named(name, schema.oid, catalog);
        if found.is_empty() {
            continue;
        }
        if found.iter().all(|(_, deferrable)| *deferrable == Deferrable::No) {
            let message = format!("constraint \"{name}\" is not deferrable");
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        let mut all: Vec<Oid> = found.into_iter().map(|(oid, _)| oid).collect();
        add_parts(&mut all, catalog);
        return Ok(all);
    }
    Err(SqlError::new(SqlState::UndefinedObject, format!("constraint \"{name}\" does not exist")))
}

fn tables(catalog: &Catalog) -> impl Iterator<Item = &TableDescriptor> {
    catalog.objects().filter_map(|object| match object {
        Descriptor::Table(table) => Some(&**table),
        _ => None,
    })
}

/// Constraints and constraint triggers of a name in a schema.
fn constraints_named(name: &str, schema: Oid, catalog: &Catalog) -> Vec<(Oid, Deferrable)> {
    let mut found = Vec::new();
    for table in tables(catalog).filter(|table| table.schema == schema) {
        for constraint in table.constraints.iter().filter(|constraint| constraint.name == name) {
            found.push((constraint.oid, table.deferrable(constraint)));
        }
        let triggers = table.triggers.iter().filter(|trigger| trigger.name == name);
        found.extend(triggers.filter_map(|trigger| Some((trigger.oid, trigger.constraint?))));
    }
    found
}

/// Adds the constraints of partitions that are parts of those known.
fn add_parts(known: &mut Vec<Oid>, catalog: &Catalog) {
    let mut from = 0;
    while from < known.len() {
        let parents = known.split_off(from);
        let parts = tables(catalog).flat_map(|table| &table.constraints);
        let parts = parts.filter(|part| part.parent.is_some_and(|parent| parents.contains(&parent)));
        let parts: Vec<Oid> = parts.map(|part| part.oid).collect();
        from += parents.len();
        known.extend(parents);
        known.extend(parts);
    }
}
