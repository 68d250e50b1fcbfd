//! Format 2 of `wal2json`: an object for each change, and for the beginning and the end of each transaction.

use catalog::ColumnDescriptor;
use catalog_store::journal::LogicalMessage;
use functions::EvalContext;
use sql_error::SqlResult;

use super::{
    Change, Options, default, message_fields, primary_key, shown_type, string, table_fields, type_name, value,
};
use crate::{
    feed::{
        plugins::{OutputPlugin, commit_time},
        published::{PublishedTable, SentRow, Truncation},
        sender::Writer,
    },
    pgoutput::Value,
    show_lsn,
};

pub(super) struct PerChange(pub(super) Options);

type Fields = Vec<(&'static str, String)>;

fn object(fields: Fields) -> String {
    let members: Vec<_> = fields.into_iter().map(|(name, json)| format!("\"{name}\":{json}")).collect();
    format!("{{{}}}", members.join(","))
}

fn objects(all: impl Iterator<Item = Fields>) -> String {
    format!("[{}]", all.map(object).collect::<Vec<_>>().join(","))
}

impl PerChange {
    /// What every object begins with.
    fn head(&self, action: &str, out: &Writer, lsn: u64, is_transactional: bool) -> Fields {
        let or_null = |json: String| if is_transactional { json } else { "null".to_owned() };
        let mut fields = vec![("action", string(action))];
        fields.extend(self.0.has_xids.then(|| ("xid", or_null(out.transaction.xid.to_string()))));
        fields.extend(
            self.0.has_timestamps.then(|| ("timestamp", or_null(string(&commit_time(out.transaction, &out.eval))))),
        );
        fields.extend(self.0.has_lsns.then(|| ("lsn", string(&show_lsn(lsn)))));
        fields
    }

    fn put_border(&self, action: &str, out: &mut Writer) {
        if self.0.has_transactions {
            let mut fields = self.head(action, out, out.transaction.commit, true);
            fields.extend(self.0.has_lsns.then(|| ("nextlsn", string(&show_lsn(out.transaction.commit + 1)))));
            out.put(object(fields));
        }
    }

    fn column(&self, column: &ColumnDescriptor, own: Option<&Value>, eval: &EvalContext) -> Fields {
        let oid = column.sql_type.declared();
        let mut fields = vec![("name", string(&column.name))];
        fields.extend(self.0.has_types.then(|| ("type", type_name(shown_type(column, &self.0), eval))));
        fields.extend(self.0.has_type_oids.then(|| ("typeoid", oid.0.to_string())));
        fields.extend(own.map(|own| ("value", value(own, oid, &self.0))));
        fields
    }
}

impl OutputPlugin for PerChange {
    fn begin(&mut self, out: &mut Writer) {
        self.put_border("B", out);
    }

    fn commit(&mut self, out: &mut Writer) {
        self.put_border("C", out);
    }

    fn row(&mut self, out: &mut Writer, table: &PublishedTable, row: SentRow) -> SqlResult<()> {
        let Some(Change { kind, new, old }) = Change::of(&row, table, &self.0, out) else { return Ok(()) };
        let (mut fields, eval) = (self.head(&kind[..1].to_uppercase(), out, out.lsn, true), &out.eval);
        fields.extend(table_fields(table, &self.0));
        let in_full = |(column, own): (&ColumnDescriptor, &Value)| {
            let mut fields = self.column(column, Some(own), eval);
            fields.extend(self.0.has_not_null.then(|| ("optional", (!column.not_null).to_string())));
            fields.extend(self.0.has_positions.then(|| ("position", column.id.0.to_string())));
            fields.extend(self.0.has_defaults.then(|| ("default", default(table, column, eval))));
            fields
        };
        fields.extend(new.map(|new| ("columns", objects(table.table.columns.iter().zip(new).map(in_full)))));
        let of_identity = |(column, own)| self.column(column, Some(own), eval);
        fields.extend(old.map(|old| ("identity", objects(table.identity(old).map(of_identity)))));
        let of_key = |column| self.column(column, None, eval);
        fields.extend(self.0.has_primary_keys.then(|| ("pk", objects(primary_key(table).map(of_key)))));
        out.put(object(fields));
        Ok(())
    }

    fn truncate(&mut self, out: &mut Writer, truncation: &Truncation) {
        for table in truncation.tables.iter().filter(|table| self.0.sends("truncate", table)) {
            let mut fields = self.head("T", out, out.lsn, true);
            fields.extend(table_fields(table, &self.0));
            out.put(object(fields));
        }
    }

    fn message(&mut self, out: &mut Writer, message: LogicalMessage) -> SqlResult<()> {
        if self.0.sends_message(&message.prefix) {
            let mut fields = self.head("M", out, out.lsn, message.is_transactional);
            fields.extend(message_fields(&message));
            out.put(object(fields));
        }
        Ok(())
    }

    fn takes_empty_transactions(&self) -> bool {
        true
    }
}
