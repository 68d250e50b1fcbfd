//! Restoring one table into a database that exists, with its indexes, checks, policies, rules and own sequences.
//!
//! Foreign keys, triggers and inheritance are left out, since other tables have moved on.

use std::sync::Arc;

use catalog::{
    Catalog, ConstraintKind, Descriptor, RuleDescriptor, SequenceDescriptor, Sharding, TableDescriptor, TypeKind,
};
use catalog_store::{defining_oid, jobs::RestoredTable};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid,
    quote::{quote_identifier, quote_literal},
    renumbering::Renumbering,
};

use super::planner::{Planner, oids_in};
use crate::{copy_database::is_own, names};

impl Planner<'_, '_> {
    pub(super) async fn table(&mut self, asked: &RestoredTable) -> SqlResult<()> {
        let own_name = self.changes.draft.catalog.database().map(|database| database.name.clone()).unwrap_or_default();
        let database = match (&asked.database, self.source.database()) {
            (None, Some(only)) => only,
            (name, _) => self.source_database(name.as_ref().unwrap_or(&own_name))?,
        };
        let catalog = self.source.image().catalog(database)?;
        let old = find(&catalog, asked)?;
        let schema = asked.new_schema.as_deref().or(catalog.schema_name(old.schema)).unwrap_or_default();
        let schema = self.changes.draft.permanent_schema(schema, &asked.new_name)?.oid;
        self.changes.draft.check_type_name(schema, &asked.new_name).map_err(|_| taken(&asked.new_name))?;
        if self.changes.draft.relation_exists(schema, &asked.new_name) {
            return Err(taken(&asked.new_name));
        }
        let alone = Descriptor::Table(self.without_ties(&catalog, &old).into());
        let mut renumbering = self.map_roles().await?;
        renumbering.insert(old.schema, schema);
        self.plan.needed.insert(schema);
        let own = self.renumber_parts(&catalog, &alone, &mut renumbering).await?;
        let Descriptor::Table(new) = self.renumbered(&alone, &mut renumbering)? else { return Ok(()) };
        let mut new = TableDescriptor { name: asked.new_name.clone(), ..Arc::unwrap_or_clone(new) };
        self.rename_indexes(&old.name, &mut new);
        for object in catalog.objects() {
            match object {
                Descriptor::Sequence(sequence) if sequence.owned_by.is_some_and(|(table, _)| table == old.oid) => {
                    renumbering.insert(sequence.oid, self.changes.new_oid().await?);
                    self.add_sequence(&catalog, sequence, &mut new, &mut renumbering)?;
                }
                Descriptor::Comment(comment) if own.contains(&comment.object) => {
                    renumbering.insert(comment.oid, self.changes.new_oid().await?);
                    let comment = self.renumbered(object, &mut renumbering)?;
                    self.plan.objects.push((asked.into, comment));
                }
                _ => {}
            }
        }
        self.rejoin_group(&catalog, &old, &mut new);
        self.add_table(asked.into, &old, new).await
    }

    fn without_ties(&mut self, catalog: &Catalog, table: &TableDescriptor) -> TableDescriptor {
        let mut alone = table.clone();
        alone.constraints.retain(|constraint| !matches!(constraint.kind, ConstraintKind::ForeignKey { .. }));
        let lost = [
            ("foreign keys", alone.constraints.len() < table.constraints.len()),
            ("triggers", !table.triggers.is_empty()),
            ("parents", !table.family.parents.is_empty()),
        ];
        for (what, _) in lost.into_iter().filter(|(_, has_any)| *has_any) {
            self.plan.notices.push(format!("table \"{}\" was restored without its {what}", table.name));
        }
        (alone.referenced_by, alone.disabled_foreign_keys, alone.triggers, alone.family) = Default::default();
        let is_here = |oid: Oid| {
            let both = self.changes.draft.catalog.get(oid).zip(catalog.get(oid));
            oid == table.oid || both.is_some_and(|(here, then)| serves_for(here, then))
        };
        let works = |rule: &RuleDescriptor| {
            rule.depends_on.iter().copied().chain(rule.names.relations.iter().map(|named| named.oid)).all(is_here)
        };
        for RuleDescriptor { name, .. } in alone.rules.extract_if(.., |rule| !works(rule)) {
            let notice = format!("rule \"{name}\" was not restored, since a relation that it uses is changed or gone");
            self.plan.notices.push(notice);
        }
        (alone.journaled, alone.published_parts) = Default::default();
        alone.columns.iter_mut().for_each(|column| column.inheritance = Default::default());
        alone.indexes.iter_mut().for_each(|index| index.parent = None);
        alone
            .constraints
            .iter_mut()
            .for_each(|constraint| (constraint.parent, constraint.inheritance) = Default::default());
        alone
    }

