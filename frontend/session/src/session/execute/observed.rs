//! What operators see of statements: latency histograms, traces and the slow-statement log.
//!
//! Texts leave here only [redacted](parser::redact), and errors only as their SQLSTATE, since both may hold passwords and rows.

use std::{sync::Arc, time::Instant};

use plan::Statement;
use sql_error::SqlError;
use telemetry::{metrics::StatementKind, trace::Span};

use crate::session::{Prepared, Session};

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

pub(crate) const SUCCESS: &str = "00000";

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

impl Session {
    /// Puts an error into the audit log, if it is a refusal for lack of a privilege.
    pub fn audit_error(&self, error: &SqlError) {
        self.state.host.auditor.denied(&self.state.last_environment().user, error);
    }
}
