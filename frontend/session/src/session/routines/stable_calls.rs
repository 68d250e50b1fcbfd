//! Stable routines in conditions that an index can serve are called once, before the query is planned.
//!
//! Only the session can call a routine, so the planner cannot make a bound of `team = my_team()`. The call becomes a further
//! parameter of the query, and its value a bound like any other. A search in a vector index can call no routine at all, so over a
//! table that has one, every such call is made early.
//!
//! # Invariants
//! * What is computed early reads no column, so it tells nothing of rows that a policy hides. Conditions keep their order.
//! * An early call never fails a statement by a routine's error. The query then runs as written, and fails if a row asks.
//! * No subquery that reads a relation runs here: EXPLAIN ANALYZE would show values that its user may not read.

use access::eval::Over;
use catalog::{TableDescriptor, Volatility};
use functions::EvalContext;
use plan::{
    Expr, Query, Relation, SubqueryKind, TableScan, fields_of,
    walk::{any, children_mut, needs_session},
};
use routines::Host;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use crate::session::Session;

/// Expressions that are computed early for one query, each of which is compared with all before it. Conditions and policies
/// have a few; further ones stay where they are.
const HOISTED_MAX: usize = 256;

/// A query with further parameters in the place of such calls.
pub(super) struct Hoisted {
    query: Query,
    params: Vec<Datum>,
}

impl Hoisted {
    /// The query and the values of all its parameters.
    pub(super) fn parts(&self) -> (&Query, &[Datum]) {
        (&self.query, self.params.as_slice())
    }
}

impl Session {
    /// Makes such calls of a query; `None` if it runs as it is.
    pub(super) async fn hoist_stable_calls(
        &mut self,
        query: &Query,
        params: &[Datum],
        eval: &EvalContext,
    ) -> SqlResult<Option<Hoisted>> {
        if !functions::Host::catalog(&*self.state.host).has_routines() {
            return Ok(None);
        }
        let mut query = query.clone();
        let hoisted = Hoister::hoisted_from(&mut query, params.len(), &self.routines.running);
        if hoisted.is_empty() {
            return Ok(None);
        }
        let values = Box::pin(self.try_values(&hoisted, Over { row: &[], params, eval })).await?;
        Ok(values.map(|values| Hoisted { query, params: params.iter().cloned().chain(values).collect() }))
    }

    /// The values of expressions; `None`, with their effects undone, if one fails.
    async fn try_values(&mut self, exprs: &[Expr], over: Over<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let savepoint = self.open_subtransaction();
        let mut values = Vec::with_capacity(exprs.len());
        for expr in exprs {
            match self.value(expr, over).await {
                Ok(value) => values.push(value),
                Err(error) if ends_statement(&error) => return Err(error),
                Err(_) => {
                    self.undo_subtransaction(&savepoint).await?;
                    return Ok(None);
                }
            }
        }
        self.keep_subtransaction(&savepoint)?;
        Ok(Some(values))
    }
}

/// Whether an error is not the routine's own: a lost connection, a conflict, a lack of resources, a cancellation or a fault.
fn ends_statement(error: &SqlError) -> bool {
    ["08", "40", "53", "57", "58", "XX"].into_iter().any(|class| error.code().starts_with(class))
}

/// Replaces calls by parameters.
///
/// `is_bound` says of a part of the query that its value is compared with an indexed column. Such a subquery can be a bound
/// only if no call is left in it, so there every comparison counts, and so does a call that makes its rows.
struct Hoister<'r> {
    /// What the new parameters stand for.
    hoisted: Vec<Expr>,
    /// Number of the first of them.
    first: usize,
    /// Calls of these routines stay: an early call would pass the condition that ends their recursion.
    running: &'r [Oid],
}

impl<'r> Hoister<'r> {
    fn hoisted_from(query: &mut Query, first: usize, running: &'r [Oid]) -> Vec<Expr> {
        let mut hoister = Self { hoisted: Vec::new(), first, running };
        hoister.query(query, false);
        hoister.hoisted
    }

    fn query(&mut self, query: &mut Query, is_bound: bool) {
        for cte in &mut query.ctes {
            self.query(&mut cte.query, is_bound);
            if let Some(recursive) = &mut cte.recursive {
                self.query(recursive, is_bound);
            }
        }
        self.relation(&mut query.body, is_bound);
    }

