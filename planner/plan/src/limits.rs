//! How large a statement may be, and how much stack that takes. `docs/limits.md` lists these limits for users.
//!
//! Every later step recurses over the trees that the parser and the binder make: to rewrite, to run, to clone and to drop them.
//! None of these steps looks at its stack. Instead the trees are bounded here, and a thread that handles statements has
//! [`THREAD_STACK_BYTES`].

use sql_error::{SqlError, SqlState};

/// Stack that any step over one statement within these limits may need. Unoptimized code has frames several times as large.
pub const STATEMENT_STACK_BYTES: usize = if cfg!(debug_assertions) { 128 << 20 } else { 32 << 20 };

/// Stack of a thread that handles statements: the rest is for routines that call each other. It is address space, of which only
/// the pages in use take memory.
pub const THREAD_STACK_BYTES: usize = 2 * STATEMENT_STACK_BYTES;

/// Levels of a syntax tree. A chain of operators or set operations has one for each link; AND and OR do not count so.
pub const DEPTH_MAX: usize = 5_000;

/// Levels of the parser's own recursion: brackets, calls, CASE and subqueries inside each other take one to four each.
pub const NESTING_MAX: usize = 1_000;

/// Subqueries and views inside each other. Each is several levels of a plan.
pub const QUERY_DEPTH_MAX: usize = 200;

/// Tokens of a query string: 100,000 rows of 48 values. Each takes a few hundred bytes while the statement is planned.
pub const TOKENS_MAX: usize = 10_000_000;

/// Tables that are joined with each other, those of views and subqueries in FROM included. Planning is cubic in their number.
pub const JOINED_TABLES_MAX: usize = 500;

/// Columns of a query or a join: the protocol counts them in 16 bits.
pub const COLUMNS_MAX: usize = i16::MAX as usize;

/// Items of lists whose items are compared with each other while binding: WITH, WINDOW, GROUP BY, ORDER BY, DISTINCT ON, rows
/// that are compared, locking clauses, actions of ALTER TABLE and attributes of a type.
/// PostgreSQL has this limit for most of them.
pub(crate) const CLAUSE_ITEMS_MAX: usize = 1_664;

/// WHEN clauses of a MERGE. The values of each are guarded by the conditions of all, so its plan is quadratic in their number.
pub const MERGE_CLAUSES_MAX: usize = 200;

/// 54001 for a tree that is too deep.
pub fn too_deep() -> SqlError {
    SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded")
}

/// 54001 for a statement that has more of something than its limit.
pub fn too_many(what: &str, limit: usize) -> SqlError {
    SqlError::new(SqlState::StatementTooComplex, format!("statement is too complex: more than {limit} {what}"))
}

/// Fails if a clause has more than [`CLAUSE_ITEMS_MAX`] items.
pub fn check_items(count: usize, what: &str) -> Result<(), SqlError> {
    if count > CLAUSE_ITEMS_MAX { Err(too_many(what, CLAUSE_ITEMS_MAX)) } else { Ok(()) }
}

/// Runs a step over a statement on a stack of sufficient size, also on a thread that has a small one.
pub fn with_stack<T>(work: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(STATEMENT_STACK_BYTES, THREAD_STACK_BYTES, work)
}
