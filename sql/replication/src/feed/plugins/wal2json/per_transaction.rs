//! Format 1 of `wal2json`: an object for each transaction, with an array of its changes. It has no TRUNCATE.

use catalog::{ColumnDescriptor, tuning::ReplicaIdentity};
use catalog_store::journal::LogicalMessage;
use functions::EvalContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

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

/// The longest object that is put together in memory.
const OBJECT_BYTES_MAX: usize = 256 << 20;

pub(super) struct PerTransaction {
    options: Options,
    /// What has not been written of the open transaction's object.
    text: String,
    has_changes: bool,
}

type Fields = Vec<(&'static str, String)>;

impl PerTransaction {
    pub(super) fn new(options: Options) -> Self {
        Self { options, text: String::new(), has_changes: false }
    }

    /// White space, which only `pretty-print` has.
    fn layout(&self, space: &str) -> String {
        if self.options.is_pretty { space.to_owned() } else { String::new() }
    }

    fn indent(&self, depth: usize) -> String {
        self.layout(&"\t".repeat(depth))
    }

    /// An opening brace and members, a line for each.
    fn opened(&self, fields: Fields, depth: usize) -> String {
        let (line, indent, space) = (self.layout("\n"), self.indent(depth + 1), self.layout(" "));
        let members: Vec<_> =
            fields.into_iter().map(|(name, json)| format!("{line}{indent}\"{name}\":{space}{json}")).collect();
        format!("{{{}", members.join(","))
    }

    fn object(&self, fields: Fields, depth: usize) -> String {
        format!("{}{}{}}}", self.opened(fields, depth), self.layout("\n"), self.indent(depth))
    }

    fn array(&self, items: impl Iterator<Item = String>) -> String {
        format!("[{}]", items.collect::<Vec<_>>().join(&format!(",{}", self.layout(" "))))
    }

    /// The end of a transaction's object.
    fn closing(&self) -> String {
        format!("{}]{}}}", self.indent(1), self.layout("\n"))
    }

    fn add_part(&mut self, part: String, out: &mut Writer) {
        if self.options.is_chunked {
            out.put(part);
        } else {
            self.text += &(part + &self.layout("\n"));
        }
    }

    fn add_change(&mut self, fields: Fields, out: &mut Writer) -> SqlResult<()> {
        let comma = if std::mem::replace(&mut self.has_changes, true) { "," } else { "" };
        self.add_part(format!("{}{comma}{}", self.indent(2), self.object(fields, 2)), out);
        if self.text.len() <= OBJECT_BYTES_MAX {
            return Ok(());
        }
        let message = format!("a transaction's JSON is longer than {} MiB", OBJECT_BYTES_MAX >> 20);
        Err(SqlError::new(SqlState::ProgramLimitExceeded, message)
            .with_hint("Read it with write-in-chunks, or format-version 2."))
    }

    fn type_of(&self, table: &PublishedTable, column: &ColumnDescriptor, eval: &EvalContext) -> String {
        let shown = shown_type(column, &self.options);
        if self.options.has_modifiers { type_name(shown, eval) } else { string(&table.type_name(shown.oid)) }
    }

    /// That by which a value is written, and which `include-type-oids` shows.
    fn oid_of(&self, column: &ColumnDescriptor) -> Oid {
        if self.options.has_types { shown_type(column, &self.options).oid } else { column.sql_type.declared() }
    }

    fn new_row(&self, table: &PublishedTable, row: &[Value], eval: &EvalContext) -> Fields {
        let (options, columns) = (&self.options, &table.table.columns);
        let each = |json: &dyn Fn(&ColumnDescriptor) -> String| self.array(columns.iter().map(json));
        let mut fields = vec![("columnnames", each(&|column| string(&column.name)))];
        fields.extend(options.has_types.then(|| ("columntypes", each(&|column| self.type_of(table, column, eval)))));
        fields.extend(
            options.has_type_oids.then(|| ("columntypeoids", each(&|column| self.oid_of(column).0.to_string()))),
        );
        fields.extend(options.has_positions.then(|| ("columnpositions", each(&|column| column.id.0.to_string()))));
        let optionals = columns.iter().filter(|_| options.has_types).map(|column| (!column.not_null).to_string());
        fields.extend(options.has_not_null.then(|| ("columnoptionals", self.array(optionals))));
        fields.extend(options.has_defaults.then(|| ("columndefaults", each(&|column| default(table, column, eval)))));
        let values = columns.iter().zip(row).map(|(column, own)| value(own, self.oid_of(column), options));
        fields.push(("columnvalues", self.array(values)));
        fields
    }

    fn primary_key(&self, table: &PublishedTable, eval: &EvalContext) -> Option<String> {
        let is_identity = table.table.tuning.replica_identity == ReplicaIdentity::Default;
        primary_key(table).next().filter(|_| self.options.has_primary_keys && is_identity)?;
        let names = self.array(primary_key(table).map(|column| string(&column.name)));
        let types =
            primary_key(table).filter(|_| self.options.has_types).map(|column| self.type_of(table, column, eval));
        Some(self.object(vec![("pknames", names), ("pktypes", self.array(types))], 3))
    }

    fn old_keys(&self, table: &PublishedTable, row: &[Value], eval: &EvalContext) -> String {
        let keys = || table.identity(row).filter(|(_, own)| **own != Value::Null);
        let each = |json: &dyn Fn(&ColumnDescriptor) -> String| self.array(keys().map(|(column, _)| json(column)));
        let mut fields = vec![("keynames", each(&|column| string(&column.name)))];
        fields.extend(self.options.has_types.then(|| ("keytypes", each(&|column| self.type_of(table, column, eval)))));
        fields.extend(
            self.options.has_type_oids.then(|| ("keytypeoids", each(&|column| self.oid_of(column).0.to_string()))),
        );
        fields.push((
            "keyvalues",
            self.array(keys().map(|(column, own)| value(own, self.oid_of(column), &self.options))),
        ));
        self.object(fields, 3)
    }
}

impl OutputPlugin for PerTransaction {
    fn begin(&mut self, out: &mut Writer) {
        let (options, of, mut fields) = (&self.options, out.transaction, Vec::new());
        fields.extend(options.has_xids.then(|| ("xid", of.xid.to_string())));
        fields.extend(options.has_lsns.then(|| ("nextlsn", string(&show_lsn(of.commit + 1)))));
        fields.extend(options.has_timestamps.then(|| ("timestamp", string(&commit_time(of, &out.eval)))));
        fields.push(("change", "[".to_owned()));
        self.has_changes = false;
        self.add_part(self.opened(fields, 0), out);
    }

    fn commit(&mut self, out: &mut Writer) {
        out.put(std::mem::take(&mut self.text) + &self.closing());
    }

    fn row(&mut self, out: &mut Writer, table: &PublishedTable, row: SentRow) -> SqlResult<()> {
        let Some(Change { kind, new, old }) = Change::of(&row, table, &self.options, out) else { return Ok(()) };
        let mut fields = vec![("kind", string(kind))];
        fields.extend(table_fields(table, &self.options));
        fields.extend(new.into_iter().flat_map(|new| self.new_row(table, new, &out.eval)));
        fields.extend(self.primary_key(table, &out.eval).map(|json| ("pk", json)));
        fields.extend(old.map(|old| ("oldkeys", self.old_keys(table, old, &out.eval))));
        self.add_change(fields, out)
    }

    fn truncate(&mut self, _: &mut Writer, _: &Truncation) {}

    fn message(&mut self, out: &mut Writer, message: LogicalMessage) -> SqlResult<()> {
        if !self.options.sends_message(&message.prefix) {
            return Ok(());
        }
        let fields = [("kind", string("message"))].into_iter().chain(message_fields(&message)).collect();
        if message.is_transactional {
            return self.add_change(fields, out);
        }
        let opened = self.opened(vec![("change", "[".to_owned())], 0);
        out.put([opened, self.indent(2) + &self.object(fields, 2), self.closing()].join(&self.layout("\n")));
        Ok(())
    }

    fn takes_empty_transactions(&self) -> bool {
        true
    }
}
