//! `pg_describe_object`: what a row of `pg_depend` is about, in words.

use std::fmt::Write;

use catalog::{Catalog, Descriptor, TypeKind};
use types::{Datum, Oid, quote::quote_identifier};

use super::{host, names::object_name, statistics_definition::rule_oid};
use crate::{EvalContext, Function, SqlResult, table::function, value::mismatch};

/// OIDs that are derived from one relation's: those of its defaults and of a view's rule.
const DERIVED: u32 = 2048;

/// OID of a column's default: derived from the relation's, since the column itself has none.
pub fn default_oid(relation: Oid, column: u16) -> Oid {
    Oid(relation.0.wrapping_mul(DERIVED).wrapping_add(u32::from(column)))
}

/// Relations from whose OIDs that of a default or of a view's rule may be derived.
pub fn relations_of_derived(catalog: &Catalog, oid: Oid) -> impl Iterator<Item = Oid> {
    let lowest = oid.0 / DERIVED;
    (lowest..=catalog.last_oid().0).step_by((u32::MAX / DERIVED + 1) as usize).map(Oid)
}

fn describe(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(class), Datum::Oid(object), Datum::Int4(column)] = args else { return Err(mismatch(args)) };
    let catalog = host(env)?.catalog();
    Ok(description(env, &catalog, Oid(*class), Oid(*object), *column).map_or(Datum::Null, Datum::text))
}

fn description(env: &EvalContext, catalog: &Catalog, class: Oid, object: Oid, column: i32) -> Option<String> {
    let shown = |word: &str, kind: Oid| Some(format!("{word} {}", object_name(env, kind, object.0)));
    match class.0 {
        1259 => relation_text(env, catalog, object, column),
        1247 => shown("type", Oid::REGTYPE),
        1255 => shown("function", Oid::REGPROCEDURE),
        2617 => own_operator(env, catalog, object).or_else(|| shown("operator", Oid::REGOPERATOR)),
        3456 => {
            match catalog.extended_schemas().flat_map(|schema| &schema.collations).find(|found| found.oid == object) {
                Some(own) => Some(named("collation", &quote_identifier(&own.name))),
                None => shown("collation", Oid::REGCOLLATION),
            }
        }
        3600 => shown("text search dictionary", Oid::REGDICTIONARY),
        3602 => shown("text search configuration", Oid::REGCONFIG),
        2605 => {
            let cast = catalog.extended_schemas().flat_map(|schema| &schema.casts).find(|cast| cast.oid == object)?;
            let [from, to] = [cast.source, cast.target].map(|of| object_name(env, Oid::REGTYPE, of.0));
            Some(format!("cast from {from} to {to}"))
        }
        3079 if object == crate::PLPGSQL_EXTENSION => Some(named("extension", "plpgsql")),
        3079 => catalog
            .extended_schemas()
            .flat_map(|schema| &schema.extensions)
            .find(|found| found.oid == object)
            .map(|found| named("extension", &found.name)),
        3466 => catalog
            .event_triggers()
            .into_iter()
            .find(|(found, _)| found.oid == object)
            .map(|(found, _)| named("event trigger", &found.name)),
        6104 | 6106 | 6237 => catalog.publications().iter().find_map(|found| published(env, catalog, found, object)),
        2604 => default_text(env, catalog, object),
        2606 | 2618 | 2620 | 3256 => {
            let (part, relation) = part(catalog, class, object)?;
            match relation {
                Some(relation) => Some(format!("{part} on {}", relation_text(env, catalog, relation, 0)?)),
                None => Some(part),
            }
        }
        2612 => Some(named("language", if object == PLPGSQL { "plpgsql" } else { "sql" })),
        _ => match catalog.get(object)? {
            Descriptor::Schema(schema) => Some(named("schema", &schema.name)),
            Descriptor::Role(role) => Some(named("role", &role.name)),
            Descriptor::Database(database) => Some(named("database", &database.name)),
            Descriptor::Statistics(found) => {
                let schema = catalog.schema_name(found.schema)?;
                let is_near = env.relation_path().iter().any(|near| near == schema);
                let place = if is_near { String::new() } else { format!("{}.", quote_identifier(schema)) };
                Some(format!("statistics object {place}{}", quote_identifier(&found.name)))
            }
            _ => None,
        },
    }
}

fn own_operator(env: &EvalContext, catalog: &Catalog, object: Oid) -> Option<String> {
    let found = catalog.extended_schemas().flat_map(|schema| &schema.operators).find(|found| found.oid == object)?;
    let [left, right] = [found.left, found.right]
        .map(|of| if of.is_invalid() { "NONE".to_owned() } else { object_name(env, Oid::REGTYPE, of.0) });
    Some(format!("operator {}({left},{right})", found.name))
}

