//! tsvector and tsquery: how text search stores, sends and sorts its values.

use std::str;

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{
    FormatSettings, Oid, SqlType,
    payload::Reader as PayloadReader,
    textsearch::{Item, Lexeme, Place, TsQuery, TsVector, Word, query_key},
    wire::WireReader,
};

fn put_text(text: &str, out: &mut Vec<u8>) {
    out.extend_from_slice(&(text.len() as u32).to_le_bytes());
    out.extend_from_slice(text.as_bytes());
}

fn take_text<'a>(reader: &mut PayloadReader<'a>) -> SqlResult<&'a str> {
    let length = u32::from_le_bytes(reader.array()?) as usize;
    let text = str::from_utf8(reader.take(length)?);
    text.map_err(|_| SqlError::new(SqlState::DataCorrupted, "encoded lexeme is not UTF-8"))
}

fn corrupted() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "encoded tsquery is broken")
}

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidBinaryRepresentation, message)
}

/// Reads text up to its zero byte.
fn text_to_zero<'a>(reader: &mut WireReader<'a>) -> SqlResult<&'a str> {
    let length =
        reader.rest().iter().position(|byte| *byte == 0).ok_or_else(|| invalid("invalid string in message"))?;
    let text = crate::wire::decode_utf8(reader.take(length)?)?;
    reader.take(1)?;
    Ok(text)
}

impl ExtendedValue for TsVector {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::TSVECTOR
    }

    fn oid(&self) -> Oid {
        Oid::TSVECTOR
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        Self::parse(text)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        self.write_to(out);
    }

    /// Shorter vectors come first; of two lexemes the one with positions, with more and with later ones.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        out.extend_from_slice(&(Self::size(self) as u32).to_be_bytes());
        out.extend_from_slice(&(self.lexemes().len() as u32).to_be_bytes());
        for lexeme in self.lexemes() {
            out.push(u8::from(lexeme.places.is_empty()));
            out.extend_from_slice(lexeme.text.as_bytes());
            out.push(0);
            out.extend_from_slice(&(!(lexeme.places.len() as u16)).to_be_bytes());
            for place in &lexeme.places {
                out.extend_from_slice(&(!place.position()).to_be_bytes());
                out.push(!place.weight());
            }
        }
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.lexemes().len() as u32).to_le_bytes());
        for lexeme in self.lexemes() {
            put_text(&lexeme.text, out);
            out.extend_from_slice(&(lexeme.places.len() as u16).to_le_bytes());
            lexeme.places.iter().for_each(|place| out.extend_from_slice(&place.bits().to_le_bytes()));
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let count = reader.count()?;
        let lexemes = (0..count).map(|_| {
            let text = take_text(reader)?.into();
            let count = u16::from_le_bytes(reader.array()?);
            let places = (0..count).map(|_| reader.array().map(|bytes| Place::of_bits(u16::from_le_bytes(bytes))));
            Ok(Lexeme { text, places: places.collect::<SqlResult<_>>()? })
        });
        Self::of_sorted(lexemes.collect::<SqlResult<_>>()?)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32(self.lexemes().len() as u32);
        for lexeme in self.lexemes() {
            out.put_slice(lexeme.text.as_bytes());
            out.put_u8(0);
            out.put_u16(lexeme.places.len() as u16);
            lexeme.places.iter().for_each(|place| out.put_u16(place.bits()));
        }
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let count = reader.int4()?;
        let lexemes = (0..count).map(|_| {
            let text = text_to_zero(reader)?.into();
            let count = u16::from_be_bytes(reader.array()?);
            let places = (0..count).map(|_| reader.array().map(|bytes| Place::of_bits(u16::from_be_bytes(bytes))));
            let places: Vec<Place> = places.collect::<SqlResult<_>>()?;
            let ordered = places.iter().is_sorted_by(|a, b| a.position() < b.position());
            if !ordered || places.first().is_some_and(|place| place.position() == 0) {
                return Err(invalid("position information is misordered"));
            }
            Ok(Lexeme { text, places })
        });
        Self::new(lexemes.collect::<SqlResult<_>>()?)
    }

    fn size(&self) -> usize {
        Self::size(self)
    }
}

