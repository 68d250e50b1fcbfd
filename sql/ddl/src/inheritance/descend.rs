//! ALTER TABLE of a table with children: what is done to it is done to them.
//!
//! A child's column or condition counts the parents that have it too. It goes with the last of them, unless the child has defined
//! it itself.

use std::{collections::HashSet, sync::Arc};

use catalog::{
    ColumnDescriptor, ConstraintDescriptor, ConstraintKind, IndexDescriptor, TableDescriptor, partition::Inheritance,
};
use futures::future::BoxFuture;
use plan::{AlterTable, ColumnChange, ColumnDefinition};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::constraints::is_inherited;
use crate::{Changes, Draft};

/// What children owe to a change of their parent.
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// The same action.
    Same(Box<AlterTable>),
    /// A new column.
    AddColumn(Box<ColumnDescriptor>),
    /// A column that is gone.
    DropColumn { name: String, cascade: bool },
    /// A new condition.
    AddCheck(ConstraintDescriptor),
    /// A condition that is gone.
    DropCheck(String),
    /// A new index of a partitioned table.
    AddIndex(Box<IndexDescriptor>),
    /// A new foreign key of a partitioned table.
    AddForeignKey(ConstraintDescriptor),
}

impl Changes<'_> {
    /// Carries out one action on a table and, unless it says ONLY, on its children.
    pub(crate) async fn alter_family(&mut self, table: Oid, action: &AlterTable, only: bool) -> SqlResult<()> {
        let before = self.draft.table(table)?;
        let on_not_null = self.draft.action_on_not_null(&before, action);
        let action = on_not_null.as_ref().unwrap_or(action);
        match action {
            AlterTable::AttachPartition { partition, bound } => {
                return self.attach_partition(&before, partition, bound).await;
            }
            AlterTable::DetachPartition { partition, mode } => {
                return self.detach_partition(&before, partition, *mode).await;
            }
            AlterTable::Inherit { parent, no } => {
                self.draft.check_own(&before, action)?;
                if !no {
                    self.draft.rights().check_owns(&catalog::Descriptor::Table(self.draft.parent_of_child(parent)?))?;
                }
                return self.change_parent(&before, parent, *no).await;
            }
            AlterTable::OfType(of_type) => return self.set_table_type(&before, *of_type),
            _ => {}
        }
        self.draft.check_own(&before, action)?;
        if only && !before.family.children.is_empty() {
            self.draft.check_only(&before, action)?;
        }
        let mut changed = TableDescriptor::clone(&before);
        self.alter(&mut changed, action).await?;
        self.put_table(changed)?;
        if before.family.children.is_empty() {
            return Ok(());
        }
        let after = self.draft.table(table)?;
        for step in steps(&before, &after, action) {
            match &step {
                Step::AddIndex(index) => self.spread_index(table, index.id, only).await?,
                step if only => self.release(&after, step)?,
                Step::Same(action) => self.repeat_below(&after, action).await?,
                step => self.descend(&after, step).await?,
            }
        }
        Ok(())
    }

    /// Carries out an action on each descendant of a table once, however many paths of inheritance lead to it.
    async fn repeat_below(&mut self, root: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
        let mut descendants = self.draft.partitions(root);
        let mut family: HashSet<Oid> = descendants.iter().map(|child| child.oid).chain([root.oid]).collect();
        let mut next = 0;
        while let Some(parent) = descendants.get(next).cloned() {
            descendants.extend(self.draft.partitions(&parent).into_iter().filter(|child| family.insert(child.oid)));
            next += 1;
        }
        let step = Step::Same(Box::new(action.clone()));
        for child in descendants {
            self.draft.check_no_other_parent(&child, &family, action)?;
            self.lock_table(&child).await?;
            let mut changed = TableDescriptor::clone(self.draft.table(child.oid)?.as_ref());
            self.take(&mut changed, root, &step).await?;
            self.put_table(changed)?;
        }
        Ok(())
    }

    /// Takes a step with every child of a table.
    pub(super) fn descend<'f>(
        &'f mut self,
        parent: &'f TableDescriptor,
        step: &'f Step,
    ) -> BoxFuture<'f, SqlResult<()>> {
        Box::pin(async move {
            for child in self.draft.partitions(parent) {
                self.lock_table(&child).await?;
                let mut changed = TableDescriptor::clone(self.draft.table(child.oid)?.as_ref());
                let goes_on = self.take(&mut changed, parent, step).await?;
                self.put_table(changed)?;
                if goes_on {
                    let changed = self.draft.table(child.oid)?;
                    self.descend(&changed, step).await?;
                }
            }
            Ok(())
        })
    }

    /// Takes a step with one child; answers whether its own children must take it too.
    async fn take(&mut self, child: &mut TableDescriptor, parent: &TableDescriptor, step: &Step) -> SqlResult<bool> {
        match step {
            Step::Same(action) => {
                if let AlterTable::SetType { name, using, .. } = &**action {
                    self.draft.check_no_key(child, name, "alter")?;
                    if using.as_ref().is_some_and(|using| binder::names_row(using, child)) {
                        let message = "cannot convert whole-row table reference";
                        return Err(SqlError::new(SqlState::FeatureNotSupported, message)
                            .with_detail("USING expression contains a whole-row table reference."));
                    }
                }
                self.alter(child, action).await.map(|()| true)
            }
            Step::AddColumn(column) => self.take_column(child, column).await,
            Step::DropColumn { name, cascade } => {
                let Some(at) = child.position_by_name(name) else { return Ok(false) };
                if !leave(&mut child.columns[at].inheritance) {
                    return Ok(false);
                }
                self.draft.check_no_key(child, name, "drop")?;
                self.drop_column(child, name, true, *cascade).await?;
                Ok(true)
            }
            Step::AddCheck(constraint) => self.take_check(child, constraint).await,
            Step::DropCheck(name) => {
                let found = child.constraints.iter().position(|known| known.name == *name && is_inherited(known));
                let Some(at) = found else { return Ok(false) };
                let goes = leave(&mut child.constraints[at].inheritance);
                if goes {
                    child.constraints.remove(at);
                }
                Ok(goes)
            }
            Step::AddIndex(index) => {
                self.mirror_index(child, parent, index, false).await?;
                // Its own partitions have an index of its own to take part in.
                let own = child.indexes.iter().find(|own| own.parent == Some(index.oid)).cloned();
                self.pass_on(child, own.map(|own| Step::AddIndex(Box::new(own)))).await
            }
            Step::AddForeignKey(constraint) => {
                self.mirror_foreign_key(child, parent, constraint, false).await?;
                let own = child.constraints.iter().find(|own| own.parent == Some(constraint.oid)).cloned();
                self.pass_on(child, own.map(Step::AddForeignKey)).await
            }
        }
    }

    /// Has the children of a child take a step of their own.
    async fn pass_on(&mut self, child: &mut TableDescriptor, step: Option<Step>) -> SqlResult<bool> {
        let Some(step) = step.filter(|_| !child.family.children.is_empty()) else { return Ok(false) };
        self.put_table(child.clone())?;
        self.descend(child, &step).await?;
        *child = TableDescriptor::clone(self.draft.table(child.oid)?.as_ref());
        Ok(false)
    }

    async fn take_column(&mut self, child: &mut TableDescriptor, column: &ColumnDescriptor) -> SqlResult<bool> {
        if let Some(at) = child.position_by_name(&column.name) {
            if child.columns[at].sql_type != column.sql_type {
                return Err(different_type(&child.name, &column.name));
            }
            child.columns[at].inheritance.parents += 1;
            self.notice(format!("merging definition of column \"{}\" for child \"{}\"", column.name, child.name));
            return Ok(false);
        }
        let definition = ColumnDefinition {
            name: column.name.clone(),
            sql_type: column.sql_type,
            serial: false,
            not_null: column.not_null,
            default: column.default.clone(),
            identity: None,
            generated: column.generated.clone(),
            comment: None,
            tuning: column.tuning.inherited(),
        };
        self.add_column(child, &definition, &[], false).await?;
        if let Some(at) = child.position_by_name(&column.name) {
            child.columns[at].inheritance = Inheritance { parents: 1, only: true };
        }
        Ok(true)
    }

    async fn take_check(&mut self, child: &mut TableDescriptor, constraint: &ConstraintDescriptor) -> SqlResult<bool> {
        let ConstraintKind::Check { expression, .. } = &constraint.kind else { return Ok(false) };
        if let Some(at) = child.constraints.iter().position(|known| known.name == constraint.name) {
            if !self.draft.says_the_same(child, &child.constraints[at], (expression, constraint.not_enforced)) {
                let message =
                    format!("constraint \"{}\" for relation \"{}\" already exists", constraint.name, child.name);
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            self.notice(format!("merging constraint \"{}\" with inherited definition", constraint.name));
            let inheritance = &mut child.constraints[at].inheritance;
            inheritance.parents += 1;
            inheritance.only |= child.family.is_partition();
            return Ok(false);
        }
        let kind = self.draft.check_kind(child, expression)?;
        let oid = self.new_oid().await?;
        child.constraints.push(ConstraintDescriptor {
            inheritance: Inheritance { parents: 1, only: true },
            validated: constraint.validated,
            not_enforced: constraint.not_enforced,
            ..ConstraintDescriptor::new(oid, constraint.name.clone(), kind)
        });
        if constraint.validated {
            self.validate_rows(child, oid).await?;
        }
        Ok(true)
    }

    /// With ONLY, children keep as their own what their parent has no more.
    fn release(&mut self, parent: &TableDescriptor, step: &Step) -> SqlResult<()> {
        for child in self.draft.partitions(parent) {
            let mut changed = TableDescriptor::clone(&child);
            let inheritance = match step {
                Step::DropColumn { name, .. } => {
                    changed.columns.iter_mut().find(|column| column.name == *name).map(|found| &mut found.inheritance)
                }
                Step::DropCheck(name) => {
                    let found = changed.constraints.iter_mut().find(|known| known.name == *name && is_inherited(known));
                    found.map(|found| &mut found.inheritance)
                }
                _ => None,
            };
            let Some(inheritance) = inheritance else { continue };
            inheritance.parents = inheritance.parents.saturating_sub(1);
            inheritance.only = false;
            self.put_table(changed)?;
        }
        Ok(())
    }
}

