//! SQL errors as gRPC statuses.

use client::ClientError;
use sql_error::SqlError;
use tonic::{Code, Status};

pub(crate) fn of_client(error: ClientError) -> Status {
    match error {
        ClientError::Server(report) => Status::new(code(&report.state), report.message),
        other => Status::unavailable(other.to_string()),
    }
}

pub(crate) fn of_sql(error: SqlError) -> Status {
    Status::new(code(error.code()), error.message())
}

pub(crate) fn no_such_shard(shard: u64) -> Status {
    Status::not_found(format!("shard {shard} does not exist"))
}

fn code(sqlstate: &str) -> Code {
    match (sqlstate.get(..2).unwrap_or_default(), sqlstate) {
        (_, "42501") => Code::PermissionDenied,
        (_, "42P01" | "3F000" | "3D000") => Code::NotFound,
        (_, "40003") => Code::Unknown,
        (_, "57014") => Code::Cancelled,
        (_, "XX001") => Code::DataLoss,
        ("40", _) | (_, "55P03") => Code::Aborted,
        ("28", _) => Code::Unauthenticated,
        ("0A", _) => Code::Unimplemented,
        ("22", _) => Code::InvalidArgument,
        ("53" | "54", _) => Code::ResourceExhausted,
        ("08" | "57" | "58", _) => Code::Unavailable,
        ("XX", _) => Code::Internal,
        _ => Code::FailedPrecondition,
    }
}