/// What items are called in the binary formats: a word, or an operator and its number.
const WORD: u8 = 1;
const OPERATOR: u8 = 2;
const NOT: u8 = 1;
const AND: u8 = 2;
const OR: u8 = 3;
const PHRASE: u8 = 4;

fn operator_number(item: &Item) -> u8 {
    match item {
        Item::Word(_) => 0,
        Item::Not => NOT,
        Item::And => AND,
        Item::Or => OR,
        Item::Phrase(_) => PHRASE,
    }
}

/// A query of items in postfix order, if they are one.
fn query_of(items: Vec<Item>) -> Option<SqlResult<TsQuery>> {
    let mut operands = 0usize;
    for item in &items {
        operands = operands.checked_sub(item.operands())? + 1;
    }
    (operands == usize::from(!items.is_empty())).then(|| TsQuery::new(items))
}

impl ExtendedValue for TsQuery {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::TSQUERY
    }

    fn oid(&self) -> Oid {
        Oid::TSQUERY
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        Self::parse(text)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        self.write_to(out);
    }

    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        query_key(self, out);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.items().len() as u32).to_le_bytes());
        for item in self.items() {
            out.push(operator_number(item));
            match item {
                Item::Word(word) => {
                    out.extend_from_slice(&[word.weights, u8::from(word.prefix)]);
                    put_text(&word.text, out);
                }
                Item::Phrase(distance) => out.extend_from_slice(&distance.to_le_bytes()),
                _ => {}
            }
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let count = reader.count()?;
        let items = (0..count).map(|_| {
            Ok(match reader.array()? {
                [0] => {
                    let [weights, prefix] = reader.array()?;
                    Item::Word(Word { text: take_text(reader)?.into(), weights, prefix: prefix != 0 })
                }
                [NOT] => Item::Not,
                [AND] => Item::And,
                [OR] => Item::Or,
                [PHRASE] => Item::Phrase(u16::from_le_bytes(reader.array()?)),
                _ => return Err(corrupted()),
            })
        });
        query_of(items.collect::<SqlResult<_>>()?).ok_or_else(corrupted)?
    }

    /// Operators come before their operands, the right one first.
    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32(self.items().len() as u32);
        for item in self.items().iter().rev() {
            if let Item::Word(word) = item {
                out.put_slice(&[WORD, word.weights, u8::from(word.prefix)]);
                out.put_slice(word.text.as_bytes());
                out.put_u8(0);
                continue;
            }
            out.put_slice(&[OPERATOR, operator_number(item)]);
            if let Item::Phrase(distance) = item {
                out.put_u16(*distance);
            }
        }
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let count = reader.int4()?;
        let items = (0..count).map(|_| {
            let [kind] = reader.array()?;
            if kind == WORD {
                let [weights, prefix] = reader.array()?;
                if weights > 15 {
                    return Err(invalid("invalid tsquery: invalid weight bitmap"));
                }
                return Ok(Item::Word(Word { text: text_to_zero(reader)?.into(), weights, prefix: prefix != 0 }));
            }
            Ok(match reader.array()? {
                [NOT] => Item::Not,
                [AND] => Item::And,
                [OR] => Item::Or,
                [PHRASE] => Item::Phrase(u16::from_be_bytes(reader.array()?)),
                [number] => return Err(invalid(&format!("invalid tsquery: unrecognized operator type {number}"))),
            })
        });
        let mut items = items.collect::<SqlResult<Vec<_>>>()?;
        items.reverse();
        query_of(items).ok_or_else(|| invalid("malformed tsquery: operand not found"))?
    }

    fn size(&self) -> usize {
        Self::size(self)
    }
}
