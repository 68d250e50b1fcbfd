//! Random transactions of DDL, savepoints and changes of rows, while nodes are killed: the database must hold what a model holds.
//!
//! Each client has a schema of its own, so it knows what each statement has to answer, and nobody has a reason to be refused
//! because of the others. Others look into all schemas meanwhile: what they find of a row belongs together. In the end all is
//! dropped, and nothing may be left in the storage.

mod client;
mod model;

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::time::Instant;

use self::client::Worker;
use crate::{
    aftermath,
    check::Violation,
    cluster::{Cluster, ClusterOptions},
    session::{Errors, Session, Stage, within},
};

/// Time between two deaths, in seconds.
const LIFE: std::ops::Range<f64> = 1.0..6.0;
/// Time for the rows of what was dropped to go: snapshots must have become old enough, and somebody must look.
const RECLAIMED_WITHIN: Duration = Duration::from_secs(180);
/// Rows that a used system keeps: its notes on changes of the catalog.
const NOTES_MAX: i64 = 300;

/// A run to be made.
#[derive(Clone, Debug)]
pub struct DdlOptions {
    /// What to start.
    pub cluster: ClusterOptions,
    /// How many make transactions.
    pub clients: usize,
    /// For how long.
    pub duration: Duration,
    /// What statements and deaths are made from.
    pub seed: u64,
    /// Also wait until the storage of what was dropped is empty.
    pub reclaims: bool,
}

/// What all clients share.
struct Shared {
    nodes: Arc<Vec<SocketAddr>>,
    errors: Errors,
    stop: AtomicBool,
    seed: u64,
}

