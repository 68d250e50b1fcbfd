//! Encodings of text other than UTF-8, which is what everything else here is in.
//!
//! Called where text comes from or goes to the outside: by the protocol and COPY for clients that want another encoding, and by
//! functions like `convert_from`. What a code means is in `characters.txt`, which `record.py` writes as PostgreSQL converts:
//! libraries follow the web's mappings, which differ from PostgreSQL's in all but one encoding.
//!
//! # Invariants
//! * Text is converted wholly or not at all: no character is replaced by another one.
//! * UTF8 and SQL_ASCII cost nothing: their bytes are text already.
//!
//! Does not: convert MULE_INTERNAL, which PostgreSQL does not convert to UTF8 either.

mod characters;
mod convert;
mod name;
mod sequence;
#[cfg(test)]
mod tests;
mod value;

pub use name::Encoding;
pub use value::{decode_value, encode_value};
