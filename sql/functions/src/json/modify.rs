//! Changing jsonb: members and elements set, inserted and removed, values put together, NULLs stripped.

use std::collections::HashSet;

use serde_json::{Map, Value};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid,
    interrupt::Polled,
    json_scan::{self, Kind, write_string},
};

use super::{invalid, parse, show};
use crate::{
    Function,
    table::{function, operator},
    value::{Json, JsonText, Jsonb, four, mismatch, one, three, two},
};

const B: Oid = Oid::JSONB;
const TEXTS: Oid = Oid(1009);

fn concatenate(a: JsonText<'_>, b: JsonText<'_>) -> SqlResult<Jsonb> {
    let list = |value: Value| match value {
        Value::Array(elements) => elements,
        other => vec![other],
    };
    show(&match (parse(a.0)?, parse(b.0)?) {
        (Value::Object(mut a), Value::Object(b)) => {
            a.extend(b);
            Value::Object(a)
        }
        (a, b) => Value::Array(list(a).into_iter().chain(list(b)).polled().collect()),
    })
}

fn from_scalar() -> SqlError {
    invalid("cannot delete from scalar")
}

/// Removes keys of an object or strings of an array.
fn remove_keys(json: JsonText<'_>, unwanted: impl Fn(&str) -> bool) -> SqlResult<Jsonb> {
    show(&match parse(json.0)? {
        Value::Object(members) => {
            Value::Object(members.into_iter().filter(|(key, _)| !unwanted(key)).collect::<Map<_, _>>())
        }
        Value::Array(mut elements) => {
            elements.retain(|element| !element.as_str().is_some_and(&unwanted));
            Value::Array(elements)
        }
        _ => return Err(from_scalar()),
    })
}

fn remove_element(json: JsonText<'_>, at: i32) -> SqlResult<Jsonb> {
    let mut value = parse(json.0)?;
    match &mut value {
        Value::Array(elements) => {
            if let Some(at) = place(elements.len(), at) {
                elements.remove(at);
            }
        }
        Value::Object(_) => return Err(invalid("cannot delete from object using integer index")),
        _ => return Err(from_scalar()),
    }
    show(&value)
}

/// The place of an existing element; negative places count from the end.
fn place(length: usize, at: i32) -> Option<usize> {
    let at = if at < 0 { length.checked_sub(at.unsigned_abs() as usize)? } else { at as usize };
    (at < length).then_some(at)
}

/// The steps of a path; where one is NULL, it leads no further.
fn steps(path: &ArrayValue) -> SqlResult<Vec<Option<&str>>> {
    if path.dims.len() > 1 {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "wrong number of array subscripts"));
    }
    Ok(path.values.iter().map(|step| if let Datum::Text(step) = step { Some(&**step) } else { None }).collect())
}

fn index(step: &str, at: usize) -> SqlResult<i32> {
    step.trim().parse().map_err(|_| {
        let message = format!("path element at position {} is not an integer: \"{step}\"", at + 1);
        SqlError::new(SqlState::InvalidTextRepresentation, message)
    })
}