impl Shared {
    fn stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// Makes a run; answers a text on what happened, and what was wrong.
pub async fn run(options: DdlOptions) -> Result<(String, Vec<Violation>), String> {
    let cluster = Cluster::start(options.cluster.clone()).await.map_err(|error| error.to_string())?;
    let (mut text, mut violations) = (String::new(), Vec::new());
    if let Err(violation) = work(&cluster, &options, &mut text).await {
        violations.push(violation);
    }
    violations.extend(cluster.alarms().into_iter().map(|line| Violation::new("alarm", line)));
    if !violations.is_empty() {
        cluster.keep();
        text += &format!("data and logs are in {}\n", cluster.directory().display());
    }
    Ok((text, violations))
}

async fn work(cluster: &Arc<Cluster>, options: &DdlOptions, text: &mut String) -> Result<(), Violation> {
    let stuck = |reason: String| Violation::new("stuck", reason);
    let (errors, stop) = (Errors::default(), AtomicBool::new(false));
    let shared = Arc::new(Shared { nodes: cluster.all_sql(), errors, stop, seed: options.seed });
    if cluster.nodes() > 1 {
        cluster.spread(Duration::from_secs(60)).await;
    }
    let mut workers: Vec<Worker> = (0..options.clients).map(|number| Worker::new(&shared, number)).collect();
    let empty = rows_stored(cluster).await.map_err(stuck)?;
    for worker in &mut workers {
        worker.prepare().await?;
    }
    let schemas: Vec<String> = workers.iter().map(|worker| worker.schema.clone()).collect();
    let (deaths, committed) = {
        let all = async {
            let each = workers.iter_mut().map(|worker| worker.work(&shared));
            let outcome = futures::future::try_join_all(each).await;
            shared.stop.store(true, Ordering::Relaxed);
            outcome
        };
        let (deaths, committed, seen) = tokio::join!(kill(cluster, options, &shared), all, observe(&shared, &schemas));
        // A worker that has failed leaves transactions open, and the observer may then hang behind their locks.
        let committed = committed?;
        seen?;
        (deaths.map_err(stuck)?, committed)
    };
    *text += &format!("{deaths} deaths, transactions committed by each client: {committed:?}\n");
    for (code, count, message) in shared.errors.all() {
        *text += &format!("error {code}: {count} times, first: {message}\n");
    }
    // Through a new connection each, so that nothing is remembered.
    for worker in &mut workers {
        worker.compare().await?;
    }
    aftermath::clean(cluster).await.map_err(stuck)?;
    aftermath::agree(cluster).await.map_err(stuck)?;
    if options.reclaims { is_emptied(cluster, &schemas, empty).await } else { Ok(()) }
}

/// Kills one node after the other, each at a random moment, until the time is over or somebody has found something.
async fn kill(cluster: &Arc<Cluster>, options: &DdlOptions, shared: &Shared) -> Result<usize, String> {
    let (begun, mut rng) = (Instant::now(), StdRng::seed_from_u64(options.seed));
    let mut deaths = 0;
    let outcome = loop {
        tokio::time::sleep(Duration::from_secs_f64(rng.random_range(LIFE))).await;
        if begun.elapsed() > options.duration || shared.stopped() {
            break Ok(deaths);
        }
        let node = rng.random_range(0..cluster.nodes());
        if let Err(error) = cluster.kill(node).and_then(|()| cluster.spawn(node)) {
            break Err(error.to_string());
        }
        if let Err(error) = cluster.ready(node).await {
            break Err(error.to_string());
        }
        deaths += 1;
    };
    shared.stop.store(true, Ordering::Relaxed);
    outcome
}

/// Reads tables while they are changed. What it finds wrong ends the run.
async fn observe(shared: &Shared, schemas: &[String]) -> Result<(), Violation> {
    let outcome = look(shared, schemas).await;
    shared.stop.store(true, Ordering::Relaxed);
    outcome
}

/// `b` is always `-a`, and a table is there or it is not.
async fn look(shared: &Shared, schemas: &[String]) -> Result<(), Violation> {
    let mut session = Session::new(Arc::clone(&shared.nodes), 0, shared.errors.clone());
    while !shared.stopped() {
        for schema in schemas {
            let tables = format!(
                "SELECT relname::text FROM pg_class WHERE relkind = 'r' AND relname <> 'done'
                 AND relnamespace = '{schema}'::regnamespace"
            );
            for table in ask(&mut session, &tables).await?.unwrap_or_default() {
                let torn = format!("SELECT id::text FROM {schema}.{table} WHERE b IS DISTINCT FROM -a");
                if let Some([id, ..]) = ask(&mut session, &torn).await?.as_deref() {
                    return Err(Violation::new("torn row", format!("{schema}.{table}, id {id}")));
                }
            }
        }
    }
    Ok(())
}

/// Rows of one column; `None` if the table is gone or a node was killed.
async fn ask(session: &mut Session, sql: &str) -> Result<Option<Vec<String>>, Violation> {
    let client = session.client().await;
    let failure = match within(client.query(sql, &[])).await {
        Ok(rows) => return Ok(Some(rows.iter().map(|row| row.get(0)).collect())),
        Err(failure) => failure,
    };
    let expected = failure.code() == "42P01" || failure.ends_connection() && failure.code() != "hang";
    if !expected {
        return Err(Violation::new("refused", format!("{sql}: {failure:?}")));
    }
    session.failed(&failure, Stage::Statement);
    Ok(None)
}

/// Rows in the storage, those of the system included.
async fn rows_stored(cluster: &Cluster) -> Result<i64, String> {
    let client = crate::session::connect(cluster.sql(0)).await.ok_or("node 0 lets nobody in")?;
    let sql = "SELECT sum(row_count)::bigint FROM sharddb.replica_checksums WHERE role = 'leader'";
    let row = within(client.query_one(sql, &[])).await.map_err(|failure| failure.to_string())?;
    Ok(row.get::<_, Option<i64>>(0).unwrap_or_default())
}

/// Drops everything, and waits until no row of it is left.
async fn is_emptied(cluster: &Cluster, schemas: &[String], empty: i64) -> Result<(), Violation> {
    let stuck = |reason: String| Violation::new("stuck", reason);
    let client = crate::session::connect(cluster.sql(0)).await.ok_or("nobody is let in".to_owned()).map_err(stuck)?;
    for schema in schemas {
        let dropped = within(client.batch_execute(&format!("DROP SCHEMA {schema} CASCADE"))).await;
        dropped.map_err(|failure| Violation::new("refused", format!("DROP SCHEMA {schema}: {failure:?}")))?;
    }
    let begun = Instant::now();
    loop {
        let rows = rows_stored(cluster).await.map_err(stuck)?;
        if rows <= empty + NOTES_MAX {
            return Ok(());
        }
        if begun.elapsed() > RECLAIMED_WITHIN {
            let detail = format!("{rows} rows are stored, {empty} were at the beginning");
            return Err(Violation::new("orphans", detail));
        }
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
}
