//! ATTACH and DETACH PARTITION, INHERIT and NO INHERIT: tables that exist come under a parent, or leave it.

use std::sync::Arc;

use catalog::{
    ConstraintKind, Descriptor, TableDescriptor,
    partition::{Bounds, Inheritance, PartitionBound, all_of, show_constraint},
};
use plan::{BoundDefinition, Detach, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    columns::collation,
    constraints::is_inherited,
    descend::{Step, different_type},
};
use crate::{Changes, Draft};

fn wrong(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::WrongObjectType, message)
}

fn mismatch(message: String) -> SqlError {
    SqlError::new(SqlState::DatatypeMismatch, message)
}

impl Changes<'_> {
    pub(super) async fn attach_partition(
        &mut self,
        parent: &Arc<TableDescriptor>,
        name: &QualifiedName,
        definition: &BoundDefinition,
    ) -> SqlResult<()> {
        let table = self.draft.parent_of_child(name)?;
        if !self.draft.actor.superuser {
            self.draft.rights().check_owns(&Descriptor::Table(Arc::clone(&table)))?;
        }
        self.draft.check_attachable(parent, &table)?;
        self.lock_table(&table).await?;
        if let Some(column) = table.columns.iter().find(|column| parent.position_by_name(&column.name).is_none()) {
            let message = format!(
                "table \"{}\" contains column \"{}\" not found in parent \"{}\"",
                table.name, column.name, parent.name
            );
            return Err(
                mismatch(message).with_detail("The new partition may contain only the columns present in parent.")
            );
        }
        self.draft.check_triggers_allow_parent(&table, true)?;
        let mut changed = TableDescriptor::clone(&table);
        self.draft.join(&mut changed, parent)?;
        self.draft.check_bound(parent, &table.name, definition)?;
        changed.family.parents = vec![parent.oid];
        changed.family.bound = Some(definition.bound.clone());
        self.check_rows(parent, &table, &definition.bound).await?;
        self.check_default_partition(parent, &definition.bound).await?;
        self.mirror_primary_key(&mut changed, parent, false).await?;
        self.mirror_indexes(&mut changed, parent, false).await?;
        self.mirror_foreign_keys(&mut changed, parent, false).await?;
        self.mirror_triggers(&mut changed, parent).await?;
        self.put_table(changed)?;
        self.hand_down(&table).await?;
        self.adopt(table.oid, &[parent.oid])?;
        self.refer_to_partition(table.oid).await
    }

    /// What a partition has got when it was attached its own partitions need as well.
    async fn hand_down(&mut self, before: &TableDescriptor) -> SqlResult<()> {
        let table = self.draft.table(before.oid)?;
        if table.family.children.is_empty() {
            return Ok(());
        }
        let is_new = |index: &&catalog::IndexDescriptor| before.indexes.iter().all(|known| known.oid != index.oid);
        let indexes = table.indexes.iter().filter(is_new).map(|index| Step::AddIndex(Box::new(index.clone())));
        let is_key = |key: &&catalog::ConstraintDescriptor| {
            matches!(key.kind, ConstraintKind::ForeignKey { .. }) && !key.reference_part
        };
        let keys = table.constraints.iter().filter(is_key);
        let keys = keys.filter(|key| before.constraints.iter().all(|known| known.oid != key.oid));
        for step in indexes.chain(keys.cloned().map(Step::AddForeignKey)) {
            self.descend(&table, &step).await?;
        }
        for copy in table.triggers.iter().filter(|trigger| trigger.parent.is_some()) {
            self.spread_trigger(table.oid, copy.oid, false).await?;
        }
        Ok(())
    }

    /// Its rows are within the new bound, and within those of the tables above.
    async fn check_rows(
        &mut self,
        parent: &Arc<TableDescriptor>,
        table: &Arc<TableDescriptor>,
        bound: &PartitionBound,
    ) -> SqlResult<()> {
        let mut bounds = vec![bound.clone()];
        if *bound == PartitionBound::Default {
            bounds.extend(self.draft.partitions(parent).iter().filter_map(|known| known.family.bound.clone()));
        }
        self.check_rows_fit(parent, table, &bounds).await?;
        let mut below = Arc::clone(parent);
        while let (Some(bound), [above]) = (below.family.bound.clone(), below.family.parents.as_slice()) {
            let above = self.draft.table(*above)?;
            let mut bounds = vec![bound];
            if bounds[0] == PartitionBound::Default {
                let others = self.draft.partitions(&above).into_iter().filter(|known| known.oid != below.oid);
                bounds.extend(others.filter_map(|known| known.family.bound.clone()));
            }
            self.check_rows_fit(&above, table, &bounds).await?;
            below = above;
        }
        Ok(())
    }

    pub(super) async fn detach_partition(
        &mut self,
        parent: &Arc<TableDescriptor>,
        name: &QualifiedName,
        mode: Detach,
    ) -> SqlResult<()> {
        if !parent.family.is_partitioned() {
            let message = format!("table \"{}\" is not partitioned", parent.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        let table = self.draft.parent_of_child(name)?;
        if !table.family.parents.contains(&parent.oid) {
            return Err(no_partition(&table, parent));
        }
        if mode == Detach::Finalize {
            let message = format!("cannot complete detaching partition \"{}\"", table.name);
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
                .with_detail("There's no pending concurrent detach."));
        }
        let partitions = self.draft.partitions(parent);
        let is_default = |known: &Arc<TableDescriptor>| known.family.bound == Some(PartitionBound::Default);
        if mode == Detach::Concurrently && partitions.iter().any(is_default) {
            let message = "cannot detach partitions concurrently when a default partition exists";
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        self.lock_table(&table).await?;
        self.check_not_referenced(&table).await?;
        self.forget_partition(&table)?;
        let mut changed = TableDescriptor::clone(self.draft.table(table.oid)?.as_ref());
        self.draft.part(&mut changed, parent);
        self.drop_copies(&mut changed).await?;
        changed.family.bound = None;
        if mode == Detach::Concurrently {
            self.keep_condition(&mut changed, parent, &table).await?;
        }
        self.put_table(changed)?;
        self.disown(table.oid, &[parent.oid])?;
        self.part_references(&table).await
    }

    /// Foreign keys that were parts of the partitioned table's have parts themselves from now on.
    async fn part_references(&mut self, before: &TableDescriptor) -> SqlResult<()> {
        let mut changed = TableDescriptor::clone(self.draft.table(before.oid)?.as_ref());
        let was_part = |key: &catalog::ConstraintDescriptor| {
            let known = before.constraints.iter().find(|known| known.oid == key.oid);
            !key.reference_part && known.is_some_and(|known| known.parent.is_some())
        };
        for key in changed.constraints.clone().iter().filter(|key| was_part(key)) {
            if matches!(key.kind, ConstraintKind::ForeignKey { .. }) {
                self.add_reference_parts(&mut changed, key).await?;
            }
        }
        self.put_table(changed)
    }

    /// Detached beside running statements, a partition keeps its bound as a condition.
    async fn keep_condition(
        &mut self,
        changed: &mut TableDescriptor,
        parent: &TableDescriptor,
        table: &TableDescriptor,
    ) -> SqlResult<()> {
        let (Some(partitioning), Some(bound)) = (&parent.family.partitioning, &table.family.bound) else {
            return Ok(());
        };
        // The condition of a hash partition asks the parent, which may go.
        if matches!(bound, PartitionBound::Hash { .. }) {
            return Ok(());
        }
        let bounds = Bounds::new(partitioning, [bound])?;
        let keys = functions::partition_operands(&self.draft.eval, parent);
        let conditions = show_constraint(&bounds, 0, &keys, parent.oid, &self.draft.eval.format);
        if conditions.is_empty() {
            return Ok(());
        }
        let expression = all_of(&conditions);
        let kind = self.draft.check_kind(changed, &expression)?;
        let ConstraintKind::Check { columns, .. } = &kind else { return Ok(()) };
        let names = crate::constraints::column_names(changed, columns);
        let only = if let [only] = names.as_slice() { Some(*only) } else { None };
        let name = crate::names::choose_constraint_name(changed, only, "check");
        let oid = self.new_oid().await?;
        changed.constraints.push(catalog::ConstraintDescriptor::new(oid, name, kind));
        Ok(())
    }

    /// INHERIT and NO INHERIT.
    pub(super) async fn change_parent(
        &mut self,
        table: &Arc<TableDescriptor>,
        name: &QualifiedName,
        no: bool,
    ) -> SqlResult<()> {
        if table.family.is_partition() {
            return Err(wrong("cannot change inheritance of a partition"));
        }
        if table.family.is_partitioned() {
            return Err(wrong("cannot change inheritance of partitioned table"));
        }
        let parent = self.draft.parent_of_child(name)?;
        let mut changed = TableDescriptor::clone(table);
        if no {
            if !table.family.parents.contains(&parent.oid) {
                let message = format!("relation \"{}\" is not a parent of relation \"{}\"", parent.name, table.name);
                return Err(SqlError::new(SqlState::UndefinedTable, message));
            }
            self.draft.part(&mut changed, &parent);
            self.put_table(changed)?;
            return self.disown(table.oid, &[parent.oid]);
        }
        self.draft.check_inheritable(&parent, self.draft.is_temporary(table))?;
        if table.family.parents.contains(&parent.oid) {
            let message = format!("relation \"{}\" would be inherited from more than once", parent.name);
            return Err(SqlError::new(SqlState::DuplicateTable, message));
        }
        self.draft.check_no_circle(&parent, table)?;
        self.draft.check_triggers_allow_parent(table, false)?;
        self.draft.join(&mut changed, &parent)?;
        changed.family.parents.push(parent.oid);
        self.put_table(changed)?;
        self.adopt(table.oid, &[parent.oid])
    }
}

impl Draft {
    fn check_attachable(&self, parent: &TableDescriptor, table: &TableDescriptor) -> SqlResult<()> {
        if !parent.family.is_partitioned() {
            let message = format!("table \"{}\" is not partitioned", parent.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        if table.family.is_partition() {
            return Err(wrong(format!("\"{}\" is already a partition", table.name)));
        }
        if table.family.of_type.is_some() {
            return Err(wrong("cannot attach a typed table as partition"));
        }
        if !table.family.parents.is_empty() {
            return Err(wrong("cannot attach inheritance child as partition"));
        }
        if !table.family.is_partitioned() && !table.family.children.is_empty() {
            return Err(wrong("cannot attach inheritance parent as partition"));
        }
        self.check_no_circle(parent, table)?;
        let refers =
            |kind: &ConstraintKind| matches!(kind, ConstraintKind::ForeignKey { table: to, .. } if *to == table.oid);
        if let Some(key) = parent.constraints.iter().find(|key| !key.reference_part && refers(&key.kind)) {
            let message = format!(
                "cannot attach table \"{}\" as a partition because it is referenced by foreign key \"{}\"",
                table.name, key.name
            );
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        match (self.is_temporary(parent), self.is_temporary(table)) {
            (true, false) => {
                let message = "cannot attach a permanent relation as partition of temporary relation";
                Err(wrong(format!("{message} \"{}\"", parent.name)))
            }
            (false, true) => {
                let message = "cannot attach a temporary relation as partition of permanent relation";
                Err(wrong(format!("{message} \"{}\"", parent.name)))
            }
            _ => Ok(()),
        }
    }

    /// 42P07 if a table would be below itself.
    fn check_no_circle(&self, parent: &TableDescriptor, child: &TableDescriptor) -> SqlResult<()> {
        let mut below = vec![child.oid];
        let mut next = 0;
        while let Some(oid) = below.get(next).copied() {
            next += 1;
            if oid == parent.oid {
                let detail = format!("\"{}\" is already a child of \"{}\".", parent.name, child.name);
                return Err(
                    SqlError::new(SqlState::DuplicateTable, "circular inheritance not allowed").with_detail(detail)
                );
            }
            let children = self.catalog.table(oid).map(|table| table.family.children.clone()).unwrap_or_default();
            below.extend(children.into_iter().filter(|child| !below.contains(child)).collect::<Vec<_>>());
        }
        Ok(())
    }

    /// Counts a parent in the columns and conditions of a child, which must have all of the parent's.
    fn join(&self, child: &mut TableDescriptor, parent: &TableDescriptor) -> SqlResult<()> {
        let only = parent.family.is_partitioned();
        let count = |inheritance: &mut Inheritance| {
            inheritance.parents += 1;
            inheritance.only |= only;
        };
        for column in &parent.columns {
            let Some(at) = child.position_by_name(&column.name) else {
                return Err(mismatch(format!("child table is missing column \"{}\"", column.name)));
            };
            let own = &mut child.columns[at];
            if own.sql_type != column.sql_type {
                return Err(different_type(&child.name, &column.name));
            }
            if collation(&own.tuning) != collation(&column.tuning) {
                let (child, column) = (&child.name, &column.name);
                let message = format!("child table \"{child}\" has different collation for column \"{column}\"");
                return Err(SqlError::new(SqlState::CollationMismatch, message));
            }
            if column.not_null && !own.not_null {
                return Err(mismatch(format!("column \"{}\" in child table must be marked NOT NULL", column.name)));
            }
            if column.generated.is_some() && own.generated.is_none() {
                let message = format!("column \"{}\" in child table must be a generated column", column.name);
                return Err(mismatch(message));
            }
            if column.generated.is_some() && column.generated != own.generated {
                let message =
                    format!("column \"{}\" in child table has a conflicting generation expression", column.name);
                return Err(mismatch(message));
            }
            count(&mut own.inheritance);
        }
        for constraint in parent.constraints.iter().filter(|constraint| is_inherited(constraint)) {
            let ConstraintKind::Check { expression, .. } = &constraint.kind else { continue };
            let same_name = |known: &catalog::ConstraintDescriptor| known.name == constraint.name;
            let Some(at) = child.constraints.iter().position(same_name) else {
                return Err(mismatch(format!("child table is missing constraint \"{}\"", constraint.name)));
            };
            if !self.says_the_same(child, &child.constraints[at], (expression, constraint.not_enforced)) {
                let message = format!(
                    "child table \"{}\" has different definition for check constraint \"{}\"",
                    child.name, constraint.name
                );
                return Err(mismatch(message));
            }
            if child.constraints[at].no_inherit {
                let message = format!(
                    "constraint \"{}\" conflicts with non-inherited constraint on child table \"{}\"",
                    constraint.name, child.name
                );
                return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
            }
            count(&mut child.constraints[at].inheritance);
        }
        Ok(())
    }

    /// Counts a parent less, and makes what is left the child's own.
    fn part(&self, child: &mut TableDescriptor, parent: &TableDescriptor) {
        let count = |inheritance: &mut Inheritance| {
            inheritance.parents = inheritance.parents.saturating_sub(1);
            inheritance.only &= inheritance.parents > 0;
        };
        for column in &mut child.columns {
            if parent.position_by_name(&column.name).is_some() {
                count(&mut column.inheritance);
            }
        }
        for constraint in &mut child.constraints {
            let theirs = |known: &catalog::ConstraintDescriptor| known.name == constraint.name && is_inherited(known);
            let is_part = !constraint.reference_part && constraint.parent.take().is_some();
            if is_part || (is_inherited(constraint) && parent.constraints.iter().any(theirs)) {
                count(&mut constraint.inheritance);
            }
        }
        child.indexes.iter_mut().for_each(|index| index.parent = None);
        child.family.parents.retain(|known| *known != parent.oid);
    }
}

fn no_partition(table: &TableDescriptor, parent: &TableDescriptor) -> SqlError {
    let message = format!("relation \"{}\" is not a partition of relation \"{}\"", table.name, parent.name);
    SqlError::new(SqlState::UndefinedTable, message)
}
