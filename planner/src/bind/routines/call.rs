//! Calls of routines that the catalog defines.
//!
//! They are looked for when a name is no special form. Built-in functions of the same name compete by PostgreSQL's rules;
//! built-in aggregates, window and set-returning functions win when the arguments fit them.

use proto::{SqlError, SqlResult, SqlState};
use schema::{Oid, RoutineKind, SqlType, functions, large_object::functions_named, rights::Privileges};
use sharddb_proto as proto;
use sharddb_schema as schema;
use sqlparser::ast;

use super::{
    super::{Binder, names::Name, scope::Scope, sets},
    inputs::Given,
    result::Columns,
};
use crate::plan::{Expr, Field, Relation, RoutineAnswer, RoutineCall};

/// A call that is bound but for what becomes of its result.
pub(super) struct Found {
    pub(super) call: RoutineCall,
    pub(super) columns: Columns,
}

/// A call in FROM.
pub(in crate::bind) struct RoutineSource {
    pub(in crate::bind) relation: Relation,
    pub(in crate::bind) fields: Vec<Field>,
    /// The type of its rows, if that has a name.
    pub(in crate::bind) row_type: Option<SqlType>,
}

impl Binder<'_> {
    /// Whether the catalog has a routine that a call of this name can mean.
    pub(in crate::bind) fn may_be_routine(&self, name: &Name) -> bool {
        let mut named = self.catalog().routines_named(&name.name).chain(functions_named(&name.name));
        named.next().is_some() && !self.routines_of(name.schema.as_deref(), &name.name).is_empty()
    }

    /// The call of a function in an expression; `None` with the arguments if it is a built-in one.
    pub(in crate::bind) fn routine_call(
        &mut self,
        name: &Name,
        given: Given,
        scope: &Scope<'_>,
    ) -> SqlResult<Result<Expr, Given>> {
        let found = match self.find_call(name, given, RoutineKind::Function)? {
            Ok(found) => found,
            Err(given) => return Ok(Err(given)),
        };
        if !found.call.routine.returns_set {
            let Found { call, columns } = found;
            if let Columns::Value(_, sql_type) = &columns
                && let Some(value) = self.inlined(&call, *sql_type)
            {
                return Ok(Ok(value));
            }
            return Ok(Ok(self.as_value(call, columns)));
        }
        let (args, field) = self.as_values(found.call, found.columns);
        sets::collect((functions::ROUTINE_ROWS.to_owned(), args, field), scope).map(Ok)
    }

    /// The call of a function in FROM; `None` with the arguments if it is a built-in one.
    pub(in crate::bind) fn routine_source(
        &mut self,
        name: &Name,
        given: Given,
        alias: Option<&ast::TableAlias>,
    ) -> SqlResult<Result<RoutineSource, Given>> {
        let found = match self.find_call(name, given, RoutineKind::Function)? {
            Ok(found) => found,
            Err(given) => return Ok(Err(given)),
        };
        let defined = self.defined_columns(alias)?;
        let shown = alias.map_or_else(|| name.name.clone(), |alias| super::super::fold(&alias.name));
        let row_type = if let Columns::Row(_, named) = &found.columns { *named } else { None };
        let (relation, fields) = self.as_relation(found.call, found.columns, defined, &shown)?;
        Ok(Ok(RoutineSource { relation, fields, row_type }))
    }

    /// CALL: the answer is the row of output arguments.
    pub(in crate::bind) fn procedure_call(&mut self, name: &Name, given: Given) -> SqlResult<RoutineCall> {
        let shown = name.display();
        let missing = |binder: &Self, given: &Given| {
            let types: Vec<String> =
                given.args.iter().map(|arg| super::super::types::type_name(arg.sql_type())).collect();
            let message = format!("procedure {shown}({}) does not exist", types.join(", "));
            binder.at(name.span, SqlError::new(SqlState::UndefinedFunction, message)).with_hint(
                "No procedure matches the given name and argument types. You might need to add explicit type casts.",
            )
        };
        let (given, outputs) = self.without_outputs(name, given);
        let Found { mut call, columns } = match self.find_call(name, given, RoutineKind::Procedure)? {
            Ok(found) => found,
            Err(given) => return Err(missing(self, &given)),
        };
        call.columns = match columns {
            Columns::Row(columns, _) => columns,
            Columns::Value(..) | Columns::Unknown => Vec::new(),
        };
        call.outputs = outputs;
        Ok(call)
    }

    /// CALL gives something for arguments that are only outputs, too. It does not count.
    fn without_outputs(&self, name: &Name, given: Given) -> (Given, Vec<Expr>) {
        let is_output = |argument: &schema::RoutineArgument| argument.mode == schema::ArgumentMode::Out;
        let procedures = self.routines_of(name.schema.as_deref(), &name.name);
        let meant = procedures.iter().find(|procedure| {
            procedure.arguments.iter().any(is_output) && procedure.arguments.len() == given.args.len()
        });
        let Some(meant) = meant.filter(|_| given.names.is_empty()) else { return (given, Vec::new()) };
        let (mut args, mut outputs) = (Vec::new(), Vec::new());
        for (arg, argument) in given.args.into_iter().zip(&meant.arguments) {
            if is_output(argument) { outputs.push(arg) } else { args.push(arg) }
        }
        (Given { args, ..given }, outputs)
    }

    fn find_call(&mut self, name: &Name, given: Given, kind: RoutineKind) -> SqlResult<Result<Found, Given>> {
        let named = self.routines_of(name.schema.as_deref(), &name.name);
        let (routines, others): (Vec<_>, Vec<_>) = named.into_iter().partition(|routine| routine.kind == kind);
        if routines.is_empty() {
            return match others.first() {
                Some(other) if name.schema.is_some() || !functions::is_scalar(&name.name) => {
                    if other.kind != RoutineKind::Aggregate {
                        // What takes other arguments is not meant at all.
                        let chosen = self.choose_routine(&name.name, others.clone(), &given, kind);
                        chosen.map_err(|error| rename(error, kind))?;
                    }
                    Err(self.wrong_kind(other, &given))
                }
                _ => Ok(Err(given)),
            };
        }
        let chosen = self.choose_routine(&name.name, routines, &given, kind);
        let Some(chosen) = chosen.map_err(|error| rename(error, kind))? else { return Ok(Err(given)) };
        if !chosen.routine.is_of_session() {
            self.relations.push(chosen.routine.oid);
            self.note_own_call(name, chosen.routine.schema);
            // Also in a view it is called by whoever runs the statement.
            self.acting_as(None, |binder| binder.using(chosen.routine.oid, Privileges::EXECUTE));
        }
        let columns = self.result_columns(&chosen.routine, &chosen.actual)?;
        let shown = self.shown_routine(&chosen.routine);
        let (args, count) = self.inputs(&chosen, given)?;
        let routine = chosen.routine;
        if routine.result.oid == Oid::TRIGGER {
            let message = "trigger functions can only be called as triggers";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let answer = RoutineAnswer::Value;
        let sql_type = SqlType::new(Oid::RECORD);
        let is_row = matches!(columns, Columns::Row(..) | Columns::Unknown);
        // What is declared as no domain is a value of the base type inside.
        let inside = |(arg, input): (&Expr, &schema::RoutineArgument)| {
            let given = arg.sql_type();
            if input.of == given.base() { given.base() } else { given }
        };
        let types = args.iter().zip(routine.inputs()).map(inside).collect();
        let (no_columns, outputs) = Default::default();
        let call = RoutineCall {
            routine,
            shown,
            args,
            types,
            outputs,
            given: count,
            columns: no_columns,
            is_row,
            answer,
            sql_type,
            fold: None,
        };
        Ok(Ok(Found { call, columns }))
    }

    /// 42809: a procedure in an expression, or a function behind CALL.
    fn wrong_kind(&self, routine: &schema::RoutineDescriptor, given: &Given) -> SqlError {
        let types: Vec<String> = given.args.iter().map(|arg| super::super::types::type_name(arg.sql_type())).collect();
        let shown = format!("{}({})", routine.name, types.join(", "));
        match routine.kind {
            RoutineKind::Procedure => SqlError::new(SqlState::WrongObjectType, format!("{shown} is a procedure"))
                .with_hint("To call a procedure, use CALL."),
            RoutineKind::Aggregate if given.names.is_empty() && !given.variadic => {
                SqlError::new(SqlState::WrongObjectType, format!("{shown} is an aggregate function"))
            }
            RoutineKind::Function | RoutineKind::Aggregate => {
                SqlError::new(SqlState::WrongObjectType, format!("{shown} is not a procedure"))
                    .with_hint("To call a function, use SELECT.")
            }
        }
    }
}

/// Errors of resolution speak of functions.
fn rename(error: SqlError, kind: RoutineKind) -> SqlError {
    if kind == RoutineKind::Function {
        return error;
    }
    let fields = error.fields().clone();
    let hint = fields.hint.clone().map(|hint| hint.replace("function", "procedure"));
    SqlError::new(error.state(), error.message().replacen("function", "procedure", 1))
        .with_fields(proto::ErrorFields { hint, ..fields })
}
