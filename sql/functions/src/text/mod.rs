//! Functions and operators on text and bytea.

mod bytes;
mod change;
mod concat;
mod convert;
mod like;
pub(crate) mod measure;
mod normal;
mod quote;
mod regex;

pub(crate) use bytes::{BYTES, ENCODINGS};
pub(crate) use change::{CHANGES, TRIMS};
pub(crate) use concat::{CONCAT, type_of, write_as_text, write_output};
pub(crate) use convert::CONVERT;
pub(crate) use like::{LIKE, LIKE_OTHER};
pub(crate) use measure::{LENGTHS, PARTS};
pub(crate) use normal::NORMAL;
pub(crate) use quote::QUOTES;
pub(crate) use regex::{INSPECT, OPERATORS as REGEX_OPERATORS, REPLACE, SIMILAR, SPLIT, matches, split};
