//! Evaluating bound expressions over rows of datums.

use functions::EvalContext;
use plan::Expr;
use proto::SqlResult;
use types::Datum;

/// What an expression may refer to besides its row.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub session: &'a EvalContext,
    pub params: &'a [Datum],
}

impl Context<'_> {
    /// The expression's value for a row.
    pub fn value(&self, expr: &Expr, row: &[Datum]) -> SqlResult<Datum> {
        plan::eval(expr, row, self.params, self.session)
    }

    /// Whether a condition is true for a row; NULL is not.
    pub fn condition(&self, expr: &Expr, row: &[Datum]) -> SqlResult<bool> {
        Ok(matches!(self.value(expr, row)?, Datum::Bool(true)))
    }
}
