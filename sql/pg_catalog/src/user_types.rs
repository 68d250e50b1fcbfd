//! User-defined types: their rows of `pg_type`, `pg_enum`, `pg_attribute`, `pg_class` and `pg_constraint`.

use std::iter::successors;

use catalog::{Catalog, Descriptor, Domain, IndexMethod, TypeDescriptor, TypeKind, rights::Acl};
use functions::{
    builtin,
    builtin::{
        TypeFacts, type_facts,
        user_types::{ARRAY, ENUM, ROW, base, facts_of},
    },
};
use types::{Datum, Oid, SqlType};

use crate::{Rows, Source, code, name, oid, roles::acl};

const NONE: Oid = Oid::INVALID;

/// A type as `pg_type` has it.
struct Entry<'a> {
    oid: Oid,
    name: &'a str,
    schema: Oid,
    owner: Oid,
    /// Who was granted what on it.
    acl: Option<&'a Acl>,
}

fn add(source: &Source<'_>, entry: &Entry<'_>, facts: &TypeFacts, rows: &mut Rows) {
    let array = entry.oid.array_type().unwrap_or_default();
    put(source, entry, facts, (array, NONE), rows);
    let align = if facts.alignment == 'd' { 'd' } else { 'i' };
    let facts = TypeFacts { alignment: align, collation: facts.collation, ..copied(&ARRAY) };
    let name = array_name(source.catalog, entry);
    put(source, &Entry { oid: array, name: &name, acl: None, ..*entry }, &facts, (NONE, entry.oid), rows);
}

fn copied(facts: &TypeFacts) -> TypeFacts {
    TypeFacts { ..*facts }
}

/// `_name`, with more of these if a type is called so, or an array of one with a shorter name.
fn array_name(catalog: &Catalog, entry: &Entry<'_>) -> String {
    array_of(catalog, entry.schema, entry.name)
}

fn array_of(catalog: &Catalog, schema: Oid, element: &str) -> String {
    let mut name = format!("_{element}");
    let of_shorter = |name: &str| {
        let mut shorter = successors(element.strip_prefix('_'), |rest| rest.strip_prefix('_'));
        shorter.any(|known| catalog.type_in(schema, known).is_some() && array_of(catalog, schema, known) == name)
    };
    while catalog.type_in(schema, &name).is_some() || of_shorter(&name) {
        name.insert(0, '_');
    }
    name
}

fn put(source: &Source<'_>, entry: &Entry<'_>, facts: &TypeFacts, (array, element): (Oid, Oid), rows: &mut Rows) {
    let [input, output, receive, send] = facts.conversions.map(oid);
    rows.add([
        ("oid", oid(entry.oid)),
        ("typname", name(entry.name)),
        ("typnamespace", oid(entry.schema)),
        ("typowner", oid(entry.owner)),
        ("typlen", Datum::Int2(facts.length)),
        ("typbyval", Datum::Bool(facts.by_value)),
        ("typtype", code(facts.kind)),
        ("typcategory", code(facts.category)),
        ("typispreferred", Datum::Bool(facts.preferred)),
        ("typisdefined", Datum::Bool(true)),
        ("typdelim", code(facts.delimiter)),
        ("typrelid", oid(entry.oid.row_relation().unwrap_or_default())),
        ("typsubscript", oid(facts.subscript)),
        ("typelem", oid(element)),
        ("typarray", oid(array)),
        ("typinput", input),
        ("typoutput", output),
        ("typreceive", receive),
        ("typsend", send),
        ("typanalyze", oid(facts.analyze)),
        ("typalign", code(facts.alignment)),
        ("typstorage", code(facts.storage)),
        ("typtypmod", Datum::Int4(-1)),
        ("typcollation", oid(facts.collation)),
        ("typacl", acl(source, entry.acl)),
    ]);
}

