//! Bodies in SQL: their statements, the names of arguments in them, and what the last one answers.

use catalog::{Language, QueryNames, RoutineArgument, RoutineDescriptor};
use collation_pass::ParameterCollations;
use functions::polymorphic;
use parser::{Command, Parsed, edits::Edits, parse};
use plan::{Expr, Field, Returning, RoutineCall, Statement};
use resolver::{BindContext, Syntax, VariableType, data_types::type_name, stored_statements};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Oid, SqlType, type_names::format_type};

use crate::bind::{
    Binder, Bound,
    routines::variables::{NameConflict, Variable, Variables},
    statement,
};

/// Names of a SQL routine's arguments; columns of the same names hide them.
pub(in crate::bind) struct ArgumentNames<'r> {
    function: &'r str,
    collation: Option<&'r str>,
    /// Name and type of each input.
    inputs: Vec<(String, VariableType)>,
}

impl<'r> ArgumentNames<'r> {
    /// Those of a routine whose body has these names: it may know the routine by an earlier one.
    pub(in crate::bind) fn of(
        routine: &'r RoutineDescriptor,
        names: Option<&'r QueryNames>,
        types: Option<&[SqlType]>,
    ) -> Self {
        let name = names.and_then(QueryNames::holder).map_or(&routine.name, |known| &known.name);
        Self::new(name, routine.inputs(), types)
    }

    pub(super) fn new(
        function: &'r str,
        inputs: impl Iterator<Item = &'r RoutineArgument>,
        types: Option<&[SqlType]>,
    ) -> Self {
        let input = |(at, input): (usize, &RoutineArgument)| {
            let of = VariableType::Value(types.and_then(|types| types.get(at)).copied().unwrap_or(input.of));
            (input.name.clone(), of)
        };
        Self { collation: None, function, inputs: inputs.enumerate().map(input).collect() }
    }

    fn variable(&self, at: usize, parts: usize) -> Option<Variable> {
        let (_, of) = self.inputs.get(at)?;
        Some(Variable { parameter: at, of: of.clone(), parts })
    }

    fn place(&self, name: &str) -> Option<usize> {
        self.inputs.iter().position(|(known, _)| !known.is_empty() && known == name)
    }
}

impl Variables for ArgumentNames<'_> {
    fn find(&self, name: &[String]) -> Option<Variable> {
        let first = name.first()?;
        if let Some(number) = first.strip_prefix('$') {
            return self.variable(number.parse::<usize>().ok()?.checked_sub(1)?, 1);
        }
        let qualified = (first == self.function).then(|| self.place(name.get(1)?)).flatten();
        match (self.place(first), qualified) {
            (_, Some(at)) => self.variable(at, 2),
            (Some(at), None) => self.variable(at, 1),
            (None, None) => None,
        }
    }

    fn conflict(&self) -> NameConflict {
        NameConflict::UseColumn
    }
}

impl ParameterCollations for ArgumentNames<'_> {
    fn collation(&self, _: usize) -> Option<&str> {
        self.collation
    }
}

/// The statements of a body in SQL.
pub(super) fn statements(routine: &RoutineDescriptor) -> SqlResult<Vec<Parsed>> {
    match routine.language {
        Language::Sql => parse(&routine.body),
        Language::Internal => parse(&crate::bind::routines::internal::call(routine)?),
        Language::StandardSql | Language::PlPgSql => stored_statements(&routine.body),
    }
}

/// Binds the body of a routine in SQL for a call. Arguments are its parameters, and the last statement answers the columns
/// of the call.
///
/// # Errors
/// What binding answers, and 42P13 when the last statement does not answer what the routine is declared to.
pub fn bind_sql_body(call: &RoutineCall, context: &BindContext<'_>) -> SqlResult<Vec<(Parsed, Bound)>> {
    let columns: Vec<SqlType> = call.row_columns().iter().map(|(_, sql_type)| *sql_type).collect();
    bind_body(&call.routine, Some(call), Some(&columns), context)
}

