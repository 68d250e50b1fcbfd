//! Collations of the columns of relations, and of what rows are sorted and grouped by.

use std::rc::Rc;

use plan::{
    AggregateCall, Cte, Expr, Field, FrameBound, Query, Relation, SetOperator, SortKey, WindowCall, WindowFunction,
    fields_of,
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::collation::{Collator, derivation::State};

use crate::{
    lower,
    walk::{Row, Walk, seen},
};

/// What rows are compared for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Order,
    Equality,
    /// Equality of a value that is also a column of the result.
    Group,
}

impl<'a> Walk<'a> {
    /// The columns of a query; whoever reads them sees less ([`State::seen`]).
    pub fn query(&mut self, query: &mut Query) -> SqlResult<Row> {
        self.under_with(&mut query.ctes, |walk| walk.relation(&mut query.body, None))
    }

    /// Walks WITH queries, and then what reads them.
    pub(crate) fn under_with(
        &mut self,
        ctes: &mut [Cte],
        body: impl FnOnce(&mut Self) -> SqlResult<Row>,
    ) -> SqlResult<Row> {
        self.ctes.push(Vec::new());
        for (at, cte) in ctes.iter_mut().enumerate() {
            let is_placeholder = matches!(&cte.query.body, Relation::Values { rows, .. } if rows.is_empty());
            let columns = match self.changes.get(&at).filter(|_| is_placeholder) {
                Some(returned) => seen(returned),
                None => self.cte(cte)?,
            };
            self.add_cte(columns);
        }
        let columns = body(self)?;
        self.ctes.pop();
        Ok(columns)
    }

    fn add_cte(&mut self, columns: Row) {
        if let Some(frame) = self.ctes.last_mut() {
            frame.push(columns);
        }
    }

    fn cte(&mut self, cte: &mut Cte) -> SqlResult<Row> {
        let first = self.query(&mut cte.query)?;
        let seen = seen(&first);
        let Some(recursive) = &mut cte.recursive else { return Ok(seen) };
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
        if cte.recursive_distinct && self.equalities(&seen, &cte.fields)?.iter().any(Option::is_some) {
            return Err(lower::nondeterministic("a recursive UNION"));
        }
        Ok(seen)
    }

    /// The columns of a relation; `left` is the row that a lateral one sees.
    pub fn relation(&mut self, relation: &mut Relation, left: Option<&Row>) -> SqlResult<Row> {
        Ok(match relation {
            Relation::Unit => Row::new(),
            Relation::Scan(scan) => self.columns(&scan.fields),
            Relation::Sample { table, percent, seed } => {
                self.each(seed.iter_mut().chain([percent]), &[])?;
                self.columns(&table.fields)
            }
            Relation::Virtual { fields, .. } => self.columns(fields),
            Relation::Values { rows, fields } => self.values(rows, fields)?,
            Relation::CteScan { depth, index, fields, .. } => {
                let frame = self.ctes.iter().rev().nth(*depth);
                frame.and_then(|frame| frame.get(*index)).cloned().unwrap_or_else(|| self.columns(fields))
            }
            Relation::Function { name, args, fields, .. } => {
                self.beside(left, |walk| walk.set_function((name, args), fields, &[]))?
            }
            Relation::Derived { query, lateral: true } => seen(&self.beside(left, |walk| walk.query(query))?),
            Relation::Derived { query, lateral: false } => seen(&self.query(query)?),
            Relation::Join { left: first, right, on, .. } => {
                let mut row = self.relation(first, left)?;
                let right = self.relation(right, Some(&row))?;
                row.extend(right);
                self.each(on, &row)?;
                row
            }
            Relation::SetOperation { operator, all, left, right, fields } => {
                let (ours, theirs) = (self.relation(left, None)?, self.relation(right, None)?);
                let keeps_all = *all && *operator == SetOperator::Union;
                let row = ours
                    .iter()
                    .zip(&theirs)
                    .map(|(ours, theirs)| united(ours, theirs, keeps_all))
                    .collect::<SqlResult<Row>>()?;
                let collators = if keeps_all { Vec::new() } else { self.equalities(&row, fields)? };
                if collators.iter().any(Option::is_some) {
                    let add_key = |at: usize, column: &mut Expr| {
                        collators[at].into_iter().for_each(|own| lower::add_key(column, own))
                    };
                    lower::project(right, add_key);
                    let former = std::mem::replace(fields, lower::project(left, add_key));
                    lower::restore(relation, &former);
                }
                row
            }
            Relation::Filter { input, .. }
            | Relation::Project { input, .. }
            | Relation::ProjectSet { input, .. }
            | Relation::Aggregate { input, .. }
            | Relation::Window { input, .. }
            | Relation::Distinct { input, .. }
            | Relation::Sort { input, .. }
            | Relation::Limit { input, .. } => {
                let row = self.relation(input, left)?;
                self.step(relation, row)?
            }
        })
    }

