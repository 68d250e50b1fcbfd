//! Functions of citext: comparisons and patterns that take no notice of case.
//!
//! Where text has the function, it is the one that is called, with the option for this.

use std::cmp::Ordering;

use sql_error::{SqlError, SqlResult};
use types::{
    Datum, Extended, Oid,
    case::{lower, upper},
    compare,
};

use crate::{
    EvalContext, Function, SetFunction, SetRows,
    compare::{answer, order, six},
    function_by_key,
    set::{column, set},
    set_function,
    table::{function, operator},
    value::{mismatch, two},
};

const C: Oid = Oid::CITEXT;
const T: Oid = Oid::TEXT;
const I: Oid = Oid::INT4;
const ARRAY: Oid = Oid(1009);

/// Comparisons.
pub(super) static COMPARISONS: &[[Function; 6]] =
    &[six!([C, C], order; "citext_eq", "citext_ne", "citext_lt", "citext_le", "citext_gt", "citext_ge")];

/// Arguments as text.
fn texts(args: &[Datum]) -> Vec<Datum> {
    let text = |arg: &Datum| match arg {
        Datum::Extended(Extended::CiText(text)) => Datum::Text(text.0.clone()),
        other => other.clone(),
    };
    args.iter().map(text).collect()
}

/// What the function with this key says of text.
fn call(env: &EvalContext, key: &str, args: &[Datum]) -> SqlResult<Datum> {
    let function = function_by_key(key).ok_or_else(|| SqlError::internal(format!("no function {key}")))?;
    (function.eval)(env, args)
}

/// The options of a regular expression, with the one that ignores case unless they say otherwise.
fn options(given: Option<&Datum>) -> Datum {
    match given {
        Some(Datum::Text(letters)) if letters.contains('c') => Datum::Text(letters.clone()),
        Some(Datum::Text(letters)) => Datum::text(format!("{letters}i")),
        _ => Datum::text("i"),
    }
}

/// A call whose arguments from `count` on are options.
fn pattern(env: &EvalContext, key: &str, args: &[Datum], count: usize) -> SqlResult<Datum> {
    let mut all = texts(args);
    let given = all.get(count).cloned();
    all.truncate(count);
    all.push(options(given.as_ref()));
    call(env, key, &all)
}

