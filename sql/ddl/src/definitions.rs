//! What stored texts depend on, and how they follow a change of names.
//!
//! Rules, policies and standard bodies record the relations and columns that they mean, as views do, so a rename leaves them alone.
//! Those that an earlier release stored get that record when the first name changes that they use. Below the cluster version that
//! allows it, their text is rewritten instead, since older nodes read it by the present names.
//!
//! Functions, and relations in `regclass` literals, are stored by their full names, which are rewritten.

use std::sync::Arc;

use binder::Definition;
use catalog::{Catalog, ColumnId, Descriptor, Difference, QueryNames, RoutineDescriptor, TableDescriptor};
use plan::Ddl;
use proto::ClusterVersion;
use resolver::{BindContext, Resolver};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Changes, Draft,
    depend::{Dependent, Target, normal},
    texts::{Place, Text},
};

/// Whether a statement can change what a name means without dropping anything.
pub(crate) fn changes_names(ddl: &Ddl) -> bool {
    matches!(
        ddl,
        Ddl::Rename { .. }
            | Ddl::SetSchema { .. }
            | Ddl::RenameSchema { .. }
            | Ddl::AlterTable { .. }
            | Ddl::AlterView { .. }
            | Ddl::CreateView(_)
            | Ddl::AlterRoutine { .. }
            | Ddl::AlterType { .. }
    )
}

impl Changes<'_> {
    /// What the names in a new definition mean, if the cluster version allows to store that.
    pub(crate) fn names_to_store(&self, definition: Definition<'_>) -> SqlResult<Option<QueryNames>> {
        self.stores_names().then(|| definition.present_names(&self.draft.bind_context())).transpose()
    }

    fn stores_names(&self) -> bool {
        self.store.client().cluster_version() >= ClusterVersion::DEFINITION_NAMES
    }

    /// Has all texts mean what they meant in the catalog from before the statement.
    pub(crate) fn follow_names(&mut self, before: &Catalog) -> SqlResult<()> {
        let (mut moved, mut changed, mut schema) = (Vec::new(), Vec::new(), None);
        for Difference { oid, old, new } in before.differences(&self.draft.catalog) {
            let Some((old, new)) = old.zip(new) else { continue };
            if (old.name(), old.schema()) != (new.name(), new.schema()) {
                moved.push(old.name().to_owned());
                changed.push(oid);
                if let Descriptor::Schema(_) = old {
                    schema = Some((old.name().to_owned(), new.name().to_owned()));
                    let inside = before.objects().filter(|object| object.schema() == Some(oid));
                    for object in inside {
                        moved.extend(object.relation_name().map(|(_, name)| name.to_owned()));
                        changed.push(object.oid());
                    }
                }
            } else if column_names(old) != column_names(new) {
                changed.push(oid);
            }
        }
        if !moved.is_empty() {
            self.edit_texts(&|draft, text| {
                moved.iter().any(|name| text.may_name(name)).then(|| draft.followed(text, before, schema.as_ref()))?
            })?;
        }
        if changed.is_empty() { Ok(()) } else { self.record_names(before, &changed) }
    }

    /// Gives policies and bodies without a record the names of `before`, if they use one of the `changed` objects.
    fn record_names(&mut self, before: &Catalog, changed: &[Oid]) -> SqlResult<()> {
        let then = BindContext { catalog: before, eval: &self.draft.eval };
        let upgrade = Upgrade { then, now: self.draft.bind_context(), changed, stores_names: self.stores_names() };
        let upgraded = self.draft.catalog.objects().filter_map(|object| match object {
            Descriptor::Table(table) => upgrade.table(table).map(|table| Descriptor::Table(Arc::new(table))),
            Descriptor::Routine(routine) => {
                upgrade.routine(routine).map(|routine| Descriptor::Routine(Arc::new(routine)))
            }
            _ => None,
        });
        upgraded.collect::<Vec<_>>().into_iter().try_for_each(|object| self.put(object))
    }
}

fn column_names(object: &Descriptor) -> Vec<&str> {
    match object {
        Descriptor::Table(table) => table.columns.iter().map(|column| column.name.as_str()).collect(),
        Descriptor::View(view) => view.columns.iter().map(|(name, _)| name.as_str()).collect(),
        _ => Vec::new(),
    }
}

/// Brings definitions without a record of their names over one change of the catalog.
struct Upgrade<'u> {
    then: BindContext<'u>,
    now: BindContext<'u>,
    changed: &'u [Oid],
    stores_names: bool,
}

