//! Expressions that the pipeline computes, and what the code in them can see.

use std::{collections::BTreeSet, ops::BitOr};

use catalog::{Catalog, RoutineDescriptor, Volatility};
use plan::{
    Expr, Query, RowCheck,
    visit::{columns_of, query_exprs_mut, walk_mut},
    walk::{any, needs_session},
};

/// Expressions over one row.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exprs {
    pub(crate) list: Vec<Expr>,
    /// One of them calls a routine or has a subquery.
    pub(crate) needs_session: bool,
    pub(crate) has_subqueries: bool,
}

impl Exprs {
    pub(crate) fn new(list: Vec<Expr>) -> Self {
        let needs_session = list.iter().any(needs_session);
        Self { has_subqueries: needs_session && list.iter().any(has_subquery), needs_session, list }
    }

    pub(crate) fn one(expr: Expr) -> Self {
        Self::new(vec![expr])
    }

    /// For a condition that must be true, unlike that of a CHECK constraint.
    pub(crate) fn condition(condition: &Expr) -> Self {
        Self::one(plan::short_circuited(condition, |_| true))
    }

    /// Positions of the row that they read, ascending.
    pub(crate) fn columns(&self) -> Vec<usize> {
        Vec::from_iter(self.list.iter().flat_map(columns_of).collect::<BTreeSet<_>>())
    }

    pub(crate) fn effects(&self, catalog: &Catalog) -> Effects {
        let with_code = self.list.iter().filter(|_| self.needs_session);
        Effects::of_all(with_code.map(|expr| Effects::of_expr(expr, catalog)))
    }
}

/// Unlike [`plan::visit::has_subquery`], this does not take a routine for one.
pub(crate) fn has_subquery(expr: &Expr) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Subquery { .. }))
}

/// Values for columns.
#[derive(Debug, Default)]
pub(crate) struct Assignments {
    pub(crate) columns: Vec<usize>,
    pub(crate) values: Exprs,
}

impl Assignments {
    /// They are computed in this order.
    pub(crate) fn new(assignments: impl IntoIterator<Item = (usize, Expr)>) -> Self {
        let (columns, values) = assignments.into_iter().unzip();
        Self { columns, values: Exprs::new(values) }
    }

    /// They are computed in the order of the table's columns, as PostgreSQL computes a target list.
    pub(crate) fn by_column(assignments: impl IntoIterator<Item = (usize, Expr)>) -> Self {
        let mut assignments = Vec::from_iter(assignments);
        assignments.sort_by_key(|(column, _)| *column);
        Self::new(assignments)
    }
}

/// A condition that rows must fulfil: of a constraint, a policy or a view.
#[derive(Debug)]
pub(crate) struct Check {
    /// `None` for all permissive policies together.
    pub(crate) name: Option<String>,
    pub(crate) condition: Exprs,
}

impl Check {
    pub(crate) fn named(name: &str, condition: Exprs) -> Self {
        Self { name: Some(name.to_owned()), condition }
    }

    pub(crate) fn of_policies(policies: &[RowCheck]) -> Vec<Self> {
        let check =
            |policy: &RowCheck| Self { name: policy.policy.clone(), condition: Exprs::condition(&policy.condition) };
        policies.iter().map(check).collect()
    }
}

/// What users' code does, as far as a statement has to allow for it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Effects {
    /// The session runs something.
    pub(crate) runs: bool,
    /// It reads tables as they were before the statement: a subquery, or a STABLE routine.
    pub(crate) reads_snapshot: bool,
    /// It sees what the statement has written so far, and may write: a VOLATILE routine.
    pub(crate) sees_writes: bool,
}

impl Effects {
    pub(crate) fn of_all(all: impl IntoIterator<Item = Self>) -> Self {
        all.into_iter().fold(Self::default(), BitOr::bitor)
    }

    pub(crate) fn of_routine(routine: &RoutineDescriptor, catalog: &Catalog) -> Self {
        let volatility = (!triggers::only_computes(routine, catalog)).then_some(routine.volatility);
        let (reads_snapshot, sees_writes) =
            (volatility == Some(Volatility::Stable), volatility == Some(Volatility::Volatile));
        Self { runs: true, reads_snapshot, sees_writes }
    }

    pub(crate) fn of_expr(expr: &Expr, catalog: &Catalog) -> Self {
        if !needs_session(expr) {
            return Self::default();
        }
        let mut effects = Self { runs: true, reads_snapshot: has_subquery(expr), sees_writes: false };
        walk_mut(&mut expr.clone(), 0, &mut |node, _| effects.add(node, catalog));
        effects
    }

    /// Those of a query's routines. Its subqueries see what the query does.
    pub(crate) fn of_query(query: &mut Query, catalog: &Catalog) -> Self {
        let mut effects = Self::default();
        query_exprs_mut(query, 0, &mut |expr, depth| walk_mut(expr, depth, &mut |node, _| effects.add(node, catalog)));
        effects
    }

    fn add(&mut self, node: &Expr, catalog: &Catalog) {
        match node {
            // It stands for a subquery with FOR UPDATE.
            Expr::Routine(call) if call.locking_query.is_some() => self.runs = true,
            Expr::Routine(call) => *self = *self | Self::of_routine(&call.routine, catalog),
            _ => {}
        }
    }
}

impl BitOr for Effects {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self {
            runs: self.runs || other.runs,
            reads_snapshot: self.reads_snapshot || other.reads_snapshot,
            sees_writes: self.sees_writes || other.sees_writes,
        }
    }
}
