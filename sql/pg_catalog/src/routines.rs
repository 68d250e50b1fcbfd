//! `pg_proc`, `pg_aggregate`, `pg_operator` and what indexes make of operators.

use catalog::rights::Acl;
use functions::{builtin, members};
use types::{Datum, Oid};

use crate::{Rows, Source, array, code, name, oid, roles::acl};

fn oids(values: &[Oid], lower: i32) -> Datum {
    array(Oid::OID, lower, values.iter().map(|value| oid(*value)).collect())
}

fn unless_empty(empty: bool, value: impl FnOnce() -> Datum) -> Datum {
    if empty { Datum::Null } else { value() }
}

/// The built-in functions and those of installed extensions, with their schemas.
pub(crate) fn compiled<'s>(
    source: &'s Source<'_>,
) -> impl Iterator<Item = (&'static builtin::BuiltinFunction, Oid)> + 's {
    let is_needed = |function: &&builtin::BuiltinFunction| source.focus.covers(function.oid, function.name);
    let built_in = builtin::functions().iter().filter(is_needed).map(|function| (function, catalog_store::PG_CATALOG));
    let added = members::all().filter(move |member| is_needed(&&member.function));
    built_in.chain(added.filter_map(|member| Some((&member.function, member.schema(source.catalog)?))))
}

pub(crate) fn functions(source: &Source<'_>, rows: &mut Rows) {
    for (function, schema) in compiled(source) {
        let modes = || array(Oid::CHAR, 1, function.modes.chars().map(code).collect());
        let names = || array(Oid::TEXT, 1, function.arg_names.iter().copied().map(Datum::text).collect());
        rows.add([
            ("oid", oid(function.oid)),
            ("proname", name(function.name)),
            ("pronamespace", oid(schema)),
            ("proowner", oid(catalog_store::BOOTSTRAP_ROLE)),
            ("prolang", oid(function.language)),
            ("procost", Datum::Float4(function.cost)),
            ("prorows", Datum::Float4(function.rows)),
            ("provariadic", oid(function.variadic)),
            ("prosupport", oid(function.support_function)),
            ("prokind", code(function.kind)),
            ("proleakproof", Datum::Bool(function.leakproof)),
            ("proisstrict", Datum::Bool(function.strict)),
            ("proretset", Datum::Bool(function.returns_set)),
            ("provolatile", code(function.volatility)),
            ("proparallel", code(function.parallel)),
            ("pronargs", Datum::Int2(i16::try_from(function.args.len()).unwrap_or(i16::MAX))),
            ("pronargdefaults", Datum::Int2(function.defaults)),
            ("prorettype", oid(function.result)),
            ("prosrc", Datum::text(function.source)),
        ]);
        rows.work_out("proacl", || acl(source, Acl::of_function(source.catalog, function.oid).as_ref()));
        rows.work_out("proargtypes", || oids(&function.args, 0));
        rows.work_out("proallargtypes", || unless_empty(function.all_args.is_empty(), || oids(&function.all_args, 1)));
        rows.work_out("proargmodes", || unless_empty(function.modes.is_empty(), modes));
        rows.work_out("proargnames", || unless_empty(function.arg_names.is_empty(), names));
    }
}

pub(crate) fn aggregates(source: &Source<'_>, rows: &mut Rows) {
    for aggregate in builtin::aggregates().filter(|aggregate| source.focus.covers(aggregate.function, "")) {
        let [transition, last, combine, serialize, deserialize] = aggregate.steps.map(oid);
        let [moving_transition, moving_inverse, moving_last] = aggregate.moving_steps.map(oid);
        rows.add([
            ("aggfnoid", oid(aggregate.function)),
            ("aggkind", code(aggregate.kind)),
            ("aggnumdirectargs", Datum::Int2(aggregate.direct_args)),
            ("aggtransfn", transition),
            ("aggfinalfn", last),
            ("aggcombinefn", combine),
            ("aggserialfn", serialize),
            ("aggdeserialfn", deserialize),
            ("aggmtransfn", moving_transition),
            ("aggminvtransfn", moving_inverse),
            ("aggmfinalfn", moving_last),
            ("aggfinalextra", Datum::Bool(aggregate.extra[0])),
            ("aggmfinalextra", Datum::Bool(aggregate.extra[1])),
            ("aggfinalmodify", code(aggregate.modify[0])),
            ("aggmfinalmodify", code(aggregate.modify[1])),
            ("aggsortop", oid(aggregate.sort_operator)),
            ("aggtranstype", oid(aggregate.states[0])),
            ("aggtransspace", Datum::Int4(aggregate.spaces[0])),
            ("aggmtranstype", oid(aggregate.states[1])),
            ("aggmtransspace", Datum::Int4(aggregate.spaces[1])),
            ("agginitval", aggregate.initial.map_or(Datum::Null, Datum::text)),
        ]);
    }
}

pub(crate) fn operators(source: &Source<'_>, rows: &mut Rows) {
    for operator in builtin::operators().iter().filter(|operator| source.focus.covers(operator.oid, "")) {
        rows.add([
            ("oid", oid(operator.oid)),
            ("oprname", name(operator.name)),
            ("oprnamespace", oid(catalog_store::PG_CATALOG)),
            ("oprowner", oid(catalog_store::BOOTSTRAP_ROLE)),
            ("oprkind", code(operator.kind)),
            ("oprcanmerge", Datum::Bool(operator.can_merge)),
            ("oprcanhash", Datum::Bool(operator.can_hash)),
            ("oprleft", oid(operator.left)),
            ("oprright", oid(operator.right)),
            ("oprresult", oid(operator.result)),
            ("oprcom", oid(operator.commutator)),
            ("oprnegate", oid(operator.negator)),
            ("oprcode", oid(operator.function)),
            ("oprrest", oid(operator.restriction)),
            ("oprjoin", oid(operator.join)),
        ]);
    }
    for schema in source.catalog.schemas() {
        for operator in &schema.operators {
            rows.add([
                ("oid", oid(operator.oid)),
                ("oprname", name(&operator.name)),
                ("oprnamespace", oid(schema.oid)),
                ("oprowner", oid(operator.owner)),
                ("oprkind", code(if operator.left == Oid::INVALID { 'l' } else { 'b' })),
                ("oprcanmerge", Datum::Bool(operator.can_merge)),
                ("oprcanhash", Datum::Bool(operator.can_hash)),
                ("oprleft", oid(operator.left)),
                ("oprright", oid(operator.right)),
                ("oprresult", oid(operator.result)),
                ("oprcom", oid(operator.commutator.unwrap_or_default())),
                ("oprnegate", oid(operator.negator.unwrap_or_default())),
                ("oprcode", oid(operator.function)),
                ("oprrest", oid(Oid::INVALID)),
                ("oprjoin", oid(Oid::INVALID)),
            ]);
        }
    }
}

pub(crate) fn operator_classes(source: &Source<'_>, rows: &mut Rows) {
    for class in builtin::operator_classes().chain(added(source)).filter(|class| source.focus.covers(class.oid, "")) {
        rows.add([
            ("oid", oid(class.oid)),
            ("opcmethod", oid(class.method)),
            ("opcname", name(class.name)),
            ("opcnamespace", oid(catalog_store::PG_CATALOG)),
            ("opcowner", oid(catalog_store::BOOTSTRAP_ROLE)),
            ("opcfamily", oid(class.family)),
            ("opcintype", oid(class.input)),
            ("opcdefault", Datum::Bool(class.default)),
            ("opckeytype", oid(class.key)),
        ]);
    }
}

/// Those of the extensions that the database has.
fn added(source: &Source<'_>) -> impl Iterator<Item = &'static builtin::OperatorClass> {
    let extensions = functions::Extensions::created_in(source.catalog);
    let there = builtin::added_classes().filter(move |added| extensions.include(added.extension));
    there.map(|added| &added.class)
}

pub(crate) fn operator_families(source: &Source<'_>, rows: &mut Rows) {
    let added = added(source).map(|class| builtin::OperatorFamily {
        oid: class.family,
        method: class.method,
        name: class.name,
    });
    for family in builtin::operator_families().chain(added) {
        rows.add([
            ("oid", oid(family.oid)),
            ("opfmethod", oid(family.method)),
            ("opfname", name(family.name)),
            ("opfnamespace", oid(catalog_store::PG_CATALOG)),
            ("opfowner", oid(catalog_store::BOOTSTRAP_ROLE)),
        ]);
    }
}

pub(crate) fn family_operators(rows: &mut Rows) {
    for member in builtin::family_operators() {
        rows.add([
            ("oid", oid(member.oid)),
            ("amopfamily", oid(member.family)),
            ("amoplefttype", oid(member.left)),
            ("amoprighttype", oid(member.right)),
            ("amopstrategy", Datum::Int2(member.strategy)),
            ("amoppurpose", code(member.purpose)),
            ("amopopr", oid(member.operator)),
            ("amopmethod", oid(member.method)),
            ("amopsortfamily", oid(member.sort_family)),
        ]);
    }
}

pub(crate) fn family_functions(rows: &mut Rows) {
    for member in builtin::family_functions() {
        rows.add([
            ("oid", oid(member.oid)),
            ("amprocfamily", oid(member.family)),
            ("amproclefttype", oid(member.left)),
            ("amprocrighttype", oid(member.right)),
            ("amprocnum", Datum::Int2(member.number)),
            ("amproc", oid(member.function)),
        ]);
    }
}
