//! Simple queries.

use std::{pin::pin, sync::Arc};

use pgwire::messages::response::EmptyQueryResponse;
use session::{CommandTag, Observation, Outcome, Parsed};

use super::{Connection, End, Stop, wait::watch};
use crate::{metrics::metrics, wire};

/// Statements of a string up to which they run without giving way in between. They may wait for nothing, however many they are.
const UNINTERRUPTED_MAX: usize = 16;

impl Connection {
    /// Query: every statement of the string is answered as it completes. Several commit together unless they say
    /// otherwise.
    pub(super) async fn query(&mut self, sql: &str) -> Result<(), End> {
        self.unnamed = None;
        self.portals.remove("");
        match self.run_query(sql).await {
            Ok(()) => {}
            Err(Stop::Connection(end)) => return Err(end),
            Err(Stop::Statement(error)) => {
                self.fail(&error).await?;
                // What can be rolled back was rolled back; there is nothing new to say.
                let _ = self.end_implicit(false).await?;
            }
        }
        self.after_statement();
        self.ready().await
    }

    async fn run_query(&mut self, sql: &str) -> Result<(), Stop> {
        if self.session.is_walsender()
            && let Some(command) = ::replication::command::parse(sql)?
        {
            return Box::pin(self.replicate(sql, command)).await;
        }
        let statements = self.session.parse(sql)?;
        let Some((last, others)) = statements.split_last() else {
            self.end_implicit(true).await??;
            wire::put(&mut self.socket.output, &EmptyQueryResponse::new());
            return Ok(());
        };
        if !others.is_empty() {
            self.run_leading(others).await?;
            self.session.begin_implicit();
            self.implicit = true;
        }
        let tag = self.run_parsed(last, false).await?;
        self.write_deferred().await?;
        // A commit that fails is the failure of the last statement.
        self.end_implicit(true).await??;
        self.finish_statement(tag);
        Ok(())
    }

    /// The statements of a string but its last.
    async fn run_leading(&mut self, statements: &[Parsed]) -> Result<(), Stop> {
        let cancel = self.session.cancel_handle().span_statements();
        for statement in statements {
            self.session.begin_implicit();
            self.implicit = true;
            let tag = self.run_parsed(statement, true).await?;
            self.finish_statement(tag);
            self.after_statement();
            if statements.len() > UNINTERRUPTED_MAX {
                Box::pin(governor::yield_now()).await;
            }
            cancel.check()?;
        }
        Ok(())
    }

    async fn run_parsed(&mut self, statement: &Parsed, has_next: bool) -> Result<Option<CommandTag>, Stop> {
        metrics().statements.add(1);
        let observation = Observation::begin();
        let prepared = watch(&mut self.socket, &self.control, pin!(self.session.prepare_parsed(statement))).await??;
        if has_next || !self.checkpoints.is_empty() {
            self.defer_or_write(&prepared, has_next).await?;
        }
        let answered = match self.run_prepared(&prepared, Vec::new(), session::Columns::WithRows).await {
            Ok(outcome) => self.answer(outcome).await,
            Err(stop) => Err(stop),
        };
        observation.end(&self.session, &prepared, answered.as_ref().err().map(Stop::sqlstate));
        answered
    }

    /// Runs a statement with its parameters.
    #[inline]
    pub(super) async fn run_prepared(
        &mut self,
        prepared: &Arc<session::Prepared>,
        parameters: Vec<types::Datum>,
        columns: session::Columns,
    ) -> Result<Outcome, Stop> {
        if self.portals.any_named()
            && let Some(outcome) = self.use_portal(prepared).await?
        {
            return Ok(outcome);
        }
        Ok(watch(&mut self.socket, &self.control, pin!(self.session.execute_with(prepared, parameters, columns)))
            .await??)
    }

    fn finish_statement(&mut self, tag: Option<CommandTag>) {
        match tag {
            Some(tag) => self.complete(tag),
            None => wire::put(&mut self.socket.output, &EmptyQueryResponse::new()),
        }
    }

    /// Ends the implicit transaction if there is one.
    pub(super) async fn end_implicit(&mut self, ok: bool) -> Result<Result<(), Stop>, End> {
        if !std::mem::take(&mut self.implicit) {
            return Ok(Ok(()));
        }
        Ok(watch(&mut self.socket, &self.control, Box::pin(self.session.end_implicit(ok)).as_mut())
            .await?
            .map_err(Stop::from))
    }
}
