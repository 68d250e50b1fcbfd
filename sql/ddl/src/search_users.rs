//! What needs a dictionary or configuration of text search.

use catalog::Descriptor;
use plan::SearchKind;
use types::Oid;

use super::Draft;
use crate::depend::{Dependent, Target, normal};

impl Draft {
    pub(crate) fn search_objects_in(&self, schema: Oid) -> Vec<Dependent> {
        let Some(Descriptor::Schema(found)) = self.catalog.get(schema) else { return Vec::new() };
        let objects = &found.text_search;
        let configurations = objects.configurations.iter().map(|known| known.oid);
        let mut oids: Vec<Oid> = objects.dictionaries.iter().map(|known| known.oid).chain(configurations).collect();
        // Messages list them as they were made.
        oids.sort_unstable();
        oids.into_iter().map(|oid| normal(Target::SearchObject(schema, oid))).collect()
    }

    /// Configurations and thesauri that ask a dictionary; expressions and views that name a configuration.
    pub(crate) fn users_of_search_object(&self, oid: Oid) -> Vec<Dependent> {
        let mut found: Vec<Target> = Vec::new();
        for schema in self.catalog.extended_schemas() {
            let objects = &schema.text_search;
            let asks = |dictionaries: &[(i32, Vec<Oid>)]| dictionaries.iter().any(|(_, asked)| asked.contains(&oid));
            let configurations = objects.configurations.iter().filter(|known| asks(&known.mappings));
            let thesauri = objects.dictionaries.iter().filter(|known| known.below == Some(oid));
            let oids = configurations.map(|known| known.oid).chain(thesauri.map(|known| known.oid));
            found.extend(oids.map(|user| Target::SearchObject(schema.oid, user)));
        }
        if let Some((_, configuration)) = self.catalog.search_configuration(oid) {
            let endings = [format!("'{}'", configuration.name), format!(".{}'", configuration.name)];
            let names = |text: &str| endings.iter().any(|ending| text.contains(ending.as_str()));
            for object in self.catalog.objects() {
                match object {
                    Descriptor::Table(table) if table.materialized.is_none() => {
                        self.parts_with_type(table, &|_| false, &names, &mut found);
                    }
                    _ => {}
                }
            }
            let views = self.stored_queries().filter(|view| names(&view.query));
            found.extend(views.map(|view| self.target_of_view(view.oid)));
        }
        found.into_iter().map(normal).collect()
    }

    pub(crate) fn search_object_shown(&self, oid: Oid) -> String {
        let dictionary = self.catalog.search_dictionary(oid);
        let dictionary = dictionary.map(|(schema, found)| (SearchKind::Dictionary, schema, &found.name));
        let configuration = self.catalog.search_configuration(oid);
        let configuration = configuration.map(|(schema, found)| (SearchKind::Configuration, schema, &found.name));
        match dictionary.or(configuration) {
            Some((kind, schema, name)) => format!("{} {}", kind.word(), self.shown_name(schema, name)),
            None => format!("text search object {oid}"),
        }
    }
}
