//! Objects as event triggers are told of them: with the addresses and identities that PostgreSQL gives them.

use std::fmt::Debug;

use catalog::{Catalog, ColumnId, Descriptor, RoutineKind, SchemaDescriptor, TableDescriptor, TypeKind};
use types::{Oid, SqlType, quote::quote_identifier};

use crate::{
    Draft,
    depend::{Target, rules_of},
};

// The catalogs that objects are listed in.
const RELATIONS: Oid = Oid(1259);
const TYPES: Oid = Oid(1247);
const ROUTINES: Oid = Oid(1255);
const DEFAULTS: Oid = Oid(2604);
const CASTS: Oid = Oid(2605);
const CONSTRAINTS: Oid = Oid(2606);
const SCHEMAS: Oid = Oid(2615);
const OPERATOR_CLASSES: Oid = Oid(2616);
const OPERATORS: Oid = Oid(2617);
const RULES: Oid = Oid(2618);
const TRIGGERS: Oid = Oid(2620);
const OPERATOR_FAMILIES: Oid = Oid(2753);
const EXTENSIONS: Oid = Oid(3079);
const POLICIES: Oid = Oid(3256);
const STATISTICS: Oid = Oid(3381);
const COLLATIONS: Oid = Oid(3456);
const DICTIONARIES: Oid = Oid(3600);
const CONFIGURATIONS: Oid = Oid(3602);

/// How every session's schema of temporary objects is named here.
const TEMPORARY_SCHEMA: &str = "pg_temp";

#[derive(Clone, Debug)]
pub struct ObjectIdentity {
    pub(crate) target: Target,
    pub class: Oid,
    pub oid: Oid,
    /// The number of a column, or 0.
    pub column: i32,
    /// In lower case, such as "table column".
    pub kind: &'static str,
    pub schema: Option<String>,
    /// Only where it tells the object from all others of its kind in the schema.
    pub name: Option<String>,
    /// Qualified and quoted.
    pub identity: String,
    /// The names that lead to it, and the types of its arguments.
    pub address: (Vec<String>, Vec<String>),
    /// Of a part of a descriptor: a text that differs once the part has changed.
    pub(crate) definition: String,
}

impl ObjectIdentity {
    pub fn is_temporary(&self) -> bool {
        self.schema.as_deref() == Some(TEMPORARY_SCHEMA)
    }

    fn new(target: Target, (class, oid): (Oid, Oid), kind: &'static str, schema: Option<&str>, name: &str) -> Self {
        let names: Vec<String> = schema.into_iter().chain([name]).map(str::to_owned).collect();
        let identity = names.iter().map(|name| quote_identifier(name)).collect::<Vec<_>>().join(".");
        let (schema, name, address) = (schema.map(str::to_owned), Some(name.to_owned()), (names, Vec::new()));
        Self { target, class, oid, column: 0, kind, schema, name, identity, address, definition: String::new() }
    }

    /// Something with a name that is `on` this object.
    fn part(&self, target: Target, (class, oid): (Oid, Oid), kind: &'static str, name: &str) -> Self {
        let address = ([&self.address.0[..], &[name.to_owned()]].concat(), Vec::new());
        let identity = format!("{} on {}", quote_identifier(name), self.identity);
        Self { target, class, oid, kind, name: None, identity, address, ..self.clone() }
    }

    fn defined_as(self, part: &dyn Debug) -> Self {
        Self { definition: format!("{part:?}"), ..self }
    }

    fn with_arguments(self, arguments: Vec<String>) -> Self {
        let identity = format!("{}({})", self.identity, arguments.join(","));
        Self { name: None, identity, address: (self.address.0, arguments), ..self }
    }
}

/// Lists the objects of descriptors.
pub(crate) struct Identities<'d> {
    pub(crate) catalog: &'d Catalog,
    pub(crate) draft: &'d Draft,
}

