//! User-defined types of a catalog: by name, by OID, and what is known of them.

use std::sync::Arc;

use types::{Oid, SqlType, UserType};

use crate::{Catalog, Descriptor, TypeDescriptor, system_domains};

impl Catalog {
    /// The type of this name in a schema, the types of rows of tables and views among them. `_name` is the array type over
    /// `name` unless a type is called so itself.
    pub fn type_named(&self, schema: &str, name: &str) -> Option<Oid> {
        let schema = self.schema(schema)?.oid;
        self.type_in(schema, name).or_else(|| {
            let element = name.trim_start_matches('_');
            self.type_in(schema, element).filter(|_| element.len() < name.len())?.array_type()
        })
    }

    /// The type of exactly this name in the schema with this OID.
    pub fn type_in(&self, schema: Oid, name: &str) -> Option<Oid> {
        if let Some(found) = self.types.get(&(schema, name.to_owned())) {
            return Some(*found);
        }
        if let Some(found) = system_domains::all().iter().find(|domain| domain.schema == schema && domain.name == name)
        {
            return Some(found.oid);
        }
        match self.relation_in(schema, name)? {
            Descriptor::Sequence(_) => None,
            relation => relation.oid().row_type(),
        }
    }

    /// The descriptor of an enum, domain or composite type.
    pub fn user_type(&self, oid: Oid) -> Option<&Arc<TypeDescriptor>> {
        match self.get(oid.row_relation().unwrap_or(oid)) {
            Some(Descriptor::Type(found)) => Some(found),
            _ => system_domains::get(oid),
        }
    }

    /// Schema and name of a user-defined type that is no array type.
    pub fn type_name(&self, oid: Oid) -> Option<(Oid, &str)> {
        if let Some(range) = oid.range_of_multirange() {
            let found = self.user_type(range)?;
            return Some((found.schema, &found.range()?.multirange));
        }
        if let Some(found) = self.user_type(oid) {
            return Some((found.schema, &found.name));
        }
        match self.get(oid.row_relation().unwrap_or(oid))? {
            Descriptor::Table(table) => Some((table.schema, &table.name)),
            Descriptor::View(view) => Some((view.schema, &view.name)),
            _ => None,
        }
    }

    /// Names and types of the fields of rows of this type.
    pub fn row_fields(&self, row_type: Oid) -> Option<Vec<(String, SqlType)>> {
        Some(match self.get(row_type.row_relation()?)? {
            Descriptor::Type(found) => {
                found.attributes().iter().map(|field| (field.name.clone(), field.sql_type)).collect()
            }
            Descriptor::Table(table) => {
                table.columns.iter().map(|column| (column.name.clone(), column.sql_type)).collect()
            }
            Descriptor::View(view) => view.columns.clone(),
            _ => return None,
        })
    }

    /// Whether there is any domain.
    pub fn has_domains(&self) -> bool {
        self.types.values().any(|oid| oid.user_type() == Some(UserType::Domain))
    }

    /// A type as it can be declared, by OID: a domain is its base type with the domain noted.
    pub fn declared_type(&self, oid: Oid) -> SqlType {
        let element = oid.element_type();
        let found = element.unwrap_or(oid);
        if found.user_type() != Some(UserType::Domain) {
            return SqlType::built_in(oid);
        }
        let Some(domain) = self.user_type(found).and_then(|found| found.domain()) else { return SqlType::new(oid) };
        let value = SqlType { domain: found, ..domain.base };
        match element {
            Some(_) => value.array().unwrap_or(SqlType::new(oid)),
            None => value,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Domain, SchemaDescriptor, TypeKind};

    fn catalog() -> Catalog {
        let mut catalog = Catalog::default();
        let schema = SchemaDescriptor::new(Oid(2200), "public", Oid(10));
        catalog.put(Descriptor::Schema(Arc::new(schema)));
        let add = |catalog: &mut Catalog, oid, name: &str, kind| {
            let (schema, owner) = (Oid(2200), Oid(10));
            let found = TypeDescriptor { oid, schema, name: name.to_owned(), owner, kind, acl: None };
            catalog.put(Descriptor::Type(Arc::new(found)));
        };
        let base = SqlType::with_modifier(Oid::VARCHAR, 14);
        let domain = Domain { base, not_null: false, default: None, collation: None, checks: Vec::new() };
        add(&mut catalog, UserType::Domain.oid(1), "short", TypeKind::Domain(domain));
        add(&mut catalog, UserType::Enum.oid(2), "mood", TypeKind::Enum(Vec::new()));
        add(&mut catalog, Oid(16_400), "pair", TypeKind::Composite { attributes: Vec::new(), next: 1 });
        catalog
    }

    #[test]
    fn types_are_found_by_name() {
        let catalog = catalog();
        let mood = UserType::Enum.oid(2);
        assert_eq!(catalog.type_named("public", "mood"), Some(mood));
        assert_eq!(catalog.type_named("public", "_mood"), mood.array_type());
        assert_eq!(catalog.type_named("public", "pair"), Oid(16_400).row_type());
        assert_eq!(catalog.type_named("public", "_none"), None);
        assert_eq!(catalog.type_name(mood), Some((Oid(2200), "mood")));
        assert!(catalog.relation("public", "pair").is_some() && catalog.relation("public", "mood").is_none());
    }

    #[test]
    fn a_domain_is_its_base_type() {
        let (catalog, domain) = (catalog(), UserType::Domain.oid(1));
        let found = catalog.declared_type(domain);
        assert_eq!((found.oid, found.modifier, found.declared()), (Oid::VARCHAR, 14, domain));
        let array = catalog.declared_type(domain.array_type().expect("it has arrays"));
        assert_eq!((array.oid, array.element()), (Oid(1015), Some(found)));
        assert_eq!(catalog.declared_type(Oid::INT4), SqlType::new(Oid::INT4));
    }

    #[test]
    fn removed_types_are_gone() {
        let mut catalog = catalog();
        catalog.remove(UserType::Enum.oid(2));
        catalog.remove(Oid(16_400));
        assert_eq!((catalog.type_named("public", "mood"), catalog.type_named("public", "pair")), (None, None));
    }
}
