//! Conditions of new constraints and defaults of new columns that call functions: the session runs them over the rows, as statements.

use std::{collections::BTreeSet, sync::Arc};

use catalog::{Catalog, ColumnId, ConstraintKind, Descriptor, TableDescriptor};
use ddl::violated_by_some_row;
use executable::Plan;
use sql_error::{SqlError, SqlResult};
use types::{Oid, quote::quote_identifier};

use crate::session::{Outcome, Session};

impl Session {
    /// Gives new columns their defaults. That is no UPDATE to the user: no trigger, rule, policy or publication applies, nor a constraint that
    /// old rows need not satisfy.
    #[boxed::future]
    pub(crate) async fn fill_columns(&mut self, columns: &[(Oid, ColumnId)]) -> SqlResult<()> {
        for oid in columns.iter().map(|(table, _)| *table).collect::<BTreeSet<_>>() {
            let snapshot = self.state.snapshot().await?;
            let Some(table) = snapshot.catalog.table(oid) else { continue };
            let new = table.columns.iter().filter(|column| columns.contains(&(oid, column.id)));
            let set: Vec<_> = new.map(|column| format!("{} = DEFAULT", quote_identifier(&column.name))).collect();
            let home = quote_identifier(snapshot.catalog.schema_name(table.schema).unwrap_or_default());
            let text = format!("UPDATE ONLY {home}.{} SET {}", quote_identifier(&table.name), set.join(", "));
            let mut plain =
                TableDescriptor { triggers: Vec::new(), rules: Vec::new(), ..TableDescriptor::clone(table) };
            (plain.access.rows.enabled, plain.journaled) = (false, false);
            // Their entries stay as they are, and only the table's owner may compute them in DDL.
            plain.indexes.retain(|index| !index.excludes());
            plain.constraints.retain(|known| known.validated && !matches!(known.kind, ConstraintKind::Exclude { .. }));
            let mut catalog = Catalog::clone(&snapshot.catalog);
            catalog.put(Descriptor::Table(Arc::new(plain)));
            let tree = parser::parse(&text)?.pop().ok_or_else(|| SqlError::internal("a statement without text"))?;
            let plan = self.state.plan(&tree, &[], Arc::new(snapshot.with_changes(Arc::new(catalog))))?;
            // The rows are those of now, when the table is locked.
            self.state.transaction().kv.start_statement();
            self.run_work_of(Arc::new(Plan { denied: None, ..plan }), Vec::new()).await?;
        }
        Ok(())
    }

    /// 23514 if a row of a table breaks a constraint of it.
    #[boxed::future]
    pub(crate) async fn check_left(&mut self, constraints: &[(Oid, Oid)]) -> SqlResult<()> {
        for (table, constraint) in constraints {
            let snapshot = self.state.snapshot().await?;
            let Some(table) = snapshot.catalog.table(*table) else { continue };
            let Some(constraint) = table.constraints.iter().find(|known| known.oid == *constraint) else { continue };
            let ConstraintKind::Check { expression, .. } = &constraint.kind else { continue };
            let schema = snapshot.catalog.schema_name(table.schema).unwrap_or_default();
            let (home, name) = (quote_identifier(schema), quote_identifier(&table.name));
            let text = format!("SELECT 1 FROM ONLY {home}.{name} WHERE NOT ({expression}) LIMIT 1");
            let tree = parser::parse(&text)?.pop().ok_or_else(|| SqlError::internal("a query without text"))?;
            let plan = Arc::new(self.state.plan(&tree, &[], Arc::clone(&snapshot))?);
            let Outcome::Rows { mut rows, .. } = self.run_work_of(plan, Vec::new()).await? else { continue };
            while let Some(batch) = rows.next().await? {
                if batch.rows() > 0 {
                    return Err(violated_by_some_row(table, schema, &constraint.name));
                }
            }
        }
        Ok(())
    }
}
