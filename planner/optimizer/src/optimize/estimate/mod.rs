//! Estimated numbers of rows and values, for choosing between plans. ANALYZE gives what is known of tables.
//!
//! Conditions on one column are taken together, and different columns to be independent unless extended statistics say otherwise.

mod column;
mod combinations;
mod distribution;
mod join;
mod selectivity;

use std::{
    cell::{Cell, RefCell},
    marker::PhantomData,
    sync::Arc,
};

use ahash::AHashMap;
use catalog::{IndexDescriptor, TableDescriptor};
use plan::{Expr, SetOperator};
use types::Datum;

pub use self::distribution::Distribution;
pub(super) use self::{column::ColumnEstimate, join::Keys};
use crate::{
    expr::{columns_of, has_outer, is_volatile},
    ir::{Node, Rel, SetCall},
};

/// Rows of a table that was never analyzed.
const UNKNOWN_ROWS: f64 = 1000.0;

/// Rows that a LIMIT lets through whose count is not known yet: a page of results.
const UNKNOWN_LIMIT: f64 = 100.0;

/// Rows of one round of a recursion. Most walks are narrow, and a look-up by too many keys falls back on a scan.
const WORKING_ROWS: f64 = 10.0;

/// Rows of a set-returning function whose arguments do not tell.
const UNKNOWN_SET_ROWS: f64 = 10.0;

/// The part of the smaller side of INTERSECT or EXCEPT that is taken to be in the other one.
const SHARED_BY_SIDES: f64 = 0.5;

/// The bit of a shared number that marks a working table. Numbers with a higher bit are none.
const WORKING_BIT: u32 = 60;

/// No estimate is larger, so that products of hundreds of tables stay numbers.
const ROWS_MAX: f64 = 1e100;

/// Some columns of a relation, ascending.
type ColumnSet = (*const Rel, Vec<usize>);

/// Estimates for the relations of one tree. A join asks its inputs several times, so their rows are memoized: otherwise the cost
/// is exponential in the depth of joins.
#[derive(Default)]
pub struct Estimator<'r> {
    /// By address, which stays the relation's while the tree is borrowed.
    rows: RefCell<AHashMap<*const Rel, f64>>,
    columns: RefCell<AHashMap<(*const Rel, usize), ColumnEstimate>>,
    combined: RefCell<AHashMap<ColumnSet, combinations::Combinations>>,
    /// Invariant in the lifetime, so that no relation that lives shorter is estimated.
    tree: PhantomData<Cell<&'r Rel>>,
}

/// What the readers of a WITH query know of it.
#[derive(Debug)]
pub struct SharedEstimate {
    rows: f64,
    columns: Vec<ColumnEstimate>,
}

impl SharedEstimate {
    pub(super) fn of(rel: &Rel) -> Arc<Self> {
        let estimator = Estimator::default();
        let columns = (0..rel.arity()).map(|index| estimator.column(rel, index)).collect();
        Arc::new(Self { rows: estimator.rows(rel), columns })
    }

    /// Of rows that are there, and of which nothing else is known.
    pub fn counted(rows: usize) -> Arc<Self> {
        Arc::new(Self { rows: rows as f64, columns: Vec::new() })
    }

    /// Gives it to all that read the shared rows of a number.
    pub(super) fn tell_readers(self: &Arc<Self>, id: usize, rel: &mut Rel) {
        match &mut rel.node {
            Node::Shared(read, estimate) if *read == id => *estimate = Some(Arc::clone(self)),
            _ => rel.children_mut().into_iter().for_each(|child| self.tell_readers(id, child)),
        }
    }
}

/// Marks a shared number as that of the working table of a recursive term, which is optimized without the `Recursive` around it.
pub fn working_table(id: usize) -> usize {
    id | (1 << WORKING_BIT)
}

/// Estimated rows of a relation.
pub fn rows(rel: &Rel) -> f64 {
    Estimator::default().rows(rel)
}

