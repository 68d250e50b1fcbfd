//! `pg_depend`: what cannot be without what. `pg_dump` puts objects in order by it.
//!
//! Descriptors know most of it. Which routines and types an expression names is read off its text, as the catalog keeps it.

use std::collections::BTreeSet;

use access::bind;
use catalog::{
    ColumnId, ConstraintDescriptor, ConstraintKind, Descriptor, IndexDescriptor, Language, RoutineDescriptor,
    RuleDescriptor, SequenceDescriptor, StatisticsDescriptor, TableDescriptor, TriggerDescriptor, TypeDescriptor,
    TypeKind, partition::PartitionKey,
};
use types::{Datum, Oid, SqlType};

use crate::{Rows, Source, classes::visible_indexes, code, columns::default_of, oid, own_routines::PLPGSQL};

/// Catalogs by OID, as `classid` names them.
const CLASS: Oid = Oid(1259);
const TYPE: Oid = Oid(1247);
const ROUTINE: Oid = Oid(1255);
const DEFAULT: Oid = Oid(2604);
const CONSTRAINT: Oid = Oid(2606);
const LANGUAGE: Oid = Oid(2612);
const SCHEMA: Oid = Oid(2615);
const RULE: Oid = Oid(2618);
const TRIGGER: Oid = Oid(2620);
const POLICY: Oid = Oid(3256);
const STATISTICS: Oid = Oid(3381);
const COLLATION: Oid = Oid(3456);
const CAST: Oid = Oid(2605);
const OPERATOR: Oid = Oid(2617);
const EXTENSION: Oid = Oid(3079);
const DICTIONARY: Oid = Oid(3600);
const CONFIGURATION: Oid = Oid(3602);
const EVENT_TRIGGER: Oid = Oid(3466);
const PUBLICATION: Oid = Oid(6104);
const PUBLISHED_TABLE: Oid = Oid(6106);
const PUBLISHED_SCHEMA: Oid = Oid(6237);

/// An object, or a column of one: catalog, OID, column.
type Place = (Oid, Oid, u16);

/// Types of the catalog that are not built in have OIDs from here on.
const FIRST_OWN: Oid = Oid(16_384);

/// Writes rows of `pg_depend`.
struct Writer<'a, 's> {
    source: &'a Source<'s>,
    rows: &'a mut Rows,
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    let mut writer = Writer { source, rows };
    for object in source.objects() {
        match object {
            Descriptor::Table(table) => writer.table(table),
            Descriptor::View(view) => {
                writer.relation(view.oid, view.schema);
                view.triggers.iter().for_each(|trigger| writer.trigger(view.oid, trigger));
                view.rules.iter().for_each(|rule| writer.rule(view.oid, rule));
            }
            Descriptor::Sequence(sequence) => writer.sequence(sequence),
            Descriptor::Type(found) => writer.user_type(found),
            Descriptor::Routine(routine) if routine.schema != catalog_store::PG_CATALOG => writer.routine(routine),
            Descriptor::Statistics(found) => writer.statistics(found),
            _ => {}
        }
    }
    // They are in no object that a filter selects.
    source.catalog.extended_schemas().for_each(|schema| writer.parts_of_schema(schema));
    writer.parts_of_database();
    crate::extensions::members(source, rows);
    crate::rules::dependencies(source, rows);
    crate::own_classes::dependencies(source, rows);
}

impl Writer<'_, '_> {
    fn add(&mut self, (class, object, column): Place, (to_class, to, to_column): Place, kind: char) {
        self.rows.add([
            ("classid", oid(class)),
            ("objid", oid(object)),
            ("objsubid", Datum::Int4(column.into())),
            ("refclassid", oid(to_class)),
            ("refobjid", oid(to)),
            ("refobjsubid", Datum::Int4(to_column.into())),
            ("deptype", code(kind)),
        ]);
    }

