//! How the rows of a table are spread over shards: by range, by hash, or together with those of another table.

use std::sync::Arc;

use catalog::{ColocationGroup, ColumnId, Sharding, TableDescriptor};
use plan::{QualifiedName, ShardingOptions};
use sql_error::{SqlError, SqlResult, SqlState};
use types::ordered::hashes_alike;

use super::Draft;
use crate::{Changes, shared_groups};

/// More shards than this for one table help nobody.
const SHARDS_MAX: u16 = 4096;
/// A shard can be cut that often between slots, with all tables of its group. Each slot costs a seek in every scan.
const SLOTS_PER_SHARD: u16 = 4;

impl Changes<'_> {
    /// Sets how a table that has its primary key is spread: by hash of it when it asks for several shards and does not say
    /// otherwise. A table spread by range begins as one shard.
    pub(crate) async fn set_sharding(
        &mut self,
        options: &ShardingOptions,
        table: &mut TableDescriptor,
    ) -> SqlResult<()> {
        if let Some(other) = &options.colocate_with {
            return self.draft.colocate(options, table, other);
        }
        let says_nothing = options.shards.is_none() && options.by_hash.is_none() && options.key.is_empty();
        let whole = table.family.parents.first().filter(|_| says_nothing && table.family.is_partition());
        if let Some(whole) = whole.and_then(|whole| self.draft.catalog.table(*whole))
            && share_shards(whole, table)
        {
            return Ok(());
        }
        let by_range = options.by_hash == Some(false);
        let is_temporary = self.draft.catalog.schema_name(table.schema) == Some(&self.draft.actor.temp_schema);
        let shards =
            options.shards.unwrap_or(if by_range || is_temporary { 1 } else { self.draft.actor.default_shards });
        if shards == 0 || shards > SHARDS_MAX {
            let message = format!("value {shards} out of bounds for option \"shards\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message)
                .with_detail(format!("Valid values are between \"1\" and \"{SHARDS_MAX}\".")));
        }
        let by_hash = options.by_hash.unwrap_or(shards > 1 || !options.key.is_empty());
        table.sharding = if by_hash {
            let columns = shard_key(options, table)?.unwrap_or_else(|| primary_key(table));
            let group = match shared_groups::join(self, table, shards).await? {
                Some(group) => group,
                None => self.own_group(shards).await?,
            };
            Sharding::Hash { shards, columns, group }
        } else if options.key.is_empty() {
            Sharding::Range { shards }
        } else {
            let message = "shard_key can only be used with shard_by = 'hash'";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        };
        Ok(())
    }

    /// Whether new indexes of a table lie with its rows if they begin with its shard key.
    pub(crate) fn colocates_indexes(&self, table: &TableDescriptor) -> bool {
        matches!(table.sharding, Sharding::Hash { .. })
            && self.store.client().cluster_version() >= proto::ClusterVersion::SELF_SHARDING
    }

    /// Gives a new table the rule of its partitioned table or the session's default, unless it has one, is temporary, or lies in
    /// another table's shards.
    pub(crate) fn set_default_placement(&self, table: &mut TableDescriptor) {
        let (actor, schema) = (&self.draft.actor, self.draft.catalog.schema_name(table.schema));
        let whole = table
            .family
            .parents
            .first()
            .filter(|_| table.family.is_partition())
            .and_then(|whole| self.draft.catalog.table(*whole));
        let default =
            whole.map(|whole| &whole.placement).filter(|rule| !rule.is_anywhere()).unwrap_or(&actor.default_placement);
        let takes_it = !default.is_anywhere() && table.placement.is_anywhere();
        if takes_it && schema != Some(&actor.temp_schema) && self.draft.colocated_with(table).is_none() {
            table.placement = default.clone();
        }
    }

    /// A group for a table that is to have so many shards to itself.
    pub(crate) async fn own_group(&mut self, shards: u16) -> SqlResult<ColocationGroup> {
        let slots = shards * SLOTS_PER_SHARD;
        match self.spare_group(slots, shards).await? {
            Some(group) => Ok(group),
            None => Ok(ColocationGroup { id: self.new_storage().await?, slots, colocation: 0 }),
        }
    }
}

