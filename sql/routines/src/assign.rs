//! Assigning values to variables and their fields.

use functions::{EvalContext, cast::cast};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    CastContext, Datum, SqlType,
    datetime::Now,
    text::{check_domain, parse_datum, write_text},
    type_names::format_type,
};

use crate::frame::{Columns, Frame, Kind};

/// A value with its type.
#[derive(Clone, Debug)]
pub(crate) struct Typed {
    pub(crate) value: Datum,
    pub(crate) sql_type: SqlType,
    /// Its fields, if it is a row.
    pub(crate) columns: Option<Columns>,
}

/// Converts as an assignment does, by way of text where there is no conversion.
pub(crate) fn converted(value: Datum, from: SqlType, to: SqlType, eval: &EvalContext) -> SqlResult<Datum> {
    let value = converted_to_base(value, from, to, eval)?;
    if from.domain != to.domain {
        check_domain(to, &value, &eval.format)?;
    }
    Ok(value)
}

fn converted_to_base(value: Datum, from: SqlType, to: SqlType, eval: &EvalContext) -> SqlResult<Datum> {
    if value.is_null() || (from.oid == to.oid && (to.modifier < 0 || to.modifier == from.modifier)) {
        return Ok(value);
    }
    match cast(&value, from, to, CastContext::Assignment, eval) {
        Err(error) if matches!(error.state(), SqlState::CannotCoerce | SqlState::InternalError) => {
            let mut text = String::new();
            write_text(&value, from, &eval.format, &mut text);
            parse_datum(to, &text, &eval.format, Now(eval.transaction_time), CastContext::Assignment)
        }
        other => other,
    }
}

/// A row with other columns: by position, what is missing is NULL.
pub(crate) fn reshaped(row: &Datum, from: Option<&Columns>, to: &Columns, eval: &EvalContext) -> SqlResult<Datum> {
    let Datum::Record(fields) = row else { return Ok(Datum::Null) };
    if let Some(from) = from.filter(|from| from.len() == to.len() && fields.len() == to.len())
        && fields.names().is_none()
        && (0..to.len()).all(|at| fields[at].0 == to[at].1.oid && from[at].1 == to[at].1)
    {
        return Ok(row.clone());
    }
    let field = |(at, (_, target)): (usize, &(String, SqlType))| {
        let Some((oid, value)) = fields.get(at) else { return Ok((target.oid, Datum::Null)) };
        let from = from.and_then(|from| from.get(at)).map_or(SqlType::new(*oid), |(_, sql_type)| *sql_type);
        Ok((target.oid, converted(value.clone(), from, *target, eval)?))
    };
    Ok(Datum::Record(to.iter().enumerate().map(field).collect::<SqlResult<Vec<_>>>()?.into()))
}

/// NULL in every column.
pub(crate) fn empty_row(columns: &Columns) -> Datum {
    Datum::Record(columns.iter().map(|(_, sql_type)| (sql_type.oid, Datum::Null)).collect())
}

impl Frame {
    /// Sets a variable.
    pub(crate) fn assign(&mut self, at: usize, typed: Typed, eval: &EvalContext) -> SqlResult<()> {
        let slot = self.slot(at);
        if slot.constant {
            let message = format!("variable \"{}\" is declared CONSTANT", slot.name);
            return Err(SqlError::new(SqlState::ErrorInAssignment, message));
        }
        self.initialize(at, typed, eval)
    }

