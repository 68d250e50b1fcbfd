//! Which objects depend on which, and what a drop takes along.
//!
//! As in PostgreSQL, what belongs to an object (its indexes, constraints, owned sequences) goes silently; everything
//! else that depends on it makes the drop fail unless it says CASCADE.

use std::sync::Arc;

use access::{bind, rows::IndexPlan};
use catalog::{
    ColumnId, ConstraintDescriptor, ConstraintKind, Descriptor, IndexDescriptor, IndexId, TableDescriptor, TypeKind,
};
use plan::Expr;
use sql_error::SqlResult;
use types::{Oid, SqlType};

use super::Draft;
use crate::Changes;

/// Something that can be dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Target {
    Schema(Oid),
    Table(Oid),
    View(Oid),
    Sequence(Oid),
    Index(Oid, IndexId),
    Constraint(Oid, Oid),
    Column(Oid, ColumnId),
    Default(Oid, ColumnId),
    Policy(Oid, Oid),
    /// A table's place in a publication.
    Published(Oid, Oid),
    Routine(Oid),
    /// A trigger of a table or view.
    Trigger(Oid, Oid),
    /// An event trigger of a function.
    EventTrigger(Oid, Oid),
    /// A rule of a table or view.
    Rule(Oid, Oid),
    Statistics(Oid),
    /// An operator of a schema.
    Operator(Oid, Oid),
    /// A cast that a schema keeps.
    Cast(Oid, Oid),
    /// An operator class of a schema.
    OperatorClass(Oid, Oid),
    /// An operator family of a schema.
    OperatorFamily(Oid, Oid),
    /// A collation that a schema keeps.
    Collation(Oid, Oid),
    /// An extension that a schema keeps.
    Extension(Oid, Oid),
    /// A dictionary or configuration of text search that a schema keeps.
    SearchObject(Oid, Oid),
    /// A CHECK of a domain.
    DomainCheck(Oid, Oid),
    /// A user-defined type.
    Type(Oid),
    /// The type of the rows of a table or view.
    RowType(Oid),
    /// An attribute of a composite type.
    Attribute(Oid, ColumnId),
}

/// A dependent object.
pub(crate) struct Dependent {
    pub target: Target,
    /// It belongs to what it depends on.
    owned: bool,
}

impl Changes<'_> {
    /// Everything that goes with `roots`, these first. Without `cascade`, anything that does not belong to them is
    /// 2BP01; with it, a notice.
    pub(crate) fn closure(&mut self, roots: &[Target], cascade: bool) -> SqlResult<Vec<Target>> {
        let mut all: Vec<Target> = Vec::new();
        let mut reported: Vec<(Target, Target)> = Vec::new();
        for root in roots {
            if !all.contains(root) {
                all.push(*root);
            }
        }
        let mut at = 0;
        while at < all.len() {
            let target = all[at];
            at += 1;
            for dependent in self.draft.dependents(target)? {
                if all.contains(&dependent.target) || self.draft.within(dependent.target, &all) {
                    continue;
                }
                all.push(dependent.target);
                if !dependent.owned {
                    reported.push((dependent.target, target));
                }
            }
        }
        self.drops.named.extend(roots);
        self.drops.cascaded.extend(reported.iter().map(|(target, _)| *target));
        if reported.is_empty() {
            return Ok(all);
        }
        if !cascade {
            return Err(self.draft.still_needed(roots, &reported));
        }
        self.report_cascade(&reported);
        Ok(all)
    }
}

