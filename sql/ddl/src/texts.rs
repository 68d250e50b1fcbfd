//! Every expression, query and statement that the catalog keeps as text, and their rewriting when a function or a label gets
//! another name.

use std::sync::Arc;

use binder::Definition;
use catalog::{
    ConstraintKind, Descriptor, RuleDescriptor, TableDescriptor, TriggerDescriptor, TypeKind, ViewDescriptor,
};
use resolver::Syntax;
use sql_error::{SqlError, SqlResult};
use types::{Oid, SqlType};

use crate::{
    Changes, Draft,
    depend::{Target, rules_of},
};

/// A text of an object.
#[derive(Clone, Copy)]
pub(crate) struct Text<'a> {
    pub(crate) sql: &'a str,
    pub(crate) place: Place<'a>,
    /// What goes when something is dropped that the text needs; `None` if that cannot go by itself.
    pub(crate) target: Option<Target>,
}

/// Where a text stands, which says what it can refer to and what it must give.
#[derive(Clone, Copy)]
pub(crate) enum Place<'a> {
    /// The DEFAULT of a column, domain or argument.
    Default(SqlType),
    /// Over a table's row: CHECK, the key or condition of an index, a row filter, or a generated column of this type.
    Row(&'a TableDescriptor, Option<SqlType>),
    /// The CHECK of a domain.
    Domain(SqlType),
    /// The query of a view or materialized view.
    Query(&'a Descriptor),
    /// The WHEN of a relation's trigger.
    Trigger(Oid, &'a TriggerDescriptor),
    /// A part of a rule or policy, or a standard body.
    Definition(Definition<'a>),
}

impl Text<'_> {
    pub(crate) fn syntax(&self) -> Syntax {
        match self.place {
            Place::Query(_) => Syntax::Query,
            Place::Definition(definition) => definition.syntax(),
            Place::Default(_) | Place::Row(..) | Place::Domain(_) | Place::Trigger(..) => Syntax::Expression,
        }
    }

    /// Whether a name may stand in it. This spares most texts the parser.
    pub(crate) fn may_name(&self, name: &str) -> bool {
        let (sql, name) = (self.sql.as_bytes(), name.as_bytes());
        name.is_empty()
            || name.iter().any(|byte| matches!(byte, b'"' | b'\''))
            || sql.windows(name.len()).any(|part| part.eq_ignore_ascii_case(name))
    }
}

/// The texts of an object.
pub(crate) fn texts_of(object: &Descriptor) -> Vec<Text<'_>> {
    let mut texts = Texts(Vec::new());
    match object {
        Descriptor::Table(table) => {
            texts.of_table(table);
            let query = table.materialized.as_ref().map(|query| &query.text);
            texts.add(query, Place::Query(object), Some(Target::Table(table.oid)));
            texts.of_relation(object, &table.triggers);
        }
        Descriptor::View(view) => {
            texts.add([&view.query], Place::Query(object), Some(Target::View(view.oid)));
            for ((_, sql_type), number) in view.columns.iter().zip(1..) {
                let default = view.defaults.iter().find(|(column, _)| column.0 == number);
                texts.add(default.map(|(_, text)| text), Place::Default(*sql_type), None);
            }
            texts.of_relation(object, &view.triggers);
        }
        Descriptor::Type(found) => {
            if let Some(domain) = found.domain() {
                texts.add(&domain.default, Place::Default(domain.base), None);
                for check in &domain.checks {
                    let target = Target::DomainCheck(found.oid, check.oid);
                    texts.add([&check.expression], Place::Domain(domain.base), Some(target));
                }
            }
        }
        Descriptor::Routine(routine) => {
            let target = Target::Routine(routine.oid);
            routine.arguments.iter().for_each(|own| texts.add(&own.default, Place::Default(own.of), Some(target)));
            texts.add_definitions(Definition::of_body(routine), target);
        }
        _ => {}
    }
    texts.0
}

struct Texts<'a>(Vec<Text<'a>>);

impl<'a> Texts<'a> {
    fn add(&mut self, texts: impl IntoIterator<Item = &'a String>, place: Place<'a>, target: Option<Target>) {
        self.0.extend(texts.into_iter().map(|sql| Text { sql, place, target }));
    }

    fn add_definitions(&mut self, definitions: impl IntoIterator<Item = Definition<'a>>, target: Target) {
        let text =
            |own: Definition<'a>| Text { sql: own.stored.text, place: Place::Definition(own), target: Some(target) };
        self.0.extend(definitions.into_iter().map(text));
    }

