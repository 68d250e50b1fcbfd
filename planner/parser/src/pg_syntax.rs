//! PostgreSQL's syntax that `sqlparser`'s tree has no place for, as methods of the tree's nodes.
//!
//! The grammar stores it in fields that only other dialects use (`grammar::notes`). Everybody else reads it through these
//! traits and does not know where it lies.

use plan::FrameExclusion;
use sql_error::SqlResult;
use sqlparser::ast::{Expr, Ident, Subscript, TableAlias};

use crate::RawSequenceOptions;

/// SEARCH of a recursive WITH query.
pub struct Search<'t> {
    pub breadth_first: bool,
    pub columns: Vec<&'t Ident>,
    /// SET: the column that gives the order.
    pub order: &'t Ident,
}

/// CYCLE of a recursive WITH query.
pub struct Cycle<'t> {
    pub columns: Vec<&'t Ident>,
    /// SET: the column that marks a cycle, and its values.
    pub mark: &'t Ident,
    pub marked: &'t Expr,
    pub unmarked: &'t Expr,
    /// USING: the column of rows met so far.
    pub path: &'t Ident,
}

/// PostgreSQL's syntax in a WITH query.
pub trait PgQuery {
    /// SEARCH behind the query of a WITH.
    fn search(&self) -> Option<Search<'_>>;
    /// CYCLE behind the query of a WITH.
    fn cycle(&self) -> Option<Cycle<'_>>;
}

/// PostgreSQL's syntax in an INSERT.
pub trait PgInsert {
    /// OVERRIDING SYSTEM VALUE (true) or USER VALUE of an INSERT.
    fn overriding(&self) -> Option<bool>;
    /// The target of ON CONFLICT where it holds more than names of columns.
    fn conflict_keys(&self) -> Option<&[Expr]>;
    /// WHERE behind the target of ON CONFLICT.
    fn conflict_condition(&self) -> Option<&Expr>;
}

/// PostgreSQL's syntax in a window.
pub trait PgWindow {
    /// EXCLUDE of a window's frame.
    fn exclusion(&self) -> FrameExclusion;
    /// PARTITION BY of a window.
    fn partition(&self) -> &[Expr];
}

/// PostgreSQL's syntax in GROUP BY.
pub trait PgGroupBy {
    /// Whether equal grouping sets count once.
    fn groups_distinctly(&self) -> bool;
}

/// PostgreSQL's syntax in an item of FROM.
pub trait PgTableFactor {
    /// Whether a table was written with ONLY: without those that inherit from it.
    fn is_only(&self) -> bool;
    /// The functions of ROWS FROM (…).
    fn row_functions(&self) -> Option<Vec<&Expr>>;
}

/// PostgreSQL's syntax in a call.
pub trait PgFunction {
    /// Whether a call was written with a syntax of its own.
    fn has_words(&self) -> bool;
}

/// PostgreSQL's syntax in an expression.
pub trait PgExpr {
    /// The function itself, and its columns as an alias has them.
    fn columns_apart(&self) -> (&Expr, Option<TableAlias>);
    /// The cursor whose row a statement changes.
    fn current_of(&self) -> Option<&Ident>;
}

/// PostgreSQL's syntax in a part of a name.
pub trait PgNamePart {
    /// The subscript that a part of an assigned column's name is.
    fn subscript(&self) -> Option<Subscript>;
}

/// PostgreSQL's syntax in the brackets behind AS IDENTITY.
pub trait PgIdentity {
    /// The options of the column's sequence.
    fn identity_options(&self) -> SqlResult<RawSequenceOptions>;
}
