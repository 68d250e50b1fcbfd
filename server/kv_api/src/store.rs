//! The entries of shards, over one SQL connection. The service and `sharddb kv` share it.

use std::collections::BTreeMap;

use bytes::Bytes;
use client::{ClientError, Connection, Parameter};
use futures::FutureExt;
use tokio_postgres::types::{FromSql, Type};
use tonic::{Code, Status};
use types::Oid;

use crate::{
    error::{no_such_shard, of_client},
    lifecycle::{Caller, active_table, closed_table},
    limits::{BATCH_ENTRIES_MAX, MESSAGE_BYTES_MAX, PAGE_BYTES, check_batch, check_entry, check_key},
    v1::{Entry, Page},
};

/// Whatever the role or the database has stored, reads are linearizable and writers wait for each other.
const SETTINGS: &str =
    "SET search_path = ''; SET sharddb.max_staleness = 0; SET default_transaction_isolation = 'read committed'";

const COLUMNS: &str = "key, value, index_keys";
const ONE_ROW: &str = "VALUES ($1, $2, $3, octet_length($2))";
/// The index keys of all entries are one array, of which each has a slice.
const MANY_ROWS: &str = "SELECT key, value, nullif($3[low:high], '{}'), octet_length(value) \
                         FROM unnest($1, $2, $4, $5) AS entry (key, value, low, high)";
const REPLACE: &str = "ON CONFLICT (key) DO UPDATE SET value = excluded.value, index_keys = excluded.index_keys, \
                       value_bytes = excluded.value_bytes, written_at = excluded.written_at";
/// More than an entry's tags and lengths take in a message.
const ENTRY_OVERHEAD: usize = 16;

type Row = Vec<Option<Bytes>>;

/// Whether a closed shard will do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Read,
    Write,
}

/// The entries from `start` up to `end`, unless that is empty.
#[derive(Default)]
pub struct Range {
    pub start: Bytes,
    pub end: Bytes,
    /// Only those that have it.
    pub index_key: Option<Bytes>,
}

/// The first rows of an answer, up to the one that crosses the size of a message.
#[derive(Default)]
struct Rows {
    rows: Vec<Row>,
    bytes: usize,
}

pub struct Store {
    connection: Connection,
    /// An answer has not been read to its end.
    is_busy: bool,
    in_transaction: bool,
    /// The shard that was last found closed.
    closed: Option<u64>,
}

impl Store {
    #[boxed::future]
    pub async fn new(mut connection: Connection) -> Result<Self, Status> {
        connection.query(SETTINGS).await.map_err(of_client)?;
        Ok(Self { connection, is_busy: false, in_transaction: false, closed: None })
    }

    /// Whether it can serve another call. The server speaks unasked only to end the session.
    pub(crate) fn is_reusable(&mut self) -> bool {
        !self.is_busy && !self.in_transaction && self.connection.next().now_or_never().is_none()
    }

    pub(crate) async fn caller(&mut self) -> Result<Caller, Status> {
        let query = "SELECT current_user::text, oid, has_database_privilege(oid, 'CREATE'), session_user::text \
                     FROM pg_database WHERE datname = current_database()";
        let row = self.run(query, &[]).await?.rows.pop().unwrap_or_default();
        Ok(Caller {
            user: field(&row, 3, &Type::TEXT)?,
            role: field(&row, 0, &Type::TEXT)?,
            database: Oid(field(&row, 1, &Type::OID)?),
            may_create: field(&row, 2, &Type::BOOL)?,
        })
    }

    /// Fails unless the shard exists, and the role may read it.
    pub(crate) async fn check_shard(&mut self, shard: u64, access: Access) -> Result<(), Status> {
        self.run_on(shard, access, probe, &[]).await.map(drop)
    }

    /// Begins a transaction on a shard. One that reads keeps its snapshot.
    #[boxed::future]
    pub async fn begin(&mut self, shard: u64, access: Access) -> Result<(), Status> {
        self.check_shard(shard, access).await?;
        self.in_transaction = true;
        let begin = if access == Access::Read { "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY" } else { "BEGIN" };
        self.run(begin, &[]).await.map(drop)
    }

    #[boxed::future]
    pub async fn commit(&mut self) -> Result<(), Status> {
        self.run("COMMIT", &[]).await.map(|_| self.in_transaction = false)
    }

    pub(crate) async fn delete_shard(&mut self, shard: u64) -> Result<(), Status> {
        self.run_on(shard, Access::Read, |table| format!("DROP TABLE {table}"), &[]).await.map(drop)
    }