    /// What a declared type needs: nothing if it is built in.
    fn on_type(&mut self, from: Place, sql_type: SqlType) {
        let declared = sql_type.declared();
        if declared >= FIRST_OWN {
            self.add(from, (TYPE, declared, 0), 'n');
        }
    }

    /// Nothing depends on what is built in.
    fn on_own(&mut self, from: Place, class: Oid, object: Oid) {
        if object >= FIRST_OWN {
            self.add(from, (class, object, 0), 'n');
        }
    }

    fn parts_of_schema(&mut self, schema: &catalog::SchemaDescriptor) {
        let home = (SCHEMA, schema.oid, 0);
        schema.collations.iter().for_each(|part| self.add((COLLATION, part.oid, 0), home, 'n'));
        schema.extensions.iter().for_each(|part| self.add((EXTENSION, part.oid, 0), home, 'n'));
        schema.text_search.dictionaries.iter().for_each(|part| self.add((DICTIONARY, part.oid, 0), home, 'n'));
        for configuration in &schema.text_search.configurations {
            let from = (CONFIGURATION, configuration.oid, 0);
            self.add(from, home, 'n');
            let mut used = BTreeSet::<Oid>::new();
            for (_, dictionaries) in &configuration.mappings {
                used.extend(dictionaries);
            }
            used.into_iter().for_each(|dictionary| self.on_own(from, DICTIONARY, dictionary));
        }
        for operator in &schema.operators {
            let from = (OPERATOR, operator.oid, 0);
            self.add(from, home, 'n');
            self.on_own(from, ROUTINE, operator.function);
            BTreeSet::from([operator.left, operator.right, operator.result])
                .into_iter()
                .for_each(|of| self.on_own(from, TYPE, of));
        }
        for cast in &schema.casts {
            let from = (CAST, cast.oid, 0);
            self.on_own(from, TYPE, cast.source);
            self.on_own(from, TYPE, cast.target);
            if let catalog::CastMethod::Function(function) = cast.method {
                self.on_own(from, ROUTINE, function);
            }
        }
    }

    fn parts_of_database(&mut self) {
        let catalog = self.source.catalog;
        for (trigger, function) in catalog.event_triggers() {
            self.on_own((EVENT_TRIGGER, trigger.oid, 0), ROUTINE, function.oid);
        }
        for publication in catalog.publications() {
            for (members, class, of) in
                [(&publication.tables, PUBLISHED_TABLE, CLASS), (&publication.schemas, PUBLISHED_SCHEMA, SCHEMA)]
            {
                for (member, object) in members.iter().filter(|(_, object)| catalog.get(*object).is_some()) {
                    self.add((class, *member, 0), (PUBLICATION, publication.oid, 0), 'a');
                    self.add((class, *member, 0), (of, *object, 0), 'a');
                }
            }
        }
    }

    /// A relation with the types of its rows.
    fn relation(&mut self, relation: Oid, schema: Oid) {
        self.add((CLASS, relation, 0), (SCHEMA, schema, 0), 'n');
        if let Some(row) = relation.row_type() {
            self.add((TYPE, row, 0), (CLASS, relation, 0), 'i');
            self.array(row);
        }
    }

    fn array(&mut self, element: Oid) {
        if let Some(array) = element.array_type() {
            self.add((TYPE, array, 0), (TYPE, element, 0), 'i');
        }
    }

