//! Sargable predicates: what one condition says about one key.

use plan::Expr;
use types::{CastContext, Datum, Oid, SqlType};

use super::{
    keys::{Indexed, Key},
    patterns::Syntax,
    ranges::{Limit, Sought},
};

/// A condition that restricts a key by values without columns.
pub(super) struct Predicate<'e> {
    pub(super) key: Key<'e>,
    pub(super) test: Test,
    /// Position of the condition.
    pub(super) conjunct: usize,
}

pub(super) enum Test {
    Equal(Sought),
    Within(Limit),
}

impl Predicate<'_> {
    /// Whether it restricts a key. Identical texts are exactly those with one deterministic sort key.
    pub(super) fn restricts(&self, key: Key<'_>) -> bool {
        let agrees = match self.test {
            Test::Equal(Sought::Null) | Test::Within(Limit::NotNull) => true,
            Test::Equal(_) if self.key.collator.is_none() => key.collator.is_none_or(|collator| collator.deterministic),
            Test::Equal(_) | Test::Within(_) => self.key.collator == key.collator,
        };
        agrees && self.key.value.is(key.value)
    }

    /// Whether the condition holds for every entry that the test leads to.
    pub(super) fn is_exact(&self) -> bool {
        !matches!(self.test, Test::Within(Limit::Around { .. } | Limit::Prefix(..)))
    }
}

/// The predicates among conditions over a table's row, which are numbered from `first`.
pub(super) fn predicates<'e>(indexed: Indexed<'_>, conjuncts: &[&'e Expr], first: usize) -> Vec<Predicate<'e>> {
    let one = |(condition, conjunct): (&&'e Expr, usize)| {
        let (key, test) = tested(indexed, condition)?;
        Some(Predicate { key, test, conjunct })
    };
    conjuncts.iter().zip(first..).filter_map(one).collect()
}

fn tested<'e>(indexed: Indexed<'_>, condition: &'e Expr) -> Option<(Key<'e>, Test)> {
    let flag = |column: &'e Expr, value| {
        let value = Expr::Constant { value: Datum::Bool(value), sql_type: SqlType::new(Oid::BOOL) };
        Some((indexed.key_of(column)?.0, Test::Equal(Sought::One(value))))
    };
    match condition {
        Expr::Call { function, args, .. } => {
            let (operator, [left, right]) = (function.operator?, args.as_slice()) else { return None };
            let mirrored = || compared(indexed, right, plan::implied::mirrored(operator), left);
            match operator {
                "=" | "<" | "<=" | ">" | ">=" => compared(indexed, left, operator, right).or_else(mirrored),
                "~~" => matched(indexed, left, right, Syntax::Like),
                "~" => matched(indexed, left, right, Syntax::Regex),
                "^@" => matched(indexed, left, right, Syntax::Literal),
                _ => None,
            }
        }
        Expr::IsNull { input, negated } => {
            let (key, _) = indexed.key_of(input).filter(|(_, sql_type)| !sql_type.oid.is_row())?;
            Some((key, if *negated { Test::Within(Limit::NotNull) } else { Test::Equal(Sought::Null) }))
        }
        Expr::InList { input, list, negated: false, .. } => {
            let (key, sql_type) = indexed.key_of(input)?;
            let values = list.iter().map(|value| as_key(value, sql_type)).collect::<Option<_>>()?;
            Some((key, Test::Equal(Sought::Listed(values))))
        }
        Expr::Quantified { input, array, operator, all: false } if operator.operator == Some("=") => {
            let (key, sql_type) = indexed.key_of(input)?;
            let fits =
                plan::constants::is_constant(array) && keeps_order(sql_type.oid, array.sql_type().oid.element_type()?);
            fits.then(|| (key, Test::Equal(Sought::Elements((**array).clone()))))
        }
        Expr::Or(arms) => alternatives(indexed, arms),
        Expr::Column { .. } => flag(condition, true),
        Expr::Not(input) if matches!(**input, Expr::Column { .. }) => flag(input, false),
        Expr::IsBool { input, expected: Some(value), negated: false } if matches!(**input, Expr::Column { .. }) => {
            flag(input, *value)
        }
        _ => None,
    }
}

