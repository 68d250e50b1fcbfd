//! Messages to the client that are no errors.

use crate::{SqlError, SqlState};

/// How grave a message is, weakest first, as `client_min_messages` orders them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// DEBUG1
    Debug,
    /// LOG
    Log,
    /// NOTICE
    Notice,
    /// WARNING
    Warning,
    /// INFO: always sent.
    Info,
}

impl Severity {
    /// As NoticeResponse prints it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Debug => "DEBUG",
            Self::Log => "LOG",
            Self::Notice => "NOTICE",
            Self::Warning => "WARNING",
            Self::Info => "INFO",
        }
    }
}

/// A message for NoticeResponse.
#[derive(Clone, Debug)]
pub struct Notice {
    /// How grave it is.
    pub severity: Severity,
    /// SQLSTATE, text and fields.
    pub message: SqlError,
}

impl Notice {
    /// A NOTICE, with SQLSTATE 00000.
    pub fn plain(message: impl Into<String>) -> Self {
        Self { severity: Severity::Notice, message: SqlError::new(SqlState::SuccessfulCompletion, message) }
    }

    /// A DEBUG1 message.
    pub fn debug(message: impl Into<String>) -> Self {
        Self { severity: Severity::Debug, ..Self::plain(message) }
    }

    /// A WARNING.
    pub fn warning(state: SqlState, message: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, message: SqlError::new(state, message) }
    }
}
