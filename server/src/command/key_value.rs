//! `sharddb kv export` and `sharddb kv ingest`.

use std::{
    fmt::Display,
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use clap::{Args, Subcommand};
use kv_api::{Access, BATCH_ENTRIES_MAX, MESSAGE_BYTES_MAX, Range, Status, Store, check_entry, v1::Entry};
use serde::{Deserialize, Serialize};

use super::connection::{CommandError, Target};

/// Well above the line of the largest entry.
const LINE_BYTES_MAX: usize = MESSAGE_BYTES_MAX;
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// What is done with a key-value shard.
#[derive(Clone, Debug, Subcommand)]
pub enum KvCommand {
    /// Writes a key range, as of one moment, to a new file
    Export(Export),
    /// Puts all entries of such a file, or none
    Ingest(Ingest),
}

#[derive(Args, Clone, Debug)]
pub struct Export {
    /// The id that NewShard has answered
    shard: u64,
    /// The file, which must not exist
    #[arg(long, value_name = "FILE")]
    to: PathBuf,
    /// The first key, as text or as \x and hexadecimal digits
    #[arg(long, value_name = "KEY", value_parser = parse_key)]
    start: Option<Bytes>,
    /// The first key after the range
    #[arg(long, value_name = "KEY", value_parser = parse_key)]
    end: Option<Bytes>,
    #[command(flatten)]
    target: Target,
}

#[derive(Args, Clone, Debug)]
pub struct Ingest {
    /// The id that NewShard has answered
    shard: u64,
    /// The file
    #[arg(long, value_name = "FILE")]
    from: PathBuf,
    #[command(flatten)]
    target: Target,
}

/// A line of the file: an entry in the JSON form of Protocol Buffers.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Line {
    key: String,
    #[serde(default)]
    value: String,
    #[serde(default, alias = "index_keys", skip_serializing_if = "Vec::is_empty")]
    index_keys: Vec<String>,
}

impl Line {
    fn of(entry: &Entry) -> Self {
        let encode = |bytes: &Bytes| BASE64_STANDARD.encode(bytes);
        Self {
            key: encode(&entry.key),
            value: encode(&entry.value),
            index_keys: entry.index_keys.iter().map(encode).collect(),
        }
    }

    fn parse(text: &[u8]) -> Result<Entry, String> {
        let line: Self =
            serde_json::from_slice(text).map_err(|error| format!("not an entry in JSON and UTF-8 ({error})"))?;
        let decode = |text: &String| {
            BASE64_STANDARD.decode(text).map(Bytes::from).map_err(|error| format!("not base64 ({error})"))
        };
        let index_keys = line.index_keys.iter().map(decode).collect::<Result<_, _>>()?;
        let entry = Entry { key: decode(&line.key)?, value: decode(&line.value)?, index_keys };
        check_entry(&entry).map(|()| entry).map_err(|status| status.message().to_owned())
    }
}

fn parse_key(text: &str) -> Result<Bytes, &'static str> {
    let Some(digits) = text.strip_prefix("\\x") else { return Ok(text.to_owned().into()) };
    let digit = |digit: &u8| char::from(*digit).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(&pair[0])? * 16 + digit(pair.get(1)?)?).ok();
    digits.as_bytes().chunks(2).map(byte).collect::<Option<_>>().ok_or("pairs of hexadecimal digits must follow \\x")
}

impl From<Status> for CommandError {
    fn from(status: Status) -> Self {
        Self::Server(status.message().to_owned())
    }
}

fn file_error(file: &Path, reason: impl Display) -> CommandError {
    CommandError::Given(format!("\"{}\": {reason}", file.display()))
}

impl KvCommand {
    /// Does it.
    #[boxed::future]
    pub async fn run(&self) -> Result<(), CommandError> {
        let (done, entries) = match self {
            Self::Export(export) => ("exported", export.run().await?),
            Self::Ingest(ingest) => ("ingested", ingest.run().await?),
        };
        Ok(writeln!(io::stdout(), "entries {done}: {entries}")?)
    }
}

impl Export {
    async fn run(&self) -> Result<usize, CommandError> {
        if self.to.exists() {
            return Err(file_error(&self.to, "the file exists"));
        }
        let failed = |error: io::Error| file_error(&self.to, error);
        // It gets its name once it is whole, since a file that is cut off between two lines looks complete.
        let partial = tempfile::NamedTempFile::new_in(self.to.parent().unwrap_or(Path::new("."))).map_err(failed)?;
        let (mut out, mut count) = (BufWriter::new(partial), 0);
        let [start, end] = [&self.start, &self.end].map(|key| key.clone().unwrap_or_default());
        let mut range = Range { start, end, index_key: None };
        let mut store = Store::new(self.target.open(None).await?).await?;
        store.begin(self.shard, Access::Read).await?;
        loop {
            let page = store.page(self.shard, &range, 0).await?;
            for entry in &page.entries {
                serde_json::to_writer(&mut out, &Line::of(entry)).map_err(|error| failed(error.into()))?;
                writeln!(out).map_err(failed)?;
            }
            count += page.entries.len();
            range.start = page.next_key;
            if range.start.is_empty() {
                break;
            }
        }
        store.commit().await?;
        let whole = out.into_inner().map_err(|error| failed(error.into()))?;
        whole.as_file().sync_all().map_err(failed)?;
        whole.persist_noclobber(&self.to).map_err(|error| failed(error.error))?;
        Ok(count)
    }
}

impl Ingest {
    async fn run(&self) -> Result<usize, CommandError> {
        let mut file = BufReader::new(File::open(&self.from).map_err(|error| file_error(&self.from, error))?);
        let mut store = Store::new(self.target.open(None).await?).await?;
        store.begin(self.shard, Access::Write).await?;
        let (mut batch, mut bytes, mut count) = (Vec::new(), 0, 0);
        for number in 1_u64.. {
            let failed =
                |reason: String| file_error(&self.from, format!("line {number}: {reason}; nothing was written"));
            let mut line = Vec::new();
            let read = file.by_ref().take(LINE_BYTES_MAX as u64).read_until(b'\n', &mut line);
            match read.map_err(|error| failed(error.to_string()))? {
                0 => break,
                LINE_BYTES_MAX => return Err(failed(format!("it has {LINE_BYTES_MAX} bytes or more"))),
                length => bytes += length,
            }
            let text = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&line).trim_ascii();
            if !text.is_empty() {
                batch.push(Line::parse(text).map_err(failed)?);
                count += 1;
            }
            if batch.len() == BATCH_ENTRIES_MAX || bytes >= MESSAGE_BYTES_MAX {
                store.put(self.shard, &std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        store.put(self.shard, &batch).await?;
        store.commit().await?;
        Ok(count)
    }
}
