//! The error a client sees, with PostgreSQL's fields.
//!
//! Every crate above storage answers a client with this type; crates below have enums of their own
//! whose `sqlstate()` is total. Messages follow PostgreSQL's style: lower case, no full stop, names
//! quoted; detail and hint are sentences.

use std::{any::Any, error::Error, fmt, panic::Location, sync::Arc};

use crate::SqlState;

/// Answer of everything that can fail towards a client.
pub type SqlResult<T> = Result<T, SqlError>;

/// Optional fields of an error, as in PostgreSQL's ErrorResponse.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErrorFields {
    /// A sentence with particulars.
    pub detail: Option<String>,
    /// A sentence with advice.
    pub hint: Option<String>,
    /// Position in the statement text, in characters, starting at 1.
    pub position: Option<u32>,
    /// Where it happened, one line a level.
    pub context: Option<String>,
    /// Schema of the object concerned.
    pub schema: Option<String>,
    /// Table concerned.
    pub table: Option<String>,
    /// Column concerned.
    pub column: Option<String>,
    /// Data type concerned.
    pub data_type: Option<String>,
    /// Constraint concerned.
    pub constraint: Option<String>,
}

/// An error with a SQLSTATE, a message and PostgreSQL's optional fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlError(Box<Inner>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Inner {
    state: SqlState,
    /// The five characters of a SQLSTATE that a routine has made up.
    own_code: Option<Box<str>>,
    message: String,
    fields: ErrorFields,
    /// A statement inside of the client's own, and the position in it.
    inside: Option<(Box<str>, Option<u32>)>,
    /// A function of PostgreSQL, and where here the same is said.
    routine: Option<(&'static str, &'static Location<'static>)>,
    causes: Causes,
}

/// Values for callers, in the order in which they were added. Clients do not see them, so they make no two errors differ.
#[derive(Clone, Debug, Default)]
struct Causes(Vec<Arc<dyn Any + Send + Sync>>);

impl PartialEq for Causes {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for Causes {}

impl SqlError {
    /// An error without optional fields.
    pub fn new(state: SqlState, message: impl Into<String>) -> Self {
        let (own_code, fields, inside, routine, causes) = Default::default();
        Self(Box::new(Inner { state, own_code, message: message.into(), fields, inside, routine, causes }))
    }

    /// An error with any SQLSTATE, as a routine may raise it. One that ShardDB itself never answers counts as P0001.
    pub fn raised(code: &str, message: impl Into<String>) -> Self {
        let state = SqlState::from_code(code);
        let mut error = Self::new(state.unwrap_or(SqlState::RaiseException), message);
        error.0.own_code = state.is_none().then(|| code.into());
        error
    }

    /// `0A000`, naming the feature: "{feature} is not supported".
    pub fn unsupported(feature: impl fmt::Display) -> Self {
        Self::new(SqlState::FeatureNotSupported, format!("{feature} is not supported"))
    }

    /// `XX000`: a bug in ShardDB.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(SqlState::InternalError, message)
    }

    /// Adds a value by which a caller can tell this error from others of its SQLSTATE. The message will not do for that: it
    /// quotes users' text, and a routine can raise any. The type belongs to the crate that makes the error.
    #[must_use]
    pub fn with_cause(mut self, cause: impl Any + Send + Sync) -> Self {
        self.0.causes.0.push(Arc::new(cause));
        self
    }

    /// The first cause of a type.
    pub fn cause<C: Any>(&self) -> Option<&C> {
        self.0.causes.0.iter().find_map(|cause| cause.downcast_ref())
    }

    /// Whether it has a cause of a type.
    pub fn has_cause<C: Any>(&self) -> bool {
        self.cause::<C>().is_some()
    }

    /// Removes the causes of a type, once they are dealt with.
    #[must_use]
    pub fn without_cause<C: Any>(mut self) -> Self {
        self.0.causes.0.retain(|cause| !cause.is::<C>());
        self
    }

    /// The SQLSTATE.
    pub fn state(&self) -> SqlState {
        self.0.state
    }

    /// Whether a value has caused it: a data exception, or a violated constraint.
    pub fn is_about_data(&self) -> bool {
        ["22", "23"].into_iter().any(|class| self.code().starts_with(class))
    }

