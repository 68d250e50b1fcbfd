//! The dictionaries and configurations of text search that a catalog holds.

use std::sync::Arc;

use types::{
    Oid,
    textsearch::{Configuration, ConfigurationDescriptor, Dictionary, DictionaryDescriptor, SearchCatalog},
};

use crate::{Catalog, SchemaDescriptor};

impl Catalog {
    /// Schemas with dictionaries or configurations.
    fn searched(&self) -> impl Iterator<Item = &Arc<SchemaDescriptor>> {
        self.extended_schemas().filter(|schema| !schema.text_search.is_empty())
    }

    /// The configuration, or else the dictionary, of this name in a schema.
    pub fn search_object(&self, configuration: bool, schema: &str, name: &str) -> Option<Oid> {
        if schema == "pg_catalog" {
            return match configuration {
                true => Configuration::named(name).map(|found| found.oid()),
                false => Dictionary::named(name).map(|found| found.oid()),
            };
        }
        let own = &self.schema(schema)?.text_search;
        match configuration {
            true => own.configurations.iter().find(|known| known.name == name).map(|known| known.oid),
            false => own.dictionaries.iter().find(|known| known.name == name).map(|known| known.oid),
        }
    }

    /// A dictionary that somebody has made, with the OID of its schema.
    pub fn search_dictionary(&self, oid: Oid) -> Option<(Oid, &DictionaryDescriptor)> {
        self.searched().find_map(|schema| {
            Some((schema.oid, schema.text_search.dictionaries.iter().find(|known| known.oid == oid)?))
        })
    }

    /// The same for a configuration.
    pub fn search_configuration(&self, oid: Oid) -> Option<(Oid, &ConfigurationDescriptor)> {
        self.searched().find_map(|schema| {
            Some((schema.oid, schema.text_search.configurations.iter().find(|known| known.oid == oid)?))
        })
    }
}

impl SearchCatalog for Catalog {
    fn dictionary(&self, oid: Oid) -> Option<&DictionaryDescriptor> {
        self.search_dictionary(oid).map(|(_, found)| found)
    }

    fn configuration(&self, oid: Oid) -> Option<&ConfigurationDescriptor> {
        self.search_configuration(oid).map(|(_, found)| found)
    }
}