impl Draft {
    /// 42P16 if a column would get another name or type than it has in a parent that the action does not reach.
    fn check_no_other_parent(
        &self,
        child: &TableDescriptor,
        family: &HashSet<Oid>,
        action: &AlterTable,
    ) -> SqlResult<()> {
        let (name, message) = match action {
            AlterTable::RenameColumn { name, .. } => (name, format!("cannot rename inherited column \"{name}\"")),
            AlterTable::SetType { name, .. } => {
                (name, format!("cannot alter inherited column \"{name}\" of relation \"{}\"", child.name))
            }
            _ => return Ok(()),
        };
        let others = child.family.parents.iter().filter(|parent| !family.contains(parent));
        if others.filter_map(|parent| self.catalog.table(*parent)).any(|parent| parent.position_by_name(name).is_some())
        {
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        Ok(())
    }
}

/// Counts one parent less; answers whether nobody needs it any more.
fn leave(inheritance: &mut Inheritance) -> bool {
    inheritance.parents = inheritance.parents.saturating_sub(1);
    inheritance.parents == 0 && inheritance.only
}

/// 42804 for a child's column of another type.
pub(super) fn different_type(child: &str, column: &str) -> SqlError {
    let message = format!("child table \"{child}\" has different type for column \"{column}\"");
    SqlError::new(SqlState::DatatypeMismatch, message)
}

/// What children owe to an action that their parent has taken.
fn steps(before: &Arc<TableDescriptor>, after: &TableDescriptor, action: &AlterTable) -> Vec<Step> {
    match action {
        AlterTable::DropColumn { name, cascade, .. } if before.position_by_name(name).is_some() => {
            vec![Step::DropColumn { name: name.clone(), cascade: *cascade }]
        }
        AlterTable::TuneColumn { change: ColumnChange::Statistics(_) | ColumnChange::Storage(_), .. }
        | AlterTable::DropExpression { .. }
        | AlterTable::SetExpression { .. }
        | AlterTable::RenameColumn { .. }
        | AlterTable::SetDefault { .. }
        | AlterTable::SetNotNull { .. }
        | AlterTable::SetType { .. } => vec![Step::Same(Box::new(action.clone()))],
        AlterTable::ReplicationFactor(_) | AlterTable::Placement { .. } if after.family.is_partitioned() => {
            vec![Step::Same(Box::new(action.clone()))]
        }
        AlterTable::RenameConstraint { new_name, .. } | AlterTable::ValidateConstraint { name: new_name } => {
            let inherited = after.constraints.iter().any(|known| known.name == *new_name && is_inherited(known));
            if inherited { vec![Step::Same(Box::new(action.clone()))] } else { Vec::new() }
        }
        AlterTable::AddColumn { .. } | AlterTable::AddConstraint(_) | AlterTable::DropConstraint { .. } => {
            differences(before, after)
        }
        _ => Vec::new(),
    }
}

fn differences(before: &TableDescriptor, after: &TableDescriptor) -> Vec<Step> {
    let mut steps = Vec::new();
    for column in after.columns.iter().filter(|column| before.column(column.id).is_none()) {
        steps.push(Step::AddColumn(Box::new(column.clone())));
    }
    let partitioned = after.family.is_partitioned();
    let has = |table: &TableDescriptor, oid: Oid| table.constraints.iter().any(|known| known.oid == oid);
    for constraint in after.constraints.iter().filter(|constraint| !has(before, constraint.oid)) {
        match &constraint.kind {
            ConstraintKind::Check { .. } if is_inherited(constraint) => steps.push(Step::AddCheck(constraint.clone())),
            ConstraintKind::ForeignKey { .. } if partitioned && !constraint.reference_part => {
                steps.push(Step::AddForeignKey(constraint.clone()))
            }
            ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. } | ConstraintKind::Exclude { .. }
                if partitioned =>
            {
                let index = after.indexes.iter().find(|index| index.constraint == Some(constraint.oid));
                steps.extend(index.map(|index| Step::AddIndex(Box::new(index.clone()))));
            }
            _ => {}
        }
    }
    for constraint in before.constraints.iter().filter(|constraint| !has(after, constraint.oid)) {
        // Keys of partitions go with that of their table.
        if is_inherited(constraint) {
            steps.push(Step::DropCheck(constraint.name.clone()));
        }
    }
    steps
}
