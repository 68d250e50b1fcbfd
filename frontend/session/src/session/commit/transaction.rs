//! The open transaction of a session, with its savepoints and uncommitted catalog changes.

use std::sync::Arc;

use access::rows::OwnStorage;
use bytes::Bytes;
use catalog_store::{PrivateCatalog, sequence::OwnSequence};
use dml::{ChangeMark, ChangeState};
use notifications::SaidMark;
use plan::{IsolationLevel, TransactionMode};
use proto::Timestamp;
use settings::Mark;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Engine,
    session::{commit::control::level_name, prepare::own_catalog::ForSnapshot, routines::Descriptors},
};

/// How the session stands towards its transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Block {
    /// Each statement commits by itself.
    None,
    /// Several statements of one query string, or up to a Sync, commit together.
    Implicit,
    /// BEGIN was said.
    Explicit,
    /// BEGIN was said and a statement failed.
    Failed,
}

/// Characteristics of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mode {
    pub(crate) isolation: IsolationLevel,
    pub(crate) read_only: bool,
    pub(crate) deferrable: bool,
}

impl Mode {
    /// The mode with what a statement asks for.
    pub(crate) fn with(self, asked: TransactionMode) -> Self {
        Self {
            isolation: asked.isolation.unwrap_or(self.isolation),
            read_only: asked.read_only.unwrap_or(self.read_only),
            deferrable: asked.deferrable.unwrap_or(self.deferrable),
        }
    }

    /// The value of a parameter that stands for one of them.
    pub(crate) fn setting(self, name: &str) -> Option<&'static str> {
        let is = |known: &str| name.eq_ignore_ascii_case(known);
        let on = |value: bool| if value { "on" } else { "off" };
        match () {
            () if is("transaction_isolation") => Some(level_name(self.isolation)),
            () if is("transaction_read_only") => Some(on(self.read_only)),
            () => is("transaction_deferrable").then(|| on(self.deferrable)),
        }
    }

    fn options(self) -> kv::TxnOptions {
        let isolation = match self.isolation {
            IsolationLevel::ReadUncommitted | IsolationLevel::ReadCommitted => kv::Isolation::ReadCommitted,
            IsolationLevel::RepeatableRead => kv::Isolation::RepeatableRead,
            IsolationLevel::Serializable => kv::Isolation::Serializable,
        };
        kv::TxnOptions { isolation, read_only: self.read_only }
    }
}

/// An open transaction.
pub(crate) struct Transaction {
    pub(crate) kv: kv::Txn,
    pub(crate) mode: Mode,
    /// `now()`: microseconds since 1970-01-01 UTC.
    pub(crate) started: i64,
    /// A statement other than SET and transaction control has run.
    pub(crate) queried: bool,
    /// It has read temporary tables.
    pub(crate) temporary: bool,
    /// The catalog with this transaction's own changes, once it has made any.
    pub(crate) changes: Option<Arc<catalog_store::Snapshot>>,
    /// The catalog at the time that it reads at, if that is not the present one.
    pub(crate) past: Option<Arc<catalog_store::Snapshot>>,
    /// It has left that catalog for the newest one.
    pub(crate) follows_catalog: bool,
    pub(crate) for_snapshot: Option<ForSnapshot>,
    /// Snapshots that it has exported.
    pub(crate) exported: Vec<kv::SnapshotPin>,
    /// Tables whose rows are all its own.
    pub(crate) own_storage: OwnStorage,
    /// Deferred constraints and triggers, and what its running changes of data keep track of.
    pub(crate) dml: ChangeState,
    /// Large objects that are open.
    pub(crate) descriptors: Descriptors,
    savepoints: Vec<Savepoint>,
    /// How many savepoints there have been.
    savepoints_seen: u64,
}

struct Savepoint {
    name: String,
    /// Its number among those of the transaction, from 1.
    number: u64,
    mode: Mode,
    kv: kv::Savepoint,
    settings: Mark,
    changes: Option<Arc<catalog_store::Snapshot>>,
    dml: ChangeMark,
    host: HostMark,
}

/// What functions have done in the transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostMark {
    /// Sequences that are the transaction's own.
    pub(crate) own_sequences: Vec<(Oid, OwnSequence)>,
    pub(crate) said: SaidMark,
    /// How many advisory locks it has.
    pub(crate) advisory: usize,
}

impl Transaction {
    pub(crate) fn begin(engine: &Engine, mode: Mode, started: i64) -> Self {
        let kv = engine.client().begin(mode.options());
        let (changes, past, own_storage, dml, descriptors, savepoints) = Default::default();
        Self {
            kv,
            mode,
            started,
            queried: false,
            temporary: false,
            changes,
            past,
            follows_catalog: false,
            for_snapshot: None,
            exported: Vec::new(),
            own_storage,
            dml,
            descriptors,
            savepoints,
            savepoints_seen: 0,
        }
    }

    /// The parts that DDL works on.
    pub(crate) fn for_ddl<'t>(&'t mut self, private: &'t PrivateCatalog) -> ddl::Txn<'t> {
        let Self { kv, changes, own_storage, dml, .. } = self;
        let has_waiting = Arc::new(|table| dml.deferred.concerns(table));
        ddl::Txn { kv, changes, private, own_storage, has_waiting }
    }

    /// The catalog that only this transaction sees.
    pub(crate) fn own_catalog(&self) -> Option<&Arc<catalog_store::Snapshot>> {
        self.changes.as_ref().or(self.past.as_ref())
    }

