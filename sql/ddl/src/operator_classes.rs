//! Operator classes and families that somebody makes. They are parts of a schema's descriptor, as operators are.

use catalog::{Descriptor, IndexMethod, OperatorClassDescriptor, OperatorFamilyDescriptor, SchemaDescriptor};
use functions::builtin;
use plan::{OperatorKind, OperatorPlace, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType, quote::quote_identifier, type_names::format_type};

use super::Draft;
use crate::{
    Changes,
    depend::{Dependent, Target, normal},
    who::refused,
};

impl Changes<'_> {
    pub(crate) async fn create_operator_class(
        &mut self,
        name: &QualifiedName,
        class: &OperatorClassDescriptor,
    ) -> SqlResult<()> {
        if !self.draft.actor.superuser {
            return Err(refused("must be superuser to create an operator class"));
        }
        let home = self.draft.permanent_schema(&name.schema, &name.name)?;
        let same = |known: &OperatorClassDescriptor| known.method == class.method && known.name == name.name;
        if home.operator_classes.iter().any(same) {
            return Err(exists("class", &name.name, class.method));
        }
        self.draft.check_only_default(class)?;
        let mut new =
            OperatorClassDescriptor { oid: self.new_oid().await?, owner: self.draft.actor.role, ..class.clone() };
        if new.family == Oid::INVALID {
            let same = |known: &&OperatorFamilyDescriptor| known.method == class.method && known.name == name.name;
            new.family = match home.operator_families.iter().find(same) {
                Some(known) => known.oid,
                None => self.create_operator_family(name, class.method).await?,
            };
        }
        self.change_schema(home.oid, |schema| schema.operator_classes.push(new))
    }

    pub(crate) async fn create_operator_family(&mut self, name: &QualifiedName, method: IndexMethod) -> SqlResult<Oid> {
        if !self.draft.actor.superuser {
            return Err(refused("must be superuser to create an operator family"));
        }
        let home = self.draft.permanent_schema(&name.schema, &name.name)?;
        if home.operator_families.iter().any(|known| known.method == method && known.name == name.name) {
            return Err(exists("family", &name.name, method));
        }
        let (oid, owner) = (self.new_oid().await?, self.draft.actor.role);
        let (operators, functions) = Default::default();
        let family = OperatorFamilyDescriptor { oid, name: name.name.clone(), owner, method, operators, functions };
        self.change_schema(home.oid, |schema| schema.operator_families.push(family))?;
        Ok(oid)
    }

    pub(crate) fn add_to_operator_family(
        &mut self,
        (schema, oid): (Oid, Oid),
        operators: &[(i16, Oid)],
        functions: &[(i16, Oid)],
    ) -> SqlResult<()> {
        if !self.draft.actor.superuser {
            return Err(refused("must be superuser to alter an operator family"));
        }
        self.change_schema(schema, |schema| {
            for family in schema.operator_families.iter_mut().filter(|known| known.oid == oid) {
                family.operators.extend_from_slice(operators);
                family.functions.extend_from_slice(functions);
            }
        })
    }

    pub(crate) async fn drop_operator_classes(
        &mut self,
        found: &[(Oid, Oid)],
        families: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let target = |(schema, oid): &(Oid, Oid)| match families {
            true => Target::OperatorFamily(*schema, *oid),
            false => Target::OperatorClass(*schema, *oid),
        };
        let kind = if families { OperatorKind::Family } else { OperatorKind::Class };
        found.iter().try_for_each(|(schema, oid)| self.draft.check_owns(kind, *schema, *oid))?;
        let roots: Vec<Target> = found.iter().map(target).collect();
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    pub(crate) fn drop_operator_class(&mut self, schema: Oid, class: Oid) -> SqlResult<()> {
        self.remove_comments(class);
        self.change_schema(schema, |schema| schema.operator_classes.retain(|known| known.oid != class))
    }

    pub(crate) fn drop_operator_family(&mut self, schema: Oid, family: Oid) -> SqlResult<()> {
        self.remove_comments(family);
        self.change_schema(schema, |schema| schema.operator_families.retain(|known| known.oid != family))
    }

    /// ALTER of operators, their classes and families.
    pub(crate) fn place_operator(
        &mut self,
        kind: OperatorKind,
        (schema, oid): (Oid, Oid),
        place: &OperatorPlace,
    ) -> SqlResult<()> {
        self.draft.check_owns(kind, schema, oid)?;
        match place {
            OperatorPlace::Owner(role) => {
                let owner = self.draft.role_named(role)?;
                if !self.draft.rights().may_become(owner.oid) {
                    return Err(refused(format!("must be member of role \"{}\"", owner.name)));
                }
                self.change_schema(schema, |schema| give(schema, kind, oid, owner.oid))
            }
            OperatorPlace::Options { commutator, negator, can_merge, can_hash } => {
                let mut operators = self.draft.schema_with(schema)?.operators.clone();
                for operator in operators.iter_mut().filter(|known| known.oid == oid) {
                    for (word, known, given) in [
                        ("commutator", &mut operator.commutator, *commutator),
                        ("negator", &mut operator.negator, *negator),
                    ] {
                        if given.is_some_and(|given| *known.get_or_insert(given) != given) {
                            let message =
                                format!("operator attribute \"{word}\" cannot be changed if it has already been set");
                            return Err(SqlError::new(SqlState::InvalidFunctionDefinition, message));
                        }
                    }
                    operator.can_merge |= can_merge;
                    operator.can_hash |= can_hash;
                }
                self.change_schema(schema, |schema| schema.operators = operators)
            }
            OperatorPlace::Rename(name) => self.change_schema(schema, |schema| rename(schema, kind, oid, name)),
            OperatorPlace::Schema(name) => {
                let Some((object, _)) = named(self.draft.schema_with(schema)?, kind, oid) else { return Ok(()) };
                let to = self.draft.destination(name, &object)?.oid;
                if to == schema {
                    return Ok(());
                }
                let mut home = self.draft.schema_with(schema)?.clone();
                let taken = (
                    home.operators.extract_if(.., |known| kind == OperatorKind::Operator && known.oid == oid).next(),
                    home.operator_classes.extract_if(.., |known| known.oid == oid).next(),
                    home.operator_families.extract_if(.., |known| known.oid == oid).next(),
                );
                self.change_schema(schema, |schema| *schema = home)?;
                self.change_schema(to, |schema| {
                    schema.operators.extend(taken.0);
                    schema.operator_classes.extend(taken.1);
                    schema.operator_families.extend(taken.2);
                })
            }
        }
    }
}