impl Draft {
    /// Whether a part goes with the whole that is dropped anyway.
    fn within(&self, target: Target, all: &[Target]) -> bool {
        match target {
            Target::Default(table, column) => {
                all.contains(&Target::Table(table)) || all.contains(&Target::Column(table, column))
            }
            Target::Index(table, _)
            | Target::Constraint(table, _)
            | Target::Policy(table, _)
            | Target::Published(table, _) => all.contains(&Target::Table(table)),
            Target::Column(table, _) => all.contains(&Target::Table(table)),
            Target::Attribute(of, _) | Target::DomainCheck(of, _) => all.contains(&Target::Type(of)),
            Target::Trigger(relation, _) | Target::Rule(relation, _) => {
                all.contains(&Target::Table(relation)) || all.contains(&Target::View(relation))
            }
            Target::Schema(_)
            | Target::EventTrigger(..)
            | Target::Operator(..)
            | Target::Cast(..)
            | Target::OperatorClass(..)
            | Target::OperatorFamily(..)
            | Target::Collation(..)
            | Target::Extension(..)
            | Target::SearchObject(..)
            | Target::Table(_)
            | Target::View(_)
            | Target::Sequence(_)
            | Target::Statistics(_)
            | Target::Routine(_)
            | Target::Type(_)
            | Target::RowType(_) => false,
        }
    }

    fn dependents(&self, target: Target) -> SqlResult<Vec<Dependent>> {
        Ok(match target {
            Target::Schema(oid) => {
                let mut found = self.relations_in(oid);
                found.extend(self.operators_in(oid));
                found.extend(self.operator_classes_in(oid));
                found.extend(self.collations_in(oid));
                found.extend(self.search_objects_in(oid));
                found.extend(self.extensions_in(oid));
                found
            }
            Target::Operator(schema, operator) => {
                let mut found = self.users_of_operator(schema, operator);
                let uses = |(_, known): &(i16, Oid)| *known == operator;
                found.extend(self.operator_classes_with(|class| class.operators.iter().any(uses)));
                found.extend(self.operator_families_with(operator));
                found
            }
            Target::OperatorClass(_, class) => self.users_of_operator_class(class),
            Target::OperatorFamily(_, family) => self.operator_classes_with(|class| class.family == family),
            Target::Collation(schema, collation) => self.users_of_collation(schema, collation),
            Target::Extension(schema, extension) => self.dependents_of_extension(schema, extension),
            Target::SearchObject(_, oid) => self.users_of_search_object(oid),
            Target::Table(oid) => {
                let mut found = self.children_of(oid);
                found.extend(self.owned_sequences(oid, None));
                found.extend(self.foreign_keys_to(oid, None));
                found.extend(self.foreign_keys_to_partition(oid));
                found.extend(self.statistics_of(oid, None));
                found.extend(self.views_over(oid));
                found.extend(self.policies_over(oid));
                found.extend(self.rules_over(oid));
                found.extend(self.routines_over(oid));
                found.push(Dependent { target: Target::RowType(oid), owned: true });
                found
            }
            Target::View(oid) => {
                let mut found = self.views_over(oid);
                found.extend(self.policies_over(oid));
                found.extend(self.rules_over(oid));
                found.extend(self.routines_over(oid));
                found.push(Dependent { target: Target::RowType(oid), owned: true });
                found
            }
            Target::Type(oid) => self.users_of_type(self.type_of_descriptor(oid)),
            Target::RowType(oid) => self.users_of_type(oid.row_type().unwrap_or_default()),
            Target::Attribute(relation, attribute) => self.users_of_attribute(relation, attribute),
            Target::Sequence(oid) => {
                let mut found = self.texts_naming_sequence(oid);
                found.extend(self.views_over(oid));
                found.extend(self.policies_over(oid));
                found.extend(self.rules_over(oid));
                found.extend(self.routines_over(oid));
                found
            }
            Target::Column(table, column) => self.dependents_of_column(table, column)?,
            Target::Constraint(table, constraint) => self.dependents_of_constraint(table, constraint),
            Target::Index(table, index) => self.dependents_of_index(table, index),
            Target::Routine(oid) => self.dependents_of_routine(oid)?,
            Target::Published(..) => Vec::new(),
            Target::Default(..) | Target::Policy(..) | Target::Statistics(_) | Target::Cast(..) => Vec::new(),
            Target::Trigger(..) | Target::EventTrigger(..) | Target::Rule(..) | Target::DomainCheck(..) => Vec::new(),
        })
    }

