//! An operator who splits, merges or moves a random shard every second.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use tokio_postgres::Client;

use crate::session::{Errors, Failure, Session, Stage, within};

/// Between two orders.
const PAUSE: Duration = Duration::from_secs(1);

/// Orders that are tried each time, until one is not refused.
const TRIES: usize = 5;

/// With fewer shards it does not merge, and with more it does not split.
const SHARDS: std::ops::Range<usize> = 8..40;

/// The kinds of job that a run must have seen to their end. A cluster without a spare node has no moves.
const KINDS: [&str; 2] = ["split", "merge"];

/// How many ordered jobs of each kind were done.
pub(crate) type Done = BTreeMap<String, usize>;

/// Gives orders until it is stopped. Any of them may be refused or fail: nodes are down, or the shard has another job.
pub(crate) async fn run(nodes: Arc<Vec<SocketAddr>>, seed: u64, stop: Arc<AtomicBool>) -> Done {
    let (count, mut rng) = (nodes.len() as i64, StdRng::seed_from_u64(seed));
    let (mut session, mut seen) = (Session::new(nodes, 0, Errors::default()), BTreeMap::new());
    while !stop.load(Ordering::Relaxed) {
        let next = tokio::time::Instant::now() + PAUSE;
        let client = session.client().await;
        let outcome = async {
            seen.extend(events(client).await?);
            for _ in 0..TRIES {
                if order(client, count, &mut rng).await? {
                    break;
                }
            }
            Ok(())
        };
        if let Err(failure) = outcome.await {
            session.failed(&failure, Stage::Statement);
        }
        tokio::time::sleep_until(next).await;
    }
    let mut done = Done::new();
    seen.into_values().for_each(|what| *done.entry(what).or_default() += 1);
    done
}

/// The kinds of job of which none was done, so that the run says nothing about them.
pub(crate) fn missing(done: &Done) -> impl Iterator<Item = &'static str> {
    KINDS.into_iter().filter(|kind| !done.contains_key(*kind))
}

async fn events(client: &Client) -> Result<Vec<(i64, String)>, Failure> {
    let sql = "SELECT event_id, what FROM sharddb.events WHERE outcome = 'done' AND reason LIKE 'an operator%'";
    Ok(within(client.query(sql, &[])).await?.iter().map(|row| (row.get(0), row.get(1))).collect())
}

/// Answers whether the order was accepted.
async fn order(client: &Client, nodes: i64, rng: &mut StdRng) -> Result<bool, Failure> {
    let sql = "SELECT shard_id, replicas FROM sharddb.shards WHERE table_name IS NOT NULL AND end_key IS NOT NULL";
    let shards = within(client.query(sql, &[])).await?;
    let Some(row) = shards.choose(rng) else { return Ok(false) };
    let (shard, replicas): (i64, Vec<i64>) = (row.get(0), row.get(1));
    let spare: Vec<i64> = (1..=nodes).filter(|node| !replicas.contains(node)).collect();
    let order = match (replicas.choose(rng), spare.choose(rng)) {
        (Some(from), Some(to)) if rng.random_ratio(1, 3) => format!("MOVE SHARD {shard} FROM NODE {from} TO NODE {to}"),
        _ if shards.len() < SHARDS.start || (shards.len() < SHARDS.end && rng.random()) => {
            format!("SPLIT SHARD {shard}")
        }
        _ => format!("MERGE SHARD {shard}"),
    };
    within(async {
        match client.batch_execute(&format!("ALTER SYSTEM {order}")).await {
            Err(error) if error.as_db_error().is_some() => Ok(false),
            outcome => outcome.map(|()| true),
        }
    })
    .await
}
