//! Calls of routines that the catalog defines.
//!
//! They are looked for when a name is no special form. Built-in functions of the same name compete by PostgreSQL's rules;
//! built-in aggregates, window and set-returning functions win when the arguments fit them.

use std::sync::Arc;

use catalog::{ArgumentMode, RoutineDescriptor, RoutineKind, rights::Privileges, session_functions::functions_named};
use plan::{Expr, Field, Relation, RoutineAnswer, RoutineCall};
use resolver::{Resolver, names::Name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    routines::{
        inputs::Given,
        result::{Columns, as_relation, defined_columns},
    },
    scope::Scope,
    sets,
};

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
        let defined = defined_columns(&self.resolver, alias)?;
        let shown = alias.map_or_else(|| name.name.clone(), |alias| parser::fold(&alias.name));
        let row_type = if let Columns::Row(_, named) = &found.columns { *named } else { None };
        let (relation, fields) = as_relation(found.call, found.columns, defined, &shown)?;
        Ok(Ok(RoutineSource { relation, fields, row_type }))
    }

    /// CALL: the answer is the row of output arguments.
    pub(in crate::bind) fn procedure_call(&mut self, name: &Name, given: Given) -> SqlResult<RoutineCall> {
        let shown = name.display();
        let missing = |binder: &Self, given: &Given| {
            let types: Vec<String> =
                given.args.iter().map(|arg| resolver::data_types::type_name(arg.sql_type())).collect();
            let message = format!("procedure {shown}({}) does not exist", types.join(", "));
            binder.resolver.at(name.span, SqlError::new(SqlState::UndefinedFunction, message)).with_hint(
                "No procedure matches the given name and argument types. You might need to add explicit type casts.",
            )
        };
        let named = self.resolver.routines_of(name.schema.as_deref(), &name.name);
        let (named, (given, outputs)) = match self.procedure_with_outputs(name, &named, &given)? {
            Some((procedure, places)) => (vec![Arc::clone(&procedure)], without_outputs(&procedure, &places, given)),
            None => (named, (given, Vec::new())),
        };
        let Found { mut call, columns } = match self.find_among(name, named, given, RoutineKind::Procedure)? {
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

    /// CALL gives something for OUT parameters too, so they count when the procedure is chosen. Answers the procedure, and
    /// the position of each argument among all its parameters.
    fn procedure_with_outputs(
        &mut self,
        name: &Name,
        named: &[Arc<RoutineDescriptor>],
        given: &Given,
    ) -> SqlResult<Option<(Arc<RoutineDescriptor>, Vec<usize>)>> {
        let procedures = named.iter().filter(|routine| routine.kind == RoutineKind::Procedure);
        if !procedures.clone().flat_map(|procedure| &procedure.arguments).any(is_only_output) {
            return Ok(None);
        }
        let as_called = |procedure: &Arc<RoutineDescriptor>| {
            let mut called = RoutineDescriptor::clone(procedure);
            for argument in called.arguments.iter_mut().filter(|argument| is_only_output(argument)) {
                (argument.mode, argument.of) = (ArgumentMode::In, SqlType::new(Oid::ANY));
            }
            Arc::new(called)
        };
        let chosen = match self.choose_routine(name, procedures.map(as_called).collect(), given, RoutineKind::Procedure)
        {
            Ok(Some(chosen)) => chosen,
            Err(error) if error.state() != SqlState::UndefinedFunction => {
                return Err(rename(error, RoutineKind::Procedure));
            }
            // Unlike in PostgreSQL, a call may leave all OUT parameters out.
            Ok(None) | Err(_) => return Ok(None),
        };
        let procedure = named.iter().find(|procedure| procedure.oid == chosen.routine.oid);
        Ok(procedure.map(|procedure| (Arc::clone(procedure), chosen.places)))
    }

    fn find_call(&mut self, name: &Name, given: Given, kind: RoutineKind) -> SqlResult<Result<Found, Given>> {
        self.find_among(name, self.resolver.routines_of(name.schema.as_deref(), &name.name), given, kind)
    }

    fn find_among(
        &mut self,
        name: &Name,
        named: Vec<Arc<RoutineDescriptor>>,
        given: Given,
        kind: RoutineKind,
    ) -> SqlResult<Result<Found, Given>> {
        let (routines, others): (Vec<_>, Vec<_>) = named.into_iter().partition(|routine| routine.kind == kind);
        if routines.is_empty() {
            return match others.first() {
                Some(other) if name.schema.is_some() || !functions::is_scalar(&name.name) => {
                    if other.kind != RoutineKind::Aggregate {
                        // What takes other arguments is not meant at all.
                        let chosen = self.choose_routine(name, others.clone(), &given, kind);
                        chosen.map_err(|error| rename(error, kind))?;
                    }
                    Err(wrong_kind(other, &given))
                }
                _ => Ok(Err(given)),
            };
        }
        let chosen = self.choose_routine(name, routines, &given, kind);
        let Some(chosen) = chosen.map_err(|error| rename(error, kind))? else { return Ok(Err(given)) };
        if !chosen.routine.is_built_in() {
            self.relations.push(chosen.routine.oid);
            self.resolver.note_own_call(name, chosen.routine.schema);
            self.using_schema(name.schema.as_deref());
            // Also in a view it is called by whoever runs the statement.
            self.acting_as(None, |binder| binder.using(chosen.routine.oid, Privileges::EXECUTE));
        }
        let columns = self.result_columns(&chosen.routine, &chosen.actual)?;
        let shown = self.resolver.shown_routine(&chosen.routine);
        let (args, count) = self.inputs(&chosen, given)?;
        let routine = chosen.routine;
        if matches!(routine.result.oid, Oid::TRIGGER | Oid::EVENT_TRIGGER) {
            let message = "trigger functions can only be called as triggers";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let answer = RoutineAnswer::Value;
        let sql_type = SqlType::new(Oid::RECORD);
        let is_row = matches!(columns, Columns::Row(..) | Columns::Unknown);
        // What is declared as no domain is a value of the base type inside.
        let inside = |(arg, input): (&Expr, &catalog::RoutineArgument)| {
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
            locking_query: None,
            collation: None,
        };
        Ok(Ok(Found { call, columns }))
    }
}

/// Whether the catalog has a routine that a call of this name can mean.
pub(in crate::bind) fn may_be_routine(resolver: &Resolver<'_>, name: &Name) -> bool {
    let mut named = resolver.catalog().routines_named(&name.name).chain(functions_named(&name.name));
    named.next().is_some() && !resolver.routines_of(name.schema.as_deref(), &name.name).is_empty()
}

/// 42809: a procedure in an expression, or a function behind CALL.
fn wrong_kind(routine: &catalog::RoutineDescriptor, given: &Given) -> SqlError {
    let types: Vec<String> = given.args.iter().map(|arg| resolver::data_types::type_name(arg.sql_type())).collect();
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

fn is_only_output(argument: &catalog::RoutineArgument) -> bool {
    argument.mode == ArgumentMode::Out
}

/// The arguments for a procedure's inputs, and those for its OUT parameters in the order of their declaration.
fn without_outputs(procedure: &RoutineDescriptor, places: &[usize], given: Given) -> (Given, Vec<Expr>) {
    let positional = given.args.len() - given.names.len();
    let names = std::iter::repeat_n(None, positional).chain(given.names.into_iter().map(Some));
    let mut inputs = Given { args: Vec::new(), names: Vec::new(), variadic: given.variadic };
    let mut outputs = Vec::new();
    for ((arg, name), place) in given.args.into_iter().zip(names).zip(places) {
        if procedure.arguments.get(*place).is_some_and(is_only_output) {
            outputs.push((*place, arg));
        } else {
            inputs.args.push(arg);
            inputs.names.extend(name);
        }
    }
    outputs.sort_by_key(|(place, _)| *place);
    (inputs, outputs.into_iter().map(|(_, arg)| arg).collect())
}

/// Errors of resolution speak of functions.
fn rename(error: SqlError, kind: RoutineKind) -> SqlError {
    if kind == RoutineKind::Function {
        return error;
    }
    let fields = error.fields().clone();
    let hint = fields.hint.clone().map(|hint| hint.replace("function", "procedure"));
    SqlError::new(error.state(), error.message().replacen("function", "procedure", 1))
        .with_fields(sql_error::ErrorFields { hint, ..fields })
}
