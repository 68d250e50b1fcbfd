//! Loops whose length an argument decides ask whether their statement should go on.

use std::sync::Arc;

use sharddb_functions::all_functions;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    CastContext, Datum, FormatSettings, Oid, SqlType, case,
    datetime::Now,
    interrupt::{Interrupt, catching, watched},
    json_scan,
    jsonpath::tree::JsonPath,
    text, xml,
};

use crate::evaluate;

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
    let read =
        |oid| text::parse_datum(SqlType::new(oid), &letters, &FormatSettings::default(), Now(0), CastContext::Explicit);
    let call = |name: &str, types: &[Oid], args: &[Datum]| {
        let function = all_functions().find(|function| function.name == name && function.args == types);
        drop((function.expect("the function").eval)(&evaluate::env(), args));
    };
    let numbers = [Datum::Json(format!("[{}1]", "1,".repeat(100_000)).into())];
    let loops: [(&str, &dyn Fn()); 18] = [
        ("lower", &|| drop(case::lower(&accents))),
        ("upper", &|| drop(case::upper(&accents))),
        ("fold", &|| drop(case::fold(&accents))),
        ("lower of ASCII", &|| drop(case::lower(&letters))),
        ("full folding", &|| drop(case::fold_fully(&accents))),
        ("bytea in hex", &|| written(true)),
        ("bytea with escapes", &|| written(false)),
        ("bytea from hex", &|| drop(text::parse_bytea(&format!("\\x{letters}")))),
        ("bytea from escapes", &|| drop(text::parse_bytea(&letters))),
        ("search in json", &|| call("to_tsvector", &[Oid::JSON], &numbers)),
        ("a string of json", &|| _ = json_scan::string_length(format!("\"{letters}\"").as_bytes())),
        ("xpath", &|| drop(xml::find(&letters, "<a/>", &[]))),
        ("macaddr", &|| drop(read(Oid::MACADDR))),
        ("a word of jsonpath", &|| drop(JsonPath::parse(&letters))),
        ("a string of jsonpath", &|| drop(JsonPath::parse(&format!("\"{letters}")))),
        ("a number of jsonpath", &|| drop(JsonPath::parse(&format!("0.{}e+", "1".repeat(100_000))))),
        ("blanks of jsonpath", &|| drop(JsonPath::parse(&" ".repeat(100_000)))),
        ("comments of jsonpath", &|| drop(JsonPath::parse(&"/**/".repeat(100_000)))),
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

#[test]
fn case_is_mapped_alike_wherever_the_checkpoints_fall() {
    for length in 0..600 {
        let (small, capital) = ("a".repeat(length), "A".repeat(length));
        assert_eq!(case::lower(&format!("{capital}É𐐀ΣZ{capital}")), format!("{small}é𐐨σz{small}"));
        assert_eq!(case::upper(&format!("{small}é𐐨ßz{small}")), format!("{capital}É𐐀ßZ{capital}"));
        assert_eq!(case::fold_fully(&format!("{capital}ẞ𐐀ς{capital}")), format!("{small}ss𐐨σ{small}"));
    }
}
