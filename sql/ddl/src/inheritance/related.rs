//! Keys, indexes and foreign keys of a partitioned table, which each of its partitions has too.

use catalog::{
    ColumnId, ConstraintDescriptor, ConstraintKind, Deferrable, IndexColumn, IndexDescriptor, IndexState,
    TableDescriptor, attribute_names, key::PRIMARY_INDEX, partition::Inheritance,
};
use plan::{ConstraintDefinition, ConstraintDefinitionKind, QualifiedName};
use sql_error::SqlResult;
use types::Oid;

use crate::{Changes, Draft, constraints::column_names, names};

/// What stands for the sake of a partitioned table's.
const INHERITED: Inheritance = Inheritance { parents: 1, only: true };

impl Changes<'_> {
    /// Gives a partition the primary key of its table, unless it has that already.
    pub(crate) async fn mirror_primary_key(
        &mut self,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        fresh: bool,
    ) -> SqlResult<()> {
        if parent.has_hidden_row_id() {
            Ok(())
        } else {
            self.mirror_index(table, parent, parent.primary(), fresh).await
        }
    }

    /// Gives a partition the other indexes of its table, unless it has them already.
    pub(crate) async fn mirror_indexes(
        &mut self,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        fresh: bool,
    ) -> SqlResult<()> {
        for index in parent.indexes.iter().filter(|index| index.id != PRIMARY_INDEX) {
            self.mirror_index(table, parent, index, fresh).await?;
        }
        Ok(())
    }

    /// Gives a partition one index of its table: one that is the same becomes a part of it, else it is made.
    pub(crate) async fn mirror_index(
        &mut self,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        index: &IndexDescriptor,
        fresh: bool,
    ) -> SqlResult<()> {
        let columns = translated(parent, table, index.columns.iter().map(|column| column.column));
        if let Some(at) = self.draft.same_index(table, parent, index, &columns) {
            table.indexes[at].parent = Some(index.oid);
            let (own, theirs) = (table.indexes[at].constraint, index.constraint);
            link(table, own, theirs);
            return Ok(());
        }
        if index.constraint.is_none() || index.excludes() {
            let include = translated(parent, table, index.include.iter().copied());
            return self.add_partition_index(table, (parent, index), (&columns, include), fresh).await;
        }
        let include = translated(parent, table, index.include.iter().copied());
        let include = column_names(table, &include).into_iter().map(str::to_owned).collect();
        let columns: Vec<String> = column_names(table, &columns).into_iter().map(str::to_owned).collect();
        let is_primary = parent.primary_key().is_some_and(|key| index.constraint == Some(key.oid));
        let kind = match is_primary {
            true => ConstraintDefinitionKind::PrimaryKey { columns, include },
            false => {
                let nulls_not_distinct = index.nulls_not_distinct;
                ConstraintDefinitionKind::Unique { columns, nulls_not_distinct, include }
            }
        };
        let deferrable = index.deferrable;
        let definition = ConstraintDefinition {
            name: None,
            kind,
            not_valid: false,
            not_enforced: false,
            no_inherit: false,
            deferrable,
        };
        match fresh {
            true => {
                self.add_constraint_to(table, &definition, true).await?;
            }
            false => self.add_constraint(table, &definition).await?,
        }
        let made = table.constraints.last().map(|constraint| constraint.oid);
        link(table, made, index.constraint);
        for own in table.indexes.iter_mut().filter(|own| own.constraint == made) {
            own.parent = Some(index.oid);
        }
        Ok(())
    }

    async fn add_partition_index(
        &mut self,
        table: &mut TableDescriptor,
        (parent, index): (&TableDescriptor, &IndexDescriptor),
        (columns, include): (&[ColumnId], Vec<ColumnId>),
        fresh: bool,
    ) -> SqlResult<()> {
        let keys =
            index.columns.iter().zip(columns).map(|(order, column)| IndexColumn { column: *column, ..order.clone() });
        let exclusion = parent.constraints.iter().find(|known| Some(known.oid) == index.constraint);
        let mut own = IndexDescriptor { columns: keys.collect(), include, ..index.clone() };
        let joined = names::join_columns(attribute_names(table, &own).iter().map(String::as_str));
        let (oid, id) = crate::index_numbers::allocate(self.store, table).await?;
        let name =
            names::choose(&table.name, Some(&joined), if exclusion.is_some() { "excl" } else { "idx" }, |name| {
                self.draft.relation_exists(table.schema, name) || names::has_index(table, name)
            });
        if let Some(whole) = exclusion {
            let kind = ConstraintKind::Exclude { index: id, columns: columns.to_vec() };
            let part = ConstraintDescriptor::new(self.new_oid().await?, name.clone(), kind);
            own.constraint = Some(part.oid);
            table.constraints.push(ConstraintDescriptor {
                temporal: whole.temporal,
                parent: Some(whole.oid),
                inheritance: INHERITED,
                ..part
            });
        }
        table.indexes.push(IndexDescriptor {
            id,
            oid,
            name,
            state: IndexState::Ready,
            parent: Some(index.oid),
            clustered: false,
            rebuilt: None,
            ..own
        });
        if fresh {
            return Ok(());
        }
        self.build_index(table, id).await?;
        if exclusion.is_some() { self.check_excluded_rows(table, id).await } else { Ok(()) }
    }

    /// Gives a partition the foreign keys of its table, unless it has them already.
    pub(crate) async fn mirror_foreign_keys(
        &mut self,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        fresh: bool,
    ) -> SqlResult<()> {
        for constraint in parent.constraints.iter().filter(|constraint| !constraint.reference_part) {
            self.mirror_foreign_key(table, parent, constraint, fresh).await?;
        }
        Ok(())
    }

    pub(crate) async fn mirror_foreign_key(
        &mut self,
        table: &mut TableDescriptor,
        parent: &TableDescriptor,
        constraint: &ConstraintDescriptor,
        fresh: bool,
    ) -> SqlResult<()> {
        let ConstraintKind::ForeignKey {
            columns,
            table: target,
            referenced,
            on_delete,
            on_update,
            deferrable,
            match_full,
            set_columns,
        } = &constraint.kind
        else {
            return Ok(());
        };
        let set = translated(parent, table, set_columns.iter().copied());
        let own = translated(parent, table, columns.iter().copied());
        let kind = ConstraintKind::ForeignKey {
            columns: own.clone(),
            table: *target,
            referenced: referenced.clone(),
            on_delete: *on_delete,
            on_update: *on_update,
            deferrable: *deferrable,
            match_full: *match_full,
            set_columns: set.clone(),
        };
        let free = |known: &&ConstraintDescriptor| {
            known.parent.is_none()
                && known.kind == kind
                && if constraint.not_enforced { known.not_enforced } else { known.validated }
        };
        if let Some(known) = table.constraints.iter().find(free).map(|known| known.oid) {
            link(table, Some(known), Some(constraint.oid));
            return Ok(());
        }
        let referred = self.draft.table(*target)?;
        let schema = self.draft.catalog.schema_name(referred.schema).unwrap_or_default().to_owned();
        let names = |table: &TableDescriptor, columns: &[ColumnId]| -> Vec<String> {
            column_names(table, columns).into_iter().map(str::to_owned).collect()
        };
        let definition = ConstraintDefinition {
            name: (!names::has_constraint(table, &constraint.name)).then(|| constraint.name.clone()),
            kind: ConstraintDefinitionKind::ForeignKey {
                columns: names(table, &own),
                table: QualifiedName { schema, name: referred.name.clone() },
                referenced: names(&referred, referenced),
                on_delete: *on_delete,
                on_update: *on_update,
                deferrable: *deferrable,
                match_full: *match_full,
                set_columns: names(table, &set),
            },
            not_valid: !constraint.validated && !constraint.not_enforced,
            not_enforced: constraint.not_enforced,
            no_inherit: false,
            deferrable: Deferrable::No,
        };
        match fresh {
            true => {
                self.add_constraint_to(table, &definition, true).await?;
            }
            false => self.add_constraint(table, &definition).await?,
        }
        // Parts of the key may have come after it.
        let made = table.constraints.iter().rfind(|made| !made.reference_part).map(|made| made.oid);
        link(table, made, Some(constraint.oid));
        Ok(())
    }
}