impl Identities<'_> {
    /// The descriptor's own object first, then its parts. Shared objects and comments have none.
    pub(crate) fn of(&self, object: &Descriptor) -> Vec<ObjectIdentity> {
        let oid = object.oid();
        let named = |target, class, kind, schema| {
            ObjectIdentity::new(target, (class, oid), kind, self.schema(schema), object.name())
        };
        let (own, triggers) = match object {
            Descriptor::Table(table) => {
                let kind = if table.materialized.is_some() { "materialized view" } else { "table" };
                (named(Target::Table(oid), RELATIONS, kind, table.schema), &table.triggers)
            }
            Descriptor::View(view) => (named(Target::View(oid), RELATIONS, "view", view.schema), &view.triggers),
            Descriptor::Sequence(sequence) => {
                return vec![named(Target::Sequence(oid), RELATIONS, "sequence", sequence.schema)];
            }
            Descriptor::Statistics(found) => {
                return vec![named(Target::Statistics(oid), STATISTICS, "statistics object", found.schema)];
            }
            // Those of an extension are told by it.
            Descriptor::Type(found) if found.kind != TypeKind::Base => {
                return vec![ObjectIdentity {
                    oid: found.type_oid(),
                    ..named(Target::Type(oid), TYPES, "type", found.schema)
                }];
            }
            Descriptor::Routine(routine) => {
                let kind = match routine.kind {
                    RoutineKind::Function => "function",
                    RoutineKind::Procedure => "procedure",
                    RoutineKind::Aggregate => "aggregate",
                };
                let arguments = routine.inputs().map(|input| self.type_name(input.of.declared())).collect();
                return vec![named(Target::Routine(oid), ROUTINES, kind, routine.schema).with_arguments(arguments)];
            }
            Descriptor::Schema(schema) => return self.of_schema(schema),
            _ => return Vec::new(),
        };
        let mut found = vec![own.clone()];
        if let Some(row_type) = oid.row_type() {
            found.push(ObjectIdentity {
                target: Target::RowType(oid),
                class: TYPES,
                oid: row_type,
                kind: "type",
                ..own.clone()
            });
        }
        if let Descriptor::Table(table) = object {
            found.extend(parts_of_table(table, &own));
        }
        found.extend(triggers.iter().map(|trigger| {
            own.part(Target::Trigger(oid, trigger.oid), (TRIGGERS, trigger.oid), "trigger", &trigger.name)
                .defined_as(trigger)
        }));
        found.extend(
            rules_of(object).iter().map(|rule| {
                own.part(Target::Rule(oid, rule.oid), (RULES, rule.oid), "rule", &rule.name).defined_as(rule)
            }),
        );
        found
    }

    fn schema(&self, oid: Oid) -> Option<&str> {
        let name = self.catalog.schema_name(oid)?;
        Some(if name == self.draft.actor.temp_schema { TEMPORARY_SCHEMA } else { name })
    }

    /// With its schema, unless SQL has a name for it.
    fn type_name(&self, oid: Oid) -> String {
        if let Some(element) = oid.element_type() {
            return format!("{}[]", self.type_name(element));
        }
        let defining = oid.row_relation().unwrap_or(oid);
        let own = match self.catalog.get(defining) {
            Some(Descriptor::Type(found)) => Some((found.schema, found.name.as_str())),
            other => other.and_then(Descriptor::relation_name),
        };
        if let Some((schema, name)) = own {
            return format!("{}.{}", quote_identifier(self.schema(schema).unwrap_or_default()), quote_identifier(name));
        }
        let name = types::type_names::format_type(SqlType::new(oid));
        let is_internal = oid.type_info().is_some_and(|info| info.name == name);
        let is_standard = matches!(oid, Oid::NUMERIC | Oid::INTERVAL | Oid::BIT);
        if is_internal && !is_standard { format!("pg_catalog.{name}") } else { name }
    }

    fn of_schema(&self, schema: &SchemaDescriptor) -> Vec<ObjectIdentity> {
        let home = schema.oid;
        let mut found = vec![ObjectIdentity::new(Target::Schema(home), (SCHEMAS, home), "schema", None, &schema.name)];
        let inside = |target: fn(Oid, Oid) -> Target, (class, oid), kind, name: &str| {
            ObjectIdentity::new(target(home, oid), (class, oid), kind, self.schema(home), name)
        };
        macro_rules! add {
            ($parts:expr, $target:expr, $class:expr, $kind:literal) => {
                found.extend(
                    $parts.iter().map(|part| inside($target, ($class, part.oid), $kind, &part.name).defined_as(part)),
                )
            };
        }
        add!(schema.collations, Target::Collation, COLLATIONS, "collation");
        add!(schema.operator_classes, Target::OperatorClass, OPERATOR_CLASSES, "operator class");
        add!(schema.operator_families, Target::OperatorFamily, OPERATOR_FAMILIES, "operator family");
        add!(schema.text_search.dictionaries, Target::SearchObject, DICTIONARIES, "text search dictionary");
        add!(schema.text_search.configurations, Target::SearchObject, CONFIGURATIONS, "text search configuration");
        for extension in &schema.extensions {
            let (target, address) = (Target::Extension(home, extension.oid), (EXTENSIONS, extension.oid));
            found.push(ObjectIdentity::new(target, address, "extension", None, &extension.name).defined_as(extension));
        }
        for operator in &schema.operators {
            let own =
                inside(Target::Operator, (OPERATORS, operator.oid), "operator", &operator.name).defined_as(operator);
            let identity = format!("{}.{}", quote_identifier(own.schema.as_deref().unwrap_or_default()), operator.name);
            let left = if operator.left == Oid::INVALID { "NONE".to_owned() } else { self.type_name(operator.left) };
            found.push(ObjectIdentity { identity, ..own }.with_arguments(vec![left, self.type_name(operator.right)]));
        }
        for cast in &schema.casts {
            let (source, target) = (self.type_name(cast.source), self.type_name(cast.target));
            let own = ObjectIdentity::new(Target::Cast(home, cast.oid), (CASTS, cast.oid), "cast", None, "");
            let identity = format!("({source} AS {target})");
            found.push(
                ObjectIdentity { name: None, identity, address: (vec![source], vec![target]), ..own }.defined_as(cast),
            );
        }
        found
    }
}

