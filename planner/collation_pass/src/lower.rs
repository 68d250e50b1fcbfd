//! What an operation becomes under a linguistic collation: the same operation on sort keys.

use functions::{
    Aggregate, Function,
    collation::{LOWER, SORT_KEY, SORT_KEYS, UPPER, WITH_SORT_KEY, WITH_SORT_KEYS, WITHOUT_SORT_KEY, extreme},
    function_by_key,
};
use plan::{AggregateCall, Expr, Field, Relation, SortKey, fields_of};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType, collation::Collator};

const BYTEA: SqlType = SqlType::new(Oid::BYTEA);
const COLLATED: SqlType = SqlType::new(Oid::COLLATED);

/// What a function needs a collation for.
#[derive(Clone, Copy)]
pub(crate) enum Use {
    /// With the name of the same function over bytea.
    Order(&'static str),
    Equality(&'static str),
    /// It compares the elements of arrays for equality.
    Elements,
    /// It answers one of its arguments, like the function of this name.
    Choice(&'static str),
    /// It sorts the elements of an array.
    Sort,
    Case(&'static Function),
    /// It takes identical texts for the only equal ones.
    Match(&'static str),
}

impl Use {
    pub(crate) fn of(function: &Function) -> Option<Self> {
        Some(match function.operator.unwrap_or(function.name) {
            "=" => Self::Equality("byteaeq"),
            "<>" => Self::Equality("byteane"),
            "<" => Self::Order("bytealt"),
            "<=" => Self::Order("byteale"),
            ">" => Self::Order("byteagt"),
            ">=" => Self::Order("byteage"),
            "bttextcmp" | "bpcharcmp" | "btnamecmp" | "btarraycmp" => Self::Order("byteacmp"),
            "@>" | "<@" | "&&" | "array_position" | "array_positions" => Self::Elements,
            "greatest" | "text_larger" | "bpchar_larger" | "array_larger" => Self::Choice("greatest"),
            "least" | "text_smaller" | "bpchar_smaller" | "array_smaller" => Self::Choice("least"),
            "array_sort" => Self::Sort,
            "casefold" => Self::Case(&functions::collation::FOLD),
            "lower" => Self::Case(&LOWER),
            "upper" => Self::Case(&UPPER),
            "~~" | "!~~" | "like" | "notlike" => Self::Match("LIKE"),
            "~~*" | "!~~*" => Self::Match("ILIKE"),
            "~" | "!~" | "~*" | "!~*" => Self::Match("regular expressions"),
            name if name.starts_with("regexp_") => Self::Match("regular expressions"),
            "^@" | "strpos" | "position" | "replace" | "split_part" | "string_to_array" => {
                Self::Match("substring searches")
            }
            "array_remove" | "array_replace" => Self::Match(function.name),
            _ => return None,
        })
    }

    /// Whether only a nondeterministic collation changes it.
    pub(crate) fn is_about_equality(self) -> bool {
        matches!(self, Self::Equality(_) | Self::Elements | Self::Match(_))
    }

    /// The comparison of sort keys that stands for it.
    pub(crate) fn over_keys(self) -> SqlResult<&'static Function> {
        match self {
            Self::Order(name) | Self::Equality(name) => builtin(&format!("{name}({0},{0})", Oid::BYTEA)),
            Self::Match(what) => Err(nondeterministic(what)),
            Self::Elements | Self::Sort | Self::Choice(_) | Self::Case(_) => {
                Err(nondeterministic("this operator with ANY or ALL"))
            }
        }
    }
}

fn builtin(key: &str) -> SqlResult<&'static Function> {
    function_by_key(key).ok_or_else(|| SqlError::internal(format!("no function {key}")))
}

pub(crate) fn nondeterministic(what: &str) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("nondeterministic collations are not supported for {what}"))
}

fn constant(value: Datum, oid: Oid) -> Expr {
    Expr::Constant { value, sql_type: SqlType::new(oid) }
}

fn array_of(element: SqlType) -> SqlType {
    element.array().unwrap_or(element)
}

fn wrap(expr: &mut Expr, function: &'static Function, collator: Collator<'_>, sql_type: SqlType) {
    let of = constant(Datum::Oid(expr.sql_type().oid.0), Oid::OID);
    let (locale, deterministic) = (Datum::text(collator.locale), Datum::Bool(collator.deterministic));
    let args = vec![
        std::mem::replace(expr, Expr::Default),
        constant(locale, Oid::TEXT),
        constant(deterministic, Oid::BOOL),
        of,
    ];
    *expr = Expr::Call { function, args, sql_type };
}

/// Replaces a value by its sort key.
pub(crate) fn to_key(expr: &mut Expr, collator: Collator<'_>) {
    wrap(expr, &SORT_KEY, collator, BYTEA);
}

/// Has a value compared by its sort key, until [`restore`].
pub(crate) fn add_key(expr: &mut Expr, collator: Collator<'_>) {
    wrap(expr, &WITH_SORT_KEY, collator, COLLATED);
}

fn drop_key(expr: &mut Expr, sql_type: SqlType) {
    let args = vec![std::mem::replace(expr, Expr::Default), constant(Datum::Oid(sql_type.oid.0), Oid::OID)];
    *expr = Expr::Call { function: &WITHOUT_SORT_KEY, args, sql_type };
}

/// The value of which an expression is the sort key, and the collation.
pub fn sort_key_of(expr: &Expr) -> Option<(&Expr, Collator<'_>)> {
    let Expr::Call { function, args, .. } = expr else { return None };
    let [
        value,
        Expr::Constant { value: Datum::Text(locale), .. },
        Expr::Constant { value: Datum::Bool(deterministic), .. },
        _,
    ] = &args[..]
    else {
        return None;
    };
    std::ptr::eq(*function, &SORT_KEY).then_some((value, Collator { locale, deterministic: *deterministic }))
}

/// Has an operation follow a collation.
pub(crate) fn operation(expr: &mut Expr, used: Use, collator: Collator<'_>) -> SqlResult<()> {
    let (function, operands): (_, Vec<&mut Expr>) = match (&mut *expr, used) {
        (Expr::Call { args, sql_type, .. }, Use::Case(function)) => {
            let sql_type = *sql_type;
            *expr = args.swap_remove(0);
            wrap(expr, function, collator, sql_type);
            return Ok(());
        }
        (Expr::Call { function, args, sql_type }, Use::Choice(name)) => {
            *function = builtin(&format!("{name}({}...)", Oid::ANYELEMENT))?;
            args.iter_mut().for_each(|arg| add_key(arg, collator));
            let plain = std::mem::replace(sql_type, COLLATED);
            drop_key(expr, plain);
            return Ok(());
        }
        (Expr::Call { function, args, sql_type }, Use::Match(_))
            if let name @ ("~~" | "!~~" | "strpos" | "position" | "split_part") =
                function.operator.unwrap_or(function.name)
                && function.args[1] == Oid::TEXT
                && function.args[0] != Oid::CITEXT =>
        {
            let (rest, sql_type) = (args.split_off(1), *sql_type);
            *expr = args.swap_remove(0);
            wrap(expr, &functions::collation::SEARCH, collator, sql_type);
            if let Expr::Call { args, .. } = expr {
                args.extend([constant(Datum::text(name), Oid::TEXT)].into_iter().chain(rest));
            }
            return Ok(());
        }
        (Expr::Call { args, sql_type, .. }, Use::Sort) => {
            wrap(&mut args[0], &WITH_SORT_KEYS, collator, array_of(COLLATED));
            let plain = std::mem::replace(sql_type, array_of(COLLATED));
            drop_key(expr, plain);
            return Ok(());
        }
        (Expr::Call { args, .. }, Use::Elements) => {
            for arg in args.iter_mut().take(2) {
                match arg.sql_type().element() {
                    Some(_) => wrap(arg, &SORT_KEYS, collator, array_of(BYTEA)),
                    None => to_key(arg, collator),
                }
            }
            return Ok(());
        }
        (Expr::Call { function, args, .. }, _) => (function, args.iter_mut().collect()),
        (Expr::IsDistinct { left, right, equal, .. }, _) => (equal, vec![left, right]),
        (Expr::InList { input, list, equal, .. }, _) => (equal, list.iter_mut().chain([&mut **input]).collect()),
        (Expr::Quantified { input, array, operator, .. }, _) => {
            wrap(array, &SORT_KEYS, collator, array_of(BYTEA));
            (operator, vec![input])
        }
        _ => return Err(SqlError::internal("a collation for what compares nothing")),
    };
    *function = used.over_keys()?;
    operands.into_iter().for_each(|operand| to_key(operand, collator));
    Ok(())
}

/// The same for `min` and `max`, whose result then has a sort key.
pub(crate) fn extremum(
    (function, args, sql_type): (&mut &'static Aggregate, &mut [Expr], &mut SqlType),
    collator: Collator<'_>,
) {
    if let Some(over_keys) = extreme(function.name) {
        args.iter_mut().for_each(|arg| add_key(arg, collator));
        (*function, *sql_type) = (over_keys, COLLATED);
    }
}

/// The same for any aggregate whose first argument has the collation.
pub(crate) fn aggregate(call: &mut AggregateCall, collator: Collator<'_>) -> SqlResult<()> {
    let name = call.function.name;
    if call.distinct && call.order_by.is_empty() && !matches!(name, "count" | "min" | "max") {
        // PostgreSQL sorts to find the distinct values, and applications rely on that.
        let mut expr = call.args[0].clone();
        to_key(&mut expr, collator);
        call.order_by.push(SortKey { expr, descending: false, nulls_first: false });
    }
    match name {
        "min" | "max" => extremum((&mut call.function, &mut call.args, &mut call.sql_type), collator),
        _ if collator.deterministic => {}
        "count" => to_key(&mut call.args[0], collator),
        "mode" | "array_agg" if call.args[0].sql_type().element().is_none() => {
            add_key(&mut call.args[0], collator);
            call.sql_type = if name == "mode" { COLLATED } else { array_of(COLLATED) };
        }
        _ => return Err(nondeterministic(&format!("{name}(DISTINCT)"))),
    }
    Ok(())
}

/// The columns of a relation as expressions.
pub(crate) fn columns(fields: &[Field]) -> Vec<Expr> {
    fields.iter().enumerate().map(|(index, field)| Expr::Column { index, sql_type: field.sql_type }).collect()
}

/// Changes the columns of a relation, by a projection above it if `change` replaces any. Answers the new columns.
pub(crate) fn project(relation: &mut Relation, mut change: impl FnMut(usize, &mut Expr)) -> Vec<Field> {
    let mut fields = fields_of(relation);
    let mut exprs = columns(&fields);
    for (at, (expr, field)) in exprs.iter_mut().zip(&mut fields).enumerate() {
        change(at, expr);
        field.sql_type = expr.sql_type();
    }
    if !exprs.iter().all(|expr| matches!(expr, Expr::Column { .. })) {
        let input = Box::new(std::mem::replace(relation, Relation::Unit));
        *relation = Relation::Project { input, exprs, fields: fields.clone() };
    }
    fields
}

/// Whether a type is that of values with sort keys, or of an array of them.
pub(crate) fn has_key(sql_type: SqlType) -> bool {
    sql_type.element().unwrap_or(sql_type) == COLLATED
}

/// Gives the columns that have got sort keys their former types again.
pub(crate) fn restore(relation: &mut Relation, former: &[Field]) {
    project(relation, |at, column| {
        if has_key(column.sql_type()) && !has_key(former[at].sql_type) {
            drop_key(column, former[at].sql_type);
        }
    });
}
