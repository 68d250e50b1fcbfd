//! What operators see of statements: latency histograms, traces, the slow-statement log and the audit log.
//!
//! Texts leave here only [redacted](parser::redact), and errors only as their SQLSTATE, since both may hold passwords and rows.

use std::{sync::Arc, time::Instant};

use plan::Statement;
use proto::{SqlError, SqlResult, SqlState};
use telemetry::{AUDIT, metrics::StatementKind, trace::Span};

use super::{Block, Outcome, Prepared, Session};

/// A client's statement from its start until its last row is sent.
pub struct Observation {
    began: Instant,
    span: Option<Span>,
}

impl Observation {
    #[inline]
    pub fn begin() -> Self {
        Self { began: Instant::now(), span: Span::root("statement") }
    }

    /// `failure` is the SQLSTATE with which it has failed.
    pub fn end(self, session: &Session, prepared: &Prepared, failure: Option<&str>) {
        let (duration, kind) = (self.began.elapsed(), kind_of(&prepared.shared.plan.load().statement));
        kind.histogram().observe(duration);
        let (eval, sqlstate) = (session.state.last_environment(), failure.unwrap_or(SUCCESS));
        let threshold = session.state.host.settings.lock().effective().slow_statement;
        if threshold.is_some_and(|threshold| duration >= threshold) {
            tracing::warn!(
                target: "slow_statement",
                duration_ms = duration.as_micros() as f64 / 1e3,
                pid = eval.backend_pid,
                user = &*eval.session_user,
                database = &*eval.database,
                sqlstate,
                statement = parser::redact(&prepared.text),
                "slow statement"
            );
        }
        if let Some(mut span) = self.span {
            span.rename(kind.label());
            span.set("db.system.name", "sharddb");
            span.set("db.namespace", Arc::clone(&eval.database));
            span.set("db.query.text", parser::redact(&prepared.text));
            failure.into_iter().for_each(|sqlstate| span.fail(sqlstate));
        }
    }
}

const SUCCESS: &str = "00000";

fn kind_of(statement: &Statement) -> StatementKind {
    match statement {
        Statement::Query(_) | Statement::Fetch { .. } => StatementKind::Select,
        Statement::Insert(_) => StatementKind::Insert,
        Statement::Update(_) | Statement::Merge(_) => StatementKind::Update,
        Statement::Delete(_) => StatementKind::Delete,
        Statement::WithChanges(with) => kind_of(&with.main),
        Statement::CopyFrom(_) | Statement::CopyTo(_) => StatementKind::Copy,
        Statement::Ddl(_) | Statement::CreateAsExecute(_) => StatementKind::Ddl,
        Statement::Begin(..)
        | Statement::Commit { .. }
        | Statement::Rollback { .. }
        | Statement::Savepoint(_)
        | Statement::RollbackTo(_)
        | Statement::Release(_) => StatementKind::Transaction,
        _ => StatementKind::Other,
    }
}

/// What the audit log will say of a statement; `None` if nothing.
pub(super) fn audited_text(statement: &Statement, text: &str) -> Option<Arc<str>> {
    let is_audited = match statement {
        Statement::Ddl(_) | Statement::CreateAsExecute(_) | Statement::AlterSystem(_) | Statement::Operation(_) => true,
        Statement::Set { name, .. } => matches!(name.as_str(), "role" | "session_authorization"),
        Statement::Explain(explain) if explain.analyze => return audited_text(&explain.statement, text),
        _ => false,
    };
    is_audited.then(|| parser::redact(text).into())
}

impl Session {
    /// Logs a statement that has ended. One that `is_nested` in a routine stands or falls with its caller.
    pub(super) fn audit(&self, statement: &str, outcome: &SqlResult<Outcome>, is_nested: bool) {
        let eval = self.state.last_environment();
        tracing::info!(
            target: AUDIT,
            event = "statement",
            pid = eval.backend_pid,
            user = &*eval.session_user,
            role = &*eval.user,
            database = &*eval.database,
            sqlstate = outcome.as_ref().err().map_or(SUCCESS, SqlError::code),
            in_transaction = is_nested || self.state.block != Block::None,
            statement,
        );
    }

    /// Logs an error that the client is told of, if it is a refusal for lack of a privilege. Those name objects, not values.
    pub fn audit_error(&self, error: &SqlError) {
        if error.state() == SqlState::InsufficientPrivilege {
            let eval = self.state.last_environment();
            let reason = &error.message()[..error.message().floor_char_boundary(REASON_BYTES_MAX)];
            let (user, role, database) = (&*eval.session_user, &*eval.user, &*eval.database);
            tracing::info!(target: AUDIT, event = "denied", pid = eval.backend_pid, user, role, database, reason);
        }
    }
}

/// Room for any of the server's own messages. RAISE can make longer ones.
const REASON_BYTES_MAX: usize = 512;
