//! Operator classes that extensions bring along.

use std::sync::LazyLock;

use catalog::IndexMethod;
use types::Oid;

use super::OperatorClass;

/// A class of an extension.
#[derive(Debug)]
pub struct AddedClass {
    /// Whose it is.
    pub extension: &'static str,
    /// The class; its family has the same name.
    pub class: OperatorClass,
}

/// Their OIDs begin here, behind all that PostgreSQL has from the start. A family has the OID behind its class.
const FIRST: u32 = 15_000;

type Line = (&'static str, IndexMethod, &'static str, Oid, bool);

const OF_TYPES: [Line; 14] = [
    ("bloom", IndexMethod::Bloom, "int4_ops", Oid::INT4, true),
    ("bloom", IndexMethod::Bloom, "text_ops", Oid::TEXT, true),
    ("citext", IndexMethod::Btree, "citext_ops", Oid::CITEXT, true),
    ("citext", IndexMethod::Hash, "citext_ops", Oid::CITEXT, true),
    ("citext", IndexMethod::Btree, "citext_pattern_ops", Oid::CITEXT, false),
    ("hstore", IndexMethod::Btree, "btree_hstore_ops", Oid::HSTORE, true),
    ("hstore", IndexMethod::Hash, "hash_hstore_ops", Oid::HSTORE, true),
    ("hstore", IndexMethod::Gist, "gist_hstore_ops", Oid::HSTORE, true),
    ("hstore", IndexMethod::Gin, "gin_hstore_ops", Oid::HSTORE, true),
    ("ltree", IndexMethod::Btree, "ltree_ops", Oid::LTREE, true),
    ("ltree", IndexMethod::Gist, "gist_ltree_ops", Oid::LTREE, true),
    ("ltree", IndexMethod::Gist, "gist__ltree_ops", Oid::LTREE_ARRAY, true),
    ("pg_trgm", IndexMethod::Gist, "gist_trgm_ops", Oid::TEXT, false),
    ("pg_trgm", IndexMethod::Gin, "gin_trgm_ops", Oid::TEXT, false),
];

/// What btree_gin has classes for.
const IN_GIN: [(&str, Oid); 28] = [
    ("int2_ops", Oid::INT2),
    ("int4_ops", Oid::INT4),
    ("int8_ops", Oid::INT8),
    ("float4_ops", Oid::FLOAT4),
    ("float8_ops", Oid::FLOAT8),
    ("money_ops", Oid::MONEY),
    ("oid_ops", Oid::OID),
    ("timestamp_ops", Oid::TIMESTAMP),
    ("timestamptz_ops", Oid::TIMESTAMPTZ),
    ("time_ops", Oid::TIME),
    ("timetz_ops", Oid::TIMETZ),
    ("date_ops", Oid::DATE),
    ("interval_ops", Oid::INTERVAL),
    ("macaddr_ops", Oid::MACADDR),
    ("macaddr8_ops", Oid::MACADDR8),
    ("inet_ops", Oid::INET),
    ("cidr_ops", Oid::CIDR),
    ("text_ops", Oid::TEXT),
    ("varchar_ops", Oid::VARCHAR),
    ("bpchar_ops", Oid::BPCHAR),
    ("char_ops", Oid::CHAR),
    ("name_ops", Oid::NAME),
    ("bytea_ops", Oid::BYTEA),
    ("bit_ops", Oid::BIT),
    ("varbit_ops", Oid::VARBIT),
    ("numeric_ops", Oid::NUMERIC),
    ("uuid_ops", Oid::UUID),
    ("bool_ops", Oid::BOOL),
];

/// The extension that compares values in GiST as trees do.
pub const BTREE_GIST: &str = "btree_gist";

/// What btree_gist has classes for.
const IN_GIST: [(&str, Oid); 26] = [
    ("gist_oid_ops", Oid::OID),
    ("gist_int2_ops", Oid::INT2),
    ("gist_int4_ops", Oid::INT4),
    ("gist_int8_ops", Oid::INT8),
    ("gist_float4_ops", Oid::FLOAT4),
    ("gist_float8_ops", Oid::FLOAT8),
    ("gist_timestamp_ops", Oid::TIMESTAMP),
    ("gist_timestamptz_ops", Oid::TIMESTAMPTZ),
    ("gist_time_ops", Oid::TIME),
    ("gist_timetz_ops", Oid::TIMETZ),
    ("gist_date_ops", Oid::DATE),
    ("gist_interval_ops", Oid::INTERVAL),
    ("gist_cash_ops", Oid::MONEY),
    ("gist_macaddr_ops", Oid::MACADDR),
    ("gist_macaddr8_ops", Oid::MACADDR8),
    ("gist_text_ops", Oid::TEXT),
    ("gist_bpchar_ops", Oid::BPCHAR),
    ("gist_bytea_ops", Oid::BYTEA),
    ("gist_numeric_ops", Oid::NUMERIC),
    ("gist_bit_ops", Oid::BIT),
    ("gist_vbit_ops", Oid::VARBIT),
    ("gist_inet_ops", Oid::INET),
    ("gist_cidr_ops", Oid::CIDR),
    ("gist_uuid_ops", Oid::UUID),
    ("gist_enum_ops", Oid::ANYENUM),
    ("gist_bool_ops", Oid::BOOL),
];

