//! Definitions and comments of objects as SQL text.
//!
//! The session is asked first; what it does not know is told from the catalog's descriptors.

use catalog::{Catalog, Descriptor, TypeDescriptor};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::{
    definition::{column_name, constraint_definition, expression_text, view_text},
    host,
    index_definition::{index_definition, index_key_text},
    names::relation,
    rule_definition::rule_definition,
    statistics_definition::{statistics_columns, statistics_definition, statistics_expressions},
};
use crate::{EvalContext, Function, builtin, table::function, value::mismatch};

const O: Oid = Oid::OID;
const T: Oid = Oid::TEXT;
const B: Oid = Oid::BOOL;
const I: Oid = Oid::INT4;
const TEXTS: Oid = Oid(1009);

/// What the session says, else what the catalog says; NULL if neither knows.
fn ask(
    env: &EvalContext,
    name: &str,
    args: &[Datum],
    fallback: impl FnOnce(&Catalog) -> Option<String>,
) -> SqlResult<Datum> {
    let host = host(env)?;
    let found = match host.definition(name, args)? {
        Some(found) => Some(found),
        None => fallback(&host.catalog()),
    };
    Ok(found.map_or(Datum::Null, Datum::text))
}

fn first_oid(args: &[Datum]) -> SqlResult<Oid> {
    match args.first() {
        Some(Datum::Oid(oid)) => Ok(Oid(*oid)),
        _ => Err(mismatch(args)),
    }
}

fn is_pretty(args: &[Datum], at: usize) -> bool {
    matches!(args.get(at), Some(Datum::Bool(true)))
}

/// The catalog's tables hold expressions in their plain form.
fn expression(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Text(text), Datum::Oid(table), ..] = args else { return Err(mismatch(args)) };
    let catalog = host(env)?.catalog();
    Ok(match catalog.table(Oid(*table)) {
        Some(table) if is_pretty(args, 2) => Datum::text(expression_text(env, table, text, None, true)),
        _ => Datum::Text(text.clone()),
    })
}

fn constraint(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let oid = first_oid(args)?;
    ask(env, "pg_get_constraintdef", args, |catalog| match catalog.owner_of(oid) {
        None => not_null(catalog, oid),
        Some(Descriptor::Table(table)) => {
            if let Some(trigger) = table.triggers.iter().find(|found| found.oid == oid) {
                let when = match trigger.constraint? {
                    catalog::Deferrable::No => "",
                    catalog::Deferrable::Deferred => " DEFERRABLE INITIALLY DEFERRED",
                    _ => " DEFERRABLE",
                };
                return Some(format!("TRIGGER{when}"));
            }
            let found = table.constraints.iter().find(|found| found.oid == oid)?;
            constraint_definition(env, catalog, table, found, is_pretty(args, 1))
        }
        Some(Descriptor::Type(found)) => domain_constraint(env, found, oid, is_pretty(args, 1)),
        _ => None,
    })
}

/// The NOT NULL of a column, whose OID is derived like a default's.
fn not_null(catalog: &Catalog, oid: Oid) -> Option<String> {
    crate::relations_of_derived(catalog, oid).find_map(|whole| match catalog.get(whole)? {
        Descriptor::Table(table) => {
            let column =
                table.columns.iter().find(|column| column.not_null && crate::default_oid(whole, column.id.0) == oid)?;
            Some(format!("NOT NULL {}", column_name(table, column.id)?))
        }
        _ => None,
    })
}

fn domain_constraint(env: &EvalContext, found: &TypeDescriptor, oid: Oid, pretty: bool) -> Option<String> {
    let domain = found.domain()?;
    let check = domain.checks.iter().find(|check| check.oid == oid)?;
    let shown = env.host.as_deref()?.domain_expression(env, domain, &check.expression, true, pretty);
    let not_valid = if check.validated { "" } else { " NOT VALID" };
    Some(format!("CHECK ({}){not_valid}", shown.as_deref().unwrap_or(&check.expression)))
}

fn index(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let oid = first_oid(args)?;
    let column = match args.get(1) {
        Some(Datum::Int4(column)) => *column,
        _ => 0,
    };
    ask(env, "pg_get_indexdef", args, |catalog| {
        let (table, index) = catalog.index(oid)?;
        match usize::try_from(column) {
            Ok(0) => index_definition(env, catalog, table, index, is_pretty(args, 2)),
            // An index without such a column has an empty one.
            Ok(at) => {
                match (index.columns.get(at - 1), index.include.get((at - 1).wrapping_sub(index.columns.len()))) {
                    (Some(found), _) => index_key_text(env, table, found, is_pretty(args, 2)),
                    (None, Some(included)) => column_name(table, *included),
                    (None, None) => Some(String::new()),
                }
            }
            Err(_) => None,
        }
    })
}

