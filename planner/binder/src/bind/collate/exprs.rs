//! Collations of expressions: what COLLATE says, else what the operands have.

use std::rc::Rc;

use functions::Function;
use plan::{Expr, Query, SubqueryKind};
use proto::SqlResult;
use types::SqlType;

use super::{
    relations::{Walk, seen},
    state::State,
};
use crate::show::{collation_asked, collation_given};

impl State {
    /// The collation of a result whose operands have this one.
    pub(super) fn result(self, sql_type: SqlType) -> Self {
        let own = Self::of_type(sql_type);
        if own.is_none() || self.is_none() { own } else { self }
    }
}

impl Walk<'_> {
    /// The collation of an expression over a row.
    ///
    /// # Errors
    /// 42P21 where COLLATE gives operands different ones.
    pub(super) fn expr(&mut self, expr: &Expr, row: &[State]) -> SqlResult<State> {
        if let Some((inner, name)) = collation_given(expr) {
            self.expr(inner, row)?;
            return Ok(State::explicit(name));
        }
        if let Some((inner, number)) = collation_asked(expr) {
            let name = self.expr(inner, row)?.name().map(str::to_owned);
            self.answers.insert(number, name);
            return Ok(State::of_type(expr.sql_type()));
        }
        let own = || State::of_type(expr.sql_type());
        let inputs = match expr {
            Expr::Column { index, .. } => return Ok(row.get(*index).cloned().unwrap_or_else(own)),
            Expr::Outer { depth, index, .. } => {
                let outer = depth.checked_sub(1).and_then(|further| self.rows.iter().rev().nth(further));
                return Ok(outer.and_then(|row| row.get(*index)).map_or_else(own, State::seen));
            }
            Expr::Subquery { kind, query, .. } => return self.subquery(kind, query, row),
            Expr::Row(items) => {
                // Its fields have nothing to do with each other.
                items.iter().try_for_each(|item| self.expr(item, row).map(drop))?;
                return Ok(State::none());
            }
            Expr::Case { branches, otherwise, .. } => {
                let mut results = self.expr(otherwise, row)?;
                for (condition, result) in branches {
                    self.expr(condition, row)?;
                    results.add(&self.expr(result, row)?)?;
                }
                results
            }
            Expr::Subscript { array, indexes, .. } => {
                for (lower, upper) in indexes {
                    let mut bounds = lower.iter().chain(upper.iter().flatten());
                    bounds.try_for_each(|bound| self.expr(bound, row).map(drop))?;
                }
                self.expr(array, row)?
            }
            other => self.operands(operands(other), row)?,
        };
        if let Some((of, what)) = compares(expr) {
            self.need(&inputs, of, what);
        }
        Ok(inputs.result(expr.sql_type()))
    }

    /// What several operands have together.
    pub(super) fn operands<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e Expr>,
        row: &[State],
    ) -> SqlResult<State> {
        let mut all = State::none();
        for expr in exprs {
            all.add(&self.expr(expr, row)?)?;
        }
        Ok(all)
    }

    fn subquery(&mut self, kind: &SubqueryKind, query: &Query, row: &[State]) -> SqlResult<State> {
        self.rows.push(Rc::new(row.to_vec()));
        let columns = self.query(query);
        self.rows.pop();
        let columns = seen(&columns?);
        match kind {
            SubqueryKind::Scalar | SubqueryKind::Array => Ok(columns.into_iter().next().unwrap_or_else(State::none)),
            SubqueryKind::Exists => Ok(State::none()),
            SubqueryKind::Any { inputs, .. } | SubqueryKind::All { inputs, .. } => {
                for (input, column) in inputs.iter().zip(&columns) {
                    let mut both = self.expr(input, row)?;
                    both.add(column)?;
                    self.need(&both, input.sql_type(), "string hashing");
                }
                Ok(State::none())
            }
        }
    }
}

/// The operands of an operation that all count.
fn operands(expr: &Expr) -> Vec<&Expr> {
    match expr {
        Expr::Call { args, .. } | Expr::And(args) | Expr::Or(args) | Expr::Coalesce { args, .. } => {
            args.iter().collect()
        }
        Expr::Routine(call) => call.args.iter().collect(),
        Expr::Array { elements, .. } => elements.iter().collect(),
        Expr::Cast { input, .. } | Expr::Not(input) | Expr::IsNull { input, .. } | Expr::IsBool { input, .. } => {
            vec![input]
        }
        Expr::IsDistinct { left, right, .. } => vec![left, right],
        Expr::InList { input, list, .. } => std::iter::once(&**input).chain(list).collect(),
        Expr::Quantified { input, array, .. } => vec![input, array],
        _ => Vec::new(),
    }
}

/// The type of what an operation compares or folds by a collation, and what it is called then.
fn compares(expr: &Expr) -> Option<(SqlType, &'static str)> {
    match expr {
        Expr::Call { function, args, .. } => Some((args.first()?.sql_type(), needs(function)?)),
        Expr::IsDistinct { left: input, .. } | Expr::InList { input, .. } => {
            Some((input.sql_type(), "string comparison"))
        }
        Expr::Quantified { input, operator, .. } => Some((input.sql_type(), needs(operator)?)),
        _ => None,
    }
}

/// What a function needs a collation for.
fn needs(function: &Function) -> Option<&'static str> {
    Some(match (function.operator, function.name) {
        (Some("=" | "<>" | "<" | "<=" | ">" | ">="), _) => "string comparison",
        (Some("~~*" | "!~~*"), _) => "ILIKE",
        (Some("~" | "!~" | "~*" | "!~*"), _) => "regular expression",
        (None, "lower") => "lower() function",
        (None, "upper") => "upper() function",
        (None, "initcap") => "initcap() function",
        _ => return None,
    })
}
