//! pg_*_is_visible for what schemas hold as lists: operators, operator classes and families, collations; and for the kinds
//! of objects that only `pg_catalog` has.
//!
//! An object is visible if no schema before its own on the search path has one that the same name would mean.

use catalog::{SchemaDescriptor, temporary::TEMP_SCHEMA_PREFIX};
use types::{Oid, textsearch::Template};

use crate::{
    EvalContext, Function, builtin,
    table::function,
    value::{ObjectId, one},
};

const O: &[Oid] = &[Oid::OID];
const B: Oid = Oid::BOOL;
/// The one parser of text search.
const DEFAULT_PARSER: u32 = 3722;

/// An object's OID, and what tells it from the others of its schema: its name, and operand types or an access method.
type Member<'s> = (Oid, (&'s str, [Oid; 2]));
/// The objects of one kind in a schema.
type Members = for<'s> fn(&'s SchemaDescriptor) -> Vec<Member<'s>>;

fn named(oid: Oid, name: &str, method: Oid) -> Member<'_> {
    (oid, (name, [method, Oid::INVALID]))
}

/// `built_in` lists what `pg_catalog` has besides. NULL if there is no such object.
fn is_visible(
    env: &EvalContext,
    oid: Oid,
    own: Members,
    built_in: impl Iterator<Item = Member<'static>>,
) -> Option<bool> {
    let catalog = env.host.as_deref()?.catalog();
    let built_in: Vec<Member<'_>> = built_in.collect();
    let made = || catalog.schemas().flat_map(|schema| own(schema)).find(|(known, _)| *known == oid);
    let (_, key) = built_in.iter().copied().find(|(known, _)| *known == oid).or_else(made)?;
    let first = env.relation_path().iter().filter(|name| !name.starts_with(TEMP_SCHEMA_PREFIX)).find_map(|name| {
        let made = catalog.schema(name).map(|schema| own(schema)).unwrap_or_default();
        let built_in = built_in.iter().filter(|_| name == "pg_catalog");
        built_in.chain(&made).find(|(_, other)| *other == key).map(|(found, _)| *found)
    });
    Some(first == Some(oid))
}

fn operator(env: &EvalContext, oid: Oid) -> Option<bool> {
    let own: Members =
        |schema| schema.operators.iter().map(|own| (own.oid, (&*own.name, [own.left, own.right]))).collect();
    let built_in = builtin::operators().iter().map(|known| (known.oid, (known.name, [known.left, known.right])));
    is_visible(env, oid, own, built_in)
}

fn operator_class(env: &EvalContext, oid: Oid) -> Option<bool> {
    let own: Members =
        |schema| schema.operator_classes.iter().map(|own| named(own.oid, &own.name, own.method.oid())).collect();
    let built_in = builtin::operator_classes().chain(builtin::added_classes().map(|added| &added.class));
    is_visible(env, oid, own, built_in.map(|class| named(class.oid, class.name, class.method)))
}

fn operator_family(env: &EvalContext, oid: Oid) -> Option<bool> {
    let own: Members =
        |schema| schema.operator_families.iter().map(|own| named(own.oid, &own.name, own.method.oid())).collect();
    let added = builtin::added_classes().map(|added| named(added.class.family, added.class.name, added.class.method));
    let built_in = builtin::operator_families().map(|family| named(family.oid, family.name, family.method));
    is_visible(env, oid, own, built_in.chain(added))
}

fn collation(env: &EvalContext, oid: Oid) -> Option<bool> {
    let own: Members = |schema| schema.collations.iter().map(|own| named(own.oid, &own.name, Oid::INVALID)).collect();
    is_visible(
        env,
        oid,
        own,
        types::collation::builtin().iter().map(|known| named(known.oid, &known.name, Oid::INVALID)),
    )
}

fn is_template(oid: Oid) -> bool {
    Template::built_in().any(|template| template.oids()[0] == oid)
}

/// Nobody can create conversions, parsers or templates, and `pg_conversion` is empty.
pub(crate) static VISIBLE_MEMBERS: &[Function] = &[
    function("pg_operator_is_visible", O, B, |env, args| one(args, |oid: ObjectId| operator(env, Oid(oid.0)))).stable(),
    function("pg_opclass_is_visible", O, B, |env, args| one(args, |oid: ObjectId| operator_class(env, Oid(oid.0))))
        .stable(),
    function("pg_opfamily_is_visible", O, B, |env, args| one(args, |oid: ObjectId| operator_family(env, Oid(oid.0))))
        .stable(),
    function("pg_collation_is_visible", O, B, |env, args| one(args, |oid: ObjectId| collation(env, Oid(oid.0))))
        .stable(),
    function("pg_conversion_is_visible", O, B, |_, args| one(args, |_: ObjectId| None::<bool>)).stable(),
    function("pg_ts_parser_is_visible", O, B, |_, args| {
        one(args, |oid: ObjectId| (oid.0 == DEFAULT_PARSER).then_some(true))
    })
    .stable(),
    function("pg_ts_template_is_visible", O, B, |_, args| {
        one(args, |oid: ObjectId| is_template(Oid(oid.0)).then_some(true))
    })
    .stable(),
];
