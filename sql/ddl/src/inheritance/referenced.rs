//! Foreign keys to partitioned tables: a constraint for each partition stands beside the key, as in PostgreSQL's catalog.
//!
//! The key itself is what is checked. Its parts say which partitions it needs: none of them can be dropped, and one that has
//! referenced rows cannot be detached.

use std::sync::Arc;

use access::{
    partitions::with_children,
    rows::{ForeignKey, TableScanner, yield_point},
};
use catalog::{
    ConstraintDescriptor, ConstraintKind, TableDescriptor,
    partition::{Bounds, Inheritance},
    row::RowDecoder,
};
use sql_error::{SqlError, SqlResult};
use types::Oid;

use super::related::translated;
use crate::{Changes, Draft, constraints::column_names, names};

impl Changes<'_> {
    /// Gives a foreign key its parts: one for each partition of the table that it refers to, or of the one that its part
    /// `above` refers to.
    pub(crate) async fn add_reference_parts(
        &mut self,
        table: &mut TableDescriptor,
        above: &ConstraintDescriptor,
    ) -> SqlResult<()> {
        let whole = self.draft.referenced_by_key(table, above)?;
        for partition in self.draft.partitions_in_order(&whole)? {
            self.add_reference_part(table, above, &partition).await?;
        }
        Ok(())
    }

    async fn add_reference_part(
        &mut self,
        table: &mut TableDescriptor,
        above: &ConstraintDescriptor,
        partition: &Arc<TableDescriptor>,
    ) -> SqlResult<()> {
        let mut waiting = vec![(Arc::clone(partition), above.clone())];
        while let Some((partition, above)) = waiting.pop() {
            let whole = self.draft.referenced_by_key(table, &above)?;
            let part = part_of(table, &above, &whole, &partition, self.new_oid().await?);
            let below = self.draft.partitions_in_order(&partition)?;
            waiting.extend(below.into_iter().rev().map(|below| (below, part.clone())));
            table.constraints.push(part);
        }
        Ok(())
    }

    /// Foreign keys that refer to a partitioned table refer to its new partition, too.
    pub(crate) async fn refer_to_partition(&mut self, partition: Oid) -> SqlResult<()> {
        let partition = self.draft.table(partition)?;
        let [parent] = partition.family.parents.as_slice() else { return Ok(()) };
        let refers = |key: &ConstraintDescriptor| {
            refers_to(key, |target| target == *parent) && (key.parent.is_none() || key.reference_part)
        };
        let tables = self.draft.tables().filter(|table| table.constraints.iter().any(refers));
        for table in tables.map(|table| table.oid).collect::<Vec<_>>() {
            let mut table = TableDescriptor::clone(self.draft.table(table)?.as_ref());
            let keys: Vec<_> = table.constraints.iter().filter(|key| refers(key)).cloned().collect();
            for key in keys {
                self.add_reference_part(&mut table, &key, &partition).await?;
            }
            self.put_table(table)?;
        }
        Ok(())
    }

    /// 23503 if rows of a partition that is to be detached are referred to as rows of the tables above it.
    pub(crate) async fn check_not_referenced(&mut self, partition: &Arc<TableDescriptor>) -> SqlResult<()> {
        let removed: Vec<Oid> =
            with_children(std::slice::from_ref(partition), &self.draft.catalog).iter().map(|table| table.oid).collect();
        for key in ForeignKey::to_tables_above(partition, &self.draft.catalog)? {
            self.lock_table(&key.child).await?;
            let decoder = RowDecoder::all(&key.child)?;
            let mut scanner = TableScanner::new(self.txn.kv, &key.child, decoder.columns()).await?;
            while let Some(batch) = scanner.next(self.txn.kv).await? {
                for (_, value) in batch {
                    yield_point().await?;
                    let row = decoder.decode(&value)?;
                    let at = key.at_parent_of(&row, &self.draft.catalog, &self.draft.eval)?;
                    if at.is_some_and(|at| removed.contains(&at.parent.oid)) {
                        return Err(key.still_refers_to(partition, &row, &self.draft.eval));
                    }
                }
            }
        }
        Ok(())
    }

    /// Takes the parts of foreign keys that refer to a detached partition, or to partitions of it.
    pub(crate) fn forget_partition(&mut self, partition: &Arc<TableDescriptor>) -> SqlResult<()> {
        let gone: Vec<Oid> =
            with_children(std::slice::from_ref(partition), &self.draft.catalog).iter().map(|table| table.oid).collect();
        let goes = |key: &ConstraintDescriptor| key.reference_part && refers_to(key, |target| gone.contains(&target));
        let tables = self.draft.tables().filter(|table| table.constraints.iter().any(goes));
        for table in tables.cloned().collect::<Vec<_>>() {
            let mut changed = TableDescriptor::clone(&table);
            // A key to the partition itself keeps its parts.
            let own: Vec<Oid> = table
                .constraints
                .iter()
                .filter(|key| !key.reference_part && refers_to(key, |target| gone.contains(&target)))
                .flat_map(|key| table.reference_parts(key.oid))
                .collect();
            changed.constraints.retain(|key| !goes(key) || own.contains(&key.oid));
            self.put_table(changed)?;
        }
        Ok(())
    }
}

impl Draft {
    /// The table that a foreign key of `table` refers to.
    fn referenced_by_key(
        &self,
        table: &TableDescriptor,
        key: &ConstraintDescriptor,
    ) -> SqlResult<Arc<TableDescriptor>> {
        match &key.kind {
            ConstraintKind::ForeignKey { table: target, .. } if *target == table.oid => Ok(Arc::new(table.clone())),
            ConstraintKind::ForeignKey { table: target, .. } => self.table(*target),
            _ => Err(SqlError::internal("not a foreign key")),
        }
    }

    /// Partitions in the order of their bounds.
    fn partitions_in_order(&self, table: &TableDescriptor) -> SqlResult<Vec<Arc<TableDescriptor>>> {
        let Some(partitioning) = &table.family.partitioning else { return Ok(Vec::new()) };
        let partitions = self.partitions(table);
        let bounds = Bounds::new(partitioning, partitions.iter().filter_map(|known| known.family.bound.as_ref()))?;
        Ok(bounds.order().iter().map(|at| Arc::clone(&partitions[*at])).collect())
    }
}

fn refers_to(key: &ConstraintDescriptor, wanted: impl Fn(Oid) -> bool) -> bool {
    matches!(&key.kind, ConstraintKind::ForeignKey { table, .. } if wanted(*table))
}

/// What a foreign key to a partitioned table says of one of its partitions.
fn part_of(
    table: &TableDescriptor,
    above: &ConstraintDescriptor,
    whole: &TableDescriptor,
    partition: &TableDescriptor,
    oid: Oid,
) -> ConstraintDescriptor {
    let mut kind = above.kind.clone();
    let mut joined = String::new();
    if let ConstraintKind::ForeignKey { columns, table: target, referenced, .. } = &mut kind {
        joined = names::join_columns(column_names(table, columns));
        *referenced = translated(whole, partition, referenced.iter().copied());
        *target = partition.oid;
    }
    let name = names::choose_constraint_name(table, Some(&joined), "fkey");
    ConstraintDescriptor {
        validated: above.validated,
        not_enforced: above.not_enforced,
        inheritance: Inheritance { parents: 1, only: true },
        parent: Some(above.oid),
        reference_part: true,
        ..ConstraintDescriptor::new(oid, name, kind)
    }
}
