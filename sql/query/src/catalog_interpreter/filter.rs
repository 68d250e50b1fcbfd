//! Conditions over rows at hand.

use access::eval;
use ahash::AHashSet;
use functions::Function;
use optimizer::expr::is_fence;
use plan::Expr;
use proto::SqlResult;
use types::{Datum, Oid, SqlType, ordered::write_value as canonical_key};

use super::{Row, Run};

/// Values from which on they are looked up rather than compared one after the other.
const MANY: usize = 8;

/// A condition, made ready for many rows.
enum Test<'e> {
    Plain(&'e Expr),
    /// The value is one of many.
    Among {
        input: &'e Expr,
        keys: AHashSet<Vec<u8>>,
    },
}

impl Run<'_> {
    /// The rows for which all conditions are true.
    pub(super) fn filter(&self, mut rows: Vec<Row>, conditions: &[Expr]) -> SqlResult<Vec<Row>> {
        let conditions = conditions.iter().filter(|condition| !is_fence(condition));
        let tests = conditions.map(Test::of).collect::<SqlResult<Vec<_>>>()?;
        let context = self.context();
        let mut failed = Ok(());
        rows.retain(|row| {
            let holds = tests.iter().try_fold(true, |all, test| Ok(all && test.holds(row, &context)?));
            holds.unwrap_or_else(|error| {
                failed = Err(error);
                false
            })
        });
        failed.map(|()| rows)
    }
}

impl<'e> Test<'e> {
    fn of(condition: &'e Expr) -> SqlResult<Self> {
        let Expr::InList { input, list, equal, negated: false } = condition else { return Ok(Self::Plain(condition)) };
        let oid = input.sql_type().oid;
        let values: Option<Vec<&Datum>> = list.iter().map(|value| constant_of(value, oid)).collect();
        let Some(values) = values.filter(|values| values.len() >= MANY && is_equality(equal, oid)) else {
            return Ok(Self::Plain(condition));
        };
        let values = values.into_iter().filter(|value| !value.is_null());
        let keys = values.map(|value| key_of(oid, value)).collect::<SqlResult<_>>()?;
        Ok(Self::Among { input, keys })
    }

    fn holds(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<bool> {
        match self {
            Self::Plain(condition) => context.condition(condition, row),
            Self::Among { input, keys } => {
                let value = context.value(input, row)?;
                Ok(!value.is_null() && keys.contains(&key_of(input.sql_type().oid, &value)?))
            }
        }
    }
}

fn constant_of(expr: &Expr, oid: Oid) -> Option<&Datum> {
    match expr {
        Expr::Constant { value, sql_type } if sql_type.oid == oid => Some(value),
        _ => None,
    }
}

/// Whether keys are equal exactly where a function says that values are.
fn is_equality(function: &Function, oid: Oid) -> bool {
    function.operator == Some("=") && function.args == [oid, oid] && oid.has_equality()
}

fn key_of(oid: Oid, value: &Datum) -> SqlResult<Vec<u8>> {
    let mut key = Vec::with_capacity(16);
    canonical_key(SqlType::new(oid), value, &mut key)?;
    Ok(key)
}