/// Rows of `pg_type`.
pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for object in source.objects() {
        let (relation, name, schema, owner) = match object {
            Descriptor::Type(found) => {
                let acl = found.acl.as_ref();
                let (oid, schema, owner) = (found.type_oid(), found.schema, found.owner);
                let entry = Entry { oid, name: &found.name, schema, owner, acl };
                match &found.kind {
                    TypeKind::Enum(_) => add(source, &entry, &ENUM, rows),
                    TypeKind::Composite { .. } => add(source, &entry, &ROW, rows),
                    TypeKind::Domain(domain) => add_domain(source, &entry, domain, rows),
                    TypeKind::Range(range) => add_range(source, &entry, &range.multirange, rows),
                    TypeKind::Base => {
                        // The types of isn have no binary format.
                        let [input, output, receive, send] =
                            functions::members::conversions_of(oid).unwrap_or_default();
                        let conversions = if base(oid).by_value {
                            [input, output, NONE, NONE]
                        } else {
                            [input, output, receive, send]
                        };
                        add(source, &entry, &TypeFacts { conversions, ..copied(base(oid)) }, rows);
                    }
                }
                continue;
            }
            Descriptor::Table(table) => (table.oid, &table.name, table.schema, table.owner),
            Descriptor::View(view) => (view.oid, &view.name, view.schema, view.owner),
            _ => continue,
        };
        if let Some(oid) = relation.row_type() {
            add(source, &Entry { oid, name, schema, owner, acl: None }, &ROW, rows);
        }
    }
    for found in catalog::system_domains::all() {
        let entry = Entry { oid: found.oid, name: &found.name, schema: found.schema, owner: found.owner, acl: None };
        let is_needed = source.focus.covers(found.oid, &found.name)
            || source.focus.covers(found.oid.array_type().unwrap_or_default(), &format!("_{}", found.name));
        if let Some(domain) = found.domain().filter(|_| is_needed) {
            add_domain(source, &entry, domain, rows);
        }
    }
    for table in plan::system_catalog::virtual_tables(source.eval.format.version) {
        let (oid, name) = (table.oid.row_type().unwrap_or_default(), table.name);
        if source.focus.covers(oid, name) || source.focus.covers(table.oid, name) {
            let (schema, owner) = (crate::classes::system_schema(table.schema), catalog_store::BOOTSTRAP_ROLE);
            put(source, &Entry { oid, name, schema, owner, acl: None }, &ROW, (NONE, NONE), rows);
        }
    }
}

/// A range type and its multirange type, which are held as the built-in ones.
fn add_range(source: &Source<'_>, entry: &Entry<'_>, multirange: &str, rows: &mut Rows) {
    let (Some(range), Some(ranges)) = (type_facts(Oid::INT4RANGE), type_facts(Oid::INT4MULTIRANGE)) else { return };
    add(source, entry, range, rows);
    let oid = entry.oid.multirange_type().unwrap_or_default();
    add(source, &Entry { oid, name: multirange, ..*entry }, ranges, rows);
}

/// Rows of `pg_range`.
pub(crate) fn ranges(source: &Source<'_>, rows: &mut Rows) {
    for found in types(source) {
        let (Some(range), Some(subtype)) = (found.range(), found.oid.range_subtype()) else { continue };
        let class = match &range.operator_class {
            Some(name) => builtin::operator_class_named(IndexMethod::Btree, name),
            None => builtin::default_operator_class(IndexMethod::Btree, subtype),
        };
        let usual = type_facts(subtype).map_or(NONE, |facts| facts.collation);
        let named = range.collation.as_deref();
        let collation = named.map_or(usual, |name| source.catalog.collation_oid(name));
        rows.add([
            ("rngtypid", oid(found.oid)),
            ("rngsubtype", oid(subtype)),
            ("rngmultitypid", oid(found.oid.multirange_type().unwrap_or_default())),
            ("rngcollation", oid(collation)),
            ("rngsubopc", oid(class.map_or(NONE, |class| class.oid))),
            ("rngsubdiff", oid(range.subtype_diff.unwrap_or_default())),
        ]);
    }
}