    /// Writes entries atomically.
    #[boxed::future]
    pub async fn put(&mut self, shard: u64, entries: &[Entry]) -> Result<(), Status> {
        check_batch(entries.len())?;
        entries.iter().try_for_each(check_entry)?;
        // In key order, so that batches do not deadlock.
        let entries: BTreeMap<&[u8], &Entry> = entries.iter().map(|entry| (&entry.key[..], entry)).collect();
        let [mut keys, mut values, mut index_keys] = [const { Vec::<&[u8]>::new() }; 3];
        let (mut lows, mut highs) = (Vec::new(), Vec::new());
        for (key, entry) in entries {
            keys.push(key);
            values.push(&entry.value);
            lows.push(index_keys.len() as i32 + 1);
            index_keys.extend(entry.index_keys.iter().map(|key| &key[..]));
            highs.push(index_keys.len() as i32);
        }
        let index_keys = Some(index_keys).filter(|keys| !keys.is_empty());
        let (rows, parameters): (_, Vec<Parameter<'_>>) = match (&keys[..], &values[..]) {
            ([key], [value]) => {
                (ONE_ROW, vec![(key, Type::BYTEA), (value, Type::BYTEA), (&index_keys, Type::BYTEA_ARRAY)])
            }
            _ => (
                MANY_ROWS,
                vec![
                    (&keys, Type::BYTEA_ARRAY),
                    (&values, Type::BYTEA_ARRAY),
                    (&index_keys, Type::BYTEA_ARRAY),
                    (&lows, Type::INT4_ARRAY),
                    (&highs, Type::INT4_ARRAY),
                ],
            ),
        };
        let upsert = |table: &str| format!("INSERT INTO {table} ({COLUMNS}, value_bytes) {rows} {REPLACE}");
        self.run_on(shard, Access::Write, upsert, &parameters).await.map(drop)
    }

    /// The entries of those keys that have one, in key order.
    pub(crate) async fn get(&mut self, shard: u64, keys: &[Bytes]) -> Result<Vec<Entry>, Status> {
        check_batch(keys.len())?;
        let keys: Vec<&[u8]> = keys.iter().map(|key| check_key(key).map(|()| &key[..])).collect::<Result<_, _>>()?;
        let (wanted, parameter): (_, Parameter<'_>) = match &keys[..] {
            [key] => ("$1", (key, Type::BYTEA)),
            _ => ("ANY ($1)", (&keys, Type::BYTEA_ARRAY)),
        };
        let select = |table: &str| format!("SELECT {COLUMNS} FROM {table} WHERE key = {wanted}");
        let Rows { mut rows, bytes } = self.run_on(shard, Access::Read, select, &[parameter]).await?;
        if bytes > MESSAGE_BYTES_MAX {
            return Err(Status::out_of_range(format!("the entries exceed {MESSAGE_BYTES_MAX} bytes: ask for fewer")));
        }
        rows.sort_unstable();
        rows.iter().map(entry).collect()
    }

    /// Answers whether the key had an entry.
    pub(crate) async fn delete(&mut self, shard: u64, key: &[u8]) -> Result<bool, Status> {
        check_key(key)?;
        let delete = |table: &str| format!("DELETE FROM {table} WHERE key = $1 RETURNING key");
        Ok(!self.run_on(shard, Access::Write, delete, &[(&key, Type::BYTEA)]).await?.rows.is_empty())
    }

    /// The first entries of a range: at most `limit`, unless that is 0.
    #[boxed::future]
    pub async fn page(&mut self, shard: u64, range: &Range, limit: usize) -> Result<Page, Status> {
        range.index_key.iter().try_for_each(|key| check_key(key))?;
        if !range.end.is_empty() && range.end < range.start {
            return Err(Status::invalid_argument("the range ends before its start"));
        }
        let mut limit = if limit == 0 { BATCH_ENTRIES_MAX } else { limit.min(BATCH_ENTRIES_MAX) };
        // Only a hint, which spares reading large values that will not fit.
        let sizes = self.select(shard, range, "value_bytes", limit).await?;
        let sizes = sizes.iter().map(|row| field::<i32>(row, 0, &Type::INT4).unwrap_or(0).unsigned_abs() as usize);
        limit = page_length(sizes).unwrap_or(limit);

        let rows = self.select(shard, range, COLUMNS, limit + 1).await?;
        // A value that SQL has written may exceed the limit, and have cut off the row that would tell of the next page.
        if rows.iter().any(|row| size(row) > MESSAGE_BYTES_MAX - PAGE_BYTES) {
            return Err(Status::out_of_range("an entry is too large for a page"));
        }
        limit = limit.min(page_length(rows.iter().map(size)).unwrap_or(limit));
        let next_key = rows.get(limit).map(entry).transpose()?.unwrap_or_default().key;
        Ok(Page { entries: rows.iter().take(limit).map(entry).collect::<Result<_, _>>()?, next_key })
    }

