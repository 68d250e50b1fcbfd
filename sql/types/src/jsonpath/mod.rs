//! SQL/JSON path expressions as values of the type jsonpath.
//!
//! `parse` reads a path, [`tree`] is what it reads it as, `show` writes that in PostgreSQL's normal form.

mod lexer;
mod parse;
mod show;
pub mod tree;
