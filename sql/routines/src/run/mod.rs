//! Interpreting PL/pgSQL.
//!
//! A [`Run`] is one call. Its variables are in a [`Frame`]; whatever is SQL goes through the planner and the session like a
//! client's statement. A block that catches errors is a subtransaction.

mod control;
mod cursors;
mod declare;
mod diagnostics;
mod loops;
mod parts;
mod queries;
mod quick;
mod raise;
mod ready;
mod returned;
mod trigger;
mod values;

use std::{
    future::ready,
    sync::{Arc, atomic::Ordering},
};

use access::stack::Deep;
use futures::future::BoxFuture;
use plan::RoutineCall;
use plpgsql::tree::{Block, Condition, Handler, Statement, StatementKind};
use quick::Quick;
pub use raise::is_raised;
pub use ready::ReadyCall;
use ready::may_be_ready;
pub(super) use ready::{Ready, only_computes};
use sql_error::{SqlError, SqlResult, SqlState};
pub use trigger::{run_event_trigger, run_trigger};
use types::{Datum, Oid, SqlType};

use crate::{
    Host, ProgramKey,
    callers::{Caller, Place, sql_of},
    frame::{Columns, Frame, Kind},
    program::Program,
};

/// Statements between two looks at whether the client still wants an answer, and at the other work of the thread.
const PATIENCE: u32 = 1_000;

/// How a statement has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Flow {
    /// The next statement follows.
    Next,
    /// EXIT, perhaps of a labelled loop or block.
    Exit(Option<String>),
    /// CONTINUE
    Continue(Option<String>),
    /// RETURN
    Return,
}

/// What a function answers.
#[derive(Debug)]
struct Answers {
    /// Names and types of the columns of a row; empty for a record of any shape.
    columns: Vec<(String, SqlType)>,
    /// A row rather than a value.
    is_row: bool,
    returns_set: bool,
    /// Numbers of the output arguments.
    outputs: Vec<usize>,
    rows: Vec<Datum>,
    /// Roughly what the rows take.
    bytes: usize,
    is_void: bool,
    is_trigger: bool,
    /// Columns of the row that a trigger function answers.
    shape: Option<Columns>,
}

/// A call of a PL/pgSQL function, or a DO.
struct Run {
    program: Arc<Program>,
    frame: Frame,
    answers: Answers,
    /// Number of FOUND.
    found: usize,
    /// ROW_COUNT
    row_count: u64,
    /// Errors that are being handled, innermost last.
    errors: Vec<SqlError>,
    /// The error on its way says where it comes from.
    located: bool,
    /// Blocks around that catch errors.
    subtransactions: usize,
    /// Statements since the last pause.
    busy: u32,
    /// Its position in the session's call stack.
    caller: usize,
    /// The innermost statement that is running.
    running: Option<Place>,
    /// Its caller writes what it has deferred, together with what later calls defer.
    leaves_deferred: bool,
}

/// Runs a function or procedure in PL/pgSQL; answers its rows.
pub fn run_plpgsql<'s>(
    session: &'s mut dyn Host,
    call: &'s RoutineCall,
    args: Vec<Datum>,
) -> BoxFuture<'s, SqlResult<Vec<Datum>>> {
    Box::pin(async move {
        let program = session.plpgsql(ProgramKey::of(call), &call.routine)?;
        let mut run = Run::new(Arc::clone(&program), Answers::of(call));
        let inner = session.inner().await?;
        run.declare_arguments(&inner, call, args)?;
        run.execute(session).await?;
        if program.may_compute() && may_be_ready(call) {
            // Where planning fails, it is for a statement that may never run.
            let is_kept = session.inner().await.is_ok_and(|inner| session.programs().keep_ready(call, &program, inner));
            program.only_computes.store(is_kept, Ordering::Relaxed);
        }
        Ok(run.answers.rows)
    })
}

/// DO.
pub fn run_anonymous<'s>(session: &'s mut dyn Host, body: &'s str) -> BoxFuture<'s, SqlResult<()>> {
    Box::pin(async move {
        let name = "inline_code_block".to_owned();
        let program = Arc::new(Program::new(
            types::Oid::INVALID,
            name.clone(),
            &parser::conforming_body(body, session.has_escapes())?,
        )?);
        plpgsql::parsed_texts(&program.function)?;
        let variables = vec!["found".to_owned()];
        plpgsql::check(
            &program.function,
            &plpgsql::Declared { name, variables, returns_void: true, ..Default::default() },
        )?;
        Run::new(program, Answers::nothing()).execute(session).await
    })
}

