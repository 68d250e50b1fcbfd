//! Values of the types that are met less often: bit strings, network addresses, money, ranges.
//!
//! [`Datum`](crate::Datum) has one variant for all of them, so that code which looks at every kind of value needs one
//! arm. What a type knows of its values is an implementation of [`ExtendedValue`]; a new type is a line in the table
//! below and such an implementation, its OIDs in `types`, its functions in `functions`.
//!
//! # Invariants
//! * A value knows its type: [`Extended::oid`] does not depend on the plan.
//! * Order, equality and hash are those of the canonical key, so keys, joins and comparisons cannot disagree.
//! * Tags are part of the disk format: never reuse one.

mod bits;
mod citext;
mod collated;
mod cube;
mod fixed;
mod geometry;
mod hstore;
mod isn;
mod ltree;
mod mac;
mod money;
mod multirange;
mod network;
mod path;
mod place;
mod place_handles;
mod position;
mod range;
mod search;
mod span;
mod sparse_vector;
mod transaction;
mod vector;
mod xml;

use std::{cmp::Ordering, fmt::Debug};

pub use bits::BitString;
use bytes::BytesMut;
pub use citext::CiText;
pub use collated::Collated;
pub use cube::Cube;
pub use geometry::{Circle, Geometry, Line, Path, Point, Polygon, Rectangle, Segment, fuzzy, hypotenuse, is_inside};
pub use hstore::{Hstore, Pair, null_key};
pub use isn::{Article, article_cast};
pub use ltree::{Lquery, Ltree, Ltxtquery};
pub use mac::{Mac, Mac8};
pub use money::Money;
pub use multirange::Multirange;
pub use network::Network;
pub use path::PathValue;
pub use place::Tid;
pub use position::Lsn;
pub use range::Range;
pub use span::{Cut, Side, Span, lower_cut, upper_cut};
pub use sparse_vector::SparseVector;
use sql_error::{SqlError, SqlResult, SqlState};
pub(crate) use transaction::parse_c_number;
pub use transaction::{TransactionId, TransactionSnapshot};
pub use vector::{DenseVector, HalfVector, Vector};
pub use xml::Xml;

use crate::{
    CastContext, FormatSettings, Oid, SqlType,
    datetime::Now,
    payload::Reader as PayloadReader,
    textsearch::{TsQuery, TsVector},
    wire::WireReader,
};

/// What reading a value from text depends on.
#[derive(Clone, Copy, Debug)]
pub struct Reading<'a> {
    /// DateStyle and its like.
    pub settings: &'a FormatSettings,
    /// The transaction's time, for `now`.
    pub now: Now,
    /// Whether what does not fit is cut or fails.
    pub context: CastContext,
}

