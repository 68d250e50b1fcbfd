//! A server process of its own for the tests, on a temporary directory and free ports.

use std::{fs, io, net::SocketAddr, path::Path, process::Command, time::Duration};

use server_process::Process;
use tempfile::TempDir;

use crate::{
    Error,
    raw::{Raw, tags},
};

const REPLICATION_POLLS_MAX: u32 = 1200;
const REPLICATION_POLL: Duration = Duration::from_millis(100);

/// A running `sharddb start`, killed when dropped.
pub struct Server {
    // Before the directory, so that it ends before that is removed.
    _process: Process,
    _data: TempDir,
    sql: SocketAddr,
    rpc: String,
    /// The further nodes of its cluster.
    others: Vec<Server>,
}

impl Server {
    /// Starts the binary and waits for its `ready`. It takes flags from the environment, such as `SHARDDB_ENGINE`.
    pub fn start(binary: &Path) -> Result<Self, Error> {
        Self::start_cluster(binary, 1)
    }

    /// The same for a cluster, whose shards then have a replica on each node.
    pub(crate) fn start_cluster(binary: &Path, nodes: usize) -> Result<Self, Error> {
        let binary = server_process::binary(binary);
        let spawn = |join| {
            Self::spawn(&binary, join)
                .map_err(|error| Error::Server(format!("cannot start {}: {error}", binary.display())))
        };
        let mut first = spawn(None)?;
        // Results must not depend on when auto-analyze runs. A release without it refuses this, which is as good.
        first.session().query("alter system set autovacuum = off");
        first.others = (1..nodes).map(|_| spawn(Some(&first.rpc))).collect::<Result<_, _>>()?;
        let lacking = format!("SELECT FROM sharddb.shards WHERE cardinality(replicas) < {nodes}");
        for _ in 0..REPLICATION_POLLS_MAX {
            if nodes == 1 || !tags(&first.session().query(&lacking)).contains(['D', 'E']) {
                return Ok(first);
            }
            std::thread::sleep(REPLICATION_POLL);
        }
        Err(Error::Server("the shards have not come to all nodes".to_owned()))
    }

    fn spawn(binary: &Path, join: Option<&String>) -> io::Result<Self> {
        let data = tempfile::tempdir()?;
        let mut command = Command::new(binary);
        command
            .args(["start", "--sql-addr", "127.0.0.1:0", "--rpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"])
            // A file may give a role a password, and others go on connecting without one.
            .args(["--auth", "trust"])
            .args(join.into_iter().flat_map(|address| ["--join", address]))
            .arg("--data")
            .arg(data.path());
        let (process, banner) = Process::start(&mut command)?;
        copy_search_files(data.path())?;
        let rpc = banner.lines.iter().find_map(|line| line.trim().strip_prefix("rpc"));
        let rpc = rpc.ok_or_else(|| io::Error::other("its banner has no rpc address"))?.trim().to_owned();
        Ok(Self { _process: process, _data: data, sql: banner.sql, rpc, others: Vec::new() })
    }

    /// The SQL port of each node.
    pub(crate) fn ports(&self) -> Vec<u16> {
        [self].into_iter().chain(&self.others).map(|node| node.sql.port()).collect()
    }

    pub(crate) fn session(&self) -> Raw {
        Raw::session(self.sql)
    }

    /// How tokio-postgres reaches it.
    pub fn address(&self) -> String {
        format!("host=127.0.0.1 port={} user=postgres dbname=postgres", self.sql.port())
    }
}

/// Files of dictionaries with the names of PostgreSQL's samples, which answer the same for the words in the corpus.
fn copy_search_files(data: &Path) -> io::Result<()> {
    let (from, to) = (Path::new(env!("CARGO_MANIFEST_DIR")).join("tsearch_data"), data.join("tsearch_data"));
    fs::create_dir_all(&to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}
