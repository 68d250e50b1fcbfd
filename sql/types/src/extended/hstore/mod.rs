//! hstore, of the extension of that name: texts, or NULLs, under keys.
//!
//! # Invariant
//! Every key is there once, and keys are in PostgreSQL's order: shorter ones first, then by their bytes.

mod text;

use std::{str, sync::Arc};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, wire::WireReader};

/// A key with its value; `None` is NULL.
pub type Pair = (Arc<str>, Option<Arc<str>>);

/// A value of hstore.
#[derive(Clone, Debug, Default)]
pub struct Hstore(Arc<[Pair]>);

/// What stands in place of the length of a NULL.
const NULL_LENGTH: u32 = u32::MAX;

fn order(key: &str) -> (usize, &[u8]) {
    (key.len(), key.as_bytes())
}

impl Hstore {
    /// Of pairs with equal keys the first one counts.
    pub fn new(mut pairs: Vec<Pair>) -> Self {
        pairs.sort_by(|(a, _), (b, _)| order(a).cmp(&order(b)));
        pairs.dedup_by(|(later, _), (first, _)| later == first);
        Self(pairs.into())
    }

    /// All pairs, by their keys.
    pub fn pairs(&self) -> &[Pair] {
        &self.0
    }

    /// What stands under a key: `None` if it is not there.
    pub fn get(&self, key: &str) -> Option<&Option<Arc<str>>> {
        let at = self.0.binary_search_by(|(known, _)| order(known).cmp(&order(key))).ok()?;
        Some(&self.0[at].1)
    }

    /// The pairs that a condition holds for.
    pub fn filtered(&self, keep: impl Fn(&Pair) -> bool) -> Self {
        Self(self.0.iter().filter(|pair| keep(pair)).cloned().collect())
    }
}

impl ExtendedValue for Hstore {
    fn is_type(oid: Oid) -> bool {
        oid == Oid::HSTORE
    }

    fn oid(&self) -> Oid {
        Oid::HSTORE
    }

    fn read(text: &str, _: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        text::parse(text).map(Self::new)
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        text::write(self.pairs(), out);
    }

    /// PostgreSQL orders by all keys and values behind each other, then by how many pairs there are, and last by where they end.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        if self.0.is_empty() {
            out.push(0);
            return Ok(());
        }
        out.push(1);
        let parts = || self.0.iter().flat_map(|(key, value)| [Some(key), value.as_ref()]);
        parts().flatten().for_each(|part| out.extend_from_slice(part.as_bytes()));
        // No text has a zero byte.
        out.push(0);
        out.extend_from_slice(&(self.0.len() as u32).to_be_bytes());
        let mut end = 0;
        for part in parts() {
            end += part.map_or(0, |part| part.len() as u32);
            out.extend_from_slice(&end.to_be_bytes());
            out.push(u8::from(part.is_none()));
        }
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.0.len() as u32).to_le_bytes());
        for (key, value) in self.pairs() {
            for part in [Some(key), value.as_ref()] {
                out.extend_from_slice(&part.map_or(NULL_LENGTH, |part| part.len() as u32).to_le_bytes());
                out.extend_from_slice(part.map_or(&[][..], |part| part.as_bytes()));
            }
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let count = u32::from_le_bytes(reader.array()?);
        let mut part = || {
            let length = u32::from_le_bytes(reader.array()?);
            if length == NULL_LENGTH {
                return Ok(None);
            }
            let text = str::from_utf8(reader.take(length as usize)?).map_err(|_| corrupted())?;
            Ok::<_, SqlError>(Some(Arc::from(text)))
        };
        let pairs = (0..count).map(|_| Ok((part()?.ok_or_else(corrupted)?, part()?)));
        pairs.collect::<SqlResult<_>>().map(Self)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_i32(self.0.len() as i32);
        for (key, value) in self.pairs() {
            out.put_i32(key.len() as i32);
            out.put_slice(key.as_bytes());
            out.put_i32(value.as_ref().map_or(-1, |value| value.len() as i32));
            out.put_slice(value.as_ref().map_or(&[][..], |value| value.as_bytes()));
        }
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, _: Oid) -> SqlResult<Self> {
        let count = reader.int4()?;
        let mut pairs = Vec::new();
        for _ in 0..count.max(0) {
            let length = reader.int4()?;
            let length = usize::try_from(length).map_err(|_| null_key())?;
            let key = crate::wire::decode_utf8(reader.take(length)?)?.into();
            let value = match usize::try_from(reader.int4()?) {
                Ok(length) => Some(crate::wire::decode_utf8(reader.take(length)?)?.into()),
                Err(_) => None,
            };
            pairs.push((key, value));
        }
        Ok(Self::new(pairs))
    }

    fn size(&self) -> usize {
        let text: usize = self.0.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, |v| v.len())).sum();
        // A word for each part, one for the number of pairs and one for the length.
        text + 8 * self.0.len() + 8
    }
}

fn corrupted() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "encoded hstore is not valid")
}

/// 22004.
pub fn null_key() -> SqlError {
    SqlError::new(SqlState::NullValueNotAllowed, "null value not allowed for hstore key")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Hstore {
        Hstore::new(text::parse(text).expect(text))
    }

    #[test]
    fn the_order_is_that_of_postgresql() {
        let sorted = ["", "a=>NULL", "a=>1", "a=>10", "a=>1, b=>2", "ab=>1", "b=>1", "a1=>\"\", b=>2"];
        let keys = sorted.map(|text| {
            let mut key = Vec::new();
            read(text).write_key(&mut key).expect("hstore has an order");
            key
        });
        assert!(keys.is_sorted());
    }

    #[test]
    fn pairs_are_found_by_their_keys() {
        let value = read("bb=>1, a=>NULL, c=>3, c=>4");
        assert_eq!(value.get("c").map(|found| found.as_deref()), Some(Some("3")));
        assert_eq!((value.get("a").map(|found| found.as_deref()), value.get("x")), (Some(None), None));
        assert_eq!(value.pairs().len(), 3);
    }
}
