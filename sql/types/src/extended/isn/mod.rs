//! Numbers of articles, of the extension isn: EAN13, UPC, ISBN, ISMN and ISSN.
//!
//! All of them are numbers of 13 digits. The types differ in which they accept and in how they write them; ISBN, ISMN, ISSN and UPC
//! have two, one for the whole number and one for the short form.

mod groups;
mod read;

use bytes::BytesMut;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    CastContext, FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, type_names::type_name,
    wire::WireReader,
};

/// Who gives out a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standard {
    Ean13,
    Isbn,
    Ismn,
    Issn,
    Upc,
}

impl Standard {
    /// What a number is by its first twelve digits.
    fn of(beginning: u64) -> Self {
        match (beginning / 1_000_000_000, beginning / 100_000_000) {
            (977, _) => Self::Issn,
            (_, 9790) => Self::Ismn,
            (978 | 979, _) => Self::Isbn,
            (0..100, _) => Self::Upc,
            _ => Self::Ean13,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Ean13 => "EAN13",
            Self::Isbn => "ISBN",
            Self::Ismn => "ISMN",
            Self::Issn => "ISSN",
            Self::Upc => "UPC",
        }
    }
}

/// The types, with what they accept and whether they write the short form.
const TYPES: [(Oid, Standard, bool); 8] = [
    (Oid::EAN13, Standard::Ean13, false),
    (Oid::ISBN13, Standard::Isbn, false),
    (Oid::ISMN13, Standard::Ismn, false),
    (Oid::ISSN13, Standard::Issn, false),
    (Oid::ISBN, Standard::Isbn, true),
    (Oid::ISMN, Standard::Ismn, true),
    (Oid::ISSN, Standard::Issn, true),
    (Oid::UPC, Standard::Upc, true),
];

fn known(oid: Oid) -> Option<(Standard, bool)> {
    TYPES.iter().find(|(known, ..)| *known == oid).map(|(_, standard, short)| (*standard, *short))
}

/// How values of one of the types become such of another one.
pub fn article_cast(from: Oid, to: Oid) -> Option<CastContext> {
    match (known(from)?.0, known(to)?.0) {
        (Standard::Ean13, _) => Some(CastContext::Explicit),
        (given, wanted) => (given == wanted || wanted == Standard::Ean13).then_some(CastContext::Assignment),
    }
}

/// A number of an article.
#[derive(Clone, Copy, Debug)]
pub struct Article {
    /// Its type.
    oid: Oid,
    /// The 13 digits, of which the last one is right.
    number: u64,
    /// It was written with a mark that its last digit was wrong.
    marked: bool,
}

impl Article {
    /// Whether nobody has marked it as wrong.
    pub fn is_valid(&self) -> bool {
        !self.marked
    }

    /// The same number without the mark.
    pub fn made_valid(&self) -> Self {
        Self { marked: false, ..*self }
    }

    /// The number as another type has it; `None` if that is no type of such numbers, 22P02 if it takes others only.
    pub fn retyped(&self, to: Oid) -> SqlResult<Option<Self>> {
        let Some((wanted, _)) = known(to) else { return Ok(None) };
        let found = Standard::of(self.number / 10);
        if wanted != Standard::Ean13 && wanted != found {
            let found = if found == Standard::Ean13 { "EAN13".to_owned() } else { format!("EAN13({})", found.name()) };
            return Err(read::other_standard(&found, wanted, &format!("{:013}", self.number)));
        }
        Ok(Some(Self { oid: to, ..*self }))
    }

    /// One number for all: those that are marked come behind the same ones without a mark.
    fn key(&self) -> u64 {
        self.number << 1 | u64::from(self.marked)
    }
}

/// 42883: the types have no binary format.
fn no_format(direction: &str, oid: Oid) -> SqlError {
    let message = format!("no binary {direction} function available for type {}", type_name(oid));
    SqlError::new(SqlState::UndefinedFunction, message)
}

impl ExtendedValue for Article {
    fn is_type(oid: Oid) -> bool {
        known(oid).is_some()
    }

    fn oid(&self) -> Oid {
        self.oid
    }

    fn read(text: &str, sql_type: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        let wanted = known(sql_type.oid).map_or(Standard::Ean13, |(standard, _)| standard);
        let (number, marked) = read::read(text, wanted)?;
        Ok(Self { oid: sql_type.oid, number, marked })
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        let whole = groups::hyphenated(self.number);
        let digits = format!("{:013}", self.number);
        match known(self.oid) {
            Some((Standard::Upc, _)) => return out.push_str(&digits[1..]),
            Some((Standard::Issn, true)) => {
                let check = char::from(read::check_sign(&digits.as_bytes()[3..10]));
                return out.push_str(&format!("{}-{}{check}", &digits[3..7], &digits[7..10]));
            }
            // Only the numbers that begin with 978 have a short form.
            Some((Standard::Isbn, true)) if whole.starts_with("978-") => {
                out.push_str(&whole[4..whole.len() - 1]);
                out.push(char::from(read::check_sign(&digits.as_bytes()[3..12])));
            }
            Some((Standard::Ismn, true)) => {
                out.push_str("M-");
                out.push_str(whole.strip_prefix("979-0-").unwrap_or(&whole));
            }
            _ => out.push_str(&whole),
        }
        if self.marked {
            out.push('!');
        }
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        out.extend_from_slice(&self.key().to_be_bytes());
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.oid.0.to_le_bytes());
        out.extend_from_slice(&self.key().to_le_bytes());
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let oid = Oid(u32::from_le_bytes(reader.array()?));
        let key = u64::from_le_bytes(reader.array()?);
        if known(oid).is_none() || key >> 1 >= 10_u64.pow(13) {
            return Err(SqlError::new(SqlState::DataCorrupted, "encoded number of an article is damaged"));
        }
        Ok(Self { oid, number: key >> 1, marked: key & 1 == 1 })
    }

    fn send(&self, _: &mut BytesMut) -> SqlResult<()> {
        Err(no_format("output", self.oid))
    }

    fn receive(_: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self> {
        Err(no_format("input", oid))
    }

    fn size(&self) -> usize {
        8
    }
}