    /// SET TRANSACTION.
    pub(crate) fn set_mode(&mut self, asked: TransactionMode) -> SqlResult<()> {
        let mode = self.mode.with(asked);
        if self.mode.read_only && !mode.read_only && self.kv.is_past() {
            return Err(crate::session::execute::as_of::read_write());
        }
        if self.queried || !self.savepoints.is_empty() {
            if mode.isolation != self.mode.isolation {
                let message = match self.savepoints.is_empty() {
                    true => "SET TRANSACTION ISOLATION LEVEL must be called before any query",
                    false => "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction",
                };
                return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
            }
            if self.mode.read_only && !mode.read_only {
                let message = "transaction read-write mode must be set before any query";
                return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
            }
        }
        if mode.read_only && self.kv.has_writes() {
            // Later statements are refused; what was written still commits.
            self.mode = mode;
            return Ok(());
        }
        self.mode = mode;
        self.kv.set_options(mode.options());
        Ok(())
    }

    pub(crate) fn has_savepoints(&self) -> bool {
        !self.savepoints.is_empty()
    }

    /// SAVEPOINT. A name may be used again; the newest one counts.
    pub(crate) fn savepoint(&mut self, name: String, settings: Mark, host: HostMark) {
        let kv = self.kv.savepoint();
        let (changes, dml) = (self.changes.clone(), self.dml.mark());
        self.savepoints_seen += 1;
        let number = self.savepoints_seen;
        self.savepoints.push(Savepoint { name, number, mode: self.mode, kv, settings, changes, dml, host });
    }

    /// How many savepoints are open.
    pub(crate) fn open_savepoints(&self) -> usize {
        self.savepoints.len()
    }

    /// How many savepoints there have been so far.
    pub(crate) fn savepoints_seen(&self) -> u64 {
        self.savepoints_seen
    }

    /// RELEASE.
    pub(crate) fn release(&mut self, name: &str) -> SqlResult<()> {
        let at = self.find(name)?;
        self.kv.release(self.savepoints[at].kv);
        self.restore_mode(self.savepoints[at].mode);
        self.savepoints.truncate(at);
        Ok(())
    }

    /// ROLLBACK TO. Answers the mark to which parameters go back, the savepoint's number, and the mark to which goes back
    /// what functions have done.
    pub(crate) fn rollback_to(&mut self, name: &str) -> SqlResult<(Mark, u64, HostMark)> {
        let at = self.find(name)?;
        self.savepoints.truncate(at + 1);
        self.restore_mode(self.savepoints[at].mode);
        let savepoint = &self.savepoints[at];
        self.kv.rollback_to(savepoint.kv);
        self.changes.clone_from(&savepoint.changes);
        self.dml.rollback_to(&savepoint.dml);
        self.descriptors.rollback_to(savepoint.number);
        Ok((savepoint.settings, savepoint.number, savepoint.host.clone()))
    }

    /// Gives back the locks taken since the newest savepoint, after a rollback to it. Those on the system's own rows stay, but for
    /// the catalog's and those of sequences: their changes are gone.
    pub(crate) async fn release_locks(&mut self) {
        let Some(savepoint) = self.savepoints.last() else { return };
        let (catalog, (first, end)) = (catalog_store::version_key(), catalog_store::sequence_span());
        let stays = |key: &Bytes| {
            proto::table_id(key) == Some(proto::SYSTEM_STORAGE) && *key != catalog && !(&first..&end).contains(&key)
        };
        self.kv.release_locks_since(savepoint.kv, stays).await;
    }

    /// The name of the newest savepoint.
    pub(crate) fn newest_savepoint(&self) -> Option<String> {
        self.savepoints.last().map(|savepoint| savepoint.name.clone())
    }

    /// What was set since a savepoint ends with it.
    fn restore_mode(&mut self, mode: Mode) {
        if self.mode != mode {
            self.mode = mode;
            if !self.kv.has_writes() {
                self.kv.set_options(mode.options());
            }
        }
    }

    fn find(&self, name: &str) -> SqlResult<usize> {
        self.savepoints.iter().rposition(|savepoint| savepoint.name == name).ok_or_else(|| {
            let message = format!("savepoint \"{name}\" does not exist");
            SqlError::new(SqlState::InvalidSavepointSpecification, message)
        })
    }

    /// With the catalog of its snapshot it may have read storage that a table has given up, where validation would find no change.
    /// The note that says so counts as read.
    pub(crate) fn validate_storage(&mut self) {
        if self.past.is_some() {
            for start in self.kv.tables_read().into_iter().map(catalog_store::dropped_key) {
                self.kv.note_read(proto::kv::Span { end: proto::after_prefix(&start), start });
            }
        }
    }

    /// Commits, after announcing catalog changes if there are any. Answers when, if anything was written.
    pub(crate) async fn commit(self, engine: &Engine) -> SqlResult<Option<Timestamp>> {
        let committed = match self.changes.filter(|own| own.has_shared_changes()) {
            Some(own) => Box::pin(engine.store().commit_changes(self.kv, &own)).await?,
            None => self.kv.commit().await?,
        };
        engine.count_commit();
        Ok(committed)
    }

    /// Undoes everything.
    pub(crate) async fn rollback(self) {
        self.kv.rollback().await;
    }

    /// The same, in the background if it is much.
    pub(crate) async fn rollback_soon(self) {
        self.kv.rollback_soon().await;
    }
}
