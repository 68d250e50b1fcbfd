//! The bound of a new partition: free, and not at odds with rows that exist.

use std::sync::Arc;

use access::rows::{TableScanner, admits};
use catalog::{
    TableDescriptor,
    partition::{Bounds, NewBound, PartitionBound, check_new_bound},
    row,
};
use plan::{BoundDefinition, Guard};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{Changes, Draft};

impl Changes<'_> {
    /// 23514 if the default partition has rows that a new partition is to take. Nobody can write it until this commits.
    pub(crate) async fn check_default_partition(
        &mut self,
        parent: &TableDescriptor,
        bound: &PartitionBound,
    ) -> SqlResult<()> {
        if *bound == PartitionBound::Default {
            return Ok(());
        }
        let is_default = |known: &Arc<TableDescriptor>| known.family.bound == Some(PartitionBound::Default);
        let Some(default) = self.draft.partitions(parent).into_iter().find(is_default) else { return Ok(()) };
        for leaf in self.draft.leaves(&default) {
            self.lock_table(&leaf).await?;
            let context = BindContext { catalog: &self.draft.catalog, eval: &self.draft.eval };
            let guard = binder::guard_of(parent, &leaf, [bound], &context)?;
            if self.any_row(&leaf, |admitted| admitted, &guard).await? {
                let message = format!(
                    "updated partition constraint for default partition \"{}\" would be violated by some row",
                    default.name
                );
                return Err(self.draft.violated(message, &default));
            }
        }
        // Plans that know the old bounds must not be used any more.
        self.put_table(TableDescriptor::clone(&default))
    }

    /// 23514 if a table has rows that it could not have as a partition.
    pub(super) async fn check_rows_fit(
        &mut self,
        parent: &TableDescriptor,
        table: &Arc<TableDescriptor>,
        bounds: &[PartitionBound],
    ) -> SqlResult<()> {
        for leaf in self.draft.leaves(table) {
            let context = BindContext { catalog: &self.draft.catalog, eval: &self.draft.eval };
            let guard = binder::guard_of(parent, &leaf, bounds, &context)?;
            if self.any_row(&leaf, |admitted| !admitted, &guard).await? {
                let message = format!("partition constraint of relation \"{}\" is violated by some row", leaf.name);
                return Err(self.draft.violated(message, &leaf));
            }
        }
        Ok(())
    }

    /// Whether a table has a row for which the answer of a guard passes a test.
    async fn any_row(&mut self, table: &TableDescriptor, test: fn(bool) -> bool, guard: &Guard) -> SqlResult<bool> {
        let decoder = row::RowDecoder::all(table)?;
        let mut scanner = TableScanner::new(self.txn.kv, table, decoder.columns()).await?;
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            for (_, value) in batch {
                let row: Vec<Datum> = decoder.decode(&value)?;
                if test(admits(guard, &row, &self.draft.eval_context())?) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

impl Draft {
    /// Partitions of a table, in the order in which they came.
    pub(crate) fn partitions(&self, parent: &TableDescriptor) -> Vec<Arc<TableDescriptor>> {
        parent.family.children.iter().filter_map(|child| self.catalog.table(*child)).cloned().collect()
    }

    /// 42P17 if a new partition does not fit beside those that there are.
    pub(crate) fn check_bound(
        &self,
        parent: &TableDescriptor,
        name: &str,
        definition: &BoundDefinition,
    ) -> SqlResult<()> {
        let Some(partitioning) = &parent.family.partitioning else {
            let message = format!("\"{}\" is not partitioned", parent.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        };
        let partitions = self.partitions(parent);
        let bounds = Bounds::new(partitioning, partitions.iter().filter_map(|known| known.family.bound.as_ref()))?;
        let names: Vec<&str> = partitions.iter().map(|known| known.name.as_str()).collect();
        let new = NewBound { name, bound: &definition.bound };
        check_new_bound(&bounds, &names, new).map_err(|(error, place)| match definition.positions.get(place) {
            Some(position) => error.with_position(*position),
            None => error,
        })
    }

    fn violated(&self, message: String, table: &TableDescriptor) -> SqlError {
        let schema = self.catalog.schema_name(table.schema).unwrap_or_default();
        SqlError::new(SqlState::CheckViolation, message).with_table(schema, &table.name)
    }

    /// The tables that hold the rows of a table or partition.
    pub(super) fn leaves(&self, table: &Arc<TableDescriptor>) -> Vec<Arc<TableDescriptor>> {
        if !table.family.is_partitioned() {
            return vec![Arc::clone(table)];
        }
        self.partitions(table).iter().flat_map(|partition| self.leaves(partition)).collect()
    }
}
