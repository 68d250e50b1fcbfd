//! Names that are not columns: the variables and arguments of the routine that a statement stands in.
//!
//! Each is a parameter of the statement. The caller numbers them and gives their values when the statement runs.

use collation_pass::ParameterCollations;
use functions::{ROUTINE_ROWS, ROW_LIST};
use parser::fold;
use plan::{Expr, Field, Relation};
use resolver::{VariableType, names::Name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{Oid, SqlType};

use crate::bind::Binder;

/// What names mean inside of a routine.
pub trait Variables: ParameterCollations {
    /// The variable that a name of one or more parts begins with.
    fn find(&self, name: &[String]) -> Option<Variable>;

    /// What a name means that is a column's, too.
    fn conflict(&self) -> NameConflict;

    /// The parameter that holds the rows of a relation that only the routine knows, and their columns.
    fn table(&self, name: &str) -> Option<(usize, Vec<(String, SqlType)>)> {
        let _ = name;
        None
    }
}

/// A variable.
#[derive(Clone, Debug, PartialEq)]
pub struct Variable {
    /// The parameter that stands for it, from 0.
    pub parameter: usize,
    /// Its type.
    pub of: VariableType,
    /// How many parts of the name it takes; the others are fields.
    pub parts: usize,
}

/// What a name means that is a variable's and a column's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameConflict {
    /// 42702
    Error,
    /// The variable.
    UseVariable,
    /// The column.
    UseColumn,
}

impl Binder<'_> {
    /// What a name means that a look among the columns has found or not.
    pub(in crate::bind) fn with_variable(
        &mut self,
        parts: &[ast::Ident],
        span: Span,
        column: impl FnOnce(&mut Self) -> SqlResult<Option<Expr>>,
    ) -> SqlResult<Option<Expr>> {
        let Some(variables) = self.variables else { return column(self) };
        let names: Vec<String> = parts.iter().map(fold).collect();
        let Some(variable) = variables.find(&names) else { return column(self) };
        // A value without fields does not hide the columns of a table that is named like it.
        let is_scalar = matches!(variable.of, VariableType::Value(of) if !of.oid.is_row());
        let conflict =
            if is_scalar && variable.parts < names.len() { NameConflict::UseColumn } else { variables.conflict() };
        if conflict == NameConflict::UseVariable {
            return self.variable(&names, variable).map(Some);
        }
        match column(self) {
            Ok(Some(found)) if conflict == NameConflict::UseColumn => Ok(Some(found)),
            Ok(Some(_)) => {
                let message = format!("column reference \"{}\" is ambiguous", names.join("."));
                let error = SqlError::new(SqlState::AmbiguousColumn, message)
                    .with_detail("It could refer to either a PL/pgSQL variable or a table column.");
                Err(self.resolver.at(span, error))
            }
            Err(error) if error.state() == SqlState::AmbiguousColumn => Err(error),
            Ok(None) | Err(_) => {
                if let Some(respelling) = self.respelling() {
                    respelling.argument(&parts[..variable.parts]);
                }
                self.variable(&names, variable).map(Some)
            }
        }
    }

    /// A relation that only the routine knows: the transition table of a trigger.
    pub(in crate::bind) fn routine_table(&self, name: &Name) -> Option<(Relation, Vec<Field>)> {
        let (index, columns) = self.variables.filter(|_| name.schema.is_none())?.table(&name.name)?;
        let field = |(name, sql_type): (String, SqlType)| Field { name, sql_type, origin: (0, 0) };
        let fields: Vec<Field> = columns.into_iter().map(field).collect();
        let args = vec![Expr::Parameter { index, sql_type: SqlType::new(ROW_LIST) }];
        let relation =
            Relation::Function { name: ROUTINE_ROWS.to_owned(), args, fields: fields.clone(), ordinality: false };
        Some((relation, fields))
    }

    /// The row variable of this name.
    pub(in crate::bind) fn row_variable(&mut self, name: &Name) -> SqlResult<Option<Expr>> {
        let names: Vec<String> = name.schema.iter().cloned().chain([name.name.clone()]).collect();
        let found = self.variables.and_then(|variables| variables.find(&names));
        let Some(variable) = found.filter(|found| found.parts == names.len()) else { return Ok(None) };
        let is_value = matches!(variable.of, VariableType::Value(_));
        let row = self.variable(&names, variable)?;
        // A value may be a row, too: that of a declared type.
        Ok((!is_value || self.shape_of(&row).is_some()).then_some(row))
    }

    /// The variable of `$n`, inside of a routine that has variables of such names.
    pub(in crate::bind) fn numbered_variable(&mut self, name: &str) -> SqlResult<Option<Expr>> {
        let names = [name.to_owned()];
        match self.variables.and_then(|variables| variables.find(&names)) {
            Some(variable) => self.variable(&names, variable).map(Some),
            None => Ok(None),
        }
    }

    fn variable(&mut self, names: &[String], variable: Variable) -> SqlResult<Expr> {
        let sql_type = match variable.of {
            VariableType::Value(sql_type) => sql_type,
            VariableType::Row(shape) => self.row_type(shape),
            // As a whole it is NULL; its fields are not known.
            VariableType::Unassigned if variable.parts == names.len() => SqlType::new(Oid::RECORD),
            VariableType::Unassigned => {
                let message = format!("record \"{}\" is not assigned yet", names[variable.parts - 1]);
                return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
                    .with_detail("The tuple structure of a not-yet-assigned record is indeterminate."));
            }
        };
        if let Some(name) = self.variables.and_then(|variables| variables.collation(variable.parameter)) {
            self.resolver.catalog().check_collation(name)?;
            self.note_collation();
        }
        let mut expr = Expr::Parameter { index: variable.parameter, sql_type };
        for field in &names[variable.parts..] {
            let record = &names[variable.parts - 1];
            expr = self.field(expr, field).map_err(|error| match error.state() {
                SqlState::UndefinedColumn => {
                    let message = format!("record \"{record}\" has no field \"{field}\"");
                    SqlError::new(SqlState::UndefinedColumn, message)
                }
                _ => error,
            })?;
        }
        Ok(expr)
    }
}
