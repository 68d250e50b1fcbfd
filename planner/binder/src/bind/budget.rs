//! Bounds how much larger than its text a bound statement gets.
//!
//! Binding expands: a view is bound wherever it is named, BETWEEN and CASE repeat their operand, a function becomes its body.
//! Nested, each of these doubles the statement at every level, so a few hundred bytes of text could fill all memory.

use std::cell::Cell;

use plan::{
    Expr, Relation,
    limits::{COLUMNS_MAX, JOINED_TABLES_MAX, too_many},
    visit::{self, inputs},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::interrupt;

/// Nodes that one written node may become without being counted: conversions around it, or a few copies.
const NODES_OF_WRITTEN: usize = 16;

/// Nodes beyond that in one statement: about a hundred megabytes.
const EXPANDED_MAX: usize = 1_000_000;

/// Queries that are bound for one statement. A failed attempt that is tried again in another way counts too.
const QUERIES_MAX: usize = 200_000;

/// Those among them that stand in views, which count each time that their view is named.
const VIEW_QUERIES_MAX: usize = 20_000;

/// Calls that are replaced by their function's body in one statement; further ones stay calls.
const INLINED_MAX: usize = 10_000;

/// What a statement has used so far.
#[derive(Default)]
pub(super) struct Budget {
    written: Cell<usize>,
    expanded: Cell<usize>,
    queries: Cell<usize>,
    view_queries: Cell<usize>,
    inlined: Cell<usize>,
}

/// The counts before an expression was bound.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    written: usize,
    expanded: usize,
}

fn add(count: &Cell<usize>, more: usize) -> usize {
    count.set(count.get().saturating_add(more));
    count.get()
}

impl Budget {
    /// Counts a written expression that is about to be bound. Fails if the statement is cancelled.
    pub(super) fn begin_expr(&self) -> SqlResult<Mark> {
        interrupt::check()?;
        Ok(Mark { written: add(&self.written, 1) - 1, expanded: self.expanded.get() })
    }

    /// Counts by how much a bound expression exceeds what was written since `mark`.
    pub(super) fn end_expr(&self, mark: Mark, bound: &mut Expr) -> SqlResult<()> {
        let allowed = (self.written.get() - mark.written) * NODES_OF_WRITTEN;
        // Its operands have counted their part already.
        let counted = self.expanded.get() - mark.expanded;
        self.expand(size(bound).saturating_sub(allowed + counted))
    }

    /// A copy of an operand that is repeated for each item of a list, which would be too large before [`Self::end_expr`] sees it.
    pub(super) fn copy(&self, operand: &Expr) -> SqlResult<Expr> {
        let mut copy = operand.clone();
        self.expand(size(&mut copy).saturating_sub(NODES_OF_WRITTEN))?;
        Ok(copy)
    }

    fn expand(&self, nodes: usize) -> SqlResult<()> {
        if add(&self.expanded, nodes) > EXPANDED_MAX {
            return Err(too_many("expressions after repeated operands are written out", EXPANDED_MAX));
        }
        Ok(())
    }

    /// Counts a query that is about to be bound. Fails if the statement is cancelled.
    pub(super) fn begin_query(&self, in_view: bool) -> SqlResult<()> {
        if add(&self.queries, 1) > QUERIES_MAX {
            return Err(too_many("subqueries", QUERIES_MAX));
        }
        if add(&self.view_queries, usize::from(in_view)) > VIEW_QUERIES_MAX {
            return Err(too_many("queries in views", VIEW_QUERIES_MAX));
        }
        interrupt::check()
    }

    /// Whether one more call may become its function's body.
    pub(super) fn may_inline(&self) -> bool {
        add(&self.inlined, 1) <= INLINED_MAX
    }
}

fn size(expr: &mut Expr) -> usize {
    let mut nodes = 0;
    visit::walk_mut(expr, 0, &mut |_, _| nodes += 1);
    nodes
}

/// Fails if two relations have too many tables to be joined.
pub(super) fn check_join(left: &Relation, right: &Relation) -> SqlResult<()> {
    interrupt::check()?;
    if joined_tables(left) + joined_tables(right) > JOINED_TABLES_MAX {
        return Err(too_many("joined tables", JOINED_TABLES_MAX));
    }
    Ok(())
}

fn joined_tables(relation: &Relation) -> usize {
    match relation {
        Relation::Join { left, right, .. } => joined_tables(left) + joined_tables(right),
        Relation::Derived { query, .. } => joined_tables(&query.body),
        other => inputs(other).into_iter().map(joined_tables).max().unwrap_or(1),
    }
}

/// Fails if a query or a join would have too many columns.
pub(super) fn check_columns(count: usize) -> SqlResult<()> {
    if count > COLUMNS_MAX {
        let message = format!("queries and joins can have at most {COLUMNS_MAX} columns");
        return Err(SqlError::new(SqlState::TooManyColumns, message));
    }
    Ok(())
}
