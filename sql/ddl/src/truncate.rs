//! TRUNCATE: the tables get new, empty storage.

use catalog::{ConstraintKind, TableDescriptor};
use catalog_store::journal::Truncate;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{
    Changes,
    journaling::record_truncate,
    lost_shards::{LostShards, empty_elsewhere},
};

impl Changes<'_> {
    /// TRUNCATE of tables, each with its children unless it says ONLY.
    #[boxed::future]
    pub async fn truncate(&mut self, tables: &[(Oid, bool)], restart_identity: bool, cascade: bool) -> SqlResult<()> {
        let mut all: Vec<Oid> = Vec::new();
        for (table, only) in tables {
            self.draft.add_with_children(*table, *only, &mut all)?;
        }
        let tables = self.with_referencing(all, cascade)?;
        if self.privacy.scope != crate::privacy::Scope::Private {
            self.lost = LostShards::for_truncate(self.store.client()).await?;
        }
        for oid in &tables {
            let table = self.draft.table(*oid)?;
            self.check_not_waiting(&table, "TRUNCATE")?;
            let is_lost = self.lost.give_up(&table);
            self.lock_table(&table).await?;
            let mut table = TableDescriptor::clone(&table);
            table.truncated_storage = Some(table.storage_id);
            match is_lost {
                true => empty_elsewhere(self, &mut table).await?,
                false => self.empty(&mut table).await?,
            }
            self.put_table(table)?;
            if restart_identity {
                self.restart_owned(*oid).await?;
            }
        }
        let tables = tables.iter().map(|table| table.0).collect();
        record_truncate(self, Truncate { tables, cascades: cascade, restarts_identity: restart_identity })
    }

    /// The tables and, with CASCADE, all that refer to them. Without it, one that is not truncated too is 0A000.
    fn with_referencing(&mut self, mut all: Vec<Oid>, cascade: bool) -> SqlResult<Vec<Oid>> {
        let mut at = 0;
        while at < all.len() {
            let table = self.draft.table(all[at])?;
            at += 1;
            for child in self.draft.referencing(&table)? {
                if all.contains(&child) {
                    continue;
                }
                let child = self.draft.table(child)?;
                if !cascade {
                    return Err(still_referenced(&table, &child));
                }
                self.notice(format!("truncate cascades to table \"{}\"", child.name));
                // Children by inheritance do not inherit the foreign key, so their rows stay.
                self.draft.add_with_children(child.oid, !child.family.is_partitioned(), &mut all)?;
            }
        }
        Ok(all)
    }

    async fn restart_owned(&mut self, table: Oid) -> SqlResult<()> {
        let owned = |sequence: &&std::sync::Arc<catalog::SequenceDescriptor>| {
            sequence.owned_by.is_some_and(|(owner, _)| owner == table)
        };
        let sequences: Vec<(Oid, i64)> =
            self.draft.sequences().filter(owned).map(|sequence| (sequence.oid, sequence.start)).collect();
        for (oid, start) in sequences {
            self.restart_sequence(oid, start).await?;
        }
        Ok(())
    }
}

impl Draft {
    /// The tables that refer to a table or, if it is a partition, to the tables above it.
    fn referencing(&self, table: &TableDescriptor) -> SqlResult<Vec<Oid>> {
        let mut found = table.referenced_by.clone();
        if table.family.is_partition() {
            for parent in &table.family.parents {
                let parent = self.table(*parent)?;
                found.extend(self.referencing(&parent)?);
            }
        }
        Ok(found)
    }

    fn add_with_children(&self, table: Oid, only: bool, all: &mut Vec<Oid>) -> SqlResult<()> {
        if all.contains(&table) {
            return Ok(());
        }
        let table = self.table(table)?;
        if only && table.family.is_partitioned() {
            let message = "cannot truncate only a partitioned table";
            return Err(SqlError::new(SqlState::WrongObjectType, message)
                .with_hint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly."));
        }
        all.push(table.oid);
        let children = table.family.children.iter().filter(|_| !only);
        children.into_iter().try_for_each(|child| self.add_with_children(*child, false, all))
    }
}

fn still_referenced(table: &TableDescriptor, child: &TableDescriptor) -> SqlError {
    let refers = |constraint: &&catalog::ConstraintDescriptor| matches!(&constraint.kind, ConstraintKind::ForeignKey { table: parent, .. } if *parent == table.oid || table.family.parents.contains(parent));
    let constraint = child.constraints.iter().find(refers).map_or("", |constraint| constraint.name.as_str());
    let detail =
        format!("Table \"{}\" references \"{}\" via foreign key constraint \"{constraint}\".", child.name, table.name);
    SqlError::new(SqlState::FeatureNotSupported, "cannot truncate a table referenced in a foreign key constraint")
        .with_detail(detail)
        .with_hint(format!("Truncate table \"{}\" at the same time, or use TRUNCATE ... CASCADE.", child.name))
}
