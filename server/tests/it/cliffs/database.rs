//! A server with the cliff finder's tables, and the number of rows that statements read from them.
//!
//! The count is that of `pg_stat_user_tables`. It includes the rows that a shard reads and filters away, but a shard reports
//! them only when its fragment ends: one that the query abandons is not counted.

use super::workload::{self, Statement, Values};
use crate::{
    process::Process,
    protocol::server::{done, row, value},
    raw::{Answer, Raw, bind, execute, parse},
};

const ROWS_READ: &str = "SELECT sum(seq_tup_read + coalesce(idx_tup_fetch, 0)) FROM pg_stat_user_tables";

/// A timeout cuts short a statement that does work for every row of a table. If it has not read enough by then to be judged,
/// it runs again with the next one. The last, hundreds of times what a shape needs, keeps the test from hanging.
const TIMEOUTS_MS: [u64; 3] = [500, 2_000, 10_000];

const QUERY_CANCELED: &str = "57014";

const INT4: u32 = 23;
const UNSPECIFIED: u32 = 0;

/// Bytes that follow a column's name in a RowDescription.
const COLUMN_DETAILS_BYTES: usize = 18;

/// How a shape ended.
#[derive(Debug)]
pub(super) enum Outcome {
    /// It read this many rows.
    Read(u64),
    /// It was cut short before its rows were counted.
    Unfinished,
    Failed(String),
}

pub(super) struct Database {
    process: Process,
    /// A session without a timeout, for all but the shapes.
    session: Raw,
    /// Rows of the largest table.
    rows: u64,
}

impl Database {
    /// Starts a server and loads the tables, without statistics.
    pub(super) fn load(rows: u64, shards: u32) -> Self {
        let process = Process::start();
        let mut session = Raw::session(process.sql);
        if shards > 1 {
            done(&session.query(&format!("SET sharddb.default_shards = {shards}")));
        }
        for statement in workload::schema(rows) {
            done(&session.query(&statement));
        }
        Self { process, session, rows }
    }

    pub(super) fn analyze(&mut self) {
        done(&self.session.query("ANALYZE"));
    }

    pub(super) fn values(&mut self, seed: u64) -> Values {
        let answers = self.session.query(&workload::values_query(self.rows, seed));
        done(&answers);
        let description = answers.iter().find(|answer| answer.tag == b'T').expect("a description");
        let data = answers.iter().find(|answer| answer.tag == b'D').expect("a row");
        let texts = row(data).into_iter().map(|bytes| String::from_utf8(bytes.expect("not NULL")).expect("text"));
        column_names(description).into_iter().zip(texts).collect()
    }

    /// Counts the rows that some statements read. A count above `enough` may be that of a run that was cut short.
    pub(super) fn measure(&mut self, statements: &[Statement], enough: u64) -> Outcome {
        for timeout_ms in TIMEOUTS_MS {
            match self.run(statements, timeout_ms) {
                (_, Some(error)) if !error.starts_with(QUERY_CANCELED) => return Outcome::Failed(error),
                (rows, timeout) if timeout.is_none() || rows > enough => return Outcome::Read(rows),
                _ => {}
            }
        }
        Outcome::Unfinished
    }

    /// Runs statements up to the first error, in a session of their own so that an error leaves nothing behind.
    fn run(&mut self, statements: &[Statement], timeout_ms: u64) -> (u64, Option<String>) {
        let mut session = Raw::session(self.process.sql);
        done(&session.query(&format!("SET statement_timeout = {timeout_ms}")));
        let before = self.rows_read();
        let error = statements.iter().find_map(|statement| error_of(&send(&mut session, statement)));
        (self.rows_read() - before, error)
    }

    fn rows_read(&mut self) -> u64 {
        let answers = self.session.query(ROWS_READ);
        done(&answers);
        value(&answers).expect("a sum").parse().expect("a number")
    }
}

fn send(session: &mut Raw, statement: &Statement) -> Vec<Answer> {
    let Some(parameters) = &statement.parameters else { return session.query(&statement.sql) };
    let types: Vec<u32> =
        parameters.iter().map(|text| if workload::is_integer(text) { INT4 } else { UNSPECIFIED }).collect();
    let texts: Vec<Option<&[u8]>> = parameters.iter().map(|text| Some(text.as_bytes())).collect();
    let messages = [parse("", &statement.sql, &types), bind("", "", &texts), execute("", 0)].concat();
    session.batch(&[messages.as_slice()])
}

/// The SQLSTATE and message of the first error.
fn error_of(answers: &[Answer]) -> Option<String> {
    let error = answers.iter().find(|answer| answer.tag == b'E')?;
    Some(format!("{} {}", error.error().1, error.field(b'M').unwrap_or_default()))
}

fn column_names(description: &Answer) -> Vec<String> {
    let mut names = Vec::new();
    let mut rest = &description.body[2..];
    while let Some(end) = rest.iter().position(|byte| *byte == 0) {
        names.push(String::from_utf8_lossy(&rest[..end]).into_owned());
        rest = &rest[end + 1 + COLUMN_DETAILS_BYTES..];
    }
    names
}
