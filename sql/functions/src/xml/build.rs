//! Making XML.
//!
//! Names of elements and attributes come as the parser has escaped them. Those calls that PostgreSQL has only as syntax take
//! any values: what is XML goes into an element as it is, everything else as text.

use std::collections::HashSet;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Oid,
    extended::Xml,
    xml::{Declaration, Whole, escape_attribute, is_document},
};

use super::{
    B, T, X,
    value::{content, plain},
};
use crate::{
    EvalContext, Function,
    table::function,
    value::{Arg, Value, mismatch, one, two},
};

pub(super) fn xml(text: String) -> Datum {
    Xml(text.into()).into_datum()
}

/// The element's name, how many attributes it has, their names and values, and what is in the element.
fn element(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(name), Datum::Int4(count), rest @ ..] = args else { return Err(mismatch(args)) };
    let length = usize::try_from(*count).unwrap_or(usize::MAX).saturating_mul(2);
    let Some((attributes, contents)) = rest.split_at_checked(length) else { return Err(mismatch(args)) };
    let mut out = format!("<{name}");
    for pair in attributes.as_chunks::<2>().0 {
        let [Datum::Text(attribute), value] = pair else { return Err(mismatch(pair)) };
        if !value.is_null() {
            out.push_str(&format!(" {attribute}=\"{}\"", escape_attribute(&plain(env, value)?)));
        }
    }
    let mut inside = String::new();
    let mut is_empty = true;
    for value in contents.iter().filter(|value| !value.is_null()) {
        is_empty = false;
        inside.push_str(&content(env, value)?);
    }
    out.push_str(&if is_empty { "/>".to_owned() } else { format!(">{inside}</{name}>") });
    Ok(xml(out))
}

/// Names and values; nothing if every value is NULL.
fn forest(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let mut out = None;
    for pair in args.chunks(2) {
        let [Datum::Text(name), value] = pair else { return Err(mismatch(args)) };
        if !value.is_null() {
            let element = format!("<{name}>{}</{name}>", content(env, value)?);
            out.get_or_insert_with(String::new).push_str(&element);
        }
    }
    Ok(out.map_or(Datum::Null, xml))
}

/// Several values as one. Their declarations become one that all agree to.
pub(crate) fn concatenated(values: &[Datum]) -> SqlResult<Datum> {
    let (mut versions, mut contents) = (HashSet::new(), String::new());
    let mut standalone = Some(true);
    for value in values.iter().filter(|value| !value.is_null()) {
        let value = <&Xml>::get(value).ok_or_else(|| mismatch(values))?;
        let (declaration, behind) = value.parts();
        versions.insert(declaration.version);
        standalone = match (standalone, declaration.standalone) {
            (Some(true), found) => found,
            (Some(false), Some(_)) => Some(false),
            _ => None,
        };
        types::interrupt::reserve(contents.len() + behind.len())?;
        contents.push_str(behind);
    }
    if versions.is_empty() {
        return Ok(Datum::Null);
    }
    let version = versions.iter().next().cloned().flatten().filter(|_| versions.len() == 1);
    let mut out = String::new();
    if version.is_some() || standalone.is_some() {
        Declaration { version, standalone }.write(&mut out);
    }
    Ok(xml(out + &contents))
}

fn instruction(args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(target), rest @ ..] = args else { return Err(mismatch(args)) };
    let invalid =
        |state, detail: &str| Err(SqlError::new(state, "invalid XML processing instruction").with_detail(detail));
    if target.eq_ignore_ascii_case("xml") {
        return invalid(SqlState::SyntaxError, "XML processing instruction target name cannot be \"xml\".");
    }
    match rest {
        [] => Ok(xml(format!("<?{target}?>"))),
        [Datum::Null] => Ok(Datum::Null),
        [Datum::Text(data)] if data.contains("?>") => {
            invalid(SqlState::InvalidXmlProcessingInstruction, "XML processing instruction cannot contain \"?>\".")
        }
        [Datum::Text(data)] => Ok(xml(format!("<?{target} {}?>", data.trim_start_matches(' ')))),
        _ => Err(mismatch(args)),
    }
}

/// Another declaration. The last argument is 0 for NO, 1 for YES, 2 for NO VALUE and 3 for what was there.
fn root(args: &[Datum]) -> SqlResult<Datum> {
    let [value, version, Datum::Int4(standalone)] = args else { return Err(mismatch(args)) };
    if value.is_null() {
        return Ok(Datum::Null);
    }
    let (before, content) = <&Xml>::get(value).ok_or_else(|| mismatch(args))?.parts();
    let standalone = match standalone {
        0 => Some(false),
        1 => Some(true),
        2 => None,
        _ => before.standalone,
    };
    let version = <&str>::get(version).map(str::to_owned);
    let mut out = String::new();
    Declaration { version, standalone }.write(&mut out);
    Ok(xml(out + content))
}

fn comment(text: &str) -> SqlResult<Xml> {
    if text.contains("--") || text.ends_with('-') {
        return Err(SqlError::new(SqlState::InvalidXmlComment, "invalid XML comment"));
    }
    Ok(Xml(format!("<!--{text}-->").into()))
}

fn parse(text: &str, document: bool) -> SqlResult<Xml> {
    Xml::parse(text, if document { Whole::Document } else { Whole::Content })
}

fn serialize(value: &Xml, document: bool) -> SqlResult<String> {
    if document && !is_document(&value.0) {
        return Err(SqlError::new(SqlState::NotAnXmlDocument, "not an XML document"));
    }
    Ok(value.shown())
}

/// What makes XML, and what XMLSERIALIZE and IS DOCUMENT stand for.
pub(crate) static BUILD: &[Function] = &[
    function("xmlelement", &[T, Oid::INT4], X, element).lenient(),
    function("xmlelement", &[T, Oid::INT4], X, element).variadic(Oid::ANY).lenient().stable(),
    function("xmlforest", &[], X, forest).variadic(Oid::ANY).lenient().stable(),
    function("xmlconcat", &[], X, |_, args| concatenated(args)).variadic(X).lenient(),
    function("xmlconcat2", &[X, X], X, |_, args| concatenated(args)).lenient(),
    function("xmlpi", &[T], X, |_, args| instruction(args)).lenient(),
    function("xmlpi", &[T, T], X, |_, args| instruction(args)).lenient(),
    function("xmlroot", &[X, T, Oid::INT4], X, |_, args| root(args)).lenient(),
    function("xmlcomment", &[T], X, |_, args| one(args, comment)),
    function("xmlparse", &[T, B], X, |_, args| two(args, parse)),
    function("xmlserialize", &[X, B], T, |_, args| two(args, serialize)),
    function("xmlserialize_indented", &[X, B], T, |_, args| {
        two(args, |value: &Xml, document: bool| types::xml::indented(&serialize(value, document)?))
    }),
    function("xmldocument", &[X], B, |_, args| one(args, |value: &Xml| is_document(&value.0))),
    function("xml", &[T], X, |env, args| one(args, |text: &str| parse(text, env.format.xml_document))).stable(),
];
