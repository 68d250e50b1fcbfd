//! Changes of the catalog that no session asks for: removing what one has left behind.

use std::sync::Arc;

use planner::plan::IsolationLevel;
use proto::SqlResult;
use schema::{Oid, functions::EvalContext};
use sharddb_planner as planner;
use sharddb_proto as proto;
use sharddb_schema as schema;

use super::{Actor, Changes};
use crate::{
    Engine, catalog,
    session::{Mode, Notice, Transaction},
};

/// A transaction of the system in one database.
pub(crate) struct SystemChange {
    engine: Engine,
    database: Oid,
    txn: Transaction,
    /// Nobody hears them.
    notices: Vec<Notice>,
}

impl SystemChange {
    pub(crate) fn new(engine: &Engine, database: Oid) -> Self {
        let mode = Mode { isolation: IsolationLevel::ReadCommitted, read_only: false, deferrable: false };
        Self { engine: engine.clone(), database, txn: Transaction::begin(engine, mode, 0), notices: Vec::new() }
    }

    /// Waits until no other transaction changes the catalog.
    pub(crate) async fn begin(&mut self) -> SqlResult<Changes<'_>> {
        Changes::begin(&self.engine, &mut self.txn, actor(self.database), context(), &mut self.notices).await
    }

    pub(crate) async fn commit(self) -> SqlResult<()> {
        self.txn.commit(&self.engine).await.map(drop)
    }
}

fn actor(database: Oid) -> Actor {
    Actor {
        database,
        role: catalog::BOOTSTRAP_ROLE,
        session_role: catalog::BOOTSTRAP_ROLE,
        superuser: true,
        search_path: Arc::from([]),
        lock_timeout_ms: 0,
        default_shards: 1,
        temp_schema: String::new(),
    }
}

/// Nothing is evaluated when relations are dropped.
fn context() -> EvalContext {
    EvalContext { user: "postgres".into(), session_user: "postgres".into(), ..EvalContext::without_session() }
}
