//! Statements whose answers a program reads.

use bytes::Bytes;
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::{DataRowBody, Message};

use crate::{ClientError, Connection, Report};

/// Values as text.
pub type Row = Vec<Option<String>>;

impl Connection {
    /// Runs statements and answers all their rows.
    pub async fn query(&mut self, statements: &str) -> Result<Vec<Row>, ClientError> {
        self.ask(statements).await?;
        self.rows(drop).await
    }

    /// The rows of the statements that were [asked](Self::ask) for.
    pub async fn rows(&mut self, mut on_notice: impl FnMut(Report)) -> Result<Vec<Row>, ClientError> {
        let (mut rows, mut failure) = (Vec::new(), None);
        loop {
            match self.next().await {
                Ok(Message::DataRow(row)) => rows.push(values(&row)?),
                Ok(Message::ErrorResponse(body)) => {
                    failure = Some(ClientError::Server(Report::read(body.fields())?.into()))
                }
                Ok(Message::ReadyForQuery(_)) => return failure.map_or(Ok(rows), Err),
                Ok(Message::NoticeResponse(body)) => on_notice(Report::read(body.fields())?),
                Ok(_) => {}
                Err(error) => return Err(failure.unwrap_or(error.into())),
            }
        }
    }

    /// The first value that a statement answers; empty for NULL and for no row.
    pub async fn value(&mut self, statement: &str) -> Result<String, ClientError> {
        Ok(self.query(statement).await?.into_iter().flatten().next().flatten().unwrap_or_default())
    }

    /// The next data of a COPY TO or a replication stream that was [asked](Self::ask) for; `None` once that has ended.
    /// Nothing is lost if the future is dropped.
    pub async fn copy_data(&mut self) -> Result<Option<Bytes>, ClientError> {
        loop {
            match self.next().await? {
                Message::CopyData(data) => return Ok(Some(data.into_bytes())),
                Message::ErrorResponse(body) => return Err(ClientError::Server(Report::read(body.fields())?.into())),
                Message::ReadyForQuery(_) => return Ok(None),
                _ => {}
            }
        }
    }
}

pub(crate) fn values(row: &DataRowBody) -> std::io::Result<Row> {
    row.ranges()
        .map(|range| Ok(range.map(|range| String::from_utf8_lossy(&row.buffer()[range]).into_owned())))
        .collect()
}
