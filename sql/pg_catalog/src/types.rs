//! `pg_type`, `pg_range`, `pg_cast`.

use catalog::CastMethod;
use functions::builtin;
use types::{Datum, Oid, all_types};

use crate::{Rows, Source, code, name, oid};

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for info in all_types().filter(|info| source.focus.covers(info.oid, info.name)) {
        let Some(facts) = builtin::type_facts(info.oid) else { continue };
        let [input, output, receive, send] = facts.conversions.map(oid);
        let [modifier_in, modifier_out] = facts.modifiers.map(oid);
        rows.add([
            ("oid", oid(info.oid)),
            ("typname", name(info.name)),
            ("typnamespace", oid(catalog_store::PG_CATALOG)),
            ("typowner", oid(catalog_store::BOOTSTRAP_ROLE)),
            ("typlen", Datum::Int2(facts.length)),
            ("typbyval", Datum::Bool(facts.by_value)),
            ("typtype", code(facts.kind)),
            ("typcategory", code(facts.category)),
            ("typispreferred", Datum::Bool(facts.preferred)),
            ("typisdefined", Datum::Bool(true)),
            ("typdelim", code(facts.delimiter)),
            ("typsubscript", oid(facts.subscript)),
            ("typelem", oid(element(info.oid).unwrap_or(info.element))),
            ("typarray", oid(info.array)),
            ("typinput", input),
            ("typoutput", output),
            ("typreceive", receive),
            ("typsend", send),
            ("typmodin", modifier_in),
            ("typmodout", modifier_out),
            ("typanalyze", oid(facts.analyze)),
            ("typalign", code(facts.alignment)),
            ("typstorage", code(facts.storage)),
            ("typtypmod", Datum::Int4(-1)),
            ("typcollation", oid(facts.collation)),
        ]);
    }
    fill_kept(source, rows);
}

/// Types of which there are no values.
fn fill_kept(source: &Source<'_>, rows: &mut Rows) {
    for kept in types::internal_types::KEPT_TYPES.iter().filter(|kept| source.focus.covers(kept.oid, kept.name)) {
        let [input, output, receive, send] = kept.conversions.map(oid);
        rows.add([
            ("oid", oid(kept.oid)),
            ("typname", name(kept.name)),
            ("typnamespace", oid(catalog_store::PG_CATALOG)),
            ("typowner", oid(catalog_store::BOOTSTRAP_ROLE)),
            ("typlen", Datum::Int2(-1)),
            ("typbyval", Datum::Bool(false)),
            ("typtype", code('b')),
            ("typcategory", code('Z')),
            ("typisdefined", Datum::Bool(true)),
            ("typdelim", code(',')),
            ("typinput", input),
            ("typoutput", output),
            ("typreceive", receive),
            ("typsend", send),
            ("typalign", code('i')),
            ("typstorage", code('x')),
            ("typtypmod", Datum::Int4(-1)),
            ("typcollation", Datum::Oid(100)),
        ]);
    }
}

/// What may be subscripted without being an array.
fn element(of: Oid) -> Option<Oid> {
    match of {
        Oid::NAME => Some(Oid::CHAR),
        Oid::INT2VECTOR => Some(Oid::INT2),
        Oid::OIDVECTOR => Some(Oid::OID),
        Oid::LSEG | Oid::BOX => Some(Oid::POINT),
        Oid::POINT | Oid::LINE => Some(Oid::FLOAT8),
        _ => None,
    }
}

pub(crate) fn fill_ranges(rows: &mut Rows) {
    for range in builtin::ranges() {
        rows.add([
            ("rngtypid", oid(range.range)),
            ("rngsubtype", oid(range.subtype)),
            ("rngmultitypid", oid(range.multirange)),
            ("rngcollation", oid(range.collation)),
            ("rngsubopc", oid(range.operator_class)),
            ("rngcanonical", oid(range.canonical)),
            ("rngsubdiff", oid(range.difference)),
        ]);
    }
}

pub(crate) fn fill_casts(source: &Source<'_>, rows: &mut Rows) {
    for cast in builtin::casts().chain(builtin::kept_casts()) {
        rows.add([
            ("oid", oid(cast.oid)),
            ("castsource", oid(cast.source)),
            ("casttarget", oid(cast.target)),
            ("castfunc", oid(cast.function)),
            ("castcontext", code(cast.context)),
            ("castmethod", code(cast.method)),
        ]);
    }
    for cast in source.catalog.schemas().flat_map(|schema| &schema.casts) {
        let (function, method) = match cast.method {
            CastMethod::Function(function) => (function, 'f'),
            CastMethod::Inout => (Oid::INVALID, 'i'),
        };
        rows.add([
            ("oid", oid(cast.oid)),
            ("castsource", oid(cast.source)),
            ("casttarget", oid(cast.target)),
            ("castfunc", oid(function)),
            ("castcontext", code(cast.context)),
            ("castmethod", code(method)),
        ]);
    }
}
