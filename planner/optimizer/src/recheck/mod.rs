//! The recheck of READ COMMITTED, PostgreSQL's EvalPlanQual: a result row of a locking query is computed again for the newest
//! versions of its locked rows, while everything else that it was made of stays as it was.
//!
//! A query is a tree of joins, filters and projections over *leaves*: the locked tables, and the largest parts of FROM without
//! one. The query that finds the rows carries *row marks* behind its columns (`marks`): what each unlocked leaf contributed, and
//! the values of volatile subqueries. The recheck is the same tree with VALUES in the place of the leaves (`pinned`).
//!
//! # Invariants
//! * Both modules walk the tree in the same order, and agree on leaves and kept subqueries through [`Shape`].
//! * Columns that they add stand behind a relation's own, so positions in expressions above it stay valid.
//!
//! Does not: lock or read rows.

mod columns;
mod marks;
mod pinned;

use catalog::Volatility;
use plan::{
    Expr, JoinKind, Query, Relation,
    visit::{self, inputs},
};
use sql_error::SqlResult;
use types::{Datum, compare, payload::encode_payload};

use crate::recheck::marks::Mark;

/// Makes the queries that compute result rows again.
pub struct Recheck<'q> {
    query: &'q Query,
    shape: Shape,
    marks: Vec<Mark>,
}

/// A result row of which a locked row has changed.
pub struct StaleRow {
    /// The caller's number for it, which the recheck answers behind the query's columns.
    pub number: i32,
    /// The row with its row marks.
    pub marked: Vec<Datum>,
    /// One for each locked table, in the order of their references in [`Recheck::plan`].
    pub versions: Vec<Versions>,
}

/// A locked row as its scan shows it; `None` where there is none.
pub struct Versions {
    /// At the statement's snapshot.
    pub old: Option<Vec<Datum>>,
    /// Now.
    pub new: Option<Vec<Datum>>,
}

/// What is known of a column's value in the recheck, compared with the first run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Same,
    Unequal,
    Unknown,
}

/// Stale rows that one query can recheck: the same columns have changed, and their kept subqueries have the same values.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    /// For each locked table; empty where a version is missing.
    changes: Vec<Vec<Change>>,
    kept: Vec<Vec<u8>>,
}

impl<'q> Recheck<'q> {
    /// The query with row marks behind its columns, and its recheck. `locked` holds `TableScan::reference` of the locked tables.
    /// `None` where a result row is no function of single rows, as under a window function.
    pub fn plan(query: &'q Query, locked: &[usize]) -> Option<(Query, Self)> {
        let mut marked = query.clone();
        let shape = Shape { locked: locked.to_vec(), has_volatile_with: has_volatile_with(&mut marked) };
        let marks = marks::add_to_query(&shape, &mut marked, Place::default())?;
        Some((marked, Self { query, shape, marks }))
    }

    /// Whether it may read tables, which only subqueries and routines do.
    pub fn may_read_tables(&self) -> bool {
        let mut found = false;
        visit::query_exprs_mut(&mut self.query.clone(), 0, &mut |expr, _| found |= visit::has_subquery(expr));
        found
    }

    /// Queries that together answer the rows that still qualify, in any order, each with its number (int4) last.
    pub fn queries(&self, rows: &[StaleRow]) -> impl Iterator<Item = SqlResult<Query>> {
        let mut groups = std::collections::BTreeMap::<Group, Vec<&StaleRow>>::new();
        for row in rows {
            groups.entry(self.group_of(row)).or_default().push(row);
        }
        groups.into_iter().map(|(group, rows)| pinned::query(self, &group.changes, &rows))
    }

    fn group_of(&self, row: &StaleRow) -> Group {
        let changes = |versions: &Versions| match (&versions.old, &versions.new) {
            (Some(old), Some(new)) => old.iter().zip(new).map(|(old, new)| change(old, new)).collect(),
            _ => Vec::new(),
        };
        let kept = self.marks.iter().filter(|mark| mark.is_subquery).map(|mark| image(&row.marked[mark.position]));
        Group { changes: row.versions.iter().map(changes).collect(), kept: kept.collect() }
    }
}

