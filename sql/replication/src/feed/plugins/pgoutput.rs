//! `pgoutput`: [binary messages](crate::pgoutput) about the tables of some publications.

use std::collections::HashMap;

use catalog_store::journal::LogicalMessage;
use sql_error::{SqlError, SqlResult};

use super::{Format, OutputPlugin, invalid_option};
use crate::{
    command::{is_off, names},
    feed::{
        published::{PublishedTable, SentRow, Truncation},
        sender::Writer,
    },
    pgoutput::Message,
};

pub(super) fn format(options: &[(String, String)]) -> SqlResult<Format> {
    let (mut publications, mut takes_messages) = (None, false);
    for (option, value) in options {
        match (option.as_str(), value.as_str()) {
            ("messages", value) => takes_messages = !is_off(value),
            ("publication_names", list) => publications = Some(names(list)?),
            // Later versions add only messages that a server need not send.
            ("proto_version", "1" | "2" | "3" | "4") | ("streaming", _) | ("origin", "any") => {}
            ("binary" | "two_phase", value) if is_off(value) => {}
            _ => return Err(SqlError::unsupported(format!("the pgoutput option {option} \"{value}\""))),
        }
    }
    if publications.is_none() {
        return Err(invalid_option("publication_names parameter missing".to_owned()));
    }
    Ok(Format { publications, takes_messages, plugin: Box::<Pgoutput>::default() })
}

#[derive(Default)]
struct Pgoutput {
    /// How each table was described last.
    described: HashMap<u32, Vec<Message>>,
}

impl Pgoutput {
    /// Describes a table, unless that has been done.
    fn describe(&mut self, out: &mut Writer, table: &PublishedTable, identifies_row: bool) {
        let known = self.described.get(&table.relation());
        let as_full = table.description_as_full.as_ref().filter(|as_full| identifies_row || known == Some(as_full));
        let description = as_full.unwrap_or(&table.description);
        if known != Some(description) {
            description.iter().for_each(|message| out.put_description(message.encode()));
            self.described.insert(table.relation(), description.clone());
        }
    }
}

impl OutputPlugin for Pgoutput {
    fn begin(&mut self, out: &mut Writer) {
        out.put(Message::Begin { lsn: out.transaction.commit, xid: out.transaction.xid }.encode());
    }

    fn commit(&mut self, out: &mut Writer) {
        out.put(Message::Commit { lsn: out.transaction.commit, end: out.lsn }.encode());
    }

    fn row(&mut self, out: &mut Writer, table: &PublishedTable, row: SentRow) -> SqlResult<()> {
        self.describe(out, table, !matches!(row, SentRow::Insert(_)));
        let relation = table.relation();
        let message = match row {
            SentRow::Insert(new) => Message::Insert { relation, new },
            SentRow::Update(new, old) => Message::Update { relation, old, new },
            SentRow::Delete(old) => Message::Delete { relation, old },
        };
        out.put(message.encode());
        Ok(())
    }

    fn truncate(&mut self, out: &mut Writer, truncation: &Truncation) {
        let Truncation { ref tables, cascades, restarts_identity } = *truncation;
        tables.iter().for_each(|table| self.describe(out, table, false));
        let relations = tables.iter().map(|table| table.relation()).collect();
        out.put(Message::Truncate { relations, cascades, restarts_identity }.encode());
    }

    fn message(&mut self, out: &mut Writer, message: LogicalMessage) -> SqlResult<()> {
        out.put(Message::Logical(message).encode());
        Ok(())
    }

    fn takes_empty_transactions(&self) -> bool {
        false
    }
}
