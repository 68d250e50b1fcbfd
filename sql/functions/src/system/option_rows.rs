//! `pg_options_to_table`: `name=value` texts as rows.

use catalog::Volatility;
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::{SetFunction, SetRows, value::mismatch};

fn rows(args: &[Datum]) -> SqlResult<SetRows> {
    let [Datum::Array(options)] = args else { return Err(mismatch(args)) };
    let row = |option: &Datum| match option {
        Datum::Text(text) => match text.split_once('=') {
            Some((name, value)) => vec![Datum::text(name), Datum::text(value)],
            None => vec![Datum::text(&**text), Datum::Null],
        },
        _ => vec![Datum::Null, Datum::Null],
    };
    let rows: Vec<Vec<Datum>> = options.values.iter().map(row).collect();
    Ok(Box::new(rows.into_iter().map(Ok)))
}

/// `pg_options_to_table`
pub(crate) static OPTION_ROWS: &[SetFunction] = &[SetFunction {
    name: "pg_options_to_table",
    args: &[Oid(1009)],
    variadic: None,
    result: Oid::RECORD,
    columns: |_| ["option_name", "option_value"].map(|name| (name.to_owned(), SqlType::new(Oid::TEXT))).to_vec(),
    strict: true,
    volatility: Volatility::Stable,
    eval: |_, args| rows(args),
}];