fn compared<'e>(indexed: Indexed<'_>, subject: &'e Expr, operator: &str, value: &Expr) -> Option<(Key<'e>, Test)> {
    let direct = indexed.key_of(subject).and_then(|(key, sql_type)| Some((key, as_key(value, sql_type)?)));
    let Some((key, value)) = direct else { return around(indexed, subject, operator, value) };
    let test = match operator {
        "=" => Test::Equal(Sought::One(value)),
        ">" | ">=" => Test::Within(Limit::Lower(value, operator == ">=")),
        _ => Test::Within(Limit::Upper(value, operator == "<=")),
    };
    Some((key, test))
}

/// A date or local time that is compared with a point in time of a finer type.
fn around<'e>(indexed: Indexed<'_>, subject: &'e Expr, operator: &str, value: &Expr) -> Option<(Key<'e>, Test)> {
    let finer = value.sql_type().oid;
    let column = match subject {
        Expr::Cast { input, sql_type, .. } if sql_type.oid == finer && sql_type.modifier < 0 => &**input,
        other => other,
    };
    let (key, sql_type) = indexed.key_of(column)?;
    let fits = is_finer_time(finer, sql_type.oid) && plan::constants::is_constant(value);
    let (lower, upper) = (!operator.starts_with('<'), !operator.starts_with('>'));
    fits.then(|| (key, Test::Within(Limit::Around { value: value.clone(), lower, upper })))
}

fn matched<'e>(indexed: Indexed<'_>, subject: &'e Expr, pattern: &Expr, syntax: Syntax) -> Option<(Key<'e>, Test)> {
    let (key, sql_type) = indexed.key_of(subject)?;
    let is_open = matches!(pattern, Expr::Constant { value: Datum::Text(text), .. } if syntax.prefix(text).is_empty());
    let fits =
        is_text(sql_type.oid) && is_text(pattern.sql_type().oid) && plan::constants::is_constant(pattern) && !is_open;
    fits.then(|| (key, Test::Within(Limit::Prefix(pattern.clone(), syntax))))
}

/// An OR of equalities of one key, as a list.
fn alternatives<'e>(indexed: Indexed<'_>, arms: &'e [Expr]) -> Option<(Key<'e>, Test)> {
    let (mut of_all, mut values) = (None, Vec::with_capacity(arms.len()));
    for arm in arms {
        let (key, test) = tested(indexed, arm)?;
        match test {
            _ if !of_all.get_or_insert(key).is(key) => return None,
            Test::Equal(Sought::One(value)) => values.push(value),
            Test::Equal(Sought::Listed(list)) => values.extend_from_slice(&list),
            _ => return None,
        }
    }
    Some((of_all?, Test::Equal(Sought::Listed(values.into()))))
}

/// An expression without columns as a value that can stand in a key of a type.
fn as_key(value: &Expr, key: SqlType) -> Option<Expr> {
    let own = value.sql_type().oid;
    if !plan::constants::is_constant(value) {
        return None;
    }
    // Operators between these types convert the coarser operand in the same way.
    let is_widened = is_finer_time(key.oid, own) || (key.oid, own) == (Oid::FLOAT8, Oid::FLOAT4);
    let (sql_type, context) = (SqlType::new(key.oid), CastContext::Implicit);
    let widened = is_widened.then(|| Expr::Cast { input: Box::new(value.clone()), sql_type, context });
    widened.or_else(|| keeps_order(key.oid, own).then(|| value.clone()))
}

fn is_finer_time(finer: Oid, coarser: Oid) -> bool {
    matches!((finer, coarser), (Oid::TIMESTAMPTZ, Oid::TIMESTAMP | Oid::DATE) | (Oid::TIMESTAMP, Oid::DATE))
}

fn is_text(oid: Oid) -> bool {
    matches!(oid, Oid::TEXT | Oid::VARCHAR | Oid::NAME)
}

/// Whether values of a type can stand in a key as they are.
fn keeps_order(key: Oid, value: Oid) -> bool {
    let integer = |oid: Oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    key == value || (integer(key) && integer(value)) || (is_text(key) && is_text(value))
}