fn add_domain(source: &Source<'_>, entry: &Entry<'_>, domain: &Domain, rows: &mut Rows) {
    let Some(base) = facts_of(domain.base) else { return };
    let [_, output, _, send] = base.conversions;
    // domain_in and domain_recv
    let conversions = [Oid(2597), output, Oid(2598), send];
    let collation = domain_collation(source, domain).unwrap_or(base.collation);
    let facts =
        TypeFacts { kind: 'd', preferred: false, conversions, analyze: base.analyze, collation, ..copied(base) };
    let (array, default) = (entry.oid.array_type().unwrap_or_default(), default_of(source, domain));
    put(source, entry, &facts, (array, NONE), rows);
    rows.set([
        ("typnotnull", Datum::Bool(domain.not_null)),
        ("typbasetype", oid(domain.base.declared())),
        ("typtypmod", Datum::Int4(domain.base.modifier)),
        ("typndims", Datum::Int4(i32::from(domain.base.oid.element_type().is_some()))),
        ("typdefaultbin", default.clone()),
        ("typdefault", default),
    ]);
    let name = array_name(source.catalog, entry);
    let align = if facts.alignment == 'd' { 'd' } else { 'i' };
    let facts = TypeFacts { alignment: align, collation: facts.collation, ..copied(&ARRAY) };
    put(source, &Entry { oid: array, name: &name, acl: None, ..*entry }, &facts, (NONE, entry.oid), rows);
}

/// The collation that a domain, or the domain it is made from, names.
fn domain_collation(source: &Source<'_>, domain: &Domain) -> Option<Oid> {
    match &domain.collation {
        Some(collation) => Some(source.catalog.collation_oid(collation)),
        None => collation_of(source, domain.base),
    }
}

/// The collation that the domain names which a type was declared as.
pub(crate) fn collation_of(source: &Source<'_>, sql_type: SqlType) -> Option<Oid> {
    if sql_type.domain == Oid::INVALID {
        return None;
    }
    domain_collation(
        source,
        source.catalog.user_type(sql_type.domain.element_type().unwrap_or(sql_type.domain))?.domain()?,
    )
}

/// The DEFAULT of a domain as SQL shows it.
pub(crate) fn default_of(source: &Source<'_>, domain: &Domain) -> Datum {
    domain.default.as_ref().map_or(Datum::Null, |text| expression(source, domain, text, false))
}

/// A domain's CHECK or DEFAULT as SQL shows it.
pub(crate) fn expression(source: &Source<'_>, domain: &Domain, text: &str, check: bool) -> Datum {
    let host = source.eval.host.as_deref();
    let shown = host.and_then(|host| host.domain_expression(source.eval, domain, text, check, false));
    Datum::text(shown.unwrap_or_else(|| text.to_owned()))
}

/// Every user-defined type that is no relation's.
pub(crate) fn types<'a>(source: &'a Source<'_>) -> impl Iterator<Item = &'a TypeDescriptor> {
    source.objects().filter_map(|object| match object {
        Descriptor::Type(found) => Some(&**found),
        _ => None,
    })
}

/// Rows of `pg_enum`.
pub(crate) fn labels(source: &Source<'_>, rows: &mut Rows) {
    for found in types(source) {
        for label in found.labels() {
            rows.add([
                ("oid", oid(label.oid)),
                ("enumtypid", oid(found.oid)),
                ("enumsortorder", Datum::Float4(label.order)),
                ("enumlabel", name(&label.name)),
            ]);
        }
    }
}

/// Rows of `pg_constraint` for domains.
pub(crate) fn constraints(source: &Source<'_>, rows: &mut Rows) {
    for found in types(source) {
        let Some(domain) = found.domain() else { continue };
        for check in &domain.checks {
            rows.add([
                ("oid", oid(check.oid)),
                ("conname", name(&check.name)),
                ("connamespace", oid(found.schema)),
                ("contype", code('c')),
                ("convalidated", Datum::Bool(check.validated)),
                ("contypid", oid(found.oid)),
                ("confupdtype", code(' ')),
                ("confdeltype", code(' ')),
                ("confmatchtype", code(' ')),
                ("conislocal", Datum::Bool(true)),
                ("conenforced", Datum::Bool(true)),
            ]);
            rows.work_out("conbin", || expression(source, domain, &check.expression, true));
        }
    }
}