fn parts_of_table(table: &TableDescriptor, own: &ObjectIdentity) -> Vec<ObjectIdentity> {
    let (oid, mut found) = (table.oid, Vec::new());
    for column in &table.columns {
        let ColumnId(number) = column.id;
        let identity = format!("{}.{}", own.identity, quote_identifier(&column.name));
        let part = own.part(Target::Column(oid, column.id), (RELATIONS, oid), "table column", &column.name);
        let part = ObjectIdentity { column: number.into(), identity, ..part }.defined_as(column);
        if column.default.is_some() {
            let (target, identity) = (Target::Default(oid, column.id), format!("for {}", part.identity));
            // A default has no OID of its own.
            let default = ObjectIdentity { target, class: DEFAULTS, kind: "default value", identity, ..part.clone() };
            found.push(default.defined_as(&column.default));
        }
        found.push(part);
    }
    for constraint in &table.constraints {
        let (target, address) = (Target::Constraint(oid, constraint.oid), (CONSTRAINTS, constraint.oid));
        found.push(own.part(target, address, "table constraint", &constraint.name).defined_as(constraint));
    }
    for index in table.indexes.iter().filter(|index| !index.columns.is_empty()) {
        let (target, address) = (Target::Index(oid, index.id), (RELATIONS, index.oid));
        found.push(ObjectIdentity::new(target, address, "index", own.schema.as_deref(), &index.name).defined_as(index));
    }
    for policy in &table.access.rows.policies {
        let (target, address) = (Target::Policy(oid, policy.oid), (POLICIES, policy.oid));
        found.push(own.part(target, address, "policy", &policy.name).defined_as(policy));
    }
    found
}
