//! Cursors and portals share their names: drivers describe and read the cursors of DECLARE as portals, and FETCH, MOVE and
//! CLOSE reach portals of the extended protocol.

use std::{ops::Range, pin::pin};

use pgwire::messages::extendedquery::PortalSuspended;
use plan::{FetchDirection, Statement};
use session::{CommandTag, Outcome, Prepared, RowStream};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, quote::quote_identifier};

use super::{
    Connection, Stop,
    answer::Progress,
    portal::{PortalState, Rows},
    wait::watch,
};
use crate::{rows::Formats, wire};

impl Connection {
    /// Answers Describe for a cursor; whether there is one.
    pub(super) fn describe_cursor(&mut self, name: &str) -> SqlResult<bool> {
        let start = self.socket.output.len();
        let Some((fields, binary)) = self.session.cursor_shape(name) else { return Ok(false) };
        wire::row_description(&mut self.socket.output, &mut self.description, fields, |_| binary);
        self.encode_since(start).map(|()| true)
    }

    /// Answers Execute for a cursor: the next rows, as FETCH reads them.
    pub(super) async fn execute_cursor(&mut self, name: &str, limit: Option<u64>) -> Result<(), Stop> {
        let count = limit.map_or_else(|| "ALL".to_owned(), |limit| limit.to_string());
        let fetch = format!("FETCH FORWARD {count} FROM {}", quote_identifier(name));
        let prepared = watch(&mut self.socket, &self.control, pin!(self.session.prepare(&fetch, &[]))).await??;
        let Outcome::Rows { fields, rows: stream } =
            self.run_prepared(&prepared, Vec::new(), session::Columns::Described).await?
        else {
            return Ok(());
        };
        let formats = Formats::all(stream.is_binary());
        match self.rows(&mut Rows { fields, stream, partial: None }, &formats, limit).await? {
            Progress::Suspended => wire::put(&mut self.socket.output, &PortalSuspended::new()),
            Progress::Complete(sent) => self.complete(CommandTag::Select(sent)),
        }
        Ok(())
    }

    /// Carries out FETCH, MOVE and CLOSE of a portal; `None` for every other statement.
    #[boxed::future]
    pub(super) async fn use_portal(&mut self, prepared: &Prepared) -> Result<Option<Outcome>, Stop> {
        match prepared.statement().as_ref() {
            Statement::CloseCursor(Some(name)) if self.portals.contains(name) => {
                self.portals.remove(name);
                Ok(Some(Outcome::Command(CommandTag::Named("CLOSE CURSOR"))))
            }
            Statement::Fetch { name, direction, discard } if self.portals.contains(name) => {
                self.read_portal(name, forward(*direction)?, *discard).await.map(Some)
            }
            _ => Ok(None),
        }
    }

    async fn read_portal(&mut self, name: &str, count: u64, discard: bool) -> Result<Outcome, Stop> {
        let mut portal = self.portals.take(name)?;
        let mut rows = match std::mem::replace(&mut portal.state, PortalState::Done) {
            PortalState::Running(mut rows) => {
                rows.stream.resume(self.session.statement_deadline());
                Some(rows)
            }
            PortalState::Bound(parameters) => {
                let run = pin!(self.session.execute(&portal.prepared, parameters));
                match watch(&mut self.socket, &self.control, run).await?? {
                    Outcome::Rows { fields, rows: stream } => Some(Box::new(Rows { fields, stream, partial: None })),
                    _ => None,
                }
            }
            PortalState::Done => None,
        };
        let mut passed = 0;
        let mut taken = Vec::new();
        if let Some(rows) = &mut rows {
            while passed < count
                && let Some(range) = self.next_rows(rows, count - passed).await?
            {
                passed += range.len() as u64;
                if !discard {
                    taken.extend(rows.datums(range)?);
                }
            }
            rows.stream.suspend();
        }
        let fields = portal.prepared.fields.clone().unwrap_or_default();
        portal.state = rows.map_or(PortalState::Done, PortalState::Running);
        self.portals.insert(name, portal);
        Ok(match discard {
            true => Outcome::Command(CommandTag::Move(passed)),
            false => Outcome::Rows { fields, rows: RowStream::fetched(taken) },
        })
    }

    /// Goes on by up to so many rows of the present batch, or of the next one; `None` at the end.
    async fn next_rows(&mut self, rows: &mut Rows, most: u64) -> Result<Option<Range<usize>>, Stop> {
        loop {
            if let Some((batch, from)) = &mut rows.partial
                && *from < batch.rows()
            {
                let start = *from;
                *from = batch.rows().min(start.saturating_add(usize::try_from(most).unwrap_or(usize::MAX)));
                return Ok(Some(start..*from));
            }
            match watch(&mut self.socket, &self.control, pin!(rows.stream.next())).await?? {
                Some(batch) => rows.partial = Some((batch, 0)),
                None => return Ok(None),
            }
        }
    }
}

impl Rows {
    /// Rows of the present batch.
    fn datums(&self, range: Range<usize>) -> SqlResult<Vec<Vec<Datum>>> {
        self.partial.as_ref().map_or(Ok(Vec::new()), |(batch, _)| batch.datums(&self.fields, range))
    }
}

/// How many rows to go on; portals of the protocol go no other way.
fn forward(direction: FetchDirection) -> SqlResult<u64> {
    match direction {
        FetchDirection::Forward(None) => Ok(u64::MAX),
        FetchDirection::Forward(Some(count)) if count > 0 => Ok(count.unsigned_abs()),
        FetchDirection::Relative(1) => Ok(1),
        _ => Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, "cursor can only scan forward")
            .with_hint("Declare it with SCROLL option to enable backward scan.")),
    }
}
