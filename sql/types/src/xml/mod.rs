//! XML: whether a text is some, its parts, and what XPath finds in it.
//!
//! A value of type `xml` stays the text that it was read from, as in PostgreSQL. A tree is made only where a path asks for
//! parts of one. Document type declarations are passed over: nothing is ever read from elsewhere.

mod declaration;
mod indent;
mod names;
mod path;
mod polling;
mod read;
mod table;
mod tree;
mod write;

#[cfg(test)]
mod tests;

pub use declaration::Declaration;
pub use indent::indented;
pub use names::{element_name, sql_name};
pub use path::{Namespaces, exists, find};
pub use read::{Whole, check, is_document};
pub use table::rows;
pub use write::{escape, escape_attribute};
