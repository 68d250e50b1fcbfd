//! A condition that is tested row by row on many rows, with its long lists of values hashed.

use access::eval::Context;
use functions::Function;
use plan::{Expr, constants::is_constant};
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::operators::Comparison;

/// Values from which hashing one costs less than comparing it with each.
const HASHED_VALUES_MIN: usize = 16;

/// A condition with the values of one execution.
pub struct RowCondition<'e>(Test<'e>);

enum Test<'e> {
    Plain(&'e Expr),
    Listed {
        input: &'e Expr,
        values: Comparison,
        negated: bool,
    },
    /// AND, which false decides, or OR.
    Connective {
        parts: Vec<Test<'e>>,
        decisive: bool,
    },
    Not(Box<Test<'e>>),
}

impl<'e> RowCondition<'e> {
    pub fn new(condition: &'e Expr, context: &Context<'_>) -> Self {
        Self(Test::new(condition, context))
    }

    /// Whether it is true for a row; NULL is not.
    pub fn holds(&self, row: &[Datum], context: &Context<'_>) -> SqlResult<bool> {
        Ok(self.0.truth(row, context)? == Some(true))
    }
}

impl<'e> Test<'e> {
    fn new(condition: &'e Expr, context: &Context<'_>) -> Self {
        let all = |parts: &'e [Expr]| parts.iter().map(|part| Self::new(part, context)).collect();
        match condition {
            Expr::And(parts) => Self::Connective { parts: all(parts), decisive: false },
            Expr::Or(parts) => Self::Connective { parts: all(parts), decisive: true },
            Expr::Not(input) => Self::Not(Box::new(Self::new(input, context))),
            _ => Self::listed(condition, context).unwrap_or(Self::Plain(condition)),
        }
    }

    /// `None` also if a value fails: that is an error only for a row that gets as far.
    fn listed(condition: &'e Expr, context: &Context<'_>) -> Option<Self> {
        let value = |expr: &Expr| is_constant(expr).then(|| context.value(expr, &[]).ok()).flatten();
        let hashed = |operator: &'static Function, all: bool, oid: Oid, values: Vec<Datum>| {
            Comparison::new(vec![operator], all, vec![oid], values.into_iter().map(|value| vec![value]).collect()).ok()
        };
        match condition {
            Expr::InList { input, list, equal, negated } if list.len() >= HASHED_VALUES_MIN => {
                let values =
                    hashed(equal, false, list[0].sql_type().oid, list.iter().map(value).collect::<Option<_>>()?)?;
                Some(Self::Listed { input, values, negated: *negated })
            }
            Expr::Quantified { input, array, operator, all } => match value(array)? {
                Datum::Array(array) if array.values.len() >= HASHED_VALUES_MIN => {
                    let values = hashed(operator, *all, array.element, array.values.clone())?;
                    Some(Self::Listed { input, values, negated: false })
                }
                _ => None,
            },
            _ => None,
        }
    }

    fn truth(&self, row: &[Datum], context: &Context<'_>) -> SqlResult<Option<bool>> {
        let truth = |value: Datum| if let Datum::Bool(truth) = value { Some(truth) } else { None };
        Ok(match self {
            Self::Plain(condition) => truth(context.value(condition, row)?),
            Self::Listed { input, values, negated } => {
                truth(values.answer(context.session, &[context.value(input, row)?])?).map(|found| found != *negated)
            }
            Self::Not(input) => input.truth(row, context)?.map(|truth| !truth),
            Self::Connective { parts, decisive } => {
                let mut undecided = Some(!decisive);
                for part in parts {
                    match part.truth(row, context)? {
                        Some(truth) if truth == *decisive => return Ok(Some(truth)),
                        Some(_) => {}
                        None => undecided = None,
                    }
                }
                undecided
            }
        })
    }
}
