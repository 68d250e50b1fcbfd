//! OIDs of user-defined types: the number alone tells what a type is, its array type and its element.
//!
//! So everything below the binder (rows, keys, Arrow arrays, shards) works on user-defined types without a catalog.
//!
//! * `0x8000_0000 | r` is the type of the rows of the relation `r`, a composite type's too; `0xC000_0000 | r` its array.
//! * `0x7kkn_nnnn` are enum, domain and range types, of which the catalog gives out numbers, and types of extensions, which have
//!   fixed ones. Bits 26 and 27 are the kind, bits 2 to 25 the number; the lowest two tell the type (0), its array (1), a range's
//!   multirange (2) and the array of those (3). The upper half of a range type's number is the OID of its subtype, which is a
//!   built-in type, or says which type of an extension it is (`EXTENSION_SUBTYPES`).
//!
//! Other objects have OIDs below ([`OBJECT_OIDS_END`]). The layout is part of the disk format.

use crate::{Category, Oid};

/// OIDs of objects other than user-defined types lie below, and ids of storage too.
pub const OBJECT_OIDS_END: u32 = MADE;

const MADE: u32 = 0x7000_0000;
const ROWS: u32 = 0x8000_0000;
const ROW_ARRAY: u32 = 0x4000_0000;
const KIND_SHIFT: u32 = 26;
const NUMBER_SHIFT: u32 = 2;
const ARRAY: u32 = 1;
const MULTIRANGE: u32 = 2;
/// Bits of a range type's number that tell types of one subtype apart.
const RANGE_BITS: u32 = 11;
/// Subtypes of ranges from here on are the types of extensions, by their numbers. No built-in type has such an OID.
const EXTENSION_SUBTYPES: u32 = 0x1F00;
/// What the upper half of a range type's number can hold.
const SUBTYPES_END: u32 = UserType::NUMBERS >> RANGE_BITS;

/// What a user-defined type is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UserType {
    /// CREATE TYPE … AS ENUM
    Enum = 0,
    /// CREATE DOMAIN. No value has such a type: below the binder a domain is its base type.
    Domain = 1,
    /// CREATE TYPE … AS RANGE
    Range = 2,
    /// A type of an extension, whose OID is the same everywhere
    Base = 3,
    /// Rows of a table or view, or a type made by CREATE TYPE … AS (…).
    Row,
}

impl UserType {
    /// How many types of one kind there can ever be.
    pub const NUMBERS: u32 = 1 << (KIND_SHIFT - NUMBER_SHIFT);

    /// How many range types there can be over one subtype.
    pub const RANGES: u32 = 1 << RANGE_BITS;

    /// The OID of a range type over a subtype, with a number below [`Self::RANGES`]. `None` if no range can be made of it: its OID
    /// must tell what its bounds are.
    pub fn range_oid(subtype: Oid, number: u32) -> Option<Oid> {
        debug_assert!(number < Self::RANGES, "{number}");
        let (held, end) = match subtype.user_type() {
            Some(Self::Base) => (EXTENSION_SUBTYPES + subtype.user_number(), SUBTYPES_END),
            _ => (subtype.0, EXTENSION_SUBTYPES),
        };
        (held < end).then(|| Self::Range.oid(held << RANGE_BITS | number))
    }

    /// The OID of an enum, domain or range type with a number below [`Self::NUMBERS`]. Types of rows have their relation's.
    pub fn oid(self, number: u32) -> Oid {
        debug_assert!(self != Self::Row && number < Self::NUMBERS, "{self:?} {number}");
        Oid(MADE | (self as u32) << KIND_SHIFT | number << NUMBER_SHIFT)
    }
}

