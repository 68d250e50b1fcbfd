//! Extensions: what CREATE EXTENSION adds to a database.
//!
//! Their types, functions and operators are compiled in. A database sees the types once the extension is there, since then its
//! catalog names them, and functions where resolution is told of the extension ([`Extensions`]). An argument of an extension's type
//! says as much by itself.

mod ciphers;
mod citext;
mod cube;
mod fuzzy;
mod granted;
mod hstore;
mod hstore_make;
mod intarray;
mod isn;
mod iterated_hashes;
mod ltree;
pub mod members;
mod openpgp;
mod passwords;
pub mod shown;
mod sparse_vector;
mod statements;
mod tablefunc;
pub(crate) mod trigram;
mod unaccent;
pub(crate) mod vector;

use std::{
    borrow::Cow,
    collections::HashMap,
    sync::{Arc, LazyLock},
};

use catalog::{Catalog, RoutineDescriptor};
pub(crate) use granted::{DIGESTS, UUIDS};
pub(crate) use hstore_make::{from_array as hstore_from_array, to_json as hstore_to_json, to_jsonb as hstore_to_jsonb};
pub use hstore_make::{hstore_assign, hstore_of_row};
use types::{Oid, SqlType};

use crate::{Aggregate, Function, SetFunction};

/// What an extension consists of.
#[derive(Debug)]
pub struct Extension {
    /// Its name.
    pub name: &'static str,
    /// The version that there is.
    pub version: &'static str,
    /// What `\dx` says of it.
    pub comment: &'static str,
    /// Its types.
    pub types: &'static [(&'static str, Oid)],
    /// The name and the base type of a domain that it has besides.
    pub domain: Option<(&'static str, Oid)>,
    /// Another extension that it needs.
    pub requires: Option<&'static str>,
    functions: &'static [&'static [Function]],
    comparisons: &'static [[Function; 6]],
    sets: &'static [SetFunction],
    aggregates: &'static [Aggregate],
    /// Functions that are there without it, too. With it they can be called by its schema.
    granted: &'static [Function],
    /// Likewise those that it shares with `pg_catalog`.
    shared: &'static [&'static str],
    /// Those that are routines in its schema.
    routines: &'static [&'static str],
}

/// An extension whose functions are there anyway.
const fn granted(name: &'static str, version: &'static str, comment: &'static str) -> Extension {
    Extension {
        name,
        version,
        comment,
        types: &[],
        domain: None,
        requires: None,
        functions: &[],
        comparisons: &[],
        sets: &[],
        aggregates: &[],
        granted: &[],
        shared: &[],
        routines: &[],
    }
}

/// The extension whose trigger function, of the same name, is a routine in its schema.
pub const MODDATETIME: &str = "moddatetime";

/// The extension with a domain of the same name, for the OIDs of large objects.
pub const LO: &str = "lo";

/// The OID of the extension plpgsql, which every database has.
pub const PLPGSQL_EXTENSION: Oid = Oid(13_559);

/// How many there are; [`Extensions`] has a bit for each.
const COUNT: usize = 22;
const _: () = assert!(COUNT <= u32::BITS as usize);