    fn relations_in(&self, schema: Oid) -> Vec<Dependent> {
        let target = |object: &Descriptor| match object {
            Descriptor::Table(table) if table.schema == schema => Some(Target::Table(table.oid)),
            Descriptor::View(view) if view.schema == schema => Some(Target::View(view.oid)),
            Descriptor::Statistics(found) if found.schema == schema => Some(Target::Statistics(found.oid)),
            Descriptor::Sequence(sequence) if sequence.schema == schema && sequence.owned_by.is_none() => {
                Some(Target::Sequence(sequence.oid))
            }
            Descriptor::Routine(routine) if routine.schema == schema => Some(Target::Routine(routine.oid)),
            // Types of extensions go with these.
            Descriptor::Type(found) if found.schema == schema && found.kind != TypeKind::Base => {
                Some(Target::Type(found.oid))
            }
            _ => None,
        };
        self.catalog.objects().filter_map(target).map(normal).collect()
    }

    /// Partitions belong to their table; other children only depend on it.
    fn children_of(&self, table: Oid) -> Vec<Dependent> {
        let Some(table) = self.catalog.table(table) else { return Vec::new() };
        let owned = table.family.is_partitioned();
        table.family.children.iter().map(|child| Dependent { target: Target::Table(*child), owned }).collect()
    }

    /// Routines whose arguments, results or standard bodies need a relation.
    fn routines_over(&self, relation: Oid) -> Vec<Dependent> {
        let needs = |object: &Descriptor| match object {
            Descriptor::Routine(routine) if routine.depends_on.contains(&relation) => {
                Some(Target::Routine(routine.oid))
            }
            _ => None,
        };
        self.catalog.objects().filter_map(needs).map(normal).collect()
    }

