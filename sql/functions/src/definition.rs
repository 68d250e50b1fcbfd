//! How scalar functions, aggregates and set-returning functions are defined.

use catalog::Volatility;
use sql_error::SqlResult;
use types::{
    Datum, Oid, SqlType,
    interrupt::{self, Polled},
};

use crate::EvalContext;

/// Implementation over datums. With `strict`, never called with a NULL argument.
pub type ScalarFn = fn(&EvalContext, &[Datum]) -> SqlResult<Datum>;

/// A scalar function or operator.
#[derive(Debug)]
pub struct Function {
    /// Name as in `pg_proc` (int4pl, upper, date_trunc …).
    pub name: &'static str,
    /// Operator symbol when it implements one: "+", "||", "~*", "=".
    pub operator: Option<&'static str>,
    /// Argument types; may be polymorphic (anyelement, anyarray …). Prefix operators have one.
    pub args: &'static [Oid],
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Result type; may be polymorphic.
    pub result: Oid,
    /// NULL in, NULL out.
    pub strict: bool,
    /// What it may depend on.
    pub volatility: Volatility,
    /// Its implementation.
    pub eval: ScalarFn,
}

impl Function {
    /// Computes it for a statement, which may end it in the middle.
    #[inline]
    pub fn call(&self, context: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
        interrupt::check()?;
        interrupt::catching(|| (self.eval)(context, args))?.reserved()
    }

    /// Identifies the function across nodes: "name(oid,oid)".
    pub fn key(&self) -> String {
        make_key(self.name, self.args, self.variadic)
    }
}

fn make_key(name: &str, args: &[Oid], variadic: Option<Oid>) -> String {
    let mut args: Vec<String> = args.iter().map(|oid| oid.0.to_string()).collect();
    args.extend(variadic.map(|oid| format!("{}...", oid.0)));
    format!("{name}({})", args.join(","))
}

/// An aggregate's running state. `merge` takes the state of another accumulator for partial aggregation.
pub trait Accumulator: Send + std::fmt::Debug {
    /// Adds a row's arguments.
    fn update(&mut self, args: &[Datum]) -> SqlResult<()>;
    /// The state as datums of `Aggregate::state` types.
    fn state(&self) -> SqlResult<Vec<Datum>>;
    /// Adds another accumulator's state.
    fn merge(&mut self, state: &[Datum]) -> SqlResult<()>;
    /// The result.
    fn finish(&self) -> SqlResult<Datum>;
}

/// An aggregate function.
#[derive(Debug)]
pub struct Aggregate {
    /// Its name.
    pub name: &'static str,
    /// Argument types; empty for count(*).
    pub args: &'static [Oid],
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Result type; may be polymorphic.
    pub result: Oid,
    /// Types of the state, for partial aggregation.
    pub state: &'static [Oid],
    /// Skips rows with a NULL argument.
    pub strict: bool,
    /// Makes an accumulator for these actual argument types.
    pub accumulator: fn(&[SqlType]) -> Box<dyn Accumulator>,
}

impl Aggregate {
    /// Identifies the aggregate across nodes: "name(oid,oid)".
    pub fn key(&self) -> String {
        make_key(self.name, self.args, self.variadic)
    }
}

/// Rows of a set-returning function, made as they are asked for.
pub type SetRows = Box<dyn Iterator<Item = SqlResult<Vec<Datum>>> + Send>;

/// Implementation of a set-returning function over datums.
pub type SetFn = fn(&EvalContext, &[Datum]) -> SqlResult<SetRows>;

/// A set-returning function.
#[derive(Debug)]
pub struct SetFunction {
    /// Its name.
    pub name: &'static str,
    /// Argument types; may be polymorphic.
    pub args: &'static [Oid],
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Type of the single column, or record; may be polymorphic.
    pub result: Oid,
    /// Names and types of the columns for these actual argument types.
    pub columns: fn(&[SqlType]) -> Vec<(String, SqlType)>,
    /// A NULL argument gives no rows.
    pub strict: bool,
    /// What it may depend on.
    pub volatility: Volatility,
    /// Its implementation.
    pub eval: SetFn,
}

impl SetFunction {
    /// Begins its rows for a statement, which may end it in the middle of any.
    pub fn call(&self, context: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
        let mut rows = Some(interrupt::catching(|| (self.eval)(context, args))?);
        Ok(Box::new(std::iter::from_fn(move || {
            let row = interrupt::catching(|| Ok(rows.as_mut().and_then(|rows| rows.polled().next())));
            // An iterator that was left by unwinding is not asked again.
            row.inspect_err(|_| rows = None).unwrap_or_else(|error| Some(Err(error)))
        })))
    }
}
