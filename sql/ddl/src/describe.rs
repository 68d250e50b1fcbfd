//! How messages name the objects that a drop concerns.

use catalog::{ColumnId, Descriptor, TableDescriptor};
use plan::OperatorKind;
use sql_error::{SqlError, SqlState};
use types::{Oid, quote::quote_identifier};

use super::Draft;
use crate::{
    Changes,
    depend::{Target, rules_of},
};

impl Changes<'_> {
    pub(crate) fn report_cascade(&mut self, reported: &[(Target, Target)]) {
        let lines: Vec<String> =
            reported.iter().map(|(target, _)| format!("drop cascades to {}", self.draft.describe(*target))).collect();
        if let [line] = lines.as_slice() {
            return self.notice(line.clone());
        }
        let mut notice = sql_error::Notice::plain(format!("drop cascades to {} other objects", lines.len()));
        notice.message = notice.message.with_detail(lines.join("\n"));
        self.notices.push(notice);
    }
}

impl Draft {
    /// As messages name an object.
    pub fn describe(&self, target: Target) -> String {
        let table_name = |oid: Oid| match self.catalog.table(oid) {
            Some(table) => self.shown_name(table.schema, &table.name),
            None => oid.to_string(),
        };
        match target {
            Target::Schema(oid) => format!("schema {}", quote_identifier(self.catalog.schema_name(oid).unwrap_or("?"))),
            Target::Table(oid) => {
                let materialized = self.catalog.table(oid).is_some_and(|table| table.materialized.is_some());
                format!("{} {}", if materialized { "materialized view" } else { "table" }, table_name(oid))
            }
            Target::Statistics(oid) => format!("statistics object {}", self.relation_name(oid)),
            Target::View(oid) => format!("view {}", self.relation_name(oid)),
            Target::Sequence(oid) => format!("sequence {}", self.relation_name(oid)),
            Target::Index(table, index) => {
                let found = self.catalog.table(table).and_then(|table| Some((table.schema, table.index(index)?)));
                found
                    .map_or("index".to_owned(), |(schema, one)| format!("index {}", self.shown_name(schema, &one.name)))
            }
            Target::Constraint(table, constraint) => {
                let found = self.catalog.table(table).and_then(|table| constraint_of(table, constraint));
                format!("constraint {} on table {}", quote_identifier(found.unwrap_or("?")), table_name(table))
            }
            Target::Column(table, column) => {
                format!("column {} of table {}", self.column_name(table, column), table_name(table))
            }
            Target::Policy(table, policy) => {
                let policies = self.catalog.table(table).map_or(&[][..], |table| &table.access.rows.policies);
                let name = policies.iter().find(|known| known.oid == policy).map_or("?", |policy| policy.name.as_str());
                format!("policy {} on table {}", quote_identifier(name), table_name(table))
            }
            Target::Published(table, oid) => crate::published_parts::shown(&self.catalog, &table_name(table), oid),
            Target::Routine(oid) => self.routine_shown(oid),
            Target::Operator(schema, operator) => self.operator_shown(schema, operator),
            Target::Cast(schema, cast) => self.cast_shown(schema, cast),
            Target::OperatorClass(schema, class) => self.operator_class_shown(OperatorKind::Class, schema, class),
            Target::OperatorFamily(schema, family) => self.operator_class_shown(OperatorKind::Family, schema, family),
            Target::Collation(schema, collation) => self.collation_shown(schema, collation),
            Target::Extension(schema, extension) => self.extension_shown(schema, extension),
            Target::SearchObject(_, oid) => self.search_object_shown(oid),
            Target::Trigger(relation, trigger) => self.trigger_shown(relation, trigger),
            Target::EventTrigger(_, oid) => self.event_trigger_shown(oid),
            Target::Rule(relation, rule) => {
                let rules = self.catalog.get(relation).map_or(&[][..], rules_of);
                let name = rules.iter().find(|found| found.oid == rule).map_or("?", |found| found.name.as_str());
                let kind = if self.catalog.table(relation).is_some() { "table" } else { "view" };
                format!("rule {} on {kind} {}", quote_identifier(name), self.relation_name(relation))
            }
            Target::Default(table, column) => {
                let column = self.column_name(table, column);
                format!("default value for column {column} of table {}", table_name(table))
            }
            Target::DomainCheck(domain, check) => {
                let found = self.domain_checks(domain).find(|known| known.oid == check);
                format!("constraint {}", quote_identifier(found.map_or("?", |check| check.name.as_str())))
            }
            Target::Type(oid) => format!("type {}", self.shown_type(self.type_of_descriptor(oid))),
            Target::RowType(relation) => format!("type {}", self.shown_type(relation.row_type().unwrap_or_default())),
            Target::Attribute(relation, attribute) => {
                let of = relation.row_type().unwrap_or_default();
                let found = self.catalog.user_type(of).and_then(|found| {
                    found.attributes().iter().find(|known| known.id == attribute).map(|known| known.name.clone())
                });
                let name = quote_identifier(found.as_deref().unwrap_or("?"));
                format!("column {name} of composite type {}", self.shown_type(of))
            }
        }
    }

