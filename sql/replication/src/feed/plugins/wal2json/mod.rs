//! `wal2json`: JSON, with an object for each transaction in format 1, and for each change in format 2.

mod options;
mod per_change;
mod per_transaction;

use catalog::ColumnDescriptor;
use catalog_store::journal::LogicalMessage;
use functions::{EvalContext, expression_text, type_text};
use sql_error::SqlResult;
use types::{Oid, SqlType, json_scan::write_string};

use self::options::Options;
use super::{OutputPlugin, is_number};
use crate::{
    feed::{
        published::{PublishedTable, SentRow},
        sender::Writer,
    },
    pgoutput::Value,
};

pub(super) fn plugin(options: &[(String, String)]) -> SqlResult<Box<dyn OutputPlugin>> {
    let options = Options::new(options)?;
    Ok(if options.is_per_change {
        Box::new(per_change::PerChange(options))
    } else {
        Box::new(per_transaction::PerTransaction::new(options))
    })
}

/// A row's change as both formats have it.
struct Change<'c> {
    /// "insert", "update" or "delete".
    kind: &'static str,
    new: Option<&'c [Value]>,
    /// A row that has the values of the replica identity as they were.
    old: Option<&'c [Value]>,
}

impl<'c> Change<'c> {
    /// `None` if it is not sent. The reader is warned of an update or a deletion that does not say which row it is of.
    fn of(row: &'c SentRow, table: &PublishedTable, options: &Options, out: &mut Writer) -> Option<Self> {
        let (kind, new, old) = match row {
            SentRow::Insert(new) => ("insert", Some(&new[..]), None),
            SentRow::Update(new, old) => {
                ("update", Some(&new[..]), Some(old.as_ref().map_or(&new[..], |old| &old.values)))
            }
            SentRow::Delete(old) => ("delete", None, Some(&old.values[..])),
        };
        if !options.sends(kind, table) {
            return None;
        }
        if old.is_some() && !table.has_identity() {
            out.warn(format!("table \"{}\" without primary key or replica identity is nothing", table.table.name));
            return None;
        }
        Some(Self { kind, new, old })
    }
}

fn string(text: &str) -> String {
    let mut json = String::with_capacity(text.len() + 2);
    write_string(text, &mut json);
    json
}

/// JSON has no infinity and no NaN, so these are null unless numbers are written as strings.
fn value(value: &Value, oid: Oid, options: &Options) -> String {
    match (value, oid) {
        (Value::Null | Value::Unchanged, _) => "null".to_owned(),
        (Value::Text(text), Oid::BOOL) => (text == "t").to_string(),
        (Value::Text(text), Oid::BYTEA) => string(text.strip_prefix("\\x").unwrap_or(text)),
        (Value::Text(text), _) if !is_number(oid) || options.quotes_numbers => string(text),
        (Value::Text(text), _) if text == "NaN" || text.ends_with("Infinity") => "null".to_owned(),
        (Value::Text(text), _) => text.clone(),
    }
}

/// A column's type, or with `include-domain-data-type` that below its domain.
fn shown_type(column: &ColumnDescriptor, options: &Options) -> SqlType {
    let SqlType { oid, modifier, .. } = column.sql_type;
    if column.sql_type.declared() == oid || (options.resolves_domains && oid.element_type().is_none()) {
        SqlType::with_modifier(oid, modifier)
    } else {
        SqlType::new(column.sql_type.declared())
    }
}

/// As `format_type` has it, but a name that is quoted as a whole loses its quotes.
fn type_name(of: SqlType, eval: &EvalContext) -> String {
    let name = match (of.oid, of.modifier) {
        (Oid::BPCHAR, -1) => "bpchar".to_owned(),
        _ => type_text(eval, of),
    };
    let inside = name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|inside| !inside.contains('"'));
    string(inside.unwrap_or(&name))
}

fn default(table: &PublishedTable, column: &ColumnDescriptor, eval: &EvalContext) -> String {
    let text = column.default.as_ref().filter(|_| column.identity.is_none() && column.generated.is_none());
    let shown = text.map(|text| string(&expression_text(eval, &table.table, text, Some(column.sql_type), false)));
    shown.unwrap_or_else(|| "null".to_owned())
}

/// The columns of its primary key, in the table's order.
fn primary_key(table: &PublishedTable) -> impl Iterator<Item = &ColumnDescriptor> {
    let table = &table.table;
    let index = table.primary_key().and_then(|key| table.index_of(key)).filter(|index| index.is_always_unique());
    table
        .columns
        .iter()
        .filter(move |column| index.is_some_and(|index| index.columns.iter().any(|key| key.column == column.id)))
}

/// A message's text ends at its first zero byte.
fn message_fields(message: &LogicalMessage) -> [(&'static str, String); 3] {
    let content = message.content.split(|byte| *byte == 0).next().unwrap_or_default();
    [
        ("transactional", message.is_transactional.to_string()),
        ("prefix", string(&message.prefix)),
        ("content", string(&String::from_utf8_lossy(content))),
    ]
}

fn table_fields(table: &PublishedTable, options: &Options) -> impl Iterator<Item = (&'static str, String)> {
    let schema = options.has_schemas.then(|| ("schema", string(&table.schema)));
    schema.into_iter().chain([("table", string(&table.table.name))])
}
