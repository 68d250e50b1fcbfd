//! Functions and operators on json and jsonb.
//!
//! json keeps its text, so reading from it (`scan`) cuts pieces out of the text; jsonb is kept as normalized text, of
//! which every piece is normalized too, so that the same code reads it. Changing jsonb goes through parsed values.

mod access;
mod assign;
mod build;
mod contain;
mod modify;
mod path;
mod populate;
mod write;

pub(crate) use access::{ACCESS, OPERATORS as ACCESS_OPERATORS};
pub use assign::json_assign;
pub(crate) use build::BUILD;
pub(crate) use contain::CONTAIN;
pub(crate) use modify::{MODIFY, STRIP, json_without_nulls, jsonb_without_nulls};
pub(crate) use path::{PATH_OPERATORS, PATHS, query as query_path};
pub use populate::json_record;
pub(crate) use populate::{RECORDS, objects, parse_as, populated};
use serde_json::Value;
use sql_error::{SqlError, SqlResult, SqlState};
use types::text::{jsonb_value as parse, write_jsonb};
pub(crate) use write::{iso_8601, write_json, write_key};

/// 22023.
pub(crate) fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

/// The text of a jsonb value.
fn show(value: &Value) -> SqlResult<crate::value::Jsonb> {
    let mut out = String::new();
    write_jsonb(value, &mut out)?;
    Ok(crate::value::Jsonb(out))
}
