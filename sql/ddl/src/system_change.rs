//! Changes of the catalog that no session asks for: removing what one has left behind, and auto-analyze.

use std::sync::Arc;

use access::rows::OwnStorage;
use functions::EvalContext;
use proto::{
    Notice, SqlResult,
    kv::{LockMode, WaitPolicy},
};
use types::Oid;

use crate::{Actor, Changes, Env, Txn};

/// A transaction of the system in one database.
pub(crate) struct SystemChange<'a> {
    env: &'a dyn Env,
    database: Oid,
    kv: kv::Txn,
    changes: Option<Arc<catalog_store::Snapshot>>,
    own_storage: OwnStorage,
    /// Nobody hears them.
    notices: Vec<Notice>,
}

impl<'a> SystemChange<'a> {
    pub(crate) fn new(env: &'a dyn Env, database: Oid) -> Self {
        let kv =
            env.store().client().begin(kv::TxnOptions { isolation: kv::Isolation::ReadCommitted, read_only: false });
        Self { env, database, kv, changes: None, own_storage: OwnStorage::default(), notices: Vec::new() }
    }

    /// Waits until no other transaction changes the catalog.
    pub(crate) async fn begin(&mut self) -> SqlResult<Changes<'_>> {
        let Self { env, database, kv, changes, own_storage, notices } = self;
        let txn = Txn { kv, changes, own_storage, has_waiting: Arc::new(|_| false) };
        Changes::begin(*env, txn, actor(*database), context(), notices).await
    }

    /// Fails with 55P03 instead of waiting.
    pub(crate) async fn try_begin(&mut self) -> SqlResult<Changes<'_>> {
        let lock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Nowait, timeout_ms: 0 };
        self.kv.lock(&[catalog_store::version_key()], lock).await?;
        self.begin().await
    }

    /// Commits what [`Changes::finish`] has left.
    pub(crate) async fn commit(self) -> SqlResult<()> {
        self.env.store().commit_changes(self.kv).await.map(drop)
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
        default_placement: catalog::Placement::default(),
        temp_schema: String::new(),
    }
}

/// These changes evaluate nothing.
fn context() -> EvalContext {
    EvalContext { user: "postgres".into(), session_user: "postgres".into(), ..EvalContext::without_session() }
}
