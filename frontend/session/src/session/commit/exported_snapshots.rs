//! `pg_export_snapshot` and SET TRANSACTION SNAPSHOT. A snapshot's name is its timestamp, so it is good on every node.

use proto::Timestamp;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::session::{Block, SessionState};

/// Snapshots that one transaction may export.
const EXPORTED_MAX: usize = 1024;

/// It has the form of PostgreSQL's.
pub(crate) fn snapshot_name(snapshot: Timestamp) -> String {
    format!("{:08X}-{:08X}-1", snapshot.0 >> 32, snapshot.0 as u32)
}

fn snapshot_named(name: &str) -> Option<Timestamp> {
    replication::parse_lsn(&name.strip_suffix("-1")?.replacen('-', "/", 1)).map(Timestamp)
}

impl SessionState {
    pub(crate) async fn export_snapshot(&mut self) -> SqlResult<String> {
        let txn = self.transaction();
        if txn.exported.len() >= EXPORTED_MAX {
            return Err(SqlError::new(
                SqlState::ProgramLimitExceeded,
                format!("a transaction can export at most {EXPORTED_MAX} snapshots"),
            ));
        }
        let snapshot = txn.kv.snapshot().await?;
        txn.exported.extend(txn.kv.pin_snapshot());
        Ok(snapshot_name(snapshot))
    }

    #[boxed::future]
    pub(crate) async fn import_snapshot(&mut self, name: &str) -> SqlResult<&'static str> {
        self.check_may_import("SET TRANSACTION SNAPSHOT")?;
        let now = self.engine.client().timestamp().await?;
        let invalid =
            || SqlError::new(SqlState::InvalidParameterValue, format!("invalid snapshot identifier: \"{name}\""));
        let snapshot = snapshot_named(name).filter(|snapshot| *snapshot <= now).ok_or_else(invalid)?;
        let adopted = self.adopt_snapshot(snapshot).await;
        adopted
            .map_err(|error| if error.state() == SqlState::ObjectNotInPrerequisiteState { invalid() } else { error })?;
        Ok("SET")
    }

    pub(crate) fn check_may_import(&self, what: &str) -> SqlResult<()> {
        let txn = self.txn.as_ref().filter(|_| self.block == Block::Explicit);
        if txn.is_some_and(|txn| txn.queried || txn.has_savepoints() || txn.kv.has_started()) {
            return Err(SqlError::new(
                SqlState::ActiveSqlTransaction,
                format!("{what} must be called before any query"),
            ));
        }
        if !txn.is_some_and(|txn| txn.mode.isolation.has_one_snapshot()) {
            let message = "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        Ok(())
    }

    /// Lets the open transaction read at a timestamp, with the tables of then.
    pub(crate) async fn adopt_snapshot(&mut self, snapshot: Timestamp) -> SqlResult<()> {
        let now = self.engine.client().timestamp().await?;
        let txn = self.transaction();
        txn.queried = true;
        txn.kv.adopt_snapshot(snapshot, now).await?;
        self.kept_catalog().await.map(drop)
    }
}
