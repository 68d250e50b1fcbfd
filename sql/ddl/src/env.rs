//! What DDL needs of the process, the transaction and the session that it runs in.

use std::{collections::HashMap, path::Path, sync::Arc};

use access::{
    progress::ProgressRegistry,
    rows::{Histograms, OwnStorage},
};
use arc_swap::ArcSwap;
use catalog_store::{PrivateCatalog, Snapshot, Store, sequence::OwnSequence};
use encryption::SpillDirectory;
use kv::BoxFuture;
use parking_lot::Mutex;
use types::Oid;

/// The process.
pub trait Env: Send + Sync {
    /// The stored catalog.
    fn store(&self) -> &Store;
    /// The directory of the files of text search dictionaries.
    fn search_files(&self) -> Option<&Path>;
    /// Where commands show how far they are.
    fn progress(&self) -> &ProgressRegistry;
    /// The sizes of its replicas.
    fn histograms(&self) -> &dyn Histograms;
    /// The memory that the node's queries share.
    fn query_bytes(&self) -> usize;
    /// The processors of the node.
    fn processors(&self) -> usize;
    /// The directory for temporary files.
    fn spill_directory(&self) -> Option<&SpillDirectory>;
    /// Whether clients are trusted only for as long as no role has a password.
    fn trusts_until_first_password(&self) -> bool;
    /// Process ids of the sessions of all nodes that are connected to a database.
    fn sessions_in(&self, database: Oid) -> BoxFuture<'_, Vec<i32>>;
    /// Ends a session on any node. Answers whether there was one.
    fn terminate(&self, backend_pid: i32) -> BoxFuture<'_, bool>;
}

/// The transaction.
pub struct Txn<'a> {
    /// Its reads, writes and locks.
    pub kv: &'a mut kv::Txn,
    /// The catalog with its own changes, once it has made any.
    pub changes: &'a mut Option<Arc<Snapshot>>,
    /// Its session's temporary relations.
    pub private: &'a PrivateCatalog,
    /// Tables whose rows are all its own.
    pub own_storage: &'a mut OwnStorage,
    /// Whether deferred checks or triggers wait for rows of a table.
    pub has_waiting: Arc<dyn Fn(Oid) -> bool + Send + Sync + 'a>,
}

impl Txn<'_> {
    pub(crate) fn reborrow(&mut self) -> Txn<'_> {
        let has_waiting = Arc::clone(&self.has_waiting);
        Txn { kv: self.kv, changes: self.changes, private: self.private, own_storage: self.own_storage, has_waiting }
    }
}

/// What `nextval` of the session reads, so that a statement can draw from a sequence that it has just made or changed.
#[derive(Clone, Copy)]
pub struct SessionSequences<'a> {
    /// Sequences whose positions are the transaction's own.
    pub own: &'a Mutex<HashMap<Oid, OwnSequence>>,
    /// The catalog that the session's functions see.
    pub snapshot: &'a ArcSwap<Snapshot>,
}
