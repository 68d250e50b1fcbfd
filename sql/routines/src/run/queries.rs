//! SQL statements, PERFORM, CALL and EXECUTE.

use std::sync::Arc;

use plan::{Field, Statement};
use plpgsql::ExtraCheck;
use plpgsql::tree::{Into, Query, Sql};
use results::{CommandTag, Executed, RowStream};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    DynamicParameters, ErrorContext, Host, Inner,
    assign::{Typed, converted},
    frame::Columns,
    run::{Run, at_line},
};

/// The values that a query has been given, each with its name and type.
type Parameters = Vec<(String, Datum, SqlType)>;

/// Names and types of a query's columns.
pub(super) fn columns_of(fields: &[Field]) -> Columns {
    fields.iter().map(|field| (field.name.clone(), field.sql_type)).collect()
}

/// The statement that failed, where it was no simple expression.
pub(super) fn in_statement(error: SqlError, text: &str) -> SqlError {
    match error.inside() {
        Some(_) => error,
        None => error.of_inner_query(text).with_context(format!("SQL statement \"{text}\"")),
    }
}

impl Run {
    /// The context of a statement's errors, if it may be deferred. A handler would see variables that were assigned after it.
    fn deferring(&self, statement: &Statement, sql: &Sql) -> Option<ErrorContext> {
        let may_defer =
            matches!(statement, Statement::Insert(_)) && self.program.may_defer && self.subtransactions == 0;
        let place = self.running.filter(|_| may_defer)?;
        let (program, text) = (Arc::clone(&self.program), sql.text.clone());
        Some(Box::new(move |error| at_line(in_statement(error, &text), &program, place)))
    }

    pub(super) async fn sql(&mut self, session: &mut dyn Host, text: &Sql, into: Option<&Into>) -> SqlResult<()> {
        let (plan, inner) = session.statement_of(&self.program, text, &self.frame).await?;
        let changes = matches!(
            plan.statement,
            Statement::Insert(_)
                | Statement::Update(_)
                | Statement::Delete(_)
                | Statement::Merge(_)
                | Statement::WithChanges(_)
        );
        // A command must not change more rows than the one that is seen.
        let further = if changes { ExtraCheck::Error } else { inner.options().too_many_rows };
        let taken = into.map(|into| 1 + usize::from(into.strict || !changes && further != ExtraCheck::Off));
        let outcome = match self.deferring(&plan.statement, text) {
            Some(context) => session.defer(&plan, &self.frame.values, context).await,
            None => session.run(&plan, &self.frame.values, taken).await,
        };
        let outcome = outcome.map_err(|error| in_statement(error, &text.text))?;
        match (outcome, into) {
            (Executed::Rows { fields, rows }, Some(into)) => {
                let taken = self.take_into(session, &fields, rows, into, further).await;
                taken.map_err(|error| {
                    in_statement(self.with_parameters(error, &inner, || self.variables_in(text)), &text.text)
                })
            }
            (Executed::Rows { .. }, None) => {
                Err(SqlError::new(SqlState::SyntaxError, "query has no destination for result data")
                    .with_hint("If you want to discard the results of a SELECT, use PERFORM instead."))
            }
            (_, Some(_)) => {
                Err(SqlError::new(SqlState::SyntaxError, "INTO used with a command that cannot return data"))
            }
            (Executed::Command(tag), None) => {
                self.note(tag);
                Ok(())
            }
            (_, None) => Ok(()),
        }
    }

    /// Adds the values that a query has had to the error of its INTO, if `print_strict_params` asks for that.
    fn with_parameters(&self, error: SqlError, inner: &Inner, parameters: impl FnOnce() -> Parameters) -> SqlError {
        let is_of_into =
            matches!(error.state(), SqlState::TooManyRows | SqlState::NoDataFound) && error.fields().context.is_none();
        if !is_of_into || !self.program.function.prints_strict_params.unwrap_or(inner.options().prints_strict_params) {
            return error;
        }
        let shown = |(name, value, sql_type): (String, Datum, SqlType)| {
            if value.is_null() {
                return format!("{name} = NULL");
            }
            let mut text = String::new();
            types::text::write_text(&value, sql_type, &inner.eval.format, &mut text);
            format!("{name} = '{}'", text.replace('\'', "''"))
        };
        let shown: Vec<_> = parameters().into_iter().map(shown).collect();
        if shown.is_empty() { error } else { error.with_detail(format!("parameters: {}", shown.join(", "))) }
    }

