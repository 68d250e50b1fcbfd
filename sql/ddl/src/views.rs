//! CREATE VIEW and ALTER VIEW.

use std::sync::Arc;

use access::bind;
use catalog::{ColumnId, Descriptor, RelationAccess, ViewDescriptor, rights::DefaultScope};
use functions::builtin;
use plan::{CreateView, QualifiedName, RelationKind, ViewChange};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType, type_names::format_type};

use super::Draft;
use crate::{Changes, errors, lookup::Found};

impl Changes<'_> {
    pub(crate) async fn create_view(&mut self, create: &CreateView) -> SqlResult<()> {
        let name = &create.name;
        if create.becomes_temporary {
            self.notice(format!("view \"{}\" will be a temporary view", name.name));
        }
        let schema = self.schema_for_new(&name.schema, &name.name).await?;
        let types = create.query.fields.iter().map(|field| field.sql_type);
        let columns: Vec<(String, SqlType)> = create.columns.iter().cloned().zip(types).collect();
        let mut view = ViewDescriptor {
            oid: Oid::INVALID,
            schema: schema.oid,
            name: name.name.clone(),
            owner: self.draft.actor.role,
            columns,
            query: create.text.clone(),
            depends_on: create.depends_on.clone(),
            access: RelationAccess::default(),
            names: create.names.clone(),
            check_option: create.check_option,
            security_barrier: create.security_barrier,
            security_invoker: create.security_invoker,
            option_order: create.option_order.clone(),
            defaults: Vec::new(),
            collations: create.collations.clone(),
            triggers: Vec::new(),
            rules: Vec::new(),
        };
        view.access.acl = self.draft.new_acl(DefaultScope::Tables, view.owner, Some(schema.oid))?;
        match self.draft.catalog.relation_in(schema.oid, &name.name) {
            Some(Descriptor::View(old)) if create.or_replace => {
                check_replacement(old, &view)?;
                if self.draft.reads_itself(old.oid, &view.depends_on) {
                    let message = format!("infinite recursion detected in rules for relation \"{}\"", name.name);
                    return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
                }
                view.oid = old.oid;
                view.owner = old.owner;
                view.access.clone_from(&old.access);
                view.triggers.clone_from(&old.triggers);
                view.rules.clone_from(&old.rules);
                view.defaults.clone_from(&old.defaults);
            }
            _ if create.or_replace && self.draft.relation_exists(schema.oid, &name.name) => {
                let message = format!("\"{}\" is not a view", name.name);
                return Err(SqlError::new(SqlState::WrongObjectType, message));
            }
            _ if self.draft.relation_exists(schema.oid, &name.name) => {
                return self.exists_already("relation", &name.name, SqlState::DuplicateTable, false);
            }
            _ => {
                self.draft.check_row_type_name(schema.oid, &name.name)?;
                view.oid = self.new_oid().await?;
            }
        }
        self.put(Descriptor::View(Arc::new(view)))
    }

    /// ALTER VIEW and ALTER MATERIALIZED VIEW.
    pub(crate) fn alter_view(
        &mut self,
        kind: RelationKind,
        name: &QualifiedName,
        if_exists: bool,
        change: &ViewChange,
    ) -> SqlResult<()> {
        // ALTER TABLE changes the options of views, too.
        let kind = if kind == RelationKind::Table { RelationKind::View } else { kind };
        match self.find(kind, name, if_exists)? {
            Some(Found::View(view)) => {
                let mut changed = ViewDescriptor::clone(&view);
                self.change_view(&mut changed, change)?;
                self.put(Descriptor::View(Arc::new(changed)))
            }
            Some(Found::Table(table)) => {
                let mut table = catalog::TableDescriptor::clone(&table);
                match change {
                    ViewChange::Owner(role) => {
                        let role = self.draft.role_named(role)?;
                        return self.give(table.oid, &role);
                    }
                    ViewChange::RenameColumn { name, new_name } => {
                        self.draft.rename_column(&mut table, name, new_name)?
                    }
                    _ => {}
                }
                self.put_table(table)
            }
            _ => Ok(()),
        }
    }

    fn change_view(&mut self, view: &mut ViewDescriptor, change: &ViewChange) -> SqlResult<()> {
        let position = |view: &ViewDescriptor, name: &str| {
            let found = view.columns.iter().position(|(column, _)| column == name);
            found.ok_or_else(|| errors::undefined_column(name, &view.name))
        };
        match change {
            ViewChange::CheckOption(option) => {
                if option.is_some() {
                    bind::check_updatable(&self.draft.catalog, &self.draft.eval, view)?;
                }
                view.check_option = *option;
                view.note_option("check_option", option.is_some());
            }
            ViewChange::SecurityBarrier(on) => {
                view.security_barrier = *on;
                view.note_option("security_barrier", on.is_some());
            }
            ViewChange::SecurityInvoker(on) => {
                view.security_invoker = *on;
                view.note_option("security_invoker", on.is_some());
            }
            ViewChange::Several(changes) => {
                changes.iter().try_for_each(|change| self.change_view(view, change))?;
            }
            ViewChange::Owner(role) => {
                let role = self.draft.role_named(role)?;
                self.give(view.oid, &role)?;
                if let Some(Descriptor::View(given)) = self.draft.catalog.get(view.oid) {
                    *view = ViewDescriptor::clone(given);
                }
            }
            ViewChange::Default { column, default } => {
                let at = position(view, column)?;
                let number = ColumnId(u16::try_from(at + 1).unwrap_or(u16::MAX));
                view.defaults.retain(|(column, _)| *column != number);
                if let Some(text) = default {
                    let context = resolver::BindContext { catalog: &self.draft.catalog, eval: &self.draft.eval };
                    binder::bind_users_expression(text, view.columns[at].1, &context)?;
                    view.defaults.push((number, resolver::Resolver::new(&context, text).pinned_expression(text)?));
                }
            }
            ViewChange::RenameColumn { name, new_name } => {
                let at = position(view, name)?;
                if view.columns.iter().any(|(column, _)| column == new_name) {
                    let message = format!("column \"{new_name}\" of relation \"{}\" already exists", view.name);
                    return Err(SqlError::new(SqlState::DuplicateColumn, message));
                }
                view.columns[at].0.clone_from(new_name);
            }
        }
        Ok(())
    }
}

