//! The hidden keys of tables without a primary key.

use catalog::{Sharding, TableDescriptor, key};
use proto::Timestamp;
use sql_error::{SqlError, SqlResult};

/// Ids that are tried for each shard of a table, which misses a given one in about one case of fifty, and at most.
const TRIES_PER_SHARD: usize = 4;
const TRIES_MAX: usize = 64;
/// Beyond so many writes in a table's shards, a transaction spreads its further rows.
const FEW_WRITES: usize = 64;

/// An id for one new row. Any shard of a hash-sharded table will do for it, so it takes one that its commit has to visit anyway.
pub async fn row_id_beside_writes(table: &TableDescriptor, txn: &kv::Txn) -> SqlResult<i64> {
    let (client, writes) = (txn.client(), txn.own_writes());
    let Sharding::Hash { shards, group, .. } = table.sharding else { return new_row_id(client).await };
    let (start, end) = key::group_span(group);
    if !(1..=FEW_WRITES).contains(&writes.range(&start, &end).take(FEW_WRITES + 1).count()) {
        return new_row_id(client).await;
    }
    let ids = new_row_ids(client, (TRIES_PER_SHARD * usize::from(shards)).min(TRIES_MAX)).await?;
    let ranges = client.ranges();
    for &id in &ids {
        let route = ranges.route(&key::primary_key(table, &[], Some(id))?);
        if writes.range(&route.start, &route.end).next().is_some() {
            return Ok(id);
        }
    }
    Ok(ids[0])
}

/// A row id for a table without a primary key.
pub async fn new_row_id(client: &kv::Client) -> SqlResult<i64> {
    row_id(client, client.unique_timestamps(1).await?[0])
}

/// Several of them, ascending.
pub async fn new_row_ids(client: &kv::Client, count: usize) -> SqlResult<Vec<i64>> {
    client.unique_timestamps(count).await?.into_iter().map(|timestamp| row_id(client, timestamp)).collect()
}

/// A timestamp of the cluster, which is unique, behind four bits of the node. So each of 16 nodes appends at a place of its own, and a
/// split can divide the inserts of a busy table. The ids of the upper eight are negative.
fn row_id(client: &kv::Client, timestamp: Timestamp) -> SqlResult<i64> {
    const TIMESTAMP_BITS: u32 = 60;
    if timestamp.0 >> TIMESTAMP_BITS != 0 {
        return Err(SqlError::internal("timestamps no longer fit a row id"));
    }
    Ok(((client.node().wrapping_sub(1) % 16) << TIMESTAMP_BITS | timestamp.0).cast_signed())
}