/// Types of isn, each of which has a class for trees and one for hashes.
const ARTICLES: [(&str, Oid); 8] = [
    ("ean13_ops", Oid::EAN13),
    ("isbn13_ops", Oid::ISBN13),
    ("ismn13_ops", Oid::ISMN13),
    ("issn13_ops", Oid::ISSN13),
    ("isbn_ops", Oid::ISBN),
    ("ismn_ops", Oid::ISMN),
    ("issn_ops", Oid::ISSN),
    ("upc_ops", Oid::UPC),
];

/// They come last, so that those of the first release keep their OIDs.
const OF_INTARRAY: [Line; 3] = [
    ("intarray", IndexMethod::Gin, "gin__int_ops", Oid(1007), false),
    ("intarray", IndexMethod::Gist, "gist__int_ops", Oid(1007), true),
    ("intarray", IndexMethod::Gist, "gist__intbig_ops", Oid(1007), false),
];

const OF_VECTOR: [Line; 8] = [
    ("vector", IndexMethod::Btree, "vector_ops", Oid::VECTOR, true),
    ("vector", IndexMethod::Hnsw, "vector_l2_ops", Oid::VECTOR, false),
    ("vector", IndexMethod::Hnsw, "vector_ip_ops", Oid::VECTOR, false),
    ("vector", IndexMethod::Hnsw, "vector_cosine_ops", Oid::VECTOR, false),
    ("vector", IndexMethod::Hnsw, "vector_l1_ops", Oid::VECTOR, false),
    ("vector", IndexMethod::Ivfflat, "vector_l2_ops", Oid::VECTOR, true),
    ("vector", IndexMethod::Ivfflat, "vector_ip_ops", Oid::VECTOR, false),
    ("vector", IndexMethod::Ivfflat, "vector_cosine_ops", Oid::VECTOR, false),
];

const OF_CUBE: [Line; 2] = [
    ("cube", IndexMethod::Btree, "cube_ops", Oid::CUBE, true),
    ("cube", IndexMethod::Gist, "gist_cube_ops", Oid::CUBE, true),
];

const OF_HALFVEC: [Line; 8] = [
    ("vector", IndexMethod::Btree, "halfvec_ops", Oid::HALFVEC, true),
    ("vector", IndexMethod::Hnsw, "halfvec_l2_ops", Oid::HALFVEC, false),
    ("vector", IndexMethod::Hnsw, "halfvec_ip_ops", Oid::HALFVEC, false),
    ("vector", IndexMethod::Hnsw, "halfvec_cosine_ops", Oid::HALFVEC, false),
    ("vector", IndexMethod::Hnsw, "halfvec_l1_ops", Oid::HALFVEC, false),
    ("vector", IndexMethod::Ivfflat, "halfvec_l2_ops", Oid::HALFVEC, false),
    ("vector", IndexMethod::Ivfflat, "halfvec_ip_ops", Oid::HALFVEC, false),
    ("vector", IndexMethod::Ivfflat, "halfvec_cosine_ops", Oid::HALFVEC, false),
];

const OF_BITS: [Line; 3] = [
    ("vector", IndexMethod::Hnsw, "bit_hamming_ops", Oid::BIT, false),
    ("vector", IndexMethod::Hnsw, "bit_jaccard_ops", Oid::BIT, false),
    ("vector", IndexMethod::Ivfflat, "bit_hamming_ops", Oid::BIT, false),
];

const OF_SPARSEVEC: [Line; 5] = [
    ("vector", IndexMethod::Btree, "sparsevec_ops", Oid::SPARSEVEC, true),
    ("vector", IndexMethod::Hnsw, "sparsevec_l2_ops", Oid::SPARSEVEC, false),
    ("vector", IndexMethod::Hnsw, "sparsevec_ip_ops", Oid::SPARSEVEC, false),
    ("vector", IndexMethod::Hnsw, "sparsevec_cosine_ops", Oid::SPARSEVEC, false),
    ("vector", IndexMethod::Hnsw, "sparsevec_l1_ops", Oid::SPARSEVEC, false),
];

static CLASSES: LazyLock<Vec<AddedClass>> = LazyLock::new(|| {
    let in_gin = IN_GIN.iter().map(|(name, input)| ("btree_gin", IndexMethod::Gin, *name, *input, true));
    let class = |((extension, method, name, input, default), at): (Line, u32)| {
        let oid = Oid(FIRST + 2 * at);
        let (method, family) = (method.oid(), Oid(oid.0 + 1));
        AddedClass { extension, class: OperatorClass { oid, method, name, family, input, default, key: Oid::INVALID } }
    };
    let in_gist = IN_GIST.iter().map(|(name, input)| (BTREE_GIST, IndexMethod::Gist, *name, *input, true));
    let of_articles = ARTICLES.iter().flat_map(|(name, input)| {
        [IndexMethod::Btree, IndexMethod::Hash].map(|method| ("isn", method, *name, *input, true))
    });
    OF_TYPES
        .into_iter()
        .chain(in_gin)
        .chain(of_articles)
        .chain(in_gist)
        .chain(OF_INTARRAY)
        .chain(OF_VECTOR)
        .chain(OF_CUBE)
        .chain(OF_HALFVEC)
        .chain(OF_BITS)
        .chain(OF_SPARSEVEC)
        .chain([("ltree", IndexMethod::Hash, "hash_ltree_ops", Oid::LTREE, true)])
        .zip(0..)
        .map(class)
        .collect()
});

/// Operator classes of all extensions.
pub fn added_classes() -> impl Iterator<Item = &'static AddedClass> {
    CLASSES.iter()
}

/// The extension that brings a class along.
pub fn extension_of_class(class: &OperatorClass) -> Option<&'static str> {
    added_classes().find(|added| added.class.oid == class.oid).map(|added| added.extension)
}
