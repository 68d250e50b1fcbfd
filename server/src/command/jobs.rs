//! Following jobs of placement, with a progress bar.

use std::{
    io::{self, IsTerminal, Write},
    time::Duration,
};

use serde::Serialize;
use tokio_postgres::Client;

use super::{connection::CommandError, table::list};

/// Pause between looks.
pub(super) const PAUSE: Duration = Duration::from_millis(200);

/// Characters of a bar.
const BAR_WIDTH: i64 = 30;

/// A row of `sharddb.jobs` or `sharddb.planned_jobs`.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Job {
    pub(super) job_id: Option<i64>,
    pub(super) what: String,
    pub(super) shard_id: Option<i64>,
    pub(super) other_shards: Vec<i64>,
    pub(super) from_nodes: Vec<i64>,
    pub(super) to_nodes: Vec<i64>,
    pub(super) state: String,
    pub(super) bytes: i64,
    pub(super) total_bytes: i64,
    pub(super) reason: String,
    pub(super) error: Option<String>,
}

impl Job {
    /// What it does, in a few words.
    pub(super) fn title(&self) -> String {
        let subject = self.shard_id.map_or_else(|| "meta group".to_owned(), |shard| format!("shard {shard}"));
        let nodes = |word: &str, nodes: &[i64]| {
            if nodes.is_empty() { String::new() } else { format!(" {word} {}", list(nodes)) }
        };
        let others = nodes(if self.what == "merge" { "with shard" } else { "off shard" }, &self.other_shards);
        format!(
            "{subject}: {}{others}{}{}",
            self.what,
            nodes("from node", &self.from_nodes),
            nodes("to node", &self.to_nodes)
        )
    }
}

async fn read(client: &Client, query: &str) -> Result<Vec<Job>, CommandError> {
    let job = |row: &tokio_postgres::Row| {
        Ok(Job {
            job_id: row.try_get(0)?,
            what: row.try_get(1)?,
            shard_id: row.try_get(2)?,
            other_shards: row.try_get(3)?,
            from_nodes: row.try_get(4)?,
            to_nodes: row.try_get(5)?,
            state: row.try_get(6)?,
            bytes: row.try_get(7)?,
            total_bytes: row.try_get(8)?,
            reason: row.try_get(9)?,
            error: row.try_get(10)?,
        })
    };
    client.query(query, &[]).await?.iter().map(job).collect()
}

/// Selects the jobs of placement: backups, restores and subscriptions have higher ids.
pub(super) const OF_PLACEMENT: &str = "job_id < 1000000000";

/// Running and recent jobs of placement, the oldest first.
pub(super) async fn jobs(client: &Client) -> Result<Vec<Job>, CommandError> {
    const QUERY: &str = "SELECT job_id, what, shard_id, other_shards, from_nodes, to_nodes, state, bytes, total_bytes, \
        reason, error FROM sharddb.jobs";
    read(client, &format!("{QUERY} WHERE {OF_PLACEMENT} ORDER BY job_id")).await
}

/// The jobs that would follow them.
pub(super) async fn planned(client: &Client) -> Result<Vec<Job>, CommandError> {
    const QUERY: &str = "SELECT NULL::bigint, what, shard_id, other_shards, from_nodes, to_nodes, 'planned', 0::bigint, \
        bytes, reason, NULL::text FROM sharddb.planned_jobs ORDER BY step";
    read(client, QUERY).await
}

/// A progress bar on stderr. Where that is no terminal, it prints a line for each tenth.
#[derive(Default)]
pub(super) struct Bar {
    tenths: Option<i64>,
}

impl Bar {
    pub(super) fn show(&mut self, (done, total): (i64, i64), label: &str) -> io::Result<()> {
        let part = |whole: i64| (whole * done / total.max(1)).clamp(0, whole);
        let (filled, is_new) = (part(BAR_WIDTH) as usize, self.tenths.replace(part(10)) != Some(part(10)));
        let line =
            format!("[{}{}] {:3}% {label}", "#".repeat(filled), " ".repeat(BAR_WIDTH as usize - filled), part(100));
        match io::stderr().is_terminal() {
            true => write!(io::stderr(), "\r\x1b[K{line}"),
            false if is_new => writeln!(io::stderr(), "{line}"),
            false => Ok(()),
        }
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        if self.tenths.is_some() && io::stderr().is_terminal() {
            // Nobody is left to be told when stderr is closed.
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}
