//! Indexes of partitioned tables: made on every partition, or put together from those that partitions have.
//!
//! An index made for the table ONLY is good once each partition has a part of it.

use catalog::{IndexDescriptor, IndexId, IndexState, TableDescriptor};
use plan::{QualifiedName, RelationKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::{descend::Step, related::translated};
use crate::{Changes, Draft, lookup::Found};

impl Changes<'_> {
    /// Carries a new index of a partitioned table on to its partitions. With `only` it waits for theirs to be attached.
    pub(crate) async fn spread_index(&mut self, table: Oid, index: IndexId, only: bool) -> SqlResult<()> {
        let table = self.draft.table(table)?;
        if table.family.children.is_empty() || !table.family.is_partitioned() {
            return Ok(());
        }
        if only {
            return self.set_index_state(&table, index, IndexState::Building);
        }
        let index = table.index(index).ok_or_else(|| SqlError::internal("a new index is missing"))?.clone();
        self.descend(&table, &Step::AddIndex(Box::new(index))).await
    }

    fn set_index_state(&mut self, table: &TableDescriptor, index: IndexId, state: IndexState) -> SqlResult<()> {
        let mut changed = table.clone();
        changed.indexes.iter_mut().filter(|known| known.id == index).for_each(|known| known.state = state);
        self.put_table(changed)
    }

    /// ALTER INDEX … ATTACH PARTITION.
    pub(crate) fn attach_index(&mut self, whole: &QualifiedName, part: &QualifiedName) -> SqlResult<()> {
        let (Some(Found::Index(parent, whole)), Some(Found::Index(table, part))) =
            (self.find(RelationKind::Index, whole, false)?, self.find(RelationKind::Index, part, false)?)
        else {
            return Err(SqlError::internal("no index"));
        };
        let missing = || SqlError::internal("an index is missing");
        let (whole, part) = (parent.index(whole).ok_or_else(missing)?, table.index(part).ok_or_else(missing)?);
        if !parent.family.is_partitioned() {
            let message = format!("\"{}\" is not a partitioned index", whole.name);
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        if part.parent == Some(whole.oid) {
            return Ok(());
        }
        self.draft.check_index_fits((&parent, whole), (&table, part))?;
        let mut changed = TableDescriptor::clone(&table);
        for index in changed.indexes.iter_mut().filter(|index| index.id == part.id) {
            index.parent = Some(whole.oid);
        }
        super::related::link(&mut changed, part.constraint, whole.constraint);
        self.put_table(changed)?;
        self.validate_index(parent.oid, whole.id)
    }

    /// An index of a partitioned table is good when each partition has a good part of it. What it is a part of itself may
    /// become so with it.
    pub(crate) fn validate_index(&mut self, table: Oid, index: IndexId) -> SqlResult<()> {
        let table = self.draft.table(table)?;
        let Some(index) = table.index(index).filter(|index| index.state != IndexState::Ready) else { return Ok(()) };
        let is_part = |own: &IndexDescriptor| own.parent == Some(index.oid) && own.state == IndexState::Ready;
        if !self.draft.partitions(&table).iter().all(|partition| partition.indexes.iter().any(is_part)) {
            return Ok(());
        }
        self.set_index_state(&table, index.id, IndexState::Ready)?;
        let (Some(above), Some(whole)) = (table.family.parents.first(), index.parent) else { return Ok(()) };
        let above = self.draft.table(*above)?;
        match above.indexes.iter().find(|known| known.oid == whole) {
            Some(whole) => self.validate_index(above.oid, whole.id),
            None => Ok(()),
        }
    }
}

impl Draft {
    /// 42P17 where an index cannot be a part of another one.
    fn check_index_fits(
        &self,
        (parent, whole): (&TableDescriptor, &IndexDescriptor),
        (table, part): (&TableDescriptor, &IndexDescriptor),
    ) -> SqlResult<()> {
        let refused = |detail: String| {
            let message = format!("cannot attach index \"{}\" as a partition of index \"{}\"", part.name, whole.name);
            Err(SqlError::new(SqlState::InvalidObjectDefinition, message).with_detail(detail))
        };
        if part.parent.is_some() {
            return refused(format!("Index \"{}\" is already attached to another index.", part.name));
        }
        if !parent.family.children.contains(&table.oid) {
            let detail =
                format!("Index \"{}\" is not an index on any partition of table \"{}\".", part.name, parent.name);
            return refused(detail);
        }
        if table.indexes.iter().any(|index| index.parent == Some(whole.oid)) {
            return refused(format!("Another index is already attached for partition \"{}\".", table.name));
        }
        let columns = translated(parent, table, whole.columns.iter().map(|column| column.column));
        if !super::related::is_same_index(part, whole, &columns) {
            return refused("The index definitions do not match.".to_owned());
        }
        if whole.constraint.is_some() && part.constraint.is_none() {
            return refused(format!(
                "The index \"{}\" belongs to a constraint in table \"{}\" but no constraint exists for index \"{}\".",
                whole.name, parent.name, part.name
            ));
        }
        Ok(())
    }
}
