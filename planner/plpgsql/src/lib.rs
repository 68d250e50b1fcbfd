//! PL/pgSQL: from the text of a function's body to its syntax tree.
//!
//! Declarations and control structures are read here; expressions and SQL statements stay text, with their places, for
//! the planner to read. Pure: knows neither catalog nor types, and runs nothing.

mod check;
mod conditions;
mod extra_checks;
mod lexer;
mod parser;
mod reads;
mod texts;
pub mod tree;

pub use check::{Declared, check};
pub use conditions::{condition_codes, condition_name};
pub use extra_checks::ExtraCheck;
pub use parser::parse;
pub use reads::{names_in, only_computes};
pub use texts::parsed_texts;