    /// Sets a variable, a constant one too.
    pub(crate) fn initialize(&mut self, at: usize, typed: Typed, eval: &EvalContext) -> SqlResult<()> {
        let slot = self.slot(at);
        let Typed { value, sql_type, columns } = typed;
        let value = match &slot.kind {
            Kind::Value(target) => converted(value, sql_type, *target, eval)?,
            Kind::Row(..) | Kind::Record(_) if !sql_type.oid.is_row() && !value.is_null() => {
                let kind = if matches!(slot.kind, Kind::Row(..)) { "row" } else { "record" };
                let message = format!("cannot assign non-composite value to a {kind} variable");
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
            Kind::Row(of, target) => {
                let row = reshaped(&value, columns.as_ref(), target, eval)?;
                check_domain(*of, &row, &eval.format)?;
                row
            }
            Kind::Record(_) => {
                let columns = columns.or_else(|| numbered(&value));
                if let Some(columns) = columns {
                    self.set_columns(at, columns);
                }
                value
            }
        };
        let slot = self.slot(at);
        if slot.not_null && value.is_null() {
            let message = format!("null value cannot be assigned to variable \"{}\" declared NOT NULL", slot.name);
            return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
        }
        self.values[at] = value;
        Ok(())
    }

    /// The type of a variable's field.
    pub(crate) fn field(&self, at: usize, field: &str) -> SqlResult<(usize, SqlType)> {
        let slot = self.slot(at);
        let Some(columns) = slot.kind.columns() else {
            return Err(match slot.kind {
                Kind::Record(None) => {
                    let message = format!("record \"{}\" is not assigned yet", slot.name);
                    SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
                        .with_detail("The tuple structure of a not-yet-assigned record is indeterminate.")
                }
                _ => {
                    let message = format!("\"{}.{field}\" is not a known variable", slot.name);
                    SqlError::new(SqlState::SyntaxError, message)
                }
            });
        };
        let found = columns.iter().position(|(name, _)| name == field);
        found.map(|place| (place, columns[place].1)).ok_or_else(|| {
            let message = format!("record \"{}\" has no field \"{field}\"", slot.name);
            SqlError::new(SqlState::UndefinedColumn, message)
        })
    }

    /// Sets a field of a row.
    pub(crate) fn assign_field(&mut self, at: usize, place: usize, value: Datum, eval: &EvalContext) -> SqlResult<()> {
        let Some(columns) = self.slot(at).kind.columns().cloned() else { return Ok(()) };
        let field = (columns[place].1.oid, value);
        let mut row = match &self.values[at] {
            Datum::Record(fields) => fields.to_vec(),
            _ => columns.iter().map(|(_, sql_type)| (sql_type.oid, Datum::Null)).collect(),
        };
        if let Some(known) = row.get_mut(place) {
            *known = field;
        }
        self.set_row(at, Datum::Record(row.into()), eval)
    }

    /// Sets a variable to a row that has its columns, unless its domain refuses the row.
    pub(crate) fn set_row(&mut self, at: usize, row: Datum, eval: &EvalContext) -> SqlResult<()> {
        check_domain(self.slot(at).kind.sql_type(), &row, &eval.format)?;
        self.values[at] = row;
        Ok(())
    }
}

/// The columns of a row of no declared type: fields without names are numbered.
pub(crate) fn numbered(value: &Datum) -> Option<Columns> {
    let Datum::Record(fields) = value else { return None };
    let name = |at: usize| {
        fields.names().and_then(|names| names.get(at)).map_or_else(|| format!("f{}", at + 1), ToString::to_string)
    };
    let named = fields.iter().enumerate().map(|(at, (oid, _))| (name(at), SqlType::new(*oid)));
    Some(named.collect())
}

/// 42804: a row that is not what the function answers.
pub(crate) fn mismatch(message: &str, given: &Columns, wanted: &[(String, SqlType)]) -> Option<SqlError> {
    let error = |detail: String| Some(SqlError::new(SqlState::DatatypeMismatch, message).with_detail(detail));
    if given.len() != wanted.len() {
        return error(format!(
            "Number of returned columns ({}) does not match expected column count ({}).",
            given.len(),
            wanted.len()
        ));
    }
    let at = given.iter().zip(wanted).position(|(given, wanted)| given.1.oid != wanted.1.oid)?;
    let name = |column: &(String, SqlType)| format_type(SqlType::new(column.1.oid));
    error(format!(
        "Returned type {} does not match expected type {} in column {}.",
        name(given.get(at)?),
        name(wanted.get(at)?),
        at + 1
    ))
}
