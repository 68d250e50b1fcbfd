//! A table's sharding in a dump.
//!
//! `pg_dump` knows nothing of shards, and PostgreSQL refuses storage parameters that it does not know. But `pg_dump` copies a
//! column's options into its output as they are, right behind CREATE TABLE. So the sharding travels there as an SQL comment, which
//! PostgreSQL ignores and ShardDB reads:
//!
//! ```sql
//! ALTER TABLE ONLY public.payments ALTER COLUMN account SET (n_distinct=0
//!     /* sharddb: shard_by=hash shards=8 key_columns=1 colocate_with=public.accounts */);
//! ```
//!
//! # Invariants
//! * Dumps are kept: a hint that was ever written stays readable.
//! * Names are percent-encoded, so no name can end the comment.

use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Placement, Sharding, TableDescriptor};

/// The option that carries a hint where the column has none. It is the default, so it changes nothing in PostgreSQL.
pub const CARRIER: (&str, &str) = ("n_distinct", "0");

const OPENING: &str = "/* sharddb:";

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_');
const ESCAPED_IN_RULES: &AsciiSet = &ESCAPED.remove(b'=').remove(b'|');

/// How a table is spread, in terms that mean the same in another cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardingHint {
    /// By hash, or else by range.
    pub by_hash: bool,
    /// Shards at creation.
    pub shards: u16,
    /// 0 is the cluster's.
    pub replication_factor: u32,
    pub placement: Placement,
    /// What cannot be settled when the table is made.
    pub pending: PendingSharding,
}

/// What a restored table remembers of its hint, as a dump adds primary keys last and has no order among colocated tables. Part of
/// the disk format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingSharding {
    /// So many first columns of the primary key are the shard key; 0 for all.
    #[serde(default)]
    pub key_columns: usize,
    /// The [`label`] of one table of its colocation group, the same for all of them.
    #[serde(default)]
    pub colocate_with: Option<String>,
}

/// A table's name in a hint.
pub fn label(schema: &str, table: &str) -> String {
    format!("{}.{}", utf8_percent_encode(schema, ESCAPED), utf8_percent_encode(table, ESCAPED))
}

impl ShardingHint {
    /// The hint of a table; `None` for one that is spread as any new table.
    pub fn of(table: &TableDescriptor, colocate_with: Option<String>) -> Option<Self> {
        let (by_hash, shards, key_columns) = match &table.sharding {
            Sharding::Range { shards: 0 | 1 } if !table.is_placed() => return None,
            Sharding::Range { shards } => (false, (*shards).max(1), 0),
            Sharding::Hash { shards, columns, .. } if columns.is_empty() => {
                (true, *shards, table.pending_sharding.as_ref().map_or(0, |pending| pending.key_columns))
            }
            Sharding::Hash { shards, columns, .. } => {
                (true, *shards, if columns.len() < table.primary().columns.len() { columns.len() } else { 0 })
            }
        };
        let pending = PendingSharding { key_columns, colocate_with };
        Some(Self {
            by_hash,
            shards,
            replication_factor: table.replication_factor,
            placement: table.placement.clone(),
            pending,
        })
    }

    /// The hint in the text between two tokens, if that is one.
    ///
    /// # Errors
    /// 22023 for a comment that begins as a hint and is none.
    pub fn parse(text: &str) -> SqlResult<Option<Self>> {
        let Some(body) = text.trim().strip_prefix(OPENING).and_then(|rest| rest.split_once("*/")) else {
            return Ok(None);
        };
        let mut hint = Self { shards: 1, ..Self::default() };
        for entry in body.0.split_whitespace() {
            let message = || format!("invalid entry \"{entry}\" in the sharding of a dumped table");
            hint.set(entry).ok_or_else(|| SqlError::new(SqlState::InvalidParameterValue, message()))?;
        }
        if !hint.by_hash && hint.pending != PendingSharding::default() {
            let message = "key_columns and colocate_with can only be used with shard_by=hash";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        Ok(Some(hint))
    }

    fn set(&mut self, entry: &str) -> Option<()> {
        match entry.split_once('=')? {
            ("shard_by", "hash") => self.by_hash = true,
            ("shard_by", "range") => self.by_hash = false,
            ("shards", count) => self.shards = count.parse().ok()?,
            ("replication_factor", factor) => self.replication_factor = factor.parse().ok()?,
            ("key_columns", count) => self.pending.key_columns = count.parse().ok()?,
            ("colocate_with", label) => self.pending.colocate_with = Some(label.to_owned()),
            (name, value) if Placement::OPTIONS.contains(&name) => {
                self.placement.set(name, Some(&percent_decode_str(value).decode_utf8().ok()?)).ok()?
            }
            _ => return None,
        }
        Some(())
    }
}

impl fmt::Display for ShardingHint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{OPENING} shard_by={} shards={}", if self.by_hash { "hash" } else { "range" }, self.shards)?;
        if self.pending.key_columns > 0 {
            write!(f, " key_columns={}", self.pending.key_columns)?;
        }
        if let Some(label) = &self.pending.colocate_with {
            write!(f, " colocate_with={label}")?;
        }
        if self.replication_factor > 0 {
            write!(f, " replication_factor={}", self.replication_factor)?;
        }
        for (name, value) in self.placement.options() {
            write!(f, " {name}={}", utf8_percent_encode(value, ESCAPED_IN_RULES))?;
        }
        f.write_str(" */")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_ends_the_comment() {
        let pending = PendingSharding { key_columns: 2, colocate_with: Some(label("a.b", "*/ é /*")) };
        let placement =
            Placement { leader_in: "region=*/ x|zone=a".to_owned(), read_leases: true, ..Placement::default() };
        let hint = ShardingHint { by_hash: true, shards: 8, replication_factor: 3, placement, pending };
        let text = "/* sharddb: shard_by=hash shards=8 key_columns=2 colocate_with=a%2Eb.%2A%2F%20%C3%A9%20%2F%2A \
                    replication_factor=3 leader_in=region=%2A%2F%20x|zone=a read_leases=true */";
        assert_eq!(hint.to_string(), text);
        assert_eq!(ShardingHint::parse(text).expect("a hint"), Some(hint));
    }

    #[test]
    fn other_comments_are_ignored_and_broken_hints_refused() {
        assert_eq!(ShardingHint::parse(" /* shards=8 */ ").expect("no hint"), None);
        for body in ["shards=many", "colour=red", "shards", "shard_by=range key_columns=1"] {
            assert!(ShardingHint::parse(&format!("/* sharddb: {body} */")).is_err(), "{body}");
        }
    }
}