    async fn select(&mut self, shard: u64, range: &Range, columns: &str, limit: usize) -> Result<Vec<Row>, Status> {
        let (start, end, index_key, limit) =
            (&range.start[..], &range.end[..], range.index_key.as_deref(), limit as i64);
        let below = if end.is_empty() { "" } else { "AND key < $2" };
        let having = index_key.map_or("", |_| "AND index_keys IS NOT NULL AND index_keys @> ARRAY[$3]");
        let select = |table: &str| {
            format!("SELECT {columns} FROM {table} WHERE key >= $1 {below} {having} ORDER BY key LIMIT $4")
        };
        let parameters: [Parameter<'_>; 4] =
            [(&start, Type::BYTEA), (&end, Type::BYTEA), (&index_key, Type::BYTEA), (&limit, Type::INT8)];
        Ok(self.run_on(shard, Access::Read, select, &parameters).await?.rows)
    }

    /// Runs a statement on a shard's table. Shards only go from active to closed to deleted, so one that has neither name when
    /// they are tried in that order does not exist.
    async fn run_on(
        &mut self,
        shard: u64,
        access: Access,
        statement: impl Fn(&str) -> String,
        parameters: &[Parameter<'_>],
    ) -> Result<Rows, Status> {
        if self.closed.take() != Some(shard) {
            match self.run(&statement(&active_table(shard)), parameters).await {
                Err(status) if status.code() == Code::NotFound => {}
                outcome => return outcome,
            }
            if self.in_transaction {
                return Err(Status::aborted(format!("shard {shard} was closed or deleted meanwhile")));
            }
        }
        let table = closed_table(shard);
        let outcome = match access {
            Access::Read => self.run(&statement(&table), parameters).await,
            Access::Write => self
                .run(&probe(&table), &[])
                .await
                .and(Err(Status::failed_precondition(format!("shard {shard} is closed")))),
        };
        self.closed = outcome.is_ok().then_some(shard);
        outcome.map_err(|status| if status.code() == Code::NotFound { no_such_shard(shard) } else { status })
    }

    async fn run(&mut self, statement: &str, parameters: &[Parameter<'_>]) -> Result<Rows, Status> {
        let mut answer = Rows::default();
        let keep = |row: Row| {
            if answer.bytes <= MESSAGE_BYTES_MAX {
                answer.bytes += size(&row);
                answer.rows.push(row);
            }
        };
        self.is_busy = true;
        let outcome = self.connection.query_typed(statement, parameters, keep).await;
        self.is_busy = !matches!(outcome, Ok(()) | Err(ClientError::Server(_)));
        outcome.map(|()| answer).map_err(of_client)
    }
}

fn probe(table: &str) -> String {
    format!("SELECT key FROM {table} WHERE key = ''")
}

fn size(row: &Row) -> usize {
    ENTRY_OVERHEAD + row.iter().flatten().map(Bytes::len).sum::<usize>()
}

/// How many entries of these sizes fill a page, if they do.
fn page_length(mut sizes: impl Iterator<Item = usize>) -> Option<usize> {
    let mut bytes = 0;
    let last = sizes.position(|size| {
        bytes += size;
        bytes >= PAGE_BYTES
    });
    last.map(|at| at + 1)
}

fn field<'r, T: FromSql<'r>>(row: &'r Row, at: usize, kind: &Type) -> Result<T, Status> {
    T::from_sql_nullable(kind, row.get(at).and_then(Option::as_deref))
        .map_err(|error| Status::failed_precondition(format!("a row of the shard's table is no entry: {error}")))
}

fn entry(row: &Row) -> Result<Entry, Status> {
    let bytes = |at| field(row, at, &Type::BYTEA).map(Bytes::copy_from_slice);
    let index_keys: Option<Vec<&[u8]>> = field(row, 2, &Type::BYTEA_ARRAY)?;
    let index_keys = index_keys.into_iter().flatten().map(Bytes::copy_from_slice).collect();
    Ok(Entry { key: bytes(0)?, value: bytes(1)?, index_keys })
}
