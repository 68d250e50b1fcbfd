//! Whether one condition follows from another: a partial index holds the rows of a query only if the query's condition implies
//! the index's.
//!
//! What is not seen to follow counts as not following.

use std::cmp::Ordering;

use types::{Datum, Oid, compare};

use crate::{Expr, conjuncts, same::same};

/// Whether `wanted` is true for every row for which `given` is.
pub fn implies(given: &Expr, wanted: &Expr) -> bool {
    implied_by_all(&conjuncts(given), wanted)
}

/// Whether `wanted` is true for every row for which all of `given` are.
pub fn implied_by_all(given: &[&Expr], wanted: &Expr) -> bool {
    conjuncts(wanted).into_iter().all(|needed| follows(given, needed))
}

/// The columns to which a condition leaves only one value, with that value. Values that are equal must be the same for that.
pub fn fixed_columns(condition: &Expr) -> Vec<(usize, Datum)> {
    let fixed = |conjunct: &Expr| {
        let (input, value) = match (truth(conjunct), comparison(conjunct), conjunct) {
            (Some((input, wanted)), ..) => (input, Datum::Bool(wanted)),
            (_, Some(Comparison { input, symbol: "=", values }), _) if values.len() == 1 => (input, values[0].clone()),
            (.., Expr::IsNull { input, negated: false }) => (&**input, Datum::Null),
            _ => return None,
        };
        let Expr::Column { index, sql_type } = input else { return None };
        let is_exact = match &value {
            // A row of nulls is null too.
            Datum::Null => types::ordered::is_readable(sql_type.oid),
            Datum::Bool(_) => sql_type.oid == Oid::BOOL,
            Datum::Int4(_) => sql_type.oid == Oid::INT4,
            Datum::Int8(_) => sql_type.oid == Oid::INT8,
            Datum::Text(_) => sql_type.oid == Oid::TEXT,
            _ => false,
        };
        is_exact.then_some((*index, value))
    };
    conjuncts(condition).into_iter().filter_map(fixed).collect()
}

fn follows(given: &[&Expr], needed: &Expr) -> bool {
    if let Expr::Or(choices) = needed
        && choices.iter().any(|choice| implied_by_all(given, choice))
    {
        return true;
    }
    given.iter().any(|known| proves(known, needed))
}

/// Whether a single condition proves another one.
fn proves(known: &Expr, needed: &Expr) -> bool {
    if same(known, needed) {
        return true;
    }
    if let Expr::Or(choices) = known {
        return choices.iter().all(|choice| implies(choice, needed));
    }
    if let (Some((a, known)), Some((b, needed))) = (truth(known), truth(needed))
        && same(a, b)
    {
        return known == needed;
    }
    match needed {
        Expr::IsNull { input, negated: true } => rejects_null(known, input),
        _ => compares_alike(known, needed),
    }
}

/// What a condition on a boolean asks of it.
fn truth(expr: &Expr) -> Option<(&Expr, bool)> {
    match expr {
        // What is not IS TRUE may be unknown.
        Expr::Not(inner) if !matches!(**inner, Expr::IsBool { .. }) => {
            truth(inner).map(|(input, wanted)| (input, !wanted))
        }
        Expr::IsBool { input, expected: Some(expected), negated: false } => Some((input, *expected)),
        Expr::Call { function, args, .. } if function.operator == Some("=") => match args.as_slice() {
            [input, Expr::Constant { value: Datum::Bool(wanted), .. }] => Some((input, *wanted)),
            _ => None,
        },
        Expr::Column { .. } => Some((expr, true)),
        _ => None,
    }
}

/// Whether a condition is never true where `input` is NULL.
fn rejects_null(known: &Expr, input: &Expr) -> bool {
    let reads = |expr: &Expr| is_strict_over(expr, input);
    match known {
        Expr::IsNull { input: other, negated: true } => reads(other),
        Expr::Call { function, args, .. } => function.strict && args.iter().any(reads),
        Expr::InList { input: other, negated: false, .. } | Expr::Quantified { input: other, all: false, .. } => {
            reads(other)
        }
        Expr::IsBool { input: other, expected: Some(_), negated: false } => reads(other),
        Expr::Not(other) => match &**other {
            Expr::IsNull { input: tested, negated: false } => reads(tested),
            other => reads(other),
        },
        Expr::And(parts) => parts.iter().any(|part| rejects_null(part, input)),
        other => same(other, input),
    }
}

/// Whether an expression is NULL wherever `input` is.
fn is_strict_over(expr: &Expr, input: &Expr) -> bool {
    same(expr, input)
        || match expr {
            Expr::Cast { input: inner, .. } => is_strict_over(inner, input),
            Expr::Call { function, args, .. } => function.strict && args.iter().any(|arg| is_strict_over(arg, input)),
            _ => false,
        }
}

/// A comparison of something with constants: one, or for `=` several of which any may be equal.
struct Comparison<'e> {
    input: &'e Expr,
    symbol: &'static str,
    values: Vec<&'e Datum>,
}

fn comparison(expr: &Expr) -> Option<Comparison<'_>> {
    match expr {
        Expr::Call { function, args, .. } => {
            let (symbol, [left, right]) = (function.operator?, args.as_slice()) else { return None };
            let (input, value, symbol) = match (left, right) {
                (input, Expr::Constant { value, .. }) => (input, value, symbol),
                (Expr::Constant { value, .. }, input) => (input, value, mirrored(symbol)),
                _ => return None,
            };
            let known = matches!(symbol, "=" | "<>" | "<" | "<=" | ">" | ">=");
            (known && !value.is_null()).then(|| Comparison { input, symbol, values: vec![value] })
        }
        Expr::InList { input, list, negated: false, .. } => {
            let values = list.iter().map(|item| match item {
                Expr::Constant { value, .. } if !value.is_null() => Some(value),
                _ => None,
            });
            Some(Comparison { input, symbol: "=", values: values.collect::<Option<_>>()? })
        }
        _ => None,
    }
}

/// The comparison that says the same with its sides exchanged.
pub fn mirrored(symbol: &'static str) -> &'static str {
    match symbol {
        "<" => ">",
        "<=" => ">=",
        ">" => "<",
        ">=" => "<=",
        other => other,
    }
}

/// Whether a comparison with constants follows from another one of the same thing.
fn compares_alike(known: &Expr, needed: &Expr) -> bool {
    let (Some(known), Some(needed)) = (comparison(known), comparison(needed)) else { return false };
    if !same(known.input, needed.input) || known.values.is_empty() {
        return false;
    }
    known
        .values
        .iter()
        .all(|value| needed.values.iter().any(|bound| reaches(known.symbol, value, needed.symbol, bound)))
}

/// Whether `x known a` implies `x needed b`.
fn reaches(known: &str, a: &Datum, needed: &str, b: &Datum) -> bool {
    if std::mem::discriminant(a) != std::mem::discriminant(b) {
        return false;
    }
    let order = compare::compare(a, b);
    match (known, needed) {
        ("=", "=") | ("<>", "<>") => order.is_eq(),
        ("=", "<>") => order.is_ne(),
        ("=" | "<" | "<=", "<") | ("<=", "<>") => order.is_lt() || (known == "<" && order.is_eq()),
        ("=" | "<" | "<=", "<=") | ("<", "<>") => order.is_le(),
        ("=" | ">" | ">=", ">") | (">=", "<>") => order.is_gt() || (known == ">" && order.is_eq()),
        ("=" | ">" | ">=", ">=") | (">", "<>") => order != Ordering::Less,
        _ => false,
    }
}
