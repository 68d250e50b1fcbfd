//! A refused request, as the API answers it.

use std::io::ErrorKind;

use axum::{
    Json,
    extract::rejection::JsonRejection,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use client::ClientError;
use serde_json::json;

#[derive(Debug)]
pub(crate) struct Error {
    pub(crate) status: StatusCode,
    sqlstate: Option<String>,
    message: String,
}

impl Error {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, sqlstate: None, message: message.into() }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        let report = match error {
            ClientError::Server(report) => report,
            ClientError::Io(error) => return error.into(),
            other => return Self::new(StatusCode::SERVICE_UNAVAILABLE, other.to_string()),
        };
        let status = match report.state.get(..2) {
            _ if report.state == "42501" => StatusCode::FORBIDDEN,
            Some("28") => StatusCode::UNAUTHORIZED,
            Some("08" | "53" | "57") => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        };
        Self { status, sqlstate: Some(report.state), message: report.message }
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        match error.kind() {
            // A text with a NUL, which the protocol cannot carry.
            ErrorKind::InvalidInput => Self::new(StatusCode::BAD_REQUEST, error.to_string()),
            _ => Self::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
        }
    }
}

impl From<JsonRejection> for Error {
    fn from(rejection: JsonRejection) -> Self {
        Self::new(rejection.status(), rejection.body_text())
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        (self.status, Json(json!({"error": {"sqlstate": self.sqlstate, "message": self.message}}))).into_response()
    }
}
