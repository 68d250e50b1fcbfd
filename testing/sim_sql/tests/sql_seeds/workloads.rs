//! The SQL clients of a seed, and the checks at its end.

use std::sync::{Arc, atomic::AtomicBool};

use bytes::Bytes;
use proto::ClusterVersion;
use sim::{Cluster, Workloads};
use sql_error::SqlResult;
use tokio::task::JoinHandle;

use crate::{
    bank::{self, Bank},
    connection::{Answer, Connection, World},
    families, migrations,
};

const TABLES: [&str; 4] = ["accounts", "transfers", "parents", "children"];
/// The last is above the 2,048 rows from which an index is loaded straight into storage.
const ACCOUNTS: [i64; 4] = [20, 20, 200, 2100];
const SHARDINGS: [&str; 3] = ["shards = 1", "shards = 3", "shard_by = 'range'"];

/// A client that takes one step after the other. A step that has failed is not repeated.
macro_rules! client {
    ($workloads:expr, $name:literal, $pause_max_ms:literal, |$bank:pat_param, $client:ident| $step:expr) => {{
        let ($bank, mut connection) = (Arc::clone(&$workloads.bank), Connection::new(&$workloads.world, $name, None));
        tokio::spawn(async move {
            while connection.goes_on($pause_max_ms).await {
                let $client = &mut connection;
                let _outcome = Box::pin($step).await;
            }
        })
    }};
}

pub(crate) struct SqlWorkloads {
    world: World,
    bank: Arc<Bank>,
}

impl Workloads for SqlWorkloads {
    const DAMAGES: bool = false;
    const STACK_BYTES: usize = plan::limits::THREAD_STACK_BYTES;

    async fn prepare(cluster: &Arc<Cluster>, stop: Arc<AtomicBool>) -> Self {
        let is_newest =
            |id| cluster.session_at(id).is_some_and(|at| at.client.cluster_version() == ClusterVersion::NEWEST);
        cluster.until("the cluster version is raised", || cluster.ids().into_iter().all(is_newest)).await;
        let world = World { cluster: Arc::clone(cluster), engines: Arc::default(), stop };
        let mut client = Connection::new(&world, "setup", None);
        let bank = Arc::new(Bank::new(client.choose(&ACCOUNTS)));
        let schema = bank.schema(client.choose(&SHARDINGS));
        for text in schema.iter().map(String::as_str).chain(families::SCHEMA) {
            client.insist(text, async |client| client.sql(text).await).await;
        }
        client.close().await;
        Self { world, bank }
    }

    fn cuts(&self) -> Vec<Bytes> {
        Vec::new()
    }

    fn start(&self) -> Vec<JoinHandle<()>> {
        vec![
            client!(self, "teller 1", 300, |bank, client| bank.transfer(client)),
            client!(self, "teller 2", 300, |bank, client| bank.transfer(client)),
            client!(self, "teller 3", 600, |bank, client| bank.transfer(client)),
            client!(self, "archivist", 2000, |bank, client| bank.archive(client)),
            client!(self, "family 1", 400, |_, client| families::change(client)),
            client!(self, "family 2", 400, |_, client| families::change(client)),
            client!(self, "migrator 1", 1500, |_, client| migrations::migrate(client)),
            client!(self, "migrator 2", 3000, |_, client| migrations::migrate(client)),
            client!(self, "auditor", 2000, |bank, client| audit_something(&bank, client)),
        ]
    }

    async fn check(&self, cluster: &Arc<Cluster>) -> (usize, usize) {
        let mut client = Connection::new(&self.world, "cleaner", None);
        // Waits for the end of every transaction whose client is gone.
        let lock_all = async |client: &mut Connection| {
            bank::commit_prepared(client).await?;
            client.sql("BEGIN").await?;
            client.sql("SET LOCAL lock_timeout = '5s'").await?;
            client.sql(&format!("LOCK {}", TABLES.join(", "))).await
        };
        client.insist("a lock on all tables", lock_all).await;
        let reclaim = async |client: &mut Connection| {
            let reclaimed = Box::pin(reclaim_all(client)).await;
            reclaimed.map_err(|_| chaos::history::Outcome::Failed)
        };
        client.insist("reclaiming", reclaim).await;
        for table in TABLES {
            client.insist("a check", async |client| migrations::audit(client, table).await).await;
        }
        client.insist("an audit of the families", families::audit).await;
        client.close().await;
        for node in cluster.ids() {
            let mut client = Connection::new(&self.world, "last auditor", Some(node));
            client.insist("an audit of the bank", async |client| Box::pin(self.bank.audit(client)).await).await;
            client.close().await;
        }
        self.bank.operations()
    }
}

async fn audit_something(bank: &Bank, client: &mut Connection) -> Answer<()> {
    client.sql("SET lock_timeout = 1500").await?;
    let table = client.choose(&TABLES);
    match client.choose(&[0, 0, 1, 2]) {
        0 => bank.audit(client).await,
        1 => families::audit(client).await,
        _ => migrations::audit(client, table).await,
    }
}

/// Gives up what failed transactions have loaded, and empties it and all that was dropped, without waiting for the safe point.
async fn reclaim_all(client: &mut Connection) -> SqlResult<()> {
    let (node, process) = client.world.cluster.session(&mut client.random).await;
    let engine = client.world.engines.at(node, &process).await?;
    for _ in 0..2 {
        Box::pin(engine.reclaim(engine.client().timestamp().await?)).await?;
    }
    Ok(())
}
