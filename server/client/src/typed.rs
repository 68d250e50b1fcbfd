//! The extended protocol, with parameters and results in binary form.

use std::io;

use bytes::{Bytes, BytesMut};
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::{backend::Message, frontend};
use tokio_postgres::types::{IsNull, ToSql, Type};

use crate::{ClientError, Connection, Report};

const BINARY: [i16; 1] = [1];

pub type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

impl Connection {
    /// Runs one statement in one round trip, and hands each row's values to `on_row`.
    pub async fn query_typed(
        &mut self,
        statement: &str,
        parameters: &[Parameter<'_>],
        mut on_row: impl FnMut(Vec<Option<Bytes>>),
    ) -> Result<(), ClientError> {
        frontend::parse("", statement, parameters.iter().map(|(_, kind)| kind.oid()), &mut self.sending)?;
        let write = |(value, kind): &Parameter<'_>, out: &mut BytesMut| match value.to_sql_checked(kind, out)? {
            IsNull::Yes => Ok(postgres_protocol::IsNull::Yes),
            IsNull::No => Ok(postgres_protocol::IsNull::No),
        };
        frontend::bind("", "", BINARY, parameters, write, BINARY, &mut self.sending)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "the parameters cannot be encoded"))?;
        frontend::execute("", 0, &mut self.sending)?;
        frontend::sync(&mut self.sending);
        self.flush().await?;
        let mut outcome = Ok(());
        loop {
            match self.next().await? {
                Message::DataRow(row) => {
                    on_row(row.ranges().map(|range| Ok(range.map(|range| row.buffer_bytes().slice(range)))).collect()?)
                }
                Message::ErrorResponse(body) => outcome = Err(ClientError::Server(Report::read(body.fields())?.into())),
                Message::ReadyForQuery(_) => return outcome,
                _ => {}
            }
        }
    }
}
