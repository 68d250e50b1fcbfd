//! Asking XML: XPath, XMLTABLE, and whether a text is any.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid,
    extended::Xml,
    xml::{self, Namespaces, Whole, check},
};

use super::{B, T, X};
use crate::{
    Function, SetFunction, SetRows,
    array::list,
    set::{column, rows, set},
    table::function,
    value::{Arg, Value, mismatch, one},
};

const XMLS: Oid = Oid(143);
const TEXTS: Oid = Oid(1009);

/// Texts of an array without NULLs.
fn texts(array: &ArrayValue) -> SqlResult<Vec<&str>> {
    let text = |value| {
        <&str>::get(value)
            .ok_or_else(|| SqlError::new(SqlState::NullValueNotAllowed, "neither namespace name nor URI may be null"))
    };
    array.values.iter().map(text).collect()
}

/// `{{prefix, uri}, …}`
fn with_namespaces<R>(array: Option<&ArrayValue>, ask: impl FnOnce(&Namespaces<'_>) -> SqlResult<R>) -> SqlResult<R> {
    let Some(array) = array.filter(|array| !array.dims.is_empty()) else { return ask(&[]) };
    if array.dims.len() != 2 || array.dims[1].0 != 2 {
        let message = "invalid array for XML namespace mapping";
        let detail = "The array must be two-dimensional with length of the second axis equal to 2.";
        return Err(SqlError::new(SqlState::DataException, message).with_detail(detail));
    }
    let names = texts(array)?;
    ask(&names.as_chunks().0.iter().map(|&[prefix, uri]| (prefix, uri)).collect::<Vec<_>>())
}

/// Path, document and, if there are any, namespaces.
fn arguments(args: &[Datum]) -> SqlResult<(&str, &Xml, Option<&ArrayValue>)> {
    let (path, document, namespaces) = match args {
        [path, document] => (path, document, None),
        [path, document, namespaces] => (path, document, <&ArrayValue>::get(namespaces)),
        _ => return Err(mismatch(args)),
    };
    match (<&str>::get(path), <&Xml>::get(document)) {
        (Some(path), Some(document)) => Ok((path, document, namespaces)),
        _ => Err(mismatch(args)),
    }
}

fn xpath(args: &[Datum]) -> SqlResult<Datum> {
    let (path, document, namespaces) = arguments(args)?;
    let found = with_namespaces(namespaces, |namespaces| xml::find(path, &document.0, namespaces))?;
    let values = found.into_iter().map(|text| Xml(text.into()).into_datum()).collect();
    Ok(Datum::Array(list(X, values).into()))
}

fn exists(args: &[Datum]) -> SqlResult<Datum> {
    let (path, document, namespaces) = arguments(args)?;
    with_namespaces(namespaces, |namespaces| xml::exists(path, &document.0, namespaces)).map(Datum::Bool)
}

fn is_xml(text: &str, whole: Whole) -> bool {
    check(text, whole).is_ok()
}

/// NULL where a column of XMLTABLE must have a value.
fn present(args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [Datum::Null, Datum::Text(name)] => {
            let message = format!("null is not allowed in column \"{name}\"");
            Err(SqlError::new(SqlState::NullValueNotAllowed, message))
        }
        [value, _] => Ok(value.clone()),
        _ => Err(mismatch(args)),
    }
}

/// XPath, and whether a text is XML.
pub(crate) static QUERY: &[Function] = &[
    function("xpath", &[T, X], XMLS, |_, args| xpath(args)),
    function("xpath", &[T, X, TEXTS], XMLS, |_, args| xpath(args)),
    function("xpath_exists", &[T, X], B, |_, args| exists(args)),
    function("xpath_exists", &[T, X, TEXTS], B, |_, args| exists(args)),
    function("xmlexists", &[T, X], B, |_, args| exists(args)),
    function("xmlvalidate", &[X, T], B, |_, _| Err(SqlError::unsupported("xmlvalidate"))),
    function("xml_is_well_formed_document", &[T], B, |_, args| one(args, |text: &str| is_xml(text, Whole::Document))),
    function("xml_is_well_formed_content", &[T], B, |_, args| one(args, |text: &str| is_xml(text, Whole::Content))),
    function("xml_is_well_formed", &[T], B, |env, args| {
        let whole = if env.format.xml_document { Whole::Document } else { Whole::Content };
        one(args, |text: &str| is_xml(text, whole))
    })
    .stable(),
    function("xmltable_present", &[T, T], T, |_, args| present(args)).lenient(),
];

/// Path of the rows, document, namespaces, paths of the columns, and which of these are of type xml.
fn table(args: &[Datum]) -> SqlResult<SetRows> {
    let [path, document, namespaces, Datum::Array(paths), Datum::Array(kinds)] = args else {
        return Err(mismatch(args));
    };
    let (Some(path), Some(document)) = (<&str>::get(path), <&Xml>::get(document)) else { return Err(mismatch(args)) };
    let paths = texts(paths)?;
    let kinds = kinds.values.iter().map(|kind| matches!(kind, Datum::Bool(true)));
    let columns: Vec<(&str, bool)> = paths.into_iter().zip(kinds).collect();
    let found = with_namespaces(<&ArrayValue>::get(namespaces), |namespaces| {
        xml::rows(path, &document.0, &columns, namespaces)
    })?;
    let cell = |value: Option<String>| value.map_or(Datum::Null, Datum::text);
    let row = |cells: Vec<Option<String>>| Datum::Array(list(T, cells.into_iter().map(cell).collect()).into());
    Ok(rows(found.into_iter().map(row).collect::<Vec<_>>()))
}

/// What XMLTABLE stands for: an array of texts for each row.
pub(crate) static ROWS: &[SetFunction] = &[set(
    "xmltable_rows",
    &[T, X, TEXTS, TEXTS, Oid(1000)],
    TEXTS,
    |_| column("xmltable_rows", TEXTS),
    |_, args| table(args),
)];