/// Every extension that can be created, by name.
pub static EXTENSIONS: [Extension; COUNT] = [
    granted(catalog::check_functions::AMCHECK, "1.4", "functions for verifying relation integrity"),
    granted("bloom", "1.0", "bloom access method - signature file based index"),
    granted("btree_gin", "1.3", "support for indexing common datatypes in GIN"),
    granted("btree_gist", "1.7", "support for indexing common datatypes in GiST"),
    Extension {
        types: &[("citext", Oid::CITEXT)],
        functions: &[citext::PATTERNS, citext::TEXTS],
        comparisons: citext::COMPARISONS,
        sets: citext::ROWS,
        aggregates: crate::aggregate::CITEXT,
        ..granted("citext", "1.6", "data type for case-insensitive character strings")
    },
    Extension {
        types: &[("cube", Oid::CUBE)],
        functions: &[cube::FUNCTIONS],
        comparisons: cube::COMPARISONS,
        ..granted("cube", "1.5", "data type for multidimensional cubes")
    },
    Extension {
        domain: Some(("earth", Oid::CUBE)),
        requires: Some("cube"),
        functions: &[cube::EARTH],
        ..granted("earthdistance", "1.1", "calculate great-circle distances on the surface of the Earth")
    },
    Extension {
        functions: &[fuzzy::FUNCTIONS],
        ..granted("fuzzystrmatch", "1.1", "determine similarities and distance between strings")
    },
    Extension {
        types: &[("hstore", Oid::HSTORE)],
        functions: &[hstore::ACCESS, hstore::CHANGE, hstore::COMPARE, hstore_make::MAKE, hstore_make::CONVERT],
        sets: hstore::ROWS,
        ..granted("hstore", "1.8", "data type for storing sets of (key, value) pairs")
    },
    Extension {
        functions: &[intarray::FUNCTIONS],
        ..granted("intarray", "1.5", "functions, operators, and index support for 1-D arrays of integers")
    },
    Extension {
        types: isn::TYPES,
        functions: &[isn::MARKS],
        comparisons: isn::COMPARISONS,
        ..granted("isn", "1.2", "data types for international product numbering standards")
    },
    Extension {
        domain: Some((LO, Oid::OID)),
        routines: &["lo_manage", "lo_oid"],
        ..granted(LO, "1.1", "Large Object maintenance")
    },
    Extension {
        types: &[("lquery", Oid::LQUERY), ("ltree", Oid::LTREE), ("ltxtquery", Oid::LTXTQUERY)],
        functions: &[ltree::PATHS, ltree::SEARCH, ltree::ARRAYS],
        comparisons: ltree::COMPARISONS,
        ..granted("ltree", "1.2", "data type for hierarchical tree-like structures")
    },
    Extension {
        routines: &[MODDATETIME],
        ..granted(MODDATETIME, "1.0", "functions for tracking last modification time")
    },
    Extension {
        functions: &[statements::RESET],
        routines: &["pg_stat_statements", "pg_stat_statements_info"],
        ..granted(
            "pg_stat_statements",
            "1.10",
            "track planning and execution statistics of all SQL statements executed",
        )
    },
    Extension {
        functions: &[trigram::FUNCTIONS, trigram::OPERATORS],
        ..granted("pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams")
    },
    Extension {
        functions: &[passwords::PASSWORDS, ciphers::CIPHERS, openpgp::FUNCTIONS, openpgp::ARMOR],
        sets: openpgp::HEADERS,
        granted: DIGESTS,
        shared: &["gen_random_uuid"],
        ..granted("pgcrypto", "1.3", "cryptographic functions")
    },
    Extension {
        functions: &[tablefunc::CATEGORIES],
        sets: tablefunc::ROWS,
        ..granted("tablefunc", "1.0", "functions that manipulate whole tables, including crosstab")
    },
    granted("tsm_system_rows", "1.0", "TABLESAMPLE method which accepts number of rows as a limit"),
    Extension {
        functions: &[unaccent::FUNCTIONS],
        ..granted("unaccent", "1.1", "text search dictionary that removes accents")
    },
    Extension { granted: UUIDS, ..granted("uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)") },
    Extension {
        types: &[("vector", Oid::VECTOR), ("halfvec", Oid::HALFVEC), ("sparsevec", Oid::SPARSEVEC)],
        functions: &[vector::FUNCTIONS, vector::HALF_FUNCTIONS, vector::BIT_FUNCTIONS, sparse_vector::FUNCTIONS],
        comparisons: vector::COMPARISONS,
        aggregates: vector::AGGREGATES,
        ..granted("vector", "0.8.1", "vector data type and ivfflat and hnsw access methods")
    },
];

/// The extension of this name, if it can be created.
pub fn extension_named(name: &str) -> Option<&'static Extension> {
    EXTENSIONS.iter().find(|extension| extension.name == name)
}

/// Some of the extensions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extensions(u32);

impl Extensions {
    /// The extension of this name, if there is one.
    pub fn named(name: &str) -> Self {
        EXTENSIONS.iter().position(|extension| extension.name == name).map_or(Self::default(), Self::at)
    }

    /// Those that have been created in a database.
    pub fn created_in(catalog: &Catalog) -> Self {
        catalog.extension_names().map(Self::named).fold(Self::default(), Self::with)
    }

    /// What is in either.
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether the extension of this name is among them.
    pub fn include(self, name: &str) -> bool {
        self.0 & Self::named(name).0 != 0
    }

    fn at(place: usize) -> Self {
        Self(1 << place)
    }

    fn has(self, place: usize) -> bool {
        self.0 & 1 << place != 0
    }

    /// Those that the types of arguments belong to.
    pub fn of(args: &[SqlType]) -> Self {
        let own = args.iter().map(|arg| arg.oid).filter(|oid| oid.is_user_defined());
        own.map(Self::of_type).fold(Self::default(), Self::with)
    }

    fn of_type(oid: Oid) -> Self {
        let oid = oid.element_type().unwrap_or(oid);
        let has = |extension: &Extension| extension.types.iter().any(|(_, known)| *known == oid);
        EXTENSIONS.iter().position(has).map_or(Self::default(), Self::at)
    }
}

/// Functions by what they are called, each with the place of its extension.
type Index<F> = HashMap<&'static str, Vec<(usize, &'static F)>>;