    fn of_table(&mut self, table: &'a TableDescriptor) {
        let (oid, row) = (table.oid, Place::Row(table, None));
        for column in &table.columns {
            self.add(&column.default, Place::Default(column.sql_type), Some(Target::Default(oid, column.id)));
            self.add(&column.generated, Place::Row(table, Some(column.sql_type)), Some(Target::Column(oid, column.id)));
        }
        for constraint in &table.constraints {
            if let ConstraintKind::Check { expression, .. } = &constraint.kind {
                self.add([expression], row, Some(Target::Constraint(oid, constraint.oid)));
            }
        }
        for index in &table.indexes {
            let keys = index.columns.iter().filter_map(|key| Some(&key.expression.as_ref()?.text));
            self.add(keys.chain(&index.predicate), row, Some(Target::Index(oid, index.id)));
        }
        let keys = table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
        self.add(keys.filter_map(|key| key.expression.as_ref()), row, Some(Target::Table(oid)));
        self.add(table.published_parts.iter().filter_map(|part| part.filter.as_ref()), row, None);
        for policy in &table.access.rows.policies {
            let conditions = policy.using_text().into_iter().chain(policy.check_text());
            self.add_definitions(
                conditions.map(|own| Definition::of_policy(table, own)),
                Target::Policy(oid, policy.oid),
            );
        }
    }

    fn of_relation(&mut self, relation: &'a Descriptor, triggers: &'a [TriggerDescriptor]) {
        let oid = relation.oid();
        for trigger in triggers {
            // Copies go with the trigger of the whole table.
            let target = trigger.parent.is_none().then_some(Target::Trigger(oid, trigger.oid));
            self.add(&trigger.condition, Place::Trigger(oid, trigger), target);
        }
        for rule in rules_of(relation) {
            self.add_definitions(Definition::of_rule(relation, rule), Target::Rule(oid, rule.oid));
        }
    }
}

/// The same texts in the same order, to be changed.
fn texts_mut(object: &mut Descriptor) -> Vec<&mut String> {
    match object {
        Descriptor::Table(table) => table_texts_mut(Arc::make_mut(table)),
        Descriptor::View(view) => {
            let view = Arc::make_mut(view);
            view.defaults.sort_by_key(|(column, _)| *column);
            let own = [&mut view.query].into_iter().chain(view.defaults.iter_mut().map(|(_, text)| text));
            own.chain(relation_texts_mut(&mut view.triggers, &mut view.rules)).collect()
        }
        Descriptor::Type(found) => match &mut Arc::make_mut(found).kind {
            TypeKind::Domain(domain) => {
                domain.default.iter_mut().chain(domain.checks.iter_mut().map(|check| &mut check.expression)).collect()
            }
            _ => Vec::new(),
        },
        Descriptor::Routine(routine) => {
            let routine = Arc::make_mut(routine);
            let body = (routine.language == catalog::Language::StandardSql).then_some(&mut routine.body);
            routine.arguments.iter_mut().filter_map(|argument| argument.default.as_mut()).chain(body).collect()
        }
        _ => Vec::new(),
    }
}

fn table_texts_mut(table: &mut TableDescriptor) -> Vec<&mut String> {
    let mut texts = Vec::new();
    for column in &mut table.columns {
        texts.extend(column.default.iter_mut().chain(&mut column.generated));
    }
    for constraint in &mut table.constraints {
        if let ConstraintKind::Check { expression, .. } = &mut constraint.kind {
            texts.push(expression);
        }
    }
    for index in &mut table.indexes {
        let keys = index.columns.iter_mut().filter_map(|key| Some(&mut key.expression.as_mut()?.text));
        texts.extend(keys.chain(&mut index.predicate));
    }
    let keys = table.family.partitioning.iter_mut().flat_map(|partitioning| &mut partitioning.keys);
    texts.extend(keys.filter_map(|key| key.expression.as_mut()));
    texts.extend(table.published_parts.iter_mut().filter_map(|part| part.filter.as_mut()));
    for policy in &mut table.access.rows.policies {
        texts.extend(policy.using.iter_mut().chain(&mut policy.check));
    }
    texts.extend(table.materialized.as_mut().map(|query| &mut query.text));
    texts.extend(relation_texts_mut(&mut table.triggers, &mut table.rules));
    texts
}

fn relation_texts_mut<'a>(
    triggers: &'a mut [TriggerDescriptor],
    rules: &'a mut [RuleDescriptor],
) -> impl Iterator<Item = &'a mut String> {
    let conditions = triggers.iter_mut().filter_map(|trigger| trigger.condition.as_mut());
    conditions.chain(rules.iter_mut().flat_map(|rule| rule.condition.iter_mut().chain(&mut rule.actions)))
}

