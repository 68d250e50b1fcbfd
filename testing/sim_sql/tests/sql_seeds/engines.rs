//! The SQL engine of each running process, with the background work that the server gives it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicI32, Ordering},
    },
    time::Duration,
};

use catalog::temporary::process_ids_of;
use parking_lot::Mutex;
use query::QueryOptions;
use session::{Engine, EngineOptions, Session, SessionStart};
use sql_error::SqlResult;
use tokio::{sync::OnceCell, time::sleep};
use tokio_util::sync::CancellationToken;
use types::Datum;

/// Far more often than in the server, so that it happens during the faults.
const RECLAIM_INTERVAL: Duration = Duration::from_secs(3);
/// A statement that takes longer than all retries together hangs.
pub(crate) const STATEMENT_MAX: Duration = Duration::from_secs(120);

pub(crate) type Rows = Vec<Vec<Datum>>;

#[derive(Clone)]
struct Process {
    over: CancellationToken,
    engine: Arc<OnceCell<Engine>>,
}

#[derive(Default)]
pub(crate) struct Engines {
    by_node: Mutex<BTreeMap<u64, Process>>,
    sessions: AtomicI32,
}

impl Engines {
    /// The engine of a node's process, which the first caller opens.
    pub(crate) async fn at(&self, node: u64, process: &sim::Session) -> SqlResult<Engine> {
        let engine = {
            let mut by_node = self.by_node.lock();
            by_node.retain(|_, known| !known.over.is_cancelled());
            let new = || Process { over: process.over.clone(), engine: Arc::default() };
            Arc::clone(&by_node.entry(node).or_insert_with(new).engine)
        };
        engine.get_or_try_init(|| Box::pin(open(process))).await.cloned()
    }

    pub(crate) async fn connect(&self, node: u64, process: &sim::Session) -> SqlResult<Session> {
        let engine = self.at(node, process).await?;
        let backend_pid = process_ids_of(node) + 1 + self.sessions.fetch_add(1, Ordering::Relaxed);
        let (user, database) = ("postgres".to_owned(), "postgres".to_owned());
        Box::pin(Session::new(engine, SessionStart { user, database, backend_pid, ..SessionStart::default() })).await
    }
}

async fn open(process: &sim::Session) -> SqlResult<Engine> {
    // Not taken from the machine that runs the test.
    let (parallelism, active_queries, columnar_bytes) = (2, 8, sim::COLUMNAR_BYTES);
    let queries = QueryOptions { parallelism, active_queries, columnar_bytes, ..QueryOptions::default() };
    let options = EngineOptions { queries, ..EngineOptions::default() };
    let engine = Engine::open(process.client.clone(), Arc::clone(&process.fragments), options).await?;
    tokio::spawn(process.over.clone().run_until_cancelled_owned(Box::pin(keep_reclaiming(engine.clone()))));
    Ok(engine)
}

async fn keep_reclaiming(engine: Engine) {
    loop {
        sleep(RECLAIM_INTERVAL).await;
        // As in the server, the next round repeats what has failed.
        let _failed = Box::pin(reclaim(&engine)).await;
    }
}

async fn reclaim(engine: &Engine) -> SqlResult<()> {
    engine.drop_abandoned_indexes().await?;
    Box::pin(engine.reclaim(engine.client().report_safe_point().await?)).await?;
    engine.release_unused_shards().await
}

/// Runs one statement as the simple query protocol does.
pub(crate) async fn execute(session: &mut Session, text: &str) -> SqlResult<Rows> {
    let [statement] = &session.parse(text)?[..] else { panic!("{text} is one statement") };
    let prepared = Box::pin(session.prepare_parsed(statement)).await?;
    let outcome = Box::pin(session.execute_with(&prepared, Vec::new(), session::Columns::WithRows)).await?;
    let mut all = Vec::new();
    if let session::Outcome::Rows { fields, mut rows } = outcome {
        while let Some(batch) = rows.next().await? {
            all.extend(batch.datums(&fields, 0..batch.rows())?);
        }
    }
    Ok(all)
}