fn index<F: 'static, I: Iterator<Item = &'static F>>(
    parts: impl Fn(&'static Extension) -> I,
    name: impl Fn(&'static F) -> Option<&'static str>,
) -> Index<F> {
    let mut index: Index<F> = HashMap::new();
    for (at, extension) in EXTENSIONS.iter().enumerate() {
        for function in parts(extension) {
            if let Some(name) = name(function) {
                index.entry(name).or_default().push((at, function));
            }
        }
    }
    index
}

fn functions_of(extension: &'static Extension) -> impl Iterator<Item = &'static Function> {
    extension.functions.iter().flat_map(|table| table.iter()).chain(extension.comparisons.as_flattened())
}

/// Functions and operators of all extensions.
pub fn extension_functions() -> impl Iterator<Item = &'static Function> {
    EXTENSIONS.iter().flat_map(functions_of)
}

/// Aggregates of all extensions.
pub(crate) fn aggregates() -> impl Iterator<Item = &'static Aggregate> {
    EXTENSIONS.iter().flat_map(|extension| extension.aggregates)
}

pub(crate) static BY_NAME: LazyLock<Index<Function>> =
    LazyLock::new(|| index(functions_of, |function| Some(function.name)));
pub(crate) static BY_SYMBOL: LazyLock<Index<Function>> =
    LazyLock::new(|| index(functions_of, |function| function.operator));
pub(crate) static AGGREGATES_BY_NAME: LazyLock<Index<Aggregate>> =
    LazyLock::new(|| index(|extension| extension.aggregates.iter(), |aggregate| Some(aggregate.name)));
pub(crate) static SETS_BY_NAME: LazyLock<Index<SetFunction>> =
    LazyLock::new(|| index(|extension| extension.sets.iter(), |function| Some(function.name)));

/// Built-in functions with those that some extensions have under the same name.
pub(crate) fn extended<F: 'static>(
    built_in: &'static [&'static F],
    index: &Index<F>,
    name: &str,
    extensions: Extensions,
) -> Cow<'static, [&'static F]> {
    let Some(named) = index.get(name).filter(|_| extensions != Extensions::default()) else {
        return Cow::Borrowed(built_in);
    };
    let added = named.iter().filter(|(at, _)| extensions.has(*at)).map(|(_, function)| *function);
    Cow::Owned(built_in.iter().copied().chain(added).collect())
}

impl Extension {
    /// Its types in a database that has it in this schema. One that is newer than its creation comes with ALTER EXTENSION UPDATE.
    pub fn types_in(&self, catalog: &Catalog, schema: Oid) -> Vec<(&'static str, Oid)> {
        let domain = self.domain.and_then(|(name, _)| Some((name, catalog.type_in(schema, name)?)));
        self.types.iter().copied().filter(|(_, oid)| catalog.user_type(*oid).is_some()).chain(domain).collect()
    }

    /// Likewise its routines.
    pub fn routines_in(&self, catalog: &Catalog, schema: Oid) -> Vec<Arc<RoutineDescriptor>> {
        let types = self.types_in(catalog, schema);
        let is_own = |oid: &Oid| {
            (*oid == Oid::BOOL && self.name == "pg_stat_statements") || types.iter().any(|(_, known)| known == oid)
        };
        let named = self.routines.iter().flat_map(|name| catalog.routines_named(name));
        let own = named.filter(|routine| routine.schema == schema && routine.signature().iter().all(is_own));
        own.cloned().chain(catalog.amcheck_members(self.name)).collect()
    }

    /// Whether it has a function of this name.
    pub fn has_function(&'static self, name: &str) -> bool {
        functions_of(self).any(|known| known.name == name)
            || self.sets.iter().any(|known| known.name == name)
            || self.granted_names().any(|known| known == name)
    }

    fn granted_names(&self) -> impl Iterator<Item = &'static str> {
        self.granted.iter().map(|function| function.name).chain(self.shared.iter().copied())
    }

    /// Whether a text has a call of one of its functions. Those that take its own types count with these.
    pub fn is_called_in(&'static self, text: &str) -> bool {
        let is_own = |oid: &Oid| self.types.iter().any(|(_, known)| known == oid);
        let mut others = functions_of(self).filter(|function| !function.args.iter().any(is_own));
        // A granted function needs the extension only where it is called by the schema.
        let is_qualified = |name| text.replace("pg_catalog.", "").contains(&format!(".{name}("));
        others.any(|function| text.contains(&format!("{}(", function.name))) || self.granted_names().any(is_qualified)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::{all_functions, resolve_function, resolve_function_with, resolve_operator};

    #[test]
    fn keys_are_unique() {
        let mut seen: HashSet<String> = all_functions().map(Function::key).collect();
        for key in extension_functions().map(Function::key) {
            assert!(seen.insert(key.clone()), "{key} twice");
        }
    }

    #[test]
    fn functions_are_there_with_their_extension() {
        let text = [SqlType::new(Oid::TEXT); 2];
        assert!(resolve_function("similarity", &text).is_err());
        assert!(resolve_function_with("similarity", &text, Extensions::named("pg_trgm")).is_ok());
        assert!(resolve_function_with("similarity", &text, Extensions::named("hstore")).is_err());
        let (text, folded) = (SqlType::new(Oid::TEXT), SqlType::new(Oid::CITEXT));
        let chosen = |left, right| resolve_operator("=", Some(left), right).expect("they compare").function.name;
        assert_eq!((chosen(folded, folded), chosen(folded, text)), ("citext_eq", "texteq"));
        assert_eq!(chosen(SqlType::new(Oid::UNKNOWN), folded), "citext_eq");
    }
}