    /// In the order of their declarations.
    fn variables_in(&self, sql: &Sql) -> Parameters {
        let slots = plpgsql::names_in(&sql.text).into_iter().filter_map(|name| Some(self.frame.look_up(&[name])?.0));
        let variable =
            |at| (self.frame.slot(at).name.clone(), self.frame.values[at].clone(), self.frame.slot(at).kind.sql_type());
        slots.collect::<std::collections::BTreeSet<_>>().into_iter().map(variable).collect()
    }

    /// FOUND and ROW_COUNT after a command.
    fn note(&mut self, tag: CommandTag) {
        let count = match tag {
            CommandTag::Insert(count) | CommandTag::Update(count) | CommandTag::Delete(count) => count,
            CommandTag::Merge(count) => count,
            CommandTag::Select(count) | CommandTag::Fetch(count) | CommandTag::Move(count) => count,
            _ => {
                self.row_count = 0;
                return;
            }
        };
        self.row_count = count;
        self.set_found(count > 0);
    }

    /// Gives the first row to variables. `further` is what a second row means without STRICT.
    async fn take_into(
        &mut self,
        session: &mut dyn Host,
        fields: &[Field],
        mut rows: RowStream,
        into: &Into,
        further: ExtraCheck,
    ) -> SqlResult<()> {
        let further = if into.strict { ExtraCheck::Error } else { further };
        let wanted = if further == ExtraCheck::Off { 1 } else { 2 };
        let mut found: Vec<Vec<Datum>> = Vec::new();
        while found.len() < wanted {
            let Some(batch) = rows.next().await? else { break };
            found.extend(batch.into_datums(fields)?);
        }
        if found.len() > 1 {
            crate::options::report(further, session, || {
                SqlError::new(SqlState::TooManyRows, "query returned more than one row")
                    .with_hint("Make sure the query returns a single row, or use LIMIT 1.")
            })?;
        }
        if found.is_empty() && into.strict {
            return Err(SqlError::new(SqlState::NoDataFound, "query returned no rows"));
        }
        drop(rows);
        let first = found.into_iter().next();
        self.row_count = u64::from(first.is_some());
        self.set_found(first.is_some());
        self.assign_row(session, &into.targets, &columns_of(fields), first).await
    }

    pub(super) async fn perform(&mut self, session: &mut dyn Host, query: &Sql) -> SqlResult<()> {
        let (plan, _) = session.statement_of(&self.program, query, &self.frame).await?;
        let run = async {
            let mut count = 0;
            if let Executed::Rows { mut rows, .. } = session.run(&plan, &self.frame.values, None).await? {
                while let Some(batch) = rows.next().await? {
                    count += batch.rows() as u64;
                }
            }
            Ok(count)
        };
        let count: u64 = run.await.map_err(|error| in_statement(error, &query.text))?;
        self.row_count = count;
        self.set_found(count > 0);
        Ok(())
    }

    /// CALL: output arguments come back into the variables that were given for them.
    pub(super) async fn call(&mut self, session: &mut dyn Host, call: &Sql) -> SqlResult<()> {
        let (plan, inner) = session.statement_of(&self.program, call, &self.frame).await?;
        let Statement::Call(target) = &plan.statement else {
            return Err(SqlError::internal("CALL is something else"));
        };
        let row = session.call_procedure(target, &self.frame.values, &inner.eval).await;
        let row = row.map_err(|error| in_statement(error, &call.text))?;
        let Datum::Record(fields) = row else { return Ok(()) };
        let outputs = target.routine.arguments.iter().enumerate().filter(|(_, argument)| argument.mode.is_output());
        for ((at, argument), (oid, value)) in outputs.zip(fields.iter()) {
            let Some((slot, field)) = written_argument(target, at).and_then(variable_of) else {
                let message = format!(
                    "procedure parameter \"{}\" is an output parameter but corresponding argument is not writable",
                    argument.name
                );
                return Err(SqlError::new(SqlState::SyntaxError, message));
            };
            let typed = Typed { value: value.clone(), sql_type: types::SqlType::new(*oid), columns: None };
            match field {
                Some((place, wanted)) => {
                    let value = converted(typed.value, typed.sql_type, wanted, &inner.eval)?;
                    self.frame.assign_field(slot, place, value, &inner.eval)?;
                }
                None => self.frame.assign(slot, typed, &inner.eval)?,
            }
        }
        Ok(())
    }

