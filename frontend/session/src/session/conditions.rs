//! Conditions of new constraints that call functions: the session looks for rows that break them, by a query.

use std::sync::Arc;

use catalog::ConstraintKind;
use ddl::violated_by_some_row;
use proto::{SqlError, SqlResult};
use types::{Oid, quote::quote_identifier};

use super::{Outcome, Session};

impl Session {
    /// 23514 if a row of a table breaks a constraint of it.
    pub(super) async fn check_left(&mut self, constraints: &[(Oid, Oid)]) -> SqlResult<()> {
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
