//! The log on stderr, and the audit log in a file of its own.

use std::{
    fs::File,
    io::{self, IsTerminal, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use serde::Deserialize;
use telemetry::AUDIT;
use tracing_subscriber::{EnvFilter, filter::Targets, fmt, prelude::*};

/// The form of the log's lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogFormat {
    /// For people
    #[default]
    Text,
    /// An object on each line
    Json,
}

/// What is logged, and where.
#[derive(Clone, Debug)]
pub struct LogOptions {
    pub rules: String,
    pub format: LogFormat,
    pub audit: Option<PathBuf>,
}

/// The logs of this process.
pub struct Logs(Option<Arc<AuditFile>>);

impl Logs {
    /// Starts logging. A plain level does not mean the consensus library, which tells of each of its steps.
    pub fn start(LogOptions { rules, format, audit }: &LogOptions) -> Result<Self, String> {
        let quiet = if rules.contains(['=', ',']) { "" } else { ",openraft=error" };
        let filter = EnvFilter::builder().parse(format!("{rules}{quiet},{AUDIT}=off"));
        let stderr = fmt::layer().with_writer(io::stderr);
        let stderr = match format {
            LogFormat::Text => stderr.with_ansi(io::stderr().is_terminal()).boxed(),
            LogFormat::Json => stderr.json().flatten_event(true).boxed(),
        };
        let stderr = stderr.with_filter(filter.map_err(|error| format!("log: {error}"))?);
        let file = match audit {
            Some(path) => Some(Arc::new(AuditFile { file: Mutex::new(open(path)?), path: path.clone() })),
            None => None,
        };
        let audit = file.clone().map(|file| {
            let lines = fmt::layer().json().flatten_event(true).with_level(false).with_target(false);
            let lines = lines.with_writer(file).log_internal_errors(true);
            lines.with_filter(Targets::new().with_target(AUDIT, tracing::Level::INFO))
        });
        // An absent layer has no filter, so events that nobody wants would no longer be skipped at their call sites.
        match (tracing_subscriber::registry().with(stderr), audit) {
            (logs, Some(audit)) => logs.with(audit).init(),
            (logs, None) => logs.init(),
        }
        Ok(Self(file))
    }

    /// Opens the audit log again, which may have been rotated.
    pub fn reopen(&self) {
        let Some(audit) = &self.0 else { return };
        match open(&audit.path) {
            Ok(file) => *audit.file.lock() = file,
            Err(error) => tracing::error!(error, "the audit log stays where it was"),
        }
    }
}

/// Unbuffered, so that a line is in the file before the client has its answer.
struct AuditFile {
    path: PathBuf,
    file: Mutex<File>,
}

impl Write for &AuditFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.file.lock().write_all(line).map(|()| line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn open(path: &Path) -> Result<File, String> {
    let opened = File::options().append(true).create(true).mode(0o600).open(path);
    opened.map_err(|error| format!("could not open the audit log \"{}\": {error}", path.display()))
}