impl<'r> Estimator<'r> {
    /// Estimated rows of a relation.
    pub fn rows(&self, rel: &'r Rel) -> f64 {
        let known = self.rows.borrow().get(&std::ptr::from_ref(rel)).copied();
        known.unwrap_or_else(|| {
            let rows = self.count(rel).min(ROWS_MAX);
            self.rows.borrow_mut().insert(rel, rows);
            rows
        })
    }

    fn count(&self, rel: &'r Rel) -> f64 {
        match &rel.node {
            Node::Unit => 1.0,
            Node::Empty => 0.0,
            Node::Scan(scan) => scan.tables().into_iter().map(|table| table_rows(table)).sum(),
            Node::Values(rows) => rows.len() as f64,
            Node::Shared(_, Some(known)) => known.rows,
            Node::Shared(id, _) if *id >> WORKING_BIT == 1 => WORKING_ROWS,
            Node::Shared(..) => UNKNOWN_ROWS,
            Node::Virtual(scan) => scan.extent.rows,
            Node::With { body, .. } => self.rows(body),
            Node::Recursive { first, .. } => self.rows(first) * 10.0,
            Node::Join { kind, left, right, on } => self.join_rows(*kind, left, right, on),
            Node::Lateral { left, right, .. } => self.rows(left) * self.rows(right).min(10.0),
            Node::Filter { input, conditions } => {
                let rows = self.rows(input);
                (rows * self.selectivity_of_all(conditions, input)).max(rows.min(1.0))
            }
            Node::ProjectSet { input, functions, .. } => {
                self.rows(input) * set_rows(functions).unwrap_or(UNKNOWN_SET_ROWS)
            }
            Node::Aggregate(aggregate) => self.groups(&aggregate.groups, &aggregate.input),
            Node::Distinct { input, on } if on.is_empty() => self.groups(&input.all_columns(), input),
            Node::Distinct { input, on } => self.groups(on, input),
            Node::Limit { input, limit, .. } => match limit {
                Some(Expr::Constant { value: Datum::Int8(limit), .. }) => self.rows(input).min(*limit as f64),
                Some(Expr::Constant { .. }) | None => self.rows(input),
                Some(count) if is_fixed(count) => self.rows(input).min(UNKNOWN_LIMIT),
                Some(_) => self.rows(input),
            },
            Node::SetOperation { operator: SetOperator::Union, left, right, .. } => self.rows(left) + self.rows(right),
            Node::SetOperation { operator, all, left, right } => {
                let of = |side: &'r Rel| if *all { self.rows(side) } else { self.groups(&side.all_columns(), side) };
                match operator {
                    SetOperator::Except => of(left) - of(left).min(of(right)) * SHARED_BY_SIDES,
                    _ => of(left).min(of(right)) * SHARED_BY_SIDES,
                }
            }
            Node::Apply { input, .. }
            | Node::Project { input, .. }
            | Node::Window { input, .. }
            | Node::Sort { input, .. } => self.rows(input),
        }
    }

    /// Estimated number of different values of an expression.
    pub fn distinct(&self, expr: &Expr, rel: &'r Rel) -> f64 {
        self.value(expr, rel).distinct.max(1.0)
    }
}

/// Rows of set-returning functions in step, if the arguments of all of them tell.
fn set_rows(functions: &[SetCall]) -> Option<f64> {
    let rows = |call: &SetCall| match call.name.as_str() {
        "generate_series" => series_rows(&call.args),
        "unnest" => greatest(call.args.iter().map(array_length)),
        _ => None,
    };
    greatest(functions.iter().map(rows))
}

fn greatest(mut counts: impl Iterator<Item = Option<f64>>) -> Option<f64> {
    counts.try_fold(0.0, |most: f64, count| Some(most.max(count?)))
}

