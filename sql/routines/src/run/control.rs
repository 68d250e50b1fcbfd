//! IF, CASE, EXIT, CONTINUE, COMMIT and ROLLBACK.

use plpgsql::tree::{Sql, Statement};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{
    Host,
    assign::Typed,
    frame::Kind,
    run::{Flow, Run},
};

impl Run {
    pub(super) async fn branch(
        &mut self,
        session: &mut dyn Host,
        branches: &[(Sql, Vec<Statement>)],
        otherwise: &[Statement],
    ) -> SqlResult<Flow> {
        for (condition, body) in branches {
            if self.condition(session, condition).await? {
                return self.statements(session, body).await;
            }
        }
        self.statements(session, otherwise).await
    }

    pub(super) async fn case(
        &mut self,
        session: &mut dyn Host,
        operand: Option<&Sql>,
        branches: &[(Vec<Sql>, Vec<Statement>)],
        otherwise: Option<&[Statement]>,
    ) -> SqlResult<Flow> {
        let level = self.frame.open(None);
        let flow = self.case_inside(session, operand, branches, otherwise).await;
        self.frame.close(level);
        flow
    }

    async fn case_inside(
        &mut self,
        session: &mut dyn Host,
        operand: Option<&Sql>,
        branches: &[(Vec<Sql>, Vec<Statement>)],
        otherwise: Option<&[Statement]>,
    ) -> SqlResult<Flow> {
        if let Some(operand) = operand {
            let Typed { value, sql_type, .. } = self.typed(session, operand, None).await?;
            self.frame.declare_plain(OPERAND, Kind::Value(sql_type), value);
        }
        for (values, body) in branches {
            for value in values {
                let holds = match operand {
                    None => self.condition(session, value).await?,
                    Some(_) => {
                        let compared = Sql { text: format!("\"{OPERAND}\" = ({})", value.text), ..value.clone() };
                        self.condition(session, &compared).await?
                    }
                };
                if holds {
                    return self.statements(session, body).await;
                }
            }
        }
        match otherwise {
            Some(body) => self.statements(session, body).await,
            None => Err(SqlError::new(SqlState::CaseNotFound, "case not found")
                .with_hint("CASE statement is missing ELSE part.")),
        }
    }

    pub(super) async fn leave(
        &mut self,
        session: &mut dyn Host,
        label: &Option<String>,
        again: bool,
        condition: Option<&Sql>,
    ) -> SqlResult<Flow> {
        if let Some(condition) = condition
            && !self.condition(session, condition).await?
        {
            return Ok(Flow::Next);
        }
        Ok(if again { Flow::Continue(label.clone()) } else { Flow::Exit(label.clone()) })
    }

    pub(super) async fn end_transaction(&mut self, session: &mut dyn Host, commit: bool, chain: bool) -> SqlResult<()> {
        let refuse = |message: &str| Err(SqlError::new(SqlState::InvalidTransactionTermination, message));
        if self.subtransactions > 0 {
            return refuse(match commit {
                true => "cannot commit while a subtransaction is active",
                false => "cannot roll back while a subtransaction is active",
            });
        }
        if !session.may_commit() {
            return refuse("invalid transaction termination");
        }
        session.end_transaction(commit, chain).await
    }

    /// The end of the body without RETURN.
    pub(super) fn end_without_return(&mut self) -> SqlResult<()> {
        if self.answers.is_void || !self.answers.outputs.is_empty() || self.answers.returns_set {
            if !self.answers.returns_set {
                let value = self.output();
                self.answers.rows = vec![value.unwrap_or_else(|| Datum::text(""))];
            }
            return Ok(());
        }
        let what = if self.answers.is_trigger { "trigger procedure" } else { "function" };
        let message = format!("control reached end of {what} without RETURN");
        Err(SqlError::new(SqlState::FunctionExecutedNoReturnStatement, message)
            .with_context(format!("PL/pgSQL function {}", self.program.shown)))
    }
}

/// Name of the variable that holds what CASE compares; no function can declare it.
const OPERAND: &str = "CASE operand";