    /// Gives the table and its parts new OIDs, and answers the former ones. Whatever else it refers to must be here.
    async fn renumber_parts(
        &mut self,
        catalog: &Catalog,
        table: &Descriptor,
        renumbering: &mut Renumbering,
    ) -> SqlResult<Vec<Oid>> {
        let mut own = Vec::new();
        for oid in oids_in(table)? {
            let Some(object) = catalog.owner_of(defining_oid(oid)).filter(|object| is_own(object)) else { continue };
            if object.oid() == table.oid() {
                renumbering.insert(oid, self.changes.new_oid().await?);
                own.push(oid);
            } else if Some(oid) != table.schema() {
                if !self.changes.draft.catalog.get(object.oid()).is_some_and(|here| serves_for(here, object)) {
                    let (table, word, name) = (table.name(), object.word(), object.name());
                    let message = format!(
                        "table \"{table}\" needs {word} \"{name}\" as it was then: restore its database instead"
                    );
                    return Err(SqlError::new(SqlState::UndefinedObject, message));
                }
                self.plan.needed.insert(object.oid());
            }
        }
        Ok(own)
    }

    /// Puts the table beside those that it was colocated with, if one of them is still spread as it was.
    fn rejoin_group(&mut self, catalog: &Catalog, old: &TableDescriptor, new: &mut TableDescriptor) {
        let (Sharding::Hash { group: former, .. }, Sharding::Hash { shards: own_shards, group: own_group, .. }) =
            (&old.sharding, &mut new.sharding)
        else {
            return;
        };
        let mut had_peers = false;
        for object in catalog.objects().filter(|object| object.oid() != old.oid) {
            let Descriptor::Table(then) = object else { continue };
            if !matches!(&then.sharding, Sharding::Hash { group, .. } if group == former) {
                continue;
            }
            had_peers = true;
            let schema = catalog.schema_name(then.schema).unwrap_or_default();
            if let Some(Descriptor::Table(here)) = self.changes.draft.catalog.relation(schema, &then.name)
                && let Sharding::Hash { shards, group, .. } = &here.sharding
                && group.slots == former.slots
                && hashed_types(here) == hashed_types(then)
            {
                (*own_shards, own_group.colocation) = (*shards, group.colocation);
                (new.replication_factor, new.placement) = (here.replication_factor, here.placement.clone());
                self.groups.insert(former.id, group.id);
                self.plan.needed.insert(here.oid);
                return;
            }
        }
        if had_peers {
            self.plan
                .notices
                .push(format!("table \"{}\" is no longer colocated with the tables that it was", new.name));
        }
    }

    /// Names that were made of the table's follow it, and those that are taken get a number.
    fn rename_indexes(&self, former_name: &str, table: &mut TableDescriptor) {
        for at in 0..table.indexes.len() {
            let name = &table.indexes[at].name;
            let is_taken = |name: &str| self.changes.draft.relation_exists(table.schema, name) || name == table.name;
            let label = name.strip_prefix(former_name).and_then(|rest| rest.strip_prefix('_'));
            if name.is_empty() || (!is_taken(name) && (label.is_none() || former_name == table.name)) {
                continue;
            }
            let is_taken = |name: &str| is_taken(name) || names::has_index(table, name);
            let name = match label
                .map(|label| label.rsplit_once('_').map_or((None, label), |(columns, last)| (Some(columns), last)))
            {
                Some((columns, label)) => names::choose(&table.name, columns, label, is_taken),
                None => names::choose(&table.name, Some(name), "idx", is_taken),
            };
            let constraint = table.indexes[at].constraint;
            table
                .constraints
                .iter_mut()
                .filter(|one| Some(one.oid) == constraint)
                .for_each(|one| one.name.clone_from(&name));
            table.indexes[at].name = name;
        }
    }

