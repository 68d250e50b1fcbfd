//! The borders between shards that tables ask for: making them, and releasing them once their tables are gone.
//!
//! Such a border is *pinned*, so that no merge removes it. Making one cannot be rolled back, and it outlives its table. So a
//! background task unpins those that no table accounts for, under the catalog's lock, which every open DDL transaction shares.

use std::{collections::BTreeSet, ops::Bound};

use access::{bind, rows::wire_span};
use bytes::Bytes;
use catalog::{Catalog, Descriptor, Sharding, TableDescriptor, key};
use proto::{
    ClusterVersion,
    meta::{PinBorders, PutReplication},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{Changes, Env, system_change::SystemChange};

/// Keys of one SPLIT AT.
const SPLITS_MAX: usize = 1024;

/// Borders that one round releases.
const RELEASED_MAX: usize = 4096;

impl Changes<'_> {
    /// Makes the shards that a table asks for.
    #[boxed::future]
    pub async fn split(&mut self, table: &TableDescriptor) -> SqlResult<()> {
        if table.is_placed() {
            // First, so that a rule that cannot be met leaves no shard behind.
            self.put_placement(table).await?;
        }
        let borders: Vec<Bytes> = borders(table).into_iter().map(Bytes::from).collect();
        if !borders.is_empty() {
            self.check_shard_quota(table, &borders).await?;
            // The quota counts the shards in the range map, so its lock must not be released before they are there.
            match self.commits_next && !table.is_placed() && self.draft.actor.superuser {
                true => kv::PendingSplit::begin(self.txn.kv, borders).await?,
                false => self.store.client().split_at(&borders).await?,
            }
        }
        if table.is_placed() { self.put_placement(table).await } else { Ok(()) }
    }

    /// Gives a table that has its shards another replication factor or placement rule.
    pub(crate) async fn place(&mut self, table: &TableDescriptor) -> SqlResult<()> {
        if table.is_placed() { self.split(table).await } else { self.put_placement(table).await }
    }

    pub(crate) async fn put_placement(&self, table: &TableDescriptor) -> SqlResult<()> {
        let (client, rule) = (self.store.client(), table.placement.rule());
        if rule.is_some() {
            client.require_version(table.placement.cluster_version(), "a placement rule")?;
        }
        let in_group = match &table.sharding {
            Sharding::Hash { group, .. } => Some(key::group_span(*group)),
            Sharding::Range { .. } => None,
        };
        for span in std::iter::once(key::own_span(table.storage_id)).chain(in_group) {
            let proto::kv::Span { start, end } = wire_span(span);
            let put = PutReplication { start, end, replication_factor: table.replication_factor, rule: rule.clone() };
            client.meta().cluster().put_replication(put).await?;
        }
        Ok(())
    }

    /// SPLIT AT VALUES.
    pub(crate) async fn split_at(&mut self, table: &TableDescriptor, rows: &[Vec<String>]) -> SqlResult<()> {
        let refused = |why: &str, hint: &str| {
            let message = format!("cannot split \"{}\" at values because it {why}", table.name);
            Err(SqlError::new(SqlState::WrongObjectType, message).with_hint(hint))
        };
        if table.family.is_partitioned() {
            return refused("is partitioned", "Split its partitions.");
        } else if matches!(table.sharding, Sharding::Hash { .. }) {
            return refused("is sharded by hash", "Use ALTER TABLE ... SET (shards = ...).");
        } else if table.has_hidden_row_id() {
            return refused("has no primary key", "Use ALTER SYSTEM SPLIT SHARD.");
        } else if rows.len() > SPLITS_MAX {
            return Err(SqlError::new(
                SqlState::ProgramLimitExceeded,
                format!("SPLIT AT takes at most {SPLITS_MAX} keys"),
            ));
        }
        let keys = rows.iter().map(|row| self.split_key(table, row)).collect::<SqlResult<Vec<_>>>()?;
        self.check_shard_quota(table, &keys).await?;
        Ok(self.store.client().split_at(&keys).await?)
    }

    /// The first key of the rows whose primary key begins with some values.
    fn split_key(&self, table: &TableDescriptor, texts: &[String]) -> SqlResult<Bytes> {
        let outside = |detail: &str| {
            let message = format!("split key ({}) is outside table \"{}\"", texts.join(", "), table.name);
            SqlError::new(SqlState::InvalidParameterValue, message).with_detail(detail)
        };
        let (primary, mut values) = (table.primary(), Vec::new());
        for (at, text) in texts.iter().enumerate() {
            let sql_type = primary.columns.get(at).and_then(|column| column.sql_type(table));
            let sql_type = sql_type.ok_or_else(|| outside("It has more values than the primary key has columns."))?;
            let expr = bind::default_expression(&self.draft.catalog, &self.draft.eval, text, sql_type)?;
            match self.draft.eval_context().value(&expr, &[])? {
                Datum::Null => return Err(outside("A primary key has no null values.")),
                value => values.push(value),
            }
        }
        let spans = key::prefix_bounds(table, primary, &values, Bound::Unbounded, Bound::Unbounded)?;
        spans.into_iter().next().map(|(start, _)| start.into()).ok_or_else(|| outside("No row can have these values."))
    }
}

