//! How many shards a role that is no superuser may have made.
//!
//! A shard is a Raft group, with memory and timers on several nodes, and it outlives its table and a rollback for a while. So
//! `max_shards_per_role` bounds two numbers: the pinned shards of the tables that one role owns, in all databases, and the shards that no
//! table uses, which making and dropping tables of ever other sizes would leave behind. A lock for each role serializes its checks.

use std::collections::BTreeSet;

use bytes::Bytes;
use catalog::{TableDescriptor, rights::Rights, temporary::TEMP_SCHEMA_PREFIX};
use settings::{cluster_value, parameter};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{
    Changes,
    borders::{Claims, tables_of},
};

/// The setting of the cluster.
const QUOTA: &str = "max_shards_per_role";
/// Shards of one temporary table. Everybody who may connect makes such tables, and one session has no use for more.
const TEMPORARY_SHARDS_MAX: usize = 64;

impl Changes<'_> {
    /// 53400 if splitting at these keys, for a table, takes an ordinary role past its quota.
    pub(crate) async fn check_shard_quota(&mut self, table: &TableDescriptor, splits: &[Bytes]) -> SqlResult<()> {
        if self.draft.actor.superuser {
            return Ok(());
        }
        let is_temporary =
            self.draft.catalog.schema_name(table.schema).is_some_and(|name| name.starts_with(TEMP_SCHEMA_PREFIX));
        if is_temporary && splits.len() > TEMPORARY_SHARDS_MAX + 1 {
            let message = format!("a temporary table can have at most {TEMPORARY_SHARDS_MAX} shards");
            return Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message));
        }
        if splits.len() > 1 {
            let lock = catalog_store::LockClass::ShardQuota.of(types::Oid::INVALID, self.draft.actor.role.0.into());
            self.lock(vec![(lock, proto::ObjectMode::Exclusive.into())], proto::kv::WaitPolicy::Block).await?;
        }
        let (client, meta) = (self.store.client(), self.store.client().meta());
        client.refresh_ranges().await?;
        let others = self.store.catalog().others(self.draft.actor.database).await?;
        let tables =
            || others.iter().map(|snapshot| &*snapshot.catalog).chain([&self.draft.catalog]).flat_map(tables_of);
        let all: Claims = tables().chain([table]).collect();
        let own: Claims = tables().filter(|other| other.owner == table.owner).chain([table]).collect();
        let pinned: BTreeSet<Bytes> =
            client.ranges().all().filter(|route| !route.automatic).map(|route| route.start.clone()).collect();
        let new: BTreeSet<&Bytes> = splits.iter().filter(|split| !pinned.contains(*split)).collect();
        let owned = pinned.iter().chain(new.iter().copied()).filter(|border| own.begins_shard(border)).count();
        let unused = pinned.iter().filter(|border| !all.accounts_for(border)).count();

        let settings = meta.cluster().settings().await?;
        let quota = parameter(QUOTA).and_then(|quota| cluster_value(quota, &settings).parse::<usize>().ok());
        let quota = quota.ok_or_else(|| SqlError::internal(format!("{QUOTA} is no number")))?;
        let detail = if owned > quota && !Rights::of_role(&self.draft.catalog, table.owner).is_superuser() {
            format!("The tables of its owner would have {owned} shards, and {QUOTA} is {quota}.")
        } else if !new.is_empty() && unused > quota {
            format!("The cluster has {unused} shards that no table uses, and {QUOTA} is {quota}.")
        } else {
            return Ok(());
        };
        let message = format!("too many shards for table \"{}\"", table.name);
        let hint =
            format!("Ask for fewer shards, use colocate_with, or have a superuser raise {QUOTA} with ALTER SYSTEM.");
        Err(SqlError::new(SqlState::ConfigurationLimitExceeded, message).with_detail(detail).with_hint(hint))
    }
}
