//! What `pg_type` says of the types of users and extensions.

use types::{Oid, SqlType, UserType};

use super::{TypeFacts, type_facts};

const NONE: Oid = Oid::INVALID;

/// Facts that all types of a kind have in common.
const fn facts(length: i16, kind: char, category: char, conversions: [u32; 4], alignment: char) -> TypeFacts {
    let [input, output, receive, send] = conversions;
    TypeFacts {
        length,
        by_value: length > 0,
        kind,
        category,
        preferred: false,
        delimiter: ',',
        subscript: NONE,
        conversions: [Oid(input), Oid(output), Oid(receive), Oid(send)],
        modifiers: [NONE, NONE],
        analyze: NONE,
        alignment,
        storage: if length > 0 { 'p' } else { 'x' },
        collation: NONE,
    }
}

/// enum_in, enum_out, enum_recv, enum_send
pub static ENUM: TypeFacts = facts(4, 'e', 'E', [3506, 3507, 3532, 3533], 'i');
/// record_in, record_out, record_recv, record_send
pub static ROW: TypeFacts = facts(-1, 'c', 'C', [2290, 2291, 2402, 2403], 'd');
/// array_in, array_out, array_recv, array_send, with array_subscript_handler and array_typanalyze
pub static ARRAY: TypeFacts =
    TypeFacts { subscript: Oid(6179), analyze: Oid(3816), ..facts(-1, 'b', 'A', [750, 751, 2400, 2401], 'i') };

/// textin, textout, textrecv, textsend
static CITEXT: TypeFacts = TypeFacts { collation: Oid(100), ..facts(-1, 'b', 'S', [46, 47, 2414, 2415], 'i') };
/// Each such type has functions of its own.
static HSTORE: TypeFacts = facts(-1, 'b', 'U', [0; 4], 'i');
static CUBE: TypeFacts = TypeFacts { storage: 'p', ..facts(-1, 'b', 'U', [0; 4], 'd') };
static VECTOR: TypeFacts = TypeFacts { storage: 'e', ..facts(-1, 'b', 'U', [0; 4], 'i') };

/// Numbers, as int8 has them.
static ARTICLE: TypeFacts = facts(8, 'b', 'U', [0; 4], 'd');

/// Facts of a type of an extension.
pub fn base(of: Oid) -> &'static TypeFacts {
    match of {
        Oid::CITEXT => &CITEXT,
        Oid::HSTORE | Oid::LTREE | Oid::LQUERY | Oid::LTXTQUERY => &HSTORE,
        Oid::CUBE => &CUBE,
        Oid::VECTOR | Oid::HALFVEC | Oid::SPARSEVEC => &VECTOR,
        _ => &ARTICLE,
    }
}

/// How values of a type are held in PostgreSQL; a domain's as those of its base type.
pub fn facts_of(sql_type: SqlType) -> Option<&'static TypeFacts> {
    if let Some(facts) = type_facts(sql_type.declared()).or_else(|| type_facts(sql_type.oid)) {
        return Some(facts);
    }
    match sql_type.oid.user_type() {
        Some(UserType::Enum) => Some(&ENUM),
        Some(UserType::Row) => Some(&ROW),
        Some(UserType::Domain) => None,
        Some(UserType::Range) => type_facts(Oid::INT4RANGE),
        Some(UserType::Base) => Some(base(sql_type.oid)),
        None if sql_type.oid.range_of_multirange().is_some() => type_facts(Oid::INT4MULTIRANGE),
        None => sql_type.oid.element_type().map(|_| &ARRAY),
    }
}
