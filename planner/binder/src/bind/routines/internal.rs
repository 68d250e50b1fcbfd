//! LANGUAGE internal: functions that are another name for a built-in one, which the body names as PostgreSQL's sources do.

use catalog::{RoutineArgument, RoutineDescriptor};
use functions::builtin;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

/// Whether a body names a built-in function for these arguments.
///
/// # Errors
/// 42883 if it names none at all, 0A000 if its arguments are others.
pub(super) fn check(body: &str, arguments: &[RoutineArgument]) -> SqlResult<()> {
    let inputs = arguments.iter().filter(|argument| argument.mode.is_input());
    named(body, &inputs.map(|argument| argument.of.oid).collect::<Vec<_>>()).map(drop)
}

/// The statement that calls the built-in function.
pub(super) fn call(routine: &RoutineDescriptor) -> SqlResult<String> {
    if routine.is_of_session() {
        return Err(SqlError::internal("a function of the session has no body"));
    }
    let name = named(&routine.body, &routine.signature())?;
    let arguments: Vec<String> = (1..=routine.inputs().count()).map(|number| format!("${number}")).collect();
    Ok(format!("SELECT pg_catalog.{}({})", quote_identifier(name), arguments.join(", ")))
}

fn named(body: &str, types: &[Oid]) -> SqlResult<&'static str> {
    let mut of_name = builtin::functions().iter().filter(|function| function.source == body).peekable();
    if of_name.peek().is_none() {
        let message = format!("there is no built-in function named \"{body}\"");
        return Err(SqlError::new(SqlState::UndefinedFunction, message));
    }
    let found = of_name.find(|function| function.args == types).map(|function| function.name);
    found.ok_or_else(|| SqlError::unsupported("a built-in function for arguments of other types"))
}
