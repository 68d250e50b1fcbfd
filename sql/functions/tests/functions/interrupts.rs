//! Loops whose length an argument decides ask whether their statement should go on.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, FormatSettings, Oid, SqlType, case,
    interrupt::{Interrupt, catching, watched},
    jsonpath::tree::JsonPath,
    text,
};

#[derive(Debug)]
struct Ended;

impl Interrupt for Ended {
    fn ended(&self) -> SqlResult<()> {
        Err(SqlError::new(SqlState::QueryCanceled, "canceling statement due to user request"))
    }
}

#[test]
fn loops_over_one_long_value_end_with_their_statement() {
    let by: Arc<dyn Interrupt> = Arc::new(Ended);
    let (letters, accents) = ("a".repeat(100_000), "é".repeat(100_000));
    let written = |bytea_hex| {
        let settings = FormatSettings { bytea_hex, ..FormatSettings::default() };
        let value = Datum::Bytes(letters.as_bytes().into());
        text::write_text(&value, SqlType::new(Oid::BYTEA), &settings, &mut String::new());
    };
    let loops: [(&str, &dyn Fn()); 8] = [
        ("lower", &|| drop(case::lower(&accents))),
        ("upper", &|| drop(case::upper(&accents))),
        ("fold", &|| drop(case::fold(&accents))),
        ("bytea in hex", &|| written(true)),
        ("bytea with escapes", &|| written(false)),
        ("bytea from hex", &|| drop(text::parse_bytea(&format!("\\x{letters}")))),
        ("bytea from escapes", &|| drop(text::parse_bytea(&letters))),
        ("jsonpath", &|| drop(JsonPath::parse(&letters))),
    ];
    for (name, work) in loops {
        let whole = || {
            work();
            Ok(())
        };
        let ended = watched(&by, || catching(whole));
        assert_eq!(ended.map_err(|error| error.state()), Err(SqlState::QueryCanceled), "{name}");
    }
}