/// Checks the body of a routine in SQL before the catalog keeps it.
///
/// # Errors
/// As [`bind_sql_body`].
pub fn check_sql_body(routine: &RoutineDescriptor, context: &BindContext<'_>) -> SqlResult<()> {
    if routine.arguments.iter().any(|argument| polymorphic(argument.of.oid).is_some()) {
        // Only a call tells the types.
        return statements(routine).map(drop);
    }
    let binder = Binder::new(context, "");
    let columns = crate::bind::routines::result::declared_columns(&binder, routine);
    let columns = columns.map(|columns| columns.into_iter().map(|(_, sql_type)| sql_type).collect::<Vec<_>>());
    bind_body(routine, None, columns.as_deref(), context).map(drop)
}

fn bind_body(
    routine: &RoutineDescriptor,
    call: Option<&RoutineCall>,
    columns: Option<&[SqlType]>,
    context: &BindContext<'_>,
) -> SqlResult<Vec<(Parsed, Bound)>> {
    let statements = statements(routine)?;
    let mut bound = Vec::with_capacity(statements.len());
    let mut names = ArgumentNames::of(routine, routine.names.as_ref(), call.map(|call| &call.types[..]));
    names.collation = call.and_then(|call| call.collation.as_deref());
    let last = statements.len().saturating_sub(1);
    let returns = routine.result.oid != Oid::VOID;
    for (at, parsed) in statements.into_iter().enumerate() {
        let one = parsed.with_stack(|| {
            let mut binder = Binder::new(context, parsed.source());
            binder.variables = Some(&names);
            binder.know(routine.names.as_ref());
            binder.inlines = true;
            let mut statement = binder.command(parsed.command())?;
            refuse(&statement)?;
            if at == last && returns {
                binder.convert_result(&mut statement, routine, columns)?;
            }
            let statement = binder.with_changes(statement)?;
            let fields = statement::fields(&statement).map(super::super::announced);
            Ok(Bound {
                fields,
                parameters: Vec::new(),
                statement,
                reads_clock: binder.reads_clock.get(),
                accesses: binder.accesses(),
                of_transaction: binder.of_transaction,
                fails: binder.undetermined_collation(),
            })
        })?;
        bound.push((parsed, one));
    }
    if bound.is_empty() && returns {
        return Err(mismatch(routine, "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING."));
    }
    Ok(bound)
}