    fn relation(&mut self, relation: &mut Relation, is_bound: bool) {
        match relation {
            Relation::Filter { input, condition } if has_vector_index(input) => {
                self.relation(input, is_bound);
                self.condition(condition, &[&**input], is_bound);
                self.all_calls(condition);
            }
            Relation::Project { input, exprs, .. } if has_vector_index(input) => {
                self.relation(input, is_bound);
                self.operands(exprs, false);
                exprs.iter_mut().for_each(|expr| self.all_calls(expr));
            }
            Relation::Filter { input, condition } => {
                self.relation(input, is_bound);
                self.condition(condition, &[&**input], is_bound);
            }
            Relation::Join { left, right, on, .. } => {
                self.relation(left, is_bound);
                self.relation(right, is_bound);
                if let Some(on) = on {
                    self.condition(on, &[&**left, &**right], is_bound);
                }
            }
            Relation::Project { input, exprs, .. } => {
                self.relation(input, is_bound);
                self.operands(exprs, is_bound && matches!(**input, Relation::Unit));
            }
            Relation::ProjectSet { input, functions } => {
                self.relation(input, is_bound);
                for (_, args, _) in functions {
                    self.operands(args, is_bound && matches!(**input, Relation::Unit));
                }
            }
            Relation::Function { args, .. } => self.operands(args, is_bound),
            Relation::Values { rows, .. } => rows.iter_mut().for_each(|row| self.operands(row, is_bound)),
            Relation::Derived { query, .. } => self.query(query, is_bound),
            Relation::SetOperation { left, right, .. } => {
                self.relation(left, is_bound);
                self.relation(right, is_bound);
            }
            Relation::Aggregate { input, .. }
            | Relation::Window { input, .. }
            | Relation::Distinct { input, .. }
            | Relation::Sort { input, .. }
            | Relation::Limit { input, .. } => self.relation(input, is_bound),
            Relation::Unit
            | Relation::Scan(_)
            | Relation::Sample { .. }
            | Relation::CteScan { .. }
            | Relation::Virtual { .. } => {}
        }
    }

    /// Looks at the comparisons under AND and OR, also those of policies. `row` holds the relations whose columns they read.
    fn condition(&mut self, condition: &mut Expr, row: &[&Relation], is_bound: bool) {
        if !needs_session(condition) {
            return;
        }
        if is_connective(condition) {
            for part in children_mut(condition) {
                self.condition(part, row, is_bound);
            }
        } else if is_comparison(condition) {
            let is_bound = is_bound || reads_indexed(condition, row);
            for operand in children_mut(condition) {
                self.operand(operand, is_bound);
            }
        } else if let Expr::Subquery { kind: SubqueryKind::Any { inputs, .. }, query, .. } = condition {
            self.query(query, is_bound || inputs.iter().any(|input| reads_indexed(input, row)));
        } else {
            self.subqueries(condition, false);
        }
    }

    fn operands(&mut self, operands: &mut [Expr], is_bound: bool) {
        for operand in operands {
            self.operand(operand, is_bound);
        }
    }

    fn operand(&mut self, operand: &mut Expr, is_bound: bool) {
        if is_bound && let Some(parameter) = self.parameter_for(operand) {
            *operand = parameter;
        } else {
            self.subqueries(operand, is_bound);
        }
    }

    /// Replaces the calls in an expression that have one value for the whole statement, also in its subqueries.
    fn all_calls(&mut self, expr: &mut Expr) {
        plan::visit::walk_mut(expr, 0, &mut |node, _| {
            if let Some(parameter) = matches!(node, Expr::Routine(_)).then(|| self.parameter_for(node)).flatten() {
                *node = parameter;
            }
        });
    }

    fn subqueries(&mut self, expr: &mut Expr, is_bound: bool) {
        if let Expr::Subquery { query, .. } = expr {
            return self.query(query, is_bound);
        }
        for child in children_mut(expr) {
            self.subqueries(child, is_bound);
        }
    }

    /// The parameter for an operand that calls routines and has one value for the whole statement. Equal operands share one, so
    /// that the copies of a [shared row](plan::SHARED_ROW) stay equal.
    fn parameter_for(&mut self, operand: &Expr) -> Option<Expr> {
        if !needs_session(operand) {
            return None;
        }
        let mut value = operand.clone();
        unwrap_selects(&mut value);
        if !needs_session(&value) || any(&value, &mut |node| self.must_stay(node)) {
            return None;
        }
        let at = match self.hoisted.iter().position(|known| plan::same::same(known, &value)) {
            Some(at) => at,
            None if self.hoisted.len() == HOISTED_MAX => return None,
            None => {
                self.hoisted.push(value);
                self.hoisted.len() - 1
            }
        };
        Some(Expr::Parameter { index: self.first + at, sql_type: operand.sql_type() })
    }

