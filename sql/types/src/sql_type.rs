//! PostgreSQL's types by OID, with the type modifier.
//!
//! A type is what PostgreSQL stores in `pg_attribute`: an OID and a modifier. Everything else of a built-in type
//! (name, array type, category) is looked up in one static table; what there is to know of a user-defined type without the
//! catalog says its OID (see `user_type`).

use std::fmt;

/// A PostgreSQL object identifier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Deserialize)]
pub struct Oid(pub u32);

impl fmt::Display for Oid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A type OID with its modifier, as PostgreSQL's `atttypid` and `atttypmod`.
///
/// `modifier` is -1 without one. varchar(n) and char(n): n + 4. numeric(p, s): ((p << 16) | s) + 4.
/// time, timestamp and interval precision: the precision itself (interval: range and precision).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct SqlType {
    /// Which type.
    pub oid: Oid,
    /// PostgreSQL's typmod.
    pub modifier: i32,
    /// The domain that was declared, or the array type of a domain, whose values have this type; 0 without one. Only the
    /// binder and the catalog look at it: to everybody else a value of a domain is one of its base type.
    #[serde(default, skip_serializing_if = "Oid::is_invalid")]
    pub domain: Oid,
}

impl SqlType {
    /// A cursor's name. It is held as a domain over text, because the first release stored it as text and let programs mix the two.
    pub const REFCURSOR: Self = Self { oid: Oid::TEXT, modifier: -1, domain: Oid::REFCURSOR };

    /// A built-in type as a declaration means it.
    pub fn built_in(oid: Oid) -> Self {
        match (oid, oid.element_type()) {
            (Oid::REFCURSOR, _) => Self::REFCURSOR,
            (_, Some(Oid::REFCURSOR)) => Self::REFCURSOR.array().expect("both types have arrays"),
            _ => Self::new(oid),
        }
    }

    /// With text for `refcursor`, as the first release stored it.
    pub fn without_refcursor(self) -> Self {
        if self.element().unwrap_or(self) == Self::REFCURSOR { self.base() } else { self }
    }

    /// The type without a modifier.
    pub const fn new(oid: Oid) -> Self {
        Self { oid, modifier: -1, domain: Oid::INVALID }
    }

    /// The type with a modifier.
    pub const fn with_modifier(oid: Oid, modifier: i32) -> Self {
        Self { oid, modifier, domain: Oid::INVALID }
    }

    /// The type that was declared: the domain, if it is one.
    pub fn declared(self) -> Oid {
        if self.domain == Oid::INVALID { self.oid } else { self.domain }
    }

    /// The same values without the domain's constraints.
    pub const fn base(self) -> Self {
        Self::with_modifier(self.oid, self.modifier)
    }

    /// The type of an array's elements.
    pub fn element(self) -> Option<Self> {
        let domain = self.domain.element_type().unwrap_or_default();
        Some(Self { oid: self.oid.element_type()?, modifier: self.modifier, domain })
    }

    /// The type of arrays of this one.
    pub fn array(self) -> Option<Self> {
        let domain = if self.domain == Oid::INVALID { Oid::INVALID } else { self.domain.array_type()? };
        Some(Self { oid: self.oid.array_type()?, modifier: self.modifier, domain })
    }
}

/// PostgreSQL's type categories (`typcategory`), which steer implicit conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Category {
    /// `A`
    Array,
    /// `B`
    Boolean,
    /// `C`
    Composite,
    /// `D`
    DateTime,
    /// `E`
    Enum,
    /// `G`
    Geometric,
    /// `I`
    Network,
    /// `N`
    Numeric,
    /// `P`
    Pseudo,
    /// `R`
    Range,
    /// `S`
    String,
    /// `T`
    Timespan,
    /// `U`
    User,
    /// `V`
    BitString,
    /// `X`
    Unknown,
    /// `Z`: "char" and other internal types
    Internal,
}