    /// Triggers, views, rules, policies, routines with standard bodies, and expressions of tables that call a routine.
    pub(crate) fn dependents_of_routine(&self, routine: Oid) -> SqlResult<Vec<Dependent>> {
        let mut found = self.views_over(routine);
        found.extend(self.routines_over(routine));
        found.extend(self.policies_over(routine));
        found.extend(self.rules_over(routine));
        found.extend(
            self.catalog.routine(routine).into_iter().flat_map(|own| self.conditions_and_defaults_calling(own)),
        );
        found.extend(self.operators_calling(routine));
        let calls = |(_, known): &(i16, Oid)| *known == routine;
        found.extend(self.operator_classes_with(|class| class.functions.iter().any(calls)));
        found.extend(self.operator_families_with(routine));
        found.extend(self.domains_calling(routine)?);
        let event_triggers = self.catalog.routine(routine).into_iter().flat_map(|routine| &routine.event_triggers);
        found.extend(event_triggers.map(|trigger| normal(Target::EventTrigger(routine, trigger.oid))));
        for object in self.catalog.objects() {
            let triggers = match object {
                Descriptor::Table(table) => &table.triggers,
                Descriptor::View(view) => &view.triggers,
                _ => continue,
            };
            // Copies go with the trigger of the whole table.
            let calls = |trigger: &&catalog::TriggerDescriptor| trigger.function == routine && trigger.parent.is_none();
            let mut calls: Vec<_> = triggers.iter().filter(calls).collect();
            calls.sort_by_key(|trigger| trigger.oid);
            found.extend(calls.into_iter().map(|trigger| normal(Target::Trigger(object.oid(), trigger.oid))));
        }
        let Some(name) = self.catalog.routine(routine).map(|routine| routine.name.clone()) else { return Ok(found) };
        let context = resolver::BindContext { catalog: &self.catalog, eval: &self.eval };
        let in_default = |expression: &Expr| plan::visit::calls_routine_with(expression, routine);
        let calls = |table: &TableDescriptor, text: &str| -> SqlResult<bool> {
            Ok(text.contains(&name) && binder::row_expression_calls(text, table, routine, &context)?)
        };
        for table in self.tables() {
            for column in &table.columns {
                if let Some(text) = column.default.as_deref().filter(|text| text.contains(&name))
                    && in_default(&bind::default_expression(&self.catalog, &self.eval, text, column.sql_type)?)
                {
                    found.push(normal(Target::Default(table.oid, column.id)));
                }
                if let Some(text) = column.generated.as_deref()
                    && calls(table, text)?
                {
                    found.push(normal(Target::Column(table.oid, column.id)));
                }
            }
            for key in table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys) {
                if let Some(text) = &key.expression
                    && calls(table, text)?
                {
                    found.push(normal(Target::Table(table.oid)));
                }
            }
            for constraint in &table.constraints {
                if let ConstraintKind::Check { expression, .. } = &constraint.kind
                    && calls(table, expression)?
                {
                    found.push(normal(Target::Constraint(table.oid, constraint.oid)));
                }
            }
            for index in &table.indexes {
                let keys = index.columns.iter().filter_map(|key| key.expression.as_ref()).map(|key| key.text.as_str());
                for text in keys.chain(index.predicate.as_deref()) {
                    if calls(table, text)? {
                        found.push(normal(Target::Index(table.oid, index.id)));
                        break;
                    }
                }
            }
        }
        Ok(found)
    }

    fn owned_sequences(&self, table: Oid, column: Option<ColumnId>) -> Vec<Dependent> {
        let is_owned = |owner: (Oid, ColumnId)| owner.0 == table && column.is_none_or(|column| column == owner.1);
        let owned = self.sequences().filter(|sequence| sequence.owned_by.is_some_and(is_owned));
        owned.map(|sequence| Dependent { target: Target::Sequence(sequence.oid), owned: true }).collect()
    }

    /// Foreign keys of other tables (and of the table itself when `key` is given) to these columns.
    fn foreign_keys_to(&self, parent: Oid, key: Option<&[ColumnId]>) -> Vec<Dependent> {
        let mut found = Vec::new();
        for table in self.tables().filter(|table| key.is_some() || table.oid != parent) {
            for constraint in &table.constraints {
                let ConstraintKind::ForeignKey { table: to, referenced, .. } = &constraint.kind else { continue };
                let same_key = |key: &[ColumnId]| {
                    key.len() == referenced.len() && key.iter().all(|column| referenced.contains(column))
                };
                // A partition's key goes with that of its table.
                if *to == parent && constraint.parent.is_none() && key.is_none_or(same_key) {
                    found.push(normal(Target::Constraint(table.oid, constraint.oid)));
                }
            }
        }
        found
    }

    /// Foreign keys to partitioned tables, as far as they need one of the partitions.
    fn foreign_keys_to_partition(&self, partition: Oid) -> Vec<Dependent> {
        let needs = |part: &&ConstraintDescriptor| {
            let target = matches!(&part.kind, ConstraintKind::ForeignKey { table, .. } if *table == partition);
            part.reference_part && target
        };
        let whole = |table: &TableDescriptor, part: &ConstraintDescriptor| {
            let mut above = part;
            while let Some(next) = table.constraints.iter().find(|known| Some(known.oid) == above.parent) {
                above = next;
            }
            normal(Target::Constraint(table.oid, above.oid))
        };
        let tables =
            self.tables().flat_map(|table| table.constraints.iter().filter(needs).map(move |part| (table, part)));
        tables.map(|(table, part)| whole(table, part)).collect()
    }

    /// Statistics of a table, or those that look at one of its columns.
    fn statistics_of(&self, table: Oid, column: Option<ColumnId>) -> Vec<Dependent> {
        let found = self.catalog.objects().filter_map(|object| match object {
            Descriptor::Statistics(found) if found.table == table => Some(found),
            _ => None,
        });
        let concerned = found.filter(|found| column.is_none_or(|column| found.columns.contains(&column)));
        concerned.map(|found| Dependent { target: Target::Statistics(found.oid), owned: true }).collect()
    }

    fn views_over(&self, relation: Oid) -> Vec<Dependent> {
        let over = self.stored_queries().filter(|view| view.depends_on.contains(&relation));
        over.map(|view| normal(self.target_of_view(view.oid))).collect()
    }

    /// Views that group by a table's primary key and read more of its rows: without the key they mean nothing.
    fn views_needing_key(&self, table: &TableDescriptor, key: Oid) -> Vec<Dependent> {
        let mut without = table.clone();
        without.constraints.retain(|constraint| constraint.oid != key);
        let mut catalog = self.catalog.clone();
        catalog.put(Descriptor::Table(Arc::new(without)));
        let context = resolver::BindContext { catalog: &catalog, eval: &self.eval };
        let groups = |text: &str| text.to_ascii_lowercase().contains("group");
        let over = self.stored_queries().filter(|view| view.depends_on.contains(&table.oid) && groups(&view.query));
        let broken = over.filter(|view| binder::bind_view_query(view, &context).is_err());
        broken.map(|view| normal(self.target_of_view(view.oid))).collect()
    }

    /// A materialized view is a table.
    pub(crate) fn target_of_view(&self, oid: Oid) -> Target {
        if self.catalog.table(oid).is_some() { Target::Table(oid) } else { Target::View(oid) }
    }

    /// Rules whose statements read or change a relation.
    fn rules_over(&self, relation: Oid) -> Vec<Dependent> {
        let mut found = Vec::new();
        for object in self.catalog.objects() {
            let over = rules_of(object).iter().filter(|rule| rule.depends_on.contains(&relation));
            found.extend(over.map(|rule| normal(Target::Rule(object.oid(), rule.oid))));
        }
        found
    }

    /// Policies of other tables whose subqueries read a relation.
    fn policies_over(&self, relation: Oid) -> Vec<Dependent> {
        let tables = self.tables().filter(|table| table.oid != relation);
        let policies =
            tables.flat_map(|table| table.access.rows.policies.iter().map(move |policy| (table.oid, policy)));
        let over = policies.filter(|(_, policy)| policy.depends_on.contains(&relation));
        over.map(|(table, policy)| normal(Target::Policy(table, policy.oid))).collect()
    }

    pub(crate) fn type_of_descriptor(&self, oid: Oid) -> Oid {
        match self.catalog.get(oid) {
            Some(Descriptor::Type(found)) => found.type_oid(),
            _ => Oid::INVALID,
        }
    }

    /// What is declared with a type or arrays of it, or names it in an expression.
    fn users_of_type(&self, oid: Oid) -> Vec<Dependent> {
        let is_of = |sql_type: SqlType| {
            let declared = sql_type.declared();
            let element = declared.element_type().unwrap_or(declared);
            element == oid || element.range_of_multirange() == Some(oid)
        };
        let names = |text: &str| resolver::names_type(text, oid);
        let mut found = Vec::new();
        for object in self.catalog.objects() {
            match object {
                Descriptor::Table(table) if table.materialized.as_ref().is_some_and(|query| names(&query.text)) => {
                    found.push(Target::Table(table.oid));
                }
                Descriptor::Table(table) if table.family.of_type == Some(oid) => found.push(Target::Table(table.oid)),
                Descriptor::Table(table) => self.parts_with_type(table, &is_of, &names, &mut found),
                Descriptor::View(view) if names(&view.query) => found.push(Target::View(view.oid)),
                Descriptor::Type(user) => match &user.kind {
                    TypeKind::Domain(domain) if is_of(domain.base) => found.push(Target::Type(user.oid)),
                    TypeKind::Composite { attributes, .. } => {
                        let used = attributes.iter().filter(|attribute| is_of(attribute.sql_type));
                        found.extend(used.map(|attribute| Target::Attribute(user.oid, attribute.id)));
                    }
                    TypeKind::Range(_) if user.oid.range_subtype() == Some(oid) => found.push(Target::Type(user.oid)),
                    TypeKind::Domain(_) | TypeKind::Enum(_) | TypeKind::Range(_) | TypeKind::Base => {}
                },
                Descriptor::Routine(routine) => {
                    let mut types = routine.arguments.iter().map(|argument| argument.of).chain([routine.result]);
                    found.extend(types.any(is_of).then_some(Target::Routine(routine.oid)));
                }
                _ => {}
            }
        }
        let mut found: Vec<Dependent> = found.into_iter().map(normal).collect();
        found.extend(self.definitions_naming_type(oid));
        found.extend(self.operators_of_type(&is_of));
        found.extend(self.operator_classes_with(|class| is_of(SqlType::new(class.input))));
        found
    }

    pub(crate) fn parts_with_type(
        &self,
        table: &TableDescriptor,
        is_of: &dyn Fn(SqlType) -> bool,
        names: &dyn Fn(&str) -> bool,
        found: &mut Vec<Target>,
    ) {
        let of_column = |at: usize| table.columns.get(at).is_some_and(|column| is_of(column.sql_type));
        let reads = |text: &str| {
            let bound = bind::row_expression(&self.catalog, &self.eval, table, text);
            bound.is_ok_and(|expression| plan::visit::columns_of(&expression).into_iter().any(of_column))
        };
        let needs = |text: &str| names(text) || reads(text);
        let mut partition_keys = table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
        if partition_keys.any(|key| is_of(key.sql_type) || key.expression.as_deref().is_some_and(needs)) {
            return found.push(Target::Table(table.oid));
        }
        for column in &table.columns {
            if is_of(column.sql_type) || column.generated.as_deref().is_some_and(names) {
                found.push(Target::Column(table.oid, column.id));
            } else if column.default.as_deref().is_some_and(names) {
                found.push(Target::Default(table.oid, column.id));
            }
        }
        for constraint in &table.constraints {
            if matches!(&constraint.kind, ConstraintKind::Check { expression, .. } if names(expression)) {
                found.push(Target::Constraint(table.oid, constraint.oid));
            }
        }
        let keys = |index: &catalog::IndexDescriptor| {
            index.columns.iter().filter_map(|key| key.expression.as_ref()).any(|key| names(&key.text))
        };
        let named = table.indexes.iter().filter(|index| keys(index) || index.predicate.as_deref().is_some_and(names));
        found.extend(named.map(|index| Target::Index(table.oid, index.id)));
    }

    fn dependents_of_column(&self, table: Oid, column: ColumnId) -> SqlResult<Vec<Dependent>> {
        let Some(descriptor) = self.catalog.table(table) else { return Ok(Vec::new()) };
        let mut found = self.owned_sequences(table, Some(column));
        for constraint in &descriptor.constraints {
            let includes = descriptor.index_of(constraint).is_some_and(|index| index.include.contains(&column));
            if includes || constraint_reads(&constraint.kind, column) {
                found.push(Dependent { target: Target::Constraint(table, constraint.oid), owned: true });
            }
        }
        for index in &descriptor.indexes[1..] {
            let bind = |text: &str| bind::row_expression(&self.catalog, &self.eval, descriptor, text);
            let plan = IndexPlan::new(index, &bind)?;
            let uses = index.columns.iter().any(|indexed| indexed.column == column)
                || index.include.contains(&column)
                || plan.expressions.iter().chain(&plan.predicate).any(|expr| reads(descriptor, expr, column));
            if uses && index.constraint.is_none() {
                found.push(Dependent { target: Target::Index(table, index.id), owned: true });
            }
        }
        for generated in &descriptor.columns {
            let Some(text) = &generated.generated else { continue };
            let value = bind::generated_expression(&self.catalog, &self.eval, descriptor, text, generated.sql_type)?;
            if reads(descriptor, &value, column) {
                found.push(normal(Target::Column(table, generated.id)));
            }
        }
        // Copies go with the trigger of the whole table.
        let triggers = self.triggers_using(descriptor, column).into_iter().filter(|trigger| trigger.parent.is_none());
        found.extend(triggers.map(|trigger| normal(Target::Trigger(table, trigger.oid))));
        found.extend(self.definitions_using(table, column));
        let publications = crate::published_parts::naming(&self.catalog, descriptor, column);
        found.extend(publications.map(|publication| normal(Target::Published(table, publication.oid))));
        found.extend(self.statistics_of(table, Some(column)));
        for view in self.stored_queries().filter(|view| self.view_reads(view, descriptor, column)) {
            found.push(normal(self.target_of_view(view.oid)));
        }
        Ok(found)
    }

    fn dependents_of_constraint(&self, table: Oid, constraint: Oid) -> Vec<Dependent> {
        let Some(descriptor) = self.catalog.table(table) else { return Vec::new() };
        let found = descriptor.constraints.iter().find(|found| found.oid == constraint);
        let mut dependents = match found.map(|found| &found.kind) {
            Some(ConstraintKind::PrimaryKey { columns } | ConstraintKind::Unique { columns, .. }) => {
                self.foreign_keys_to(table, Some(columns))
            }
            _ => Vec::new(),
        };
        if matches!(found.map(|found| &found.kind), Some(ConstraintKind::PrimaryKey { .. })) {
            dependents.extend(self.views_needing_key(descriptor, constraint));
        }
        for partition in descriptor.family.children.iter().filter_map(|child| self.catalog.table(*child)) {
            let parts = partition.constraints.iter().filter(|part| part.parent == Some(constraint));
            let owned = |part: &ConstraintDescriptor| Target::Constraint(partition.oid, part.oid);
            dependents.extend(parts.map(|part| Dependent { target: owned(part), owned: true }));
        }
        dependents
    }

    fn dependents_of_index(&self, table: Oid, index: IndexId) -> Vec<Dependent> {
        let Some(index) = self.catalog.table(table).and_then(|table| table.index(index)) else { return Vec::new() };
        let mut dependents = Vec::new();
        if index.unique {
            let columns: Vec<ColumnId> = index.columns.iter().map(|column| column.column).collect();
            dependents = self.foreign_keys_to(table, Some(&columns));
        }
        let children = self.catalog.table(table).into_iter().flat_map(|table| &table.family.children);
        for partition in children.filter_map(|child| self.catalog.table(*child)) {
            let parts = partition.indexes.iter().filter(|part| part.parent == Some(index.oid));
            let owned = |part: &IndexDescriptor| Target::Index(partition.oid, part.id);
            dependents.extend(parts.map(|part| Dependent { target: owned(part), owned: true }));
        }
        dependents
    }
}

pub(crate) fn rules_of(object: &Descriptor) -> &[catalog::RuleDescriptor] {
    match object {
        Descriptor::Table(table) => &table.rules,
        Descriptor::View(view) => &view.rules,
        _ => &[],
    }
}

pub(crate) fn normal(target: Target) -> Dependent {
    Dependent { target, owned: false }
}

pub(crate) fn owned(target: Target) -> Dependent {
    Dependent { target, owned: true }
}

/// Whether an expression over a table's row reads a column.
fn reads(table: &TableDescriptor, expression: &Expr, column: ColumnId) -> bool {
    let place = table.columns.iter().position(|known| known.id == column);
    place.is_some_and(|place| plan::visit::columns_of(expression).contains(&place))
}

/// Whether a constraint of a table reads one of its columns.
fn constraint_reads(kind: &ConstraintKind, column: ColumnId) -> bool {
    match kind {
        ConstraintKind::PrimaryKey { columns }
        | ConstraintKind::Unique { columns, .. }
        | ConstraintKind::Check { columns, .. }
        | ConstraintKind::Exclude { columns, .. }
        | ConstraintKind::ForeignKey { columns, .. } => columns.contains(&column),
    }
}
