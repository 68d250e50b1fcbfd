//! Functions on xml, and what the parser makes of XMLELEMENT and its kin, which are syntax to PostgreSQL.

mod build;
mod query;
mod table;
mod value;

pub(crate) use build::{BUILD, concatenated};
pub(crate) use query::{QUERY, ROWS};
pub use table::XmlTable;
use types::Oid;

const X: Oid = Oid::XML;
const T: Oid = Oid::TEXT;
const B: Oid = Oid::BOOL;
