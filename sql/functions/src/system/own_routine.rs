//! Functions and procedures of the catalog as SQL shows them.

use std::{fmt::Write, sync::Arc};

use catalog::{ArgumentMode, Language, Parallel, RoutineArgument, RoutineDescriptor, RoutineKind, Volatility};
use types::{
    Oid, SqlType,
    names::Names,
    quote::{quote_identifier, quote_literal},
    type_names::type_name,
};

use super::ObjectNames;
use crate::{EvalContext, value::ObjectId};

/// A routine that somebody has defined.
pub(super) fn own_routine(env: &EvalContext, oid: ObjectId) -> Option<Arc<RoutineDescriptor>> {
    env.host.as_deref()?.catalog().routine(Oid(oid.0)).cloned()
}

/// A type's name as the session says it.
fn named(env: &EvalContext, of: SqlType) -> String {
    let name = type_name(of.declared());
    match ObjectNames::of(env) {
        Some(names) => names.spell(&name).into_owned(),
        None => name,
    }
}

/// `mode name type`
fn written(env: &EvalContext, routine: &RoutineDescriptor, argument: &RoutineArgument) -> String {
    let mode = match argument.mode {
        // Without it, DROP PROCEDURE would look for something else.
        ArgumentMode::In if routine.kind == RoutineKind::Procedure => "IN ",
        ArgumentMode::In | ArgumentMode::Table => "",
        ArgumentMode::Out => "OUT ",
        ArgumentMode::InOut => "INOUT ",
        ArgumentMode::Variadic => "VARIADIC ",
    };
    let name = match argument.name.as_str() {
        "" => String::new(),
        name => format!("{} ", quote_identifier(name)),
    };
    format!("{mode}{name}{}", named(env, argument.of))
}

/// The arguments in brackets of a definition, without the columns of a table.
pub(super) fn own_arguments(env: &EvalContext, routine: &RoutineDescriptor, with_defaults: bool) -> String {
    let shown = routine.arguments.iter().filter(|argument| argument.mode != ArgumentMode::Table).map(|argument| {
        let mut text = written(env, routine, argument);
        if let Some(default) = argument_default(env, argument).filter(|_| with_defaults) {
            write!(text, " DEFAULT {default}").expect("a string takes every write");
        }
        text
    });
    shown.collect::<Vec<_>>().join(", ")
}

/// An argument's default as SQL.
pub fn argument_default(env: &EvalContext, argument: &RoutineArgument) -> Option<String> {
    let text = argument.default.as_ref()?;
    let shown = env.host.as_deref().and_then(|host| host.argument_default(env, text, argument.of));
    Some(shown.unwrap_or_else(|| text.clone()))
}

/// What follows RETURNS; `None` for a procedure.
pub(super) fn own_result(env: &EvalContext, routine: &RoutineDescriptor) -> Option<String> {
    if routine.kind == RoutineKind::Procedure {
        return None;
    }
    let columns = routine.arguments.iter().filter(|argument| argument.mode == ArgumentMode::Table);
    let columns: Vec<String> = columns.map(|column| written(env, routine, column)).collect();
    if !columns.is_empty() {
        return Some(format!("TABLE({})", columns.join(", ")));
    }
    let set = if routine.returns_set { "SETOF " } else { "" };
    Some(format!("{set}{}", named(env, routine.result)))
}

/// Default of the argument with this number, from 1.
pub(super) fn own_default(env: &EvalContext, routine: &RoutineDescriptor, number: i32) -> Option<String> {
    let at = usize::try_from(number).ok()?.checked_sub(1)?;
    argument_default(env, routine.arguments.get(at)?)
}

/// A body that is a part of the definition.
pub fn own_body(env: &EvalContext, routine: &RoutineDescriptor) -> Option<String> {
    (routine.language == Language::StandardSql).then(|| {
        let present = env.host.as_deref().and_then(|host| host.standard_body(env, routine));
        super::rule_definition::with_type_names(env, present.as_deref().unwrap_or(&routine.body))
    })
}

/// COST and ROWS that go without saying.
const USUAL_COST: f32 = 100.0;
const USUAL_ROWS: f32 = 1000.0;

/// The words after LANGUAGE, each with a space in front.
fn properties(routine: &RoutineDescriptor) -> String {
    let mut out = String::new();
    let mut add = |when: bool, text: &str| out.push_str(if when { text } else { "" });
    add(routine.volatility == Volatility::Immutable, " IMMUTABLE");
    add(routine.volatility == Volatility::Stable, " STABLE");
    add(routine.parallel == Parallel::Safe, " PARALLEL SAFE");
    add(routine.parallel == Parallel::Restricted, " PARALLEL RESTRICTED");
    add(routine.strict, " STRICT");
    add(routine.security_definer, " SECURITY DEFINER");
    add(routine.leakproof, " LEAKPROOF");
    add(routine.cost.to_bits() != USUAL_COST.to_bits(), &format!(" COST {}", routine.cost));
    let is_usual = [0.0, USUAL_ROWS].iter().any(|usual| usual.to_bits() == routine.rows.to_bits());
    add(!is_usual, &format!(" ROWS {}", routine.rows));
    out
}

/// Parameters whose value is a list of names, each of which is quoted by itself.
const LISTS: [&str; 5] = [
    "local_preload_libraries",
    "search_path",
    "session_preload_libraries",
    "shared_preload_libraries",
    "temp_tablespaces",
];

fn setting(name: &str, value: &str) -> String {
    let shown = match LISTS.contains(&name) {
        true => {
            let parts = value.split(',').map(|part| part.trim().trim_matches('"').replace("\"\"", "\""));
            parts.map(|part| quote_literal(&part)).collect::<Vec<_>>().join(", ")
        }
        false => quote_literal(value),
    };
    format!(" SET {} TO {shown}\n", quote_identifier(name))
}

/// The statement that would create a routine.
pub(super) fn own_definition(env: &EvalContext, routine: &RoutineDescriptor) -> String {
    let catalog = env.host.as_deref().map(|host| host.catalog());
    let schema = catalog.as_ref().and_then(|catalog| catalog.schema_name(routine.schema)).unwrap_or_default();
    let (word, quote) = match routine.kind {
        RoutineKind::Function | RoutineKind::Aggregate => ("FUNCTION", "$function"),
        RoutineKind::Procedure => ("PROCEDURE", "$procedure"),
    };
    let mut out = format!(
        "CREATE OR REPLACE {word} {}.{}({})\n",
        quote_identifier(schema),
        quote_identifier(&routine.name),
        own_arguments(env, routine, true)
    );
    let mut add = |text: &str| out.push_str(text);
    if let Some(result) = own_result(env, routine) {
        add(&format!(" RETURNS {result}\n"));
    }
    add(match routine.language {
        Language::PlPgSql => " LANGUAGE plpgsql\n",
        Language::Internal => " LANGUAGE internal\n",
        Language::Sql | Language::StandardSql => " LANGUAGE sql\n",
    });
    let properties = properties(routine);
    if !properties.is_empty() {
        add(&format!("{properties}\n"));
    }
    routine.settings.iter().for_each(|(name, value)| add(&setting(name, value)));
    if let Some(body) = own_body(env, routine) {
        add(&format!("{body}\n"));
        return out;
    }
    let mut quote = quote.to_owned();
    while routine.body.contains(&quote) {
        quote.push('x');
    }
    add(&format!("AS {quote}${}{quote}$\n", routine.body));
    out
}