fn change(old: &Datum, new: &Datum) -> Change {
    if image(old) == image(new) {
        Change::Same
    } else if compare::equal(old, new) {
        Change::Unknown
    } else {
        Change::Unequal
    }
}

/// Bytes that tell apart even equal values, such as 1.0 and 1.00.
fn image(value: &Datum) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_payload(value, &mut bytes);
    bytes
}

/// Where a relation stands in the tree.
#[derive(Clone, Copy, Default)]
struct Place {
    /// An outer join may put NULLs in the place of its row.
    nullable: bool,
    /// It may read the row to its left.
    lateral: bool,
}

impl Place {
    fn within(self, lateral: bool) -> Self {
        Self { lateral: self.lateral || lateral, ..self }
    }

    /// The places of the left and the right input of a join.
    fn sides(self, kind: JoinKind) -> (Self, Self) {
        let side = |nullable: bool| Self { nullable: self.nullable || nullable, ..self };
        (side(kind == JoinKind::Right), side(kind == JoinKind::Left))
    }
}

/// Decides which parts of a query are pinned.
struct Shape {
    locked: Vec<usize>,
    /// Any subquery may read a WITH query that must not run twice.
    has_volatile_with: bool,
}

impl Shape {
    /// Which of the locked tables a relation is.
    fn locked_table(&self, relation: &Relation) -> Option<usize> {
        let reference = match relation {
            Relation::Scan(scan) => scan.reference,
            Relation::Sample { table, .. } => table.reference,
            _ => return None,
        };
        self.locked.iter().position(|locked| *locked == reference)
    }

    fn reads_locked(&self, relation: &Relation) -> bool {
        match relation {
            Relation::Derived { query, .. } => self.reads_locked(&query.body),
            other => self.locked_table(other).is_some() || inputs(other).iter().any(|input| self.reads_locked(input)),
        }
    }

    /// Whether an unlocked relation is pinned as a whole. What LATERAL merely computes of the row to its left is computed again.
    fn is_unlocked_leaf(&self, relation: &mut Relation, place: Place) -> bool {
        if self.reads_locked(relation) {
            return false;
        }
        match relation {
            Relation::Unit => !place.nullable,
            Relation::Derived { lateral, .. } => !*lateral,
            Relation::Filter { .. } => !place.lateral,
            Relation::Project { exprs, .. } => !place.lateral || exprs.iter_mut().any(is_volatile),
            _ => true,
        }
    }

    /// Visits the subqueries whose values are kept because a second run could have effects or another result. To be kept a
    /// subquery is computed ahead of its expression, so those that the expression may skip are left out.
    fn each_kept(&self, expr: &mut Expr, (place, correlated): (Place, bool), keep: &mut dyn FnMut(&mut Expr)) {
        if place.nullable || place.lateral {
            return;
        }
        match expr {
            Expr::Case { .. } | Expr::Coalesce { .. } | Expr::Or(_) => {}
            Expr::Subquery { .. } => {
                if (self.has_volatile_with || is_volatile(expr)) && (correlated || visit::columns_of(expr).is_empty()) {
                    keep(expr);
                }
            }
            _ => visit::children_mut(expr, 0, &mut |child, _| self.each_kept(child, (place, correlated), keep)),
        }
    }
}

fn is_volatile(expr: &mut Expr) -> bool {
    let mut found = false;
    visit::walk_mut(expr, 0, &mut |node, _| {
        found |= match node {
            Expr::Call { function, .. } => function.volatility == Volatility::Volatile,
            Expr::Routine(call) => call.volatility() == Volatility::Volatile,
            _ => false,
        };
    });
    found
}

fn has_volatile_with(query: &mut Query) -> bool {
    let mut found = false;
    for term in query.ctes.iter_mut().flat_map(|cte| std::iter::once(&mut cte.query).chain(&mut cte.recursive)) {
        visit::query_exprs_mut(term, 0, &mut |expr, _| found |= is_volatile(expr));
    }
    found
}
