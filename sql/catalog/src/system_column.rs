//! Columns that every table has without showing them: where a row is, and who wrote it.
//!
//! `SELECT *` leaves them out, and a statement that names none pays nothing for them. They stand behind the table's own columns, in
//! the order below. Only `xmin` is stored with a row; `ctid` is made of its key. A row is replaced at once here, so `xmax` is 0 but
//! for rows that ON CONFLICT DO UPDATE has changed, as people tell these from new ones.

use types::{Datum, Extended, Oid, SqlType};

use crate::{ColumnId, key};

/// The number of a transaction that every snapshot sees: that of rows whose writer is not known.
pub const FROZEN: u32 = 2;

/// A column that every table has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SystemColumn {
    /// OID of the table that holds the row.
    TableOid,
    /// Number of the transaction that wrote the row.
    Xmin,
    /// Number of the transaction that locked or removed it.
    Xmax,
    /// Command of the writing transaction.
    Cmin,
    /// Command of the removing transaction.
    Cmax,
    /// Place of the row in its table.
    Ctid,
}

impl SystemColumn {
    /// All of them, in order.
    pub const ALL: [Self; 6] = [Self::TableOid, Self::Xmin, Self::Xmax, Self::Cmin, Self::Cmax, Self::Ctid];

    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::TableOid => "tableoid",
            Self::Xmin => "xmin",
            Self::Xmax => "xmax",
            Self::Cmin => "cmin",
            Self::Cmax => "cmax",
            Self::Ctid => "ctid",
        }
    }

    /// Its type.
    pub const fn sql_type(self) -> SqlType {
        SqlType::new(match self {
            Self::TableOid => Oid::OID,
            Self::Xmin | Self::Xmax => Oid::XID,
            Self::Cmin | Self::Cmax => Oid::CID,
            Self::Ctid => Oid::TID,
        })
    }

    /// Its number among the table's columns, which is negative.
    pub const fn number(self) -> ColumnId {
        let number: i16 = match self {
            Self::TableOid => -6,
            Self::Cmax => -5,
            Self::Xmax => -4,
            Self::Cmin => -3,
            Self::Xmin => -2,
            Self::Ctid => -1,
        };
        ColumnId(number.cast_unsigned())
    }

    /// The column of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|column| column.name() == name)
    }

    /// What rows read as that do not say.
    pub fn missing(self, table: Oid) -> Datum {
        match self {
            Self::TableOid => Datum::Oid(table.0),
            Self::Xmin => Datum::Oid(FROZEN),
            Self::Xmax | Self::Cmin | Self::Cmax => Datum::Oid(0),
            Self::Ctid => Datum::Null,
        }
    }

    const fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// Some of these columns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SystemColumns(u8);

impl SystemColumns {
    /// Those whose names stand in a text, whatever they mean there.
    pub fn named_in(text: &str) -> Self {
        let bytes = text.as_bytes();
        let mut found = Self::default();
        for at in 0..bytes.len().saturating_sub(3) {
            if !matches!(bytes[at] | 0x20, b't' | b'x' | b'c') {
                continue;
            }
            let stands_here = |column: &SystemColumn| {
                let name = column.name().as_bytes();
                bytes.get(at..at + name.len()).is_some_and(|part| part.eq_ignore_ascii_case(name))
            };
            found.0 |= SystemColumn::ALL.iter().find(|column| stands_here(column)).map_or(0, |column| column.bit());
        }
        found
    }

    /// One of them.
    pub const fn only(column: SystemColumn) -> Self {
        Self(column.bit())
    }

    /// Whether there is none.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// How many there are.
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// The columns, in order.
    pub fn iter(self) -> impl Iterator<Item = SystemColumn> {
        SystemColumn::ALL.into_iter().filter(move |column| self.0 & column.bit() != 0)
    }

    /// What they say of a row that was just written.
    pub fn values(self, row: &WrittenRow<'_>) -> Vec<Datum> {
        let value = |column| match column {
            SystemColumn::Xmin => Datum::Oid(row.writer),
            SystemColumn::Xmax if row.was_there => Datum::Oid(row.writer),
            SystemColumn::Ctid => place(row.key),
            other => other.missing(row.table),
        };
        self.iter().map(value).collect()
    }
}

/// Where and by whom a row was written.
#[derive(Clone, Copy, Debug)]
pub struct WrittenRow<'r> {
    /// The table that holds it.
    pub table: Oid,
    /// Its key.
    pub key: &'r [u8],
    /// The transaction's number.
    pub writer: u32,
    /// ON CONFLICT DO UPDATE found it there.
    pub was_there: bool,
}

/// The system columns of OLD or NEW in a trigger, beyond what the table says.
#[derive(Clone, Debug)]
pub struct RowVersion {
    pub ctid: Datum,
    pub xmin: u32,
}

impl RowVersion {
    /// Of the row with this key that a transaction has written.
    pub fn stored(key: &[u8], writer: u32) -> Self {
        Self { ctid: place(key), xmin: writer }
    }

    /// Of a row that is not written yet, or is a view's.
    pub fn unstored() -> Self {
        Self { ctid: Datum::Null, xmin: 0 }
    }

    /// The value of a system column of `row`, which is NULL if the event has no such row.
    pub fn value(&self, column: SystemColumn, table: Oid, row: &Datum) -> Datum {
        match column {
            _ if row.is_null() => Datum::Null,
            SystemColumn::Ctid => self.ctid.clone(),
            SystemColumn::Xmin => Datum::Oid(self.xmin),
            other => other.missing(table),
        }
    }
}

/// The `ctid` of the row with this key.
pub fn place(key: &[u8]) -> Datum {
    Datum::Extended(Extended::from(types::extended::Tid::of_key(key::own_part(key))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_wherever_they_stand() {
        let names = |text| SystemColumns::named_in(text).iter().map(SystemColumn::name).collect::<Vec<_>>();
        assert_eq!(names("select a from t where b"), [""; 0]);
        assert_eq!(names("select T.CTID, xmin"), ["xmin", "ctid"]);
        assert_eq!(names("tableoid"), ["tableoid"]);
    }
}
