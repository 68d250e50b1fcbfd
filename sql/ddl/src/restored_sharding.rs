//! Giving a table the sharding that its dump says it had (see `catalog::sharding_hint`).

use catalog::{
    ColocationGroup, Sharding, TableDescriptor,
    sharding_hint::{PendingSharding, ShardingHint, label},
};
use plan::ShardingOptions;
use sql_error::{Notice, SqlResult, SqlState};

use super::Draft;
use crate::{Changes, rewrite::Change};

impl Changes<'_> {
    /// Spreads a table anew. In a restore it is still empty; rows that it has are rewritten.
    pub(crate) async fn restore_sharding(&mut self, table: &mut TableDescriptor, hint: &ShardingHint) -> SqlResult<()> {
        let old = table.clone();
        table.replication_factor = hint.replication_factor;
        if !hint.placement.is_anywhere() {
            // Tried on the table's own span, which is about to be given up. Its slots may be another table's too.
            let placed = TableDescriptor {
                placement: hint.placement.clone(),
                sharding: Sharding::Range { shards: 1 },
                ..table.clone()
            };
            match self.put_placement(&placed).await {
                Ok(()) => table.placement = placed.placement,
                Err(error) if error.state().is_transient() => return Err(error),
                Err(error) => {
                    let message =
                        format!("table \"{}\" was restored without its placement: {}", table.name, error.message());
                    self.notices.push(Notice::warning(SqlState::Warning, message));
                }
            }
        }
        if let Some(group) = self.draft.group_named_by(hint, &table.placement) {
            table.sharding = Sharding::Hash { shards: hint.shards, columns: Vec::new(), group };
        } else {
            let options = ShardingOptions {
                shards: Some(hint.shards),
                by_hash: Some(hint.by_hash),
                ..ShardingOptions::default()
            };
            self.set_sharding(&options, table).await?;
        }
        table.pending_sharding = Some(hint.pending.clone()).filter(|pending| *pending != PendingSharding::default());
        if let Sharding::Hash { columns, .. } = &mut table.sharding {
            columns.clear();
        }
        hash_by_primary_key(table);
        self.rewrite(&old, table, &Change::None).await
    }
}

impl Draft {
    /// The colocation group of a table that was restored with the same label, or that the label names, if it fits the hint.
    fn group_named_by(&self, hint: &ShardingHint, placement: &catalog::Placement) -> Option<ColocationGroup> {
        let wanted = hint.pending.colocate_with.as_ref()?;
        let fitting = || {
            self.tables().filter_map(|table| match &table.sharding {
                Sharding::Hash { shards, group, .. }
                    if *shards == hint.shards
                        && table.replication_factor == hint.replication_factor
                        && table.placement == *placement =>
                {
                    Some((table, *group))
                }
                _ => None,
            })
        };
        let is_labelled = |table: &TableDescriptor| {
            table.pending_sharding.as_ref().is_some_and(|pending| pending.colocate_with.as_ref() == Some(wanted))
        };
        let is_named = |table: &TableDescriptor| {
            label(self.catalog.schema_name(table.schema).unwrap_or_default(), &table.name) == *wanted
        };
        let found = fitting().find(|(table, _)| is_labelled(table));
        found.or_else(|| fitting().find(|(table, _)| is_named(table))).map(|(_, group)| group)
    }
}

/// A table spread by its hidden row id is spread by its primary key once it has one, or by as much of it as its dump has said.
pub(crate) fn hash_by_primary_key(table: &mut TableDescriptor) {
    let mut key: Vec<_> = table.primary().columns.iter().map(|column| column.column).collect();
    if let Sharding::Hash { columns, .. } = &mut table.sharding
        && columns.is_empty()
        && !key.is_empty()
    {
        if let Some(pending) = table.pending_sharding.as_mut().filter(|pending| pending.key_columns > 0) {
            key.truncate(std::mem::take(&mut pending.key_columns));
        }
        *columns = key;
    }
}
