//! Dictionaries and configurations of text search by name, as regdictionary and regconfig read and show them.

use catalog::Catalog;
use types::{
    Oid,
    quote::quote_identifier,
    textsearch::{Configuration, Dictionary},
};

use super::names::ObjectNames;
use crate::EvalContext;

/// Schema and name of one that somebody has made.
fn own_name(catalog: &Catalog, kind: Oid, oid: Oid) -> Option<(String, String)> {
    let (schema, name) = match kind {
        Oid::REGCONFIG => catalog.search_configuration(oid).map(|(schema, found)| (schema, &found.name))?,
        _ => catalog.search_dictionary(oid).map(|(schema, found)| (schema, &found.name))?,
    };
    Some((catalog.schema_name(schema)?.to_owned(), name.clone()))
}

impl ObjectNames {
    /// What a name of one or two parts means.
    pub(super) fn search_object(&self, kind: Oid, parts: &[String]) -> Option<Oid> {
        let (catalog, is_configuration) = (self.catalog(), kind == Oid::REGCONFIG);
        match parts {
            [name] => self.path().iter().find_map(|schema| catalog.search_object(is_configuration, schema, name)),
            [schema, name] => catalog.search_object(is_configuration, self.schema(schema), name),
            _ => None,
        }
    }

    /// The name of one that somebody has made, with its schema if the name alone means something else.
    pub(super) fn search_object_shown(&self, kind: Oid, oid: Oid) -> Option<String> {
        let (schema, name) = own_name(&self.catalog(), kind, oid)?;
        let shown = quote_identifier(&name).into_owned();
        let is_visible = self.search_object(kind, std::slice::from_ref(&name)) == Some(oid);
        Some(if is_visible { shown } else { format!("{}.{shown}", quote_identifier(&schema)) })
    }
}

/// Whether one is what its bare name means; `None` if there is none of this OID.
pub(super) fn is_search_object_visible(env: &EvalContext, kind: Oid, oid: Oid) -> Option<bool> {
    let names = ObjectNames::of(env)?;
    let built_in = match kind {
        Oid::REGCONFIG => Configuration::of(oid).and_then(|found| found.name()),
        _ => Dictionary::of(oid).and_then(|found| found.name()),
    };
    let name = match built_in {
        Some(name) => name.to_owned(),
        None => own_name(&names.catalog(), kind, oid)?.1,
    };
    Some(names.search_object(kind, &[name]) == Some(oid))
}
