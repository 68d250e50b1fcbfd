//! Operators, collations, extensions and objects of text search have owners of their own, though they are parts of a schema.

use catalog::{Descriptor, SchemaDescriptor};
use sql_error::SqlResult;
use types::Oid;

use crate::{Changes, depend::Target};

/// The parts of a schema that a role owns.
pub(crate) fn parts_of(schema: &SchemaDescriptor, role: Oid) -> Vec<Target> {
    let mut found = Vec::new();
    let home = schema.oid;
    let mut add = |owner: Oid, target: Target| found.extend((owner == role).then_some(target));
    schema.operators.iter().for_each(|known| add(known.owner, Target::Operator(home, known.oid)));
    schema.operator_families.iter().for_each(|known| add(known.owner, Target::OperatorFamily(home, known.oid)));
    schema.operator_classes.iter().for_each(|known| add(known.owner, Target::OperatorClass(home, known.oid)));
    schema.collations.iter().for_each(|known| add(known.owner, Target::Collation(home, known.oid)));
    schema.extensions.iter().for_each(|known| add(known.owner, Target::Extension(home, known.oid)));
    let objects = &schema.text_search;
    objects.dictionaries.iter().for_each(|known| add(known.owner, Target::SearchObject(home, known.oid)));
    objects.configurations.iter().for_each(|known| add(known.owner, Target::SearchObject(home, known.oid)));
    found
}

impl Changes<'_> {
    /// Gives all such parts of a role to another.
    pub(crate) fn give_parts(&mut self, old: Oid, new: Oid) -> SqlResult<()> {
        let owns = |object: &Descriptor| match object {
            Descriptor::Schema(schema) if !parts_of(schema, old).is_empty() => Some(schema.oid),
            _ => None,
        };
        for schema in self.draft.catalog.objects().filter_map(owns).collect::<Vec<_>>() {
            self.change_schema(schema, |schema| {
                let give = |owner: &mut Oid| {
                    if *owner == old {
                        *owner = new;
                    }
                };
                schema.operators.iter_mut().for_each(|known| give(&mut known.owner));
                schema.operator_classes.iter_mut().for_each(|known| give(&mut known.owner));
                schema.operator_families.iter_mut().for_each(|known| give(&mut known.owner));
                schema.collations.iter_mut().for_each(|known| give(&mut known.owner));
                schema.extensions.iter_mut().for_each(|known| give(&mut known.owner));
                schema.text_search.dictionaries.iter_mut().for_each(|known| give(&mut known.owner));
                schema.text_search.configurations.iter_mut().for_each(|known| give(&mut known.owner));
            })?;
        }
        Ok(())
    }
}
