//! The arguments of an aggregate are computed only for the rows that pass its FILTER.
//!
//! Operators compute them for whole batches, so those that could fail or have effects become branches of a CASE.

use plan::Expr;
use sql_error::SqlResult;

use super::{Converter, expression::Calls};
use crate::{
    expr::{is_volatile, only_if},
    fallible::may_fail,
    ir::{Column, Rel},
};

/// The condition of one call, which has the same value however often it is computed for a row.
pub(super) struct AggregateFilter(pub(super) Option<Expr>);

impl AggregateFilter {
    /// Adds a column to the input for each condition that must be computed only once, and puts that in the condition's place.
    pub(super) fn compute_volatile<'e>(
        converter: &mut Converter<'_>,
        input: Rel,
        conditions: impl Iterator<Item = &'e mut Expr>,
    ) -> SqlResult<Rel> {
        let (mut calls, mut exprs, mut columns) = (Calls::over(&input), input.all_columns(), input.columns.clone());
        for condition in conditions.filter(|condition| is_volatile(condition)) {
            let column = Expr::Column { index: exprs.len(), sql_type: condition.sql_type() };
            columns.push(Column::new("filter", condition.sql_type()));
            exprs.push(converter.expr(&std::mem::replace(condition, column), &mut calls)?);
        }
        Ok(if exprs.len() == input.arity() { input } else { input.apply(calls.calls).project(exprs, columns) })
    }

    pub(super) fn of(converter: &mut Converter<'_>, condition: Option<&Expr>, calls: &mut Calls) -> SqlResult<Self> {
        condition.map(|condition| converter.expr(condition, calls)).transpose().map(Self)
    }

    /// Converts an argument or a sort key of the call.
    pub(super) fn operand(&self, converter: &mut Converter<'_>, expr: &Expr, calls: &mut Calls) -> SqlResult<Expr> {
        let Some(condition) = &self.0 else { return converter.expr(expr, calls) };
        let converted = calls.guarded(vec![condition.clone()], |calls| converter.expr(expr, calls))?;
        let is_guarded = is_volatile(&converted) || may_fail(&converted);
        Ok(if is_guarded { only_if(condition.clone(), converted) } else { converted })
    }
}
