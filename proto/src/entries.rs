//! New entries of the key space as one piece of bytes.
//!
//! What a bulk load writes goes from its coordinator through the log into every replica's storage. Taken apart only at
//! the end, a row costs no allocation on its way, and a part of the entries is a part of the bytes.
//!
//! An entry is the length of its key, doubled, and one more if the key must be free; the length of its value; key and
//! value. Lengths are numbers of seven bits a byte, the lowest first, as in protocol buffers.

use bytes::{Buf, Bytes};

/// Bits of a length in one byte; the highest says that another byte follows.
const LENGTH_BITS: u32 = 7;

/// One entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewEntry<'a> {
    /// Its key.
    pub key: &'a [u8],
    /// Its value.
    pub value: &'a [u8],
    /// Nothing may be there under the key.
    pub alone: bool,
}

impl NewEntry<'_> {
    /// Appends the entry.
    #[inline]
    pub fn write(&self, out: &mut Vec<u8>) {
        write_length((self.key.len() as u64) << 1 | u64::from(self.alone), out);
        write_length(self.value.len() as u64, out);
        out.extend_from_slice(self.key);
        out.extend_from_slice(self.value);
    }
}

/// Reads entries one after the other. `None` among them says that the rest is damaged.
#[derive(Clone, Debug)]
pub struct NewEntries<'a> {
    rest: &'a [u8],
}

impl<'a> NewEntries<'a> {
    /// Begins with the first.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Bytes that were not read yet.
    pub fn left(&self) -> usize {
        self.rest.len()
    }

    #[inline]
    fn take(&mut self) -> Option<NewEntry<'a>> {
        let mut rest = self.rest;
        let (key_length, value_length) = (read_length(&mut rest)?, read_length(&mut rest)?);
        let (key, rest) = rest.split_at_checked(usize::try_from(key_length >> 1).ok()?)?;
        let (value, rest) = rest.split_at_checked(usize::try_from(value_length).ok()?)?;
        self.rest = rest;
        Some(NewEntry { key, value, alone: key_length & 1 == 1 })
    }
}

impl<'a> Iterator for NewEntries<'a> {
    type Item = Option<NewEntry<'a>>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let entry = self.take();
        if entry.is_none() {
            self.rest = &[];
        }
        Some(entry)
    }
}

/// The first and the last key of some entries; `None` if there are none, or if they are damaged or not in ascending order.
pub fn ends_of_entries(bytes: &Bytes) -> Option<(Bytes, Bytes)> {
    let mut entries = NewEntries::new(bytes);
    let first = entries.next()??.key;
    let mut last = first;
    for entry in entries {
        let key = entry?.key;
        if key <= last {
            return None;
        }
        last = key;
    }
    Some((bytes.slice_ref(first), bytes.slice_ref(last)))
}

#[inline]
fn write_length(mut length: u64, out: &mut Vec<u8>) {
    while length >> LENGTH_BITS != 0 {
        out.push(length as u8 | 1 << LENGTH_BITS);
        length >>= LENGTH_BITS;
    }
    out.push(length as u8);
}

#[inline]
fn read_length(rest: &mut &[u8]) -> Option<u64> {
    let mut length = 0;
    for shift in (0..u64::BITS).step_by(LENGTH_BITS as usize) {
        if rest.is_empty() {
            return None;
        }
        let byte = rest.get_u8();
        length |= u64::from(byte & ((1 << LENGTH_BITS) - 1)) << shift;
        if byte >> LENGTH_BITS == 0 {
            return Some(length);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(entries: &[NewEntry<'_>]) -> Bytes {
        let mut out = Vec::new();
        entries.iter().for_each(|entry| entry.write(&mut out));
        out.into()
    }

    #[test]
    fn entries_read_as_written_and_cut_ones_are_damaged() {
        let long = vec![b'x'; 300];
        let entry = |key, value, alone| NewEntry { key, value, alone };
        let entries = [entry(b"a", b"", true), entry(b"ab", &long, false), entry(&long, b"v", true)];
        let bytes = written(&entries);
        assert_eq!(NewEntries::new(&bytes).collect::<Option<Vec<_>>>().as_deref(), Some(&entries[..]));
        assert_eq!(ends_of_entries(&bytes), Some(("a".into(), long.clone().into())));
        for length in 1..bytes.len() {
            let part = bytes.slice(..length);
            let read: Vec<_> = NewEntries::new(&part).collect();
            let whole = read.iter().flatten().map(|entry| written(&[*entry]).len()).sum::<usize>();
            assert!(read.contains(&None) || whole == length, "{length}");
        }
    }

    #[test]
    fn entries_out_of_order_have_no_ends() {
        let entry = |key| NewEntry { key, value: b"", alone: false };
        assert_eq!(ends_of_entries(&written(&[entry(b"b"), entry(b"a")])), None);
        assert_eq!(ends_of_entries(&written(&[entry(b"a"), entry(b"a")])), None);
        assert_eq!(ends_of_entries(&Bytes::new()), None);
    }
}
