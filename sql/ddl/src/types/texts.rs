//! Expressions and queries that the catalog keeps as text, and what a change of a type means for them.

use std::sync::Arc;

use catalog::{ConstraintKind, Descriptor, TableDescriptor, TypeDescriptor, TypeKind, ViewDescriptor};
use sql_error::{SqlError, SqlResult};
use types::{Oid, SqlType};

use super::Changes;
use crate::Draft;

/// Where a text stands, which says what it can refer to and what it must give.
#[derive(Clone, Copy)]
pub(super) enum Place<'a> {
    /// The DEFAULT of a column or domain.
    Default(SqlType),
    /// Over a table's row: CHECK, the condition of an index, or a generated column of this type.
    Row(&'a TableDescriptor, Option<SqlType>),
    /// The CHECK of a domain.
    Domain(SqlType),
    /// The query of a view.
    Query(&'a ViewDescriptor),
}

/// A new text, if it has to change.
type Edit<'e> = &'e dyn Fn(&Changes<'_>, &str, Place<'_>) -> SqlResult<Option<String>>;

impl Changes<'_> {
    /// A label has got another name: texts say it, too.
    pub(super) fn rename_label_in_texts(&mut self, oid: Oid, label: &str, new_label: &str) -> SqlResult<()> {
        let quoted = format!("'{}'", label.replace('\'', "''"));
        self.edit_texts(&|changes, text, place| {
            if !text.contains(&quoted) {
                return Ok(None);
            }
            let binds = |text: &str| changes.draft.binds(text, place);
            resolver::rename_label(text, matches!(place, Place::Query(_)), oid, (label, new_label), &binds)
        })
    }

    /// Refuses a change after which a text with this name in it cannot be read any more.
    pub(super) fn check_type_texts(&mut self, name: &str, refusal: &dyn Fn() -> SqlError) -> SqlResult<()> {
        self.edit_texts(&|changes, text, place| {
            if text.contains(name) && changes.draft.binds(text, place).is_err() {
                return Err(refusal());
            }
            Ok(None)
        })
    }

    /// A function has got another name or schema: texts call it by that.
    pub(crate) fn move_function_in_texts(&mut self, from: (&str, &str), to: (&str, &str)) -> SqlResult<()> {
        self.edit_texts(&|_, text, place| match text.contains(from.1) {
            true => resolver::move_function(text, matches!(place, Place::Query(_)), from, to),
            false => Ok(None),
        })
    }

    fn edit_texts(&mut self, edit: Edit<'_>) -> SqlResult<()> {
        let mut changed = Vec::new();
        for object in self.draft.catalog.objects() {
            let edited = match object {
                Descriptor::Table(table) => {
                    self.edit_table(table, edit)?.map(|table| Descriptor::Table(Arc::new(table)))
                }
                Descriptor::View(view) => edit(self, &view.query, Place::Query(view))?
                    .map(|query| Descriptor::View(Arc::new(ViewDescriptor { query, ..ViewDescriptor::clone(view) }))),
                Descriptor::Type(found) => {
                    self.edit_domain(found, edit)?.map(|found| Descriptor::Type(Arc::new(found)))
                }
                _ => None,
            };
            changed.extend(edited);
        }
        for object in changed {
            match object {
                Descriptor::Table(table) => self.put_table(Arc::unwrap_or_clone(table))?,
                other => self.put(other)?,
            }
        }
        Ok(())
    }

    fn edit_table(&self, table: &TableDescriptor, edit: Edit<'_>) -> SqlResult<Option<TableDescriptor>> {
        let mut changed = table.clone();
        let apply = |text: &mut String, place| -> SqlResult<bool> {
            let edited = edit(self, text, place)?;
            let differs = edited.is_some();
            *text = edited.unwrap_or(std::mem::take(text));
            Ok(differs)
        };
        let mut differs = false;
        for column in &mut changed.columns {
            if let Some(text) = &mut column.default {
                differs |= apply(text, Place::Default(column.sql_type))?;
            }
            if let Some(text) = &mut column.generated {
                differs |= apply(text, Place::Row(table, Some(column.sql_type)))?;
            }
        }
        for constraint in &mut changed.constraints {
            if let ConstraintKind::Check { expression, .. } = &mut constraint.kind {
                differs |= apply(expression, Place::Row(table, None))?;
            }
        }
        for index in &mut changed.indexes {
            let keys = index.columns.iter_mut().filter_map(|key| Some(&mut key.expression.as_mut()?.text));
            for text in keys.chain(&mut index.predicate) {
                differs |= apply(text, Place::Row(table, None))?;
            }
        }
        if let (Some(query), Some(view)) = (&mut changed.materialized, table.as_view()) {
            differs |= apply(&mut query.text, Place::Query(&view))?;
        }
        Ok(differs.then_some(changed))
    }

    fn edit_domain(&self, found: &TypeDescriptor, edit: Edit<'_>) -> SqlResult<Option<TypeDescriptor>> {
        let mut changed = found.clone();
        let TypeKind::Domain(domain) = &mut changed.kind else { return Ok(None) };
        let mut differs = false;
        if let Some(default) = &domain.default
            && let Some(edited) = edit(self, default, Place::Default(domain.base))?
        {
            domain.default = Some(edited);
            differs = true;
        }
        for check in &mut domain.checks {
            if let Some(edited) = edit(self, &check.expression, Place::Domain(domain.base))? {
                check.expression = edited;
                differs = true;
            }
        }
        Ok(differs.then_some(changed))
    }
}

impl Draft {
    fn binds(&self, text: &str, place: Place<'_>) -> SqlResult<()> {
        let context = resolver::BindContext { catalog: &self.catalog, eval: &self.eval };
        match place {
            Place::Default(sql_type) => binder::bind_constant_expression(text, sql_type, &context).map(drop),
            Place::Row(table, expected) => binder::bind_row_expression(text, table, expected, &context).map(drop),
            Place::Domain(base) => binder::bind_domain_check(text, (base, None), &context).map(drop),
            Place::Query(view) => {
                let view = ViewDescriptor { query: text.to_owned(), ..view.clone() };
                binder::bind_view_query(&view, &context).map(drop)
            }
        }
    }
}
