//! A `sharddb` process for a test; it ends with the test.

use std::{
    io::Read,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    sync::Arc,
};

use server_process::Banner;
use tempfile::TempDir;

use crate::ports;

/// A data directory that is removed when nobody uses it any more.
pub(crate) type Directory = Arc<TempDir>;

pub(crate) fn directory() -> Directory {
    Arc::new(tempfile::tempdir().expect("a temporary directory"))
}

/// A running server with free ports.
pub(crate) struct Process {
    child: server_process::Process,
    directory: Directory,
    /// What it said before `ready`.
    pub(crate) banner: Vec<String>,
    pub(crate) sql: SocketAddr,
    pub(crate) http: SocketAddr,
}

/// The command without any settings of the test's own environment.
pub(crate) fn command() -> Command {
    let mut command = Command::new(server_process::binary(env!("CARGO_BIN_EXE_sharddb")));
    server_process::clear_settings(&mut command);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Arguments that start a server in a directory, on ports that stay reserved when it stops.
pub(crate) fn start_arguments(data: &Path) -> Vec<String> {
    let data = data.to_str().expect("a path in UTF-8");
    let (sql, rpc, http) = (ports::reserve(), ports::reserve(), ports::reserve());
    let arguments: [&str; 11] =
        ["start", "--data", data, "--sql-addr", &sql, "--rpc-addr", &rpc, "--http-addr", &http, "--cache-mb", "64"];
    arguments.map(str::to_owned).to_vec()
}

impl Process {
    pub(crate) fn start() -> Self {
        Self::start_with(directory(), &[])
    }

    /// Starts with further arguments.
    pub(crate) fn start_with(directory: Directory, arguments: &[&str]) -> Self {
        let mut command = command();
        command.args(start_arguments(&data(&directory))).args(arguments);
        Self::spawn(command, directory)
    }

    /// Starts a prepared command and waits until it is ready.
    pub(crate) fn spawn(mut command: Command, directory: Directory) -> Self {
        let (child, Banner { lines: banner, sql, http }) =
            server_process::Process::start(&mut command).expect("a server");
        Self { child, directory, banner, sql, http }
    }

    /// Where its data is.
    pub(crate) fn data(&self) -> PathBuf {
        data(&self.directory)
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Bytes by a line of its status in /proc, such as `VmRSS`. One that has ended has none.
    pub(crate) fn memory_bytes(&self, name: &str) -> Option<usize> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.id())).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        line.trim().trim_end_matches(" kB").parse().ok().map(|kilobytes: usize| kilobytes << 10)
    }

    /// Sends a signal by name. The shell's own command does it: a small system has no other.
    pub(crate) fn signal(&self, name: &str) {
        let sent = Command::new("sh").args(["-c", &format!("kill -{name} {}", self.id())]).status();
        assert!(sent.expect("the shell starts").success());
    }

    /// Waits for the end.
    pub(crate) fn wait(mut self) -> (ExitStatus, Directory) {
        let status = self.child.wait().expect("it has ended");
        (status, Arc::clone(&self.directory))
    }

    /// Stops in order and starts again on the same data.
    pub(crate) fn restart(self) -> Self {
        self.signal("TERM");
        let (status, directory) = self.wait();
        assert!(status.success(), "{status}");
        Self::start_with(directory, &[])
    }
}

/// The data directory inside a temporary one.
pub(crate) fn data(directory: &Directory) -> PathBuf {
    directory.path().join("data")
}

/// Runs a command that is to fail; answers what it said on stderr.
pub(crate) fn refusal(mut command: Command) -> String {
    let mut child = command.spawn().expect("the binary starts");
    let mut said = String::new();
    child.stderr.take().expect("its errors are piped").read_to_string(&mut said).expect("text");
    let status = child.wait().expect("it has ended");
    assert!(!status.success(), "it started: {said}");
    said
}

/// Says why a test checks nothing on this machine.
pub(crate) fn skip(reason: &str) {
    use std::io::Write;
    // Past the harness, which captures only the printing macros.
    writeln!(std::io::stderr(), "SKIPPED: {reason}").expect("stderr is open");
}
