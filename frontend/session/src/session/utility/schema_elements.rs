//! The statements inside CREATE SCHEMA.
//!
//! They run as the schema's owner and make what they name in the new schema.

use catalog::temporary::TEMP_SCHEMA_PREFIX;
use functions::RunAs;
use plan::{Ddl, Statement};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::session::Session;

impl Session {
    /// Fills a schema that was just made. The elements come in an order in which they find each other.
    pub(crate) async fn fill_schema(&mut self, schema: &str, owner: &str, elements: &[String]) -> SqlResult<()> {
        let mark = {
            let mut settings = self.state.host.settings.lock();
            let mark = settings.mark();
            let path = format!("\"{}\", {}", schema.replace('"', "\"\""), settings.shown_value("search_path"));
            settings.put("search_path", &path, true);
            mark
        };
        let filled = self.fill_as(schema, owner, elements).await;
        self.state.host.settings.lock().rollback_to(mark);
        filled
    }

    async fn fill_as(&mut self, schema: &str, owner: &str, elements: &[String]) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        let owner = snapshot.catalog.role(owner).ok_or_else(|| SqlError::internal("a schema's owner is missing"))?;
        let _owner = self.state.host.switch_role(RunAs::Definer(owner.oid), &snapshot.catalog);
        for text in elements {
            for tree in parser::parse(text)? {
                if let Some(place) = tree.schema_of_trigger().filter(|place| *place != schema) {
                    return Err(elsewhere(place, schema));
                }
                let snapshot = self.state.snapshot().await?;
                let plan = std::sync::Arc::new(self.state.plan(&tree, &[], snapshot)?);
                check_place(&plan.statement, schema)?;
                Box::pin(self.run_work_of(plan, Vec::new())).await?;
            }
        }
        Ok(())
    }
}

/// 42P15 for an object that would be made elsewhere.
fn check_place(statement: &Statement, schema: &str) -> SqlResult<()> {
    let Statement::Ddl(ddl) = statement else { return Err(SqlError::unsupported("this statement in CREATE SCHEMA")) };
    let place = match &**ddl {
        Ddl::CreateSequence { name, .. } => &name.schema,
        Ddl::CreateView(view) => &view.name.schema,
        Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. } => &table.name.schema,
        Ddl::CreateIndex(index) => &index.table.schema,
        _ => return Ok(()),
    };
    if place == schema {
        return Ok(());
    }
    if place.starts_with(TEMP_SCHEMA_PREFIX) {
        let message = "cannot create temporary relation in non-temporary schema";
        return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
    }
    Err(elsewhere(place, schema))
}

fn elsewhere(place: &str, schema: &str) -> SqlError {
    let message = format!("CREATE specifies a schema ({place}) different from the one being created ({schema})");
    SqlError::new(SqlState::InvalidSchemaDefinition, message)
}
