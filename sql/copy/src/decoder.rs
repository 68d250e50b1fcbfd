//! Converts incoming data to UTF-8 and removes a leading byte order mark.
//!
//! Does not: validate data that is declared to be UTF-8; the reader does that for each record, where it knows the line.

use bytes::{BufMut, BytesMut};
use sql_error::SqlError;
use types::Encoding;

/// U+FEFF in UTF-8.
pub(crate) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// Bytes that tell the kind of a file.
const MAGIC_BYTES: usize = 4;
/// Never valid in UTF-8. It stands in for what could not be converted, so that the error arises in its own line.
const INVALID: u8 = 0xff;

/// Takes data in chunks that may end anywhere.
#[derive(Clone)]
pub(crate) struct Decoder {
    encoding: Encoding,
    /// The first bytes, held back until there are enough of them to recognize a byte order mark.
    magic: Vec<u8>,
    has_begun: bool,
    /// The beginning of a character.
    partial: Vec<u8>,
    failure: Option<SqlError>,
}

impl Decoder {
    pub(crate) fn new(encoding: Encoding) -> Self {
        Self { encoding, magic: Vec::new(), has_begun: false, partial: Vec::new(), failure: None }
    }

    /// Converts data up to the first error.
    pub(crate) fn feed(&mut self, mut data: &[u8], out: &mut BytesMut) {
        if !self.has_begun {
            let (first, rest) = data.split_at(data.len().min(MAGIC_BYTES - self.magic.len()));
            self.magic.extend_from_slice(first);
            if self.magic.len() < MAGIC_BYTES {
                return;
            }
            self.begin(out);
            data = rest;
        }
        self.convert(data, out);
    }

    /// No more data will come.
    pub(crate) fn finish(&mut self, out: &mut BytesMut) {
        if !self.has_begun {
            self.begin(out);
        }
        if self.failure.is_none() && !self.partial.is_empty() {
            self.fail(self.encoding.invalid_sequence(&self.partial), out);
        }
    }

    /// Why the conversion has stopped.
    pub(crate) fn failure(&self) -> Option<&SqlError> {
        self.failure.as_ref()
    }

    /// The first bytes of the data.
    pub(crate) fn magic(&self) -> &[u8] {
        &self.magic
    }

    /// What the data is taken to be in.
    pub(crate) fn encoding(&self) -> Encoding {
        self.encoding
    }

    /// The mark overrides the declared encoding, which often is only the default of the client's terminal.
    fn begin(&mut self, out: &mut BytesMut) {
        self.has_begun = true;
        let magic = self.magic.clone();
        let unmarked = magic.strip_prefix(BYTE_ORDER_MARK);
        if unmarked.is_some() {
            self.encoding = Encoding::UTF8;
        }
        self.convert(unmarked.unwrap_or(&magic), out);
    }

    fn convert(&mut self, data: &[u8], out: &mut BytesMut) {
        if self.encoding.is_text() {
            return out.extend_from_slice(data);
        }
        if self.failure.is_some() {
            return;
        }
        let mut joined = std::mem::take(&mut self.partial);
        joined.extend_from_slice(data);
        let mut text = String::with_capacity(joined.len());
        let rest = self.encoding.decode_whole(&joined, &mut text);
        out.extend_from_slice(text.as_bytes());
        match rest {
            Ok(rest) => self.partial = rest.to_vec(),
            Err(error) => self.fail(error, out),
        }
    }

    fn fail(&mut self, error: SqlError, out: &mut BytesMut) {
        self.failure = Some(error);
        out.put_u8(INVALID);
    }
}
