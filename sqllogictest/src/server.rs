//! A server process of its own for the tests, on a temporary directory and free ports.

use std::{fs, io, net::SocketAddr, path::Path, process::Command};

use server_process::Process;
use tempfile::TempDir;

use crate::{Error, raw::Raw};

/// A running `sharddb start`, killed when dropped.
pub struct Server {
    // Before the directory, so that it ends before that is removed.
    _process: Process,
    _data: TempDir,
    sql: SocketAddr,
}

impl Server {
    /// Starts the binary and waits for its `ready`. It takes flags from the environment, such as `SHARDDB_ENGINE`.
    pub fn start(binary: &Path) -> Result<Self, Error> {
        let binary = server_process::binary(binary);
        Self::spawn(&binary).map_err(|error| Error::Server(format!("cannot start {}: {error}", binary.display())))
    }

    fn spawn(binary: &Path) -> io::Result<Self> {
        let data = tempfile::tempdir()?;
        let mut command = Command::new(binary);
        command
            .args(["start", "--sql-addr", "127.0.0.1:0", "--rpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"])
            // A file may give a role a password, and others go on connecting without one.
            .args(["--auth", "trust"])
            .arg("--data")
            .arg(data.path());
        let (process, banner) = Process::start(&mut command)?;
        copy_search_files(data.path())?;
        let server = Self { _process: process, _data: data, sql: banner.sql };
        // Results must not depend on when auto-analyze runs. A release without it refuses this, which is as good.
        server.session().query("alter system set autovacuum = off");
        Ok(server)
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