/// What a type says of its values.
pub trait ExtendedValue: Sized + Clone + Debug {
    /// Whether the values of a type are of this kind.
    fn is_type(oid: Oid) -> bool;
    /// The value's type.
    fn oid(&self) -> Oid;
    /// The input function; applies the modifier.
    fn read(text: &str, sql_type: SqlType, reading: Reading<'_>) -> SqlResult<Self>;
    /// The output function.
    fn write(&self, settings: &FormatSettings, out: &mut String);
    /// Applies a length.
    fn fit(self, _to: SqlType, _context: CastContext) -> SqlResult<Self> {
        Ok(self)
    }
    /// Canonical bytes, prefix-free: equal exactly for equal values, in the order of the values. 0A000 for a type that
    /// has no order.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()>;
    /// Appends what is stored in rows.
    fn encode(&self, out: &mut Vec<u8>);
    /// Reads what `encode` has written.
    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self>;
    /// Appends the binary format of the protocol.
    fn send(&self, out: &mut BytesMut) -> SqlResult<()>;
    /// Reads the binary format of the protocol.
    fn receive(reader: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self>;
    /// Bytes that PostgreSQL stores (`pg_column_size`).
    fn size(&self) -> usize;
}

macro_rules! extended {
    ($($(#[$doc:meta])* $variant:ident($value:ident) = $tag:literal;)*) => {
        /// A value of one of the less common types.
        #[derive(Clone, Debug)]
        pub enum Extended { $($(#[$doc])* $variant($value),)* }

        $(impl From<$value> for Extended {
            fn from(value: $value) -> Self {
                Self::$variant(value)
            }
        }

        impl Variant for $value {
            #[inline]
            fn of(value: &Extended) -> Option<&Self> {
                match value { Extended::$variant(value) => Some(value), _ => None }
            }
        })*

        /// Evaluates `$body` with `$inner` bound to whatever value there is.
        macro_rules! each {
            ($self:expr, $inner:ident => $body:expr) => { match $self { $(Extended::$variant($inner) => $body,)* } };
        }

        impl Extended {
            /// Reads a value of a type from text; `None` if its values are not of this kind.
            pub(crate) fn read(sql_type: SqlType, text: &str, reading: Reading<'_>) -> Option<SqlResult<Self>> {
                $(if $value::is_type(sql_type.oid) {
                    return Some($value::read(text, sql_type, reading).map(Self::$variant));
                })*
                None
            }

            /// Reads a value of a type in binary; `None` if its values are not of this kind.
            pub(crate) fn receive(oid: Oid, reader: &mut WireReader<'_>) -> Option<SqlResult<Self>> {
                $(if $value::is_type(oid) {
                    return Some($value::receive(reader, oid).map(Self::$variant));
                })*
                None
            }

            /// Reads what `encode` has written.
            pub(crate) fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
                let [tag] = reader.array()?;
                match tag {
                    $($tag => $value::decode(reader).map(Self::$variant),)*
                    _ => Err(SqlError::new(SqlState::DataCorrupted, "encoded value has an unknown type")),
                }
            }

            /// Whether the values of a type are of these.
            pub fn is_type(oid: Oid) -> bool {
                $($value::is_type(oid))||*
            }

            fn tag(&self) -> u8 {
                match self { $(Self::$variant(_) => $tag,)* }
            }

            /// Applies a length or precision.
            pub(crate) fn fit(self, to: SqlType, context: CastContext) -> SqlResult<Self> {
                match self { $(Self::$variant(value) => value.fit(to, context).map(Self::$variant),)* }
            }
        }
    };
}

/// A value that `Extended` can hold.
pub trait Variant: ExtendedValue + Into<Extended> {
    /// The value, if it is of this kind.
    fn of(value: &Extended) -> Option<&Self>;
}

extended! {
    /// bit, bit varying
    Bits(BitString) = 1;
    /// inet, cidr
    Network(Network) = 2;
    /// macaddr
    Mac(Mac) = 3;
    /// macaddr8
    Mac8(Mac8) = 4;
    /// money
    Money(Money) = 5;
    /// int4range and its like
    Range(Range) = 6;
    /// int4multirange and its like
    Multirange(Multirange) = 7;
    /// pg_lsn
    Lsn(Lsn) = 8;
    // 9 was a tid of 6 bytes.
    /// tid
    Tid(Tid) = 13;
    /// xid8
    TransactionId(TransactionId) = 10;
    /// pg_snapshot, txid_snapshot
    TransactionSnapshot(TransactionSnapshot) = 11;
    /// point, lseg, box, line, circle, path, polygon
    Geometry(Geometry) = 12;
    /// jsonpath
    JsonPath(PathValue) = 20;
    /// tsvector
    SearchVector(TsVector) = 21;
    /// tsquery
    SearchQuery(TsQuery) = 22;
    /// xml
    Xml(Xml) = 23;
    /// citext
    CiText(CiText) = 24;
    /// hstore
    Hstore(Hstore) = 25;
    /// ltree
    Ltree(Ltree) = 26;
    /// lquery
    Lquery(Lquery) = 27;
    /// ltxtquery
    Ltxtquery(Ltxtquery) = 28;
    /// ean13, upc and the types of ISBN, ISMN and ISSN
    Article(Article) = 29;
    /// vector
    Vector(Vector) = 30;
    /// A value with its sort key
    Collated(Collated) = 31;
    /// cube
    Cube(Cube) = 32;
    /// halfvec
    HalfVector(HalfVector) = 33;
    /// sparsevec
    SparseVector(SparseVector) = 34;
}

impl Extended {
    /// The value's type.
    pub fn oid(&self) -> Oid {
        each!(self, value => value.oid())
    }

    /// Appends what the type's output function prints.
    pub fn write(&self, settings: &FormatSettings, out: &mut String) {
        each!(self, value => value.write(settings, out));
    }

    /// Appends the canonical key.
    pub fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        each!(self, value => value.write_key(out))
    }

    /// Appends what is stored in rows.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.tag());
        each!(self, value => value.encode(out));
    }

    /// Appends the binary format of the protocol.
    pub fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        each!(self, value => value.send(out))
    }

    /// Bytes that PostgreSQL stores.
    pub fn size(&self) -> usize {
        each!(self, value => value.size())
    }

    /// Whether two values are of one kind, so that they have an order.
    pub fn is_like(&self, other: &Self) -> bool {
        self.tag() == other.tag()
    }

    /// Bytes by which values are ordered, compared and hashed. Types without an order get one here that nobody sees:
    /// the binder refuses to sort them.
    pub fn key(&self) -> Vec<u8> {
        let mut key = Vec::with_capacity(24);
        if self.write_key(&mut key).is_err() {
            key.clear();
            self.encode(&mut key);
        }
        key
    }

    /// The order of two values of one type.
    pub fn order(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Money(a), Self::Money(b)) => a.cmp(b),
            _ => self.key().cmp(&other.key()),
        }
    }
}

/// The type of a value.
pub fn type_of(value: &impl ExtendedValue) -> Oid {
    value.oid()
}

/// 22003 naming the type.
#[cold]
pub fn out_of_range(kind: &str) -> SqlError {
    SqlError::new(SqlState::NumericValueOutOfRange, format!("{kind} out of range"))
}

#[cfg(test)]
mod tests;