    /// The five characters that clients are told, which may be none of ours.
    pub fn code(&self) -> &str {
        self.0.own_code.as_deref().unwrap_or_else(|| self.0.state.code())
    }

    /// The statement inside of the client's own that failed, and the position in it.
    pub fn inside(&self) -> Option<(&str, Option<u32>)> {
        self.0.inside.as_ref().map(|(query, position)| (&**query, *position))
    }

    /// Says that the position is one in a statement inside of the client's own.
    #[must_use]
    pub fn of_inner_query(mut self, query: &str) -> Self {
        let position = self.0.fields.position.take();
        if self.0.inside.is_none() && position.is_some() {
            self.0.inside = Some((query.into(), position));
        }
        self
    }

    /// The function of PostgreSQL that says this, where drivers go by it.
    pub fn routine(&self) -> Option<&'static str> {
        self.0.routine.map(|(name, _)| name)
    }

    /// Where in the source it is said, if a routine is named: file and line.
    pub fn place(&self) -> Option<(&'static str, u32)> {
        let (_, place) = self.0.routine?;
        Some((place.file().rsplit('/').next().unwrap_or_default(), place.line()))
    }

    /// Names the function of PostgreSQL that says this.
    #[must_use]
    #[track_caller]
    pub fn with_routine(mut self, routine: &'static str) -> Self {
        self.0.routine = Some((routine, Location::caller()));
        self
    }

    /// The primary message.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// Says the same in other words.
    #[must_use]
    pub fn with_message(mut self, message: impl Into<String>) -> Self {
        self.0.message = message.into();
        self
    }

    /// The optional fields.
    pub fn fields(&self) -> &ErrorFields {
        &self.0.fields
    }

    /// Replaces all optional fields.
    #[must_use]
    pub fn with_fields(mut self, fields: ErrorFields) -> Self {
        self.0.fields = fields;
        self
    }

    /// Adds a detail sentence.
    #[must_use]
    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.0.fields.detail = Some(detail.into());
        self
    }

    /// Adds a hint sentence.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.0.fields.hint = Some(hint.into());
        self
    }

    /// Adds the position in characters, starting at 1, unless there is one.
    #[must_use]
    pub fn with_position(mut self, position: u32) -> Self {
        self.0.fields.position.get_or_insert(position);
        self
    }

    /// Adds a context line below those there are.
    #[must_use]
    pub fn with_context(mut self, line: impl Into<String>) -> Self {
        let line = line.into();
        self.0.fields.context = Some(match self.0.fields.context.take() {
            Some(lines) => format!("{lines}\n{line}"),
            None => line,
        });
        self
    }

    /// Adds the schema and table concerned.
    #[must_use]
    pub fn with_table(mut self, schema: impl Into<String>, table: impl Into<String>) -> Self {
        self.0.fields.schema = Some(schema.into());
        self.0.fields.table = Some(table.into());
        self
    }

    /// Adds the column concerned.
    #[must_use]
    pub fn with_column(mut self, column: impl Into<String>) -> Self {
        self.0.fields.column = Some(column.into());
        self
    }

    /// Adds the data type concerned.
    #[must_use]
    pub fn with_data_type(mut self, data_type: impl Into<String>) -> Self {
        self.0.fields.data_type = Some(data_type.into());
        self
    }

    /// Adds the constraint concerned.
    #[must_use]
    pub fn with_constraint(mut self, constraint: impl Into<String>) -> Self {
        self.0.fields.constraint = Some(constraint.into());
        self
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl Error for SqlError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct Line(u64);
    struct Stale;

    #[test]
    fn causes_are_found_by_type_and_outlast_rewording() {
        let error = SqlError::internal("a").with_cause(Line(1)).with_cause(Stale).with_cause(Line(2));
        let error = error.with_message("b").with_fields(ErrorFields::default()).with_context("c");
        assert_eq!(error.cause(), Some(&Line(1)));
        let error = error.without_cause::<Line>();
        assert!(error.has_cause::<Stale>() && !error.has_cause::<Line>());
    }
}
