//! A server process of its own for the tests, on a temporary directory and free ports.

use std::{
    fs,
    io::{self, BufRead, BufReader},
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use tempfile::TempDir;

use crate::{Error, raw::Raw};

/// A running `sharddb start`, killed when dropped.
pub struct Server {
    process: Child,
    port: u16,
    data: TempDir,
}

impl Server {
    /// Starts the binary and waits for its `ready`. `SHARDDB_TEST_SERVER` names another one, such as an optimised build.
    pub fn start(binary: &Path) -> Result<Self, Error> {
        let binary = std::env::var_os("SHARDDB_TEST_SERVER").map_or_else(|| binary.to_owned(), PathBuf::from);
        Self::spawn(&binary).map_err(|error| Error::Server(format!("cannot start {}: {error}", binary.display())))
    }

    fn spawn(binary: &Path) -> io::Result<Self> {
        let data = tempfile::tempdir()?;
        let process = Command::new(binary)
            .args(["start", "--sql-addr", "127.0.0.1:0", "--rpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"])
            // A file may give a role a password, and others go on connecting without one.
            .args(["--auth", "trust"])
            .arg("--data")
            .arg(data.path())
            .stdout(Stdio::piped())
            .spawn()?;
        // Built first, so that a failure from here on kills the process.
        let mut server = Self { process, port: 0, data };
        server.port = wait_for_ready(&mut server.process)?;
        copy_search_files(server.data.path())?;
        // Results must not depend on when auto-analyze runs. A release without it refuses this, which is as good.
        server.session().query("alter system set autovacuum = off");
        Ok(server)
    }

    pub(crate) fn session(&self) -> Raw {
        Raw::session(SocketAddr::from((Ipv4Addr::LOCALHOST, self.port)))
    }

    /// How tokio-postgres reaches it.
    pub fn address(&self) -> String {
        format!("host=127.0.0.1 port={} user=postgres dbname=postgres", self.port)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Already gone is fine.
        let _gone = self.process.kill();
        let _reaped = self.process.wait();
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

/// Reads the banner up to its last line and answers the SQL port of the connection string.
fn wait_for_ready(process: &mut Child) -> io::Result<u16> {
    let stdout = process.stdout.take().expect("stdout is piped");
    let mut port: Option<u16> = None;
    for line in BufReader::new(stdout).lines() {
        let line = line?;
        if let Some((_, rest)) = line.split_once("postgresql://") {
            let address = rest.split(['/', '?', ' ']).next().unwrap_or_default();
            port = address.rsplit(':').next().and_then(|port| port.parse().ok());
        }
        if line == "ready" {
            return port.ok_or_else(|| io::Error::other("its banner names no SQL port"));
        }
    }
    Err(io::Error::other("it ended before it was ready"))
}
