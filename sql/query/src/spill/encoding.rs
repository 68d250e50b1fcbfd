//! The bytes of spilled items. Only the process that has written them reads them, so they have no version.

use bytes::Bytes;
use catalog::row::is_unread;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum,
    payload::{decode_payload, encode_payload},
};

/// An item of a [`SpillQueue`](super::SpillQueue).
pub trait Spill: Sized {
    /// About the bytes that it takes, with all that it owns.
    fn memory(&self) -> usize;

    /// Appends at least one byte.
    fn encode(&self, out: &mut Vec<u8>);

    /// Takes it from the start of some bytes.
    fn decode(input: &mut &[u8]) -> SqlResult<Self>;
}

fn cut_off() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "a temporary file is cut off")
}

/// Takes bytes that follow their length.
fn take_sized<'i>(input: &mut &'i [u8]) -> SqlResult<&'i [u8]> {
    let length = u32::decode(input)? as usize;
    input.split_off(..length).ok_or_else(cut_off)
}

fn length_of(count: usize) -> u32 {
    u32::try_from(count).expect("a value has at most a gigabyte")
}

impl Spill for u32 {
    fn memory(&self) -> usize {
        size_of::<Self>()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.to_le_bytes());
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        let (bytes, rest) = input.split_first_chunk().ok_or_else(cut_off)?;
        *input = rest;
        Ok(Self::from_le_bytes(*bytes))
    }
}

impl Spill for bool {
    fn memory(&self) -> usize {
        size_of::<Self>()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        Ok(*input.split_off_first().ok_or_else(cut_off)? != 0)
    }
}

impl Spill for Bytes {
    fn memory(&self) -> usize {
        size_of::<Self>() + self.len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        length_of(self.len()).encode(out);
        out.extend_from_slice(self);
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        take_sized(input).map(Self::copy_from_slice)
    }
}

impl Spill for Datum {
    fn memory(&self) -> usize {
        size_of::<Self>() + self.heap_bytes()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        assert!(!is_unread(self), "a placeholder would come back as text");
        let header = out.len()..out.len() + size_of::<u32>();
        out.resize(header.end, 0);
        encode_payload(self, out);
        let length = length_of(out.len() - header.end);
        out[header].copy_from_slice(&length.to_le_bytes());
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        decode_payload(take_sized(input)?)
    }
}

impl<T: Spill> Spill for Option<T> {
    fn memory(&self) -> usize {
        self.as_ref().map_or(size_of::<Self>(), T::memory)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.is_some().encode(out);
        self.iter().for_each(|item| item.encode(out));
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        bool::decode(input)?.then(|| T::decode(input)).transpose()
    }
}

impl<T: Spill> Spill for Vec<T> {
    fn memory(&self) -> usize {
        size_of::<Self>() + self.iter().map(T::memory).sum::<usize>()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        length_of(self.len()).encode(out);
        self.iter().for_each(|item| item.encode(out));
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        let count = u32::decode(input)? as usize;
        let mut items = Self::with_capacity(count.min(input.len()));
        for _ in 0..count {
            items.push(T::decode(input)?);
        }
        Ok(items)
    }
}

impl<A: Spill, B: Spill> Spill for (A, B) {
    fn memory(&self) -> usize {
        self.0.memory() + self.1.memory()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
        self.1.encode(out);
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        Ok((A::decode(input)?, B::decode(input)?))
    }
}
