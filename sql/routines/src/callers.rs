//! The call stack of routines, as the CONTEXT of a notice names it.
//!
//! An error gathers these lines as it passes through statements and functions. A notice leaves at once, so it takes them from here.

use std::sync::Arc;

use catalog::RoutineDescriptor;
use plpgsql::tree::{Statement, StatementKind};
use sql_error::SqlError;

use crate::{Host, program::Program};

/// Line and name of a PL/pgSQL statement.
pub(crate) type Place = (u32, &'static str);

/// One level of the stack.
pub(crate) enum Caller {
    /// A PL/pgSQL function at a statement, with the statement's text if it is SQL.
    PlPgSql { program: Arc<Program>, place: Option<Place>, sql: Option<String> },
    /// The text of EXECUTE.
    Dynamic(Arc<str>),
    /// A SQL function at a statement, counted from 1.
    Sql { routine: Arc<RoutineDescriptor>, statement: usize },
}

/// The routines that run, outermost first.
#[derive(Default)]
pub struct Callers(Vec<Caller>);

impl Callers {
    /// A line for each level, innermost first.
    pub(crate) fn context(&self) -> String {
        self.0.iter().rev().filter_map(Caller::line).collect::<Vec<_>>().join("\n")
    }

    /// A message with a line of context for each level.
    pub fn locate(&self, message: SqlError) -> SqlError {
        self.0.iter().rev().filter_map(Caller::line).fold(message, SqlError::with_context)
    }
}

impl Caller {
    fn line(&self) -> Option<String> {
        Some(match self {
            Self::PlPgSql { program, place, sql } => {
                let (line, what) = (*place)?;
                let place = format!("PL/pgSQL function {} line {line} at {what}", program.shown);
                sql.as_ref().map_or_else(|| place.clone(), |sql| format!("SQL statement \"{sql}\"\n{place}"))
            }
            Self::Dynamic(text) => format!("SQL statement \"{text}\""),
            Self::Sql { routine, statement } => format!("SQL function \"{}\" statement {statement}", routine.name),
        })
    }
}

impl dyn Host + '_ {
    /// Adds a level; answers its position.
    pub(crate) fn push_caller(&mut self, caller: Caller) -> usize {
        let (callers, _) = self.call_stack();
        callers.0.push(caller);
        callers.0.len() - 1
    }

    /// Removes a level and those inside of it.
    pub(crate) fn pop_caller(&mut self, at: usize) {
        self.call_stack().0.0.truncate(at);
    }

    /// A PL/pgSQL function goes on at another place. Answers whether that has published notices.
    #[inline]
    pub(crate) fn move_caller(&mut self, at: usize, to: Option<Place>, text: Option<&str>) -> bool {
        let (callers, published) = self.call_stack();
        if let Some(Caller::PlPgSql { place, sql, .. }) = callers.0.get_mut(at) {
            (*place, *sql) = (to, text.map(str::to_owned));
        }
        published
    }
}

/// The text of a statement that is SQL as it stands.
pub(crate) fn sql_of(statement: &Statement) -> Option<&str> {
    match &statement.kind {
        StatementKind::Sql { text, .. } | StatementKind::Perform(text) | StatementKind::Call(text) => Some(&text.text),
        _ => None,
    }
}