fn series_rows(args: &[Expr]) -> Option<f64> {
    let number = |expr: &Expr| match expr {
        Expr::Constant { value: Datum::Int4(value), .. } => Some(f64::from(*value)),
        Expr::Constant { value: Datum::Int8(value), .. } => Some(*value as f64),
        Expr::Constant { value: Datum::Numeric(value), .. } => Some(value.to_f64()),
        _ => None,
    };
    let (first, last) = (number(args.first()?)?, number(args.get(1)?)?);
    let steps = (last - first) / args.get(2).map_or(Some(1.0), number)?;
    steps.is_finite().then(|| (steps.floor() + 1.0).max(0.0))
}

fn array_length(array: &Expr) -> Option<f64> {
    match array {
        Expr::Constant { value: Datum::Array(array), .. } => Some(array.values.len() as f64),
        // A lower bound if the elements are arrays.
        Expr::Array { elements, .. } => Some(elements.len() as f64),
        _ => None,
    }
}

/// Whether an expression has one value throughout a statement: it is made of constants and parameters.
pub(crate) fn is_fixed(expr: &Expr) -> bool {
    columns_of(expr).is_empty() && !has_outer(expr) && !is_volatile(expr)
}

/// Rows of a table.
pub fn table_rows(table: &TableDescriptor) -> f64 {
    table.statistics.as_ref().map_or(UNKNOWN_ROWS, |known| (known.rows as f64).max(1.0))
}

/// Different values of a table's column.
pub fn table_distinct(table: &TableDescriptor, at: usize) -> f64 {
    let rows = table_rows(table);
    let id = table.columns[at].id;
    let statistics = table.statistics.as_ref().and_then(|known| known.columns.iter().find(|c| c.column == id));
    if let Some(column) = statistics {
        return (column.distinct as f64).max(1.0);
    }
    let unique = |index: &IndexDescriptor| index.unique && matches!(&index.columns[..], [only] if only.column == id);
    if table.indexes.iter().any(unique) { rows } else { (rows / 10.0).max(1.0) }
}

#[cfg(test)]
mod tests {
    use types::{Oid, SqlType};

    use super::*;
    use crate::ir::{Column, constant};

    const INT4: SqlType = SqlType::new(Oid::INT4);

    fn numbers(values: &[i32]) -> Vec<Expr> {
        values.iter().map(|value| constant(Datum::Int4(*value), INT4)).collect()
    }

    fn rows_of_call(name: &str, args: Vec<Expr>) -> f64 {
        let functions = vec![SetCall { name: name.to_owned(), args, width: 1 }];
        let node = Node::ProjectSet { input: Box::new(Rel::unit()), functions, ordinality: false };
        rows(&Rel::new(node, vec![Column::new("n", INT4)]))
    }

    #[test]
    fn series_and_arrays_are_counted_where_their_arguments_tell() {
        let series = |values: &[i32]| rows_of_call("generate_series", numbers(values));
        assert_eq!([series(&[1, 5000]), series(&[10, 1, -4]), series(&[2, 1, 5])], [5000.0, 3.0, 0.0]);
        assert_eq!(series(&[1, 5, 0]), UNKNOWN_SET_ROWS);
        let array = |values: &[i32]| Expr::Array { elements: numbers(values), sql_type: SqlType::new(Oid(1007)) };
        assert_eq!(rows_of_call("unnest", vec![array(&[7]), array(&[7, 8, 9])]), 3.0);
        let parameter = Expr::Parameter { index: 0, sql_type: SqlType::new(Oid(1007)) };
        assert_eq!(rows_of_call("unnest", vec![parameter]), UNKNOWN_SET_ROWS);
    }

    #[test]
    fn only_a_working_table_counts_as_few_rows() {
        let shared = |id| rows(&Rel::shared(id, Vec::new()));
        assert_eq!([working_table(2), 2, usize::MAX].map(shared), [WORKING_ROWS, UNKNOWN_ROWS, UNKNOWN_ROWS]);
    }
}