/// Where shards begin because of a table's options: its own, and those right behind them.
fn borders(table: &TableDescriptor) -> Vec<Vec<u8>> {
    let mut borders = key::split_points(table);
    if table.is_placed() {
        let (start, end) = key::own_span(table.storage_id);
        borders.extend([start, end]);
    }
    borders
}

pub(crate) fn tables_of(catalog: &Catalog) -> impl Iterator<Item = &TableDescriptor> {
    catalog.objects().filter_map(|object| match object {
        Descriptor::Table(table) => Some(&**table),
        _ => None,
    })
}

/// The keys that some tables have.
#[derive(Default)]
pub(crate) struct Claims {
    /// Storage ids and colocation groups, as the bytes that their keys begin with.
    prefixes: BTreeSet<[u8; 4]>,
    /// The borders at their edges that the tables have asked for.
    edges: BTreeSet<Vec<u8>>,
}

impl<'t> FromIterator<&'t TableDescriptor> for Claims {
    fn from_iter<I: IntoIterator<Item = &'t TableDescriptor>>(tables: I) -> Self {
        let mut claims = Self::default();
        for table in tables {
            claims.prefixes.insert(table.storage_id.to_be_bytes());
            if let Sharding::Hash { group, .. } = &table.sharding {
                claims.prefixes.insert(proto::group_prefix(group.id));
                claims.edges.extend(<[_; 2]>::from(key::group_span(*group)));
            }
            if table.is_placed() || matches!(table.sharding, Sharding::Range { shards: 2.. }) {
                claims.edges.extend(<[_; 2]>::from(key::own_span(table.storage_id)));
            }
        }
        claims
    }
}

impl Claims {
    fn has(&self, key: &[u8]) -> bool {
        key.first_chunk().is_some_and(|prefix| self.prefixes.contains(prefix))
    }

    /// Whether one of the tables accounts for a pinned border.
    pub(crate) fn accounts_for(&self, border: &[u8]) -> bool {
        border.is_empty() || self.edges.contains(border) || self.begins_shard(border)
    }

    /// Whether a pinned border begins a shard of one of the tables.
    pub(crate) fn begins_shard(&self, border: &[u8]) -> bool {
        self.has(border) && (border.len() > 4 || self.edges.contains(border))
    }
}

/// Lets the shards of dropped tables be merged away, and takes their rules back once their rows are gone.
#[boxed::future]
pub async fn release_unused(env: &dyn Env) -> SqlResult<()> {
    let (store, client) = (env.store(), env.store().client());
    let unused = async || -> SqlResult<(Vec<Bytes>, BTreeSet<u64>)> {
        let databases = store.catalog().all().await?;
        let claims: Claims = databases.iter().flat_map(|database| tables_of(&database.catalog)).collect();
        let ranges = client.ranges();
        let pinned = ranges.all().filter(|route| !route.automatic && !claims.accounts_for(&route.start));
        let placed = ranges.all().filter(|route| route.is_placed && !claims.has(&route.start));
        Ok((
            pinned.take(RELEASED_MAX).map(|route| route.start.clone()).collect(),
            placed.map(|route| route.shard.0).collect(),
        ))
    };
    if client.cluster_version() < ClusterVersion::SELF_SHARDING || unused().await? == Default::default() {
        return Ok(());
    }
    let Some(database): Option<Oid> = store.catalog().all().await?.first().map(|first| first.database.oid) else {
        return Ok(());
    };
    let mut change = SystemChange::new(env, database);
    let _locked = match change.try_begin_alone().await {
        // A prepared transaction may have made tables that no catalog shows.
        Ok(changes) if changes.prepared.is_empty() => changes,
        Err(error) if error.state() != SqlState::LockNotAvailable => return Err(error),
        Ok(_) | Err(_) => return Ok(()),
    };
    let ((keys, placed), cluster) = (unused().await?, client.meta().cluster());
    cluster.pin_borders(PinBorders { keys, pinned: false }).await?;
    let ranges = if placed.is_empty() { Vec::new() } else { cluster.range_reports().await? };
    for range in ranges
        .into_iter()
        .filter(|range| placed.contains(&range.shard) && range.load.is_some_and(|load| load.bytes == 0))
    {
        cluster
            .put_replication(PutReplication { start: range.start, end: range.end, ..PutReplication::default() })
            .await?;
    }
    Ok(())
}
