//! `test_decoding`: a line of text for each change.

use catalog_store::journal::LogicalMessage;
use functions::{EvalContext, type_text};
use sql_error::{SqlError, SqlResult};
use types::{Oid, SqlType, quote::quote_identifier};

use super::{OutputPlugin, commit_time, flag, is_number, unknown_option};
use crate::{
    feed::{
        published::{PublishedTable, SentRow, Truncation},
        sender::Writer,
    },
    pgoutput::Value,
};

pub(super) struct TestDecoding {
    has_xids: bool,
    has_timestamps: bool,
    skips_empty: bool,
}

impl TestDecoding {
    pub(super) fn new(options: &[(String, String)]) -> SqlResult<Self> {
        let mut plugin = Self { has_xids: true, has_timestamps: false, skips_empty: false };
        for (name, value) in options {
            match name.as_str() {
                "include-xids" => plugin.has_xids = flag(name, value)?,
                "include-timestamp" => plugin.has_timestamps = flag(name, value)?,
                "skip-empty-xacts" => plugin.skips_empty = flag(name, value)?,
                // A server need not send a transaction before its commit, and a rewrite changes no rows here.
                "stream-changes" | "include-rewrites" => drop(flag(name, value)?),
                "only-local" | "force-binary" if flag(name, value)? => {
                    return Err(SqlError::unsupported(format!("the test_decoding option {name}")));
                }
                "only-local" | "force-binary" => {}
                _ => return Err(unknown_option(name, value)),
            }
        }
        Ok(plugin)
    }

    fn with_xid(&self, word: &str, out: &Writer) -> String {
        if self.has_xids { format!("{word} {}", out.transaction.xid) } else { word.to_owned() }
    }
}

fn name(table: &PublishedTable) -> String {
    format!("{}.{}", quote_identifier(&table.schema), quote_identifier(&table.table.name))
}

/// An old row is written without its NULLs, among which are the columns outside its replica identity.
fn columns(table: &PublishedTable, row: &[Value], is_old: bool, eval: &EvalContext) -> String {
    let mut line = String::new();
    for (column, value) in table.table.columns.iter().zip(row) {
        let oid = column.sql_type.declared();
        let literal = match (value, oid) {
            (Value::Null | Value::Unchanged, _) if is_old => continue,
            (Value::Null | Value::Unchanged, _) => "null".to_owned(),
            (Value::Text(text), Oid::BOOL) => (text == "t").to_string(),
            (Value::Text(text), Oid::BIT | Oid::VARBIT) => format!("B'{text}'"),
            (Value::Text(text), _) if is_number(oid) => text.clone(),
            (Value::Text(text), _) => format!("'{}'", text.replace('\'', "''")),
        };
        line += &format!(" {}[{}]:{literal}", quote_identifier(&column.name), type_text(eval, SqlType::new(oid)));
    }
    line
}

impl OutputPlugin for TestDecoding {
    fn begin(&mut self, out: &mut Writer) {
        out.put(self.with_xid("BEGIN", out));
    }

    fn commit(&mut self, out: &mut Writer) {
        let time = self.has_timestamps.then(|| format!(" (at {})", commit_time(out.transaction, &out.eval)));
        out.put(self.with_xid("COMMIT", out) + &time.unwrap_or_default());
    }

    fn row(&mut self, out: &mut Writer, table: &PublishedTable, row: SentRow) -> SqlResult<()> {
        let [of_new, of_old] = [false, true].map(|is_old| {
            let eval = &out.eval;
            move |row: &[Value]| columns(table, row, is_old, eval)
        });
        let change = match row {
            SentRow::Insert(new) => format!("INSERT:{}", of_new(&new)),
            SentRow::Update(new, Some(old)) if table.has_identity() => {
                format!("UPDATE: old-key:{} new-tuple:{}", of_old(&old.values), of_new(&new))
            }
            SentRow::Update(new, _) => format!("UPDATE:{}", of_new(&new)),
            SentRow::Delete(old) if table.has_identity() => format!("DELETE:{}", of_old(&old.values)),
            SentRow::Delete(_) => "DELETE: (no-tuple-data)".to_owned(),
        };
        out.put(format!("table {}: {change}", name(table)));
        Ok(())
    }

    fn truncate(&mut self, out: &mut Writer, truncation: &Truncation) {
        let names: Vec<_> = truncation.tables.iter().map(|table| name(table)).collect();
        let flags = match (truncation.restarts_identity, truncation.cascades) {
            (true, true) => "restart_seqs cascade",
            (true, false) => "restart_seqs",
            (false, true) => "cascade",
            (false, false) => "(no-flags)",
        };
        out.put(format!("table {}: TRUNCATE: {flags}", names.join(", ")));
    }

    fn message(&mut self, out: &mut Writer, message: LogicalMessage) -> SqlResult<()> {
        let LogicalMessage { is_transactional, prefix, content, .. } = message;
        let (is_transactional, size) = (u8::from(is_transactional), content.len());
        let head = format!("message: transactional: {is_transactional} prefix: {prefix}, sz: {size} content:");
        out.put([head.as_bytes(), &content].concat());
        Ok(())
    }

    fn takes_empty_transactions(&self) -> bool {
        !self.skips_empty
    }
}
