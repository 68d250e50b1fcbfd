//! User-defined types as the session knows them: their names, labels, fields and constraints.

use catalog::Catalog;
use sql_error::SqlResult;
use types::{Oid, all_types, internal_types::kept_type_name, quote::quote_identifier, type_names::type_by_name};

use super::names::{ObjectNames, closing_quote, parts};

impl ObjectNames {
    /// A user-defined type's name, with its schema if the name alone means something else.
    pub(super) fn user_type_shown(&self, oid: Oid) -> Option<String> {
        if let Some(element) = oid.element_type() {
            return Some(self.user_type_shown(element)? + "[]");
        }
        let catalog = self.catalog();
        let (schema, name) = catalog.type_name(oid)?;
        let shown = quote_identifier(name);
        if self.type_on_path(&catalog, name) == Some(oid) {
            return Some(shown.into_owned());
        }
        Some(format!("{}.{shown}", quote_identifier(catalog.schema_name(schema)?)))
    }

    /// Whether a type is the one its bare name means.
    pub(super) fn is_type_visible(&self, oid: Oid) -> Option<bool> {
        let catalog = self.catalog();
        if let Some(info) = oid.type_info() {
            return Some(self.type_on_path(&catalog, info.name) == Some(oid));
        }
        if kept_type_name(oid).is_some() {
            return Some(true);
        }
        let found = oid.element_type().unwrap_or(oid);
        let (_, name) = catalog.type_name(found)?;
        Some(self.type_on_path(&catalog, name) == Some(found))
    }

    /// The type that a bare name means.
    pub fn type_on_path(&self, catalog: &Catalog, name: &str) -> Option<Oid> {
        self.path.iter().find_map(|schema| type_in(catalog, schema, name))
    }

    /// The type of a name as SQL writes it: `int`, `myschema.mood[]`, `"Mood"`.
    pub(super) fn type_by_text(&self, text: &str) -> SqlResult<Option<Oid>> {
        let trimmed = text.trim();
        if let Some(element) = trimmed.strip_suffix("[]") {
            let element = self.type_by_text(element.trim_end_matches("[]"))?;
            return Ok(element.and_then(Oid::array_type));
        }
        if let Some(found) = type_by_name(trimmed) {
            return Ok(Some(found));
        }
        if trimmed.contains(' ') && closing_quote(trimmed).is_none() {
            return Ok(None);
        }
        let catalog = self.catalog();
        Ok(match parts(trimmed)?.as_slice() {
            [name] => self.type_on_path(&catalog, name),
            [schema, name] | [_, schema, name] => type_in(&catalog, self.schema(schema), name),
            _ => None,
        })
    }
}

/// The type of a name in a schema.
fn type_in(catalog: &Catalog, schema: &str, name: &str) -> Option<Oid> {
    if schema == "pg_catalog" {
        return all_types().find(|info| info.name == name).map(|info| info.oid);
    }
    catalog.type_named(schema, name)
}
