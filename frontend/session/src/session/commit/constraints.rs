//! SET CONSTRAINTS, and what waits for the end of the transaction.

use catalog::{Catalog, Deferrable, Descriptor, TableDescriptor};
use dml::At;
use functions::EvalContext;
use results::CommandTag;
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{Block, Session, prepare::planning::in_failed_block};

impl Session {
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
        self.state.transaction().dml.deferred.set_mode(constraints.as_deref(), deferred);
        if !deferred {
            self.fire_deferred(false).await?;
        }
        Ok(CommandTag::Named("SET CONSTRAINTS"))
    }

    /// Fires the events of deferred constraints and triggers: all, or those that may wait no longer.
    pub(crate) async fn fire_deferred(&mut self, all: bool) -> SqlResult<()> {
        while let Some(due) = self.state.txn.as_mut().and_then(|txn| txn.dml.deferred.take_due(all)) {
            let snapshot = Box::pin(self.state.snapshot()).await?;
            let (eval, _) = self.state.environment(&snapshot);
            due.fire(self, At { snapshot: &snapshot, eval: &eval, params: &[] }).await?;
        }
        // The statement that has called a routine may yet be undone.
        if let Some(txn) =
            self.state.txn.as_mut().filter(|txn| !all && !txn.has_savepoints() && !self.routines.is_inside())
        {
            txn.dml.deferred.forget_fired();
        }
        Ok(())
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