impl Draft {
    /// Whether relations lead back to a view.
    fn reads_itself(&self, view: Oid, depends_on: &[Oid]) -> bool {
        let mut seen: Vec<Oid> = depends_on.to_vec();
        let mut at = 0;
        while let Some(oid) = seen.get(at).copied() {
            at += 1;
            if let Some(Descriptor::View(next)) = self.catalog.get(oid) {
                let new: Vec<Oid> = next.depends_on.iter().filter(|oid| !seen.contains(oid)).copied().collect();
                seen.extend(new);
            }
        }
        seen.contains(&view)
    }

    /// Views and materialized views of the database, the latter as the views that they would be.
    pub(crate) fn stored_queries(&self) -> impl Iterator<Item = Arc<ViewDescriptor>> {
        self.catalog.objects().filter_map(|object| match object {
            Descriptor::View(view) => Some(Arc::clone(view)),
            Descriptor::Table(table) => table.as_view().map(Arc::new),
            _ => None,
        })
    }

    /// 0A000 for a change that a view from before its names were noted would not survive.
    pub(crate) fn check_names_noted(&self, relation: Oid) -> SqlResult<()> {
        let bare = |view: &Arc<ViewDescriptor>| view.depends_on.contains(&relation) && view.names.relations.is_empty();
        match self.stored_queries().find(bare) {
            None => Ok(()),
            Some(view) => Err(SqlError::unsupported("renaming what a view of an earlier version refers to")
                .with_detail(format!("View {} refers to it.", self.shown_name(view.schema, &view.name)))
                .with_hint("Replace the view by itself first.")),
        }
    }
}

/// A view may only get columns added at its end.
fn check_replacement(old: &ViewDescriptor, new: &ViewDescriptor) -> SqlResult<()> {
    let refuse = |message: String| SqlError::new(SqlState::InvalidTableDefinition, message);
    if new.columns.len() < old.columns.len() {
        return Err(refuse("cannot drop columns from view".to_owned()));
    }
    for ((old_name, old_type), (new_name, new_type)) in old.columns.iter().zip(&new.columns) {
        if old_name != new_name {
            let message = format!("cannot change name of view column \"{old_name}\" to \"{new_name}\"");
            let hint = "Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.";
            return Err(refuse(message).with_hint(hint));
        }
        if old_type != new_type {
            return Err(refuse(format!(
                "cannot change data type of view column \"{old_name}\" from {} to {}",
                format_type(*old_type),
                format_type(*new_type)
            )));
        }
    }
    for ((name, sql_type), number) in old.columns.iter().zip(1..) {
        let (before, after) = (collation(&old.collations, number), collation(&new.collations, number));
        if before != after && builtin::type_facts(sql_type.oid).is_some_and(|facts| facts.collation != Oid::INVALID) {
            return Err(refuse(format!(
                "cannot change collation of view column \"{name}\" from \"{before}\" to \"{after}\""
            )));
        }
    }
    Ok(())
}

/// The collation of a view's column.
fn collation(known: &[(ColumnId, String)], number: u16) -> &str {
    known.iter().find(|(id, _)| id.0 == number).map_or("default", |(_, name)| name)
}
