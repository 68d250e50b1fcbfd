//! The schema of a session's temporary relations.
//!
//! A session's temporary relations lie in a schema of its own, `pg_temp_N`, which is made with the first of them. It is
//! [private](crate::privacy) for as long as it can be. It goes when the session ends; what a crash leaves behind goes at the next start.

use std::sync::Arc;

use catalog::{
    Catalog, Descriptor, SchemaDescriptor, TableDescriptor,
    temporary::{SESSION_BITS, TEMP_SCHEMA_PREFIX, process_ids_of},
};
use proto::kv::WaitPolicy;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, Env, SystemChange, depend::Target, privacy::Scope};

/// Drops the temporary relations of this node's sessions that a crash ended: none has any when the process starts.
#[boxed::future]
pub async fn drop_left_behind(env: &dyn Env) -> SqlResult<()> {
    let own = process_ids_of(env.store().client().node()) >> SESSION_BITS;
    for snapshot in env.store().catalog().all().await? {
        let left: Vec<&str> = temp_schemas(&snapshot.catalog, own).collect();
        if left.is_empty() {
            continue;
        }
        match drop_schemas(env, snapshot.database.oid, &left).await {
            // Another node has dropped the database meanwhile, and them with it.
            Err(error) if error.state() == SqlState::InvalidCatalogName => {}
            dropped => dropped?,
        }
    }
    Ok(())
}

async fn drop_schemas(env: &dyn Env, database: Oid, names: &[&str]) -> SqlResult<()> {
    let mut change = SystemChange::new(env, database);
    let mut changes = change.begin().await?;
    for name in names {
        changes.drop_temporary_schema(name, true).await?;
    }
    changes.finish().await?;
    change.commit().await?;
    Ok(())
}

/// Schemas of sessions with a node's part in their process ids.
fn temp_schemas(catalog: &Catalog, node: i32) -> impl Iterator<Item = &str> {
    let is_of_node = move |name: &str| {
        let pid = name.strip_prefix(TEMP_SCHEMA_PREFIX).and_then(|pid| pid.parse::<i32>().ok());
        pid.is_some_and(|pid| pid >> SESSION_BITS == node)
    };
    catalog.objects().filter_map(move |object| match object {
        Descriptor::Schema(schema) if is_of_node(&schema.name) => Some(schema.name.as_str()),
        _ => None,
    })
}

impl Changes<'_> {
    /// The session's schema for temporary relations, made now if there is none.
    #[boxed::future]
    pub async fn temp_schema(&mut self) -> SqlResult<Arc<SchemaDescriptor>> {
        if let Some(host) = &self.draft.eval.host {
            host.restriction().check_may_leave("create temporary table")?;
        }
        let name = self.draft.actor.temp_schema.clone();
        if let Some(schema) = self.draft.catalog.schema(&name) {
            return Ok(schema.clone());
        }
        let schema = Arc::new(SchemaDescriptor::new(self.new_oid().await?, name, self.draft.actor.role));
        if self.privacy.scope == Scope::Private {
            self.privacy.schema = Some(schema.oid);
        }
        self.put(Descriptor::Schema(schema.clone()))?;
        Ok(schema)
    }

    /// Begins a change of the session's temporary relations.
    #[boxed::future]
    pub async fn lock_for_temporary(&mut self) -> SqlResult<()> {
        if self.lock_unless_private(self.privacy.schema.is_some(), Vec::new(), WaitPolicy::Block).await? {
            self.read_newest().await?;
        }
        Ok(())
    }

    /// Drops the session's temporary relations, and the schema too if `schema` says so.
    #[boxed::future]
    pub async fn drop_temporary(&mut self, schema: bool) -> SqlResult<()> {
        self.lock_for_temporary().await?;
        let name = self.draft.actor.temp_schema.clone();
        self.drop_temporary_schema(&name, schema).await
    }

    async fn drop_temporary_schema(&mut self, name: &str, with_schema: bool) -> SqlResult<()> {
        let Some(schema) = self.draft.catalog.schema(name).map(|schema| schema.oid) else { return Ok(()) };
        let notices = self.notices.len();
        let all = self.closure(&[Target::Schema(schema)], true)?;
        // What goes is known to be all of it.
        self.notices.truncate(notices);
        let dropped: Vec<Target> =
            all.into_iter().filter(|target| with_schema || !matches!(target, Target::Schema(_))).collect();
        self.drop_all(&dropped).await
    }

    /// Drops tables at the end of a transaction (ON COMMIT DROP).
    #[boxed::future]
    pub async fn drop_tables(&mut self, tables: &[Oid]) -> SqlResult<()> {
        let roots: Vec<Target> = tables.iter().map(|table| Target::Table(*table)).collect();
        let notices = self.notices.len();
        let all = self.closure(&roots, true)?;
        self.notices.truncate(notices);
        self.drop_all(&all).await
    }
}

impl Draft {
    /// A foreign key joins two temporary tables or two permanent ones.
    pub(crate) fn check_same_persistence(&self, table: &TableDescriptor, parent: &TableDescriptor) -> SqlResult<()> {
        let temporary = |table: &TableDescriptor| {
            self.catalog.schema_name(table.schema).is_some_and(|schema| schema.starts_with(TEMP_SCHEMA_PREFIX))
        };
        let message = match (temporary(table), temporary(parent)) {
            (true, false) => "constraints on temporary tables may reference only temporary tables",
            (false, true) => "constraints on permanent tables may reference only permanent tables",
            (false, false) if parent.tuning.unlogged && !table.tuning.unlogged => {
                "constraints on permanent tables may reference only permanent tables"
            }
            _ => return Ok(()),
        };
        Err(SqlError::new(SqlState::InvalidTableDefinition, message))
    }
}
