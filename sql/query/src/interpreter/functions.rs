//! Set-returning functions over rows at hand.

use catalog::Volatility;
use functions::{SetFunction, SetRows};
use optimizer::ir::{Column, SetCall};
use plan::Expr;
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::{
    budget::Attempt,
    frames::{Frame, Row},
    run::Run,
};
use crate::{lower::find_set_function, operators::as_one_value};

/// Functions that advance in step.
#[derive(Debug)]
pub(super) struct SetFunctions {
    calls: Vec<Called>,
    ordinality: bool,
}

/// A function of the list, with what its rows look like.
#[derive(Debug)]
struct Called {
    function: &'static SetFunction,
    args: Vec<Expr>,
    types: Vec<Oid>,
    result: Vec<Oid>,
}

impl SetFunctions {
    /// `added` are the columns of all calls. `None` if one is volatile.
    pub(super) fn new(calls: Vec<SetCall>, added: &[Column], ordinality: bool) -> Option<Self> {
        let mut added = added.iter().map(|column| column.sql_type.oid);
        let called = |SetCall { name, args, width }| {
            let types: Vec<Oid> = args.iter().map(|arg| arg.sql_type().oid).collect();
            let function = find_set_function(&name, &types).ok()?;
            let result = added.by_ref().take(width).collect();
            (function.volatility != Volatility::Volatile).then_some(Called { function, args, types, result })
        };
        Some(Self { calls: calls.into_iter().map(called).collect::<Option<_>>()?, ordinality })
    }
}

impl Run<'_> {
    /// Each row with the rows of the functions; those that have ended give NULLs while another goes on.
    pub(super) fn set_functions(self, functions: &SetFunctions, frame: &Frame, rows: Vec<Row>) -> Attempt<Vec<Row>> {
        let mut joined = Vec::new();
        for row in rows {
            let mut running = Vec::with_capacity(functions.calls.len());
            for call in &functions.calls {
                running.push(self.start(call.function, &self.values(&call.args, frame, &row)?)?);
            }
            for number in 1_i64.. {
                let next = running.iter_mut().map(|rows| rows.next().transpose()).collect::<SqlResult<Vec<_>>>()?;
                if next.iter().all(Option::is_none) {
                    break;
                }
                let mut both = row.clone();
                for (call, next) in functions.calls.iter().zip(next) {
                    let mut values =
                        next.map_or_else(Vec::new, |row| as_one_value(call.function, &call.types, &call.result, row));
                    values.resize(call.result.len(), Datum::Null);
                    both.extend(values);
                }
                both.extend(functions.ordinality.then_some(Datum::Int8(number)));
                self.budget.spend_row(&both[row.len()..])?;
                joined.push(both);
            }
        }
        Ok(joined)
    }

    fn start(self, function: &SetFunction, args: &[Datum]) -> SqlResult<std::iter::Fuse<SetRows>> {
        let has_none = function.strict && args.iter().any(Datum::is_null);
        let rows = if has_none { Box::new(std::iter::empty()) } else { function.call(self.session, args)? };
        Ok(rows.fuse())
    }
}
