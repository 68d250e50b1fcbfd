//! Set-returning functions that show how text search works: ts_parse, ts_token_type, ts_debug, and unnest.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Oid, SqlType,
    extended::Variant,
    textsearch::{
        Configuration, TsVector,
        parser::{Kind, Parser},
        weight_letter,
    },
};

use super::{T, V, configured, text::lexemes};
use crate::{EvalContext, SetFunction, SetRows, array::list, set::set, value::mismatch};

/// The only parser.
const PARSER: (u32, &str) = (3722, "default");
const TEXTS: Oid = Oid(1009);
const DICTIONARIES: Oid = Oid(3770);

fn columns(of: &[(&str, Oid)]) -> Vec<(String, SqlType)> {
    of.iter().map(|(name, oid)| ((*name).to_owned(), SqlType::new(*oid))).collect()
}

fn check_parser(parser: &Datum) -> SqlResult<()> {
    match parser {
        Datum::Oid(oid) if *oid == PARSER.0 => Ok(()),
        Datum::Text(name) if matches!(name.strip_prefix("pg_catalog.").unwrap_or(name), "default") => Ok(()),
        Datum::Text(name) => {
            let message = format!("text search parser \"{name}\" does not exist");
            Err(SqlError::new(SqlState::UndefinedObject, message))
        }
        _ => Err(SqlError::internal("cache lookup failed for text search parser")),
    }
}

fn token_types(args: &[Datum]) -> SqlResult<SetRows> {
    check_parser(args.first().ok_or_else(|| mismatch(args))?)?;
    let row =
        |kind: &Kind| Ok(vec![Datum::Int4(kind.number()), Datum::text(kind.alias()), Datum::text(kind.description())]);
    Ok(Box::new(Kind::ALL.iter().map(row)))
}

fn parse(args: &[Datum]) -> SqlResult<SetRows> {
    let [parser, Datum::Text(text)] = args else { return Err(mismatch(args)) };
    check_parser(parser)?;
    let rows: Vec<_> =
        Parser::new(text).map(|token| Ok(vec![Datum::Int4(token.kind.number()), Datum::text(token.text)])).collect();
    Ok(Box::new(rows.into_iter()))
}

fn debug(env: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
    let (configuration, rest): (Configuration, _) = configured(env, args, 1)?;
    let [Datum::Text(text)] = rest else { return Err(mismatch(args)) };
    let mut rows: Vec<SqlResult<Vec<Datum>>> = Vec::new();
    for token in Parser::new(text) {
        let dictionaries = configuration.dictionaries(token.kind);
        let oids = dictionaries.iter().map(|dictionary| Datum::Oid(dictionary.oid().0)).collect();
        // The first that knows the token.
        let (mut found, mut known) = (Datum::Null, Datum::Null);
        for dictionary in &dictionaries {
            if let Some(lexed) = dictionary.lexed(token.text)? {
                (found, known) = (Datum::Oid(dictionary.oid().0), Datum::Array(lexemes(lexed).into()));
                break;
            }
        }
        rows.push(Ok(vec![
            Datum::text(token.kind.alias()),
            Datum::text(token.kind.description()),
            Datum::text(token.text),
            Datum::Array(list(Oid::REGDICTIONARY, oids).into()),
            found,
            known,
        ]));
    }
    Ok(Box::new(rows.into_iter()))
}

fn unnest(args: &[Datum]) -> SqlResult<SetRows> {
    let [Datum::Extended(vector)] = args else { return Err(mismatch(args)) };
    let vector = TsVector::of(vector).ok_or_else(|| mismatch(args))?.clone();
    let count = vector.lexemes().len();
    Ok(Box::new((0..count).map(move |at| {
        let lexeme = &vector.lexemes()[at];
        let array = |element, of: fn(&types::textsearch::Place) -> Datum| match lexeme.places.is_empty() {
            true => Datum::Null,
            false => Datum::Array(list(element, lexeme.places.iter().map(of).collect()).into()),
        };
        Ok(vec![
            Datum::Text(lexeme.text.clone()),
            array(Oid::INT2, |place| Datum::Int2(place.position() as i16)),
            array(T, |place| Datum::text(weight_letter(place.weight()).to_string())),
        ])
    })))
}

fn type_columns(_: &[SqlType]) -> Vec<(String, SqlType)> {
    columns(&[("tokid", Oid::INT4), ("alias", T), ("description", T)])
}

fn token_columns(_: &[SqlType]) -> Vec<(String, SqlType)> {
    columns(&[("tokid", Oid::INT4), ("token", T)])
}

fn debug_columns(_: &[SqlType]) -> Vec<(String, SqlType)> {
    columns(&[
        ("alias", T),
        ("description", T),
        ("token", T),
        ("dictionaries", DICTIONARIES),
        ("dictionary", Oid::REGDICTIONARY),
        ("lexemes", TEXTS),
    ])
}

const R: Oid = Oid::RECORD;

/// Rows of text search.
pub(crate) static ROWS: &[SetFunction] = &[
    set("ts_token_type", &[Oid::OID], R, type_columns, |_, args| token_types(args)),
    set("ts_token_type", &[T], R, type_columns, |_, args| token_types(args)).stable(),
    set("ts_parse", &[Oid::OID, T], R, token_columns, |_, args| parse(args)),
    set("ts_parse", &[T, T], R, token_columns, |_, args| parse(args)).stable(),
    set("ts_debug", &[T], R, debug_columns, debug).stable(),
    set("ts_debug", &[Oid::REGCONFIG, T], R, debug_columns, debug).stable(),
    set(
        "unnest",
        &[V],
        R,
        |_| columns(&[("lexeme", T), ("positions", Oid(1005)), ("weights", TEXTS)]),
        |_, args| unnest(args),
    ),
];
