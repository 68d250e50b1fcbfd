//! Set-returning functions over rows at hand.

use catalog::Volatility;
use functions::{SetFunction, SetRows};
use optimizer::ir::{Column, SetCall};
use proto::SqlResult;
use types::{Datum, Oid};

use super::{Row, Run, given_up};
use crate::{lower::find_set_function, operators::as_one_value};

/// A function of the list, with what its rows look like.
struct Called {
    function: &'static SetFunction,
    args: Vec<Oid>,
    result: Vec<Oid>,
}

impl Run<'_> {
    /// Each row with the rows of the functions, which advance in step; those that have ended give NULLs while another goes on.
    pub(super) fn project_set(
        &self,
        rows: Vec<Row>,
        functions: &[SetCall],
        added: &[Column],
        ordinality: bool,
    ) -> SqlResult<Vec<Row>> {
        let called = called(functions, added)?;
        let mut joined = Vec::new();
        for row in rows {
            let mut running = Vec::with_capacity(called.len());
            for (call, known) in functions.iter().zip(&called) {
                running.push(self.start(known.function, &self.values(&call.args, &row)?)?);
            }
            for number in 1_i64.. {
                let next = running.iter_mut().map(|rows| rows.next().transpose()).collect::<SqlResult<Vec<_>>>()?;
                if next.iter().all(Option::is_none) {
                    break;
                }
                if joined.len() > self.left {
                    return Err(given_up());
                }
                let mut both = row.clone();
                for (known, next) in called.iter().zip(next) {
                    let mut values =
                        next.map_or_else(Vec::new, |row| as_one_value(known.function, &known.args, &known.result, row));
                    values.resize(known.result.len(), Datum::Null);
                    both.extend(values);
                }
                both.extend(ordinality.then_some(Datum::Int8(number)));
                joined.push(both);
            }
        }
        Ok(joined)
    }

    fn start(&self, function: &SetFunction, args: &[Datum]) -> SqlResult<std::iter::Fuse<SetRows>> {
        let has_none = function.strict && args.iter().any(Datum::is_null);
        let rows = if has_none { Box::new(std::iter::empty()) } else { (function.eval)(&self.statement.eval, args)? };
        Ok(rows.fuse())
    }
}

fn called(functions: &[SetCall], added: &[Column]) -> SqlResult<Vec<Called>> {
    let mut first = 0;
    let one = |call: &SetCall| {
        let args: Vec<Oid> = call.args.iter().map(|arg| arg.sql_type().oid).collect();
        let function = find_set_function(&call.name, &args)?;
        if function.volatility == Volatility::Volatile {
            return Err(given_up());
        }
        let result = added[first..first + call.width].iter().map(|column| column.sql_type.oid).collect();
        first += call.width;
        Ok(Called { function, args, result })
    };
    functions.iter().map(one).collect()
}
