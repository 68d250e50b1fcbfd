//! Output plugins: the formats in which a feed writes transactions.

mod pgoutput;
mod test_decoding;
mod wal2json;

use catalog_store::{journal::LogicalMessage, replication::Plugin};
use functions::EvalContext;
use proto::Timestamp;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{DateStyle, Datum, FormatSettings, Oid, SqlType};

use super::{
    published::{PublishedTable, SentRow, Truncation},
    sender::{Transaction, Writer},
};

/// Gets each transaction as `begin`, its changes in order, and `commit`. A message that is not transactional comes between two.
pub(super) trait OutputPlugin: Send + Sync {
    fn begin(&mut self, out: &mut Writer);
    fn commit(&mut self, out: &mut Writer);
    fn row(&mut self, out: &mut Writer, table: &PublishedTable, row: SentRow) -> SqlResult<()>;
    fn truncate(&mut self, out: &mut Writer, truncation: &Truncation);
    fn message(&mut self, out: &mut Writer, message: LogicalMessage) -> SqlResult<()>;
    /// Whether it is told of a transaction in which it has nothing to send.
    fn takes_empty_transactions(&self) -> bool;
}

/// A slot's plugin with the options of one reading.
pub struct Format {
    /// Those that it sends; `None` for every table.
    pub publications: Option<Vec<String>>,
    /// Whether it wants those of `pg_logical_emit_message`.
    pub(super) takes_messages: bool,
    pub(super) plugin: Box<dyn OutputPlugin>,
}

impl Format {
    /// An option without a value has an empty one.
    pub fn new(plugin: Plugin, options: &[(String, String)]) -> SqlResult<Self> {
        let plugin: Box<dyn OutputPlugin> = match plugin {
            Plugin::Pgoutput => return pgoutput::format(options),
            Plugin::TestDecoding => Box::new(test_decoding::TestDecoding::new(options)?),
            Plugin::Wal2json => wal2json::plugin(options)?,
        };
        Ok(Self { publications: None, takes_messages: true, plugin })
    }
}

fn invalid_option(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn unknown_option(name: &str, value: &str) -> SqlError {
    invalid_option(format!("option \"{name}\" = \"{value}\" is unknown"))
}

fn unreadable_option(name: &str, value: &str) -> SqlError {
    invalid_option(format!("could not parse value \"{value}\" for parameter \"{name}\""))
}

/// True if it has no value.
fn flag(name: &str, value: &str) -> SqlResult<bool> {
    if value.is_empty() { Ok(true) } else { types::text::parse_bool(value).map_err(|_| unreadable_option(name, value)) }
}

/// In ISO style whatever DateStyle is. An LSN has its commit's milliseconds.
fn commit_time(of: Transaction, eval: &EvalContext) -> String {
    let (mut text, time) = (String::new(), Datum::TimestampTz(Timestamp(of.commit).millis().cast_signed() * 1000));
    let format = FormatSettings { date_style: DateStyle::Iso, ..FormatSettings::clone(&eval.format) };
    types::text::write_text(&time, SqlType::new(Oid::TIMESTAMPTZ), &format, &mut text);
    text
}

/// Whether the values of a type are written without quotes. Those of a domain never are.
fn is_number(oid: Oid) -> bool {
    matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::OID | Oid::FLOAT4 | Oid::FLOAT8 | Oid::NUMERIC)
}
