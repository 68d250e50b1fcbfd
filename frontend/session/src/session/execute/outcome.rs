//! What a statement answers.

use std::sync::Arc;

use plan::Field;
use results::{CommandTag, Executed, RowStream};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::session::{CopyIn, CopyOut};

/// The answer to one statement.
pub enum Outcome {
    /// Rows, to be drained or dropped.
    Rows {
        /// Their columns.
        fields: Arc<[Field]>,
        /// The rows.
        rows: RowStream,
    },
    /// Done, without rows.
    Command(CommandTag),
    /// The client sends data now.
    CopyIn(Box<CopyIn>),
    /// The client receives data now.
    CopyOut(Box<CopyOut>),
    /// The text held no statement.
    Empty,
}

impl From<Executed> for Outcome {
    fn from(executed: Executed) -> Self {
        match executed {
            Executed::Rows { fields, rows } => Self::Rows { fields, rows },
            Executed::Command(tag) => Self::Command(tag),
            Executed::Empty => Self::Empty,
        }
    }
}

impl Outcome {
    /// The answer to a statement of a routine, which has no client to copy with.
    pub(crate) fn inside_routine(self) -> SqlResult<Executed> {
        match self {
            Self::Rows { fields, rows } => Ok(Executed::Rows { fields, rows }),
            Self::Command(tag) => Ok(Executed::Command(tag)),
            Self::Empty => Ok(Executed::Empty),
            Self::CopyIn(_) | Self::CopyOut(_) => {
                Err(SqlError::new(SqlState::FeatureNotSupported, "cannot COPY to/from client in PL/pgSQL"))
            }
        }
    }
}
