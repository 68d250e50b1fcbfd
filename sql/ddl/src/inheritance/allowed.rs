//! What ALTER TABLE must not do to tables with parents or children.

use catalog::{TableDescriptor, partition::Inheritance};
use plan::{AlterTable, ConstraintDefinitionKind};
use sql_error::{SqlError, SqlResult, SqlState};

use super::constraints::is_inherited;
use crate::Draft;

const WITHOUT_ONLY: &str = "Do not specify the ONLY keyword.";

fn refused(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidTableDefinition, message)
}

impl Draft {
    /// A child's share in its parent changes with the parent alone.
    pub(crate) fn check_own(&self, table: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
        let column = |name: &str| table.position_by_name(name).map(|at| &table.columns[at]);
        let from_parent = |name: &str| column(name).is_some_and(|found| found.inheritance.parents > 0);
        if table.family.of_type.is_some() {
            check_typed(action)?;
        }
        match action {
            AlterTable::AddColumn { .. } if table.family.is_partition() => {
                Err(SqlError::new(SqlState::WrongObjectType, "cannot add column to a partition"))
            }
            AlterTable::AddColumn { column, .. } if column.identity.is_some() && !table.family.children.is_empty() => {
                Err(refused("cannot recursively add identity column to table that has child tables"))
            }
            AlterTable::DropColumn { name, .. } => {
                if from_parent(name) {
                    return Err(refused(format!("cannot drop inherited column \"{name}\"")));
                }
                self.check_no_key(table, name, "drop")
            }
            AlterTable::SetType { name, .. } => {
                if from_parent(name) {
                    return Err(refused(format!("cannot alter inherited column \"{name}\"")));
                }
                self.check_no_key(table, name, "alter")
            }
            AlterTable::DropExpression { name, .. } if from_parent(name) => {
                Err(refused("cannot drop generation expression from inherited column"))
            }
            AlterTable::RenameColumn { name, .. } if from_parent(name) => {
                Err(refused(format!("cannot rename inherited column \"{name}\"")))
            }
            AlterTable::SetNotNull { name, not_null: false } if self.parent_refuses_null(table, name) => {
                Err(refused(format!("column \"{name}\" is marked NOT NULL in parent table")))
            }
            AlterTable::DropConstraint { name, .. } if has_parents(table, name) => {
                let message = format!("cannot drop inherited constraint \"{name}\" of relation \"{}\"", table.name);
                Err(refused(message))
            }
            AlterTable::RenameConstraint { name, .. } if has_parents(table, name) && is_passed_on(table, name) => {
                Err(refused(format!("cannot rename inherited constraint \"{name}\"")))
            }
            _ => Ok(()),
        }
    }

    /// 42P16 for a column that decides which partition a row belongs to.
    pub(super) fn check_no_key(&self, table: &TableDescriptor, name: &str, verb: &str) -> SqlResult<()> {
        let (Some(partitioning), Some(at)) = (&table.family.partitioning, table.position_by_name(name)) else {
            return Ok(());
        };
        let id = table.columns[at].id;
        for key in &partitioning.keys {
            let reads = match &key.expression {
                None => key.column == Some(id),
                Some(text) => {
                    let expr = access::bind::row_expression(&self.catalog, &self.eval, table, text)?;
                    plan::visit::columns_of(&expr).contains(&at)
                }
            };
            if reads {
                let message = format!(
                    "cannot {verb} column \"{name}\" because it is part of the partition key of relation \"{}\"",
                    table.name
                );
                return Err(refused(message));
            }
        }
        Ok(())
    }

    fn parent_refuses_null(&self, table: &TableDescriptor, name: &str) -> bool {
        let refuses =
            |parent: &TableDescriptor| parent.position_by_name(name).is_some_and(|at| parent.columns[at].not_null);
        let parent = table.family.parents.first().filter(|_| table.family.is_partition());
        parent.and_then(|parent| self.catalog.table(*parent)).is_some_and(|parent| refuses(parent))
    }

    /// Some actions cannot leave out the children that a table has.
    pub(super) fn check_only(&self, table: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
        let partitioned = table.family.is_partitioned();
        let message = match action {
            AlterTable::AddColumn { .. } => "column must be added to child tables too".to_owned(),
            AlterTable::AddConstraint(definition)
                if matches!(definition.kind, ConstraintDefinitionKind::Check { .. }) && !definition.no_inherit =>
            {
                "constraint must be added to child tables too".to_owned()
            }
            AlterTable::AddConstraint(definition) if partitioned => {
                let ConstraintDefinitionKind::ForeignKey { table: parent, .. } = &definition.kind else {
                    return Ok(());
                };
                let message = format!(
                    "cannot use ONLY for foreign key on partitioned table \"{}\" referencing relation \"{}\"",
                    table.name, parent.name
                );
                return Err(SqlError::new(SqlState::WrongObjectType, message));
            }
            AlterTable::SetType { name, .. } => {
                format!("type of inherited column \"{name}\" must be changed in child tables too")
            }
            AlterTable::DropExpression { .. } => {
                "ALTER TABLE / DROP EXPRESSION must be applied to child tables too".to_owned()
            }
            AlterTable::RenameColumn { name, .. } => {
                format!("inherited column \"{name}\" must be renamed in child tables too")
            }
            AlterTable::RenameConstraint { name, .. } if is_passed_on(table, name) => {
                format!("inherited constraint \"{name}\" must be renamed in child tables too")
            }
            AlterTable::SetNotNull { name, not_null: true } if partitioned => {
                return self.check_all_not_null(table, name);
            }
            AlterTable::DropColumn { .. } if partitioned => {
                let message = "cannot drop column from only the partitioned table when partitions exist";
                return Err(refused(message).with_hint(WITHOUT_ONLY));
            }
            _ => return Ok(()),
        };
        Err(refused(message))
    }

    /// A partitioned table refuses NULL only if all partitions do.
    fn check_all_not_null(&self, table: &TableDescriptor, name: &str) -> SqlResult<()> {
        for partition in self.partitions(table) {
            if partition.position_by_name(name).is_some_and(|at| !partition.columns[at].not_null) {
                let detail = format!("Column \"{name}\" of relation \"{}\" is not already NOT NULL.", partition.name);
                return Err(refused("constraint must be added to child tables too")
                    .with_detail(detail)
                    .with_hint(WITHOUT_ONLY));
            }
        }
        Ok(())
    }
}

/// 42809 for what only the type of a typed table can change.
fn check_typed(action: &AlterTable) -> SqlResult<()> {
    let message = match action {
        AlterTable::AddColumn { .. } => "cannot add column to typed table",
        AlterTable::DropColumn { .. } => "cannot drop column from typed table",
        AlterTable::RenameColumn { .. } => "cannot rename column of typed table",
        AlterTable::SetType { .. } => "cannot alter column type of typed table",
        AlterTable::Inherit { .. } => "cannot change inheritance of typed table",
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::WrongObjectType, message))
}

/// Whether children have a constraint of this name from their parent.
fn is_passed_on(table: &TableDescriptor, constraint: &str) -> bool {
    table.constraints.iter().any(|known| known.name == constraint && is_inherited(known))
}

fn has_parents(table: &TableDescriptor, constraint: &str) -> bool {
    let inherited = |inheritance: &Inheritance| inheritance.parents > 0;
    table.constraints.iter().any(|known| known.name == constraint && inherited(&known.inheritance))
}
