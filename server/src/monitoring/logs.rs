//! The log on stderr, and the audit log in a file of its own.
//!
//! Each event is one line, whatever a client has put into its fields.

use std::{
    fmt::Write as _,
    fs::File,
    io::{self, IsTerminal, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use serde::Deserialize;
use telemetry::AUDIT;
use tracing_subscriber::{
    EnvFilter,
    field::RecordFields,
    filter::Targets,
    fmt::{
        self, FormatFields,
        format::{DefaultFields, Writer},
    },
    prelude::*,
};

/// Bytes of an event's fields in the text format. An error of a user's function can have any length.
const FIELDS_BYTES_MAX: usize = 64 << 10;
/// Characters that JSON leaves as they are, and at which some readers split lines.
const UNICODE_LINE_ENDS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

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
        let stderr = match format {
            LogFormat::Text => {
                fmt::layer().with_ansi(io::stderr().is_terminal()).fmt_fields(OneLine).with_writer(io::stderr).boxed()
            }
            LogFormat::Json => {
                fmt::layer().json().flatten_event(true).with_writer(|| JsonLines::new(io::stderr())).boxed()
            }
        };
        let stderr = stderr.with_filter(filter.map_err(|error| format!("log: {error}"))?);
        let file = match audit {
            Some(path) => {
                Some(Arc::new(AuditFile { file: Mutex::new(JsonLines::new(open(path)?)), path: path.clone() }))
            }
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
            Ok(file) => audit.file.lock().out = file,
            Err(error) => tracing::error!(error, "the audit log stays where it was"),
        }
    }
}

/// The fields of the text format, with control characters escaped.
struct OneLine;

impl<'w> FormatFields<'w> for OneLine {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'w>, fields: R) -> std::fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escaped(&text))
    }
}

fn escaped(fields: &str) -> String {
    let kept = &fields[..fields.floor_char_boundary(FIELDS_BYTES_MAX)];
    let mut line = String::with_capacity(kept.len());
    for char in kept.chars() {
        match char.is_control() || UNICODE_LINE_ENDS.contains(&char) {
            true => line.extend(char.escape_default()),
            false => line.push(char),
        }
    }
    line.extend((kept.len() < fields.len()).then_some('…'));
    line
}

/// Takes a whole line of JSON with each write.
struct JsonLines<W> {
    out: W,
    /// The last write has failed, perhaps within its line. The next event must not be lost by joining that.
    is_torn: bool,
}

impl<W> JsonLines<W> {
    fn new(out: W) -> Self {
        Self { out, is_torn: false }
    }
}

impl<W: Write> Write for JsonLines<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut line = String::from(if self.is_torn { "\n" } else { "" });
        for char in String::from_utf8_lossy(bytes).chars() {
            match UNICODE_LINE_ENDS.contains(&char) {
                true => write!(line, "\\u{:04x}", u32::from(char)).map_err(io::Error::other)?,
                false => line.push(char),
            }
        }
        let written = self.out.write_all(line.as_bytes());
        self.is_torn = written.is_err();
        written.map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Unbuffered, so that a line is in the file before the client has its answer.
struct AuditFile {
    path: PathBuf,
    file: Mutex<JsonLines<File>>,
}

impl Write for &AuditFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.file.lock().write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn open(path: &Path) -> Result<File, String> {
    let opened = File::options().append(true).create(true).mode(0o600).open(path);
    opened.map_err(|error| format!("could not open the audit log \"{}\": {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_stay_on_one_bounded_line() {
        assert_eq!(escaped("é\nb\r\x1b[2K\u{2028}"), r"é\nb\r\u{1b}[2K\u{2028}");
        assert_eq!(escaped(&"é".repeat(FIELDS_BYTES_MAX)), "é".repeat(FIELDS_BYTES_MAX / 2) + "…");
    }

    #[test]
    fn a_torn_line_does_not_take_the_next_one_with_it() {
        let (mut full, mut roomy) = ([0; 3], [0; 12]);
        let mut lines = JsonLines::new(&mut full[..]);
        assert!(lines.write(b"\"torn\"\n").is_err());
        lines.out = &mut roomy[..];
        lines.write_all("\"a\u{2028}b\"\n".as_bytes()).expect("there is room");
        assert_eq!(&roomy, b"\n\"a\\u2028b\"\n");
    }
}
