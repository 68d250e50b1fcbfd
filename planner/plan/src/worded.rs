//! Calls that SQL writes with words of their own: `TRIM(BOTH FROM a)` is the function btrim, but is shown as it was written.
//!
//! Such a call stands in an expression that is shown as one of a function named by those words.

use std::sync::LazyLock;

use catalog::Volatility;
use functions::{Aggregate, EvalContext, Function};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::Expr;

/// Functions with such calls, and their words.
const WORDS: [(&str, &str); 11] = [
    ("btrim", "TRIM BOTH"),
    ("extract", "EXTRACT"),
    ("is_normalized", "IS NORMALIZED"),
    ("ltrim", "TRIM LEADING"),
    ("normalize", "NORMALIZE"),
    ("overlaps", "OVERLAPS"),
    ("overlay", "OVERLAY"),
    ("position", "POSITION"),
    ("rtrim", "TRIM TRAILING"),
    ("substring", "SUBSTRING"),
    ("timezone", "AT TIME ZONE"),
];

/// The words of a collation.
const COLLATE: &str = "COLLATE";

/// The words that ask for one.
const COLLATION_FOR: &str = "COLLATION FOR";

/// Values that are called without brackets, and what concerns collations.
const VALUES: [&str; 13] = [
    COLLATE,
    COLLATION_FOR,
    "CURRENT_CATALOG",
    "CURRENT_DATE",
    "CURRENT_ROLE",
    "CURRENT_SCHEMA",
    "CURRENT_TIME",
    "CURRENT_TIMESTAMP",
    "CURRENT_USER",
    "LOCALTIME",
    "LOCALTIMESTAMP",
    "SESSION_USER",
    "USER",
];

static IN_WORDS: LazyLock<Vec<(&'static Function, Function)>> = LazyLock::new(|| {
    let worded = |function: &'static Function| {
        let (_, words) = WORDS.iter().find(|(name, _)| *name == function.name)?;
        Some((function, renamed(function, words)))
    };
    functions::all_functions().filter_map(worded).collect()
});

static KEYWORDS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let model = functions::all_functions().find(|function| function.args.is_empty() && function.variadic.is_none());
    let named = |model, name: &'static str| match name {
        COLLATE | COLLATION_FOR => {
            Function { eval: same_value, strict: false, volatility: Volatility::Immutable, ..renamed(model, name) }
        }
        name => renamed(model, name),
    };
    model.map(|model| VALUES.iter().map(|name| named(model, name)).collect()).unwrap_or_default()
});

/// A collation changes nothing of a value.
fn same_value(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    Ok(args.first().cloned().unwrap_or(Datum::Null))
}

/// Aggregates that are computed as counts, and shown as they were called: name and result.
const HYPOTHETICAL: [(&str, Oid); 4] =
    [("rank", Oid::INT8), ("dense_rank", Oid::INT8), ("percent_rank", Oid::FLOAT8), ("cume_dist", Oid::FLOAT8)];

static COUNTED: LazyLock<Vec<Aggregate>> = LazyLock::new(|| {
    let model = functions::all_ordered_sets().next();
    let named = |model: &Aggregate, (name, result)| Aggregate {
        name,
        args: model.args,
        variadic: model.variadic,
        result,
        state: model.state,
        strict: model.strict,
        accumulator: model.accumulator,
    };
    model.map(|model| HYPOTHETICAL.iter().map(|of| named(model, *of)).collect()).unwrap_or_default()
});

/// `rank` and its like with WITHIN GROUP, to be shown so.
pub fn hypothetical(name: &str) -> Option<&'static Aggregate> {
    COUNTED.iter().find(|known| known.name == name)
}

fn renamed(function: &Function, name: &'static str) -> Function {
    Function {
        name,
        operator: None,
        args: function.args,
        variadic: function.variadic,
        result: function.result,
        strict: function.strict,
        volatility: function.volatility,
        eval: function.eval,
    }
}

/// A call, to be shown with its own words.
pub fn in_words(expr: Expr) -> Expr {
    let Expr::Call { function, args, sql_type } = expr else { return expr };
    // By a pattern without ESCAPE, it is a call like any other.
    if function.name == "substring" && function.args == [Oid::TEXT, Oid::TEXT] {
        return Expr::Call { function, args, sql_type };
    }
    let worded = IN_WORDS.iter().find(|(plain, _)| std::ptr::eq(*plain, function));
    Expr::Call { function: worded.map_or(function, |(_, worded)| worded), args, sql_type }
}

/// A value that is called without brackets, to be shown so.
pub fn keyword(name: &str, oid: Oid) -> Option<Expr> {
    let function = KEYWORDS.iter().find(|function| function.name.eq_ignore_ascii_case(name))?;
    Some(Expr::Call { function, args: Vec::new(), sql_type: SqlType::new(oid) })
}

/// Text with a collation, to be shown so.
pub fn collated(expr: Expr, collation: &str) -> Expr {
    let Some(function) = KEYWORDS.iter().find(|function| function.name == COLLATE) else { return expr };
    let sql_type = expr.sql_type();
    let collation = Expr::Constant { value: Datum::text(collation), sql_type: SqlType::new(Oid::TEXT) };
    Expr::Call { function, args: vec![expr, collation], sql_type }
}

/// What was given a collation by [`collated`], and its name.
pub fn collation_given(expr: &Expr) -> Option<(&Expr, &str)> {
    match two_of(expr, COLLATE)? {
        (inner, Datum::Text(name)) => Some((inner, name)),
        _ => None,
    }
}

/// The question which collation a value has.
pub fn ask_collation(expr: Expr) -> Expr {
    let Some(function) = KEYWORDS.iter().find(|function| function.name == COLLATION_FOR) else { return expr };
    Expr::Call { function, args: vec![expr], sql_type: SqlType::new(Oid::TEXT) }
}

/// Whether [`ask_collation`] has made an expression.
pub fn asks_collation(expr: &Expr) -> bool {
    matches!(expr, Expr::Call { function, .. } if function.name == COLLATION_FOR)
}

fn two_of<'e>(expr: &'e Expr, name: &str) -> Option<(&'e Expr, &'e Datum)> {
    match expr {
        Expr::Call { function, args, .. } if function.name == name => match &args[..] {
            [inner, Expr::Constant { value, .. }] => Some((inner, value)),
            _ => None,
        },
        _ => None,
    }
}

pub fn is_keyword(name: &str) -> bool {
    VALUES.contains(&name)
}

/// Whether a function was called with words of its own, so that its operands need their brackets.
pub fn is_worded(function: &Function) -> bool {
    WORDS.iter().any(|(_, words)| *words == function.name)
}