    /// The columns of a relation with one input, which has these.
    fn step(&mut self, relation: &mut Relation, mut row: Row) -> SqlResult<Row> {
        let former =
            matches!(relation, Relation::Aggregate { .. } | Relation::Window { .. }).then(|| fields_of(relation));
        match relation {
            Relation::Filter { condition, .. } => drop(self.expr(condition, &row)?),
            Relation::Project { exprs, .. } => row = self.each(exprs, &row)?,
            Relation::ProjectSet { functions, .. } => {
                for (name, args, field) in functions {
                    row.extend(self.set_function((name, args), std::slice::from_ref(field), &row)?);
                }
            }
            Relation::Aggregate { group_by, aggregates, groupings, fields, .. } => {
                let groups = self.keys(&mut *group_by, &row, Purpose::Group)?;
                let calls = aggregates.iter_mut().map(|call| self.aggregate(call, &row)).collect::<SqlResult<Row>>()?;
                let types = group_by.iter().map(Expr::sql_type).chain(aggregates.iter().map(|call| call.sql_type));
                fields
                    .iter_mut()
                    .zip(types)
                    .filter(|(_, of)| lower::has_key(*of))
                    .for_each(|(field, of)| field.sql_type = of);
                row = groups.into_iter().chain(calls).chain(groupings.iter().map(|_| State::none())).collect();
            }
            Relation::Window { calls, .. } => {
                let results = calls.iter_mut().map(|call| self.window(call, &row)).collect::<SqlResult<Row>>()?;
                row.extend(results);
            }
            Relation::Distinct { input, on } => {
                if on.is_empty() {
                    row.iter().try_for_each(State::check)?;
                    let fields = fields_of(input);
                    if self.equalities(&row, &fields)?.iter().any(Option::is_some) {
                        *on = lower::columns(&fields);
                    }
                }
                self.keys(on, &row, Purpose::Equality)?;
            }
            Relation::Sort { keys, .. } => self.order(keys, &row)?,
            Relation::Limit { limit, offset, with_ties, .. } => {
                self.each(limit.iter_mut().chain(offset), &[])?;
                self.order(with_ties.as_deref_mut().unwrap_or_default(), &row)?;
            }
            _ => {}
        }
        former.iter().for_each(|former| lower::restore(relation, former));
        Ok(row)
    }

    /// Does something for which the row to the left is one level up.
    fn beside<T>(&mut self, left: Option<&Row>, work: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.rows.push(Rc::new(left.cloned().unwrap_or_default()));
        let done = work(self);
        self.rows.pop();
        done
    }

    fn set_function(&mut self, (name, args): (&str, &mut [Expr]), fields: &[Field], row: &[State]) -> SqlResult<Row> {
        let inputs = self.each(args, row)?;
        let column = |(at, field): (usize, &Field)| {
            let given = match name {
                functions::ROUTINE_ROWS => inputs.first().and_then(|rows| Some(&rows.fields()?.get(at)?.0)),
                "unnest" => inputs.get(at),
                _ => inputs.first(),
            };
            self.result(given.map_or_else(State::none, State::seen), field.sql_type)
        };
        Ok(fields.iter().enumerate().map(column).collect())
    }

    fn values(&mut self, rows: &mut [Vec<Expr>], fields: &[Field]) -> SqlResult<Row> {
        let mut columns = if rows.is_empty() { self.columns(fields) } else { vec![State::none(); fields.len()] };
        for row in rows {
            for (column, value) in columns.iter_mut().zip(row) {
                column.add(&self.expr(value, &[])?)?;
            }
        }
        Ok(seen(&columns))
    }

    /// The nondeterministic collation of each column.
    fn equalities(&self, row: &[State], fields: &[Field]) -> SqlResult<Vec<Option<Collator<'a>>>> {
        row.iter().zip(fields).map(|(state, field)| self.collator(state, field.sql_type, true)).collect()
    }

    /// What rows are put in order or grouped by.
    fn keys<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e mut Expr>,
        row: &[State],
        purpose: Purpose,
    ) -> SqlResult<Row> {
        let key = |expr: &mut Expr| {
            let state = self.expr(expr, row)?;
            state.check()?;
            self.need(&state, expr.sql_type(), "string comparison");
            match self.collator(&state, expr.sql_type(), purpose != Purpose::Order)? {
                Some(collator) if purpose == Purpose::Group => lower::add_key(expr, collator),
                Some(collator) => lower::to_key(expr, collator),
                None => {}
            }
            Ok(state)
        };
        exprs.into_iter().map(key).collect()
    }

    fn order(&mut self, keys: &mut [SortKey], row: &[State]) -> SqlResult<()> {
        self.keys(keys.iter_mut().map(|key| &mut key.expr), row, Purpose::Order).map(drop)
    }

    fn aggregate(&mut self, call: &mut AggregateCall, row: &[State]) -> SqlResult<State> {
        let (inputs, sql_type, name) = (self.operands(&mut call.args, row)?, call.sql_type, call.function.name);
        self.order(&mut call.order_by, row)?;
        self.each(&mut call.filter, row)?;
        let compares = call.distinct || matches!(name, "min" | "max" | "mode");
        if let Some(of) = call.args.first().map(Expr::sql_type).filter(|_| compares) {
            self.need(&inputs, of, "string comparison");
            if let Some(collator) = self.collator(&inputs, of, name == "count")? {
                lower::aggregate(call, collator)?;
            }
        }
        Ok(self.result(inputs, sql_type))
    }

    fn window(&mut self, call: &mut WindowCall, row: &[State]) -> SqlResult<State> {
        let (inputs, sql_type) = (self.operands(&mut call.args, row)?, call.sql_type);
        self.each(&mut call.filter, row)?;
        self.keys(&mut call.partition_by, row, Purpose::Equality)?;
        self.order(&mut call.order_by, row)?;
        for bound in [&mut call.frame.start, &mut call.frame.end] {
            if let FrameBound::Preceding(offset) | FrameBound::Following(offset) = bound {
                self.expr(offset, row)?;
            }
        }
        if let WindowFunction::Aggregate(function) = &mut call.function
            && matches!(function.name, "min" | "max")
            && let Some(collator) = self.collator(&inputs, sql_type, false)?
        {
            lower::extremum((function, &mut call.args, &mut call.sql_type), collator);
        }
        Ok(self.result(inputs, sql_type))
    }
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
