//! A session's lines in the audit log.
//!
//! # Invariants
//! * A line names the role that has logged in, whichever roles the session takes on later.
//! * An audited statement that has begun gets a line, even if its future is dropped.
//! * A text is logged [redacted](parser::redact_whole) and an error as its SQLSTATE, since both may hold passwords and rows.

use std::sync::Arc;

use executable::Plan;
use routines::is_raised;
use sql_error::{SqlError, SqlResult, SqlState};
use telemetry::AUDIT;

use crate::session::{Block, SessionStart, SessionState, execute::observed::SUCCESS};

/// Room for any of the server's own messages. RAISE can make longer ones.
const REASON_BYTES_MAX: usize = 512;

/// Writes the lines of one session.
#[derive(Debug, Default)]
pub(crate) struct Auditor {
    pid: i32,
    user: String,
    database: String,
}

impl Auditor {
    pub(crate) fn new(start: &SessionStart) -> Self {
        Self { pid: start.backend_pid, user: start.user.clone(), database: start.database.clone() }
    }

    /// The session acts as another role, by whatever statement or function.
    pub(crate) fn role_changed(&self, role: &str) {
        let Self { pid, user, database } = self;
        tracing::info!(target: AUDIT, event = "role", pid, user, role, database);
    }

    /// Logs an error if it is a refusal for lack of a privilege. Those name objects, not values.
    pub(crate) fn denied(&self, role: &str, error: &SqlError) {
        if error.state() == SqlState::InsufficientPrivilege {
            let Self { pid, user, database } = self;
            let reason = &error.message()[..error.message().floor_char_boundary(REASON_BYTES_MAX)];
            let raised = is_raised(error);
            tracing::info!(target: AUDIT, event = "denied", pid, user, role, database, reason, raised);
        }
    }
}

/// An audited statement while it runs. Its line is written when it is dropped.
pub(crate) struct AuditedStatement {
    auditor: Arc<Auditor>,
    /// As which it began. The routines that it calls may act as others.
    role: Arc<str>,
    text: Arc<str>,
    in_transaction: bool,
    sqlstate: Option<String>,
}

impl AuditedStatement {
    /// `None` if the plan is not audited. A statement that `is_nested` in a routine stands or falls with its caller.
    #[inline]
    pub(crate) fn begin(state: &SessionState, plan: &Plan, is_nested: bool) -> Option<Box<Self>> {
        let text = Arc::clone(plan.audited.as_ref()?);
        let (auditor, role) =
            (Arc::clone(&state.host.auditor), state.host.current_user(&state.host.snapshot.load().catalog));
        let in_transaction = is_nested || state.block != Block::None;
        Some(Box::new(Self { auditor, role, text, in_transaction, sqlstate: None }))
    }

    #[inline]
    pub(crate) fn end<T>(audited: Option<Box<Self>>, outcome: &SqlResult<T>) {
        if let Some(mut audited) = audited {
            audited.sqlstate = Some(outcome.as_ref().err().map_or(SUCCESS, SqlError::code).to_owned());
        }
    }
}

impl Drop for AuditedStatement {
    fn drop(&mut self) {
        let Auditor { pid, user, database } = &*self.auditor;
        tracing::info!(
            target: AUDIT,
            event = "statement",
            pid,
            user,
            role = &*self.role,
            database,
            sqlstate = self.sqlstate.as_deref().unwrap_or(SqlState::StatementCompletionUnknown.code()),
            in_transaction = self.in_transaction,
            statement = &*self.text,
        );
    }
}