/// Statements that a SQL function must not have.
fn refuse(statement: &Statement) -> SqlResult<()> {
    let what = match statement {
        Statement::Begin(_, tag) => *tag,
        Statement::Commit { .. } => "COMMIT",
        Statement::Rollback { .. } => "ROLLBACK",
        Statement::PrepareTransaction(_) => "PREPARE TRANSACTION",
        Statement::EndPrepared { commit: true, .. } => "COMMIT PREPARED",
        Statement::EndPrepared { commit: false, .. } => "ROLLBACK PREPARED",
        Statement::Savepoint(_) => "SAVEPOINT",
        Statement::RollbackTo(_) => "ROLLBACK TO SAVEPOINT",
        Statement::Release(_) => "RELEASE SAVEPOINT",
        Statement::CopyFrom(_) | Statement::CopyTo(_) => "COPY",
        _ => return Ok(()),
    };
    let message = match what {
        "COPY" => "cannot COPY to/from client in an SQL function".to_owned(),
        _ => format!("{what} is not allowed in an SQL function"),
    };
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

fn mismatch(routine: &RoutineDescriptor, detail: impl Into<String>) -> SqlError {
    let declared = format_type(routine.result);
    let message = format!("return type mismatch in function declared to return {declared}");
    SqlError::new(SqlState::InvalidFunctionDefinition, message).with_detail(detail)
}

impl Binder<'_> {
    /// Converts the columns of the last statement to those that the routine answers.
    pub(super) fn convert_result(
        &mut self,
        statement: &mut Statement,
        routine: &RoutineDescriptor,
        columns: Option<&[SqlType]>,
    ) -> SqlResult<()> {
        let no_rows = "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.";
        let fields: Vec<Field> = statement::fields(statement).ok_or_else(|| mismatch(routine, no_rows))?;
        // Without columns, any row will do.
        let Some(targets) = columns.filter(|columns| !columns.is_empty()) else { return Ok(()) };
        let row = routine.result.oid.is_row() || targets.len() > 1;
        if row && fields.len() == 1 && fields[0].sql_type.oid.is_row() && !targets[0].oid.is_row() {
            // One row value stands for the whole row.
            return Ok(());
        }
        if !row && fields.len() != 1 {
            return Err(mismatch(routine, "Final statement must return exactly one column."));
        }
        if fields.len() != targets.len() {
            let which = if fields.len() > targets.len() { "many" } else { "few" };
            return Err(mismatch(routine, format!("Final statement returns too {which} columns.")));
        }
        for (at, (field, target)) in fields.iter().zip(targets).enumerate() {
            let given = field.sql_type;
            let probe = Expr::Column { index: 0, sql_type: given };
            if given.oid != Oid::UNKNOWN && self.coerce(probe, *target, CastContext::Assignment).is_err() {
                return Err(match row {
                    false => mismatch(routine, format!("Actual return type is {}.", type_name(given))),
                    true => mismatch(
                        routine,
                        format!(
                            "Final statement returns {} instead of {} at column {}.",
                            type_name(given),
                            type_name(*target),
                            at + 1
                        ),
                    ),
                });
            }
        }
        match statement {
            Statement::Query(query) => self.convert_query(query, targets, CastContext::Assignment),
            Statement::Insert(insert) => self.convert_returning(insert.returning.as_mut(), targets),
            Statement::Update(update) => self.convert_returning(update.returning.as_mut(), targets),
            Statement::Delete(delete) => self.convert_returning(delete.returning.as_mut(), targets),
            Statement::Merge(merge) => self.convert_returning(merge.returning.as_mut(), targets),
            _ => Ok(()),
        }
    }

    fn convert_returning(&mut self, returning: Option<&mut Returning>, targets: &[SqlType]) -> SqlResult<()> {
        let Some(Returning { exprs, fields, .. }) = returning else { return Ok(()) };
        for ((expr, field), target) in exprs.iter_mut().zip(fields).zip(targets) {
            *expr = self.coerce(std::mem::replace(expr, Expr::Default), *target, CastContext::Assignment)?;
            field.sql_type = *target;
        }
        Ok(())
    }

    /// A statement of a body that is a part of its definition, with its relations and routines qualified.
    pub(super) fn qualified_statement(
        &mut self,
        text: &str,
        arguments: &[RoutineArgument],
        function: &str,
    ) -> SqlResult<String> {
        let Some(parsed) = parse(text)?.pop() else { return Ok(String::new()) };
        let inputs = arguments.iter().filter(|argument| argument.mode.is_input());
        let names = ArgumentNames::new(function, inputs, None);
        let mut edits = Edits::new(text);
        let relations = {
            let mut inner = Binder::new(self.resolver.context, parsed.source());
            inner.variables = Some(&names);
            inner.unruled = true;
            let statement = inner.command(parsed.command())?;
            refuse(&statement)?;
            if matches!(statement, Statement::Ddl(_)) {
                let words = text.split_whitespace().take(2).collect::<Vec<_>>().join(" ").to_uppercase();
                let message = format!("{words} is not yet supported in unquoted SQL function body");
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            inner.resolver.qualify_own_calls(&mut edits);
            std::mem::take(&mut inner.relations)
        };
        self.relations.extend(relations);
        let Command::Sql(statement) = parsed.command() else { return Ok(text.to_owned()) };
        self.resolver.qualify_relations(statement, &mut edits)?;
        self.resolver.pinned(&edits.finish(), Syntax::Statements)
    }
}