impl Draft {
    /// An index of a partition that could be a part of its table's.
    fn same_index(
        &self,
        table: &TableDescriptor,
        parent: &TableDescriptor,
        index: &IndexDescriptor,
        columns: &[ColumnId],
    ) -> Option<usize> {
        let is_key = |table: &TableDescriptor, index: &IndexDescriptor| {
            index.constraint.is_some() && index.id == table.primary().id
        };
        let fits = |own: &IndexDescriptor| {
            // One that is being filled may yet be dropped.
            own.parent.is_none()
                && (own.state == IndexState::Ready || table.family.is_partitioned())
                && is_same_index(own, index, columns)
                && (index.constraint.is_none() || own.constraint.is_some())
                && is_key(table, own) == is_key(parent, index)
        };
        table.indexes.iter().position(fits)
    }
}

/// Columns of one table as those of the same names in another.
pub(super) fn translated(
    from: &TableDescriptor,
    to: &TableDescriptor,
    columns: impl Iterator<Item = ColumnId>,
) -> Vec<ColumnId> {
    let column = |id| match id {
        // An expression stands there.
        ColumnId(0) => Some(id),
        id => to.position_by_name(&from.column(id)?.name).map(|at| to.columns[at].id),
    };
    columns.filter_map(column).collect()
}

/// Whether an index of a partition is over the same columns as one of its table, which are these in the partition.
pub(super) fn is_same_index(own: &IndexDescriptor, theirs: &IndexDescriptor, columns: &[ColumnId]) -> bool {
    let mut order = own.columns.iter().zip(&theirs.columns).zip(columns);
    !own.columns.is_empty()
        && own.columns.len() == columns.len()
        && order.all(|((own, theirs), column)| IndexColumn { column: *column, ..theirs.clone() } == *own)
        && own.unique == theirs.unique
        && own.nulls_not_distinct == theirs.nulls_not_distinct
        && own.predicate == theirs.predicate
        && own.method == theirs.method
        && own.exclusion == theirs.exclusion
        && own.include.len() == theirs.include.len()
}

/// Notes that a partition's constraint is a part of its table's.
pub(super) fn link(table: &mut TableDescriptor, own: Option<Oid>, parent: Option<Oid>) {
    let (Some(own), Some(parent)) = (own, parent) else { return };
    for constraint in table.constraints.iter_mut().filter(|constraint| constraint.oid == own) {
        constraint.parent = Some(parent);
        constraint.inheritance = INHERITED;
    }
    // The partitioned table's key has parts for both.
    let parts = table.reference_parts(own);
    table.constraints.retain(|constraint| !parts.contains(&constraint.oid));
}
