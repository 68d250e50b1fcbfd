//! Collations of expressions: what COLLATE says, else what the operands have.

use std::{rc::Rc, sync::Arc};

use functions::Function;
use plan::{
    Expr, Query, RoutineAnswer, RoutineCall, SubqueryKind,
    walk::children_mut,
    worded::{asks_collation, collation_given},
};
use sql_error::SqlResult;
use types::{
    Datum, SqlType,
    collation::{DEFAULT, derivation::State},
    quote::quote_identifier,
};

use crate::{
    lower::{self, Use},
    walk::{Row, Walk, seen},
};

impl Walk<'_> {
    /// The collation of an expression over a row.
    ///
    /// # Errors
    /// 42P21 where COLLATE gives operands different ones.
    pub fn expr(&mut self, expr: &mut Expr, row: &[State]) -> SqlResult<State> {
        let sql_type = expr.sql_type();
        let (given, is_question) = (collation_given(expr).map(|(_, name)| State::explicit(name)), asks_collation(expr));
        let known = match expr {
            Expr::Call { args, .. } if given.is_some() => {
                *expr = args.swap_remove(0);
                self.expr(expr, row)?;
                given
            }
            Expr::Call { args, .. } if is_question => {
                let name = self.expr(&mut args[0], row)?.name().map(|name| quote_identifier(name).into_owned());
                *expr = Expr::Constant { value: name.map_or(Datum::Null, Datum::text), sql_type };
                None
            }
            Expr::Call { function, args, .. } if std::ptr::eq(*function, functions::record_field()) => {
                self.field(args, row)?
            }
            Expr::Column { index, .. } => row.get(*index).cloned(),
            Expr::Outer { depth, index, .. } => {
                let outer = depth.checked_sub(1).and_then(|further| self.rows.iter().rev().nth(further));
                outer.and_then(|row| row.get(*index)).map(State::seen)
            }
            Expr::Parameter { index, .. } => self.parameter(*index, sql_type),
            Expr::Subquery { kind, query, .. } => Some(self.subquery(kind, query, row)?),
            Expr::Routine(call) => Some(self.routine(call, row)?),
            // Its fields have nothing to do with each other.
            Expr::Row(items) => {
                Some(State::row(self.each(&mut *items, row)?.into_iter().zip(items.iter().map(Expr::sql_type))))
            }
            _ => Some(self.operation(expr, row)?),
        };
        Ok(known.unwrap_or_else(|| self.of_type(sql_type)))
    }

    /// The collation of each of several expressions.
    pub fn each<'e>(&mut self, exprs: impl IntoIterator<Item = &'e mut Expr>, row: &[State]) -> SqlResult<Row> {
        exprs.into_iter().map(|expr| self.expr(expr, row)).collect()
    }

    /// What several operands have together.
    pub fn operands<'e>(&mut self, exprs: impl IntoIterator<Item = &'e mut Expr>, row: &[State]) -> SqlResult<State> {
        let mut all = State::none();
        for expr in exprs {
            all.add(&self.expr(expr, row)?)?;
        }
        Ok(all)
    }

    fn operation(&mut self, expr: &mut Expr, row: &[State]) -> SqlResult<State> {
        let inputs = self.operands(children_mut(expr), row)?;
        if let Some((function, of)) = applied(expr) {
            needs(function).into_iter().for_each(|what| self.need(&inputs, of, what));
            if let Some(used) = Use::of(function)
                && let Some(collator) = self.collator(&inputs, of, used.is_about_equality())?
            {
                lower::operation(expr, used, collator)?;
            }
        }
        let passes_row =
            inputs.fields().is_some() && matches!(expr, Expr::Coalesce { .. } | Expr::Case { .. } | Expr::Array { .. });
        Ok(if passes_row { inputs } else { self.result(inputs, expr.sql_type()) })
    }

    fn field(&mut self, args: &mut [Expr], row: &[State]) -> SqlResult<Option<State>> {
        let record = self.operands(&mut *args, row)?;
        let [value, Expr::Constant { value: Datum::Int4(at), .. }] = args else { return Ok(None) };
        let mut fields = self.fields(&record, value.sql_type().oid).into_iter().flatten();
        Ok(fields.nth(*at as usize).map(|(field, _)| field))
    }

    fn parameter(&self, index: usize, sql_type: SqlType) -> Option<State> {
        if let Some(outer) = self.parameters.get(index) {
            return Some(outer.clone());
        }
        let variables = self.variables?;
        match variables.row_type(index) {
            Some(of) => self.fields(&State::none(), of).map(State::row),
            None => Some(self.result(State::implicit(variables.collation(index)?), sql_type)),
        }
    }

    /// The body of a routine compares by the collation of its arguments.
    pub fn routine(&mut self, call: &mut RoutineCall, row: &[State]) -> SqlResult<State> {
        let types = call.columns.iter().map(|(_, of)| *of);
        if let Some(query) = &mut call.locking_query {
            let args = self.each(&mut call.args, row)?;
            let around = std::mem::replace(&mut self.parameters, args);
            let columns = self.query(Arc::make_mut(query))?;
            self.parameters = around;
            return Ok(State::row(columns.into_iter().zip(types)));
        }
        let inputs = self.operands(&mut call.args, row)?;
        let matters = |name: &&str| self.catalog.collator(name) != self.catalog.collator(DEFAULT);
        call.collation = inputs.name().filter(matters).map(str::to_owned);
        for part in call.fold.iter_mut().flat_map(|fold| fold.finish.iter_mut().chain([&mut fold.step])) {
            part.collation.clone_from(&call.collation);
        }
        Ok(match call.answer {
            RoutineAnswer::Rows if call.is_row => {
                State::row(self.fields(&State::none(), call.routine.result.oid).unwrap_or_default())
            }
            RoutineAnswer::Rows => State::row(types.map(|of| (self.result(inputs.clone(), of), of))),
            _ => self.result(inputs, call.sql_type),
        })
    }

    fn subquery(&mut self, kind: &mut SubqueryKind, query: &mut Query, row: &[State]) -> SqlResult<State> {
        self.rows.push(Rc::new(row.to_vec()));
        let columns = seen(&self.query(query)?);
        self.rows.pop();
        let (inputs, operators) = match kind {
            SubqueryKind::Scalar | SubqueryKind::Array => {
                return Ok(columns.into_iter().next().unwrap_or_else(State::none));
            }
            SubqueryKind::Exists => return Ok(State::none()),
            SubqueryKind::Any { inputs, operators } | SubqueryKind::All { inputs, operators } => (inputs, operators),
        };
        for (place, ((input, operator), column)) in inputs.iter_mut().zip(operators).zip(&columns).enumerate() {
            let mut both = self.expr(input, row)?;
            both.add(column)?;
            self.need(&both, input.sql_type(), "string hashing");
            if let Some(used) = Use::of(operator)
                && let Some(collator) = self.collator(&both, input.sql_type(), used.is_about_equality())?
            {
                *operator = used.over_keys()?;
                lower::to_key(input, collator);
                query.fields = lower::project(&mut query.body, |at, column| {
                    if at == place {
                        lower::to_key(column, collator);
                    }
                });
            }
        }
        Ok(State::none())
    }
}

/// The function that an operation applies, and the type of its first operand.
fn applied(expr: &Expr) -> Option<(&'static Function, SqlType)> {
    match expr {
        Expr::Call { function, args, .. } => Some((function, args.first()?.sql_type())),
        Expr::IsDistinct { left: input, equal: function, .. }
        | Expr::InList { input, equal: function, .. }
        | Expr::Quantified { input, operator: function, .. } => Some((function, input.sql_type())),
        _ => None,
    }
}

/// What a function cannot do without a collation.
fn needs(function: &Function) -> Option<&'static str> {
    Some(match (function.operator, function.name) {
        (Some("=" | "<>" | "<" | "<=" | ">" | ">="), _) | (None, "greatest" | "least") => "string comparison",
        (Some("~~*" | "!~~*"), _) => "ILIKE",
        (Some("~" | "!~" | "~*" | "!~*"), _) => "regular expression",
        (None, "lower") => "lower() function",
        (None, "upper") => "upper() function",
        (None, "initcap") => "initcap() function",
        _ => return None,
    })
}
