//! Which partitions can hold rows that satisfy conditions.
//!
//! Only what compares a part of the key with a value that is known by now says something. Whatever is not understood leaves all
//! partitions in.

use catalog::partition::Fact;
use functions::cast::cast;
use plan::{Expr, Members, Part};
use sql_error::SqlResult;
use types::{
    CastContext, Datum, Oid, SqlType,
    compare::{compare, equal},
};

use crate::eval;

/// Members that can hold rows of their parent for which all of the conditions are true, in the order in which they are read.
pub fn surviving(members: &Members, conditions: &[&Expr], context: &eval::Context<'_>) -> SqlResult<Vec<usize>> {
    if members.levels.is_empty() {
        return Ok((0..members.tables.len()).collect());
    }
    let mut found = Vec::new();
    walk(members, 0, conditions, context, &mut found)?;
    Ok(found)
}

fn walk(
    members: &Members,
    level: usize,
    conditions: &[&Expr],
    context: &eval::Context<'_>,
    found: &mut Vec<usize>,
) -> SqlResult<()> {
    let level = &members.levels[level];
    let facts: Vec<Fact> = level
        .keys
        .iter()
        .map(|key| {
            let mut fact = Fact::default();
            conditions.iter().for_each(|condition| learn(key, condition, context, &mut fact));
            fact
        })
        .collect();
    for part in level.bounds.matching(&facts)? {
        match level.parts[part] {
            Part::Table(table) => found.push(table),
            Part::Level(next) => walk(members, next, conditions, context, found)?,
        }
    }
    Ok(())
}

/// What a condition says about a key.
fn learn(key: &Expr, condition: &Expr, context: &eval::Context<'_>, fact: &mut Fact) {
    match condition {
        Expr::And(parts) => parts.iter().for_each(|part| learn(key, part, context, fact)),
        Expr::Or(parts) => {
            let listed = |part: &Expr| {
                let mut alone = Fact::default();
                learn(key, part, context, &mut alone);
                alone.equal
            };
            if let Some(values) = parts.iter().map(listed).collect::<Option<Vec<_>>>() {
                restrict(fact, values.concat());
            }
        }
        Expr::Call { function, args, .. } => {
            let (Some(operator), [left, right]) = (function.operator, args.as_slice()) else {
                return;
            };
            if is_key(key, left) {
                compared(key, operator, right, context, fact);
            } else if is_key(key, right) {
                compared(key, mirrored(operator), left, context, fact);
            }
        }
        Expr::InList { input, list, negated: false, .. } if is_key(key, input) => {
            let values = list.iter().map(|item| value_of(item, key.sql_type(), context)).collect::<Option<Vec<_>>>();
            if let Some(values) = values {
                restrict(fact, values.into_iter().filter(|value| !value.is_null()).collect());
            }
        }
        Expr::Quantified { input, array, operator, all: false }
            if operator.operator == Some("=") && is_key(key, input) =>
        {
            let same_type = array.sql_type().oid.element_type() == Some(key.sql_type().oid);
            if let Some(Datum::Array(array)) = known(array, context).filter(|_| same_type) {
                restrict(fact, array.values.iter().filter(|value| !value.is_null()).cloned().collect());
            }
        }
        Expr::IsNull { input, negated: false } if is_key(key, input) => restrict(fact, vec![Datum::Null]),
        Expr::IsBool { input, expected, negated: false } if is_key(key, input) => {
            restrict(fact, vec![expected.map_or(Datum::Null, Datum::Bool)]);
        }
        Expr::Not(input) if is_key(key, input) => restrict(fact, vec![Datum::Bool(false)]),
        condition if is_key(key, condition) => restrict(fact, vec![Datum::Bool(true)]),
        _ => {}
    }
}

/// Whether an expression is the key, perhaps under another name for its type.
fn is_key(key: &Expr, expr: &Expr) -> bool {
    let text = |sql_type: SqlType| matches!(sql_type.oid, Oid::TEXT | Oid::VARCHAR | Oid::NAME);
    match expr {
        Expr::Cast { input, sql_type, .. } if text(*sql_type) && sql_type.modifier < 0 && text(input.sql_type()) => {
            is_key(key, input)
        }
        // Partition keys are kept without lengths.
        Expr::Column { index, .. } => matches!(key, Expr::Column { index: own, .. } if own == index),
        expr => plan::same::same(key, expr),
    }
}

fn compared(key: &Expr, operator: &str, value: &Expr, context: &eval::Context<'_>, fact: &mut Fact) {
    if !matches!(operator, "=" | "<" | "<=" | ">" | ">=") {
        return;
    }
    let Some(value) = value_of(value, key.sql_type(), context) else { return };
    if value.is_null() {
        // Nothing is equal to NULL, above or below it.
        return restrict(fact, Vec::new());
    }
    let inclusive = operator.len() == 2;
    let tighter = |known: &Option<(Datum, bool)>, side: std::cmp::Ordering| {
        known.as_ref().is_none_or(|(known, _)| compare(&value, known) == side)
    };
    match operator {
        "=" => restrict(fact, vec![value]),
        ">" | ">=" if tighter(&fact.lower, std::cmp::Ordering::Greater) => fact.lower = Some((value, inclusive)),
        "<" | "<=" if tighter(&fact.upper, std::cmp::Ordering::Less) => fact.upper = Some((value, inclusive)),
        _ => {}
    }
}

fn restrict(fact: &mut Fact, values: Vec<Datum>) {
    let same = |a: &Datum, b: &Datum| a.is_null() == b.is_null() && (a.is_null() || equal(a, b));
    fact.equal = Some(match fact.equal.take() {
        None => values,
        Some(mut before) => {
            before.retain(|known| values.iter().any(|value| same(known, value)));
            before
        }
    });
}

/// The value of an expression that reads no row.
fn known(expr: &Expr, context: &eval::Context<'_>) -> Option<Datum> {
    if plan::constants::is_constant(expr) { context.value(expr, &[]).ok() } else { None }
}

/// A known value as one of the key's type, if it compares with the key as that.
fn value_of(expr: &Expr, key: SqlType, context: &eval::Context<'_>) -> Option<Datum> {
    let integer = |oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    let text = |oid| matches!(oid, Oid::TEXT | Oid::VARCHAR | Oid::NAME);
    let own = expr.sql_type();
    let value = match known(expr, context)? {
        // Blanks at the end of a char(n) are none of its value.
        Datum::Text(text) if key.oid == Oid::BPCHAR => Datum::text(text.trim_end_matches(' ')),
        value => value,
    };
    if own.oid == key.oid || value.is_null() || (text(own.oid) && text(key.oid)) {
        return Some(value);
    }
    if !integer(own.oid) || !integer(key.oid) {
        return None;
    }
    // A value beyond the key's type is left to the comparison itself.
    cast(&value, own, SqlType::new(key.oid), CastContext::Explicit, context.session).ok()
}

fn mirrored(operator: &str) -> &str {
    match operator {
        "<" => ">",
        "<=" => ">=",
        ">" => "<",
        ">=" => "<=",
        other => other,
    }
}
