//! How the Rust tests start a `sharddb` process: which binary, with what environment, and when it is ready.
//!
//! Does not: choose flags or make directories; that is up to each suite.

use std::{
    io::{self, BufRead, BufReader},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
};

/// The binary that `SHARDDB_TEST_SERVER` names, such as an optimised one, or else the one built with the tests.
pub fn binary(built: impl AsRef<Path>) -> PathBuf {
    std::env::var_os("SHARDDB_TEST_SERVER").map_or_else(|| built.as_ref().to_owned(), PathBuf::from)
}

/// Keeps the variables of the test's own environment from setting the server's flags.
pub fn clear_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("SHARDDB_")) {
        command.env_remove(name);
    }
}

/// A process that is killed when this is dropped.
pub struct Process(Child);

impl Process {
    /// Runs a `sharddb start` and waits for its `ready`. Its log goes to the test's own standard error.
    pub fn start(command: &mut Command) -> io::Result<(Self, Banner)> {
        let mut process = Self(command.stdout(Stdio::piped()).stderr(Stdio::inherit()).spawn()?);
        let banner = Banner::read(BufReader::new(process.0.stdout.take().expect("its output is piped")))?;
        Ok((process, banner))
    }

    pub fn id(&self) -> u32 {
        self.0.id()
    }

    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.wait()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _gone = self.0.kill();
        let _reaped = self.0.wait();
    }
}

/// What a server prints before `ready`.
pub struct Banner {
    pub lines: Vec<String>,
    pub sql: SocketAddr,
    pub http: SocketAddr,
}

impl Banner {
    fn read(output: impl BufRead) -> io::Result<Self> {
        let mut lines = Vec::new();
        for line in output.lines() {
            let line = line?;
            if line == "ready" {
                return Ok(Self { sql: address(&lines, "sql")?, http: address(&lines, "http")?, lines });
            }
            lines.push(line);
        }
        Err(io::Error::other("it ended before it was ready"))
    }
}

fn address(banner: &[String], name: &str) -> io::Result<SocketAddr> {
    let line = banner.iter().find(|line| line.trim_start().starts_with(name));
    let address = line.and_then(|line| line.split(['@', '/', ' ']).find_map(|part| part.parse().ok()));
    address.ok_or_else(|| io::Error::other(format!("its banner has no {name} address")))
}
