//! Changes of the catalog that no session asks for: removing what one has left behind, and auto-analyze.

use std::sync::Arc;

use access::rows::OwnStorage;
use catalog_store::{LockClass, PrivateCatalog};
use functions::EvalContext;
use proto::{ClusterVersion, ObjectMode, kv::WaitPolicy};
use sql_error::{Notice, SqlResult};
use types::Oid;

use crate::{Actor, Changes, Env, Txn};

/// A transaction of the system in one database.
pub(crate) struct SystemChange<'a> {
    env: &'a dyn Env,
    database: Oid,
    pub(crate) kv: kv::Txn,
    changes: Option<Arc<catalog_store::Snapshot>>,
    /// It stays empty.
    private: PrivateCatalog,
    own_storage: OwnStorage,
    /// Nobody hears them.
    notices: Vec<Notice>,
}

impl<'a> SystemChange<'a> {
    pub(crate) fn new(env: &'a dyn Env, database: Oid) -> Self {
        let kv =
            env.store().client().begin(kv::TxnOptions { isolation: kv::Isolation::ReadCommitted, read_only: false });
        let (changes, private, own_storage, notices) = Default::default();
        Self { env, database, kv, changes, private, own_storage, notices }
    }

    pub(crate) async fn begin(&mut self) -> SqlResult<Changes<'_>> {
        let Self { env, database, kv, changes, private, own_storage, notices } = self;
        let txn = Txn { kv, changes, private, own_storage, has_waiting: Arc::new(|_| false) };
        Changes::begin(*env, txn, actor(*database), context(), notices).await
    }

    /// Fails with 55P03 where it would wait for a whole transaction.
    pub(crate) async fn try_begin(&mut self) -> SqlResult<Changes<'_>> {
        if self.kv.client().cluster_version() < ClusterVersion::OBJECT_LOCKS {
            self.env.store().lock_version(&mut self.kv, WaitPolicy::Nowait, 0).await?;
        }
        self.begin().await
    }

    /// Fails with 55P03 if any other transaction is changing the catalog, and keeps new ones from it.
    pub(crate) async fn try_begin_alone(&mut self) -> SqlResult<Changes<'_>> {
        let all = (LockClass::Catalog.of(Oid::INVALID, 0), ObjectMode::AccessExclusive.into());
        self.kv.lock_objects([all], WaitPolicy::Nowait, 0).await?;
        self.try_begin().await
    }

    /// Commits what [`Changes::finish`] has left.
    pub(crate) async fn commit(self) -> SqlResult<()> {
        match &self.changes {
            Some(own) => self.env.store().commit_changes(self.kv, own).await.map(drop),
            None => Ok(()),
        }
    }
}

fn actor(database: Oid) -> Actor {
    Actor {
        database,
        role: catalog_store::BOOTSTRAP_ROLE,
        session_role: catalog_store::BOOTSTRAP_ROLE,
        superuser: true,
        search_path: Arc::from([]),
        lock_timeout_ms: 0,
        default_shards: 1,
        shares_shards: false,
        default_placement: catalog::Placement::default(),
        temp_schema: String::new(),
    }
}

/// These changes evaluate nothing.
fn context() -> EvalContext {
    EvalContext { user: "postgres".into(), session_user: "postgres".into(), ..EvalContext::without_session() }
}