/// A publication, or the membership of a table or schema in it.
fn published(
    env: &EvalContext,
    catalog: &Catalog,
    publication: &catalog::PublicationDescriptor,
    object: Oid,
) -> Option<String> {
    let whole = named("publication", &publication.name);
    if publication.oid == object {
        return Some(whole);
    }
    let (_, member) = publication.tables.iter().chain(&publication.schemas).find(|(known, _)| *known == object)?;
    let member = catalog
        .schema_name(*member)
        .map(|name| named("schema", name))
        .or_else(|| relation_text(env, catalog, *member, 0))?;
    Some(format!("publication of {member} in {whole}"))
}

fn named(word: &str, name: &str) -> String {
    format!("{word} {name}")
}

fn default_text(env: &EvalContext, catalog: &Catalog, object: Oid) -> Option<String> {
    let relation = relations_of_derived(catalog, object).find(|relation| catalog.get(*relation).is_some())?;
    let column = object.0.wrapping_sub(default_oid(relation, 0).0).cast_signed();
    Some(format!("default value for {}", relation_text(env, catalog, relation, column)?))
}

/// A constraint, rule, trigger or policy with the relation that it belongs to; constraints of domains belong to none.
fn part(catalog: &Catalog, class: Oid, object: Oid) -> Option<(String, Option<Oid>)> {
    if class == RULES {
        let is_view = |relation: &Oid| catalog.get(*relation).is_some() && rule_oid(*relation) == object;
        if let Some(view) = relations_of_derived(catalog, object).find(is_view) {
            return Some((named("rule", "_RETURN"), Some(view)));
        }
    }
    if class == CONSTRAINTS && catalog.owner_of(object).is_none() {
        let table = relations_of_derived(catalog, object).find_map(|relation| catalog.table(relation))?;
        let found = catalog::not_null::NotNull::all(catalog, table)
            .find(|found| default_oid(table.oid, found.column.id.0) == object)?;
        return Some((named("constraint", &found.name), Some(table.oid)));
    }
    let (relation, triggers, rules) = match catalog.owner_of(object)? {
        Descriptor::Table(table) => {
            if let Some(found) = table.constraints.iter().find(|found| found.oid == object) {
                return Some((named("constraint", &found.name), Some(table.oid)));
            }
            if let Some(found) = table.access.rows.policies.iter().find(|found| found.oid == object) {
                return Some((named("policy", &found.name), Some(table.oid)));
            }
            (table.oid, &table.triggers, &table.rules)
        }
        Descriptor::View(view) => (view.oid, &view.triggers, &view.rules),
        Descriptor::Type(found) => {
            let check = found.domain()?.checks.iter().find(|check| check.oid == object)?;
            return Some((named("constraint", &check.name), None));
        }
        _ => return None,
    };
    let trigger = triggers.iter().find(|found| found.oid == object).map(|found| named("trigger", &found.name));
    let rule = || rules.iter().find(|found| found.oid == object).map(|found| named("rule", &found.name));
    Some((trigger.or_else(rule)?, Some(relation)))
}

/// `pg_rewrite`
const RULES: Oid = Oid(2618);
/// `pg_constraint`
const CONSTRAINTS: Oid = Oid(2606);
/// `pg_language`
const PLPGSQL: Oid = Oid(13_563);

/// `table t`, or `column c of table t`.
fn relation_text(env: &EvalContext, catalog: &Catalog, relation: Oid, column: i32) -> Option<String> {
    let (kind, columns): (_, Vec<(i32, &str)>) = match catalog.get(relation) {
        Some(Descriptor::Table(table)) => {
            let columns = table.columns.iter().map(|column| (column.id.0.into(), column.name.as_str())).collect();
            (if table.materialized.is_some() { "materialized view" } else { "table" }, columns)
        }
        Some(Descriptor::View(view)) => {
            ("view", (1..).zip(&view.columns).map(|(number, (name, _))| (number, name.as_str())).collect())
        }
        Some(Descriptor::Sequence(_)) => ("sequence", Vec::new()),
        Some(Descriptor::Type(found)) if matches!(found.kind, TypeKind::Composite { .. }) => {
            let attributes = found.attributes().iter();
            ("composite type", attributes.map(|found| (found.id.0.into(), found.name.as_str())).collect())
        }
        _ => {
            catalog.index(relation)?;
            ("index", Vec::new())
        }
    };
    let mut text = String::new();
    if column != 0 {
        let (_, name) = columns.into_iter().find(|(number, _)| *number == column)?;
        write!(text, "column {name} of ").expect("a string takes every write");
    }
    Some(format!("{text}{kind} {}", object_name(env, Oid::REGCLASS, relation.0)))
}

/// `pg_describe_object`
pub(crate) static DESCRIPTIONS: &[Function] =
    &[function("pg_describe_object", &[Oid::OID, Oid::OID, Oid::INT4], Oid::TEXT, describe).stable()];