impl Run {
    fn new(program: Arc<Program>, answers: Answers) -> Self {
        let mut frame = Frame::new();
        let name = program.shown.split('(').next().unwrap_or_default().to_owned();
        frame.open(Some(&name));
        let found = frame.declare_plain("found", Kind::Value(SqlType::new(Oid::BOOL)), Datum::Bool(false));
        Self {
            program,
            frame,
            answers,
            found,
            row_count: 0,
            errors: Vec::new(),
            located: false,
            subtransactions: 0,
            busy: 0,
            caller: 0,
            running: None,
            leaves_deferred: false,
        }
    }

    /// Runs the function's block.
    async fn execute(&mut self, session: &mut dyn Host) -> SqlResult<()> {
        let program = Arc::clone(&self.program);
        self.frame.conflict = program.function.conflict.unwrap_or(session.inner().await?.options().conflict);
        self.caller = session.push_caller(Caller::PlPgSql { program: Arc::clone(&program), place: None, sql: None });
        let flow = self.block(session, &program.function.block).await;
        session.pop_caller(self.caller);
        let ended = flow.and_then(|flow| if flow == Flow::Return { Ok(()) } else { self.end_without_return() });
        if !(self.leaves_deferred && ended.is_ok())
            && let Some(finishing) = session.finish_deferred()
        {
            finishing.await?;
        }
        ended
    }

    /// Where an error comes from.
    fn locate(&mut self, error: SqlError, line: u32, what: &str) -> SqlError {
        if std::mem::replace(&mut self.located, true) {
            return error;
        }
        at_line(error, &self.program, (line, what))
    }

