//! TRUNCATE: the tables get new, empty storage.

use std::sync::Arc;

use access::partitions::{referring_to, with_descendants};
use catalog::{ConstraintKind, TableDescriptor};
use catalog_store::journal::Truncate;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Changes,
    journaling::record_truncate,
    lost_shards::{LostShards, empty_elsewhere},
};

impl Changes<'_> {
    /// TRUNCATE of tables, each with its children unless it says ONLY.
    #[boxed::future]
    pub async fn truncate(&mut self, tables: &[(Oid, bool)], restart_identity: bool, cascade: bool) -> SqlResult<()> {
        for (table, _) in tables.iter().filter(|(_, only)| *only) {
            if self.draft.table(*table)?.family.is_partitioned() {
                return Err(SqlError::new(SqlState::WrongObjectType, "cannot truncate only a partitioned table")
                    .with_hint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly."));
            }
        }
        let named = with_descendants(tables, &self.draft.catalog);
        named.iter().try_for_each(|table| self.check_not_waiting(table, "TRUNCATE"))?;
        let tables = self.with_referencing(&named, cascade)?;
        if self.privacy.scope != crate::privacy::Scope::Private {
            self.lost = LostShards::for_truncate(self.store.client()).await?;
        }
        for oid in &tables[named.len()..] {
            self.check_not_waiting(&*self.draft.table(*oid)?, "TRUNCATE")?;
        }
        for oid in &tables {
            let table = self.draft.table(*oid)?;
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
    fn with_referencing(&mut self, tables: &[Arc<TableDescriptor>], cascade: bool) -> SqlResult<Vec<Oid>> {
        let mut all: Vec<Oid> = tables.iter().map(|table| table.oid).collect();
        for [child, table] in referring_to(tables, &self.draft.catalog) {
            if !cascade {
                return Err(still_referenced(&table, &child));
            }
            self.notice(format!("truncate cascades to table \"{}\"", child.name));
            all.push(child.oid);
        }
        Ok(all)
    }

    async fn restart_owned(&mut self, table: Oid) -> SqlResult<()> {
        let owned =
            |sequence: &&Arc<catalog::SequenceDescriptor>| sequence.owned_by.is_some_and(|(owner, _)| owner == table);
        for sequence in self.draft.sequences().filter(owned).cloned().collect::<Vec<_>>() {
            self.draft.check_may_restart(&sequence)?;
            self.restart_sequence(sequence.oid, sequence.start).await?;
        }
        Ok(())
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