/// What is done at the end of a path.
#[derive(Clone, Copy)]
enum Change<'v> {
    /// jsonb_set: replaces, and creates what is missing if told so.
    Set { value: &'v Value, create: bool },
    /// jsonb_insert: before or after an element, or as a new member.
    Insert { value: &'v Value, after: bool },
    /// `#-`
    Remove,
}

fn change(target: &mut Value, path: &[Option<&str>], at: usize, change_: Change<'_>) -> SqlResult<()> {
    let Some(step) = path.get(at) else { return Ok(()) };
    let step = step.ok_or_else(|| {
        let message = format!("path element at position {} is null", at + 1);
        SqlError::new(SqlState::NullValueNotAllowed, message)
    })?;
    let last = at + 1 == path.len();
    match target {
        Value::Object(members) if last => change_member(members, step, change_),
        Value::Object(members) => match members.get_mut(step) {
            Some(member) => change(member, path, at + 1, change_),
            None => Ok(()),
        },
        Value::Array(elements) => {
            let number = index(step, at)?;
            if last {
                change_element(elements, number, change_);
                return Ok(());
            }
            match place(elements.len(), number) {
                Some(place) => change(&mut elements[place], path, at + 1, change_),
                None => Ok(()),
            }
        }
        _ => Ok(()),
    }
}

fn change_member(members: &mut Map<String, Value>, key: &str, change: Change<'_>) -> SqlResult<()> {
    let present = members.contains_key(key);
    match change {
        Change::Set { value, create } => {
            if present || create {
                members.insert(key.to_owned(), value.clone());
            }
        }
        Change::Insert { .. } if present => {
            return Err(invalid("cannot replace existing key")
                .with_hint("Try using the function jsonb_set to replace key value."));
        }
        Change::Insert { value, .. } => {
            members.insert(key.to_owned(), value.clone());
        }
        Change::Remove => {
            members.shift_remove(key);
        }
    }
    Ok(())
}

fn change_element(elements: &mut Vec<Value>, number: i32, change: Change<'_>) {
    let found = place(elements.len(), number);
    let end = if number < 0 { 0 } else { elements.len() };
    match (change, found) {
        (Change::Set { value, .. }, Some(at)) => elements[at] = value.clone(),
        (Change::Set { value, create: true }, None) => elements.insert(end, value.clone()),
        (Change::Set { .. } | Change::Remove, None) => {}
        (Change::Insert { value, after }, Some(at)) => elements.insert(at + usize::from(after), value.clone()),
        (Change::Insert { value, .. }, None) => elements.insert(end, value.clone()),
        (Change::Remove, Some(at)) => {
            elements.remove(at);
        }
    }
}

fn change_text(json: JsonText<'_>, path: &ArrayValue, what: Change<'_>) -> SqlResult<Jsonb> {
    let mut target = parse(json.0)?;
    if !target.is_object() && !target.is_array() {
        return Err(match what {
            Change::Remove => invalid("cannot delete path in scalar"),
            _ => invalid("cannot set path in scalar"),
        });
    }
    let is_empty = match &target {
        Value::Array(elements) => elements.is_empty(),
        Value::Object(members) => members.is_empty(),
        _ => false,
    };
    // Where nothing is and nothing comes to be, the path may say anything.
    if is_empty && matches!(what, Change::Remove | Change::Set { create: false, .. }) {
        return show(&target);
    }
    let path = steps(path)?;
    change(&mut target, &path, 0, what)?;
    show(&target)
}

fn set(json: JsonText<'_>, path: &ArrayValue, value: JsonText<'_>, create: bool) -> SqlResult<Jsonb> {
    change_text(json, path, Change::Set { value: &parse(value.0)?, create })
}

/// jsonb_set for a value that may be NULL, and what is to be done then.
fn set_lax(args: &[Datum]) -> SqlResult<Datum> {
    let [target, path, value, rest @ ..] = args else { return Err(mismatch(args)) };
    let (create, treatment) = match rest {
        [] => (&Datum::Bool(true), Some("use_json_null")),
        [create] => (create, Some("use_json_null")),
        [create, Datum::Text(treatment)] => (create, Some(&**treatment)),
        [create, _] => (create, None),
        _ => return Err(mismatch(args)),
    };
    if target.is_null() || path.is_null() || create.is_null() {
        return Ok(Datum::Null);
    }
    let (Datum::Array(steps), Datum::Bool(create)) = (path, create) else { return Err(mismatch(args)) };
    let replaced = |value: &str| one(&args[..1], |json: JsonText<'_>| set(json, steps, JsonText(value), *create));
    let invalid = |message: &str| SqlError::new(SqlState::InvalidParameterValue, message);
    match (value, treatment) {
        // What is said for NULL counts only then, unless nothing is.
        (Datum::Jsonb(value), Some(_)) => replaced(value),
        (_, Some("use_json_null")) => replaced("null"),
        (_, Some("return_target")) => Ok(target.clone()),
        (_, Some("delete_key")) => one(&args[..1], |json: JsonText<'_>| change_text(json, steps, Change::Remove)),
        (_, treatment) if treatment != Some("raise_exception") => {
            let allowed = "\"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"";
            Err(invalid(&format!("null_value_treatment must be {allowed}")))
        }
        _ => Err(SqlError::new(SqlState::NullValueNotAllowed, "JSON value must not be null")
            .with_detail("Exception was raised because null_value_treatment is \"raise_exception\".")
            .with_hint(
                "To avoid, either change the null_value_treatment argument or ensure that an SQL NULL is not passed.",
            )),
    }
}

fn insert(json: JsonText<'_>, path: &ArrayValue, value: JsonText<'_>, after: bool) -> SqlResult<Jsonb> {
    change_text(json, path, Change::Insert { value: &parse(value.0)?, after })
}

pub(crate) fn jsonb_without_nulls(json: JsonText<'_>, in_arrays: bool) -> SqlResult<Jsonb> {
    let mut value = parse(json.0)?;
    strip_nulls(&mut value, in_arrays);
    show(&value)
}

pub(crate) fn json_without_nulls(json: JsonText<'_>, in_arrays: bool) -> SqlResult<Json> {
    let mut out = String::with_capacity(json.0.len());
    write_without_nulls(json.0, in_arrays, &mut out);
    Ok(Json(out))
}

fn strip_nulls(value: &mut Value, in_arrays: bool) {
    match value {
        Value::Object(members) => {
            members.retain(|_, member| !member.is_null());
            members.values_mut().for_each(|member| strip_nulls(member, in_arrays));
        }
        Value::Array(elements) => {
            elements.retain(|element| !(in_arrays && element.is_null()));
            elements.iter_mut().for_each(|element| strip_nulls(element, in_arrays));
        }
        _ => {}
    }
}

/// As `strip_nulls` for text whose objects may have several members of one key.
fn write_without_nulls(text: &str, in_arrays: bool, out: &mut String) {
    match Kind::of(text) {
        Kind::Object => {
            let kept = json_scan::members(text).into_iter().filter(|(_, value)| Kind::of(value) != Kind::Null);
            out.push('{');
            for (at, (key, value)) in kept.enumerate() {
                if at > 0 {
                    out.push(',');
                }
                write_string(&key, out);
                out.push(':');
                write_without_nulls(value, in_arrays, out);
            }
            out.push('}');
        }
        Kind::Array => {
            out.push('[');
            let kept =
                json_scan::elements(text).into_iter().filter(|element| !in_arrays || Kind::of(element) != Kind::Null);
            for (at, element) in kept.enumerate() {
                if at > 0 {
                    out.push(',');
                }
                write_without_nulls(element, in_arrays, out);
            }
            out.push(']');
        }
        Kind::String => write_string(&json_scan::unquote(text.trim()), out),
        _ => out.push_str(text.trim()),
    }
}

/// One level of indentation.
const INDENT: usize = 4;

fn pretty(value: &Value, depth: usize, out: &mut String) -> SqlResult<()> {
    let line = |out: &mut String, depth: usize| {
        out.push('\n');
        out.push_str(&" ".repeat(depth * INDENT));
    };
    match value {
        Value::Object(members) => {
            out.push('{');
            for (at, (key, member)) in members.iter().enumerate() {
                out.push_str(if at > 0 { "," } else { "" });
                line(out, depth + 1);
                types::json_scan::write_string(key, out);
                out.push_str(": ");
                pretty(member, depth + 1, out)?;
            }
            line(out, depth);
            out.push('}');
        }
        Value::Array(elements) => {
            out.push('[');
            for (at, element) in elements.iter().enumerate() {
                out.push_str(if at > 0 { "," } else { "" });
                line(out, depth + 1);
                pretty(element, depth + 1, out)?;
            }
            line(out, depth);
            out.push(']');
        }
        scalar => types::text::write_jsonb(scalar, out)?,
    }
    Ok(())
}

/// Functions that change jsonb.
pub(crate) static MODIFY: &[Function] = &[
    operator("jsonb_concat", "||", &[B, B], B, |_, args| two(args, concatenate)),
    operator("jsonb_delete", "-", &[B, Oid::TEXT], B, |_, args| {
        two(args, |json: JsonText<'_>, key: &str| remove_keys(json, |found| found == key))
    }),
    operator("jsonb_delete", "-", &[B, TEXTS], B, |_, args| {
        two(args, |json: JsonText<'_>, keys: &ArrayValue| {
            let keys: HashSet<&str> =
                keys.values.iter().polled().filter_map(<&str as crate::value::Arg>::get).collect();
            remove_keys(json, |found| keys.contains(found))
        })
    }),
    operator("jsonb_delete", "-", &[B, Oid::INT4], B, |_, args| two(args, remove_element)),
    operator("jsonb_delete_path", "#-", &[B, TEXTS], B, |_, args| {
        two(args, |json: JsonText<'_>, path: &ArrayValue| change_text(json, path, Change::Remove))
    }),
    function("jsonb_set", &[B, TEXTS, B], B, |_, args| {
        three(args, |json: JsonText<'_>, path: &ArrayValue, value: JsonText<'_>| set(json, path, value, true))
    }),
    function("jsonb_set", &[B, TEXTS, B, Oid::BOOL], B, |_, args| four(args, set)),
    function("jsonb_set_lax", &[B, TEXTS, B], B, |_, args| set_lax(args)).lenient(),
    function("jsonb_set_lax", &[B, TEXTS, B, Oid::BOOL], B, |_, args| set_lax(args)).lenient(),
    function("jsonb_set_lax", &[B, TEXTS, B, Oid::BOOL, Oid::TEXT], B, |_, args| set_lax(args)).lenient(),
    function("jsonb_insert", &[B, TEXTS, B], B, |_, args| {
        three(args, |json: JsonText<'_>, path: &ArrayValue, value: JsonText<'_>| insert(json, path, value, false))
    }),
    function("jsonb_insert", &[B, TEXTS, B, Oid::BOOL], B, |_, args| four(args, insert)),
    function("jsonb_pretty", &[B], Oid::TEXT, |_, args| {
        one(args, |json: JsonText<'_>| {
            let mut out = String::new();
            pretty(&parse(json.0)?, 0, &mut out).map(|()| out)
        })
    }),
];

/// json_strip_nulls and jsonb_strip_nulls.
pub(crate) static STRIP: &[Function] = &[
    function("jsonb_strip_nulls", &[B], B, |_, args| one(args, |json: JsonText<'_>| jsonb_without_nulls(json, false))),
    function("json_strip_nulls", &[Oid::JSON], Oid::JSON, |_, args| {
        one(args, |json: JsonText<'_>| json_without_nulls(json, false))
    }),
];
