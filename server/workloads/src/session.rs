//! A workload's connection, which prepares each statement when it first runs it.

use std::{collections::HashMap, fmt::Display};

use client::{ClientError, Connection, Row, Target};

use crate::{Error, Isolation, Workload};

pub(crate) type Parameters<'a> = &'a [&'a (dyn Display + Sync)];

pub(crate) struct Session {
    connection: Connection,
    /// Names of the prepared statements.
    names: HashMap<&'static str, String>,
}

impl Session {
    /// Connects to the target whose turn it is, or else to the next one that answers.
    pub(crate) async fn open(workload: &Workload, targets: &[Target], turn: u32) -> Result<Self, Error> {
        let mut opened = Err(Error::Options("no server is named"));
        for target in targets.iter().cycle().skip(turn as usize).take(targets.len()) {
            opened = Connection::open(target.clone()).await.map_err(Error::from);
            if opened.is_ok() {
                break;
            }
        }
        let mut session = Self { connection: opened?, names: HashMap::new() };
        session.script(&format!("SET search_path = {}", workload.schema())).await?;
        if let Some(isolation) = workload.isolation {
            let level = match isolation {
                Isolation::ReadCommitted => "read committed",
                Isolation::RepeatableRead => "repeatable read",
                Isolation::Serializable => "serializable",
            };
            session.script(&format!("SET default_transaction_isolation = '{level}'")).await?;
        }
        Ok(session)
    }

    /// Runs statements one by one, so that each commits by itself.
    pub(crate) async fn script(&mut self, statements: &str) -> Result<(), Error> {
        for statement in statements.split(';').filter(|statement| !statement.trim().is_empty()) {
            self.connection.query(statement).await?;
        }
        Ok(())
    }

    pub(crate) async fn value(&mut self, query: &str) -> Result<String, Error> {
        Ok(self.connection.value(query).await?)
    }

    pub(crate) async fn rows(
        &mut self,
        statement: &'static str,
        parameters: Parameters<'_>,
    ) -> Result<Vec<Row>, Error> {
        if !self.names.contains_key(statement) {
            let name = format!("s{}", self.names.len());
            self.connection.prepare(&name, statement).await?;
            self.names.insert(statement, name);
        }
        self.connection.ask_prepared(&self.names[statement], parameters).await.map_err(ClientError::from)?;
        Ok(self.connection.rows(drop).await?)
    }

    /// The first value of the first row, if there is one.
    pub(crate) async fn optional(
        &mut self,
        statement: &'static str,
        parameters: Parameters<'_>,
    ) -> Result<Option<String>, Error> {
        Ok(self.rows(statement, parameters).await?.into_iter().flatten().next().flatten())
    }

    /// The first value of a row that must be there.
    pub(crate) async fn one(&mut self, statement: &'static str, parameters: Parameters<'_>) -> Result<String, Error> {
        self.optional(statement, parameters).await?.ok_or(Error::MissingRow(statement))
    }
}
