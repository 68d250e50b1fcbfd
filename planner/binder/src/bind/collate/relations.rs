//! Collations of the columns of relations.

use std::{collections::HashMap, rc::Rc};

use catalog::{Catalog, ColumnId};
use plan::{AggregateCall, Cte, Expr, Field, Query, Relation, SetOperator, SortKey, WindowCall};
use proto::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::{state::State, undetermined};

/// The columns of a row.
pub(super) type Row = Vec<State>;

/// Follows collations through a query.
pub(super) struct Walk<'a> {
    catalog: &'a Catalog,
    /// The rows that columns of outer rows are of, innermost last.
    pub(super) rows: Vec<Rc<Row>>,
    /// Columns of WITH queries: a frame for each query around the present place.
    ctes: Vec<Vec<Row>>,
    /// Answers to COLLATION FOR, by the numbers of the questions.
    pub(super) answers: HashMap<i64, Option<String>>,
    /// What can only fail when it runs.
    pub(super) undetermined: Option<SqlError>,
}

impl<'a> Walk<'a> {
    pub(super) fn new(catalog: &'a Catalog) -> Self {
        let (rows, ctes, answers) = Default::default();
        Self { catalog, rows, ctes, answers, undetermined: None }
    }

    /// The columns of a query; whoever reads them sees less ([`State::seen`]).
    pub(super) fn query(&mut self, query: &Query) -> SqlResult<Row> {
        self.ctes.push(Vec::new());
        for cte in &query.ctes {
            let columns = self.cte(cte)?;
            self.add_cte(columns);
        }
        let columns = self.relation(&query.body, None)?;
        self.ctes.pop();
        Ok(columns)
    }

    fn add_cte(&mut self, columns: Row) {
        if let Some(frame) = self.ctes.last_mut() {
            frame.push(columns);
        }
    }

    fn cte(&mut self, cte: &Cte) -> SqlResult<Row> {
        let first = self.query(&cte.query)?;
        let seen = seen(&first);
        let Some(recursive) = &cte.recursive else { return Ok(seen) };
        self.add_cte(seen.clone());
        let second = self.query(recursive)?;
        if let Some(frame) = self.ctes.last_mut() {
            frame.pop();
        }
        for (number, (ours, theirs)) in (1..).zip(first.iter().zip(&second)) {
            let overall = united(ours, theirs, !cte.recursive_distinct)?;
            if let (Some(ours), Some(overall)) = (ours.name(), overall.name())
                && ours != overall
            {
                let message = format!(
                    "recursive query \"{}\" column {number} has collation \"{ours}\" in non-recursive term but \
                     collation \"{overall}\" overall",
                    cte.name
                );
                return Err(SqlError::new(SqlState::CollationMismatch, message)
                    .with_hint("Use the COLLATE clause to set the collation of the non-recursive term."));
            }
        }
        Ok(seen)
    }

    /// The columns of a relation; `left` is the row that a lateral one sees.
    fn relation(&mut self, relation: &Relation, left: Option<&Row>) -> SqlResult<Row> {
        Ok(match relation {
            Relation::Unit => Row::new(),
            Relation::Scan(scan) => self.columns(&scan.fields),
            Relation::Sample { table, .. } => self.columns(&table.fields),
            Relation::Virtual { fields, .. } => fields.iter().map(|field| State::of_type(field.sql_type)).collect(),
            Relation::Values { rows, fields } => self.values(rows, fields)?,
            Relation::CteScan { depth, index, fields, .. } => self.with_query(*depth, *index, fields),
            Relation::Function { args, fields, .. } => {
                self.beside(left, |walk| args.iter().try_for_each(|arg| walk.expr(arg, &[]).map(drop)))?;
                fields.iter().map(|field| State::of_type(field.sql_type)).collect()
            }
            Relation::Derived { query, lateral: true } => seen(&self.beside(left, |walk| walk.query(query))?),
            Relation::Derived { query, lateral: false } => seen(&self.query(query)?),
            Relation::Join { left: first, right, on, .. } => {
                let mut row = self.relation(first, left)?;
                let right = self.relation(right, Some(&row))?;
                row.extend(right);
                on.iter().try_for_each(|on| self.expr(on, &row).map(drop))?;
                row
            }
            Relation::SetOperation { operator, all, left, right, .. } => {
                let (left, right) = (self.relation(left, None)?, self.relation(right, None)?);
                let keeps_all = *all && *operator == SetOperator::Union;
                left.iter()
                    .zip(&right)
                    .map(|(ours, theirs)| united(ours, theirs, keeps_all))
                    .collect::<SqlResult<_>>()?
            }
            _ => self.step(relation, left)?,
        })
    }