impl Oid {
    /// citext
    pub const CITEXT: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 1 << NUMBER_SHIFT);
    /// hstore
    pub const HSTORE: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 2 << NUMBER_SHIFT);
    /// ltree
    pub const LTREE: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 3 << NUMBER_SHIFT);
    /// lquery
    pub const LQUERY: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 4 << NUMBER_SHIFT);
    /// ltxtquery
    pub const LTXTQUERY: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 5 << NUMBER_SHIFT);
    /// ean13
    pub const EAN13: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 6 << NUMBER_SHIFT);
    /// isbn13
    pub const ISBN13: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 7 << NUMBER_SHIFT);
    /// ismn13
    pub const ISMN13: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 8 << NUMBER_SHIFT);
    /// issn13
    pub const ISSN13: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 9 << NUMBER_SHIFT);
    /// isbn
    pub const ISBN: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 10 << NUMBER_SHIFT);
    /// ismn
    pub const ISMN: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 11 << NUMBER_SHIFT);
    /// issn
    pub const ISSN: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 12 << NUMBER_SHIFT);
    /// upc
    pub const UPC: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 13 << NUMBER_SHIFT);
    /// vector
    pub const VECTOR: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 14 << NUMBER_SHIFT);
    /// A value with its sort key, inside plans
    pub const COLLATED: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 15 << NUMBER_SHIFT);
    /// cube
    pub const CUBE: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 16 << NUMBER_SHIFT);
    /// halfvec
    pub const HALFVEC: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 17 << NUMBER_SHIFT);
    /// sparsevec
    pub const SPARSEVEC: Oid = Oid(MADE | (UserType::Base as u32) << KIND_SHIFT | 18 << NUMBER_SHIFT);
    /// ltree[]
    pub const LTREE_ARRAY: Oid = Oid(Self::LTREE.0 | ARRAY);
    /// lquery[]
    pub const LQUERY_ARRAY: Oid = Oid(Self::LQUERY.0 | ARRAY);

    /// What kind of user-defined type this is; `None` for an array type, a built-in type and what is no type.
    pub fn user_type(self) -> Option<UserType> {
        if self.0 >= ROWS {
            return (self.0 & ROW_ARRAY == 0).then_some(UserType::Row);
        }
        if self.0 < MADE || self.0 & ARRAY != 0 {
            return None;
        }
        match self.0 >> KIND_SHIFT & 3 {
            0 => Some(UserType::Enum),
            1 => Some(UserType::Domain),
            2 if self.0 & MULTIRANGE == 0 => Some(UserType::Range),
            3 if self.0 & MULTIRANGE == 0 => Some(UserType::Base),
            _ => None,
        }
    }

    /// Whether this is an enum type.
    pub fn is_enum(self) -> bool {
        self.user_type() == Some(UserType::Enum)
    }

    /// Whether values of this type are rows: `record`, or the type of a relation's rows.
    pub fn is_row(self) -> bool {
        self == Self::RECORD || self.row_relation().is_some()
    }

    /// Whether this is a user-defined type or an array of one.
    pub fn is_user_defined(self) -> bool {
        self.0 >= MADE
    }

    /// The type of the rows of the relation with this OID; `None` once OIDs are too large to leave room for it.
    pub fn row_type(self) -> Option<Self> {
        (self != Self::INVALID && self.0 < ROW_ARRAY).then_some(Self(ROWS | self.0))
    }

    /// The relation whose rows have this type.
    pub fn row_relation(self) -> Option<Self> {
        (self.user_type() == Some(UserType::Row)).then_some(Self(self.0 & !ROWS))
    }

    /// The multirange type of a user-defined range type.
    pub(crate) fn user_multirange_type(self) -> Option<Self> {
        (self.user_type() == Some(UserType::Range)).then_some(Self(self.0 | MULTIRANGE))
    }

    pub(crate) fn user_range_subtype(self) -> Option<Self> {
        let held = (self.user_type() == Some(UserType::Range)).then(|| self.user_number() >> RANGE_BITS)?;
        Some(held.checked_sub(EXTENSION_SUBTYPES).map_or(Self(held), |number| UserType::Base.oid(number)))
    }

    /// The number that an enum, domain or range type, or a type of an extension has among those of its kind.
    pub const fn user_number(self) -> u32 {
        self.0 >> NUMBER_SHIFT & (UserType::NUMBERS - 1)
    }

    /// The range type of a user-defined multirange type.
    pub(crate) fn user_range_of_multirange(self) -> Option<Self> {
        if self.0 >= ROWS || self.0 & (MULTIRANGE | ARRAY) != MULTIRANGE {
            return None;
        }
        let range = Self(self.0 & !MULTIRANGE);
        (range.user_type() == Some(UserType::Range)).then_some(range)
    }

    pub(crate) fn user_array_type(self) -> Option<Self> {
        if self.user_range_of_multirange().is_some() {
            return Some(Self(self.0 | ARRAY));
        }
        match self.user_type()? {
            UserType::Row => Some(Self(self.0 | ROW_ARRAY)),
            UserType::Enum | UserType::Domain | UserType::Range | UserType::Base => Some(Self(self.0 | ARRAY)),
        }
    }

    pub(crate) fn user_element_type(self) -> Option<Self> {
        if self.0 >= ROWS {
            return (self.0 & ROW_ARRAY != 0).then_some(Self(self.0 & !ROW_ARRAY));
        }
        (self.0 >= MADE && self.0 & ARRAY != 0).then_some(Self(self.0 & !ARRAY))
    }

    /// The category that steers implicit conversion, and whether the type is preferred in it; `None` for what is no type.
    pub fn category(self) -> Option<(Category, bool)> {
        if self.is_user_defined() {
            return Some((
                match self.user_type() {
                    None if self.user_range_of_multirange().is_some() => Category::Range,
                    None => Category::Array,
                    Some(UserType::Enum) => Category::Enum,
                    Some(UserType::Row) => Category::Composite,
                    Some(UserType::Range) => Category::Range,
                    Some(UserType::Base) if self == Self::CITEXT => Category::String,
                    Some(UserType::Domain | UserType::Base) => Category::User,
                },
                false,
            ));
        }
        self.type_info().map(|info| (info.category, info.preferred))
    }

    /// `typlen`: bytes of a value as PostgreSQL has it, or -1 when variable.
    pub fn type_length(self) -> i16 {
        if self.is_enum() { 4 } else { self.type_info().map_or(-1, |info| info.length) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_oid_tells_kind_array_and_element() {
        for kind in [UserType::Enum, UserType::Domain, UserType::Range, UserType::Base] {
            for number in [0, 1, UserType::NUMBERS - 1] {
                let oid = kind.oid(number);
                let array = oid.array_type().expect("it has arrays");
                assert_eq!(oid.user_type(), Some(kind));
                assert_eq!((array.element_type(), array.user_type(), array.array_type()), (Some(oid), None, None));
                assert_eq!(oid.element_type(), None);
            }
        }
        let range = UserType::Range.oid(7);
        let multirange = range.multirange_type().expect("a range has multiranges");
        assert_eq!(multirange.array_type().and_then(Oid::element_type), Some(multirange));
        assert_ne!(multirange.array_type(), range.array_type());
        let texts = UserType::range_oid(Oid::TEXT, 3).expect("text is built in");
        assert_eq!((texts.range_subtype(), texts.user_type()), (Some(Oid::TEXT), Some(UserType::Range)));
        assert_eq!(texts.multirange_type().and_then(Oid::range_of_multirange), Some(texts));
        let texts = UserType::range_oid(Oid::CITEXT, 3).expect("types of extensions can be subtypes");
        assert_eq!((texts.range_subtype(), texts.user_type()), (Some(Oid::CITEXT), Some(UserType::Range)));
        assert_eq!(UserType::range_oid(UserType::Enum.oid(1), 0), None);
    }

    #[test]
    fn relations_have_types_of_rows() {
        let row = Oid(16_400).row_type().expect("there is room");
        assert_eq!((row.user_type(), row.row_relation()), (Some(UserType::Row), Some(Oid(16_400))));
        assert_eq!(row.array_type().and_then(Oid::element_type), Some(row));
        assert!(row.is_row() && Oid::RECORD.is_row() && !Oid::INT4.is_row());
        assert_eq!(Oid(ROW_ARRAY).row_type(), None);
        assert_eq!((Oid(16_400).user_type(), Oid::INT4.user_type()), (None, None));
    }
}