impl Draft {
    /// 42710 if a type has a default class already.
    fn check_only_default(&self, class: &OperatorClassDescriptor) -> SqlResult<()> {
        let own = self.catalog.extended_schemas().flat_map(|schema| &schema.operator_classes);
        let same = |known: &&OperatorClassDescriptor| {
            known.default && (known.method, known.input) == (class.method, class.input)
        };
        let known = builtin::operator_classes()
            .filter(|known| known.default && (known.method, known.input) == (class.method.oid(), class.input));
        let mut defaults = own.filter(same).map(|known| known.name.as_str()).chain(known.map(|known| known.name));
        let Some(there_is) = defaults.next().filter(|_| class.default) else { return Ok(()) };
        let (name, input) = (&class.name, format_type(SqlType::new(class.input)));
        let message = format!("could not make operator class \"{name}\" be default for type {input}");
        let detail = format!("Operator class \"{there_is}\" already is the default.");
        Err(SqlError::new(SqlState::DuplicateObject, message).with_detail(detail))
    }

    pub(crate) fn schema_with(&self, schema: Oid) -> SqlResult<&SchemaDescriptor> {
        match self.catalog.get(schema) {
            Some(Descriptor::Schema(schema)) => Ok(schema),
            _ => Err(SqlError::internal("the schema of an operator is missing")),
        }
    }

    pub(crate) fn check_owns(&self, kind: OperatorKind, schema: Oid, oid: Oid) -> SqlResult<()> {
        let Some((name, owner)) = named(self.schema_with(schema)?, kind, oid) else { return Ok(()) };
        if self.rights().has_role(owner) {
            return Ok(());
        }
        Err(refused(format!("must be owner of {} {name}", word(kind))))
    }

    pub(crate) fn operator_classes_in(&self, schema: Oid) -> Vec<Dependent> {
        let Ok(found) = self.schema_with(schema) else { return Vec::new() };
        let families = found.operator_families.iter().map(|known| Target::OperatorFamily(schema, known.oid));
        let classes = found.operator_classes.iter().map(|known| Target::OperatorClass(schema, known.oid));
        families.chain(classes).map(normal).collect()
    }

    /// Classes that need something.
    pub(crate) fn operator_classes_with(&self, needs: impl Fn(&OperatorClassDescriptor) -> bool) -> Vec<Dependent> {
        let mut found = Vec::new();
        for schema in self.catalog.extended_schemas() {
            let classes = schema.operator_classes.iter().filter(|class| needs(class));
            found.extend(classes.map(|class| normal(Target::OperatorClass(schema.oid, class.oid))));
        }
        found
    }

