//! What a call of a routine answers.

use catalog::RoutineDescriptor;
use functions::{ActualTypes, ROUTINE_ROWS, ROW_LIST};
use plan::{Expr, Field, Relation, RoutineAnswer, RoutineCall};
use resolver::{Resolver, data_types};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Oid, SqlType};

use crate::bind::Binder;

/// Columns of a routine's rows.
pub(super) enum Columns {
    /// One value that is no row; the name of the output argument, if it has one.
    Value(Option<String>, SqlType),
    /// A row of these; its type, if that has a name.
    Row(Vec<(String, SqlType)>, Option<SqlType>),
    /// A row whose columns only the call can tell.
    Unknown,
}

impl Binder<'_> {
    /// The columns of a routine's result, with the types of this call.
    pub(super) fn result_columns(&self, routine: &RoutineDescriptor, actual: &ActualTypes) -> SqlResult<Columns> {
        let outputs: Vec<_> = routine.outputs().collect();
        if let [only] = outputs.as_slice()
            && routine.kind == catalog::RoutineKind::Function
        {
            let name = Some(only.name.clone()).filter(|name| !name.is_empty());
            return self.columns_of_type(name, actual.of(only.of)?);
        }
        if !outputs.is_empty() {
            let column = |(at, output): (usize, &&catalog::RoutineArgument)| {
                let name = if output.name.is_empty() { format!("column{}", at + 1) } else { output.name.clone() };
                Ok((name, actual.of(output.of)?))
            };
            let columns = outputs.iter().enumerate().map(column).collect::<SqlResult<_>>()?;
            return Ok(Columns::Row(columns, None));
        }
        self.columns_of_type(None, actual.of(routine.result)?)
    }

    fn columns_of_type(&self, name: Option<String>, sql_type: SqlType) -> SqlResult<Columns> {
        if sql_type.oid == Oid::RECORD {
            return Ok(Columns::Unknown);
        }
        if !sql_type.oid.is_row() {
            return Ok(Columns::Value(name, sql_type));
        }
        let columns = self.shape_of_type(sql_type).ok_or_else(|| {
            let message = format!("type {} does not exist", data_types::type_name(sql_type));
            SqlError::new(SqlState::UndefinedObject, message)
        })?;
        Ok(Columns::Row(columns, Some(sql_type)))
    }

    /// The call as one value.
    pub(super) fn as_value(&mut self, mut call: RoutineCall, columns: Columns) -> Expr {
        (call.columns, call.sql_type) = match columns {
            Columns::Value(name, sql_type) => (vec![(name.unwrap_or_default(), sql_type)], sql_type),
            Columns::Row(columns, of) => (columns.clone(), of.unwrap_or_else(|| self.row_type(columns))),
            Columns::Unknown => (Vec::new(), SqlType::new(Oid::RECORD)),
        };
        let result = call.sql_type;
        if !result.oid.is_row() || result.domain == Oid::INVALID {
            return Expr::Routine(Box::new(call));
        }
        // A row is made of its fields, which say nothing of a domain around them.
        call.sql_type = result.base();
        self.resolver.checked(Expr::Routine(Box::new(call)), result, CastContext::Implicit)
    }

    /// The call as a list of values for a select list, and the column that it becomes.
    pub(super) fn as_values(&mut self, mut call: RoutineCall, columns: Columns) -> (Vec<Expr>, Field) {
        let sql_type = match columns {
            Columns::Value(_, sql_type) => sql_type,
            Columns::Row(columns, of) => {
                call.columns.clone_from(&columns);
                of.unwrap_or_else(|| self.row_type(columns))
            }
            Columns::Unknown => SqlType::new(Oid::RECORD),
        };
        if call.columns.is_empty() {
            call.columns = vec![(String::new(), sql_type)];
        }
        let field = Field { name: call.routine.name.clone(), sql_type, origin: (0, 0) };
        (call.answer, call.sql_type) = (RoutineAnswer::Values, SqlType::new(ROW_LIST));
        (vec![Expr::Routine(Box::new(call))], field)
    }
}

/// The call as a relation of FROM. `defined` are the columns that the statement says the rows have.
///
/// # Errors
/// 42601 if the statement must say so and does not, or must not and does.
pub(super) fn as_relation(
    mut call: RoutineCall,
    columns: Columns,
    defined: Option<Vec<(String, SqlType)>>,
    alias: &str,
) -> SqlResult<(Relation, Vec<Field>)> {
    let refuse = |message: &str| Err(SqlError::new(SqlState::SyntaxError, message));
    call.columns = match (columns, defined) {
        (Columns::Value(_, sql_type), None) if sql_type.oid == Oid::VOID => vec![(alias.to_owned(), sql_type)],
        (Columns::Value(name, sql_type), None) => vec![(name.unwrap_or_else(|| alias.to_owned()), sql_type)],
        (Columns::Row(columns, _), None) => columns,
        (Columns::Unknown, Some(columns)) => columns,
        (Columns::Unknown, None) => {
            return refuse("a column definition list is required for functions returning \"record\"");
        }
        (Columns::Row(..), Some(_)) if call.routine.outputs().next().is_some() => {
            return refuse("a column definition list is redundant for a function with OUT parameters");
        }
        (Columns::Row(..), Some(_)) => {
            return refuse("a column definition list is redundant for a function returning a named composite type");
        }
        (Columns::Value(..), Some(_)) => {
            return refuse("a column definition list is only allowed for functions returning \"record\"");
        }
    };
    let field =
        |(name, sql_type): &(String, SqlType)| Field { name: name.clone(), sql_type: *sql_type, origin: (0, 0) };
    let fields: Vec<Field> = call.columns.iter().map(field).collect();
    (call.answer, call.sql_type) = (RoutineAnswer::Rows, SqlType::new(ROW_LIST));
    let args = vec![Expr::Routine(Box::new(call))];
    let relation = Relation::Function { name: ROUTINE_ROWS.to_owned(), args, fields: Vec::new(), ordinality: false };
    Ok((relation, fields))
}

/// The columns of `AS (a integer, b text)`; `None` when only names are given.
pub(super) fn defined_columns(
    resolver: &Resolver<'_>,
    alias: Option<&sqlparser::ast::TableAlias>,
) -> SqlResult<Option<Vec<(String, SqlType)>>> {
    let Some(alias) = alias.filter(|alias| alias.columns.iter().any(|column| column.data_type.is_some())) else {
        return Ok(None);
    };
    let column = |column: &sqlparser::ast::TableAliasColumnDef| match &column.data_type {
        Some(data_type) => Ok((parser::fold(&column.name), resolver.sql_type(data_type)?)),
        None => Err(SqlError::new(SqlState::SyntaxError, "syntax error: a column definition needs a type")),
    };
    alias.columns.iter().map(column).collect::<SqlResult<_>>().map(Some)
}

/// Names and types of the columns that a routine answers by its declaration; `None` if only a call can tell.
pub(super) fn declared_columns(binder: &Binder<'_>, routine: &RoutineDescriptor) -> Option<Vec<(String, SqlType)>> {
    match binder.result_columns(routine, &ActualTypes::default()).ok()? {
        Columns::Value(name, sql_type) => Some(vec![(name.unwrap_or_default(), sql_type)]),
        Columns::Row(columns, _) => Some(columns),
        Columns::Unknown => None,
    }
}
