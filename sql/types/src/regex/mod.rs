//! Regular expressions as PostgreSQL has them: POSIX's rule of the longest match, with Perl's escapes, quantifiers that
//! prefer short matches, back references and lookaround.
//!
//! A pattern is read (`parse`) into pieces, and these into a tree (`tree`) whose nodes say what the parts of a match must
//! be like. Where a match begins and ends is found by automata of the `regex` family (`search`) unless the pattern looks
//! around or back; then, and for the places of groups, nodes are matched one by one (`machine`, `dissect`).
//!
//! # Invariants
//! * Which match is found follows PostgreSQL: the leftmost; of those the longest, or the shortest where the first
//!   quantifier that prefers anything prefers that; within it earlier parts choose first.
//! * Work is bounded: by `STEPS_MAX` for matching, `PROGRAM_MAX` and `AUTOMATON_BYTES` for compiled patterns.

mod class;
mod dissect;
mod lexer;
mod machine;
mod options;
mod parse;
mod pattern;
mod program;
mod search;
mod tree;

pub(crate) use class::is_mark;
pub use options::Options;
pub use pattern::{Pattern, Places, compile, next_character};
use sql_error::{SqlError, SqlState};

/// 2201B.
pub(crate) fn invalid(reason: &str) -> SqlError {
    SqlError::new(SqlState::InvalidRegularExpression, format!("invalid regular expression: {reason}"))
}

/// 2201B for what would take too long or too much.
fn too_complex() -> SqlError {
    invalid("regular expression is too complex")
}