    fn table(&mut self, table: &TableDescriptor) {
        self.relation(table.oid, table.schema);
        self.on_own((CLASS, table.oid, 0), TYPE, table.family.of_type.unwrap_or_default());
        let kind = if table.family.is_partition() { 'a' } else { 'n' };
        for parent in &table.family.parents {
            self.add((CLASS, table.oid, 0), (CLASS, *parent, 0), kind);
        }
        for column in &table.columns {
            self.on_type((CLASS, table.oid, column.id.0), column.sql_type);
            if let Some(name) = &column.tuning.collation {
                self.on_own((CLASS, table.oid, column.id.0), COLLATION, self.source.catalog.collation_oid(name));
            }
            if column.not_null && self.source.eval.presents_18() {
                self.add(
                    (CONSTRAINT, functions::default_oid(table.oid, column.id.0), 0),
                    (CLASS, table.oid, column.id.0),
                    'a',
                );
            }
            let Some(text) = default_of(column) else { continue };
            let default = (DEFAULT, functions::default_oid(table.oid, column.id.0), 0);
            let kind = if column.generated.is_some() { 'i' } else { 'a' };
            self.add(default, (CLASS, table.oid, column.id.0), kind);
            self.expression(default, table, text, column.generated.as_ref().map(|_| 'n'));
        }
        // Columns that decide about partitions stay as long as the table does.
        for key in table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys) {
            for column in self.columns_of_key(table, key) {
                self.add((CLASS, table.oid, column.0), (CLASS, table.oid, 0), 'i');
            }
        }
        table.constraints.iter().for_each(|constraint| self.constraint(table, constraint));
        visible_indexes(table).for_each(|index| self.index(table, index));
        table.triggers.iter().for_each(|trigger| self.trigger(table.oid, trigger));
        table.rules.iter().for_each(|rule| self.rule(table.oid, rule));
        for policy in &table.access.rows.policies {
            let from = (POLICY, policy.oid, 0);
            self.add(from, (CLASS, table.oid, 0), 'a');
            policy.depends_on.iter().for_each(|read| self.add(from, (self.class_of(*read), *read, 0), 'n'));
            for stored in policy.using_text().into_iter().chain(policy.check_text()) {
                self.expression(from, table, &crate::policies::present_text(self.source, table, stored), Some('n'));
            }
        }
    }

    fn columns_of_key(&self, table: &TableDescriptor, key: &PartitionKey) -> Vec<ColumnId> {
        let Some(text) = &key.expression else { return key.column.into_iter().collect() };
        let bound = bind::row_expression(self.source.catalog, self.source.eval, table, text);
        let places = bound.map(|expr| plan::visit::columns_of(&expr)).unwrap_or_default();
        places.into_iter().filter_map(|place| table.columns.get(place)).map(|column| column.id).collect()
    }

    /// What an expression over a table's row names: sequences, routines, types and, with a kind for them, columns.
    fn expression(&mut self, from: Place, table: &TableDescriptor, text: &str, columns: Option<char>) {
        let source = self.source;
        for found in types_in(text) {
            self.add(from, (TYPE, found, 0), 'n');
        }
        for name in called_names(text) {
            let named: Vec<Oid> = source.catalog.routines_named(&name).map(|routine| routine.oid).collect();
            let context = resolver::BindContext { catalog: source.catalog, eval: source.eval };
            let calls = |routine: &Oid| binder::row_expression_calls(text, table, *routine, &context);
            for routine in named.into_iter().filter(|routine| calls(routine).unwrap_or(true)) {
                self.add(from, (ROUTINE, routine, 0), 'n');
            }
        }
        if let Some(sequence) = sequence_in(source, text) {
            self.add(from, (CLASS, sequence, 0), 'n');
        }
        if let Some(kind) = columns
            && let Ok(expr) = bind::row_expression(source.catalog, source.eval, table, text)
        {
            for column in plan::visit::columns_of(&expr).into_iter().filter_map(|place| table.columns.get(place)) {
                self.add(from, (CLASS, table.oid, column.id.0), kind);
            }
        }
    }

    fn constraint(&mut self, table: &TableDescriptor, constraint: &ConstraintDescriptor) {
        let from = (CONSTRAINT, constraint.oid, 0);
        let (ConstraintKind::PrimaryKey { columns }
        | ConstraintKind::Unique { columns, .. }
        | ConstraintKind::Check { columns, .. }
        | ConstraintKind::Exclude { columns, .. }
        | ConstraintKind::ForeignKey { columns, .. }) = &constraint.kind;
        columns.iter().for_each(|column| self.add(from, (CLASS, table.oid, column.0), 'a'));
        if columns.is_empty() {
            self.add(from, (CLASS, table.oid, 0), 'a');
        }
        if let Some(parent) = constraint.parent {
            self.add(from, (CONSTRAINT, parent, 0), 'P');
            self.add(from, (CLASS, table.oid, 0), 'S');
        }
        match &constraint.kind {
            ConstraintKind::Check { expression, columns, .. } => {
                columns.iter().for_each(|column| self.add(from, (CLASS, table.oid, column.0), 'n'));
                self.expression(from, table, expression, None);
            }
            ConstraintKind::ForeignKey { table: parent, referenced, .. } => {
                referenced.iter().for_each(|column| self.add(from, (CLASS, *parent, column.0), 'n'));
                let target = self.source.catalog.table(*parent);
                if let Some(index) = target.and_then(|parent| crate::constraints::referenced_index(parent, referenced))
                {
                    self.add(from, (CLASS, index, 0), 'n');
                }
            }
            _ => {}
        }
    }

    fn index(&mut self, table: &TableDescriptor, index: &IndexDescriptor) {
        let from = (CLASS, index.oid, 0);
        if let Some(parent) = index.parent {
            self.add(from, (CLASS, parent, 0), 'P');
            self.add(from, (CLASS, table.oid, 0), 'S');
        }
        let columns: BTreeSet<ColumnId> =
            index.columns.iter().map(|key| key.column).chain(index.include.clone()).collect();
        match index.constraint {
            Some(constraint) => self.add(from, (CONSTRAINT, constraint, 0), 'i'),
            None => {
                let columns: Vec<ColumnId> =
                    columns.into_iter().filter(|column| table.column(*column).is_some()).collect();
                if columns.is_empty() {
                    self.add(from, (CLASS, table.oid, 0), 'a');
                }
                columns.into_iter().for_each(|column| self.add(from, (CLASS, table.oid, column.0), 'a'));
            }
        }
        let texts = index.columns.iter().filter_map(|key| key.expression.as_ref()).map(|key| key.text.as_str());
        texts.chain(index.predicate.as_deref()).for_each(|text| self.expression(from, table, text, Some('a')));
    }

    fn trigger(&mut self, relation: Oid, trigger: &TriggerDescriptor) {
        let from = (TRIGGER, trigger.oid, 0);
        self.add(from, (ROUTINE, trigger.function, 0), 'n');
        self.add(from, (CLASS, relation, 0), 'a');
        if let Some(referenced) = trigger.referenced {
            self.add(from, (CLASS, referenced, 0), 'a');
        }
        trigger.columns.iter().for_each(|column| self.add(from, (CLASS, relation, column.0), 'n'));
    }

    fn rule(&mut self, relation: Oid, rule: &RuleDescriptor) {
        let from = (RULE, rule.oid, 0);
        self.add(from, (CLASS, relation, 0), 'a');
        rule.depends_on.iter().for_each(|needed| self.add(from, (self.class_of(*needed), *needed, 0), 'n'));
    }

    /// The catalog of a relation or routine.
    fn class_of(&self, object: Oid) -> Oid {
        if self.source.catalog.routine(object).is_some() { ROUTINE } else { CLASS }
    }

    fn sequence(&mut self, sequence: &SequenceDescriptor) {
        self.add((CLASS, sequence.oid, 0), (SCHEMA, sequence.schema, 0), 'n');
        let Some((table, column)) = sequence.owned_by else { return };
        let owner = self.source.catalog.table(table).and_then(|table| table.column(column));
        let internal = owner.is_some_and(|column| column.identity.is_some());
        self.add((CLASS, sequence.oid, 0), (CLASS, table, column.0), if internal { 'i' } else { 'a' });
    }

    fn user_type(&mut self, found: &TypeDescriptor) {
        let from = (TYPE, found.type_oid(), 0);
        self.add(from, (SCHEMA, found.schema, 0), 'n');
        self.array(found.type_oid());
        match &found.kind {
            TypeKind::Composite { .. } => {
                self.add((CLASS, found.oid, 0), from, 'i');
                for attribute in found.attributes() {
                    self.on_type((CLASS, found.oid, attribute.id.0), attribute.sql_type);
                }
            }
            TypeKind::Range(_) if let Some(multirange) = found.oid.multirange_type() => {
                self.add((TYPE, multirange, 0), from, 'i');
                self.array(multirange);
            }
            TypeKind::Domain(domain) => {
                self.on_type(from, domain.base);
                domain.checks.iter().for_each(|check| self.add((CONSTRAINT, check.oid, 0), from, 'a'));
            }
            _ => {}
        }
    }

    fn routine(&mut self, routine: &RoutineDescriptor) {
        let from = (ROUTINE, routine.oid, 0);
        self.add(from, (SCHEMA, routine.schema, 0), 'n');
        if routine.language == Language::PlPgSql {
            self.add(from, (LANGUAGE, PLPGSQL, 0), 'n');
        }
        let types: BTreeSet<Oid> = routine.arguments.iter().map(|argument| argument.of.declared()).collect();
        for found in types.into_iter().chain([routine.result.declared()]) {
            self.on_type(from, SqlType::new(found));
        }
        routine.depends_on.iter().for_each(|needed| self.add(from, (self.class_of(*needed), *needed, 0), 'n'));
    }

    fn statistics(&mut self, found: &StatisticsDescriptor) {
        let from = (STATISTICS, found.oid, 0);
        self.add(from, (SCHEMA, found.schema, 0), 'n');
        found.columns.iter().for_each(|column| self.add(from, (CLASS, found.table, column.0), 'a'));
        if found.columns.is_empty() {
            self.add(from, (CLASS, found.table, 0), 'a');
        }
    }
}

