//! What goes wrong with a log.

use std::{io, path::PathBuf, sync::Arc};

/// Why the log could not be opened, written or read.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LogError {
    /// The volume is full.
    #[error("no space left for the Raft log")]
    DiskFull,
    /// The operating system failed.
    #[error("could not {action}: {source}")]
    Io {
        /// What was tried.
        action: &'static str,
        /// Why it failed.
        #[source]
        source: Arc<io::Error>,
    },
    /// Acknowledged data is damaged.
    #[error("the Raft log is damaged: {path} at offset {offset}: {reason}", path = path.display())]
    Corrupt {
        /// The segment.
        path: PathBuf,
        /// Where in it.
        offset: u64,
        /// What is wrong.
        reason: &'static str,
    },
    /// Acknowledged data is missing, and what.
    #[error(
        "the volume has lost files: {0}. Unless other replicas rebuild it, put its files back, or start with an empty data directory \
         and --join, or restore a backup"
    )]
    Lost(String),
    /// The log and a group's state machine do not belong together.
    #[error("the state of group {group} {reason}")]
    Mismatch {
        /// The group.
        group: u64,
        /// What does not fit.
        reason: &'static str,
    },
    /// A state machine could not follow the log or a part of the host panicked, which stops all of it.
    #[error("{reason}")]
    Host {
        /// What happened.
        reason: String,
        /// Its SQLSTATE.
        sqlstate: &'static str,
    },
    /// Another process has taken the volume over.
    #[error("the shared volume has another primary, and this one is fenced")]
    Fenced,
    /// The log is being closed.
    #[error("the Raft log is closed")]
    Closed,
}

impl LogError {
    pub(super) fn io(action: &'static str, source: io::Error) -> Self {
        if source.kind() == io::ErrorKind::StorageFull {
            return Self::DiskFull;
        }
        Self::Io { action, source: Arc::new(source) }
    }

    /// The SQLSTATE a client sees, as its five characters.
    pub fn sqlstate(&self) -> &'static str {
        match self {
            Self::DiskFull => "53100",
            Self::Io { .. } => "58030",
            Self::Host { sqlstate, .. } => sqlstate,
            Self::Corrupt { .. } | Self::Lost(_) | Self::Mismatch { .. } => "XX001",
            Self::Closed | Self::Fenced => "57P01",
        }
    }
}
