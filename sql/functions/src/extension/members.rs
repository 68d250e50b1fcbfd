//! The functions of extensions as objects: what `pg_proc` lists in an extension's schema, and what privileges are granted on.

use std::{collections::BTreeMap, sync::LazyLock};

use catalog::{Catalog, Volatility};
use md5::{Digest, Md5};
use types::{Oid, UserType};

use super::{EXTENSIONS, Extension, functions_of};
use crate::{
    builtin::{BuiltinFunction, declared},
    table::functions_named,
};

/// A function of an extension.
#[derive(Debug)]
pub struct Member {
    pub extension: &'static str,
    pub function: BuiltinFunction,
}

impl Member {
    /// `None` unless the database has the extension.
    pub fn schema(&self, catalog: &Catalog) -> Option<Oid> {
        catalog.extension(self.extension).map(|(schema, _)| schema)
    }
}

static MEMBERS: LazyLock<BTreeMap<Oid, Member>> = LazyLock::new(|| {
    let of = |extension: &'static Extension| {
        described(extension).into_iter().map(|function| (function.oid, Member { extension: extension.name, function }))
    };
    EXTENSIONS.iter().flat_map(of).collect()
});

/// Stored privileges name it, so it is part of the disk format. It is a hash, in the half of the extensions' OIDs that no type has.
fn oid_of(name: &str, args: &[Oid]) -> Oid {
    let hash =
        args.iter().fold(Md5::new().chain_update(name), |hash, arg| hash.chain_update(arg.0.to_be_bytes())).finalize();
    UserType::Base.oid(u32::from_be_bytes([0, hash[0] | 0x80, hash[1], hash[2]]))
}

/// Names, arguments and results of a type's functions for input, output, and the same in binary.
fn conversions(name: &str, oid: Oid) -> [(String, Oid, Oid); 4] {
    let stem = match oid {
        Oid::CITEXT => name.to_owned(),
        Oid::LTXTQUERY => "ltxtq_".to_owned(),
        _ => format!("{name}_"),
    };
    [("in", Oid::CSTRING, oid), ("out", oid, Oid::CSTRING), ("recv", Oid::INTERNAL, oid), ("send", oid, Oid::BYTEA)]
        .map(|(ending, arg, result)| (format!("{stem}{ending}"), arg, result))
}

fn described(extension: &'static Extension) -> Vec<BuiltinFunction> {
    let row =
        |name: &'static str, args: &[Oid], variadic: Option<Oid>, result, (strict, volatility): (bool, Volatility)| {
            let args = declared(args, variadic);
            BuiltinFunction {
                oid: oid_of(name, &args),
                name,
                language: Oid(13),
                cost: 1.0,
                variadic: variadic.unwrap_or_default(),
                kind: 'f',
                strict,
                volatility: match volatility {
                    Volatility::Immutable => 'i',
                    Volatility::Stable => 's',
                    Volatility::Volatile => 'v',
                },
                parallel: 's',
                result,
                args,
                source: name,
                ..BuiltinFunction::default()
            }
        };
    let shared = extension.shared.iter().flat_map(|name| functions_named(name)).copied();
    let scalars = functions_of(extension).chain(extension.granted).chain(shared);
    let mut rows: Vec<_> =
        scalars.map(|f| row(f.name, f.args, f.variadic, f.result, (f.strict, f.volatility))).collect();
    for f in extension.sets {
        let plain = row(f.name, f.args, f.variadic, f.result, (f.strict, f.volatility));
        rows.push(BuiltinFunction { returns_set: true, rows: 1000.0, ..plain });
    }
    for f in extension.aggregates {
        rows.push(BuiltinFunction {
            kind: 'a',
            ..row(f.name, f.args, f.variadic, f.result, (false, Volatility::Immutable))
        });
    }
    for (name, arg, result) in extension.types.iter().flat_map(|(name, oid)| conversions(name, *oid)) {
        rows.push(row(name.leak(), &[arg], None, result, (true, Volatility::Immutable)));
    }
    rows
}

/// Those of all extensions.
pub fn all() -> impl Iterator<Item = &'static Member> {
    MEMBERS.values()
}

pub fn get(oid: Oid) -> Option<&'static Member> {
    MEMBERS.get(&oid)
}

/// The OID of the one that declares such arguments.
pub fn with_signature(name: &str, args: &[Oid], variadic: Option<Oid>) -> Option<Oid> {
    let oid = oid_of(name, &declared(args, variadic));
    get(oid).filter(|member| member.function.name == name).map(|_| oid)
}

/// Those of a name that a database has in some schemas.
pub fn named(catalog: &Catalog, schemas: &[String], name: &str) -> Vec<&'static BuiltinFunction> {
    let is_within = |home: Oid| schemas.iter().any(|schema| catalog.schema_name(home) == Some(schema.as_str()));
    let found = all().filter(|member| member.function.name == name && member.schema(catalog).is_some_and(is_within));
    found.map(|member| &member.function).collect()
}

/// `typinput`, `typoutput`, `typreceive` and `typsend` of an extension's type.
pub fn conversions_of(oid: Oid) -> Option<[Oid; 4]> {
    let (name, _) = EXTENSIONS.iter().flat_map(|extension| extension.types).find(|(_, known)| *known == oid)?;
    Some(conversions(name, oid).map(|(name, arg, _)| oid_of(&name, &[arg])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_function_has_an_oid_of_its_own_that_never_changes() {
        for function in EXTENSIONS.iter().flat_map(described) {
            let found = &get(function.oid).expect("it is listed").function;
            assert_eq!((found.name, &found.args), (function.name, &function.args));
        }
        assert_eq!(with_signature("digest", &[Oid::TEXT; 2], None), Some(Oid(2_135_271_652)));
    }
}