/// Names in a text that are followed by a bracket, each once.
fn called_names(text: &str) -> BTreeSet<String> {
    let before_brackets = text.match_indices('(').map(|(at, _)| text[..at].trim_end());
    let name = |before: &str| match before.strip_suffix('"') {
        Some(quoted) => quoted.rfind('"').map(|start| quoted[start + 1..].to_owned()),
        None => {
            let start = before
                .rfind(|c: char| !(c.is_alphanumeric() || c == '_' || c == '$'))
                .map_or(0, |at| at + before[at..].chars().next().map_or(1, char::len_utf8));
            Some(before[start..].to_lowercase()).filter(|name| !name.is_empty())
        }
    };
    before_brackets.filter_map(name).collect()
}

/// User-defined types that a text of the catalog names.
fn types_in(text: &str) -> BTreeSet<Oid> {
    let marked = text.split("\"type ").skip(1).filter_map(|rest| rest.split_once('"')?.0.parse().ok());
    marked.map(Oid).collect()
}

/// The sequence that a default takes its values from.
fn sequence_in(source: &Source<'_>, text: &str) -> Option<Oid> {
    let (_, after) = text.split_once("nextval(")?;
    let name = after.strip_prefix('\'')?.split_once('\'')?.0;
    let oid = functions::resolve_object(source.eval, Oid::REGCLASS, name).ok()?;
    matches!(source.catalog.get(Oid(oid)), Some(Descriptor::Sequence(_))).then_some(Oid(oid))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_tell_what_they_call_and_name() {
        let called = called_names(r#"a + s.f(1) * "My F" (x) || ümlaut(lower(b)) || (c)"#);
        assert_eq!(called.iter().map(String::as_str).collect::<Vec<_>>(), ["My F", "f", "lower", "ümlaut"]);
        assert_eq!(types_in(r#"'x'::pg_catalog."type 1879048196""#), BTreeSet::from([Oid(1_879_048_196)]));
    }
}