    pub(super) async fn dynamic(
        &mut self,
        session: &mut dyn Host,
        text: &Sql,
        into: Option<&Into>,
        using: &[Sql],
    ) -> SqlResult<()> {
        let (text, outcome, values) = self.run_dynamic(session, text, using).await?;
        self.take_dynamic(session, (&text, values), outcome, into).await
    }

    async fn take_dynamic(
        &mut self,
        session: &mut dyn Host,
        (text, using): (&str, Vec<(Datum, Oid)>),
        outcome: Executed,
        into: Option<&Into>,
    ) -> SqlResult<()> {
        match (outcome, into) {
            (Executed::Rows { fields, rows }, Some(into)) => {
                let inner = session.inner().await?;
                let taken = self.take_into(session, &fields, rows, into, ExtraCheck::Off).await;
                let numbered = || {
                    (1..).zip(using).map(|(at, (value, oid))| (format!("${at}"), value, SqlType::new(oid))).collect()
                };
                taken.map_err(|error| in_statement(self.with_parameters(error, &inner, numbered), text))
            }
            (Executed::Rows { mut rows, .. }, None) => {
                while rows.next().await.map_err(|error| in_statement(error, text))?.is_some() {}
                let CommandTag::Select(count) = rows.tag() else {
                    self.note(rows.tag());
                    return Ok(());
                };
                // FOUND stays as it is.
                self.row_count = count;
                Ok(())
            }
            (Executed::Command(tag), None) => {
                let found = self.frame.values[self.found].clone();
                self.note(tag);
                self.frame.values[self.found] = found;
                Ok(())
            }
            (_, Some(_)) => {
                Err(SqlError::new(SqlState::SyntaxError, "INTO used with a command that cannot return data"))
            }
            (_, None) => Ok(()),
        }
    }

    /// Runs a text, and answers what it was.
    async fn run_dynamic(
        &mut self,
        session: &mut dyn Host,
        text: &Sql,
        using: &[Sql],
    ) -> SqlResult<(Arc<str>, Executed, Vec<(Datum, Oid)>)> {
        let Some(text) = self.text(session, text).await? else {
            let message = "query string argument of EXECUTE is null";
            return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
        };
        let (mut types, mut values) = (Vec::with_capacity(using.len()), Vec::with_capacity(using.len()));
        for value in using {
            let Typed { value, sql_type, .. } = self.typed(session, value, None).await?;
            types.push(if sql_type.oid == Oid::UNKNOWN { Oid::TEXT } else { sql_type.oid });
            values.push(value);
        }
        let (tables, rows) = self.frame.tables_in(&text);
        values.extend(rows);
        let caller = session.push_caller(crate::run::Caller::Dynamic(Arc::clone(&text)));
        let outcome = session.run_text(&text, &DynamicParameters { using: &types, tables: &tables }, &values).await;
        session.pop_caller(caller);
        let using = values.into_iter().zip(types).collect();
        outcome.map_err(|error| in_statement(error, &text)).map(|outcome| (text, outcome, using))
    }

    /// Starts a query whose rows are wanted.
    pub(super) async fn open_query(&mut self, session: &mut dyn Host, query: &Query) -> SqlResult<Executed> {
        match query {
            Query::Plain(text) => {
                let (plan, _) = session.statement_of(&self.program, text, &self.frame).await?;
                let outcome = session.run(&plan, &self.frame.values, None).await;
                outcome.map_err(|error| in_statement(error, &text.text))
            }
            Query::Execute { text, using } => {
                self.run_dynamic(session, text, using).await.map(|(_, outcome, _)| outcome)
            }
        }
    }
}

/// What a CALL has given for the argument at a position, which for outputs alone is nothing.
fn written_argument(call: &plan::RoutineCall, at: usize) -> Option<&plan::Expr> {
    let arguments = &call.routine.arguments;
    let inputs = arguments[..at].iter().filter(|argument| argument.mode.is_input()).count();
    if arguments[at].mode.is_input() { call.args.get(inputs) } else { call.outputs.get(at - inputs) }
}

/// The variable that an argument is, or whose field it is, with that field's place and type.
fn variable_of(argument: &plan::Expr) -> Option<(usize, Option<(usize, types::SqlType)>)> {
    use plan::Expr::{Call, Constant, Parameter};
    match argument {
        Parameter { index, .. } => Some((*index, None)),
        Call { function, args, sql_type } if std::ptr::eq(*function, functions::record_field()) => {
            let [Parameter { index, .. }, Constant { value: Datum::Int4(place), .. }] = &args[..] else { return None };
            Some((*index, Some((*place as usize, *sql_type))))
        }
        _ => None,
    }
}
