//! The extended protocol, with parameters and results as text.

use std::{
    fmt::{Display, Write},
    io,
};

use bytes::BytesMut;
use postgres_protocol::{IsNull, message::frontend};

use crate::{ClientError, Connection};

impl Connection {
    /// Prepares one statement; the server refuses a text with several.
    pub async fn prepare(&mut self, name: &str, statement: &str) -> Result<(), ClientError> {
        frontend::parse(name, statement, [], &mut self.sending)?;
        frontend::sync(&mut self.sending);
        self.flush().await?;
        self.rows(drop).await.map(drop)
    }

    /// Runs a prepared statement. Its answer is read like that to [`ask`](Self::ask).
    pub async fn ask_prepared(&mut self, name: &str, parameters: &[&(dyn Display + Sync)]) -> io::Result<()> {
        let write =
            |value: &&(dyn Display + Sync), out: &mut BytesMut| Ok(write!(out, "{value}").map(|()| IsNull::No)?);
        frontend::bind("", name, [], parameters, write, [], &mut self.sending)
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "the parameters do not fit into a message"))?;
        frontend::describe(b'P', "", &mut self.sending)?;
        frontend::execute("", 0, &mut self.sending)?;
        frontend::sync(&mut self.sending);
        self.flush().await
    }
}
