//! PostgreSQL's data types: values, their text and binary formats, order, hashes and stored encodings.
//!
//! Shared by the planner, which decides types, and by shards, which decode rows. Pure: no I/O, no clock.
//!
//! Does not: know the catalog. Names of objects, enums, row types and domains come through [`names::Names`].

pub mod case;
pub mod collation;
pub mod compare;
pub mod datetime;
mod datum;
pub mod edit_distance;
mod encoding;
pub mod extended;
mod hash;
pub mod internal_types;
pub mod interrupt;
mod interval;
pub mod json_scan;
pub mod jsonpath;
pub mod names;
pub mod numeric;
pub mod ordered;
pub mod payload;
pub mod quote;
mod record;
pub mod regex;
pub mod renumbering;
mod settings;
mod sql_type;
pub mod text;
pub mod textsearch;
pub mod type_names;
mod user_type;
pub mod wire;
pub mod xml;

pub use datum::{ArrayValue, Datum};
pub use encoding::{Encoding, decode_value, encode_value};
pub use extended::Extended;
pub use hash::{hash_bytes, hash_value};
pub use interval::{Interval, IntervalFields};
pub use numeric::Numeric;
pub use record::Record;
pub use settings::{DateOrder, DateStyle, FormatSettings, IntervalStyle, PgVersion, TimeZone};
pub use sql_type::{CastContext, Category, Oid, SqlType, TypeInfo, all_types};
pub use user_type::{OBJECT_OIDS_END, UserType};