/// What is known of a type.
#[derive(Debug)]
pub struct TypeInfo {
    /// Its OID.
    pub oid: Oid,
    /// `typname`: int4, varchar, _int4.
    pub name: &'static str,
    /// As `format_type` prints it: integer, character varying, integer[].
    pub sql_name: &'static str,
    /// `typlen`: bytes, or -1 when variable.
    pub length: i16,
    /// `typcategory`.
    pub category: Category,
    /// `typispreferred`.
    pub preferred: bool,
    /// The array type over it; 0 for arrays and pseudo types without one.
    pub array: Oid,
    /// The element type of an array; 0 otherwise.
    pub element: Oid,
}

macro_rules! types {
    ($($konst:ident = $oid:literal, $name:literal, $sql:literal, $len:literal, $cat:ident, $pref:literal, $array:literal;)*) => {
        impl Oid { $(#[doc = concat!("`", $sql, "`")] pub const $konst: Oid = Oid($oid);)* }
        static SCALARS: &[TypeInfo] = &[$(TypeInfo {
            oid: Oid($oid), name: $name, sql_name: $sql, length: $len, category: Category::$cat,
            preferred: $pref, array: Oid($array), element: Oid(0),
        },)*];
        static ARRAYS: &[TypeInfo] = &[$(TypeInfo {
            oid: Oid($array), name: concat!("_", $name), sql_name: concat!($sql, "[]"), length: -1, category: Category::Array,
            preferred: false, array: Oid(0), element: Oid($oid),
        },)*];
        const PLACES: [u8; OIDS] = places(&[$($oid,)* $($array,)*]);
    };
}

/// Built-in types have lower OIDs.
const OIDS: usize = 6160;

/// Where each type is in `SCALARS` and, behind them, `ARRAYS`, plus one; 0 for an OID that is no type. Types are looked
/// up for every value that is read as text, so this is no search.
const fn places(oids: &[u32]) -> [u8; OIDS] {
    let mut places = [0; OIDS];
    let mut at = 0;
    while at < oids.len() {
        assert!(at < u8::MAX as usize, "more types than a byte counts");
        if oids[at] != 0 {
            places[oids[at] as usize] = at as u8 + 1;
        }
        at += 1;
    }
    places
}

types! {
    BOOL = 16, "bool", "boolean", 1, Boolean, true, 1000;
    BYTEA = 17, "bytea", "bytea", -1, User, false, 1001;
    CHAR = 18, "char", "\"char\"", 1, Internal, false, 1002;
    NAME = 19, "name", "name", 64, String, false, 1003;
    INT8 = 20, "int8", "bigint", 8, Numeric, false, 1016;
    INT2 = 21, "int2", "smallint", 2, Numeric, false, 1005;
    INT4 = 23, "int4", "integer", 4, Numeric, false, 1007;
    REGPROC = 24, "regproc", "regproc", 4, Numeric, false, 1008;
    TEXT = 25, "text", "text", -1, String, true, 1009;
    OID = 26, "oid", "oid", 4, Numeric, true, 1028;
    INT2VECTOR = 22, "int2vector", "int2vector", -1, Array, false, 1006;
    OIDVECTOR = 30, "oidvector", "oidvector", -1, Array, false, 1013;
    XID = 28, "xid", "xid", 4, User, false, 1011;
    CID = 29, "cid", "cid", 4, User, false, 1012;
    JSON = 114, "json", "json", -1, User, false, 199;
    JSONB = 3802, "jsonb", "jsonb", -1, User, false, 3807;
    JSONPATH = 4072, "jsonpath", "jsonpath", -1, User, false, 4073;
    XML = 142, "xml", "xml", -1, User, false, 143;
    FLOAT4 = 700, "float4", "real", 4, Numeric, false, 1021;
    FLOAT8 = 701, "float8", "double precision", 8, Numeric, true, 1022;
    UNKNOWN = 705, "unknown", "unknown", -2, Unknown, false, 0;
    BPCHAR = 1042, "bpchar", "character", -1, String, false, 1014;
    VARCHAR = 1043, "varchar", "character varying", -1, String, false, 1015;
    DATE = 1082, "date", "date", 4, DateTime, false, 1182;
    TIME = 1083, "time", "time without time zone", 8, DateTime, false, 1183;
    TIMESTAMP = 1114, "timestamp", "timestamp without time zone", 8, DateTime, false, 1115;
    TIMESTAMPTZ = 1184, "timestamptz", "timestamp with time zone", 8, DateTime, true, 1185;
    INTERVAL = 1186, "interval", "interval", 16, Timespan, true, 1187;
    TIMETZ = 1266, "timetz", "time with time zone", 12, DateTime, false, 1270;
    NUMERIC = 1700, "numeric", "numeric", -1, Numeric, false, 1231;
    REFCURSOR = 1790, "refcursor", "refcursor", -1, User, false, 2201;
    UUID = 2950, "uuid", "uuid", 16, User, false, 2951;
    BIT = 1560, "bit", "bit", -1, BitString, false, 1561;
    VARBIT = 1562, "varbit", "bit varying", -1, BitString, true, 1563;
    INET = 869, "inet", "inet", -1, Network, true, 1041;
    CIDR = 650, "cidr", "cidr", -1, Network, false, 651;
    MACADDR = 829, "macaddr", "macaddr", 6, User, false, 1040;
    MACADDR8 = 774, "macaddr8", "macaddr8", 8, User, false, 775;
    INT4RANGE = 3904, "int4range", "int4range", -1, Range, false, 3905;
    INT8RANGE = 3926, "int8range", "int8range", -1, Range, false, 3927;
    NUMRANGE = 3906, "numrange", "numrange", -1, Range, false, 3907;
    TSRANGE = 3908, "tsrange", "tsrange", -1, Range, false, 3909;
    TSTZRANGE = 3910, "tstzrange", "tstzrange", -1, Range, false, 3911;
    DATERANGE = 3912, "daterange", "daterange", -1, Range, false, 3913;
    INT4MULTIRANGE = 4451, "int4multirange", "int4multirange", -1, Range, false, 6150;
    INT8MULTIRANGE = 4536, "int8multirange", "int8multirange", -1, Range, false, 6157;
    NUMMULTIRANGE = 4532, "nummultirange", "nummultirange", -1, Range, false, 6151;
    TSMULTIRANGE = 4533, "tsmultirange", "tsmultirange", -1, Range, false, 6152;
    TSTZMULTIRANGE = 4534, "tstzmultirange", "tstzmultirange", -1, Range, false, 6153;
    DATEMULTIRANGE = 4535, "datemultirange", "datemultirange", -1, Range, false, 6155;
    XID8 = 5069, "xid8", "xid8", 8, User, false, 271;
    PG_LSN = 3220, "pg_lsn", "pg_lsn", 8, User, false, 3221;
    TID = 27, "tid", "tid", 6, User, false, 1010;
    PG_SNAPSHOT = 5038, "pg_snapshot", "pg_snapshot", -1, User, false, 5039;
    TXID_SNAPSHOT = 2970, "txid_snapshot", "txid_snapshot", -1, User, false, 2949;
    POINT = 600, "point", "point", 16, Geometric, false, 1017;
    LSEG = 601, "lseg", "lseg", 32, Geometric, false, 1018;
    PATH = 602, "path", "path", -1, Geometric, false, 1019;
    BOX = 603, "box", "box", 32, Geometric, false, 1020;
    POLYGON = 604, "polygon", "polygon", -1, Geometric, false, 1027;
    LINE = 628, "line", "line", 24, Geometric, false, 629;
    CIRCLE = 718, "circle", "circle", 24, Geometric, false, 719;
    TSVECTOR = 3614, "tsvector", "tsvector", -1, User, false, 3643;
    TSQUERY = 3615, "tsquery", "tsquery", -1, User, false, 3645;
    MONEY = 790, "money", "money", 8, Numeric, false, 791;
    REGCLASS = 2205, "regclass", "regclass", 4, Numeric, false, 2210;
    REGTYPE = 2206, "regtype", "regtype", 4, Numeric, false, 2211;
    REGNAMESPACE = 4089, "regnamespace", "regnamespace", 4, Numeric, false, 4090;
    REGROLE = 4096, "regrole", "regrole", 4, Numeric, false, 4097;
    REGPROCEDURE = 2202, "regprocedure", "regprocedure", 4, Numeric, false, 2207;
    REGOPER = 2203, "regoper", "regoper", 4, Numeric, false, 2208;
    REGOPERATOR = 2204, "regoperator", "regoperator", 4, Numeric, false, 2209;
    REGCOLLATION = 4191, "regcollation", "regcollation", 4, Numeric, false, 4192;
    ACLITEM = 1033, "aclitem", "aclitem", 12, User, false, 1034;
    REGCONFIG = 3734, "regconfig", "regconfig", 4, Numeric, false, 3735;
    REGDICTIONARY = 3769, "regdictionary", "regdictionary", 4, Numeric, false, 3770;
    RECORD = 2249, "record", "record", -1, Pseudo, false, 2287;
    VOID = 2278, "void", "void", 4, Pseudo, false, 0;
    CSTRING = 2275, "cstring", "cstring", -2, Pseudo, false, 1263;
    TRIGGER = 2279, "trigger", "trigger", 4, Pseudo, false, 0;
    EVENT_TRIGGER = 3838, "event_trigger", "event_trigger", 4, Pseudo, false, 0;
    INTERNAL = 2281, "internal", "internal", 8, Pseudo, false, 0;
    ANY = 2276, "any", "\"any\"", 4, Pseudo, false, 0;
    ANYARRAY = 2277, "anyarray", "anyarray", -1, Pseudo, false, 0;
    ANYELEMENT = 2283, "anyelement", "anyelement", 4, Pseudo, false, 0;
    ANYENUM = 3500, "anyenum", "anyenum", 4, Pseudo, false, 0;
    ANYNONARRAY = 2776, "anynonarray", "anynonarray", 4, Pseudo, false, 0;
    ANYCOMPATIBLE = 5077, "anycompatible", "anycompatible", 4, Pseudo, false, 0;
    ANYCOMPATIBLEARRAY = 5078, "anycompatiblearray", "anycompatiblearray", -1, Pseudo, false, 0;
    ANYRANGE = 3831, "anyrange", "anyrange", -1, Pseudo, false, 0;
    ANYMULTIRANGE = 4537, "anymultirange", "anymultirange", -1, Pseudo, false, 0;
    ANYCOMPATIBLENONARRAY = 5079, "anycompatiblenonarray", "anycompatiblenonarray", 4, Pseudo, false, 0;
    ANYCOMPATIBLERANGE = 5080, "anycompatiblerange", "anycompatiblerange", -1, Pseudo, false, 0;
    ANYCOMPATIBLEMULTIRANGE = 4538, "anycompatiblemultirange", "anycompatiblemultirange", -1, Pseudo, false, 0;
}

/// Range types with the type of their bounds and their multirange type.
const RANGES: [(Oid, Oid, Oid); 6] = [
    (Oid::INT4RANGE, Oid::INT4, Oid::INT4MULTIRANGE),
    (Oid::INT8RANGE, Oid::INT8, Oid::INT8MULTIRANGE),
    (Oid::NUMRANGE, Oid::NUMERIC, Oid::NUMMULTIRANGE),
    (Oid::TSRANGE, Oid::TIMESTAMP, Oid::TSMULTIRANGE),
    (Oid::TSTZRANGE, Oid::TIMESTAMPTZ, Oid::TSTZMULTIRANGE),
    (Oid::DATERANGE, Oid::DATE, Oid::DATEMULTIRANGE),
];

/// Types whose values show as names.
const OBJECT_NAMES: [Oid; 11] = [
    Oid::REGCLASS,
    Oid::REGTYPE,
    Oid::REGPROC,
    Oid::REGPROCEDURE,
    Oid::REGOPER,
    Oid::REGOPERATOR,
    Oid::REGNAMESPACE,
    Oid::REGROLE,
    Oid::REGCOLLATION,
    Oid::REGCONFIG,
    Oid::REGDICTIONARY,
];

impl Oid {
    /// No object.
    pub const INVALID: Oid = Oid(0);

    /// Whether it is no object.
    pub fn is_invalid(&self) -> bool {
        *self == Self::INVALID
    }

    /// What is known of this type; `None` for an OID that is no built-in type.
    pub fn type_info(self) -> Option<&'static TypeInfo> {
        static INDEX: [u8; OIDS] = PLACES;
        let place = usize::from(*INDEX.get(self.0 as usize)?).checked_sub(1)?;
        Some(SCALARS.get(place).unwrap_or_else(|| &ARRAYS[place - SCALARS.len()]))
    }

    /// The array type over this type.
    pub fn array_type(self) -> Option<Oid> {
        if self.is_user_defined() {
            return self.user_array_type();
        }
        self.type_info().map(|info| info.array).filter(|oid| *oid != Self::INVALID)
    }

    /// Whether values of this type are OIDs that show as the names of objects: regclass and its kin.
    pub fn is_object_name(self) -> bool {
        OBJECT_NAMES.contains(&self)
    }

    /// Whether values of this type are held as unsigned numbers of four bytes.
    pub fn is_unsigned(self) -> bool {
        matches!(self, Self::OID | Self::XID | Self::CID) || self.is_object_name()
    }

    /// The type of this range type's bounds.
    pub fn range_subtype(self) -> Option<Oid> {
        if self.is_user_defined() {
            return self.user_range_subtype();
        }
        RANGES.iter().find(|(range, ..)| *range == self).map(|(_, subtype, _)| *subtype)
    }

    /// The multirange type over this range type.
    pub fn multirange_type(self) -> Option<Oid> {
        if self.is_user_defined() {
            return self.user_multirange_type();
        }
        RANGES.iter().find(|(range, ..)| *range == self).map(|(.., multirange)| *multirange)
    }

    /// The range type of this multirange type.
    pub fn range_of_multirange(self) -> Option<Oid> {
        if self.is_user_defined() {
            return self.user_range_of_multirange();
        }
        RANGES.iter().find(|(.., multirange)| *multirange == self).map(|(range, ..)| *range)
    }

    /// Whether values of this type can be sorted and be keys, as those with a default B-tree class can.
    pub fn has_order(self) -> bool {
        !matches!(self, Self::XID | Self::CID) && self.has_equality()
    }

    /// Whether values of this type can be grouped and told apart by DISTINCT. The `=` of geometric types is about sizes.
    pub fn has_equality(self) -> bool {
        let geometric = self.type_info().is_some_and(|info| info.category == Category::Geometric);
        let without = matches!(self, Self::JSON | Self::JSONPATH | Self::XML | Self::PG_SNAPSHOT | Self::TXID_SNAPSHOT)
            || geometric;
        !without && self.element_type().is_none_or(Self::has_equality)
    }

    /// The element type of this array type.
    pub fn element_type(self) -> Option<Oid> {
        if self.is_user_defined() {
            return self.user_element_type();
        }
        self.type_info().map(|info| info.element).filter(|oid| *oid != Self::INVALID)
    }
}

/// Every built-in type, for `pg_type`.
pub fn all_types() -> impl Iterator<Item = &'static TypeInfo> {
    SCALARS.iter().chain(ARRAYS).filter(|info| info.oid != Oid::INVALID)
}

/// When a cast is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CastContext {
    /// Anywhere (`castcontext` i).
    Implicit,
    /// Storing into a column (a).
    Assignment,
    /// Only when asked for (e).
    Explicit,
}