impl Changes<'_> {
    /// A label has got another name: texts say it, too.
    pub(crate) fn rename_label_in_texts(&mut self, oid: Oid, label: &str, new_label: &str) -> SqlResult<()> {
        let quoted = format!("'{}'", label.replace('\'', "''"));
        self.edit_texts(&|draft, text| {
            let binds = |sql: &str| draft.binds(sql, text.place);
            let renamed = || resolver::rename_label(text.sql, text.syntax(), oid, (label, new_label), &binds);
            text.sql.contains(&quoted).then(renamed)?
        })
    }

    /// Refuses a change after which a text with this name in it cannot be read any more.
    pub(crate) fn check_type_texts(&self, name: &str, refusal: &dyn Fn() -> SqlError) -> SqlResult<()> {
        let is_broken = |text: Text<'_>| text.sql.contains(name) && self.draft.binds(text.sql, text.place).is_err();
        if self.draft.texts().any(is_broken) { Err(refusal()) } else { Ok(()) }
    }

    /// A function has got another name or schema: texts call it by that. A call without a schema means it only in its `users`.
    pub(crate) fn move_function_in_texts(
        &mut self,
        from: (&str, &str),
        to: (&str, &str),
        users: &[Target],
    ) -> SqlResult<()> {
        self.edit_texts(&|_, text| {
            let is_user = text.target.is_none_or(|target| users.contains(&target));
            let moved = |schema: Option<&str>, name: &str| {
                let is_meant = name == from.1 && schema.map_or(is_user, |schema| schema == from.0);
                is_meant.then(|| (to.0.to_owned(), to.1.to_owned()))
            };
            text.may_name(from.1).then(|| resolver::move_calls(text.sql, text.syntax(), moved))?
        })
    }

    /// Replaces the texts for which `edit` answers another.
    pub(crate) fn edit_texts(&mut self, edit: &dyn Fn(&Draft, Text<'_>) -> Option<String>) -> SqlResult<()> {
        let mut changed = Vec::new();
        for object in self.draft.catalog.objects() {
            let texts = texts_of(object);
            let edits: Vec<Option<String>> = texts.iter().map(|text| edit(&self.draft, *text)).collect();
            if edits.iter().all(Option::is_none) {
                continue;
            }
            let mut edited = object.clone();
            let places = texts_mut(&mut edited);
            if !places.iter().map(|place| place.as_str()).eq(texts.iter().map(|text| text.sql)) {
                return Err(SqlError::internal("the texts of an object are listed in two orders"));
            }
            for (place, edit) in places.into_iter().zip(edits) {
                edit.into_iter().for_each(|edit| *place = edit);
            }
            changed.push(edited);
        }
        changed.into_iter().try_for_each(|object| match object {
            Descriptor::Table(table) => self.put_table(Arc::unwrap_or_clone(table)),
            other => self.put(other),
        })
    }
}

impl Draft {
    /// The texts of all objects.
    pub(crate) fn texts(&self) -> impl Iterator<Item = Text<'_>> {
        self.catalog.objects().flat_map(texts_of)
    }

    pub(crate) fn bind_context(&self) -> resolver::BindContext<'_> {
        resolver::BindContext { catalog: &self.catalog, eval: &self.eval }
    }

    fn binds(&self, sql: &str, place: Place<'_>) -> SqlResult<()> {
        let context = self.bind_context();
        match place {
            Place::Default(sql_type) => binder::bind_constant_expression(sql, sql_type, &context).map(drop),
            Place::Row(table, expected) => binder::bind_row_expression(sql, table, expected, &context).map(drop),
            Place::Domain(base) => binder::bind_domain_check(sql, (base, None), &context).map(drop),
            Place::Query(object) => {
                let view = match object {
                    Descriptor::View(view) => Some(ViewDescriptor::clone(view)),
                    Descriptor::Table(table) => table.as_view(),
                    _ => None,
                };
                let view = view.ok_or_else(|| SqlError::internal("a query of no view"))?;
                binder::bind_view_query(&ViewDescriptor { query: sql.to_owned(), ..view }, &context).map(drop)
            }
            Place::Trigger(relation, trigger) => self.trigger_condition(sql, relation, trigger).map(drop),
            Place::Definition(own) => own.with(sql, own.stored.names).references(&context).map(drop),
        }
    }

    /// Binds the WHEN of a relation's trigger.
    pub(crate) fn trigger_condition(
        &self,
        sql: &str,
        relation: Oid,
        trigger: &TriggerDescriptor,
    ) -> SqlResult<plan::Expr> {
        let context = self.bind_context();
        binder::bind_trigger_condition(sql, (resolver::relation_columns(relation, &context), None), trigger, &context)
    }
}