    fn event_trigger_shown(&self, oid: Oid) -> String {
        let found = self.catalog.event_triggers().into_iter().find(|(trigger, _)| trigger.oid == oid);
        format!("event trigger {}", quote_identifier(found.map_or("?", |(trigger, _)| &trigger.name)))
    }

    fn trigger_shown(&self, relation: Oid, trigger: Oid) -> String {
        let (triggers, kind) = match self.catalog.get(relation) {
            Some(Descriptor::Table(table)) => (table.triggers.as_slice(), "table "),
            Some(Descriptor::View(view)) => (view.triggers.as_slice(), "view "),
            _ => (&[][..], ""),
        };
        let found = triggers.iter().find(|found| found.oid == trigger);
        format!(
            "trigger {} on {kind}{}",
            quote_identifier(found.map_or("?", |found| &found.name)),
            self.relation_name(relation)
        )
    }

    pub(crate) fn relation_name(&self, oid: Oid) -> String {
        match self.catalog.get(oid) {
            Some(Descriptor::Table(table)) => self.shown_name(table.schema, &table.name),
            Some(Descriptor::View(view)) => self.shown_name(view.schema, &view.name),
            Some(Descriptor::Sequence(sequence)) => self.shown_name(sequence.schema, &sequence.name),
            Some(Descriptor::Statistics(found)) => self.shown_name(found.schema, &found.name),
            _ => oid.to_string(),
        }
    }

    fn column_name(&self, table: Oid, column: ColumnId) -> String {
        let found = self.catalog.table(table).and_then(|table| table.column(column));
        quote_identifier(found.map_or("?", |column| column.name.as_str())).into_owned()
    }

    pub(crate) fn still_needed(&self, roots: &[Target], reported: &[(Target, Target)]) -> SqlError {
        let message = match roots {
            [root] => format!("cannot drop {} because other objects depend on it", self.describe(*root)),
            _ => "cannot drop desired object(s) because other objects depend on them".to_owned(),
        };
        let line = |(dependent, on): &(Target, Target)| {
            format!("{} depends on {}", self.describe(*dependent), self.describe_support(*on))
        };
        let lines: Vec<String> = reported.iter().map(line).collect();
        SqlError::new(SqlState::DependentObjectsStillExist, message)
            .with_detail(lines.join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too.")
    }

    /// A foreign key depends on the index behind a key constraint, and is said so.
    fn describe_support(&self, target: Target) -> String {
        if let Target::Constraint(table, constraint) = target
            && let Some(table) = self.catalog.table(table)
            && let Some(index) = table.indexes.iter().find(|index| index.constraint == Some(constraint))
        {
            return format!("index {}", self.shown_name(table.schema, &index.name));
        }
        self.describe(target)
    }
}

fn constraint_of(table: &TableDescriptor, constraint: Oid) -> Option<&str> {
    table.constraints.iter().find(|found| found.oid == constraint).map(|found| found.name.as_str())
}
