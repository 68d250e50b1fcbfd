//! Why a run cannot go on. A record that is wrong or fails is no error: it is counted.

use std::{fmt::Display, io, path::Path};

/// What ends a run early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A path or a file is unusable. The message begins with the path, and the line if there is one.
    #[error("{0}")]
    Input(String),
    /// The server does not start, does not answer, or refuses to create a database.
    #[error("{0}")]
    Server(String),
    /// The report cannot be written.
    #[error("cannot write the report: {0}")]
    Output(#[from] io::Error),
}

impl Error {
    pub(crate) fn input(path: &Path, reason: impl Display) -> Self {
        Self::Input(format!("{}: {reason}", path.display()))
    }

    pub(crate) fn at_line(path: &Path, line: usize, reason: impl Display) -> Self {
        Self::Input(format!("{}:{line}: {reason}", path.display()))
    }
}
