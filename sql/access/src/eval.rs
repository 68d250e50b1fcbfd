//! Evaluating bound expressions over rows of datums.

use functions::EvalContext;
use optimizer::expr::rewrite;
use plan::Expr;
use sql_error::SqlResult;
use types::Datum;

/// What an expression may refer to besides its row.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub session: &'a EvalContext,
    pub params: &'a [Datum],
}

/// What an expression is computed over.
#[derive(Clone, Copy)]
pub struct Over<'a> {
    pub row: &'a [Datum],
    pub params: &'a [Datum],
    pub eval: &'a EvalContext,
}

impl Context<'_> {
    /// The expression's value for a row.
    pub fn value(&self, expr: &Expr, row: &[Datum]) -> SqlResult<Datum> {
        plan::eval(expr, row, self.params, self.session)
    }

    /// Whether a condition is true for a row; NULL is not.
    pub fn condition(&self, expr: &Expr, row: &[Datum]) -> SqlResult<bool> {
        let Expr::And(parts) = expr else { return Ok(matches!(self.value(expr, row)?, Datum::Bool(true))) };
        // NULL ends a condition as FALSE does, though it would not decide the value of AND.
        for part in parts {
            if !self.condition(part, row)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Expressions with parameters and other constant parts replaced by their values. A part that fails stays as it is.
    pub fn folded(&self, exprs: &[Expr]) -> Vec<Expr> {
        let mut fold = |node: &mut Expr| {
            if !matches!(node, Expr::Constant { .. })
                && plan::constants::is_constant(node)
                && let Ok(value) = self.value(node, &[])
            {
                *node = Expr::Constant { value, sql_type: node.sql_type() };
            }
        };
        let mut exprs = exprs.to_vec();
        exprs.iter_mut().for_each(|expr| rewrite(expr, &mut fold));
        exprs
    }
}