impl Upgrade<'_> {
    fn concerns(&self, holder: Oid, depends_on: &[Oid]) -> bool {
        depends_on.iter().chain([&holder]).any(|oid| self.changed.contains(oid))
    }

    /// The text and the names to store. A definition that did not bind before stays as it is.
    fn upgraded(&self, old: Definition<'_>, new: Definition<'_>) -> Option<(String, Option<QueryNames>)> {
        let names = new.stored.names.is_none().then(|| old.present_names(&self.then).ok())??;
        Some(match self.stores_names {
            true => (new.stored.text.to_owned(), Some(names)),
            false => (new.with(new.stored.text, Some(&names)).present_text(&self.now), None),
        })
    }

    fn table(&self, table: &TableDescriptor) -> Option<TableDescriptor> {
        let (before, mut policies) = (self.then.catalog.table(table.oid)?, None);
        for (at, policy) in table.access.rows.policies.iter().enumerate() {
            let old = before.access.rows.policies.iter().find(|old| old.oid == policy.oid);
            let Some(old) = old.filter(|_| self.concerns(table.oid, &policy.depends_on)) else { continue };
            let [using, check] = [old.using_text().zip(policy.using_text()), old.check_text().zip(policy.check_text())]
                .map(|texts| {
                    let (old, new) = texts?;
                    self.upgraded(Definition::of_policy(before, old), Definition::of_policy(table, new))
                });
            if using.is_none() && check.is_none() {
                continue;
            }
            let policy = &mut policies.get_or_insert_with(|| table.access.rows.policies.clone())[at];
            if let Some((text, names)) = using {
                (policy.using, policy.using_names) = (Some(text), names);
            }
            if let Some((text, names)) = check {
                (policy.check, policy.check_names) = (Some(text), names);
            }
        }
        let policies = policies?;
        let mut table = table.clone();
        table.access.rows.policies = policies;
        Some(table)
    }

    fn routine(&self, routine: &RoutineDescriptor) -> Option<RoutineDescriptor> {
        let old = self.then.catalog.routine(routine.oid).filter(|_| self.concerns(routine.oid, &routine.depends_on))?;
        let (body, names) = self.upgraded(Definition::of_body(old)?, Definition::of_body(routine)?)?;
        Some(RoutineDescriptor { body, names, ..routine.clone() })
    }
}

impl Draft {
    /// A text after relations or a schema have got other names; `None` if it can stay.
    fn followed(&self, text: Text<'_>, before: &Catalog, schema: Option<&(String, String)>) -> Option<String> {
        let then = BindContext { catalog: before, eval: &self.eval };
        let literals = Resolver::new(&then, "").follow_relation_literals(text.sql, text.syntax(), &self.catalog);
        let mut sql = literals.unwrap_or_else(|| text.sql.to_owned());
        if let Some((old, new)) = schema {
            let moved =
                |home: Option<&str>, name: &str| (home == Some(old.as_str())).then(|| (new.clone(), name.to_owned()));
            sql = resolver::move_calls(&sql, text.syntax(), moved).unwrap_or(sql);
        }
        if let Place::Row(table, _) = text.place
            && let Some(old) = before.table(table.oid).filter(|old| old.name != table.name)
        {
            sql = binder::rename_table_in_expression(&sql, table, &old.name).unwrap_or(sql);
        }
        (sql != text.sql).then_some(sql)
    }

    /// What has a text that passes a test.
    fn with_text(&self, test: impl Fn(Text<'_>) -> bool) -> Vec<Dependent> {
        let mut targets: Vec<Target> = self.texts().filter_map(|text| text.target.filter(|_| test(text))).collect();
        targets.dedup();
        targets.into_iter().map(normal).collect()
    }

    /// Rules, policies and standard bodies that read or write a column. One that does not bind stands in nobody's way.
    pub(crate) fn definitions_using(&self, table: Oid, column: ColumnId) -> Vec<Dependent> {
        self.with_text(|text| {
            let Place::Definition(definition) = text.place else { return false };
            let knows = |names: &QueryNames| names.relations.iter().any(|known| known.oid == table);
            definition.stored.names.is_none_or(knows)
                && definition.references(&self.bind_context()).is_ok_and(|used| used.columns.contains(&(table, column)))
        })
    }

    /// 0A000 for a new type of a column that one of these uses.
    pub(crate) fn check_not_in_definition(&self, table: &TableDescriptor, at: usize) -> SqlResult<()> {
        let column = &table.columns[at];
        let Some(Dependent { target, .. }) = self.definitions_using(table.oid, column.id).into_iter().next() else {
            return Ok(());
        };
        let message = match target {
            Target::Rule(..) => "cannot alter type of a column used by a view or rule",
            Target::Policy(..) => "cannot alter type of a column used in a policy definition",
            _ => "cannot alter type of a column used by a function or procedure",
        };
        let detail = format!("{} depends on column \"{}\"", self.describe(target), column.name);
        Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail))
    }

    /// What names a sequence in a literal, as a default does that takes its values from it.
    pub(crate) fn texts_naming_sequence(&self, sequence: Oid) -> Vec<Dependent> {
        let (Some(object), context) = (self.catalog.get(sequence), self.bind_context()) else { return Vec::new() };
        let names = |tree| Resolver::new(&context, "").relation_literals(&tree).iter().any(|(_, oid)| *oid == sequence);
        self.with_text(|text| text.may_name(object.name()) && text.syntax().parse(text.sql).is_ok_and(names))
    }

    /// Rules, policies, triggers and routines whose texts name a type.
    pub(crate) fn definitions_naming_type(&self, oid: Oid) -> Vec<Dependent> {
        self.with_text(|text| {
            matches!(
                text.target,
                Some(Target::Rule(..) | Target::Policy(..) | Target::Trigger(..) | Target::Routine(_))
            ) && resolver::names_type(text.sql, oid)
        })
    }

    /// Triggers whose conditions call a routine, and routines whose arguments have defaults that do.
    pub(crate) fn conditions_and_defaults_calling(&self, routine: &RoutineDescriptor) -> Vec<Dependent> {
        self.with_text(|text| {
            let bound = match (text.place, text.target) {
                _ if !text.may_name(&routine.name) => return false,
                (Place::Trigger(relation, trigger), _) => self.trigger_condition(text.sql, relation, trigger),
                (Place::Default(of), Some(Target::Routine(_))) => {
                    binder::bind_constant_expression(text.sql, of, &self.bind_context())
                }
                _ => return false,
            };
            bound.is_ok_and(|expr| plan::visit::calls_routine_with(&expr, routine.oid))
        })
    }
}
