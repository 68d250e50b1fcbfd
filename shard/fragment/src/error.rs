//! Errors between SQL and DataFusion.
//!
//! A [`SqlError`] travels through DataFusion as an external error and comes out as it went in. Errors of DataFusion's
//! own get a SQLSTATE by kind.

use std::io;

use arrow::error::ArrowError;
use datafusion::error::DataFusionError;
use sql_error::{SqlError, SqlState};

/// Wraps an error for DataFusion.
pub fn to_datafusion(error: SqlError) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}

/// The SQL error in or for an error of DataFusion.
pub fn from_datafusion(error: &DataFusionError) -> SqlError {
    match error {
        DataFusionError::External(source) => match source.downcast_ref::<SqlError>() {
            Some(sql) => sql.clone(),
            None => match source.downcast_ref::<DataFusionError>() {
                Some(inner) => from_datafusion(inner),
                None => SqlError::internal(source.to_string()),
            },
        },
        DataFusionError::Context(_, inner) | DataFusionError::Diagnostic(_, inner) => from_datafusion(inner),
        DataFusionError::Shared(inner) => from_datafusion(inner),
        DataFusionError::Collection(errors) => {
            errors.first().map_or_else(|| SqlError::internal("query failed"), from_datafusion)
        }
        DataFusionError::ArrowError(inner, _) => from_arrow(inner),
        DataFusionError::ResourcesExhausted(detail) => {
            let error = SqlError::new(SqlState::OutOfMemory, "out of memory").with_detail(format!("{detail}."));
            error.with_hint("The server's --query-mb sets the memory that queries share, and sharddb.memory_limit a role's part of it.")
        }
        DataFusionError::IoError(error) => of_file(error),
        DataFusionError::NotImplemented(what) => SqlError::unsupported(what),
        other => SqlError::internal(other.to_string()),
    }
}

/// The SQL error in or for an error of Arrow.
pub fn from_arrow(error: &ArrowError) -> SqlError {
    match error {
        ArrowError::ExternalError(source) => match source.downcast_ref::<SqlError>() {
            Some(sql) => sql.clone(),
            None => match source.downcast_ref::<DataFusionError>() {
                Some(inner) => from_datafusion(inner),
                None => SqlError::internal(source.to_string()),
            },
        },
        ArrowError::IoError(_, error) => of_file(error),
        ArrowError::DivideByZero => SqlError::new(SqlState::DivisionByZero, "division by zero"),
        ArrowError::ArithmeticOverflow(_) => SqlError::new(SqlState::NumericValueOutOfRange, "integer out of range"),
        ArrowError::OffsetOverflowError(_) => {
            SqlError::new(SqlState::ProgramLimitExceeded, "a batch of values exceeds 2 GiB")
        }
        other => SqlError::internal(other.to_string()),
    }
}

/// The only files of a query are those that it spills to.
fn of_file(error: &io::Error) -> SqlError {
    if let Some(sql) = error.get_ref().and_then(|source| source.downcast_ref::<SqlError>()) {
        return sql.clone();
    }
    let is_full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
    let state = if is_full { SqlState::DiskFull } else { SqlState::IoError };
    SqlError::new(state, format!("could not access a temporary file: {error}"))
}