impl Draft {
    /// Puts the rows into the slots of another table's, by as many columns.
    fn colocate(&self, options: &ShardingOptions, table: &mut TableDescriptor, with: &QualifiedName) -> SqlResult<()> {
        let refused = |message: String| SqlError::new(SqlState::InvalidParameterValue, message);
        if options.shards.is_some() || options.by_hash.is_some() {
            let message = "shards and shard_by cannot be used with colocate_with".to_owned();
            return Err(refused(message).with_detail(format!("The table gets the shards of \"{}\".", with.name)));
        }
        let other = self.find_table(with, false)?.ok_or_else(|| self.undefined_relation(with))?;
        let (shards, hashed, group) = match &other.sharding {
            Sharding::Hash { shards, columns, group } if !columns.is_empty() => (*shards, columns, *group),
            _ => {
                return Err(refused(format!("table \"{}\" is not spread by a hash of its primary key", other.name))
                    .with_hint("Only tables made with WITH (shards = …) and a primary key have others beside them."));
            }
        };
        let columns = match shard_key(options, table)? {
            Some(columns) => columns,
            None => primary_key(table).into_iter().take(hashed.len()).collect(),
        };
        let sql_type = |table: &TableDescriptor, id| table.column(id).map(|column| column.sql_type.oid);
        let alike = |(own, others): (&ColumnId, &ColumnId)| {
            sql_type(table, *own).zip(sql_type(&other, *others)).is_some_and(|(a, b)| hashes_alike(a, b))
        };
        if columns.len() != hashed.len() || !columns.iter().zip(hashed).all(alike) {
            let message = format!("table \"{}\" cannot be colocated with \"{}\"", table.name, other.name);
            let names = names(&other, hashed);
            let detail = format!("Its primary key must begin with columns of the types of ({names}) there.");
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message).with_detail(detail));
        }
        if ![0, other.replication_factor].contains(&table.replication_factor) {
            return Err(refused(format!("replication_factor must be that of table \"{}\"", other.name)));
        }
        if !table.placement.is_anywhere() && table.placement != other.placement {
            return Err(refused(format!("the placement rule must be that of table \"{}\"", other.name)));
        }
        (table.replication_factor, table.placement) = (other.replication_factor, other.placement.clone());
        table.sharding = Sharding::Hash { shards, columns, group };
        Ok(())
    }

    /// Another table that is colocated with this one.
    pub(crate) fn colocated_with(&self, table: &TableDescriptor) -> Option<&Arc<TableDescriptor>> {
        let Sharding::Hash { group, .. } = &table.sharding else { return None };
        let is_beside = |other: &TableDescriptor| {
            other.oid != table.oid && matches!(&other.sharding, Sharding::Hash { group: its, .. } if its == group)
        };
        self.tables().find(|other| is_beside(other))
    }

    /// 0A000 if there is one.
    pub(crate) fn refuse_colocated(&self, table: &TableDescriptor, what: &str) -> SqlResult<()> {
        match self.colocated_with(table) {
            None => Ok(()),
            Some(other) => Err(SqlError::unsupported(format!("{what} of a colocated table"))
                .with_detail(format!("\"{}\" shares its shards with \"{}\".", table.name, other.name))),
        }
    }
}

/// Puts the rows of a partition into the slots that its table has, so that a table has as many shards however many partitions
/// there are. Answers false where the table has none.
pub(crate) fn share_shards(whole: &TableDescriptor, table: &mut TableDescriptor) -> bool {
    let Sharding::Hash { shards, columns, group } = &whole.sharding else { return false };
    let is_elsewhere = !table.placement.is_anywhere() && table.placement != whole.placement;
    if is_elsewhere || ![0, whole.replication_factor].contains(&table.replication_factor) {
        return false;
    }
    let same = |id: &ColumnId| table.position_by_name(&whole.column(*id)?.name).map(|at| table.columns[at].id);
    let hashed = columns.iter().map(same).collect::<Option<Vec<_>>>().unwrap_or_default();
    let key = primary_key(table);
    let columns = if !hashed.is_empty() && key.starts_with(&hashed) { hashed } else { key };
    (table.replication_factor, table.placement) = (whole.replication_factor, whole.placement.clone());
    table.sharding = Sharding::Hash { shards: *shards, columns, group: *group };
    true
}

fn primary_key(table: &TableDescriptor) -> Vec<ColumnId> {
    table.primary().columns.iter().map(|column| column.column).collect()
}

/// The columns that the options name as shard key.
fn shard_key(options: &ShardingOptions, table: &TableDescriptor) -> SqlResult<Option<Vec<ColumnId>>> {
    if options.key.is_empty() {
        return Ok(None);
    }
    let column = |name: &String| {
        let missing =
            || SqlError::new(SqlState::UndefinedColumn, format!("column \"{name}\" named in key does not exist"));
        table.position_by_name(name).map(|at| table.columns[at].id).ok_or_else(missing)
    };
    let columns = options.key.iter().map(column).collect::<SqlResult<Vec<_>>>()?;
    if !primary_key(table).starts_with(&columns) {
        let message = "shard_key must be the primary key or its first columns";
        return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
    }
    Ok(Some(columns))
}

fn names(table: &TableDescriptor, columns: &[ColumnId]) -> String {
    let names = columns.iter().filter_map(|id| table.column(*id)).map(|column| column.name.as_str());
    names.collect::<Vec<_>>().join(", ")
}
