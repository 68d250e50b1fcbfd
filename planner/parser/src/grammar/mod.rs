//! PostgreSQL's grammar of queries, data modification and expressions.
//!
//! Methods of [`Cursor`](crate::cursor::Cursor), one for each construct; each reads tokens from left to right and never goes
//! back, so a statement takes a time in proportion to its length, and an error is at the first token that cannot follow.
//! They make the syntax tree of `sqlparser`, which the binder works on. What that tree has no place for is kept in
//! [`notes`].

mod call;
mod change;
mod conflict;
mod expression;
mod from;
mod join;
mod json;
mod json_table;
mod merge;
mod name;
mod notes;
mod operator;
mod primary;
mod query;
mod select;
mod special;
mod tail;
mod template;
mod type_name;
mod window;
mod with;
mod xml;
mod xml_table;

pub use with::bare_query;
