//! `sharddb debug bundle`.
//!
//! Each query names its columns, so that none that is added later gets in unseen. Left out, since they may hold rows or secrets:
//! keys and bounds of shards, error messages, locations of backups, settings that are free text, and expressions of the schema.

use std::{
    fs::File,
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Subcommand;
use client::{ClientError, Connection, Limits, ResultSet};
use flate2::{Compression, write::GzEncoder};
use futures::{StreamExt, stream};
use meta::Clock;
use serde_json::{Map, Value, json};

use super::{CommandError, connection::Target};
use crate::clock::SystemClock;

/// Of one file, so that a bundle can still be attached to a report.
const LIMITS: Limits = Limits { rows: 100_000, bytes: 64 << 20 };
/// Time for one part. A bundle is wanted most when some of them hang.
const PART_TIME: Duration = Duration::from_secs(10);
/// Nodes whose metrics are fetched at once.
const FETCHES_MAX: usize = 16;

/// Pairs of a comment with a file's name and its query.
const QUERIES: &str = include_str!("bundle.sql");

/// Help with finding a fault.
#[derive(Clone, Debug, Subcommand)]
pub enum DebugCommand {
    /// Writes the cluster's state, metrics, schema and statements to an archive, without secrets or row data
    Bundle {
        #[command(flatten)]
        target: Target,
        /// The archive; it must not exist
        #[arg(long, default_value = "sharddb-debug.tar.gz", value_name = "FILE")]
        output: PathBuf,
    },
}

#[derive(Default)]
struct Bundle {
    files: Vec<(String, String)>,
    /// What is not in it, and why.
    missing: Vec<String>,
}

impl DebugCommand {
    /// Does it.
    #[boxed::future(?Send)]
    pub async fn run(&self) -> Result<(), CommandError> {
        let Self::Bundle { target, output } = self;
        let mut connection = target.open(None).await?;
        connection
            .query(&format!("{}; SET statement_timeout = {}", ResultSet::SETTINGS, PART_TIME.as_millis()))
            .await?;
        let mut bundle = Bundle::default();
        for (name, query) in QUERIES.split("-- ").filter_map(|part| part.split_once('\n')) {
            match bundle.add_rows(&mut connection, name, query).await {
                Ok(nodes) if name == "nodes.json" => bundle.add_metrics(&nodes).await?,
                Ok(_) => {}
                Err(error) => bundle.missing.push(format!("{name}: {error}")),
            }
        }
        let manifest = json!({"client_version": env!("CARGO_PKG_VERSION"), "missing": bundle.missing});
        bundle.files.push(("manifest.json".to_owned(), format!("{manifest:#}\n")));
        let failed = |error| CommandError::Given(format!("could not write \"{}\": {error}", output.display()));
        bundle.write(output).map_err(failed)?;
        bundle.missing.iter().try_for_each(|missing| writeln!(io::stderr(), "left out: {missing}"))?;
        Ok(writeln!(io::stdout(), "{}", output.display())?)
    }
}

impl Bundle {
    async fn add_rows(
        &mut self,
        connection: &mut Connection,
        name: &str,
        query: &str,
    ) -> Result<Vec<Map<String, Value>>, ClientError> {
        connection.ask(query).await?;
        let result = connection.read_answer(LIMITS).await?.into_last()?;
        let mut rows = result.objects();
        for text in rows.iter_mut().filter_map(|row| row.get_mut("query")) {
            *text = text.as_str().map(parser::redact).into();
        }
        self.missing.extend(result.truncated.then(|| format!("{name}: all but {} rows", rows.len())));
        self.files.push((name.to_owned(), format!("{:#}\n", json!(rows))));
        Ok(rows)
    }

    async fn add_metrics(&mut self, nodes: &[Map<String, Value>]) -> Result<(), CommandError> {
        let client = crate::system::http_client("http:")
            .timeout(PART_TIME)
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none());
        let client = &client.build().map_err(|error| CommandError::Given(error.to_string()))?;
        let fetches = nodes.iter().filter(|node| node["state"] != "gone").map(|node| async move {
            let text = async { client.get(metrics_url(node)).send().await?.error_for_status()?.text().await };
            (format!("metrics/node-{}.txt", node["node_id"]), text.await)
        });
        for (name, text) in stream::iter(fetches).buffered(FETCHES_MAX).collect::<Vec<_>>().await {
            match text {
                Ok(text) => self.files.push((name, text)),
                Err(error) => self.missing.push(format!("{name}: {error}")),
            }
        }
        Ok(())
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
        for (name, text) in &self.files {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(SystemClock::new().now_ms() / 1000);
            archive.append_data(&mut header, format!("sharddb-debug/{name}"), text.as_bytes())?;
        }
        archive.into_inner()?.finish().map(drop)
    }
}

/// A node that listens on all addresses is reached at the host that it advertises to the others.
fn metrics_url(node: &Map<String, Value>) -> String {
    let split = |column: &str| node[column].as_str().and_then(|address| address.rsplit_once(':')).unwrap_or_default();
    let (host, port) = split("http_address");
    let host = if matches!(host, "0.0.0.0" | "[::]") { split("rpc_address").0 } else { host };
    format!("http://{host}:{port}/metrics")
}