    fn block<'r>(&'r mut self, session: &'r mut dyn Host, block: &'r Block) -> Deep<'r, SqlResult<Flow>> {
        Deep::new(async move {
            let level = self.frame.open(block.label.as_deref());
            let flow = match self.declare(session, &block.declarations).await {
                Err(error) => Err(error),
                Ok(()) => match &block.handlers {
                    None => self.statements(session, &block.body).await,
                    Some(handlers) => self.guarded(session, block, handlers).await,
                },
            };
            self.frame.close(level);
            match flow? {
                Flow::Exit(Some(label)) if block.label.as_ref() == Some(&label) => Ok(Flow::Next),
                other => Ok(other),
            }
        })
    }

    /// A block with EXCEPTION.
    async fn guarded(&mut self, session: &mut dyn Host, block: &Block, handlers: &[Handler]) -> SqlResult<Flow> {
        if let Some(writing) = session.write_deferred() {
            writing.await?;
        }
        let savepoint = session.open_subtransaction();
        self.subtransactions += 1;
        let result = self.statements(session, &block.body).await;
        self.subtransactions -= 1;
        let error = match result {
            Ok(flow) => return session.keep_subtransaction(&savepoint).map(|()| flow),
            Err(error) if !session.may_catch(&error) => return Err(error),
            Err(error) => error,
        };
        let Some(handler) = handlers.iter().find(|handler| handler.conditions.iter().any(|c| catches(c, &error)))
        else {
            return Err(error);
        };
        session.note_caught(&error);
        session.undo_subtransaction(&savepoint).await?;
        self.located = false;
        let inner = self.frame.open(None);
        let text = |value: &str| Datum::text(value);
        self.frame.declare_plain("sqlstate", Kind::Value(SqlType::new(Oid::TEXT)), text(error.code()));
        self.frame.declare_plain("sqlerrm", Kind::Value(SqlType::new(Oid::TEXT)), text(error.message()));
        self.errors.push(error);
        let flow = self.statements(session, &handler.body).await;
        self.errors.pop();
        self.frame.close(inner);
        flow
    }

    async fn statements(&mut self, session: &mut dyn Host, statements: &[Statement]) -> SqlResult<Flow> {
        let around = self.running;
        for statement in statements {
            self.busy += 1;
            if self.busy >= PATIENCE {
                self.busy = 0;
                session.pause().await?;
            }
            self.running = Some((statement.line, statement.name()));
            session.move_caller(self.caller, self.running, sql_of(statement));
            let quick = self.quickly(session, statement);
            let flow = match quick {
                Ok(Quick::Done(flow)) => Ok(flow),
                Ok(Quick::Left(left)) => self.all_of(session, left).await,
                Ok(Quick::Slow) => self.statement(session, statement).await,
                Err(error) => Err(error),
            };
            if session.move_caller(self.caller, around, None) {
                session.deliver_notices().await;
            }
            self.running = around;
            let flow = flow.map_err(|error| self.locate(error, statement.line, statement.name()))?;
            if flow != Flow::Next {
                return Ok(flow);
            }
        }
        Ok(Flow::Next)
    }

    /// What is left of a statement that has run in part.
    fn all_of<'r>(&'r mut self, session: &'r mut dyn Host, left: Vec<&'r [Statement]>) -> Deep<'r, SqlResult<Flow>> {
        Deep::new(async move {
            for statements in left {
                let flow = self.statements(session, statements).await?;
                if flow != Flow::Next {
                    return Ok(flow);
                }
            }
            Ok(Flow::Next)
        })
    }

    /// Each kind has a future of its own: one for all would be as large as the largest, and is moved for every statement.
    fn statement<'r>(&'r mut self, session: &'r mut dyn Host, statement: &'r Statement) -> Deep<'r, SqlResult<Flow>> {
        use StatementKind as S;
        match &statement.kind {
            S::Block(block) => self.block(session, block),
            S::Assign { target, value } => before_next(self.assignment(session, target, value)),
            S::If { branches, otherwise } => Deep::new(self.branch(session, branches, otherwise)),
            S::Case { operand, branches, otherwise } => {
                Deep::new(self.case(session, operand.as_ref(), branches, otherwise.as_deref()))
            }
            S::Loop { label, over, body } => Deep::new(self.looped(session, label.as_deref(), over, body)),
            S::Leave { label, again, condition } => Deep::new(self.leave(session, label, *again, condition.as_ref())),
            S::Return(value) => Deep::new(self.finish(session, value.as_ref())),
            S::ReturnNext(value) => before_next(self.return_next(session, value.as_ref())),
            S::ReturnQuery(query) => before_next(self.return_query(session, query)),
            S::Raise(raise) => before_next(self.raise(session, raise)),
            S::Assert { condition, message } => before_next(self.assert(session, condition, message.as_ref())),
            S::Sql { text, into } => before_next(self.sql(session, text, into.as_ref())),
            S::Perform(query) => before_next(self.perform(session, query)),
            S::Call(call) => before_next(self.call(session, call)),
            S::Execute { text, into, using } => before_next(self.dynamic(session, text, into.as_ref(), using)),
            S::GetDiagnostics { items, .. } => before_next(self.get_diagnostics(session, items)),
            S::Open { cursor, over } => before_next(self.open_cursor(session, cursor, over)),
            S::Fetch { cursor, direction, into } => {
                before_next(self.fetch(session, cursor, direction, into.as_deref()))
            }
            S::Close(cursor) => before_next(ready(self.close_cursor(session, cursor))),
            S::Commit { chain } => before_next(self.end_transaction(session, true, *chain)),
            S::Rollback { chain } => before_next(self.end_transaction(session, false, *chain)),
            S::Null => before_next(ready(Ok(()))),
        }
    }
}

fn at_line(error: SqlError, program: &Program, (line, what): (u32, &str)) -> SqlError {
    error.with_context(format!("PL/pgSQL function {} line {line} at {what}", program.shown))
}

/// A statement after which the next one follows.
fn before_next<'r>(work: impl Future<Output = SqlResult<()>> + Send + 'r) -> Deep<'r, SqlResult<Flow>> {
    Deep::new(async move { work.await.map(|()| Flow::Next) })
}

/// Whether a condition of a handler catches an error. The end of a statement by its client is nobody's to catch but by name.
fn catches(condition: &Condition, error: &SqlError) -> bool {
    match condition {
        Condition::Others => !matches!(error.state(), SqlState::QueryCanceled | SqlState::AssertFailure),
        Condition::Codes(codes) => codes.iter().any(|code| {
            let class = code.strip_suffix("000").is_some_and(|class| error.code().starts_with(class));
            code == error.code() || class
        }),
    }
}
