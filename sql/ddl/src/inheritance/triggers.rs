//! Triggers for the rows of partitioned tables: each partition has a copy.
//!
//! A copy knows the trigger that it is one of, and changes and goes with it alone.

use std::sync::Arc;

use catalog::{TableDescriptor, TriggerDescriptor};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::related::translated;
use crate::{Changes, Draft};

impl Changes<'_> {
    /// Gives the partitions of a table copies of a trigger for rows, and theirs copies of these.
    pub(crate) async fn spread_trigger(&mut self, table: Oid, trigger: Oid, or_replace: bool) -> SqlResult<()> {
        let mut waiting = vec![(table, trigger)];
        while let Some((table, trigger)) = waiting.pop() {
            let table = self.draft.table(table)?;
            let trigger = table.triggers.iter().find(|known| known.oid == trigger).cloned();
            let Some(trigger) = trigger.filter(|trigger| trigger.for_each_row && table.family.is_partitioned()) else {
                continue;
            };
            for partition in self.draft.partitions(&table) {
                self.lock_table(&partition).await?;
                let mut changed = TableDescriptor::clone(&partition);
                if or_replace {
                    changed.triggers.retain(|known| known.name != trigger.name);
                }
                let copy = self.copy_trigger(&mut changed, &table, &trigger).await?;
                self.put_table(changed)?;
                waiting.push((partition.oid, copy));
            }
        }
        Ok(())
    }

    async fn copy_trigger(
        &mut self,
        partition: &mut TableDescriptor,
        table: &TableDescriptor,
        trigger: &TriggerDescriptor,
    ) -> SqlResult<Oid> {
        if partition.triggers.iter().any(|known| known.name == trigger.name) {
            let message = format!("trigger \"{}\" for relation \"{}\" already exists", trigger.name, partition.name);
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        let oid = self.new_oid().await?;
        let columns = translated(table, partition, trigger.columns.iter().copied());
        let parent = Some(trigger.oid);
        partition.triggers.push(TriggerDescriptor { oid, columns, parent, comment: None, ..trigger.clone() });
        partition.triggers.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(oid)
    }

    /// Gives a new partition copies of its table's triggers for rows.
    pub(crate) async fn mirror_triggers(
        &mut self,
        partition: &mut TableDescriptor,
        table: &TableDescriptor,
    ) -> SqlResult<()> {
        for trigger in table.triggers.iter().filter(|trigger| trigger.for_each_row) {
            self.copy_trigger(partition, table, trigger).await?;
        }
        Ok(())
    }

    /// Does to the copies of a trigger what is done to the trigger; they go if nothing is left of them.
    pub(crate) async fn change_copies(
        &mut self,
        table: &TableDescriptor,
        trigger: Oid,
        change: &(dyn Fn(TriggerDescriptor) -> Option<TriggerDescriptor> + Sync),
    ) -> SqlResult<()> {
        for (partition, copy) in self.draft.copies(table, trigger) {
            self.lock_table(&partition).await?;
            let mut changed = TableDescriptor::clone(self.draft.table(partition.oid)?.as_ref());
            let Some(at) = changed.triggers.iter().position(|known| known.oid == copy) else { continue };
            let new = change(changed.triggers.remove(at));
            if let Some(new) = &new
                && changed.triggers.iter().any(|known| known.name == new.name)
            {
                let message = format!("trigger \"{}\" for relation \"{}\" already exists", new.name, partition.name);
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            changed.triggers.extend(new);
            changed.triggers.sort_by(|a, b| a.name.cmp(&b.name));
            self.put_table(changed)?;
        }
        Ok(())
    }

    /// A partition that leaves its table loses the copies.
    pub(super) async fn drop_copies(&mut self, partition: &mut TableDescriptor) -> SqlResult<()> {
        for copy in partition.triggers.clone().iter().filter(|trigger| trigger.parent.is_some()) {
            self.change_copies(partition, copy.oid, &|_| None).await?;
        }
        partition.triggers.retain(|trigger| trigger.parent.is_none());
        Ok(())
    }
}

impl Draft {
    /// The copies that partitions have of a trigger, each with its table.
    fn copies(&self, table: &TableDescriptor, trigger: Oid) -> Vec<(Arc<TableDescriptor>, Oid)> {
        let mut found = Vec::new();
        for partition in self.partitions(table) {
            for copy in partition.triggers.iter().filter(|copy| copy.parent == Some(trigger)) {
                found.push((Arc::clone(&partition), copy.oid));
                found.extend(self.copies(&partition, copy.oid));
            }
        }
        found
    }

    /// 55000 for a table whose triggers keep it from having a parent.
    pub(super) fn check_triggers_allow_parent(&self, table: &TableDescriptor, is_partition: bool) -> SqlResult<()> {
        let Some(trigger) = table.triggers.iter().find(|trigger| has_row_tables(trigger)) else { return Ok(()) };
        let (what, place) = match is_partition {
            true => ("a partition", "on partitions"),
            false => ("an inheritance child", "in inheritance hierarchies"),
        };
        let message = format!("trigger \"{}\" prevents table \"{}\" from becoming {what}", trigger.name, table.name);
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
            .with_detail(format!("ROW triggers with transition tables are not supported {place}.")))
    }
}

fn has_row_tables(trigger: &TriggerDescriptor) -> bool {
    trigger.for_each_row && (trigger.old_table.is_some() || trigger.new_table.is_some())
}

/// 0A000 for a trigger for rows with transition tables, where a table has parents or partitions.
pub(crate) fn check_row_tables(table: &TableDescriptor, trigger: &TriggerDescriptor) -> SqlResult<()> {
    if !has_row_tables(trigger) {
        return Ok(());
    }
    let message = match () {
        () if table.family.is_partitioned() => {
            return Err(SqlError::new(
                SqlState::FeatureNotSupported,
                format!("\"{}\" is a partitioned table", table.name),
            )
            .with_detail("ROW triggers with transition tables are not supported on partitioned tables."));
        }
        () if table.family.is_partition() => "ROW triggers with transition tables are not supported on partitions",
        () if !table.family.parents.is_empty() => {
            "ROW triggers with transition tables are not supported on inheritance children"
        }
        () => return Ok(()),
    };
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

/// 2BP01 for a copy that is to go alone.
pub(crate) fn check_no_copy(table: &str, parent: Option<&str>, trigger: &TriggerDescriptor) -> SqlResult<()> {
    let (Some(_), Some(parent)) = (trigger.parent, parent) else { return Ok(()) };
    let name = &trigger.name;
    let message =
        format!("cannot drop trigger {name} on table {table} because trigger {name} on table {parent} requires it");
    Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
        .with_hint(format!("You can drop trigger {name} on table {parent} instead.")))
}
