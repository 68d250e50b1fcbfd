//! Parses the data of COPY FROM on several threads.
//!
//! The session finds where records end, and other threads convert their fields. Rows and the first error come in the order of the
//! data, though possibly only after more of it has arrived.

use std::collections::VecDeque;

use copy::Reader;
use functions::EvalContext;
use sql_error::{SqlError, SqlResult};
use tokio::{runtime::Handle, task::JoinHandle};
use types::{Datum, SqlType, datetime::Now};

/// Bytes of data that one thread parses at once. A longer record is parsed by the session.
const PART_BYTES_MAX: usize = 128 << 10;
/// Lines that the session parses itself, so that a small COPY wakes no thread.
const SERIAL_LINES: u64 = 2000;
/// Parts under way for each processor, and in all.
const PARTS_PER_PROCESSOR: usize = 2;
const PARTS_MAX: usize = 32;

/// Rows with their lines. An error is the last.
type Parsed = Vec<SqlResult<(u64, Vec<Datum>)>>;

pub(super) struct CopyParser {
    pub(super) reader: Reader,
    ready: <Parsed as IntoIterator>::IntoIter,
    /// In the order of the data, behind the rows that are ready and before what the reader has.
    parts: VecDeque<JoinHandle<Parsed>>,
    parts_max: usize,
}

impl CopyParser {
    /// It may not read ahead where a trigger may create what the next row names.
    pub(super) fn new(reader: Reader, types: &[SqlType], may_read_ahead: bool) -> Self {
        let processors = Handle::current().metrics().num_workers();
        // A user's type may hold a domain, whose checks run as a part of the statement.
        let is_parallel =
            may_read_ahead && processors > 1 && !types.iter().any(|sql_type| sql_type.declared().is_user_defined());
        let parts_max = if is_parallel { PARTS_MAX.min(PARTS_PER_PROCESSOR * processors) } else { 0 };
        Self { reader, ready: Vec::new().into_iter(), parts: VecDeque::new(), parts_max }
    }

    /// The next row with its line; `None` at the end, or when more data is wanted.
    pub(super) async fn next_row(&mut self, eval: &EvalContext) -> SqlResult<Option<(u64, Vec<Datum>)>> {
        let now = Now(eval.transaction_time);
        loop {
            if let Some(row) = self.ready.next() {
                return row.map(Some);
            }
            while self.parts.len() < self.parts_max
                && self.reader.line() >= SERIAL_LINES
                && let Some(mut part) = self.reader.split_off(PART_BYTES_MAX)
            {
                let format = eval.format.clone();
                self.parts.push_back(tokio::task::spawn_blocking(move || {
                    let mut parsed = Parsed::new();
                    while parsed.last().is_none_or(Result::is_ok)
                        && let Some(row) = part.next_row(&format, now).transpose()
                    {
                        parsed.push(row.map(|row| (part.line(), row)));
                    }
                    parsed
                }));
            }
            if (1..self.parts_max).contains(&self.parts.len()) && self.reader.is_regular() {
                return Ok(None);
            }
            let Some(part) = self.parts.pop_front() else {
                return Ok(self.reader.next_row(&eval.format, now)?.map(|row| (self.reader.line(), row)));
            };
            self.ready = part.await.map_err(|error| SqlError::internal(error.to_string()))?.into_iter();
        }
    }
}
