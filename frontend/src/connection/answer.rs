//! From a statement's outcome to messages.

use std::pin::pin;

use bytes::BytesMut;
use plan::Field;
use session::{CommandTag, Outcome, RowBatch};
use sql_error::SqlResult;

use super::{Connection, Stop, portal::Rows, wait::watch};
use crate::{
    encoding::encode_rows,
    metrics::metrics,
    rows::{ArrowRows, Formats, RowWriter},
    socket::OUTPUT_BYTES,
    wire,
};

/// How a stream of rows has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// All rows are answered; how many in this run.
    Complete(u64),
    /// The limit was reached.
    Suspended,
}

/// Rows written between two looks at the size of the output. A row is mostly far below a kilobyte.
const ROWS_AT_ONCE: usize = 64;

impl Connection {
    /// Answers the outcome of a simple query's statement, all but the CommandComplete; `None` for an empty statement.
    pub(super) async fn answer(&mut self, outcome: Outcome) -> Result<Option<CommandTag>, Stop> {
        match outcome {
            Outcome::Rows { fields, rows: stream } => {
                let formats = Formats::all(stream.is_binary());
                let start = self.socket.output.len();
                wire::row_description(&mut self.socket.output, &mut self.description, &fields, |_| stream.is_binary());
                self.encode_since(start)?;
                let mut rows = Rows { fields, stream, partial: None };
                self.rows(&mut rows, &formats, None).await?;
                Ok(Some(rows.stream.tag()))
            }
            Outcome::Command(tag) => Ok(Some(tag)),
            Outcome::CopyIn(copy) => Box::pin(self.copy_in(copy)).await.map(Some),
            Outcome::CopyOut(copy) => Box::pin(self.copy_out(*copy)).await.map(Some),
            Outcome::Empty => Ok(None),
        }
    }

    /// Writes rows up to a limit, sending the output whenever it is long.
    pub(super) async fn rows(
        &mut self,
        rows: &mut Rows,
        formats: &Formats,
        limit: Option<u64>,
    ) -> Result<Progress, Stop> {
        let mut sent = 0;
        loop {
            let (batch, mut from) = match rows.partial.take() {
                Some(partial) => partial,
                None => match watch(&mut self.socket, &self.control, pin!(rows.stream.next())).await?? {
                    Some(batch) => (batch, 0),
                    None => return Ok(Progress::Complete(sent)),
                },
            };
            while from < batch.rows() {
                let left = limit.map_or(u64::MAX, |limit| limit - sent);
                if left == 0 {
                    rows.partial = Some((batch, from));
                    return Ok(Progress::Suspended);
                }
                let until = batch.rows().min(from.saturating_add(usize::try_from(left).unwrap_or(usize::MAX)));
                let written = self.write_batch(&rows.fields, formats, &batch, from..until)?;
                from += written;
                sent += written as u64;
                metrics().rows_sent.add(written as u64);
                self.bound_output().await?;
            }
            if limit == Some(sent) {
                return Ok(Progress::Suspended);
            }
        }
    }

    /// Writes rows of a batch until the output is long; answers how many.
    fn write_batch(
        &mut self,
        fields: &[Field],
        formats: &Formats,
        batch: &RowBatch,
        range: std::ops::Range<usize>,
    ) -> SqlResult<usize> {
        let out = &mut self.socket.output;
        let (start, settings) = (out.len(), self.session.format());
        let mut writer = RowWriter { fields, formats, settings, scratch: &mut self.scratch };
        let written = match batch {
            RowBatch::Datums(rows) => write_rows(range, out, |row, out| writer.datums(&rows[row], out)),
            RowBatch::Arrow(batch) => {
                let rows = ArrowRows::new(fields, batch)?;
                write_rows(range, out, |row, out| writer.arrow(&rows, row, out))
            }
        };
        encode_rows(out, start, (fields, formats), settings)?;
        written
    }

    /// CommandComplete.
    #[inline]
    pub(super) fn complete(&mut self, tag: CommandTag) {
        if matches!(tag, CommandTag::Named("SET" | "RESET" | "ROLLBACK")) {
            self.session.follow_encoding();
        }
        self.write_notices();
        wire::command_complete(&mut self.socket.output, &mut self.scratch, &tag);
    }
}

fn write_rows(
    range: std::ops::Range<usize>,
    out: &mut BytesMut,
    mut write: impl FnMut(usize, &mut BytesMut) -> SqlResult<()>,
) -> SqlResult<usize> {
    let start = range.start;
    for row in range.clone() {
        write(row, out)?;
        if (row - start) % ROWS_AT_ONCE == ROWS_AT_ONCE - 1 && out.len() >= OUTPUT_BYTES {
            return Ok(row + 1 - start);
        }
    }
    Ok(range.end - start)
}