    /// Families with a member that belongs to no class.
    pub(crate) fn operator_families_with(&self, member: Oid) -> Vec<Dependent> {
        let is_member = |(_, known): &(i16, Oid)| *known == member;
        let mut found = Vec::new();
        for schema in self.catalog.extended_schemas() {
            let families = schema.operator_families.iter();
            let families = families.filter(|known| known.operators.iter().chain(&known.functions).any(is_member));
            found.extend(families.map(|known| normal(Target::OperatorFamily(schema.oid, known.oid))));
        }
        found
    }

    /// Partitioned tables whose keys go by a class.
    pub(crate) fn users_of_operator_class(&self, class: Oid) -> Vec<Dependent> {
        let uses = |table: &catalog::TableDescriptor| {
            let mut keys = table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
            keys.any(|key| key.class == Some(class))
        };
        self.tables().filter(|table| uses(table)).map(|table| normal(Target::Table(table.oid))).collect()
    }

    pub(crate) fn operator_class_shown(&self, kind: OperatorKind, schema: Oid, oid: Oid) -> String {
        let Ok(home) = self.schema_with(schema) else { return word(kind).to_owned() };
        let class = home.operator_classes.iter().find(|known| known.oid == oid).map(|known| known.method);
        let family = home.operator_families.iter().find(|known| known.oid == oid).map(|known| known.method);
        let name =
            named(home, kind, oid).map_or_else(|| "?".to_owned(), |(name, _)| quote_identifier(&name).to_string());
        let method = class.or(family).map_or("", IndexMethod::name);
        format!("{} {name} for access method {method}", word(kind))
    }
}

fn word(kind: OperatorKind) -> &'static str {
    match kind {
        OperatorKind::Operator => "operator",
        OperatorKind::Class => "operator class",
        OperatorKind::Family => "operator family",
        OperatorKind::Collation => "collation",
        OperatorKind::Cast => "cast",
    }
}

fn exists(word: &str, name: &str, method: IndexMethod) -> SqlError {
    let message = format!("operator {word} \"{name}\" for access method \"{}\" already exists", method.name());
    SqlError::new(SqlState::DuplicateObject, message)
}

/// Name and owner.
fn named(schema: &SchemaDescriptor, kind: OperatorKind, oid: Oid) -> Option<(String, Oid)> {
    match kind {
        OperatorKind::Operator => {
            schema.operators.iter().find(|known| known.oid == oid).map(|known| (known.name.clone(), known.owner))
        }
        OperatorKind::Class => {
            schema.operator_classes.iter().find(|known| known.oid == oid).map(|known| (known.name.clone(), known.owner))
        }
        OperatorKind::Collation => {
            schema.collations.iter().find(|known| known.oid == oid).map(|known| (known.name.clone(), known.owner))
        }
        OperatorKind::Cast => None,
        OperatorKind::Family => schema
            .operator_families
            .iter()
            .find(|known| known.oid == oid)
            .map(|known| (known.name.clone(), known.owner)),
    }
}

fn give(schema: &mut SchemaDescriptor, kind: OperatorKind, oid: Oid, owner: Oid) {
    match kind {
        OperatorKind::Operator => {
            schema.operators.iter_mut().filter(|known| known.oid == oid).for_each(|known| known.owner = owner);
        }
        OperatorKind::Class => {
            schema.operator_classes.iter_mut().filter(|known| known.oid == oid).for_each(|known| known.owner = owner);
        }
        OperatorKind::Collation => {
            schema.collations.iter_mut().filter(|known| known.oid == oid).for_each(|known| known.owner = owner);
        }
        OperatorKind::Cast => {}
        OperatorKind::Family => {
            schema.operator_families.iter_mut().filter(|known| known.oid == oid).for_each(|known| known.owner = owner);
        }
    }
}

/// Operators have no names that could change.
fn rename(schema: &mut SchemaDescriptor, kind: OperatorKind, oid: Oid, name: &str) {
    let classes = schema.operator_classes.iter_mut().filter(|known| kind == OperatorKind::Class && known.oid == oid);
    classes.for_each(|known| name.clone_into(&mut known.name));
    let families = schema.operator_families.iter_mut().filter(|known| kind == OperatorKind::Family && known.oid == oid);
    families.for_each(|known| name.clone_into(&mut known.name));
}