/// A text as a regular expression that stands for nothing else.
fn literal(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if !c.is_ascii_alphanumeric() && c != '_' {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

fn replace(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let all = texts(args);
    let [text, Datum::Text(from), to] = &all[..] else { return Err(mismatch(args)) };
    let all = [text.clone(), Datum::text(literal(from)), to.clone(), Datum::text("gi")];
    call(env, "regexp_replace(25,25,25,25)", &all)
}

fn split_part(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let all = texts(args);
    let [text, Datum::Text(separator), Datum::Int4(wanted)] = &all[..] else { return Err(mismatch(args)) };
    let parts = [text.clone(), Datum::text(literal(separator)), Datum::text("i")];
    let Datum::Array(parts) = call(env, "regexp_split_to_array(25,25,25)", &parts)? else { return Err(mismatch(args)) };
    let at = usize::try_from(*wanted).ok().and_then(|wanted| wanted.checked_sub(1));
    Ok(at.and_then(|at| parts.values.get(at)).cloned().unwrap_or(Datum::Null))
}

fn translate(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    const KEY: &str = "translate(25,25,25)";
    let all = texts(args);
    let [text, Datum::Text(from), to] = &all[..] else { return Err(mismatch(args)) };
    let small = call(env, KEY, &[text.clone(), Datum::text(lower(from)), to.clone()])?;
    call(env, KEY, &[small, Datum::text(upper(from)), to.clone()])
}

fn position(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let small = |value: Datum| match value {
        Datum::Text(text) => Datum::text(lower(&text)),
        other => other,
    };
    call(env, "strpos(25,25)", &texts(args).into_iter().map(small).collect::<Vec<_>>())
}

fn hash(env: &EvalContext, key: &str, args: &[Datum]) -> SqlResult<Datum> {
    let mut all = texts(args);
    if let Some(Datum::Text(text)) = all.first_mut() {
        *text = lower(text).into();
    }
    call(env, key, &all)
}

macro_rules! patterns {
    ($($right:ident;)*) => { &[$(
        operator("texticlike", "~~", &[C, $right], Oid::BOOL, |env, args| call(env, LIKE, &texts(args))),
        operator("texticnlike", "!~~", &[C, $right], Oid::BOOL, |env, args| call(env, NOT_LIKE, &texts(args))),
        operator("texticregexeq", "~", &[C, $right], Oid::BOOL, |env, args| call(env, MATCHES, &texts(args))),
        operator("texticregexne", "!~", &[C, $right], Oid::BOOL, |env, args| call(env, NO_MATCH, &texts(args))),
        // A function can have one symbol only; no call can have these names.
        operator("citext.iclike", "~~*", &[C, $right], Oid::BOOL, |env, args| call(env, LIKE, &texts(args))),
        operator("citext.icnlike", "!~~*", &[C, $right], Oid::BOOL, |env, args| call(env, NOT_LIKE, &texts(args))),
        operator("citext.icregexeq", "~*", &[C, $right], Oid::BOOL, |env, args| call(env, MATCHES, &texts(args))),
        operator("citext.icregexne", "!~*", &[C, $right], Oid::BOOL, |env, args| call(env, NO_MATCH, &texts(args))),
    )*] };
}

const LIKE: &str = "texticlike(25,25)";
const NOT_LIKE: &str = "texticnlike(25,25)";
const MATCHES: &str = "texticregexeq(25,25)";
const NO_MATCH: &str = "texticregexne(25,25)";

/// LIKE, regular expressions, and their forms that would ignore case anyway.
pub(super) static PATTERNS: &[Function] = patterns! { C; T; };

/// Functions of text.
pub(super) static TEXTS: &[Function] = &[
    function("regexp_match", &[C, C], ARRAY, |env, args| pattern(env, "regexp_match(25,25,25)", args, 2)),
    function("regexp_match", &[C, C, T], ARRAY, |env, args| pattern(env, "regexp_match(25,25,25)", args, 2)),
    function("regexp_replace", &[C, C, T], T, |env, args| pattern(env, "regexp_replace(25,25,25,25)", args, 3)),
    function("regexp_replace", &[C, C, T, T], T, |env, args| pattern(env, "regexp_replace(25,25,25,25)", args, 3)),
    function("regexp_split_to_array", &[C, C], ARRAY, |env, args| {
        pattern(env, "regexp_split_to_array(25,25,25)", args, 2)
    }),
    function("regexp_split_to_array", &[C, C, T], ARRAY, |env, args| {
        pattern(env, "regexp_split_to_array(25,25,25)", args, 2)
    }),
    function("replace", &[C, C, C], T, replace),
    function("split_part", &[C, C, I], T, split_part),
    function("strpos", &[C, C], I, position),
    function("translate", &[C, C, T], T, translate),
    function("citext_cmp", &[C, C], I, |env, args| Ok(Datum::Int4(order(env, args)? as i32))),
    function("citext_pattern_cmp", &[C, C], I, |env, args| Ok(Datum::Int4(order(env, args)? as i32))),
    function("citext_hash", &[C], I, |env, args| hash(env, "hashtext(25)", args)),
    function("citext_hash_extended", &[C, Oid::INT8], Oid::INT8, |env, args| {
        hash(env, "hashtextextended(25,20)", args)
    }),
    function("citext_smaller", &[C, C], C, |_, args| {
        two(args, |a: &Datum, b: &Datum| if compare::compare(a, b).is_le() { a.clone() } else { b.clone() })
    }),
    function("citext_larger", &[C, C], C, |_, args| {
        two(args, |a: &Datum, b: &Datum| if compare::compare(a, b).is_ge() { a.clone() } else { b.clone() })
    }),
    operator("citext_pattern_lt", "~<~", &[C, C], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_lt)),
    operator("citext_pattern_le", "~<=~", &[C, C], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_le)),
    operator("citext_pattern_gt", "~>~", &[C, C], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_gt)),
    operator("citext_pattern_ge", "~>=~", &[C, C], Oid::BOOL, |env, args| answer(order(env, args), Ordering::is_ge)),
];

/// The rows that the function of this name gives for text.
fn rows(env: &EvalContext, name: &str, args: &[Datum]) -> SqlResult<SetRows> {
    let function = set_function(name, &[T, T, T]).ok_or_else(|| SqlError::internal(format!("no function {name}")))?;
    let mut all = texts(args);
    let given = all.get(2).cloned();
    all.truncate(2);
    all.push(options(given.as_ref()));
    (function.eval)(env, &all)
}

const FOUND: &str = "regexp_matches";
const SPLIT: &str = "regexp_split_to_table";

/// Rows from regular expressions.
pub(super) static ROWS: &[SetFunction] = &[
    set(FOUND, &[C, C], ARRAY, |_| column(FOUND, ARRAY), |env, args| rows(env, FOUND, args)),
    set(FOUND, &[C, C, T], ARRAY, |_| column(FOUND, ARRAY), |env, args| rows(env, FOUND, args)),
    set(SPLIT, &[C, C], T, |_| column(SPLIT, T), |env, args| rows(env, SPLIT, args)),
    set(SPLIT, &[C, C, T], T, |_| column(SPLIT, T), |env, args| rows(env, SPLIT, args)),
];
