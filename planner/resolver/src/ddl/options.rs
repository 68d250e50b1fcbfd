//! Options: WITH (…) of tables and indexes, and options of sequences.

use catalog::Placement;
use parser::{RawSequenceOptions, check_given_once, fold};
use plan::{SequenceOptions, ShardingOptions};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, CreateTableOptions, SqlOption},
    tokenizer::Span,
};
use types::Oid;

use crate::{
    Resolver,
    ddl::storage::{is_false, table_parameter, unrecognized},
};

/// Most shards that a table may be created with.
const MAX_SHARDS: u16 = 1024;

/// Number of replicas of a table's shards.
pub const REPLICATION_FACTOR: &str = "replication_factor";
/// The options that say how rows are spread.
pub const SHARDING_OPTIONS: [&str; 4] = ["shards", "shard_by", "shard_key", "colocate_with"];

const REPLICATION_FACTORS: [u32; 4] = [1, 3, 5, 7];

/// How a table is spread, as its WITH clause says.
#[derive(Default)]
pub struct TableOptions {
    pub sharding: ShardingOptions,
    pub placement: Placement,
    /// 0 is the cluster's.
    pub replication_factor: u32,
    /// PostgreSQL's parameters, as `name=value`.
    pub storage: Vec<String>,
}

impl Resolver<'_> {
    /// Reads WITH (…) of CREATE TABLE.
    pub fn table_options(&self, options: &CreateTableOptions) -> SqlResult<TableOptions> {
        let mut result = TableOptions::default();
        let options = match options {
            CreateTableOptions::None => return Ok(result),
            CreateTableOptions::With(options) => options,
            _ => {
                return Err(SqlError::new(SqlState::SyntaxError, "syntax error: table options of another SQL dialect"));
            }
        };
        let options = options.iter().map(name_and_value).collect::<SqlResult<Vec<_>>>()?;
        check_given_once(&options)?;
        for (name, text) in options {
            match name.as_str() {
                name if SHARDING_OPTIONS.contains(&name) => self.sharding_option(&mut result.sharding, name, &text)?,
                REPLICATION_FACTOR => result.replication_factor = replication_factor(&text)?,
                name if Placement::OPTIONS.contains(&name) => result.placement.set(name, Some(&text))?,
                "oids" if is_false(&text) => {}
                "oids" => {
                    let message = "tables declared WITH OIDS are not supported";
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                }
                _ => {
                    table_parameter(&name, Some(&text))?;
                    result.storage.push(format!("{name}={text}"));
                }
            }
        }
        Ok(result)
    }

    /// Reads one of [`SHARDING_OPTIONS`].
    pub fn sharding_option(&self, options: &mut ShardingOptions, name: &str, text: &str) -> SqlResult<()> {
        match (name, text) {
            ("shards", _) => options.shards = Some(shard_count(text)?),
            ("shard_by", "hash" | "range") => options.by_hash = Some(text == "hash"),
            ("shard_key", _) => options.key = text.split(',').map(|name| name.trim().to_owned()).collect(),
            ("colocate_with", _) => options.colocate_with = Some(self.named_in_text(text)?),
            _ => return Err(invalid_value(name, text).with_hint("Available values: hash, range.")),
        }
        Ok(())
    }
}

fn invalid_value(name: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, format!("invalid value for parameter \"{name}\": \"{text}\""))
}

/// An option; one without a value is switched on.
pub(crate) fn name_and_value(option: &SqlOption) -> SqlResult<(String, String)> {
    let dotted = |name: &ast::ObjectName| {
        name.0.iter().filter_map(|part| part.as_ident()).map(fold).collect::<Vec<_>>().join(".")
    };
    match option {
        SqlOption::KeyValue { key, value } => Ok((dotted(key), option_text(value))),
        SqlOption::Ident(name) => Ok((dotted(name), "true".to_owned())),
        other => Err(unrecognized(&other.to_string())),
    }
}

/// Reads a table's replication factor. An even one survives no more failures than the number below it.
pub fn replication_factor(text: &str) -> SqlResult<u32> {
    let Ok(factor) = text.parse::<u32>() else {
        let message = format!("invalid value for integer option \"{REPLICATION_FACTOR}\": {text}");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    };
    if !REPLICATION_FACTORS.contains(&factor) {
        let message = format!("value {text} out of bounds for option \"{REPLICATION_FACTOR}\"");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message)
            .with_detail("Valid values are \"1\", \"3\", \"5\" and \"7\"."));
    }
    Ok(factor)
}

fn shard_count(text: &str) -> SqlResult<u16> {
    let count = text.parse::<u16>().ok().filter(|count| (1..=MAX_SHARDS).contains(count));
    count.ok_or_else(|| {
        let message = format!("value {text} out of bounds for option \"shards\"");
        SqlError::new(SqlState::InvalidParameterValue, message)
            .with_detail(format!("Valid values are between \"1\" and \"{MAX_SHARDS}\"."))
    })
}

/// An option's value as text.
pub(crate) fn option_text(value: &ast::Expr) -> String {
    match value {
        ast::Expr::Identifier(ident) => fold(ident),
        ast::Expr::Value(value) => value.value.clone().into_string().unwrap_or_else(|| value.value.to_string()),
        other => other.to_string(),
    }
}

impl Resolver<'_> {
    /// Options of CREATE and ALTER SEQUENCE.
    pub fn sequence_options(&self, raw: &RawSequenceOptions) -> SqlResult<SequenceOptions> {
        let sql_type =
            raw.data_type.as_ref().map(|data_type| self.sql_type(data_type)).transpose()?.map(|found| found.oid);
        if sql_type.is_some_and(|oid| !matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8)) {
            let message = "sequence type must be smallint, integer, or bigint";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        let owned_by = match &raw.owned_by {
            None => None,
            Some(None) => Some(None),
            Some(Some(parts)) => {
                let mut parts = parts.clone();
                let column = parts.pop().unwrap_or_default();
                if parts.is_empty() {
                    return Err(SqlError::new(SqlState::SyntaxError, "invalid OWNED BY option")
                        .with_hint("Specify OWNED BY table.column or OWNED BY NONE."));
                }
                let table = self.name_of_parts(parts, Span::empty())?;
                Some(Some((self.existing_name(&table)?, column)))
            }
        };
        Ok(SequenceOptions {
            sql_type,
            name: raw.name.as_ref().and_then(|parts| parts.last().cloned()),
            start: raw.start,
            restart: raw.restart,
            increment: raw.increment,
            min: raw.min,
            max: raw.max,
            cache: raw.cache,
            cycle: raw.cycle,
            unlogged: raw.unlogged,
            owned_by,
        })
    }
}