    fn add_sequence(
        &mut self,
        catalog: &Catalog,
        old: &Arc<SequenceDescriptor>,
        table: &mut TableDescriptor,
        renumbering: &mut Renumbering,
    ) -> SqlResult<()> {
        let Descriptor::Sequence(new) = self.renumbered(&Descriptor::Sequence(Arc::clone(old)), renumbering)? else {
            return Ok(());
        };
        let Some((former, column)) = old.owned_by else { return Ok(()) };
        let (Some(former), Some(at)) = (catalog.table(former), table.position(column)) else { return Ok(()) };
        let draft = &self.changes.draft;
        let follows_table = former.name != table.name && old.name.starts_with(&format!("{}_", former.name));
        let is_own = old.name == table.name || names::has_index(table, &old.name);
        let name = match follows_table || is_own || draft.relation_exists(table.schema, &old.name) {
            true => draft.choose_relation_name(table.schema, &table.name, Some(&table.columns[at].name), "seq"),
            false => old.name.clone(),
        };
        let new = SequenceDescriptor { name, schema: table.schema, ..Arc::unwrap_or_clone(new) };
        let qualified = |catalog: &Catalog, sequence: &SequenceDescriptor| {
            let schema = catalog.schema_name(sequence.schema).unwrap_or_default();
            format!("{}.{}", quote_identifier(schema), quote_identifier(&sequence.name))
        };
        let call = |name: &str| format!("nextval({}", quote_literal(name));
        let before = [call(&qualified(catalog, old)), call(&quote_identifier(&old.name))];
        let after = call(&qualified(&draft.catalog, &new));
        for default in table.columns.iter_mut().filter_map(|column| column.default.as_mut()) {
            *default = default.replace(&before[0], &after).replace(&before[1], &after);
        }
        self.plan.positions.push((new.oid, self.source.image().position(old.oid)?));
        self.plan.objects.push((draft.actor.database, Descriptor::Sequence(new.into())));
        Ok(())
    }
}

fn hashed_types(table: &TableDescriptor) -> Vec<Oid> {
    let columns = if let Sharding::Hash { columns, .. } = &table.sharding { &columns[..] } else { &[] };
    columns.iter().filter_map(|id| table.column(*id)).map(|column| column.sql_type.oid).collect()
}

fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DuplicateTable, format!("relation \"{name}\" already exists"))
}

fn find(catalog: &Catalog, asked: &RestoredTable) -> SqlResult<Arc<TableDescriptor>> {
    let name = &asked.name;
    match asked.path.iter().find_map(|schema| catalog.relation(schema, name)) {
        Some(Descriptor::Table(table)) if table.family.is_partitioned() => {
            Err(SqlError::unsupported("RESTORE TABLE of a partitioned table"))
        }
        Some(Descriptor::Table(table)) if table.materialized.is_none() => Ok(Arc::clone(table)),
        Some(_) => Err(SqlError::new(SqlState::WrongObjectType, format!("\"{name}\" is not a table"))),
        None => Err(SqlError::new(SqlState::UndefinedTable, format!("relation \"{name}\" did not exist at that time"))),
    }
}

/// Whether an object here is the one that restored rows and expressions refer to.
fn serves_for(here: &Descriptor, then: &Descriptor) -> bool {
    here.name() == then.name()
        && match (here, then) {
            (Descriptor::Type(here), Descriptor::Type(then)) => match (&here.kind, &then.kind) {
                (TypeKind::Enum(here), TypeKind::Enum(then)) => then
                    .iter()
                    .all(|then| here.iter().any(|here| (here.oid, here.position) == (then.oid, then.position))),
                (here, then) => here == then,
            },
            (Descriptor::Table(here), Descriptor::Table(then)) => here.columns == then.columns,
            _ => here.word() == then.word(),
        }
}