fn view(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let oid = match args.first() {
        Some(Datum::Oid(oid)) => Oid(*oid),
        Some(Datum::Text(name)) => relation(env, name)?
            .ok_or_else(|| SqlError::new(SqlState::UndefinedTable, format!("relation \"{name}\" does not exist")))?,
        _ => return Err(mismatch(args)),
    };
    // A width makes it pretty too.
    let pretty = is_pretty(args, 1) || matches!(args.get(1), Some(Datum::Int4(_)));
    let args = [&[Datum::Oid(oid.0)], &args[1..]].concat();
    ask(env, "pg_get_viewdef", &args, |catalog| match catalog.get(oid) {
        Some(Descriptor::View(view)) => Some(view_text(env, view, pretty)),
        Some(Descriptor::Table(table)) => Some(view_text(env, &table.as_view()?, pretty)),
        _ => None,
    })
}

fn comment(env: &EvalContext, args: &[Datum], name: &str) -> SqlResult<Datum> {
    let oid = first_oid(args)?;
    let column = match args.get(1) {
        Some(Datum::Int4(column)) => *column,
        _ => 0,
    };
    let class = match args.get(1) {
        Some(Datum::Text(name)) => relation(env, &format!("pg_catalog.{name}"))?,
        _ => None,
    };
    ask(env, name, args, |catalog| comment_text(catalog, class, oid, column))
}

/// `pg_class` as comments name it.
const CLASSES: Oid = Oid(1259);
/// The same for `pg_proc` and `pg_trigger`.
const FUNCTIONS: Oid = Oid(1255);
const TRIGGERS: Oid = Oid(2620);

/// What a comment on an object or a column says; without a class, whatever the object is.
fn comment_text(catalog: &Catalog, class: Option<Oid>, object: Oid, column: i32) -> Option<String> {
    if class.is_none_or(|class| class == CLASSES)
        && let Some(table) = catalog.table(object)
    {
        return match column {
            0 => table.comment.clone(),
            number => table.columns.iter().find(|column| i32::from(column.id.0) == number)?.comment.clone(),
        };
    }
    if let Some(routine) = catalog.routine(object) {
        return routine.comment.clone().filter(|_| class.is_none_or(|class| class == FUNCTIONS));
    }
    if class == Some(TRIGGERS) {
        return trigger_comment(catalog, object);
    }
    let unchanged = class.filter(|class| catalog.comment(*class, object, column).is_none());
    if let Some(text) = unchanged.and_then(|class| builtin::description(class, object)).filter(|_| column == 0) {
        return Some(text.to_owned());
    }
    let found = match class {
        Some(class) => catalog.comment(class, object, column)?.clone(),
        None => catalog.comments_on(object).find_map(|comment| match catalog.get(comment) {
            Some(Descriptor::Comment(comment)) if comment.column == column => Some(comment.clone()),
            _ => None,
        })?,
    };
    Some(found.text.clone())
}

fn trigger_comment(catalog: &Catalog, oid: Oid) -> Option<String> {
    let triggers = match catalog.owner_of(oid)? {
        Descriptor::Table(table) => &table.triggers,
        Descriptor::View(view) => &view.triggers,
        _ => return None,
    };
    triggers.iter().find(|trigger| trigger.oid == oid)?.comment.clone()
}

fn rule(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let oid = first_oid(args)?;
    ask(env, "pg_get_ruledef", args, |catalog| rule_definition(env, catalog, oid, is_pretty(args, 1)))
}

/// Definitions and comments of what the catalog keeps.
pub(crate) static DESCRIBE: &[Function] = &[
    function("pg_get_expr", &[T, O], T, expression).stable(),
    function("pg_get_expr", &[T, O, B], T, expression).stable(),
    function("pg_get_constraintdef", &[O], T, constraint).stable(),
    function("pg_get_constraintdef", &[O, B], T, constraint).stable(),
    function("pg_get_indexdef", &[O], T, index).stable(),
    function("pg_get_indexdef", &[O, I, B], T, index).stable(),
    function("pg_get_viewdef", &[O], T, view).stable(),
    function("pg_get_viewdef", &[O, B], T, view).stable(),
    function("pg_get_viewdef", &[O, I], T, view).stable(),
    function("pg_get_viewdef", &[T], T, view).stable(),
    function("pg_get_viewdef", &[T, B], T, view).stable(),
    function("pg_get_ruledef", &[O], T, rule).stable(),
    function("pg_get_ruledef", &[O, B], T, rule).stable(),
    function("pg_get_statisticsobjdef", &[O], T, |env, args| {
        let oid = first_oid(args)?;
        ask(env, "pg_get_statisticsobjdef", args, |catalog| statistics_definition(env, catalog, oid))
    })
    .stable(),
    function("pg_get_statisticsobjdef_columns", &[O], T, |env, args| {
        let oid = first_oid(args)?;
        ask(env, "pg_get_statisticsobjdef_columns", args, |catalog| statistics_columns(env, catalog, oid))
    })
    .stable(),
    function("pg_get_statisticsobjdef_expressions", &[O], TEXTS, |env, args| {
        Ok(statistics_expressions(env, &host(env)?.catalog(), first_oid(args)?))
    })
    .stable(),
    function("obj_description", &[O], T, |env, args| comment(env, args, "obj_description")).stable(),
    function("obj_description", &[O, Oid::NAME], T, |env, args| comment(env, args, "obj_description")).stable(),
    function("col_description", &[O, I], T, |env, args| comment(env, args, "col_description")).stable(),
    function("shobj_description", &[O, Oid::NAME], T, |env, args| comment(env, args, "shobj_description")).stable(),
];