    /// The columns of a relation with one input.
    fn step(&mut self, relation: &Relation, left: Option<&Row>) -> SqlResult<Row> {
        let (Relation::Filter { input, .. }
        | Relation::Project { input, .. }
        | Relation::ProjectSet { input, .. }
        | Relation::Aggregate { input, .. }
        | Relation::Window { input, .. }
        | Relation::Distinct { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, .. }) = relation
        else {
            return Ok(Row::new());
        };
        let mut row = self.relation(input, left)?;
        match relation {
            Relation::Filter { condition, .. } => drop(self.expr(condition, &row)?),
            Relation::Project { exprs, .. } => {
                row = exprs.iter().map(|expr| self.expr(expr, &row)).collect::<SqlResult<_>>()?;
            }
            Relation::ProjectSet { functions, .. } => {
                let mut args = functions.iter().flat_map(|(_, args, _)| args);
                args.try_for_each(|arg| self.expr(arg, &row).map(drop))?;
                row.extend(functions.iter().map(|(_, _, field)| State::of_type(field.sql_type)));
            }
            Relation::Aggregate { group_by, aggregates, groupings, .. } => {
                let groups = group_by.iter().map(|expr| self.key(expr, &row)).collect::<SqlResult<Row>>()?;
                let calls = aggregates.iter().map(|call| self.aggregate(call, &row)).collect::<SqlResult<Row>>()?;
                row = groups.into_iter().chain(calls).chain(groupings.iter().map(|_| State::none())).collect();
            }
            Relation::Window { calls, .. } => {
                let results = calls.iter().map(|call| self.window(call, &row)).collect::<SqlResult<Row>>()?;
                row.extend(results);
            }
            Relation::Distinct { on, .. } if on.is_empty() => row.iter().try_for_each(State::check)?,
            Relation::Distinct { on, .. } => on.iter().try_for_each(|expr| self.key(expr, &row).map(drop))?,
            Relation::Sort { keys, .. } => self.keys(keys, &row)?,
            _ => {}
        }
        Ok(row)
    }

    /// Does something for which the row to the left is one level up.
    fn beside<T>(&mut self, left: Option<&Row>, work: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.rows.push(Rc::new(left.cloned().unwrap_or_default()));
        let done = work(self);
        self.rows.pop();
        done
    }

    fn columns(&self, fields: &[Field]) -> Row {
        let column = |field: &Field| {
            let (relation, number) = field.origin;
            let named = self.catalog.column_collation(Oid(relation), ColumnId(number));
            named.map_or_else(|| State::of_type(field.sql_type), State::implicit)
        };
        fields.iter().map(column).collect()
    }

    fn with_query(&self, depth: usize, index: usize, fields: &[Field]) -> Row {
        let frame = self.ctes.iter().rev().nth(depth);
        let known = frame.and_then(|frame| frame.get(index)).cloned();
        known.unwrap_or_else(|| fields.iter().map(|field| State::of_type(field.sql_type)).collect())
    }

    fn values(&mut self, rows: &[Vec<Expr>], fields: &[Field]) -> SqlResult<Row> {
        let mut columns = vec![State::none(); fields.len()];
        for row in rows {
            for (column, value) in columns.iter_mut().zip(row) {
                column.add(&self.expr(value, &[])?)?;
            }
        }
        Ok(seen(&columns))
    }

    /// What rows are put in order or grouped by.
    fn key(&mut self, expr: &Expr, row: &[State]) -> SqlResult<State> {
        let state = self.expr(expr, row)?;
        state.check()?;
        self.need(&state, expr.sql_type(), "string comparison");
        Ok(state)
    }

    fn keys(&mut self, keys: &[SortKey], row: &[State]) -> SqlResult<()> {
        keys.iter().try_for_each(|key| self.key(&key.expr, row).map(drop))
    }

    /// Notes that text has to be compared whose collation nobody can tell.
    pub(super) fn need(&mut self, state: &State, sql_type: SqlType, what: &str) {
        if state.name().is_none() && !State::of_type(sql_type).is_none() && self.undetermined.is_none() {
            let message = format!("could not determine which collation to use for {what}");
            self.undetermined = Some(undetermined(message));
        }
    }

    fn aggregate(&mut self, call: &AggregateCall, row: &[State]) -> SqlResult<State> {
        let inputs = self.operands(&call.args, row)?;
        self.keys(&call.order_by, row)?;
        call.filter.iter().try_for_each(|filter| self.expr(filter, row).map(drop))?;
        if let (Some(first), "min" | "max") = (call.args.first(), call.function.name) {
            self.need(&inputs, first.sql_type(), "string comparison");
        }
        Ok(inputs.result(call.sql_type))
    }

    fn window(&mut self, call: &WindowCall, row: &[State]) -> SqlResult<State> {
        let inputs = self.operands(&call.args, row)?;
        call.filter.iter().try_for_each(|filter| self.expr(filter, row).map(drop))?;
        call.partition_by.iter().try_for_each(|expr| self.key(expr, row).map(drop))?;
        self.keys(&call.order_by, row)?;
        Ok(inputs.result(call.sql_type))
    }
}

/// Columns as whoever reads a query sees them.
pub(super) fn seen(columns: &[State]) -> Row {
    columns.iter().map(State::seen).collect()
}

/// A column of two queries put together. Only where all rows are kept, and none compared, there may be several collations.
fn united(ours: &State, theirs: &State, keeps_all: bool) -> SqlResult<State> {
    let mut both = ours.clone();
    both.add(theirs)?;
    if !keeps_all {
        both.check()?;
    }
    Ok(both.seen())
}