    fn must_stay(&self, node: &Expr) -> bool {
        match node {
            Expr::Column { .. } | Expr::Outer { .. } | Expr::Subquery { .. } | Expr::Default => true,
            Expr::Call { function, .. } => function.volatility == Volatility::Volatile,
            Expr::Routine(call) => {
                call.volatility() == Volatility::Volatile || self.running.contains(&call.routine.oid)
            }
            _ => false,
        }
    }
}

/// Whether the operands of a condition are conditions that an index can serve in its place.
fn is_connective(condition: &Expr) -> bool {
    match condition {
        Expr::And(_) | Expr::Or(_) | Expr::IsBool { expected: Some(true), negated: false, .. } => true,
        Expr::Call { function, .. } => std::ptr::eq(*function, functions::row_barrier()),
        _ => false,
    }
}

fn is_comparison(condition: &Expr) -> bool {
    match condition {
        Expr::Call { function, .. } => function.operator.is_some(),
        Expr::InList { negated: false, .. } | Expr::Quantified { all: false, .. } => true,
        _ => false,
    }
}

/// Puts `x` in the place of each `(SELECT x)`.
fn unwrap_selects(expr: &mut Expr) {
    while let Some(value) = selected(expr) {
        *expr = value;
    }
    children_mut(expr).into_iter().for_each(unwrap_selects);
}

fn selected(expr: &Expr) -> Option<Expr> {
    let Expr::Subquery { kind: SubqueryKind::Scalar, query, .. } = expr else { return None };
    match &query.body {
        Relation::Project { input, exprs, .. } if matches!(**input, Relation::Unit) => exprs.first().cloned(),
        _ => None,
    }
}

fn reads_indexed(expr: &Expr, row: &[&Relation]) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Column { index, .. } if is_indexed_in(row, *index)))
}

/// Whether an index has a column of relations that stand side by side.
fn is_indexed_in(row: &[&Relation], column: usize) -> bool {
    match row {
        [] => false,
        [only] => is_indexed(only, column),
        [first, others @ ..] => match column.checked_sub(fields_of(first).len()) {
            Some(column) => is_indexed_in(others, column),
            None => is_indexed(first, column),
        },
    }
}

fn is_indexed(relation: &Relation, column: usize) -> bool {
    match relation {
        Relation::Scan(scan) => has_index(scan, column),
        // Its query is not at hand, and the optimizer may take the condition into it.
        Relation::CteScan { recursive, .. } => !*recursive,
        Relation::Derived { query, .. } => is_indexed(&query.body, column),
        Relation::Join { left, right, .. } => is_indexed_in(&[&**left, &**right], column),
        Relation::SetOperation { left, right, .. } => is_indexed(left, column) || is_indexed(right, column),
        Relation::Project { input, exprs, .. } | Relation::Aggregate { input, group_by: exprs, .. } => {
            exprs.get(column).and_then(column_behind).is_some_and(|column| is_indexed(input, column))
        }
        Relation::Filter { input, .. }
        | Relation::ProjectSet { input, .. }
        | Relation::Window { input, .. }
        | Relation::Distinct { input, .. }
        | Relation::Sort { input, .. } => is_indexed(input, column),
        Relation::Unit
        | Relation::Sample { .. }
        | Relation::Values { .. }
        | Relation::Function { .. }
        | Relation::Virtual { .. }
        | Relation::Limit { .. } => false,
    }
}

/// Whether a relation's rows come from a table with a vector index, through what a search in it can pass.
fn has_vector_index(relation: &Relation) -> bool {
    match relation {
        Relation::Scan(scan) => scan.table.indexes.iter().any(|index| index.codebook.is_some()),
        Relation::Derived { query, .. } => has_vector_index(&query.body),
        Relation::Join { left, right, .. } => has_vector_index(left) || has_vector_index(right),
        Relation::Filter { input, .. } | Relation::Project { input, .. } => has_vector_index(input),
        _ => false,
    }
}

fn column_behind(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column { index, .. } => Some(*index),
        Expr::Cast { input, .. } => column_behind(input),
        _ => None,
    }
}

/// Any column of a table with partitions or children counts: it may choose among them, or be in an index of one.
fn has_index(scan: &TableScan, column: usize) -> bool {
    let mut expressions = scan.shapes.iter().flat_map(|shape| shape.keys.iter().flatten());
    scan.members.is_some()
        || is_index_key(&scan.table, column)
        || expressions.any(|key| plan::visit::columns_of(key).contains(&column))
}

fn is_index_key(table: &TableDescriptor, column: usize) -> bool {
    let mut keys = table.indexes.iter().flat_map(|index| &index.columns);
    keys.any(|key| table.position(key.column) == Some(column))
}
