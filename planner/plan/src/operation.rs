//! Statements that start or change jobs, and that look at backups. None of them runs in a transaction block.

use types::{Oid, SqlType};

use crate::{Field, RoleName, SubscriptionChange};

/// `WITH (name [= value], …)`. No name comes twice.
pub type StatementOptions = Vec<(String, Option<String>)>;

#[derive(Clone, Debug)]
pub enum Operation {
    Backup {
        database: Option<String>,
        url: String,
        options: StatementOptions,
    },
    /// `as_of` is the text of an expression.
    Restore {
        what: Restored,
        url: String,
        as_of: Option<String>,
        options: StatementOptions,
    },
    /// CREATE DATABASE … TEMPLATE … AS OF SYSTEM TIME.
    CopyDatabase {
        name: String,
        template: String,
        owner: RoleName,
        as_of: String,
    },
    OnBackups {
        action: BackupAction,
        url: String,
        options: StatementOptions,
    },
    Subscription {
        name: String,
        change: SubscriptionChange,
    },
}

#[derive(Clone, Debug)]
pub enum Restored {
    Everything,
    Database {
        name: String,
        new_name: Option<String>,
    },
    /// Names as they were written.
    Table {
        name: Vec<String>,
        new_name: Option<Vec<String>>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupAction {
    Show,
    Verify,
    Prune,
}

impl Operation {
    pub fn tag(&self) -> &'static str {
        match self {
            Self::Backup { .. } => "BACKUP",
            Self::Restore { .. } => "RESTORE",
            Self::CopyDatabase { .. } => "CREATE DATABASE",
            Self::OnBackups { action: BackupAction::Show, .. } => "SHOW BACKUPS",
            Self::OnBackups { action: BackupAction::Verify, .. } => "VERIFY BACKUPS",
            Self::OnBackups { action: BackupAction::Prune, .. } => "PRUNE BACKUPS",
            Self::Subscription { change: SubscriptionChange::Create { .. }, .. } => "CREATE SUBSCRIPTION",
            Self::Subscription { change: SubscriptionChange::Drop { .. }, .. } => "DROP SUBSCRIPTION",
            Self::Subscription { .. } => "ALTER SUBSCRIPTION",
        }
    }

    /// The columns of its rows, if it has any.
    pub fn fields(&self) -> Option<Vec<Field>> {
        let (number, text, time) = (Oid::INT8, Oid::TEXT, Oid::TIMESTAMPTZ);
        let columns: &[(&str, Oid)] = match self {
            Self::Backup { .. } => {
                &[("job_id", number), ("state", text), ("as_of", time), ("bytes", number), ("kind", text)]
            }
            Self::Restore { .. } => &[("job_id", number), ("state", text), ("as_of", time), ("bytes", number)],
            Self::OnBackups { action: BackupAction::Show, .. } => &[
                ("backup", number),
                ("kind", text),
                ("database", text),
                ("since", time),
                ("as_of", time),
                ("files", number),
                ("bytes", number),
                ("encrypted", Oid::BOOL),
            ],
            Self::OnBackups { action: BackupAction::Verify, .. } => {
                &[("backups", number), ("files", number), ("bytes", number)]
            }
            Self::OnBackups { action: BackupAction::Prune, .. } => &[("removed", number)],
            Self::CopyDatabase { .. } | Self::Subscription { .. } => return None,
        };
        Some(
            columns
                .iter()
                .map(|(name, oid)| Field { name: (*name).to_owned(), sql_type: SqlType::new(*oid), origin: (0, 0) })
                .collect(),
        )
    }
}
